//! Under BFT, one node runs twice with the same keys during all other faults. It must be found out,
//! and no other validator may be accused.

use anyhow::{Result, ensure};
use serde_json::Value;
use tributary_liar::Liar;

use crate::cluster::Cluster;

/// The shard node of this number has validator 1 of every user chain of the genesis.
pub const NODE_NUMBER: u32 = 2;

pub fn start(cluster: &Cluster) -> Result<Liar> {
    let liar =
        Liar::with_twin(&cluster.directory(), &format!("shard-{NODE_NUMBER}"), &cluster.program())?;
    cluster.start()?;
    Ok(liar)
}

/// Returns the number of double signatures that the nodes keep: one of each kind on a chain.
pub fn check_evidence(cluster: &Cluster, user_chains: &[u16]) -> Result<usize> {
    let evidence: Vec<Value> = serde_json::from_value(cluster.json("evidence list")?)?;
    ensure!(!evidence.is_empty(), "no node has evidence against the twins");
    for found in &evidence {
        let is_twin = found["validator"] == NODE_NUMBER - 1
            && user_chains.iter().any(|it| found["chain"] == *it);
        ensure!(is_twin, "an honest validator has signed twice: {found}");
    }
    Ok(evidence.len())
}
