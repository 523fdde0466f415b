//! The procedures of docs/operate/machines.md, as they are written, on machines with a network of their own and
//! under load. No file is edited, and no process of another machine restarts.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use super::namespaces::Namespace;
use super::{FOUNDERS, commands, guide};
use crate::cluster::{scratch, wait_until};

pub const PAGE: &str = "docs/operate/machines.md";
/// Most commands of one procedure, on all machines together.
pub const PROCEDURE_COMMANDS_MAX: usize = 5;
const LATER: [&str; 4] = ["delta", "echo", "golf", "hotel"];
/// Loads follow each other until the file `enough` is there. Each fails if one of its payments is not
/// committed, or if the books do not balance. The batches are large because a block costs the
/// machines far more CPU time than a payment.
const LOAD: &str = "until [ -e enough ]; do tributary --cluster /etc/tributary loadtest --rate 200 \
    --batch 50 --duration 10s --accounts 100 --merchants 10 --p99-below 50s; done";

const START: &str = "sudo systemctl enable --now tributary@{shard-node,hf-aggregator,router,relay}";

struct Machines(BTreeMap<&'static str, Namespace>);

impl Machines {
    fn on(&mut self, name: &str) -> &mut Namespace {
        self.0.get_mut(name).expect("a machine of the page")
    }

    /// Types the first commands of a section, and returns what the last one says. A command with a plan
    /// shows that first, and must then change nothing.
    fn follow(&mut self, heading: &str, range: std::ops::Range<usize>) -> String {
        assert!(range.len() <= PROCEDURE_COMMANDS_MAX);
        let mut said = String::new();
        for (line, comment) in &commands(PAGE, heading)[range] {
            let place = comment.strip_prefix("on ").expect("a machine");
            if line.contains(" deploy admit ") || line.contains(" machines ") {
                let before = self.list();
                self.on(place).says(&format!("{line} --dry-run"), 0, "");
                assert_eq!(self.list(), before, "{line} --dry-run");
            }
            said = self.on(place).says(line, 0, "");
        }
        said
    }

    fn renumber(&mut self, name: &str, ip: &str) {
        self.on(name).run(&format!("ip address flush dev eth0; ip address add {ip}/16 dev eth0"));
        for machine in self.0.values() {
            machine.run("ip neighbour flush all");
        }
    }

    fn list(&mut self) -> String {
        // Stderr can warn of a router that is still starting.
        let said = self.on("alpha").says("sudo tributary machines list 2> list.log", 0, "");
        said.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    /// Every process is ready and has the newest topology, and each node runs just its validators.
    fn check(&mut self) {
        let alpha = self.on("alpha");
        alpha.wait_for(
            "all follow",
            "tributary status > status.txt; ! grep 'topology of' status.txt",
        );
        let listed = alpha.says("sudo tributary machines list --output json 2> list.log", 0, "");
        let listed: Vec<serde_json::Value> = serde_json::from_str(&listed).expect("JSON");
        for node in
            listed.iter().filter(|it| it["role"] == "shard-node" || it["role"] == "hf-aggregator")
        {
            let replicas = node["replicas"].as_array().expect("a list");
            assert!(replicas.iter().all(|it| it["is_new"] == false), "{node}");
            let mut chains: Vec<_> = replicas.iter().map(|it| it["chain"].to_string()).collect();
            chains.sort();
            wait_until("the node runs its validators", Duration::from_secs(60), || {
                let status = alpha.run(&format!("curl -s {}/status", node["http"]));
                let status: serde_json::Value = serde_json::from_str(&status).expect("JSON");
                status["node"]["replicas"].as_object().expect("replicas").keys().eq(&chains)
            });
        }
    }
}

#[test]
fn machines_come_and_go_under_load_and_nothing_is_lost() {
    let folder = scratch();
    let site = folder.path();
    let Some(switch) = guide::switch_or_skip(site) else { return };
    let names = FOUNDERS.into_iter().chain(LATER).zip(1..);
    let hosts = names.clone().map(|(name, number)| format!("10.20.{number}.10 {name}.example\n"));
    fs::write(site.join("hosts"), hosts.collect::<String>()).expect("written");
    let mut all: Vec<_> =
        names.map(|(name, number)| switch.machine(name, &format!("10.20.{number}.10"))).collect();
    guide::set_up(&mut all[..FOUNDERS.len()]);
    let machines = &mut Machines(all.into_iter().map(|it| (it.name, it)).collect());
    machines.on("bravo").says("sudo tributary accounts open bea --currency GBP", 0, "");
    machines.on("bravo").says("sudo tributary pay issuer bea 7.00", 0, "committed");
    let file = machines.on("charlie").run("cksum /etc/tributary/*.toml");
    machines.on("alpha").says("sudo tributary certificates issue auditor early --out early", 0, "");
    machines.on("alpha").says("sudo tributary certificates issue auditor stale --out stale", 0, "");
    machines.on("alpha").says("sudo tributary backup new-key early.key", 0, "");
    let load = machines.on("alpha").start_job("load", LOAD);

    add(machines);
    replace_a_dead_one(machines);
    let read = add_gateway_and_observer(machines);
    remove(machines);
    admit_an_institution(machines);

    fs::write(site.join("enough"), "").expect("written");
    println!("{}", load.finish());
    assert_eq!(machines.on("charlie").run("cksum /etc/tributary/*.toml"), file);
    // This auditor's directory knows neither the new machines nor the new chain.
    let backup = "sudo tributary --cluster early backup create early-backup --key early.key";
    machines.on("alpha").says(backup, 0, "");
    salvage_from_the_replacement(machines.on("alpha"));
    lose_a_router(machines, &read);
    lose_a_disk(machines);
    machines.on("alpha").says("sudo tributary machines remove golf", 0, "golf has left");
    restore(machines);
    change_addresses(machines);
    machines.on("alpha").says("sudo tributary books", 0, "");
}

fn add(machines: &mut Machines) {
    machines.follow("## Add a machine", 0..5);
    assert!(machines.list().contains("delta shard-node delta.example:7001 1/3,2/3,3/3"));
    machines.on("alpha").says("sudo tributary machines spread", 0, "No validator can move");
    machines.on("delta").says("sudo tributary pay issuer ann 1.00", 0, "committed");
    machines.on("delta").says("sudo tributary deploy check --wait 60", 0, "charlie-shard");
    let said = machines.follow("## Add a machine", 5..7);
    assert!(said.contains("Chain 5 is active"), "{said}");
    assert!(machines.list().contains("delta hf-aggregator delta.example:7002 4/3"));
    machines.check();
}

fn replace_a_dead_one(machines: &mut Machines) {
    machines.on("bravo").stop();
    machines.on("alpha").says(
        "sudo tributary machines remove bravo",
        1,
        "the last router of institution 2",
    );
    // Echo takes bravo's address.
    let listed = machines.list();
    let host = listed
        .split_once("bravo shard-node ")
        .and_then(|it| it.1.split_once(':'))
        .expect("listed")
        .0;
    machines.on("bravo").run("ip address flush dev eth0");
    machines.renumber("echo", "10.20.2.10");
    machines.follow("## Replace a machine", 0..1);
    machines.on("echo").says(
        &format!("sudo tributary deploy init echo --address {host} --join"),
        0,
        "",
    );
    machines.on("alpha").says("sudo tributary deploy admit echo.json", 1, "the same address");
    let said = machines.follow("## Replace a machine", 2..5);
    assert!(
        said.contains("5 certificates of bravo are revoked") && said.contains("The batch key"),
        "{said}"
    );
    assert!(!machines.list().contains("bravo "));
    machines.on("echo").says("sudo tributary account bea", 0, "7.00 GBP");
    machines.on("echo").says("sudo tributary pay issuer bea 1.00", 0, "committed");
    machines.on("alpha").says(
        "sudo tributary machines replace bravo --by echo",
        0,
        "removed already",
    );
    machines.on("alpha").run("sed 's/echo/bravo/' echo.json > bravo.json");
    machines.on("alpha").says(
        "sudo tributary deploy admit bravo.json",
        1,
        "a name is not used twice",
    );
    machines.check();
}

/// Returns a command that reads through the gateway.
fn add_gateway_and_observer(machines: &mut Machines) -> String {
    let said = machines.follow("## Add a router, gateway or observer", 0..5);
    let key = said.split_whitespace().find(|word| word.starts_with("trb_")).expect("a key");
    let read = format!(
        "curl --fail --max-time 10 -H 'Authorization: Bearer {key}' 127.0.0.1:8080/v1/merchants"
    );
    machines.on("golf").wait_for("its gateway serves", &read);
    machines.on("golf").says("sudo tributary deploy check --wait 60", 0, "observer");
    machines.on("alpha").says(
        "sudo tributary --observer account ann",
        0,
        "Read from golf-observer",
    );

    // A further role, on a machine that has joined.
    machines.on("golf").says(
        "sudo tributary deploy init golf --address golf.example --join",
        0,
        "",
    );
    machines.on("alpha").says(
        "sudo tributary deploy admit golf.json --roles router",
        0,
        "golf.example:7101",
    );
    machines.on("golf").says("sudo tributary deploy join bundle.json --start", 0, "");
    machines.check();
    read
}

/// Its chains go back to machines that had them before, and still have their old data.
fn remove(machines: &mut Machines) {
    machines.on("delta").says("sudo tributary machines remove delta", 1, "this is delta");
    machines.follow("## Remove a machine", 0..1);
    // Until delta's own router has heard of the revocation, the outcome is unknown instead of denied.
    // Ann's balance after the restore shows that nothing was paid.
    let pay = "sudo tributary pay issuer ann 1.00 --timeout 10s || echo \"exit code $?\"";
    let said = machines.on("delta").says(pay, 0, "revoked");
    assert!(said.contains("exit code 1\n") || said.contains("exit code 3\n"), "{said}");
    machines.on("delta").stop();
    machines.check();
    machines.on("alpha").says(
        "sudo tributary machines remove charlie --last-router",
        1,
        "--shrink",
    );
}

fn admit_an_institution(machines: &mut Machines) {
    machines.follow("## Admit an institution", 0..5);
    machines.on("hotel").says("sudo tributary accounts open hal --currency GBP", 0, "");
    machines.on("hotel").says("sudo tributary pay issuer hal 3.00", 0, "committed");
    machines.on("alpha").says("sudo tributary institutions list", 0, "hotel");
    machines.check();
}

/// The auditor knows only the founders. It learns of echo from the backup, or from one of echo's nodes.
fn salvage_from_the_replacement(alpha: &mut Namespace) {
    let salvage = "sudo tributary --cluster stale backup salvage --key early.key \
        --without={alpha,charlie}-{shard,hf}";
    alpha.says(&format!("{salvage} salvaged"), 1, "name it with `--survivor`");
    for rest in ["early-backup", "salvaged --survivor echo-shard=10.20.2.10:7001"] {
        let said = alpha.says(&format!("{salvage} {rest}"), 0, "1 of 3 replicas had data");
        assert!(!said.contains(". 0 of ") && !said.contains("was not asked"), "{said}");
    }
}

/// Of the routers that the gateway knew at its start, none is left.
fn lose_a_router(machines: &mut Machines, read: &str) {
    machines.on("alpha").stop();
    machines.on("golf").wait_for("its gateway uses the router that came later", read);
    machines.on("alpha").says(START, 0, "");
    machines.check();
}

/// Echo has its validators only from the ledger, and loses the topology with its disk.
fn lose_a_disk(machines: &mut Machines) {
    let echo = machines.on("echo");
    echo.stop();
    echo.run("rm -r /var/lib/tributary/*");
    let create = |role: &str, origin: &str| {
        format!(
            "sudo -u tributary tributary run {role} --config /etc/tributary/{role}.toml --create-data {origin}"
        )
    };
    echo.says(&create("shard-node", "new"), 1, "is not new");
    for role in ["shard-node", "hf-aggregator"] {
        echo.says(&create(role, "replacement"), 0, "");
    }
    echo.says(START, 0, "");
    machines.check();
    assert!(
        machines.on("echo").log("shard-node").contains("recovery from the lost disk is complete")
    );
    machines.on("echo").says("sudo tributary account bea", 0, "8.00 GBP");
}

/// Charlie has run no command, so only the backup tells it which chains it has by now.
fn restore(machines: &mut Machines) {
    let mut all: Vec<_> = ["alpha", "charlie", "echo", "hotel"]
        .map(|name| machines.0.remove(name).expect("a machine"))
        .into();
    machines.on("golf").stop();
    guide::back_up_and_restore(&mut all, "11.00 GBP");
    machines.0.extend(all.into_iter().map(|it| (it.name, it)));
    machines.on("hotel").says("sudo tributary pay issuer hal 3.00", 0, "committed");
}

/// Charlie is in the `topology.toml` of the first machines. It moves offline, and then while it is down.
fn change_addresses(machines: &mut Machines) {
    let set = |ip: &str| format!("sudo tributary machines set-address charlie {ip}");
    machines.on("charlie").stop();
    machines.renumber("charlie", "10.20.3.11");
    machines.on("charlie").says("sudo tributary status", 1, "set-address charlie NEW_ADDRESS");
    for name in ["alpha", "charlie"] {
        machines.on(name).says(&(set("10.20.3.11") + " --offline"), 0, "now looks for charlie");
    }
    machines.on("charlie").says(START, 0, "");
    let alpha = machines.on("alpha");
    alpha.wait_for("charlie answers", "curl --fail 10.20.3.11:8001/status");
    let said =
        alpha.says("sudo tributary status || true", 0, "addresses.toml on alpha has charlie");
    assert!(said.contains("tributary machines publish"), "{said}");
    assert_eq!(said.matches("but the ledger has").count(), 1, "{said}");
    alpha.says("sudo tributary machines publish", 0, "10.20.3.11:7001");
    machines.check();

    machines.on("charlie").stop();
    machines.renumber("charlie", "10.20.3.12");
    machines.on("alpha").says(&set("10.20.3.12"), 0, "charlie is now at 10.20.3.12");
    machines.on("charlie").says(START, 0, "");
    let is_well = "tributary status > status.txt; ! grep -E 'the ledger has|is broken' status.txt";
    machines.on("alpha").wait_for("all find charlie", is_well);

    let alpha = machines.on("alpha");
    alpha.says(&(set("10.20.3.11") + " --offline"), 0, "");
    alpha.says("sudo tributary machines publish", 0, "the ledger keeps 10.20.3.12");
    assert!(machines.list().contains("10.20.3.12:7001"));
    machines.on("alpha").says(&(set("10.20.3.12") + " --offline"), 0, "");

    // A process that runs ends, and systemd would start it again.
    machines.on("charlie").run("ip address add 10.20.3.13/16 dev eth0");
    machines.on("alpha").says(&set("10.20.3.13"), 0, "");
    machines
        .on("charlie")
        .wait_for("it ends", "grep 'has moved to 10.20.3.13' charlie-shard-node.log");
    machines.on("charlie").stop();
    machines.on("charlie").says(START, 0, "");
    machines.on("alpha").wait_for("all find charlie again", is_well);
}
