//! Compares the rules, keys, holds, refunded sums and credit lines of a ledger with the model.

use std::collections::BTreeMap;

use tributary_ledger::{AccountHolds, Hold, KeyScope, Ledger, RefundedPayment, RulesView};
use tributary_types::payment::Payment;
use tributary_types::{AccountClass, AccountId, Amount};

use crate::model::chain::Chain;
use crate::model::credit::Line;
use crate::model::difference::{Difference, expect};
use crate::model::terms::Refunded;

impl Chain {
    /// Also compares the sizes of the tables, so the ledger has no entry that the model lacks.
    fn compare_rules(&self, ledger: &Ledger) -> Result<(), Difference> {
        let expected = RulesView {
            version: self.current.version,
            since: self.current.since,
            limits: self.version().has_terms.then_some(self.current.limits),
            keys: self.terms.stored_keys().count() as u64,
            holds: self.terms.holds.len() as u64,
            refunded: self.terms.stored_sums().count() as u64,
        };
        expect((self.id, self.block.height), "the rules", &expected, &ledger.rules())
    }

    /// The ledger must have all its sealed pages in memory.
    pub(super) fn compare_terms(&self, ledger: &Ledger) -> Result<(), Difference> {
        let here = (self.id, self.block.height);
        self.compare_rules(ledger)?;
        // No read shows a used quote. Their number is compared, and their rows in pages and messages.
        for key in self.terms.keys.values().filter(|it| !it.scope.is_quote) {
            let scope = key.scope;
            let (debit, credit) = (scope.payer, scope.user.unwrap_or(scope.payer));
            let name = KeyScope { institution: scope.institution, debit, credit, hash: scope.hash };
            let found = ledger.kept_key(&name).map(|it| (it.id, it.code, it.position, it.until));
            let expected = (key.id, key.code, key.position, key.until);
            // A chain shows no sealed entry of a slot that it does not own. Nor does it show one that
            // had expired when it arrived, in this block.
            let is_live = self.block.time < key.until;
            let is_shown = !key.is_sealed || is_live && !self.has_moved_away(credit);
            expect(here, format_args!("key {scope:?}"), &is_shown.then_some(expected), &found)?;
        }
        for (known, is_sealed) in self.terms.refunded.values() {
            let Refunded { id, payer, merchant, sum, paid } = *known;
            let expected =
                RefundedPayment { id, payer, merchant, refunded: Amount::new(sum), paid };
            let is_recent = paid > self.refund_cutoff_of(|slots| slots.has_user(payer));
            let is_shown = !is_sealed || is_recent && !self.has_moved_away(payer);
            let found = ledger.refunded(payer, id);
            expect(here, format_args!("refunds of {id}"), &is_shown.then_some(expected), &found)?;
        }
        self.compare_credit(ledger)?;
        self.compare_holds(ledger)
    }

    fn compare_credit(&self, ledger: &Ledger) -> Result<(), Difference> {
        let mut found = BTreeMap::new();
        for row in ledger.credit_lines() {
            let write_offs = row.write_offs.iter().map(|it| (it.time, it.written_off_before.get()));
            let line = Line {
                lender: row.lender,
                limit: row.limit.get(),
                debt: row.debt.get(),
                written_off: row.written_off.get(),
                due: row.due,
                booked_at: row.booked_at,
                write_offs: write_offs.collect(),
            };
            found.insert(row.account, line);
        }
        expect((self.id, self.block.height), "the credit lines", &self.credit_lines, &found)
    }

    fn has_moved_away(&self, account: AccountId) -> bool {
        self.shape.has_moves && self.elsewhere(account).is_some()
    }

    fn compare_holds(&self, ledger: &Ledger) -> Result<(), Difference> {
        let here = (self.id, self.block.height);
        let mut all = Vec::new();
        for hold in self.terms.holds.values() {
            let Payment { id, debit: payer, credit: merchant, asset, amount, .. } = hold.payment;
            let (remaining, until) = (Amount::new(hold.rest), hold.until);
            let expected = Hold { id, payer, merchant, asset, amount, remaining, until };
            expect(here, format_args!("hold {id}"), &Some(expected), &ledger.hold(payer, id))?;
            let escrow = ledger.escrow(payer, id).map(|(_, escrow)| escrow);
            expect(here, format_args!("the escrow of {id}"), &hold.escrow, &escrow)?;
            all.push(expected);
        }
        for (&id, account) in self.accounts.iter().filter(|it| it.0.class() == AccountClass::User) {
            let available = account.credits - account.debits - self.held(id);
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
