//! Configuration files. Any bytes give valid settings or an error message. Settings that are
//! written and read again are the same.

use std::collections::BTreeSet;

use serde::Serialize;
use serde_json::json;
use tributary_client::{ClientConfig, ShapeProof, TopologyProof, load_genesis};
use tributary_host::NodeConfig;
use tributary_observer::ObserverConfig;
use tributary_relay::RelayConfig;
use tributary_reports::clearing::SettlementBanks;
use tributary_router::RouterSettings;
use tributary_service::Topology;
use tributary_service::settings::{Settings, load_from};
use tributary_service::topology::stored;

use crate::folder::{assert_has_message, file, with_credentials};
use crate::samples::WORLD;

/// Prefix of environment variables that are settings.
const VARIABLE: &str = "TRIBUTARY_";
const SHARD_NODE: &str = "[[node]]\nname = \"shard-1\"\nrole = \"shard-node\"\naddress = \"127.0.0.1:7001\"\n\
    http = \"127.0.0.1:8001\"\nreplicas = [{ chain = 1, validator = 1 }, { chain = 2, validator = 0 }]\n";

pub(crate) fn topology(bytes: &[u8]) {
    match Topology::read(&file("topology", bytes)) {
        Ok(topology) => {
            let again = Topology::read(&file("topology", text_of(&topology).as_bytes()));
            assert_eq!(again.ok(), Some(topology));
        }
        Err(error) => assert_has_message(&error),
    }
}

/// A stored proof, and its topology joined with a file. No input has the HF chain's signatures.
pub(crate) fn topology_proof(bytes: &[u8]) {
    if let Err(reason) = stored::parse(bytes) {
        assert!(!reason.is_empty());
    }
    let Ok(proof) = serde_json::from_slice::<TopologyProof>(bytes) else { return };
    assert!(proof.verify(&WORLD.genesis).is_err(), "a forged topology");
    let written =
        Topology::read_file(&file("topology", SHARD_NODE.as_bytes())).expect("the sample");
    let merged = written.with_ledger(&proof.topology);
    let names: BTreeSet<_> = merged.names().map(|(_, name)| name).collect();
    assert_eq!(names.len(), merged.names().count(), "a name twice");
    let places: Vec<_> = merged.nodes.iter().flat_map(|node| &node.replicas).collect();
    assert_eq!(BTreeSet::from_iter(&places).len(), places.len(), "a validator at two nodes");
}

pub(crate) fn topology_proofs() -> Vec<Vec<u8>> {
    let routes = crate::proofs::routes().expect("a block of the HF chain");
    let (rest, key) = (WORLD.genesis.hash(), WORLD.genesis.chains[0].validators[0]);
    let node = json!({
        "name": "shard-2", "kind": "shard-node", "address": "a.example:1", "http": "10.0.0.1:2",
        "institution": null, "batch_key": null,
        "replicas": [{ "chain": 1, "validator": 3, "key": key, "is_new": true }],
    });
    let topology = json!({
        "serial": 2, "uses_bft": false, "processes": [node], "removed_processes": ["relay-1"],
        "removed_replicas": [[2, 0]],
    });
    let shape = ShapeProof { routes, added: Vec::new(), rest, placement: Vec::new() };
    let proof = json!({ "topology": topology, "epoch_ms": 0, "rest": rest, "shape": shape });
    vec![proof.to_string().into_bytes()]
}

fn text_of(value: &impl Serialize) -> String {
    toml::to_string(value).expect("settings have a text")
}

pub(crate) fn topologies() -> Vec<Vec<u8>> {
    let sample = "[[node]]\nname = \"shard-1\"\nrole = \"shard-node\"\naddress = \"127.0.0.1:7001\"\n\
        http = \"127.0.0.1:8001\"\nreplicas = [{ chain = 1, validator = 1 }, { chain = 2, validator = 0 }]\n\
        [[node]]\nname = \"hf-1\"\nrole = \"hf-aggregator\"\naddress = \"[::1]:7002\"\n\
        http = \"127.0.0.1:8002\"\nreplicas = [{ chain = 3, validator = 0 }]\n\
        [[router]]\nname = \"router-1\"\ninstitution = 1\naddress = \"127.0.0.1:7101\"\n\
        http = \"127.0.0.1:8101\"\n[[relay]]\nname = \"relay-1\"\nhttp = \"127.0.0.1:8201\"\n";
    vec![sample.as_bytes().to_vec(), Vec::new()]
}

/// Settings of nodes, routers, relays and observers. The input is a file, a line `--set`, and then one flag or
/// variable per line.
pub(crate) fn settings(bytes: &[u8]) {
    with_credentials();
    let separator = b"\n--set\n";
    let at = bytes.windows(separator.len()).position(|window| window == separator);
    let (text, lines) =
        at.map_or((bytes, &[][..]), |at| (&bytes[..at], &bytes[at + separator.len()..]));
    let lines = String::from_utf8_lossy(lines);
    let (variables, flags): (Vec<_>, Vec<_>) =
        lines.lines().map(str::to_owned).partition(|line| line.starts_with(VARIABLE));
    let overrides =
        Overrides { variables: variables.iter().map(|line| variable(line)).collect(), flags };
    settings_of::<NodeConfig>("node", text, &overrides);
    settings_of::<RouterSettings>("router", text, &overrides);
    settings_of::<RelayConfig>("relay", text, &overrides);
    settings_of::<ObserverConfig>("observer", text, &overrides);
}

/// Settings that override those of a file.
struct Overrides {
    variables: Vec<(String, String)>,
    flags: Vec<String>,
}

fn variable(line: &str) -> (String, String) {
    let (name, value) = line.split_once('=').unwrap_or((line, ""));
    (name.to_owned(), value.to_owned())
}

fn settings_of<T: Settings + PartialEq + std::fmt::Debug>(
    name: &str,
    text: &[u8],
    overrides: &Overrides,
) {
    match load_from::<T>(&file(name, text), overrides.variables.clone(), &overrides.flags) {
        Ok(settings) => {
            let again = load_from::<T>(&file(name, text_of(&settings).as_bytes()), [], &[]);
            assert_eq!(again.ok(), Some(settings));
        }
        Err(error) => assert_has_message(&error),
    }
}

pub(crate) fn settings_samples() -> Vec<Vec<u8>> {
    let common = "name = \"one\"\ngenesis = \"../genesis.json\"\ntopology = \"../topology.toml\"\n";
    let tls = "[tls]\nca = \"ca.pem\"\ncertificate = \"certificate.pem\"\nkey = \"key.pem\"\n";
    let node = format!(
        "{common}data_dir = \"data\"\n{tls}[[replica]]\nchain = 1\nvalidator = 0\nkey = \"1.seed\"\n\
         [[replica]]\nchain = 2\nvalidator = 1\nkey = \"/2.seed\"\n\
         [limits]\nchain_inputs_max = 16\nsignature_threads = 0\n"
    );
    let router = format!(
        "{common}institution = 1\nsigning_key = \"key\"\nlisten = \"127.0.0.1:1\"\n{tls}\
         [limits]\nrequests_in_flight_max = 7\nqueue_payments_max = 9000\n"
    );
    let relay = format!("{common}rank = 1\nage_alarm_ms = 5000\n{tls}");
    let flags = format!("{relay}\n--set\nrank=2\ntls.ca=ca.pem\nname='x'\n");
    let variables =
        format!("{node}\n--set\nTRIBUTARY_LIMITS__WAITERS_MAX=9\nTRIBUTARY__NAME=two\n");
    let observer =
        format!("{common}data_dir = \"data\"\nwarehouse = \"s3://bank/a?region=eu\"\n{tls}");
    [node, router, relay, observer, flags, variables].map(String::into_bytes).into()
}

pub(crate) fn settlement(bytes: &[u8]) {
    match SettlementBanks::read(&file("settlement", bytes)) {
        Ok(banks) => assert!(banks.is_some()),
        Err(error) => assert_has_message(&error),
    }
}

pub(crate) fn settlement_samples() -> Vec<Vec<u8>> {
    vec![b"[a]\nbic = 'ALPHCHZZ'\naccounts = { CHF = 'CH9300762011623852957', USD = '1' }".to_vec()]
}

pub(crate) fn genesis(bytes: &[u8]) {
    match load_genesis(&file("genesis", bytes)) {
        Ok(genesis) => {
            let text = serde_json::to_string(&genesis).expect("a genesis has a text");
            let again = load_genesis(&file("genesis", text.as_bytes()));
            assert_eq!(again.as_ref().ok(), Some(&genesis));
            assert!(again.is_ok_and(|again| again.hash() == genesis.hash()));
            for chain in &genesis.chains {
                let ledger = tributary_ledger::Ledger::genesis(&genesis, chain.id);
                let ledger = ledger.expect("a valid genesis has a state of every chain");
                ledger.validate().expect("the first state is valid");
            }
        }
        Err(error) => assert_has_message(&error),
    }
}

pub(crate) fn genesis_samples() -> Vec<Vec<u8>> {
    vec![serde_json::to_vec(&WORLD.genesis).expect("a genesis has a text")]
}

/// The client's file, in a folder with a certificate, its key and a genesis. Inputs with a slash
/// are skipped, because they could make the test read any file or device of this machine.
pub(crate) fn client(bytes: &[u8]) {
    with_credentials();
    if bytes.iter().any(|byte| matches!(byte, b'/' | b'\\')) {
        return;
    }
    match ClientConfig::load(&file("client", bytes)) {
        Ok(config) => assert_eq!(config.genesis, WORLD.genesis),
        Err(error) => assert_has_message(&error),
    }
}

pub(crate) fn client_samples() -> Vec<Vec<u8>> {
    let sample = "institution = 7\nrouters = [\"127.0.0.1:7101\", \"[::1]:9\"]\n\
        genesis = \"genesis.json\"\n[tls]\nca = \"ca.pem\"\ncertificate = \"certificate.pem\"\n\
        key = \"key.pem\"\n";
    vec![sample.as_bytes().to_vec()]
}
