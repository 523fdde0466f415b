//! An operator replaces validators while a cluster runs.

use super::*;
use crate::backup::Vault;

/// Kills a node, which cannot start again.
fn lose(cluster: &Cluster, node: &str) {
    fs::remove_file(cluster.path().join(node).join("config.toml")).expect("removed");
    cluster.signal(node, Signal::SIGKILL);
}

#[tokio::test(flavor = "multi_thread")]
async fn old_payments_are_proved_and_refunded_when_all_first_validators_are_gone() {
    let cluster = Cluster::up(SMALL);
    cluster.open_market();
    let earlier = cluster.client().await;
    let paid = cluster.id_of("pay ann shop 10.00");
    cluster.says(
        "validator replace 0 --chain 1 --dry-run",
        0,
        &["validators 1, and go on without 0"],
    );
    for chain in [1, 2, 3, 1] {
        let line = format!("validator replace 0 --chain {chain}");
        cluster.says(&line, 0, &["safe to switch it off", "1 voting"]);
    }
    wait_until("the first nodes are stopped", WAIT, || {
        ["shard-1", "hf-1"].iter().all(|name| cluster.pid(name).is_none())
    });
    cluster.says(&format!("refund {paid} 4.00"), 0, &[]);
    cluster.says("chain add --take-share", 0, &["Chain 4 is active"]);
    cluster.says("chain move --slots 0-16383 --to 4", 0, &[]);
    let on_drained = cluster.id_of("pay ann shop 3.00");
    cluster.says("chain drain 4 --into 2", 0, &["validators replace"]);
    cluster.says("validator replace 0 --chain 4 --node hf-2", 1, &["cannot host chain 4"]);
    cluster.says("validator replace 0 --chain 4 --node shard-1-2", 0, &["safe to switch it off"]);
    wait_until("the drained chain's node is stopped", WAIT, || cluster.pid("shard-4-1").is_none());
    cluster.stop();
    cluster.start(&[]);

    cluster.says(&format!("refund {paid} 1.00 --refunded-before 4.00"), 0, &[]);
    let proof = format!("{}/proof.json", cluster.dir());
    for id in [paid, on_drained, cluster.id_of("pay ann shop 2.00")] {
        cluster.says(&format!("payment {id} --proof {proof}"), 0, &[]);
        cluster.says(&format!("verify {proof}"), 0, &["committed"]);
    }
    for client in [earlier, cluster.client().await] {
        let ann = client.resolve_user(&"ann".parse().unwrap()).await.unwrap();
        let shop = client.resolve_merchant(&"shop".parse().unwrap()).await.unwrap();
        for account in [ann, shop] {
            let proof = client.prove_balance(account).await.unwrap().unwrap();
            assert_eq!(proof.certificate.successions.len(), 2);
            proof.verify(client.genesis()).unwrap();
        }
    }
    cluster.says("rules upgrade", 0, &[]);
    cluster.says("merchants --settled", 0, &["10.00 GBP"]);
    cluster.says("books", 0, &["4 chains balance"]);

    let vault = crate::backup::Vault::new(&cluster);
    let id = vault.create(&cluster);
    let restored = vault.restore_elsewhere(cluster, &id);
    restored.says("pay ann shop 1.00", 0, &["committed"]);
    restored.says("merchants --settled", 0, &["11.00 GBP"]);
}

#[test]
fn a_restore_of_replaced_validators_is_refused_until_their_topology_is_back() {
    let cluster = Cluster::up(SMALL);
    cluster.open_market();
    cluster.says("chain add", 0, &[]);
    cluster.says("validator replace 0 --chain 4 --node shard-1", 0, &["safe to switch it off"]);
    let vault = Vault::new(&cluster);
    let id = vault.create(&cluster);
    let earlier = ["topology.toml", "shard-1/config.toml"]
        .map(|name| (cluster.path().join(name), fs::read(cluster.path().join(name)).unwrap()));
    let replace = "validator replace 1 --chain 4";
    cluster.says(replace, 0, &["safe to switch it off"]);
    cluster.says(&vault.line("create", "other"), 1, &["update", "topology.toml"]);
    cluster.stop();

    let start = format!("{} --yes", vault.recovery_line("backup", &id));
    cluster.says(&start, 1, &["no data were moved", "chain 4 cannot start", "validator 1."]);
    for entry in fs::read_dir(cluster.path().join("hf-1/data")).unwrap() {
        assert!(!entry.unwrap().file_name().to_string_lossy().starts_with("set-aside"));
    }
    let outcomes = [(1, "shard-1 lack its replica of chain 4"), (0, "is restored on this machine")];
    for ((file, content), (code, said)) in earlier.iter().zip(outcomes) {
        fs::write(file, content).unwrap();
        cluster.says(&start, code, &[said]);
    }
    cluster.start(&[]);
    cluster.says("pay ann shop 1.00", 0, &["committed"]);

    cluster.says(replace, 1, &["shard-4-3/data", "move the data away"]);
    fs::remove_dir_all(cluster.path().join("shard-4-3/data")).unwrap();
    cluster.says(replace, 0, &["safe to switch it off"]);
    cluster.says("books", 0, &["3 chains balance"]);
}

#[test]
fn a_validator_that_joined_after_the_backup_is_told_to_join_again() {
    let cluster = Cluster::up(SMALL);
    let vault = Vault::new(&cluster);
    let id = vault.create(&cluster);
    cluster.says("validator add --chain 1", 0, &["1 voting"]);
    cluster.stop();
    cluster.says(&format!("{} --yes", vault.recovery_line("backup", &id)), 0, &["is restored"]);

    let up = cluster.spawn(&["cluster", "up"]);
    wait_until("the chain runs, and status names the way out", WAIT, || {
        text(&cluster.run_raw(&["status"]).stdout).contains("`validators add` that brought it")
            && cluster.run_raw(&["books"]).status.success()
    });
    cluster.says("validator add --chain 1", 0, &["1 voting"]);
    let output = up.wait_with_output().unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));
}

#[test]
fn a_validator_that_does_not_learn_that_it_has_left_harms_no_other_chain_of_its_node() {
    let cluster = Cluster::up(&["--chains", "2", "--relays", "1"]);
    cluster.open_market();
    cluster.signal("shard-1", Signal::SIGSTOP);
    cluster.says("validator remove 0 --chain 1", 0, &["safe to switch it off"]);
    cluster.signal("shard-1", Signal::SIGCONT);
    cluster.wait_ready();
    cluster.signal("shard-2", Signal::SIGSTOP);
    cluster.says("validator list --chain 2", 0, &["0 voting"]);
    cluster.signal("shard-2", Signal::SIGCONT);
    cluster.says("books", 0, &["3 chains balance"]);
}

#[test]
fn cluster_up_does_not_wait_for_a_node_that_leaves_meanwhile() {
    let cluster = Cluster::up(&["--chains", "1", "--relays", "1"]);
    lose(&cluster, "hf-3");
    let up = cluster.spawn(&["cluster", "up"]);
    cluster.says("validator remove 2 --chain 2", 0, &["safe to switch it off"]);
    let output = up.wait_with_output().unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cluster_changes_while_another_chain_is_down_and_then_gives_it_up() {
    let cluster = Cluster::up(SMALL);
    cluster.says("chain add", 0, &[]);
    cluster.says("chain cancel 4 --lost", 1, &["still answers"]);
    let earlier = cluster.client().await;
    earlier.admin().prove_shape().await.unwrap();
    lose(&cluster, "shard-4-1");
    for line in ["placement add --slots 7 --dry-run", "chain move --slots 7 --to 2", "chain add"] {
        cluster.says(line, 0, &[]);
    }
    cluster.says("validator replace 0 --chain 1 --no-wait", 0, &["Another chain does not answer"]);
    wait_until("the new validator votes", WAIT, || {
        cluster.json(&["validator", "list", "--chain", "1"])[0]["validator"] == 1
    });

    cluster.says("status", 1, &["chains cancel 4 --lost"]);
    cluster.says("chain cancel 4", 1, &["give --lost"]);
    cluster.says("chain cancel 4 --lost", 0, &["Chain 4 is cancelled"]);
    earlier.event_cursor(None, None).await.unwrap();
    assert_eq!(Vec::from_iter(earlier.chain_ids().iter().map(|it| it.get())), [1, 2, 3, 5]);
    cluster.says("books", 0, &["4 chains balance"]);
    let vault = Vault::new(&cluster);
    vault.create(&cluster);
    cluster.says(&vault.line("verify", "backup"), 0, &[]);
}

#[test]
fn a_validator_that_never_comes_and_wrong_orders_end_in_a_sentence() {
    let cluster = Cluster::up(SMALL);
    let key = SigningKey::from_seed([7; 32]).public();
    let add = format!("validator add --chain 1 --key {key} --no-wait");
    for _ in 0..2 {
        cluster.says(&add, 0, &["Validator 1 of chain 1 is registered", "1 joining"]);
    }
    cluster.open_market();
    for (line, code, sentence) in [
        ("operations", 0, "validator 1 to be in the topology"),
        ("validator replace 0 --chain 1", 1, "another change under way"),
        ("validator abort --chain 1", 0, "0 voting"),
        ("validator abort --chain 1", 1, "no change under way"),
        ("validator add --chain 1 --number 1", 1, "the next validator gets 2"),
        ("validator remove 0 --chain 1", 1, "the only one of chain 1"),
        ("validator remove 7 --chain 1", 1, "no validator 7"),
        ("validator list --chain 9", 1, "no active chain 9"),
        ("operations", 0, "Nothing is under way"),
    ] {
        cluster.says(line, code, &[sentence]);
    }
    let own = cluster.json(&["validator", "list", "--chain", "1"])[0]["key"].clone();
    let again = format!("validator replace 0 --chain 1 --key {}", own.as_str().unwrap());
    cluster.says(&again, 1, &["needs a new key"]);

    cluster.signal("relay-1", Signal::SIGSTOP);
    cluster.says(
        "validator replace 0 --chain 1 --no-wait",
        0,
        &["Validator 2 of chain 1 is starting"],
    );
    wait_until("only the other chains are missing", WAIT, || {
        cluster.run(&["operations"]).contains("chain 2 to acknowledge")
    });
    cluster.signal("relay-1", Signal::SIGCONT);
    let said = ["has left already", "safe to switch it off", "2 voting"];
    cluster.says("validator replace 0 --chain 1", 0, &said);
    cluster.wait_ready();
    cluster.signal("shard-1", Signal::SIGKILL);
    cluster.says("books", 0, &["3 chains balance"]);
}
