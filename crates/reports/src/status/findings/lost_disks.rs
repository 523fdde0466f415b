//! Tells a chain that waits for its replicas from one that has lost too many disks.

use tributary_service::findings::Cure;
use tributary_service::status::RECOVERS;

use super::Finding;
use crate::status::view::{ChainView, ClusterView, ReplicaView};

pub const IF_LOST: &str =
    " If their disks are lost, waiting cannot help: see `tributary backup salvage --help`.";

/// The validators of a chain that has lost a disk, and lacks a quorum.
struct Disks<'a> {
    all: usize,
    quorum: usize,
    lost: Vec<&'a str>,
    silent: Vec<&'a str>,
}

/// Whether waiting cannot help the chain.
pub fn is_lost(view: &ClusterView, chain: &ChainView) -> bool {
    disks(view, chain).is_some_and(|it| it.silent.is_empty())
}

/// The voters, and those that would vote but for a lost disk.
pub fn seats<'a>(view: &ClusterView, chain: &'a ChainView) -> Vec<&'a ReplicaView> {
    let has_seat = |replica: &&ReplicaView| {
        let is_listed =
            chain.ledger.as_ref().is_none_or(|it| it.validators.contains(&replica.validator));
        chain.voters().any(|it| it.validator == replica.validator)
            || is_listed && is_empty(view, chain, replica)
    };
    chain.replicas.iter().filter(has_seat).collect()
}

pub fn of(view: &ClusterView, of: &ChainView) -> Option<Finding> {
    let (chain, Disks { all, quorum, lost, silent }) = (of.chain, disks(view, of)?);
    let (next, command) = if !silent.is_empty() {
        let silent = silent.join(", ");
        (
            format!(". It needs {quorum} intact ones: start or reconnect {silent}.{IF_LOST}"),
            "tributary status",
        )
    } else if of.is_spare {
        (
            format!(". If it never had accounts, run `tributary chains cancel {chain} --lost`."),
            "tributary status",
        )
    } else {
        let next = ", so waiting cannot help. Unless you can mount one of them again, the cluster needs a \
            restore. Stop routers and relays now. Keep nodes and observers running: `backup salvage` saves \
            their blocks.";
        (next.to_owned(), "tributary recovery start")
    };
    let text = format!(
        "chain {chain} has lost {} of its {all} disks ({}){next}",
        lost.len(),
        lost.join(", ")
    );
    Some(Finding::error(format!("commits {chain}"), text).with_command(command))
}

fn disks<'a>(view: &ClusterView, chain: &'a ChainView) -> Option<Disks<'a>> {
    let (seats, mut lost, mut silent) = (seats(view, chain), Vec::new(), Vec::new());
    let (all, quorum) = (seats.len(), chain.engine.kind.ordering_quorum(seats.len()));
    for replica in seats {
        if is_empty(view, chain, replica) {
            lost.push(replica.node.as_str());
        } else if replica.report.is_none() {
            silent.push(replica.node.as_str());
        }
    }
    let is_stuck = !chain.commits && !lost.is_empty() && all - lost.len() - silent.len() < quorum;
    is_stuck.then_some(Disks { all, quorum, lost, silent })
}

/// Its disk is new and no leader fills it, or it is too damaged for a start.
fn is_empty(view: &ClusterView, chain: &ChainView, replica: &ReplicaView) -> bool {
    let Some(process) = view.process(&replica.node) else { return false };
    let recovers = format!("chain {} {RECOVERS}", chain.chain);
    let is_led = chain.engine.kind.is_raft()
        && replica.report.as_ref().is_some_and(|it| it.leader.is_some());
    let mut own = process.status.iter().flat_map(|it| &it.findings);
    (!is_led && process.reasons.iter().any(|it| it.starts_with(&recovers)))
        || (process.node().is_none() && own.any(|it| it.cure == Some(Cure::Rebuild)))
}
