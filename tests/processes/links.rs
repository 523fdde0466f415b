//! Alpha and bravo do not reach each other, and work on through charlie.

use std::time::{Duration, Instant};

use serde_json::Value;
use tributary_testnet::Site;

use crate::cluster::{eventually, metrics, program, scratch, text, wait_until};

const ALPHA: usize = 0;
const BRAVO: usize = 1;
const CHARLIE: usize = 2;
/// After an election, the preferred validator waits for a minute before it asks to lead again.
const WAIT: Duration = Duration::from_secs(180);

#[track_caller]
fn run(site: &Site, machine: usize, line: &str) -> String {
    site.run(machine, line).expect(line)
}

/// The output of a command, whatever its exit code.
fn said(site: &Site, machine: usize, line: &str) -> String {
    let output = site.command(machine, line).output().expect(line);
    text(&output.stdout) + &text(&output.stderr)
}

fn json(site: &Site, machine: usize, line: &str) -> Value {
    let output = site.command(machine, &format!("--output json {line}")).output().expect(line);
    serde_json::from_slice(&output.stdout).expect(line)
}

fn leader(site: &Site, chain: u64) -> Value {
    let status = json(site, CHARLIE, "status");
    let mut chains = status["chains"].as_array().expect("chains").iter();
    chains.find(|it| it["chain"] == chain).expect("the chain")["leader"].clone()
}

fn wait_for_broken_links(site: &Site, count: usize) {
    for (machine, role) in [(ALPHA, "router"), (ALPHA, "relay"), (BRAVO, "router")] {
        let http = site.http(machine, role).expect("an address");
        let line = format!("\ntributary_broken_links {count}\n");
        wait_until(&line, WAIT, || metrics(http).contains(&line));
    }
}

#[track_caller]
fn pay_and_settle(site: &Site, total: &str) {
    let begin = Instant::now();
    assert!(run(site, ALPHA, "pay ann bravo/shop 1.00").contains("committed"));
    assert!(run(site, BRAVO, "merchants --settled").contains(total));
    println!("paid and settled in {:?}", begin.elapsed());
}

#[test]
fn payments_reads_and_settlement_go_around_a_cut_with_the_same_rights() {
    let folder = scratch();
    let mut site = Site::up(&program(), folder.path(), 1).expect("a cluster");
    site.move_leaders_to_preferred().expect("drained and resumed");
    wait_until("bravo leads the user chain", WAIT, || leader(&site, 1) == "bravo-shard");
    run(&site, ALPHA, "accounts open ann --currency GBP");
    run(&site, ALPHA, "pay issuer ann 10.00");
    run(&site, BRAVO, "merchants open shop --currency GBP");
    run(&site, CHARLIE, "accounts open carl --currency GBP");
    let carl = json(&site, CHARLIE, "account carl");
    // Only alpha's relay is left, which must cross the cut.
    [BRAVO, CHARLIE].into_iter().for_each(|it| site.kill(it, "relay").expect("killed"));

    for (from, to, total) in [(ALPHA, BRAVO, "1.00"), (BRAVO, ALPHA, "2.00")] {
        site.network.cut_direction(from, to);
        pay_and_settle(&site, total);
        wait_for_broken_links(&site, 2);
        site.network.heal();
        wait_for_broken_links(&site, 0);
    }
    site.network.cut(ALPHA, BRAVO);
    pay_and_settle(&site, "3.00");
    for role in ["router", "relay", "shard-node"] {
        site.start(ALPHA, role).expect("restarted");
    }
    wait_until("status names the links", WAIT, || {
        let status = said(&site, CHARLIE, "status");
        let names = |role| format!("alpha-{role} reaches bravo-shard through charlie-");
        ["router", "relay", "shard"].iter().all(|role| status.contains(&names(role)))
    });
    pay_and_settle(&site, "4.00");
    for gate in ["node drain charlie", "status --before-restart"] {
        assert!(site.run(CHARLIE, gate).is_err(), "{gate}");
    }
    let refusal = said(&site, ALPHA, "machines remove charlie --shrink --last-router");
    assert!(refusal.contains("only by a detour through charlie-"), "{refusal}");
    let removal = "validator remove 2 --chain 1 --dry-run";
    assert!(said(&site, ALPHA, removal).contains("--despite-detours"));
    run(&site, ALPHA, &format!("{removal} --despite-detours"));
    let status = json(&site, CHARLIE, "status").to_string();
    assert!(status.contains(r#""carries_detours":true"#), "{status}");

    // Alpha's reads come from a node of charlie, which may read this account.
    let carl = carl["account"].as_str().expect("an id");
    let denial = said(&site, ALPHA, &format!("account {carl}"));
    assert!(denial.contains("denied: institution 1 may not read"), "{denial}");
    assert!(run(&site, ALPHA, "account ann").contains("6.00"));

    let confirmed = eventually("a node has the revocation", WAIT, || {
        Some(said(&site, ALPHA, "certificates revoke bravo/router.pem --timeout 2s"))
            .filter(|it| !it.contains("no node has confirmed"))
    });
    assert!(confirmed.contains("CONFIRMED"), "{confirmed}");
    let router = site.http(BRAVO, "router").expect("an address");
    let cut_off = ["broken_links 0", "chain_reachable{chain=\"1\"} 0"];
    wait_until("the revoked router loses its detours and its own machine's node", WAIT, || {
        let metrics = metrics(router);
        cut_off.iter().all(|it| metrics.contains(&format!("\ntributary_{it}\n")))
    });
}
