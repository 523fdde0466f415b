//! The age of each backup, as the nodes know it.

use std::collections::BTreeMap;

use tributary_service::status::BackupStatus;

use super::findings::Finding;
use super::forecasts::span;
use super::values::plain;
use super::view::ClusterView;

/// As in the alert `TributaryBackupStopped`.
const CONTINUOUS_AGE_MS_MAX: u64 = 60_000;
/// A daily backup may be two hours late.
const NEWEST_AGE_MS_MAX: u64 = 26 * 3_600_000;

/// By the auditor's name. The newest report counts, because a node may have missed some.
pub fn of(view: &ClusterView) -> BTreeMap<&str, BackupStatus> {
    let nodes = view.processes.iter().filter_map(|it| it.node());
    let mut all = BTreeMap::new();
    for (auditor, told) in nodes.flat_map(|node| &node.backups) {
        let known = all.entry(auditor.as_str()).or_insert(*told);
        *known = std::cmp::min_by_key(*known, *told, |it| it.age_ms);
    }
    all
}

pub fn sentence(auditor: &str, backup: &BackupStatus) -> String {
    format!("the last backup by \"{}\" ended {} ago", plain(auditor), span(backup.age_ms / 1_000))
}

pub(super) fn findings(view: &ClusterView) -> Vec<Finding> {
    let all = of(view);
    let are_all_old = all.values().all(|it| it.age_ms > NEWEST_AGE_MS_MAX);
    let findings = all.iter().filter_map(|(auditor, backup)| {
        let advice = match backup.is_continuous && backup.age_ms > CONTINUOUS_AGE_MS_MAX {
            true => "It ran continuously until then: start it, or read its log",
            false => are_all_old.then_some("Run `tributary backup create`")?,
        };
        let text =
            format!("{}, and lacks all payments since. {advice}.", sentence(auditor, backup));
        Some(Finding::warning(format!("backup {auditor}"), text))
    });
    findings.collect()
}
