//! Asks one replica about itself. Nothing confirms these answers.

use std::time::Duration;

use bytes::Bytes;
use tokio::time::{Instant, timeout_at};
use tributary_transport::RequestError;
use tributary_types::outcome::RULES_OF_FIRST_RELEASE;
use tributary_wire::node::{NodeReply, NodeRequest};
use tributary_wire::query::{Answer, AnswerValue, EngineStatus, Query};
use tributary_wire::{decode, encode};

use super::ChainClient;

/// How long a replica may take to report its status, in ms.
const STATUS_MS_MAX: u64 = 1_000;

impl ChainClient {
    /// The status that `validator` reports; `None` if it does not answer.
    pub async fn status(&self, validator: u16) -> Option<Answer> {
        let bytes = self.ask_replica(validator, Query::Status).await?.ok()?;
        match decode(&bytes) {
            Ok(NodeReply::Answer(answer))
                if answer.chain == self.id && matches!(answer.value, AnswerValue::Status(_)) =>
            {
                Some(*answer)
            }
            _ => None,
        }
    }

    /// The newest version of the rules that `validator` knows; `None` if it does not answer.
    pub async fn known_rules(&self, validator: u16) -> Option<u64> {
        let reply = match self.ask_replica(validator, Query::KnownRules).await? {
            Err(RequestError::Refused(_)) => return Some(RULES_OF_FIRST_RELEASE),
            reply => decode(&reply.ok()?).ok()?,
        };
        let NodeReply::Answer(answer) = reply else { return None };
        let AnswerValue::KnownRules(version) = answer.value else { return None };
        Some(version)
    }

    /// `None` if `validator` does not answer, or does not know the question.
    pub async fn engine_status(&self, validator: u16) -> Option<EngineStatus> {
        let reply = self.ask_replica(validator, Query::Engine).await?.ok()?;
        let NodeReply::Answer(answer) = decode(&reply).ok()? else { return None };
        let AnswerValue::Engine(status) = answer.value else { return None };
        Some(*status)
    }

    /// Asks one replica once. `None` if it is not connected or too slow.
    async fn ask_replica(
        &self,
        validator: u16,
        query: Query,
    ) -> Option<Result<Bytes, RequestError>> {
        let link = self.connected_link(validator)?;
        let request = encode(&NodeRequest::Query { chain: self.id, query });
        let deadline = Instant::now() + Duration::from_millis(STATUS_MS_MAX);
        timeout_at(deadline, link.request(request)).await.ok()
    }
}
