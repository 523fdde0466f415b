//! The calls by which moves and removals respect what the chains' validators tolerate.

use tributary_chain::resolution::AdminAction;
use tributary_ledger::governance::Needed;
use tributary_ledger::rules_version::RULES_WITH_STATED_NODES;
use tributary_wire::query::{AnswerValue, Query};

use crate::{Admin, AskError};

impl Admin<'_> {
    /// The agreement that an action needs now. That of a move depends on the validators of both chains.
    /// `None` if no resolution can allow the action.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer. Programs of release 0.3 refuse the request.
    pub async fn needed(self, action: &AdminAction) -> Result<Option<Needed>, AskError> {
        let chain = action.chain(self.client.genesis().hf_chain());
        let query = Query::Needed(Box::new(action.clone()));
        let answer = self.client.read_as(chain, query, "the approvals", |value| match value {
            AnswerValue::Needed(needed) => Some(needed.map(|it| *it)),
            _ => None,
        });
        Ok(answer.await?.value)
    }

    /// Whether the HF chain takes [`Action::StateNodes`](crate::Action::StateNodes), and refuses a
    /// removal that would break a quorum.
    ///
    /// # Errors
    /// [`AskError`] if it does not answer.
    pub async fn guards_quorums(self) -> Result<bool, AskError> {
        let rules = self.rules_of(self.client.genesis().hf_chain()).await?;
        Ok(rules.value.version >= RULES_WITH_STATED_NODES)
    }
}
