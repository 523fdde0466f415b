//! The retail payments, spread over three banks. Windows close while processes die and slots move.
//!
//! The expected windows are plain sums over the rows of the file. The cluster tells only in which block
//! each row was paid.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use tokio::task::JoinSet;
use tributary_client::{
    AccountId, Amount, AssetId, BlockHeight, ChainId, Client, FloatPolicy, ItemError, OutcomeCode,
    PaymentDraft, Verdict, WindowReport,
};

use crate::cluster::{Cluster, POLL, scratch, wait_until};
use crate::data::payments;
use crate::holder::Holder;

const BANKS: [&str; 3] = ["alpha", "bravo", "charlie"];
/// Each part of the file meets a move, and the death of a chain's leader and of the processes with this name.
const STEPS: [(&str, u64, &str); 3] = [
    ("0-2999 --to 2", 1, "relay"),
    ("9000-11999 --to 1", 3, "router"),
    ("1000-3999 --to 1", 2, "relay"),
];
const REQUESTS_PER_STEP: usize = 12;
const LIMIT: Duration = Duration::from_secs(180);

struct Row {
    payer: String,
    payee: String,
    amount: u128,
    is_refund: bool,
}

type Block = (ChainId, BlockHeight);

fn bank_of(name: &str) -> usize {
    name.bytes().map(usize::from).sum::<usize>() % BANKS.len()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_window_equals_the_sum_of_its_rows_while_processes_die_and_slots_move() {
    let rows = read_rows();
    let cluster =
        Cluster::up(&["--chains", "2", "--relays", "1", "--institutions", &BANKS.join(",")]);
    let holders =
        BANKS.map(|it| Holder::new(&cluster, cluster.path().join("institutions").join(it)));
    let agent = &holders[0];
    agent.says("assets add CHF --agent alpha", 0, &[]);
    let banks = [agent.client().await, holders[1].client().await, holders[2].client().await];
    let asset = banks[0].find_asset("CHF".parse().unwrap()).await.unwrap().unwrap().id;
    let (accounts, mut paid) = (open_accounts(&banks, asset, &rows).await, Vec::new());
    let mut windows = Vec::new();
    let mut close = async || {
        let closed = banks[0].clearing().close(asset, windows.len() as u64 + 1).await.unwrap();
        windows.push(closed.report);
        closed.late
    };
    for (part, (slots, chain, victims)) in rows.chunks(rows.len().div_ceil(STEPS.len())).zip(STEPS)
    {
        for (name, [debts, ..]) in BANKS.iter().zip(sums(part.iter())) {
            agent.says(
                &format!("clearing cover {name} --add {debts} --key {name}-{chain}"),
                0,
                &[],
            );
        }
        let mut victims = cluster.processes(victims);
        agent.says(&format!("chain move --slots {slots} --rate 2000 --no-wait"), 0, &[]);
        for (number, request) in part.chunks(part.len().div_ceil(REQUESTS_PER_STEP)).enumerate() {
            victims.extend((number == 1).then(|| cluster.elected(chain)));
            let mut calls = JoinSet::new();
            let of_bank = |bank| request.iter().filter(move |row| bank_of(&row.payer) == bank);
            let draft = |it: &Row| {
                PaymentDraft::between(
                    accounts[&*it.payer],
                    accounts[&*it.payee],
                    Amount::new(it.amount),
                    asset,
                )
            };
            for (bank, client) in banks.iter().cloned().enumerate() {
                let drafts: Vec<_> = of_bank(bank).map(draft).collect();
                calls.spawn(async move { (bank, pay(&client, &drafts).await) });
            }
            if number % 6 == 2 {
                close().await;
            }
            while let Some(call) = calls.join_next().await {
                let (bank, blocks) = call.unwrap();
                paid.extend(of_bank(bank).zip(blocks));
                // The calls of the other banks are still under way.
                if number == 1 {
                    victims.drain(..).for_each(|name| cluster.signal(&name, Signal::SIGKILL));
                }
            }
        }
        wait_until("the slots have moved", LIMIT, || cluster.json(&["operations"])[0].is_null());
        cluster.wait_ready();
    }
    assert_eq!(banks[0].clearing().wait_for_reports(asset, LIMIT).await.unwrap(), []);
    close().await;
    assert_eq!(paid.len(), rows.len());
    check_windows(&windows, paid);
    cluster.run(&["books"]);
}

fn check_windows(windows: &[WindowReport], mut paid: Vec<(&Row, Block)>) {
    let mut with_payments = 0;
    for WindowReport { window, transfers, .. } in windows {
        let is_within = |(chain, height): Block| {
            window.heights.iter().any(|it| it.0 == chain && height <= it.1)
        };
        let expected = sums(paid.extract_if(.., |it| is_within(it.1)).map(|it| it.0));
        let found = transfers.iter().map(|it| it.line.turnover).map(|it| {
            [it.paid.get(), it.received.get(), it.payments_made.into(), it.payments_received.into()]
        });
        assert_eq!(found.collect::<Vec<_>>(), expected, "{window:?}");
        for (transfer, [paid, received, ..]) in transfers.iter().zip(expected) {
            assert_eq!(
                transfer.line.net().to_signed(),
                Some(received.cast_signed() - paid.cast_signed())
            );
        }
        println!("window {}: {expected:?}", window.number);
        with_payments += usize::from(expected[0][0] > 0);
    }
    assert!(with_payments >= STEPS.len(), "only {with_payments} windows have payments");
    assert_eq!(sums(paid.iter().map(|it| it.0)), [[0; 4]; 3], "these are in no window");
}

/// For each bank: what it has paid others and received from them, and in how many payments.
fn sums<'a>(rows: impl Iterator<Item = &'a Row>) -> [[u128; 4]; 3] {
    let mut sums = [[0; 4]; 3];
    for row in rows.filter(|it| bank_of(&it.payer) != bank_of(&it.payee)) {
        for (side, name) in [&row.payer, &row.payee].into_iter().enumerate() {
            sums[bank_of(name)][side] += row.amount;
            sums[bank_of(name)][side + 2] += 1;
        }
    }
    sums
}

fn read_rows() -> Vec<Row> {
    let files = scratch();
    let reader = csv::Reader::from_path(payments(files.path()).path).expect("the file");
    let row = |it: csv::StringRecord| Row {
        payer: it[2].to_owned(),
        payee: it[3].to_owned(),
        amount: it[4].parse().expect("an amount"),
        is_refund: &it[6] != "payment",
    };
    reader.into_records().map(|it| row(it.expect("a row"))).collect()
}

/// Each account gets from its own bank all that it will pay.
async fn open_accounts<'a>(
    banks: &[Client],
    asset: AssetId,
    rows: &'a [Row],
) -> BTreeMap<&'a str, AccountId> {
    let (mut needs, mut accounts) = (BTreeMap::<_, u128>::new(), BTreeMap::new());
    for row in rows {
        *needs.entry((&*row.payer, row.is_refund)).or_default() += row.amount;
        needs.entry((&*row.payee, !row.is_refund)).or_default();
    }
    for (bank, client) in banks.iter().enumerate() {
        let (admin, mut openings, mut issues) = (client.admin(), Vec::new(), Vec::new());
        for (&(text, is_merchant), &need) in needs.iter().filter(|it| bank_of(it.0.0) == bank) {
            let name = &text.parse().expect("a name");
            let (account, opening) = match is_merchant {
                true => (
                    client.place_merchant(name, asset),
                    admin.merchant_opening(name, asset, FloatPolicy::default()),
                ),
                false => (client.place_user(name, asset), admin.account_opening(name, asset, None)),
            };
            accounts.insert(text, account);
            openings.push(opening);
            let issuer = client.issuer_of(account, asset);
            issues.extend(
                (need > 0)
                    .then(|| PaymentDraft::between(issuer, account, Amount::new(need), asset)),
            );
        }
        for result in admin.operate(&openings).await {
            assert_eq!(result.expect("an outcome").receipt.code, OutcomeCode::Committed);
        }
        admin.wait_until_announced().await.expect("announced");
        pay(client, &issues).await;
    }
    accounts
}

/// Returns the block in which each payment was committed.
async fn pay(client: &Client, drafts: &[PaymentDraft]) -> Vec<Block> {
    let (deadline, mut blocks) = (Instant::now() + LIMIT, Vec::new());
    for (draft, mut result) in drafts.iter().zip(client.submit(drafts).await) {
        blocks.push(loop {
            assert!(Instant::now() < deadline, "{draft:?}: {result:?}");
            match result {
                Ok(it) if it.receipt.code.is_committed() && !it.receipt.replay => {
                    break (it.chain, it.position.height());
                }
                Ok(it) if it.receipt.code != OutcomeCode::NoHeadroom => {
                    match client.status(*draft).await.expect("a status").verdict {
                        Verdict::Committed(at) => break (at.chain, at.position.height()),
                        Verdict::Pending(_) => tokio::time::sleep(POLL).await,
                        other => panic!("{draft:?}: {it:?}, {other:?}"),
                    }
                }
                // No headroom moves while the relay or the HF chain is down.
                Ok(_) | Err(ItemError::Unanswered { .. }) => {
                    result = client.submit(&[*draft]).await.remove(0)
                }
                Err(error) => panic!("{draft:?}: {error}"),
            }
        });
    }
    blocks
}
