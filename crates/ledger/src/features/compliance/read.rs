//! The answers to queries about policies, profiles and orders.
//!
//! An institution reads the cluster's policies, its own, and all about its own accounts. An auditor reads everything.

use serde::{Deserialize, Serialize};
use tributary_chain::policy::PolicyId;
use tributary_chain::policy::profile::Profile;
use tributary_chain::policy::release::Release;
use tributary_chain::policy::rule::Tested;
use tributary_chain::policy::ruling::Ruling;
use tributary_chain::regulator::Regulator;
use tributary_chain::terms::SPLIT_LEGS_MAX;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, AssetId, InstitutionId, Position};

use super::changes::policies_of;
use super::legal_orders::of_account;
use super::profiles::Periods;
use super::{AppliedRelease, Dealers, ExecutedOrder, PublishedVersion, Quotas, Restriction};
use crate::collections::expiring::Entry as _;
use crate::features::clearing::Viewer;
use crate::ledger::{ChainState, Ledger};

const VERSIONS_PER_PAGE: usize = 16;
/// Of releases, and of the orders that are looked at.
const ENTRIES_PER_PAGE: usize = 1_024;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ComplianceQuery {
    /// What is in force on the chain that is asked.
    InForce,
    /// One page of a policy's versions after this one, on the HF chain.
    Versions { policy: PolicyId, after: u32 },
    /// One page of a policy's releases after so many, as the chain that is asked has applied them.
    Releases { policy: PolicyId, skipped: u32 },
    /// The versions that an account had for the outcome at this position of the chain that is asked.
    Applied { account: AccountId, asset: AssetId, position: Position },
    /// A customer on its chain, or a merchant on the HF chain.
    Account(AccountId),
    /// What the policies of this account, the payer's or the payee's, would say now. `legs` is one payment, or
    /// all legs of a split.
    Ruling { account: AccountId, legs: Vec<Payment> },
    /// One page of the orders about the accounts of the chain that is asked. `from` is [`OrdersPage::next`].
    Orders { from: Option<(u128, u128)> },
    /// All orders about a customer on its chain, or about a merchant on the HF chain.
    OrdersAbout(AccountId),
}

/// What the viewer may not read seems absent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ComplianceAnswer {
    InForce(ComplianceView),
    Versions(Vec<PublishedVersion>),
    Releases(Vec<AppliedRelease>),
    Applied(Vec<(PolicyId, u32)>),
    Account(Option<AccountCompliance>),
    /// `None` if the account is not here, or not in the payment.
    Ruling(Option<Ruling>),
    /// Also to [`ComplianceQuery::OrdersAbout`].
    Orders(OrdersPage),
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ComplianceView {
    /// Ascending, each with its newest version. Only the HF chain has them.
    pub published: Vec<(PolicyId, u32)>,
    /// Ascending by policy.
    pub releases: Vec<Release>,
    pub regulators: Vec<Regulator>,
    pub quotas: Quotas,
    pub dealers: Dealers,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountCompliance {
    pub profile: Profile,
    /// `None` if no rule has ever needed them.
    pub totals: Option<Totals>,
    pub restriction: Restriction,
    /// The versions that it has now.
    pub policies: Vec<(PolicyId, u32)>,
}

/// What counts towards an account's limits, at the time of the block.
/// From version 9 of the rules on, that includes the fees of its institution's own policies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Totals {
    pub paid_today: Amount,
    pub paid_this_month: Amount,
    pub received_today: Amount,
    pub received_this_month: Amount,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrdersPage {
    /// Ascending by account. A page can be empty and have a next one.
    pub orders: Vec<ExecutedOrder>,
    pub next: Option<(u128, u128)>,
}

impl ComplianceQuery {
    /// The account that only its institution and auditors may ask about.
    #[must_use]
    pub const fn account(&self) -> Option<AccountId> {
        match *self {
            Self::Applied { account, .. }
            | Self::Account(account)
            | Self::Ruling { account, .. }
            | Self::OrdersAbout(account) => Some(account),
            Self::InForce | Self::Versions { .. } | Self::Releases { .. } | Self::Orders { .. } => {
                None
            }
        }
    }

    /// The account whose present chain must answer.
    #[must_use]
    pub const fn home(&self) -> Option<AccountId> {
        if matches!(self, Self::Applied { .. }) { None } else { self.account() }
    }
}

impl Ledger {
    #[must_use]
    pub fn read_compliance(&self, viewer: Viewer, query: &ComplianceQuery) -> ComplianceAnswer {
        let state = &self.core.compliance;
        let own = query.account().filter(|account| covers(viewer, Some(account.institution())));
        match query {
            ComplianceQuery::InForce => ComplianceAnswer::InForce(self.compliance_view(viewer)),
            ComplianceQuery::Versions { policy, after } => {
                let page = state.versions.of(policy).skip(*after as usize).take(VERSIONS_PER_PAGE);
                let page = page.filter(|_| covers(viewer, policy.owner));
                ComplianceAnswer::Versions(page.cloned().collect())
            }
            ComplianceQuery::Releases { policy, skipped } => {
                let page = state.releases.of(policy).skip(*skipped as usize).take(ENTRIES_PER_PAGE);
                let page = page.filter(|_| covers(viewer, policy.owner));
                ComplianceAnswer::Releases(page.copied().collect())
            }
            ComplianceQuery::Applied { asset, position, .. } => {
                let applied = own.map(|account| self.versions_at(account, *asset, Some(*position)));
                ComplianceAnswer::Applied(applied.unwrap_or_default())
            }
            ComplianceQuery::Account(_) => {
                ComplianceAnswer::Account(own.and_then(|account| self.account_compliance(account)))
            }
            ComplianceQuery::Ruling { legs, .. } => {
                ComplianceAnswer::Ruling(own.and_then(|account| self.ruling(account, legs)))
            }
            ComplianceQuery::Orders { from } => {
                let mut all = state.orders.range(from.unwrap_or_default()..=(u128::MAX, u128::MAX));
                let is_own = |it: &&ExecutedOrder| covers(viewer, Some(it.institution()));
                let orders = all.by_ref().take(ENTRIES_PER_PAGE).filter(is_own).copied().collect();
                // The place would tell of another institution's account.
                let next = all.find(is_own).map(|it| it.key());
                ComplianceAnswer::Orders(OrdersPage { orders, next })
            }
            ComplianceQuery::OrdersAbout(_) => {
                let orders = own.into_iter().flat_map(|it| state.orders.range(of_account(it)));
                ComplianceAnswer::Orders(OrdersPage {
                    orders: orders.copied().collect(),
                    next: None,
                })
            }
        }
    }

    fn compliance_view(&self, viewer: Viewer) -> ComplianceView {
        if viewer == Viewer::Public {
            return ComplianceView::default();
        }
        let (state, in_force) = (&self.core.compliance, self.core.compliance.in_force.get());
        let published = state.versions.keys(..).filter(|(policy, _)| covers(viewer, policy.owner));
        let newest = |(policy, count): (&PolicyId, usize)| Some((*policy, count.try_into().ok()?));
        let releases = in_force.policies.iter().map(|it| it.release);
        ComplianceView {
            dealers: self.core.compliance.in_force.get().dealers.clone(),
            published: published.filter_map(newest).collect(),
            releases: releases.filter(|it| covers(viewer, it.policy.owner)).collect(),
            regulators: in_force.regulators.clone(),
            quotas: in_force.quotas.clone(),
        }
    }

    /// `None` stands for now.
    fn versions_at(
        &self,
        account: AccountId,
        asset: AssetId,
        position: Option<Position>,
    ) -> Vec<(PolicyId, u32)> {
        let log = &self.core.compliance.releases;
        let policies = [None, Some(account.institution())].into_iter();
        let version = |(policy, _): (&PolicyId, usize)| {
            let applied = log.of(policy).rfind(|it| position.is_none_or(|at| it.since <= at))?;
            Some((*policy, applied.release.version_for(policy.number(), account, asset)?))
        };
        policies.flat_map(|owner| policies_of(log, owner)).filter_map(version).collect()
    }

    fn account_compliance(&self, id: AccountId) -> Option<AccountCompliance> {
        let state = &self.core.compliance;
        let customer = self.core.accounts.get(id).filter(|it| id.is_user() && it.is_live());
        let asset = customer.map(|it| it.asset).or_else(|| Some(self.merchant(&id)?.asset))?;
        let row = state.profiles.get(id.get());
        let totals = row.and_then(|row| row.periods).zip(customer).map(|(stored, account)| {
            let renewed = Periods::renewed(Some(&stored), account, self.header.time);
            let Periods { day, month } = renewed.unwrap_or(stored);
            Totals {
                paid_today: day.paid(account),
                paid_this_month: month.paid(account),
                received_today: day.received(account),
                received_this_month: month.received(account),
            }
        });
        Some(AccountCompliance {
            profile: row.map(|row| row.profile.clone()).unwrap_or_default(),
            totals,
            restriction: state.restrictions.of(id).unwrap_or_default(),
            policies: self.versions_at(id, asset, None),
        })
    }

    fn ruling(&self, account: AccountId, legs: &[Payment]) -> Option<Ruling> {
        let first = legs.first().filter(|_| legs.len() <= SPLIT_LEGS_MAX)?;
        let tested = match (account.is_user(), account == first.debit) {
            (false, is_payer) => return is_payer.then(|| self.core.rule_on_merchant(legs)),
            (true, true) => Tested::Payer,
            (true, false) => Some(Tested::Payee).filter(|_| account == first.credit)?,
        };
        let ChainState::User(user) = &self.chain_state else { return None };
        let number = self.core.accounts.debit_row(account, None).ok()?;
        Some(user.rule_on(&self.core, self.header.time, tested, legs, number).0)
    }
}

/// Whether the viewer may read what this institution owns, or what is the cluster's.
fn covers(viewer: Viewer, owner: Option<InstitutionId>) -> bool {
    match viewer {
        Viewer::Auditor => true,
        Viewer::Institution(own) => owner.is_none_or(|owner| owner == own),
        Viewer::Public => false,
    }
}
