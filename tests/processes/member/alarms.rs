//! A member's observer that was given wrong events, or wrong settings.

use std::collections::BTreeSet;
use std::fs;

use serde_json::Value;
use tributary_client::{
    AccountId, Amount, Client, HistoryEntry, InstitutionId, Position, StateProof, TimeMs,
};
use tributary_warehouse::{Event, Proofs, Scope, Stage, Writer};

use super::observer::{MemberObserver, WAIT};
use crate::cluster::{Cluster, SMALL, shown, wait_until};

/// Writes the warehouse as the observer would, had a router sent it what `change` makes of each event.
async fn write_changed(
    observer: &MemberObserver<'_>,
    client: &Client,
    change: impl Fn(Event) -> Option<Event>,
) {
    let (mut pages, store) = (Vec::new(), observer.store());
    for chain in client.chain_ids() {
        let page = client.admin().events_at(chain, Position::NONE, 1_000).await.expect("events");
        pages.push((chain, page));
    }
    let event = |HistoryEntry { position, time, payment, receipt }| {
        change(Event { position, time, payment, receipt, stage: Stage::Submitted })
    };
    tokio::task::block_in_place(|| {
        let scope = Scope::Member(client.institution());
        let mut writer = Writer::open(store, client.genesis(), scope).expect("opened");
        for (chain, page) in pages {
            let events: Vec<_> = page.entries.into_iter().filter_map(event).collect();
            writer.append_events(chain, &events, page.next, TimeMs::default()).expect("appended");
        }
        writer.commit(Proofs::default()).expect("committed");
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dropped_an_invented_and_a_changed_row_are_alarms_that_outlast_a_restart() {
    let cluster = Cluster::up(SMALL);
    let client = cluster.client().await;
    let (mut customers, mut merchants) = (Vec::new(), Vec::new());
    for (customer, merchant) in ["c1", "c2", "c3", "c4"].into_iter().zip(["m1", "m2", "m3", "m4"]) {
        cluster.says(&format!("accounts open {customer} --currency GBP"), 0, &[]);
        cluster.says(&format!("merchants open {merchant} --currency GBP"), 0, &[]);
        cluster.says(&format!("pay issuer {customer} 100"), 0, &[]);
        cluster.says(&format!("pay {customer} {merchant} 10"), 0, &[]);
        customers.push(client.resolve_user(&customer.parse().unwrap()).await.unwrap());
        merchants.push(client.resolve_merchant(&merchant.parse().unwrap()).await.unwrap());
    }
    let asset = client.genesis().assets[0].id;
    let invented = client.place_merchant(&"m5".parse().unwrap(), asset);
    let mut observer = MemberObserver::of_cluster(&cluster);
    write_changed(&observer, &client, |mut event| {
        let payment = &mut event.payment;
        match customers.iter().position(|it| [payment.debit, payment.credit].contains(it))? {
            // The first customer and its merchant lose all their rows.
            0 => return None,
            1 if payment.credit == merchants[1] => payment.amount = Amount::new(11),
            2 if payment.credit == merchants[2] => payment.credit = invented,
            _ => {}
        }
        Some(event)
    })
    .await;
    observer.restart();
    observer.wait_for_pass();

    let issuer = client.issuer_of(customers[0], asset);
    let wrong =
        [issuer, customers[0], merchants[0], customers[1], merchants[1], merchants[2], invented];
    let file_of = |account: AccountId| observer.path(&format!("data/alarms/{account}.json"));
    let files = fs::read_dir(observer.path("data/alarms")).unwrap().map(|it| it.unwrap().path());
    assert_eq!(files.collect::<BTreeSet<_>>(), wrong.map(file_of).into());
    let alarm: Value = serde_json::from_slice(&fs::read(file_of(customers[1])).unwrap()).unwrap();
    assert_eq!([&alarm["sum_max"], &alarm["proved"]["balance"]], ["89", "90"]);
    let proof: StateProof = serde_json::from_value(alarm["proved"]["proofs"][0].clone()).unwrap();
    proof.verify(client.genesis()).unwrap();
    assert!(fs::read_to_string(observer.path("log")).unwrap().contains("ALARM"));

    // Without a cluster, only the disk can tell the new process.
    observer.kill();
    cluster.stop();
    observer.restart();
    wait_until("the alarms are counted", WAIT, || observer.metric("alarms") == Some(7.0));
    let (status, reasons) = observer.page("readyz").unwrap();
    assert!(status == 503 && reasons.contains("ALARM"), "{status} {reasons}");
    observer.kill();
    refuses_wrong_settings(&cluster, &observer, &client);
}

fn refuses_wrong_settings(cluster: &Cluster, observer: &MemberObserver<'_>, client: &Client) {
    let (right, file) =
        (fs::read_to_string(observer.path("observer.toml")), observer.path("x.toml"));
    let right = right.expect("the settings");
    let refuses = |settings: String, said: &str| {
        fs::write(&file, settings).expect("written");
        cluster.says(&format!("run observer --config {}", shown(&file)), 1, &[said]);
    };
    for (line, said) in [
        ("topology = 't.toml'", "replace `topology` with `routers`"),
        ("listen = '127.0.0.1:0'", "remove `listen`"),
        ("proofs_per_second = 0", "from 1 to 1000"),
    ] {
        refuses(format!("{line}\n{right}"), said);
    }
    for key in ["routers", "http", "warehouse"] {
        refuses(right.replace(&format!("\n{key} ="), "\n#"), &format!("`{key}`"));
    }
    refuses(right.replace("routers = ['", "routers = ['no router "), "write an IP address");
    fs::remove_dir_all(observer.path("warehouse")).expect("removed");
    tokio::task::block_in_place(|| {
        let other = Scope::Member(InstitutionId::new(2));
        let writer = Writer::open(observer.store(), client.genesis(), other);
        writer.and_then(|mut it| it.commit(Proofs::default())).expect("committed");
    });
    refuses(right, "the warehouse has the rows of");
}
