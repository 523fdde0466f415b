//! Compares the rules, keys, holds and refunded sums of a ledger with the model.

use tributary_ledger::{AccountHolds, Hold, KeyScope, Ledger, RefundedPayment, RulesView};
use tributary_types::Amount;
use tributary_types::payment::Payment;

use crate::model::chain::Chain;
use crate::model::difference::{Difference, expect};

impl Chain {
    /// Also compares the sizes of the tables, so the ledger has no entry that the model lacks.
    fn compare_rules(&self, ledger: &Ledger) -> Result<(), Difference> {
        let expected = RulesView {
            version: self.current.version,
            since: self.current.since,
            limits: self.version().has_terms.then_some(self.current.limits),
            keys: self.terms.keys.len() as u64,
            holds: self.terms.holds.len() as u64,
            refunded: self.terms.refunded.len() as u64,
        };
        expect((self.id, self.block.height), "the rules", &expected, &ledger.rules())
    }

    pub(super) fn compare_terms(&self, ledger: &Ledger) -> Result<(), Difference> {
        let here = (self.id, self.block.height);
        self.compare_rules(ledger)?;
        for (scope, key) in &self.terms.keys {
            let (debit, credit) = (scope.payer, scope.user.unwrap_or(scope.payer));
            let name = KeyScope { institution: scope.institution, debit, credit, hash: scope.hash };
            let found = ledger.kept_key(&name).map(|it| (it.id, it.code, it.position, it.until));
            let expected = (key.id, key.code, key.position, key.until);
            expect(here, format_args!("key {scope:?}"), &Some(expected), &found)?;
        }
        for known in self.terms.refunded.values() {
            let Payment { id, debit: payer, credit: merchant, .. } = known.payment;
            let refunded = Amount::new(known.sum());
            let expected = RefundedPayment { id, payer, merchant, refunded, paid: known.paid };
            expect(
                here,
                format_args!("refunds of {id}"),
                &Some(expected),
                &ledger.refunded(payer, id),
            )?;
        }
        self.compare_holds(ledger)
    }

    fn compare_holds(&self, ledger: &Ledger) -> Result<(), Difference> {
        let here = (self.id, self.block.height);
        let mut all = Vec::new();
        for hold in self.terms.holds.values() {
            let Payment { id, debit: payer, credit: merchant, asset, amount, .. } = hold.payment;
            let (remaining, until) = (Amount::new(hold.rest), hold.until);
            let expected = Hold { id, payer, merchant, asset, amount, remaining, until };
            expect(here, format_args!("hold {id}"), &Some(expected), &ledger.hold(payer, id))?;
            all.push(expected);
        }
        for id in self.accounts.keys().copied() {
            let Some(available) = self.holder(id).and_then(|it| it.available) else { continue };
            let expected = AccountHolds {
                held: Amount::new(self.held(id)),
                available: Amount::new(available).into(),
                holds: all.iter().filter(|hold| hold.payer == id).copied().collect(),
            };
            let found = ledger.holds_of(id, None, usize::MAX);
            expect(here, format_args!("the holds of {id}"), &Some(expected), &found)?;
        }
        Ok(())
    }
}
