//! The metrics of the warehouse.

use std::collections::BTreeMap;
use std::time::Duration;

use metrics::{counter, gauge};
use tributary_host::observer::Head;
use tributary_types::{ChainId, TimeMs};
use tributary_warehouse::Summary;

/// Every metric, with its meaning.
#[rustfmt::skip]
pub const HELP: &[(&str, &str)] = &[
    ("tributary_warehouse_height", "The last block of each chain that the warehouse has."),
    ("tributary_warehouse_lag_blocks", "Blocks that the observer has executed beyond that."),
    ("tributary_warehouse_complete_timestamp_seconds", "The warehouse has all blocks up to this Unix time."),
    ("tributary_warehouse_entry", "The number of the manifest's last entry."),
    ("tributary_warehouse_failures_total", "Failures of the store or the observer. Each is tried again."),
];

pub(super) fn record(summary: &Summary, heads: &BTreeMap<ChainId, Head>, complete_until: TimeMs) {
    for (chain, head) in heads {
        let height = summary.heads.get(chain).map_or(0, |own| own.height().get());
        let (labels, lag) =
            ([("chain", chain.to_string())], head.header.height.get().saturating_sub(height));
        gauge!("tributary_warehouse_height", &labels).set(height as f64);
        gauge!("tributary_warehouse_lag_blocks", &labels).set(lag as f64);
    }
    let complete = Duration::from_millis(complete_until.get());
    gauge!("tributary_warehouse_complete_timestamp_seconds").set(complete);
    gauge!("tributary_warehouse_entry").set(summary.entry as f64);
    counter!("tributary_warehouse_failures_total").increment(0);
}

pub(super) fn count_failure() {
    counter!("tributary_warehouse_failures_total").increment(1);
}
