//! Captures never exceed their hold. Only the merchant's institution captures or voids, and its
//! successor voids. Held money is not spent otherwise. A hold ends with the first block that reaches
//! its time.

use std::collections::BTreeMap;

use tributary_chain::terms::Purpose;
use tributary_ledger::Ledger;
use tributary_routing::route_account;
use tributary_types::{AccountId, InstitutionId, OutcomeCode, PaymentId, SlotRange, TimeMs};

use super::Outcome;
use crate::model::Authority;
use crate::runtime::tally::Tally;

#[derive(Debug, Default)]
pub struct Holds(BTreeMap<(AccountId, PaymentId), OpenHold>);

#[derive(Debug, Clone, Copy)]
struct OpenHold {
    payer: AccountId,
    merchant: AccountId,
    rest: u128,
    until: TimeMs,
    /// It was handed over, and no state of this chain with its slot was checked yet.
    is_arriving: bool,
}

impl Holds {
    /// A block begins.
    pub fn expire(&mut self, time: TimeMs, is_empty: bool, tally: &mut Tally) {
        for _ in self.0.extract_if(.., |_, hold| hold.until <= time && !hold.is_arriving) {
            tally.count(if is_empty { "hold: expired on an idle chain" } else { "hold: expired" });
        }
    }

    pub(super) fn executed(
        &mut self,
        time: TimeMs,
        outcome: &Outcome<'_>,
        authority: &Authority,
        tally: &mut Tally,
    ) -> Result<(), String> {
        let (payment, amount) = (&outcome.payment, outcome.payment.amount.get());
        let line = match (outcome.purpose(), outcome.receipt.code) {
            (Some(Purpose::Hold { duration_ms }), OutcomeCode::Held) => {
                let (payer, merchant) = (payment.debit, payment.credit);
                let until = time.plus_ms(*duration_ms);
                let hold = OpenHold { payer, merchant, rest: amount, until, is_arriving: false };
                self.0.insert((payer, payment.id), hold);
                "hold: made"
            }
            (Some(capture), OutcomeCode::Committed) if let Some(id) = capture.named_hold() => {
                let amount = amount + capture.legs().iter().map(|it| it.amount.get()).sum::<u128>();
                let hold = self.take(id, outcome, &[])?;
                match hold.rest.checked_sub(amount) {
                    None => return Err(format!("{amount} captured of {hold:?}")),
                    Some(0) => "hold: captured to the end",
                    Some(rest) => {
                        self.0.insert((hold.payer, id), OpenHold { rest, ..hold });
                        "hold: captured in part"
                    }
                }
            }
            (Some(Purpose::Void(id)), OutcomeCode::Voided) => {
                self.take(*id, outcome, &authority.successors)?;
                "hold: voided"
            }
            (Some(Purpose::Hold { .. }), OutcomeCode::LimitReached) => "hold: refused, no room",
            (Some(_), OutcomeCode::CaptureExceedsHold) => "hold: capture refused, too much",
            (Some(_), OutcomeCode::HoldNotOpen) => "hold: not open",
            (_, OutcomeCode::InsufficientFunds) if self.held(payment.debit) > 0 => {
                "hold: its payer lacks money"
            }
            _ => return Ok(()),
        };
        tally.count(line);
        Ok(())
    }

    pub fn hand_over(&mut self, slots: SlotRange, to: &mut Self, tally: &mut Tally) {
        for (key, hold) in self.0.extract_if(.., |_, hold| slots.has_user(hold.payer)) {
            tally.count("growth: hold moved");
            to.0.insert(key, OpenHold { is_arriving: true, ..hold });
        }
    }

    /// While holds arrive, the ledger has any part of them. It releases those that are over in the
    /// block after their arrival. So the comparison goes on with that block.
    pub fn state(&mut self, ledger: &Ledger) -> Result<(), String> {
        if self.0.values().any(|hold| hold.is_arriving) {
            self.0.retain(|_, hold| {
                hold.is_arriving &= route_account(hold.payer, ledger.routes()) != ledger.chain();
                hold.is_arriving || ledger.header().time < hold.until
            });
            return Ok(());
        }
        let (open, found) = (self.0.len() as u64, ledger.rules().holds);
        if open != found {
            return Err(format!("{open} holds are open, the ledger has {found}"));
        }
        for OpenHold { payer, .. } in self.0.values() {
            let (account, held) = (ledger.account(payer), self.held(*payer));
            if account.as_ref().is_none_or(|it| it.credits.get() < it.debits.get() + held) {
                return Err(format!("{held} is held of {account:?}"));
            }
        }
        Ok(())
    }

    pub fn next_end(&self) -> Option<TimeMs> {
        self.0.values().map(|hold| hold.until).min()
    }

    fn held(&self, payer: AccountId) -> u128 {
        self.0.values().filter(|hold| hold.payer == payer).map(|hold| hold.rest).sum()
    }

    /// Removes the hold that a capture or void names.
    fn take(
        &mut self,
        id: PaymentId,
        outcome: &Outcome<'_>,
        successors: &[(InstitutionId, InstitutionId)],
    ) -> Result<OpenHold, String> {
        let named = (outcome.payment.debit, outcome.payment.credit);
        let sponsor = outcome.payment.credit.institution();
        let has_right = outcome
            .institution
            .is_some_and(|by| by == sponsor || successors.contains(&(by, sponsor)));
        match self.0.remove(&(outcome.payment.debit, id)) {
            Some(it) if has_right && named == (it.payer, it.merchant) => Ok(it),
            other => Err(format!("{outcome:?} uses the hold {other:?}")),
        }
    }
}
