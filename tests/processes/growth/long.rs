//! The largest cluster that `cluster up` creates.

use std::collections::BTreeSet;

use tributary_client::{AccountId, Amount, Client, NewUser, PaymentDraft};

use crate::cluster::Cluster;

/// Each customer gets 0.01 and pays it to the shop. Returns how many chains took part.
async fn pay(client: &Client, customers: &[AccountId], shop: AccountId) -> usize {
    let asset = client.genesis().assets[0].id;
    let draft = |from, to| PaymentDraft::between(from, to, Amount::new(1), asset);
    let deposits = customers.iter().map(|it| draft(client.issuer_of(*it, asset), *it));
    let payments = customers.iter().map(|it| draft(*it, shop));
    let mut chains = BTreeSet::new();
    for drafts in [Vec::from_iter(deposits), Vec::from_iter(payments)] {
        for result in client.submit(&drafts).await {
            let outcome = result.expect("an outcome");
            assert!(!outcome.receipt.code.is_refused(), "{outcome:?}");
            chains.insert(outcome.chain);
        }
    }
    chains.len()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_of_64_shards_starts_pays_settles_and_adds_one() {
    let cluster = Cluster::up(&["--chains", "64"]);
    cluster.open_market();
    let client = cluster.client().await;
    let asset = client.genesis().assets[0].id;
    let shop = client.place_merchant(&"shop".parse().unwrap(), asset);
    let users = (0..1_000).map(|it| NewUser::new(format!("u{it}").parse().unwrap(), asset));
    let opened = client.admin().open_users(&users.collect::<Vec<_>>()).await;
    let customers: Vec<_> = opened.into_iter().map(Result::unwrap).collect();
    assert_eq!(pay(&client, &customers, shop).await, 64);
    cluster.says("merchants --settled", 0, &["shop 10.00 GBP"]);

    cluster.says("chain add --take-share", 0, &["Chain 66 is active", "66 active 252"]);
    assert_eq!(pay(&client, &customers, shop).await, 65);
    let client = cluster.client().await;
    let on_new = customers.iter().position(|it| client.chain_of(*it).get() == 66);
    cluster.says(&format!("pay ann u{} 1.00", on_new.expect("a moved customer")), 0, &[]);
    cluster.says("merchants --settled", 0, &["shop 20.00 GBP"]);
    cluster.says("books", 0, &["66 chains balance"]);
}
