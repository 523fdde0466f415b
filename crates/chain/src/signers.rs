//! Accounts whose payments need k of n keys, and the orders that change those keys.

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_types::{
    AccountId, Domain, Hash, InstitutionId, OutcomeCode, PaymentRecord, PublicKey, Signature,
    SignatureCheck, SigningKey, TimeMs, canonical, canonical_enum, verify_all,
};

use crate::features::records::DocumentFingerprint;
use crate::terms::Terms;

/// Most keys of one account.
pub const SIGNERS_MAX: usize = 32;
/// The longest delay of a reset: 365 days.
pub const RESET_DELAY_MS_MAX: u64 = 365 * 86_400_000;

/// The owner of an account with several signers. It is no point of the curve, so no single signature
/// can pay from that account.
pub const SEVERAL_SIGNERS: PublicKey = {
    let mut bytes = [0; 32];
    bytes[0] = 2;
    PublicKey::from_bytes(bytes)
};

/// The keys of an account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Signers {
    pub keys: Vec<PublicKey>,
    /// How many of them must sign a payment, or a change of the signers.
    pub threshold: u16,
    /// With this, the account's institution can replace lost keys after so much block time.
    pub reset_delay_ms: Option<u64>,
}
canonical!(Signers { keys: Vec<PublicKey>, threshold: u16, reset_delay_ms: Option<u64> });

/// The signature of one signer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeySignature {
    pub key: PublicKey,
    pub signature: Signature,
}
canonical!(KeySignature { key: PublicKey, signature: Signature });

/// The signatures under a payment. People need longer to sign than an id lasts, so they sign the
/// payment's idempotency key instead. A chain takes them only if it keeps that key beyond `expires`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JointSignature {
    /// The block time from which it pays nothing.
    pub expires: TimeMs,
    /// Over [`joint_message`].
    pub signatures: Vec<KeySignature>,
}
canonical!(JointSignature { expires: TimeMs, signatures: Vec<KeySignature> });

/// An order about the keys of a customer's account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignersOrder {
    pub account: AccountId,
    /// How often the keys have changed before. So an old order cannot bring old keys back.
    pub version: u64,
    pub change: SignersChange,
    /// Of the present signers, over [`SignersOrder::signing_hash`].
    pub signatures: Vec<KeySignature>,
}
canonical!(SignersOrder {
    account: AccountId,
    version: u64,
    change: SignersChange,
    signatures: Vec<KeySignature>,
});

/// The last three name a reset by the time from which it is allowed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SignersChange {
    /// It needs as many signatures as a payment, and ends a reset.
    Set(Signers),
    /// The institution announces new keys, and the delay begins.
    RequestReset(KeyReset),
    CompleteReset(TimeMs),
    /// The institution takes its request back.
    WithdrawReset(TimeMs),
    /// One present signer ends the reset. Any institution can submit this.
    ObjectToReset(TimeMs),
}
canonical_enum!(SignersChange, "change of signers", {
    1 => Set(Signers),
    2 => RequestReset(KeyReset),
    3 => CompleteReset(TimeMs),
    4 => WithdrawReset(TimeMs),
    5 => ObjectToReset(TimeMs),
});

/// New keys for an owner who has lost the old ones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyReset {
    pub signers: Signers,
    /// The SHA-256 fingerprint of the owner's application.
    pub document: DocumentFingerprint,
}
canonical!(KeyReset { signers: Signers, document: DocumentFingerprint });

/// Why these keys cannot be the signers of an account.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum SignersError {
    #[error("there must be 1 to {SIGNERS_MAX} signers, not {0}")]
    Count(usize),
    #[error("the threshold must be from 1 to {most}, not {found}")]
    Threshold { most: usize, found: u16 },
    #[error("the key {0} is listed twice")]
    Repeated(PublicKey),
    #[error("signatures of the key {0} can be forged")]
    WeakKey(PublicKey),
    #[error("{0} is no Ed25519 key: check it for a typing error")]
    NoKey(PublicKey),
    #[error("the delay of a reset must be above zero, and at most 365 days")]
    Delay,
}

impl Signers {
    /// One key that cannot be reset.
    #[must_use]
    pub fn single(owner: PublicKey) -> Self {
        Self { keys: vec![owner], threshold: 1, reset_delay_ms: None }
    }

    /// What the account has as its owner. A single key signs as any owner does.
    #[must_use]
    pub fn owner(&self) -> PublicKey {
        if let [only] = self.keys[..] { only } else { SEVERAL_SIGNERS }
    }

    /// # Errors
    /// [`SignersError`].
    pub fn validate(&self) -> Result<(), SignersError> {
        self.validate_form()?;
        if let Some(key) = self.keys.iter().find(|key| !key.is_point()) {
            return Err(SignersError::NoKey(*key));
        }
        self.keys
            .iter()
            .find(|key| key.is_weak())
            .map_or(Ok(()), |key| Err(SignersError::WeakKey(*key)))
    }

    /// The cheap part of [`Signers::validate`].
    ///
    /// # Errors
    /// [`SignersError`].
    pub fn validate_form(&self) -> Result<(), SignersError> {
        let (keys, most) = (&self.keys, self.keys.len());
        if !(1..=SIGNERS_MAX).contains(&most) {
            Err(SignersError::Count(most))
        } else if !(1..=most).contains(&usize::from(self.threshold)) {
            Err(SignersError::Threshold { most, found: self.threshold })
        } else if let Some(place) = (0..most).find(|it| keys[..*it].contains(&keys[*it])) {
            Err(SignersError::Repeated(keys[place]))
        } else if self.reset_delay_ms.is_some_and(|it| !(1..=RESET_DELAY_MS_MAX).contains(&it)) {
            Err(SignersError::Delay)
        } else {
            Ok(())
        }
    }

    /// Whether enough of these keys are among the approvers. Each counts once.
    #[must_use]
    pub fn are_met_by(&self, approvers: &[PublicKey]) -> bool {
        let approving = self.keys.iter().filter(|key| approvers.contains(key));
        approving.count() >= usize::from(self.threshold)
    }

    /// Checks that `needed` of these keys have signed `message`.
    ///
    /// # Errors
    /// `owner_signature_missing` for too few signatures. `owner_signature_invalid` if any is wrong, of a
    /// stranger, or the second one of its key.
    pub fn verify(
        &self,
        needed: u16,
        message: Hash,
        given: &[KeySignature],
    ) -> Result<(), OutcomeCode> {
        if given.len() < usize::from(needed) {
            return Err(OutcomeCode::OwnerSignatureMissing);
        }
        let mut checks: Vec<SignatureCheck> = Vec::new();
        for &KeySignature { key, signature } in given {
            if !self.keys.contains(&key) || checks.iter().any(|earlier| earlier.key == key) {
                return Err(OutcomeCode::OwnerSignatureInvalid);
            }
            checks.push(SignatureCheck { key, message, signature });
        }
        if verify_all(&checks).contains(&false) {
            Err(OutcomeCode::OwnerSignatureInvalid)
        } else {
            Ok(())
        }
    }
}

impl KeySignature {
    #[must_use]
    pub fn new(key: &SigningKey, message: &Hash) -> Self {
        Self { key: key.public(), signature: key.sign(message) }
    }
}

impl SignersOrder {
    /// Its new keys and its signatures. Each costs a chain one verification.
    #[must_use]
    pub fn verifications(&self) -> usize {
        self.signatures.len()
            + match &self.change {
                SignersChange::Set(new)
                | SignersChange::RequestReset(KeyReset { signers: new, .. }) => new.keys.len(),
                SignersChange::CompleteReset(_)
                | SignersChange::WithdrawReset(_)
                | SignersChange::ObjectToReset(_) => 0,
            }
    }

    #[must_use]
    pub fn signing_hash(&self, cluster: &Hash) -> Hash {
        let order = ((self.account, self.version), self.change.clone());
        Domain::SignersOrder.hash_value(&(*cluster, order))
    }
}

/// What the signers of a payment sign. `sender` submits it: each institution has idempotency keys of its
/// own, so a successor could otherwise pay it again. `version` is that of the signers, so any change of
/// them takes their signatures back.
#[must_use]
pub fn joint_message(
    cluster: &Hash,
    sender: InstitutionId,
    record: &PaymentRecord,
    terms: &Terms,
    (version, expires): (u64, TimeMs),
) -> Hash {
    Domain::JointPayment
        .hash_value(&((*cluster, sender), (terms.content(record), (version, expires))))
}
