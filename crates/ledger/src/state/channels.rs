//! The channels of one chain: an inbox and an outbox for every peer, and the Merkle tree that
//! headers commit to.

use std::borrow::Cow;
use std::collections::BTreeMap;

use tributary_chain::channel::{Examined, OUTBOX_MESSAGES_MAX, RotationError, channels_root};
use tributary_chain::merkle::{MerklePath, TreeCommitment};
use tributary_chain::{
    ChannelLeaf, Delivery, DenseTree, Inbox, InboxError, Message, Outbox, ValidatorSet,
};
use tributary_types::codec::{Decode, Encode, Reader};
use tributary_types::{ChainId, Domain, Hash};

use crate::collections::number_set::NumberSet;
use crate::execute::owners::SignatureVerifier;
use crate::limits::OUTBOX_REQUESTS_MAX;
use crate::refusal::RuleBroken;
use crate::state::parts::{InvalidPage, Pages, Part};
use crate::state::roots::Root;
use crate::view::ChannelStatus;

#[derive(Debug, Clone)]
pub(crate) struct Channels {
    own: ChainId,
    /// Ascending by peer. A channel's number is its index.
    channels: Vec<Channel>,
    numbers: BTreeMap<ChainId, u32>,
    tree: DenseTree,
    /// The hash over all inboxes and outboxes, as of the last commit.
    hash: Hash,
    touched: NumberSet,
    dirty_pages: NumberSet,
}

#[derive(Debug, Clone)]
struct Channel {
    peer: ChainId,
    inbox: Inbox,
    outbox: Outbox,
    /// The hash over inbox and outbox, as of the last commit.
    hash: Hash,
}

impl Channels {
    /// Empty channels to these peers. The peers must ascend.
    pub(crate) fn new(own: ChainId, peers: impl IntoIterator<Item = (ChainId, Inbox)>) -> Self {
        let (channels, numbers, tree, touched, dirty_pages) = Default::default();
        let mut all = Self { own, channels, numbers, tree, hash: Hash::ZERO, touched, dirty_pages };
        peers.into_iter().for_each(|(peer, inbox)| all.add(peer, inbox));
        all
    }

    /// Opens an empty channel. The peer must be above all others.
    pub(crate) fn add(&mut self, peer: ChainId, inbox: Inbox) {
        let number = self.page_count();
        self.channels.push(Channel { peer, inbox, outbox: Outbox::default(), hash: Hash::ZERO });
        self.numbers.insert(peer, number);
        self.tree.push(Hash::ZERO);
        self.touched.mark(number);
    }

    pub(crate) fn peers(&self) -> impl Iterator<Item = ChainId> + '_ {
        self.channels.iter().map(|channel| channel.peer)
    }

    pub(crate) fn inbox(&self, peer: ChainId) -> Option<&Inbox> {
        self.get(peer).map(|channel| &channel.inbox)
    }

    pub(crate) fn outbox(&self, peer: ChainId) -> Option<&Outbox> {
        self.get(peer).map(|channel| &channel.outbox)
    }

    /// Whether the outbox has capacity for a new request to `peer`. The rest of its capacity is
    /// reserved for replies.
    pub(crate) fn can_send_request(&self, peer: ChainId) -> bool {
        self.outbox(peer).is_some_and(|outbox| outbox.len() < OUTBOX_REQUESTS_MAX)
    }

    /// Whether `count` new requests fit, and the outbox has at most `bytes_max` before them.
    pub(crate) fn has_room(&self, peer: ChainId, count: usize, bytes_max: usize) -> bool {
        self.outbox(peer).is_some_and(|outbox| {
            outbox.len() + count <= OUTBOX_REQUESTS_MAX && outbox.bytes() <= bytes_max
        })
    }

    /// Whether a reply fits the outbox. It always does if the peer keeps to its limits.
    pub(crate) fn can_send_reply(&self, peer: ChainId) -> bool {
        self.outbox(peer).is_some_and(|outbox| outbox.len() < OUTBOX_MESSAGES_MAX)
    }

    /// Appends a message. The caller must have checked that it fits.
    pub(crate) fn send(&mut self, peer: ChainId, message: Message) {
        let own = self.own;
        if let Some(channel) = self.get_mut(peer) {
            channel.outbox.send(own, peer, message);
        }
    }

    /// Checks a delivery. Freezes the peer if two of its signed headers contradict each other.
    pub(crate) fn examine(
        &mut self,
        cluster: &Hash,
        delivery: &Delivery,
        verifier: &dyn SignatureVerifier,
        thaws: bool,
    ) -> Result<Examined, InboxError> {
        let examined = self.try_examine(cluster, delivery, verifier, thaws);
        if thaws && matches!(examined, Ok(_) | Err(InboxError::Equivocation(_))) {
            self.change_inbox(delivery.source(), Inbox::thaw);
        }
        if let (Err(InboxError::Equivocation(_)), Some(channel)) =
            (&examined, self.get_mut(delivery.source()))
        {
            channel.inbox.freeze_for_equivocation(delivery);
        }
        examined
    }

    /// Checks a delivery without changes. With `thaws`, a broken rule does not refuse it.
    pub(crate) fn try_examine(
        &self,
        cluster: &Hash,
        delivery: &Delivery,
        verifier: &dyn SignatureVerifier,
        thaws: bool,
    ) -> Result<Examined, InboxError> {
        let source = delivery.source();
        let inbox = self.inbox(source).ok_or(InboxError::UnknownSource(source))?;
        let mut inbox = Cow::Borrowed(inbox);
        if thaws {
            inbox.to_mut().thaw();
        }
        inbox.examine_with(cluster, self.own, delivery, &|check| verifier.verify_vote(check))
    }

    /// Drops the messages that the peer has acknowledged.
    pub(crate) fn acknowledge(&mut self, delivery: &Delivery) {
        if let Some(channel) = self.get_mut(delivery.source()) {
            channel.outbox.acknowledge(delivery.leaf.received_sequence);
        }
    }

    /// Changes an inbox. The delivery must have been examined.
    pub(crate) fn change_inbox(&mut self, peer: ChainId, change: impl FnOnce(&mut Inbox)) {
        if let Some(channel) = self.get_mut(peer) {
            change(&mut channel.inbox);
        }
    }

    /// Sets the next validators of `peer`.
    ///
    /// # Errors
    /// [`RuleBroken`] if the set cannot follow the current one.
    pub(crate) fn rotate(&mut self, peer: ChainId, next: ValidatorSet) -> Result<(), RuleBroken> {
        let mut rotated = Ok(());
        self.change_inbox(peer, |inbox| rotated = inbox.rotate(next));
        rotated.map_err(|error| match error {
            RotationError::Version { .. } => {
                RuleBroken("a validator set that does not follow the previous one")
            }
            RotationError::Keys(_) => RuleBroken("a validator set with a weak key"),
        })
    }

    /// Number of the last message received from `peer`.
    pub(crate) fn received(&self, peer: ChainId) -> u64 {
        self.inbox(peer).map_or(0, Inbox::sequence)
    }

    /// Updates the tree and the hash. Returns the root for the header.
    pub(crate) fn commit(&mut self) -> Hash {
        let touched = self.touched.take_sorted();
        for number in &touched {
            let channel = &mut self.channels[*number as usize];
            channel.hash = channel.committed_hash();
            self.tree.set(*number, channel.leaf().hash());
            self.dirty_pages.mark(*number);
        }
        if !touched.is_empty() || self.channels.is_empty() {
            let hashes = self.channels.iter().flat_map(|channel| *channel.hash.as_bytes());
            self.hash = Domain::StatePart.hash(&hashes.collect::<Vec<u8>>());
        }
        channels_root(&self.tree.commit())
    }

    /// The leaf for `peer` with its Merkle path, as of the last commit.
    pub(crate) fn prove(&self, peer: ChainId) -> Option<(ChannelLeaf, MerklePath, TreeCommitment)> {
        let number = *self.numbers.get(&peer)?;
        let path = self.tree.path(number)?;
        Some((self.channels[number as usize].leaf(), path, self.tree.commitment()))
    }

    /// As of the last commit.
    pub(crate) const fn tree(&self) -> &DenseTree {
        &self.tree
    }

    pub(crate) fn leaves(&self) -> Vec<ChannelLeaf> {
        self.channels.iter().map(Channel::leaf).collect()
    }

    pub(crate) fn status(&self) -> Vec<ChannelStatus> {
        let status = |channel: &Channel| ChannelStatus {
            peer: channel.peer,
            sent: channel.outbox.sent_sequence(),
            acknowledged: channel.outbox.acknowledged_sequence(),
            received: channel.inbox.sequence(),
            frozen: channel.inbox.evidence().map(|evidence| evidence.height()),
        };
        self.channels.iter().map(status).collect()
    }

    fn get(&self, peer: ChainId) -> Option<&Channel> {
        self.numbers.get(&peer).map(|number| &self.channels[*number as usize])
    }

    fn get_mut(&mut self, peer: ChainId) -> Option<&mut Channel> {
        let number = *self.numbers.get(&peer)?;
        self.touched.mark(number);
        Some(&mut self.channels[number as usize])
    }
}

/// One page for each channel.
impl Part for Channels {
    /// Every block has committed the channels already, for its header.
    fn commit(&mut self, root: &mut Root) {
        root.parts.channels = self.hash;
    }

    fn pages(&self) -> Vec<u32> {
        (0..self.page_count()).collect()
    }

    fn take_dirty_pages(&mut self) -> Vec<u32> {
        self.dirty_pages.take_sorted()
    }

    fn encode_page(&self, number: u32, out: &mut Vec<u8>) {
        if let Some(channel) = self.channels.get(number as usize) {
            channel.inbox.encode(out);
            channel.outbox.encode(out);
        }
    }

    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        let (found, expected) = (pages.len(), self.channels.len());
        if found != expected {
            return Err((0, format!("found pages of {found} channels, expected {expected}")));
        }
        pages.into_iter().try_for_each(|(number, bytes)| {
            self.restore_page(number, &bytes).map_err(|reason| (number, reason))
        })
    }

    /// Whether the messages of every outbox match its digests.
    fn is_consistent(&self) -> bool {
        self.channels.iter().all(|channel| {
            channel.outbox.is_consistent(self.own, channel.peer)
                && channel.outbox.len() <= OUTBOX_MESSAGES_MAX
        })
    }
}

impl Channels {
    fn page_count(&self) -> u32 {
        u32::try_from(self.channels.len()).unwrap_or(u32::MAX)
    }

    /// Replaces the inbox and outbox of a channel with those of a page.
    fn restore_page(&mut self, number: u32, bytes: &[u8]) -> Result<(), String> {
        let own = self.own;
        let channel = self.channels.get_mut(number as usize).ok_or("the channel does not exist")?;
        let mut reader = Reader::new(bytes);
        let decoded = Inbox::decode(&mut reader)
            .and_then(|inbox| Ok((inbox, Outbox::decode(&mut reader)?)))
            .and_then(|ends| reader.finish().map(|()| ends));
        (channel.inbox, channel.outbox) = decoded.map_err(|error| error.to_string())?;
        if channel.outbox.is_consistent(own, channel.peer) {
            self.touched.mark(number);
            Ok(())
        } else {
            Err("the messages of the outbox do not match its digest".to_owned())
        }
    }
}

impl Channel {
    /// The channel's state that the header commits to.
    fn leaf(&self) -> ChannelLeaf {
        ChannelLeaf {
            peer: self.peer,
            sent_sequence: self.outbox.sent_sequence(),
            sent_digest: *self.outbox.sent_digest(),
            received_sequence: self.inbox.sequence(),
        }
    }

    /// Commits to the whole inbox, and to the two digests of the outbox. The messages of the outbox
    /// lead from one digest to the other.
    fn committed_hash(&self) -> Hash {
        let mut bytes = self.inbox.to_bytes();
        self.leaf().encode(&mut bytes);
        self.outbox.acknowledged_sequence().encode(&mut bytes);
        self.outbox.acknowledged_digest().encode(&mut bytes);
        Domain::StatePart.hash(&bytes)
    }
}
