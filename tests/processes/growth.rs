//! An operator adds chains and moves slots while a cluster runs.

mod balance;
mod drains;
mod import;
mod long;
mod placement;
mod validators;

use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use nix::sys::signal::Signal;
use tributary_client::{
    AccountId, Amount, Client, Key, PaymentDraft, RULES_MAX, Request, SigningKey, TimeMs, Verdict,
};
use tributary_service::Topology;

use crate::cluster::{Cluster, SMALL, program, scratch, shown, text, wait_until};
use crate::deploy::FAKETIME;

const WAIT: Duration = Duration::from_secs(120);

#[test]
fn everything_of_an_account_works_after_its_move_and_a_restart() {
    let cluster = Cluster::up(SMALL);
    cluster.open_market();
    let [paid, keyed, hold] =
        ["pay ann shop 10.00", "pay ann shop 1.00 --key k", "hold ann shop 5.00"]
            .map(|line| cluster.id_of(line));
    cluster.says(&format!("refund {paid} 4.00"), 0, &[]);
    cluster.says(
        "chain add --take-share --dry-run",
        0,
        &["Chain 4 would join", "5462-8191 2730 1 4"],
    );
    for _ in 0..2 {
        cluster.says("chain add --take-share --id 4", 0, &["4 active 5461"]);
    }
    cluster.signal("relay-1", Signal::SIGSTOP);
    cluster.says("chain drain 1 --no-wait", 0, &[]);
    cluster.says("chain drain 1 --into 2", 1, &["move 2 takes some of these slots elsewhere"]);
    cluster.signal("relay-1", Signal::SIGCONT);
    cluster.says("chain drain 1", 0, &["no accounts and no money", "4 active 8192"]);
    cluster.says("chain drain 2", 0, &["4 active 16384 0-16383"]);
    cluster.says("chain drain 4", 1, &["no other chain has slots"]);
    cluster.stop();
    cluster.start(&[]);

    cluster.says(&format!("pay ann shop 10.00 --id {paid}"), 0, &["not paid again"]);
    assert_eq!(cluster.id_of("pay ann shop 1.00 --key k"), keyed);
    cluster.says(&format!("refund {paid} 7.00 --refunded-before 4.00"), 1, &["6.00 GBP is left"]);
    cluster.says(&format!("refund {paid} 6.00 --refunded-before 4.00"), 0, &[]);
    cluster.says("pay issuer ann 0.50", 0, &[]);
    let captured = cluster.id_of(&format!("capture {hold} 2.00"));
    cluster.says("account ann", 0, &["balance 97.50 GBP", "of chain 4", "held 3.00 GBP"]);
    assert_eq!(cluster.json(&["account", "ann"])["history"].as_array().map(Vec::len), Some(7));
    cluster.says("statement shop", 0, &["3.00"]);
    let proof = format!("{}/proof.json", cluster.dir());
    for id in [paid, captured] {
        cluster.says(&format!("payment {id} --proof {proof}"), 0, &[]);
        cluster.says(&format!("verify {proof}"), 0, &["committed"]);
    }
    cluster.says("books", 0, &["4 chains balance"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_from_before_follow_a_new_chain_and_its_new_address() {
    let cluster = Cluster::up(SMALL);
    cluster.open_market();
    let [payer, first, second, third] = [
        cluster.client().await,
        cluster.client().await,
        cluster.client().await,
        cluster.client().await,
    ];
    let ann = payer.resolve_user(&"ann".parse().unwrap()).await.unwrap();
    let shop = payer.resolve_merchant(&"shop".parse().unwrap()).await.unwrap();
    let draft = || PaymentDraft::between(ann, shop, Amount::new(7), payer.genesis().assets[0].id);
    let (old, keyed) = (draft(), Request::from(draft()).with_key(Key::new("k").unwrap()));
    cluster.says("pay ann shop 1", 0, &[]);
    cluster.says("chain add", 0, &["Chain 4 now has the rules"]);
    let rules = cluster.client().await.admin().rules().await.unwrap();
    assert_eq!(rules.iter().map(|it| it.value.version).collect::<Vec<_>>(), [RULES_MAX; 4]);
    cluster.says("chain move --slots 0-16383 --to 4", 0, &[]);

    let path = cluster.path().join("topology.toml");
    let before = Topology::load(&path).unwrap().node("shard-4-1").unwrap().address;
    let after = format!("127.0.0.2:{}", before.port());
    fs::write(&path, fs::read_to_string(&path).unwrap().replace(&before.to_string(), &after))
        .unwrap();
    cluster.signal("shard-4-1", Signal::SIGKILL);

    assert_eq!(payer.send(old).await.unwrap().outcome.chain.get(), 4);
    payer.send(&keyed).await.unwrap();
    for report in [first.status(*old.payment()).await, second.status(&keyed).await] {
        assert!(matches!(report.unwrap().verdict, Verdict::Committed(at) if at.chain.get() == 4));
    }
    third.prove_balance(ann).await.unwrap().unwrap().verify(payer.genesis()).unwrap();
    payer.wait_until_settled().await.unwrap();
    assert_eq!(payer.settled_merchant(shop).await.unwrap().unwrap().value.received.get(), 15);
    check_each_past(&payer, ann, shop).await;
}

/// A customer that has moved, and its merchant, have the right entries before each of their times.
async fn check_each_past(client: &Client, customer: AccountId, merchant: AccountId) {
    let since = |time| TimeMs::new(1)..time;
    let read = async |end| client.account_history(customer, &since(end), 99).await.expect("read");
    let all = read(TimeMs::new(u64::MAX)).await;
    assert!(all.iter().any(|it| it.0 != all[0].0), "entries on two chains");
    for end in all.iter().map(|(_, entry)| entry.time) {
        let earlier = Vec::from_iter(all.iter().filter(|it| it.1.time < end).cloned());
        assert_eq!(read(end).await, earlier);
        let paid = earlier.iter().map(|it| it.1.payment).filter(|it| it.credit == merchant);
        let statement = client.statement(merchant, since(end)).await.expect("a statement");
        assert_eq!(statement.closing, paid.map(|it| it.amount.into()).sum());
    }
}

#[test]
fn a_chain_that_never_comes_and_wrong_orders_end_in_a_sentence() {
    let cluster = Cluster::up(SMALL);
    let add = format!("chain add --validators {}", SigningKey::from_seed([7; 32]).public());
    for _ in 0..2 {
        cluster.says(&add, 0, &["Chain 4 is registered", "4 joining 0"]);
    }
    cluster.open_market();
    for (line, code, sentence) in [
        ("books", 0, "3 chains balance"),
        ("merchants --settled", 0, "shop"),
        ("operations", 0, "the nodes of chain 4"),
        ("chain split 1 --into 4", 1, "chain 4 is joining"),
        ("chain split 1 --into 3", 1, "no user chain 3"),
        ("chain split 1 --into 1", 1, "to itself"),
        ("chain move --slots 9-16384 --to 1", 2, "0-16383"),
        ("chain cancel 4", 0, "cancelled"),
        ("chain add --id 4", 1, "above 4"),
        ("operations abort 1", 1, "no move 1 is under way; `chains cancel`"),
    ] {
        cluster.says(line, code, &[sentence]);
    }
    cluster.signal("relay-1", Signal::SIGSTOP);
    cluster.says("chain move --slots 0-99 --to 2 --no-wait", 0, &[]);
    cluster.says("operations", 0, &["move 1 0 100 slots", "chain 2 to be ready"]);
    cluster.says("chain move --slots 50 --to 1", 1, &["operations abort 1"]);
    cluster.says("operations show 1", 0, &["move 1 0 100 slots"]);
    cluster.says("operations pause 1", 0, &["operations resume 1"]);
    cluster.says("operations resume 1 --rate 9", 0, &["to be ready"]);
    cluster.says("operations abort 1", 0, &["Nothing is under way"]);
    cluster.signal("relay-1", Signal::SIGCONT);
    cluster.says("chain move --slots 7 --to 2", 0, &["1 active 8191 0-6,8-8191"]);
}

#[test]
fn a_new_chain_whose_clock_is_ahead_gets_no_slots() {
    if !tributary_testing::needs::has(FAKETIME, fs::exists(FAKETIME).unwrap()) {
        return;
    }
    let cluster = Cluster::up(SMALL);
    cluster.open_market();
    // The test starts the node itself. The supervisor then finds it by its pid file.
    cluster.signal("supervisor", Signal::SIGSTOP);
    let add = cluster.spawn(&["chain", "add", "--take-share"]);
    let topology = cluster.path().join("topology.toml");
    wait_until("the node is set up", WAIT, || {
        Topology::load(&topology).unwrap().node("shard-4-1").is_some()
    });
    let start = r#"echo $$ >"$1/run/shard-4-1.pid"
        exec "$0" run shard-node --config "$1/shard-4-1/config.toml""#;
    let mut node = Command::new(FAKETIME);
    node.args(["-m", "--exclude-monotonic", "-f", "+2h", "sh", "-c", start]).arg(program());
    node.arg(cluster.path().canonicalize().unwrap()).stderr(Stdio::null());
    let mut node = node.spawn().unwrap();
    let output = add.wait_with_output().unwrap();
    cluster.signal("supervisor", Signal::SIGCONT);
    let said = text(&output.stderr);
    assert!(!output.status.success() && said.contains("the time of chain 4 is "), "{said}");
    cluster.says("chain drain 1 --into 4", 1, &["ahead of this machine's"]);
    cluster.says("chain drain 1", 0, &["2 active 16384", "4 active 0"]);
    cluster.says("pay ann shop 1.00", 0, &["committed"]);
    cluster.stop();
    node.wait().unwrap();
}

#[test]
fn a_node_with_another_genesis_is_refused_by_its_data_and_by_its_peers() {
    let cluster = Cluster::up(&["--chains", "1", "--relays", "1"]);
    let (node, log) = (cluster.path().join("shard-3"), cluster.path().join("logs/shard-3.log"));
    wait_until("the data name their cluster", WAIT, || node.join("data/cluster").exists());
    let right = fs::read_to_string(node.join("data/cluster")).unwrap();
    let genesis = fs::read_to_string(cluster.path().join("genesis.json")).unwrap();
    fs::write(node.join("other.json"), genesis.replace(": 65536", ": 65535")).unwrap();
    let config = node.join("config.toml");
    let wrong = fs::read_to_string(&config).unwrap().replace("../genesis.json", "other.json");
    fs::write(&config, &wrong).unwrap();
    let run = format!("run shard-node --config {}", shown(&config));
    cluster.says(&format!("{run} --check"), 1, &["has the data of cluster", right.trim()]);

    fs::write(&config, wrong.replace("\"data\"", "\"new-disk\"")).unwrap();
    cluster.says(&format!("{run} --create-data replacement"), 0, &[]);
    cluster.signal("shard-3", Signal::SIGKILL);
    let sentence = format!("shard-1 is in cluster {0}, shard-2 is in cluster {0}", right.trim());
    wait_until("the node stops", WAIT, || fs::read_to_string(&log).unwrap().contains(&sentence));
    assert!(!node.join("new-disk/cluster").exists());
}
