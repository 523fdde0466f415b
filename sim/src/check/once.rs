//! An id moves money at most once on a chain. A replay returns the first outcome.

use std::collections::BTreeMap;

use tributary_chain::Body;
use tributary_ledger::BlockOutcomes;
use tributary_ledger::outcome::Subject;
use tributary_types::{ChainId, OutcomeCode, PaymentId, PaymentRecord};

use super::outcomes::{is_added_leg, with_terms};
use crate::model::ids::is_kept;

#[derive(Debug, Default)]
pub struct Once {
    /// The flag marks a transfer from another chain. It does not use up the id here.
    decided: BTreeMap<(ChainId, PaymentId, bool), OutcomeCode>,
}

impl Once {
    /// A block was executed.
    pub fn executed(
        &mut self,
        chain: ChainId,
        body: &Body,
        outcomes: &BlockOutcomes,
    ) -> Result<(), String> {
        for (index, (subject, receipt, origin)) in with_terms(body, outcomes).enumerate() {
            let id = match subject {
                Subject::Payment(record) => match PaymentId::from_bytes(*record.id_bytes()) {
                    Ok(id) => id,
                    Err(_) => continue,
                },
                Subject::Operation(operation) => operation.id,
            };
            // Outcomes of payments that are not in the body come last.
            let late = index >= outcomes.receipts.len();
            let own = (chain, id, false);
            // The outcome of a transfer from another chain is late too, but the id is not pending
            // here.
            let pending = self.decided.get(&own).is_some_and(|code| code.is_pending());
            let is_leg = is_added_leg(receipt);
            let key = (chain, id, late && !pending && !is_leg);
            let before = self.decided.get(&key).copied();
            let place = || format!("chain {chain} id {id}: {} after {before:?}", receipt.code);
            if receipt.replay {
                // A block executes deliveries before batches, but lists their outcomes last.
                let is_told = before == Some(receipt.code) || is_late(outcomes, id, receipt.code);
                // A key answers for other ids too. The checker of keys examines that.
                if !is_told && !origin.has_key() {
                    return Err(format!("{}, as a replay", place()));
                }
            } else if is_kept(receipt.code) {
                let goes_on = before.is_none_or(|before| before.is_pending() && late && !is_leg);
                let begins_late = is_leg && receipt.exchange_step().is_some();
                if !goes_on || (late && receipt.code.is_pending() && !begins_late) {
                    return Err(place());
                }
                self.decided.insert(key, receipt.code);
            }
        }
        Ok(())
    }
}

/// Whether a block contains this late outcome of the id.
fn is_late(outcomes: &BlockOutcomes, id: PaymentId, code: OutcomeCode) -> bool {
    let decided = |record: &PaymentRecord| *record.id_bytes() == id.to_be_bytes();
    outcomes.late.iter().any(|(record, receipt)| decided(record) && receipt.code == code)
}
