//! Receipts: the outcome of a payment or operation.
//!
//! Receipts are part of the block. A receipt has 35 bytes. It also has the [`Position`] of the
//! previous entry of both accounts. So the history of an account is a linked list that can be
//! proved and needs no index.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::amount::Amount;
use crate::codec::{Decode, DecodeError, Encode, Reader};
use crate::id::BlockHeight;

/// The position of an outcome: block height (40 bits) and index in that block (24 bits). Zero means
/// that there is none.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Position(u64);

impl Position {
    /// No position: there is no earlier entry.
    pub const NONE: Self = Self(0);
    /// The number of outcomes that one block can have.
    pub const INDEX_LIMIT: u32 = 1 << 24;

    /// The outcome `index` of the block at `height`; `None` if the index needs more than 24 bits or
    /// the height more than 40.
    #[must_use]
    pub const fn new(height: BlockHeight, index: u32) -> Option<Self> {
        if index < Self::INDEX_LIMIT && height.get() < 1 << 40 {
            Some(Self(height.get() << 24 | index as u64))
        } else {
            None
        }
    }

    #[must_use]
    pub const fn height(self) -> BlockHeight {
        BlockHeight::new(self.0 >> 24)
    }

    /// The outcome's index in its block.
    #[must_use]
    pub const fn index(self) -> u32 {
        (self.0 & 0xff_ffff) as u32
    }

    /// Whether this is [`Position::NONE`].
    #[must_use]
    pub const fn is_none(self) -> bool {
        self.0 == 0
    }
}

impl fmt::Debug for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.height(), self.index())
    }
}

impl Encode for Position {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
    }
}

impl Decode for Position {
    const BYTES_MIN: usize = 8;
    #[inline]
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        u64::decode(reader).map(Self)
    }
}

macro_rules! outcome_codes {
    ($($(#[$doc:meta])* $name:ident = $value:literal $text:literal),+ $(,)?) => {
        /// The outcome of a payment or operation. The codes never change.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        #[repr(u16)]
        #[non_exhaustive]
        pub enum OutcomeCode { $($(#[$doc])* $name = $value),+ }

        impl OutcomeCode {
            /// All codes in order.
            pub const ALL: &[Self] = &[$(Self::$name),+];

            /// The name that users see. It never changes.
            #[must_use]
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$name => $text),+ }
            }

            fn from_u16(value: u16) -> Option<Self> {
                match value { $($value => Some(Self::$name),)+ _ => None }
            }
        }
    };
}

outcome_codes! {
    /// The payment or operation was executed. This is final.
    Committed = 0 "committed",
    /// A refund or payout waits until the merchant has enough money. This is not final.
    AwaitingFunds = 1 "awaiting_funds",
    /// The payer was debited, and the money is on its way to the payee's chain. This is not final.
    InTransit = 2 "in_transit",
    /// The amount is zero.
    AmountZero = 10 "amount_zero",
    /// The amount is above the limit for a payment, or a total would become too large.
    AmountOverflow = 11 "amount_overflow",
    /// The payment's asset is not the account's.
    AssetMismatch = 12 "asset_mismatch",
    /// The asset is not registered.
    UnknownAsset = 13 "unknown_asset",
    /// Debit and credit are the same account.
    SameAccount = 14 "same_account",
    /// The declared kind does not fit the classes of the accounts.
    KindMismatch = 15 "kind_mismatch",
    /// The debit account does not exist.
    UnknownDebitAccount = 20 "unknown_debit_account",
    /// The credit account does not exist.
    UnknownCreditAccount = 21 "unknown_credit_account",
    /// The debit account is frozen.
    DebitAccountFrozen = 22 "debit_account_frozen",
    /// The credit account is frozen.
    CreditAccountFrozen = 23 "credit_account_frozen",
    /// The debit account is closed.
    DebitAccountClosed = 24 "debit_account_closed",
    /// The credit account is closed.
    CreditAccountClosed = 25 "credit_account_closed",
    /// There is not enough money. The receipt's detail is the available amount.
    InsufficientFunds = 30 "insufficient_funds",
    /// Too many refunds of this merchant, or of the chain, already wait for money. Or a transfer
    /// could not follow a payee who moved.
    TooManyWaiting = 31 "too_many_waiting",
    /// The id was already used for a payment or operation with other content.
    IdReused = 40 "id_reused",
    /// The id is older than the window, so this submission was not executed. An earlier one under
    /// the same id may have been.
    Expired = 41 "expired",
    /// The time in the id is too far in the future.
    FromFuture = 42 "from_future",
    /// The institution has no authority over the account.
    Unauthorized = 50 "unauthorized",
    /// The account has an owner key and the payment lacks its signature.
    OwnerSignatureMissing = 51 "owner_signature_missing",
    /// The owner's signature is wrong.
    OwnerSignatureInvalid = 52 "owner_signature_invalid",
    /// The batch's key is not registered for its institution.
    UnknownKey = 53 "unknown_key",
    /// The account's slot belongs to another chain, or is on its way.
    Moved = 60 "moved",
    /// This kind of payment or operation does not run on this chain.
    WrongChain = 61 "wrong_chain",
    /// The record is malformed.
    Malformed = 70 "malformed",
    /// The account already exists with other properties.
    AccountExists = 80 "account_exists",
    /// The account cannot be closed: it has money or waits for some.
    AccountNotEmpty = 81 "account_not_empty",
    /// A registry entry already exists with other properties.
    RegistryConflict = 82 "registry_conflict",
    /// A limit of the registry or of a table is reached.
    LimitReached = 83 "limit_reached",
    /// The account's status does not allow the change.
    StatusConflict = 84 "status_conflict",
    /// Anybody can sign for the key to register.
    WeakKey = 85 "weak_key",

    /// The money is reserved, not paid. This is final. The detail is the end of the hold.
    Held = 100 "held",
    /// The hold is ended. This is final. The detail is the released amount.
    Voided = 101 "voided",
    /// There is no such hold between these accounts, or it has ended.
    HoldNotOpen = 102 "hold_not_open",
    /// The capture is above the rest of the hold, which is the detail.
    CaptureExceedsHold = 103 "capture_exceeds_hold",
    /// A hold or key would last too long. The detail is the limit in milliseconds.
    PeriodTooLong = 104 "period_too_long",
    /// The payer already used the caller's key for other content.
    KeyReused = 110 "key_reused",
    /// The chain has no room for another key of this institution.
    TooManyKeys = 111 "too_many_keys",
    /// The proof of the payment to refund does not hold on this chain.
    ProofInvalid = 120 "proof_invalid",
    /// The proof is not of a committed payment from this user to this merchant.
    NotRefundable = 121 "not_refundable",
    /// The payment is too old to be named by a refund.
    RefundPeriodOver = 122 "refund_period_over",
    /// The refund is above the rest of the payment, which is the detail.
    RefundExceedsPayment = 123 "refund_exceeds_payment",
    /// The earlier refunds do not have the stated sum. The detail is their sum.
    RefundedTotalDiffers = 124 "refunded_total_differs",
}

impl OutcomeCode {
    /// Whether the payment or operation was executed. This is final.
    #[must_use]
    pub const fn is_committed(self) -> bool {
        matches!(self, Self::Committed)
    }

    /// Whether the outcome can still change.
    #[must_use]
    pub const fn is_pending(self) -> bool {
        matches!(self, Self::AwaitingFunds | Self::InTransit)
    }

    /// Whether this submission was refused. If it was [`Expired`](Self::Expired), an earlier one
    /// under the same id may have been executed.
    #[must_use]
    pub const fn is_refused(self) -> bool {
        !self.is_committed() && !self.is_pending() && !self.is_hold_or_void()
    }

    /// Whether a hold or a void was executed. This is final, and nothing was paid.
    #[must_use]
    pub const fn is_hold_or_void(self) -> bool {
        matches!(self, Self::Held | Self::Voided)
    }

    /// Whether only payments with terms get this code. Programs of the first release do not know it.
    #[must_use]
    pub const fn is_of_terms(self) -> bool {
        self as u16 >= Self::Held as u16
    }
}

impl fmt::Display for OutcomeCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl Encode for OutcomeCode {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        (*self as u16).encode(out);
    }
}

impl Decode for OutcomeCode {
    const BYTES_MIN: usize = 2;
    #[inline]
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let value = u16::decode(reader)?;
        Self::from_u16(value)
            .ok_or(DecodeError::Invalid { what: "outcome code", value: u64::from(value) })
    }
}

/// The outcome of a payment or operation, with links to the previous entries of its accounts. The
/// canonical encoding takes [`Receipt::BYTES`] bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    pub code: OutcomeCode,
    /// Whether this repeats the outcome of an earlier submission under the same id. A chain
    /// remembers only 56 bits of a content's hash, and an attacker who makes both contents can make
    /// those bits equal. So a replay in a block is only a reference to [`Receipt::first`], where
    /// the executed content is. A node compares both contents before it answers with a replay.
    pub replay: bool,
    /// A number whose meaning depends on the other fields. Read it with [`Receipt::detail()`].
    pub detail: Amount,
    /// Previous entry of the debit account's history.
    pub previous_debit: Position,
    /// Previous entry of the credit account's history.
    pub previous_credit: Position,
}

impl Receipt {
    /// Bytes of the canonical encoding.
    pub const BYTES: usize = 35;

    /// The canonical bytes: the fields in order, little-endian.
    #[inline]
    #[must_use]
    pub fn to_array(&self) -> [u8; Self::BYTES] {
        let mut bytes = [0; Self::BYTES];
        bytes[..2].copy_from_slice(&(self.code as u16).to_le_bytes());
        bytes[2] = u8::from(self.replay);
        bytes[3..19].copy_from_slice(&self.detail.get().to_le_bytes());
        bytes[19..27].copy_from_slice(&self.previous_debit.0.to_le_bytes());
        bytes[27..].copy_from_slice(&self.previous_credit.0.to_le_bytes());
        bytes
    }

    /// The receipt of a payment or operation that moved no money.
    #[must_use]
    pub const fn refused(code: OutcomeCode, detail: Amount) -> Self {
        Self {
            code,
            replay: false,
            detail,
            previous_debit: Position::NONE,
            previous_credit: Position::NONE,
        }
    }

    /// The receipt of a resubmission, with the position of the first outcome.
    #[must_use]
    pub fn repeating(code: OutcomeCode, first: Position) -> Self {
        Self { replay: true, ..Self::refused(code, Amount::new(u128::from(first.0))) }
    }

    /// The position of the outcome that a replay repeats; `None` if this is not a replay.
    #[must_use]
    pub fn first(&self) -> Option<Position> {
        let number = u64::try_from(self.detail.get()).ok()?;
        self.replay.then_some(Position(number))
    }
}

impl Encode for Receipt {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.to_array());
    }
}

impl Decode for Receipt {
    const BYTES_MIN: usize = Self::BYTES;
    #[inline]
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        // This checks the length only once.
        let bytes: [u8; Self::BYTES] = reader.array("receipt")?;
        let mut fields = Reader::new(&bytes);
        Ok(Self {
            code: OutcomeCode::decode(&mut fields)?,
            replay: bool::decode(&mut fields)?,
            detail: Amount::decode(&mut fields)?,
            previous_debit: Position::decode(&mut fields)?,
            previous_credit: Position::decode(&mut fields)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::decode_exact;

    #[test]
    fn codes_round_trip_and_have_distinct_names() {
        let names: std::collections::BTreeSet<_> =
            OutcomeCode::ALL.iter().map(|code| code.as_str()).collect();
        assert_eq!(names.len(), OutcomeCode::ALL.len());
        for code in OutcomeCode::ALL {
            assert_eq!(decode_exact::<OutcomeCode>(&code.to_bytes()), Ok(*code));
        }
    }

    #[test]
    fn a_replay_names_the_first_outcome_and_nothing_else_does() {
        let first = Position::new(BlockHeight::new(77), 5).unwrap();
        let replay = Receipt::repeating(OutcomeCode::Committed, first);
        assert_eq!(replay.first(), Some(first));
        assert_eq!(Receipt { replay: false, ..replay }.first(), None);
        assert_eq!(Receipt { detail: Amount::new(u128::MAX), ..replay }.first(), None);
    }

    #[test]
    fn a_receipt_is_encoded_as_its_fields_in_order() {
        let receipt = Receipt {
            code: OutcomeCode::Moved,
            replay: true,
            detail: Amount::new(u128::MAX - 5),
            previous_debit: Position(0x0102_0304_0506_0708),
            previous_credit: Position(9),
        };
        let mut fields = Vec::new();
        receipt.code.encode(&mut fields);
        receipt.replay.encode(&mut fields);
        receipt.detail.encode(&mut fields);
        receipt.previous_debit.encode(&mut fields);
        receipt.previous_credit.encode(&mut fields);
        assert_eq!(receipt.to_bytes(), fields);
        assert_eq!(decode_exact::<Receipt>(&fields), Ok(receipt));
        assert!(decode_exact::<Receipt>(&fields[1..]).is_err());
        for (at, wrong) in [(0, 0xff), (2, 2)] {
            let mut bytes = fields.clone();
            bytes[at] = wrong;
            assert!(decode_exact::<Receipt>(&bytes).is_err(), "{wrong} at {at}");
        }
    }

    #[test]
    fn positions_hold_height_and_index() {
        let position = Position::new(BlockHeight::new(77), 8_191).unwrap();
        assert_eq!((position.height().get(), position.index()), (77, 8_191));
        assert!(Position::new(BlockHeight::new(1), Position::INDEX_LIMIT).is_none());
    }
}
