//! Wrong roles, malformed bytes and excess load are refused, and do no harm.

use std::net::UdpSocket;

use bytes::Bytes;
use tributary_chain::batch::BATCH_PAYMENTS_MAX;
use tributary_chain::operation::{Action, Operation};
use tributary_chain::set_rules::SetRules;
use tributary_chain::succession::{ChangeValidators, ValidatorChange, ValidatorOrder};
use tributary_transport::Role;
use tributary_types::{AccountClass, AccountId, InstitutionId, Slot};
use tributary_wire::node::{NodeError, NodeReply, NodeRequest};
use tributary_wire::peer::PeerFrame;
use tributary_wire::query::Query;
use tributary_wire::{Canonical, RefusalCause};

use crate::cluster::{BANK, CHAIN, Cluster, HF_CHAIN, eventually};
use crate::payments::{batch, customer, fresh_id, open_and_issue};

fn serves(cluster: &Cluster) -> bool {
    let next = open_and_issue(&cluster.genesis, 90..91);
    cluster.submit(&next).receipts.iter().all(|receipt| receipt.code.is_committed())
}

#[test]
fn a_role_does_only_what_it_may() {
    let cluster = Cluster::running(1);
    let batch = open_and_issue(&cluster.genesis, 0..1);
    let ordered = NodeRequest::SubmitAfter { batch: Canonical(batch.clone()), after: vec![] };
    let after = vec![batch.signature; 16];
    let after_too_many = NodeRequest::SubmitAfter { batch: Canonical(batch.clone()), after };
    assert!(serves(&cluster));
    let submit = NodeRequest::Submit(Canonical(batch));
    let deliver = NodeRequest::Deliver { chain: CHAIN, deliveries: vec![] };
    let stranger = Role::Router(InstitutionId::new(8));
    for (role, request, forbidden) in [
        (Role::Relay, &submit, true),
        (Role::Node, &submit, true),
        (stranger, &submit, false),
        (Role::Relay, &ordered, true),
        (stranger, &ordered, false),
        (Role::Router(crate::cluster::BANK), &after_too_many, false),
        (stranger, &deliver, true),
    ] {
        // A node may connect if the topology has its name.
        let name_is_known = role != Role::Node;
        let reply = cluster.peer(role, 0).ask(request);
        match (name_is_known, reply) {
            (true, Ok(NodeReply::Error(NodeError::Forbidden(_)))) => assert!(forbidden),
            (true, Ok(NodeReply::Error(NodeError::Refused(_)))) => assert!(!forbidden),
            (false, Err(_)) => {}
            (_, other) => panic!("{role:?}: {other:?}"),
        }
    }
    assert!(serves(&cluster));
}

#[test]
fn a_front_end_may_not_connect_to_a_node() {
    let cluster = Cluster::running(1);
    let peer = cluster.peer(Role::Institution(crate::cluster::BANK), 0);
    let query = NodeRequest::Query { chain: CHAIN, query: Query::Books };
    assert!(peer.ask(&query).is_err());
}

#[test]
fn a_chain_that_is_not_here_is_named() {
    let cluster = Cluster::running(1);
    cluster.wait_until_ready();
    let query = NodeRequest::Query { chain: HF_CHAIN, query: Query::Books };
    let reply = cluster.router(0).ask(&query);
    assert!(matches!(reply, Ok(NodeReply::Error(NodeError::UnknownChain(HF_CHAIN)))), "{reply:?}");
}

#[test]
fn a_changed_batch_is_refused_by_its_signature() {
    let cluster = Cluster::running(1);
    assert!(serves(&cluster));
    let [mut fewer_operations, mut fewer_payments, mut full] =
        [(); 3].map(|()| open_and_issue(&cluster.genesis, 0..2));
    fewer_operations.operations.pop();
    fewer_payments.payments.pop();
    // Small batches are verified in place, a full one on the pool.
    full.payments.resize(BATCH_PAYMENTS_MAX, full.payments[0]);
    for batch in [fewer_operations, fewer_payments, full] {
        let reply = cluster.router(0).ask(&NodeRequest::Submit(Canonical(batch)));
        let Ok(NodeReply::Error(NodeError::Refused(reason))) = reply else { panic!("{reply:?}") };
        assert!(reason.contains("signature"), "{reason}");
    }
}

#[test]
fn a_frame_of_a_validator_that_the_sender_is_not_closes_its_connection() {
    let cluster = Cluster::running(3);
    let router = cluster.router(0);
    let query = NodeRequest::Query { chain: CHAIN, query: Query::Status };
    assert!(router.ask(&query).is_ok());
    router.link.send(PeerFrame::encode(CHAIN, 1, &[1_u8, 2, 3])).unwrap();
    assert!(serves(&cluster));
}

#[test]
fn random_bytes_do_no_harm() {
    let cluster = Cluster::running(1);
    let router = cluster.router(0);
    for length in [0, 1, 13, 1_000, 100_000] {
        let bytes: Vec<u8> = (0..length).map(|n: u32| (n * 31 % 251) as u8).collect();
        assert!(router.ask_bytes(bytes).is_err());
    }
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    for length in [0_usize, 1, 20, 1_200] {
        socket.send_to(&vec![0xff; length], cluster.topology.nodes[0].address).unwrap();
    }
    assert!(serves(&cluster));
}

#[test]
fn a_request_beyond_the_byte_limit_is_not_read() {
    let mut cluster = Cluster::new(1);
    cluster.limits.request_bytes_max = 1_000;
    cluster.start(0);
    let router = cluster.router(0);
    assert!(router.ask_bytes(vec![0xff; 1_000]).is_err(), "read, and refused");
    let reply = router.ask_bytes(vec![0xff; 1_001]);
    assert!(matches!(reply, Ok(NodeReply::Error(NodeError::Overloaded { .. }))), "{reply:?}");
}

#[test]
fn a_full_queue_is_told_at_once() {
    let mut cluster = Cluster::new(1);
    cluster.limits.waiters_max = 1;
    cluster.start(0);
    assert!(serves(&cluster));
    let relay = cluster.link(Role::Relay, 0);
    let wait = NodeRequest::Outgoing {
        chain: CHAIN,
        peer: HF_CHAIN,
        after: u64::MAX,
        acknowledged: u64::MAX,
        wait_ms: 500,
    };
    let ask_twice = async || {
        let payload = tributary_wire::encode(&wait);
        let (one, two) = (relay.request(payload.clone()), relay.request(payload));
        tokio::pin!(one, two);
        // The first one waits, the other is answered.
        tokio::select! {
            answered = &mut one => (answered, two.await),
            answered = &mut two => (answered, one.await),
        }
    };
    let reply = |bytes: Bytes| tributary_wire::decode::<NodeReply>(&bytes).unwrap();
    // On a busy machine the wait can end before the other request is read, or before its reply is.
    let (first, second) = eventually("a reply comes before the wait ends", || {
        let (first, second) = cluster.runtime.block_on(ask_twice());
        let first = reply(first.unwrap());
        (first != NodeReply::Outgoing(None)).then_some((first, second))
    });
    assert!(matches!(first, NodeReply::Error(NodeError::Overloaded { .. })), "{first:?}");
    assert_eq!(reply(second.unwrap()), NodeReply::Outgoing(None));
    assert!(serves(&cluster));
}

#[test]
fn a_poll_ends_the_one_that_it_replaces() {
    let mut cluster = Cluster::new(1);
    cluster.start(0);
    assert!(serves(&cluster));
    let relay = cluster.link(Role::Relay, 0);
    let (wait_ms, start) = (tributary_wire::node::OUTGOING_WAIT_MS_MAX, std::time::Instant::now());
    let poll =
        NodeRequest::OutgoingToPeers { chain: CHAIN, known: vec![], wait_ms, replaces: true };
    let first = cluster.runtime.block_on(async {
        tokio::select! {
            reply = relay.request(tributary_wire::encode(&poll)) => reply,
            reply = relay.request(tributary_wire::encode(&poll)) => reply,
        }
    });
    let first: NodeReply = tributary_wire::decode(&first.unwrap()).unwrap();
    assert_eq!(first, NodeReply::OutgoingToPeers(vec![]));
    assert!(start.elapsed().as_millis() < u128::from(wait_ms));
}

#[test]
fn a_validator_that_has_left_lets_no_relay_wait() {
    let mut cluster = Cluster::running(2);
    let read = NodeRequest::Query { chain: CHAIN, query: Query::Validators };
    let routers = [cluster.router(0), cluster.router(1)];
    // A follower may never learn of its removal.
    let leader = eventually("a validator leads", || {
        routers.iter().position(|it| matches!(it.ask(&read), Ok(NodeReply::Answer(_))))
    });
    let remove = u16::try_from(leader).ok();
    let order = ValidatorOrder::Change(ValidatorChange { add: None, remove });
    let action = Action::ChangeValidators(ChangeValidators { chain: CHAIN, order });
    for action in [Action::SetRules(SetRules { chain: CHAIN, version: 8, limits: None }), action] {
        let order = batch(&cluster.genesis, vec![Operation { id: fresh_id(), action }], vec![]);
        assert!(cluster.submit(&order).receipts[0].code.is_committed());
    }
    let poll =
        NodeRequest::OutgoingToPeers { chain: CHAIN, known: vec![], wait_ms: 50, replaces: false };
    let [left, member] = [leader, 1 - leader].map(|node| cluster.peer(Role::Relay, node));
    eventually("the poll is declined", || {
        matches!(left.ask(&poll), Ok(NodeReply::Error(NodeError::Unavailable(_)))).then_some(())
    });
    eventually("the remaining validator takes the poll", || {
        (member.ask(&poll) == Ok(NodeReply::OutgoingToPeers(vec![]))).then_some(())
    });

    // Its data confirm the genesis, although other validators than the first have signed them.
    let action = Action::SetRules(SetRules { chain: CHAIN, version: 8, limits: None });
    let order = batch(&cluster.genesis, vec![Operation { id: fresh_id(), action }], vec![]);
    assert_eq!(cluster.submit(&order).receipts.len(), 1);
    drop((routers, left, member));
    (0..2).for_each(|node| cluster.stop(node));
    let record = cluster.config(1 - leader).data_dir.join("cluster");
    std::fs::write(&record, "").unwrap();
    cluster.start(1 - leader);
    assert!(!std::fs::read(record).unwrap().is_empty());
}

#[test]
fn a_validator_that_loses_its_leader_lets_no_relay_wait() {
    let mut cluster = Cluster::running(2);
    assert!(serves(&cluster));
    cluster.kill(1);
    let poll =
        NodeRequest::OutgoingToPeers { chain: CHAIN, known: vec![], wait_ms: 50, replaces: false };
    let alone = cluster.peer(Role::Relay, 0);
    eventually("the poll is declined", || {
        matches!(alone.ask(&poll), Ok(NodeReply::Error(NodeError::Unavailable(_)))).then_some(())
    });
}

#[test]
fn a_denial_reaches_each_router_in_the_form_that_it_knows() {
    let cluster = Cluster::running(1);
    cluster.wait_until_ready();
    let (name, slot) = ("shop".parse().unwrap(), Slot::new(1).unwrap());
    let (merchant, account) = (AccountId::named(AccountClass::Hf, BANK, &name, slot), customer(0));
    let request =
        NodeRequest::MerchantQuery { chain: CHAIN, merchant, query: Query::Account(account) };
    let reason = format!("merchant {merchant} may not read account {account}");
    let text = NodeError::Refused(format!("denied: {reason}"));
    assert_eq!(cluster.router(0).ask(&request), Ok(NodeReply::Error(text)));
    let typed = NodeError::RefusedFor(RefusalCause::Denied(reason));
    assert_eq!(cluster.typed_router(0).ask(&request), Ok(NodeReply::Error(typed)));
}
