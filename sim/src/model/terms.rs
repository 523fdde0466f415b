//! Payments with terms: the order of their checks, and what a chain keeps for them.

mod holds;
mod keys;
mod refunds;
mod splits;

use std::collections::BTreeMap;

use tributary_chain::terms::{Purpose, Terms};
use tributary_types::payment::Payment;
use tributary_types::{
    Amount, Link, OutcomeCode, PaymentId, PaymentKind, PaymentRecord, Receipt, TimeMs,
};

use super::chain::{Chain, Refused, SignedPayment, replay};
use super::ids::Content;
use super::payments::check_shape;

#[derive(Debug, Clone, Default)]
pub(super) struct TermsState {
    pub(super) keys: BTreeMap<keys::Scope, keys::Key>,
    pub(super) holds: BTreeMap<PaymentId, holds::Hold>,
    pub(super) refunded: BTreeMap<PaymentId, refunds::Refunded>,
    /// The payment that each waiting refund names.
    waiting: BTreeMap<PaymentId, PaymentId>,
}

/// What must be equal in a repetition. The id, the key's period and a refund's proof may differ.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Request {
    payment: Payment,
    key: Option<u128>,
    /// `None` for a refund.
    purpose: Option<Purpose>,
    refund: Option<(Option<Amount>, PaymentRecord)>,
}

impl Request {
    fn new(payment: Payment, terms: &Terms) -> Self {
        let (purpose, refund) = match &terms.purpose {
            Purpose::Refund(it) => (None, Some((it.refunded_before, it.original.record))),
            other => (Some(other.clone()), None),
        };
        let payment = Payment { id: PaymentId::new(TimeMs::new(0), [0; 10]), ..payment };
        Self { payment, key: terms.key.map(|key| key.hash), purpose, refund }
    }
}

impl Chain {
    /// Forgets the keys, holds and refunded sums whose time is over.
    pub(super) fn expire_terms(&mut self) {
        let time = self.block.time;
        self.current.advance_refund_cutoff(time);
        self.terms.keys.retain(|_, key| time < key.until);
        self.terms.holds.retain(|_, hold| time < hold.until);
        self.terms.refunded.retain(|_, refunded| refunded.paid > self.current.refund_cutoff);
    }

    /// A known key answers first, then a known id.
    pub(super) fn run_with_terms(
        &mut self,
        signed: SignedPayment<'_>,
        terms: &Terms,
    ) -> Result<Receipt, Refused> {
        let has_alias = terms.key.is_some_and(|key| key.alias.is_some());
        if !self.version().has_terms || has_alias && !self.version().has_aliases {
            return Err(OutcomeCode::Malformed.into());
        }
        let (id, request) = (signed.payment.id, Request::new(signed.payment, terms));
        if let Some(receipt) = terms.key.and_then(|key| self.answer_by_key(signed, key, &request)) {
            return Ok(receipt);
        }
        let content = Content::WithTerms(Box::new(request.clone()));
        match (self.ids.earlier_outcome(id, &content, self.block.time, &self.rules)?, terms.key) {
            // The key of the id's first submission is another institution's.
            (Some(_), Some(_)) => return Err(OutcomeCode::IdReused.into()),
            (Some(known), None) => return Ok(replay(known.code, known.position)),
            (None, Some(key)) => self.check_new_key(signed, key)?,
            (None, None) => {}
        }
        let receipt = self.run_purpose(signed, &terms.purpose).unwrap_or_else(Refused::receipt);
        self.ids.remember(id, content, receipt.code, self.block.position());
        if let Some(key) = terms.key {
            self.keep_key(signed, key, request, receipt.code);
        }
        Ok(receipt)
    }

    fn run_purpose(
        &mut self,
        signed: SignedPayment<'_>,
        purpose: &Purpose,
    ) -> Result<Receipt, Refused> {
        if *purpose != Purpose::Plain {
            self.check_purpose(signed, purpose)?;
        }
        match purpose {
            Purpose::Plain => self.pay(signed),
            Purpose::Refund(refund) => self.refund(signed, refund),
            Purpose::Hold { duration_ms } => self.hold(signed, *duration_ms),
            Purpose::Capture(hold) => self.capture(&signed.payment, *hold),
            Purpose::Void(hold) => self.void(&signed.payment, *hold),
            Purpose::Split(legs) => self.split(signed, legs),
        }
    }

    /// The merchant's institution refunds, captures and voids. The payer's holds and splits.
    fn check_purpose(&self, signed: SignedPayment<'_>, purpose: &Purpose) -> Result<(), Refused> {
        let payment = &signed.payment;
        let is_refund = matches!(purpose, Purpose::Refund(_));
        let kind = if is_refund { PaymentKind::Refund } else { PaymentKind::Payment };
        match check_shape(payment, self.is_hf()) {
            Err(refused) if refused.code != OutcomeCode::WrongChain => return Err(refused),
            _ if payment.kind != kind => return Err(OutcomeCode::KindMismatch.into()),
            shape => shape?,
        }
        let ends_hold = matches!(purpose, Purpose::Capture(_) | Purpose::Void(_));
        self.check_order(signed, if ends_hold { payment.credit } else { payment.debit })
    }

    /// Records the final outcome of a pending payment under its id and its key. A refund that
    /// failed no longer counts for its payment.
    pub(super) fn decide(&mut self, payment: &Payment, mut receipt: Receipt) {
        let position = self.block.late_position();
        self.ids.update(payment.id, receipt.code, position);
        for key in self.terms.keys.values_mut().filter(|key| key.id == payment.id) {
            (key.code, key.position) = (receipt.code, position);
        }
        if let Some(original) = self.terms.waiting.remove(&payment.id) {
            if receipt.code == OutcomeCode::Committed {
                receipt = linked(receipt, Link::RefundOf(original));
            } else if let Some(refunded) = self.terms.refunded.get_mut(&original) {
                refunded.refunds.remove(&payment.id);
            }
        }
        self.block.late.push((PaymentRecord::from(payment), receipt));
    }
}

const fn linked(receipt: Receipt, link: Link) -> Receipt {
    Receipt { detail: link.to_detail(), ..receipt }
}

fn check_period(period_ms: u64, most_ms: u64) -> Result<(), Refused> {
    if period_ms <= most_ms {
        return Ok(());
    }
    Err(Refused { code: OutcomeCode::PeriodTooLong, detail: most_ms.into() })
}
