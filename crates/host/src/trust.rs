//! Keeps the node's trust list up to date. A replica of the HF chain proves each new list, and the
//! node's connections spread it.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tributary_ledger::{ChainKind, Ledger};
use tributary_service::Topology;
use tributary_transport::trust::Anchor;
use tributary_transport::{Endpoint, NodeLinks, RefusalLog, Trust};
use tributary_types::ChainId;

use crate::archive::descent::{self, Certified};
use crate::archive::history::ReadError;
use crate::chain::{ChainHandle, ProofCapture};

const PROOF_INTERVAL: Duration = Duration::from_millis(100);
const LINKS_INTERVAL: Duration = Duration::from_secs(1);

/// `None` on a user chain, and without a charter.
pub fn anchor_of(ledger: &Ledger) -> Option<Anchor> {
    let has_list = ledger.kind() == ChainKind::Hf && ledger.charter().is_some();
    has_list.then(|| Anchor::new(ledger.validators().set.hash(), ledger.epochs()))
}

/// Never returns. `chains` are those that this node hosts.
pub async fn follow(
    chains: Vec<ChainHandle>,
    hf_chain: ChainId,
    topology: watch::Receiver<Arc<Topology>>,
    endpoint: Endpoint,
) -> Result<(), String> {
    let (trust, problems) = (endpoint.trust().clone(), RefusalLog::default());
    if let Some(own) = chains.iter().find(|it| it.chain == hf_chain) {
        loop {
            if let Err(reason) = prove(own, &trust).await {
                problems.problem("the trust list", &reason);
            }
            sleep(PROOF_INTERVAL).await;
        }
    }
    // With links of its own, no router or relay can keep a new list from this node.
    let mut links = NodeLinks::new(endpoint);
    let has_charter = |it: &ChainHandle| it.published.ledger().is_some_and(|it| it.has_charter);
    loop {
        if trust.version().is_some() || chains.iter().any(has_charter) {
            let topology = Arc::clone(&topology.borrow());
            links.retain(|name| topology.node(name).is_some());
            for (_, node) in topology.nodes_of(hf_chain) {
                links.to(&node.name, node.address);
            }
        }
        sleep(LINKS_INTERVAL).await;
    }
}

/// If no quorum has signed the block yet, asks for that.
async fn prove(chain: &ChainHandle, trust: &Trust) -> Result<(), String> {
    let newer = trust.anchor().and_then(|_| chain.published.trust_after(trust.version()));
    let Some(ProofCapture { header, parts }) = newer else {
        return Ok(());
    };
    let reader = Arc::clone(&chain.reader);
    let read = spawn_blocking(move || descent::certified(&reader, header.height)).await;
    match read.map_err(|error| error.to_string())? {
        Ok(Some(Certified { header, descendants, certificate })) => {
            trust.offer(parts.certified(header, descendants, certificate))
        }
        // The block is still on its way into the archive.
        Err(ReadError::Missing { .. }) => Ok(()),
        Err(error) => Err(error.to_string()),
        Ok(None) => chain.want_certificate().map_err(|error| error.to_string()),
    }
}
