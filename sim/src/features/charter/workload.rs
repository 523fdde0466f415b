//! The members adopt a charter, and then take each resolution from its draft to its action.
//!
//! The operator's orders become resolutions. The first front-end acts for all members. It submits each
//! operation once, and reads on the chain what is still missing.

mod adoption;
mod dishonest;
mod drafts;
mod membership;
mod room;

use std::collections::BTreeMap;

use tributary_chain::Action;
use tributary_chain::charter::{CharterChange, Member};
use tributary_chain::resolution::{AdminAction, Ballot, Resolution};
use tributary_ledger::governance::Standing;
use tributary_types::{ChainId, InstitutionId, PublicKey};

pub(crate) use self::adoption::{is_adoption_late, preparations};
use crate::cluster::{BANK, SHOPS, THIRD, governing_key};
use crate::context::Context;
use crate::orders::{Item, Order, OrderNumber};
use crate::runtime::prng::Chance;
use crate::workload::Workload;

/// Shortest time between two rounds of the members.
const ROUND_US: u64 = 300_000;
/// With so many open drafts, the members begin none of their own.
const DRAFTS_MAX: usize = 6;
/// A draft is given up after so many rounds in which its proposal or its action has not appeared.
const ATTEMPTS_MAX: u32 = 5;
const NEW_DRAFT: Chance = Chance::percent(55);
/// A resolution is likely to expire before its action.
const SHORT_LIVED: Chance = Chance::percent(15);
/// In one round of a draft, a member submits the action although it is not allowed.
const IMPATIENT: Chance = Chance::percent(25);
const OBJECTS: Chance = Chance::percent(5);
const VETOES: Chance = Chance::percent(25);

#[derive(Default)]
pub(crate) struct Members {
    due_us: u64,
    /// The number of every governing key that was made.
    keys: BTreeMap<PublicKey, u64>,
    drafts: Vec<Draft>,
    /// All ballots that were signed, oldest first.
    ballots: Vec<Ballot>,
    /// The operations of this round, each with its sender.
    outbox: Vec<(InstitutionId, Action)>,
}

/// A resolution on one of its chains.
struct Draft {
    resolution: Resolution,
    action: AdminAction,
    /// No other member approves it.
    lone_voter: Option<InstitutionId>,
    /// This member does not approve it.
    absent: Option<InstitutionId>,
    attempts: u32,
    /// It was drafted after the faults. The others are given up then.
    is_healing: bool,
}

impl Workload {
    /// Takes the administrative orders out of `orders`, and the payments whose refusal may not last.
    /// Returns the orders that are to be submitted once.
    pub fn charter_orders(
        &mut self,
        orders: &mut Vec<OrderNumber>,
        context: &mut Context,
    ) -> Vec<OrderNumber> {
        let mut once = Vec::new();
        if !context.scenario.charter {
            return once;
        }
        once.extend(orders.extract_if(.., |number| {
            let mut payments = context.orders.get(*number).into_iter().flat_map(Order::payments);
            payments.any(|it| self.customers.have_part_in(&it))
        }));
        once.extend(self.customer_orders(context));
        orders.retain(|number| {
            let item = context.orders.get(*number).map(|order| &order.item);
            let Some(Item::Do(operation)) = item else { return true };
            let Some(action) = AdminAction::of(&operation.action) else { return true };
            let ledger = context.checks.ledger(action.chain(context.cluster.hf));
            if self.client == 0 && ledger.is_some_and(|it| it.charter().is_some()) {
                if !drafts::is_planting(&action)
                    && self.members.drafts.iter().all(|it| it.action != action)
                {
                    self.draft(vec![action], None, context);
                }
            } else if !adoption::is_delayed_by(&action, context) {
                once.push(*number);
            }
            false
        });
        if self.client == 0 && self.members.due_us <= context.now_us {
            self.members.due_us = context.now_us + ROUND_US;
            self.members_round(context);
        }
        for (sender, action) in std::mem::take(&mut self.members.outbox) {
            let chain = action.named_chain().unwrap_or(context.cluster.hf);
            let order = self.operation(context, chain, sender, action);
            once.push(context.orders.add(order));
        }
        once
    }

    /// Whether anything new is begun in this round.
    pub(crate) fn is_busy(&mut self, context: &Context) -> bool {
        let sleeps = context.scenario.sleep.is_some_and(|it| it.lasts_at(context.now_us / 1_000));
        !context.healing && !sleeps && self.prng.below(context.scenario.rounds_rarer()) == 0
    }

    fn members_round(&mut self, context: &mut Context) {
        if self.is_busy(context) {
            if adoption::is_due(context) {
                self.prepare_adoption(context);
            } else if self.members.drafts.len() < DRAFTS_MAX && self.prng.happens(NEW_DRAFT) {
                self.new_draft(context);
            }
            self.change_membership(context);
            self.misuse_ballot(context);
        }
        self.make_room(context);
        let mut drafts = std::mem::take(&mut self.members.drafts);
        drafts.retain_mut(|it| {
            it.is_healing == context.healing && self.advance(it, context).is_some()
        });
        self.members.drafts = drafts;
    }

    fn draft(
        &mut self,
        actions: Vec<AdminAction>,
        lone_voter: Option<InstitutionId>,
        context: &Context,
    ) {
        let chain = actions.first().map(|it| it.chain(context.cluster.hf));
        let charter = chain.and_then(|it| context.checks.ledger(it)?.charter());
        let (drafted, is_healing) = (context.true_time(), context.healing);
        let is_short = !is_healing && self.prng.happens(SHORT_LIVED);
        // A chain's time may be ahead of the true time.
        let block_time = chain.and_then(|it| Some(context.checks.ledger(it)?.header().time));
        let drafted = drafted.max(block_time.unwrap_or(drafted));
        let resolution = Resolution {
            actions: actions.clone(),
            charter: charter.map_or(0, |it| it.version),
            epoch: chain.and_then(|it| context.checks.ledger(it)?.epochs().present()),
            drafted,
            expires: drafted.plus_ms(if is_short { self.prng.between(300, 2_000) } else { 10_000 }),
            nonce: self.prng.bits(),
        };
        for action in actions {
            let resolution = resolution.clone();
            self.members.drafts.push(Draft {
                resolution,
                action,
                lone_voter,
                absent: None,
                attempts: 0,
                is_healing,
            });
        }
    }

    /// Sends what the draft needs next. `None` once it has ended.
    fn advance(&mut self, draft: &mut Draft, context: &Context) -> Option<()> {
        let (chain, now) = (draft.action.chain(context.cluster.hf), context.true_time());
        let view = context.checks.ledger(chain)?.governance(None);
        let needed = view.needed_for(&draft.action)?;
        let found = view.proposals.iter().find(|(it, _)| it.resolution == draft.resolution);
        let Standing { approvals, allowed_from, .. } =
            found.map(|it| it.1.clone()).unwrap_or_default();
        let is_allowed = allowed_from.is_some_and(|from| from <= now);
        let has_ended = draft.resolution.expires <= now
            || draft.attempts == ATTEMPTS_MAX
            || found.is_some_and(|(it, standing)| it.is_used || standing.requirement.is_none());
        let is_impatient = draft.absent.is_some() && approvals.len() > 1;
        if is_allowed && !has_ended
            || !context.healing && (is_impatient || self.prng.happens(IMPATIENT))
        {
            let sender = self.some_sender();
            self.members.outbox.push((sender, draft.action.clone().into()));
        }
        if has_ended {
            return None;
        }
        draft.attempts += u32::from(is_allowed || found.is_none());
        let may_object = !context.healing && view.charter.is_some() && found.is_some();
        for voter in &needed.voters {
            let (member, has_veto) = (voter.institution, needed.veto == Some(voter.institution));
            let objects = may_object && self.prng.happens(if has_veto { VETOES } else { OBJECTS });
            let approves = allowed_from.is_none()
                && !has_veto
                && draft.absent != Some(member)
                && !approvals.contains(&member)
                && draft.lone_voter.is_none_or(|it| it == member)
                && self.prng.below(4) > 0;
            if objects || approves {
                let ballot = self.ballot(chain, &draft.resolution, voter, !objects, context)?;
                self.members.ballots.push(ballot.clone());
                self.cast(member, ballot);
            }
        }
        if !context.healing {
            self.take_reserved_key(draft, context);
            if let Some(charter) = &view.charter {
                self.vote_while_suspended(draft, charter, context);
            }
        }
        Some(())
    }

    fn ballot(
        &self,
        chain: ChainId,
        resolution: &Resolution,
        voter: &Member,
        approves: bool,
        context: &Context,
    ) -> Option<Ballot> {
        let key = governing_key(*self.members.keys.get(&voter.governing_key)?);
        Some(Ballot::sign(&context.cluster.hash, chain, resolution.clone(), approves, &key))
    }

    fn cast(&mut self, sender: InstitutionId, ballot: Ballot) {
        self.members.outbox.push((sender, Action::Vote(Box::new(ballot))));
    }

    fn draft_change(&mut self, change: CharterChange, context: &Context) {
        self.draft(vec![change.into()], None, context);
    }

    fn new_governing_key(&mut self) -> PublicKey {
        let number = self.members.keys.len() as u64;
        let key = governing_key(number).public();
        self.members.keys.insert(key, number);
        key
    }

    pub(crate) fn some_sender(&mut self) -> InstitutionId {
        self.prng.pick(&[BANK, SHOPS, THIRD]).copied().unwrap_or(BANK)
    }
}
