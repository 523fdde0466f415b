//! Policies, the profiles of customers, the orders of regulators, quotas, and the keys of dealers.
//!
//! | module | |
//! | --- | --- |
//! | [`changes`] | the HF chain publishes, releases and appoints, and the user chains follow it |
//! | [`profiles`] | a customer's level and tags, and what it has paid and received in the day and month |
//! | [`checks`] | applies the policies to a payment |
//! | [`exchanges`] | applies them to both ends and to each leg of an exchange |
//! | [`transactions`] | applies them to each payer and payee of a transaction |
//! | [`fees`] | checks and books the fees that they demand |
//! | [`charges`] | keeps the cost of a payment to another chain open until the reply |
//! | [`embargoes`] | applies the cluster's policies to issues, and its embargoes to what was accepted earlier |
//! | [`legal_orders`] | executes orders, and keeps them for ever |
//! | [`restrictions`] | applies the orders in force to payments and to the proxies of merchants |
//! | [`read`] | the answers to queries |
//!
//! No part has a hash or a page before its first use. Until then a payment costs one branch for policies, and
//! one for orders in each check of parties or funds.

mod changes;
mod charges;
mod checks;
mod embargoes;
mod exchanges;
mod fees;
mod legal_orders;
mod profiles;
mod read;
mod restrictions;
mod transactions;

use serde::{Deserialize, Serialize};
use tributary_chain::compliance::InstitutionQuota;
use tributary_chain::policy::release::{Release, ReleasedPolicy};
use tributary_chain::policy::{PolicyId, PolicyVersion};
use tributary_chain::regulator::Regulator;
use tributary_types::{AccountId, ChainId, InstitutionId, Position, TimeMs, canonical};

pub(crate) use self::changes::{ComplianceNotice, Update};
pub(crate) use self::checks::{PolicyInput, PolicyWrites, sum_of};
pub(crate) use self::profiles::ProfileRow;
pub use self::read::{
    AccountCompliance, ComplianceAnswer, ComplianceQuery, ComplianceView, OrdersPage, Totals,
};
pub use self::restrictions::Restriction;
pub(crate) use self::transactions::TransactionWrites;
pub use crate::features::exchange::dealers::Dealers;
pub use legal_orders::ExecutedOrder;

use self::charges::Charge;
use self::restrictions::Restrictions;
use crate::collections::append_log::{AppendLog, Logged};
use crate::collections::expiring::ExpiringTable;
use crate::collections::hashed::Hashed;
use crate::ledger::Ledger;
use crate::state::parts::Optional;

/// Ascending. `None` stands for all institutions that are not listed.
pub type Quotas = Vec<(Option<InstitutionId>, InstitutionQuota)>;

#[derive(Debug, Clone)]
pub(crate) struct Compliance {
    pub(crate) in_force: Hashed<InForce>,
    /// Only the HF chain has them.
    pub(crate) versions: AppendLog<PublishedVersion>,
    pub(crate) releases: AppendLog<AppliedRelease>,
    pub(crate) profiles: ExpiringTable<ProfileRow>,
    /// For each row of the accounts, the probable row of its profile. Execution does not depend on it.
    pub(crate) profile_hints: Vec<u32>,
    pub(crate) orders: ExpiringTable<ExecutedOrder>,
    /// Derived from the orders.
    pub(crate) restrictions: Restrictions,
    pub(crate) charges: ExpiringTable<Charge>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct InForce {
    /// From the first notice on. Relays of release 0.1 cannot carry one.
    pub(crate) has_begun: bool,
    /// Ascending by id.
    policies: Vec<ReleasedPolicy>,
    /// Ascending by name.
    regulators: Vec<Regulator>,
    quotas: Quotas,
    pub(crate) dealers: Dealers,
    /// On the HF chain, ascending: the merchants whose proxies on these chains must still hear of an order.
    unannounced: Vec<(ChainId, AccountId)>,
}
canonical!(InForce {
    has_begun: bool,
    policies: Vec<ReleasedPolicy>,
    regulators: Vec<Regulator>,
    quotas: Quotas,
    dealers: Dealers,
    unannounced: Vec<(ChainId, AccountId)>,
});

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublishedVersion {
    pub table: PolicyVersion,
    pub time: TimeMs,
}
canonical!(PublishedVersion { table: PolicyVersion, time: TimeMs });

/// A release as one chain has applied it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppliedRelease {
    pub release: Release,
    /// It holds for the outcomes of this chain from this position on.
    pub since: Position,
    pub time: TimeMs,
}
canonical!(AppliedRelease { release: Release, since: Position, time: TimeMs });

impl Default for Compliance {
    fn default() -> Self {
        let (versions, releases, profiles, profile_hints, orders, restrictions, charges) =
            Default::default();
        let in_force = Hashed::new(InForce::default());
        Self {
            in_force,
            versions,
            releases,
            profiles,
            profile_hints,
            orders,
            restrictions,
            charges,
        }
    }
}

impl Compliance {
    #[inline(always)]
    pub(crate) fn policies(&self) -> &[ReleasedPolicy] {
        &self.in_force.get().policies
    }
}

impl Optional for InForce {
    fn is_absent(&self) -> bool {
        !self.has_begun && self.unannounced.is_empty()
    }
}

impl Logged for PublishedVersion {
    const TAG: &'static [u8] = b"versions";
    type Key = PolicyId;

    fn key(&self) -> PolicyId {
        self.table.policy
    }
}

impl Logged for AppliedRelease {
    const TAG: &'static [u8] = b"releases";
    type Key = PolicyId;

    fn key(&self) -> PolicyId {
        self.release.policy
    }
}

impl Ledger {
    /// Execution does not read it: a replica applies it when it admits a batch.
    #[must_use]
    pub fn quota_of(&self, institution: InstitutionId) -> Option<InstitutionQuota> {
        let quotas = self.quotas();
        let of = |holder| quotas.binary_search_by_key(&holder, |it| it.0).ok();
        of(Some(institution)).or_else(|| of(None)).map(|place| quotas[place].1)
    }

    #[must_use]
    pub const fn quotas(&self) -> &Quotas {
        &self.core.compliance.in_force.get().quotas
    }
}
