//! The policy file: TOML that people write, and that compiles to the table which chains store.
//!
//! | module | |
//! | --- | --- |
//! | [`names`] | the currencies, institutions and merchants that a file can name |
//! | [`values`] | single values of a file, and where they stand |
//! | [`conditions`] | the table `when`, from which the tested account follows |
//! | [`read`] | a whole file, with all its mistakes |
//! | [`write`](mod@write) | the way back |

mod conditions;
mod names;
mod read;
#[cfg(test)]
mod tests;
mod values;
mod write;

use std::fmt;

use serde::Serialize;
use thiserror::Error;
use tributary_client::compliance::{Rule, SHARE_UNIT};
use tributary_client::{AskError, Client};

pub use self::names::{NamedMerchant, Names};
pub use self::read::compile;
pub use self::write::write;

/// The largest table fits, with long names and comments.
pub const FILE_BYTES_MAX: usize = 1 << 20;
/// Most mistakes that are reported at once.
pub const MISTAKES_MAX: usize = 32;

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Mistake {
    /// From 1.
    pub line: usize,
    pub text: String,
}

/// At least one, ascending by line.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub struct Mistakes(pub Vec<Mistake>);

impl fmt::Display for Mistakes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines = self.0.iter().map(|it| format!("line {}: {}", it.line, it.text));
        f.write_str(&lines.collect::<Vec<_>>().join("\n"))
    }
}

/// [`compile`] with the names of the client's cluster.
///
/// # Errors
/// The outer one if the names cannot be read.
pub async fn compile_for(
    client: &Client,
    text: &str,
) -> Result<Result<Vec<Rule>, Mistakes>, AskError> {
    Ok(compile(text, &Names::with_merchants(client, read::merchants_in(text)).await?))
}

/// [`write()`] with the names of the client's cluster.
///
/// # Errors
/// [`AskError`] if the names cannot be read.
pub async fn write_for(client: &Client, rules: &[Rule]) -> Result<String, AskError> {
    Ok(write(rules, &Names::of_rules(client, rules).await?))
}

/// Reads `5%` or `0.25%` as parts of [`SHARE_UNIT`].
///
/// # Errors
/// A sentence.
pub fn parse_share(text: &str) -> Result<u16, String> {
    let share = parse_percent(text, SHARE_UNIT.into()).and_then(|it| it.try_into().ok());
    share.ok_or_else(|| format!("{text:?} is no share: write 0% to 100%, with at most 2 decimals"))
}

#[must_use]
pub fn share_text(share: u16) -> String {
    percent(share.into(), SHARE_UNIT.into())
}

/// In parts of `unit`, which is a power of ten from 100 on. `None` above 100 %, or if it is finer than a part.
fn parse_percent(text: &str, unit: u32) -> Option<u32> {
    let number = text.strip_suffix('%')?.trim_end();
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let (digits, places) = (format!("{whole}{fraction}"), u32::try_from(fraction.len()).ok()?);
    if whole.is_empty() || !digits.bytes().all(|it| it.is_ascii_digit()) {
        return None;
    }
    let step = 10_u32.pow((unit / 100).ilog10().checked_sub(places)?);
    digits.parse::<u32>().ok()?.checked_mul(step).filter(|it| *it <= unit)
}

fn percent(parts: u32, unit: u32) -> String {
    let (step, places) = (unit / 100, (unit / 100).ilog10() as usize);
    let text = format!("{}.{:0places$}", parts / step, parts % step);
    format!("{}%", text.trim_end_matches('0').trim_end_matches('.'))
}
