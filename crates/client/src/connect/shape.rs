//! Follows added chains and moved slots.
//!
//! A read tells the chain how many chains the client knows. The chain refuses if that reader
//! could leave out a chain, or asks for an account that has left. The client then fetches the proved
//! shape and starts the whole call again. One attempt uses one shape for all its reads.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::future::BoxFuture;
use tokio::time::Instant;
use tributary_ledger::shape::ChainStatus;
use tributary_ledger::{Genesis, ShapeProof};
use tributary_routing::RouteTable;
use tributary_transport::Backoff;
use tributary_types::{AccountId, BlockHeight, ChainId};

use crate::{AskError, Client};

/// What the client knows of the shape.
#[derive(Clone)]
pub(crate) struct KnownShape {
    /// Whether an account may have been on several chains.
    pub(crate) has_moves: bool,
    pub(crate) routes: RouteTable,
    /// The chains of the genesis and the active added ones, ascending.
    pub(crate) chains: Vec<ChainId>,
    pub(crate) proof: Option<Box<ShapeProof>>,
}

/// The shape of one attempt.
pub(crate) struct Pinned {
    pub(crate) shape: Arc<KnownShape>,
    pub(crate) is_outdated: AtomicBool,
}

impl KnownShape {
    /// The caller has verified both the table and the proof.
    pub(crate) fn new(
        genesis: &Genesis,
        routes: RouteTable,
        proof: Option<Box<ShapeProof>>,
    ) -> Self {
        let added = proof.iter().flat_map(|proof| &proof.added);
        let active = added.filter(|it| it.status == ChainStatus::Active).map(|it| it.id);
        let mut chains: Vec<_> = genesis.chains.iter().map(|it| it.id).chain(active).collect();
        chains.sort_unstable();
        Self { has_moves: proof.is_some() && routes != genesis.routes, routes, chains, proof }
    }

    /// `None` unless it is known as an added chain.
    pub(crate) fn status(&self, chain: ChainId) -> Option<ChainStatus> {
        self.proof.as_ref()?.added.iter().find(|it| it.id == chain).map(|it| it.status)
    }

    pub(crate) fn height(&self) -> Option<BlockHeight> {
        self.proof.as_ref().map(|proof| proof.routes.header.height)
    }
}

#[doc(hidden)]
impl Client {
    /// Repeats `attempt` with a newer shape while a chain says that its shape is outdated.
    pub(crate) async fn following<T, E, F>(&self, attempt: impl Fn(Self) -> F) -> Result<T, E>
    where
        E: From<AskError>,
        F: Future<Output = Result<T, E>>,
    {
        let (deadline, mut backoff) = (Instant::now() + self.deadline(), Backoff::new());
        loop {
            let (client, own) = self.pinned();
            let result = Box::pin(attempt(client)).await;
            let outdated = own.filter(|it| it.is_outdated.load(Ordering::Relaxed));
            let Some(used) = outdated.filter(|_| Instant::now() < deadline) else { return result };
            let has_newer = || self.known_shape().height() > used.shape.height();
            if !has_newer() {
                match self.learn_newer_shape(&used.shape).await {
                    // The router is too old. The first error says why that matters.
                    Err(AskError::Refused(_)) => return result,
                    learnt => learnt?,
                }
            }
            // The first group leaves before the table changes.
            self.latest_shape().send_modify(|known| Arc::make_mut(known).has_moves = true);
            backoff.wait(0, deadline).await;
        }
    }

    /// Fetches the proved shape. A new client need not wait for the HF chain: the route table that
    /// the router proved names every chain that has slots. If that leaves one out, the chains refuse
    /// the next attempt too.
    fn learn_newer_shape<'a>(
        &'a self,
        outdated: &'a KnownShape,
    ) -> BoxFuture<'a, Result<(), AskError>> {
        Box::pin(async move {
            if outdated.has_moves {
                return self.admin().prove_shape().await.map(drop);
            }
            match self.with_deadline(self.hf_wait()).admin().prove_shape().await {
                Err(AskError::Unreachable { .. }) => {}
                fetched => return fetched.map(drop),
            }
            self.latest_shape().send_modify(|known| {
                let KnownShape { chains, routes, .. } = Arc::make_mut(known);
                chains.extend(routes.user_chains());
                chains.sort_unstable();
                chains.dedup();
            });
            Ok(())
        })
    }

    /// For calls that concern every chain, also one that has no slots yet.
    pub(crate) async fn learn_added_chains(&self) -> Result<(), AskError> {
        match self.admin().prove_shape().await {
            // Programs that do not know the request run no added chains.
            Ok(_) | Err(AskError::Refused(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// What a proof of this chain needs besides the genesis.
    pub(crate) async fn proof_of_chain(
        &self,
        chain: ChainId,
    ) -> Result<Option<Box<ShapeProof>>, AskError> {
        let known = self.known_shape();
        match self.genesis().chain(chain) {
            Some(_) => Ok(None),
            None if known.proof.is_some() && known.chains.contains(&chain) => {
                Ok(known.proof.clone())
            }
            None => self.admin().prove_shape().await,
        }
    }

    pub(crate) fn have_slots_moved(&self) -> bool {
        self.known_shape().has_moves
    }

    /// All user chains that may ever have had slots.
    pub(crate) fn user_chains(&self) -> Vec<ChainId> {
        if !self.have_slots_moved() {
            return self.genesis().routes.user_chains();
        }
        self.chain_ids().into_iter().filter(|it| *it != self.genesis().hf_chain()).collect()
    }

    /// All chains on which an account may have been. Its present one is the first.
    #[must_use]
    pub fn chains_of(&self, account: AccountId) -> Vec<ChainId> {
        let present = self.chain_of(account);
        let may_have_moved = self.have_slots_moved() && present != self.genesis().hf_chain();
        let former = self.user_chains().into_iter().filter(|it| may_have_moved && *it != present);
        [present].into_iter().chain(former).collect()
    }
}
