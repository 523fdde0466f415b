//! A node with a new disk fetches the state from the checkpoint files of another node.

use std::fs;

use tributary_ledger::Parameters;
use tributary_service::data_dir::{self, Origin};
use tributary_transport::Role;
use tributary_wire::node::{NodeError, NodeReply, NodeRequest};
use tributary_wire::query::{AnswerValue, Query, ReplicaStatus};

use crate::cluster::{CHAIN, Cluster, eventually};
use crate::payments::{batch, open_and_issue, transfer};

/// The state is saved every few blocks, and the log is cut behind it.
fn cluster() -> Cluster {
    let mut cluster = Cluster::with(3, Parameters { rules: 8, ..Parameters::default() });
    cluster.limits.checkpoint_after_blocks = 3;
    cluster.limits.checkpoint_after_bytes = Some(4_000);
    cluster.limits.log_tail_bytes = Some(0);
    (0..3).for_each(|node| cluster.start(node));
    // Two pages of accounts. Payments change only the first.
    cluster.submit(&open_and_issue(&cluster.genesis, 0..600));
    cluster
}

fn pay(cluster: &Cluster) {
    let paid = cluster.submit(&batch(&cluster.genesis, vec![], vec![transfer(0, 1, 1)]));
    assert!(paid.receipts[0].code.is_committed(), "{paid:?}");
    cluster.submit(&batch(&cluster.genesis, vec![], vec![transfer(1, 0, 1)]));
}

fn status(cluster: &Cluster, node: usize) -> Option<ReplicaStatus> {
    let request = NodeRequest::Query { chain: CHAIN, query: Query::Status };
    let Ok(NodeReply::Answer(answer)) = cluster.router(node).ask(&request) else { return None };
    let AnswerValue::Status(status) = answer.value else { return None };
    Some(status)
}

/// Stops a follower, deletes its data, and pays until the logs of the others are cut.
fn lose_a_disk(cluster: &mut Cluster) -> usize {
    let leader = eventually("there is a leader", || status(cluster, 0)?.leader);
    let lost = (usize::from(leader) + 1) % 3;
    cluster.kill(lost);
    let directory = cluster.config(lost).data_dir;
    fs::remove_dir_all(&directory).unwrap();
    data_dir::create(&directory, Origin::Replacement, [CHAIN]).unwrap();
    (0..10).for_each(|_| pay(cluster));
    // A stop saves a checkpoint and waits for it.
    for node in cluster.nodes_of(CHAIN).collect::<Vec<_>>() {
        cluster.stop(node);
        cluster.start(node);
        pay(cluster);
    }
    lost
}

/// Starts the node and pays until it has recovered. Then it makes a quorum, also after a restart.
fn refill(cluster: &mut Cluster, lost: usize) {
    cluster.start(lost);
    let directory = cluster.config(lost).data_dir;
    eventually("the disk is recovered", || {
        pay(cluster);
        (!data_dir::recovering_lost_disk(&directory, CHAIN).unwrap()).then_some(())
    });
    cluster.kill(lost);
    cluster.start(lost);
    cluster.wait_until_ready();
    cluster.kill((lost + 1) % 3);
    pay(cluster);
}

#[test]
fn a_lost_disk_is_refilled_although_the_senders_files_are_damaged() {
    let mut cluster = cluster();
    let lost = lose_a_disk(&mut cluster);
    for node in cluster.nodes_of(CHAIN) {
        let pages = cluster.config(node).data_dir.join("database/pages/1");
        let first = fs::read_dir(&pages).unwrap().filter_map(|file| {
            file.unwrap().file_name().to_str()?.strip_prefix("2-")?.parse::<u64>().ok()
        });
        // The oldest file of accounts ends with the page that does not change.
        let path = pages.join(format!("2-{}", first.min().unwrap()));
        let mut bytes = fs::read(&path).unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        fs::write(path, bytes).unwrap();
    }
    refill(&mut cluster, lost);
}

#[test]
fn only_a_node_of_the_chain_gets_a_part_of_a_snapshot() {
    let cluster = cluster();
    // The two others make a quorum while node 0 still starts.
    cluster.wait_until_ready();
    let request = NodeRequest::SnapshotPart { chain: CHAIN, index: 1, offset: 0 };
    let ask = |role, name| {
        crate::cluster::Peer { cluster: &cluster, link: cluster.link_as(role, name, 0) }
            .ask(&request)
            .unwrap()
    };
    assert_eq!(ask(Role::Node, "node-1"), NodeReply::SnapshotPart(None));
    let NodeReply::Error(denied) = ask(Role::Node, "node-3") else { panic!("it is served") };
    assert!(denied.to_string().contains("the state of a chain that it does not host"), "{denied}");
    assert!(matches!(ask(Role::Auditor, "test"), NodeReply::Error(NodeError::Forbidden(_))));
}
