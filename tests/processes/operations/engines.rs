//! The commands of docs/consortium/bft.md, and what they refuse. The evidence is made with the validators' keys.

use std::fs;

use serde_json::json;
use tributary_chain::consensus::{RoundVote, Signed, VoteKind, VoteScope};
use tributary_client::{BlockHeight, ChainId, DoubleSignature, Hash, SignedPair, load_genesis};
use tributary_service::data_dir;
use tributary_service::keys::read_signing_key;

use super::{SEEN_WITHIN, topology};
use crate::cluster::{Cluster, metrics, text, wait_until};
use crate::data::code_blocks;

const CHAIN: ChainId = ChainId::new(2);

/// Two prevotes with the key of `signer`, which name the validator `named`.
fn double_vote(cluster: &Cluster, signer: u16, named: u16) -> DoubleSignature {
    let key = cluster.path().join(format!("keys/chain-{CHAIN}-validator-{signer}.key"));
    let key = read_signing_key(&key).expect("a key");
    let genesis = load_genesis(&cluster.path().join("genesis.json")).expect("a genesis");
    let scope =
        VoteScope { cluster: genesis.hash(), chain: CHAIN, instance: Hash::from_bytes([7; 32]) };
    let vote =
        |body| RoundVote { height: BlockHeight::new(5), round: 0, kind: VoteKind::Prevote, body };
    let sign = |body| Signed::sign(vote(body), &scope, named, &key);
    let pair = SignedPair::Votes(Box::new((sign(None), sign(Some(Hash::ZERO)))));
    DoubleSignature { scope, key: key.public(), pair }
}

fn plant(cluster: &Cluster, node: &str, pairs: &[DoubleSignature]) {
    let file = data_dir::evidence(&cluster.path().join(node).join("data"), CHAIN);
    fs::create_dir_all(file.parent().expect("a folder")).expect("created");
    fs::write(file, json!(pairs).to_string()).expect("written");
}

/// Returns what the commands have printed.
fn run_section(cluster: &Cluster, heading: &str) -> String {
    let run = |line: &str| {
        let words: Vec<_> = line.split(' ').skip(1).collect();
        let output = cluster.command(&words).current_dir(cluster.path()).output().expect("it runs");
        assert!(
            output.status.success(),
            "{line}: {}{}",
            text(&output.stdout),
            text(&output.stderr)
        );
        text(&output.stdout)
    };
    let blocks = code_blocks("docs/consortium/bft.md", heading);
    blocks[0].lines().filter(|line| line.starts_with("tributary ")).map(run).collect()
}

#[test]
fn an_operator_switches_a_chain_and_replaces_a_double_signer() {
    let cluster = Cluster::up(&["--chains", "1", "--relays", "1", "--old-rules"]);
    cluster.says("cluster up --engine bft --replicas 3", 2, &["at least 4 validators"]);
    cluster.says("chain engine 9 bft", 1, &["no active chain 9"]);
    cluster.says("chain engine 2 bft", 1, &["rules version 5", "rules upgrade"]);
    cluster.says("evidence list", 0, &["no evidence"]);
    wait_until("the upgrade", SEEN_WITHIN, || {
        cluster.run_raw(&["rules", "upgrade"]).status.success()
    });
    cluster.says("chain engine 2 bft", 1, &["has 3. Run `validators add --chain 2`"]);
    let printed = run_section(&cluster, "## Switch a running chain");
    assert!(
        printed.contains("1 down or lying") && printed.contains("the raft chains sign"),
        "{printed}"
    );
    assert!(!printed.contains("lacks `uses_bft`"), "{printed}");
    // Release 0.3 switched without the line.
    let topology = cluster.path().join("topology.toml");
    let declared = fs::read_to_string(&topology).expect("read");
    let undeclared = declared.strip_prefix("uses_bft = true\n").expect("the switch sets it");
    fs::write(&topology, undeclared).expect("written");
    cluster.says("status --wait 60", 0, &["`tributary chains engine 2 bft` sets it"]);
    cluster.says("chain engine 2 bft", 0, &["runs bft already"]);
    assert_eq!(fs::read_to_string(&topology).expect("read"), declared);
    cluster.says("chain engine 2 raft", 1, &["no way back"]);
    cluster.says("validator remove 1 --chain 2", 1, &["use `validators replace`"]);
    cluster.says("chain add --nodes 3", 2, &["exactly 4 validators, not 3"]);

    cluster.stop();
    let forged =
        DoubleSignature { key: double_vote(&cluster, 0, 0).key, ..double_vote(&cluster, 2, 0) };
    let renamed =
        [(2, 0), (2, 3), (3, 4)].map(|(signer, named)| double_vote(&cluster, signer, named));
    plant(&cluster, "hf-1", &[double_vote(&cluster, 1, 1)]);
    plant(&cluster, "hf-3", &[&renamed[..], &[forged]].concat());
    cluster.start(&[]);
    let findings =
        ["validator 1 of chain 2 (hf-2) signed two prevotes at height 5", "distrust hf-3"];
    wait_until("the findings", SEEN_WITHIN, || {
        let said = cluster.run(&["status", "--wait", "60"]);
        findings.iter().all(|it| said.contains(it)) && said.matches("signed two").count() == 1
    });
    check_metrics(&cluster);
    check_pages(&cluster);
    cluster.says(
        "evidence export --chain 2 --validator 0 none.json",
        1,
        &["no node has shown valid"],
    );
    let printed = run_section(&cluster, "## Evidence");
    assert!(printed.contains("verified: validator 1 of chain 2 signed two prevotes"), "{printed}");

    // Validator 4 has joined now, so only its key tells that the pair of validator 3 is not its own.
    let listed = cluster.json(&["evidence", "list"]);
    let first = &listed[0];
    assert_eq!(
        json!([first["validator"], first["is_member"], first["kept_by"], listed[1]]),
        json!([1, false, ["hf-1"], null])
    );
    assert!(!cluster.run(&["status", "--wait", "60"]).contains("signed two"));
    let file = format!("{}/evidence.json", cluster.dir());
    let changed = fs::read_to_string(&file).expect("read").replace("\"round\": 0", "\"round\": 1");
    fs::write(&file, changed).expect("written");
    cluster.says(&format!("proofs verify {file}"), 1, &["does not hold"]);
}

/// The explorer lists the offence and gives its proof, and the operator's page names it.
fn check_pages(cluster: &Cluster) {
    let proof = "proofs/chains/2/evidence/1/prevote";
    for path in ["explorer", "chains/2"] {
        wait_until(path, SEEN_WITHIN, || {
            let page = cluster.page(path);
            ["Double signatures", "still votes", proof].iter().all(|part| page.contains(part))
        });
    }
    let file = format!("{}/downloaded.json", cluster.dir());
    wait_until("the proof", SEEN_WITHIN, || {
        fs::write(&file, cluster.page(proof)).expect("written");
        let output = cluster.run_raw(&["proofs", "verify", &file]);
        text(&output.stdout).contains("verified: validator 1 of chain 2")
    });
    wait_until("the operator's page", SEEN_WITHIN, || {
        cluster.page("cluster").contains("signed two prevotes at height 5")
    });
}

fn check_metrics(cluster: &Cluster) {
    let page = metrics(topology(cluster).node("hf-1").expect("a node").http);
    assert!(page.contains("tributary_double_signers{chain=\"2\"} 1"), "{page}");
    let queries = concat!(
        include_str!("../../../deploy/monitoring/alerts.yml"),
        include_str!("../../../deploy/monitoring/dashboard.json")
    );
    let words = queries.split(|it: char| !it.is_ascii_alphanumeric() && it != '_');
    for metric in words.filter(|it| it.starts_with("tributary_bft_")) {
        assert!(page.contains(&format!("{metric}{{chain=\"2\"")), "{metric}");
    }
}
