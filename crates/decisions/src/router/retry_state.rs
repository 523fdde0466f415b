//! Decides after each failed attempt whether to retry a request, and what to report in the end.
//!
//! A failed attempt either certainly did nothing, or may have executed. Once an attempt may have
//! executed, the outcome is unknown until a reply comes: an error of a later attempt says nothing
//! about the earlier one.

use tributary_types::ChainId;
use tributary_wire::node::NodeError;
use tributary_wire::router::RouterError;

/// The failed attempts of one request so far.
#[derive(Debug)]
pub struct RetryState {
    chain: ChainId,
    timeout_ms: u64,
    may_have_executed: bool,
    last: LastError,
}

#[derive(Debug)]
enum LastError {
    Overloaded { retry_after_ms: u64 },
    Other(String),
}

/// What to do after a failed attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NextStep {
    /// Stop, and report this error.
    Fail(RouterError),
    /// Try the same replica again, after at least this time.
    SameReplica { wait_ms: u64 },
    /// Try another replica: this validator, if the leader is known.
    OtherReplica(Option<u16>),
}

impl RetryState {
    /// Whether an attempt has had no clear answer.
    #[must_use]
    pub const fn may_have_executed(&self) -> bool {
        self.may_have_executed
    }

    #[must_use]
    pub fn new(chain: ChainId, timeout_ms: u64) -> Self {
        let last = LastError::Other("no leader is known".to_owned());
        Self { chain, timeout_ms, may_have_executed: false, last }
    }

    /// The replica answered with an error.
    pub fn handle_node_error(&mut self, error: &NodeError) -> NextStep {
        self.last = LastError::Other(error.to_string());
        match error {
            NodeError::NotLeader { leader, .. } => NextStep::OtherReplica(*leader),
            NodeError::UnknownChain(_) | NodeError::Unavailable(_) => NextStep::OtherReplica(None),
            NodeError::Overloaded { retry_after_ms } => {
                self.last = LastError::Overloaded { retry_after_ms: *retry_after_ms };
                NextStep::SameReplica { wait_ms: *retry_after_ms }
            }
            NodeError::OutcomeUnknown => {
                self.may_have_executed = true;
                NextStep::OtherReplica(None)
            }
            // The batch was executed, but the node could not compare its repeated payments with
            // the first ones. A retry would take as long and fail again.
            NodeError::NotCompared => NextStep::Fail(self.outcome_unknown()),
            NodeError::Refused(_) | NodeError::RefusedFor(_) | NodeError::Forbidden(_)
                if self.may_have_executed =>
            {
                NextStep::Fail(self.outcome_unknown())
            }
            NodeError::Refused(reason) => NextStep::Fail(RouterError::Refused(reason.clone())),
            NodeError::RefusedFor(cause) => NextStep::Fail(RouterError::RefusedFor(cause.clone())),
            NodeError::Forbidden(_) => NextStep::Fail(RouterError::Refused(error.to_string())),
        }
    }

    /// The request was not sent.
    pub fn handle_not_sent(&mut self, reason: String) -> NextStep {
        self.last = LastError::Other(reason);
        NextStep::OtherReplica(None)
    }

    /// The request was sent, and no usable reply came.
    pub fn handle_no_reply(&mut self, reason: String) -> NextStep {
        self.last = LastError::Other(reason);
        self.may_have_executed = true;
        NextStep::OtherReplica(None)
    }

    /// The error to report when the time limit has passed.
    #[must_use]
    pub fn timeout_error(&self) -> RouterError {
        match self.last {
            LastError::Overloaded { retry_after_ms } if !self.may_have_executed => {
                RouterError::Overloaded { retry_after_ms }
            }
            _ => self.outcome_unknown(),
        }
    }

    fn outcome_unknown(&self) -> RouterError {
        let last = match &self.last {
            LastError::Overloaded { .. } => "overloaded",
            LastError::Other(reason) => reason,
        };
        let (chain, timeout_ms) = (self.chain, self.timeout_ms);
        RouterError::OutcomeUnknown(format!("chain {chain}, time limit {timeout_ms} ms: {last}"))
    }
}

#[cfg(test)]
mod tests {
    use tributary_wire::RefusalCause;

    use super::*;

    const OVERLOADED: NodeError = NodeError::Overloaded { retry_after_ms: 9 };

    fn retry_state() -> RetryState {
        RetryState::new(ChainId::new(1), 100)
    }

    fn is_unknown(error: &RouterError) -> bool {
        matches!(error, RouterError::OutcomeUnknown(_))
    }

    #[test]
    fn each_error_of_a_node_leads_to_one_step() {
        let chain = ChainId::new(1);
        let refused = |reason: &str| NextStep::Fail(RouterError::Refused(reason.to_owned()));
        let check = |error: NodeError, step: NextStep| {
            assert_eq!(retry_state().handle_node_error(&error), step)
        };
        check(NodeError::NotLeader { chain, leader: Some(2) }, NextStep::OtherReplica(Some(2)));
        check(NodeError::NotLeader { chain, leader: None }, NextStep::OtherReplica(None));
        check(NodeError::UnknownChain(chain), NextStep::OtherReplica(None));
        check(NodeError::Unavailable("stopping".into()), NextStep::OtherReplica(None));
        check(NodeError::OutcomeUnknown, NextStep::OtherReplica(None));
        let reason = format!("chain {chain}, time limit 100 ms: {}", NodeError::NotCompared);
        check(NodeError::NotCompared, NextStep::Fail(RouterError::OutcomeUnknown(reason)));
        check(OVERLOADED, NextStep::SameReplica { wait_ms: 9 });
        check(NodeError::Refused("key".into()), refused("key"));
        check(
            NodeError::Forbidden("relay".into()),
            refused("role relay is not allowed to send this request"),
        );
    }

    #[test]
    fn overload_is_reported_only_if_nothing_can_have_executed() {
        let mut state = retry_state();
        state.handle_node_error(&OVERLOADED);
        assert_eq!(state.timeout_error(), RouterError::Overloaded { retry_after_ms: 9 });
        state.handle_no_reply("disconnected".into());
        state.handle_node_error(&OVERLOADED);
        assert!(is_unknown(&state.timeout_error()));
    }

    #[test]
    fn a_refusal_after_a_lost_attempt_leaves_the_outcome_unknown() {
        let denied = NodeError::RefusedFor(RefusalCause::Denied("key".into()));
        for refusal in [NodeError::Refused("key".into()), denied] {
            let mut state = retry_state();
            state.handle_no_reply("disconnected".into());
            let step = state.handle_node_error(&refusal);
            assert!(matches!(step, NextStep::Fail(error) if is_unknown(&error)));
        }
    }
}
