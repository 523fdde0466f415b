//! Several validators give the same answer to a read, also while payments change it with every block.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tributary_chain::EngineKind;
use tributary_decisions::reads::confirmed_read::ConfirmedRead;
use tributary_ledger::Parameters;
use tributary_ledger::rules_version::RULES_WITH_BFT;
use tributary_transport::Role;
use tributary_transport::witnesses::{Witnesses, confirm};
use tributary_types::{AccountClass, AccountId, BlockHeight, InstitutionId, Position, Slot};
use tributary_wire::node::{NodeError, NodeReply, NodeRequest};
use tributary_wire::query::{AnswerValue, EventsFrom, Query};
use tributary_wire::witness::ReadPoint;
use tributary_wire::{Canonical, RefusalCause};

use crate::cluster::{BANK, CHAIN, Cluster};
use crate::payments::{batch, customer, open_and_issue, transfer};

/// One validator does not run, so no answer can be spared.
fn start(engine: EngineKind, validators: u16) -> Cluster {
    let parameters = Parameters { rules: RULES_WITH_BFT, ..Parameters::default() };
    let mut cluster = Cluster::with(validators, parameters);
    cluster.genesis.chains[0].engine = engine;
    let json = serde_json::to_vec(&cluster.genesis).unwrap();
    std::fs::write(cluster.dir.path().join("genesis.json"), json).unwrap();
    (0..usize::from(validators) - 1).for_each(|node| cluster.start(node));
    cluster.submit(&open_and_issue(&cluster.genesis, 0..2));
    cluster
}

fn witnesses(cluster: &Cluster) -> Witnesses {
    let (AnswerValue::Committee(committee), AnswerValue::Status(status)) =
        (cluster.query(&Query::Committee).value, cluster.query(&Query::Status).value)
    else {
        panic!("answers of other kinds");
    };
    let links: BTreeMap<_, _> = (0..)
        .zip(cluster.nodes_of(CHAIN).map(|node| cluster.link(Role::Router(BANK), node)))
        .collect();
    Witnesses { committee: Arc::from(committee), leader: status.leader, links }
}

fn check_reads_under_load(cluster: &Cluster) {
    let paid = transfer(0, 1, 1);
    cluster.submit(&batch(&cluster.genesis, vec![], vec![paid]));
    let (witnesses, acknowledged) = (witnesses(cluster), Cell::new(0));
    let leader = Cell::new(witnesses.leader);
    let present = || Witnesses { leader: leader.get(), ..witnesses.clone() };
    let queries = [
        Query::Account(customer(0)),
        Query::Books,
        Query::Outcome(paid.id),
        Query::ProveOutcome(paid.id),
        Query::ProveBlock(BlockHeight::new(1)),
        Query::History { account: customer(0), before: None, limit: 9 },
        Query::Events { account: None, from: EventsFrom::Position(Position::NONE), limit: 99 },
    ];
    let pay = async {
        for (validator, link) in witnesses.links.iter().cycle() {
            let both = batch(&cluster.genesis, vec![], vec![transfer(0, 1, 1), transfer(1, 0, 1)]);
            let reply = link.request(tributary_wire::encode(&NodeRequest::Submit(Canonical(both))));
            if let Ok(NodeReply::Submitted(it)) = tributary_wire::decode(&reply.await.unwrap()) {
                acknowledged.set(it.height.get());
                leader.set(Some(*validator));
            }
        }
    };
    let read_all = async {
        let end = Instant::now() + Duration::from_secs(30);
        // A slow disk can hold the first payment up for longer than three rounds of reads take.
        let is_unpaid = || acknowledged.get() == 0 && Instant::now() < end;
        let rounds = (0..).take_while(|round| *round < 3 || is_unpaid());
        for query in rounds.flat_map(|_| &queries) {
            let before = acknowledged.get();
            let mut read = ConfirmedRead::new(cluster.genesis.hash(), CHAIN, query.clone());
            let deadline = tokio::time::Instant::now() + Duration::from_secs(30);
            let answer = confirm(&mut read, present, deadline).await.unwrap();
            assert!(answer.height.get() >= before, "{query:?} is stale");
            match answer.value {
                AnswerValue::Account(view) => {
                    assert_eq!(view.map(|it| it.credits.get() - it.debits.get()), Some(999));
                }
                AnswerValue::Payment(found) => assert_eq!(found.unwrap().payment, Some(paid)),
                AnswerValue::OutcomeProof(proof) => {
                    proof.unwrap().verify(&cluster.genesis).unwrap()
                }
                AnswerValue::BlockProof(proof) => proof.unwrap().verify(&cluster.genesis).unwrap(),
                _ => {}
            }
        }
    };
    cluster.runtime.block_on(async {
        tokio::select! {
            () = pay => panic!("no validator runs"),
            () = read_all => {}
        }
    });
    assert!(acknowledged.into_inner() > 0, "nothing was paid during the reads");
}

#[test]
fn three_of_four_validators_confirm_reads_under_load() {
    check_reads_under_load(&start(EngineKind::Bft, 4));
}

#[test]
fn a_raft_follower_confirms_reads_under_load() {
    check_reads_under_load(&start(EngineKind::Raft, 3));
}

#[test]
fn an_aligned_read_of_an_idle_chain_makes_no_block_and_keeps_to_the_rights() {
    let cluster = start(EngineKind::Raft, 3);
    let (router, newest) = (cluster.typed_router(0), cluster.query(&Query::Assets));
    let ask = |merchant, query| {
        let at = ReadPoint { after_barrier: false, align_ms: 16 };
        router.ask(&NodeRequest::Witness { chain: CHAIN, chains: 0, merchant, query, at }).unwrap()
    };
    let expected = NodeReply::Answer(Box::new(newest));
    crate::cluster::eventually("it has the newest block", || {
        (ask(None, Query::Assets) == expected).then_some(())
    });
    let (name, slot) = ("shop".parse().unwrap(), Slot::new(0).unwrap());
    let foreign = AccountId::named(AccountClass::Hf, InstitutionId::MAX, &name, slot);
    let denied = ask(None, Query::Proxy(foreign));
    assert!(matches!(denied, NodeReply::Error(NodeError::RefusedFor(RefusalCause::Denied(_)))));
    assert!(matches!(ask(Some(foreign), Query::Assets), NodeReply::Error(NodeError::Forbidden(_))));
}
