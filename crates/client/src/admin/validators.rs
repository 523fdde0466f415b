//! Reads and changes the validators of a chain.

use tributary_chain::Action;
use tributary_chain::succession::{ChangeValidators, ValidatorOrder};
use tributary_ledger::ValidatorsView;
use tributary_types::ChainId;
use tributary_wire::query::{AnswerValue, Query};

use crate::admin::operations::operation;
use crate::errors::{AskError, OperationError};
use crate::{Admin, AsOf};

impl Admin<'_> {
    /// The validators of a chain, and the change under way.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer. Older programs refuse the request.
    pub async fn validators(self, chain: ChainId) -> Result<AsOf<ValidatorsView>, AskError> {
        let answer = self.client.read_once(chain, Query::Validators).await?;
        let AnswerValue::Validators(view) = answer.value else {
            return Err(AskError::OtherAnswer { asked: "the validators" });
        };
        Ok(AsOf { chain, height: answer.height, time: answer.time, value: *view })
    }

    /// Gives a chain an order about its validators. Only an operator may do so. `Ok` means that it is
    /// recorded: the chain carries it out by itself, and [`Admin::validators`] shows how far it is.
    ///
    /// Call [`Admin::upgrade_rules`] first: the channel to a chain with older rules would stall.
    ///
    /// # Errors
    /// [`OperationError`].
    pub async fn change_validators(
        self,
        chain: ChainId,
        order: ValidatorOrder,
    ) -> Result<(), OperationError> {
        let action = Action::ChangeValidators(ChangeValidators { chain, order });
        self.commit_operation(operation(action)).await.map(drop)
    }
}
