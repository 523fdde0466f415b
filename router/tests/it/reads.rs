//! Reads, operations and the state of the cluster.

use tributary_chain::operation::{Action, InstitutionKey, OpenAccount, Operation, RegistryChange};
use tributary_router::RouterLimits;
use tributary_types::{AccountClass, AssetId, ChainId};
use tributary_wire::query::{AnswerValue, Query};
use tributary_wire::router::{RouterError, RouterReply, RouterRequest};
use tributary_wire::{Canonical, RefusalCause};

use crate::setup::{CHAIN, Cluster, HF_CHAIN, INSTITUTION, OTHER_CHAIN, account, id};

#[tokio::test]
async fn hello_returns_the_cluster() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    let reply = cluster.front_end("a").ask(&RouterRequest::Hello).await;
    let routes = None;
    assert_eq!(reply, RouterReply::Hello { cluster: cluster.genesis.hash(), routes });
}

#[tokio::test]
async fn reads_are_answered_by_the_leader_of_their_chain() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    cluster.world.with(OTHER_CHAIN, |chain| chain.leader = Some(1));
    let request = RouterRequest::Query { chain: OTHER_CHAIN, query: Query::Payment(id(1)) };
    match cluster.front_end("a").ask(&request).await {
        RouterReply::Answer(answer) => {
            assert_eq!((answer.chain, answer.value), (OTHER_CHAIN, AnswerValue::Payment(None)));
        }
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_denial_of_any_node_reaches_each_front_end_in_the_form_that_it_knows() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    let (typed, released) = (cluster.typed_front_end(), cluster.front_end("a"));
    let shop = account(AccountClass::Hf, "shop", 0);
    for query in [Query::Proxy(shop), Query::Merchant(shop)] {
        let request = RouterRequest::Query { chain: CHAIN, query };
        let denied = RouterError::RefusedFor(RefusalCause::Denied("no right".to_owned()));
        assert_eq!(typed.ask(&request).await, RouterReply::Error(denied));
        let text = RouterError::Refused("denied: no right".to_owned());
        assert_eq!(released.ask(&request).await, RouterReply::Error(text));
    }
}

#[tokio::test]
async fn an_unknown_chain_is_reported() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    let request = RouterRequest::Query { chain: ChainId::new(77), query: Query::Books };
    let reply = cluster.front_end("a").ask(&request).await;
    let (field, rule) =
        ("chain".to_owned(), "chain 77 is not in this router's topology".to_owned());
    assert_eq!(reply, RouterReply::Error(RouterError::Malformed { field, rule }));
}

#[tokio::test]
async fn operations_execute_on_the_chain_of_their_account() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    let open = |name: &str, slot| {
        let account = account(AccountClass::User, name, slot);
        Action::OpenAccount(OpenAccount { account, asset: AssetId::new(1), owner: None })
    };
    let key = InstitutionKey { institution: INSTITUTION, key: cluster.key.public() };
    let register = Action::Register(RegistryChange::AddKey(key));
    let actions = [open("near", 0), register, open("far", 16_383)];
    let numbered = (1..).zip(actions);
    let operations = numbered.map(|(number, action)| Operation { id: id(number), action });
    let request = RouterRequest::Operate(Canonical(operations.collect()));
    let RouterReply::Outcomes(outcomes) = cluster.front_end("a").ask(&request).await else {
        panic!("no outcomes");
    };
    let chains: Vec<_> = outcomes.into_iter().map(|outcome| outcome.unwrap().chain).collect();
    assert_eq!(chains, [CHAIN, HF_CHAIN, OTHER_CHAIN]);
}

#[tokio::test]
async fn the_cluster_status_lists_unreachable_replicas_too() {
    let mut cluster = Cluster::start(RouterLimits::default()).await;
    drop(cluster.nodes.remove(1));
    let front_end = cluster.front_end("a");
    let RouterReply::Cluster(replicas) = front_end.ask(&RouterRequest::Cluster).await else {
        panic!("no cluster");
    };
    let listed = replicas
        .iter()
        .map(|(chain, validator, answer)| (chain.get(), *validator, answer.is_some()));
    let expected = [1, 2, 3].into_iter().flat_map(|chain| [(chain, 0, true), (chain, 1, false)]);
    assert_eq!(listed.collect::<Vec<_>>(), expected.collect::<Vec<_>>());
}
