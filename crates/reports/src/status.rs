//! Every process and chain of a cluster, and what is wrong with them.
//!
//! `ask` asks all processes at once. [`view`] puts their answers together, and [`findings`] says
//! what is wrong. [`forecasts`] says how long memory, disks and limits last, and [`stops`] which
//! nodes the cluster can spare.

mod ask;
mod ask_router;
pub mod backups;
pub mod clearing;
pub mod engine;
pub mod findings;
pub mod forecasts;
pub mod gateway;
mod process;
pub mod progress;
pub mod routers;
pub mod stops;
pub mod validators;
pub mod values;
pub mod view;

pub use ask::{ANSWER_WAIT, http_get_within, status_of};
use futures_util::future::BoxFuture;
pub use process::{Process, ProcessRole, processes};
use tributary_client::{ChainOverview, Client};
use tributary_service::Topology;

use self::view::ClusterView;

/// Takes [`ANSWER_WAIT`] at most. The router of `client` tells the registered keys, and of the
/// replicas whose processes do not answer.
pub async fn look_with_client(
    topology: &Topology,
    client: BoxFuture<'_, Option<Client>>,
) -> ClusterView {
    ClusterView::of(topology, ask::everyone(topology, client).await)
}

/// As [`look_with_client`], for a caller that has no client, or asks the router itself.
pub async fn look(
    topology: &Topology,
    router: BoxFuture<'_, Option<Vec<ChainOverview>>>,
) -> ClusterView {
    let (mut answers, chains) = tokio::join!(
        ask::everyone(topology, Box::pin(async { None })),
        tokio::time::timeout(ANSWER_WAIT, router)
    );
    answers.router.chains = chains.ok().flatten().unwrap_or_default();
    ClusterView::of(topology, answers)
}
