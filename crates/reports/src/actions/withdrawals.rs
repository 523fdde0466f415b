//! Money that leaves for a bank, for the command line and the gateway.
//!
//! ```text
//! redeem ──▶ requested ──▶ sent ──▶ issue ──▶ returned
//! ```
//!
//! Both payments have keys that follow from the withdrawal's id, and the chain keeps them for 400
//! days. So the ledger alone says what is paid, and pays each once, whatever the database has. The
//! database adds which withdrawals exist, and which were sent. From the beginning of a return until its
//! `issue` commits, a withdrawal is *owed* to its account.

mod corrections;
mod follow;
mod id;
mod read;
mod steps;

use std::time::Duration;

use thiserror::Error;
use tributary_client::{
    AccountId, Amount, AskError, AssetId, Client, OutcomeCode, PayError, Payment, PaymentId,
    Reference, TimeMs,
};
use tributary_database::Database;

pub use self::corrections::{PLANNED_AGAIN, recall_advice};
pub use self::id::WithdrawalId;
pub use self::steps::{Step, WithdrawalRequest};
pub use tributary_database::withdrawals::WithdrawalState;

use crate::show::times::iso;

/// How long a chain keeps the keys of a withdrawal, and so how long it can be returned.
const KEYS_KEPT: Duration = Duration::from_secs(400 * 24 * 3_600);
const BANK_REFERENCE_CHARACTERS_MAX: usize = 140;

#[derive(Clone, Copy)]
pub struct Withdrawals<'a> {
    pub client: &'a Client,
    pub database: &'a Database,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Withdrawal {
    pub id: WithdrawalId,
    pub account: AccountId,
    pub amount: Amount,
    pub asset: AssetId,
    pub reference: Reference,
    pub state: WithdrawalState,
    /// A restore of the cluster has lost its `redeem` or its return.
    pub is_lost: bool,
    /// It was requested with another or a lost database, so it may have been sent without a mark here.
    pub is_recovered: bool,
    /// Its return has begun and is not booked, so the account lacks money that no bank will get.
    pub is_owed: bool,
    /// Why the ledger has refused the last attempt at its return.
    pub return_refusal: Option<OutcomeCode>,
    /// Why the ledger has refused the last attempt to book its lost `redeem` again.
    pub rebooking_refusal: Option<OutcomeCode>,
    pub requested: TimeMs,
    pub sent: Option<TimeMs>,
    pub returned: Option<TimeMs>,
    pub bank_reference: Option<String>,
    /// The `redeem` that the ledger has now.
    pub payment: Option<PaymentId>,
    /// The `issue` that the ledger has now.
    pub return_payment: Option<PaymentId>,
    /// The first `redeem`, to which the caller's texts belong.
    pub first_payment: Payment,
    pub returnable_until: TimeMs,
    /// After a step: an earlier call had made it, or for a recovered withdrawal may have sent it.
    pub replayed: bool,
}

#[derive(Debug, Clone, Copy)]
pub struct WithdrawalFilter {
    pub account: Option<AccountId>,
    pub state: Option<WithdrawalState>,
    pub only_lost: bool,
    pub only_owed: bool,
    /// These two select by the time of the request.
    pub from: Option<TimeMs>,
    pub before: Option<TimeMs>,
    pub after: Option<WithdrawalId>,
    pub limit: usize,
}

#[derive(Debug, Default)]
pub struct WithdrawalPage {
    pub withdrawals: Vec<Withdrawal>,
    /// It can follow an empty page.
    pub next: Option<WithdrawalId>,
}

#[derive(Debug, Error)]
pub enum WithdrawalError {
    #[error("the ledger has booked no withdrawal {0}")]
    Unknown(WithdrawalId),
    #[error("the key was used with other content, by the withdrawal {0}")]
    OtherContent(WithdrawalId),
    #[error("a restore of the cluster has lost a payment of this withdrawal: book it again first")]
    Lost,
    #[error("the withdrawal is returned or its return has begun, so do not send it")]
    Returned,
    #[error("the bank may have got the withdrawal's order: ask it before you return the money")]
    MayBeSent,
    #[error("the withdrawal is marked as sent already, with another bank reference")]
    SentOtherwise,
    #[error("the withdrawal is too old: it could be returned or booked again until {}", iso(*.0))]
    TooLate(TimeMs),
    #[error("a bank reference is one line of 1 to {BANK_REFERENCE_CHARACTERS_MAX} characters")]
    BankReference,
    /// A step may have been made.
    #[error("the withdrawal cannot be read just now ({0})")]
    Unconfirmed(String),
    #[error(transparent)]
    Pay(Box<PayError>),
    #[error(transparent)]
    Ask(#[from] AskError),
    #[error(transparent)]
    Database(#[from] tributary_database::Error),
    #[error("the account is frozen or blocked, so do not send its withdrawal until that has ended")]
    AccountFrozen,
    #[error(
        "the account cannot take the money back ({0}). No money moved, and the withdrawal stays requested"
    )]
    NotReturnable(OutcomeCode),
}

type Result<T> = std::result::Result<T, WithdrawalError>;
