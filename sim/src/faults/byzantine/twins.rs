//! A twin is a second process of a validator, with its key and a copy of its disk. Both run the honest
//! code. Together they sign conflicting votes and forget locks, because each hears other messages.

use tributary_replica::PeerMessage;
use tributary_replica::bft::BftMessage;
use tributary_types::ChainId;

use crate::context::Context;
use crate::node::Node;
use crate::node::disk::Disk;
use crate::runtime::prng::Prng;
use crate::runtime::trace::Place;
use crate::scenario::Attack;
use crate::world::World;

/// Which messages between the two sides are lost. A validator's first process is on the first side,
/// and its twin on the second.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Split {
    None,
    /// Those from and to Byzantine validators.
    Twins,
    All,
    /// Proposals and votes. Each round has other sides.
    ByRound,
}

impl Split {
    pub fn draw(prng: &mut Prng) -> Self {
        [Self::Twins, Self::All, Self::ByRound][prng.index(3)]
    }
}

impl Context {
    /// Whether a message between two processes of a chain is lost. Each is a node and its validator.
    pub(crate) fn is_split(
        &self,
        chain: ChainId,
        ends: [(u16, u16); 2],
        message: &PeerMessage,
    ) -> bool {
        let Some(plan) = self.plans.get(&chain) else { return false };
        let has_twin = |validator| self.cluster.twin(chain, validator).is_some();
        let sides = match (plan.split, round_of(message)) {
            (Split::Twins, _) if ends.iter().any(|it| has_twin(it.1)) => plan.sides,
            _ if self.healing => return false,
            (Split::All, _) => plan.sides,
            (Split::ByRound, Some(round)) => Prng::new(plan.sides ^ round).bits(),
            _ => return false,
        };
        let [one, other] = ends.map(|(node, validator)| match has_twin(validator) {
            true => self.cluster.is_twin(node),
            false => sides.rotate_right(validator.into()) & 1 == 1,
        });
        one != other
    }

    /// The process that gets a call to this node.
    pub(crate) fn called_node(&self, chain: ChainId, node: u16, caller: Place) -> u16 {
        let (Place::Router(number) | Place::Relay(number) | Place::Client(number)) = caller else {
            return node;
        };
        let is_second = self.plans.get(&chain).is_some_and(|it| it.is_on_second_side(32 + number));
        let replica = self.cluster.hosted(node).iter().find(|it| is_second && it.0 == chain);
        replica.and_then(|it| self.cluster.twin(chain, it.1)).unwrap_or(node)
    }
}

/// Height and round as one number.
fn round_of(message: &PeerMessage) -> Option<u64> {
    let PeerMessage::Bft(message) = message else { return None };
    let (height, round) = match message {
        BftMessage::Proposal(it) => (it.signed.content.height, it.signed.content.round),
        BftMessage::Votes(votes) => {
            votes.0.last().map(|it| (it.content.height, it.content.round))?
        }
        BftMessage::Polka(it) => (it.height, it.round),
        _ => return None,
    };
    Some(height.get() << 32 | u64::from(round))
}

impl World {
    pub(super) fn start_twins(&mut self, chain: ChainId) {
        let context = &self.context;
        let without_twin = |node: &Node| {
            let hosted = node.hosted.get(&chain)?;
            context.plan(hosted, Attack::Twins)?;
            let disk = &context.disks[usize::from(node.number)];
            // A copy from before the switch would be a twin under Raft.
            let is_fit =
                !disk.is_recovering() && disk.ends_with_bft(chain) == context.scenario.has_bft();
            let is_needed = context.cluster.twin(chain, hosted.validator).is_none();
            (is_fit && is_needed).then(|| (hosted.validator, disk.copy_of(chain)))
        };
        for (validator, disk) in Vec::from_iter(self.nodes.iter().filter_map(without_twin)) {
            let twin = self.context.cluster.add_twin(chain, validator);
            self.context.disks.push(disk);
            let numbers = [validator.into(), 0];
            self.context.note(Place::Node(twin), chain.get(), "byzantine: twin starts", numbers);
            self.with_node(twin, Node::start);
        }
    }

    /// Ends the twins of the chosen chains and validators.
    pub(crate) fn end_twins(&mut self, is_chosen: impl Fn(ChainId, u16) -> bool) {
        for twin in self.context.cluster.remove_twins(is_chosen) {
            self.with_node(twin, Node::end);
            *self.context.disk(twin) = Disk::absent();
        }
    }
}
