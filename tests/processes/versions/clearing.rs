//! An older cluster enters its opening positions, and released programs meet the limits of clearing.

use std::fs;
use std::time::Duration;

use serde_json::{Value, json};
use tributary_client::{
    AdminAction, Amount, ClearingChange, OperationError, OutcomeCode, PaymentDraft, Request,
    operation,
};

use super::mixed::MixedCluster;
use super::release::{FIRST, Programs, SECOND};
use crate::cluster::{Cluster, SMALL, scratch, shown, wait_until};
use crate::holder::Holder;
use crate::institutions::add_institution_with_a_shop;

const LIMIT: Duration = Duration::from_secs(60);
/// Paid, received and position after [`pay_each_other`].
const OPENING: [&str; 3] = [
    "local-bank 42.00 GBP 3.00 GBP -39.00 GBP",
    "bravo 9.00 GBP 37.00 GBP 28.00 GBP",
    "charlie 0.00 GBP 11.00 GBP 11.00 GBP",
];

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_of_the_second_release_enters_its_opening_and_then_limits_old_programs_too() {
    let Some(mixed) = MixedCluster::up(SECOND, SMALL) else { return };
    let cluster = &mixed.cluster;
    cluster.open_market();
    let (_, bravo) = add_institution_with_a_shop(cluster, "bravo", 2);
    let (_, charlie) = add_institution_with_a_shop(cluster, "charlie", 3);
    let hold = pay_each_other(cluster, &bravo).await;
    // The relay stays that of the release.
    mixed.upgrade(&["router-1", "shard-1", "hf-1"]);
    cluster.says("clearing opening", 1, &["rules upgrade"]);
    upgrade_rules(cluster);
    bravo.says(&format!("capture {hold} 2.00"), 0, &[]);
    cluster.says("clearing agent local-bank --currency GBP", 0, &[]);
    cluster.says("clearing enforce", 1, &[]);

    let [all, own] = ["all", "own"].map(|name| format!("{}/{name}.json", cluster.dir()));
    cluster.says("clearing opening", 1, &["cannot read the payments between bravo"]);
    let auditor = Holder::issue(cluster, "auditor anna").with_router();
    auditor.says(&format!("clearing opening --out {all}"), 0, &OPENING);
    charlie.says(&format!("clearing opening --out {own}"), 0, &OPENING[2..]);
    let client = cluster.client().await;
    let sums = auditor.client().await.clearing().uncounted().await.unwrap();
    bravo.says(&format!("clearing opening {all}"), 1, &["unauthorized"]);
    cluster.says(&format!("clearing opening {all} {own}"), 0, &OPENING);
    cluster.says(&format!("clearing opening {all}"), 1, &["no chain has uncounted payments"]);
    let again =
        ClearingChange::EnterOpening(sums.opening(&client.assets().await.unwrap()).unwrap());
    let again = client.admin().apply(operation(AdminAction::from(again).into())).await;
    assert!(
        matches!(again, Err(OperationError::Refused { code: OutcomeCode::RegistryConflict, .. })),
        "{again:?}"
    );

    // The debt is 41.00, and 8.00 are still held.
    cluster.says("clearing cover local-bank --add 48.99 --key 1", 0, &[]);
    cluster.says("clearing enforce", 1, &[]);
    cluster.says("clearing cover local-bank --add 0.01 --key 2", 0, &[]);
    cluster.says("clearing enforce", 0, &[]);
    bravo.says(&format!("capture {hold} 8.00"), 0, &[]);
    cluster.says("clearing close", 0, &["-49.00 GBP", "38.00 GBP", "11.00 GBP"]);
    old_programs_meet_the_limit(&mixed).await;
}

/// Returns a hold, of which 10.00 are left.
async fn pay_each_other(cluster: &Cluster, bravo: &Holder<'_>) -> String {
    let paid = cluster.id_of("pay ann bravo/shop 10.00 --key once");
    cluster.says("pay ann bravo/shop 10.00 --key once", 0, &["not paid again"]);
    cluster.says("pay ann bravo/shop 900.00", 1, &["insufficient_funds"]);
    cluster.says("pay ann shop=100,bravo/shop=400,charlie/shop=500", 0, &[]);
    let [hold, voided] =
        ["30.00", "7.00"].map(|it| cluster.id_of(&format!("hold ann bravo/shop {it}")));
    bravo.says(&format!("capture {hold} 20.00"), 0, &[]);
    bravo.says(&format!("void {voided}"), 0, &[]);
    bravo.says("merchants --settled", 0, &[]);
    bravo.says(&format!("refund {paid} 3.00 --require-final"), 0, &[]);
    bravo.says("pay shop charlie/shop 6.00", 0, &[]);

    let (own, other) = (cluster.client().await, bravo.client().await);
    let asset = own.asset("GBP".parse().expect("a code")).expect("an asset").id;
    let ann = own.place_user(&"ann".parse().expect("a name"), asset);
    let id_of = |name: &str| other.place_user(&name.parse().expect("a name"), asset);
    let transfer = |to, amount| PaymentDraft::between(ann, to, Amount::new(amount), asset);
    // More than one page of events lies before the transfers.
    let issue = |_| {
        Request::from(PaymentDraft::between(own.issuer_of(ann, asset), ann, Amount::new(1), asset))
    };
    let results = own.submit(&(0..1_200).map(issue).collect::<Vec<_>>()).await;
    assert!(results.into_iter().all(|it| it.is_ok_and(|it| it.receipt.code.is_committed())));
    for (is_near, amount) in [(true, 100), (false, 200)] {
        let mut names = (0..).map(|number| format!("b{number}"));
        let name = names.find(|it| (own.chain_of(id_of(it)) == own.chain_of(ann)) == is_near);
        let name = name.expect("a name");
        own.send(transfer(id_of(&name), 50)).await.expect_err("the payee is unknown");
        bravo.says(&format!("accounts open {name} --currency GBP"), 0, &[]);
        own.send(transfer(id_of(&name), amount)).await.expect("paid");
    }
    hold
}

/// `local-bank` has no headroom left.
async fn old_programs_meet_the_limit(mixed: &MixedCluster) {
    let (MixedCluster { cluster, released, .. }, files) = (mixed, scratch());
    let Some(first) = Programs::released(FIRST, files.path()) else { return };
    let says = |programs: &Programs, line: &str, code, part: &str| {
        let output = programs.run_raw(cluster.path(), &line.split(' ').collect::<Vec<_>>());
        let said = programs.failure(&output);
        assert!(output.status.code() == Some(code) && said.contains(part), "{line}: {said}");
    };
    let (client, proof) = (cluster.client().await, format!("{}/proof.json", cluster.dir()));
    let asset = client.clearing().schemes().await.expect("schemes").remove(0).asset;
    let order = operation(AdminAction::from(ClearingChange::Enforce(asset)).into());
    client.admin().apply(order.clone()).await.expect("it changes nothing");
    // The first release cannot name another institution's account, so it meets a supply.
    cluster.says("assets add CHF --issuer local-bank --supply 1.00", 0, &[]);
    cluster.says("accounts open ben --currency CHF", 0, &[]);
    let pay = format!("pay ann bravo/shop 500 --id {}", tributary_client::new_payment_id());
    cluster.says(&pay, 1, &["no_headroom", "no headroom for 5.00 GBP"]);
    let paid = cluster.id_of("pay ann shop 1.00");
    for is_router_old in [false, true] {
        if is_router_old {
            fs::remove_file(cluster.path().join("router-1/upgraded")).expect("removed");
            mixed.restart(&["router-1"]);
        }
        says(released, &pay, 1, "limit_reached");
        says(released, "hold ann bravo/shop 5.00 --key k", 1, "limit_reached");
        for (old, without_proof) in [(&first, 1), (released, 3)] {
            says(old, "pay issuer ben 500", 1, "limit_reached");
            says(old, "account ann --history 20", 0, "");
            says(old, "books", 0, "");
            says(old, &format!("payment {}", order.id), 0, "committed");
            says(
                old,
                &format!("payment {} --proof {proof}", order.id),
                without_proof,
                "know rules version",
            );
            for read in [&format!("payment {paid}"), "merchant shop"] {
                says(old, &format!("{read} --proof {proof}"), 0, "");
                says(old, &format!("verify {proof}"), 0, "");
            }
        }
    }
    let events = client.events(Default::default(), &Default::default(), 1_000).await;
    let mut page = events.expect("the old router decodes the events");
    while page.has_more {
        page =
            client.events(Default::default(), &page.next, 1_000).await.expect("also the last ones");
    }
    // All of this cover must reach one chain through the old relay.
    mixed.upgrade(&["router-1"]);
    cluster.says("clearing cover local-bank --add 5.00 --key 3", 0, &[]);
    wait_until("the same id is paid", LIMIT, || {
        released.run_raw(cluster.path(), &pay.split(' ').collect::<Vec<_>>()).status.success()
    });
}

fn upgrade_rules(cluster: &Cluster) {
    wait_until("all replicas answer", LIMIT, || {
        cluster.run_raw(&["rules", "upgrade", "--dry-run"]).status.success()
    });
    cluster.says("rules upgrade", 0, &[]);
}

#[test]
fn members_compute_an_opening_without_an_auditor_and_notice_a_wrong_one() {
    let names = ["alpha", "bravo", "charlie"];
    let cluster = Cluster::up(&[
        "--chains",
        "1",
        "--relays",
        "1",
        "--old-rules",
        "--institutions",
        &names.join(","),
    ]);
    let all @ [alpha, bravo, charlie] =
        &names.map(|it| Holder::new(&cluster, cluster.path().join("institutions").join(it)));
    let file = |name: &str| format!("{}/{name}.json", cluster.dir());
    let id_of = |line: &str| cluster.id_of(&format!("--cluster {} {line}", shown(&alpha.folder)));
    charlie.says("merchants open shop --currency GBP", 0, &[]);
    for (bank, amount) in [(alpha, "1.00"), (bravo, "2.00")] {
        bank.says("accounts open ann --currency GBP", 0, &[]);
        bank.says("pay issuer ann 9.00", 0, &[]);
        bank.says(&format!("pay ann charlie/shop {amount}"), 0, &[]);
    }
    upgrade_rules(&cluster);
    for (bank, name) in all.iter().zip(names) {
        bank.says(&format!("charter init --out {}", file(name)), 0, &[]);
    }
    let adoption = id_of(&format!("charter adopt {} --threshold 2", names.map(file).join(" ")));
    bravo.says(&format!("approve {adoption}"), 0, &[]);
    charlie.says(&format!("approve {adoption}"), 0, &["It is carried out"]);

    let [honest, forged] = ["honest", "forged"].map(file);
    charlie.says(&format!("clearing opening --out {honest}"), 0, &["charlie 0.00 GBP 3.00 GBP"]);
    for (field, value, error) in [
        ("/sums/0/amount", json!("101"), "differ in what alpha paid charlie in GBP"),
        ("/sums", json!([]), "differ in what alpha paid charlie in GBP"),
        ("/chains/0/1", json!(1), "of other blocks"),
        ("/sums/1/payer", json!(9), "not between two registered institutions"),
        ("/sums/1/payer", json!(1), "repeated"),
        ("/sums/1/payee", json!(1), "does not concern its reader"),
        ("/sums/1/asset", json!(99), "unknown asset"),
        ("/sums/1/amount", json!(u128::MAX.to_string()), "too large"),
        ("/reader", json!([]), "cannot read the sums"),
        // Only bravo can know that this one is wrong.
        ("/sums/1/amount", json!("900"), "needs 2 members"),
    ] {
        let mut sums: Value = serde_json::from_slice(&fs::read(&honest).unwrap()).unwrap();
        *sums.pointer_mut(field).unwrap() = value;
        fs::write(&forged, sums.to_string()).unwrap();
        alpha.says(&format!("clearing opening {forged}"), 1, &[error]);
    }
    let [right, wrong] =
        [&honest, &forged].map(|it| id_of(&format!("propose -- clearing opening {it}")));
    bravo.says(
        &format!("clearing opening --check {wrong}"),
        1,
        &["do not approve", "bravo 2.00 GBP"],
    );
    bravo.says(&format!("clearing opening --check {right}"), 0, &["has your positions right"]);
    bravo.says(
        &format!("clearing opening --check {right} {honest}"),
        0,
        &["has all positions right"],
    );
    bravo.says(&format!("approve {right}"), 0, &["It is carried out"]);
    charlie.says(&format!("approve {wrong}"), 1, &[]);
    bravo.says("books", 0, &["-2.00 GBP"]);
}
