//! The outcome codes of payments and operations.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::codec::{Decode, DecodeError, Encode, Reader};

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
}
