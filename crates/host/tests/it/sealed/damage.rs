//! Damaged files are repaired although no client reads them, or the node asks to be rebuilt.

use std::fs;
use std::path::{Path, PathBuf};

use tributary_service::data_dir::rebuild;
use tributary_storage::{Database, DatabaseLimits};
use tributary_types::BlockHeight;

use super::Scene;
use crate::cluster::{CHAIN, eventually, now};

/// Parts of the paths of files without which a node does not start.
const NEEDED: [&str; 7] = [
    "log/format",
    "log/generation",
    "log/synced",
    "database/format",
    "rocksdb/CURRENT",
    "rocksdb/MANIFEST",
    "database/pages/",
];

/// Fills the files with zeros whose path below `data` contains `part`. Returns what they had.
fn damage(data: &Path, part: &str) -> Vec<(PathBuf, Vec<u8>)> {
    let (mut paths, mut damaged) = (vec![data.to_owned()], Vec::new());
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            paths.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
        } else if path.strip_prefix(data).unwrap().to_string_lossy().contains(part) {
            let bytes = fs::read(&path).unwrap();
            fs::write(&path, vec![0; bytes.len()]).unwrap();
            damaged.push((path, bytes));
        }
    }
    damaged
}

#[test]
fn damage_in_each_kind_of_file_is_repaired_or_cured_by_a_rebuild() {
    let mut scene = Scene::new(3);
    scene.wait_until_executed(&[0, 1, 2]);
    let cluster = &mut scene.cluster;
    (0..3).for_each(|node| cluster.stop(node));
    // A replica that has fetched its blocks has no files of them.
    let has_bodies = |node: &usize| cluster.config(*node).data_dir.join("database/bodies").exists();
    let node = (0..3).find(has_bodies).unwrap();
    let data = cluster.config(node).data_dir;
    for part in NEEDED {
        let files = damage(&data, part);
        let error = cluster.try_start(node).expect_err(part);
        assert!(error.is_damage(), "{part}: {error}");
        files.into_iter().for_each(|(path, bytes)| fs::write(path, bytes).unwrap());
    }

    for part in ["peers", "cluster", "bodies/", ".blob", "keys-0"] {
        damage(&data, part);
    }
    let (references, bytes) = damage(&data, "references-0").remove(0);
    // The scrub of its checkpoint waits until the peers have sent the keys.
    cluster.start(node);
    let pages = damage(&data, "database/pages/");
    (0..3).filter(|other| *other != node).for_each(|other| cluster.start(other));
    eventually("the state is saved anew", || pages.iter().all(|it| !it.0.exists()).then_some(()));
    eventually("the sealed pages are fetched", || {
        fs::read(&references).unwrap().starts_with(&bytes).then_some(())
    });
    eventually("the blocks are fetched", || {
        cluster.stop(node);
        let database = Database::open(&data.join("database"), DatabaseLimits::default()).unwrap();
        let last = database.checkpoints().height(CHAIN).unwrap().get();
        let is_whole =
            (1..=last).all(|at| database.check_block(CHAIN, BlockHeight::new(at)).is_ok());
        drop(database);
        cluster.start(node);
        cluster.wait_until_ready();
        is_whole.then_some(())
    });

    cluster.stop(node);
    damage(&data, ".raftlog");
    assert!(cluster.try_start(node).unwrap_err().is_damage());
    rebuild::request(&data, now()).unwrap();
    cluster.start(node);
    cluster.wait_until_ready();
    assert!(rebuild::kept(&data)[1].join("rocksdb/CURRENT").exists());
    cluster.stop((node + 1) % 3);
    scene.check(3);
}
