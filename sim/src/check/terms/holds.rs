//! Captures never exceed their hold. Only the merchant's institution captures or voids, and its
//! successor voids. Held money is not spent otherwise. A hold ends with the first block that reaches
//! its time. The payer's side can end an escrow too, and either side needs the escrow's keys.

use std::collections::BTreeMap;

use tributary_chain::terms::{Escrow, Funding, Purpose};
use tributary_ledger::Ledger;
use tributary_routing::route_account;
use tributary_types::{AccountId, OutcomeCode, PaymentId, SlotRange, TimeMs};

use super::Outcome;
use crate::model::Authority;
use crate::runtime::tally::Tally;

#[derive(Debug, Default)]
pub struct Holds(BTreeMap<(AccountId, PaymentId), OpenHold>);

#[derive(Debug)]
struct OpenHold {
    payer: AccountId,
    merchant: AccountId,
    rest: u128,
    until: TimeMs,
    escrow: Option<Escrow>,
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
            (Some(purpose), OutcomeCode::Held) if let Some(duration_ms) = purpose.hold_ms() => {
                let (payer, merchant) = (payment.debit, payment.credit);
                let (until, escrow) = (time.plus_ms(duration_ms), purpose.escrow().cloned());
                let hold =
                    OpenHold { payer, merchant, rest: amount, until, escrow, is_arriving: false };
                self.0.insert((payer, payment.id), hold);
                "hold: made"
            }
            (Some(capture), OutcomeCode::Committed) if let Some(id) = capture.named_hold() => {
                let amount = amount + capture.legs().iter().map(|it| it.amount.get()).sum::<u128>();
                let hold = self.take(id, (payment.debit, payment.credit), outcome, authority)?;
                self.keep_rest(id, hold, amount)?
            }
            (Some(Purpose::Transaction(transaction)), OutcomeCode::Committed) => {
                for leg in &transaction.legs {
                    let Funding::Hold(id) = leg.funding else { continue };
                    let hold = self.take(id, (leg.payer, leg.payee), outcome, authority)?;
                    tally.count(self.keep_rest(id, hold, leg.amount.get())?);
                    tally.count("transaction: leg on a hold");
                }
                return Ok(());
            }
            (Some(Purpose::Void(id)), OutcomeCode::Voided) => {
                let hold = self.take(*id, (payment.debit, payment.credit), outcome, authority)?;
                if hold.escrow.is_some() { "escrow: voided" } else { "hold: voided" }
            }
            (Some(it), OutcomeCode::LimitReached) if it.hold_ms().is_some() => {
                "hold: refused, no room"
            }
            (Some(it), OutcomeCode::ApprovalMissing) if it.named_hold().is_some() => {
                "escrow: approval missing"
            }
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
            if hold.escrow.is_some() {
                tally.count("escrow: moved");
            }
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

    /// Removes the hold that a capture, a void or a leg of a transaction names.
    fn take(
        &mut self,
        id: PaymentId,
        (payer, payee): (AccountId, AccountId),
        outcome: &Outcome<'_>,
        authority: &Authority,
    ) -> Result<OpenHold, String> {
        let acts_for = |account| outcome.is_sent_for(account, &authority.successors);
        let has_right = |hold: &OpenHold| match outcome.purpose() {
            Some(Purpose::Transaction(_)) => payee.has_sponsor_of(hold.merchant) && acts_for(payee),
            _ if payee != hold.merchant => false,
            _ if hold.escrow.is_some() && acts_for(payer) => true,
            Some(Purpose::Void(_)) => acts_for(payee),
            _ => outcome.is_sent_for(payee, &[]),
        };
        match self.0.remove(&(payer, id)) {
            Some(hold) if has_right(&hold) && is_approved(&hold, outcome) => Ok(hold),
            other => Err(format!("{outcome:?} uses the hold {other:?}")),
        }
    }

    /// Puts back what a capture leaves. Returns the line for the tally.
    fn keep_rest(
        &mut self,
        id: PaymentId,
        hold: OpenHold,
        amount: u128,
    ) -> Result<&'static str, String> {
        let rest = hold.rest.checked_sub(amount);
        let rest = rest.ok_or_else(|| format!("{amount} captured of {hold:?}"))?;
        let line = match rest {
            _ if hold.escrow.is_some() => "escrow: captured",
            0 => "hold: captured to the end",
            _ => "hold: captured in part",
        };
        if rest > 0 {
            self.0.insert((hold.payer, id), OpenHold { rest, ..hold });
        }
        Ok(line)
    }
}

/// An escrow needs enough of its keys, and its document unless it is voided. The model verifies the signatures.
fn is_approved(hold: &OpenHold, outcome: &Outcome<'_>) -> bool {
    let Some(Escrow { signers, document }) = &hold.escrow else { return true };
    outcome.terms.is_some_and(|terms| {
        let signatures = || terms.approval.iter().flat_map(|it| &it.signatures);
        let signed = signers.keys.iter().filter(|key| signatures().any(|it| it.key == **key));
        let is_void = matches!(terms.purpose, Purpose::Void(_));
        signed.count() >= usize::from(signers.threshold)
            && (is_void || document.is_none() || terms.document == *document)
    })
}
