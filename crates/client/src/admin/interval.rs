//! Reads and changes the settlement interval while the cluster runs.

use tributary_chain::Action;
use tributary_chain::set_rules::SetSettlement;
use tributary_types::ChainId;
use tributary_wire::query::{AnswerValue, Query};

use crate::admin::operations::operation;
use crate::errors::AskError;
use crate::{Admin, AsOf, RulesChanged, RulesError};

impl Admin<'_> {
    /// How often a chain settles. With a router or node up to release 0.3, it is the genesis's value.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn settlement_interval_ms(self, chain: ChainId) -> Result<u64, AskError> {
        let query = Query::SettlementInterval;
        let answer = self.client.read_as(chain, query, "the interval", |value| match value {
            AnswerValue::SettlementInterval(interval_ms) => Some(interval_ms),
            _ => None,
        });
        match answer.await {
            Err(error) if error.is_undecodable() => {
                Ok(self.client.genesis().parameters.settlement_interval_ms)
            }
            answer => Ok(answer?.value),
        }
    }

    /// The orders for all chains with another interval. Under a charter, a resolution must have these.
    ///
    /// # Errors
    /// [`RulesError`] if a chain does not answer, or has rules before version 9.
    pub async fn orders_for_settlement(
        self,
        interval_ms: u64,
    ) -> Result<Vec<SetSettlement>, RulesError> {
        let mut orders = Vec::new();
        for AsOf { chain, value, .. } in self.rules().await? {
            let set = SetSettlement { chain, interval_ms };
            if value.version < Action::SetSettlement(set).info().first_rules {
                return Err(RulesError::NotUpgraded(chain));
            }
            if self.settlement_interval_ms(chain).await? != interval_ms {
                orders.push(set);
            }
        }
        orders.sort_by_key(|it| it.chain == self.client.genesis().hf_chain());
        Ok(orders)
    }

    /// Sends such orders to their chains, one after the other. Only an operator may do so.
    ///
    /// # Errors
    /// [`RulesError::Operation`] for the first that fails. Those before it stay in force.
    pub async fn order_settlement(
        self,
        orders: &[SetSettlement],
    ) -> Result<Vec<RulesChanged>, RulesError> {
        let mut changed = Vec::new();
        for set in orders {
            let operation = operation(Action::SetSettlement(*set));
            let id = operation.id;
            let outcome = self.commit_operation(operation).await;
            let outcome = outcome.map_err(|it| RulesError::Operation(set.chain, it))?;
            changed.push(RulesChanged { id, outcome });
        }
        Ok(changed)
    }
}
