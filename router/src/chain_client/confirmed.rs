//! Reads from a chain whose leader is not believed. [`ConfirmedRead`] decides what counts.

use std::sync::Arc;

use tokio::time::Instant;
use tributary_decisions::reads::chain_trust::ChainTrust;
use tributary_decisions::reads::confirmed_read::ConfirmedRead;
use tributary_decisions::router::retry_state::{NextStep, RetryState};
use tributary_transport::witnesses::{self, Witnesses};
use tributary_wire::node::NodeError;
use tributary_wire::query::Answer;
use tributary_wire::router::RouterError;
use tributary_wire::witness::Committee;

use super::{ChainClient, READ_TIMEOUT_MS};
use crate::metric;

impl ChainClient {
    pub(super) async fn read_confirmed(
        &self,
        mut read: ConfirmedRead,
        first: Arc<Committee>,
        deadline: Instant,
    ) -> Result<Box<Answer>, RouterError> {
        let present = || {
            let committee = match self.trust() {
                ChainTrust::Proofs(committee) => committee,
                ChainTrust::Unknown | ChainTrust::Leader => Arc::clone(&first),
            };
            Witnesses { committee, leader: self.leader(), links: self.replicas.borrow().clone() }
        };
        let result = witnesses::confirm(&mut read, present, deadline).await;
        metric::confirmed_read(self.id, read.rounds());
        result.map_err(|error| self.read_error(&error))
    }

    /// What a front-end is told if a read ends with this error.
    pub(super) fn read_error(&self, error: &NodeError) -> RouterError {
        let mut state = RetryState::new(self.id, READ_TIMEOUT_MS);
        match state.handle_node_error(error) {
            NextStep::Fail(error) => error,
            NextStep::SameReplica { .. } | NextStep::OtherReplica(_) => state.timeout_error(),
        }
    }
}
