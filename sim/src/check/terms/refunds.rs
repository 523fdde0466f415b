//! A refund that names a payment gives back money of a committed payment between the same accounts.
//! All refunds and reversals of a payment together never exceed it, and only the chain with its slot
//! executes them. This checker forgets no payment.
//! The same holds for the returns of a redeem, and a lost redeem is rebooked at most once.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::terms::Purpose;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Link, OutcomeCode, PaymentId, PaymentKind, SlotRange};

use super::Outcome;
use crate::check::outcomes::payments_of;
use crate::runtime::tally::Tally;

#[derive(Debug, Default)]
pub struct Refunds {
    /// By [`name_of`].
    paid: BTreeMap<(AccountId, PaymentId, AccountId), Paid>,
    /// The payment that each waiting refund names, by the refund's id and merchant.
    waiting: BTreeMap<(PaymentId, AccountId), Payment>,
    /// The payer and the id of each lost redeem that was booked again.
    rebooked: BTreeSet<(AccountId, PaymentId)>,
    /// The `account` of each transaction that this chain has booked.
    transactions: BTreeMap<PaymentId, AccountId>,
}

#[derive(Debug)]
struct Paid {
    payment: Payment,
    link: Option<Link>,
    /// The customer whose slot it follows; `None` on the HF chain.
    home: Option<AccountId>,
    refunded: u128,
}

impl Paid {
    fn is_refundable(&self) -> bool {
        match self.payment.kind {
            PaymentKind::Payment | PaymentKind::Redeem => true,
            // Only a reversal gives back what a proxy has paid to another.
            PaymentKind::Transfer => self.payment.debit.is_user() || self.home.is_none(),
            _ => false,
        }
    }

    fn is_reversible(&self) -> bool {
        use Link::{CaptureOf, FeeOf, LegOf, PartOf};
        self.payment.kind != PaymentKind::Redeem
            && matches!(self.link, None | Some(CaptureOf(_) | FeeOf(_) | LegOf(_) | PartOf(_)))
    }
}

impl Refunds {
    pub(super) fn executed(
        &mut self,
        outcome: &Outcome<'_>,
        tally: &mut Tally,
    ) -> Result<(), String> {
        let Outcome { payment, receipt, .. } = *outcome;
        if outcome.is_paid() {
            self.keep(outcome);
        }
        if let Some(reversal) = outcome.purpose().and_then(Purpose::reversal)
            && outcome.is_paid()
        {
            for (index, leg) in payments_of(&payment, outcome.terms).iter().enumerate() {
                let named = reversal.originals.get(index).and_then(|it| it.record.parse().ok());
                let named = named.ok_or_else(|| format!("{leg:?} reverses nothing"))?;
                self.give_back(leg, &named, Paid::is_reversible, tally)?;
            }
        }
        if let Some(proof) = outcome.purpose().and_then(Purpose::corrected)
            && matches!(payment.kind, PaymentKind::Issue | PaymentKind::Redeem)
        {
            let named = proof.record.parse().map_err(|error| error.to_string())?;
            return self.corrected(outcome, &named, tally);
        }
        let refund = (payment.id, payment.debit);
        if let Some(Purpose::Refund(terms)) = outcome.purpose() {
            tally.count(match payment.kind {
                PaymentKind::Transfer => line_of_return(receipt.code),
                _ => tally_line(receipt.code),
            });
            let named = || terms.original.record.parse().map_err(|error| error.to_string());
            if receipt.code.is_pending() {
                self.waiting.insert(refund, named()?);
            } else if outcome.is_paid() {
                self.give_back(&payment, &named()?, Paid::is_refundable, tally)?;
            }
        } else if outcome.is_late()
            && let Some(named) = self.waiting.remove(&refund)
        {
            tally.count(match (payment.kind, outcome.is_paid()) {
                (PaymentKind::Transfer, true) => "return: has arrived",
                (PaymentKind::Transfer, false) => "return: has come back",
                (_, true) => "refund: paid after waiting",
                (_, false) => "refund: failed after waiting",
            });
            if outcome.is_paid() {
                return self.give_back(&payment, &named, Paid::is_refundable, tally);
            }
        }
        Ok(())
    }

    pub fn hand_over(&mut self, slots: SlotRange, to: &mut Self) {
        to.paid.extend(
            self.paid.extract_if(.., |_, it| it.home.is_some_and(|user| slots.has_user(user))),
        );
        to.rebooked.extend(self.rebooked.extract_if(.., |(user, _)| slots.has_user(*user)));
    }

    /// No refund or reversal may name a leg of an exchange or reversal, a loan or a repayment.
    fn keep(&mut self, outcome: &Outcome<'_>) {
        let (payment, link) = (outcome.payment, outcome.receipt.link());
        let transaction = outcome.purpose().and_then(Purpose::transaction);
        self.transactions.extend(transaction.map(|it| (payment.id, it.account)));
        let account = match link {
            _ if outcome.receipt.exchange_step().is_some() => return,
            Some(Link::ReversalIn(_) | Link::Loan(_) | Link::Repayment(_)) => return,
            Some(Link::PartOf(id)) => self.transactions.get(&id).copied(),
            _ => None,
        };
        let name = name_of(&payment);
        let home = [name.0, name.2].into_iter().chain(account).find(|it| it.is_user());
        self.paid.entry(name).or_insert(Paid { payment, link, home, refunded: 0 });
    }

    fn corrected(
        &mut self,
        outcome: &Outcome<'_>,
        named: &Payment,
        tally: &mut Tally,
    ) -> Result<(), String> {
        use OutcomeCode::{
            ApprovalMissing, CreditAccountClosed, CreditAccountFrozen, PolicyRefused,
        };
        let (payment, code) = (outcome.payment, outcome.receipt.code);
        if matches!(code, ApprovalMissing | CreditAccountClosed | CreditAccountFrozen)
            || code == PolicyRefused && payment.debit.has_sponsor_of(payment.credit)
        {
            return Err(format!("the correction {payment:?} is refused with {code}"));
        }
        if !outcome.is_paid() {
            tally.count("correction: refused");
        } else if payment.kind == PaymentKind::Issue {
            tally.count("correction: returned");
            self.give_back(&payment, named, Paid::is_refundable, tally)?;
        } else if self.rebooked.insert((named.debit, named.id)) {
            tally.count("correction: rebooked");
        } else {
            return Err(format!("{named:?} is rebooked twice"));
        }
        Ok(())
    }

    fn give_back(
        &mut self,
        refund: &Payment,
        named: &Payment,
        is_allowed: fn(&Paid) -> bool,
        tally: &mut Tally,
    ) -> Result<(), String> {
        let paid = self.paid.get_mut(&name_of(named)).filter(|paid| paid.payment == *named);
        let paid = paid.ok_or_else(|| format!("{} refunds the unpaid {named:?}", refund.id))?;
        if !is_allowed(paid) {
            return Err(format!("{refund:?} must not give back {paid:?}"));
        }
        if (refund.debit, refund.credit) != (named.credit, named.debit) {
            return Err(format!("{refund:?} has other accounts than {named:?}"));
        }
        match paid.link {
            _ if paid.refunded > 0 => tally.count("refund: a further part"),
            Some(Link::CaptureOf(_)) => tally.count("refund: of a capture"),
            Some(Link::LegOf(_)) => tally.count("refund: of a leg"),
            Some(Link::FeeOf(_)) => tally.count("refund: of a fee"),
            _ => {}
        }
        paid.refunded += refund.amount.get();
        if paid.refunded > named.amount.get() {
            return Err(format!("{} given back on {named:?}", paid.refunded));
        }
        Ok(())
    }
}

/// The payee of a transfer, else the payer; the id; and the other account.
fn name_of(paid: &Payment) -> (AccountId, PaymentId, AccountId) {
    match paid.kind {
        PaymentKind::Transfer => (paid.credit, paid.id, paid.debit),
        _ => (paid.debit, paid.id, paid.credit),
    }
}

const fn line_of_return(code: OutcomeCode) -> &'static str {
    match code {
        OutcomeCode::Committed => "return: paid at once",
        OutcomeCode::InTransit => "return: in transit",
        OutcomeCode::RefundExceedsPayment => "return: refused, too much",
        _ => "return: refused, other reason",
    }
}

const fn tally_line(code: OutcomeCode) -> &'static str {
    match code {
        OutcomeCode::Committed => "refund: paid at once",
        OutcomeCode::AwaitingFunds => "refund: waits",
        OutcomeCode::ProofInvalid => "refund: refused, invalid proof",
        OutcomeCode::NotRefundable => "refund: refused, not refundable",
        OutcomeCode::RefundPeriodOver => "refund: refused, too late",
        OutcomeCode::RefundExceedsPayment => "refund: refused, too much",
        OutcomeCode::RefundedTotalDiffers => "refund: refused, other total",
        OutcomeCode::LimitReached => "refund: refused, no room",
        _ => "refund: refused, other reason",
    }
}
