//! Transfers between shards wait for room in their channel instead of failing.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use tributary_client::OutcomeCode;
use tributary_ledger::limits::UNANSWERED_MAX;

use crate::cluster::{Cluster, SMALL};
use crate::member::{draft, fund, two_customers};

const TRANSFERS: usize = 2 * UNANSWERED_MAX;
const WAIT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

#[tokio::test(flavor = "multi_thread")]
async fn more_transfers_than_a_channel_holds_all_commit_in_both_directions() {
    check(SMALL).await;
}

async fn check(options: &[&str]) {
    let cluster = Cluster::up(options);
    let client = cluster.client().await.with_deadline(WAIT);
    let [a, b] = two_customers(&client, "a", |line| cluster.says(line, 0, &[])).await;
    tokio::join!(fund(&client, a), fund(&client, b));
    let balance = async |account| {
        let view = client.account(account).await.expect("an answer").expect("an account").value;
        view.balance.to_string().parse::<usize>().expect("a number")
    };
    let expected = [balance(a).await + TRANSFERS, balance(b).await - TRANSFERS];

    let [forth, back] = [(a, b, 1), (b, a, 2)].map(|(payer, payee, amount)| {
        (0..TRANSFERS).map(|_| draft(&client, payer, payee, amount)).collect::<Vec<_>>()
    });
    let results = tokio::join!(client.submit(&forth), client.submit(&back));
    for result in results.0.into_iter().chain(results.1) {
        let code = result.expect("an outcome").receipt.code;
        assert!(code == OutcomeCode::InTransit || code.is_committed(), "{code:?}");
    }
    let deadline = Instant::now() + WAIT;
    while [balance(a).await, balance(b).await] != expected {
        assert!(Instant::now() < deadline, "some transfers have not arrived");
        sleep(POLL_INTERVAL).await;
    }
}

mod long {
    #[tokio::test(flavor = "multi_thread")]
    async fn more_transfers_than_a_channel_holds_all_commit_under_bft() {
        super::check(&["--engine", "bft", "--chains", "2", "--relays", "1"]).await;
    }
}
