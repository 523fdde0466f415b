//! Policies, regulators and the keys of dealers: the HF chain publishes, releases and appoints, and tells the user chains.
//!
//! The model uses the types of policies and orders as plain data. It knows no quotas, and no limit on the number
//! or size of policies, orders and reserved fees.

mod charges;
mod checks;
mod customers;
mod embargoes;
mod exchanges;
mod orders;
mod rules;
mod transactions;

use std::collections::BTreeMap;

use tributary_chain::Message;
use tributary_chain::compliance::ComplianceChange;
use tributary_chain::message::MerchantNotice;
use tributary_chain::policy::release::Release;
use tributary_chain::policy::{PolicyId, PolicyVersion};
use tributary_chain::quote::DealerKey;
use tributary_chain::regulator::Regulator;
use tributary_chain::set_rules::SetRules;
use tributary_types::OutcomeCode::{
    Malformed, RegistryConflict, Unauthorized, WeakKey, WrongChain,
};
use tributary_types::{AccountClass, AccountId, ChainId, InstitutionId, PublicKey};

pub(crate) use self::checks::Passed;
pub(crate) use self::customers::Counters;
pub(crate) use self::orders::Executed;
use crate::model::chain::{Chain, Refused};
use crate::model::difference::{Difference, expect};
use crate::model::growth::Note;
use crate::model::operations::check_right;

/// Most accounts in one change of a dealer's key.
const DEALER_ACCOUNTS_MAX: usize = 64;

#[derive(Debug, Clone, Default)]
pub(crate) struct Compliance {
    pub(crate) in_force: InForce,
    charges: Vec<charges::Charge>,
    /// On the HF chain only, from version 1 on.
    pub(super) versions: BTreeMap<PolicyId, Vec<PolicyVersion>>,
    /// Oldest first for each account.
    pub(crate) orders: BTreeMap<AccountId, Vec<Executed>>,
    /// On the HF chain only: what each joining chain has been sent.
    copies: BTreeMap<ChainId, (InForce, BTreeMap<AccountId, MerchantNotice>)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct InForce {
    pub(crate) has_begun: bool,
    /// Each with the versions that it names.
    pub(super) releases: BTreeMap<PolicyId, (Release, Vec<PolicyVersion>)>,
    pub(super) regulators: Vec<Regulator>,
    pub(crate) dealers: BTreeMap<AccountId, PublicKey>,
}

/// What the HF chain tells a user chain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Update {
    Policy(Release, Vec<PolicyVersion>),
    /// All other policies are withdrawn.
    Only(Vec<PolicyId>),
    Regulators(Vec<Regulator>),
    Quotas,
    DealerKey(DealerKey),
    /// No other account has a key.
    Dealers(Vec<(AccountId, PublicKey)>),
}

impl InForce {
    fn apply(&mut self, update: &Update) {
        self.has_begun = true;
        match update {
            Update::Policy(release, tables) if tables.is_empty() => {
                self.releases.remove(&release.policy);
            }
            Update::Policy(release, tables) => {
                self.releases.insert(release.policy, (*release, tables.clone()));
            }
            Update::Only(kept) => self.releases.retain(|policy, _| kept.contains(policy)),
            Update::Regulators(all) => self.regulators.clone_from(all),
            Update::Quotas => {}
            Update::DealerKey(DealerKey { accounts, key: Some(key) }) => {
                self.dealers.extend(accounts.iter().map(|account| (*account, *key)));
            }
            Update::DealerKey(revoked) => {
                self.dealers.retain(|it, _| !revoked.accounts.contains(it))
            }
            Update::Dealers(all) => self.dealers = all.iter().copied().collect(),
        }
    }
}

impl Chain {
    /// `has_right` counts only for what belongs to the cluster.
    pub(crate) fn change_compliance(
        &mut self,
        by: InstitutionId,
        change: &ComplianceChange,
        has_right: bool,
    ) -> Result<(), Refused> {
        match owner_of(change) {
            None => check_right(has_right)?,
            Some(owner) if owner != by || self.governance.is_suspended(by) => {
                return self.tally(Err((Unauthorized, "policies: change refused, not the owner")));
            }
            Some(_) => check_right(
                self.compliance.in_force.has_begun
                    || self.governance.charter.is_some()
                    || self.registry.is_operator(by),
            )?,
        }
        let (update, line) = match change {
            ComplianceChange::Publish(table) => return self.publish_version(table),
            ComplianceChange::Release(release) => self.check_release(*release)?,
            ComplianceChange::Appoint(regulator) => self.appoint(regulator)?,
            ComplianceChange::SetQuota(_) => return Err(WrongChain.into()),
            ComplianceChange::SetDealerKey(change) => self.check_dealer_key(change)?,
        };
        self.announce(&Note::Compliance(update.clone(), self.version_in_notices()).into())?;
        self.compliance.in_force.apply(&update);
        self.tally(Ok(line))
    }

    fn publish_version(&mut self, table: &PolicyVersion) -> Result<(), Refused> {
        if !rules::is_well_formed(table) {
            return self.tally(Err((Malformed, "policies: version refused, malformed")));
        }
        let known = self.compliance.versions.get(&table.policy).map_or(&[][..], Vec::as_slice);
        if known.contains(table) {
            return Ok(());
        }
        if table.version as usize != known.len() + 1 {
            return self.tally(Err((RegistryConflict, "policies: version refused, not the next")));
        }
        table
            .rules
            .iter()
            .filter_map(|it| it.when.asset)
            .try_for_each(|it| self.check_asset(it))?;
        self.compliance.versions.entry(table.policy).or_default().push(table.clone());
        self.tally(Ok("policies: published"))
    }

    fn check_release(&self, release: Release) -> Result<(Update, &'static str), Refused> {
        let Release { policy, scope, version, canary } = release;
        if canary.is_some_and(|it| it.share == 0 || it.share >= rules::SHARES)
            || canary.is_some_and(|it| Some(it.version) == version)
            || scope.slots.is_some_and(|(first, last)| first > last)
            || policy.owner.zip(scope.institution).is_some_and(|(owner, bound)| owner != bound)
        {
            return Err(Malformed.into());
        }
        scope.asset.iter().try_for_each(|it| self.check_asset(*it))?;
        self.check_institutions(scope.institution.as_slice())?;
        let mut tables = Vec::new();
        for number in [version, canary.map(|it| it.version)].into_iter().flatten() {
            let mut known = self.compliance.versions.get(&policy).into_iter().flatten();
            tables.push(known.find(|it| it.version == number).ok_or(RegistryConflict)?.clone());
        }
        let line = match (version, canary, policy.owner) {
            (None, None, _) if !self.compliance.in_force.releases.contains_key(&policy) => {
                return Err(RegistryConflict.into());
            }
            (None, None, _) => "policies: withdrawn",
            (_, Some(_), _) => "policies: released with a canary",
            (.., Some(_)) => "policies: released by an institution",
            _ => "policies: released",
        };
        Ok((Update::Policy(release, tables), line))
    }

    fn appoint(&self, new: &Regulator) -> Result<(Update, &'static str), Refused> {
        if !rules::can_approve(&new.signers) || new.institutions.windows(2).any(|it| it[0] >= it[1])
        {
            return Err(Malformed.into());
        }
        self.check_institutions(&new.institutions)?;
        let known = self.compliance.in_force.regulators.iter().chain([new]);
        let by_name: BTreeMap<_, _> = known.map(|it| (it.name, it.clone())).collect();
        let all = by_name.into_values().filter(|it| !it.institutions.is_empty()).collect();
        let line = match new.institutions.is_empty() {
            true => "orders: regulator dismissed",
            false => "orders: regulator appointed",
        };
        Ok((Update::Regulators(all), line))
    }

    fn check_dealer_key(&mut self, change: &DealerKey) -> Result<(Update, &'static str), Refused> {
        let DealerKey { accounts, key } = change;
        let is_own = |it: &AccountId| {
            it.class() == AccountClass::Hf && it.institution() == accounts[0].institution()
        };
        if accounts.len() > DEALER_ACCOUNTS_MAX || !accounts.iter().all(is_own) {
            self.tally(Err((Malformed, "dealers: key refused, not own merchants")))?;
        }
        let line = match key {
            Some(key) if key.is_weak() => return Err(WeakKey.into()),
            _ if accounts.is_empty() => "dealers: allowed by the operator",
            Some(_) => "dealers: key set",
            None => "dealers: key revoked",
        };
        Ok((Update::DealerKey(change.clone()), line))
    }

    fn check_institutions(&self, all: &[InstitutionId]) -> Result<(), Refused> {
        let are_known = all.iter().all(|it| self.registry.institutions.contains_key(it));
        if are_known { Ok(()) } else { Err(RegistryConflict.into()) }
    }

    /// It holds from the next block on, and brings the HF chain's version of the rules.
    pub(crate) fn take_update(&mut self, update: &Update, rules: u64) {
        if !self.version().has_compliance {
            self.block.new_rules.push(SetRules { chain: self.id, version: rules, limits: None });
            self.block.authority.policy_arrived_with = Some(rules);
        }
        self.block.updates.push(update.clone());
    }

    pub(crate) fn apply_updates(&mut self) {
        for update in std::mem::take(&mut self.block.updates) {
            self.compliance.in_force.apply(&update);
        }
    }

    /// The ledger chooses when it sends what to a joining chain.
    pub(crate) fn copy_to(&mut self, chain: ChainId, message: &Message, note: Option<&Note>) {
        let (in_force, merchants) = self.compliance.copies.entry(chain).or_default();
        match (message, note) {
            (Message::Merchant(notice), _) => _ = merchants.insert(notice.account, *notice),
            (_, Some(Note::Compliance(update, _))) => in_force.apply(update),
            _ => {}
        }
    }

    /// A chain becomes active only after it was sent all that is in force.
    pub(crate) fn check_copy(&mut self, chain: ChainId) -> Result<(), Difference> {
        let (here, own) = ((self.id, self.block.height), &mut self.compliance);
        let (in_force, merchants) = own.copies.remove(&chain).unwrap_or_default();
        expect(here, "the policies and regulators of a new chain", &own.in_force, &in_force)?;
        for account in self.compliance.orders.keys() {
            let notice =
                self.merchants.get(account).map(|it| self.notice_of_merchant(*account, it));
            expect(here, "a merchant on a new chain", &notice.as_ref(), &merchants.get(account))?;
        }
        if !in_force.releases.is_empty() {
            self.block.seen.push("policies: reach a joining chain");
        }
        if !in_force.dealers.is_empty() {
            self.block.seen.push("dealers: reach a joining chain");
        }
        Ok(())
    }
}

/// `None` for what belongs to the cluster.
pub(crate) fn owner_of(change: &ComplianceChange) -> Option<InstitutionId> {
    match change {
        ComplianceChange::Publish(table) => table.policy.owner,
        ComplianceChange::Release(release) => release.policy.owner,
        ComplianceChange::SetDealerKey(change) => {
            change.accounts.first().map(|it| it.institution())
        }
        ComplianceChange::Appoint(_) | ComplianceChange::SetQuota(_) => None,
    }
}
