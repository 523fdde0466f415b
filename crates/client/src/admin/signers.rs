//! The keys of an account: k of n signers, and their reset.

use tributary_chain::Action;
use tributary_chain::signers::SignersOrder;
use tributary_ledger::signers::AccountSigners;
use tributary_types::{AccountId, OutcomeCode, TimeMs};
use tributary_wire::query::{AnswerValue, Query};

use crate::admin::operations::operation;
use crate::{Admin, AskError, Client, OperationError, Request, wall_clock};

/// A chain's time may be this far behind the caller's.
const CLOCK_MARGIN_MS: u64 = 600_000;

impl Admin<'_> {
    /// The keys of a customer's account; `None` if it has none. For an account of another institution it
    /// is `None` too, unless a reset is requested.
    ///
    /// # Errors
    /// [`AskError`] if its chain does not answer. Programs of release 0.2 refuse the request.
    pub async fn signers(self, account: AccountId) -> Result<Option<AccountSigners>, AskError> {
        let read = self.client.following(|client| async move {
            let (chain, query) = (client.chain_of(account), Query::Signers(account));
            let answer = client.read_as(chain, query, "signers", |value| match value {
                AnswerValue::Signers(found) => Some(found),
                _ => None,
            });
            answer.await
        });
        Ok(read.await?.value)
    }

    /// Changes the keys of an account, or takes a step of their reset.
    ///
    /// # Errors
    /// [`OperationError`]. The code is `status_conflict` if the keys or the reset have changed since
    /// the order was made, also by this order. It is `unauthorized` for a reset that the owner has not
    /// allowed, whose delay is not over, or that was requested before a restore.
    pub async fn change_signers(self, order: SignersOrder) -> Result<(), OperationError> {
        match self.commit_operation(operation(Action::ChangeSigners(Box::new(order)))).await {
            Err(OperationError::Refused { code: code @ OutcomeCode::StatusConflict, .. }) => {
                let reason =
                    "the keys or their reset have changed, perhaps by this same order".to_owned();
                Err(OperationError::Refused { code, reason })
            }
            result => result.map(drop),
        }
    }
}

/// # Pay: several signers
impl Client {
    /// The latest expiry with which a joint signature of this request is valid from now on. That is a
    /// little less than the time for which its key is kept. `None` if it has no key.
    #[must_use]
    pub fn joint_expiry(&self, request: &Request) -> Option<TimeMs> {
        let margin_ms = self.genesis().parameters.id_window_back_ms + CLOCK_MARGIN_MS;
        Some(wall_clock().plus_ms(request.terms().key?.keep_ms).minus_ms(margin_ms))
    }
}
