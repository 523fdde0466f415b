//! A quota stops one institution's flood and no other payment, under each engine.
//!
//! One large batch overdraws a bucket for a quarter of an hour, so no count depends on the machine's speed.

use std::time::{Duration, Instant};

use tributary_chain::Action;
use tributary_chain::compliance::{ComplianceChange, InstitutionQuota, QuotaChange};
use tributary_client::{AccountId, Amount, Client, InstitutionId, PaymentDraft, operation};

use crate::cluster::{Cluster, wait_until};
use crate::holder::page;
use crate::institutions::add_institution;
use crate::shops::Shop;

const OPERATOR: InstitutionId = InstitutionId::new(1);
const BRAVO: InstitutionId = InstitutionId::new(2);
const QUOTA: InstitutionQuota = InstitutionQuota { per_second: 1, burst: 10 };
const FLOOD: usize = 1_000;
const WAIT: Duration = Duration::from_secs(120);
/// For a payment that is expected to get no receipt.
const PATIENCE: Duration = Duration::from_millis(500);

#[tokio::test(flavor = "multi_thread")]
async fn a_quota_stops_only_its_institution_under_raft() {
    check(&["--chains", "1", "--replicas", "1", "--relays", "1"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quota_stops_only_its_institution_under_bft() {
    check(&["--chains", "1", "--engine", "bft", "--relays", "1"]).await;
}

async fn check(options: &[&str]) {
    let cluster = Cluster::up(options);
    let Shop { client: operator, customer: ann, merchant, asset } = Shop::open(&cluster, 1).await;
    let (_, holder) = add_institution(&cluster, "bravo", BRAVO.get());
    let (bravo, name) = (holder.client().await, "bob".parse().expect("a name"));
    let bob = bravo.place_user(&name, asset);
    bravo.admin().apply(bravo.admin().account_opening(&name, asset, None)).await.expect("opened");
    let issues = |client: &Client, to: AccountId, count: usize| -> Vec<_> {
        let issuer = client.issuer_of(to, asset);
        (0..count).map(|_| PaymentDraft::between(issuer, to, Amount::new(1), asset)).collect()
    };

    set_quota(&operator, BRAVO, Some(QUOTA)).await;
    overdraw(&cluster, "shard", &bravo, &issues(&bravo, bob, FLOOD + 1)).await;
    cluster.says("status --wait 120", 0, &["in the quota of institution 2 for chain 1"]);
    for result in operator.submit(&issues(&operator, ann, 100)).await {
        assert!(result.expect("an outcome").receipt.code.is_committed());
    }
    assert_eq!(balance(&operator, ann).await, "101");
    assert_eq!(balance(&bravo, bob).await, FLOOD.to_string());

    // The operator floods the HF chain, which executes the changes of quotas.
    set_quota(&operator, OPERATOR, Some(QUOTA)).await;
    overdraw(&cluster, "hf", &operator, &issues(&operator, merchant, FLOOD + 1)).await;
    set_quota(&operator, BRAVO, None).await;
    bravo.send(issues(&bravo, bob, 1).remove(0)).await.expect("paid without a quota");
}

async fn set_quota(operator: &Client, institution: InstitutionId, quota: Option<InstitutionQuota>) {
    let change = ComplianceChange::SetQuota(QuotaChange { institution: Some(institution), quota });
    let set = operator.admin().apply(operation(Action::ChangeCompliance(Box::new(change))));
    set.await.expect("in force on every chain");
}

/// Sends all but the first payment as one batch. Then each of these nodes must refuse that one.
async fn overdraw(cluster: &Cluster, nodes: &str, client: &Client, drafts: &[PaymentDraft]) {
    let nodes = cluster.processes(nodes);
    // The receipts are not needed, and a repetition that asks for them could be refused.
    drop(client.without_retries().submit(&drafts[1..]).await);
    let shows_flood = |line: &str| {
        let used = line.strip_prefix("tributary_limit_used{limit=\"node_quota\"");
        let used = used.and_then(|rest| rest.rsplit(' ').next()?.parse::<usize>().ok());
        used.is_some_and(|used| used > FLOOD / 2)
    };
    wait_until("every validator has counted the flood", WAIT, || {
        nodes.iter().all(|node| page(cluster, node, "metrics").lines().any(shows_flood))
    });
    let hasty = client.with_deadline(PATIENCE);
    let mut refusing = Vec::new();
    let deadline = Instant::now() + WAIT;
    while refusing.len() < nodes.len() {
        assert!(Instant::now() < deadline, "only {refusing:?} refuse the payment");
        assert!(hasty.submit(&drafts[..1]).await[0].is_err());
        let refuses = |it: &&String| page(cluster, it, "metrics").contains("quota_refused_total{");
        refusing = nodes.iter().filter(refuses).collect();
    }
}

async fn balance(client: &Client, account: AccountId) -> String {
    client.account(account).await.expect("read").expect("the account").value.balance.to_string()
}
