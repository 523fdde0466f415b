//! Chains join a running cluster, and slots move between user chains.
//!
//! The HF chain takes [`operator_orders`]. It copies its registry and merchants to a new chain
//! ([`joining`]), and moves slots one small group at a time ([`steps`]):
//!
//! ```text
//!  HF ──Expect──▶ receiver ──Ready──▶ HF ──Give──▶ giver ──rows, HandOver──▶ receiver
//!                                     ▲              │ Given                    │ Taken
//!                                     └──────────────┴──────────────────────────┘
//! ```
//!
//! At every moment an account is live on the giver ([`give`]), in the channel, or live on the
//! receiver ([`take`]). Nothing undoes a hand-over. Each table whose rows go with the accounts says
//! how ([`slot_rows`]), and what would not fit is sent ahead ([`copy`]).
//!
//! Ids stay where they were used: the receiver asks about each id that is old
//! enough to have been used before ([`former_owners`], [`ownership`]).
//!
//! [`placement`] rules choose the slots of new accounts. A chain that never had any can be [`lost`].

mod accounts;
mod copy;
pub(crate) mod former_owners;
mod give;
mod joining;
mod lost;
mod operator_orders;
mod ownership;
mod placement;
mod receive;
mod slot_rows;
mod state;
mod steps;
mod stuck;
mod take;

use tributary_types::{AccountClass, AccountId, ChainId};

pub(crate) use self::copy::Giving;
pub(crate) use self::former_owners::{ANSWERS_OF_INSTITUTION_MAX, NewQuestions};
pub(crate) use self::lost::LostChains;
pub(crate) use self::ownership::Item;
pub(crate) use self::slot_rows::{
    OnMove, ROW_BYTES_MAX, ROWS_COUNTED_MAX, SlotRow, of_payers, send_weighed,
};
pub(crate) use self::state::{ShapeHashes, ShapeState};
pub(crate) use crate::notices::{ExchangeLeg, ShapeMessage, TransferMoved};

use crate::ledger::{ChainState, Ledger};
use crate::shape::{ChainStatus, Move, ShapeView};

impl Ledger {
    /// `None` on a user chain, and before version 7 of the rules.
    #[must_use]
    pub fn shape(&self) -> Option<ShapeView> {
        let ChainState::Hf(hf) = &self.chain_state else { return None };
        let plan = self.core.shape.plan.get();
        self.core.rules.version.has_shape.then(|| ShapeView {
            routes: self.routes().clone(),
            added: self.core.shape.added.get().clone(),
            joining: plan.joining.clone(),
            merchants: hf.merchants.rows().len() as u64,
            moves: plan
                .moves
                .iter()
                .map(|it| Move { ranges: operator_orders::ascending(&it.ranges), ..it.clone() })
                .collect(),
            step: plan.step,
        })
    }

    /// A reader that knows fewer active chains may leave out one that has executed payments. 0 if
    /// no slot has left or come.
    #[must_use]
    pub const fn chains_needed(&self) -> u64 {
        self.core.shape.slots.get().chains_needed
    }

    /// Whether slots move in this cluster, and this is a user account of another chain. A read of it
    /// here would wrongly find nothing.
    #[must_use]
    pub fn is_elsewhere(&self, account: AccountId) -> bool {
        self.core.shape.has_moves()
            && account.class() == AccountClass::User
            && self.core.owner_of(account) != self.chain()
    }

    /// Whether `peer` is joining or cancelled. A user chain knows only those that were lost.
    #[must_use]
    pub fn is_inactive(&self, peer: ChainId) -> bool {
        matches!(self.chain_state, ChainState::Hf(_))
            && self.core.shape.status(peer).is_some_and(|status| status != ChainStatus::Active)
            || self.core.lost.get().given_up.contains(&peer)
    }
}
