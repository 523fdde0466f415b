//! What a chain stores about the shape, and how it learns of chains and route tables.

use tributary_chain::merkle::TreeCommitment;
use tributary_chain::placement::PlacementEntry;
use tributary_chain::{Inbox, ValidatorSet};
use tributary_routing::{RouteTable, route_account};
use tributary_types::{AccountId, ChainId, Domain, Hash, SlotRange, TimeMs, canonical};

use super::ShapeMessage;
use super::accounts::RowsBySlot;
use super::former_owners::{FormerOwner, IdAnswer};
use crate::collections::expiring::ExpiringTable;
use crate::collections::hashed::Hashed;
use crate::limits::CHAINS_MAX;
use crate::proof::with_topology;
use crate::shape::{AddedChain, ChainStatus, Group, Joining, Move, Step};
use crate::state::Core;
use crate::validators::{PeerValidators, Validators};

/// Before version 7 of the rules it never changes, and no root or page contains it.
#[derive(Debug, Clone)]
pub(crate) struct ShapeState {
    /// Ascending, without this chain itself.
    pub(crate) added: Hashed<Vec<AddedChain>>,
    pub(crate) placement: Hashed<Vec<PlacementEntry>>,
    pub(crate) validators: Hashed<Validators>,
    pub(crate) peer_validators: Hashed<PeerValidators>,
    pub(super) plan: Hashed<Plan>,
    pub(super) slots: Hashed<Slots>,
    pub(crate) answers: ExpiringTable<IdAnswer>,
    pub(super) rows_by_slot: RowsBySlot,
    /// As of the last commit: the hash of all in `StateParts::registry` but `added` and `placement`.
    pub(crate) rest: Hash,
    /// The same without the topology and its epoch.
    pub(crate) before_topology: Hash,
}

/// The changes under way. Empty on a user chain.
#[derive(Debug, Clone, Default)]
pub(super) struct Plan {
    pub(super) joining: Vec<Joining>,
    pub(super) moves: Vec<Move>,
    pub(super) moves_ordered: u64,
    pub(super) step: Option<Step>,
    pub(super) steps_started: u64,
    /// The chains to which the current route table was not sent yet.
    pub(super) outdated: Vec<ChainId>,
}

canonical!(Plan {
    joining: Vec<Joining>,
    moves: Vec<Move>,
    moves_ordered: u64,
    step: Option<Step>,
    steps_started: u64,
    outdated: Vec<ChainId>,
});

/// A chain's own part in moves.
#[derive(Debug, Clone, Default)]
pub(super) struct Slots {
    /// Whether this is a user chain that was added, or has learnt of a move.
    pub(super) has_moves: bool,
    /// Whether it has moves and no slots. It then keeps no floats.
    pub(super) is_empty: bool,
    /// [`Group::chains`] of the last group that left or came.
    pub(super) chains_needed: u64,
    pub(super) expected: Option<Group>,
    /// The group to hand over, and the block time at which the chain stops trying.
    pub(super) leaving: Option<(Group, TimeMs)>,
    /// Descending by `newest_id`.
    pub(super) former_owners: Vec<FormerOwner>,
    /// One entry for each unanswered message with questions about ids.
    pub(super) asked: Vec<ChainId>,
    /// The refund cutoffs that slots came with, while they are later than this chain's own.
    pub(super) refund_floors: Vec<(SlotRange, TimeMs)>,
}

canonical!(Slots {
    has_moves: bool,
    is_empty: bool,
    chains_needed: u64,
    expected: Option<Group>,
    leaving: Option<(Group, TimeMs)>,
    former_owners: Vec<FormerOwner>,
    asked: Vec<ChainId>,
    refund_floors: Vec<(SlotRange, TimeMs)>,
});

/// The hashes of what the shape's page holds, apart from the route table.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ShapeHashes {
    moves: (Hash, Hash),
    validators: (Hash, Hash),
    added: Hash,
    placement: Hash,
}

pub(crate) struct ShapePage {
    added: Vec<AddedChain>,
    placement: Vec<PlacementEntry>,
    plan: Plan,
    slots: Slots,
    routes: RouteTable,
    validators: Validators,
    peer_validators: PeerValidators,
}

canonical!(ShapePage {
    added: Vec<AddedChain>,
    placement: Vec<PlacementEntry>,
    plan: Plan,
    slots: Slots,
    routes: RouteTable,
    validators: Validators,
    peer_validators: PeerValidators,
});

impl ShapeState {
    pub(crate) fn new(is_added: bool, validators: ValidatorSet) -> Self {
        let slots = Slots { has_moves: is_added, is_empty: is_added, ..Slots::default() };
        Self {
            added: Hashed::new(Vec::new()),
            placement: Hashed::new(Vec::new()),
            validators: Hashed::new(Validators::first(validators)),
            peer_validators: Hashed::new(PeerValidators::default()),
            plan: Hashed::new(Plan::default()),
            slots: Hashed::new(slots),
            answers: ExpiringTable::default(),
            rows_by_slot: RowsBySlot::default(),
            rest: Hash::ZERO,
            before_topology: Hash::ZERO,
        }
    }

    /// Whether resharding affects this user chain: it was added later, or has learnt of a slot move.
    pub(crate) const fn has_moves(&self) -> bool {
        self.slots.get().has_moves
    }

    pub(crate) const fn keeps_floats(&self) -> bool {
        !self.slots.get().is_empty
    }

    pub(crate) const fn never_had_slots(&self) -> bool {
        !self.keeps_floats() && self.slots.get().chains_needed == 0
    }

    /// Whether this chain knows of an added chain or a move.
    pub(crate) const fn has_changed(&self) -> bool {
        self.has_moves() || !self.added.get().is_empty() || self.plan.get().steps_started > 0
    }

    /// `None` for a chain of the genesis.
    pub(crate) fn status(&self, chain: ChainId) -> Option<ChainStatus> {
        self.added.get().iter().find(|added| added.id == chain).map(|added| added.status)
    }

    #[deny(unused_variables)]
    pub(crate) fn commit(&mut self) -> ShapeHashes {
        // The answers are a part of their own. The last three fields are derived.
        let Self {
            added,
            placement,
            validators,
            peer_validators,
            plan,
            slots,
            answers: _,
            rows_by_slot: _,
            rest: _,
            before_topology: _,
        } = self;
        ShapeHashes {
            moves: (plan.commit(), slots.commit()),
            validators: (validators.commit(), peer_validators.commit()),
            added: added.commit(),
            placement: placement.commit(),
        }
    }

    /// Extends the hash of registry, rules and terms by the shape, and by a topology with its epoch.
    pub(crate) fn extend(
        &mut self,
        before: Hash,
        own: ShapeHashes,
        answers: TreeCommitment,
        topology: Option<(Hash, u64)>,
    ) -> Hash {
        let rest = Domain::StatePart.hash_value(&(before, ((own.moves, answers), own.validators)));
        self.before_topology = rest;
        self.rest = topology.map_or(rest, |(hash, epoch_ms)| with_topology(rest, hash, epoch_ms));
        Self::root(self.rest, own.added, own.placement)
    }

    pub(crate) fn root(rest: Hash, added: Hash, placement: Hash) -> Hash {
        Domain::StatePart.hash_value(&(rest, (added, placement)))
    }

    /// Whether the page changed since the last call.
    pub(crate) const fn take_dirty(&mut self) -> bool {
        let Self {
            added,
            placement,
            validators,
            peer_validators,
            plan,
            slots,
            answers: _,
            rows_by_slot: _,
            rest: _,
            before_topology: _,
        } = self;
        added.take_dirty()
            | placement.take_dirty()
            | validators.take_dirty()
            | peer_validators.take_dirty()
            | plan.take_dirty()
            | slots.take_dirty()
    }

    pub(crate) fn is_consistent(&self) -> bool {
        self.added.is_consistent()
            && self.placement.is_consistent()
            && self.validators.is_consistent()
            && self.peer_validators.is_consistent()
            && self.plan.is_consistent()
            && self.slots.is_consistent()
    }
}

impl Core {
    /// The chain of an account by this chain's table. It is exact for this chain's own slots.
    pub(crate) fn owner_of(&self, account: AccountId) -> ChainId {
        route_account(account, &self.rules.routes)
    }

    /// Up to this time, the refunds of payments in the chosen slots may be forgotten.
    pub(crate) fn refund_cutoff(&self, time: TimeMs, chosen: impl Fn(SlotRange) -> bool) -> TimeMs {
        let floors = self.shape.slots.get().refund_floors.iter().filter(|it| chosen(it.0));
        floors.map(|it| it.1).fold(self.rules.state.get().refund_cutoff(time), Ord::max)
    }

    /// Whether this chain expects a group from `peer`, or is giving one to it.
    pub(crate) fn is_in_step_with(&self, peer: ChainId) -> bool {
        self.shape.slots.get().expected.is_some_and(|group| group.giver == peer)
            || self.giving().is_some_and(|it| it.group.slots.chain == peer)
    }

    pub(super) fn tell_hf_chain(&mut self, message: ShapeMessage) {
        self.channels.send(self.rules.hf_chain, message.into());
    }

    /// Whether a chain with this id can be added. Channels are numbered in the order of the ids.
    pub(super) fn can_add(&self, chain: ChainId) -> bool {
        chain != self.rules.chain
            && self.channels.peers().all(|peer| peer < chain)
            && self.rules.user_chains.len() + 1 < CHAINS_MAX
    }

    /// Opens the channel and the control accounts. [`Core::can_add`] must hold.
    pub(super) fn add_chain(&mut self, added: AddedChain) {
        self.add_peer(added);
        let assets: Vec<_> = self.registry.get().assets().map(|asset| asset.id).collect();
        assets.into_iter().for_each(|asset| self.open_controls(asset));
    }

    fn add_peer(&mut self, added: AddedChain) {
        self.channels.add(added.id, Inbox::new(added.validators.clone()));
        self.rules.user_chains.push(added.id);
        self.rules.user_chains.sort_unstable();
        self.shape.added.change().push(added);
    }

    pub(super) fn set_routes(&mut self, routes: RouteTable) {
        // A group is announced for one version of the table.
        self.shape.slots.change().expected = None;
        (self.rules.routes_hash, self.rules.routes) = (routes.hash(), routes);
    }

    /// The block time from which an empty block starts or ends a step.
    pub(crate) fn shape_due(&self) -> Option<TimeMs> {
        let leaving = self.shape.slots.get().leaving.map(|(_, until)| until);
        let next_step = || self.next_group().map(|(order, _)| order.not_before);
        leaving.or_else(|| self.giving_due()).or_else(next_step)
    }

    pub(crate) fn shape_page(&self) -> ShapePage {
        let ShapeState {
            added,
            placement,
            validators,
            peer_validators,
            plan,
            slots,
            answers: _,
            rows_by_slot: _,
            rest: _,
            before_topology: _,
        } = &self.shape;
        ShapePage {
            added: added.get().clone(),
            placement: placement.get().clone(),
            plan: plan.get().clone(),
            slots: slots.get().clone(),
            routes: self.rules.routes.clone(),
            validators: validators.get().clone(),
            peer_validators: peer_validators.get().clone(),
        }
    }

    pub(crate) fn restore_shape(&mut self, page: ShapePage) -> Result<(), String> {
        let ShapePage { added, placement, plan, slots, routes, validators, peer_validators } = page;
        validators.verify(&self.rules.cluster, self.rules.chain, &self.rules.first_validators)?;
        self.shape.validators = Hashed::new(validators);
        self.shape.peer_validators = Hashed::new(peer_validators);
        for added in added {
            if !self.can_add(added.id) {
                return Err(format!("chain {} is out of order, or one too many", added.id));
            }
            self.add_peer(added);
        }
        self.set_routes(routes);
        self.shape.placement = Hashed::new(placement);
        (self.shape.plan, self.shape.slots) = (Hashed::new(plan), Hashed::new(slots));
        Ok(())
    }
}
