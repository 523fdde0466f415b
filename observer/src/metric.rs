//! The observer's metrics. Each has the label `chain`.

use std::convert::Infallible;
use std::time::Duration;

use metrics::{counter, gauge};
use tributary_host::observer::Observed;

/// Every metric, with its meaning.
#[rustfmt::skip]
pub const HELP: &[(&str, &str)] = &[
    ("tributary_observer_height", "The last block that the observer has executed."),
    ("tributary_observer_lag_blocks", "Blocks that a majority of the nodes have beyond that."),
    ("tributary_observer_behind_seconds", "Time since the observer last had all blocks."),
    ("tributary_observer_outcomes_total", "Outcomes that the observer has executed again."),
    ("tributary_observer_alarm", "1 if the validators have signed what the observer cannot confirm."),
];

const INTERVAL: Duration = Duration::from_millis(500);

/// Keeps the metrics up to date.
pub(crate) async fn record(observed: Observed) -> Infallible {
    loop {
        for (chain, it) in observed.status().chains {
            let labels = [("chain", chain.to_string())];
            gauge!("tributary_observer_height", &labels).set(it.height as f64);
            gauge!("tributary_observer_lag_blocks", &labels).set(it.lag as f64);
            let behind = Duration::from_millis(it.behind_ms.unwrap_or(0));
            gauge!("tributary_observer_behind_seconds", &labels).set(behind);
            counter!("tributary_observer_outcomes_total", &labels).absolute(it.outcomes);
            gauge!("tributary_observer_alarm", &labels).set(u8::from(it.alarm.is_some()));
        }
        tokio::time::sleep(INTERVAL).await;
    }
}
