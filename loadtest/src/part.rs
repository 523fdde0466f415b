//! One generator's part of a load that several machines generate: its share, start and clock.

use std::fmt;
use std::str::FromStr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};
use tributary_client::{Client, wall_clock};

use crate::units::{now_unix_ms, show_time};
use crate::workload::Parties;

pub const PARTS_MAX: u64 = 256;
/// Longest wait for `--start-at`.
const START_WAIT_HOURS_MAX: u64 = 24;
/// Readings of the cluster's clock. The quickest one is used.
const CLOCK_READINGS: usize = 5;

/// Part `number` of `count`, counted from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Part {
    pub number: u64,
    pub count: u64,
}

/// Bounds of how far the cluster's clock is ahead of this machine's, in ms.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct ClockOffsetBounds {
    pub min: f64,
    pub max: f64,
}

impl Part {
    /// This part's share of a rate. The shares of all parts add up to it.
    pub(crate) fn share(self, rate: u64) -> u64 {
        rate / self.count + u64::from(self.number <= rate % self.count)
    }
}

impl FromStr for Part {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let part = text.split_once('/').and_then(|(number, count)| {
            Some(Self { number: number.parse().ok()?, count: count.parse().ok()? })
        });
        part.filter(|part| (1..=part.count).contains(&part.number) && part.count <= PARTS_MAX)
            .ok_or_else(|| {
                format!("expected a part such as 1/3, 2/3 or 3/3, of {PARTS_MAX} at most")
            })
    }
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.number, self.count)
    }
}

impl TryFrom<String> for Part {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Part> for String {
    fn from(part: Part) -> Self {
        part.to_string()
    }
}

/// The moment of `--start-at`. Fails if it has passed or is too far ahead.
pub fn start_instant(unix_ms: u64) -> Result<Instant> {
    let now = wall_clock().get();
    let wrong = |what: &str| {
        format!("--start-at {} {what}: it is {} here", show_time(unix_ms), show_time(now))
    };
    let wait =
        Duration::from_millis(unix_ms.checked_sub(now).with_context(|| wrong("has passed"))?);
    ensure!(
        wait <= Duration::from_hours(START_WAIT_HOURS_MAX),
        wrong(&format!("is more than {START_WAIT_HOURS_MAX} hours ahead"))
    );
    Ok(Instant::now() + wait)
}

/// Compares this machine's clock with that of the first payer's chain. A payment makes the chain
/// build a block, so its newest block was built between the two readings of the local clock.
pub async fn clock_offset(client: &Client, parties: &Parties) -> Result<ClockOffsetBounds> {
    let payer = parties.payers.first().context("no payer")?;
    let mut best = ClockOffsetBounds { min: f64::NEG_INFINITY, max: f64::INFINITY };
    for _ in 0..CLOCK_READINGS {
        let draft = parties.draft_on(payer.chain()).context("no payer")?;
        let before = now_unix_ms();
        for result in client.submit(&[draft]).await {
            let code = result?.receipt.code;
            ensure!(code.is_committed(), "a payment was refused as {code}");
        }
        let block_time =
            client.admin().settlement(client.chain_of(payer.account)).await?.time.get() as f64;
        let offset =
            ClockOffsetBounds { min: block_time - now_unix_ms(), max: block_time - before };
        if offset.max - offset.min < best.max - best.min {
            best = offset;
        }
    }
    Ok(best)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_add_up_to_the_rate() {
        let shares = ["1/3", "2/3", "3/3"].map(|text| text.parse::<Part>().unwrap().share(1_001));
        assert_eq!(shares, [334, 334, 333]);
    }

    #[test]
    fn impossible_parts_are_refused() {
        for wrong in ["", "1", "0/3", "4/3", "0/0", "1/257", "1/2/3"] {
            assert!(wrong.parse::<Part>().is_err(), "{wrong}");
        }
    }
}
