//! Whose approvals an action needs, and whether a proposal has them.

use serde::{Deserialize, Serialize};
use tributary_chain::charter::{ActionClass, Charter, CharterChange, Member, Requirement};
use tributary_chain::compliance::ComplianceChange;
use tributary_chain::membership::Departure;
use tributary_chain::operation::RegistryChange;
use tributary_chain::resolution::AdminAction;
use tributary_chain::shape::ShapeChange;
use tributary_chain::trust::TrustChange;
use tributary_types::{ChainId, InstitutionId, TimeMs};

use super::{Proposal, RecordedVote};
use crate::state::Core;

/// The agreement that one action needs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Needed {
    /// Only their ballots are taken.
    pub voters: Vec<Member>,
    pub requirement: Requirement,
    /// This member's objection ends the proposal.
    pub veto: Option<InstitutionId>,
    /// Its successor must be among those that approve. If the leaver is too, this delay applies instead.
    pub departure: Option<(Departure, u64)>,
}

/// How far a proposal has come under the present charter.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    /// `None` once it can no longer pass.
    pub requirement: Option<Requirement>,
    /// The members whose approvals count, in the order in which they came.
    pub approvals: Vec<InstitutionId>,
    /// The block time from which the action is allowed, if enough have approved.
    pub allowed_from: Option<TimeMs>,
}

impl Needed {
    /// `None` if no resolution can allow this action.
    pub(super) fn of(
        action: &AdminAction,
        charter: Option<&Charter>,
        unapproved: &[ChainId],
    ) -> Option<Self> {
        use ShapeChange::{
            AbortMove, AddChain, AddPlacement, CancelChain, EndPlacement, MoveSlots, PauseMove,
            ResumeMove,
        };
        let Some(charter) = charter else {
            return Self::all_of(action.adoption()?.charter().members);
        };
        let class = match action {
            AdminAction::Register(RegistryChange::AddKey(own) | RegistryChange::RevokeKey(own)) => {
                return Self::all_of(vec![*charter.member(own.institution)?]);
            }
            // An institution joins with a governing key.
            AdminAction::Register(RegistryChange::Institution(_)) => return None,
            AdminAction::Register(RegistryChange::Asset(_)) | AdminAction::ChangeClearing(_) => {
                ActionClass::Assets
            }
            AdminAction::SetRules(_) | AdminAction::SetSettlement(_) => ActionClass::Rules,
            AdminAction::ChangeCompliance(change) => match **change {
                // An institution's own policy needs no resolution.
                _ if change.owner().is_some() => return None,
                // A regulator can take money, as the keys of a member can.
                ComplianceChange::Appoint(_) => ActionClass::Members,
                ComplianceChange::Publish(_)
                | ComplianceChange::Release(_)
                | ComplianceChange::SetQuota(_)
                | ComplianceChange::SetDealerKey(_) => ActionClass::Rules,
            },
            AdminAction::ChangeValidators(_) => ActionClass::Validators,
            // The execution checks that such a change is the member's own.
            AdminAction::ChangeTopology(change) => match change.member {
                Some(member) => return Self::all_of(vec![*charter.member(member)?]),
                None => ActionClass::Validators,
            },
            AdminAction::ChangeShape(change) => match change {
                AddChain(_) | CancelChain(_) => ActionClass::Validators,
                MoveSlots(order)
                    if order.ranges.iter().any(|it| unapproved.contains(&it.chain)) =>
                {
                    ActionClass::Validators
                }
                // One member must not keep accounts on such a chain.
                PauseMove(_) | AbortMove(_) if !unapproved.is_empty() => ActionClass::Validators,
                MoveSlots(_) | PauseMove(_) | ResumeMove(_) | AbortMove(_) => ActionClass::Slots,
                AddPlacement(_) | EndPlacement(_) => ActionClass::Rules,
            },
            AdminAction::ChangeCharter(change) => return Self::to_change(charter, change),
        };
        Some(Self::by_class(charter, class))
    }

    fn to_change(charter: &Charter, change: &CharterChange) -> Option<Self> {
        match change {
            CharterChange::Adopt(_) => None,
            CharterChange::WaiveLimits(_) => Some(Self::by_class(charter, ActionClass::Rules)),
            CharterChange::Admit(_) | CharterChange::Suspend(_) | CharterChange::Reinstate(_) => {
                Some(Self::by_class(charter, ActionClass::Members))
            }
            // The successor can spend the leaver's money, as new keys can after a recovery.
            CharterChange::Remove(departure) => {
                let mut needed = Self::by_class(charter, ActionClass::Members);
                let usual_ms = needed.requirement.delay_ms;
                needed.requirement.delay_ms =
                    usual_ms.max(charter.requirements.of(ActionClass::Recovery).delay_ms);
                Some(Self { departure: Some((*departure, usual_ms)), ..needed })
            }
            CharterChange::Amend(new) => {
                let mut needed = Self::by_class(charter, ActionClass::Members);
                // Otherwise the members could shorten a delay, and act at once.
                for class in ActionClass::ALL {
                    let old_ms = charter.requirements.of(class).delay_ms;
                    if new.of(class).delay_ms < old_ms {
                        needed.requirement.delay_ms = needed.requirement.delay_ms.max(old_ms);
                    }
                }
                Some(needed)
            }
            CharterChange::ReplaceKey(own) => Self::all_of(vec![*charter.member(own.institution)?]),
            CharterChange::Trust(change) => match change {
                TrustChange::AddCa((owner, _)) | TrustChange::RemoveCa((owner, _)) => {
                    Self::all_of(vec![*charter.member(*owner)?])
                }
                TrustChange::AddAuditor(_) | TrustChange::RemoveAuditor(_) => {
                    Some(Self::by_class(charter, ActionClass::Members))
                }
                // The owner of a node's name can speak for its validators.
                TrustChange::Assign(_) | TrustChange::Unassign(_) => {
                    Some(Self::by_class(charter, ActionClass::Validators))
                }
            },
            CharterChange::Recover(keys) => {
                let veto = charter.member(keys.member.institution).map(|it| it.institution);
                let mut needed = Self { veto, ..Self::by_class(charter, ActionClass::Recovery) };
                if veto.is_none() {
                    let admission = charter.requirements.of(ActionClass::Members);
                    let delay_ms = admission.delay_ms.max(needed.requirement.delay_ms);
                    needed.requirement = Requirement { delay_ms, ..admission };
                }
                Some(needed)
            }
        }
    }

    fn by_class(charter: &Charter, class: ActionClass) -> Self {
        let requirement = charter.requirements.of(class);

        let voters = charter
            .members
            .iter()
            .filter(|it| class.counts_suspended() || !charter.is_suspended(it.institution));
        Self { voters: voters.copied().collect(), requirement, veto: None, departure: None }
    }

    fn all_of(voters: Vec<Member>) -> Option<Self> {
        let threshold = u16::try_from(voters.len()).ok()?;
        Some(Self {
            voters,
            requirement: Requirement { threshold, delay_ms: 0 },
            veto: None,
            departure: None,
        })
    }

    fn standing(&self, votes: &[RecordedVote]) -> Standing {
        let counts = |vote: &&RecordedVote| {
            let is_its =
                |it: &Member| (it.institution, it.governing_key) == (vote.member, vote.key);
            vote.approves && self.voters.iter().any(is_its)
        };
        let approvals: Vec<_> = votes.iter().filter(counts).collect();
        let mut objections = votes.iter().filter(|vote| !vote.approves);
        let threshold = usize::from(self.requirement.threshold);
        let mut can_pass = threshold + objections.clone().count() <= self.voters.len()
            && !objections.any(|vote| Some(vote.member) == self.veto);
        let mut deciding = threshold.checked_sub(1).and_then(|place| approvals.get(place));
        let mut requirement = self.requirement;
        if let Some((Departure { institution, successor, .. }, usual_ms)) = self.departure {
            let approval_of = |member| approvals.iter().find(|vote| vote.member == member);
            deciding = deciding
                .zip(approval_of(successor))
                .map(|(a, b)| if a.time < b.time { b } else { a });
            can_pass &= votes.iter().all(|vote| vote.approves || vote.member != successor);
            if approval_of(institution).is_some() {
                requirement.delay_ms = usual_ms;
            }
        }
        let allowed_from = deciding.map(|vote| vote.time.plus_ms(requirement.delay_ms));
        Standing {
            requirement: can_pass.then_some(requirement),
            approvals: approvals.iter().map(|vote| vote.member).collect(),
            allowed_from: allowed_from.filter(|_| can_pass),
        }
    }
}

impl Core {
    pub(super) fn needed(&self, action: &AdminAction) -> Option<Needed> {
        let governance = self.governance.get();
        if let (AdminAction::ChangeShape(change), Some(charter)) = (action, &governance.charter)
            && self.rules.version.guards_quorums
            && self.weakens(change)
        {
            return Some(Needed::by_class(charter, ActionClass::Validators));
        }
        Needed::of(action, governance.charter.as_ref(), &governance.unapproved())
    }

    /// `action` is the proposal's action on this chain.
    pub(super) fn standing(&self, proposal: &Proposal, action: &AdminAction) -> Standing {
        let is_in_force = self.is_in_force(&proposal.resolution);
        self.needed(action)
            .filter(|_| is_in_force)
            .map(|needed| needed.standing(&proposal.votes))
            .unwrap_or_default()
    }
}
