//! The shape of a cluster: its added chains, its route table, and the moves of slots under way.

use serde::{Deserialize, Serialize};
use tributary_chain::ValidatorSet;
use tributary_routing::RouteTable;
use tributary_types::codec::{Decode, DecodeError, Encode, Reader};
use tributary_types::{AccountId, ChainId, PaymentId, Slot, SlotRange, TimeMs, canonical};

/// An enum without fields, encoded as one byte.
macro_rules! byte_enum {
    ($(#[$doc:meta])* $name:ident { $($(#[$each:meta])* $variant:ident = $byte:literal,)+ }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum $name { $($(#[$each])* $variant = $byte,)+ }

        impl Encode for $name {
            fn encode(&self, out: &mut Vec<u8>) {
                out.push(*self as u8);
            }
        }

        impl Decode for $name {
            const BYTES_MIN: usize = 1;

            fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
                match u8::decode(reader)? {
                    $($byte => Ok(Self::$variant),)+
                    other => {
                        Err(DecodeError::Invalid { what: stringify!($name), value: other.into() })
                    }
                }
            }
        }
    };
}

byte_enum! {
    ChainStatus {
        /// It has no slots and no money, and nothing waits for it.
        Joining = 1,
        /// It may own slots.
        Active = 2,
        Cancelled = 3,
    }
}

byte_enum! {
    /// Why a group of slots did not move. It is tried again.
    Obstacle {
        /// Transfers or refunds of the group are not final.
        PendingPayments = 1,
        /// The channel from the giver to the receiver is full or frozen.
        Channel = 2,
        /// One slot has more rows or money than a hand-over can carry.
        SlotTooLarge = 3,
        /// The receiver is at capacity, or a chain needs `rules upgrade`.
        Full = 4,
        /// An asset was registered that the receiver may not know yet.
        NewAsset = 5,
        /// The chain owns other slots than the HF chain believes: some quorum is faulty.
        Contradiction = 6,
    }
}

byte_enum! {
    Phase {
        /// The receiver has not confirmed that it is ready.
        Announced = 1,
        Ready = 2,
        /// The giver was told to hand over. The step cannot be aborted any more.
        Ordered = 3,
    }
}

byte_enum! {
    /// What a former owner of a slot knows of an id. Of several answers, the lowest decides.
    IdUse {
        SameContent = 1,
        Unanswered = 2,
        Expired = 3,
        OtherContent = 4,
        Unused = 5,
    }
}

/// A user chain that is not in the genesis.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddedChain {
    pub id: ChainId,
    pub validators: ValidatorSet,
    /// Its block time at height 0.
    pub created: TimeMs,
    /// Only the HF chain keeps this up to date.
    pub status: ChainStatus,
}

canonical!(AddedChain {
    id: ChainId,
    validators: ValidatorSet,
    created: TimeMs,
    status: ChainStatus
});

/// How far the HF chain has informed a joining chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Joining {
    pub chain: ChainId,
    /// Number of merchants sent. `None` if the copy must start from the beginning.
    pub copied: Option<u32>,
    /// Number of the last message of the complete copy.
    pub last_message: Option<u64>,
}

canonical!(Joining { chain: ChainId, copied: Option<u32>, last_message: Option<u64> });

/// An unfinished order to move slots. The route table tells which of them have moved.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Move {
    pub number: u64,
    /// Ascending in a [`ShapeView`]. The state has them in the order in which they are tried.
    pub ranges: Vec<SlotRange>,
    pub accounts_per_second: u32,
    pub started: TimeMs,
    pub slots_moved: u32,
    pub accounts_moved: u64,
    pub is_paused: bool,
    /// No group starts before this block time.
    pub not_before: TimeMs,
    /// Why the last group did not move, if it did not.
    pub obstacle: Option<Obstacle>,
}

canonical!(Move {
    number: u64,
    ranges: Vec<SlotRange>,
    accounts_per_second: u32,
    started: TimeMs,
    slots_moved: u32,
    accounts_moved: u64,
    is_paused: bool,
    not_before: TimeMs,
    obstacle: Option<Obstacle>,
});

/// One attempt to move a group of slots.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    /// Never used again.
    pub number: u64,
    pub giver: ChainId,
    /// With the receiver. The giver hands over the first of them, as many as `rows_wanted` allows.
    pub slots: SlotRange,
    pub rows_wanted: u32,
    /// Number of assets that the receiver knows at least.
    pub assets: u64,
    /// Number of chains that were ever active, which include the receiver.
    pub chains: u64,
}

canonical!(Group {
    number: u64,
    giver: ChainId,
    slots: SlotRange,
    rows_wanted: u32,
    assets: u64,
    chains: u64,
});

/// The group that moves now.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    pub group: Group,
    /// The number of its move.
    pub order: u64,
    pub phase: Phase,
    pub since: TimeMs,
    /// The last slot that the giver reports as handed over, and the number of accounts.
    pub given: Option<(Slot, u32)>,
    /// The last slot that the receiver reports as taken.
    pub taken: Option<Slot>,
}

canonical!(Step {
    group: Group,
    order: u64,
    phase: Phase,
    since: TimeMs,
    given: Option<(Slot, u32)>,
    taken: Option<Slot>,
});

/// The shape as the HF chain knows it, and the changes under way.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShapeView {
    pub routes: RouteTable,
    pub added: Vec<AddedChain>,
    pub joining: Vec<Joining>,
    /// Number of merchants, all of which a joining chain must get.
    pub merchants: u64,
    pub moves: Vec<Move>,
    pub step: Option<Step>,
}

/// One page of the slots that cannot leave a chain.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StuckSlots {
    pub slots: Vec<StuckSlot>,
    /// The first slot that was not looked at. `None` if all were.
    pub next: Option<Slot>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StuckSlot {
    pub slot: Slot,
    pub cause: StuckCause,
    /// The account that is the reason, if the chain knows it and the caller may read it.
    pub account: Option<AccountId>,
    /// If its keys are the reason: the payments of a few of them.
    pub payments: Vec<PaymentId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StuckCause {
    /// Its accounts, holds, refunded payments and keys do not fit one hand-over. Version 8 of the rules
    /// can move it.
    Rows,
    /// It has this many accounts, which do not fit one hand-over.
    Accounts(u64),
    /// An account has an open transfer to this chain, whose answers no longer count.
    FrozenPeer(ChainId),
}
