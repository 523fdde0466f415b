//! Payments with terms: the order of their checks, and what a chain keeps for them.

mod corrections;
mod holds;
mod keys;
mod pages;
mod refunds;
mod splits;
mod transactions;

use std::collections::BTreeMap;

use tributary_chain::quote::SignedQuote;
use tributary_chain::record::DocumentFingerprint;
use tributary_chain::terms::{Purpose, Terms, TransactionTerms};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, Link, OutcomeCode, PaymentId, PaymentKind, PaymentRecord, Receipt, TimeMs,
};

pub(crate) use self::holds::Hold;
pub(crate) use self::keys::Key;
pub(super) use self::refunds::Refunded;
use self::refunds::{name_of_sum, received_by_exchange};
use super::chain::{Chain, Refused, SignedPayment, replay};
use super::difference::{Difference, expect};
use super::growth::Item;
use super::ids::Content;
use super::payments::check_shape;
use crate::features::exchange::model::quotes::between_ends;

#[derive(Debug, Clone, Default)]
pub(crate) struct TermsState {
    /// Every key that answers, by its tag.
    pub(crate) keys: BTreeMap<u128, Key>,
    pub(crate) holds: BTreeMap<OfPayer, Hold>,
    /// Every sum that counts, and whether it is sealed as it is.
    pub(super) refunded: BTreeMap<OfPayer, (Refunded, bool)>,
    pending: BTreeMap<PaymentId, Pending>,
    /// The records of the sealed pages that are not dropped yet.
    key_pages: Vec<Vec<Key>>,
    sum_pages: Vec<Vec<Refunded>>,
    /// The number of pages so far: of keys, of references, and of refunded sums.
    pub(super) pages_sealed: [u64; 3],
    /// With sealed pages, no key that lasts longer can be an issuer's of version 6.
    pub(super) issuer_keys_until: TimeMs,
}

/// A payer and an id. Payers from different chains may have used the same id.
type OfPayer = (AccountId, PaymentId);

/// What the final outcome of a pending payment changes.
#[derive(Debug, Clone, Copy)]
struct Pending {
    tag: Option<u128>,
    refund_of: Option<OfPayer>,
}

/// What must be equal in a repetition. The id, the key's period and a refund's proof may differ.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    pub(crate) payment: Payment,
    key: Option<u128>,
    /// `None` for a refund or an exchange.
    pub(crate) purpose: Option<Purpose>,
    pub(crate) quotes: Option<Vec<SignedQuote>>,
    /// With the refunded payment, or both ends of the refunded exchange.
    pub(crate) refund: Option<(Option<Amount>, Vec<PaymentRecord>)>,
    /// The originals of a reversal, with their stated sums.
    reversed: Option<Vec<(PaymentRecord, Option<Amount>)>>,
    document: Option<DocumentFingerprint>,
    fee_max: Option<Amount>,
}

impl Request {
    fn content(&self, signed: SignedPayment<'_>, terms: &Terms) -> Content {
        match terms.only_cancel() {
            true => Content::Payment(*signed.record),
            false => Content::WithTerms(Box::new(self.clone())),
        }
    }

    pub(crate) fn new(payment: Payment, terms: &Terms) -> Self {
        let (purpose, refund) = match &terms.purpose {
            Purpose::Refund(it) => (None, Some((it.refunded_before, vec![it.original.record]))),
            Purpose::Exchange(it) => {
                let refund = it.refund.as_ref();
                (
                    None,
                    refund.map(|it| {
                        (it.refunded_before, vec![it.original.first, it.original.last.record])
                    }),
                )
            }
            Purpose::Transaction(it) => {
                let bare =
                    TransactionTerms { account: it.account, legs: it.legs.clone(), reversal: None };
                (Some(Purpose::Transaction(Box::new(bare))), None)
            }
            other => (Some(other.clone()), None),
        };
        let payment = Payment { id: PaymentId::new(TimeMs::new(0), [0; 10]), ..payment };
        Self {
            payment,
            key: terms.key.map(|key| key.hash),
            purpose,
            quotes: terms.purpose.exchange().map(|it| it.quotes.clone()),
            refund,
            reversed: terms.purpose.reversal().map(|reversal| {
                reversal.originals.iter().map(|it| (it.record, it.refunded_before)).collect()
            }),
            document: terms.document,
            fee_max: terms.fee_max,
        }
    }
}

impl Chain {
    /// Forgets the keys, holds and refunded sums whose time is over.
    pub(super) fn expire_terms(&mut self) {
        let (time, cutoff) = (self.block.time, self.refund_cutoff());
        self.terms.keys.retain(|_, key| time < key.until);
        let ended: Vec<_> = self.terms.holds.extract_if(.., |_, hold| hold.until <= time).collect();
        ended.into_iter().for_each(|((payer, _), _)| self.note_income(payer));
        self.terms.refunded.retain(|_, (refunded, _)| refunded.paid > cutoff);
        if self.terms.drop_pages(time, cutoff) {
            self.block.seen.push("sealed: page dropped");
        }
    }

    /// The chain must have the keys and sums that slots left their giver with, unless they have
    /// expired here.
    pub(super) fn check_arrived(&self, keys: &[Key], sums: &[Refunded]) -> Result<(), Difference> {
        let here = (self.id, self.block.height);
        for key in keys.iter().filter(|key| self.block.time < key.until) {
            let found = self.terms.keys.get(&key.scope.tag()).map(Key::moved);
            expect(here, "a key of a slot that arrives", &Some(key.moved()), &found)?;
        }
        for sum in sums.iter().filter(|sum| sum.paid > self.refund_cutoff()) {
            let found = self.terms.refunded.get(&(sum.payer, sum.id)).map(|(own, _)| own);
            expect(here, "a refunded sum of a slot that arrives", &Some(sum), &found)?;
        }
        Ok(())
    }

    fn needs_later_rules(&self, terms: &Terms) -> bool {
        let version = self.version();
        !version.has_terms
            || terms.key.is_some_and(|key| key.alias.is_some()) && !version.has_aliases
            || terms.document.is_some() && !version.has_documents
            || terms.joint_signature.is_some() && !version.has_signers
            || (terms.fee_max.is_some() || terms.approval.is_some()) && !version.has_compliance
            || terms.purpose.is_split_capture() && !version.has_split_captures
            || terms.purpose.exchange().is_some() && !version.has_exchanges
            || terms.cancellation.is_some() && !version.has_cancellations
            || terms.purpose.transaction().is_some() && !version.has_transactions
            || terms.purpose.escrow().is_some() && !version.has_escrows
    }

    /// A known key answers first, then a known id.
    pub(super) fn run_with_terms(
        &mut self,
        signed: SignedPayment<'_>,
        terms: &Terms,
    ) -> Result<Receipt, Refused> {
        if self.needs_later_rules(terms) {
            return Err(OutcomeCode::Malformed.into());
        }
        let (id, request) = (signed.payment.id, Request::new(signed.payment, terms));
        let content = request.content(signed, terms);
        let mut item = Item::of_payment(&between_ends(signed), &content);
        if let Some(transaction) = terms.purpose.transaction() {
            let mut parties = transaction.legs.iter().flat_map(|leg| [leg.payer, leg.payee]);
            item.payee = parties.find(|it| it.is_user() && *it != transaction.account);
        }
        if let Some(key) = terms.key {
            if self.shape.has_moves {
                self.check_slot(item.account)?;
            }
            if let Some(receipt) = self.answer_by_key(signed, key, &request) {
                return Ok(receipt);
            }
        }
        let (has_new_key, further_legs) = (terms.key.is_some(), terms.further_legs());
        self.check_ownership(Item { has_new_key, further_legs, ..item })?;
        let account = item.account;
        let is_stray = self.version().has_sealed_pages && self.elsewhere(account).is_some();
        let new = terms.key.map(|key| (self.new_key(signed, key, request), key.keep_ms));
        match (self.ids.earlier_outcome(id, &content, self.block.time, &self.rules)?, &new) {
            // The id is retired, or the key of its first submission is another institution's.
            (Some(_), Some(_)) => return Err(OutcomeCode::IdReused.into()),
            (Some(known), None) => return Ok(replay(known.code, known.position)),
            (None, Some((key, keep_ms))) => self.check_new_key(key, *keep_ms)?,
            (None, None) => {}
        }
        let signed = SignedPayment { key_until: new.as_ref().map(|(key, _)| key.until), ..signed };
        let receipt = if let Some(cause) = terms.cancellation {
            self.cancel_payment(signed, terms, cause).unwrap_or_else(Refused::receipt)
        } else {
            self.check_joint_signature(signed, terms)?;
            self.run_purpose(signed, &terms.purpose).unwrap_or_else(Refused::receipt)
        };
        self.ids.remember(id, content, receipt.code, self.block.position());
        if receipt.code.is_pending() {
            let refund_of = match &terms.purpose {
                Purpose::Refund(it) => it.original.record.parse().ok().map(|it| name_of_sum(&it)),
                Purpose::Exchange(it) => it
                    .refund
                    .as_ref()
                    .and_then(|it| Some(name_of_sum(&received_by_exchange(&it.original)?))),
                _ => None,
            };
            let tag = new.as_ref().map(|(key, _)| key.scope.tag());
            self.terms.pending.insert(id, Pending { tag, refund_of });
        }
        if is_stray {
            self.block.strays.push((id, account));
        } else if let Some((key, _)) = new {
            self.keep_key(key, receipt.code);
        }
        Ok(receipt)
    }

    fn run_purpose(
        &mut self,
        signed: SignedPayment<'_>,
        purpose: &Purpose,
    ) -> Result<Receipt, Refused> {
        if let (Purpose::Refund(terms), PaymentKind::Issue | PaymentKind::Redeem) =
            (purpose, signed.payment.kind)
            && self.version().has_corrections
        {
            return self.correct(signed, terms);
        }
        if !matches!(purpose, Purpose::Plain | Purpose::Exchange(_) | Purpose::Transaction(_)) {
            self.check_purpose(signed, purpose)?;
            let ends_open_hold = purpose
                .named_hold()
                .is_some_and(|id| self.hold_between(&signed.payment, id).is_ok());
            let is_void = matches!(purpose, Purpose::Void(_));
            if !ends_open_hold || is_void && self.is_hold_paused(&signed.payment) {
                self.check_turn(&signed.payment)?;
            }
        }
        match purpose {
            Purpose::Plain => self.pay(signed),
            Purpose::Refund(refund) => self.refund(signed, refund),
            Purpose::Hold { duration_ms } => self.hold(signed, *duration_ms, None),
            Purpose::Escrow(it) => self.hold(signed, it.duration_ms, Some(&it.escrow)),
            Purpose::Transaction(terms) => self.transact(signed, terms),
            Purpose::Capture(hold) => self.capture(signed, *hold, &[]),
            Purpose::SplitCapture(it) => self.capture(signed, it.hold, &it.legs),
            Purpose::Void(hold) => self.void(signed, *hold),
            Purpose::Split(legs) => self.split(signed, legs),
            Purpose::Exchange(exchange) => self.exchange(signed, exchange),
        }
    }

    /// The merchant's institution refunds, captures and voids. The payer's holds and splits.
    fn check_purpose(
        &mut self,
        signed: SignedPayment<'_>,
        purpose: &Purpose,
    ) -> Result<(), Refused> {
        let payment = &signed.payment;
        let is_refund = matches!(purpose, Purpose::Refund(_));
        let is_return = self.version().has_returns
            && (payment.kind, payment.debit.is_user()) == (PaymentKind::Transfer, true);
        let kind = match (is_refund, is_return) {
            (true, true) => PaymentKind::Transfer,
            (true, false) => PaymentKind::Refund,
            (false, _) => PaymentKind::Payment,
        };
        match check_shape(payment, self.is_hf()) {
            Err(refused) if refused.code != OutcomeCode::WrongChain => return Err(refused),
            _ if payment.kind != kind => return Err(OutcomeCode::KindMismatch.into()),
            shape => shape?,
        }
        let ending = purpose.named_hold().map(|id| self.party_to_end_hold(signed, id));
        self.check_order(signed, ending.unwrap_or(payment.debit))
    }

    /// Records the final outcome of a pending payment under its id and its key. A refund that
    /// failed no longer counts for its payment.
    pub(super) fn decide(&mut self, payment: &Payment, mut receipt: Receipt) {
        let position = self.block.late_position();
        self.ids.update(payment.id, receipt.code, position);
        let pending = self.terms.pending.remove(&payment.id);
        let key = pending.and_then(|it| self.terms.keys.get_mut(&it.tag?));
        if let Some(key) = key.filter(|key| key.id == payment.id) {
            (key.code, key.position) = (receipt.code, position);
        }
        if let Some(original) = pending.and_then(|it| it.refund_of) {
            if receipt.code != OutcomeCode::Committed {
                self.terms
                    .refunded
                    .entry(original)
                    .and_modify(|(it, _)| it.sum -= payment.amount.get());
            } else if receipt.link().is_none() {
                receipt = linked(receipt, Link::RefundOf(original.1));
            }
        }
        self.block.late.push((PaymentRecord::from(payment), receipt));
    }
}

pub(crate) const fn linked(receipt: Receipt, link: Link) -> Receipt {
    Receipt { detail: link.to_detail(), ..receipt }
}

fn check_period(period_ms: u64, most_ms: u64) -> Result<(), Refused> {
    if period_ms <= most_ms {
        return Ok(());
    }
    Err(Refused { code: OutcomeCode::PeriodTooLong, detail: most_ms.into() })
}
