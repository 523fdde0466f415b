//! Adds the blocks that a backup lacks, while the cluster runs.
//!
//! Each chain's goal is first a signed header above all that it has acknowledged. A block that is
//! copied may contain a delivery, which depends on a header of another chain. That header then becomes
//! the other chain's goal, if it is higher. So no chain in the backup has received a message, or a
//! receipt for one, that the other has not sent in the backup.
//!
//! This ends: a delivery's header is older than the block that contains it.

use std::collections::BTreeMap;

use tributary_chain::epoch::Epochs;
use tributary_chain::{Body, Certificate, Header};
use tributary_ledger::{Genesis, Ledger, ShapeProof};
use tributary_service::Topology;
use tributary_transport::{Credentials, Endpoint};
use tributary_types::codec::Reader;
use tributary_types::{BlockHeight, ChainId, Hash};
use tributary_wire::node::ArchivedBlock;

use super::nodes::{Nodes, rules};
use super::replay::is_active;
use super::{Backup, BackupError, Manifest, Tip, all_chains, invalid, system, with_added};
use crate::archive::verify::ChainRules;

/// A file ends with the reply that takes it beyond this.
const FILE_BYTES: usize = 16 << 20;
/// About what a header and a certificate take.
const BLOCK_OVERHEAD_BYTES: usize = 512;

struct Run<'a> {
    backup: &'a Backup,
    nodes: Nodes<'a>,
    /// With the added chains.
    genesis: Genesis,
    rules: BTreeMap<ChainId, ChainRules>,
    epochs: Epochs,
    /// How far the files reach.
    tips: BTreeMap<ChainId, Tip>,
    /// Each is above its chain's tip.
    goals: BTreeMap<ChainId, Tip>,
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
    let tips = match backup.manifest() {
        Err(BackupError::Missing(_)) => BTreeMap::new(),
        before => before.and_then(|it| it.check_cluster(genesis).map(|()| it.tips))?,
    };
    credentials.trust().follow(genesis);
    let runtime = tributary_service::runtime::builder().build().map_err(system)?;
    let (tips, shape) = runtime.block_on(async {
        let endpoint = Endpoint::client(credentials).map_err(system)?;
        let (nodes, (rules, epochs, goals)) =
            (Nodes::new(genesis, topology, endpoint.clone()), Default::default());
        let mut run = Run { backup, nodes, genesis: genesis.clone(), rules, epochs, tips, goals };
        let shape = run.set_goals().await?;
        while let Some((_, goal)) = run.goals.pop_first() {
            run.copy(goal).await?;
        }
        endpoint.close().await;
        Ok::<_, BackupError>((run.tips, shape))
    })?;
    let revocations = credentials.trust().to_file();
    let manifest = Manifest { cluster: genesis.hash(), tips, shape, revocations };
    backup.put_manifest(&manifest)?;
    Ok(manifest)
}

impl Run<'_> {
    /// Returns the proof of the added chains.
    async fn set_goals(&mut self) -> Result<Option<ShapeProof>, BackupError> {
        let (first, hf_chain) = (self.genesis.clone(), self.genesis.hf_chain());
        let shape = self.nodes.shape(&first).await?;
        let view = self.nodes.epochs(hf_chain, |epochs| epochs.awaited.is_none()).await?;
        self.epochs = view.map(|view| view.epochs).unwrap_or_default();
        self.genesis = with_added(&first, shape.as_ref())?;
        let genesis = &self.genesis;
        // A chain that is not active may not run. What others have of it is found by their deliveries.
        let active: Vec<_> =
            all_chains(genesis).filter(|it| is_active(&genesis.added, *it)).collect();
        let mut found = Vec::new();
        for chain in active.iter().copied() {
            let height = self.nodes.head(genesis, chain).await?.height;
            if height < self.height_of(chain) {
                return Err(BackupError::OtherHistory(chain));
            }
            if height > BlockHeight::new(0) {
                found.push(self.nodes.tip(chain, height).await?);
            }
        }
        // Asked after all tips, so these are the signers of all that the tips depend on.
        for chain in all_chains(genesis) {
            let rules = match active.contains(&chain) {
                true => self.nodes.head(genesis, chain).await?.rules,
                false => rules(genesis, chain, &[]).map_err(invalid(chain))?,
            };
            self.rules.insert(chain, rules);
        }
        if with_added(&first, self.nodes.shape(&first).await?.as_ref())?.added != genesis.added {
            let reason = "a chain was added meanwhile: repeat the command".to_owned();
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

    fn height_of(&self, chain: ChainId) -> BlockHeight {
        self.tips.get(&chain).map(|tip| tip.header.height).unwrap_or_default()
    }

    fn raise_goal(&mut self, header: Header, certificate: Certificate) -> Result<(), String> {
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
    async fn copy(&mut self, goal: Tip) -> Result<(), BackupError> {
        let chain = goal.header.chain;
        let (rules, lowest) = (self.rules[&chain].clone(), self.height_of(chain).next());
        let base = match self.tips.insert(chain, goal.clone()) {
            Some(tip) => tip.header,
            None => Ledger::genesis(&self.genesis, chain).map_err(invalid(chain))?.header().clone(),
        };
        let mut next: (BlockHeight, Hash) = (goal.header.height, rules.hash(&goal.header));
        let (mut file, mut bytes) = (Vec::new(), 0);
        while next.0 >= lowest {
            for block in self.nodes.blocks(&rules, next, lowest).await? {
                self.follow_deliveries(&block)?;
                next = (BlockHeight::new(block.header.height.get() - 1), block.header.parent);
                bytes += block.body.len() + BLOCK_OVERHEAD_BYTES;
                file.push(ArchivedBlock { outcomes: Vec::new(), ..block });
            }
            if bytes >= FILE_BYTES || next.0 < lowest {
                file.reverse();
                self.backup.put_blocks(&std::mem::take(&mut file))?;
                bytes = 0;
            }
        }
        if next.1 == rules.hash(&base) { Ok(()) } else { Err(BackupError::OtherHistory(chain)) }
    }

    fn follow_deliveries(&mut self, block: &ArchivedBlock) -> Result<(), BackupError> {
        let Header { chain, height, .. } = block.header;
        let body =
            Body::decode_up_to_batches(&mut Reader::new(&block.body)).map_err(invalid(chain))?;
        for delivery in body.deliveries {
            // A dishonest leader can put it into a block. The chain has then refused it too.
            if let Err(reason) = self.raise_goal(delivery.header, delivery.certificate) {
                tracing::warn!("block {height} of chain {chain} has a forged delivery: {reason}");
            }
        }
        Ok(())
    }
}
