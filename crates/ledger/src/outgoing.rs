//! What other chains and clients get from a ledger: messages, and proofs of rows and of the route
//! table.

use std::collections::BTreeMap;
use std::sync::Arc;

use tributary_chain::channel::{DELIVERY_BYTES_MAX, DELIVERY_PROOF_BYTES_MAX, OutboxSlice};
use tributary_chain::merkle::{DenseTree, MerklePath, TreeCommitment};
use tributary_chain::succession::{SUCCESSIONS_BYTES_MAX, Succession};
use tributary_chain::{Certificate, ChannelLeaf, Delivery, Header, Message};
use tributary_types::{AccountId, ChainId, Hash};

use crate::ledger::{ChainState, Ledger};
use crate::proof::{ProvedLeaf, RoutesProofParts, StateProofParts};

/// How many bytes of messages and hashes fit into a delivery of `bytes_max`.
const fn room_for_messages(bytes_max: usize, has_successions: bool) -> usize {
    let successions = if has_successions { SUCCESSIONS_BYTES_MAX } else { 0 };
    bytes_max.saturating_sub(DELIVERY_PROOF_BYTES_MAX + successions)
}

/// The part of a delivery that the ledger has, as of its last block. Header and certificate are
/// missing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outgoing {
    /// The number of the first message.
    pub first_sequence: u64,
    /// As many messages as fit.
    pub messages: Vec<Message>,
    /// The hashes of all later messages.
    pub tail: Vec<Hash>,
    /// The sender's channel state that the header commits to.
    pub leaf: ChannelLeaf,
    /// The path from the leaf to the root of the channels tree.
    pub path: MerklePath,
    /// The root and leaf count of the channels tree.
    pub channels: TreeCommitment,
    /// Empty once the receiver has acknowledged the sender's present validators.
    pub successions: Vec<Succession>,
}

impl Outgoing {
    /// Adds header and certificate. `header` must be that of the ledger's last block.
    #[must_use]
    pub fn certified(self, header: Header, certificate: Certificate) -> Delivery {
        Delivery {
            first_sequence: self.first_sequence,
            messages: self.messages,
            tail: self.tail,
            leaf: self.leaf,
            path: self.path,
            channels: self.channels,
            header,
            certificate: Certificate { successions: self.successions, ..certificate },
        }
    }
}

/// A copy of the channels tree of one header. It builds a path only for a delivery.
#[derive(Debug, Default)]
pub struct ChannelProofs {
    /// Ascending by peer, as in the tree.
    leaves: Vec<ChannelLeaf>,
    tree: DenseTree,
    /// For the peers that may not know the present validators.
    successions: BTreeMap<ChainId, Vec<Succession>>,
}

impl ChannelProofs {
    /// `None` if the chain is not a peer.
    #[must_use]
    pub fn leaf(&self, peer: ChainId) -> Option<&ChannelLeaf> {
        self.leaves.get(self.index(peer)?)
    }

    /// Adds the proof to messages that end at the leaf's last one.
    #[must_use]
    pub fn prove(&self, peer: ChainId, slice: OutboxSlice) -> Option<Outgoing> {
        let index = self.index(peer)?;
        Some(Outgoing {
            first_sequence: slice.first_sequence,
            messages: slice.messages,
            tail: slice.tail,
            leaf: self.leaves[index],
            path: self.tree.path(u32::try_from(index).ok()?)?,
            channels: self.tree.commitment(),
            successions: self.successions.get(&peer).cloned().unwrap_or_default(),
        })
    }

    fn index(&self, peer: ChainId) -> Option<usize> {
        self.leaves.binary_search_by_key(&peer, |leaf| leaf.peer).ok()
    }
}

impl Ledger {
    /// Makes `proofs` those of the last block. Copies the tree only if they differ.
    pub fn update_channel_proofs(&self, proofs: &mut Arc<ChannelProofs>) {
        let (channels, mut successions) = (&self.core.channels, BTreeMap::new());
        if self.validators().set.version() > 0 {
            successions
                .extend(channels.peers().filter_map(|it| Some((it, self.successions_for(it)?))));
        }
        if proofs.leaves.is_empty()
            || proofs.tree.commitment() != channels.tree().commitment()
            || proofs.successions != successions
        {
            let (leaves, tree) = (channels.leaves(), channels.tree().clone());
            *proofs = Arc::new(ChannelProofs { leaves, tree, successions });
        }
    }

    /// `None` once the peer has acknowledged the present validators.
    fn successions_for(&self, peer: ChainId) -> Option<Vec<Succession>> {
        self.core.is_uninformed(peer).then(|| self.validators().successions.clone())
    }

    /// The messages after number `after` for `peer`: as many as a delivery of `bytes_max` can hold,
    /// but at least one if there is any, and the hashes of the others.
    ///
    /// `None` if the chain is not a peer. Also `None` if messages after `after` were dropped: then
    /// the peer has acknowledged them.
    #[must_use]
    pub fn outgoing(&self, peer: ChainId, after: u64, bytes_max: usize) -> Option<Outgoing> {
        let successions = self.successions_for(peer);
        let room = room_for_messages(bytes_max, successions.is_some());
        let successions = successions.unwrap_or_default();
        let slice = self.core.channels.outbox(peer)?.slice(after, room)?;
        let (leaf, path, channels) = self.core.channels.prove(peer)?;
        Some(Outgoing {
            first_sequence: slice.first_sequence,
            messages: slice.messages,
            tail: slice.tail,
            leaf,
            path,
            channels,
            successions,
        })
    }

    /// The messages for a delivery with an earlier header, whose last message is `through`. The
    /// acknowledged ones are left out: the peer has them. `None` if the chain is not a peer.
    #[must_use]
    pub fn messages_through(&self, peer: ChainId, after: u64, through: u64) -> Option<OutboxSlice> {
        let outbox = self.core.channels.outbox(peer)?;
        let after = after.max(outbox.acknowledged_sequence());
        // The header may be from a time when the peer still needed the successions.
        let mut slice = outbox.slice(after, room_for_messages(DELIVERY_BYTES_MAX, true))?;
        let wanted = usize::try_from(through.saturating_sub(after)).unwrap_or(usize::MAX);
        slice.messages.truncate(wanted);
        slice.tail.truncate(wanted - slice.messages.len());
        Some(slice)
    }

    /// Proves a user, issuer or control account. `None` if it does not exist or the header has no
    /// state root.
    #[must_use]
    pub fn prove_account(&self, account: &AccountId) -> Option<StateProofParts> {
        if !self.header.has_state_root() {
            return None;
        }
        let (row, path) = self.core.accounts.prove(*account).filter(|(row, _)| row.is_live())?;
        let leaf = ProvedLeaf::Account(row.clone());
        Some(StateProofParts { parts: self.parts, leaf, path })
    }

    /// Proves a merchant's proxy on a user chain. `None` if it does not exist or the header has no
    /// state root.
    #[must_use]
    pub fn prove_proxy(&self, account: &AccountId) -> Option<StateProofParts> {
        let ChainState::User(user) = &self.chain_state else { return None };
        if !self.header.has_state_root() {
            return None;
        }
        let (row, path) = user.proxies.prove(*account)?;
        let leaf = ProvedLeaf::Proxy(row.clone());
        Some(StateProofParts { parts: self.parts, leaf, path })
    }

    /// Proves a merchant on the HF chain.
    #[must_use]
    pub fn prove_merchant(&self, account: &AccountId) -> Option<StateProofParts> {
        let ChainState::Hf(hf) = &self.chain_state else { return None };
        let (row, path) = hf.merchants.prove(*account)?;
        let leaf = ProvedLeaf::Merchant(Box::new(row.clone()));
        Some(StateProofParts { parts: self.parts, leaf, path })
    }

    /// Proves the route table on the HF chain.
    #[must_use]
    pub fn prove_routes(&self) -> Option<RoutesProofParts> {
        let ChainState::Hf(_) = &self.chain_state else { return None };
        Some(RoutesProofParts { parts: self.parts, routes: self.routes().clone() })
    }
}
