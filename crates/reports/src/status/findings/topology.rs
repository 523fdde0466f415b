//! Processes that do not follow the ledger's topology.

use super::Finding;
use crate::status::view::{ClusterView, ProcessView, State};

pub fn of(view: &ClusterView) -> Option<Finding> {
    let serial = |process: &ProcessView| process.status.as_ref()?.topology_serial;
    let newest = view.active_processes().filter_map(serial).max()?;
    let behind =
        view.active_processes().filter(|it| it.state == State::Ready && serial(it) < Some(newest));
    let names: Vec<_> = behind.map(|it| it.name.as_str()).collect();
    let text = format!(
        "The topology of {} is older than the ledger's, which is number {newest}. If this lasts, upgrade the \
         program, or read its log.",
        names.join(", ")
    );
    (!names.is_empty()).then(|| Finding::warning("topology", text))
}
