//! The timers that a test environment can shorten.
//!
//! They are environment variables, because `api serve` has no configuration file, and because
//! released gateways refuse a file with a key that they do not know.

use std::ffi::OsString;
use std::ops::RangeInclusive;
use std::time::Duration;

use anyhow::{Context as _, Result};

use crate::limits::WEBHOOK_PAUSE_MIN;

const POLL_VARIABLE: &str = "TRIBUTARY_GATEWAY_POLL_MS";
const WEBHOOK_RETRY_VARIABLE: &str = "TRIBUTARY_WEBHOOK_RETRY_MS";
const ALLOWED_MS: RangeInclusive<u64> = 50..=10_000;

#[derive(Debug, Clone, Copy)]
pub struct Timers {
    poll_interval_max: Duration,
    /// The backoff after a webhook's first failed attempt.
    pub webhook_retry: Duration,
}

impl Timers {
    pub fn from_environment() -> Result<Self> {
        Self::read(&|name| std::env::var_os(name))
    }

    /// Returns the interval of a background poll that has this default.
    pub fn poll_interval(&self, default: Duration) -> Duration {
        default.min(self.poll_interval_max)
    }

    fn read(variable: &dyn Fn(&str) -> Option<OsString>) -> Result<Self> {
        let timer = |name, default| {
            let Some(text) = variable(name) else { return Ok(default) };
            let number = text.to_str().and_then(|it| it.parse().ok());
            number.filter(|it| ALLOWED_MS.contains(it)).map(Duration::from_millis).with_context(
                || {
                    let (least, most) = ALLOWED_MS.into_inner();
                    format!("{name} is {text:?}: it must be a number from {least} to {most}")
                },
            )
        };
        Ok(Self {
            poll_interval_max: timer(POLL_VARIABLE, Duration::MAX)?,
            webhook_retry: timer(WEBHOOK_RETRY_VARIABLE, WEBHOOK_PAUSE_MIN)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timers_keep_their_defaults_and_polls_only_get_shorter() {
        for (text, expected_ms) in
            [(None, [3_000, 1_000]), (Some("50"), [50, 50]), (Some("10000"), [3_000, 10_000])]
        {
            let timers = Timers::read(&|_| text.map(OsString::from)).unwrap();
            let found = [timers.poll_interval(Duration::from_secs(3)), timers.webhook_retry];
            assert_eq!(found, expected_ms.map(Duration::from_millis));
        }
    }

    #[test]
    fn a_bad_value_is_refused_with_its_variable() {
        for name in [POLL_VARIABLE, WEBHOOK_RETRY_VARIABLE] {
            for text in ["", "49", "10001", "-1", "1s"] {
                let error = Timers::read(&|it| (it == name).then(|| text.into())).unwrap_err();
                let expected = format!("{name} is {text:?}: it must be a number from 50 to 10000");
                assert_eq!(error.to_string(), expected);
            }
        }
    }
}
