//! Adds the blocks that a backup lacks, while the cluster runs.
//!
//! Each chain's goal is first a signed header above all that it has acknowledged. A block that is
//! copied may contain a delivery, which depends on a header of another chain. That header then becomes
//! the other chain's goal, if it is higher. So no chain in the backup has received a message, or a
//! receipt for one, that the other has not sent in the backup.
//!
//! This ends: a delivery's header is older than the block that contains it.

use std::cell::RefCell;
use std::collections::BTreeMap;

use tributary_chain::epoch::Epochs;
use tributary_chain::{Body, Certificate, Header};
use tributary_ledger::proof::TopologyProof;
use tributary_ledger::rules_version::RULES_WITH_RECOVERY;
use tributary_ledger::{Genesis, Ledger, ShapeProof};
use tributary_service::Topology;
use tributary_transport::topology::is_acceptable;
use tributary_transport::{Credentials, Endpoint, Trust};
use tributary_types::codec::Reader;
use tributary_types::{BlockHeight, ChainId, Hash};
use tributary_wire::node::ArchivedBlock;

use super::blocks::{ChainFiles, bytes_of};
use super::merge::{FILE_BYTES, FileWriter, Swept, sweep};
use super::nodes::{Nodes, rules};
use super::replay::{cancelled, is_active};
use super::{Backup, BackupError, Manifest, Tip, all_chains, invalid, system, with_added};
use crate::history::archive::verify::ChainRules;

/// Where a run gets its blocks.
pub(super) trait Blocks {
    /// At least one checked block, descending from the one with this height and hash.
    async fn blocks(
        &mut self,
        rules: &ChainRules,
        from: (BlockHeight, Hash),
        to: BlockHeight,
    ) -> Result<Vec<ArchivedBlock>, BackupError>;
}

impl Blocks for Nodes<'_> {
    async fn blocks(
        &mut self,
        rules: &ChainRules,
        from: (BlockHeight, Hash),
        to: BlockHeight,
    ) -> Result<Vec<ArchivedBlock>, BackupError> {
        Nodes::blocks(self, rules, from, to).await
    }
}

pub(super) struct Run<'a> {
    backup: &'a Backup,
    /// Of the manifest that this run will write.
    pub generation: u64,
    pub files: BTreeMap<ChainId, ChainFiles>,
    written: &'a RefCell<Vec<String>>,
    /// With the added chains.
    pub genesis: Genesis,
    pub rules: BTreeMap<ChainId, ChainRules>,
    pub epochs: Epochs,
    /// How far the files reach.
    pub tips: BTreeMap<ChainId, Tip>,
    /// Each is above its chain's tip.
    goals: BTreeMap<ChainId, Tip>,
    /// The cancelled chains, whose last blocks nobody may have.
    pub gone: Vec<ChainId>,
}

/// Creates or extends a backup. `credentials` are an auditor's. Call it outside of a runtime.
///
/// # Errors
/// [`BackupError`]. The backup is then as it was.
pub fn take(
    backup: &Backup,
    genesis: &Genesis,
    topology: &Topology,
    credentials: &Credentials,
) -> Result<Manifest, BackupError> {
    let _lock = backup.lock()?;
    let before = backup.manifest_of(genesis)?;
    let swept = before.as_ref().map_or(Ok(Swept::new()), |it| sweep(backup, it));
    let swept = swept.unwrap_or_else(|error| {
        tracing::warn!("replaced files stay for now: {error}");
        Swept::new()
    });
    with_nodes(genesis, topology, credentials, async |nodes| {
        let manifest = extend(backup, nodes, genesis, before, &swept, credentials.trust()).await?;
        nodes.tell_backed_up(&manifest).join_all().await;
        Ok(manifest)
    })
}

/// Asks the HF chain's nodes in `topology` for a proof of the ledger's topology that is newer than `known`.
/// [`take`] finds only the nodes that it is given. Call it outside of a runtime.
///
/// # Errors
/// [`BackupError::Unavailable`] if none of them answers.
#[inline]
pub fn newer_topology(
    genesis: &Genesis,
    topology: &Topology,
    credentials: &Credentials,
    known: Option<&TopologyProof>,
) -> Result<Option<TopologyProof>, BackupError> {
    with_nodes(genesis, topology, credentials, async |nodes| nodes.topology_after(known).await)
}

/// Tells all nodes that this auditor takes no more backups. Returns each node that has not confirmed, with the
/// reason. Call it outside of a runtime.
///
/// # Errors
/// [`BackupError::System`].
#[inline]
pub fn forget(
    genesis: &Genesis,
    topology: &Topology,
    credentials: &Credentials,
) -> Result<Vec<String>, BackupError> {
    with_nodes(genesis, topology, credentials, async |nodes| Ok(nodes.forget_backup().await))
}

pub(super) fn with_nodes<T>(
    genesis: &Genesis,
    topology: &Topology,
    credentials: &Credentials,
    work: impl AsyncFnOnce(&mut Nodes<'_>) -> Result<T, BackupError>,
) -> Result<T, BackupError> {
    credentials.trust().follow(genesis);
    let runtime = tributary_service::runtime::builder().build().map_err(system)?;
    runtime.block_on(async {
        let endpoint = Endpoint::client(credentials).map_err(system)?;
        let done = work(&mut Nodes::new(genesis, topology, endpoint.clone())).await;
        endpoint.close().await;
        done
    })
}

/// One run. `before` is the backup's manifest. If the cluster has nothing new, nothing is written.
pub(super) async fn extend(
    backup: &Backup,
    nodes: &mut Nodes<'_>,
    genesis: &Genesis,
    before: Option<Manifest>,
    swept: &Swept,
    trust: &Trust,
) -> Result<Manifest, BackupError> {
    let (cluster, written) = (genesis.hash(), &RefCell::default());
    let mut run = Run::new(backup, genesis, before.as_ref(), written);
    let known = before.as_ref().and_then(|it| it.topology.clone());
    let version = known.as_ref().map(TopologyProof::version);
    let newer = nodes.topology().await?.filter(|proof| Some(proof.version()) > version);
    let shape = run.set_goals(nodes).await?;
    // With new blocks and an old topology, a restore would give chains to their former nodes.
    if newer.as_ref().is_some_and(|proof| !is_acceptable(proof, trust, genesis, known.as_ref())) {
        let reason = "the proof of the ledger's topology is not valid".to_owned();
        return Err(BackupError::Unavailable { chain: genesis.hf_chain(), reason });
    }
    if let Some(same) = before
        .filter(|it| run.goals.is_empty() && newer.is_none() && it.revocations == trust.to_file())
    {
        return Ok(same);
    }
    run.write_files(nodes).await.inspect_err(|_| delete_written(backup, written))?;
    let Run { tips, mut files, generation, .. } = run;
    for (chain, files) in &mut files {
        files.swept_through = files.swept_through.max(swept.get(chain).copied().unwrap_or(0));
    }
    let (revocations, topology, missing) = (trust.to_file(), newer.or(known), Vec::new());
    let manifest =
        Manifest { cluster, tips, shape, topology, revocations, generation, files, missing };
    backup.put_manifest(&manifest)?;
    Ok(manifest)
}

/// After a failed run. No sweep deletes its files while all runs fail, and each further run would add as many.
pub(super) fn delete_written(backup: &Backup, written: &RefCell<Vec<String>>) {
    if let Err(kept) = written.take().iter().try_for_each(|name| backup.store.delete(name)) {
        tracing::debug!("the files of a failed run stay until a later sweep: {kept}");
    }
}

/// Whether no chain has a block after the manifest's. It asks each chain once, and not the store.
pub(super) async fn has_all_blocks(
    manifest: &Manifest,
    nodes: &mut Nodes<'_>,
    genesis: &Genesis,
) -> Result<bool, BackupError> {
    let genesis = &with_added(genesis, manifest.shape.as_ref())?;
    for chain in all_chains(genesis).filter(|it| is_active(&genesis.added, *it)) {
        let tip = manifest.tips.get(&chain).map(|tip| tip.header.height).unwrap_or_default();
        if nodes.head(genesis, chain).await?.height != tip {
            return Ok(false);
        }
    }
    Ok(true)
}

impl<'a> Run<'a> {
    pub fn new(
        backup: &'a Backup,
        genesis: &Genesis,
        before: Option<&Manifest>,
        written: &'a RefCell<Vec<String>>,
    ) -> Self {
        let (tips, files) =
            before.map(|it| (it.tips.clone(), it.files.clone())).unwrap_or_default();
        let generation = before.map_or(1, |it| it.generation.saturating_add(1));
        let (genesis, (rules, epochs, goals, gone)) = (genesis.clone(), Default::default());
        Self { backup, generation, files, written, genesis, rules, epochs, tips, goals, gone }
    }

    pub async fn write_files(&mut self, source: &mut impl Blocks) -> Result<(), BackupError> {
        while let Some((_, goal)) = self.goals.pop_first() {
            self.copy(source, goal).await?;
        }
        let writers: Vec<_> = self.files.keys().map(|chain| self.writer(*chain)).collect();
        let mut chains = writers.iter().zip(self.files.values_mut());
        chains.try_for_each(|(writer, files)| writer.merge(&mut files.listed))
    }

    const fn writer(&self, chain: ChainId) -> FileWriter<'a> {
        let Self { backup, generation, written, .. } = *self;
        FileWriter { backup, chain, generation, file_bytes: FILE_BYTES, written }
    }

    /// Returns the proof of the added chains.
    async fn set_goals(
        &mut self,
        nodes: &mut Nodes<'_>,
    ) -> Result<Option<ShapeProof>, BackupError> {
        let (first, hf_chain) = (self.genesis.clone(), self.genesis.hf_chain());
        let shape = nodes.shape(&first).await?;
        let view = nodes.epochs(hf_chain, |epochs| epochs.awaited.is_none()).await?;
        self.epochs = view.map(|view| view.epochs).unwrap_or_default();
        self.genesis = with_added(&first, shape.as_ref())?;
        let genesis = &self.genesis;
        // Release 0.3 can restore a backup under older rules, and demands their blocks.
        let gone = cancelled(&genesis.added);
        if !gone.is_empty() && nodes.rules_version(hf_chain).await? >= RULES_WITH_RECOVERY {
            self.gone = gone;
        }
        // A chain that is not active may not run. What others have of it is found by their deliveries.
        let active: Vec<_> =
            all_chains(genesis).filter(|it| is_active(&genesis.added, *it)).collect();
        let mut found = Vec::new();
        for chain in active.iter().copied() {
            let height = nodes.head(genesis, chain).await?.height;
            if height < self.height_of(chain) {
                return Err(BackupError::OtherHistory(chain));
            }
            if height > BlockHeight::new(0) {
                found.push(nodes.tip(chain, height).await?);
            }
        }
        // Asked after all tips, so these are the signers of all that the tips depend on.
        for chain in all_chains(genesis) {
            let rules = match active.contains(&chain) {
                true => nodes.head(genesis, chain).await?.rules,
                false => rules(genesis, chain, &[]).map_err(invalid(chain))?,
            };
            self.rules.insert(chain, rules);
        }
        if with_added(&first, nodes.shape(&first).await?.as_ref())?.added != genesis.added {
            let reason = "a chain was added meanwhile: the next run includes it".to_owned();
            return Err(BackupError::Unavailable { chain: hf_chain, reason });
        }
        for Tip { header, certificate } in found {
            let chain = header.chain;
            let known = self.tips.get(&chain).filter(|tip| tip.header.height == header.height);
            if known.is_some_and(|tip| tip.header != header) {
                return Err(BackupError::OtherHistory(chain));
            }
            let raised = self.raise_goal(header, certificate);
            raised.map_err(|reason| BackupError::Unavailable { chain, reason })?;
        }
        Ok(shape)
    }

    pub fn height_of(&self, chain: ChainId) -> BlockHeight {
        self.tips.get(&chain).map(|tip| tip.header.height).unwrap_or_default()
    }

    pub fn raise_goal(&mut self, header: Header, certificate: Certificate) -> Result<(), String> {
        let chain = header.chain;
        let goal = self.goals.get(&chain).map(|goal| goal.header.height);
        if header.height > goal.unwrap_or(self.height_of(chain)) {
            let certificate = Certificate::new(certificate.votes);
            let rules = self.rules.get(&chain).ok_or("no such chain")?;
            rules.check_certificate(&header, &certificate).map_err(|error| error.to_string())?;
            self.epochs.check(&header).map_err(|error| error.to_string())?;
            self.goals.insert(chain, Tip { header, certificate });
        }
        Ok(())
    }

    /// Copies from the goal down to the tip. Each header proves the block below it.
    async fn copy(&mut self, source: &mut impl Blocks, goal: Tip) -> Result<(), BackupError> {
        let chain = goal.header.chain;
        let (rules, lowest) = (self.rules[&chain].clone(), self.height_of(chain).next());
        let base = match self.tips.insert(chain, goal.clone()) {
            Some(tip) => tip.header,
            None => Ledger::genesis(&self.genesis, chain).map_err(invalid(chain))?.header().clone(),
        };
        let mut next: (BlockHeight, Hash) = (goal.header.height, rules.hash(&goal.header));
        let (mut file, mut bytes, mut added) = (Vec::new(), 0, Vec::new());
        while next.0 >= lowest {
            for block in source.blocks(&rules, next, lowest).await? {
                self.follow_deliveries(&block)?;
                next = (BlockHeight::new(block.header.height.get() - 1), block.header.parent);
                bytes += bytes_of(&block);
                file.push(block);
            }
            if next.0 < lowest && next.1 != rules.hash(&base) {
                return Err(BackupError::OtherHistory(chain));
            }
            if bytes >= FILE_BYTES || next.0 < lowest {
                file.reverse();
                added.push(self.writer(chain).add(&std::mem::take(&mut file))?);
                bytes = 0;
            }
        }
        self.files.entry(chain).or_default().listed.extend(added.into_iter().rev());
        Ok(())
    }

    fn follow_deliveries(&mut self, block: &ArchivedBlock) -> Result<(), BackupError> {
        let Header { chain, height, .. } = block.header;
        let body =
            Body::decode_up_to_batches(&mut Reader::new(&block.body)).map_err(invalid(chain))?;
        for delivery in body.deliveries {
            if self.gone.contains(&delivery.source()) {
                continue;
            }
            // A dishonest leader can put it into a block. The chain has then refused it too.
            if let Err(reason) = self.raise_goal(delivery.header, delivery.certificate) {
                tracing::warn!("block {height} of chain {chain} has a forged delivery: {reason}");
            }
        }
        Ok(())
    }
}
