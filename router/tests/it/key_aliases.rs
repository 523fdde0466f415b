//! Idempotency keys with aliases, for a chain whose rules have none.

use tributary_chain::terms::{CallerKey, PaymentTerms, Purpose, Terms};
use tributary_router::RouterLimits;
use tributary_wire::Canonical;
use tributary_wire::node::NodeError;
use tributary_wire::router::{Outcome, RouterError, RouterReply, RouterRequest};

use crate::node::Fault;
use crate::setup::{CHAIN, Cluster, payment};

type Spellings = (u128, Option<u128>);

const KEYS: [Spellings; 5] =
    [(1, None), (2, Some(12)), (3, Some(13)), (4, Some(14)), (5, Some(15))];

/// Pays with [`KEYS`]. Returns the first result, and the keys that the chain has received.
async fn pay(cluster: &Cluster) -> (Result<Outcome, RouterError>, Vec<Spellings>) {
    let terms = (0..).zip(KEYS).map(|(payment, (hash, alias))| {
        let terms = Terms::new(Some(CallerKey { hash, keep_ms: 1, alias }), Purpose::Plain);
        PaymentTerms { payment, terms }
    });
    let request = RouterRequest::PayWithTerms {
        payments: Canonical((1..=5).map(payment).collect()),
        owner_signatures: Canonical(Vec::new()),
        terms: Canonical(terms.collect()),
    };
    let reply = cluster.front_end("a").ask(&request).await;
    let RouterReply::Outcomes(mut results) = reply else { panic!("{reply:?}") };
    let received = cluster.world.with(CHAIN, |chain| std::mem::take(&mut chain.received));
    let keys = received.iter().flat_map(|it| &it.batch.terms).filter_map(|it| it.terms.key);
    (results.remove(0), keys.map(|key| (key.hash, key.alias)).collect())
}

#[tokio::test]
async fn the_alias_becomes_the_key_if_the_chain_keeps_only_the_alias() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    for error in [None, Some(NodeError::Refused("malformed message".to_owned()))] {
        cluster.world.with(CHAIN, |it| (it.keys, it.keys_error) = (vec![12, 3, 4, 14], error));
        assert_eq!(pay(&cluster).await.1, [1, 12, 3, 4, 5].map(|hash| (hash, None)));
    }
}

#[tokio::test]
async fn nothing_is_sent_unless_the_rules_and_the_keys_were_read() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    cluster.world.with(CHAIN, |it| it.rules_error = Some(NodeError::Refused("no".to_owned())));
    assert_eq!(pay(&cluster).await, (Err(RouterError::Refused("no".to_owned())), vec![]));

    cluster.world.with(CHAIN, |it| it.have_keys_moved = true);
    let (result, sent) = pay(&cluster).await;
    assert!(matches!(result, Err(RouterError::Overloaded { .. })) && sent.is_empty(), "{result:?}");
}

#[tokio::test]
async fn a_batch_without_its_aliases_is_resent_only_until_the_upgrade() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    cluster.world.plan(CHAIN, Fault::Error(NodeError::Overloaded { retry_after_ms: 0 }));
    cluster.world.plan(CHAIN, Fault::Upgrade);
    let (result, sent) = pay(&cluster).await;
    assert!(matches!(result, Err(RouterError::OutcomeUnknown(_))), "{result:?}");
    assert_eq!(sent.len(), 2 * KEYS.len());
    assert_eq!(pay(&cluster).await.1, KEYS);
}
