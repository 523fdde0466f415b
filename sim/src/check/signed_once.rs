//! What signers have signed jointly pays at most once: under any id, on any chain, and through any
//! institution.

use std::collections::BTreeSet;

use tributary_chain::Body;
use tributary_ledger::BlockOutcomes;
use tributary_ledger::outcome::Subject;
use tributary_types::Hash;

use super::outcomes::with_terms;
use super::places::Places;
use crate::runtime::tally::Tally;

/// The contents that have paid. No simulated signer signs the same content twice.
#[derive(Debug, Default)]
pub struct SignedOnce(BTreeSet<Hash>);

impl SignedOnce {
    /// A block was executed for the first time.
    pub fn executed(
        &mut self,
        body: &Body,
        outcomes: &BlockOutcomes,
        places: &Places,
        tally: &mut Tally,
    ) -> Result<(), String> {
        for (subject, receipt, origin) in with_terms(body, outcomes) {
            let terms = origin.terms.filter(|it| it.joint_signature.is_some());
            let (Subject::Payment(record), Some(terms)) = (subject, terms) else { continue };
            if !record.parse().is_ok_and(|it| places.has_owner(it.debit)) {
                continue;
            }
            let pays = !receipt.replay && !receipt.code.is_refused();
            let content = terms.content(record);
            match (self.0.contains(&content), pays) {
                (true, true) => return Err(format!("{terms:?} pay again, with {receipt:?}")),
                (true, false) => tally.count("signers: a replay pays nothing"),
                (false, true) => {
                    self.0.insert(content);
                    tally.count("signers: paid");
                }
                (false, false) => {}
            }
        }
        Ok(())
    }
}
