//! Compares the charter, the proposals and the log of acts.

use tributary_ledger::Ledger;

use crate::model::Difference;
use crate::model::chain::Chain;
use crate::model::difference::expect;

impl Chain {
    pub(crate) fn compare_charter(&self, ledger: &Ledger) -> Result<(), Difference> {
        let (here, now, own) = ((self.id, self.block.height), self.block.time, &self.governance);
        let view = ledger.governance(None);
        expect(here, "the charter", &own.charter, &view.charter)?;
        let unconfirmed: Vec<_> = own.unconfirmed.keys().copied().collect();
        expect(here, "unapproved chains", &unconfirmed, &view.unapproved)?;

        let open = own.proposals.iter().filter(|(_, it)| now < it.resolution.expires);
        let open =
            open.map(|(hash, it)| (*hash, it.is_used, own.signers(it), own.allowed_from(it)));
        let found = ledger.proposals(now).filter(|(it, _)| {
            it.resolution.charter == own.version() && it.resolution.epoch == view.epoch
        });
        let found =
            found.map(|(it, votes)| (it.hash, it.is_used, votes.approvals, votes.allowed_from));
        expect(here, "proposals", &open.collect::<Vec<_>>(), &found.collect())?;

        let mut acts = Vec::new();
        loop {
            let page = ledger.acts(acts.len() as u64);
            if page.is_empty() {
                return expect(here, "acts", &own.acts, &acts);
            }
            acts.extend(page.into_iter().map(|it| (it.time, it.action.into(), it.signers)));
        }
    }
}
