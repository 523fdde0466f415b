//! The database of a node or an observer, while a restore fills it.

use std::sync::Arc;

use tributary_chain::epoch::{Epoch, Restore};
use tributary_chain::{Certificate, Header};
use tributary_ledger::Ledger;
use tributary_replica::store::{BlockStore as _, Checkpoint, CheckpointStore as _};
use tributary_storage::{Database, SealedPages};
use tributary_types::{BlockHeight, ChainId, Encode as _};
use tributary_wire::node::ArchivedBlock;

use super::source::ChainSource;
use super::{BackupError, invalid};
use crate::history::archive::verify::stored;
use crate::history::packs::{PackSettings, Packs, Removal};

/// Raft begins anew. Its index continues from the height.
const TERM: u64 = 1;

pub(super) struct NewData {
    pub database: Database,
    pub packs: Option<PackSettings>,
    pub owner: DataOwner,
}

pub(super) enum DataOwner {
    /// With the chains of its replicas.
    Node(Vec<ChainId>),
    /// With the most epochs that any chain has begun so far.
    Observer(Vec<Epoch>),
}

/// Saves the chain's state. An observer gets that of the backup's tip, and the next block from the nodes.
/// A node also gets the block after which the chain waits for its epoch. It is the same on every machine.
pub(super) fn end_chain(
    ledger: &mut Ledger,
    restore: &Restore,
    hosts: &mut [&mut NewData],
) -> Result<(), BackupError> {
    for host in hosts.iter_mut().filter(|_| ledger.header().height.get() > 0).collect::<Vec<_>>() {
        if let DataOwner::Observer(epochs) = &mut host.owner {
            if ledger.epochs().begun.len() > epochs.len() {
                epochs.clone_from(&ledger.epochs().begun);
            }
            host.save(ledger)?;
        }
    }
    let (body, result) = ledger.execute_restore(restore).map_err(invalid(ledger.chain()))?;
    let outcomes = result.outcomes.to_bytes();
    let last = [ArchivedBlock { header: result.header, body, outcomes, certificate: None }];
    let mut nodes = hosts.iter().filter(|host| matches!(host.owner, DataOwner::Node(_)));
    nodes.try_for_each(|node| node.put(&last).and_then(|()| node.save(ledger)))
}

impl NewData {
    pub fn hosts(&self, chain: ChainId) -> bool {
        match &self.owner {
            DataOwner::Node(chains) => chains.contains(&chain),
            DataOwner::Observer(_) => true,
        }
    }

    /// The lowest block that must be put here, because the packs end below it or it is recent.
    /// `checkpoint` is a verified header of the chain.
    pub fn first_needed(
        &self,
        source: &ChainSource<'_>,
        checkpoint: &Header,
    ) -> Result<BlockHeight, BackupError> {
        let (settings, removal, stop) = (self.packs.as_ref(), Removal::AfterBackup, Arc::default());
        let packs = Packs::open(settings, &self.database, source.genesis, removal, &stop)?;
        let packed = packs.map(|it| it.adopt_highest(checkpoint, &mut |it| source.hash_at(it)));
        Ok(packed.transpose()?.unwrap_or_default().next())
    }

    pub fn sealed(&self) -> SealedPages {
        self.database.sealed()
    }

    pub fn put(&self, blocks: &[ArchivedBlock]) -> Result<(), BackupError> {
        self.database.blocks().put_blocks(&blocks.iter().map(stored).collect::<Vec<_>>())?;
        let mut certified =
            blocks.iter().filter_map(|it| Some((&it.header, it.certificate.as_ref()?)));
        certified.try_for_each(|(header, certificate)| self.put_certificate(header, certificate))
    }

    pub fn put_certificate(
        &self,
        header: &Header,
        certificate: &Certificate,
    ) -> Result<(), BackupError> {
        Ok(self.database.blocks().put_certificate(header, certificate)?)
    }

    /// Makes the chain's blocks durable too.
    fn save(&self, ledger: &mut Ledger) -> Result<(), BackupError> {
        let (header, pages) = (ledger.header().clone(), ledger.take_all_pages());
        let checkpoint = Checkpoint { index: header.height.get(), term: TERM, header, pages };
        Ok(self.database.checkpoints().save(ledger.chain(), &checkpoint, true)?)
    }
}
