//! The consortium that 217d6ac stored. The release's script starts it with today's program, repeats
//! every stored question, and goes on with payments, clearing and the warehouse.

use std::process::Command;

use tributary_client::RULES_MAX;
use tributary_testing::needs;

use super::release::{Programs, THIRD, write_script};
use super::stored::{read_json, unpack_cluster};
use crate::cluster::{Cluster, program, scratch, shown, text};

/// 2026-12-31T04:00:00Z, within an hour after it was stopped.
const SOON_AFTER: u64 = 1_798_689_600;

#[test]
fn the_consortium_of_the_third_release_opens_whole_and_goes_on() {
    let [Some(script), Some(data)] = ["-check.sh", "-data.tgz"].map(|it| THIRD.file(it)) else {
        return;
    };
    // Its certificates expire, and the script does not renew them. So the program's clock is set back.
    let mut clock = Cluster::in_directory(scratch());
    if !needs::has_program("python3") || !clock.set_clock(SOON_AFTER) {
        return;
    }
    let variables = clock.environment.iter().map(|(name, value)| format!("{name}='{value}' "));
    let (variables, launcher) =
        (String::from_iter(variables), clock.path().with_file_name("tributary"));
    write_script(
        &launcher,
        &format!("#!/bin/sh\nexec env {variables}'{}' \"$@\"\n", shown(&program())),
    );

    let mut bash = Command::new("bash");
    let output =
        bash.args([script, launcher, data]).env("GLIBC_TUNABLES", "").output().expect("bash runs");
    let is_whole = output.status.success() && text(&output.stdout).starts_with("opened whole");
    assert!(is_whole, "{}", Programs::today().failure(&output));
}

#[test]
fn the_consortium_of_the_third_release_votes_for_the_newest_rules_while_it_pays() {
    let Some((mut cluster, said)) = unpack_cluster(THIRD) else { return };
    let Some(released) = Programs::released(THIRD, &said) else { return };
    if !cluster.set_clock(SOON_AFTER) {
        return;
    }
    cluster.start(&[]);
    let [old, today] = [released, Programs::today()].map(|it| it.with_clock_of(&cluster));
    let [alpha, bravo] = ["alpha", "bravo"].map(|it| cluster.path().join("institutions").join(it));
    let balance = || -> u64 {
        today.json(&alpha, &["account", "dora"])["balance"].as_str().unwrap().parse().unwrap()
    };
    let (before, mut paid) = (balance(), 0);
    let mut pay = || {
        for programs in [&old, &today] {
            paid += 1;
            programs
                .run(&alpha, &["pay", "dora", "shop", "0.01", "--key", &format!("load {paid}")]);
        }
    };
    std::thread::scope(|scope| {
        let upgrade = scope.spawn(|| {
            let proposal = today.json(&alpha, &["propose", "--", "rules", "upgrade"]);
            today.run(&bravo, &["approve", proposal["id"].as_str().unwrap()]);
        });
        while !upgrade.is_finished() {
            pay();
        }
    });
    pay();
    assert_eq!(balance(), before - paid);
    let rules = old.json(&alpha, &["rules"]);
    assert_eq!([0, 1, 2].map(|chain| rules[chain]["version"].clone()), [RULES_MAX; 3]);
    assert!(old.json(&alpha, &["proposals", "list"]).to_string().contains("set_rules"));

    let invoice = said.join("files/invoice.txt");
    let line = "pay ann shop 10.00 --keep-key 400d --reference order-2026-12-100000 --document";
    let again = Vec::from_iter(line.split(' ').chain([shown(&invoice), "--key", "order 1"]));
    assert_eq!(today.json(&alpha, &again)["id"], read_json(&said.join("keyed.json"))["id"]);
    today.run(&alpha, &["books"]);
}

mod long {
    use super::{Cluster, Programs, THIRD, scratch, shown};
    use crate::backup::Vault;

    const KEYS_MIN: u64 = 2_000_000;
    const LOAD: &str = "loadtest --keys --hold-percent 5 --payment-refund-percent 1 --lag-probes 0";

    /// `backup verify` executes every block again, and compares the result with its signed header.
    #[test]
    fn a_chain_of_the_third_release_with_millions_of_keys_replays_to_the_same_roots() {
        let files = scratch();
        let Some(old) = Programs::released(THIRD, files.path()) else { return };
        let (cluster, file) = (Cluster::in_directory(scratch()), files.path().join("load.json"));
        old.start(&cluster, &["--chains", "1", "--replicas", "1", "--relays", "1"]);
        let run = |line: String| old.run(cluster.path(), &Vec::from_iter(line.split(' ')));
        let mut keys = 0;
        while keys < KEYS_MIN {
            run(format!("{LOAD} --seed {keys} --json {}", shown(&file)));
            let result = std::fs::read(&file).expect("the load test wrote it");
            let result: serde_json::Value = serde_json::from_slice(&result).expect("JSON");
            let committed = result["payments"]["committed"].as_u64();
            keys += committed.filter(|count| *count > 0).expect("payments were committed");
        }
        let vault = Vault::new(&cluster);
        run(vault.line("create", "backup"));
        cluster.stop();
        cluster.says(&vault.line("verify", "backup"), 0, &["is valid"]);
    }
}
