//! A payment to submit, with the signature of the payer's owner if the account needs one.

use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, AssetId, Hash, PaymentId, PaymentKind, PaymentRecord, Reference, Signature,
    SigningKey,
};

use crate::pay::id::new_payment_id;
use crate::pay::order::Order;

/// A payment to submit. Changing a signed draft removes its signature, because the signature does
/// not cover the new content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PaymentDraft {
    payment: Payment,
    owner_signature: Option<Signature>,
}

impl PaymentDraft {
    /// The payment of an order. The same arguments always give the same payment, so a draft may be
    /// made inside a retry loop. The accounts determine the kind, and the order's number is the
    /// reference.
    #[must_use]
    pub fn for_order(
        order: &Order,
        payer: AccountId,
        payee: AccountId,
        amount: Amount,
        asset: AssetId,
    ) -> Self {
        let (id, reference) = (order.payment_id(payer, payee), order.reference());
        Self::between(payer, payee, amount, asset).with_id(id).with_reference(reference)
    }

    /// Like [`PaymentDraft::new`], with the kind that the accounts determine.
    #[must_use]
    pub fn between(payer: AccountId, payee: AccountId, amount: Amount, asset: AssetId) -> Self {
        Self::new(PaymentKind::between(payer, payee), payer, payee, amount, asset)
    }

    /// A payment with a new id and an empty reference. **Every call makes another payment**: store
    /// the draft and retry with it, or use [`PaymentDraft::for_order`].
    #[must_use]
    pub fn new(
        kind: PaymentKind,
        debit: AccountId,
        credit: AccountId,
        amount: Amount,
        asset: AssetId,
    ) -> Self {
        let reference = Reference::default();
        let id = new_payment_id();
        Self::from(Payment { id, kind, debit, credit, amount, asset, reference })
    }

    /// The same payment under another id, without a signature.
    #[must_use]
    pub fn with_id(self, id: PaymentId) -> Self {
        Self::from(Payment { id, ..self.payment })
    }

    /// The same payment as another kind, without a signature. Only a payout needs this.
    #[must_use]
    pub fn with_kind(self, kind: PaymentKind) -> Self {
        Self::from(Payment { kind, ..self.payment })
    }

    /// The same payment with another reference, without a signature.
    #[must_use]
    pub fn with_reference(self, reference: Reference) -> Self {
        Self::from(Payment { reference, ..self.payment })
    }

    /// The same payment, signed with the key of the payer's owner. `cluster` is
    /// [`Client::cluster`](crate::Client::cluster).
    #[must_use]
    pub fn signed(self, cluster: &Hash, owner: &SigningKey) -> Self {
        let signature = owner.sign(&self.record().signing_hash(cluster));
        Self { owner_signature: Some(signature), ..self }
    }

    /// The same payment with a signature of [`PaymentRecord::signing_hash`] that was made
    /// elsewhere. It is not checked here.
    #[must_use]
    pub fn with_signature(self, signature: Signature) -> Self {
        Self { owner_signature: Some(signature), ..self }
    }

    /// The payment's id.
    #[must_use]
    pub const fn id(&self) -> PaymentId {
        self.payment.id
    }

    /// The payment without the signature. Store it before you submit the draft.
    #[must_use]
    pub const fn payment(&self) -> &Payment {
        &self.payment
    }

    /// The signature of the payer's owner, if the draft has one.
    #[must_use]
    pub const fn owner_signature(&self) -> Option<&Signature> {
        self.owner_signature.as_ref()
    }

    /// The payment as it is encoded for the wire.
    #[must_use]
    pub fn record(&self) -> PaymentRecord {
        PaymentRecord::from(&self.payment)
    }
}

impl From<Payment> for PaymentDraft {
    #[inline]
    fn from(payment: Payment) -> Self {
        Self { payment, owner_signature: None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tributary_types::{AccountClass, AccountName, ChainId, InstitutionId, Slot};

    fn draft() -> PaymentDraft {
        let name: AccountName = "c17850".parse().unwrap();
        let (institution, asset) = (InstitutionId::new(1), AssetId::new(1));
        let slot = Slot::new(7).unwrap();
        let user = AccountId::named(AccountClass::User, institution, &name, slot);
        let issuer = AccountId::issuer(institution, asset, ChainId::new(1));
        PaymentDraft::new(PaymentKind::Issue, issuer, user, Amount::new(5), asset)
    }

    #[test]
    fn a_signature_covers_the_draft_and_a_change_removes_it() {
        let (cluster, key) = (Hash::ZERO, SigningKey::from_seed([3; 32]));
        let signed = draft().signed(&cluster, &key);
        let hash = signed.record().signing_hash(&cluster);
        assert!(key.public().verifies(&hash, signed.owner_signature().unwrap()));
        let changed = signed.with_reference(Reference::from_text("other").unwrap());
        assert_eq!(changed.owner_signature(), None);
        assert_eq!(signed.with_id(new_payment_id()).owner_signature(), None);
    }
}
