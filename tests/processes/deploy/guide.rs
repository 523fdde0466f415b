//! The commands of the guides, exactly as written and by the users that they name, on machines with
//! a network and files of their own.

use std::fs;
use std::path::Path;
use std::time::Duration;

use super::namespaces::Namespace;
use super::{COMMANDS_MAX, FOUNDERS, NEWCOMERS, commands};
use crate::cluster::{scratch, wait_until};
use crate::data::code_blocks;

const README: &str = "docs/operate/deploy.md";
const BACKUP: &str = "docs/operate/backup.md";
/// What commit 411897f leaves to root.
const GATEWAY_FILES: &str =
    "/etc/tributary/{front-end.key.pem,customer-names.txt,display-names.tsv}";

fn publish(site: &Path, ips: [&str; 3]) {
    let lines = ips.iter().zip(FOUNDERS).map(|(ip, name)| format!("{ip} {name}.example\n"));
    fs::write(site.join("hosts.new"), lines.collect::<String>()).expect("written");
    fs::rename(site.join("hosts.new"), site.join("hosts")).expect("renamed");
}

/// The commands in a section of a page.
fn lines(page: &str, heading: &str) -> Vec<String> {
    commands(page, heading).into_iter().map(|(line, _)| line).collect()
}

pub fn switch_or_skip(site: &Path) -> Option<Namespace> {
    let switch = Namespace::switch(site);
    let tools = "root, `unshare`, `ip`, `useradd`, `setpriv`, `curl`, `dpkg`, veth and bridges";
    tributary_testing::needs::has(tools, switch.is_some()).then_some(switch)?
}

#[test]
fn three_machines_follow_the_guides_and_a_changed_address() {
    let folder = scratch();
    let site = folder.path();
    let Some(switch) = switch_or_skip(site) else { return };
    let mut ips = ["10.20.1.10", "10.20.2.10", "10.20.3.10"];
    publish(site, ips);
    let mut machines = [0, 1, 2].map(|at| switch.machine(FOUNDERS[at], ips[at]));
    set_up(&mut machines);
    refuse_local_commands(&mut machines[0]);
    try_a_load(&mut machines[1]);
    back_up_and_restore(&mut machines, "10.00 GBP");
    let read = serve(site, &mut machines[1]);
    add_chain(&switch, &mut machines);

    // Without charlie, nothing commits unless alpha finds bravo at its new address.
    let [mut alpha, bravo, charlie] = machines;
    drop(charlie);
    ips[1] = "10.20.9.10";
    bravo.run(&format!("ip address flush dev eth0; ip address add {}/16 dev eth0", ips[1]));
    publish(site, ips);
    wait_until("alpha's processes follow bravo", Duration::from_secs(60), || {
        ["shard-node", "router", "relay"].iter().all(|role| {
            let log = alpha.log(role);
            let after = log.split_once("the host name bravo.example now stands for 10.20.9.10");
            after.is_some_and(|(_, later)| later.contains("bravo-shard is back after"))
        })
    });
    alpha.says("sudo tributary pay issuer ann 1.00", 0, "committed");
    bravo.wait_for("its gateway follows its router", &read);
    fs::write(site.join("hosts"), "").expect("written");
    alpha.says("sudo tributary account ann", 1, "cannot look up the host name alpha.example");
}

pub fn set_up(machines: &mut [Namespace]) {
    let (mut typed, mut said) = (0, String::new());
    for (line, comment) in commands(README, "## Set up") {
        let place = comment.strip_prefix("on ").expect("a machine");
        for machine in machines.iter_mut().filter(|it| place == "each" || place == it.name) {
            (typed, said) = (typed + 1, machine.says(&line, 0, ""));
        }
    }
    assert!(typed <= COMMANDS_MAX, "{typed} commands");
    assert!(said.contains("committed"), "{said}");
}

fn refuse_local_commands(alpha: &mut Namespace) {
    let files = "find /etc/tributary -type f -exec cksum {} + | sort";
    let before = alpha.run(files);
    for (command, instead) in [
        ("renew", "\"Renew certificates\""),
        ("renew alpha-shard --dir /etc/tributary", "\"Renew certificates\""),
        ("up --dir /etc/tributary", "`systemctl start tributary@shard-node "),
        ("supervise --dir /etc/tributary", "`systemctl start tributary@shard-node "),
        ("down --cluster /etc/tributary", "`systemctl stop tributary@shard-node "),
    ] {
        alpha.says(&format!("sudo tributary cluster {command}"), 1, instead);
    }
    alpha.says("sudo tributary chain add --take-share", 1, "run `deploy init ");
    alpha.says("sudo tributary validator add --chain 1", 1, "run `deploy init ");
    assert_eq!(alpha.run(files), before);
    alpha.says("sudo tributary cluster status", 0, "bravo-shard");
    alpha.says("tributary chain slots", 1, "use sudo");
}

fn try_a_load(bravo: &mut Namespace) {
    for line in lines(README, "## Try a load") {
        bravo.says(&line, 0, "the books of 1 assets balance");
    }
    bravo.says("sudo tributary loadtest", 2, "give --cluster /etc/tributary");
}

/// `balance` is that of Ann.
pub fn back_up_and_restore(machines: &mut [Namespace], balance: &str) {
    let typed = lines(BACKUP, "## Back up\n").into_iter();
    let said: Vec<_> = typed.map(|line| machines[0].says(&line, 0, "")).collect();
    let verified = said.last().and_then(|said| said.split_once("Backup ")).expect("an id").1;
    let id = verified.split(' ').next().expect("an id");
    assert!(!said.concat().contains("but its ledger has topology"), "{said:?}");
    machines.iter_mut().for_each(Namespace::stop);
    // The first one keeps its old data.
    for machine in &machines[1..] {
        machine.run("rm -r /var/lib/tributary/*");
    }
    let said = machines[0].says("sudo tributary books", 1, "`systemctl start tributary@router`");
    assert!(!said.contains("cluster up"), "{said}");
    let restore = lines("docs/operate/disaster-recovery.md", "## Restore the ledger");
    let as_unit = restore[0].replace("sudo ", "sudo -u tributary ");
    machines[0].says(&as_unit, 1, "run the command with plain `sudo`");
    machines[0].says(&restore[0].replace("--id ID", &format!("--id {id}")), 1, "add --yes");
    for line in restore {
        for machine in machines.iter_mut() {
            machine.says(&line.replace("--id ID", &format!("--id {id} --yes")), 0, "");
        }
    }
    for line in lines("docs/operate/disaster-recovery.md", "## After a restore").iter().take(2) {
        machines[0].says(line, 0, "Done: ");
    }
    machines[0].says("sudo tributary account ann", 0, balance);
}

/// Returns a command that reads from the cluster through the gateway.
fn serve(site: &Path, bravo: &mut Namespace) -> String {
    let blocks = code_blocks("docs/operate/gateway.md", "## Run a gateway");
    let settings = blocks.iter().find_map(|block| block.strip_prefix("toml")).expect("settings");
    fs::write(site.join("gateway.toml"), settings).expect("written");
    bravo.run(
        "cp /etc/tributary/relay.pem fullchain.pem; cp /etc/tributary/relay.key.pem privkey.pem",
    );
    let typed = lines(README, "## Serve the HTTP API").into_iter();
    let said: String = typed.map(|line| bravo.says(&line, 0, "")).collect();
    let key = said.split_whitespace().find(|word| word.starts_with("trb_")).expect("a key");
    let read = format!(
        "curl --fail --max-time 5 --cacert /etc/tributary/ca.pem -H 'Authorization: Bearer {key}' \
         --resolve tributary.internal:8443:127.0.0.1 https://tributary.internal:8443/v1/merchants"
    );
    bravo.wait_for("its gateway serves", &read);

    bravo.says("sudo -u tributary tributary database status", 0, "/var/lib/tributary/database/");
    assert_eq!(bravo.run("find /var/lib/tributary/database ! -user tributary").trim(), "");
    for line in lines("docs/operate/gateway.md", "## Back up\n") {
        bravo.says(&line, 0, "The backup is in");
    }

    // As on a machine that an earlier release has set up.
    bravo.run(&format!("umask 077; touch {GATEWAY_FILES}; chown tributary: {GATEWAY_FILES}"));
    let reads_files = format!("sudo -u tributary cat {GATEWAY_FILES}");
    bravo.says("sudo tributary accounts open bob --currency GBP", 0, "");
    bravo.says("sudo tributary names set bob Robert", 0, "");
    bravo.says(&reads_files, 0, "bob\nbob\tRobert");
    for repair in [
        "sudo env OLD_VERSION=0.1.0+20261226.411897f apt",
        "sudo tributary deploy join bundle.json",
    ] {
        bravo.run(&format!("chown root: {GATEWAY_FILES}"));
        bravo.says(&Namespace::unit_command("ExecStartPre", "gateway"), 1, "front-end.key.pem");
        bravo.says(repair, 0, "");
        bravo.says(&reads_files, 0, "bob\nbob\tRobert");
    }
    read
}

fn add_chain(switch: &Namespace, old: &mut [Namespace]) {
    let typed = lines("docs/operate/add-shards.md", "## A new chain on other machines");
    let [init, add, admit, join, check] = &typed[..] else { panic!("five commands: {typed:?}") };
    let (mut new, mut keys) = (Vec::new(), Vec::new());
    for (name, ip) in NEWCOMERS.into_iter().zip(["10.20.4.10", "10.20.5.10", "10.20.6.10"]) {
        let mut machine = switch.machine(name, ip);
        machine.says(&lines(README, "## Set up")[0], 0, "");
        let said = machine.says(&init.replace("delta", name).replace("10.20.4.10", ip), 0, "");
        keys.push(said.split_whitespace().find(|word| word.len() == 64).expect("a key").to_owned());
        new.push(machine);
    }
    old[0].says(&add.replace("KEY,KEY,KEY", &keys.join(",")), 0, "Run `deploy admit`");
    old[0].says(admit, 0, "");
    for machine in old.iter_mut().chain(&mut new) {
        machine.says(join, 0, "");
    }
    new[0].says(check, 0, "foxtrot-shard");
    new[0].says("sudo tributary books", 1, "has no front-end");
    old[2].says("sudo tributary status --wait 60", 0, "");
}
