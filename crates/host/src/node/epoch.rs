//! Begins the epoch of restored chains, and tells nodes of different backups apart.
//!
//! The HF chain's leader draws the random number. The leader of a user chain fetches the epoch from the
//! HF chain's leader, and not through a relay: a relay may have kept the epoch of an earlier restore of
//! the same backup. Under BFT every validator does so, because it votes only for an epoch that it knows.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tributary_chain::epoch::{CertifiedBlock, Epoch, EpochStart, Epochs, Restore};
use tributary_ledger::Genesis;
use tributary_ledger::proof::BlockProof;
use tributary_service::{Topology, wall_clock};
use tributary_transport::{Endpoint, PeerLink, RequestError};
use tributary_types::{ChainId, Hash};
use tributary_wire::node::{NodeReply, NodeRequest};

use crate::chain::ChainHandle;
use crate::history::backup::Nodes;
use crate::node::cluster::Cluster;
use crate::node::generation::RETRY_PAUSE;
use crate::node::hosted::HostedChains;

const LOOK_INTERVAL: Duration = Duration::from_millis(100);
const ASK_WAIT: Duration = Duration::from_secs(2);
/// Between two questions to a node of another backup. It may have been restored again since.
const OBSTACLE_PAUSE: Duration = Duration::from_secs(1);

/// The task that begins one chain's epoch.
pub struct EpochStarter {
    pub chain: ChainHandle,
    pub cluster: Arc<Cluster>,
    pub topology: watch::Receiver<Arc<Topology>>,
    pub endpoint: Endpoint,
}

/// The epochs of this node's chains.
#[derive(Clone)]
pub struct NodeEpochs(pub HostedChains);

/// The node's chains have not started yet.
pub struct Starting;

impl EpochStarter {
    /// Ends when the replica is known to wait for no epoch. After a lost disk that takes a snapshot.
    pub async fn run(self) -> Result<(), String> {
        loop {
            let epochs = self.chain.published.epochs();
            let awaited = epochs.as_deref().and_then(|it| Some((it, it.awaited.as_ref()?)));
            let Some((epochs, restore)) = awaited else {
                if epochs.is_some() {
                    return Ok(());
                }
                let is_added = self.cluster.genesis.added_chain(self.chain.chain).is_some();
                if is_added && self.chain.published.epochs_of_hf_chain.get().is_none() {
                    self.ask_for_added_chain().await;
                    sleep(LOOK_INTERVAL).await;
                } else {
                    self.chain.published.epochs_changed.notified().await;
                }
                continue;
            };
            let is_bft = self.chain.published.engine().bft.is_some();
            if (is_bft || self.chain.check_leads().is_ok())
                && let Err(reason) = self.offer(&epochs.begun, restore).await
            {
                self.report(&reason);
                sleep(OBSTACLE_PAUSE).await;
            }
            sleep(LOOK_INTERVAL).await;
        }
    }

    /// The leader of an added chain takes no delivery before it has this answer.
    async fn ask_for_added_chain(&self) {
        let (genesis, known) = (&self.cluster.genesis, &self.chain.published.epochs_of_hf_chain);
        if self.chain.check_leads().is_err() {
            return;
        }
        let topology = Arc::clone(&self.topology.borrow());
        let mut nodes = Nodes::new(genesis, &topology, self.endpoint.clone());
        match nodes.epochs(genesis.hf_chain(), |found| found.awaited.is_none()).await {
            // A program that does not know the question runs no restored chain.
            Ok(view) => _ = known.get_or_init(|| view.map(|it| it.epochs).unwrap_or_default()),
            Err(error) => {
                tracing::warn!("chain {} cannot learn the epochs: {error}", self.chain.chain);
                sleep(OBSTACLE_PAUSE).await;
            }
        }
    }

    /// An offer also fails if an earlier one has begun the epoch meanwhile.
    fn report(&self, reason: &str) {
        let published = &self.chain.published;
        if published.note_epoch_obstacle(reason)
            && let Some(wait) = published.wait_for_epoch()
        {
            tracing::warn!("chain {} {wait}", self.chain.chain);
        }
    }

    async fn offer(&self, begun: &[Epoch], restore: &Restore) -> Result<(), String> {
        let genesis = &self.cluster.genesis;
        let start = if self.chain.chain == genesis.hf_chain() {
            let nonce = Hash::from_bytes(rand::random());
            let epochs = Epoch::append(begun, restore.clone(), nonce, wall_clock());
            EpochStart { epochs, hf_block: None }
        } else {
            let topology = Arc::clone(&self.topology.borrow());
            let mut nodes = Nodes::new(genesis, &topology, self.endpoint.clone());
            fetch(&mut nodes, genesis, self.chain.chain, restore).await?
        };
        self.chain.begin_epoch(start).await.map_err(|error| error.to_string())
    }
}

async fn fetch(
    nodes: &mut Nodes<'_>,
    genesis: &Genesis,
    chain: ChainId,
    own: &Restore,
) -> Result<EpochStart, String> {
    let hf_chain = genesis.hf_chain();
    let is_elsewhere = |found: &Epochs| found.last_restore() != Some(own);
    let view = nodes.epochs(hf_chain, |found| found.awaited.is_none() || is_elsewhere(found)).await;
    let view = view.map_err(|error| error.to_string())?;
    let view = view.ok_or("the program of the HF chain's leader knows no epochs: upgrade it")?;
    if is_elsewhere(&view.epochs) {
        let found = view.epochs;
        return Err(format!("the HF chain is {found}: restore all nodes from the same backup"));
    }
    if view.heard.contains(&chain) {
        return Err("it has run in the HF chain's epoch before: restore all nodes together".into());
    }
    let proof = nodes.begin_of_epoch(genesis, view.since).await;
    let BlockProof { header, descendants, certificate, .. } = proof.map_err(|it| it.to_string())?;
    let hf_block = Some(CertifiedBlock { header, descendants, certificate });
    Ok(EpochStart { epochs: view.epochs.begun, hf_block })
}

impl NodeEpochs {
    /// Those of the chain that is furthest. `None` if no chain can tell yet, as after a lost disk.
    pub fn get(&self) -> Result<Option<Epochs>, Starting> {
        let chains = self.0.all();
        if chains.iter().any(|chain| chain.published.get().is_none()) {
            return Err(Starting);
        }
        let known = chains.iter().filter_map(|chain| chain.published.epochs());
        Ok(known.max_by_key(|it| (it.begun.len(), !it.is_empty())).map(Arc::unwrap_or_clone))
    }

    /// Returns when the peer's data are of the same restore as this node's. Until then the two must
    /// not hear each other: their logs have other blocks at the same places.
    pub async fn wait_for_agreement(&self, peer: &str, link: &PeerLink) {
        let mut logged = None;
        loop {
            let Ok(own) = self.get() else {
                sleep(RETRY_PAUSE).await;
                continue;
            };
            let Some(own) = own else { return };
            match epochs_of(link, &own).await {
                None => sleep(RETRY_PAUSE).await,
                Some(Some(found)) if !own.agree_with(&found) => {
                    let reason = format!(
                        "the data of {peer} are {found}, and those of this node are {own}: restore \
                         all nodes from the same backup"
                    );
                    for chain in self.0.all() {
                        chain.published.note_epoch_obstacle(&reason);
                    }
                    if logged.replace(found.clone()) != Some(found) {
                        tracing::error!("{reason}");
                    }
                    sleep(OBSTACLE_PAUSE).await;
                }
                Some(_) => return,
            }
        }
    }
}

/// `None` without an answer. A program that does not know the question runs no restored chain.
async fn epochs_of(link: &PeerLink, own: &Epochs) -> Option<Option<Epochs>> {
    if link.is_of_first_release().await.ok()? {
        return Some(Some(Epochs::default()));
    }
    let request = link.request(tributary_wire::encode(&NodeRequest::Epochs(own.clone())));
    match timeout(ASK_WAIT, request).await.ok()? {
        Err(RequestError::Refused(_)) => Some(Some(Epochs::default())),
        reply => match tributary_wire::decode(&reply.ok()?).ok()? {
            NodeReply::Epochs(epochs) => Some(epochs),
            _ => None,
        },
    }
}
