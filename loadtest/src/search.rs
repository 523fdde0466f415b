//! `--find-max`: searches the highest rate that passes.
//!
//! The rate doubles until it fails twice in a row, so that one pause at a low rate does not end the
//! climb. Then the search bisects between the highest pass and the lowest failure.

use anyhow::Result;
use serde::{Deserialize, Serialize};

use crate::measurement::Measurement;
use crate::result::LoadResult;
use crate::units::{show_count, show_ms};
use crate::verdict::{Bottleneck, Verdict};

/// The first rate without `--rate`.
pub const START_RATE: u64 = 1_000;
/// The search ends when a rate has failed that is at most this much above one that passed.
const PRECISION_PERCENT: u64 = 5;
/// The rate is divided by this as long as none has passed.
const DESCENT: u64 = 4;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Search {
    /// The highest rate that passed.
    pub max_rate: Option<u64>,
    pub trials: Vec<Trial>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Trial {
    pub rate: u64,
    pub payments_per_second: f64,
    pub p99_ms: f64,
    pub verdict: Verdict,
    pub bottleneck: Bottleneck,
}

/// Runs `measure` at rates from `start` to at most `ceiling`. Returns the result of the highest
/// rate that passed. If none passed, or an error ended the search, it returns the last result.
pub async fn find_max(
    start: u64,
    ceiling: u64,
    mut measure: impl AsyncFnMut(u64) -> Result<Measurement>,
    progress: fn(&str),
) -> Result<LoadResult> {
    let (mut search, mut rate, mut best) = (Search::default(), start.min(ceiling), None);
    loop {
        let result = LoadResult::of(&measure(rate).await?);
        let Some(verdict) = result.verdict.clone() else { anyhow::bail!("--p99-below is missing") };
        let (payments_per_second, p99_ms) = (result.payments_per_second, result.latency().p99);
        progress(&format!("{}/s: {}, p99 {}", show_count(rate), verdict.word(), show_ms(p99_ms)));
        if verdict.passed {
            (search.max_rate, best) = (Some(rate), Some(result.clone()));
        }
        let bottleneck = result.bottleneck.clone();
        search.trials.push(Trial { rate, payments_per_second, p99_ms, verdict, bottleneck });
        if !result.errors.is_empty() {
            return Ok(LoadResult { search: Some(search), ..result });
        }
        match search.next_rate(ceiling) {
            Some(next) => rate = next,
            None => return Ok(LoadResult { search: Some(search), ..best.unwrap_or(result) }),
        }
    }
}

impl Search {
    /// The last trial of the lowest rate that never passed.
    pub fn lowest_failure(&self) -> Option<&Trial> {
        self.failures().last()
    }

    /// The trials above the highest pass. Their rates descend.
    fn failures(&self) -> impl Iterator<Item = &Trial> {
        self.trials.iter().filter(|trial| Some(trial.rate) > self.max_rate)
    }

    fn next_rate(&self, ceiling: u64) -> Option<u64> {
        let Some(high) = self.lowest_failure().map(|trial| trial.rate) else {
            return self.max_rate.filter(|low| *low < ceiling).map(|low| ceiling.min(low * 2));
        };
        match self.max_rate {
            _ if self.failures().count() == 1 => Some(high),
            None => (high > 1).then(|| high.div_ceil(DESCENT)),
            Some(low) => {
                (high - low > (low * PRECISION_PERCENT / 100).max(1)).then(|| low.midpoint(high))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{PAID, measurement};

    async fn search(mut holds: impl FnMut(u64) -> bool) -> Search {
        let measure = async |rate| {
            let mut measured = measurement([0, 0, if holds(rate) { 1 } else { 99 }], vec![PAID]);
            measured.goal.rate = Some(rate);
            Ok(measured)
        };
        let result = find_max(START_RATE, 1_000_000, measure, |_| {}).await.unwrap();
        let (is_success, search) = (result.is_success(), result.search.unwrap());
        assert_eq!(result.goal.rate.filter(|_| is_success), search.max_rate);
        search
    }

    #[tokio::test]
    async fn the_capacity_is_found_from_above_and_below() {
        for capacity in [1, 2, 17, 999, 1_000, 1_001, 146_031, 999_999] {
            let search = search(|rate| rate <= capacity).await;
            let found = search.max_rate.unwrap();
            assert!(found <= capacity && found * 105 >= capacity * 100, "{found} of {capacity}");
            assert!(search.trials.len() < 20);
        }
    }

    #[tokio::test]
    async fn the_search_ends_if_all_rates_hold_or_none() {
        assert_eq!(search(|_| true).await.max_rate, Some(1_000_000));
        assert_eq!(search(|_| false).await.max_rate, None);
    }

    #[tokio::test]
    async fn one_pause_does_not_end_the_climb() {
        let mut trials = 0..;
        let search = search(|rate| trials.next() != Some(1) && rate <= 64_000).await;
        assert_eq!(search.max_rate, Some(64_000));
    }

    #[tokio::test]
    async fn an_error_is_not_hidden_by_an_earlier_pass() {
        let measure = async |rate| {
            let mut measured = measurement([0, 0, 1], vec![PAID]);
            measured.errors.extend((rate > 1).then(|| "the books do not balance".to_owned()));
            Ok(measured)
        };
        assert!(!find_max(1, 100, measure, |_| {}).await.unwrap().is_success());
    }
}
