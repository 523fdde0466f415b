//! The version of a package, such as `0.1.0+20261227041501.812.1413a52`.
//!
//! apt compares its numbers from the left: the commit's time in UTC, then the number of commits up to
//! it, because a rebase gives many commits one time. The time is one number, so it is above the date
//! in the earlier form `0.1.0+20261226.411897f`.

use std::fs;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, bail};

use crate::command;

/// The time of commit 411897f, the last release with the earlier form.
const RELEASE_TIME: u64 = 1_798_321_369;

/// `text` is what `tributary --version` prints, such as `tributary 0.1.0 (1413a52 2026-12-21)`.
pub fn of_program(text: &str) -> Result<String> {
    let words: Vec<_> = text.split_whitespace().map(|word| word.trim_matches(['(', ')'])).collect();
    match words[..] {
        // The sources have no commit, so the time is that of the build.
        [_, version] => {
            let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
            Ok(format!("{version}+{}", utc(now)?))
        }
        [_, version, commit, _] => {
            let (seconds, count) = history(commit)?;
            of_commit(version, seconds, count, commit)
        }
        _ => bail!("no version: {text}"),
    }
}

fn of_commit(version: &str, seconds: u64, count: u64, commit: &str) -> Result<String> {
    Ok(format!("{version}+{}.{count}.{commit}", utc(seconds)?))
}

/// A commit's time in seconds since 1970, and the number of commits up to it. An archive of the
/// sources has only the time.
fn history(commit: &str) -> Result<(u64, u64)> {
    let archived = fs::read_to_string(command::root().join("cli/commit.txt"));
    let archived = archived.context("cli/commit.txt")?;
    if let Some(seconds) = archived.lines().nth(1).and_then(|line| line.parse().ok()) {
        return Ok((seconds, 0));
    }
    let git = |arguments: [&str; 3]| -> Result<u64> {
        let said = command::read(command::program("git").args(arguments).args([commit, "--"]))?;
        said.trim().parse().with_context(|| format!("git says {said:?} of commit {commit}"))
    };
    Ok((git(["log", "-1", "--format=%ct"])?, git(["rev-list", "--count", "--first-parent"])?))
}

fn utc(seconds: u64) -> Result<String> {
    let arguments = ["--utc", &format!("--date=@{seconds}"), "+%Y%m%d%H%M%S"];
    Ok(command::read(command::program("date").args(arguments))?.trim().to_owned())
}

/// Has dpkg confirm that a later commit has a higher version whatever its hash, and that `built` is
/// above all versions of the earlier form.
pub fn check_order(built: &str) -> Result<()> {
    let later = |seconds, count, commit| of_commit("0.1.0", RELEASE_TIME + seconds, count, commit);
    let ascending = [
        "0.1.0".to_owned(),
        "0.1.0+20261226.411897f".to_owned(),
        "0.1.0+20991231.fffffff".to_owned(),
        later(1, 9, "fffffff")?,
        later(1, 10, "9999999")?,
        later(2, 0, "0000001")?,
        later(3, 0, "0000000")?,
        built.to_owned(),
    ];
    for (lower, higher) in ascending.iter().zip(&ascending[1..]) {
        command::run(command::program("dpkg").args(["--compare-versions", lower, "lt", higher]))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_has_the_time_before_the_hash() {
        let version = of_commit("0.1.0", RELEASE_TIME, 9, "411897f").unwrap();
        assert_eq!(version, "0.1.0+20261226214249.9.411897f");
        let without_commit = of_program("tributary 0.1.0\n").unwrap();
        assert_eq!(without_commit.len(), "0.1.0+20261226214249".len());
        assert!(of_program("").is_err());
    }
}
