//! A cluster with one CA changes over as docs/consortium/certificates.md says, while bravo's customer pays.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::time::Duration;

use tokio::runtime::Runtime;
use tributary_client::{Amount, Client, ClientConfig, Order, PaymentDraft, wall_clock};

use super::commands;
use super::machine::{Machine, Site};
use crate::cluster::wait_until;

const LIMIT: Duration = Duration::from_secs(120);
const PAYERS: u32 = 4;

pub fn under_load([alpha, bravo, charlie]: &mut [Machine<'_>; 3], site: &Site) {
    bravo.says("tributary accounts open bea --currency GBP", 0, "");
    bravo.says("tributary merchants open kiosk --currency GBP", 0, "");
    bravo.says("tributary pay issuer bea 100000.00", 0, "");
    alpha.says(
        "tributary certificates issue front-end thief --institution 2 --out ../thief",
        0,
        "",
    );
    let theft = "tributary --cluster ../thief pay bea kiosk 0.01";
    alpha.says(theft, 0, "committed");
    alpha.says("tributary status --wait 60", 0, "alpha, bravo, charlie share a CA");
    let listed = bravo.says("tributary charter trust", 0, "process delta-shard alpha");
    let old = listed.split(' ').find(|word| word.len() == 64).expect("a fingerprint");

    let runtime = Runtime::new().expect("a runtime");
    let [own, thief] = [bravo.etc(), site.mail().join("../thief")].map(|it| connect(&runtime, &it));
    let (first_end, thief) = (own.certificate_ends(), thief.with_deadline(Duration::from_secs(2)));
    runtime.spawn(own.follow_certificate_files());
    let (sent, stop) = (Arc::new(AtomicU32::new(0)), Arc::new(AtomicBool::new(false)));
    let start = |_| runtime.spawn(pay(own.clone(), Arc::clone(&sent), Arc::clone(&stop)));
    let payers: Vec<_> = (0..PAYERS).map(start).collect();
    for machine in [&mut *bravo, charlie] {
        for (line, _) in commands("docs/consortium/certificates.md", "## Change over") {
            if line.contains("add-ca") && machine.name == "bravo" {
                machine.says("tributary deploy renew", 0, "");
                machine.says("tributary deploy certify bravo.json", 0, "");
                machine.says("tributary deploy join bundle.json", 1, "see `charter add-ca`");
            } else if line.contains("deploy renew") {
                machine.says(&format!("tributary charter remove-ca {old}"), 1, "still certifies");
            } else if line.contains("remove-ca") {
                wait_until("the client has renewed", LIMIT, || own.certificate_ends() != first_end);
            }
            machine.says(&line.replace("bravo", machine.name).replace("FINGERPRINT", old), 0, "");
            let before = sent.load(Relaxed);
            wait_until("payments go on", LIMIT, || sent.load(Relaxed) > before + PAYERS);
        }
    }
    stop.store(true, Relaxed);
    payers.into_iter().for_each(|payer| runtime.block_on(payer).expect("all were paid"));

    let stolen = runtime.block_on(async { thief.send(draft(&own, "theft").await).await });
    assert!(stolen.is_err(), "its connection was open before the change");
    let files = [bravo.etc(), site.mail().join("../thief")].map(|it| it.join("ca.pem"));
    let [new, first] = files.each_ref().map(|it| fs::read_to_string(it).expect("a CA"));
    assert!(!new.contains(first.trim()), "bravo's machine has forgotten the first CA");
    fs::write(&files[1], new + &first).expect("written");
    alpha.says(theft, 1, "does not count under the charter");
    bravo.restart();
    assert!(!alpha.says("tributary status --wait 60", 0, "").contains("share a CA"));
    bravo.says("tributary deploy check --wait 60", 0, "alpha-shard ok");
    let left = 10_000_000 - 1 - sent.load(Relaxed);
    let balance = format!("{}.{:02}", left / 100, left % 100);
    let shown = bravo.says("tributary account bea --history 0", 0, "");
    assert!(shown.replace(',', "").contains(&balance), "not {balance}: {shown}");
    bravo.says("tributary books", 0, "");
}

/// Bravo adds a machine that knows only bravo's CA. Then it replaces that CA without waiting for it.
pub fn admit_and_cut_off<'a>(
    old: &mut [Machine<'a>; 3],
    further: &mut [Machine<'a>],
    mut new: Machine<'a>,
) {
    let word =
        |said: &str, length| said.split(' ').find(|it| it.len() == length).expect(said).to_owned();
    let said = new.says("tributary deploy init bravo-2 --address 10.20.8.10 --for-chain 5", 0, "");
    let add = format!("validator add --chain 5 --key {}", word(&said, 64));
    let said = old[1].says(&format!("tributary propose -- {add} --no-wait"), 0, "");
    old[2].says(&format!("tributary approve {}", word(&said, 32)), 0, "It is ordered");
    old[1].says("tributary deploy admit bravo-2.json --validator 3", 0, "bravo-2-shard");
    new.says("tributary deploy join bundle.json --start", 0, "The charter's anchor is");
    for machine in old.iter_mut().chain(further) {
        machine.says("tributary deploy join bundle.json", 0, "");
    }
    let [_, bravo, _] = old;
    bravo.says(&format!("tributary {add}"), 0, "3 voting");
    new.says("tributary deploy check --wait 60", 0, "delta-shard ok");

    let listed = bravo.says("tributary charter trust", 0, "");
    let stolen = word(listed.split_once("member bravo").expect("a member").1, 64);
    for line in [
        "certificates new-ca bravo --ca ../third",
        "charter add-ca ../third/ca.pem",
        "deploy renew",
        "deploy certify bravo.json --ca ../third",
        "deploy join bundle.json",
        &format!("charter remove-ca {stolen} --force"),
    ] {
        bravo.says(&format!("tributary {line}"), 0, "");
    }
    new.says("tributary deploy check", 3, "delta-shard waiting");
    new.says("tributary deploy renew", 0, "");
    bravo.says("tributary deploy certify bravo-2.json --ca ../third", 0, "");
    new.says("tributary deploy join bundle.json", 0, "");
    new.says("tributary deploy check --wait 60", 0, "delta-shard ok");
}

fn connect(runtime: &Runtime, folder: &Path) -> Client {
    let config = ClientConfig::load(&folder.join("client.toml")).expect("client.toml");
    runtime.block_on(Client::connect(config)).expect("connected")
}

async fn pay(client: Client, sent: Arc<AtomicU32>, stop: Arc<AtomicBool>) {
    while !stop.load(Relaxed) {
        let number = sent.fetch_add(1, Relaxed).to_string();
        client.send(draft(&client, &number).await).await.expect("paid");
    }
}

/// One penny.
async fn draft(client: &Client, number: &str) -> PaymentDraft {
    let payer = client.resolve_user(&"bea".parse().expect("a name")).await.expect("bea");
    let shop = client.resolve_merchant(&"kiosk".parse().expect("a name")).await.expect("kiosk");
    let (order, asset) = (Order::new(number, wall_clock(), 0), client.genesis().assets[0].id);
    PaymentDraft::for_order(&order, payer, shop, Amount::new(1), asset)
}
