//! The old names of types, and the modules that were public. Today every item is named from the
//! root of the crate.

pub use tributary_decisions::sdk::verdict;
#[expect(deprecated, reason = "programs use the old name")]
pub use tributary_decisions::sdk::verdict::Located;

pub use super::paying::Paid;
pub use crate::Request as Instruction;

// Not a type alias, because programs can import the variants by this name.
#[deprecated(note = "renamed: use `ChannelWaitError`")]
pub use crate::ChannelWaitError as SettledError;

#[doc(hidden)]
pub mod access {
    pub use crate::Access;
}
#[doc(hidden)]
pub mod account_statement {
    pub use crate::{AccountStatement, Movement, StatementError};
}
#[doc(hidden)]
pub mod accounts {
    pub use crate::{HistoryPages, MerchantPages, MerchantReport};
}
#[doc(hidden)]
pub mod blocks {}
#[doc(hidden)]
pub mod books {}
#[doc(hidden)]
pub mod chains {
    pub use crate::ChainOverview;
}
#[doc(hidden)]
pub mod client {
    pub use crate::{AsOf, Client};
}
#[doc(hidden)]
pub mod clock {
    pub use crate::ClockOffset;
}
#[doc(hidden)]
pub mod draft {
    pub use crate::PaymentDraft;
}
#[doc(hidden)]
pub mod error {
    pub use crate::{
        AskError, ChannelWaitError, CheckBooksError, ConnectError, FinalError, OperationError,
        ResolveError, SettledError,
    };
}
#[doc(hidden)]
pub mod events {
    pub use crate::{EventCursor, EventFilter, EventPage};
}
#[doc(hidden)]
pub mod execute {
    pub use crate::Done;
}
#[doc(hidden)]
pub mod holds {
    pub use crate::HoldReport;
}
#[doc(hidden)]
pub mod id {
    pub use crate::{new_payment_id, new_payment_ids, wall_clock};
}
#[doc(hidden)]
pub mod instruction {
    pub use crate::{EmptyKey, Instruction, KEY_KEPT_MIN, Key};
}
#[doc(hidden)]
pub mod money {
    pub use crate::{AmountText, AmountTextError, Money};
}
#[doc(hidden)]
pub mod named_router {
    pub use crate::{NamedRouter, NamedRouterError};
}
#[doc(hidden)]
pub mod names {
    pub use crate::NewUser;
}
#[doc(hidden)]
pub mod operations {
    pub use crate::{operation, status_change};
}
#[doc(hidden)]
pub mod order {
    pub use crate::{Order, reference_of};
}
#[doc(hidden)]
pub mod paid {
    pub use crate::{Paid, PayError};
}
#[doc(hidden)]
pub mod payment_list {
    pub use crate::{InvalidCursor, PaymentCursor, PaymentPage};
}
#[doc(hidden)]
pub mod payments {}
#[doc(hidden)]
pub mod proofs {
    pub use crate::{verify_balance, verify_outcome};
}
#[doc(hidden)]
pub mod refunds {
    pub use crate::Refundable;
}
#[doc(hidden)]
pub mod registry {}
#[doc(hidden)]
pub mod rules {
    pub use crate::{RulesChanged, RulesError, UnreadyReplica};
}
#[doc(hidden)]
pub mod settings {
    pub use crate::{ClientConfig, ConfigError, DEADLINE_DEFAULT, load_genesis};
}
#[doc(hidden)]
pub mod settled {}
#[doc(hidden)]
pub mod submit {}
#[doc(hidden)]
pub mod totals {
    pub use crate::{MerchantFunds, MerchantTotals, MovementKind, MovementSums};
}
#[doc(hidden)]
pub mod undecided {
    pub use crate::{ItemError, ItemResult};
}
#[doc(hidden)]
pub mod validators {}
