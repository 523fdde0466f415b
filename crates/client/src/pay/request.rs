//! A request is a payment with terms: a key, a refunded payment, a hold, or further legs.

use std::time::Duration;

use tributary_chain::terms::{CallerKey, Leg, Purpose, Terms, owner_message};
use tributary_ledger::KeptKey;
use tributary_types::payment::Payment;
use tributary_types::{
    Amount, Hash, PaymentId, PaymentRecord, Reference, Signature, SigningKey, millis,
};

use crate::{Key, PaymentDraft, new_payment_id};

/// What [`Client::execute`](crate::Client::execute) submits.
///
/// Every constructor makes a new id or takes that of the draft. To repeat a request safely,
/// keep its id or give it a [`Key`]. Changing a request removes its signature.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Request {
    payment: Payment,
    terms: Terms,
    owner_signature: Option<Signature>,
}

impl Request {
    /// The draft's payment without terms, to submit it in order with other requests.
    pub fn plain(draft: &PaymentDraft) -> Self {
        Self::new(*draft.payment(), Purpose::Plain)
    }

    /// The draft's payment, made once for this key.
    pub fn keyed(draft: &PaymentDraft, key: Key) -> Self {
        Self::plain(draft).with_key(key)
    }

    /// Reserves the amount of a payment to a merchant, for `duration` of block time.
    pub fn hold(draft: &PaymentDraft, duration: Duration) -> Self {
        Self::new(*draft.payment(), Purpose::Hold { duration_ms: millis(duration) })
    }

    /// Pays `amount` out of a hold. `hold` is the [`payment`](Self::payment) of the hold's
    /// request. Only the merchant's institution may capture.
    pub fn capture(hold: &Payment, amount: Amount) -> Self {
        Self::new(Payment { id: new_payment_id(), amount, ..*hold }, Purpose::Capture(hold.id))
    }

    /// Releases the rest of a hold. Only the merchant's institution may do so.
    pub fn void(hold: &Payment) -> Self {
        Self::new(Payment { id: new_payment_id(), ..*hold }, Purpose::Void(hold.id))
    }

    /// The draft's payer pays its merchant and the further ones, all or none. If the id comes from
    /// an [`Order`](crate::Order), a retry must have the same merchant first.
    pub fn split(first: &PaymentDraft, further: Vec<Leg>) -> Self {
        Self::new(*first.payment(), Purpose::Split(further))
    }

    pub(crate) const fn new(payment: Payment, purpose: Purpose) -> Self {
        Self { payment, terms: Terms { key: None, purpose }, owner_signature: None }
    }

    /// The same request with a key.
    pub fn with_key(self, key: Key) -> Self {
        Self { terms: Terms { key: Some(key.0), ..self.terms }, owner_signature: None, ..self }
    }

    /// The same request under another id.
    pub fn with_id(self, id: PaymentId) -> Self {
        Self { payment: Payment { id, ..self.payment }, owner_signature: None, ..self }
    }

    /// The same request with another reference.
    pub fn with_reference(self, reference: Reference) -> Self {
        Self { payment: Payment { reference, ..self.payment }, owner_signature: None, ..self }
    }

    /// The same request, signed by the payer's owner. Captures and voids need no signature.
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
        owner_message(cluster, &PaymentRecord::from(&self.payment), Some(&self.terms))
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

    /// Its key and purpose.
    #[must_use]
    pub const fn terms(&self) -> &Terms {
        &self.terms
    }

    /// The signature of the payer's owner, if it has one.
    #[must_use]
    pub const fn owner_signature(&self) -> Option<&Signature> {
        self.owner_signature.as_ref()
    }

    /// Its payment, then the further legs if it is a split. A refund names one of these.
    pub fn legs(&self) -> impl Iterator<Item = Payment> {
        let further = match &self.terms.purpose {
            Purpose::Split(further) => &further[..],
            _ => &[],
        };
        tributary_chain::terms::legs(&self.payment, further)
    }
}
