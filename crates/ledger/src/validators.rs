//! A chain's validators, and how an operator changes them while it runs.
//!
//! ```text
//! order ──▶ waiting ──Decide──▶ decided ──Switch──▶ next set in force ──▶ every peer informed
//!              └── abort
//! ```
//!
//! The leader adds both steps to blocks. Each switch adds or removes one validator, so any quorum
//! of the old set meets any quorum of the new one. A replacement is two switches.
//!
//! A validator keeps its number for life, and no number is used twice. Votes in certificates name
//! the index in the set instead.

use serde::{Deserialize, Serialize};
use tributary_chain::certificate::VALIDATORS_MAX;
use tributary_chain::engine::BFT_VALIDATORS_MIN;
use tributary_chain::succession::{
    ChangeValidators, SUCCESSIONS_BYTES_MAX, Succession, ValidatorChange, ValidatorOrder,
    ValidatorStep,
};
use tributary_chain::{Outbox, ValidatorSet};
use tributary_types::{ChainId, Encode as _, Hash, OutcomeCode, PublicKey, canonical};

use crate::engine::EngineState;
use crate::ledger::Ledger;
use crate::limits::FORMER_SETS_BYTES_MAX;
use crate::refusal::Refusal;
use crate::resharding::ShapeMessage;
use crate::state::Core;

/// More than one succession needs for each of its validators: a key, a vote, and a share of the rest.
const SUCCESSION_BYTES_PER_VALIDATOR: usize = 128;

/// The validators of one chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Validators {
    /// The set that signs headers.
    pub set: ValidatorSet,
    /// The number of each key of the set, ascending.
    pub numbers: Vec<u16>,
    pub next_number: u16,
    /// Grows with every order, abort and step.
    pub revision: u64,
    /// What is left of the last order.
    pub change: Option<ValidatorChange>,
    /// Whether the next switch of `change` can no longer be aborted.
    pub is_decided: bool,
    /// They lead from the chain's first set to `set`.
    pub successions: Vec<Succession>,
}

canonical!(Validators {
    set: ValidatorSet,
    numbers: Vec<u16>,
    next_number: u16,
    revision: u64,
    change: Option<ValidatorChange>,
    is_decided: bool,
    successions: Vec<Succession>,
});

/// What an operator reads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValidatorsView {
    pub validators: Validators,
    /// The chains that have not acknowledged the present set, except frozen ones. They still trust an
    /// earlier one.
    pub uninformed: Vec<ChainId>,
}

/// What a chain and its peers know of each other's validators.
#[derive(Debug, Clone, Default)]
pub(crate) struct PeerValidators {
    /// For each peer, the number of the message that announced the present set.
    announced: Vec<(ChainId, u64)>,
    /// Earlier sets of the peers. Their certificates prove payments that can still be refunded.
    former: Vec<(ChainId, ValidatorSet)>,
}

canonical!(PeerValidators { announced: Vec<(ChainId, u64)>, former: Vec<(ChainId, ValidatorSet)> });

impl Validators {
    #[must_use]
    pub fn first(set: ValidatorSet) -> Self {
        let numbers: Vec<u16> = (0..).take(set.keys().len()).collect();
        let next_number = numbers.last().map_or(0, |last| last + 1);
        let (revision, change, is_decided, successions) = Default::default();
        Self { set, numbers, next_number, revision, change, is_decided, successions }
    }

    #[must_use]
    pub fn is_member(&self, number: u16) -> bool {
        self.numbers.contains(&number)
    }

    /// Whether a validator was removed, or its joining was aborted.
    #[must_use]
    pub fn has_left(&self, number: u16) -> bool {
        number < self.next_number && self.all().all(|it| it != number)
    }

    /// The validator that follows the chain and does not vote yet.
    #[must_use]
    pub fn joining(&self) -> Option<u16> {
        Some(self.change?.add?.number)
    }

    /// The members, then the joining validator.
    pub fn all(&self) -> impl Iterator<Item = u16> + '_ {
        self.numbers.iter().copied().chain(self.joining())
    }

    /// The index of a member in the set.
    #[must_use]
    pub fn index_of(&self, number: u16) -> Option<u16> {
        (0..).zip(&self.numbers).find_map(|(index, it)| (*it == number).then_some(index))
    }

    /// The member that comes so many places after a validator, in a circle. The next member stands
    /// in for a validator that is none.
    #[must_use]
    pub fn after(&self, number: u16, places: u32) -> u16 {
        let place = self.numbers.partition_point(|it| *it < number).saturating_add(places as usize);
        place.checked_rem(self.numbers.len()).map_or(number, |place| self.numbers[place])
    }

    /// The key of a member or of the joining validator.
    #[must_use]
    pub fn key_of(&self, number: u16) -> Option<PublicKey> {
        let joining = self.change.and_then(|it| it.add).filter(|new| new.number == number);
        let member = self.members().find(|member| member.0 == number);
        member.map(|member| member.1).or(joining.map(|new| new.key))
    }

    /// The number and key of each member.
    pub fn members(&self) -> impl Iterator<Item = (u16, PublicKey)> + '_ {
        self.numbers.iter().copied().zip(self.set.keys().iter().copied())
    }

    /// The set after the next switch, with its numbers.
    #[must_use]
    pub fn next(&self) -> Option<(ValidatorSet, Vec<u16>)> {
        let change = self.change?;
        let stay = self.members().filter(|it| change.add.is_some() || Some(it.0) != change.remove);
        let (numbers, keys) = stay.chain(change.add.map(|new| (new.number, new.key))).unzip();
        Some((ValidatorSet::new(self.set.version() + 1, keys).ok()?, numbers))
    }

    /// Whether a change is done or under way, so that an order of it would have no effect.
    #[must_use]
    pub fn has_ordered(&self, change: ValidatorChange) -> bool {
        let rest = self.rest_of(change);
        (rest.add, rest.remove) == (None, None) || self.change == Some(rest)
    }

    /// What is not done yet of a change.
    fn rest_of(&self, change: ValidatorChange) -> ValidatorChange {
        ValidatorChange {
            add: change.add.filter(|new| !self.members().any(|it| it == (new.number, new.key))),
            remove: change.remove.filter(|number| !self.has_left(*number)),
        }
    }

    fn check(
        &self,
        ValidatorChange { add, remove }: ValidatorChange,
        engine: EngineState,
    ) -> Result<(), OutcomeCode> {
        let keys = self.set.keys();
        if add.is_some_and(|new| new.key.is_weak()) {
            return Err(OutcomeCode::WeakKey);
        }
        let largest = keys.len() + usize::from(add.is_some());
        let fewest = if engine.kind().is_raft() { 1 } else { BFT_VALIDATORS_MIN };
        if self.change.is_some()
            || engine == EngineState::BftOrdered
            || add.is_some_and(|new| new.number != self.next_number || keys.contains(&new.key))
            || remove.is_some_and(|number| !self.is_member(number) || largest <= fewest)
        {
            return Err(OutcomeCode::RegistryConflict);
        }
        let bytes =
            self.successions.to_bytes().len() + 2 * largest * SUCCESSION_BYTES_PER_VALIDATOR;
        if largest > VALIDATORS_MAX || bytes > SUCCESSIONS_BYTES_MAX || self.next_number == u16::MAX
        {
            return Err(OutcomeCode::LimitReached);
        }
        Ok(())
    }

    /// Checks a stored or received state against the chain's first set.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn verify(
        &self,
        cluster: &Hash,
        chain: ChainId,
        first: &ValidatorSet,
    ) -> Result<(), String> {
        let mut last = first;
        for succession in &self.successions {
            succession.verify(cluster, chain, last).map_err(|it| format!("succession: {it}"))?;
            last = &succession.next;
        }
        let numbers: Vec<_> = self.all().chain([self.next_number]).collect();
        let is_sound = *last == self.set
            && self.numbers.len() == self.set.keys().len()
            && numbers.is_sorted_by(|a, b| a < b)
            && self.revision < u64::from(u32::MAX);
        if is_sound { Ok(()) } else { Err("the validators contradict each other".to_owned()) }
    }
}

impl Core {
    /// # Errors
    /// [`Refusal`]. Then nothing is changed.
    pub(crate) fn change_validators(&mut self, order: &ChangeValidators) -> Result<(), Refusal> {
        let now = self.shape.validators.get();
        let change = match order.order {
            ValidatorOrder::Engine(wanted) => return self.order_engine(wanted),
            ValidatorOrder::Change(change) => {
                if now.has_ordered(change) {
                    return Ok(());
                }
                let rest = now.rest_of(change);
                now.check(rest, self.engine())?;
                Some(rest)
            }
            ValidatorOrder::Abort(number) => {
                if ![now.joining(), now.change.and_then(|it| it.remove)].contains(&Some(number)) {
                    return Ok(());
                }
                if now.is_decided {
                    return Err(OutcomeCode::RegistryConflict.into());
                }
                None
            }
        };
        let validators = self.shape.validators.change();
        validators.change = change;
        validators.next_number += u16::from(validators.joining().is_some());
        validators.revision += 1;
        Ok(())
    }

    /// Drops all of the open change but a decided switch. Returns whether the set will stay as it is.
    pub(crate) fn cut_validator_change_short(&mut self) -> bool {
        let validators = self.shape.validators.change();
        match &mut validators.change {
            None => {}
            Some(change) if validators.is_decided => {
                change.remove = change.remove.filter(|_| change.add.is_none())
            }
            Some(_) => (validators.change, validators.revision) = (None, validators.revision + 1),
        }
        validators.change.is_none()
    }

    /// Runs at the end of a block. A step that does not fit the state has no effect: an abort may
    /// have come before it.
    pub(crate) fn take_validator_step(&mut self, step: &ValidatorStep) {
        let now = self.shape.validators.get();
        let (Some(change), Some((next, numbers))) = (now.change, now.next()) else { return };
        let (cluster, chain) = (&self.rules.cluster, self.rules.chain);
        match step {
            ValidatorStep::Decide(revision) if !now.is_decided && *revision == now.revision => {
                self.shape.validators.change().is_decided = true;
            }
            ValidatorStep::Switch(succession)
                if now.is_decided
                    && succession.next == next
                    && succession.verify(cluster, chain, &now.set).is_ok() =>
            {
                let validators = self.shape.validators.change();
                let remove = change.add.and(change.remove);
                validators.change = remove.map(|_| ValidatorChange { add: None, remove });
                (validators.set, validators.numbers, validators.is_decided) =
                    (next, numbers, false);
                validators.successions.push(succession.clone());
                self.shape.peer_validators.change().announced.clear();
            }
            _ => return,
        }
        self.shape.validators.change().revision += 1;
    }

    /// Gives every peer a message under the present set, so that its acknowledgement shows that it
    /// knows the set. A peer whose outbox is full, or that is added later, gets it in a later block.
    pub(crate) fn announce_validators(&mut self) {
        let version = self.shape.validators.get().set.version();
        let announced = &self.shape.peer_validators.get().announced;
        if version == 0 || announced.len() == self.channels.peers().count() {
            return;
        }
        let peers = self.channels.peers().filter(|peer| {
            announced.iter().all(|it| it.0 != *peer) && self.channels.can_send_request(*peer)
        });
        for peer in peers.collect::<Vec<_>>() {
            self.channels.send(peer, ShapeMessage::NewValidators(version).into());
            let sequence = self.channels.outbox(peer).map_or(0, Outbox::sent_sequence);
            self.shape.peer_validators.change().announced.push((peer, sequence));
        }
    }

    /// Whether a peer may not know the present set yet.
    pub(crate) fn is_uninformed(&self, peer: ChainId) -> bool {
        let acknowledged = self.channels.outbox(peer).map_or(0, Outbox::acknowledged_sequence);
        let mut announced = self.shape.peer_validators.get().announced.iter();
        self.shape.validators.get().set.version() > 0
            && !announced.any(|it| it.0 == peer && it.1 <= acknowledged)
    }

    /// An honest peer has fewer than its limit. Beyond a limit, the set's proofs make no refund here.
    pub(crate) fn keep_former_sets(&mut self, peer: ChainId, sets: &[ValidatorSet]) {
        if sets.is_empty() {
            return;
        }
        let former = &mut self.shape.peer_validators.change().former;
        let bytes = |it: &(ChainId, ValidatorSet)| it.to_bytes().len();
        let of_peer: usize = former.iter().filter(|it| it.0 == peer).map(bytes).sum();
        let of_all: usize = former.iter().map(bytes).sum();
        if of_peer < SUCCESSIONS_BYTES_MAX && of_all < FORMER_SETS_BYTES_MAX {
            former.extend(sets.iter().map(|set| (peer, set.clone())));
        }
    }

    fn own_sets(&self) -> impl Iterator<Item = &ValidatorSet> {
        let later = self.shape.validators.get().successions.iter().map(|it| &it.next);
        later.rev().chain([&self.rules.first_validators])
    }

    /// The present or an earlier set of this chain or of a peer.
    pub(crate) fn set_with_hash(&self, chain: ChainId, hash: &Hash) -> Option<&ValidatorSet> {
        if chain == self.rules.chain {
            return self.own_sets().find(|it| it.hash() == *hash);
        }
        let former = self.shape.peer_validators.get().former.iter().filter(|it| it.0 == chain);
        let present = self.channels.inbox(chain)?.validators();
        [present].into_iter().chain(former.map(|it| &it.1)).find(|it| it.hash() == *hash)
    }
}

impl Ledger {
    #[must_use]
    pub const fn validators(&self) -> &Validators {
        self.core.shape.validators.get()
    }

    /// Every set that has signed this chain's headers, the present one first.
    pub fn validator_sets(&self) -> impl Iterator<Item = &ValidatorSet> {
        self.core.own_sets()
    }

    #[must_use]
    pub fn validators_view(&self) -> ValidatorsView {
        let is_heard = |peer: &ChainId| !self.core.is_given_up(*peer);
        let peers = self.core.channels.peers().filter(is_heard);
        let uninformed = peers.filter(|peer| self.core.is_uninformed(*peer));
        ValidatorsView { validators: self.validators().clone(), uninformed: uninformed.collect() }
    }
}
