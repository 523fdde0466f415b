//! The route table: which chain owns which accounts. The router follows its changes.
//!
//! The router starts with the table of the genesis and uses it at once. An outdated table does no
//! harm: a chain refuses the accounts that it does not own as `moved`. Meanwhile the router asks
//! the HF chain for the current table and its proof. It verifies the proof, uses that table from
//! then on and offers it to front-ends.
//!
//! When a chain answers `moved` with a later version, the router asks again. It never returns to an
//! earlier version.
//!
//! Only one task asks ([`follow`]). So at most one such request is under way, and at most one is
//! sent in [`REFRESH_INTERVAL_MS`], whatever chains and front-ends send.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tributary_ledger::genesis::Genesis;
use tributary_ledger::proof::{RoutesError, RoutesProof};
use tributary_ledger::shape::ChainStatus;
use tributary_routing::RouteTable;
use tributary_transport::RefusalLog;
use tributary_types::ChainId;
use tributary_wire::RefusalCause;
use tributary_wire::query::{Answer, AnswerValue, Query};
use tributary_wire::router::RouterError;

use crate::chain_client::ChainClient;
use crate::metric;

/// Pause between two requests for the table, in ms.
pub const REFRESH_INTERVAL_MS: u64 = 200;
/// How long a read that shows moved slots waits for the newer table, in ms.
pub const ROUTES_WAIT_MS_MAX: u64 = 2_000;

/// The route table in use. All connections share it.
#[derive(Debug)]
pub struct Routes {
    genesis: Genesis,
    in_use: watch::Sender<Arc<TrustedTable>>,
    /// Highest version that a chain has reported.
    reported_version: watch::Sender<u64>,
    /// The chains that the HF chain has proved to be cancelled.
    cancelled: watch::Sender<BTreeSet<ChainId>>,
}

/// A route table, and why the router trusts it.
#[derive(Debug)]
pub enum TrustedTable {
    Genesis(RouteTable),
    Proved(Box<RoutesProof>),
}

impl TrustedTable {
    #[must_use]
    pub const fn table(&self) -> &RouteTable {
        match self {
            Self::Genesis(table) => table,
            Self::Proved(proof) => &proof.routes,
        }
    }

    /// The proof for front-ends; `None` while the table is that of the genesis. Also `None` if the
    /// HF chain has changed its validators: the first reply to a front-end cannot carry successions,
    /// so it starts from the genesis and asks for the proved shape.
    #[must_use]
    pub fn proof(&self) -> Option<Box<RoutesProof>> {
        match self {
            Self::Genesis(_) => None,
            Self::Proved(proof) => proof.certificate.successions.is_empty().then(|| proof.clone()),
        }
    }
}

impl Routes {
    /// Starts with the table of the genesis.
    #[must_use]
    pub fn new(genesis: Genesis) -> Self {
        let version = genesis.routes.version();
        let in_use = watch::Sender::new(Arc::new(TrustedTable::Genesis(genesis.routes.clone())));
        Self {
            genesis,
            in_use,
            reported_version: watch::Sender::new(version),
            cancelled: watch::Sender::default(),
        }
    }

    pub(crate) const fn genesis(&self) -> &Genesis {
        &self.genesis
    }

    /// Whether payments can depend on this chain. A chain that only joins is not needed.
    pub fn needs(&self, chain: ChainId) -> bool {
        self.genesis.chain(chain).is_some()
            || self.in_use().table().user_ranges().iter().any(|range| range.chain == chain)
    }

    pub(crate) fn is_cancelled(&self, chain: ChainId) -> bool {
        self.cancelled.borrow().contains(&chain)
    }

    /// Whether this chain could have been cancelled without the router's knowledge.
    pub(crate) fn may_be_cancelled(&self, chain: ChainId) -> bool {
        !self.needs(chain) && !self.is_cancelled(chain)
    }

    /// Without a valid proof nothing changes.
    pub(crate) async fn learn_cancelled(&self, hf_chain: &ChainClient) {
        let mut proof = match hf_chain.read(Query::ProveShape).await.map(|answer| answer.value) {
            Ok(AnswerValue::ShapeProof(Some(proof))) => proof,
            other => {
                tracing::debug!(error = ?other.err(), "no proof of the added chains");
                return;
            }
        };
        proof.routes = *self.with_successions(Box::new(proof.routes.clone()), hf_chain).await;
        match proof.verify(&self.genesis) {
            Ok(proved) => {
                let found = proved.added.iter().filter(|it| it.status == ChainStatus::Cancelled);
                self.cancelled.send_modify(|known| known.extend(found.map(|it| it.id)));
            }
            Err(error) => tracing::warn!(%error, "the proof of the added chains is invalid"),
        }
    }

    /// The table in use.
    #[must_use]
    pub fn in_use(&self) -> Arc<TrustedTable> {
        Arc::clone(&self.in_use.borrow())
    }

    /// A chain has reported that it uses this version. If it is newer than the table in use, the
    /// router asks the HF chain for it.
    pub fn report_version(&self, version: u64) {
        self.reported_version.send_if_modified(|reported_version| {
            let is_higher = version > *reported_version;
            *reported_version = version.max(*reported_version);
            is_higher
        });
    }

    /// Asks for this version and waits for it, at most [`ROUTES_WAIT_MS_MAX`]. Returns the table in
    /// use then, whatever its version.
    pub async fn wait_for(&self, version: u64) -> Arc<TrustedTable> {
        self.report_version(version);
        let mut in_use = self.in_use.subscribe();
        let reached = in_use.wait_for(|in_use| in_use.table().version() >= version);
        // In both cases the caller gets the table in use.
        drop(timeout(Duration::from_millis(ROUTES_WAIT_MS_MAX), reached).await);
        self.in_use()
    }

    /// A read can show that slots have moved. Front-ends that connect next then get the new table.
    pub async fn learn_from(&self, read: &Result<Box<Answer>, RouterError>) {
        match read.as_ref().map(|answer| &answer.value) {
            Ok(AnswerValue::Shape(Some(shape))) => {
                drop(self.wait_for(shape.routes.version()).await)
            }
            Err(RouterError::RefusedFor(RefusalCause::Outdated(_))) => self.report_outdated(),
            _ => {}
        }
    }

    /// Asks for a later table than the one in use.
    pub(crate) fn report_outdated(&self) {
        self.report_version(self.in_use().table().version().saturating_add(1));
    }

    /// Adds what leads to the proof's validators. Without an answer the proof then fails.
    async fn with_successions(
        &self,
        mut proof: Box<RoutesProof>,
        hf_chain: &ChainClient,
    ) -> Box<RoutesProof> {
        let signed = proof.signed().validator_set;
        if self.genesis.validator_set(hf_chain.id()).is_some_and(|first| first.hash() != signed)
            && let Ok(answer) = hf_chain.read(Query::Validators).await
            && let AnswerValue::Validators(view) = answer.value
        {
            proof.certificate.successions = view.validators.successions;
        }
        proof
    }

    /// Verifies `proof` and uses its table from now on.
    ///
    /// # Errors
    /// [`RoutesError`] if the proof is invalid or the table is older. The table in use stays.
    fn accept(&self, proof: Box<RoutesProof>) -> Result<(), RoutesError> {
        let in_use = self.in_use();
        let version = proof.verify_after(&self.genesis, in_use.table())?.version();
        if version > in_use.table().version() {
            tracing::info!(version, "following a new route table");
        }
        metric::routes_version(version);
        self.in_use.send_replace(Arc::new(TrustedTable::Proved(proof)));
        Ok(())
    }

    /// Waits until the router needs another table. Returns the highest version that a chain has
    /// reported.
    async fn wait_until_outdated(&self) -> u64 {
        let mut reported_version = self.reported_version.subscribe();
        let is_behind = |reported_version: &u64| match &*self.in_use() {
            TrustedTable::Genesis(_) => true,
            TrustedTable::Proved(proof) => *reported_version > proof.routes.version(),
        };
        let found = reported_version.wait_for(is_behind).await;
        // The sender lives as long as `self`.
        found.map_or(0, |reported_version| *reported_version)
    }

    /// The HF chain has proved its current table. If `reported_version` is later, the chain that
    /// reported it was wrong. It is forgotten, otherwise the router would ask again and again.
    fn forget_wrong_version(&self, reported_version: u64) {
        let version = self.in_use().table().version();
        self.reported_version.send_if_modified(|known| {
            if *known == reported_version {
                *known = version;
            }
            // No task waits for a lower version.
            false
        });
    }
}

/// Asks for the table whenever a newer one is needed. Never returns.
pub async fn follow(routes: Arc<Routes>, hf_chain: Arc<ChainClient>) -> Infallible {
    let refusals = RefusalLog::default();
    loop {
        let reported_version = routes.wait_until_outdated().await;
        let result = match hf_chain.read(Query::ProveRoutes).await.map(|answer| answer.value) {
            Ok(AnswerValue::RoutesProof(Some(proof))) => {
                match routes.accept(routes.with_successions(proof, &hf_chain).await) {
                    Ok(()) => {
                        routes.forget_wrong_version(reported_version);
                        "proved"
                    }
                    Err(error) => {
                        refusals.warn("a route table", &error.to_string());
                        "refused"
                    }
                }
            }
            Ok(AnswerValue::RoutesProof(None)) => "no_block",
            Ok(_) => "other_answer",
            Err(error) => {
                tracing::debug!(%error, "no proof of the route table");
                "no_answer"
            }
        };
        metric::routes_refresh(result);
        sleep(Duration::from_millis(REFRESH_INTERVAL_MS)).await;
    }
}
