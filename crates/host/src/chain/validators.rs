//! Tells the backfill and the operator of changes in a chain's validators.

use super::driver::ChainDriver;

impl ChainDriver {
    /// Call it whenever the replica's state has changed.
    pub(super) fn note_validators(&mut self) {
        let ledger = self.replica.ledger();
        let (now, chain) = (ledger.validators(), self.chain);
        if std::mem::replace(&mut self.validators_revision, now.revision) == now.revision {
            return;
        }
        self.outputs.validator_sets.update(ledger.validator_sets());
        let leaving = now.change.and_then(|change| change.remove);
        tracing::info!(%chain, voting = ?now.numbers, joining = now.joining(), leaving, "validators");
        if now.has_left(self.validator) {
            tracing::info!(%chain, "this replica has left: take it out of topology and configuration");
        }
    }

    /// A replica that is behind may still count validators that have left, so this is no error.
    pub(super) fn report_unplaced_validators(&mut self) {
        let members = self.replica.ledger().validators().numbers.iter().copied();
        let is_unplaced = |it: &u16| *it != self.validator && self.outputs.network.lacks(*it);
        let unplaced: Vec<_> = members.filter(is_unplaced).collect();
        for validator in unplaced.iter().filter(|it| !self.unplaced.contains(it)) {
            tracing::warn!("topology: no node hosts validator {validator} of chain {}", self.chain);
        }
        self.unplaced = unplaced;
    }
}
