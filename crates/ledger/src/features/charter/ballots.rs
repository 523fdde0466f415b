//! A chain records ballots, and lets each proposal that has passed allow its action once.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::charter::{CharterChange, MEMBERS_MAX};
use tributary_chain::operation::InstitutionKey;
use tributary_chain::resolution::{AdminAction, Ballot, Resolution};
use tributary_chain::{Action, Operation};
use tributary_types::{Encode as _, Hash, InstitutionId, OutcomeCode, TimeMs};

use super::{Act, Needed, Proposal, RecordedVote};
use crate::execute::block::Block;
use crate::limits::{
    PROPOSAL_KEPT_MS_MIN, PROPOSALS_BYTES_FOR_OWN_KEYS, PROPOSALS_BYTES_MAX, RESOLUTION_BYTES_MAX,
    RESOLUTION_MS_MAX,
};
use crate::refusal::Refusal;
use crate::state::Core;
use crate::state::page::PAGE_BYTES_MAX;

/// More than a proposal needs beside its resolution, with the votes of all members.
const PROPOSAL_BYTES: usize = 1_536;
const _: () = assert!(
    (MEMBERS_MAX + 2) * (PROPOSALS_BYTES_MAX + PROPOSALS_BYTES_FOR_OWN_KEYS) < PAGE_BYTES_MAX
);

/// The resolution by which an action is allowed.
pub(crate) struct Mandate {
    action: AdminAction,
    resolution: Hash,
    signers: Vec<InstitutionId>,
}

impl Core {
    /// The proposals that have not ended, each with its action on this chain.
    pub(super) fn current_proposals(
        &self,
        time: TimeMs,
    ) -> impl Iterator<Item = (&Proposal, &AdminAction)> {
        let all = self.governance.get().proposals.iter();
        let current = all.filter(move |it| time < it.resolution.expires);
        current.filter_map(|it| Some((it, self.own_action(&it.resolution)?)))
    }

    /// `None` unless a proposal allows this action now.
    pub(crate) fn mandate(&self, action: &Action, time: TimeMs) -> Option<Mandate> {
        let action = AdminAction::of(action)?;
        let (resolution, signers) = self.current_proposals(time).find_map(|(proposal, own)| {
            let is_open = !proposal.is_used && *own == action;
            let standing = is_open.then(|| self.standing(proposal, own))?;
            (standing.allowed_from? <= time).then_some((proposal.hash, standing.approvals))
        })?;
        Some(Mandate { action, resolution, signers })
    }

    /// The action has been executed. That uses up every proposal of it: a second one could otherwise
    /// bring back what a later action has undone.
    pub(crate) fn use_mandate(&mut self, mandate: Mandate, operation: &Operation, block: &Block) {
        let Mandate { action, resolution, signers } = mandate;
        for proposal in &mut self.governance.change().proposals {
            proposal.is_used |= proposal.resolution.actions.contains(&action);
        }
        self.acts.push(Act {
            time: block.time,
            operation: operation.id,
            resolution,
            action,
            signers,
        });
    }

    /// Records a ballot that `sender` has submitted. A repeated one changes nothing.
    ///
    /// # Errors
    /// [`Refusal`]. Then nothing is changed.
    pub(crate) fn vote(
        &mut self,
        sender: InstitutionId,
        ballot: &Ballot,
        time: TimeMs,
    ) -> Result<(), Refusal> {
        let Ballot { resolution, approves, governing_key: key, .. } = ballot;
        let action = self.own_action(resolution).ok_or(OutcomeCode::Malformed)?;
        let needed = self.needed(action).ok_or(OutcomeCode::Unauthorized)?;
        let voter = needed.voters.iter().find(|it| it.governing_key == *key);
        let member = voter.ok_or(OutcomeCode::Unauthorized)?.institution;
        let hash = resolution.hash();
        let found = self.governance.get().proposals.binary_search_by_key(&hash, |it| it.hash);
        // Before the adoption, a member's batch is the only sign that a governing key is its own. And
        // its objection on one chain must not be made to take its room on another.
        let may_be_carried =
            self.governance.get().charter.is_some() && (*approves || found.is_ok());
        let is_valid = time < resolution.expires && self.is_in_force(resolution);
        if !(is_valid
            && (may_be_carried || sender == member)
            && ballot.is_signed(&self.rules.cluster))
        {
            return Err(OutcomeCode::Unauthorized.into());
        }
        let vote = RecordedVote { member, key: *key, approves: *approves, time };
        if let Ok(place) = found {
            return self.add_vote(place, vote, &needed);
        }
        self.check_form(resolution, time)?;
        self.check_room(member, resolution, &needed, time)?;
        self.check_proposal(member, resolution, action, time)?;
        let mut proposals = std::mem::take(&mut self.governance.change().proposals);
        proposals.retain(|it| self.keeps(it, time));
        let (resolution, votes) = (resolution.clone(), vec![vote]);
        let new =
            Proposal { hash, resolution, proposer: member, proposed: time, votes, is_used: false };
        proposals.insert(proposals.partition_point(|it| it.hash < hash), new);
        self.governance.change().proposals = proposals;
        Ok(())
    }

    fn add_vote(
        &mut self,
        place: usize,
        vote: RecordedVote,
        needed: &Needed,
    ) -> Result<(), Refusal> {
        let proposal = &self.governance.get().proposals[place];
        let earlier = proposal.votes.iter().find(|it| it.member == vote.member);
        if earlier.is_some_and(|it| (it.key, it.approves) == (vote.key, vote.approves)) {
            return Ok(());
        }
        // Anyone can send a member's approval again, so it must not undo that member's objection.
        if proposal.is_used || vote.approves && earlier.is_some_and(|it| !it.approves) {
            return Err(OutcomeCode::RegistryConflict.into());
        }
        // One veto ends all recoveries of its member, however many copies were proposed.
        let is_veto = !vote.approves && needed.veto == Some(vote.member);
        let recovers = |action: &AdminAction| {
            action.recovered_member().is_some_and(|it| it.institution == vote.member)
        };
        for (other, proposal) in self.governance.change().proposals.iter_mut().enumerate() {
            if other == place
                || is_veto && !proposal.is_used && proposal.resolution.actions.iter().any(recovers)
            {
                proposal.votes.retain(|it| it.member != vote.member);
                proposal.votes.push(vote);
            }
        }
        Ok(())
    }

    fn check_form(&self, resolution: &Resolution, time: TimeMs) -> Result<(), Refusal> {
        let (rules, Resolution { actions, drafted, expires, .. }) = (&self.rules, resolution);
        let chains: BTreeSet<_> = actions.iter().map(|it| it.chain(rules.hf_chain)).collect();
        let is_sound = chains.len() == actions.len()
            && chains.iter().all(|it| *it == rules.hf_chain || rules.user_chains.contains(it))
            && resolution.to_bytes().len() <= RESOLUTION_BYTES_MAX
            && *expires <= time.min(*drafted).plus_ms(RESOLUTION_MS_MAX);
        if is_sound { Ok(()) } else { Err(OutcomeCode::Malformed.into()) }
    }

    /// Refuses an action that was executed since the draft, and a change of the charter that could not
    /// be executed now. A new key is reserved by the first proposal that names it. Otherwise any member
    /// could spoil a recovery, by registering one of its keys during the delay.
    fn check_proposal(
        &self,
        proposer: InstitutionId,
        resolution: &Resolution,
        action: &AdminAction,
        time: TimeMs,
    ) -> Result<(), Refusal> {
        let mut since =
            self.acts.all().iter().rev().take_while(|act| act.time > resolution.drafted);
        let wanted: BTreeMap<_, _> =
            action.new_keys().iter().map(|it| (it.key, it.institution)).collect();
        let is_taken =
            |it: &InstitutionKey| wanted.get(&it.key).is_some_and(|by| *by != it.institution);
        let reserves = |(other, its): (&Proposal, &AdminAction)| {
            !other.is_used
                && its.new_keys().iter().any(is_taken)
                && self.standing(other, its).requirement.is_some()
        };
        if since.any(|act| act.action == *action) || self.current_proposals(time).any(reserves) {
            return Err(OutcomeCode::RegistryConflict.into());
        }
        let Some(change) = action.charter_change() else { return Ok(()) };
        if matches!(change, CharterChange::Adopt(_)) && !self.registry.get().is_operator(proposer) {
            return Err(OutcomeCode::Unauthorized.into());
        }
        self.after_change(change).map(drop)
    }

    /// Each member has room of its own. Before the adoption, all operators share one.
    fn check_room(
        &self,
        proposer: InstitutionId,
        resolution: &Resolution,
        needed: &Needed,
        time: TimeMs,
    ) -> Result<(), Refusal> {
        let bytes = resolution.to_bytes().len();
        let governance = self.governance.get();
        let is_own = |it: &&Proposal| it.proposer == proposer || governance.charter.is_none();
        let kept = governance.proposals.iter().filter(is_own).filter(|it| self.keeps(it, time));
        let used: usize = kept.map(|it| PROPOSAL_BYTES + it.resolution.to_bytes().len()).sum();
        let reserve = if needed.voters.len() == 1 { PROPOSALS_BYTES_FOR_OWN_KEYS } else { 0 };
        let fits = used + PROPOSAL_BYTES + bytes <= PROPOSALS_BYTES_MAX + reserve;
        if fits { Ok(()) } else { Err(OutcomeCode::LimitReached.into()) }
    }

    /// Whether its charter and epoch are the present ones. They never return.
    pub(super) fn is_in_force(&self, resolution: &Resolution) -> bool {
        resolution.charter == self.governance.get().version()
            && resolution.epoch == self.epochs().present()
    }

    fn keeps(&self, proposal: &Proposal, time: TimeMs) -> bool {
        let until =
            proposal.resolution.expires.max(proposal.proposed.plus_ms(PROPOSAL_KEPT_MS_MIN));
        time < until && self.is_in_force(&proposal.resolution)
    }

    fn own_action<'a>(&self, resolution: &'a Resolution) -> Option<&'a AdminAction> {
        resolution.action_on(self.rules.chain, self.rules.hf_chain)
    }
}
