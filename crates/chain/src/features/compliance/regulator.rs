//! Regulators, and their signed orders about single accounts.
//!
//! Any institution can submit an order, so a regulator does not depend on the account's sponsor.

use serde::{Deserialize, Serialize};
use tributary_types::codec::{Decode, DecodeError, Encode, Reader};
use tributary_types::{
    AccountId, AccountName, Amount, Domain, Hash, InstitutionId, TimeMs, canonical,
};

use crate::features::records::DocumentFingerprint;
use crate::signers::{KeySignature, Signers};

pub const REGULATORS_MAX: usize = 32;
/// Most institutions of one regulator.
pub const SUPERVISED_MAX: usize = 1_024;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Regulator {
    pub name: AccountName,
    pub signers: Signers,
    /// Ascending. It acts only on their accounts. An appointment without any dismisses it.
    pub institutions: Vec<InstitutionId>,
}
canonical!(Regulator { name: AccountName, signers: Signers, institutions: Vec<InstitutionId> });

/// An account has each name at most once, for ever.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderName {
    pub regulator: AccountName,
    /// The regulator chooses it, such as the number of the case.
    pub id: AccountName,
}
canonical!(OrderName { regulator: AccountName, id: AccountName });

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    pub name: OrderName,
    /// A customer or a merchant.
    pub account: AccountId,
    pub measure: Measure,
    /// Of the legal document.
    pub document: DocumentFingerprint,
    /// The block time from which no chain takes it. An executed order does not expire.
    pub expires: TimeMs,
}
canonical!(Order {
    name: OrderName,
    account: AccountId,
    measure: Measure,
    document: DocumentFingerprint,
    expires: TimeMs,
});

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Measure {
    /// The account can neither pay nor be paid.
    Block,
    /// The account can pay only what it has above this amount.
    BlockAmount(Amount),
    /// Pays this amount to a merchant of the account's institution.
    Seize { amount: Amount, to: AccountId },
    /// Ends a block of the same account.
    Lift(OrderName),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedOrder {
    pub order: Order,
    /// Over [`Order::signing_hash`].
    pub signatures: Vec<KeySignature>,
}
canonical!(SignedOrder { order: Order, signatures: Vec<KeySignature> });

impl Regulator {
    #[must_use]
    pub fn supervises(&self, account: AccountId) -> bool {
        self.institutions.binary_search(&account.institution()).is_ok()
    }

    #[must_use]
    pub fn is_valid(&self) -> bool {
        self.institutions.len() <= SUPERVISED_MAX
            && self.institutions.is_sorted_by(|one, next| one < next)
            && self.signers.reset_delay_ms.is_none()
            && self.signers.validate().is_ok()
    }
}

impl OrderName {
    #[must_use]
    pub fn tag(&self) -> u128 {
        Domain::OrderName.hash_value(self).short()
    }
}

impl Order {
    #[must_use]
    pub fn signing_hash(&self, cluster: &Hash) -> Hash {
        Domain::RegulatorOrder.hash_value(&(*cluster, *self))
    }
}

impl Encode for Measure {
    fn encode(&self, out: &mut Vec<u8>) {
        match *self {
            Self::Block => out.push(1),
            Self::BlockAmount(amount) => (2_u8, amount).encode(out),
            Self::Seize { amount, to } => (3_u8, (amount, to)).encode(out),
            Self::Lift(name) => (4_u8, name).encode(out),
        }
    }
}

impl Decode for Measure {
    const BYTES_MIN: usize = 1;

    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match u8::decode(reader)? {
            1 => Ok(Self::Block),
            2 => Amount::decode(reader).map(Self::BlockAmount),
            3 => Decode::decode(reader).map(|(amount, to)| Self::Seize { amount, to }),
            4 => OrderName::decode(reader).map(Self::Lift),
            other => Err(DecodeError::Invalid { what: "measure", value: other.into() }),
        }
    }
}
