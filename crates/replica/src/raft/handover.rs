//! How raft hands leadership over. [`crate::handover`] decides when, and to which validator.
//!
//! A follower tells its [`Offer`] in each answer to a heartbeat, in the field `index`. raft leaves
//! that at 0 there and does not read it, so programs that know no offers are not disturbed.

use std::collections::{BTreeMap, BTreeSet};

use raft::eraftpb::{Message, MessageType};

use super::engine::{Engine, raft_id};
use crate::engine::Offer;

#[derive(Debug, Default)]
pub(super) struct Offers {
    own: Offer,
    /// The last offer of each follower, with the time of its arrival.
    followers: BTreeMap<u16, (Offer, u64)>,
}

impl Offers {
    pub(super) fn add_own(&self, message: &mut Message) {
        if message.msg_type == MessageType::MsgHeartbeatResponse {
            message.index = self.own.number().into();
        }
    }

    pub(super) fn note(&mut self, from: u16, message: &Message, now_ms: u64) {
        if message.msg_type == MessageType::MsgHeartbeatResponse {
            self.followers.insert(from, (Offer::of_number(message.index), now_ms));
        }
    }

    pub(super) fn forget_followers(&mut self) {
        self.followers.clear();
    }
}

impl Engine {
    /// What this node tells its leader from now on.
    pub fn set_offer(&mut self, offer: Offer) {
        self.offers.own = offer;
    }

    /// A follower's last offer since the role changed, with the time of its arrival.
    pub fn offer_of(&self, follower: u16) -> Option<(Offer, u64)> {
        self.offers.followers.get(&follower).copied()
    }

    /// Hands leadership to this follower.
    pub fn transfer_leadership_to(&mut self, follower: u16) {
        self.raw.transfer_leader(raft_id(follower));
    }

    /// Hands leadership to the follower with the longest log, but to none of those in `gone`.
    pub fn transfer_leadership(&mut self, gone: &BTreeSet<u16>) {
        let own = self.raw.raft.id;
        let gone: BTreeSet<u64> = gone.iter().copied().map(raft_id).collect();
        let may_lead =
            |id: &u64| *id != own && self.log().voters().contains(id) && !gone.contains(id);
        let candidates = self.raw.raft.prs().iter().filter(|(id, _)| may_lead(id));
        let ranked = candidates.map(|(id, progress)| {
            (progress.recent_active, progress.matched, std::cmp::Reverse(*id))
        });
        if let Some((_, _, std::cmp::Reverse(best))) = ranked.max() {
            self.raw.transfer_leader(best);
        }
    }

    /// Whether this leader is handing over. raft gives up after an election timeout.
    pub fn is_transferring_leadership(&self) -> bool {
        self.raw.raft.lead_transferee.is_some()
    }
}
