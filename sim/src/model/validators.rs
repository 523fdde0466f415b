//! A chain's validators: the operator's orders, and the two steps of each switch.

use std::collections::BTreeMap;

use tributary_chain::ValidatorSet;
use tributary_chain::succession::{Succession, ValidatorChange, ValidatorOrder, ValidatorStep};
use tributary_types::{ChainId, Encode as _, Hash, OutcomeCode, PublicKey};

use super::chain::{Chain, Refused};
use super::channel::is_signed_by_quorum;
use super::engine::Engine;

const SUCCESSIONS_BYTES_MAX: usize = 64 << 10;
/// The room that a change needs for each validator.
const CHANGE_BYTES: usize = 256;

#[derive(Debug, Clone)]
pub(crate) struct Validators {
    /// By their numbers.
    pub(crate) members: BTreeMap<u16, PublicKey>,
    /// Every set that the chain has had, the present one last.
    pub(crate) sets: Vec<ValidatorSet>,
    successions: Vec<Succession>,
    next_number: u16,
    /// Counts orders and steps.
    revision: u64,
    pub(super) change: Option<ValidatorChange>,
    is_decided: bool,
    pub(super) engine: Engine,
}

impl Validators {
    pub(crate) fn new(first: ValidatorSet, engine: Engine) -> Self {
        let members: BTreeMap<_, _> = (0..).zip(first.keys().iter().copied()).collect();
        let next_number = members.keys().last().map_or(0, |last| last + 1);
        let (successions, revision, change, is_decided) = Default::default();
        let sets = vec![first];
        Self { members, sets, successions, next_number, revision, change, is_decided, engine }
    }

    pub(super) fn order(&mut self, order: ValidatorOrder) -> Result<(), Refused> {
        let joining = self.change.and_then(|it| it.add).map(|new| new.number);
        match order {
            ValidatorOrder::Engine(wanted) => {
                return self.engine.order(wanted, self.members.len() == 4 && self.change.is_none());
            }
            ValidatorOrder::Abort(number) => {
                if joining != Some(number) && self.change.and_then(|it| it.remove) != Some(number) {
                    return Ok(());
                }
                if self.is_decided {
                    return Err(OutcomeCode::RegistryConflict.into());
                }
                self.change = None;
            }
            ValidatorOrder::Change(ValidatorChange { add, remove }) => {
                let is_here = |it: &u16| self.members.contains_key(it) || joining == Some(*it);
                let rest = ValidatorChange {
                    add: add.filter(|new| self.members.get(&new.number) != Some(&new.key)),
                    remove: remove.filter(|it| is_here(it) || *it >= self.next_number),
                };
                if rest.add.is_none() && rest.remove.is_none() || self.change == Some(rest) {
                    return Ok(());
                }
                self.check(rest)?;
                self.next_number += u16::from(rest.add.is_some());
                self.change = Some(rest);
            }
        }
        self.revision += 1;
        Ok(())
    }

    pub(crate) const fn is_changing(&self) -> bool {
        self.change.is_some()
    }

    /// Only a decided switch stays. Of a replacement that is the addition.
    pub(crate) fn drop_undecided(&mut self) {
        if !self.is_decided {
            self.revision += u64::from(self.change.take().is_some());
        } else if let Some(ValidatorChange { add: Some(_), remove }) = &mut self.change {
            *remove = None;
        }
    }

    fn check(&self, ValidatorChange { add, remove }: ValidatorChange) -> Result<(), OutcomeCode> {
        if add.is_some_and(|new| new.key.is_weak()) {
            return Err(OutcomeCode::WeakKey);
        }
        let has_key = |key| self.members.values().any(|known| *known == key);
        let fewest = if self.engine == Engine::Raft { 1 } else { 4 };
        let is_last = self.members.len() == fewest && add.is_none();
        let conflicts = self.change.is_some()
            || self.engine == Engine::Ordered
            || add.is_some_and(|new| new.number != self.next_number || has_key(new.key))
            || remove.is_some_and(|number| is_last || !self.members.contains_key(&number));
        if conflicts {
            return Err(OutcomeCode::RegistryConflict);
        }
        let needed = CHANGE_BYTES * (self.members.len() + usize::from(add.is_some()));
        let fits = self.successions.to_bytes().len() + needed <= SUCCESSIONS_BYTES_MAX;
        if fits { Ok(()) } else { Err(OutcomeCode::LimitReached) }
    }
}

impl Chain {
    /// A step that does not fit has no effect. A replacement adds first, and removes afterwards.
    pub(super) fn take_step(&mut self, step: &ValidatorStep) {
        let own = &mut self.validators;
        own.engine.take_step(step, &own.members, self.block.height);
        let (Some(change), Some(present)) = (own.change, own.sets.last()) else { return };
        let mut next = own.members.clone();
        match change.add {
            Some(new) => _ = next.insert(new.number, new.key),
            None => next.retain(|number, _| Some(*number) != change.remove),
        }
        match step {
            ValidatorStep::Decide(revision) if !own.is_decided && *revision == own.revision => {}
            ValidatorStep::Switch(succession)
                if own.is_decided
                    && succession.next.keys().iter().eq(next.values())
                    && follows(&self.rules.cluster, self.id, present, succession) =>
            {
                let remove = change.remove.filter(|_| change.add.is_some());
                own.change = remove.map(|_| ValidatorChange { add: None, remove });
                own.members = next;
                own.engine.follow_members(&own.members);
                own.sets.push(succession.next.clone());
                own.successions.push(Succession::clone(succession));
            }
            _ => return,
        }
        own.is_decided = !own.is_decided;
        own.revision += 1;
    }
}

/// Whether a quorum of a set has named the next one.
pub(super) fn follows(
    cluster: &Hash,
    chain: ChainId,
    before: &ValidatorSet,
    succession: &Succession,
) -> bool {
    let hash = Succession::signing_hash(cluster, chain, &succession.next);
    succession.next.version() == before.version() + 1
        && is_signed_by_quorum(&hash, &succession.votes, before)
}
