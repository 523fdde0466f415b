//! A backup's checkpoints have the sealed pages, and nothing in them is believed, even if it was written
//! with the backup's key.

use std::fs;
use std::path::PathBuf;

use serde_json::{Value, json};
use tributary_chain::certificate::Vote;
use tributary_chain::{Body, Certificate, Header};
use tributary_host::backup::{self, Backup, Replayed, Start};
use tributary_ledger::Ledger;
use tributary_objects::EncryptionKey;
use tributary_replica::store::CheckpointStore as _;
use tributary_storage::{Database, DatabaseLimits};
use tributary_transport::Role;
use tributary_types::{Encode as _, SigningKey};

use super::Scene;
use crate::cluster::{CHAIN, eventually, seed};

const MARK: &[u8] = b"tributary backup 2\n";
const OLDER: &str = "checkpoints/chain-1/heads/1";
const NEWER: &str = "checkpoints/chain-1/heads/2";

/// A cluster whose backup has two checkpoints of the user chain, and blocks after them.
struct Vault {
    scene: Scene,
    backup: Backup,
    key: EncryptionKey,
    heights: Vec<u64>,
}

impl Vault {
    fn new() -> Self {
        let scene = Scene::new(1);
        let path = |name: &str| scene.cluster.dir.path().join(name);
        fs::write(path("key"), "ab".repeat(32)).unwrap();
        let backup = Backup::open(&path("backup"), &path("key")).unwrap();
        let key = EncryptionKey::read(&path("key"), "tributary backup 1 encryption key").unwrap();
        let mut vault = Self { scene, backup, key, heights: Vec::new() };
        for _ in 0..2 {
            let made = vault.checkpoint();
            assert_eq!(made.began.get(), vault.heights.last().copied().unwrap_or(0));
            vault.heights.push(made.ended.get());
            assert!(vault.scene.refund_all(1).iter().all(|it| it.code.is_committed()));
            vault.scene.pass_blocks(12);
        }
        // The execution of these blocks reads the checkpoint's sealed pages.
        vault.scene.check(5);
        vault.take();
        vault
    }

    fn take(&self) -> backup::Manifest {
        let cluster = &self.scene.cluster;
        let auditor = cluster.credentials(Role::Auditor, "auditor");
        backup::take(&self.backup, &cluster.genesis, &cluster.topology, &auditor).unwrap()
    }

    /// At the chain's last block.
    fn checkpoint(&self) -> Replayed {
        eventually("the last header has a state root", || {
            self.take().tips[&CHAIN].header.has_state_root().then_some(())
        });
        let report = backup::checkpoint(&self.backup, &self.scene.cluster.genesis).unwrap();
        report.chains[&CHAIN].clone()
    }

    /// A restore for no node.
    fn rehearse(&self) -> Replayed {
        let (id, genesis) = (self.backup.manifest().unwrap().id(), &self.scene.cluster.genesis);
        let report = backup::restore_from(&self.backup, &id, genesis, &[], Start::Checkpoint);
        report.unwrap().chains[&CHAIN].clone()
    }

    fn path(&self, name: &str) -> PathBuf {
        self.scene.cluster.dir.path().join("backup").join(name)
    }

    fn read(&self, name: &str) -> Vec<u8> {
        let file = fs::read(self.path(name)).unwrap();
        let content = self.key.decrypt(&format!("2:{name}"), &file[MARK.len()..]).unwrap();
        zstd::decode_all(&content[..]).unwrap()
    }

    fn write(&self, name: &str, content: &[u8]) {
        let content =
            self.key.encrypt(&format!("2:{name}"), &zstd::encode_all(content, 1).unwrap());
        fs::write(self.path(name), [MARK, &content].concat()).unwrap();
    }

    fn json(&self, name: &str) -> Value {
        serde_json::from_slice(&self.read(name)).unwrap()
    }

    fn edit(&self, name: &str, change: impl FnOnce(&mut Value)) {
        let mut value = self.json(name);
        change(&mut value);
        self.write(name, value.to_string().as_bytes());
    }

    /// Makes this the header of the newer checkpoint.
    fn sign(&self, header: &Header, key: &SigningKey) {
        let hash = header.hash(&self.scene.cluster.genesis.hash());
        let certificate = Certificate::new(vec![Vote::sign(0, key, &hash)]);
        self.edit(NEWER, |head| {
            (head["header"], head["certificate"]) = (json!(header), json!(certificate))
        });
    }

    fn files_of(&self, head: &str) -> Vec<String> {
        let head = self.json(head);
        let sealed = head["sealed"].as_array().unwrap().iter().map(|file| &file["name"]);
        let names = head["state"].as_array().unwrap().iter().chain(sealed);
        names.map(|name| name.as_str().unwrap().to_owned()).collect()
    }

    /// While the file is damaged, a restore begins at `began` and says why, and no verification passes.
    #[track_caller]
    fn check_damage(&self, name: &str, damage: impl FnOnce(), began: u64, reason: &str) {
        let right = fs::read(self.path(name)).unwrap();
        damage();
        let replayed = self.rehearse();
        assert_eq!(replayed.began.get(), began, "{reason}");
        assert!(replayed.damaged[0].contains(reason), "{:?}", replayed.damaged);
        self.check_verify_finds(reason);
        fs::write(self.path(name), right).unwrap();
    }

    #[track_caller]
    fn check_verify_finds(&self, reason: &str) {
        for start in [Start::Checkpoint, Start::Genesis] {
            let verified = backup::verify_from(&self.backup, &self.scene.cluster.genesis, start);
            let error = verified.unwrap_err().to_string();
            assert!(error.contains(reason), "{error}");
        }
    }
}

#[test]
fn a_restore_executes_only_the_blocks_after_the_checkpoint_and_keeps_keys_and_sums() {
    let mut vault = Vault::new();
    let shared = |it: &String| vault.files_of(OLDER).contains(it);
    assert!(vault.files_of(NEWER).iter().any(shared), "sealed pages are stored once");
    let (manifest, cluster) = (vault.backup.manifest().unwrap(), &mut vault.scene.cluster);
    let nodes = [0, 1].map(|node| cluster.config(node));
    (0..2).for_each(|node| cluster.kill(node));
    let mut headers = Vec::new();
    for (start, began) in [(Start::Genesis, 0), (Start::Checkpoint, vault.heights[1])] {
        nodes.iter().for_each(|node| fs::remove_dir_all(&node.data_dir).unwrap());
        let report =
            backup::restore_from(&vault.backup, &manifest.id(), &cluster.genesis, &nodes, start);
        let replayed = &report.unwrap().chains[&CHAIN];
        let after = manifest.tips[&CHAIN].header.height.get() - began;
        assert_eq!((replayed.began.get(), replayed.executed), (began, after));
        let limits = DatabaseLimits::default();
        let database = Database::open(&nodes[0].data_dir.join("database"), limits);
        let checkpoints = database.unwrap().checkpoints();
        let saved = checkpoints.load(CHAIN);
        headers.push(saved.unwrap().unwrap().header);
    }
    assert_eq!(headers[0], headers[1]);
    (0..2).for_each(|node| cluster.start(node));
    vault.scene.check(5);
    assert_eq!(vault.scene.proof(vault.scene.ids[0]).header, vault.scene.proofs[0].header);

    // A third checkpoint is made across the restore, and replaces the first.
    assert_eq!(vault.checkpoint().began.get(), vault.heights[1]);
    assert!(!vault.path(OLDER).exists());
    let mut needed = [NEWER, "checkpoints/chain-1/heads/3"].map(|it| vault.files_of(it)).concat();
    needed.sort();
    needed.dedup();
    assert_eq!(
        fs::read_dir(vault.path("checkpoints/chain-1/files")).unwrap().count(),
        needed.len()
    );
    assert_eq!(vault.rehearse().executed, 0);
    backup::verify_from(&vault.backup, &vault.scene.cluster.genesis, Start::Checkpoint).unwrap();
}

#[test]
fn a_damaged_checkpoint_is_named_and_an_older_one_or_the_genesis_takes_its_place() {
    let vault = Vault::new();
    let (older, files) = (vault.heights[0], vault.files_of(NEWER));
    let (state, shared) = (&files[0], &files[1]);
    let own = files[1..].iter().find(|it| !vault.files_of(OLDER).contains(it)).unwrap();
    let flip = |name: &str| {
        let mut content = vault.read(name);
        *content.last_mut().unwrap() ^= 1;
        vault.write(name, &content);
    };
    let remove = |name: &str| fs::remove_file(vault.path(name)).unwrap();
    let cut = || fs::write(vault.path(NEWER), MARK).unwrap();
    vault.check_damage(NEWER, cut, older, "heads/2 cannot be decrypted");
    vault.check_damage(state, || remove(state), older, "No such file");
    vault.check_damage(own, || flip(own), older, "has another hash");
    vault.check_damage(shared, || remove(shared), 0, "No such file");
    let old = vault.json(OLDER);
    for (field, value, reason) in [
        ("state", old["state"].clone(), "state root at height"),
        ("certificate", old["certificate"].clone(), "certificate: "),
        ("sealed", json!([]), "it lacks sealed page"),
    ] {
        let replace = || vault.edit(NEWER, |head| head[field] = value);
        vault.check_damage(NEWER, replace, older, reason);
    }
    // As a block that a restore has lost.
    let mut lost: Header = serde_json::from_value(vault.json(NEWER)["header"].clone()).unwrap();
    lost.parent = lost.state_root;
    let lost = || vault.sign(&lost, &SigningKey::from_seed(seed(0)));
    vault.check_damage(NEWER, lost, older, "do not continue it");
    vault.check_damage(NEWER, || forge_validators(&vault), older, "validator");

    // A restore does not need these files, but a verification misses them.
    for name in [OLDER, &vault.files_of(OLDER)[0], "chain-1/0/1"] {
        fs::rename(vault.path(name), vault.path("away")).unwrap();
        assert_eq!(vault.rehearse().began.get(), vault.heights[1]);
        vault.check_verify_finds(&format!("{name}: No such file"));
        fs::rename(vault.path("away"), vault.path(name)).unwrap();
    }
    flip(own);
    assert_eq!(vault.checkpoint().began.get(), older);
    backup::verify(&vault.backup, &vault.scene.cluster.genesis).unwrap();
}

/// The newer checkpoint gets a state that names its own validator, which has signed it.
fn forge_validators(vault: &Vault) {
    let (mut forged, forger) =
        (vault.scene.cluster.genesis.clone(), SigningKey::from_seed([77; 32]));
    forged.chains.iter_mut().find(|it| it.id == CHAIN).unwrap().validators = vec![forger.public()];
    let (mut ledger, body) = (Ledger::genesis(&forged, CHAIN).unwrap(), Body::default());
    let header = ledger.execute(&body, Body::root_of_bytes(&body.to_bytes())).header;
    let pages: Vec<_> = ledger.all_pages().iter().flat_map(|it| it.to_bytes()).collect();
    vault.write("forged", &pages);
    vault.sign(&header, &forger);
    vault.edit(NEWER, |head| (head["state"], head["sealed"]) = (json!(["forged"]), json!([])));
}
