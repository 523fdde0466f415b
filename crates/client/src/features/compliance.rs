//! Policies, the levels and tags of customers, the orders of regulators, and quotas.
//!
//! [`Client::compliance`] has the calls. They need version 8 of the rules, and older programs refuse them.

mod legal_orders;
mod policies;
pub(crate) mod reasons;
mod rulings;

use tributary_chain::Action;
use tributary_types::{AccountId, ChainId};
use tributary_wire::query::{AnswerValue, Query};

pub use tributary_chain::compliance::{ComplianceChange, InstitutionQuota, QuotaChange};
pub use tributary_chain::policy::profile::{Profile, ProfileChange, TAGS_MAX};
pub use tributary_chain::policy::release::{Canary, Release, ReleasedPolicy, SHARE_UNIT, Scope};
pub use tributary_chain::policy::rule::{
    Conditions, Consequence, Facts, FeeRate, Kinds, RATE_UNIT, Rule, RuleError, RuleName, Tested,
};
pub use tributary_chain::policy::ruling::{Fee, Ruling};
pub use tributary_chain::policy::{PolicyError, PolicyId, PolicyVersion};
pub use tributary_chain::quote::DealerKey;
pub use tributary_chain::regulator::{
    Measure, Order as RegulatorOrder, OrderName, Regulator, SignedOrder,
};
pub use tributary_ledger::compliance::{
    AccountCompliance, AppliedRelease, ComplianceView, Dealers, ExecutedOrder, PublishedVersion,
    Quotas, Restriction, Totals,
};
use tributary_ledger::compliance::{ComplianceAnswer, ComplianceQuery};
pub use tributary_types::RuleId;

pub use self::rulings::NamedRule;
use crate::{AsOf, AskError, Client, OperationError, operation};

/// The calls about compliance. [`Client::compliance`] returns this.
///
/// | subject | methods |
/// | --- | --- |
/// | policies | [`publish`](Self::publish), [`release`](Self::release), [`withdraw`](Self::withdraw), [`in_force`](Self::in_force), [`versions`](Self::versions), [`releases`](Self::releases) |
/// | accounts | [`change_profile`](Self::change_profile), [`account`](Self::account) |
/// | payments | [`ruling`](Self::ruling), [`rule_of`](Self::rule_of), [`versions_at`](Self::versions_at), [`fees`](Self::fees) |
/// | regulators | [`appoint`](Self::appoint), [`enforce`](Self::enforce), [`orders`](Self::orders), [`prove_order`](Self::prove_order) |
/// | quotas | [`set_quota`](Self::set_quota) |
/// | dealers | [`set_dealer_key`](Self::set_dealer_key) |
///
/// Under a charter, a change without an [owner](ComplianceChange::owner) needs a resolution first. It converts
/// into the [`AdminAction`](crate::AdminAction) to propose.
#[derive(Debug, Clone, Copy)]
pub struct Compliance<'a> {
    client: &'a Client,
}

/// # Compliance
impl Client {
    /// The calls about policies and orders. The client's certificate decides which of them succeed.
    #[must_use]
    pub const fn compliance(&self) -> Compliance<'_> {
        Compliance { client: self }
    }
}

impl Compliance<'_> {
    /// Executes a change, and waits until every chain has it.
    ///
    /// # Errors
    /// [`OperationError`].
    pub async fn change(self, change: ComplianceChange) -> Result<(), OperationError> {
        self.client.admin().apply(operation(Action::ChangeCompliance(Box::new(change)))).await
    }

    /// Appoints a regulator, or replaces the one of the same name. Without institutions, it is dismissed.
    ///
    /// # Errors
    /// [`OperationError`].
    pub async fn appoint(self, regulator: Regulator) -> Result<(), OperationError> {
        self.change(ComplianceChange::Appoint(regulator)).await
    }

    /// Sets or removes a quota.
    ///
    /// # Errors
    /// [`OperationError`].
    pub async fn set_quota(self, change: QuotaChange) -> Result<(), OperationError> {
        self.change(ComplianceChange::SetQuota(change)).await
    }

    /// Sets or revokes the key that signs quotes for merchants of the certificate's institution.
    ///
    /// # Errors
    /// [`OperationError`].
    pub async fn set_dealer_key(self, change: DealerKey) -> Result<(), OperationError> {
        self.change(ComplianceChange::SetDealerKey(change)).await
    }

    /// Changes the level and the tags of one of the institution's customers.
    ///
    /// # Errors
    /// [`OperationError`].
    pub async fn change_profile(self, change: ProfileChange) -> Result<(), OperationError> {
        self.client.admin().apply(operation(Action::ChangeProfile(Box::new(change)))).await
    }

    /// The policies that the certificate may read, the regulators, quotas and dealers, as the HF chain has them.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn in_force(self) -> Result<ComplianceView, AskError> {
        match self.ask_hf_chain(ComplianceQuery::InForce).await? {
            ComplianceAnswer::InForce(view) => Ok(view),
            _ => Err(OTHER_ANSWER),
        }
    }

    /// The profile, totals, restriction and policies of a customer or merchant. `None` if it does not exist.
    ///
    /// # Errors
    /// [`AskError`] if its chain does not answer, or if it is another institution's.
    pub async fn account(self, account: AccountId) -> Result<Option<AccountCompliance>, AskError> {
        match self.ask_home(account, ComplianceQuery::Account(account)).await? {
            ComplianceAnswer::Account(found) => Ok(found),
            _ => Err(OTHER_ANSWER),
        }
    }

    async fn ask_hf_chain(self, query: ComplianceQuery) -> Result<ComplianceAnswer, AskError> {
        self.ask(self.client.genesis().hf_chain(), query).await
    }

    /// Follows the account to its present chain.
    async fn ask_home(
        self,
        account: AccountId,
        query: ComplianceQuery,
    ) -> Result<ComplianceAnswer, AskError> {
        let query = &query;
        let read = self.client.following(|client| async move {
            client.compliance().ask(client.chain_of(account), query.clone()).await
        });
        read.await
    }

    async fn ask(
        self,
        chain: ChainId,
        query: ComplianceQuery,
    ) -> Result<ComplianceAnswer, AskError> {
        let read = self.client.read_as(chain, Query::Compliance(query), ASKED, |it| match it {
            AnswerValue::Compliance(answer) => Some(*answer),
            _ => None,
        });
        read.await.map(|AsOf { value, .. }| value)
    }
}

const ASKED: &str = "policies or orders";
const OTHER_ANSWER: AskError = AskError::OtherAnswer { asked: ASKED };
