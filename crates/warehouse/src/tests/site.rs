//! A warehouse in a temporary directory, with what an observer and an engine would do there.

use std::collections::BTreeMap;
use std::fs;

use bytes::Bytes;
use tempfile::TempDir;
use tributary_ledger::Genesis;
use tributary_objects::{Location, ObjectStore};
use tributary_types::AccountId;

use super::cluster::{Cluster, NEW};
use crate::batch::Row;
use crate::format::read::FileReader;
use crate::{Proofs, Report, Scope, Table, Writer, verify};

pub struct Site {
    pub directory: TempDir,
    pub store: ObjectStore,
    pub genesis: Genesis,
}

impl Site {
    pub fn new(genesis: &Genesis) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let store = ObjectStore::open(&Location::from(directory.path())).unwrap();
        Self { directory, store, genesis: genesis.clone() }
    }

    pub fn writer(&self) -> Writer {
        Writer::open(self.store.clone(), &self.genesis, Scope::Cluster).unwrap()
    }

    pub fn objects(&self) -> BTreeMap<String, Bytes> {
        let names = self.store.list("").unwrap().into_iter().map(|it| it.name);
        names.map(|name| (name.clone(), self.store.get(&name).unwrap().unwrap())).collect()
    }

    /// Another warehouse with these objects. Nothing is synced, which is quicker.
    pub fn with(&self, objects: &BTreeMap<String, Bytes>) -> Self {
        let copy = Self::new(&self.genesis);
        for (name, content) in objects {
            let path = copy.directory.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, content).unwrap();
        }
        copy
    }

    /// As a glob reads a table: all files of its folder, without the manifest.
    pub fn select<T>(&self, table: Table, mut select: impl FnMut(Row<'_>) -> T) -> Vec<T> {
        let mut selected = Vec::new();
        for listed in self.store.list(table.name()).unwrap() {
            let content = self.store.get(&listed.name).unwrap().unwrap();
            let mut reader = FileReader::open(table, content).unwrap();
            while let Some(batch) = reader.next().unwrap() {
                selected.extend(batch.iter().map(&mut select));
            }
        }
        selected
    }

    /// The sum of each account's movements, unless it is zero.
    pub fn sums(&self) -> BTreeMap<AccountId, i128> {
        let mut sums = BTreeMap::new();
        self.select(Table::Movements, |row| {
            *sums.entry(row.get("account").account().unwrap()).or_default() +=
                row.get("amount").amount().unwrap();
        });
        sums.retain(|_, sum| *sum != 0);
        sums
    }

    pub fn verify(&self) -> Report {
        verify(&self.store, &self.genesis, None).unwrap()
    }

    #[track_caller]
    pub fn verify_intact(&self) -> Report {
        let report = self.verify();
        assert_eq!(report.findings, []);
        report
    }
}

/// Appends all new blocks. Returns the proofs for the commit.
pub fn append(writer: &mut Writer, cluster: &mut Cluster) -> Proofs {
    let has_added = cluster.ledgers.contains_key(&NEW);
    if let Some(epochs) = cluster.epochs.clone().filter(|it| it.epochs != writer.epochs()) {
        let shape = has_added.then(|| cluster.shape_proof());
        let cuts = writer.cuts(&epochs.epochs).into_iter();
        let blocks = cuts.map(|(chain, height)| cluster.block_proof(chain, height)).collect();
        writer.restore(epochs, Proofs { blocks, shape }).unwrap();
    }
    let shape = (has_added && !writer.knows(NEW)).then(|| cluster.shape_proof());
    for (chain, blocks) in &cluster.blocks {
        let known = writer.tip(*chain).map(|tip| tip.height()).unwrap_or_default();
        for block in blocks.iter().filter(|block| block.header.height > known) {
            writer.append_block(&block.header, &block.body, &block.outcomes).unwrap();
        }
    }
    let unproved = writer.unproved().into_iter();
    Proofs { blocks: unproved.map(|(chain, it)| cluster.block_proof(chain, it)).collect(), shape }
}

pub fn commit(writer: &mut Writer, cluster: &mut Cluster) {
    let proofs = append(writer, cluster);
    writer.commit(proofs).unwrap();
}

/// Commits, merges and closes.
pub fn feed(writer: &mut Writer, cluster: &mut Cluster) {
    commit(writer, cluster);
    while writer.maintain(cluster.now).unwrap() {}
}
