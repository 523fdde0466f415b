//! Governing, batch and validator keys in a PKCS#11 device, which disappears, hangs and lies.

mod softhsm;

use std::fs;
use std::net::SocketAddr;
use std::time::Duration;

use nix::sys::signal::Signal;
use tributary_service::Topology;

use self::softhsm::{Device, PIN};
use crate::cluster::{Cluster, SMALL, metrics, program, scratch, shown, text, wait_until};
use crate::data::code_blocks;
use crate::readme::{examples, is_excerpt};

/// Only processes with a key in a device have the metrics that begin like this.
pub const METRICS: &str = "tributary_key_device_";
const LIMIT: Duration = Duration::from_secs(90);

fn restart(cluster: &Cluster, name: &str) {
    let before = cluster.pid(name);
    cluster.signal(name, Signal::SIGTERM);
    wait_until("it runs again", LIMIT, || cluster.pid(name).is_some_and(|it| Some(it) != before));
}

fn await_status(cluster: &Cluster, part: &str) {
    wait_until(&format!("status says {part:?}"), LIMIT, || {
        let said = text(&cluster.run_raw(&["status"]).stdout);
        assert!(!said.contains(PIN), "{said}");
        said.contains(part)
    });
}

fn await_health(cluster: &Cluster) {
    cluster.says("status --wait 90s", 0, &[]);
}

fn metric(http: SocketAddr, name: &str) -> f64 {
    let (page, start) = (metrics(http), format!("{METRICS}{name}{{device=\"pkcs11:token=bank;"));
    let line = page.lines().find(|line| line.starts_with(&start)).expect(name);
    line.rsplit(' ').next().and_then(|value| value.parse().ok()).expect("a number")
}

fn topology(cluster: &Cluster) -> Topology {
    Topology::load(&cluster.path().join("topology.toml")).expect("a topology")
}

fn log(cluster: &Cluster, name: &str) -> String {
    fs::read_to_string(cluster.path().join(format!("logs/{name}.log"))).expect("a log")
}

#[test]
fn the_example_of_the_page_moves_all_three_kinds_of_keys() {
    if !softhsm::is_installed() {
        return;
    }
    let cluster = Cluster::in_directory(scratch());
    let blocks = code_blocks("docs/operate/keys-and-certificates.md", "## Try it");
    let (commands, outputs): (Vec<_>, Vec<_>) =
        examples(blocks.iter().map(String::as_str)).into_iter().unzip();
    let (program, commands) = (program(), commands.join("\n"));
    let script = format!("exec 2>&1\ntributary() {{ '{}' \"$@\"; }}\n{commands}", shown(&program));
    let output = cluster.shell().args(["-ec", &script]).output().unwrap();
    let printed = text(&output.stdout);
    assert!(output.status.success() && is_excerpt(&outputs.join("\n"), &printed), "{printed}");
    for (name, object) in [("alpha-router", "batches"), ("alpha-shard-1", "chain-1")] {
        let line = format!("key device pkcs11:token=alpha;object={object} signs");
        wait_until(&line, LIMIT, || log(&cluster, name).contains(&line));
    }
}

#[test]
fn commands_make_and_move_keys_and_overwrite_none() {
    let Some((device, cluster)) = Device::with_cluster() else { return };
    let ([a, b], [made, seed]) =
        (["a", "b"].map(|it| device.uri(it)), ["made", "seed"].map(|it| device.file(it)));
    let public = cluster.run(&["keys", "new", &made, "--device", &a]);
    assert_eq!([&made, &a].map(|key| cluster.run(&["keys", "show", key])), [&*public; 2]);
    cluster.says(&format!("institutions new-key {a}"), 1, &["a key of that name already"]);
    cluster.says(&format!("keys new {made} --device {b}"), 1, &["already exists"]);
    cluster.says(&format!("keys move {made} --device {b}"), 1, &["cannot leave it"]);
    cluster.says(&format!("keys show {b}"), 1, &["object=b: the token has no such"]);

    let (public, secret) =
        (cluster.run(&["keys", "new", &seed]), fs::read_to_string(&seed).unwrap());
    cluster.says(&format!("keys move {seed} --device {a}"), 1, &["another key of that name"]);
    device.write("fault", "wrong");
    cluster.says(&format!("keys move {seed} --device {b}"), 1, &["signature is not valid"]);
    assert_eq!(fs::read_to_string(&seed).unwrap(), secret);
    device.write("fault", "");
    for _ in 0..2 {
        assert_eq!(cluster.run(&["keys", "move", &seed, "--device", &b]), public);
        assert_eq!(fs::read_to_string(&seed).unwrap(), format!("{b}&x-public-key={public}"));
    }

    let wrong = device.uri_with("a", &format!("pin-value={PIN}2"));
    for (line, expected) in [
        (format!("keys show {wrong}"), "has refused the PIN"),
        (format!("keys show {}", device.uri_with("a", "")), "needs a PIN"),
        (format!("keys show {}", wrong.replace("faulty.so", "pin")), "is unusable"),
        (format!("keys show {}", wrong.replace("pkcs11", "pkcs")), "No such file"),
        (format!("keys show {made} {wrong}"), "unexpected argument"),
        (format!("institutions add-key alpha {wrong}"), "invalid value"),
    ] {
        let said = text(&cluster.run_raw(&line.split(' ').collect::<Vec<_>>()).stderr);
        assert!(said.contains(expected) && !said.contains(PIN), "{line}: {said}");
    }
    device.set_mode("faulty.so", 0o775);
    cluster.says(&format!("keys show {made}"), 1, &["others than root and this user can change"]);
}

#[test]
fn a_strict_device_takes_keys_and_a_restart_repeats_no_wrong_pin() {
    let Some((device, mut cluster)) = Device::with_cluster() else { return };
    cluster.environment.push(("STATE_DIRECTORY", device.file(".")));
    device.write("fault", "yubihsm");
    let (uri, seed) = (device.uri("a"), device.file("seed"));
    cluster.says(&format!("keys new {uri}"), 1, &["key device"]);
    let made = cluster.run(&["keys", "new", &format!("{uri}&x-wrappable=true")]);
    let public = cluster.run(&["keys", "new", &seed]);
    assert_eq!(cluster.run(&["keys", "move", &seed, "--device", &device.uri("b")]), public);

    let logins = device.logins();
    device.write("pin", "mistyped");
    for _ in 0..3 {
        cluster.says(&format!("keys show {uri}"), 1, &["has refused the PIN"]);
    }
    assert_eq!(device.logins(), logins + 1);
    device.write("pin", PIN);
    assert_eq!(cluster.run(&["keys", "show", &uri]), made);
}

#[test]
fn a_router_whose_device_fails_executes_nothing_reads_on_and_recovers() {
    let Some((device, cluster)) = Device::with_cluster() else { return };
    cluster.start(SMALL);
    let router = topology(&cluster).routers.remove(0);
    let uri = device.uri_with("batches", &format!("pin-value={PIN}"));
    cluster.run(&["institutions", "add-key", "1", cluster.run(&["keys", "new", &uri]).trim()]);
    let (votes, out) = (uri.replace("batches", "votes"), device.file("member.json"));
    let said = text(&cluster.run_raw(&["charter", "init", "--key", &votes, "--out", &out]).stderr);
    assert!(said.contains(cluster.run(&["keys", "show", &votes]).trim()) && !said.contains(PIN));
    let own = format!("{}/config.toml", router.name);
    for settings in [own.as_str(), "client.toml"].map(|name| cluster.path().join(name)) {
        let before = fs::read_to_string(&settings).unwrap();
        let line = before.lines().find(|line| line.starts_with("signing_key")).unwrap();
        fs::write(&settings, before.replace(line, &format!("signing_key = '{uri}'"))).unwrap();
    }
    restart(&cluster, &router.name);
    await_health(&cluster);
    let pid = cluster.pid(&router.name);
    cluster.says("accounts open ann --currency GBP", 0, &[]);
    cluster.says("pay issuer ann 1.00", 0, &[]);
    let name = "key device pkcs11:token=bank;object=batches";
    let fails_for = |reason: &str| {
        cluster.says("pay issuer ann 20.00 --key again", 1, &["not executed", name]);
        await_status(&cluster, &format!("{name}: {reason}"));
        cluster.says("accounts show ann", 0, &[" 1.00"]);
        assert!(metric(router.http, "up") == 0.0 && metric(router.http, "failures_total") > 0.0);
    };

    device.unplug();
    fails_for("the token is not present");
    cluster.says("pay issuer ann 300.00", 1, &["not executed", name]);
    cluster.says("assets add CHF", 1, &["not executed", name]);
    device.plug_in();
    await_health(&cluster);
    device.write("fault", "wrong");
    fails_for("its signature is not valid");
    device.write("fault", "");
    await_health(&cluster);
    device.write("fault", "hang");
    fails_for("it has not answered within 5 s");
    // The call that hangs never returns.
    device.write("fault", "");
    await_health(&cluster);
    cluster.says("pay issuer ann 20.00 --key again", 0, &[]);
    cluster.says("accounts show ann", 0, &[" 21.00"]);
    assert_eq!((cluster.pid(&router.name), metric(router.http, "up")), (pid, 1.0));
    let log = log(&cluster, &router.name);
    assert!(log.contains(&format!("{name}: ")) && !log.contains(PIN), "{log}");
    for rest in include_str!("../../deploy/monitoring/alerts.yml").split(METRICS).skip(1) {
        metric(router.http, rest.split([' ', '[']).next().unwrap());
    }
}

#[test]
fn a_validator_whose_device_fails_commits_and_certifies_once_it_is_back() {
    let Some((device, cluster)) = Device::with_cluster() else { return };
    cluster.start(&["--chains", "1", "--replicas", "1", "--relays", "1"]);
    let mut nodes = topology(&cluster).nodes.into_iter();
    let node = nodes.find(|node| node.replicas[0].chain.get() == 1).unwrap();
    let file = format!("{}/keys/chain-1-validator-0.key", cluster.dir());
    cluster.run(&["keys", "move", &file, "--device", &device.uri("votes")]);
    for line in [
        "accounts open ann --currency GBP",
        "merchants open shop --currency GBP",
        "pay issuer ann 100.00",
    ] {
        cluster.says(line, 0, &[]);
    }
    let name = format!("{} cannot sign: key device pkcs11:token=bank;object=votes", node.name);
    // Only a certified header carries the money to the HF chain.
    let settled = |sum: &str| {
        let shown = cluster.run(&["merchants", "show", "shop"]);
        shown.lines().any(|line| line.contains("= balance") && line.contains(sum))
    };

    device.unplug();
    restart(&cluster, &node.name);
    await_status(&cluster, &format!("{name}: the token is not present"));
    let (pid, logins) = (cluster.pid(&node.name), device.logins());
    cluster.says("pay ann shop 1.00", 0, &[]);
    device.write("pin", "mistyped");
    device.plug_in();
    await_status(&cluster, &format!("{name}: the token has refused the PIN"));
    let failures = metric(node.http, "failures_total");
    wait_until("it tries again", LIMIT, || metric(node.http, "failures_total") > failures + 10.0);
    assert_eq!(device.logins(), logins + 1);
    assert!(settled("0.00"));

    device.write("fault", "hang");
    device.write("pin", PIN);
    await_status(&cluster, &format!("{name}: it has not answered within"));
    cluster.says("pay ann shop 2.00", 0, &[]);
    cluster.says("accounts show ann", 0, &["97.00"]);
    device.write("fault", "slow");
    wait_until("the payments are settled", LIMIT, || settled("3.00"));
    await_status(&cluster, "ms to sign");
    assert_eq!(cluster.pid(&node.name), pid);
    device.write("fault", "");
    cluster.says("validator add --chain 1", 0, &[]);
    cluster.says("books", 0, &[]);
}
