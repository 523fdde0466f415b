//! `chain balance` finds a hot chain by its load, and spreads that load.

use serde_json::{Value, json};
use tributary_client::{AccountId, Amount, Client, NewUser, PaymentDraft};

use crate::cluster::{Cluster, SMALL};
use crate::institutions::add_institution;

/// The period has the whole test, however slow the machine is.
const BALANCE: &str = "chain balance --over 1h --idle-below 0";

/// Pays into each account `rounds` times. Returns how many payments chains 1 and 2 have executed.
async fn load(client: &Client, accounts: &[AccountId], rounds: usize) -> [usize; 2] {
    let asset = client.genesis().assets[0].id;
    let draft = |to: &AccountId| {
        PaymentDraft::between(client.issuer_of(*to, asset), *to, Amount::new(1), asset)
    };
    let mut counts = [0; 2];
    for _ in 0..rounds {
        let drafts: Vec<_> = accounts.iter().map(draft).collect();
        for result in client.submit(&drafts).await {
            let outcome = result.expect("an outcome");
            assert!(!outcome.receipt.code.is_refused(), "{outcome:?}");
            counts[usize::from(outcome.chain.get()) - 1] += 1;
        }
    }
    counts
}

fn dry_run(cluster: &Cluster) -> Value {
    cluster.json(&BALANCE.split(' ').chain(["--dry-run"]).collect::<Vec<_>>())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_load_of_a_hot_chain_is_spread_once() {
    let cluster = Cluster::up(SMALL);
    let client = cluster.client().await;
    let asset = client.genesis().assets[0].id;
    cluster.says("chain balance", 0, &["nearly idle"]);
    cluster.says("chain balance --over 2h", 2, &["between 1ms and 3600s"]);
    let users = (0..).map(|it| NewUser::new(format!("u{it}").parse().unwrap(), asset));
    let is_on_first = |it: &NewUser| client.chain_of(client.place_user(&it.name, asset)).get() == 1;
    let users: Vec<_> = users.filter(is_on_first).take(250).collect();
    let opened = client.admin().open_users(&users).await;
    let accounts: Vec<_> = opened.into_iter().map(Result::unwrap).collect();
    // Openings are load, but no events tell their slots.
    cluster.says(BALANCE, 1, &["chain 1 is hot", "only 0 % of its load", "Nothing was ordered"]);

    assert_eq!(load(&client, &accounts, 8).await, [2000, 0]);
    cluster.says("chain balance --over 1h", 0, &["nearly idle"]);
    let (_, other_institution) = add_institution(&cluster, "bravo", 2);
    other_institution.says("chain balance --over 1h", 0, &["(2000 events)"]);
    cluster.says("placement add --purpose payroll --chains 1", 0, &[]);
    cluster.says(BALANCE, 0, &["Chain 1 stays hot", "placement rules"]);
    cluster.says("placement end 1", 0, &[]);
    let plan = dry_run(&cluster);
    let (first, moves) = (&plan["chains"][0], plan["moves"].as_array().unwrap());
    assert_eq!((&first["events_read"], &first["is_sample"]), (&json!(2000), &json!(false)));
    assert!(first["after"].as_f64().unwrap() < 0.6 * first["before"].as_f64().unwrap(), "{plan}");
    assert!(moves.len() == 1 && moves[0]["from"] == 1 && moves[0]["to"] == 2, "{plan}");
    cluster.says("chain slots", 0, &["1 active 8192 0-8191"]);

    assert_eq!(cluster.json(&BALANCE.split(' ').collect::<Vec<_>>()), plan);
    // The period still has the load from before the move.
    cluster.says(BALANCE, 0, &["no chain is more than 20 % above the mean"]);
    let counts = load(&client, &accounts, 4).await;
    assert!(counts.iter().all(|count| (450..=550).contains(count)), "{counts:?}");
    assert_eq!(dry_run(&cluster)["moves"], json!([]));

    // One account outweighs all others. They leave its chain, and it stays.
    let (hot, chain) = (accounts[0], cluster.client().await.chain_of(accounts[0]));
    load(&client, &[hot; 1000], 8).await;
    let limit = format!("Chain {chain} stays hot: slot {} alone", hot.slot_field());
    cluster.says(BALANCE, 0, &[&limit, "The slots have moved"]);
    let plan = dry_run(&cluster);
    assert_eq!((&plan["moves"], &plan["hot_chains"]), (&json!([]), &json!([chain])), "{plan}");
    cluster.says("books", 0, &["3 chains balance"]);
}
