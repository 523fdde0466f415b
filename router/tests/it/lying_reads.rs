//! Reads from four scripted validators, of which the first lies. The others answer only after it has.

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use tokio::sync::watch;
use tributary_chain::certificate::Vote;
use tributary_chain::operation::{Action, OpenAccount, Operation};
use tributary_chain::{Batch, Body, Certificate, EngineKind};
use tributary_decisions::reads::chain_trust::ChainTrust;
use tributary_decisions::reads::confirmed_read::{ConfirmedRead, Step};
use tributary_ledger::proof::{ProvedLeaf, StateProof};
use tributary_ledger::{Genesis, KeptKey, KeyScope, Ledger};
use tributary_router::chain_client::ChainClient;
use tributary_router::leader;
use tributary_transport::authority::CertificateAuthority;
use tributary_transport::witnesses::confirm_unless_raft;
use tributary_transport::{
    Endpoint, Expected, Handler, Identity, Listener, Role, RoleKind, UnixSockets,
};
use tributary_types::codec::{Encode as _, decode_exact};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, BlockHeight, Hash, OutcomeCode, PaymentKind, Position, Receipt, SigningKey,
    TimeMs,
};
use tributary_wire::node::{NodeError, NodeReply, NodeRequest};
use tributary_wire::query::{
    Answer, AnswerValue, Events, EventsFrom, HistoryEntry, PaymentFound, Query, ReplicaStatus,
};
use tributary_wire::router::RouterError;
use tributary_wire::witness::{Committee, EngineStage};
use tributary_wire::{RefusalCause, decode, encode};

use crate::setup::{
    CHAIN, HF_CHAIN, INSTITUTION, eventually, id, issue, loopback, payment, validator_key,
};

const PROPOSER: u16 = 2;

/// The liar's reply, or `None` for silence, and that of the others.
type Script = (Option<NodeReply>, NodeReply);

struct Shared {
    committee: Committee,
    /// `None` if the liar claims an old program.
    liars_committee: Option<Committee>,
    script: Mutex<Option<Script>>,
    has_lied: watch::Sender<bool>,
}

struct Validator(u16, Arc<Shared>);

impl Handler for Validator {
    fn admit(&self, _: &Identity) -> Result<(), String> {
        Ok(())
    }

    async fn request(self: Arc<Self>, _: Arc<Identity>, payload: Bytes) -> Result<Vec<u8>, String> {
        let (validator, shared, lies) = (self.0, &self.1, self.0 == 0);
        let script = || shared.script.lock().unwrap().clone().unwrap();
        Ok(encode(&match decode(&payload).unwrap() {
            NodeRequest::Query { query: Query::Status, .. } => {
                let (leader, term) = if lies { (Some(0), u64::MAX) } else { (Some(PROPOSER), 3) };
                let certified = BlockHeight::new(1);
                reply(AnswerValue::Status(ReplicaStatus { validator, leader, term, certified }))
            }
            NodeRequest::Query { query: Query::Committee, .. } => {
                let told =
                    if lies { shared.liars_committee.as_ref() } else { Some(&shared.committee) };
                reply(AnswerValue::Committee(Box::new(told.ok_or("malformed message")?.clone())))
            }
            _ if lies => {
                shared.has_lied.send_replace(true);
                let Some(lie) = script().0 else { return std::future::pending().await };
                lie
            }
            _ => {
                drop(shared.has_lied.subscribe().wait_for(|it| *it).await.unwrap());
                script().1
            }
        }))
    }

    fn message(&self, _: &Identity, _: Bytes) -> Result<(), String> {
        Err("a router sends no messages".to_owned())
    }
}

/// Its genesis says Raft, so the router has to learn of the switch.
struct Chain {
    genesis: Genesis,
    ledger: Ledger,
    client: Arc<ChainClient>,
    shared: Arc<Shared>,
    _nodes: Vec<Listener>,
}

impl Chain {
    fn start(liars_engine: Option<EngineStage>) -> Self {
        let validators = |chain| (0..4).map(|it| validator_key(chain, it).public()).collect();
        let bank = tributary_testing::institution(INSTITUTION, "bank", bank_key().public());
        let genesis = tributary_testing::genesis(&[CHAIN], HF_CHAIN, validators, vec![bank]);
        let genesis = Genesis { created: TimeMs::new(1), ..genesis };
        let ledger = Ledger::genesis(&genesis, CHAIN).unwrap();
        let committee = |engine| Committee { engine, ..Committee::of(&ledger) };
        let shared = Arc::new(Shared {
            committee: committee(EngineStage::Bft),
            liars_committee: liars_engine.map(committee),
            script: Mutex::default(),
            has_lied: watch::Sender::new(false),
        });
        let authority = CertificateAuthority::create("test", 1).unwrap();
        let node = |number| {
            let credentials = issue(&authority, Role::Node, &format!("node-{number}"));
            let validator = Arc::new(Validator(number, Arc::clone(&shared)));
            Listener::bind(loopback(), &credentials, UnixSockets::On, validator).unwrap()
        };
        let nodes: Vec<_> = (0..4).map(node).collect();
        let router = issue(&authority, Role::Router(INSTITUTION), "router");
        let endpoint = Endpoint::client(&router).unwrap().with_typed_errors();
        let link = |it: &Listener| {
            endpoint.connect(it.local_addr().unwrap(), Expected::any(RoleKind::Node))
        };
        let links = (0..).zip(nodes.iter().map(link)).collect();
        let client = Arc::new(ChainClient::with_trust(
            CHAIN,
            links,
            genesis.hash(),
            EngineKind::Raft,
            false,
        ));
        tokio::spawn(leader::follow(Arc::clone(&client)));
        Self { genesis, ledger, client, shared, _nodes: nodes }
    }

    fn plan(&self, script: Script) {
        *self.shared.script.lock().unwrap() = Some(script);
        self.shared.has_lied.send_replace(false);
    }

    /// The router answers `expected`, whether the liar gives one of these values or lies otherwise.
    async fn check(
        &self,
        query: Query,
        honest: &AnswerValue,
        lies: &[AnswerValue],
        expected: &AnswerValue,
    ) {
        let later = Answer { time: TimeMs::new(u64::MAX), ..answer(honest.clone()) };
        let higher = Answer { height: BlockHeight::new(99), ..answer(honest.clone()) };
        let overloaded = NodeError::Overloaded { retry_after_ms: u64::MAX };
        let lies = (lies.iter().cloned().map(reply))
            .chain([later, higher].map(|it| NodeReply::Answer(Box::new(it))))
            .chain([NodeError::RefusedFor(denial()), overloaded].map(NodeReply::Error))
            .chain([NodeReply::Cluster(Hash::ZERO)]);
        for lie in lies.map(Some).chain([None]) {
            self.plan((lie.clone(), reply(honest.clone())));
            let found = self.client.read(query.clone()).await;
            assert_eq!(found, Ok(Box::new(answer(expected.clone()))), "{lie:?}");
        }
    }

    /// Issues a penny to the payer, and proves its balance.
    fn issue_and_prove(&mut self, number: u16) -> StateProof {
        let (paid, cluster) = (payment(number).parse().unwrap(), self.genesis.hash());
        let (account, asset) = (paid.debit, paid.asset);
        let action = Action::OpenAccount(OpenAccount { account, asset, owner: None });
        let debit = AccountId::issuer(INSTITUTION, asset, CHAIN);
        let issue = Payment { kind: PaymentKind::Issue, debit, credit: account, ..paid };
        let (open, issue) = (vec![Operation { id: id(100), action }], vec![(&issue).into()]);
        let batch = Batch::sign(&cluster, CHAIN, INSTITUTION, &bank_key(), open, issue, vec![]);
        self.ledger.execute(&Body { batches: vec![batch], ..Body::default() }, Hash::ZERO);
        let header = self.ledger.execute(&Body::default(), Hash::ZERO).header;
        let vote =
            |it: u8| Vote::sign(it.into(), &validator_key(CHAIN, it), &header.hash(&cluster));
        let certificate = Certificate::new((1..4).map(vote).collect());
        self.ledger.prove_account(&account).unwrap().certified(header, Vec::new(), certificate)
    }
}

fn bank_key() -> SigningKey {
    SigningKey::from_seed([7; 32])
}

fn answer(value: AnswerValue) -> Answer {
    Answer { chain: CHAIN, height: BlockHeight::new(4), time: TimeMs::new(1), value }
}

fn reply(value: AnswerValue) -> NodeReply {
    NodeReply::Answer(Box::new(answer(value)))
}

fn denial() -> RefusalCause {
    RefusalCause::Denied("no right".to_owned())
}

fn entry(number: u16) -> HistoryEntry {
    HistoryEntry {
        position: Position::new(BlockHeight::new(1), number.into()).unwrap(),
        time: TimeMs::new(1),
        payment: payment(number).parse().unwrap(),
        receipt: Receipt::refused(OutcomeCode::Committed, Amount::ZERO),
    }
}

#[tokio::test]
async fn a_liar_is_not_believed_about_the_engine_or_the_leader() {
    for engine in [None, Some(EngineStage::Raft)] {
        let chain = Chain::start(engine);
        eventually(|| chain.client.leader().is_some()).await;
        assert_eq!(chain.client.leader(), Some(PROPOSER));
        assert_eq!(
            chain.client.trust(),
            ChainTrust::Proofs(Arc::new(chain.shared.committee.clone()))
        );
    }
}

#[tokio::test]
async fn no_event_is_invented_dropped_moved_or_skipped() {
    let page = |numbers: &[u16], next| {
        let entries = numbers.iter().copied().map(entry).collect();
        AnswerValue::Events(Events { entries, next: entry(next).position, more_from: None })
    };
    let query =
        Query::Events { account: None, from: EventsFrom::Position(Position::NONE), limit: 9 };
    let lies = [page(&[1, 2, 3], 4), page(&[1], 4), page(&[2, 1], 4), page(&[1, 2], 9)];
    let honest = page(&[1, 2], 4);
    Chain::start(None).check(query, &honest, &lies, &honest).await;
}

#[tokio::test]
async fn no_payment_or_key_is_hidden_or_invented() {
    let chain = Chain::start(None);
    let HistoryEntry { position, time, payment, receipt } = entry(1);
    let found = PaymentFound { payment: Some(payment), receipt, position, time };
    let Payment { debit, credit, .. } = payment;
    let scope = KeyScope { institution: INSTITUTION, debit, credit, hash: 1 };
    let kept = ((1_u128, 2_u128), (INSTITUTION, id(1)));
    let kept: KeptKey = decode_exact(&(kept, (receipt.code, (position, time))).to_bytes()).unwrap();
    for (query, both) in [
        (Query::Outcome(id(1)), [Some(found), None].map(AnswerValue::Payment)),
        (Query::Key(scope), [Some(kept), None].map(AnswerValue::Key)),
    ] {
        for honest in &both {
            chain.check(query.clone(), honest, &both, honest).await;
        }
    }
}

#[tokio::test]
async fn a_balance_is_certified_and_not_stale() {
    let mut chain = Chain::start(None);
    let (stale, newest) = (chain.issue_and_prove(1), chain.issue_and_prove(2));
    let ProvedLeaf::Account(old_row) = stale.leaf.clone() else { panic!("no account") };
    let account = newest.leaf.account();
    let view = chain.ledger.account(&account).unwrap();
    assert_eq!((old_row.view().credits.get(), view.credits.get()), (1, 2));
    let wrong = StateProof { leaf: stale.leaf.clone(), ..newest.clone() };
    let unsigned = StateProof { certificate: stale.certificate.clone(), ..newest.clone() };
    let [honest, stale, wrong, unsigned] =
        [newest, stale, wrong, unsigned].map(|it| AnswerValue::StateProof(Some(Box::new(it))));
    let unproved = AnswerValue::Account(Some(old_row.view()));
    let lies = [wrong, unsigned, unproved, stale, AnswerValue::StateProof(None)];
    chain.check(Query::Account(account), &honest, &lies, &AnswerValue::Account(Some(view))).await;
    chain.check(Query::ProveAccount(account), &honest, &lies, &honest).await;

    // Without a valid proof it does not count, even if all validators agree.
    for lie in &lies[..3] {
        let mut read = ConfirmedRead::new(chain.genesis.hash(), CHAIN, Query::Account(account));
        for (ticket, _) in read.begin_round(Arc::new(chain.shared.committee.clone()), None) {
            assert!(!matches!(read.handle_reply(ticket, Ok(answer(lie.clone()))), Step::Done(_)));
        }
    }
}

#[tokio::test]
async fn a_certified_balance_does_not_count_against_a_required_signer() {
    let mut chain = Chain::start(None);
    let [old, new] = [1, 2].map(|it| chain.issue_and_prove(it));
    let query = Query::Account(new.leaf.account());
    let [old, new] = [old, new].map(|it| reply(AnswerValue::StateProof(Some(Box::new(it)))));
    chain.client.set_required_signers(vec![0]);
    chain.plan((Some(new.clone()), old));
    // The other three give up their lie once validator 0 has been asked twice.
    let relent = async {
        let mut asked = chain.shared.has_lied.subscribe();
        for _ in 0..2 {
            asked.changed().await.unwrap();
        }
        chain.plan((Some(new.clone()), new));
        std::future::pending().await
    };
    let found =
        tokio::select! { biased; never = relent => never, it = chain.client.read(query) => it };
    assert!(
        matches!(found.unwrap().value, AnswerValue::Account(Some(it)) if it.credits.get() == 2)
    );
}

#[tokio::test]
async fn a_denial_of_the_honest_validators_is_passed_on() {
    let chain = Chain::start(None);
    chain.plan((
        Some(reply(AnswerValue::Payment(None))),
        NodeReply::Error(NodeError::RefusedFor(denial())),
    ));
    assert_eq!(
        chain.client.read(Query::Payment(id(1))).await,
        Err(RouterError::RefusedFor(denial()))
    );
}

#[tokio::test]
async fn the_read_of_relays_and_backups_takes_no_old_block_for_the_newest() {
    let chain = Chain::start(Some(EngineStage::Raft));
    let value = AnswerValue::Validators(Box::new(chain.ledger.validators_view()));
    let old = Answer { height: BlockHeight::new(1), ..answer(value.clone()) };
    chain.plan((Some(NodeReply::Answer(Box::new(old))), reply(value.clone())));
    let links = chain.client.replicas().borrow().clone().into_iter().collect();
    let deadline = tokio::time::Instant::now() + std::time::Duration::from_secs(20);
    let found =
        confirm_unless_raft(links, &chain.genesis, CHAIN, Query::Validators, deadline).await;
    assert_eq!(found, Ok(Some(Box::new(answer(value)))));
}
