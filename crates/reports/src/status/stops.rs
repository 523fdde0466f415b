//! Decides whether the cluster can spare some nodes. Every command that approves a stop asks here.
//!
//! Enough ready replicas must remain, and they must reach each other without the nodes that stop.

use anyhow::{Result, bail};
use tributary_client::ChainId;

use super::values::plain;
use super::view::{ChainView, ClusterView, ReplicaView, State};

/// Why these nodes must not stop.
pub fn obstacle(view: &ClusterView, nodes: &[&str]) -> Option<String> {
    let lost = view.chains.iter().find_map(|chain| lost_quorum(view, chain, nodes));
    lost.or_else(|| carried_detour(view, nodes))
}

/// Why the nodes must not restart one after the other. A chain that is too small to bear any fault
/// is no reason, because it could never be upgraded.
pub fn obstacle_to_restarts(view: &ClusterView) -> Option<String> {
    if let Some(chain) = view.chains.iter().find(|it| it.unplaced() > 0).map(|it| it.chain) {
        return Some(format!(
            "this machine's topology lacks validators of chain {chain}, so they were not checked. \
             Update it with `sudo tributary machines list`, or add them to topology.toml"
        ));
    }
    view.processes.iter().find_map(|process| {
        let node = [process.name.as_str()];
        let mut chains = view.chains.iter().filter(|it| it.engine.tolerated_crashes > 0);
        let lost = chains.find_map(|chain| lost_quorum(view, chain, &node));
        lost.or_else(|| carried_detour(view, &node))
    })
}

/// For nodes that give up a validator. A node carries detours only to the nodes of its own chains.
pub fn check_no_detour(view: &ClusterView, nodes: &[&str]) -> Result<()> {
    let Some(detour) = carried_detour(view, nodes) else { return Ok(()) };
    bail!(
        "{detour}. First repair that link, or remove a machine at one of its ends. If the report is \
         false, use `validators replace --despite-detours`"
    )
}

/// As [`check_no_detour`], for the node of one validator.
pub fn check_can_leave(view: &ClusterView, chain: ChainId, validator: u16) -> Result<()> {
    let mut replicas =
        view.chains.iter().filter(|it| it.chain == chain).flat_map(|it| &it.replicas);
    let node = replicas.find(|it| it.validator == validator).map(|it| it.node.as_str());
    check_no_detour(view, node.as_slice())
}

fn carried_detour(view: &ClusterView, nodes: &[&str]) -> Option<String> {
    let runs = |name: &str| view.process(name).is_some_and(|it| it.state != State::NoAnswer);
    let stays = |name: &str| !nodes.contains(&name);
    for process in view.processes.iter().filter(|it| stays(&it.name)) {
        for (node, through) in process.status.iter().flat_map(|status| &status.detours) {
            if stays(node) && !stays(through) && runs(through) {
                let name = &process.name;
                return Some(plain(&format!(
                    "{name} reaches {node} only by a detour through {through}, because their link is broken"
                )));
            }
        }
    }
    // A process whose HTTP port is closed to this machine cannot tell of its detours.
    view.processes.iter().find(|it| it.status.is_none())?;
    let carries = |name: &str| Some(view.process(name)?.node()?.carries_detours);
    let carrier = nodes.iter().find(|name| carries(name) == Some(true))?;
    Some(format!("{carrier} carries a detour around a broken link between other machines"))
}

/// A drained node may be stopped at any moment, so it does not count.
fn lost_quorum(view: &ClusterView, chain: &ChainView, nodes: &[&str]) -> Option<String> {
    let stops = |replica: &&ReplicaView| nodes.contains(&replica.node.as_str());
    let own = chain.voters().find(stops)?;
    let (mut ready, mut reasons) = (Vec::new(), Vec::new());
    for replica @ ReplicaView { node, .. } in chain.voters().filter(|it| !stops(it)) {
        match view.process(node) {
            Some(process) if process.is_drained() => reasons.push(format!("{node} is drained")),
            _ if !replica.is_ready() => reasons.push(format!("{node} is not ready")),
            _ => ready.push(node.as_str()),
        }
    }
    let quorum = chain.engine.kind.ordering_quorum(chain.voters().count() + chain.unplaced());
    if chain.unplaced() > 0 {
        reasons.push("this machine's topology lacks some of its validators".to_owned());
    }
    let link = |from: &str, to: &str| view.process(from)?.node()?.peers.get(to).copied();
    let reaches_quorum = |one: &str| {
        let reached =
            ready.iter().filter(|it| ![link(one, it), link(it, one)].contains(&Some(false)));
        reached.count() >= quorum
    };
    // Under Raft only the leader needs to reach a quorum.
    let needed = if chain.engine.kind.is_raft() { 1 } else { quorum };
    if ready.iter().filter(|it| reaches_quorum(it)).count() >= needed {
        return None;
    }
    if ready.len() >= quorum {
        reasons.push(format!("{} are not all connected to each other", ready.join(", ")));
    }
    let why = if reasons.is_empty() { "it has too few replicas" } else { &reasons.join(", ") };
    Some(format!("chain {} would stop without {}: {why}", chain.chain, own.node))
}
