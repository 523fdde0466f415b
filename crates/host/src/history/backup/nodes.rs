//! Asks a chain's nodes in turn, until one gives an answer that holds.
//!
//! Under the Byzantine-tolerant engine f + 1 validators must confirm the answer to a query. One alone
//! could name an old block as the newest, or hide a chain or an epoch.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tributary_chain::epoch::Epochs;
use tributary_chain::succession::Succession;
use tributary_ledger::proof::{BlockProof, TopologyProof};
use tributary_ledger::{EpochsView, Genesis, ShapeProof};
use tributary_service::Topology;
use tributary_transport::topology::{self, Newest};
use tributary_transport::witnesses::confirm_unless_raft;
use tributary_transport::{Endpoint, NodeLinks, PeerLink, RequestError};
use tributary_types::{BlockHeight, ChainId, Hash};
use tributary_wire::node::{ArchivedBlock, NodeError, NodeReply, NodeRequest};
use tributary_wire::query::{Answer, AnswerValue, Query};

use super::{BackupError, Manifest, Tip};
use crate::history::archive::verify::{ChainRules, ValidatorSets};

/// Longer than a node waits for a certificate.
const ANSWER_WAIT: Duration = Duration::from_secs(8);
/// Enough for an election, and for a node that hangs.
const ASK_LIMIT: Duration = Duration::from_secs(20);
/// After a slower reply with blocks the next node is asked, so that none can draw a backup out.
const SLOW_REPLY: Duration = Duration::from_secs(2);
const ROUND_PAUSE: Duration = Duration::from_millis(100);
/// Enough for a follower to execute the last blocks of a backup.
const TELL_LIMIT: Duration = Duration::from_secs(2);
const WRONG_KIND: &str = "its reply is of another kind";
const TOO_OLD: &str = "its program is too old for backups";

pub struct Nodes<'a> {
    genesis: &'a Genesis,
    topology: &'a Topology,
    links: NodeLinks,
    /// The place of the node that answered last, for queries and for blocks.
    turns: BTreeMap<(ChainId, bool), usize>,
}

/// The newest state of a chain.
pub struct Head {
    /// Every payment that was acknowledged before the question is at or below it.
    pub height: BlockHeight,
    pub rules: ChainRules,
    successions: Vec<Succession>,
}

impl<'a> Nodes<'a> {
    pub fn new(genesis: &'a Genesis, topology: &'a Topology, endpoint: Endpoint) -> Self {
        Self { genesis, topology, links: NodeLinks::new(endpoint), turns: BTreeMap::new() }
    }

    pub const fn links(&mut self) -> &mut NodeLinks {
        &mut self.links
    }

    pub async fn head(&mut self, genesis: &Genesis, chain: ChainId) -> Result<Head, BackupError> {
        let accept = |answer: Answer| {
            let AnswerValue::Validators(view) = answer.value else { return Err(WRONG_KIND.into()) };
            let successions = view.validators.successions;
            let rules = rules(genesis, chain, &successions)?;
            Ok(Head { height: answer.height, rules, successions })
        };
        self.query(chain, Query::Validators, accept).await
    }

    pub async fn rules_version(&mut self, chain: ChainId) -> Result<u64, BackupError> {
        let accept = |answer: Answer| match answer.value {
            AnswerValue::Rules(rules) => Ok(rules.version),
            _ => Err(WRONG_KIND.into()),
        };
        self.query(chain, Query::Rules, accept).await
    }

    /// `None` while the rules know no added chains. The caller verifies it.
    pub async fn shape(&mut self, genesis: &Genesis) -> Result<Option<ShapeProof>, BackupError> {
        let accept = |answer: Answer| match answer.value {
            AnswerValue::ShapeProof(proof) => Ok(proof.map(|proof| *proof)),
            _ => Err(WRONG_KIND.into()),
        };
        let mut proof = self.query(genesis.hf_chain(), Query::ProveShape, accept).await?;
        if let Some(proof) = &mut proof {
            let head = self.head(genesis, genesis.hf_chain()).await?;
            proof.routes.certificate.successions = head.successions;
        }
        Ok(proof)
    }

    /// The ledger's topology, with every change that was acknowledged before the question. `None` if the ledger has
    /// none. The caller verifies it.
    pub async fn topology(&mut self) -> Result<Option<TopologyProof>, BackupError> {
        let (genesis, chain) = (self.genesis, self.genesis.hf_chain());
        let accept = |reply| match reply {
            None => Ok(None),
            Some(NodeReply::Answer(answer)) => match answer.value {
                AnswerValue::TopologyProof(proof) => Ok(proof),
                _ => Err(WRONG_KIND.into()),
            },
            Some(_) => Err(WRONG_KIND.into()),
        };
        let request = NodeRequest::Query { chain, query: Query::ProveTopology };
        let Some(proof) = self.ask_any(chain, &request, accept).await? else { return Ok(None) };
        Ok(Some(proof.with_successions(self.head(genesis, chain).await?.successions)))
    }

    /// The [newest](topology::newest) proof of the ledger's topology that the HF chain's nodes have, if it is newer.
    /// Nodes pass a change on only after a moment.
    ///
    /// # Errors
    /// [`BackupError::Unavailable`] if all are silent. The file may name former validators, so no majority is needed.
    pub async fn topology_after(
        &mut self,
        known: Option<&TopologyProof>,
    ) -> Result<Option<TopologyProof>, BackupError> {
        let (chain, trust) = (self.genesis.hf_chain(), self.links.endpoint().trust().clone());
        let nodes = self.topology.nodes_of(chain);
        let links = nodes.iter().map(|(_, it)| self.links.to(&it.name, it.address)).collect();
        match topology::newest(links, &trust, self.genesis, known).await {
            Newest { answers: 0, .. } => {
                let reason = "no node has told the ledger's topology".to_owned();
                Err(BackupError::Unavailable { chain, reason })
            }
            Newest { proof, .. } => Ok(proof),
        }
    }

    /// A signed header at this height or soon after. The caller verifies it.
    pub async fn tip(&mut self, chain: ChainId, height: BlockHeight) -> Result<Tip, BackupError> {
        let proof = self.block(chain, height).await?;
        Ok(Tip { header: proof.signed().clone(), certificate: proof.certificate })
    }

    /// Asks until the epochs are `wanted`. `None` if a node's program does not know the question.
    pub async fn epochs(
        &mut self,
        chain: ChainId,
        is_wanted: impl Fn(&Epochs) -> bool,
    ) -> Result<Option<EpochsView>, BackupError> {
        let accept = |reply| match reply {
            None => Ok(None),
            Some(NodeReply::Answer(answer)) => match answer.value {
                AnswerValue::Epochs(view) if is_wanted(&view.epochs) => Ok(Some(*view)),
                AnswerValue::Epochs(_) => Err("it waits for its epoch".to_owned()),
                _ => Err(WRONG_KIND.into()),
            },
            Some(_) => Err(WRONG_KIND.into()),
        };
        self.ask_any(chain, &NodeRequest::Query { chain, query: Query::Epochs }, accept).await
    }

    /// The HF chain's block at this height, with the successions. The caller verifies it.
    pub async fn begin_of_epoch(
        &mut self,
        genesis: &Genesis,
        height: BlockHeight,
    ) -> Result<BlockProof, BackupError> {
        let mut proof = self.block(genesis.hf_chain(), height).await?;
        proof.certificate.successions = self.head(genesis, genesis.hf_chain()).await?.successions;
        Ok(proof)
    }

    async fn block(
        &mut self,
        chain: ChainId,
        height: BlockHeight,
    ) -> Result<BlockProof, BackupError> {
        let accept = |answer: Answer| match answer.value {
            AnswerValue::BlockProof(Some(proof))
                if proof.signed().chain == chain && proof.signed().height >= height =>
            {
                Ok(*proof)
            }
            _ => Err(format!("it has no proof of block {height}")),
        };
        self.query(chain, Query::ProveBlock(height), accept).await
    }

    /// At least one block, descending from the one with the hash `top`.
    pub async fn blocks(
        &mut self,
        rules: &ChainRules,
        (from, top): (BlockHeight, Hash),
        to: BlockHeight,
    ) -> Result<Vec<ArchivedBlock>, BackupError> {
        let accept = |reply| match reply {
            NodeReply::Blocks(blocks) if !blocks.is_empty() => {
                let checked = rules.check(&blocks, top, from.get() - to.get() + 1);
                checked.map(|()| blocks).map_err(|forged| forged.to_string())
            }
            _ => Err(format!("it lacks block {from}")),
        };
        // They begin at a follower: the leader's disk and processor are busier.
        let leader = self.turns.get(&(rules.chain, false)).copied().unwrap_or_default();
        self.turns.entry((rules.chain, true)).or_insert(leader + 1);
        self.ask(rules.chain, &NodeRequest::Blocks { chain: rules.chain, from, to }, accept).await
    }

    /// Tells every node of each chain how far the backup reaches. A node that misses it only keeps its
    /// old blocks for longer. The tasks end within [`TELL_LIMIT`], or when the set is dropped.
    pub fn tell_backed_up(&mut self, manifest: &Manifest) -> JoinSet<()> {
        let mut tasks = JoinSet::new();
        for (&chain, Tip { header, .. }) in &manifest.tips {
            let (height, header) = (header.height, header.hash(&manifest.cluster));
            for (_, node) in self.topology.nodes_of(chain) {
                let link = self.links.to(&node.name, node.address);
                tasks.spawn(tell(link, NodeRequest::BackedUp { chain, height, header }));
            }
        }
        tasks
    }

    /// Returns each node that has not confirmed, with the reason. An older program keeps no record of backups.
    pub async fn forget_backup(&mut self) -> Vec<String> {
        let mut failures = Vec::new();
        for node in &self.topology.nodes {
            let link = self.links.to(&node.name, node.address);
            if let Err(reason) = ask_one(&link, &NodeRequest::ForgetBackup).await {
                failures.push(format!("{}: {reason}", node.name));
            }
        }
        failures
    }

    async fn query<T>(
        &mut self,
        chain: ChainId,
        query: Query,
        accept: impl Fn(Answer) -> Result<T, String>,
    ) -> Result<T, BackupError> {
        let accept = |reply| match reply {
            NodeReply::Answer(answer) => accept(*answer),
            _ => Err(WRONG_KIND.into()),
        };
        self.ask(chain, &NodeRequest::Query { chain, query }, accept).await
    }

    async fn ask<T>(
        &mut self,
        chain: ChainId,
        request: &NodeRequest,
        accept: impl Fn(NodeReply) -> Result<T, String>,
    ) -> Result<T, BackupError> {
        self.ask_any(chain, request, |reply| accept(reply.ok_or(TOO_OLD)?)).await
    }

    /// `accept` gets `None` for a node that cannot decode the request.
    async fn ask_any<T>(
        &mut self,
        chain: ChainId,
        request: &NodeRequest,
        accept: impl Fn(Option<NodeReply>) -> Result<T, String>,
    ) -> Result<T, BackupError> {
        let (nodes, deadline) = (self.topology.nodes_of(chain), Instant::now() + ASK_LIMIT);
        let unavailable = |reason| Err(BackupError::Unavailable { chain, reason });
        if nodes.is_empty() {
            return unavailable("topology.toml has no node of it: get the newest file".into());
        }
        while let NodeRequest::Query { query, .. } = request {
            let links =
                nodes.iter().map(|(number, it)| (*number, self.links.to(&it.name, it.address)));
            let read =
                confirm_unless_raft(links.collect(), self.genesis, chain, query.clone(), deadline);
            let accepted = match read.await {
                Ok(None) => break,
                Ok(Some(answer)) => accept(Some(NodeReply::Answer(answer))),
                Err(error) => Err(error.to_string()),
            };
            match accepted {
                Ok(found) => return Ok(found),
                Err(reason) if Instant::now() + SLOW_REPLY >= deadline => {
                    return unavailable(reason);
                }
                Err(_) => sleep(ROUND_PAUSE).await,
            }
        }
        let is_for_blocks = matches!(request, NodeRequest::Blocks { .. });
        let turn = self.turns.entry((chain, is_for_blocks)).or_default();
        loop {
            let mut reasons = Vec::new();
            for _ in 0..nodes.len() {
                let ((_, node), asked) = (nodes[*turn % nodes.len()], Instant::now());
                match ask_one(&self.links.to(&node.name, node.address), request)
                    .await
                    .and_then(&accept)
                {
                    Ok(found) => {
                        *turn += usize::from(is_for_blocks && asked.elapsed() > SLOW_REPLY);
                        return Ok(found);
                    }
                    Err(reason) => reasons.push(format!("{}: {reason}", node.name)),
                }
                *turn += 1;
            }
            if Instant::now() >= deadline {
                return unavailable(reasons.join("; "));
            }
            sleep(ROUND_PAUSE).await;
        }
    }
}

async fn tell(link: PeerLink, request: NodeRequest) {
    let repeated = async {
        let reason = loop {
            match reply_of(&link, &request).await {
                Ok(Some(NodeReply::BackedUp)) => return,
                // It has not executed that block yet.
                Ok(Some(NodeReply::Error(NodeError::Unavailable(_)))) => sleep(ROUND_PAUSE).await,
                Ok(Some(NodeReply::Error(error))) => break error.to_string(),
                Ok(Some(_)) => break WRONG_KIND.to_owned(),
                Ok(None) => break TOO_OLD.to_owned(),
                Err(reason) => break reason,
            }
        };
        tracing::debug!("{} takes no height of a backup: {reason}", link.name());
    };
    if timeout(TELL_LIMIT, repeated).await.is_err() {
        tracing::debug!("{} learns the height of the backup from a later run", link.name());
    }
}

async fn ask_one(link: &PeerLink, request: &NodeRequest) -> Result<Option<NodeReply>, String> {
    match reply_of(link, request).await? {
        Some(NodeReply::Error(NodeError::Forbidden(_))) => Ok(None),
        Some(NodeReply::Error(error)) => Err(error.to_string()),
        reply => Ok(reply),
    }
}

/// `None` if the node's program does not know the request.
async fn reply_of(link: &PeerLink, request: &NodeRequest) -> Result<Option<NodeReply>, String> {
    let unreachable = |error: RequestError| link.revoked().unwrap_or(error.to_string());
    if link.is_of_first_release().await.map_err(unreachable)? {
        return Ok(None);
    }
    let reply = timeout(ANSWER_WAIT, link.request(tributary_wire::encode(request))).await;
    let reply = match reply.map_err(|_| "no answer in time")? {
        Err(RequestError::Refused(why)) if why.starts_with("malformed message") => return Ok(None),
        reply => reply.map_err(unreachable)?,
    };
    tributary_wire::decode(&reply).map(Some).map_err(|error| error.to_string())
}

/// The chain's first validators, and the later ones that these have signed.
pub fn rules(
    genesis: &Genesis,
    chain: ChainId,
    successions: &[Succession],
) -> Result<ChainRules, String> {
    let (cluster, first) = (genesis.hash(), genesis.validator_set(chain).ok_or("no such chain")?);
    let sets: Vec<_> = [&first].into_iter().chain(successions.iter().map(|it| &it.next)).collect();
    for (succession, before) in successions.iter().zip(&sets) {
        succession.verify(&cluster, chain, before).map_err(|error| error.to_string())?;
    }
    let validators = ValidatorSets::default();
    validators.update(sets.into_iter().rev());
    Ok(ChainRules { chain, cluster, validators })
}
