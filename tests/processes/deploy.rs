//! The commands of the guides in docs/operate work as written, and the example
//! configuration is one that the programs take.

mod bft;
mod change_over;
mod currencies;
mod guide;
mod machine;
mod machines;
mod members;
mod namespaces;
mod platform;

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

use serde_json::Value;
use tributary_host::NodeConfig;
use tributary_relay::RelayConfig;
use tributary_router::RouterSettings;
use tributary_service::Topology;
use tributary_service::settings::{Settings, load_from};
use tributary_testing::needs;

pub use self::machine::FAKETIME;
use self::machine::{Machine, STATUS_WAIT, Site};
use crate::cluster::{scratch, shown, wait_until};
use crate::data::{tests_folder, write};

const FOUNDERS: [&str; 3] = ["alpha", "bravo", "charlie"];
const NEWCOMERS: [&str; 3] = ["delta", "echo", "foxtrot"];
/// Most commands until the first payment, on all machines together.
const COMMANDS_MAX: usize = 15;

/// The commands in a section of a page, each with its comment.
fn commands(page: &str, heading: &str) -> Vec<(String, String)> {
    let blocks = crate::data::code_blocks(page, heading);
    let lines = blocks.iter().flat_map(|block| block.lines().skip(1)).map(|line| {
        let (command, comment) = line.split_once(" # ").unwrap_or((line, ""));
        (command.trim_start_matches("$ ").trim().to_owned(), comment.to_owned())
    });
    lines.collect()
}

#[test]
fn the_pages_lead_to_a_first_payment_and_to_a_further_chain() {
    let site = Site::new();
    let mut old = FOUNDERS.map(|name| site.machine(name));
    let mut said = String::new();
    for (line, comment) in commands("docs/operate/deploy.md", "## Set up") {
        let place = comment.strip_prefix("on ").expect("a machine");
        for machine in old.iter_mut().filter(|it| place == "each" || place == it.name) {
            said = if line.starts_with("sudo apt ") { said } else { machine.says(&line, 0, "") };
        }
    }
    assert!(said.contains("committed"), "{said}");
    write(&site.mail().join("rows.csv"), "r-1,t,bob,shop,500,GBP,payment\n");
    old[0].says("tributary import rows.csv", 1, "creates money only when asked");
    old[0].says("tributary import rows.csv --opening-customers auto", 0, "money created 5.00 GBP");
    renew(&mut old);
    upgrade(&mut old);
    old[0].says("tributary certificates issue auditor anna --out ../anna", 0, "");
    fs::copy(site.mail().join("bundle.json"), site.mail().join("first.json")).expect("copied");

    let mut new = NEWCOMERS.map(|name| site.machine(name));
    add_chain(&mut old, &mut new);
    let split = old[0].says("tributary chain split 1 --into 5", 0, "5 active 2730");
    assert!(split.contains("Chain 5 now has the rules"), "{split}");
    let mut golf = add_validator(&mut old, site.machine("golf"));
    old[1].says("tributary books", 0, "");
    old[1].says("tributary deploy join first.json", 1, "the bundle lacks delta-shard");
    adopt_a_charter(&mut old, new.iter_mut().chain([&mut golf]));
    change_over::under_load(&mut old, &site);
    change_over::admit_and_cut_off(&mut old, &mut new, site.machine("bravo-2"));
    old.iter().chain(&new).chain([&golf]).for_each(Machine::assert_secrets_stayed);

    let [alpha, _, charlie] = &mut old;
    if needs::has("faketime", fs::exists(FAKETIME).expect("readable")) {
        charlie.clock = Some("+5m");
        charlie.says("tributary deploy check", 1, "ahead of its clock: set both by NTP");
        charlie.clock = None;
    }
    charlie.stop();
    charlie.says("tributary deploy check", 3, "shard-node waiting not ready");
    fs::remove_dir_all(charlie.data().join("shard-node")).expect("removed");
    charlie.says("tributary deploy join bundle.json", 0, "");
    charlie.says("tributary deploy check", 1, "is its disk mounted?");
    let create = "tributary run shard-node --config /etc/tributary/shard-node.toml --create-data";
    charlie.says("tributary deploy check", 1, "/shard-node.toml --create-data replacement`");
    charlie.says(&format!("{create} new"), 1, "is not new, alpha-shard has seen it run");
    charlie.says(&format!("{create} replacement"), 0, "");
    charlie.says("tributary deploy check", 3, "alpha-shard ok");
    charlie.edit("/etc/tributary/genesis.json", |genesis| genesis["cluster"] = "other".into());
    // With this genesis it can verify no trust list, so it needs alpha's CA in its file.
    let cas = [alpha.etc(), charlie.etc()].map(|it| fs::read(it.join("ca.pem")).expect("a CA"));
    fs::write(charlie.etc().join("ca.pem"), cas.concat()).expect("written");
    charlie.says("tributary deploy check", 1, "alpha-shard wrong it is in cluster");
}

fn renew(machines: &mut [Machine<'_>; 3]) {
    machines[1].says("tributary deploy renew", 0, "");
    machines[1].says("tributary deploy join bundle.json", 1, "bravo-shard cannot use the bundle");
    machines[0].says(
        "tributary deploy certify bravo.json bravo.json",
        1,
        "two requests are of bravo",
    );
    let keys = |machine: &Machine<'_>| {
        ["shard-node", "hf-aggregator", "router", "relay", "front-end"]
            .map(|stem| fs::read(machine.etc().join(format!("{stem}.key.pem"))).expect("a key"))
    };
    let before = keys(&machines[1]);
    for (line, comment) in
        commands("docs/operate/keys-and-certificates.md", "## Renew certificates")
    {
        for machine in
            machines.iter_mut().filter(|it| comment == "on each" || comment.ends_with(it.name))
        {
            machine.says(&line, 0, "");
        }
    }
    assert!(keys(&machines[1]).iter().all(|key| !before.contains(key)));
    machines[1].says("tributary deploy join bundle.json", 0, "");
    machines[1].says("tributary deploy check --wait 60", 0, "");
}

fn adopt_a_charter<'a: 'b, 'b>(
    [alpha, others @ ..]: &mut [Machine<'a>; 3],
    further: impl Iterator<Item = &'b mut Machine<'a>>,
) {
    let lines = commands("docs/consortium/governance.md", "## Adopt a charter");
    let [init, adopt, approve, anchor, show] = &lines[..] else {
        panic!("five commands: {lines:?}")
    };
    for machine in others.iter_mut().chain([&mut *alpha]) {
        machine.says(&init.0, 0, "");
    }
    let files = FOUNDERS.map(|name| format!("{name}.member.json")).join(" ");
    let said = alpha.says(&adopt.0.replace("*.member.json", &files), 0, "open alpha");
    let id = said.split(' ').find(|word| word.len() == 32).expect("an id");
    let signed = said.split([' ', '`']).find(|word| word.len() == 66 && word.ends_with("-0"));
    for machine in further {
        machine.says(&anchor.0.replace("ANCHOR", signed.expect("an anchor")), 0, "");
    }
    for machine in others {
        machine.says(&approve.0.replace("ID", id), 0, "");
    }
    alpha.says(&show.0, 0, "validators 2");
    alpha.says("tributary validator remove 1 --chain 5", 1, "needs 2 members");
}

/// Afterwards each machine leads its share.
fn upgrade(machines: &mut [Machine<'_>; 3]) {
    let lines = commands("docs/operate/upgrading.md", "## Upgrade\n");
    for machine in machines.iter_mut() {
        for (line, _) in lines.iter().filter(|(line, _)| !line.starts_with("sudo apt ")) {
            if line.starts_with("sudo systemctl restart ") {
                machine.restart();
            } else {
                machine.says(&line.replace("alpha", machine.name), 0, "");
            }
        }
    }
    let [alpha, bravo, _] = machines;
    for leader in ["1 commits bravo-shard", "2 commits charlie-shard", "3 commits alpha-shard"] {
        alpha.wait_for_status(leader);
    }
    alpha.says("tributary node drain bravo", 1, "bravo-shard is not on this machine");
    alpha.says("tributary node drain delta", 2, "there is no node or machine \"delta\"");
    alpha.says(
        "tributary node drain alpha-shard",
        0,
        "alpha-shard true alpha-shard may be stopped",
    );
    let needed = "chain 1 would stop without bravo-shard: alpha-shard is drained";
    bravo.says("tributary node drain bravo --timeout 1ms", 1, needed);
    bravo.says("tributary node drain bravo --force", 0, "warning: do not stop bravo");
    alpha.wait_for_status("charlie-shard shard-node ready 1,2,3");
    // An election can delay the return of the preferred leaders.
    for (machine, leads) in
        [(alpha, "alpha-shard false 3"), (bravo, "bravo-shard false 1 bravo-hf false 4")]
    {
        let resume = format!("tributary node resume {}", machine.name);
        wait_until(leads, STATUS_WAIT, || {
            let said = machine.says(&resume, 0, "false");
            assert!(said.contains(leads) || said.contains("That follows by itself"), "{said}");
            said.contains(leads)
        });
    }
}

fn add_chain<'a>(old: &mut [Machine<'a>], new: &mut [Machine<'a>]) {
    let lines = commands("docs/operate/add-shards.md", "## A new chain on other machines");
    let [init, add, admit, join, check] = &lines[..] else { panic!("five commands: {lines:?}") };
    let key = |machine: &mut Machine<'_>| {
        let said = machine.says(&init.0.replace("delta", machine.name), 0, "");
        said.split(' ').find(|word| word.len() == 64).expect("a key").to_owned()
    };
    let keys = new.iter_mut().map(key).collect::<Vec<_>>().join(",");
    let add = add.0.replace("KEY,KEY,KEY", &keys);
    old[0].says(&admit.0, 1, add.trim_start_matches("sudo tributary "));
    old[0].says(&add, 0, "");
    old[0].says("tributary deploy admit delta.json", 1, "also needs the request with the key");
    old[0].says(&admit.0, 0, "");
    for machine in old.iter_mut().chain(new.iter_mut()) {
        machine.says(&join.0, 0, "");
    }
    new[0].says(&check.0, 0, "foxtrot-shard ok");
    crate::cluster::wait_until("the chain is active", std::time::Duration::from_secs(60), || {
        old[0].says("tributary chain slots", 0, "").contains("5 active")
    });
}

/// The HF chain gets a fourth validator, whose key is not in the genesis.
fn add_validator<'a>(old: &mut [Machine<'a>], mut new: Machine<'a>) -> Machine<'a> {
    let said = new.says("tributary deploy init golf --address 10.20.7.10 --for-chain 4", 0, "");
    let key = said.split(' ').find(|word| word.len() == 64).expect("a key");
    let add = format!("tributary validator add --chain 4 --key {key}");
    old[0].says(&format!("{add} --no-wait"), 0, "Validator 3 of chain 4");
    old[0].says("tributary deploy admit golf.json", 1, "a number from 3 on by --validator");
    old[0].says("tributary deploy admit golf.json --validator 3", 0, "golf-hf");
    for machine in old.iter_mut().chain([&mut new]) {
        machine.says("tributary deploy join bundle.json --start", 0, "");
    }
    old[0].says(&add, 0, key);
    new.says("tributary deploy check --wait 60", 0, "alpha-hf ok");
    new
}

#[test]
fn a_wrong_bundle_clock_or_disk_is_named_and_changes_nothing() {
    let site = Site::new();
    let [mut alpha, mut bravo] = ["alpha", "bravo"].map(|name| site.machine(name));
    let (create, join) = ("tributary deploy create --currency GBP:2", "tributary deploy join");
    let init = |name| format!("tributary deploy init {name} --address 10.20.1.10");
    alpha.says(&init("alpha"), 0, "");
    bravo.says(&(init("bravo") + " --chains 2"), 0, "");
    alpha.says(&format!("{create} alpha.json bravo.json"), 1, "2 is not 1, 3, 4, 5 or 7");
    alpha.says(&format!("{create} alpha.json bravo.json bravo.json"), 1, "different chains");
    alpha.says(&format!("{create} alpha.json"), 0, "");
    alpha.says(&format!("{create} alpha.json"), 1, "would be another cluster");
    alpha.says(&format!("{create} alpha.json --out other.json"), 0, "");
    alpha.says(&format!("{join} alpha.json"), 1, "alpha.json is no bundle");
    bravo.says(&format!("{join} bundle.json"), 1, "without the request of bravo");
    bravo.says(&(init("alpha") + " --out twin.json"), 0, "");
    bravo.says(&format!("{join} bundle.json"), 1, "alpha-shard cannot use the bundle");

    let mut refuses = |change: fn(&mut Value), sentence| {
        fs::copy(site.mail().join("bundle.json"), site.mail().join("bad.json")).expect("copied");
        alpha.edit("bad.json", change);
        alpha.says(&format!("{join} bad.json"), 1, sentence);
    };
    refuses(|it| it["written"] = 4_000_000_000_000_u64.into(), "behind that of the CA's machine");
    refuses(
        |it| {
            it["genesis"]["chains"][0]["validators"] =
                it["genesis"]["chains"][1]["validators"].clone()
        },
        "another key for alpha-shard on chain 1",
    );
    let disk = alpha.data().join("hf-aggregator");
    fs::create_dir_all(disk.join("database")).expect("created");
    alpha.says(&format!("{join} bundle.json"), 1, "has the data of an earlier node");
    fs::write(disk.join("cluster"), "0123".repeat(16)).expect("written");
    alpha.says(&format!("{join} bundle.json"), 1, "has the data of cluster 0123");
    alpha.says("tributary deploy check", 1, "has no process");
    fs::remove_dir_all(disk).expect("removed");

    alpha.says(&format!("{join} bundle.json"), 0, "alpha has joined");
    alpha.says(&format!("{join} other.json"), 1, "but the bundle is of");
    alpha.says(&init("alpha"), 1, "belongs to a cluster already");
    fs::copy(alpha.etc().join("chain-2.seed"), alpha.etc().join("chain-1.seed")).expect("copied");
    fs::copy(alpha.etc().join("relay.pem"), alpha.etc().join("router.pem")).expect("copied");
    let said = alpha.says("tributary deploy check", 1, "the seed for chain 1 is not that of");
    assert!(said.contains("router wrong certificate and private key cannot be used"), "{said}");
}

fn example() -> PathBuf {
    tests_folder().join("../deploy/three-institutions")
}

/// Loads `bank`'s file for `program` as the program does, with every path
/// under `/etc/tributary` moved to a directory where the certificates exist.
fn load<T: Settings>(bank: &str, program: &str) -> T {
    let directory = scratch();
    let file = example().join(bank).join(format!("{program}.toml"));
    let content = std::fs::read_to_string(file).expect("example file");
    let moved = content.replace("/etc/tributary", shown(directory.path()));
    let certificates = moved.split('"').filter(|part| part.ends_with(".pem"));
    for path in certificates.collect::<BTreeSet<_>>() {
        std::fs::write(path, "").expect("empty file");
    }
    let target = directory.path().join("config.toml");
    std::fs::write(&target, &moved).expect("written");
    load_from(&target, [], &[]).unwrap_or_else(|error| panic!("{bank} {program}: {error}"))
}

#[test]
fn every_program_takes_its_example_configuration() {
    let topology = Topology::load(&example().join("topology.toml")).expect("topology");
    for bank in ["alpha", "bravo", "charlie"] {
        for program in ["shard-node", "hf-aggregator"] {
            let config: NodeConfig = load(bank, program);
            let node = topology.node(&config.name).expect("the node is in the topology");
            let hosted: Vec<_> =
                config.replicas.iter().map(|place| (place.chain, place.validator)).collect();
            let planned: Vec<_> =
                node.replicas.iter().map(|place| (place.chain, place.validator)).collect();
            assert_eq!(hosted, planned, "{}", config.name);
        }
        let router: RouterSettings = load(bank, "router");
        let planned = topology.router(&router.name).expect("the router is in the topology");
        assert_eq!(router.institution, Some(planned.institution));
        let relay: RelayConfig = load(bank, "relay");
        assert!(topology.relay(&relay.name).is_some(), "the relay is in the topology");
    }
}
