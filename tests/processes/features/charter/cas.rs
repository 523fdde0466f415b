//! Under a charter, a certificate counts only for the member of its CA. These CAs are made by `openssl`.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

use bytes::Bytes;
use tributary_client::load_genesis;
use tributary_service::Topology;
use tributary_transport::trust::{Anchor, Revocation};
use tributary_transport::{
    Credentials, Endpoint, Expected, Handler, Identity, Listener, PeerLink, RoleKind, UnixSockets,
};

use super::*;
use crate::backup::Vault;
use crate::holder::Holder;

const P256: &str = "ec -pkeyopt ec_paramgen_curve:P-256";
pub const FOREIGN: &str = "no CA of its institution has issued it";

struct Ca<'a> {
    cluster: &'a Cluster,
    folder: PathBuf,
}

impl<'a> Ca<'a> {
    /// All have the same subject.
    fn new(cluster: &'a Cluster, name: &str, algorithm: &str) -> Self {
        let ca = Self { cluster, folder: cluster.path().join(format!("ca-of-{name}")) };
        fs::create_dir(&ca.folder).expect("created");
        ca.openssl(&format!(
            "req -x509 -newkey {algorithm} -nodes -subj /CN=ca -keyout ca.key.pem -out ca.pem"
        ));
        ca
    }

    fn openssl(&self, line: &str) -> String {
        let output =
            Command::new("openssl").args(line.split(' ')).current_dir(&self.folder).output();
        let output = output.expect("openssl is installed");
        assert!(output.status.success(), "{line}: {}", text(&output.stderr));
        text(&output.stdout)
    }

    fn file(&self, name: &str) -> String {
        shown(&self.folder.join(name)).to_owned()
    }

    fn issue(&self, identity: &str) -> Credentials {
        self.openssl(&format!(
            "req -new -newkey {P256} -nodes -subj /CN=peer -keyout ../key.pem -out ../request"
        ));
        self.certify_last_key(identity)
    }

    /// The holder knows only this CA, the genesis and the anchor. A front-end also needs its router's CA.
    fn certify_last_key(&self, identity: &str) -> Credentials {
        let names = format!("subjectAltName = DNS:tributary.internal, URI:tributary:{identity}");
        fs::write(self.file("names"), names).expect("written");
        self.openssl(
            "x509 -req -in ../request -CA ca.pem -CAkey ca.key.pem -extfile names -out last.pem",
        );
        let read = |name| fs::read_to_string(self.folder.join(name)).expect("read");
        let [mut cas, own, key] = ["ca.pem", "last.pem", "../key.pem"].map(read);
        if identity.starts_with("institution/") || identity.starts_with("merchant/") {
            cas += &read("../ca/ca.pem");
        }
        let credentials = Credentials::from_pem(&cas, &own, &key).expect("valid");
        let genesis = load_genesis(&self.cluster.path().join("genesis.json")).expect("a genesis");
        credentials.trust().follow(&genesis);
        credentials
            .trust()
            .load_anchor(&self.folder.join("../ca").join(Anchor::FILE))
            .expect("read");
        credentials
    }

    fn revoke_last(&self, member: &Member<'_>) {
        let (ca, last) = (shown(&self.folder), self.file("last.pem"));
        member.says(&format!("certificates --ca {ca} revoke {last} --timeout 60s"), 0, &[]);
    }
}

/// The link, or why one end refuses the other's certificate.
fn dial(
    credentials: &Credentials,
    address: SocketAddr,
    kind: RoleKind,
) -> Result<PeerLink, String> {
    let link = Endpoint::client(credentials).expect("a port").connect(address, Expected::any(kind));
    let mut refusal = None;
    wait_until(&format!("{credentials:?} gets an answer"), LIMIT, || {
        refusal = link.revoked();
        link.is_connected() || refusal.is_some()
    });
    refusal.map_or(Ok(link), Err)
}

pub fn reach(
    cluster: &Cluster,
    credentials: &Credentials,
    process: &str,
) -> Result<PeerLink, String> {
    let topology = Topology::load(&cluster.path().join("topology.toml")).expect("a topology");
    match topology.node(process) {
        Some(node) => dial(credentials, node.address, RoleKind::Node),
        None => {
            dial(credentials, topology.router(process).expect(process).address, RoleKind::Router)
        }
    }
}

#[track_caller]
pub fn assert_refused(reached: Result<PeerLink, String>, reason: &str) {
    let said = reached.map(drop).expect_err("refused");
    assert!(said.contains(reason), "{said}");
}

pub(super) fn adopt(all @ [alpha, others @ ..]: &[Member<'_>; 3], options: &str) {
    let files = NAMES.map(|name| format!("{}/{name}.json", alpha.cluster.dir()));
    for (member, file) in all.iter().zip(&files) {
        member.says(&format!("charter init --out {file}"), 0, &[]);
    }
    let id = alpha.id_of(&format!("charter adopt {} --threshold 2 {options}", files.join(" ")));
    for member in others {
        member.says(&format!("approve {id}"), 0, &["tributary charter anchor "]);
    }
    wait_for_list(alpha.cluster);
}

pub fn wait_for_list(cluster: &Cluster) {
    wait_until_all_tell(cluster, "trust_serial", &cluster.json(&["charter", "trust"])["serial"]);
}

fn wait_until_all_tell(cluster: &Cluster, field: &str, value: &Value) {
    wait_until(&format!("all have the {field} {value}"), LIMIT, || {
        let printed = cluster.run_raw(&["--output", "json", "status"]).stdout;
        let status: Value = serde_json::from_slice(&printed).expect("JSON");
        let mut all = status["processes"].as_array().expect("a list").iter();
        all.all(|it| it["status"][field] == *value)
    });
}

fn wait_until_closed(link: &PeerLink, reason: &str) {
    wait_until(reason, LIMIT, || link.revoked().is_some_and(|said| said.contains(reason)));
}

#[tokio::test(flavor = "multi_thread")]
async fn three_cas_each_try_the_roles_of_the_others() {
    if !tributary_testing::needs::has_program("openssl") {
        return;
    }
    let cluster = Cluster::up(&[&SMALL[..], &["--no-shortcuts"]].concat());
    let members = Member::all(&cluster);
    adopt(&members, "--require recovery=2:1s");
    let cas = [("alpha", P256), ("bravo", "rsa:2048"), ("charlie", "ed25519")]
        .map(|(name, algorithm)| Ca::new(&cluster, name, algorithm));
    for (member, ca) in members.iter().zip(&cas) {
        member.says(&format!("charter add-ca {}", ca.file("ca.pem")), 0, &[]);
    }
    // The HF chain commits to its records beside the list.
    members[0].says(&format!("records add deed {}", cas[0].file("ca.pem")), 0, &[]);
    wait_for_list(&cluster);
    for (owner, name) in NAMES.iter().enumerate() {
        let (number, router) = (owner + 1, format!("{name}-router"));
        let opened = members[owner].json("merchants open shop --currency GBP").to_string();
        let shop = opened.split('"').find(|it| it.starts_with("tacc1")).expect("an id");
        for (identity, process) in [
            (format!("institution/{number}/till"), router.as_str()),
            (format!("merchant/{shop}/reader"), &router),
            (format!("router/{number}/{router}"), "alpha-shard-1"),
            (format!("node/{name}-shard-{number}"), "bravo-hf-2"),
            (format!("relay/{name}-relay"), "charlie-shard-3"),
        ] {
            for (issuer, ca) in cas.iter().enumerate() {
                match reach(&cluster, &ca.issue(&identity), process) {
                    reached if issuer == owner => drop(reached.expect(&identity)),
                    reached => assert_refused(reached, FOREIGN),
                }
            }
        }
    }
    assert_refused(reach(&cluster, &cas[0].issue("relay/stray"), "bravo-hf-2"), "to no member");
    // For its messages, a router reaches that of another CA once a node has told it the list.
    let router = cas[1].issue("router/2/bravo-router");
    for process in ["bravo-hf-2", "alpha-router"] {
        reach(&cluster, &router, process).expect(process);
    }
    no_ca_lets_a_listener_pose_as_another_members(&cluster, &cas);
    a_ca_revokes_only_its_own(&cluster, &members, &cas);
    resolutions_name_auditors_and_new_members(&cluster, &members, &cas[0]);
    members[0].says("records show deed", 0, &[]);
    a_removed_ca_stays_removed_without_the_ledger(&cluster, &members[1], &cas[1]);
}

struct Impostor;

impl Handler for Impostor {
    fn admit(&self, _: &Identity) -> Result<(), String> {
        Ok(())
    }

    async fn request(self: Arc<Self>, _: Arc<Identity>, _: Bytes) -> Result<Vec<u8>, String> {
        Ok(Vec::new())
    }

    fn message(&self, _: &Identity, _: Bytes) -> Result<(), String> {
        Ok(())
    }
}

/// Adds a revocation to what the holder of a node's credentials tells its peers.
pub async fn hand_over(node: &Credentials, revocation: &Revocation) {
    let listener =
        Listener::bind(([127, 0, 0, 1], 0).into(), node, UnixSockets::Off, Arc::new(Impostor));
    let (listener, endpoint) = (listener.expect("a port"), Endpoint::client(node).expect("a port"));
    let (address, expected) =
        (listener.local_addr().expect("a port"), Expected::any(RoleKind::Node));
    endpoint.announce(address, &expected, revocation).await.expect("confirmed");
}

fn no_ca_lets_a_listener_pose_as_another_members(cluster: &Cluster, [alpha, ..]: &[Ca<'_>; 3]) {
    let (forged, own) = (alpha.issue("node/bravo-hf-2"), alpha.issue("router/1/second"));
    let listener =
        Listener::bind(([127, 0, 0, 1], 0).into(), &forged, UnixSockets::On, Arc::new(Impostor));
    let listener = listener.expect("a port");
    reach(cluster, &own, "bravo-hf-2").expect("the true node");
    assert_shares_by_member(&own);
    assert_refused(dial(&own, listener.local_addr().expect("a port"), RoleKind::Node), FOREIGN);
}

fn assert_shares_by_member(with_list: &Credentials) {
    let share = |identity: &str| {
        let identity = format!("tributary:{identity}").parse().expect("an identity");
        with_list.trust().share_of(&Arc::new(identity))
    };
    assert_eq!(share("router/1/a"), share("router/1/b"));
    assert_ne!(share("router/1/a"), share("router/2/a"));
    assert_eq!(share("relay/bravo-1"), share("relay/bravo-2"));
    assert_ne!(share("relay/bravo-1"), share("relay/alpha-1"));
}

fn a_ca_revokes_only_its_own(cluster: &Cluster, members: &[Member<'_>; 3], cas: &[Ca<'_>; 3]) {
    let till = cas[1].issue("institution/2/till");
    cas[0].certify_last_key("institution/2/till");
    cas[0].revoke_last(&members[0]);
    let link = reach(cluster, &till, "bravo-router").expect("another CA has revoked its key");
    cas[1].revoke_last(&members[1]);
    wait_until_closed(&link, "is revoked");
}

fn resolutions_name_auditors_and_new_members(
    cluster: &Cluster,
    [alpha, bravo, _]: &[Member<'_>; 3],
    ca: &Ca<'_>,
) {
    let at_node = |credentials: &Credentials| reach(cluster, credentials, "charlie-shard-3");
    let (twin, anna) = (ca.issue("auditor/anna"), ca.issue("auditor/anna"));
    assert_refused(at_node(&anna), "no resolution names it");
    alpha.says(&format!("charter add-ca {}", ca.file("last.pem")), 1, &["not that of a CA"]);
    alpha.resolves(&format!("charter add-auditor {}", ca.file("last.pem")), bravo);
    wait_for_list(cluster);
    let link = at_node(&anna).expect("it is named");
    assert_refused(at_node(&twin), "no resolution names its key");
    bravo.resolves("charter remove-auditor anna", alpha);
    wait_until_closed(&link, "no resolution names it");

    let delta = Ca::new(cluster, "delta", P256);
    let [governing, batch] = ["a", "b"].map(|name| alpha.new_key(name).1);
    let admit = format!("charter admit delta --governing-key {governing} --batch-key {batch}");
    alpha.says(&admit, 1, &["needs a CA"]);
    alpha.resolves(&format!("{admit} --ca {}", delta.file("ca.pem")), bravo);
    wait_for_list(cluster);
    at_node(&delta.issue("router/4/delta-router")).expect("no file has its CA");
    alpha.resolves("charter assign stray=delta", bravo);
    wait_for_list(cluster);
    let link = at_node(&delta.issue("relay/stray")).expect("it is assigned");

    let second = Ca::new(cluster, "delta-2", P256);
    let recover = format!("{} --ca {}", admit.replace("admit", "recover"), second.file("ca.pem"));
    let id = alpha.id_of(&format!("propose -- {recover}"));
    bravo.says(&format!("approve {id}"), 0, &[]);
    wait_until("the delay is over", LIMIT, || {
        cluster.run_raw(&["proposals", "enact", &id]).status.success()
    });
    wait_until_closed(&link, FOREIGN);
    at_node(&second.issue("relay/stray")).expect("the recovery has listed its CA");
}

fn a_removed_ca_stays_removed_without_the_ledger(
    cluster: &Cluster,
    bravo: &Member<'_>,
    ca: &Ca<'_>,
) {
    let till = ca.issue("institution/2/till");
    let link = reach(cluster, &till, "bravo-router").expect("its CA is listed");
    let printed = ca.openssl("x509 -in ca.pem -noout -fingerprint -sha256");
    let fingerprint = printed.trim().split_once('=').expect("a value").1;
    let serial = bravo.json(&format!("charter remove-ca {fingerprint}"))["serial"].clone();
    wait_until_closed(&link, FOREIGN);

    // The operator's CA is in the router's `ca.pem`.
    let thief = Holder::issue(cluster, "front-end thief --institution 2");
    wait_until("the list is saved", LIMIT, || {
        let log = fs::read_to_string(cluster.path().join("logs/bravo-router.log")).expect("a log");
        log.contains(&format!("serial={serial}"))
    });
    cluster.stop();
    let config = cluster.path().join("bravo-router/config.toml");
    let _router = Running(cluster.spawn(&["run", "router", "--config", shown(&config)]));
    assert_refused(reach(cluster, &till, "bravo-router"), FOREIGN);
    thief.says("assets", 1, &[FOREIGN]);
}

pub struct Running(pub std::process::Child);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).expect("it ends");
    }
}

#[test]
fn nodes_that_know_only_their_own_ca_are_restored_from_a_backup() {
    let cluster = Cluster::up(&[&SMALL[..], &["--charter", "2"]].concat());
    let ([alpha, bravo, _], vault) = (Member::all(&cluster), Vault::new(&cluster));
    let auditor = vault.path("auditor/certificate.pem");
    alpha.resolves(&format!("charter add-auditor {}", shown(&auditor)), &bravo);
    let id = vault.create(&cluster);
    alpha.resolves("charter remove-auditor backup", &bravo);
    for name in NAMES {
        for process in cluster.processes(name) {
            let path = cluster.path().join(process).join("config.toml");
            let config = fs::read_to_string(&path).expect("read");
            let own = format!("../institutions/{name}/ca/");
            fs::write(path, config.replace("../ca/", &own)).expect("written");
        }
    }
    cluster.stop();
    cluster.says(&format!("{} --yes", vault.recovery_line("backup", &id)), 0, &[]);
    cluster.says("recovery done anchor", 1, &["lacks the new anchor"]);
    cluster.start(&[]);
    bravo.says("accounts open ann --currency GBP", 0, &[]);
    wait_until("the router's list is that of the restored charter", LIMIT, || {
        crate::holder::page(&cluster, "bravo-router", "metrics").contains("trust_list_serial 2")
    });
    let told = bravo.json("charter anchor");
    assert_ne!(told["ledger"], told["machine"], "the restore has begun an epoch");
    let present = told["ledger"].as_str().expect("a text");
    for member in Member::all(&cluster) {
        member.says(&format!("charter anchor {present}"), 0, &[]);
    }
    wait_until_all_tell(&cluster, "anchor", &told["ledger"]);
    cluster.says("recovery done anchor", 0, &["Done: anchor"]);
    wait_for_list(&cluster);
}
