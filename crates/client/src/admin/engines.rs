//! Which engine each chain runs. Every replica is asked, and no single one decides the answer.

use std::collections::BTreeMap;

use tokio::time::Instant;
use tributary_chain::EngineKind;
use tributary_chain::engine::BFT_VALIDATORS_MIN;
use tributary_types::ChainId;
use tributary_wire::query::EngineStatus;
use tributary_wire::router::{RouterReply, RouterRequest};
use tributary_wire::witness::EngineStage;

use crate::Admin;
use crate::errors::AskError;

/// The engine of one chain.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ChainEngine {
    /// The chain's id.
    pub chain: ChainId,
    /// The furthest stage that enough replicas report. If none answers, that of the genesis.
    pub stage: EngineStage,
    /// Each replica's word, by its validator number. `None` if it is silent, or its program is older.
    pub replicas: Vec<(u16, Option<EngineStatus>)>,
}

impl ChainEngine {
    /// The engine that runs now.
    #[must_use]
    pub const fn kind(&self) -> EngineKind {
        match self.stage {
            EngineStage::Raft | EngineStage::BftOrdered => EngineKind::Raft,
            EngineStage::Bft => EngineKind::Bft,
        }
    }
}

impl Admin<'_> {
    /// The engines of all chains in the router's topology, ascending. This read is not linearizable.
    /// [`Admin::change_validators`] orders a switch.
    ///
    /// # Errors
    /// [`AskError`] if no router answers. Routers before release 0.3 refuse the request.
    pub async fn engines(self) -> Result<Vec<ChainEngine>, AskError> {
        let deadline = Instant::now() + self.client.deadline();
        let reply =
            self.client.routers().ask_until_answered(&RouterRequest::Engines, deadline).await?;
        let RouterReply::Engines(answers) = reply else {
            return Err(AskError::OtherAnswer { asked: "the engines" });
        };
        let mut chains = BTreeMap::<_, Vec<_>>::new();
        for (chain, validator, status) in answers {
            chains.entry(chain).or_default().push((validator, status));
        }
        Ok(chains.into_iter().map(|(chain, replicas)| self.engine_of(chain, replicas)).collect())
    }

    /// The engine of one chain. Behind an older router it has no replicas.
    ///
    /// # Errors
    /// [`AskError`] if no router answers.
    pub async fn engine(self, chain: ChainId) -> Result<ChainEngine, AskError> {
        let found = match self.engines().await {
            Err(AskError::Refused(_)) => None,
            all => all?.into_iter().find(|it| it.chain == chain),
        };
        Ok(found.unwrap_or_else(|| self.engine_of(chain, Vec::new())))
    }

    fn engine_of(self, chain: ChainId, replicas: Vec<(u16, Option<EngineStatus>)>) -> ChainEngine {
        let told = replicas.iter().filter_map(|it| Some(EngineStage::from(it.1.as_ref()?.engine)));
        let stage = match self.client.genesis().first_engine(chain) {
            EngineKind::Bft => EngineStage::Bft,
            EngineKind::Raft => {
                highest_witnessed(told, replicas.len()).unwrap_or(EngineStage::Raft)
            }
        };
        ChainEngine { chain, stage, replicas }
    }
}

/// The highest value that liars among so many validators cannot have raised: f + 1 of them, and at
/// least two, have told it or a higher one. With fewer answers it is the lowest.
pub fn highest_witnessed<T: Ord>(told: impl Iterator<Item = T>, validators: usize) -> Option<T> {
    let mut told: Vec<_> = told.collect();
    told.sort_unstable_by(|one, other| other.cmp(one));
    told.truncate(EngineKind::Bft.tolerated_liars(validators.max(BFT_VALIDATORS_MIN)) + 1);
    told.pop()
}

/// The value that is told most often.
#[must_use]
pub fn commonest<T: Ord + Clone>(mut told: Vec<T>) -> Option<T> {
    told.sort_unstable();
    told.chunk_by(T::eq).max_by_key(|equal| equal.len())?.first().cloned()
}
