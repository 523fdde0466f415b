//! Snapshots under BFT: a replica that is far behind takes a whole state from any of its peers.
//!
//! ```text
//! replica   Request ─┐                    ┌─ Ask all ─┐          ┌─ FetchSnapshot ── install
//! source             └ checkpoint ─ Offer ┘           │          │
//! members                                             └ Confirm ─┘ f + 1 of them
//! ```
//!
//! The replica trusts no single peer. It takes a state only if at least f + 1 members confirm that they have
//! had the same header and state root. A certificate would not do: the blocks that a restore has
//! lost have one too, and a chain that waits for this replica's vote can make none.
//!
//! Only replicas that run the BFT engine answer. So a confirmed state is from after a certified
//! switch, and a replica that still runs Raft changes its engine with it.
//!
//! [`serve`] is the side of the source and the members, [`fetch`] that of the replica. The replica
//! repeats its messages, so any of them may be lost. The pages travel as in [`crate::stream`].

mod fetch;
mod serve;

use std::collections::BTreeMap;

use tributary_chain::Header;
use tributary_types::{BlockHeight, Hash, canonical, canonical_enum};

use self::fetch::Fetching;
use self::serve::Serving;
use crate::effect::{Effect, PeerError};
use crate::peer::PeerMessage;
use crate::replica::Replica;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StateSyncMessage {
    /// The sender wants a state above this height.
    Request(BlockHeight),
    Offer(Box<StateOffer>),
    /// The sender wants to know whether the receiver has had this state, and will need the log
    /// after it.
    Ask(StateId),
    Confirm(StateId),
}
canonical_enum!(StateSyncMessage, "state sync message", {
    1 => Request(BlockHeight),
    2 => Offer(Box<StateOffer>),
    3 => Ask(StateId),
    4 => Confirm(StateId),
});

/// A checkpoint that the sender keeps for others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateOffer {
    /// Names the checkpoint on the sender's disk. It means nothing in the receiver's log.
    pub index: u64,
    pub header: Header,
    /// The header may have none.
    pub state_root: Hash,
    /// Whether its pages can be fetched yet.
    pub is_saved: bool,
}
canonical!(StateOffer { index: u64, header: Header, state_root: Hash, is_saved: bool });

/// The state after one block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct StateId {
    pub height: BlockHeight,
    pub header_hash: Hash,
    pub state_root: Hash,
}
canonical!(StateId { height: BlockHeight, header_hash: Hash, state_root: Hash });

/// See the module head.
#[derive(Debug, Default)]
pub(crate) struct StateSync {
    /// When each peer last sent anything. A replica that is far behind does not know them all
    /// from its ledger.
    heard_at_ms: BTreeMap<u16, u64>,
    serving: Serving,
    fetching: Fetching,
}

impl StateId {
    fn of(cluster: &Hash, header: &Header, state_root: Hash) -> Self {
        Self { height: header.height, header_hash: header.hash(cluster), state_root }
    }
}

impl StateSync {
    pub fn hear(&mut self, from: u16, now_ms: u64) {
        self.heard_at_ms.insert(from, now_ms);
    }
}

impl Replica {
    pub(crate) fn receive_state_sync(
        &mut self,
        from: u16,
        message: StateSyncMessage,
    ) -> Result<(), PeerError> {
        match message {
            StateSyncMessage::Request(above) => self.offer_state(from, above),
            StateSyncMessage::Offer(offer) => self.receive_state_offer(from, *offer)?,
            StateSyncMessage::Ask(state) => self.confirm_state(from, state),
            StateSyncMessage::Confirm(state) => self.receive_confirmation(from, state),
        }
        Ok(())
    }

    fn send_state_sync(&mut self, to: u16, message: StateSyncMessage) {
        self.emit(Effect::Send { to, message: PeerMessage::StateSync(message) });
    }
}
