//! A node that has forgotten what it did is refused, and comes back as a replacement.

use std::fs;
use std::path::Path;
use std::process::Command;

use tributary_host::{Checked, survey};
use tributary_service::data_dir::{self, Origin};
use tributary_service::topology::NodeRole;
use tributary_wire::node::Generation;

use crate::cluster::{CHAIN, Cluster, eventually};
use crate::payments::open_and_issue;

const NODE: usize = 1;

/// Waits until both peers have stored a generation above `before`. Returns the higher one.
fn told(cluster: &Cluster, before: u64) -> u64 {
    let known = |peer| {
        let all = data_dir::peer_generations::<Generation>(&cluster.config(peer).data_dir);
        Some(all.unwrap().get("node-1")?.number).filter(|number| *number > before)
    };
    eventually("the peers know the generation", || Some(known(0)?.max(known(2)?)))
}

fn create(cluster: &Cluster, origin: Origin) -> Result<(), String> {
    let checked = Checked::load(cluster.config(NODE), NodeRole::ShardNode).unwrap();
    cluster.runtime.block_on(survey::create_data(&checked, origin)).map_err(|it| it.to_string())
}

/// Starts the node, and returns the sentence with which it ends.
fn refusal(cluster: &mut Cluster) -> String {
    cluster.start(NODE);
    cluster.nodes[NODE].take().unwrap().run().unwrap_err().to_string()
}

fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
}

#[test]
fn an_old_copy_is_refused_for_good_and_a_replacement_is_not() {
    let mut cluster = Cluster::running(3);
    let (data, old) = (cluster.config(NODE).data_dir, cluster.dir.path().join("old"));
    told(&cluster, 0);
    cluster.stop(NODE);
    copy(&data, &old);
    cluster.start(NODE);
    let last = told(&cluster, data_dir::generation(&old).unwrap());
    (0..3).for_each(|node| cluster.kill(node));
    fs::remove_dir_all(&data).unwrap();
    copy(&old, &data);

    cluster.start(0);
    let sentence = refusal(&mut cluster);
    assert!(sentence.contains("is an old copy, node-0 has seen later data"), "{sentence}");
    assert!(sentence.ends_with("use `--create-data replacement`"), "{sentence}");
    cluster.kill(0);
    assert!(sentence.ends_with(&cluster.try_start(NODE).unwrap_err().to_string()));

    fs::remove_dir_all(&data).unwrap();
    create(&cluster, Origin::Replacement).unwrap();
    (0..3).for_each(|node| cluster.start(node));
    cluster.wait_until_ready();
    told(&cluster, last);
    cluster.kill(NODE);
    cluster.kill(2);
    cluster.start(NODE);
    cluster.submit(&open_and_issue(&cluster.genesis, 0..1));
}

#[test]
fn a_node_that_ran_is_not_new() {
    let mut cluster = Cluster::running(3);
    let data = cluster.config(NODE).data_dir;
    told(&cluster, 0);
    cluster.kill(NODE);
    fs::remove_dir_all(&data).unwrap();
    // The command waits only a second for a connection, and goes on without a peer that is slower.
    let sentence = eventually("node 0 answers in time", || match create(&cluster, Origin::New) {
        Ok(()) => {
            fs::remove_dir_all(&data).unwrap();
            None
        }
        Err(sentence) if sentence.starts_with("this node is not new, node-2 ") => None,
        Err(sentence) => Some(sentence),
    });
    assert!(sentence.starts_with("this node is not new, node-0 has seen it run"), "{sentence}");
    assert!(!data.exists());

    // As if no peer had answered the command.
    data_dir::create(&data, Origin::New, [CHAIN]).unwrap();
    let sentence = refusal(&mut cluster);
    assert!(sentence.contains("is new or an old copy"), "{sentence}");
}
