//! A stand-in for the node of a stopped cluster serves wrong blocks, which the validators' keys sign.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use serde_json::Value;
use tributary_chain::certificate::Vote;
use tributary_chain::{Body, Certificate, Header};
use tributary_client::load_genesis;
use tributary_replica::store::BlockStore as _;
use tributary_service::Topology;
use tributary_service::keys::read_signing_key;
use tributary_storage::{Database, DatabaseLimits};
use tributary_transport::{Credentials, Handler, Identity, Listener, UnixSockets};
use tributary_types::{ChainId, Encode as _, Hash};
use tributary_wire::node::{ArchivedBlock, NodeReply, NodeRequest};
use tributary_wire::query::{Answer, AnswerValue, Query, ReplicaStatus};

use super::{LIMIT, LoneObserver, observed_chains, proved_balance, wait_until_idle};
use crate::cluster::{Cluster, SMALL, metrics, text, wait_until};
use crate::commands::with_accounts;

/// Has one block of each chain.
#[derive(Default)]
struct StandIn(Mutex<BTreeMap<ChainId, ArchivedBlock>>);

impl Handler for StandIn {
    fn admit(&self, _: &Identity) -> Result<(), String> {
        Ok(())
    }

    async fn request(self: Arc<Self>, _: Arc<Identity>, asked: Bytes) -> Result<Vec<u8>, String> {
        let block = |chain| self.0.lock().expect("no panic").get(&chain).cloned().ok_or("no block");
        let reply = match tributary_wire::decode(&asked).expect("a request") {
            NodeRequest::Blocks { chain, .. } => NodeReply::Blocks(vec![block(chain)?]),
            NodeRequest::Witness { chain, query: Query::Status, .. } => {
                let Header { height, time, .. } = block(chain)?.header;
                let own =
                    ReplicaStatus { validator: 0, leader: Some(0), term: 1, certified: height };
                let value = AnswerValue::Status(own);
                NodeReply::Answer(Box::new(Answer { chain, height, time, value }))
            }
            _ => return Err("it has only blocks".to_owned()),
        };
        Ok(tributary_wire::encode(&reply))
    }

    fn message(&self, _: &Identity, _: Bytes) -> Result<(), String> {
        Ok(())
    }
}

/// An empty block with this parent and wrong roots, signed by the validator of the chain `signer`.
fn block_after(cluster: &Cluster, last: &Header, parent: Hash, signer: u16) -> ArchivedBlock {
    let body = Body::default().to_bytes();
    let (height, body_root) = (last.height.next(), Body::root_of_bytes(&body));
    let header = Header { height, parent, body_root, receipts_root: body_root, ..last.clone() };
    let genesis = load_genesis(&cluster.path().join("genesis.json")).expect("the genesis");
    let key = cluster.path().join(format!("keys/chain-{signer}-validator-0.key"));
    let vote =
        Vote::sign(0, &read_signing_key(&key).expect("a key"), &header.hash(&genesis.hash()));
    ArchivedBlock {
        header,
        body,
        outcomes: Vec::new(),
        certificate: Some(Certificate::new(vec![vote])),
    }
}

#[test]
fn a_certified_wrong_block_stops_its_chain_for_good_and_a_forged_one_does_not() {
    let cluster = with_accounts(&[SMALL, &["--warehouse"]].concat());
    wait_until_idle(&cluster);
    cluster.stop();
    let file = |name: &str| cluster.path().join(name);
    let database = Database::open(&file("observer/data/blocks/first"), DatabaseLimits::default());
    let blocks = database.expect("the observer's data").blocks();
    let last = |chain| blocks.last_certificate(ChainId::new(chain)).expect("read").expect("one").0;
    let [one, two] = [1, 2].map(last);
    drop(blocks);
    let hash = one.hash(&load_genesis(&file("genesis.json")).expect("the genesis").hash());

    let (runtime, node) =
        (tokio::runtime::Runtime::new().expect("threads"), Arc::new(StandIn::default()));
    let serve = |it: ArchivedBlock| node.0.lock().expect("no panic").insert(it.header.chain, it);
    let topology = Topology::load(&file("topology.toml")).expect("a topology");
    let tls = ["ca/ca.pem", "shard-1/certificate.pem", "shard-1/key.pem"].map(file);
    let credentials = Credentials::load(&tls[0], &tls[1], &tls[2]).expect("the node's");
    let address = topology.node("shard-1").expect("a node").address;
    let bind = async { Listener::bind(address, &credentials, UnixSockets::Off, Arc::clone(&node)) };
    let _listener = runtime.block_on(bind).expect("the port is free");

    serve(block_after(&cluster, &one, hash, 2));
    let observer = LoneObserver::start(&cluster);
    let log = || std::fs::read_to_string(file("logs/observer.log")).expect("a log");
    wait_until("the node is passed over", LIMIT, || log().contains("its certificate of block"));
    cluster.says("--observer books", 0, &["3 chains balance"]);
    assert!(!file("observer/data/alarms").exists());

    let wrong = block_after(&cluster, &one, hash, 1);
    serve(wrong.clone());
    serve(block_after(&cluster, &two, Hash::ZERO, 2));
    let has_alarms = || {
        let chains = observed_chains(&cluster);
        chains["1"]["alarm"].is_string() && chains["2"]["alarm"].is_string()
    };
    wait_until("both chains have an alarm", LIMIT, has_alarms);
    let evidence = std::fs::read(file("observer/data/alarms/chain-1.json")).expect("evidence");
    let evidence: Value = serde_json::from_slice(&evidence).expect("JSON");
    let header = |it: &Value| serde_json::from_value::<Header>(it.clone()).expect("a header");
    assert_eq!(header(&evidence["certified"]["header"]), wrong.header);
    let own = header(&evidence["own"]);
    assert!((own.height, own.parent) == (wrong.header.height, hash) && own != wrong.header);
    assert!(log().contains("ALARM: chain 1 is stopped"));
    wait_until("the metric is set", LIMIT, || {
        metrics(topology.observers[0].http).contains("tributary_observer_alarm{chain=\"1\"} 1")
    });
    wait_until("a read is told of the alarm", LIMIT, || {
        let read = proved_balance(&cluster, "c1", Duration::from_secs(1));
        read.expect_err("no answer").contains("is stopped by an alarm")
    });

    drop(observer);
    node.0.lock().expect("no panic").clear();
    let _observer = LoneObserver::start(&cluster);
    wait_until("the alarms outlast a kill", LIMIT, || {
        let said = text(&cluster.run_raw(&["status"]).stdout);
        said.contains("executes to another header") && said.contains("no restore explains that")
    });
    cluster.says("status", 1, &["observer observer NOT READY", "observer 1 ALARM"]);
}
