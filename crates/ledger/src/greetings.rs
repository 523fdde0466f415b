//! Chains tell each other their versions, so that none is sent what its nodes cannot execute.
//!
//! A greeting has the form of a message that older rules ignore. The first one from a peer is
//! answered, so whichever chain switches last completes the exchange. A cluster that has sent no
//! message about the shape sends no greeting either: its relays may be of release 0.1.

use tributary_chain::Message;
use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_list, encode_list};
use tributary_types::{ChainId, canonical};

use crate::genesis::ChainKind;
use crate::limits::CHAINS_MAX;
use crate::notices::{ShapeMessage, is_notice, tag_of};
use crate::rules_version::RULES_WITH_GREETINGS;
use crate::state::Core;
use crate::state::parts::{Optional, section};

/// Added to the version, it makes [`ShapeMessage::NewValidators`] a greeting.
const GREETING: u64 = 1 << 63;

/// Ascending by chain.
#[derive(Debug, Clone, Default)]
pub(crate) struct Peers(Vec<Peer>);

#[derive(Debug, Clone, Copy)]
pub(crate) struct Peer {
    chain: ChainId,
    /// The version with which it has greeted, or 0.
    rules: u32,
    /// The version with which it was greeted, or 0.
    told: u64,
    /// It broke a rule when no node of this chain could be of release 0.2.
    pub(crate) is_frozen_for_good: bool,
}
canonical!(Peer { chain: ChainId, rules: u32, told: u64, is_frozen_for_good: bool });

impl Peers {
    pub(crate) fn of(&self, chain: ChainId) -> Peer {
        let unknown = Peer { chain, rules: 0, told: 0, is_frozen_for_good: false };
        self.0.binary_search_by_key(&chain, |it| it.chain).map_or(unknown, |place| self.0[place])
    }

    pub(crate) fn entry(&mut self, chain: ChainId) -> &mut Peer {
        let (peer, place) = (self.of(chain), self.0.partition_point(|it| it.chain < chain));
        if self.0.get(place).is_none_or(|it| it.chain != chain) {
            self.0.insert(place, peer);
        }
        &mut self.0[place]
    }
}

impl Optional for Peers {
    fn is_absent(&self) -> bool {
        self.0.is_empty()
    }
}

/// The section's number keeps the page from passing for that of another optional part.
impl Encode for Peers {
    fn encode(&self, out: &mut Vec<u8>) {
        section::PEERS.encode(out);
        encode_list(&self.0, out);
    }
}

impl Decode for Peers {
    const BYTES_MIN: usize = 1 + 4;

    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let number = u8::decode(reader)?;
        let all: Vec<Peer> = decode_list(reader, "peers", CHAINS_MAX)?;
        if number != section::PEERS || !all.is_sorted_by(|one, next| one.chain < next.chain) {
            return Err(DecodeError::Invalid { what: "page of peers", value: number.into() });
        }
        Ok(Self(all))
    }
}

impl Core {
    /// The version with which a peer has greeted, or 0.
    pub(crate) fn peer_rules(&self, chain: ChainId) -> u32 {
        self.peers.get().of(chain).rules
    }

    /// Whether this chain's rules have greetings, and the peer's may not.
    pub(crate) fn awaits_greeting(&self, peer: ChainId) -> bool {
        self.rules.version.has_greetings && u64::from(self.peer_rules(peer)) < RULES_WITH_GREETINGS
    }

    /// Whether this is the cluster's first notice, and an added chain may still run release 0.2.
    pub(crate) fn is_early_notice(&self, message: &Message) -> bool {
        let mut added = self.shape.added.get().iter();
        tag_of(message).is_some_and(is_notice)
            && !self.has_notices()
            && added.any(|it| self.is_active(it.id) && self.awaits_greeting(it.id))
    }

    /// Takes the number of any [`ShapeMessage::NewValidators`].
    pub(crate) fn take_greeting(&mut self, source: ChainId, number: u64) {
        let version = u32::try_from(number.saturating_sub(GREETING)).unwrap_or(u32::MAX);
        if self.rules.version.has_greetings && version > self.peer_rules(source) {
            let peer = self.peers.change().entry(source);
            if peer.rules == 0 {
                // It may have ignored an earlier greeting.
                peer.told = 0;
            }
            peer.rules = version;
        }
    }

    /// Runs after the rules have changed.
    pub(crate) fn greet(&mut self) {
        if !self.rules.version.has_greetings || !self.uses_shape_messages() {
            return;
        }
        let version = self.rules.state.get().version;
        let due = self.channels.peers().filter(|peer| {
            self.peers.get().of(*peer).told < version
                && self.channels.can_send_request(*peer)
                && !self.is_given_up(*peer)
                && self.governance.get().hears(*peer)
                && self.needs_greeting(*peer)
        });
        for peer in due.collect::<Vec<_>>() {
            self.channels.send(peer, ShapeMessage::NewValidators(GREETING + version).into());
            self.peers.change().entry(peer).told = version;
        }
    }

    fn uses_shape_messages(&self) -> bool {
        self.shape.has_changed()
            || self.has_notices()
            || self.peers.get().0.iter().any(|it| it.rules > 0)
    }

    fn has_notices(&self) -> bool {
        self.governance.get().charter.is_some()
            || self.tallies.reporting.get().has_schemes()
            || self.compliance.in_force.get().has_begun
    }

    /// User chains greet each other only for a move: a cancelled or lost one would never acknowledge.
    fn needs_greeting(&self, peer: ChainId) -> bool {
        if self.rules.kind == ChainKind::Hf {
            return self.is_active(peer);
        }
        peer == self.rules.hf_chain || self.peer_rules(peer) > 0 || self.is_in_step_with(peer)
    }
}
