//! Who may administer a chain: the operator, or under a charter a resolution that has passed.
//!
//! The model uses the charter's types as plain data.

pub(super) mod ballots;
mod changes;
mod membership;
mod quorum;
mod trust;

use std::collections::BTreeMap;

use tributary_chain::charter::{Charter, CharterChange};
use tributary_chain::operation::RegistryChange;
use tributary_chain::resolution::Resolution;
use tributary_chain::shape::ShapeChange;
use tributary_chain::{Action, Operation};
use tributary_types::{ChainId, Hash, InstitutionId, OutcomeCode, PaymentId, PublicKey, TimeMs};

pub(crate) use self::changes::Notice;
pub(crate) use self::membership::Business;
use crate::features::compliance::model::owner_of;
use crate::model::chain::{Chain, Refused};
use crate::model::consortium::Consortium;

#[derive(Debug, Clone, Default)]
pub(crate) struct Governance {
    pub(crate) charter: Option<Charter>,
    /// All of the charter's present version and epoch, by the hashes of their resolutions.
    pub(crate) proposals: BTreeMap<Hash, Proposal>,
    /// The actions that resolutions have allowed, each with its time and its signers.
    pub(super) acts: Vec<(TimeMs, Action, Vec<InstitutionId>)>,
    /// The chains that have not confirmed the charter, with the validators that must certify that.
    pub(crate) unconfirmed: BTreeMap<ChainId, Hash>,
    /// Their deliveries are refused.
    pub(crate) cancelled: Vec<ChainId>,
    pub(crate) consortium: Consortium,
}

#[derive(Debug, Clone)]
pub(crate) struct Proposal {
    pub(super) resolution: Resolution,
    /// The resolution's action on this chain.
    action: Action,
    proposer: InstitutionId,
    proposed: TimeMs,
    /// Oldest first.
    approvals: Vec<(InstitutionId, PublicKey, TimeMs)>,
    objections: BTreeMap<InstitutionId, PublicKey>,
    pub(super) is_used: bool,
}

/// What the charter meant for one block. Other checkers take it from the model.
#[derive(Debug, Clone, Default)]
pub struct Authority {
    /// Whether the chain had a charter before the block's first batch.
    pub has_charter: bool,
    /// The HF chain's version of the rules, if the first charter arrived in this block.
    pub arrived_with: Option<u64>,
    /// The same, if a scheme arrived at a chain that does not count.
    pub scheme_arrived_with: Option<u64>,
    /// The same for a policy or a regulator.
    pub policy_arrived_with: Option<u64>,
    /// The operations that a resolution allowed, or that any member may order on a new chain.
    pub resolved: Vec<PaymentId>,
    /// The successors that have acted, each with the institution that has left.
    pub successors: Vec<(InstitutionId, InstitutionId)>,
}

impl Authority {
    /// Whether this administrative operation may be committed.
    #[must_use]
    pub fn allows(&self, operation: PaymentId, is_of_operator: bool) -> bool {
        self.resolved.contains(&operation) || is_of_operator && !self.has_charter
    }
}

impl Governance {
    pub(crate) fn version(&self) -> u64 {
        self.charter.as_ref().map_or(0, |charter| charter.version)
    }

    pub(crate) fn proposed_actions(&self) -> Vec<Action> {
        self.proposals.values().map(|it| it.action.clone()).collect()
    }

    pub(crate) fn is_governing_key(&self, key: &PublicKey) -> bool {
        self.charter.iter().flat_map(|it| &it.members).any(|it| it.governing_key == *key)
    }
}

impl Chain {
    /// Executes any operation. If a resolution has allowed it, all proposals of its action are used.
    pub(crate) fn authorize_and_operate(
        &mut self,
        by: InstitutionId,
        operation: &Operation,
    ) -> Result<(), Refused> {
        let Operation { id, action } = operation;
        if let Action::StateNodes(nodes) = action {
            return self.state_nodes(by, nodes);
        }
        self.find_weakening();
        if matches!(action, Action::Vote(_)) && action.first_rules() > self.current.version {
            return Err(OutcomeCode::Malformed.into());
        }
        let (governance, now) = (&self.governance, self.block.time);
        let passed = governance.proposals.values().find(|it| {
            it.action == *action
                && !it.is_used
                && now < it.resolution.expires
                && governance.allowed_from(it).is_some_and(|from| from <= now)
        });
        let Some(signers) = passed.map(|it| governance.signers(it)) else {
            if self.may_raise_new_chain(by, action) {
                self.block.authority.resolved.push(*id);
                return self.operate(by, operation, true);
            }
            let has_right = governance.charter.is_none()
                && self.registry.is_operator(by)
                && !matches!(action, Action::ChangeCharter(_));
            let outcome = self.operate(by, operation, has_right);
            if outcome == Err(OutcomeCode::Unauthorized.into()) {
                self.block.seen.extend(self.line_of_refusal(action));
            }
            return outcome;
        };
        self.operate(by, operation, true)?;
        for proposal in self.governance.proposals.values_mut().filter(|it| it.action == *action) {
            proposal.is_used = true;
        }
        self.governance.acts.push((now, action.clone(), signers));
        self.block.authority.resolved.push(*id);
        self.block.seen.extend(line_of_act(action));
        let weakening = &self.governance.consortium.weakening;
        if matches!(action, Action::ChangeShape(change) if weakening.contains(change)) {
            self.block.seen.push("charter: move to a weaker chain");
        }
        Ok(())
    }

    fn line_of_refusal(&self, action: &Action) -> Option<&'static str> {
        let governance = &self.governance;
        governance.charter.as_ref().and(line_of_act(action))?;
        let same = governance.proposals.values().filter(|it| it.action == *action);
        Some(match same.max_by_key(|it| it.proposed) {
            None => "charter: action refused, no proposal",
            Some(it) if it.is_used => "charter: action refused, used",
            Some(it) if it.resolution.expires <= self.block.time => {
                "charter: action refused, expired"
            }
            Some(it) if !governance.can_pass(it) => "charter: action refused, objections",
            Some(it) if governance.allowed_from(it).is_some() => {
                "charter: action refused, too early"
            }
            Some(it) if governance.threshold_met(it).is_some() => {
                "charter: action refused, without the successor"
            }
            Some(_) => "charter: action refused, too few approvals",
        })
    }
}

/// `None` if the action is not administrative.
fn line_of_act(action: &Action) -> Option<&'static str> {
    Some(match action {
        Action::Register(RegistryChange::Asset(_)) => "charter: resolved, asset",
        Action::Register(_) => "charter: resolved, own batch key",
        Action::SetRules(_) | Action::SetSettlement(_) => "charter: resolved, rules",
        Action::ChangeClearing(_) => "charter: resolved, clearing",
        Action::ChangeCompliance(it) if owner_of(it).is_none() => "charter: resolved, compliance",
        Action::ChangeValidators(_) => "charter: resolved, validators",
        Action::ChangeShape(ShapeChange::AddChain(_)) => "charter: resolved, new chain",
        Action::ChangeShape(ShapeChange::CancelChain(_)) => "charter: resolved, cancelled chain",
        Action::ChangeShape(ShapeChange::AddPlacement(_) | ShapeChange::EndPlacement(_)) => {
            "charter: resolved, placement"
        }
        Action::ChangeShape(_) => "charter: resolved, slots",
        Action::ChangeCharter(change) => match **change {
            CharterChange::Adopt(_) => "charter: adopted",
            CharterChange::Suspend(_) => "charter: resolved, suspension",
            CharterChange::Reinstate(_) => "charter: resolved, reinstatement",
            CharterChange::Remove(_) => "charter: resolved, removal",
            CharterChange::WaiveLimits(_) => "charter: resolved, waiver",
            CharterChange::Amend(_) => "charter: resolved, amendment",
            CharterChange::Admit(_) => "charter: resolved, admission",
            CharterChange::ReplaceKey(_) => "charter: resolved, governing key",
            CharterChange::Recover(_) => "charter: resolved, recovery",
            CharterChange::Trust(_) => "charter: resolved, trust list",
        },
        _ => return None,
    })
}
