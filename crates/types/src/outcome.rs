//! The outcome codes of payments and operations, each declared in one row of a table.
//!
//! A row has the code's number and name, its [`OutcomeClass`], the first version of the rules that
//! gives it, and its reason in words. The rest follows from the row: whether the ledger remembers
//! the outcome, which HTTP status it has, and whether released programs can decode it.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::codec::{Decode, DecodeError, Encode, Reader};

/// The newest version of the rules that programs of release 0.1 know.
pub const RULES_OF_FIRST_RELEASE: u64 = 5;

/// What an outcome means for the money, and whether it is final for its id.
///
/// Match it without `_`: then the compiler checks that each class is handled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OutcomeClass {
    /// It was executed. This is final.
    Committed,
    /// It was accepted, and a later block commits or refuses it.
    Pending,
    /// Money is reserved, and nothing is paid. This is final.
    Held,
    /// A hold is ended, and nothing is paid. This is final.
    Voided,
    /// No money moved, or it came back. This is final: the chain gives the same answer to every
    /// further submission of the id.
    Refused,
    /// This submission was not executed, and no later one will be. An earlier one may have been.
    Expired,
    /// This submission was not executed, and the chain does not remember it. Another submission of
    /// the same id may have been executed, or may still be.
    NotAccepted(NotAcceptedCause),
}

/// Why a chain did not accept a submission.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NotAcceptedCause {
    /// Its id or key belongs to other content.
    Reused,
    /// Its institution lacks the right.
    Forbidden,
    /// The chain has no room for it at present.
    NoRoom,
    /// Its form, time, signature, proof or chain is wrong.
    Invalid,
}

macro_rules! outcome_codes {
    ($(
        $(#[$doc:meta])*
        $name:ident = $value:literal, $text:literal, $class:expr, rules $rules:literal,
        $reason:literal;
    )+) => {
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

            /// What the outcome means for the money, and whether it is final.
            #[inline]
            #[must_use]
            pub const fn class(self) -> OutcomeClass {
                use OutcomeClass::*;
                use NotAcceptedCause::*;
                match self { $(Self::$name => $class),+ }
            }

            /// The first version of the rules that gives this code.
            #[must_use]
            pub const fn first_rules(self) -> u64 {
                match self { $(Self::$name => $rules),+ }
            }

            /// The code in words, for people. The words may change; programs compare the code.
            #[must_use]
            pub const fn reason(self) -> &'static str {
                match self { $(Self::$name => $reason),+ }
            }

            fn from_u16(value: u16) -> Option<Self> {
                match value { $($value => Some(Self::$name),)+ _ => None }
            }
        }
    };
}

outcome_codes! {
    /// The payment or operation was executed. This is final.
    Committed = 0, "committed", Committed, rules 1,
        "it was executed";
    /// A refund or payout waits while its chain requests the merchant's money from the HF chain. This is
    /// not final: it is refused as `insufficient_funds` if too little arrives.
    AwaitingFunds = 1, "awaiting_funds", Pending, rules 1,
        "it waits for the merchant's money";
    /// The payer was debited, and the money is on its way to the payee's chain. This is not final.
    InTransit = 2, "in_transit", Pending, rules 1,
        "the money is on its way to the payee's chain";
    /// The amount is zero.
    AmountZero = 10, "amount_zero", Refused, rules 1,
        "the amount is zero";
    /// The amount is above the limit for a payment, or a total would become too large.
    AmountOverflow = 11, "amount_overflow", Refused, rules 1,
        "the amount is too large";
    /// The payment's asset is not the account's.
    AssetMismatch = 12, "asset_mismatch", Refused, rules 1,
        "payer, payee and amount must have the same currency";
    /// The asset is not registered.
    UnknownAsset = 13, "unknown_asset", Refused, rules 1,
        "the currency is not registered";
    /// Debit and credit are the same account.
    SameAccount = 14, "same_account", Refused, rules 1,
        "the same account is named twice";
    /// The declared kind does not fit the classes of the accounts.
    KindMismatch = 15, "kind_mismatch", Refused, rules 1,
        "there is no such kind of payment between these accounts";
    /// The debit account does not exist.
    UnknownDebitAccount = 20, "unknown_debit_account", Refused, rules 1,
        "the account does not exist";
    /// The credit account does not exist.
    UnknownCreditAccount = 21, "unknown_credit_account", Refused, rules 1,
        "the payee's account does not exist";
    /// The debit account is frozen.
    DebitAccountFrozen = 22, "debit_account_frozen", Refused, rules 1,
        "the payer's account is frozen";
    /// The credit account is frozen or blocked, or a policy such as a balance limit forbids it to receive the payment.
    CreditAccountFrozen = 23, "credit_account_frozen", Refused, rules 1,
        "a policy forbids the payee to receive it, or the payee's account is frozen";
    /// The debit account is closed.
    DebitAccountClosed = 24, "debit_account_closed", Refused, rules 1,
        "the payer's account is closed";
    /// The credit account is closed.
    CreditAccountClosed = 25, "credit_account_closed", Refused, rules 1,
        "the payee's account is closed";
    /// There is not enough money. The receipt's detail is the available amount.
    InsufficientFunds = 30, "insufficient_funds", Refused, rules 1,
        "the payer has too little money";
    /// Too many refunds of this merchant, or of the chain, already wait for money. Or a transfer
    /// could not follow a payee who moved.
    TooManyWaiting = 31, "too_many_waiting", Refused, rules 1,
        "too many refunds or transfers wait";
    /// The id was already used for a payment or operation with other content.
    IdReused = 40, "id_reused", NotAccepted(Reused), rules 1,
        "the id was used with other content, which may have been executed";
    /// The id is older than the window, so this submission was not executed. An earlier one under
    /// the same id may have been.
    Expired = 41, "expired", Expired, rules 1,
        "the time in the id is too long ago";
    /// The time in the id is too far in the future.
    FromFuture = 42, "from_future", NotAccepted(Invalid), rules 1,
        "the time in the id is in the future";
    /// The institution has no authority over the account.
    Unauthorized = 50, "unauthorized", NotAccepted(Forbidden), rules 1,
        "this institution has no right to do that";
    /// The account has an owner key and the payment lacks its signature.
    OwnerSignatureMissing = 51, "owner_signature_missing", NotAccepted(Invalid), rules 1,
        "the payer's account needs its owner's signature";
    /// The owner's signature is wrong.
    OwnerSignatureInvalid = 52, "owner_signature_invalid", NotAccepted(Invalid), rules 1,
        "the owner's signature is wrong";
    /// The batch's key is not registered for its institution.
    UnknownKey = 53, "unknown_key", NotAccepted(Invalid), rules 1,
        "the signing key is not registered for the institution";
    /// The account's slot belongs to another chain, or is on its way.
    Moved = 60, "moved", NotAccepted(Invalid), rules 1,
        "the account has moved to another chain";
    /// This kind of payment or operation does not run on this chain.
    WrongChain = 61, "wrong_chain", NotAccepted(Invalid), rules 1,
        "another chain is responsible";
    /// The record is malformed.
    Malformed = 70, "malformed", NotAccepted(Invalid), rules 1,
        "a field has an impossible value";
    /// The account already exists with other properties.
    AccountExists = 80, "account_exists", Refused, rules 1,
        "the account exists with another currency, owner or float";
    /// The account cannot be closed: it has money or waits for some.
    AccountNotEmpty = 81, "account_not_empty", Refused, rules 1,
        "the account has money or waits for some";
    /// A registry entry already exists with other properties. For a payment, its sender has cancelled it.
    RegistryConflict = 82, "registry_conflict", Refused, rules 1,
        "it contradicts the registry or an order under way";
    /// A limit of the registry or of a table is reached.
    LimitReached = 83, "limit_reached", NotAccepted(NoRoom), rules 1,
        "a limit of the chain is reached";
    /// The account's status does not allow the change.
    StatusConflict = 84, "status_conflict", Refused, rules 1,
        "a closed account stays closed";
    /// Anybody can sign for the key to register.
    WeakKey = 85, "weak_key", Refused, rules 1,
        "signatures of this key can be forged";

    /// The money is reserved, not paid. This is final. The detail is the end of the hold.
    Held = 100, "held", Held, rules 6,
        "the money is reserved";
    /// The hold is ended. This is final. The detail is the released amount.
    Voided = 101, "voided", Voided, rules 6,
        "the rest of the hold is released";
    /// There is no such hold between these accounts, or it has ended.
    HoldNotOpen = 102, "hold_not_open", Refused, rules 6,
        "the hold is not open";
    /// The capture is above the rest of the hold, which is the detail.
    CaptureExceedsHold = 103, "capture_exceeds_hold", Refused, rules 6,
        "the amount is above the rest of the hold";
    /// A hold or key would last too long. The detail is the limit in milliseconds.
    PeriodTooLong = 104, "period_too_long", NotAccepted(Invalid), rules 6,
        "the hold or key would last longer than the chain allows";
    /// The payer already used the caller's key for other content.
    KeyReused = 110, "key_reused", NotAccepted(Reused), rules 6,
        "the key was used with other content, which may have been executed";
    /// The chain has no room for another key of this institution.
    TooManyKeys = 111, "too_many_keys", NotAccepted(NoRoom), rules 6,
        "the chain has no room for more keys of this institution";
    /// The proof of the payment to refund does not hold on this chain.
    ProofInvalid = 120, "proof_invalid", NotAccepted(Invalid), rules 6,
        "the proof of the payment to refund does not hold";
    /// The proof is not of a committed payment from this user to this merchant.
    NotRefundable = 121, "not_refundable", Refused, rules 6,
        "only a committed payment to this merchant can be refunded";
    /// The payment is too old to be named by a refund.
    RefundPeriodOver = 122, "refund_period_over", Refused, rules 6,
        "the payment is too old for a refund";
    /// The refund is above the rest of the payment, which is the detail.
    RefundExceedsPayment = 123, "refund_exceeds_payment", Refused, rules 6,
        "the refunds together would exceed the payment";
    /// The earlier refunds do not have the stated sum. The detail is their sum.
    RefundedTotalDiffers = 124, "refunded_total_differs", Refused, rules 6,
        "the payment's earlier refunds have another sum";

    /// The paying institution has too little headroom on this chain, or the asset's supply is used up.
    /// The chain asks the others for more, so the same id may succeed a moment later.
    NoHeadroom = 130, "no_headroom", NotAccepted(NoRoom), rules 8,
        "it exceeds the paying institution's headroom, or the asset's supply";

    /// A rule of a policy refuses the payer this payment. The payer's institution learns which one. A rule about
    /// the payee gives `credit_account_frozen` instead.
    PolicyRefused = 140, "policy_refused", Refused, rules 8,
        "a limit or rule of the payer's account does not allow it";
    /// A rule of a policy or an escrow demands an approval, and too few of its signers have given a valid one.
    /// Or a capture lacks the document that its escrow names.
    ApprovalMissing = 141, "approval_missing", NotAccepted(Invalid), rules 8,
        "it needs an approval by the signers that a rule or an escrow names";
    /// The fees are above the maximum in the payment's terms. Without a maximum, an account with an owner's key
    /// or signers pays no fee. The detail is the sum of the fees.
    FeeAboveMaximum = 142, "fee_above_maximum", NotAccepted(Invalid), rules 8,
        "its fee is above the maximum that the payer has agreed to";

    /// The quotes do not lead from the payer to the payee, one lasts longer than an hour, or one is not signed with the
    /// key that is registered for its dealer's accounts.
    QuoteInvalid = 150, "quote_invalid", NotAccepted(Invalid), rules 8,
        "a quote is not for this payment, or not signed by its dealer";
    /// A quote has ended, by the block's time or by the time in the id.
    QuoteExpired = 151, "quote_expired", NotAccepted(Invalid), rules 8,
        "a quote has expired";
    /// An exchange under another id has used a quote.
    QuoteUsed = 152, "quote_used", NotAccepted(Reused), rules 8,
        "a quote was used by another exchange, which may have been executed";
    /// An account of a dealer is unknown, frozen or closed, or a rule or an order stops it.
    DealerUnavailable = 153, "dealer_unavailable", NotAccepted(NoRoom), rules 8,
        "a dealer cannot take or pay money now";
    /// A dealer, or a merchant that pays an exchange or a transaction, has too little money on the customer's chain.
    /// The chain asks for that account's float, so the same id may succeed a moment later.
    FloatTooLow = 154, "float_too_low", NotAccepted(NoRoom), rules 8,
        "a dealer or the paying merchant has too little money on the customer's chain";
}

impl OutcomeCode {
    /// Whether the payment or operation was executed. This is final.
    #[inline]
    #[must_use]
    pub const fn is_committed(self) -> bool {
        matches!(self.class(), OutcomeClass::Committed)
    }

    /// Whether the outcome can still change.
    #[inline]
    #[must_use]
    pub const fn is_pending(self) -> bool {
        matches!(self.class(), OutcomeClass::Pending)
    }

    /// Whether this submission was refused. Only [`OutcomeClass::Refused`] also rules out that
    /// another one under the same id was executed.
    #[inline]
    #[must_use]
    pub const fn is_refused(self) -> bool {
        use OutcomeClass::{Committed, Expired, Held, NotAccepted, Pending, Refused, Voided};
        match self.class() {
            Refused | Expired | NotAccepted(_) => true,
            Committed | Pending | Held | Voided => false,
        }
    }

    /// Whether a hold or a void was executed. This is final, and nothing was paid.
    #[inline]
    #[must_use]
    pub const fn is_hold_or_void(self) -> bool {
        matches!(self.class(), OutcomeClass::Held | OutcomeClass::Voided)
    }

    /// Whether programs of release 0.1 can decode it.
    #[must_use]
    pub const fn is_of_first_release(self) -> bool {
        self.first_rules() <= RULES_OF_FIRST_RELEASE
    }

    /// Whether the code came with terms, in version 6 of the rules.
    #[must_use]
    pub const fn is_of_terms(self) -> bool {
        self.first_rules() == 6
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
