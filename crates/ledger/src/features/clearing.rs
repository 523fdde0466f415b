//! Who owes whom, and how much each institution may owe.
//!
//! ```text
//! cover + position = the shares of all chains + what they reserve + what is in the channels
//! ```
//!
//! Every chain counts the payments between institutions that it decides ([`counting`]). Such a payment
//! takes from one institution's share there and adds to the other's. Under an enforced [`Scheme`] no share
//! falls below zero, so no debt exceeds its cover, and no payment needs another chain.
//!
//! Chains send their counts to the HF chain ([`reporting`], [`house`]). That chain spreads the headroom
//! again ([`shares`]), and keeps the rest as its own share. It also takes the decisions of the members
//! ([`schemes`]) and of the agent ([`wires`], [`windows`]), and writes them into a [`journal`].
//! A restore begins a [`pause`].
//!
//! The supply of an asset with one issuer is spread in the same way. Issuing takes from it.

mod counting;
mod house;
mod journal;
mod pause;
pub(crate) mod proof;
mod read;
mod reporting;
mod schemes;
mod shares;
mod tally;
mod windows;
mod wires;

use std::ops::RangeInclusive;

use tributary_types::{Amount, AssetId, InstitutionId};

pub(crate) use self::house::ClearingHouse;
pub use self::journal::{ClearingEntry, ClearingEvent, HeadroomLevel};
pub use self::read::{
    ChainPosition, ChainPositions, ClearingAnswer, ClearingQuery, JournalPage, MemberHeadroom,
    Viewer,
};
pub(crate) use self::reporting::{PositionReport, SchemeNotice, ShareOrders};
pub use self::schemes::{ChainProgress, Scheme};
pub use self::shares::HeadroomSample;
pub(crate) use self::tally::Tallies;
pub use self::tally::Turnover;
pub use self::windows::{Window, WindowLine, WindowReport, WindowTransfer};

use crate::execute::block::Block;
use crate::ledger::{ChainState, Ledger};
use crate::refusal::ensure;

/// Whose headroom it is: that of an institution, or the supply of the asset.
type Holder = Option<InstitutionId>;

impl Ledger {
    /// Runs after a block's change of the rules. `has_counted` tells whether the block was counted.
    pub(crate) fn end_clearing(&mut self, block: &Block, has_counted: bool) {
        if !self.core.rules.version.has_clearing {
            return;
        }
        if !has_counted {
            self.begin_counting(block.height);
        }
        self.core.schedule_reports();
        match &mut self.chain_state {
            ChainState::User(_) => self.core.send_reports(block),
            ChainState::Hf(hf) => hf.clearing.end_block(&mut self.core, block),
        }
    }
}

/// The keys of all holders of one asset.
const fn of_asset(asset: AssetId) -> RangeInclusive<(AssetId, Holder)> {
    (asset, None)..=(asset, Some(InstitutionId::MAX))
}

/// The limits keep every amount of clearing far below 2^127.
const fn signed(amount: Amount) -> i128 {
    amount.get().cast_signed()
}
