//! The terms of a payment: optional additions such as an idempotency key, a hold or a split.
//!
//! Terms travel beside the payment's record, as owner signatures do. So a payment without terms
//! costs nothing more, and histories and proofs have the same records for all payments.

mod content;
mod encoding;
mod escrow;
pub(crate) mod list;
mod summary;
mod transaction;

use tributary_types::codec::{Decode, Encode};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, Domain, Hash, InstitutionId, Link, PaymentId, PaymentKind, PaymentRecord,
    Receipt, TimeMs, canonical,
};

pub use self::content::contents;
pub use self::escrow::{Escrow, EscrowHold};
pub use self::list::TermsOfAll;
pub use self::summary::TermsSummary;
pub use self::transaction::{
    Funding, Reversal, ReversedLeg, TRANSACTION_LEGS_MAX, TransactionError, TransactionLeg,
    TransactionTerms,
};
use crate::certificate::Certificate;
pub use crate::features::exchange::path::{
    ExchangeRefund, ExchangeTerms, ProvedExchange, QUOTES_MAX, by_accounts, end_to_end,
    tested_for_payee, tested_for_payer,
};
use crate::features::records::DocumentFingerprint;
use crate::header::Header;
use crate::merkle::{MerklePath, TreeCommitment};
use crate::signers::{JointSignature, KeySignature};

/// Most legs of one split, the payment's own included.
pub const SPLIT_LEGS_MAX: usize = 64;

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Terms {
    pub key: Option<CallerKey>,
    pub purpose: Purpose,
    /// The fingerprint of a document, such as an invoice, from protocol version 8 on.
    pub document: Option<DocumentFingerprint>,
    /// The payer's multisig signatures, from version 8 on. They are not part of [`Terms::content`].
    pub joint_signature: Option<Box<JointSignature>>,
    /// The most that the payer agrees to pay in fees, from version 8 on.
    pub fee_max: Option<Amount>,
    /// The signatures over [`approval_message`] that a policy or an escrow demands, from version 8 on.
    /// They are not part of [`Terms::content`].
    pub approval: Option<Box<JointSignature>>,
    /// Cancels the payment instead of making it, from version 9 on. The value is the number of the
    /// outcome code for which the sender gave up, or 0. It is not part of [`Terms::content`].
    pub cancellation: Option<u16>,
}

/// The terms of one payment of a batch or request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaymentTerms {
    /// Index of the payment.
    pub payment: u32,
    pub terms: Terms,
}

/// An idempotency key. While the chain keeps it, the same payer's payments with this key get the
/// first one's outcome, whatever their ids.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CallerKey {
    /// The hash of the caller's key. The text itself enters no block.
    pub hash: u128,
    /// Block time for which the chain keeps the key.
    pub keep_ms: u64,
    /// The hash of another text that means the same key, from protocol version 8 on. If the
    /// chain does not keep `hash`, it looks for this one. A new key is kept under `hash` alone.
    ///
    /// It is no part of [`Terms::content`], so a router can remove it for a chain with older rules,
    /// and the owner's signature still holds.
    pub alias: Option<u128>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Purpose {
    /// It moves money like a payment without terms.
    #[default]
    Plain,
    /// It gives back money of a payment.
    Refund(Box<RefundTerms>),
    /// It reserves the amount for the merchant and moves nothing.
    Hold { duration_ms: u64 },
    /// It pays with money that this hold reserved.
    Capture(PaymentId),
    /// It releases the rest of this hold. The record repeats the hold's accounts and amount.
    Void(PaymentId),
    /// The payer also pays these merchants, all or none.
    Split(Vec<Leg>),
    /// A capture that also pays further merchants, all or none, from protocol version 8 on.
    SplitCapture(Box<SplitCapture>),
    /// It is one leg of a path through dealers, all or none, from protocol version 8 on.
    Exchange(Box<ExchangeTerms>),
    /// It is the submitted leg of a transaction, from protocol version 9 on.
    Transaction(Box<TransactionTerms>),
    /// A hold whose capture or void needs named keys, from protocol version 9 on.
    Escrow(Box<EscrowHold>),
}

/// The payment's record pays the hold's merchant. All amounts together come out of the hold.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SplitCapture {
    pub hold: PaymentId,
    /// These pay other merchants at the institution of the hold's merchant.
    pub legs: Vec<Leg>,
}

/// A further leg of a split. It becomes a payment with the id [`PaymentId::leg`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Leg {
    pub merchant: AccountId,
    pub amount: Amount,
}

canonical!(Leg { merchant: AccountId, amount: Amount });

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefundTerms {
    /// If present, the payment's earlier refunds must sum to this.
    pub refunded_before: Option<Amount>,
    pub original: ProvedPayment,
}

canonical!(RefundTerms { refunded_before: Option<Amount>, original: ProvedPayment });

/// A payment with the proof of its outcome.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProvedPayment {
    pub record: PaymentRecord,
    pub receipt: Receipt,
    pub path: MerklePath,
    /// The receipts tree of `header`.
    pub tree: TreeCommitment,
    pub header: Header,
    /// The headers after `header`, up to the one that the quorum signed.
    pub descendants: Vec<Header>,
    pub certificate: Certificate,
}

canonical!(ProvedPayment {
    record: PaymentRecord,
    receipt: Receipt,
    path: MerklePath,
    tree: TreeCommitment,
    header: Header,
    descendants: Vec<Header>,
    certificate: Certificate,
});

impl CallerKey {
    #[must_use]
    pub fn new(text: &str, keep_ms: u64) -> Self {
        Self { hash: Self::hash_of(text), keep_ms, alias: None }
    }

    /// The same key, which a chain also finds under this other text.
    #[must_use]
    pub fn with_alias(self, text: &str) -> Self {
        Self { alias: Some(Self::hash_of(text)), ..self }
    }

    /// The hashes under which a chain looks for the key, in that order.
    pub fn hashes(self) -> impl Iterator<Item = u128> {
        std::iter::once(self.hash).chain(self.alias)
    }

    fn hash_of(text: &str) -> u128 {
        Domain::CallerKey.hash(text.as_bytes()).short()
    }
}

impl Purpose {
    /// A capture of this hold, with further legs or without.
    #[must_use]
    pub fn capture(hold: PaymentId, legs: Vec<Leg>) -> Self {
        if legs.is_empty() {
            Self::Capture(hold)
        } else {
            Self::SplitCapture(Box::new(SplitCapture { hold, legs }))
        }
    }

    /// The legs of a split or capture besides the payment's own.
    #[must_use]
    pub fn legs(&self) -> &[Leg] {
        match self {
            Self::Split(legs) => legs,
            Self::SplitCapture(capture) => &capture.legs,
            Self::Plain
            | Self::Refund(_)
            | Self::Hold { .. }
            | Self::Capture(_)
            | Self::Void(_)
            | Self::Transaction(_)
            | Self::Escrow(_)
            | Self::Exchange(_) => &[],
        }
    }

    /// The hold that it captures or voids.
    #[must_use]
    pub const fn named_hold(&self) -> Option<PaymentId> {
        match self {
            Self::Capture(hold) | Self::Void(hold) => Some(*hold),
            Self::SplitCapture(capture) => Some(capture.hold),
            Self::Plain
            | Self::Refund(_)
            | Self::Hold { .. }
            | Self::Split(_)
            | Self::Transaction(_)
            | Self::Escrow(_)
            | Self::Exchange(_) => None,
        }
    }

    #[must_use]
    pub const fn is_split_capture(&self) -> bool {
        matches!(self, Self::SplitCapture(_))
    }

    #[must_use]
    pub const fn exchange(&self) -> Option<&ExchangeTerms> {
        if let Self::Exchange(exchange) = self { Some(exchange) } else { None }
    }

    #[must_use]
    pub const fn transaction(&self) -> Option<&TransactionTerms> {
        if let Self::Transaction(transaction) = self { Some(transaction) } else { None }
    }

    #[must_use]
    pub fn reversal(&self) -> Option<&Reversal> {
        self.transaction()?.reversal.as_deref()
    }

    /// The duration of the hold that it places, in escrow or not.
    #[must_use]
    pub const fn hold_ms(&self) -> Option<u64> {
        match self {
            Self::Hold { duration_ms } => Some(*duration_ms),
            Self::Escrow(hold) => Some(hold.duration_ms),
            _ => None,
        }
    }

    #[must_use]
    pub const fn escrow(&self) -> Option<&Escrow> {
        if let Self::Escrow(hold) = self { Some(&hold.escrow) } else { None }
    }

    const fn needs_version_9(&self) -> bool {
        matches!(self, Self::Transaction(_) | Self::Escrow(_))
    }

    /// The `redeem` that it names. A payment of kind `issue` returns that, and a `redeem` books it again.
    #[must_use]
    pub fn corrected(&self) -> Option<&ProvedPayment> {
        let Self::Refund(refund) = self else { return None };
        (refund.original.record.parse().ok()?.kind == PaymentKind::Redeem)
            .then_some(&refund.original)
    }

    /// The payment that it gives back. Of an exchange, that is the last leg.
    #[must_use]
    pub fn refunded(&self) -> Option<&ProvedPayment> {
        match self {
            Self::Refund(refund) => Some(&refund.original),
            _ => Some(&self.exchange()?.refund.as_ref()?.original.last),
        }
    }
}

impl Terms {
    /// Terms with nothing but a key and a purpose.
    #[must_use]
    pub const fn new(key: Option<CallerKey>, purpose: Purpose) -> Self {
        Self {
            key,
            purpose,
            document: None,
            joint_signature: None,
            fee_max: None,
            approval: None,
            cancellation: None,
        }
    }

    /// Whether these terms have nothing but a cancellation. They then name a payment without terms.
    #[inline]
    #[must_use]
    pub fn only_cancel(&self) -> bool {
        self.cancellation.is_some()
            && *self == Self { cancellation: self.cancellation, ..Self::default() }
    }

    /// Whether these terms need protocol version 8. A key's alias does not count, as it can be removed.
    #[must_use]
    pub const fn need_version_8(&self) -> bool {
        self.document.is_some()
            || self.joint_signature.is_some()
            || self.purpose.is_split_capture()
            || self.purpose.exchange().is_some()
            || self.purpose.needs_version_9()
            || self.are_for_policies()
    }

    #[must_use]
    pub const fn need_version_9(&self) -> bool {
        self.cancellation.is_some() || self.purpose.needs_version_9()
    }

    #[must_use]
    pub const fn are_for_policies(&self) -> bool {
        self.fee_max.is_some() || self.approval.is_some()
    }

    /// The legs besides the payment's own. Each counts as a payment in the limits of requests,
    /// batches and blocks.
    #[inline]
    #[must_use]
    pub fn further_legs(&self) -> usize {
        match &self.purpose {
            Purpose::Exchange(exchange) => exchange.quotes.len(),
            Purpose::Transaction(transaction) => transaction.further_legs(),
            other => other.legs().len(),
        }
    }

    /// The payment with these terms, then its further legs. Loans are not among them.
    pub fn all_legs(&self, payment: &Payment) -> impl Iterator<Item = Payment> {
        let exchange =
            self.purpose.exchange().and_then(|it| it.legs(payment.id, payment.reference));
        let transaction = (self.purpose.transaction())
            .map(|it| it.payments(payment.id, payment.asset, payment.reference));
        let all = exchange.into_iter().flatten().chain(transaction.into_iter().flatten());
        let further = all.filter(|leg| leg.id != payment.id);
        legs(payment, self.purpose.legs()).chain(further)
    }

    /// The first payer and the last payee, which scope the idempotency key. They differ from the
    /// record's accounts only for an exchange, and for a transaction, where both are its `account`.
    #[inline]
    #[must_use]
    pub fn parties(&self, payment: &Payment) -> (AccountId, AccountId) {
        if let Some(transaction) = self.purpose.transaction() {
            return (transaction.account, transaction.account);
        }
        let of_record = (payment.debit, payment.credit);
        let fits = |(payer, payee): &(AccountId, AccountId)| {
            if payer.is_user() {
                *payer == payment.debit
            } else {
                *payee == payment.credit && payee.is_user()
            }
        };
        self.purpose.exchange().and_then(ExchangeTerms::parties).filter(fits).unwrap_or(of_record)
    }

    #[must_use]
    pub const fn has_key_alias(&self) -> bool {
        matches!(self.key, Some(CallerKey { alias: Some(_), .. }))
    }

    /// Drops the alias for a receiver older than protocol version 8. If the chain keeps the key
    /// only under that alias, the payment then pays again.
    pub const fn remove_key_alias(&mut self) {
        if let Some(key) = &mut self.key {
            key.alias = None;
        }
    }

    /// The canonical bytes of these terms in a batch, at most.
    #[must_use]
    pub fn bytes_max(&self) -> usize {
        const FIXED_BYTES: usize = 48;
        FIXED_BYTES
            + if self.has_key_alias() { u128::BYTES_MIN } else { 0 }
            + if self.document.is_some() { DocumentFingerprint::BYTES_MIN } else { 0 }
            + if self.fee_max.is_some() { Amount::BYTES_MIN } else { 0 }
            + if self.cancellation.is_some() { u16::BYTES_MIN } else { 0 }
            + (self.joint_signature.iter().chain(&self.approval))
                .map(|it| JointSignature::BYTES_MIN + it.signatures.len() * KeySignature::BYTES_MIN)
                .sum::<usize>()
            + match &self.purpose {
                Purpose::Split(legs) => legs.len() * Leg::BYTES_MIN,
                Purpose::SplitCapture(it) => u32::BYTES_MIN + it.legs.len() * Leg::BYTES_MIN,
                Purpose::Refund(refund) => refund.to_bytes().len(),
                Purpose::Exchange(exchange) => exchange.to_bytes().len(),
                Purpose::Transaction(transaction) => transaction.bytes_max(),
                Purpose::Escrow(hold) => hold.to_bytes().len(),
                Purpose::Plain | Purpose::Hold { .. } | Purpose::Capture(_) | Purpose::Void(_) => 0,
            }
    }

    /// What the receipt links to. `id` is this payment's.
    #[must_use]
    pub fn link(&self, id: PaymentId) -> Option<Link> {
        match &self.purpose {
            Purpose::Plain | Purpose::Hold { .. } | Purpose::Escrow(_) | Purpose::Void(_) => None,
            Purpose::Refund(refund) => {
                let named = PaymentId::from_bytes(*refund.original.record.id_bytes()).ok()?;
                let is_correction = self.purpose.corrected().is_some();
                Some(if is_correction { Link::CorrectionOf(named) } else { Link::RefundOf(named) })
            }
            Purpose::Capture(hold) => Some(Link::CaptureOf(*hold)),
            Purpose::SplitCapture(capture) => Some(Link::CaptureOf(capture.hold)),
            Purpose::Split(_) => Some(Link::LegOf(id)),
            Purpose::Exchange(_) => Some(Link::ExchangeOf(id)),
            Purpose::Transaction(it) if it.reversal.is_some() => Some(Link::ReversalIn(id)),
            Purpose::Transaction(_) => Some(Link::PartOf(id)),
        }
    }
}

/// The hash that the owner of the debit account signs. It covers the terms, so a router cannot turn
/// a hold into a payment or add a leg.
#[must_use]
pub fn owner_message(cluster: &Hash, record: &PaymentRecord, terms: Option<&Terms>) -> Hash {
    let plain = record.signing_hash(cluster);
    let Some(terms) = terms else { return plain };
    let keep_ms = terms.key.map(|key| key.keep_ms);
    Domain::SignedTerms.hash_value(&((plain, terms.content(record)), keep_ms))
}

/// What the signers of an approval sign. Like the payer's signers, they sign the idempotency key and not the id.
/// `sender` submits the payment.
#[must_use]
pub fn approval_message(
    cluster: &Hash,
    sender: InstitutionId,
    record: &PaymentRecord,
    terms: &Terms,
    expires: TimeMs,
) -> Hash {
    Domain::Approval.hash_value(&((*cluster, sender), (terms.content(record), expires)))
}

/// All legs of a split as payments.
pub fn legs(first: &Payment, further: &[Leg]) -> impl Iterator<Item = Payment> {
    let further = (1..=u16::MAX).zip(further).map(|(number, leg)| Payment {
        id: first.id.leg(number),
        credit: leg.merchant,
        amount: leg.amount,
        ..*first
    });
    std::iter::once(*first).chain(further)
}

/// The sum of [`Terms::further_legs`].
#[must_use]
pub fn further_legs(list: &[PaymentTerms]) -> usize {
    list.iter().map(|entry| entry.terms.further_legs()).sum()
}

/// The sum of [`Terms::bytes_max`].
#[must_use]
pub fn bytes_max(list: &[PaymentTerms]) -> usize {
    list.iter().map(|entry| entry.terms.bytes_max()).sum()
}

/// Whether [`Terms::need_version_8`] holds for one of the payments.
#[must_use]
pub fn need_version_8(list: &[PaymentTerms]) -> bool {
    list.iter().any(|entry| entry.terms.need_version_8())
}

/// Whether the entries ascend strictly, and each belongs to one of `payments` payments.
#[must_use]
pub fn is_in_order(list: &[PaymentTerms], payments: usize) -> bool {
    list.is_sorted_by(|a, b| a.payment < b.payment)
        && list.last().is_none_or(|last| (last.payment as usize) < payments)
}

/// The terms of the payment at `index`. The list must be in order.
#[must_use]
pub fn find(list: &[PaymentTerms], index: u32) -> Option<&Terms> {
    let place = match list.get(index as usize) {
        Some(entry) if entry.payment == index => index as usize,
        _ => list.binary_search_by_key(&index, |entry| entry.payment).ok()?,
    };
    Some(&list[place].terms)
}
