//! Which members must approve an action, and from when their approvals allow it.

use tributary_chain::Action;
use tributary_chain::charter::{ActionClass, CharterChange, Member};
use tributary_chain::compliance::ComplianceChange;
use tributary_chain::membership::Departure;
use tributary_chain::operation::RegistryChange;
use tributary_chain::shape::ShapeChange;
use tributary_chain::trust::TrustChange;
use tributary_types::{InstitutionId, TimeMs};

use super::{Governance, Proposal};
use crate::features::compliance::model::owner_of;

#[derive(Default)]
pub(super) struct Quorum {
    /// Empty if no resolution can allow the action.
    pub(super) voters: Vec<Member>,
    threshold: usize,
    delay_ms: u64,
}

impl Governance {
    pub(super) fn quorum(&self, action: &Action) -> Quorum {
        match action {
            Action::Register(RegistryChange::AddKey(own) | RegistryChange::RevokeKey(own)) => {
                self.alone(own.institution)
            }
            Action::Register(RegistryChange::Asset(_)) | Action::ChangeClearing(_) => {
                self.of_class(ActionClass::Assets)
            }
            Action::SetRules(_) | Action::SetSettlement(_) => self.of_class(ActionClass::Rules),
            Action::ChangeCompliance(change) if owner_of(change).is_none() => match **change {
                ComplianceChange::Appoint(_) => self.of_class(ActionClass::Members),
                _ => self.of_class(ActionClass::Rules),
            },
            Action::ChangeValidators(_) => self.of_class(ActionClass::Validators),
            Action::ChangeShape(change) => self.of_class(self.class_of(change)),
            Action::ChangeCharter(change) => self.of_change(change),
            _ => Quorum::default(),
        }
    }

    fn class_of(&self, change: &ShapeChange) -> ActionClass {
        let concerns_validators = match change {
            _ if self.consortium.weakening.contains(change) => true,
            ShapeChange::AddPlacement(_) | ShapeChange::EndPlacement(_) => {
                return ActionClass::Rules;
            }
            ShapeChange::AddChain(_) | ShapeChange::CancelChain(_) => true,
            ShapeChange::MoveSlots(order) => {
                order.ranges.iter().any(|range| self.unconfirmed.contains_key(&range.chain))
            }
            ShapeChange::PauseMove(_) | ShapeChange::AbortMove(_) => !self.unconfirmed.is_empty(),
            ShapeChange::ResumeMove(_) => false,
        };
        if concerns_validators { ActionClass::Validators } else { ActionClass::Slots }
    }

    fn of_change(&self, change: &CharterChange) -> Quorum {
        let (members, recovery) =
            (self.of_class(ActionClass::Members), self.of_class(ActionClass::Recovery));
        match change {
            CharterChange::Adopt(_) if self.charter.is_some() => Quorum::default(),
            CharterChange::Adopt(adoption) => {
                let voters: Vec<_> = adoption.members.iter().map(|it| it.member).collect();
                Quorum { threshold: voters.len(), voters, delay_ms: 0 }
            }
            CharterChange::Admit(_) | CharterChange::Suspend(_) | CharterChange::Reinstate(_) => {
                members
            }
            CharterChange::Remove(_) => {
                Quorum { delay_ms: members.delay_ms.max(recovery.delay_ms), ..members }
            }
            CharterChange::Amend(new) => {
                let delays =
                    ActionClass::ALL.map(|it| (self.of_class(it).delay_ms, new.of(it).delay_ms));
                let shortened = delays.into_iter().filter(|(old, new)| new < old).map(|it| it.0);
                Quorum { delay_ms: shortened.fold(members.delay_ms, u64::max), ..members }
            }
            CharterChange::ReplaceKey(own) => self.alone(own.institution),
            // The institution is no member, so this also admits it.
            CharterChange::Recover(new) if self.alone(new.member.institution).voters.is_empty() => {
                Quorum { delay_ms: members.delay_ms.max(recovery.delay_ms), ..members }
            }
            CharterChange::Recover(_) => recovery,
            CharterChange::WaiveLimits(_) => self.of_class(ActionClass::Rules),
            CharterChange::Trust(change) => match change {
                TrustChange::AddCa((own, _)) | TrustChange::RemoveCa((own, _)) => self.alone(*own),
                TrustChange::AddAuditor(_) | TrustChange::RemoveAuditor(_) => members,
                TrustChange::Assign(_) | TrustChange::Unassign(_) => {
                    self.of_class(ActionClass::Validators)
                }
            },
        }
    }

    fn of_class(&self, class: ActionClass) -> Quorum {
        let Some(charter) = &self.charter else { return Quorum::default() };
        let (mut voters, required) = (charter.members.clone(), charter.requirements.of(class));
        if class != ActionClass::Members && class != ActionClass::Recovery {
            voters.retain(|it| !self.is_suspended(it.institution));
        }
        Quorum { voters, threshold: required.threshold.into(), delay_ms: required.delay_ms }
    }

    fn alone(&self, member: InstitutionId) -> Quorum {
        let all = self.charter.iter().flat_map(|it| &it.members);
        let voters = all.filter(|it| it.institution == member).copied().collect();
        Quorum { voters, threshold: 1, delay_ms: 0 }
    }

    /// The members that have approved with their present keys, in that order.
    pub(crate) fn signers(&self, proposal: &Proposal) -> Vec<InstitutionId> {
        let voters = self.quorum(&proposal.action).voters;
        let valid = proposal.approvals.iter().filter(|(member, key, _)| {
            voters.iter().any(|it| it.institution == *member && it.governing_key == *key)
        });
        valid.map(|(member, ..)| *member).collect()
    }

    pub(super) fn can_pass(&self, Proposal { action, objections, .. }: &Proposal) -> bool {
        let Quorum { voters, threshold, .. } = self.quorum(action);
        let willing = voters.iter().filter(|it| !objections.contains_key(&it.institution));
        let needed = recovered_by(action).or(departure_of(action).map(|it| it.successor));
        let is_vetoed = needed.is_some_and(|it| objections.contains_key(&it));
        willing.count() >= threshold && !is_vetoed
    }

    /// The delay begins with the approval that reaches the threshold. A removal also waits for the
    /// successor's, and has only the delay of its class if the leaver approves.
    pub(crate) fn allowed_from(&self, proposal: &Proposal) -> Option<TimeMs> {
        let mut time = self.threshold_met(proposal)?;
        let mut delay_ms = self.quorum(&proposal.action).delay_ms;
        if let Some(departure) = departure_of(&proposal.action) {
            time = time.max(self.approved(proposal, departure.successor)?);
            if self.approved(proposal, departure.institution).is_some() {
                delay_ms = self.of_class(ActionClass::Members).delay_ms;
            }
        }
        self.can_pass(proposal).then_some(time.plus_ms(delay_ms))
    }

    pub(super) fn threshold_met(&self, proposal: &Proposal) -> Option<TimeMs> {
        let place = self.quorum(&proposal.action).threshold.checked_sub(1)?;
        self.approved(proposal, *self.signers(proposal).get(place)?)
    }

    /// When the member approved, if that counts.
    fn approved(&self, proposal: &Proposal, member: InstitutionId) -> Option<TimeMs> {
        let (.., time) = proposal.approvals.iter().find(|it| it.0 == member)?;
        self.signers(proposal).contains(&member).then_some(*time)
    }
}

fn departure_of(action: &Action) -> Option<Departure> {
    let Action::ChangeCharter(change) = action else { return None };
    let CharterChange::Remove(departure) = **change else { return None };
    Some(departure)
}

/// The institution whose keys the action recovers.
pub(super) fn recovered_by(action: &Action) -> Option<InstitutionId> {
    let Action::ChangeCharter(change) = action else { return None };
    let CharterChange::Recover(new) = &**change else { return None };
    Some(new.member.institution)
}
