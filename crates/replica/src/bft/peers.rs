//! What the other validators report of themselves, and whether they are heard.
//!
//! Nothing here is proved. It decides only whom to ask and how long to wait.

use std::collections::BTreeMap;

use tributary_chain::certificate::VALIDATORS_MAX;
use tributary_types::BlockHeight;

use super::committee::Committee;
use super::early::EarlyClaims;
use super::message::{Claim, Status};
use crate::effect::PeerError;

/// With the validators that were added after this replica's state.
const PEERS_MAX: usize = 2 * VALIDATORS_MAX;

#[derive(Debug, Default)]
pub(super) struct Peer {
    pub status: Option<Status>,
    /// Its process has ended, and no status has come since.
    pub has_ended: bool,
    pub early: EarlyClaims,
    /// Why an early claim was refused. The host learns it with the peer's next message.
    pub refusal: Option<PeerError>,
    /// Bytes that it has fetched in this tick.
    pub served_bytes: usize,
    silent_ticks: u64,
}

/// See the module head.
#[derive(Debug)]
pub(super) struct Peers {
    own: u16,
    silence_ticks: u64,
    known: BTreeMap<u16, Peer>,
    /// For how long a quorum has been heard. Before that, silence may be this replica's own fault.
    connected_ticks: u64,
}

impl Peers {
    pub const fn new(own: u16, silence_ticks: u64) -> Self {
        Self { own, silence_ticks, known: BTreeMap::new(), connected_ticks: 0 }
    }

    pub fn tick(&mut self, committee: &Committee) {
        self.known.retain(|number, _| !committee.validators.has_left(*number));
        for peer in self.known.values_mut() {
            peer.silent_ticks += 1;
            peer.served_bytes = 0;
        }
        let heard = committee.count(|member| self.is_heard_within(member, self.silence_ticks));
        self.connected_ticks =
            if heard >= committee.quorum() { self.connected_ticks + 1 } else { 0 };
    }

    pub fn hear(&mut self, from: u16, committee: &Committee) -> Result<&mut Peer, PeerError> {
        let has_room = self.known.len() < PEERS_MAX || committee.validators.is_member(from);
        if !has_room && !self.known.contains_key(&from) {
            return Err(PeerError::UnknownValidator(from));
        }
        let peer = self.known.entry(from).or_default();
        peer.silent_ticks = 0;
        Ok(peer)
    }

    pub fn get_mut(&mut self, number: u16) -> Option<&mut Peer> {
        self.known.get_mut(&number)
    }

    fn is_heard_within(&self, number: u16, ticks: u64) -> bool {
        let is_heard = |peer: &Peer| !peer.has_ended && peer.silent_ticks <= ticks;
        number == self.own || self.known.get(&number).is_some_and(is_heard)
    }

    pub fn is_heard(&self, number: u16) -> bool {
        self.is_heard_within(number, 2 * self.silence_ticks)
    }

    pub fn is_dead(&self, number: u16) -> bool {
        self.known.get(&number).is_some_and(|peer| peer.has_ended)
            || self.connected_ticks > self.silence_ticks
                && !self.is_heard_within(number, self.silence_ticks)
    }

    /// `None` if it is too early to tell.
    pub fn can_propose(&self, number: u16) -> Option<bool> {
        if self.is_dead(number) { Some(false) } else { Some(self.status(number)?.can_propose) }
    }

    /// The last report of a peer that is heard.
    pub fn status(&self, number: u16) -> Option<Status> {
        self.known.get(&number)?.status.filter(|_| self.is_heard(number))
    }

    /// The round that a peer reports, if it is at this height.
    pub fn round_at(&self, number: u16, height: BlockHeight) -> Option<u32> {
        self.status(number).filter(|it| it.decided.next() == height).map(|it| it.round)
    }

    /// The peers that report a decision of this height, ascending.
    pub fn ahead(&self, height: BlockHeight) -> impl Iterator<Item = (u16, Status)> + '_ {
        let reports = self.known.keys().filter_map(|number| Some((*number, self.status(*number)?)));
        reports.filter(move |(_, status)| status.decided >= height)
    }

    /// The early claims of this height, with their senders. Those of lower heights are dropped.
    pub fn take_early(&mut self, height: BlockHeight) -> Vec<(u16, Claim)> {
        let mut claims = Vec::new();
        for (from, peer) in &mut self.known {
            claims.extend(std::iter::from_fn(|| peer.early.take(height)).map(|it| (*from, it)));
        }
        claims
    }
}
