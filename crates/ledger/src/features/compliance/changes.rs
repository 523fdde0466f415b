//! The HF chain publishes and releases policies, appoints regulators, and sets quotas and dealers' keys. The user
//! chains follow it.
//!
//! A user chain applies a notice at the end of its block, when it has the rules for it. So all outcomes of one of
//! its blocks are under the same policies.

use tributary_chain::compliance::{ComplianceChange, QUOTAS_MAX, QuotaChange};
use tributary_chain::policy::release::{Release, ReleasedPolicy};
use tributary_chain::policy::{PolicyId, PolicyVersion};
use tributary_chain::quote::DealerKey;
use tributary_chain::regulator::{REGULATORS_MAX, Regulator};
use tributary_chain::set_rules::SetRules;
use tributary_types::{
    ChainId, Encode as _, InstitutionId, OutcomeCode, Position, TimeMs, canonical, canonical_enum,
};

use super::{AppliedRelease, Dealers, PublishedVersion, Quotas};
use crate::collections::append_log::{AppendLog, Logged};
use crate::execute::block::Block;
use crate::features::exchange::dealers;
use crate::limits::{
    DEALER_ACCOUNTS_MAX, POLICY_VERSIONS_MAX, POLICY_VERSIONS_OF_OWNER_MAX, RELEASED_BYTES_MAX,
    RELEASED_BYTES_OF_OWNER_MAX, RELEASED_MAX, RELEASED_OF_OWNER_MAX, RELEASES_MAX,
    RELEASES_OF_OWNER_MAX,
};
use crate::refusal::{Refusal, RuleBroken, ensure};
use crate::resharding::ShapeMessage;
use crate::rules_version::{RULES_OF_THIRD_RELEASE, RULES_WITH_COMPLIANCE};
use crate::state::Core;

#[derive(Debug, Clone)]
pub(crate) struct ComplianceNotice {
    update: Update,
    /// The HF chain's version of the rules. It raises that of a chain that lacks policies.
    rules: u64,
}
canonical!(ComplianceNotice { update: Update, rules: u64 });

/// Each replaces what the chain had before.
#[derive(Debug, Clone)]
pub(crate) enum Update {
    Policy(ReleasedPolicy),
    /// To a joining chain, which may have missed withdrawals: only these policies are in force.
    Only(Vec<PolicyId>),
    Regulators(Vec<Regulator>),
    Quotas(Quotas),
    DealerKey(DealerKey),
    /// To a joining chain.
    Dealers(Dealers),
}
canonical_enum!(Update, "update of compliance", {
    1 => Policy(ReleasedPolicy),
    2 => Only(Vec<PolicyId>),
    3 => Regulators(Vec<Regulator>),
    4 => Quotas(Quotas),
    5 => DealerKey(DealerKey),
    6 => Dealers(Dealers),
});

/// The HF chain's side.
impl Core {
    /// Whether an institution may change its own policies and dealers. The first notice would stop relays of
    /// release 0.1, so only the operator begins that.
    pub(crate) fn may_have_own_policies(&self, institution: InstitutionId) -> bool {
        let has_new_relays =
            self.compliance.in_force.get().has_begun || self.governance.get().charter.is_some();
        !self.is_suspended(institution)
            && (has_new_relays || self.registry.get().is_operator(institution))
    }

    /// # Errors
    /// [`Refusal`]. Then nothing is changed.
    pub(crate) fn change_compliance(
        &mut self,
        change: &ComplianceChange,
        block: &Block,
    ) -> Result<(), Refusal> {
        let update = match change {
            ComplianceChange::Publish(table) => return self.publish_version(table, block.time),
            ComplianceChange::Release(release) => Update::Policy(self.check_release(release)?),
            ComplianceChange::Appoint(regulator) => Update::Regulators(self.appointing(regulator)?),
            ComplianceChange::SetQuota(change) => Update::Quotas(self.with_quota(change)?),
            ComplianceChange::SetDealerKey(change) => {
                self.check_dealer_key(change)?;
                Update::DealerKey(change.clone())
            }
        };
        self.announce(&self.compliance_notice(update.clone()).into())?;
        self.apply_update(update, block.position(), block.time);
        Ok(())
    }

    /// To a joining chain, after the registry.
    pub(crate) fn send_compliance(&mut self, chain: ChainId) {
        let in_force = self.compliance.in_force.get();
        if !in_force.has_begun {
            return;
        }
        let mut updates = vec![
            Update::Only(in_force.policies.iter().map(|it| it.release.policy).collect()),
            Update::Regulators(in_force.regulators.clone()),
            Update::Quotas(in_force.quotas.clone()),
            Update::Dealers(in_force.dealers.clone()),
        ];
        updates.extend(in_force.policies.iter().cloned().map(Update::Policy));
        for update in updates {
            let notice = self.compliance_notice(update);
            self.channels.send(chain, notice.into());
        }
    }

    fn compliance_notice(&self, update: Update) -> ShapeMessage {
        ShapeMessage::Compliance(ComplianceNotice {
            update,
            rules: self.rules.version_in_notices(),
        })
    }

    fn publish_version(&mut self, table: &PolicyVersion, time: TimeMs) -> Result<(), Refusal> {
        ensure(table.validate().is_ok(), OutcomeCode::Malformed)?;
        if let Some(known) = self.version_of(table.policy, table.version) {
            return ensure(known == table, OutcomeCode::RegistryConflict);
        }
        let versions = &self.compliance.versions;
        let is_next = versions.of(&table.policy).len() + 1 == table.version as usize;
        ensure(is_next, OutcomeCode::RegistryConflict)?;
        let mut assets = table.rules.iter().filter_map(|rule| rule.when.asset);
        assets.try_for_each(|asset| self.check_asset(asset))?;
        check_room(versions, table.policy, (POLICY_VERSIONS_OF_OWNER_MAX, POLICY_VERSIONS_MAX))?;
        self.compliance.versions.push(PublishedVersion { table: table.clone(), time });
        Ok(())
    }

    fn version_of(&self, policy: PolicyId, version: u32) -> Option<&PolicyVersion> {
        let place = (version as usize).checked_sub(1)?;
        self.compliance.versions.of(&policy).nth(place).map(|published| &published.table)
    }

    fn check_release(&self, release: &Release) -> Result<ReleasedPolicy, Refusal> {
        let (policy, conflict) = (release.policy, OutcomeCode::RegistryConflict);
        ensure(release.is_valid(), OutcomeCode::Malformed)?;
        release.scope.asset.map(|asset| self.check_asset(asset)).transpose()?;
        self.check_registered(release.scope.institution.as_slice())?;
        let tables = release.versions().map(|version| self.version_of(policy, version).cloned());
        let released =
            ReleasedPolicy::new(*release, tables.collect::<Option<_>>().ok_or(conflict)?);
        let in_force = self.compliance.policies();
        if released.tables.is_empty() {
            ensure(in_force.iter().any(|it| it.release.policy == policy), conflict)?;
            return Ok(released);
        }
        check_room(&self.compliance.releases, policy, (RELEASES_OF_OWNER_MAX, RELEASES_MAX))?;
        let others = in_force.iter().filter(|it| it.release.policy != policy);
        let after: Vec<_> = others.chain([&released]).collect();
        let fit = |is_counted: &dyn Fn(Option<InstitutionId>) -> bool, count_max, bytes_max| {
            let counted = after.iter().filter(|it| is_counted(it.release.policy.owner));
            counted.clone().count() <= count_max
                && counted.map(|it| it.to_bytes().len()).sum::<usize>() <= bytes_max
        };
        let has_room =
            fit(&|it| it == policy.owner, RELEASED_OF_OWNER_MAX, RELEASED_BYTES_OF_OWNER_MAX)
                && fit(&|it| it.is_some(), RELEASED_MAX, RELEASED_BYTES_MAX);
        ensure(has_room, OutcomeCode::LimitReached)?;
        Ok(released)
    }

    fn appointing(&self, regulator: &Regulator) -> Result<Vec<Regulator>, Refusal> {
        ensure(regulator.is_valid(), OutcomeCode::Malformed)?;
        self.check_registered(&regulator.institutions)?;
        let mut all = self.compliance.in_force.get().regulators.clone();
        all.retain(|it| it.name != regulator.name);
        all.extend(Some(regulator.clone()).filter(|it| !it.institutions.is_empty()));
        all.sort_by_key(|it| it.name);
        ensure(all.len() <= REGULATORS_MAX, OutcomeCode::LimitReached).map(|()| all)
    }

    fn with_quota(&self, change: &QuotaChange) -> Result<Quotas, Refusal> {
        let QuotaChange { institution, quota } = *change;
        ensure(quota.is_none_or(|it| it.per_second.min(it.burst) > 0), OutcomeCode::Malformed)?;
        self.check_registered(institution.as_slice())?;
        let mut all = self.compliance.in_force.get().quotas.clone();
        all.retain(|(holder, _)| *holder != institution);
        all.extend(quota.map(|quota| (institution, quota)));
        all.sort_by_key(|(holder, _)| *holder);
        Ok(all)
    }

    fn check_registered(&self, institutions: &[InstitutionId]) -> Result<(), Refusal> {
        let is_known = |id: &InstitutionId| self.registry.get().institution(*id).is_some();
        ensure(institutions.iter().all(is_known), OutcomeCode::RegistryConflict)
    }
}

/// A user chain's side.
impl Core {
    pub(crate) fn learn_compliance(
        &mut self,
        ComplianceNotice { update, rules }: ComplianceNotice,
        block: &mut Block,
    ) -> Result<(), RuleBroken> {
        let is_valid = match &update {
            Update::Policy(released) => released.is_valid(),
            Update::Only(_) => true,
            Update::DealerKey(change) => change.is_valid(),
            Update::Dealers(all) => {
                all.len() <= DEALER_ACCOUNTS_MAX && all.is_sorted_by(|one, next| one.0 < next.0)
            }
            Update::Regulators(all) => {
                all.len() <= REGULATORS_MAX && all.iter().all(Regulator::is_valid)
            }
            Update::Quotas(all) => {
                all.len() <= QUOTAS_MAX + 1
                    && all.is_sorted_by(|one, next| one.0 < next.0)
                    && all.iter().all(|(_, quota)| quota.per_second.min(quota.burst) > 0)
            }
        };
        if !is_valid {
            return Err(RuleBroken("impossible policy, regulator, quota or dealer"));
        }
        if !self.rules.version.has_compliance {
            if !(RULES_WITH_COMPLIANCE..=RULES_OF_THIRD_RELEASE).contains(&rules) {
                return Err(RuleBroken("policy under unknown rules"));
            }
            let chain = self.rules.chain;
            block.rules_changes.push(SetRules { chain, version: rules, limits: None });
        }
        block.compliance_updates.push(update);
        Ok(())
    }

    /// Runs after the rules have changed.
    pub(crate) fn apply_updates(&mut self, block: &mut Block) {
        for update in std::mem::take(&mut block.compliance_updates) {
            let since = Position::new(block.height.next(), 0).unwrap_or(Position::NONE);
            self.apply_update(update, since, block.time);
        }
    }

    fn apply_update(&mut self, update: Update, since: Position, time: TimeMs) {
        let (in_force, log) = (self.compliance.in_force.change(), &mut self.compliance.releases);
        in_force.has_begun = true;
        match update {
            Update::Policy(released) => {
                let release = released.release;
                in_force.policies.retain(|it| it.release.policy != release.policy);
                in_force.policies.extend(Some(released).filter(|it| !it.tables.is_empty()));
                in_force.policies.sort_by_key(|it| it.release.policy);
                log.push(AppliedRelease { release, since, time });
            }
            Update::Only(kept) => {
                let is_withdrawn = |it: &mut ReleasedPolicy| !kept.contains(&it.release.policy);
                for withdrawn in in_force.policies.extract_if(.., is_withdrawn) {
                    let release = Release::withdrawal(withdrawn.release.policy);
                    log.push(AppliedRelease { release, since, time });
                }
            }
            Update::Regulators(all) => in_force.regulators = all,
            Update::Quotas(all) => in_force.quotas = all,
            Update::DealerKey(change) => dealers::apply(&mut in_force.dealers, &change),
            Update::Dealers(all) => in_force.dealers = all,
        }
    }
}

/// The policies of one owner that have entries, ascending, each with their number.
pub(super) fn policies_of<E: Logged<Key = PolicyId>>(
    log: &AppendLog<E>,
    owner: Option<InstitutionId>,
) -> impl Iterator<Item = (&PolicyId, usize)> {
    let name = "!".parse().expect("it is the lowest name");
    log.keys(PolicyId { owner, name }..).take_while(move |(policy, _)| policy.owner == owner)
}

fn check_room<E: Logged<Key = PolicyId>>(
    log: &AppendLog<E>,
    policy: PolicyId,
    (of_owner_max, of_all_max): (usize, usize),
) -> Result<(), Refusal> {
    let own: usize = policies_of(log, policy.owner).map(|(_, count)| count).sum();
    let has_room = own < of_owner_max && (policy.owner.is_none() || log.all().len() < of_all_max);
    ensure(has_room, OutcomeCode::LimitReached)
}
