//! A node finds out whether its genesis is that of its cluster, and stores the answer with its data.
//!
//! With another genesis, a replica would follow Raft and compute other headers. A node trusts its
//! genesis once a stored certificate verifies under it, or a quorum of a chain has the same.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use tributary_service::data_dir;
use tributary_service::topology::ReplicaPlace;
use tributary_transport::{NodeLinks, PeerLink, RequestError};
use tributary_types::{BlockHeight, Hash};
use tributary_wire::node::{NodeReply, NodeRequest};

use crate::error::StartError;
use crate::node::checked::Checked;
use crate::storage::Storage;

const ASK_WAIT: Duration = Duration::from_secs(1);
const ASK_INTERVAL: Duration = Duration::from_millis(100);

/// Checks the data. The returned task asks the peers, if the data prove nothing.
///
/// # Errors
/// [`StartError`] if the data are of another cluster.
pub fn confirm(
    checked: &Checked,
    storage: &Storage,
    links: &mut NodeLinks,
) -> Result<impl Future<Output = Result<(), String>> + use<>, StartError> {
    let (is_confirmed, asking) = (check_data(checked, storage)?, ask_peers(checked, links));
    Ok(async move { if is_confirmed { Ok(()) } else { asking.await } })
}

/// Whether the data confirm the genesis.
fn check_data(checked: &Checked, storage: &Storage) -> Result<bool, StartError> {
    let (directory, cluster) = (&checked.config.data_dir, &checked.cluster);
    if data_dir::check_cluster(directory, &cluster.hash)? {
        return Ok(true);
    }
    for ReplicaPlace { chain, validator } in checked.hosted.iter().map(|hosted| hosted.place) {
        // A validator that was added has certificates of later sets.
        let first = cluster.genesis.validator_set(chain);
        let first = first.filter(|set| usize::from(validator) < set.keys().len());
        let stored = storage.last_certificate(chain)?.zip(first);
        if let Some(((header, certificate), validators)) = stored {
            if certificate.verify(&cluster.hash, &header, &validators).is_err() {
                // Later validators may have signed it. The hash of its parent covers the genesis too.
                let below = BlockHeight::new(header.height.get().saturating_sub(1));
                match storage.blocks.header(chain, below)? {
                    Some(parent) if parent.hash(&cluster.hash) == header.parent => {}
                    None if is_of_later_set(
                        header.height,
                        header.validator_set,
                        validators.hash(),
                    ) =>
                    {
                        continue;
                    }
                    _ => return Err(StartError::OtherGenesis { chain, cluster: cluster.hash }),
                }
            }
            data_dir::record_cluster(directory, &cluster.hash)?;
            return Ok(true);
        }
    }
    // The HF chain has signed the stored topology under this genesis.
    if cluster.proof.is_some() {
        data_dir::record_cluster(directory, &cluster.hash)?;
    }
    Ok(cluster.proof.is_some())
}

/// Only the first validators can sign the first block.
fn is_of_later_set(height: BlockHeight, signers: Hash, first: Hash) -> bool {
    height.get() > 1 && signers != first
}

/// Asks the other validators of the node's first chain, until a quorum agrees or cannot agree.
fn ask_peers(
    checked: &Checked,
    links: &mut NodeLinks,
) -> impl Future<Output = Result<(), String>> + use<> {
    let (directory, own) = (checked.config.data_dir.clone(), checked.cluster.hash);
    let chain =
        checked.hosted.first().map_or(checked.cluster.genesis.hf_chain(), |it| it.place.chain);
    let nodes = checked.cluster.topology.nodes_of(chain);
    let (count, quorum) = (nodes.len(), nodes.len() / 2 + 1);
    let others = nodes.into_iter().map(|(_, node)| node).filter(|it| it.name != checked.node.name);
    let peers: Vec<_> =
        others.map(|it| (it.name.clone(), links.to(&it.name, it.address))).collect();
    async move {
        let mut answers = BTreeMap::new();
        while answers.values().filter(|it| **it == Some(own)).count() + 1 < quorum {
            for (name, link) in peers.iter().filter(|(_, link)| link.is_connected()) {
                if answers.get(name) != Some(&None) {
                    answers.extend(cluster_of(link).await.map(|answer| (name, answer)));
                }
            }
            let differing = answers.iter().filter_map(|(name, answer)| {
                answer.filter(|it| *it != own).map(|it| format!("{name} is in cluster {it}"))
            });
            let differing: Vec<_> = differing.collect();
            if differing.len() > count - quorum {
                return Err(format!(
                    "this node's genesis is that of cluster {own}, but {}: copy their genesis file",
                    differing.join(", ")
                ));
            }
            sleep(ASK_INTERVAL).await;
        }
        data_dir::record_cluster(&directory, &own).map_err(|error| error.to_string())
    }
}

/// `None` without an answer. `Some(None)` if the peer's program does not know the question.
pub async fn cluster_of(link: &PeerLink) -> Option<Option<Hash>> {
    if link.is_of_first_release().await.ok()? {
        return Some(None);
    }
    let request = link.request(tributary_wire::encode(&NodeRequest::Cluster));
    match timeout(ASK_WAIT, request).await.ok()? {
        Err(RequestError::Refused(_)) => Some(None),
        reply => match tributary_wire::decode(&reply.ok()?).ok()? {
            NodeReply::Cluster(hash) => Some(Some(hash)),
            _ => None,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_signers_of_a_first_block_are_no_later_set() {
        let [first, other] = [[1; 32], [2; 32]].map(Hash::from_bytes);
        let found = [(1, other), (2, other), (2, first)]
            .map(|(height, signers)| is_of_later_set(BlockHeight::new(height), signers, first));
        assert_eq!(found, [false, true, false]);
    }
}
