//! The handle through which the rest of the process reads what the observer has executed.
//!
//! A chain's head goes back after a kill, to the last checkpoint. After a restore all heads go back
//! to height 0, and [`Observed::epochs`] changes.

use std::sync::Arc;
use std::time::Duration;

use thiserror::Error;
use tributary_chain::epoch::Epochs;
use tributary_chain::{Body, Certificate, Header};
use tributary_decisions::rights::Reader;
use tributary_ledger::shape::ChainStatus;
use tributary_ledger::{BlockOutcomes, Genesis};
use tributary_service::status::{Disk, ObserverStatus};
use tributary_service::wall_clock;
use tributary_types::{BlockHeight, ChainId};
use tributary_wire::node::NodeError;
use tributary_wire::query::{Answer, Query};

use super::followed::{Followed, Head};
use super::history::{History, chains_of};
use super::{Shared, lock};
use crate::history::archive::block::Block;

/// Its calls block, so they are not for the threads of a runtime.
#[derive(Clone)]
pub struct Observed(pub(super) Arc<Shared>);

/// An executed block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObservedBlock {
    pub header: Header,
    pub body: Body,
    pub outcomes: BlockOutcomes,
    /// `None` if only a later header is signed. It has no successions.
    pub certificate: Option<Certificate>,
}

/// Why there is no answer now. It never means that something does not exist.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{0}")]
pub struct Unavailable(pub String);

impl Observed {
    /// With the chains that the executed HF chain has added.
    #[must_use]
    pub fn genesis(&self) -> Arc<Genesis> {
        let history = lock(&self.0.history);
        history.as_ref().map_or_else(|| Arc::clone(&self.0.genesis), |it| it.genesis())
    }

    /// Ascending. An added chain that is not active may never run.
    #[must_use]
    pub fn chains(&self) -> Vec<ChainId> {
        chains_of(&self.genesis())
    }

    /// The verified restores of the cluster.
    #[must_use]
    pub fn epochs(&self) -> Arc<Epochs> {
        self.0.restores.verified()
    }

    /// # Errors
    /// [`Unavailable`].
    pub fn head(&self, chain: ChainId) -> Result<Head, Unavailable> {
        self.followed(chain).and_then(|it| it.head()).map_err(Unavailable)
    }

    /// A block from height 1 up to the head. It bypasses the cache of queries.
    ///
    /// # Errors
    /// [`Unavailable`].
    pub fn block(&self, chain: ChainId, height: BlockHeight) -> Result<ObservedBlock, Unavailable> {
        let followed = self.followed(chain).map_err(Unavailable)?;
        if height.get() == 0 || height > followed.head().map_err(Unavailable)?.header.height {
            return Err(Unavailable(format!("block {height} of chain {chain} is not executed")));
        }
        let Some(stored) = followed.handle.reader.stored(height).map_err(unavailable)? else {
            followed.handle.missing.demand(height);
            return Err(Unavailable(format!("block {height} of chain {chain} is fetched again")));
        };
        let Block { header, body, outcomes, .. } = Block::decode(&stored).map_err(unavailable)?;
        let signed = followed.handle.reader.certificate_from(height).map_err(unavailable)?;
        let certificate = signed.filter(|(signed, _)| *signed == header).map(|it| it.1);
        Ok(ObservedBlock { header, body, outcomes, certificate })
    }

    /// With the rights of an auditor, also while the chain catches up.
    ///
    /// # Errors
    /// [`Unavailable`], also for a query that a node would refuse.
    pub fn query(&self, chain: ChainId, query: Query) -> Result<Answer, Unavailable> {
        let followed = self.followed(chain).map_err(Unavailable)?;
        let answer = self.answer(&followed, Reader::Unrestricted, u64::MAX, query);
        self.0.runtime.block_on(answer).map_err(unavailable)
    }

    /// Sleeps for this time, or until the observer stops. Returns whether it still runs.
    #[must_use]
    pub fn pause(&self, time: Duration) -> bool {
        self.0.stop.pause(time)
    }

    /// Why the observer is not ready. Empty if it is.
    #[must_use]
    pub fn missing(&self) -> Vec<String> {
        let (history, now) = match self.history() {
            Ok(history) => (history, wall_clock()),
            Err(reason) => return vec![reason],
        };
        let genesis = history.genesis();
        let problem = |chain| {
            let Some(followed) = history.chain(chain) else { return Some(unknown(chain)) };
            let is_active =
                genesis.added_chain(chain).is_none_or(|it| it.status == ChainStatus::Active);
            followed.problem(now).filter(|_| is_active || followed.has_alarm())
        };
        chains_of(&genesis).into_iter().filter_map(problem).collect()
    }

    #[must_use]
    pub fn status(&self) -> ObserverStatus {
        let (history, now) = (lock(&self.0.history).clone(), wall_clock());
        let report = |chain| Some((chain, history.as_ref()?.chain(chain)?.report(now)));
        let chains = self.chains().into_iter().filter_map(report).collect();
        let packs_problem = history.and_then(|it| it.packs.as_ref()?.problem());
        ObserverStatus { chains, packs_problem, disk: Disk::measure(&self.0.data_dir) }
    }

    pub(super) fn followed(&self, chain: ChainId) -> Result<Arc<Followed>, String> {
        self.history()?.chain(chain).ok_or_else(|| unknown(chain))
    }

    pub(super) async fn answer(
        &self,
        followed: &Arc<Followed>,
        reader: Reader,
        chains: u64,
        query: Query,
    ) -> Result<Answer, NodeError> {
        followed.head().map_err(NodeError::Unavailable)?;
        let answer = self.0.queries.answer(&followed.handle, reader, chains, query).await;
        // An alarm or a restore may have come meanwhile.
        let now = self.followed(followed.handle.chain).map_err(NodeError::Unavailable)?;
        now.head().map_err(NodeError::Unavailable)?;
        if !Arc::ptr_eq(&now, followed) {
            return Err(NodeError::Unavailable("the cluster was restored".to_owned()));
        }
        answer
    }

    pub(super) fn history(&self) -> Result<Arc<History>, String> {
        let history = lock(&self.0.history).clone().ok_or("the observer starts or stops")?;
        self.0.restores.doubt(&history.epochs).map_or(Ok(history), |doubt| Err(doubt.to_owned()))
    }
}

fn unknown(chain: ChainId) -> String {
    format!("chain {chain} is not followed yet")
}

fn unavailable(reason: impl ToString) -> Unavailable {
    Unavailable(reason.to_string())
}
