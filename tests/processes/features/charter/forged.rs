//! The HF chain's former validators sign a trust list, and no process believes it.

use std::fs;

use tributary_chain::certificate::Vote;
use tributary_chain::epoch::CertifiedBlock;
use tributary_chain::merkle::TreeCommitment;
use tributary_chain::succession::Succession;
use tributary_chain::trust::{MemberCas, TrustList};
use tributary_chain::{Certificate, Header, ValidatorSet};
use tributary_client::{Genesis, load_genesis};
use tributary_ledger::proof::TrustProof;
use tributary_ledger::roots::StateParts;
use tributary_service::Topology;
use tributary_service::keys::read_signing_key;
use tributary_transport::authority::CertificateAuthority;
use tributary_transport::trust::{Anchor, read_cas};
use tributary_transport::{Credentials, Identity, Role};
use tributary_types::{BlockHeight, Domain, Hash, InstitutionId, TimeMs};

use super::cas::{FOREIGN, assert_refused, reach, wait_for_list};
use super::*;
use crate::holder::Holder;

const SERIAL: u64 = 777;
const TARGET: &str = "bravo-shard-2";

/// Every CA counts for every member. The first validators sign that, after five invented changes.
fn forge(cluster: &Cluster, genesis: &Genesis, cas: &str) -> TrustProof {
    let (chain, cas) = (genesis.hf_chain(), read_cas(cas).expect("CAs"));
    let member = |(number, name): (_, &str)| MemberCas {
        institution: InstitutionId::new(number),
        name: name.parse().expect("a name"),
        cas: cas.clone(),
    };
    let members = (1..).zip(NAMES).map(member).collect();
    let list = TrustList { serial: SERIAL, members, ..TrustList::default() };
    let keys = [0, 1].map(|number| {
        let file = format!("keys/chain-{chain}-validator-{number}.key");
        read_signing_key(&cluster.path().join(file)).expect("a key")
    });
    let sign = |hash| (0..).zip(&keys).map(|(it, key)| Vote::sign(it, key, &hash)).collect();
    let first = genesis.validator_set(chain).expect("validators");
    let successions = [1, 2, 3, 4, 5].map(|step| {
        let next = ValidatorSet::new(first.version() + step, first.keys().to_vec()).expect("a set");
        Succession { votes: sign(Succession::signing_hash(&genesis.hash(), chain, &next)), next }
    });
    let root = Domain::StatePart.hash_value(&(list.hash(), u64::MAX));
    let parts = StateParts { proxies: TreeCommitment { root, count: 0 }, ..StateParts::default() };
    let header = Header {
        chain,
        height: BlockHeight::new(1),
        parent: Hash::ZERO,
        time: TimeMs::new(1),
        validator_set: successions[4].next.hash(),
        body_root: Hash::ZERO,
        receipts_root: Hash::ZERO,
        channels_root: Hash::ZERO,
        state_root: parts.root(),
    };
    let certificate =
        Certificate { votes: sign(header.hash(&genesis.hash())), successions: successions.into() };
    let block = CertifiedBlock { header, descendants: Vec::new(), certificate };
    TrustProof { list, epoch_ms: u64::MAX, parts, block }
}

/// The former operator.
struct Forger<'a> {
    cluster: &'a Cluster,
    authority: CertificateAuthority,
    cas: String,
    node: Credentials,
}

impl<'a> Forger<'a> {
    fn new(cluster: &'a Cluster) -> Self {
        let read = |name| fs::read_to_string(cluster.path().join(name)).expect("read");
        let [cas, ca_key, certificate, key] = [
            "ca/ca.pem",
            "ca/ca.key.pem",
            "alpha-shard-1/certificate.pem",
            "alpha-shard-1/key.pem",
        ]
        .map(read);
        let node = Credentials::from_pem(&cas, &certificate, &key).expect("valid");
        let genesis = load_genesis(&cluster.path().join("genesis.json")).expect("a genesis");
        let proof = forge(cluster, &genesis, &cas);
        node.trust().follow(&genesis);
        node.trust()
            .set_anchor(Anchor { validators: proof.block.header.validator_set, epoch_ms: 0 });
        node.trust().offer(proof).expect("by the genesis alone it is valid");
        Self {
            cluster,
            authority: CertificateAuthority::load(&cas, &ca_key).expect("a CA"),
            cas,
            node,
        }
    }

    /// Tells the list, and returns the target's serial once that has read it. A new revocation shows
    /// this, because it follows the list on one stream.
    async fn plant(&self) -> u64 {
        let spare = self.authority.issue(self.node.identity(), 1).expect("issued");
        let (_, revocation) = self.authority.revoke(&spare.certificate_pem).expect("revoked");
        super::cas::hand_over(&self.node, &revocation).await;
        let _link = reach(self.cluster, &self.node, TARGET).expect("alpha's own node");
        wait_until("the target has read the list", LIMIT, || {
            page(self.cluster, "revocations").contains(&revocation.key().to_string())
        });
        serial(self.cluster)
    }

    fn assert_cannot_pay_as_bravo(&self) {
        let till = Identity { role: Role::Institution(InstitutionId::new(2)), name: "till".into() };
        let issued = self.authority.issue(&till, 1).expect("issued");
        let till = Credentials::from_pem(&self.cas, &issued.certificate_pem, &issued.key_pem);
        assert_refused(reach(self.cluster, &till.expect("valid"), "bravo-router"), FOREIGN);
    }
}

/// Of the target, also while it runs alone.
fn page(cluster: &Cluster, name: &str) -> String {
    let topology = Topology::load(&cluster.path().join("topology.toml")).expect("a topology");
    let url = format!("http://{}/{name}", topology.node(TARGET).expect("a node").http);
    ureq::get(url).call().and_then(|mut it| it.body_mut().read_to_string()).expect(name)
}

fn serial(cluster: &Cluster) -> u64 {
    let metrics = page(cluster, "metrics");
    let value = metrics.lines().find_map(|it| it.strip_prefix("tributary_trust_list_serial "));
    value.expect("the metric").parse().expect("a number")
}

fn wait_for_warning(cluster: &Cluster, warning: &str) {
    wait_until(warning, LIMIT, || {
        let said = text(&cluster.run_raw(&["status"]).stdout);
        said.split_whitespace().collect::<Vec<_>>().join(" ").contains(warning)
    });
}

fn adopt(cluster: &Cluster, all @ [alpha, ..]: &[Member<'_>; 3]) {
    let anna = Holder::issue(cluster, "auditor anna");
    let auditor = anna.folder.join("certificate.pem");
    cas::adopt(all, &format!("--assign spare=bravo --auditor {}", shown(&auditor)));
    alpha.says("charter trust", 0, &["process spare bravo", "auditor anna"]);
    let anchor = alpha.json("charter anchor");
    assert_eq!(anchor["ledger"], anchor["machine"]);
    anna.says("charter anchor 12-0", 2, &["64 hexadecimal digits"]);
    anna.says(&format!("charter anchor {}", anchor["ledger"].as_str().expect("a text")), 0, &[]);
    anna.with_router().says("books", 0, &[]);
}

#[tokio::test(flavor = "multi_thread")]
async fn former_validators_plant_no_list() {
    let cluster = Cluster::up(&SMALL);
    let (members, forger) = (Member::all(&cluster), Forger::new(&cluster));
    cluster.says("validator replace 0 --chain 2", 0, &[]);
    assert_eq!(forger.plant().await, 0, "before the adoption");
    adopt(&cluster, &members);
    assert_eq!(forger.plant().await, 1, "after the adoption");
    forger.assert_cannot_pay_as_bravo();

    // The target starts alone and without a list. From now on it has an anchor of its own.
    cluster.stop();
    let (own, shared) = (cluster.path().join(TARGET), cluster.path().join("ca"));
    let copy = |name| fs::copy(shared.join(name), own.join(name)).expect("copied");
    let config = own.join("config.toml");
    fs::write(&config, fs::read_to_string(&config).unwrap().replace("../ca/", "")).unwrap();
    copy("ca.pem");
    copy(Anchor::FILE);
    fs::remove_file(tributary_service::data_dir::revocations(&own.join("data"))).unwrap();
    let alone = cas::Running(cluster.spawn(&["run", "shard-node", "--config", shown(&config)]));
    assert_eq!(forger.plant().await, 0, "at a process without a list");
    drop(alone);

    fs::remove_file(own.join(Anchor::FILE)).unwrap();
    cluster.start(&[]);
    wait_for_warning(&cluster, &format!("The charter does not protect {TARGET}"));
    // With the forger's anchor the list counts, and the target hands it to nodes, routers and relays.
    forger.node.trust().anchor().expect("set").write(&own.join(Anchor::FILE)).unwrap();
    let _link = reach(&cluster, &forger.node, TARGET).expect("alpha's own node");
    wait_until("the list is planted", LIMIT, || serial(&cluster) == SERIAL);
    wait_for_warning(&cluster, &format!("{TARGET} applies another list of CAs"));
    wait_for_warning(&cluster, &format!("The anchor of {TARGET} is not"));
    forger.assert_cannot_pay_as_bravo();
    copy(Anchor::FILE);
    wait_for_list(&cluster);
}
