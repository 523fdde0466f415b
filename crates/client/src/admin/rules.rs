//! Reads the rules of the chains, and upgrades them while the cluster runs.

use std::fmt;

use thiserror::Error;
use tokio::time::Instant;
use tributary_chain::Action;
use tributary_chain::set_rules::{SETTABLE_VERSIONS, SetRules, TermLimits};
use tributary_ledger::RulesView;
use tributary_ledger::rules_version::{RULES_MAX, RULES_OF_THIRD_RELEASE};
use tributary_types::{ChainId, PaymentId};
use tributary_wire::query::{AnswerValue, Query};
use tributary_wire::router::{Outcome, RouterReply, RouterRequest};

use crate::admin::operations::operation;
use crate::errors::{AskError, OperationError};
use crate::{Admin, AsOf};

/// A replica that is not known to support the newest rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct UnreadyReplica {
    /// Its chain.
    pub chain: ChainId,
    /// Its index in the validator set.
    pub validator: u16,
    /// The newest version that its program knows; `None` if it did not answer.
    pub knows: Option<u64>,
}

/// The operation that changed the rules of one chain, at the end of its block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct RulesChanged {
    /// [`Client::prove_payment`](crate::Client::prove_payment) proves it.
    pub id: PaymentId,
    /// Its chain and block.
    pub outcome: Outcome,
}

/// The rules are not changed on every chain. Repeating the call goes on with the rest.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RulesError {
    /// These replicas could stop at the switch, so their chains were not changed.
    #[error("not every replica knows rules version {RULES_MAX}: {}", list(.0))]
    Unready(Vec<UnreadyReplica>),
    /// The chain's version has no limits to set.
    #[error("chain {0} has no such limits yet: upgrade its rules first")]
    NotUpgraded(ChainId),
    /// This chain did not confirm the change.
    #[error("chain {0}: {1}")]
    Operation(ChainId, OperationError),
    /// A router or chain did not answer. Routers of release 0.1 refuse the request.
    #[error(transparent)]
    Ask(#[from] AskError),
    /// An upgrade was to skip the HF chain, or an unknown one.
    #[error("nothing is changed: chain {0} is no active user chain, so it cannot be skipped")]
    NotSkippable(ChainId),
}

impl Admin<'_> {
    /// The rules of every chain, ascending by chain.
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer. Programs of release 0.1 refuse the request.
    pub async fn rules(self) -> Result<Vec<AsOf<RulesView>>, AskError> {
        self.rules_where(|_| true).await
    }

    /// As [`Admin::rules`], but other chains than the wanted ones may be down.
    #[doc(hidden)]
    pub async fn rules_where(
        self,
        is_wanted: impl Fn(ChainId) -> bool,
    ) -> Result<Vec<AsOf<RulesView>>, AskError> {
        self.client.learn_added_chains().await?;
        let (mut all, mut chains) = (Vec::new(), self.client.chain_ids());
        chains.retain(|it| is_wanted(*it));
        for chain in chains {
            all.push(self.rules_of(chain).await?);
        }
        Ok(all)
    }

    pub(crate) async fn rules_of(self, chain: ChainId) -> Result<AsOf<RulesView>, AskError> {
        let answer = self.client.read_as(chain, Query::Rules, "rules", |value| match value {
            AnswerValue::Rules(rules) => Some(rules),
            _ => None,
        });
        answer.await
    }

    /// Checks that every replica answers and knows the newest rules, and that the router does.
    ///
    /// # Errors
    /// [`RulesError::Unready`], [`RulesError::Ask`].
    pub async fn check_rules_known(self) -> Result<(), RulesError> {
        self.check_rules_known_where(RULES_MAX, |_| true).await
    }

    async fn check_rules_known_where(
        self,
        needed: u64,
        is_wanted: impl Fn(ChainId) -> bool,
    ) -> Result<(), RulesError> {
        let deadline = Instant::now() + self.client.deadline();
        let reply =
            self.client.routers().ask_until_answered(&RouterRequest::KnownRules, deadline).await?;
        let RouterReply::KnownRules(answers) = reply else {
            return Err(AskError::OtherAnswer { asked: "the known rules" }.into());
        };
        let mut unready = Vec::new();
        if answers.iter().any(|it| self.client.genesis().chain(it.0).is_none()) {
            self.client.learn_added_chains().await?;
        }
        let mut chains = self.client.chain_ids();
        chains.retain(|it| is_wanted(*it));
        for chain in chains {
            let asked = answers.iter().filter(|it| it.0 == chain).map(|it| it.1).collect();
            for validator in self.validator_numbers(chain, asked).await? {
                let answer = answers.iter().find(|it| (it.0, it.1) == (chain, validator));
                let knows = answer.and_then(|answer| answer.2);
                if knows < Some(needed) {
                    unready.push(UnreadyReplica { chain, validator, knows });
                }
            }
        }
        if !unready.is_empty() {
            return Err(RulesError::Unready(unready));
        }
        let router_knows = match needed > RULES_OF_THIRD_RELEASE {
            true => self.router_knows_version_9(self.client.genesis().hf_chain()).await?,
            false => !self.client.routers().is_old(deadline).await,
        };
        if !router_knows {
            let reason = format!("the router does not know version {needed} of the rules");
            return Err(AskError::Refused(reason).into());
        }
        Ok(())
    }

    /// No message tells a router's version, so this sends one that only newer routers decode.
    pub(crate) async fn router_knows_version_9(self, chain: ChainId) -> Result<bool, AskError> {
        match self.client.read(chain, Query::AllActs(u64::MAX)).await {
            Err(error) if error.is_undecodable() => Ok(false),
            answer => answer.map(|_| true),
        }
    }

    /// The chain is asked only if the router's topology differs from the genesis. So a chain without
    /// a leader is reported by its replicas.
    async fn validator_numbers(
        self,
        chain: ChainId,
        asked: Vec<u16>,
    ) -> Result<Vec<u16>, AskError> {
        let count = self.client.genesis().chain(chain).map_or(0, |spec| spec.validators.len());
        let first: Vec<u16> = (0..).take(count).collect();
        if count > 0 && asked == first {
            return Ok(first);
        }
        match self.validators(chain).await {
            Ok(view) => Ok(view.value.validators.all().collect()),
            Err(AskError::Refused(_)) if count > 0 => Ok(first),
            Err(error) => Err(error),
        }
    }

    /// Switches every chain that has older rules to the newest ones. Only an operator may do so.
    /// **There is no way back**: older programs cannot run these chains afterwards.
    ///
    /// # Errors
    /// [`RulesError`].
    pub async fn upgrade_rules(self) -> Result<Vec<RulesChanged>, RulesError> {
        self.order_rules(&self.orders_for_upgrade().await?).await
    }

    /// What [`Admin::upgrade_rules`] would order. Under a charter, a resolution must have these.
    ///
    /// # Errors
    /// Those of [`Admin::check_rules_known`].
    pub async fn orders_for_upgrade(self) -> Result<Vec<SetRules>, RulesError> {
        self.orders_for_upgrade_without(&[]).await
    }

    /// As [`Admin::orders_for_upgrade`], but the skipped user chains are not asked, and keep their rules.
    ///
    /// # Errors
    /// Those of [`Admin::check_rules_known`], and [`RulesError::NotSkippable`].
    pub async fn orders_for_upgrade_without(
        self,
        skipped: &[ChainId],
    ) -> Result<Vec<SetRules>, RulesError> {
        let hf_chain = self.client.genesis().hf_chain();
        for chain in skipped {
            self.client.learn_added_chains().await?;
            if *chain == hf_chain || !self.client.chain_ids().contains(chain) {
                return Err(RulesError::NotSkippable(*chain));
            }
        }
        let is_wanted = |chain: ChainId| !skipped.contains(&chain);
        self.check_rules_known_where(RULES_MAX, is_wanted).await?;
        let mut all = self.rules_where(is_wanted).await?;
        // A chain below version 8 takes no ballot, so it comes before those that may need a resolution.
        all.sort_by_key(|it| (it.chain == hf_chain, it.value.version >= RULES_OF_THIRD_RELEASE));
        let old = all.into_iter().filter(|it| it.value.version < RULES_MAX);
        Ok(old.map(|it| SetRules { chain: it.chain, version: RULES_MAX, limits: None }).collect())
    }

    /// An added chain begins with version 7 of the rules. This switches such chains to the version
    /// that all chains of the genesis have, so that accounts lose no rule when they move there. Only
    /// an operator may do so.
    ///
    /// # Errors
    /// [`RulesError`]. After [`RulesError::Unready`], the chains that it does not name are switched.
    pub async fn upgrade_added_chains(self) -> Result<Vec<RulesChanged>, RulesError> {
        self.upgrade_added_among(&self.rules().await?).await
    }

    /// As [`Admin::upgrade_added_chains`], but asks only the chains whose `rules` are given.
    #[doc(hidden)]
    pub async fn upgrade_added_among(
        self,
        rules: &[AsOf<RulesView>],
    ) -> Result<Vec<RulesChanged>, RulesError> {
        let (first, mut added): (Vec<_>, Vec<_>) =
            rules.iter().partition(|it| self.client.genesis().chain(it.chain).is_some());
        let version = first.iter().map(|it| it.value.version).min().unwrap_or_default();
        added.retain(|it| it.value.version < version);
        if added.is_empty() {
            return Ok(Vec::new());
        }
        let added: Vec<_> = added.iter().map(|it| it.chain).collect();
        let unready = match self.check_rules_known_where(version, |it| added.contains(&it)).await {
            Err(RulesError::Unready(unready)) => unready,
            checked => checked.map(|()| Vec::new())?,
        };
        let mut changed = Vec::new();
        for chain in added {
            if unready.iter().all(|replica| replica.chain != chain) {
                changed.push(self.set_rules(SetRules { chain, version, limits: None }).await?);
            }
        }
        if unready.is_empty() { Ok(changed) } else { Err(RulesError::Unready(unready)) }
    }

    /// Changes the limits of keys, holds and refunds on every chain. Only an operator may do so.
    ///
    /// # Errors
    /// [`RulesError`].
    pub async fn change_limits(
        self,
        change: impl Fn(&mut TermLimits),
    ) -> Result<Vec<RulesChanged>, RulesError> {
        self.order_rules(&self.orders_for_limits(change).await?).await
    }

    /// What [`Admin::change_limits`] would order. Under a charter, a resolution must have these.
    ///
    /// # Errors
    /// [`RulesError`] if a chain does not answer, or has no such limits yet.
    pub async fn orders_for_limits(
        self,
        change: impl Fn(&mut TermLimits),
    ) -> Result<Vec<SetRules>, RulesError> {
        let mut orders = Vec::new();
        for AsOf { chain, value, .. } in self.rules().await? {
            let mut limits = value.limits.ok_or(RulesError::NotUpgraded(chain))?;
            change(&mut limits);
            if Some(limits) != value.limits {
                // A chain keeps its newer version, and every router can decode this one.
                let version = *SETTABLE_VERSIONS.start();
                orders.push(SetRules { chain, version, limits: Some(limits) });
            }
        }
        Ok(orders)
    }

    /// Sends such orders to their chains, one after the other.
    ///
    /// # Errors
    /// [`RulesError::Operation`] for the first that fails. Those before it stay in force.
    pub async fn order_rules(self, orders: &[SetRules]) -> Result<Vec<RulesChanged>, RulesError> {
        let mut changed = Vec::new();
        for set in orders {
            changed.push(self.set_rules(*set).await?);
        }
        Ok(changed)
    }

    async fn set_rules(self, set: SetRules) -> Result<RulesChanged, RulesError> {
        let operation = operation(Action::SetRules(set));
        let id = operation.id;
        let outcome = self.commit_operation(operation).await;
        Ok(RulesChanged {
            id,
            outcome: outcome.map_err(|it| RulesError::Operation(set.chain, it))?,
        })
    }
}

impl fmt::Display for UnreadyReplica {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "validator {} of chain {} ", self.validator, self.chain)?;
        match self.knows {
            Some(version) => write!(f, "knows only version {version}"),
            None => f.write_str("does not answer"),
        }
    }
}

fn list(replicas: &[UnreadyReplica]) -> String {
    replicas.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
}
