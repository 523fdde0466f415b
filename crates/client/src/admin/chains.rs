//! The status of every chain and replica, as a router sees them.

use tributary_chain::engine::BFT_VALIDATORS_MIN;
use tributary_ledger::genesis::ChainKind;
use tributary_types::{BlockHeight, ChainId, TimeMs};
use tributary_wire::query::{AnswerValue, ReplicaStatus};
use tributary_wire::router::{RouterReply, RouterRequest};

use crate::errors::AskError;
use crate::{Admin, AsOf, commonest, highest_witnessed};

/// The status of one chain and its replicas.
///
/// A chain of four or more replicas may run the Byzantine-tolerant engine. Its "highest" values are
/// those that f + 1 replicas have reached, so that no liar chooses them.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct ChainOverview {
    /// The chain's id.
    pub chain: ChainId,
    /// Whether it is a user chain or an HF chain.
    pub kind: ChainKind,
    /// The leader according to the replicas of the highest term, as a validator number.
    pub leader: Option<u16>,
    /// The highest Raft term of all replicas that answered.
    pub term: u64,
    /// The highest block of all replicas that answered.
    pub height: BlockHeight,
    /// Time of that block.
    pub time: TimeMs,
    /// The highest block with a certificate.
    pub certified: BlockHeight,
    /// The status of each replica, by its validator number; `None` if it did not
    /// answer.
    pub replicas: Vec<(u16, Option<AsOf<ReplicaStatus>>)>,
}

impl Admin<'_> {
    /// The status of every chain, ascending by id. This read is not linearizable: each replica
    /// reports its own state.
    ///
    /// # Errors
    /// [`AskError`] if no router answers.
    pub async fn chains(self) -> Result<Vec<ChainOverview>, AskError> {
        let deadline = tokio::time::Instant::now() + self.client.deadline();
        let reply =
            self.client.routers().ask_until_answered(&RouterRequest::Cluster, deadline).await?;
        let RouterReply::Cluster(replicas) = reply else {
            return Err(AskError::OtherAnswer { asked: "the cluster" });
        };
        let mut overviews: Vec<_> =
            self.client.genesis().chains.iter().map(|it| empty(it.id, it.kind)).collect();
        overviews.sort_by_key(|overview| overview.chain);
        for (chain, validator, answer) in replicas {
            let status = answer.and_then(|answer| match answer.value {
                AnswerValue::Status(value) => {
                    Some(AsOf { chain, height: answer.height, time: answer.time, value })
                }
                _ => None,
            });
            if overviews.last().is_some_and(|last| last.chain < chain) {
                overviews.push(empty(chain, ChainKind::User));
            }
            if let Some(overview) = overviews.iter_mut().find(|overview| overview.chain == chain) {
                overview.add(validator, status);
            }
        }
        let large = overviews.iter_mut().filter(|it| it.replicas.len() >= BFT_VALIDATORS_MIN);
        large.for_each(ChainOverview::outvote_liars);
        Ok(overviews)
    }
}

fn empty(chain: ChainId, kind: ChainKind) -> ChainOverview {
    ChainOverview {
        chain,
        kind,
        leader: None,
        term: 0,
        height: BlockHeight::default(),
        time: TimeMs::default(),
        certified: BlockHeight::default(),
        replicas: Vec::new(),
    }
}

impl ChainOverview {
    fn add(&mut self, validator: u16, status: Option<AsOf<ReplicaStatus>>) {
        if let Some(status) = &status {
            let ReplicaStatus { leader, term, certified, .. } = status.value;
            if term > self.term || (term == self.term && self.leader.is_none()) {
                self.leader = leader;
            }
            self.term = self.term.max(term);
            self.certified = self.certified.max(certified);
            if status.height >= self.height {
                (self.height, self.time) = (status.height, status.time);
            }
        }
        self.replicas.push((validator, status));
    }

    fn outvote_liars(&mut self) {
        let (told, count) =
            (self.replicas.iter().filter_map(|it| it.1.as_ref()), self.replicas.len());
        let told = || told.clone();
        self.term = highest_witnessed(told().map(|it| it.value.term), count).unwrap_or_default();
        self.height = highest_witnessed(told().map(|it| it.height), count).unwrap_or_default();
        self.time = highest_witnessed(told().map(|it| it.time), count).unwrap_or_default();
        self.certified =
            highest_witnessed(told().map(|it| it.value.certified), count).unwrap_or_default();
        let newest = told().filter(|it| it.value.term >= self.term);
        self.leader = commonest(newest.filter_map(|it| it.value.leader).collect());
    }
}
