//! The requests with which other nodes and backups compare epochs, fetch what they lack, and tell what
//! they have, and those about the topology.

use std::sync::Arc;

use tributary_chain::epoch::Epochs;
use tributary_ledger::proof::ProofVersion;
use tributary_ledger::sealed::SealedInfo;
use tributary_service::runtime::spawn_blocking;
use tributary_service::topology::ReplicaPlace;
use tributary_transport::{Identity, Role};
use tributary_types::{BlockHeight, ChainId, Hash};
use tributary_wire::Canonical;
use tributary_wire::node::{NodeError, NodeReply, SealedRecords};

use super::{Server, access, blocks, query};
use crate::chain::ChainHandle;
use crate::node::epoch::{NodeEpochs, Starting};

impl Server {
    pub(super) fn topology_after(&self, known: Option<ProofVersion>) -> NodeReply {
        let newer = self.follower.proof().filter(|proof| Some(proof.version()) > known);
        NodeReply::Topology(newer.map(|proof| {
            let successions = proof.shape.routes.certificate.successions.clone();
            Box::new((Arc::unwrap_or_clone(proof), successions))
        }))
    }

    pub(super) fn validator_key(&self, place: ReplicaPlace) -> Result<NodeReply, NodeError> {
        let in_devices = "this node's keys are in devices, so it derives none: set its `validator_seed`, \
            or make the key yourself and give it by --public-key";
        let key = self
            .keys
            .offered(&self.name, place)
            .ok_or_else(|| NodeError::Refused(in_devices.to_owned()))?;
        Ok(NodeReply::ValidatorKey(key))
    }

    pub(super) fn epochs(&self, caller: &Identity, told: &Epochs) -> Result<NodeReply, NodeError> {
        let own =
            NodeEpochs(self.chains.clone()).get().map_err(|Starting| NodeError::starting())?;
        let differs = own.as_ref().is_some_and(|own| !own.agree_with(told));
        self.generations.note_backup(&caller.name, differs);
        Ok(NodeReply::Epochs(own))
    }

    pub(super) async fn blocks(
        &self,
        caller: &Identity,
        chain: ChainId,
        from: BlockHeight,
        to: BlockHeight,
    ) -> Result<NodeReply, NodeError> {
        let (chain, reads) = (&*self.chain(chain)?, &self.queries.archive);
        if chain.published.get().is_some_and(|it| it.restricts_reads)
            && caller.role != Role::Auditor
            && !access::hosts(&self.topology.borrow(), caller, chain.chain)
        {
            return Err(query::denied(caller, "the blocks of a chain that it does not host"));
        }
        Ok(NodeReply::Blocks(blocks::blocks(reads, chain, from, to).await?))
    }

    /// A backup of another cluster or epoch has other headers, and must not let blocks be removed.
    pub(super) async fn backed_up(
        &self,
        caller: &Identity,
        chain: ChainId,
        height: BlockHeight,
        hash: Hash,
    ) -> Result<NodeReply, NodeError> {
        let handle = &*self.chain(chain)?;
        let packs = self.packs.as_ref().filter(|it| it.waits_for_backup_of(&caller.name));
        let Some(packs) = packs.filter(|_| height.get() > 0) else {
            return Ok(NodeReply::BackedUp);
        };
        let reader = Arc::clone(&handle.reader);
        let own = self.queries.archive.run(handle, move |_| Ok(reader.header(height)?)).await?;
        let lacking = || format!("block {height} of chain {chain} is not here yet");
        let own = own.ok_or_else(|| NodeError::Unavailable(lacking()))?.hash(&self.cluster.hash);
        if own != hash {
            let reason = format!("block {height} of chain {chain} has the hash {own}, not {hash}");
            return Err(NodeError::Refused(reason));
        }
        packs.note_backup(chain, height);
        Ok(NodeReply::BackedUp)
    }

    pub(super) async fn forget_backup(&self, auditor: &Identity) -> Result<NodeReply, NodeError> {
        let (backups, name) = (Arc::clone(&self.backups), auditor.name.clone());
        let saved = spawn_blocking(move || backups.forget(&name)).await;
        let saved = saved.unwrap_or_else(|error| Err(error.into()));
        saved.map(|()| NodeReply::BackedUp).map_err(|it| NodeError::Unavailable(it.to_string()))
    }

    pub(super) fn record_backup(&self, auditor: &Identity) {
        if self.backups.record(&auditor.name, tributary_service::wall_clock()) {
            let backups = Arc::clone(&self.backups);
            drop(spawn_blocking(move || backups.save()));
        }
    }

    pub(super) async fn sealed(
        &self,
        caller: &Arc<Identity>,
        chain: ChainId,
        pages: Vec<Canonical<SealedInfo>>,
    ) -> Result<NodeReply, NodeError> {
        let handle = &*self.chain(chain)?;
        if !access::hosts(&self.topology.borrow(), caller, chain) {
            return Err(query::denied(caller, "the sealed pages of a chain that it does not host"));
        }
        let _permit = self.waiter(caller, chain)?;
        let pages: Vec<_> = pages.into_iter().map(|Canonical(page)| page).collect();
        let mut served = handle.sealed.serve(pages.clone()).await?;
        if served.is_empty() {
            // The caller's state may come from a later checkpoint than this replica has saved.
            served = handle.resident_pages(pages).await?;
        }
        let records = served.into_iter().map(|page| SealedRecords(page.records.into()));
        Ok(NodeReply::SealedPages(records.collect()))
    }

    pub(super) async fn snapshot_part(
        &self,
        caller: &Identity,
        chain: &ChainHandle,
        index: u64,
        offset: u64,
    ) -> Result<NodeReply, NodeError> {
        if !access::hosts(&self.topology.borrow(), caller, chain.chain) {
            return Err(query::denied(caller, "the state of a chain that it does not host"));
        }
        let kept = Arc::clone(&chain.snapshots);
        let part = self.queries.archive.run(chain, move |_| Ok(kept.read(index, offset)?));
        Ok(NodeReply::SnapshotPart(part.await?))
    }
}
