//! Finds out which chains a lost disk had.
//!
//! The disk may have had the only copy of the topology that gave this node a validator, and an older proof may
//! call that validator new. So until a majority of the HF chain's nodes has told the newest topology, no replica
//! of the ledger starts empty. All that this topology lists then recover as from a lost disk.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tributary_service::data_dir::{self, DataDirError};
use tributary_transport::topology::{Newest, newest};
use tributary_transport::{Endpoint, NodeLinks};

use crate::node::checked::Checked;
use crate::node::hosted::HostedChains;
use crate::node::topology_follower::TopologyFollower;

const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// How often the log says that the node is still waiting.
const WARNING_INTERVAL: Duration = Duration::from_secs(30);

/// Returns at once unless the data replace a lost disk. It has no time limit, because no answer could be assumed safely.
pub async fn find_chains(
    checked: Arc<Checked>,
    follower: TopologyFollower,
    chains: HostedChains,
    endpoint: Endpoint,
) -> Result<(), DataDirError> {
    let (directory, genesis, own) =
        (&checked.config.data_dir, &checked.cluster.genesis, &checked.node.name);
    let (mut links, mut warned) = (NodeLinks::new(endpoint), Instant::now());
    while data_dir::has_unknown_chains(directory)? {
        let (known, topology) = (follower.proof(), Arc::clone(&follower.topology().borrow()));
        let others = topology.sources().filter(|(name, _, is_hf)| *is_hf && name != own);
        let others = others.map(|(name, address, _)| links.to(name, address)).collect();
        let Newest { proof, has_majority, .. } =
            newest(others, links.endpoint().trust(), genesis, known.as_deref()).await;
        if !has_majority && warned.elapsed() >= WARNING_INTERVAL {
            warned = Instant::now();
            tracing::warn!(
                "this node has lost its disk, and waits for a majority of the HF chain's nodes to \
                 tell which chains it had"
            );
        }
        // With a newer topology, the HF chain may have other nodes. The follower fetches it.
        if !has_majority || proof.is_some() {
            tokio::time::sleep(RETRY_PAUSE).await;
            continue;
        }
        let listed =
            known.iter().filter_map(|it| it.topology.process(own)).flat_map(|node| &node.replicas);
        let lost = listed.map(|replica| replica.chain).filter(|chain| chains.get(*chain).is_none());
        data_dir::record_lost_chains(directory, lost)?;
    }
    Ok(())
}
