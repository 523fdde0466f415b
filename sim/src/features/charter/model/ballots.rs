//! Which ballots a chain takes. The first one of a resolution proposes it.

use std::collections::BTreeSet;

use tributary_chain::Action;
use tributary_chain::charter::CharterChange;
use tributary_chain::operation::RegistryChange;
use tributary_chain::resolution::{AdminAction, Ballot, Resolution};
use tributary_types::OutcomeCode::{LimitReached, Malformed, RegistryConflict, Unauthorized};
use tributary_types::{ChainId, Domain, Encode as _, InstitutionId, PublicKey, TimeMs};

use super::Proposal;
use super::quorum::recovered_by;
use crate::model::chain::{Chain, Refused, Rejected};

const DAY_MS: u64 = 86_400_000;
const PERIOD_MS_MAX: u64 = 180 * DAY_MS;
const RESOLUTION_BYTES_MAX: usize = 128 << 10;
/// A member's room for proposals, and its room if the new one is about its own keys.
const ROOM_BYTES: [usize; 2] = [256 << 10, 384 << 10];
/// The room that a proposal takes beside its resolution.
pub(crate) const VOTES_BYTES: usize = 1_536;

impl Chain {
    pub(crate) fn vote(&mut self, by: InstitutionId, ballot: &Ballot) -> Result<(), Refused> {
        let outcome = self.take_ballot(by, ballot);
        self.tally(outcome)
    }

    fn take_ballot(
        &mut self,
        by: InstitutionId,
        ballot: &Ballot,
    ) -> Result<&'static str, Rejected> {
        let (resolution, now) = (&ballot.resolution, self.block.time);
        let own = resolution.actions.iter().find(|it| self.executor_of(it) == self.id);
        let own = own.ok_or((Malformed, "charter: ballot refused, other chain"))?;
        let (action, hash) = (Action::from(own.clone()), resolution.hash());
        let voters = self.governance.quorum(&action).voters;
        let voter = voters.iter().find(|it| it.governing_key == ballot.governing_key);
        let Some(member) = voter.map(|it| it.institution) else {
            let mut all = self.governance.charter.iter().flat_map(|it| &it.members);
            let signer = all.find(|it| it.governing_key == ballot.governing_key);
            return Err(
                match signer.is_some_and(|it| self.governance.is_suspended(it.institution)) {
                    true => (Unauthorized, "charter: ballot refused, suspended"),
                    false => (Unauthorized, "charter: ballot refused, no voter's key"),
                },
            );
        };
        let signed = Domain::Ballot.hash_value(&((self.rules.cluster, hash), ballot.approves));
        if !ballot.governing_key.verifies(&signed, &ballot.signature) {
            return Err((Unauthorized, "charter: ballot refused, altered"));
        }
        if resolution.expires <= now {
            return Err((Unauthorized, "charter: ballot refused, expired"));
        }
        if resolution.charter != self.governance.version() || resolution.epoch != self.epoch {
            return Err((Unauthorized, "charter: ballot refused, other charter"));
        }
        let known = self.governance.proposals.get(&hash).cloned();
        let needs_own_batch =
            self.governance.charter.is_none() || known.is_none() && !ballot.approves;
        if needs_own_batch && by != member {
            return Err((Unauthorized, "charter: ballot refused, other sender"));
        }
        if let Some(known) = known {
            return self.further_ballot(&known, member, ballot);
        }
        let mut new = Proposal {
            resolution: resolution.clone(),
            action,
            proposer: member,
            proposed: now,
            approvals: Vec::new(),
            objections: [].into(),
            is_used: false,
        };
        self.check_form_and_room(&new, ROOM_BYTES[usize::from(voters.len() == 1)])?;
        self.check_proposed_action(&new)?;
        new.record(member, ballot, now);
        self.governance.proposals.insert(hash, new);
        Ok("charter: proposal")
    }

    fn further_ballot(
        &mut self,
        known: &Proposal,
        member: InstitutionId,
        ballot: &Ballot,
    ) -> Result<&'static str, Rejected> {
        let approved = known.approvals.iter().find(|it| it.0 == member).map(|it| it.1);
        let objected = known.objections.get(&member).copied();
        let same_decision = if ballot.approves { approved } else { objected };
        if same_decision == Some(ballot.governing_key) {
            return Ok("charter: ballot repeated");
        }
        if known.is_used {
            return Err((RegistryConflict, "charter: ballot refused, used"));
        }
        if ballot.approves && objected.is_some() {
            return Err((RegistryConflict, "charter: ballot refused, has objected"));
        }
        let vetoes = |it: &Proposal| !ballot.approves && recovered_by(&it.action) == Some(member);
        for other in self.governance.proposals.values_mut().filter(|it| !it.is_used) {
            if other.resolution == known.resolution || vetoes(known) && vetoes(other) {
                other.record(member, ballot, self.block.time);
            }
        }
        Ok(match ballot.approves {
            true if approved.is_some() => "charter: approval with a second key",
            true => "charter: approval",
            false if vetoes(known) => "charter: veto",
            false => "charter: objection",
        })
    }

    fn check_form_and_room(&self, new: &Proposal, room: usize) -> Result<(), Rejected> {
        let (Resolution { actions, drafted, expires, .. }, now) = (&new.resolution, new.proposed);
        let chains = actions.iter().map(|it| self.executor_of(it));
        let known = chains.filter(|it| *it == self.id || self.channels.contains_key(it));
        let bytes = |it: &Proposal| it.resolution.to_bytes().len();
        if known.collect::<BTreeSet<_>>().len() < actions.len()
            || bytes(new) > RESOLUTION_BYTES_MAX
            || [now, *drafted].iter().any(|from| from.plus_ms(PERIOD_MS_MAX) < *expires)
        {
            return Err((Malformed, "charter: proposal refused, malformed"));
        }
        let kept = self.governance.proposals.values().filter(|it| {
            (it.proposer == new.proposer || self.governance.charter.is_none())
                && (now < it.resolution.expires || now < it.proposed.plus_ms(DAY_MS))
        });
        if kept.chain([new]).map(|it| VOTES_BYTES + bytes(it)).sum::<usize>() > room {
            return Err((LimitReached, "charter: proposal refused, no room"));
        }
        Ok(())
    }

    fn check_proposed_action(&self, new: &Proposal) -> Result<(), Rejected> {
        let (governance, drafted) = (&self.governance, new.resolution.drafted);
        if governance.acts.iter().any(|(time, done, _)| *done == new.action && *time > drafted) {
            return Err((RegistryConflict, "charter: proposal refused, held back"));
        }
        if let Some((owner, wanted)) = new_keys(&new.action) {
            let open = governance.proposals.values().filter(|it| {
                !it.is_used && new.proposed < it.resolution.expires && governance.can_pass(it)
            });
            let foreign = open.filter_map(|it| new_keys(&it.action)).filter(|it| it.0 != owner);
            if foreign.flat_map(|(_, keys)| keys).any(|key| wanted.contains(&key)) {
                return Err((RegistryConflict, "charter: proposal refused, reserved key"));
            }
        }
        let Action::ChangeCharter(change) = &new.action else { return Ok(()) };
        if governance.charter.is_none() && !self.registry.is_operator(new.proposer) {
            return Err((Unauthorized, "charter: proposal refused, no operator"));
        }
        match self.notice_of(change).map_err(|refused| refused.code) {
            Ok(_) => Ok(()),
            Err(Malformed) => Err((Malformed, "charter: proposal refused, cannot be met")),
            Err(code) => Err((code, "charter: proposal refused, conflict")),
        }
    }

    fn executor_of(&self, action: &AdminAction) -> ChainId {
        match action {
            AdminAction::SetRules(set) => set.chain,
            AdminAction::SetSettlement(set) => set.chain,
            AdminAction::ChangeValidators(order) => order.chain,
            _ => self.rules.hf_chain,
        }
    }
}

impl Proposal {
    fn record(&mut self, member: InstitutionId, ballot: &Ballot, now: TimeMs) {
        self.approvals.retain(|(other, ..)| *other != member);
        if ballot.approves {
            self.approvals.push((member, ballot.governing_key, now));
        } else {
            self.objections.insert(member, ballot.governing_key);
        }
    }
}

/// The keys that a proposal of this action reserves, with their owner.
fn new_keys(action: &Action) -> Option<(InstitutionId, Vec<PublicKey>)> {
    match action {
        Action::Register(RegistryChange::AddKey(own)) => Some((own.institution, vec![own.key])),
        Action::ChangeCharter(change) => match &**change {
            CharterChange::ReplaceKey(own) => Some((own.institution, vec![own.key])),
            CharterChange::Admit(new) | CharterChange::Recover(new) => {
                let mut keys = new.batch_keys.clone();
                keys.push(new.member.governing_key);
                Some((new.member.institution, keys))
            }
            CharterChange::Adopt(_)
            | CharterChange::Amend(_)
            | CharterChange::Suspend(_)
            | CharterChange::Reinstate(_)
            | CharterChange::WaiveLimits(_)
            | CharterChange::Remove(_)
            | CharterChange::Trust(_) => None,
        },
        _ => None,
    }
}
