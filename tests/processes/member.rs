//! The observer of a member without an auditor's rights: its warehouse has the member's own movements,
//! each once, and it raises an alarm only if they differ from the proved balances.

mod alarms;
pub mod observer;

use std::collections::BTreeMap;
use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use nix::sys::signal::Signal;
use tributary_client::{AccountId, AccountName, Amount, Client, OutcomeCode, PaymentDraft};
use tributary_testing::needs;

use self::observer::{MemberObserver, WAIT};
use crate::backup::Vault;
use crate::cluster::{Cluster, SMALL, wait_until};
use crate::institutions::add_institution_with_a_shop;

/// Opens customers until there is one on each of two chains, and returns those.
pub async fn two_customers(client: &Client, prefix: &str, open: impl Fn(&str)) -> [AccountId; 2] {
    let asset = client.genesis().assets[0].id;
    let names =
        (0..64).map(|number| format!("{prefix}{number}").parse::<AccountName>().expect("a name"));
    let by_chain: BTreeMap<_, _> =
        names.map(|name| (client.chain_of(client.place_user(&name, asset)), name)).collect();
    let mut accounts = Vec::new();
    for name in by_chain.values() {
        open(&format!("accounts open {name} --currency GBP"));
        accounts.push(client.resolve_user(name).await.expect("opened"));
    }
    accounts.try_into().expect("two chains have slots")
}

pub fn draft(client: &Client, payer: AccountId, payee: AccountId, amount: u128) -> PaymentDraft {
    PaymentDraft::between(payer, payee, Amount::new(amount), client.genesis().assets[0].id)
}

pub async fn fund(client: &Client, customer: AccountId) {
    let issuer = client.issuer_of(customer, client.genesis().assets[0].id);
    client.send(draft(client, issuer, customer, 10_000_000)).await.expect("funded");
}

/// Pays each payee in turn, until it is told to stop.
async fn keep_paying(
    client: Client,
    payer: AccountId,
    payees: Vec<AccountId>,
    stop: Arc<AtomicBool>,
) {
    while !stop.load(Ordering::Relaxed) {
        for payee in &payees {
            client.send(draft(&client, payer, *payee, 3)).await.expect("paid");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_of_two_members_has_its_own_movements_once_and_no_alarm() {
    if !needs::has_program("duckdb") {
        return;
    }
    let cluster = Cluster::up(SMALL);
    let mut first = MemberObserver::of_cluster(&cluster).started();
    pay_in_every_way(&cluster);
    cluster.says("chain add --id 4", 0, &[]);
    let (_, holder) = add_institution_with_a_shop(&cluster, "bravo", 2);
    let mut second = MemberObserver::of_holder(&cluster, &holder, "bravo").started();
    let (alpha, bravo) = (cluster.client().await, holder.client().await);
    let [a, b] = two_customers(&alpha, "a", |line| cluster.says(line, 0, &[])).await;
    let [x, y] = two_customers(&bravo, "x", |line| holder.says(line, 0, &[])).await;
    let shop = alpha.resolve_merchant(&"shop".parse().unwrap()).await.unwrap();
    let other_shop = bravo.resolve_merchant(&"shop".parse().unwrap()).await.unwrap();
    for (payer, payee) in [(a, y), (b, x)] {
        fund(&alpha, payer).await;
        alpha.send(draft(&alpha, payer, payee, 1_000_000)).await.unwrap();
    }
    holder.says(&format!("accounts freeze {y}"), 0, &[]);
    let returned = alpha.send(draft(&alpha, a, y, 77)).await.unwrap_err();
    assert!(returned.to_string().contains("frozen"), "{returned}");
    holder.says(&format!("accounts reopen {y}"), 0, &[]);

    let stop = Arc::new(AtomicBool::new(false));
    let payers = [
        (&alpha, a, vec![shop, b, y, other_shop]),
        (&alpha, b, vec![shop, a, x, y]),
        (&bravo, x, vec![shop, y, b, other_shop]),
        (&bravo, y, vec![shop, a]),
    ];
    let load = payers.map(|(client, payer, payees)| {
        tokio::spawn(keep_paying(client.clone(), payer, payees, Arc::clone(&stop)))
    });
    first.wait_for_checks(12);
    first.restart();
    cluster.says("chain drain 1 --into 4", 0, &[]);
    fund(&alpha, a).await;
    cluster.signal("router-1", Signal::SIGKILL);
    second.restart();
    first.wait_for_checks(12);
    second.wait_for_checks(6);
    stop.store(true, Ordering::Relaxed);
    for task in load {
        task.await.unwrap();
    }

    let mut total = 0;
    for (observer, client, own) in [(&mut first, &alpha, 1), (&mut second, &bravo, 2)] {
        observer.expect_balances(client).await;
        assert_eq!(observer.sql("select distinct institution from {movements}"), [own.to_string()]);
        let of_others = "select count(*) from {outcomes} where debit not in (select account from \
            {movements}) and credit not in (select account from {movements})";
        assert_eq!(observer.sql(of_others), ["0"]);
        total += observer.sql("select sum(amount) from {movements}")[0].parse::<i128>().unwrap();
    }
    assert_eq!(total, 0);
    let kinds = first.sql("select distinct kind from {movements} order by 1");
    assert_eq!(
        kinds,
        ["deposit", "payment", "payout", "refund", "return", "transfer", "withdrawal"]
    );
    let stages = first.sql("select distinct stage from {outcomes} order by 1");
    assert_eq!(stages, ["credited", "decided", "leg", "submitted"]);
    assert_eq!(second.sql("select distinct chain from {movements} order by 1"), ["1", "2", "4"]);
    assert_eq!(first.sql("select name from {merchants} order by 1"), ["platform", "shop"]);
}

fn pay_in_every_way(cluster: &Cluster) {
    cluster.open_market();
    let [paid, captured, voided] =
        ["pay ann shop 10.00", "hold ann shop 5.00", "hold ann shop 1.00"]
            .map(|line| cluster.id_of(line));
    // Settlement has emptied the proxy, so the refund waits for money.
    cluster.says("merchants --settled", 0, &["shop 10.00 GBP"]);
    for line in [
        &*format!("refund {paid} 4.00"),
        &format!("capture {captured} 2.00"),
        &format!("void {voided}"),
        "pay ann shop=9.00,platform=1.00",
        "pay shop ann 0.01",
        "pay ann issuer 1.00",
        "pay issuer platform 3.00",
        "pay platform shop 2.00",
        "pay platform issuer 0.50",
    ] {
        cluster.says(line, 0, &[]);
    }
    cluster.says("pay ann shop 500.00", 1, &["needs 500.00 GBP"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn transfers_under_way_count_once_after_a_kill_a_lost_store_and_a_restore() {
    if !needs::has_program("duckdb") {
        return;
    }
    let cluster = Cluster::up(SMALL);
    let (vault, client) = (Vault::new(&cluster), cluster.client().await);
    let mut observer = MemberObserver::of_cluster(&cluster).started();
    let [a, b] = two_customers(&client, "a", |line| cluster.says(line, 0, &[])).await;
    fund(&client, a).await;
    cluster.signal("relay-1", Signal::SIGSTOP);
    let submitted = client.submit(&[draft(&client, a, b, 500)]).await.remove(0);
    assert_eq!(submitted.unwrap().receipt.code, OutcomeCode::InTransit);
    observer.wait_for_rows("select sum(amount) from {movements}", &["-500"]);
    let backup = vault.create(&cluster);
    fund(&client, b).await;
    observer.wait_for_rows("select count(*) from {movements}", &["5"]);
    observer.restart();
    observer.wait_for_pass();

    let (store, away) = (observer.path("warehouse"), observer.path("away"));
    fs::rename(&store, &away).unwrap();
    fs::write(&store, "no directory").unwrap();
    cluster.signal("relay-1", Signal::SIGCONT);
    wait_until("the store has failed", WAIT, || observer.metric("failures_total") > Some(0.0));
    fs::remove_file(&store).unwrap();
    fs::rename(&away, &store).unwrap();
    observer.wait_for_rows("select sum(amount), count(*) from {movements}", &["0,6"]);

    // The backup has the transfer under way, so it arrives once more.
    cluster.stop();
    vault.restore_over(&cluster, &backup);
    cluster.start(&[]);
    let client = cluster.client().await;
    client.send(draft(&client, a, b, 20)).await.unwrap();
    let of_payee = format!("select amount from {{movements}} where account = '{b}' order by 1");
    observer.wait_for_rows(&of_payee, &["20", "500"]);
    observer.expect_balances(&client).await;
    assert_eq!(observer.sql("select count(*) from {lost/*/movements}"), ["3"]);
}
