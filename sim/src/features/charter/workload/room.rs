//! The members renew their charter before their room for proposals is full.
//!
//! A proposal takes room for a day, which no run lasts, or until the charter's version changes.

use tributary_chain::charter::CharterChange;
use tributary_chain::resolution::AdminAction;
use tributary_ledger::Ledger;
use tributary_ledger::limits::PROPOSALS_BYTES_MAX;
use tributary_types::{Encode as _, InstitutionId, TimeMs};

use crate::cluster::{BANK, SHOPS};
use crate::context::Context;
use crate::features::charter::model::ballots::VOTES_BYTES;
use crate::workload::Workload;

/// The rest is for the amendment, for healing and for the checks after the run.
const CROWDED_BYTES: usize = PROPOSALS_BYTES_MAX * 2 / 3;

impl Workload {
    /// Drafts the same requirements again if, on some chain, both members that are never suspended
    /// have little room. The operator's orders take room also during sleep and healing.
    pub(super) fn make_room(&mut self, context: &Context) -> Option<()> {
        let hf = context.checks.ledger(context.cluster.hf)?;
        let charter = hf.charter()?;
        let peers = hf.channel_status().into_iter().filter_map(|it| context.checks.ledger(it.peer));
        let is_crowded = peers.chain([hf]).any(|ledger| {
            [BANK, SHOPS].iter().all(|it| used_bytes(ledger, *it, charter.version) > CROWDED_BYTES)
        });
        let renewal = AdminAction::from(CharterChange::Amend(charter.requirements.clone()));
        if is_crowded && self.members.drafts.iter().all(|it| it.action != renewal) {
            self.draft(vec![renewal], None, context);
        }
        Some(())
    }
}

fn used_bytes(ledger: &Ledger, member: InstitutionId, version: u64) -> usize {
    let own = (member, version, ledger.epochs().present());
    let all = ledger.proposals(TimeMs::new(0)).map(|(it, _)| it);
    let kept = all.filter(|it| (it.proposer, it.resolution.charter, it.resolution.epoch) == own);
    kept.map(|it| VOTES_BYTES + it.resolution.to_bytes().len()).sum()
}
