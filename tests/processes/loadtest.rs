//! The load test's verdicts, reports and parts.
//!
//! A load that must pass has a limit of a minute. A load that must fail cannot pass on any machine.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::Value;
use tributary_client::wall_clock;

use crate::cluster::{Cluster, program, text, wait_until};
use crate::http::start_gateway;

const SMALL: &str = "--accounts 30 --merchants 3";
/// The length of the outage, and of the load that it interrupts.
const OUTAGE_SECONDS: u64 = 4;
/// Time for parts to connect before they start.
const START_SECONDS: u64 = 8;
const MIX_SEEN_WITHIN: Duration = Duration::from_secs(90);

fn cluster() -> Cluster {
    Cluster::up(crate::cluster::SMALL)
}

/// Starts `loadtest` in the cluster's directory. A merge is not told of the cluster.
fn start(cluster: &Cluster, line: &str) -> Child {
    let mut command = Command::new(program());
    command.arg("loadtest").args(line.split_whitespace()).env_remove("TRIBUTARY_CLUSTER");
    if !line.starts_with("--merge") {
        command.args(["--cluster", cluster.dir()]);
    }
    command.current_dir(cluster.path()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command.spawn().expect("tributary starts")
}

/// Waits for the end, and checks the exit code and the output.
fn finish(child: Child, code: i32, expected: &[&str]) {
    let output = child.wait_with_output().expect("tributary ends");
    let said = text(&output.stdout) + &text(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{said}");
    for words in expected {
        assert!(said.contains(words), "no {words:?} in {said}");
    }
}

fn run(cluster: &Cluster, line: &str, code: i32, expected: &[&str]) {
    finish(start(cluster, line), code, expected);
}

fn read(cluster: &Cluster, name: &str) -> String {
    fs::read_to_string(cluster.path().join(name)).expect("the file was written")
}

fn json(cluster: &Cluster, name: &str) -> Value {
    serde_json::from_str(&read(cluster, name)).expect("the file is JSON")
}

#[test]
fn a_cluster_that_holds_passes_unless_it_refuses() {
    let cluster = cluster();
    let load = "--rate 0.2k --duration 1s --p99-below 1m";
    let line = format!("{SMALL} {load} --batch 7 --cross-chain-percent 30 --json a.json");
    let counts = "200 due, 200 sent, 200 answered, 0 refused";
    run(&cluster, &line, 0, &["PASS: 200 payments/s for 1 s", counts]);
    let result = json(&cluster, "a.json");
    assert!(result["accepted_per_second"].as_f64() > result["payments_per_second"].as_f64());
    assert_eq!(result["pending"]["refused"], 0);
    assert!(cluster.run(&["merchants"]).contains("loadtest-m2"));
    assert!(!cluster.run(&["merchants", "--no-loadtest"]).contains("loadtest-"));

    let files = "--json b.json --compare a.json --report b.html";
    let line = format!("--accounts 300 --merchants 3 --setup done {load} {files}");
    run(&cluster, &line, 1, &["FAIL", "% refused", "leave out --setup done", "accounts was 30"]);
    let result = json(&cluster, "b.json");
    assert!(result["payments"]["refused"].as_u64().unwrap() > 150);
    assert!(result["payments_per_second"].as_f64().unwrap() < 50.0);
    let page = read(&cluster, "b.html");
    for words in ["<b>FAIL", "Compared with a.json", "Payments per second", "shard-1"] {
        assert!(page.contains(words), "{words}");
    }
    assert!(!page.contains(cluster.dir()));

    run(&cluster, "--p99-below 1s", 2, &["needs --rate"]);
    run(&cluster, "--report no/b.html", 1, &["cannot write no/b.html"]);
    run(&cluster, "--compare b.html", 1, &["not a file of `loadtest --json`"]);
    run(&cluster, "--merge a.json", 1, &["not the result of a run with --part"]);
}

/// The money of all merchants, in pence.
fn money_of_merchants(cluster: &Cluster) -> u64 {
    let books = cluster.json(&["books"]);
    let assets = books["assets"].as_array().expect("assets").iter();
    let sums = assets.flat_map(|asset| ["merchants", "proxies", "in_flight"].map(|it| &asset[it]));
    sums.map(|sum| sum.as_str().and_then(|it| it.parse::<u64>().ok()).expect("pence")).sum()
}

/// The sum of a field over all chains, in the JSON of `rules show`.
fn total(rules: &Value, field: &str) -> u64 {
    let chains = rules.as_array().expect("chains").iter();
    chains.map(|chain| chain[field].as_u64().expect("a count")).sum()
}

/// Ends the gateway even if the test fails.
struct Gateway(Child);

impl Drop for Gateway {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).expect("the gateway ends");
    }
}

#[test]
fn keys_holds_and_refunds_pass_through_sdk_and_gateway() {
    let cluster = cluster();
    let key = cluster.run(&["api", "keys", "create", "load", "--scopes", "pay,refund"]);
    fs::write(cluster.path().join("key"), key).unwrap();
    let serve = cluster.command(&["api", "serve", "--listen", "127.0.0.1:0"]);
    let (gateway, url) = start_gateway(serve);
    let _gateway = Gateway(gateway);

    // One request at a time: each finds the holds and payments of the one before.
    let load = format!("{SMALL} --duration 3 --in-flight 1 --batch 40 --lag-probes 0 --keys");
    let terms = "--hold-percent 20 --hold-time 0 --void-percent 50 --payment-refund-percent 20";
    let through = format!("--gateway {url} --api-key-file key");
    let ways = ["--signed owner".to_owned(), format!("{through} --repeat-keys a.json")];
    let mut refunded = 0;
    // The check of the gateway is one more payment.
    for (way, extra) in ways.iter().zip([0, 1]) {
        // On a busy machine a load can end before its second request, or miss a node's answer.
        wait_until("a load with voids, refunds and a forecast", MIX_SEEN_WITHIN, || {
            let before = money_of_merchants(&cluster) + extra;
            run(&cluster, &format!("{load} {terms} {way} --json a.json"), 0, &["forecast: "]);
            let (result, rules) = (json(&cluster, "a.json"), cluster.json(&["rules", "show"]));
            assert_eq!(result["payments"]["due"], result["payments"]["committed"]);
            assert!(result["keys"]["replayed"].as_u64().unwrap() > 0);
            assert_eq!(total(&rules, "holds"), 0);
            let refunds = total(&rules, "refunded") - refunded;
            refunded += refunds;
            assert_eq!(result["sent_by_type"]["refunds"].as_u64().unwrap_or(0), refunds);
            assert_eq!(result["sent_by_type"]["voids"], result["outcomes"]["voided"]);
            // Each committed payment or capture brings a penny, and each refund takes one.
            let committed = result["outcomes"]["committed"].as_u64().unwrap();
            assert_eq!(money_of_merchants(&cluster) - before, committed - 2 * refunds);
            let forecasts = result["outlook"]["forecasts"].as_array().unwrap();
            let has = |resource| forecasts.iter().any(|forecast| forecast["resource"] == resource);
            assert!(!has("memory"), "three seconds tell nothing of memory");
            has("keys") && refunds > 0 && result["outcomes"]["voided"].is_u64()
        });
    }

    run(&cluster, &format!("{load} --signed front-end"), 0, &["keys: "]);

    let checkout = "--profile checkout --rate 100 --duration 2 --p99-below 1m";
    run(&cluster, &format!("{SMALL} {checkout} {through}"), 0, &["PASS", "held: ", "keys: "]);

    let unknown = read(&cluster, "a.json").replacen("\"loadtest-", "\"other-", 1);
    fs::write(cluster.path().join("b.json"), unknown).unwrap();
    let short = format!("{SMALL} --setup done --rate 10 --duration 1 --p99-below 1m");
    run(&cluster, &format!("{short} --repeat-keys b.json"), 1, &["FAIL", "it was paid again"]);
    fs::write(cluster.path().join("key"), "wrong").unwrap();
    run(&cluster, &format!("{short} {through}"), 1, &["through the gateway: unauthenticated"]);
}

#[test]
fn a_cluster_that_stalls_fails() {
    let cluster = cluster();
    let line = format!("{SMALL} --rate 100 --duration {OUTAGE_SECONDS} --p99-below 200ms");
    let mut child = start(&cluster, &line);
    let mut progress = BufReader::new(child.stderr.as_mut().unwrap()).lines();
    assert!(progress.any(|line| line.unwrap().starts_with("driving")));
    cluster.signal("shard-1", Signal::SIGSTOP);
    std::thread::sleep(Duration::from_secs(OUTAGE_SECONDS));
    cluster.signal("shard-1", Signal::SIGCONT);
    finish(child, 1, &["FAIL", "400 due", "not below 200 ms", "the cluster was"]);
}

#[test]
fn a_generator_that_is_too_slow_says_so() {
    let cluster = cluster();
    // One thread would have to sign a payment every 10 ns.
    let load = "--signed owner --rate 100M --batch 500 --duration 1 --p99-below 100ms";
    let expected = ["FAIL", "100000000 due", "were not sent", "the generator was the limit"];
    run(&cluster, &format!("{SMALL} {load} --json a.json"), 1, &expected);
    let latency = &json(&cluster, "a.json")["due_latency_ms"];
    assert_eq!(latency["samples"], 100_000_000);
    assert!(latency["p99"].as_f64().unwrap() > 1_000.0);
}

#[test]
fn the_search_reports_the_highest_rate_or_none() {
    let cluster = cluster();
    let search = format!("{SMALL} --find-max --duration 1 --lag-probes 0");
    let line = format!("{search} --rate 100 --up-to 150 --p99-below 1m");
    run(&cluster, &line, 0, &["100/s: PASS", "highest rate that held: 150 payments/s"]);
    run(&cluster, &format!("{search} --rate 1 --p99-below 1us"), 1, &["FAIL", "no rate held"]);
}

#[test]
fn parts_have_one_verdict() {
    let cluster = cluster();
    run(&cluster, &format!("{SMALL} --setup only"), 0, &[]);
    let time = wall_clock().get() / 1_000 + START_SECONDS;
    let load = format!("{SMALL} --setup done --rate 201 --duration 1 --p99-below 1m");
    let part = |n| format!("{load} --start-at {time} --part {n}/2 --json {n}.json");
    for child in [1, 2].map(|number| start(&cluster, &part(number))) {
        finish(child, 0, &["only part"]);
    }
    let expected = ["PASS: 201 payments/s", "from 2 generators", "201 answered", "201 samples"];
    run(&cluster, "--merge 2.json 1.json", 0, &expected);
    run(&cluster, "--merge 1.json 2.json --p99-below 1us", 1, &["FAIL"]);
    run(&cluster, "--merge 1.json", 1, &["missing: part 2/2"]);
}
