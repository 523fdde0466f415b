//! [`Request`]: a payment with optional terms, as the SDK submits it.
//!
//! Terms are a key, a refunded payment, a hold, further legs, or a document. A request has one of two
//! forms on the wire. The plain form works with every protocol version. The form with terms needs
//! version 6, and has another fingerprint even if its terms are empty: to a chain, the same id in
//! the other form is another payment. So nothing but the caller changes a request's form.

use std::time::Duration;

use tributary_chain::signers::{JointSignature, joint_message};
use tributary_chain::terms::{
    CallerKey, Escrow, EscrowHold, Leg, Purpose, Terms, TransactionError, TransactionLeg,
    TransactionTerms, approval_message, end_to_end, owner_message,
};
use tributary_ledger::{Balance, KeptKey};
use tributary_routing::routing_account;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, AssetId, Hash, InstitutionId, PaymentId, PaymentRecord, Reference,
    Signature, SigningKey, TimeMs, millis,
};

use crate::{DocumentFingerprint, Key, PaymentDraft, new_payment_id};

/// A payment, refund, hold, capture, void, split, transaction or exchange, for [`Client::send`](crate::Client::send).
///
/// A [`PaymentDraft`] converts into the request of a plain payment. Every constructor makes a new
/// id or takes that of the draft. To repeat a request safely, keep its id or give it a [`Key`].
/// Changing a request removes its signature.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Request {
    payment: Payment,
    /// Empty unless `has_terms`.
    terms: Terms,
    has_terms: bool,
    owner_signature: Option<Signature>,
}

/// What [`Client::submit`](crate::Client::submit) takes without copying it: a [`Request`], a
/// [`PaymentDraft`], or a type of yours that contains one of them.
pub trait Submittable {
    /// The payment, its terms if it is sent with terms, and the signature of the payer's owner.
    fn parts(&self) -> (&Payment, Option<&Terms>, Option<&Signature>);
}

impl Request {
    /// Reserves the amount of a payment to a merchant, for `duration` of block time.
    pub fn hold(draft: &PaymentDraft, duration: Duration) -> Self {
        Self::new(*draft.payment(), Purpose::Hold { duration_ms: millis(duration) })
    }

    /// A hold whose captures and voids need [an approval](Self::with_approval) by the escrow's keys.
    /// It needs protocol version 9.
    pub fn escrow(draft: &PaymentDraft, duration: Duration, escrow: Escrow) -> Self {
        let hold = EscrowHold { duration_ms: millis(duration), escrow };
        Self::new(*draft.payment(), Purpose::Escrow(Box::new(hold)))
    }

    /// Pays `amount` out of a hold. `hold` is the [`payment`](Self::payment) of the hold's
    /// request. The merchant's institution may capture, and for an escrow also the payer's.
    pub fn capture(hold: &Payment, amount: Amount) -> Self {
        Self::capture_with_legs(hold, amount, Vec::new())
    }

    /// Pays `amount` to the hold's merchant, and the further legs to other merchants of its
    /// institution. All comes out of the hold, or nothing. Legs need protocol version 8.
    pub fn capture_with_legs(hold: &Payment, amount: Amount, further: Vec<Leg>) -> Self {
        Self::new(
            Payment { id: new_payment_id(), amount, ..*hold },
            Purpose::capture(hold.id, further),
        )
    }

    /// Releases the rest of a hold. The same institutions may do so as may capture it.
    pub fn void(hold: &Payment) -> Self {
        Self::new(Payment { id: new_payment_id(), ..*hold }, Purpose::Void(hold.id))
    }

    /// The draft's payer pays its merchant and the further ones, all or none. If the id comes from
    /// an [`Order`](crate::Order), a retry must have the same merchant first.
    pub fn split(first: &PaymentDraft, further: Vec<Leg>) -> Self {
        Self::new(*first.payment(), Purpose::Split(further))
    }

    /// Books the legs in their order, all or none. The chain of `account` executes them and keeps the
    /// [`Key`], so a retry must name the same account. It needs protocol version 9.
    ///
    /// # Errors
    /// [`TransactionError`], which says what to send instead.
    pub fn transaction(
        account: AccountId,
        asset: AssetId,
        legs: Vec<TransactionLeg>,
    ) -> Result<Self, TransactionError> {
        Self::of_transaction(TransactionTerms { account, legs, reversal: None }, asset)
    }

    pub(super) fn of_transaction(
        terms: TransactionTerms,
        asset: AssetId,
    ) -> Result<Self, TransactionError> {
        terms.check()?;
        let payment =
            terms.payments(new_payment_id(), asset, Reference::default())[terms.submitted()];
        Ok(Self::new(payment, Purpose::Transaction(Box::new(terms))))
    }

    pub(crate) const fn new(payment: Payment, purpose: Purpose) -> Self {
        let terms = Terms::new(None, purpose);
        Self { payment, terms, has_terms: true, owner_signature: None }
    }

    /// The same request, carried out once until this key expires: by default after 24 hours.
    #[inline]
    pub fn with_key(self, key: Key) -> Self {
        let terms = Terms { key: Some(key.0), ..self.terms };
        Self { terms, has_terms: true, owner_signature: None, ..self }
    }

    /// The same request with the [`fingerprint`](crate::fingerprint) of a document, such as an invoice.
    /// It needs protocol version 8, and a retry must have the same one.
    pub fn with_document(self, document: DocumentFingerprint) -> Self {
        let terms = Terms { document: Some(document), ..self.terms };
        Self { terms, has_terms: true, owner_signature: None, ..self }
    }

    /// The same request, which is not accepted if the fees of policies come to more than `most`. An account
    /// with an owner's key or signers pays no fee without this. It needs protocol version 8, and a
    /// retry must have the same maximum.
    pub fn with_fee_max(self, most: Amount) -> Self {
        let terms = Terms { fee_max: Some(most), ..self.terms };
        Self { terms, has_terms: true, owner_signature: None, ..self }
    }

    /// The same request in the form with terms, even if it has none. [`Client::submit`] then keeps
    /// its order among requests with terms. Repeat it in the same form.
    ///
    /// [`Client::submit`]: crate::Client::submit
    #[inline]
    pub fn in_form_with_terms(self) -> Self {
        Self { has_terms: true, owner_signature: None, ..self }
    }

    /// The same request under another id.
    #[inline]
    pub fn with_id(self, id: PaymentId) -> Self {
        Self { payment: Payment { id, ..self.payment }, owner_signature: None, ..self }
    }

    /// The same request with another reference.
    pub fn with_reference(self, reference: Reference) -> Self {
        Self { payment: Payment { reference, ..self.payment }, owner_signature: None, ..self }
    }

    /// The same request, signed by the payer's owner. Captures and voids do not need this.
    pub fn signed(self, cluster: &Hash, owner: &SigningKey) -> Self {
        let signature = owner.sign(&self.signing_hash(cluster));
        self.with_signature(signature)
    }

    /// The same request with a signature of [`Request::signing_hash`] made elsewhere.
    pub fn with_signature(self, signature: Signature) -> Self {
        Self { owner_signature: Some(signature), ..self }
    }

    /// What the payer's owner signs. It covers the terms.
    #[must_use]
    pub fn signing_hash(&self, cluster: &Hash) -> Hash {
        owner_message(
            cluster,
            &PaymentRecord::from(&self.payment),
            self.has_terms.then_some(&self.terms),
        )
    }

    /// What each of the payer's signers signs, if the institution `sender` is to submit it before
    /// `expires`. It covers the [`Key`] and all else but the id. `version` is that of
    /// [`Admin::signers`](crate::Admin::signers).
    #[must_use]
    pub fn joint_hash(
        &self,
        cluster: &Hash,
        sender: InstitutionId,
        version: u64,
        expires: TimeMs,
    ) -> Hash {
        joint_message(
            cluster,
            sender,
            &PaymentRecord::from(&self.payment),
            &self.terms,
            (version, expires),
        )
    }

    /// The same request with signatures of [`Request::joint_hash`]. It needs a [`Key`] that is kept beyond
    /// their expiry: see [`Client::joint_expiry`](crate::Client::joint_expiry).
    pub fn with_joint_signature(self, signature: JointSignature) -> Self {
        let terms = Terms { joint_signature: Some(Box::new(signature)), ..self.terms };
        Self { terms, has_terms: true, ..self }
    }

    /// What the signers of a rule or escrow sign, if the institution `sender` is to submit the request before
    /// `expires`. It covers the [`Key`] and all else but the id.
    #[must_use]
    pub fn approval_hash(&self, cluster: &Hash, sender: InstitutionId, expires: TimeMs) -> Hash {
        approval_message(cluster, sender, &PaymentRecord::from(&self.payment), &self.terms, expires)
    }

    /// The same request with signatures of [`Request::approval_hash`]. It needs a [`Key`] that is kept beyond
    /// their expiry: see [`Client::joint_expiry`](crate::Client::joint_expiry).
    pub fn with_approval(self, approval: JointSignature) -> Self {
        let terms = Terms { approval: Some(Box::new(approval)), ..self.terms };
        Self { terms, has_terms: true, ..self }
    }

    /// Whether the first payment of a key had this request's content, whatever its id.
    #[must_use]
    pub fn repeats(&self, kept: &KeptKey) -> bool {
        let record = PaymentRecord::from(&self.payment);
        let mut hashes = self.terms.key.into_iter().flat_map(CallerKey::hashes);
        hashes.any(|hash| kept.has_content(&self.terms.content_under(Some(hash), &record)))
    }

    /// Its id, accounts and amount; for a split those of the first leg.
    #[must_use]
    pub const fn payment(&self) -> &Payment {
        &self.payment
    }

    /// The payment from its first payer to its last payee, with what the payer pays for it. That differs from
    /// [`payment`](Self::payment) only for an exchange.
    #[must_use]
    pub fn sent(&self) -> Payment {
        match self.exchange_legs().as_slice() {
            [first, .., last] => Payment { id: self.payment.id, ..end_to_end(first, last, first) },
            _ => self.payment,
        }
    }

    /// The legs of an exchange, in the order of its path. It is empty for any other request.
    #[must_use]
    pub fn exchange_legs(&self) -> Vec<Payment> {
        let Payment { id, reference, .. } = self.payment;
        self.terms.purpose.exchange().and_then(|it| it.legs(id, reference)).unwrap_or_default()
    }

    /// The legs of a transaction, in the order of the request. It is empty for any other request.
    #[must_use]
    pub fn transaction_legs(&self) -> Vec<(Payment, TransactionLeg)> {
        let Some(terms) = self.terms.purpose.transaction() else { return Vec::new() };
        let Payment { id, asset, reference, .. } = self.payment;
        terms.payments(id, asset, reference).into_iter().zip(terms.legs.iter().copied()).collect()
    }

    /// The payer and payee under which its key is kept.
    pub(super) fn key_parties(&self) -> (AccountId, AccountId) {
        let Payment { debit, credit, .. } = self.sent();
        self.terms.purpose.transaction().map_or((debit, credit), |it| (it.account, it.account))
    }

    /// The account whose chain executes it.
    pub(super) fn routing_account(&self) -> AccountId {
        let of_record = routing_account(self.payment.debit, self.payment.credit);
        self.terms.purpose.transaction().map_or(of_record, |it| it.account)
    }

    /// Whether it is sent in the form with terms, which needs protocol version 6.
    #[must_use]
    pub const fn has_terms(&self) -> bool {
        self.has_terms
    }

    /// Its key, purpose and document.
    #[must_use]
    pub const fn terms(&self) -> &Terms {
        &self.terms
    }

    /// The signature of the payer's owner, if it has one.
    #[must_use]
    pub const fn owner_signature(&self) -> Option<&Signature> {
        self.owner_signature.as_ref()
    }

    /// The sum of its [legs](Self::legs).
    #[must_use]
    pub fn total(&self) -> Balance {
        self.legs().map(|leg| Balance::from(leg.amount)).sum()
    }

    /// Its payment, then the further legs of a split, capture or transaction. A refund names one of these.
    pub fn legs(&self) -> impl Iterator<Item = Payment> {
        let mut others: Vec<_> = self.transaction_legs().iter().map(|it| it.0).collect();
        others.retain(|leg| leg.id != self.payment.id);
        tributary_chain::terms::legs(&self.payment, self.terms.purpose.legs()).chain(others)
    }
}

impl From<PaymentDraft> for Request {
    #[inline]
    fn from(draft: PaymentDraft) -> Self {
        let (payment, owner_signature) = (*draft.payment(), draft.owner_signature().copied());
        Self { payment, terms: Terms::default(), has_terms: false, owner_signature }
    }
}

impl From<Payment> for Request {
    #[inline]
    fn from(payment: Payment) -> Self {
        PaymentDraft::from(payment).into()
    }
}

impl From<&Self> for Request {
    fn from(request: &Self) -> Self {
        request.clone()
    }
}

impl Submittable for Request {
    #[inline]
    fn parts(&self) -> (&Payment, Option<&Terms>, Option<&Signature>) {
        (&self.payment, self.has_terms.then_some(&self.terms), self.owner_signature())
    }
}

impl Submittable for PaymentDraft {
    #[inline]
    fn parts(&self) -> (&Payment, Option<&Terms>, Option<&Signature>) {
        (self.payment(), None, self.owner_signature())
    }
}

impl<T: Submittable> Submittable for &T {
    #[inline]
    fn parts(&self) -> (&Payment, Option<&Terms>, Option<&Signature>) {
        T::parts(self)
    }
}
