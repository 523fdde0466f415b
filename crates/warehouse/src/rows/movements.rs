//! The rows of `movements`. Only outcomes of payments move money between accounts.
//!
//! A merchant and its proxies are one account, so settlement moves nothing. An account keeps its id when
//! its slot moves, and held money stays in the payer's balance. Control accounts have no rows: what they
//! hold is under way, or is in an account on another chain.

use tributary_types::payment::Payment;
use tributary_types::{AccountClass, AccountId, Link, Receipt};
use tributary_wire::history::MovementKind;

use crate::batch::Cell;

/// What an outcome does to the accounts of its payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    None,
    Both,
    Debit,
    Credit,
    /// The payer gets the money of a transfer or a leg back.
    Return,
}

pub(super) fn kind(
    effect: Effect,
    account: AccountId,
    payment: &Payment,
    receipt: &Receipt,
) -> Cell<'static> {
    Cell::word(match MovementKind::for_account(account, payment, receipt) {
        _ if effect == Effect::Return => "return",
        MovementKind::Payment => "payment",
        // Release 0.3 writes this word, and verification renders its rows again.
        MovementKind::Refund if matches!(receipt.link(), Some(Link::ReversalIn(_))) => "payout",
        MovementKind::Refund => "refund",
        MovementKind::Payout => "payout",
        MovementKind::Withdrawal => "withdrawal",
        MovementKind::Deposit => "deposit",
        MovementKind::Transfer => "transfer",
    })
}

/// The columns `class` and `institution`.
#[inline]
pub(super) fn holder(account: AccountId) -> [Cell<'static>; 2] {
    let class = match account.class() {
        AccountClass::User => "user",
        AccountClass::Hf => "merchant",
        AccountClass::Issuer => "issuer",
        AccountClass::Control => "control",
    };
    [Cell::word(class), Cell::unsigned(account.institution().get())]
}

impl Effect {
    /// The signs of the amount for payer and payee. 0 stands for no row.
    pub(crate) const fn signs(self) -> [i128; 2] {
        match self {
            Self::None => [0, 0],
            Self::Both => [-1, 1],
            Self::Debit => [-1, 0],
            Self::Credit => [0, 1],
            Self::Return => [1, 0],
        }
    }
}
