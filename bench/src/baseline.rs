//! Compares this build with another program. A machine's speed changes within minutes, so the two
//! take turns, and each turn gives a ratio of its own.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use xtask::command;

use super::load::Workbench;
use super::steps::median;

pub fn missing(bench: &Workbench) -> Option<String> {
    bench.baseline.is_none().then(|| "--baseline names no program".to_owned())
}

/// Sets a row to the [`ratio`] of these turns.
pub fn set_ratio(bench: &mut Workbench, row: &'static str, turns: &[(f64, f64)], unit: &str) {
    if turns.is_empty() {
        return bench.figures.skip(&[row], "it needs --baseline");
    }
    let (ratio, note) = ratio(turns, unit);
    bench.figures.set(row, ratio, note);
}

/// The absolute path of `--baseline`. Fails if the program does not run.
pub fn checked(program: &Path) -> Result<PathBuf> {
    let program = super::absolute(program)?;
    command::read(command::program(&program).arg("--version"))
        .context("--baseline needs the program `tributary` of an earlier release")?;
    Ok(program)
}

/// The median of the turns' ratios, and a note with their figures. A turn has this build's figure
/// first.
fn ratio(turns: &[(f64, f64)], unit: &str) -> (f64, String) {
    let notes: Vec<_> =
        turns.iter().map(|(own, other)| format!("{own:.0} beside {other:.0}{unit}")).collect();
    (median(turns.iter().map(|(own, other)| own / other).collect()), notes.join("; "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_are_compared_within_their_turn() {
        let (value, note) = ratio(&[(10.0, 5.0), (30.0, 10.0), (40.0, 40.0)], "/s");
        assert!((value - 2.0).abs() < 1e-9);
        assert_eq!(note, "10 beside 5/s; 30 beside 10/s; 40 beside 40/s");
    }
}
