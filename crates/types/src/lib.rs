//! Layer 0: the basic types of all other crates.
//!
//! These are ids, amounts, hashes, keys, the canonical encoding, and the payment record with its
//! fixed format. Everything here is pure: no clock, no randomness, no IO. [`codec`] encodes
//! everything that Tributary hashes or signs. Each value has exactly one encoding.

pub mod account;
pub mod amount;
pub mod codec;
pub mod hash;
mod host_name;
pub mod id;
pub mod institution;
pub mod key;
pub mod link;
pub mod name;
pub mod outcome;
pub mod payment;
pub mod reason;
pub mod receipt;
pub mod slot_range;
pub mod verify;

pub use account::{AccountClass, AccountId, AccountIdError, Slot};
pub use amount::{Amount, AmountError};
pub use codec::{Decode, DecodeError, Encode, Reader};
pub use hash::{Domain, Hash};
pub use host_name::is_host_name;
pub use id::{AssetCode, AssetId, BlockHeight, ChainId, TimeMs, millis};
pub use institution::{InstitutionId, InstitutionIdError};
pub use key::{PublicKey, Signature, SigningKey};
pub use link::{ExchangeStep, Link};
pub use name::{AccountName, NameError};
pub use outcome::{NotAcceptedCause, OutcomeClass, OutcomeCode};
pub use payment::{PaymentId, PaymentKind, PaymentRecord, Reference};
pub use reason::{Detail, RuleId};
pub use receipt::{Position, Receipt};
pub use slot_range::SlotRange;
pub use verify::{SignatureCheck, verify_all};
