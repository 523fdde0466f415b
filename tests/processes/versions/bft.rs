//! The routers, relays and front-ends of the releases without BFT work with chains that have switched to it.

use std::fs::{self, File};
use std::process::Child;
use std::time::Duration;

use nix::sys::signal::Signal;
use tributary_testnet::has_ended;

use super::release::{FIRST, Programs, Release, SECOND};
use super::shop::{self, Sdk};
use crate::cluster::{Cluster, scratch, wait_until};

const WAIT: Duration = Duration::from_secs(60);

#[test]
fn released_routers_relays_and_front_ends_pay_read_and_prove_under_bft() {
    let files = scratch();
    let Some(first) = Programs::released(FIRST, files.path()) else { return };
    let Some(second) = Programs::released(SECOND, files.path()) else { return };
    let cluster = Cluster::up(&["--chains", "1", "--replicas", "4", "--relays", "1"]);
    cluster.open_market();
    for chain in [2, 1] {
        cluster.says(&format!("chain engine {chain} bft --yes"), 0, &[]);
    }
    pay_and_prove(&cluster, &first, 100);
    shop::run(SECOND, &cluster, &second, Sdk::Released);

    cluster.signal("supervisor", Signal::SIGKILL);
    let mut children = Vec::new();
    for (release, programs, total) in [(FIRST, &first, 200), (SECOND, &second, 400)] {
        children.extend(["router", "relay"].map(|role| replace(&cluster, role, release, programs)));
        cluster.wait_ready();
        pay_and_prove(&cluster, programs, total);
        // They must find the next proposer themselves.
        let proposer = cluster.elected(1);
        cluster.signal(&proposer, Signal::SIGSTOP);
        pay_and_prove(&cluster, programs, total + 100);
        cluster.signal(&proposer, Signal::SIGCONT);
    }
    cluster.stop();
    for mut child in children {
        child.wait().unwrap();
    }
}

/// Runs a release in place of the first process of a role. `cluster down` finds it by its pid file.
fn replace(cluster: &Cluster, role: &str, release: Release, programs: &Programs) -> Child {
    let (name, root) = (format!("{role}-1"), cluster.path().canonicalize().expect("a directory"));
    let pid = cluster.pid(&name).expect("it runs");
    cluster.signal(&name, Signal::SIGKILL);
    wait_until("the process has ended", WAIT, || has_ended(pid));
    let mut command = match release {
        FIRST => programs.command(role, &root, &[]),
        _ => programs.command("tributary", &root, &["run", role]),
    };
    command
        .env_remove("TRIBUTARY_CLUSTER")
        .arg("--config")
        .arg(root.join(&name).join("config.toml"));
    // These releases refuse the line that the switch has added.
    let (topology, copy) =
        (fs::read_to_string(root.join("topology.toml")), root.join("released.toml"));
    fs::write(&copy, topology.expect("read").replace("uses_bft = true\n", "")).expect("written");
    command.arg("--set").arg(format!("topology={}", copy.display()));
    let log = File::create(root.join(format!("logs/{name}.log"))).expect("a log");
    let child = command.stderr(log).spawn().expect("it starts");
    fs::write(root.join(format!("run/{name}.pid")), child.id().to_string()).expect("written");
    child
}

/// Pays one pound, after which the merchant has received `total` pence.
fn pay_and_prove(cluster: &Cluster, programs: &Programs, total: u128) {
    let run = |line: &str| programs.run(cluster.path(), &line.split(' ').collect::<Vec<_>>());
    let paid = programs.json(cluster.path(), &["pay", "ann", "platform", "100"]);
    let (id, proof) =
        (paid["id"].as_str().expect("an id"), format!("{}/proof.json", cluster.dir()));
    run(&format!("pay ann platform 100 --id {id}"));
    let settled = crate::data::parse_merchants(&run("--output csv merchants --settled"));
    assert_eq!(settled["platform"], (total, 0));
    for read in [&format!("payment {id}"), "merchant platform"] {
        run(&format!("{read} --proof {proof}"));
        run(&format!("verify {proof}"));
    }
    run("books");
}
