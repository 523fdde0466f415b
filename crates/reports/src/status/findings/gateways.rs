//! Gateways that their routers no longer hear, or that fail requests.

use std::collections::BTreeMap;

use tributary_service::gateways::{GATEWAYS_MAX, Heard, SILENCE_MS_MAX};

use super::{Cure, Finding};
use crate::status::values::plain;
use crate::status::view::ClusterView;

/// These are warnings, like those of a machine's own gateway: an error would block the upgrade that
/// repairs it. A router speaks only for its own institution, and the latest report counts.
pub(super) fn of(view: &ClusterView) -> Vec<Finding> {
    let mut all = BTreeMap::<_, Heard>::new();
    for status in view.active_processes().filter_map(|it| it.status.as_ref()) {
        let Some(signer) = status.signer else { continue };
        for (name, heard) in status.gateways.iter().take(GATEWAYS_MAX) {
            let latest = all.entry((signer.institution, plain(name))).or_insert(*heard);
            *latest = (*latest).min(*heard);
        }
    }
    let runs = |heard: &Heard| heard.silent_ms <= SILENCE_MS_MAX;
    let findings = all.iter().filter(|it| !runs(it.1) || it.1.fails).map(|((id, name), heard)| {
        let (what, cure) = if runs(heard) {
            ("has just failed requests.".to_owned(), Cure::ReadLog)
        } else {
            let has_other = all.iter().any(|((other, _), it)| other == id && runs(it));
            let effect = if has_other { "Another one runs" } else { "Payments over HTTP fail" };
            let what = format!(
                "is down, hangs or reaches no router. {effect}. If it is retired, run `tributary \
                 status --forget-gateways` as that institution."
            );
            (what, Cure::Restart)
        };
        let text = format!("{name} of institution {id} {what}");
        Finding::warning(format!("state gateway {id} {name}"), text).with_cure(cure).on(name)
    });
    findings.collect()
}
