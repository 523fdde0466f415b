//! One command makes every process refuse a certificate, also after restarts.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use tributary_client::{AskError, FloatPolicy};

use crate::cluster::{Cluster, SMALL, shown, wait_until};
use crate::commands::with_accounts;
use crate::holder::{Holder, denials, page};

const WAIT: Duration = Duration::from_secs(60);

/// The command for the certificate in a folder. It waits at most `wait` for the confirmations.
fn revoke(folder: &Path, wait: Duration) -> String {
    let file = folder.join("certificate.pem");
    format!("certificates revoke {} --timeout {}s", shown(&file), wait.as_secs())
}

fn kill_and_wait_for_restart(cluster: &Cluster, process: &str) {
    let killed = cluster.pid(process);
    cluster.signal(process, Signal::SIGKILL);
    wait_until("it runs again", WAIT, || cluster.pid(process).is_some_and(|it| Some(it) != killed));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revocation_closes_connections_and_reaches_a_node_that_was_down() {
    let cluster = with_accounts(&["--chains", "1", "--relays", "1"]);
    let till = Holder::issue(&cluster, "front-end till --institution 1");
    till.says("pay c1 m1 1.00", 0, &["committed"]);
    let open = till.client().await;
    let begin = Instant::now();
    cluster.says(&revoke(&till.folder, WAIT), 0, &["hf-3 true", "router-1 true", "relay-1 true"]);
    println!("all eight processes confirmed within {:?}", begin.elapsed());
    assert!(matches!(open.admin().books_of(open.chain_ids()[0]).await, Err(AskError::Denied(_))));
    till.says("pay c1 m1 1.00", 1, &["institution/1/till is revoked"]);
    assert!(denials(&cluster, "router-1", "revoked") > 0);

    let shop = Holder::issue(&cluster, "merchant m1");
    cluster.says("certificates list", 0, &["till institution revoked", "reader merchant valid"]);
    let by_file = format!("certificates show {}/certificate.pem", shop.folder.display());
    cluster.says(&by_file, 0, &["reader merchant valid"]);
    cluster.signal("shard-3", Signal::SIGSTOP);
    let hasty = revoke(&shop.folder, Duration::from_secs(2));
    cluster.says_in_time(&hasty, &["no node has confirmed"], 3, &["shard-3 false"]);
    kill_and_wait_for_restart(&cluster, "shard-3");
    cluster.wait_ready();
    wait_until("it learns", WAIT, || page(&cluster, "shard-3", "revocations").lines().count() == 2);

    cluster.stop();
    cluster.says("certificates show till", 0, &["till institution unknown", "no node answers"]);
    cluster.start(&[]);
    shop.says("merchant m1", 1, &["is revoked"]);
    cluster.says("pay c1 m1 1.00", 0, &["committed"]);
    cluster.says(&format!("certificates revoke {}/genesis.json", cluster.dir()), 1, &["no PEM"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_router_queues_nothing_until_it_knows_the_revocations() {
    let cluster = Cluster::up(SMALL);
    let till = Holder::issue(&cluster, "front-end till --institution 1");
    cluster.says(&revoke(&till.folder, WAIT), 0, &[]);
    let signal_nodes = |signal| ["shard-1", "hf-1"].map(|node| cluster.signal(node, signal));
    signal_nodes(Signal::SIGSTOP);
    kill_and_wait_for_restart(&cluster, "router-1");
    let client = till.client().await.with_deadline(Duration::from_secs(1));
    let (name, asset) = ("late".parse().expect("a name"), client.genesis().assets[0].id);
    let opened = client.open_merchant(&name, asset, FloatPolicy::default()).await;
    signal_nodes(Signal::SIGCONT);
    assert!(opened.is_err());
    cluster.says("merchants open later --currency GBP", 0, &[]);
    cluster.says("merchant late", 1, &["no account named late"]);
}

#[test]
fn revoked_processes_return_with_new_certificates_without_a_restart() {
    let cluster = with_accounts(&[SMALL, &["--no-shortcuts"]].concat());
    for process in ["relay-1", "hf-1", "router-1"] {
        let folder = cluster.path().join(process);
        let (stolen, pid) = (cluster.path().join("stolen.pem"), cluster.pid(process));
        fs::copy(folder.join("certificate.pem"), &stolen).expect("copied");
        cluster.says(&revoke(&folder, WAIT), 0, &[&format!("{process} is revoked")]);
        if process == "router-1" {
            cluster.says("books", 1, &["router/1/router-1 is revoked"]);
        }
        cluster.run(&["cluster", "renew", process]);
        cluster.signal(process, Signal::SIGHUP);
        wait_until("it is back", WAIT, || cluster.run_raw(&["books"]).status.success());
        cluster.says("pay c1 m1 1.00", 0, &["committed"]);
        cluster.run(&["merchants", "--settled"]);
        cluster.run(&["certificates", "revoke", shown(&stolen), "--timeout", "30s"]);
        assert_eq!(cluster.pid(process), pid);
    }
    assert!(denials(&cluster, "shard-1", "revoked") >= 2);
}
