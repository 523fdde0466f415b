//! The nodes and observers that still have blocks. No question to them needs a leader.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};
use tributary_chain::epoch::Epochs;
use tributary_chain::succession::Succession;
use tributary_ledger::Genesis;
use tributary_ledger::shape::AddedChain;
use tributary_service::Topology;
use tributary_transport::{Credentials, Endpoint, Expected, PeerLink, Role, RoleKind, Trust};
use tributary_types::{BlockHeight, ChainId, Hash};
use tributary_wire::RefusalCause;
use tributary_wire::node::{ArchivedBlock, NodeError};
use tributary_wire::query::{AnswerValue, Query};

use super::cut::below;
use crate::history::archive::verify::ChainRules;
use crate::history::backup::nodes::rules;
use crate::history::backup::take::Blocks;
use crate::history::backup::{BackupError, Tip, invalid, system};
use crate::observer::nodes::{Failure, Node, WRONG_KIND, majority};
use crate::server::access::hosts;

/// How long a question that fails is repeated.
const RETRY_WAIT: Duration = Duration::from_secs(3);
/// The same, for a process that says that it starts.
const START_WAIT: Duration = Duration::from_secs(20);
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// Most blocks that are searched for a certificate.
const UNSIGNED_BLOCKS_MAX: usize = 65_536;
const NAME_IT: &str = "If a machine that was not asked has data, name it with `--survivor`";

pub struct Survivors<'a> {
    topology: &'a Topology,
    /// At least one.
    callers: Vec<Caller<'a>>,
    chains: BTreeMap<ChainId, Vec<Survivor>>,
    /// One sentence for each process that may have more than it gave. The empty name is for unknown ones.
    pub warnings: BTreeMap<String, String>,
}

/// One certificate, and its link to each process.
struct Caller<'a> {
    credentials: &'a Credentials,
    endpoint: Endpoint,
    links: Vec<(String, PeerLink)>,
}

/// One copy of a chain.
pub struct Survivor {
    pub name: String,
    pub executed: BlockHeight,
    node: Node,
    /// An observer's means nothing.
    validator: u16,
    /// The chain's validators at its height, with those that join.
    validators: Vec<u16>,
    successions: Vec<Succession>,
    epochs: Epochs,
}

impl<'a> Survivors<'a> {
    /// Needs a runtime. All nodes are asked for all chains, because the topology may be outdated.
    pub fn connect(
        genesis: &Genesis,
        topology: &'a Topology,
        credentials: &'a [Credentials],
        without: &[String],
    ) -> Result<Self, BackupError> {
        let mut callers = Vec::new();
        for credentials in credentials {
            credentials.trust().follow(genesis);
            let endpoint = Endpoint::client(credentials).map_err(system)?.with_typed_errors();
            let nodes = topology.nodes.iter().map(|it| (&it.name, it.address, RoleKind::Node));
            let observers =
                topology.observers.iter().map(|it| (&it.name, it.address, RoleKind::Auditor));
            let all =
                nodes.chain(observers.filter(|_| credentials.identity().role == Role::Auditor));
            let links = all
                .filter(|it| !without.contains(it.0))
                .map(|(name, address, role)| {
                    (name.clone(), endpoint.connect(address, Expected::named(role, name)))
                })
                .collect();
            callers.push(Caller { credentials, endpoint, links });
        }
        if callers.is_empty() {
            return Err(BackupError::NoSurvivor("no certificate was given".to_owned()));
        }
        Ok(Self { topology, callers, chains: BTreeMap::new(), warnings: BTreeMap::new() })
    }

    pub async fn close(self) {
        for caller in self.callers {
            caller.endpoint.close().await;
        }
    }

    /// Replaces all that is known. The chains are asked at once, so that running ones nearly fit.
    pub async fn survey(&mut self, chains: impl IntoIterator<Item = ChainId>) {
        let mut questions = Vec::new();
        for chain in chains {
            let may_read = |it: &&Caller<'_>| {
                let own = it.credentials.identity();
                own.role == Role::Auditor || hosts(self.topology, own, chain)
            };
            for (name, link) in
                self.callers.iter().find(may_read).unwrap_or(&self.callers[0]).links.clone()
            {
                let node = Node::new(chain, link, self.topology.node(&name).is_none());
                questions.push(async move { (chain, Survivor::find(&name, &node).await, name) });
            }
        }
        self.chains.clear();
        self.warnings.clear();
        for (chain, found, name) in join_all(questions).await {
            let problem = match &found {
                Ok(Some(it)) if it.node.is_old() => {
                    Some("is too old to tell all that it has. Upgrade it".to_owned())
                }
                Ok(_) => None,
                Err(reason) => {
                    Some(format!("did not answer: {reason}. If it still has its data, start it"))
                }
            };
            if let Some(problem) = problem {
                let warning =
                    format!("{name} {problem}, and repeat this command before you restore");
                self.warnings.insert(name, warning);
            }
            self.chains.entry(chain).or_default().extend(found.ok().flatten());
        }
    }

    pub fn of(&self, chain: ChainId) -> &[Survivor] {
        self.chains.get(&chain).map(Vec::as_slice).unwrap_or_default()
    }

    /// How many replicas have data, and how many there are, unless that is a majority.
    pub fn minority(&self, chain: ChainId) -> Option<(usize, usize)> {
        let all = self.topology.nodes_of(chain);
        let found =
            self.of(chain).iter().filter(|it| all.iter().any(|(_, node)| node.name == it.name));
        Some((found.count(), all.len())).filter(|(found, all)| *found < majority(*all))
    }

    /// The validators of the latest known set for which no node is known. It warns of them, and of a
    /// chain without survivors, whose set nobody tells.
    pub fn unasked(&mut self, chain: ChainId) -> Vec<u16> {
        let all = self.of(chain);
        let nodes = || all.iter().filter(|it| self.topology.node(&it.name).is_some());
        let latest = all.iter().max_by_key(|it| it.executed);
        let mut unasked = latest.map(|it| it.validators.clone()).unwrap_or_default();
        unasked.retain(|&number| {
            self.topology.node_of(chain, number).is_none()
                && nodes().all(|it| it.validator != number)
        });
        if all.is_empty() || !unasked.is_empty() {
            let warning =
                format!("the known topology may be outdated. {NAME_IT} before you restore");
            self.warnings.insert(String::new(), warning);
        }
        unasked
    }

    pub fn has_node(&self) -> bool {
        self.chains.values().flatten().any(|it| self.topology.node(&it.name).is_some())
    }

    /// With the revocations of all that have answered.
    pub fn trust(&self) -> &Trust {
        self.callers[0].credentials.trust()
    }

    /// The word of the highest survivor above `floor`. It has no proof.
    pub async fn added(&self, hf_chain: ChainId, floor: BlockHeight) -> Option<Vec<AddedChain>> {
        let highest = self
            .of(hf_chain)
            .iter()
            .filter(|it| it.executed > floor)
            .max_by_key(|it| it.executed)?;
        let AnswerValue::Shape(shape) = highest.node.query(Query::Shape).await.ok()?.value else {
            return None;
        };
        shape.map(|it| it.added)
    }

    /// With the most successions that verify.
    pub fn rules(&self, genesis: &Genesis, chain: ChainId) -> Result<ChainRules, BackupError> {
        let told = self.of(chain).iter().map(|it| it.successions.as_slice());
        let longest = told.filter(|it| rules(genesis, chain, it).is_ok()).max_by_key(|it| it.len());
        rules(genesis, chain, longest.unwrap_or_default()).map_err(invalid(chain))
    }

    pub fn epochs(&self) -> Result<Epochs, BackupError> {
        let told = self.chains.values().flatten().map(|it| (it.name.as_str(), &it.epochs));
        agreed(told.collect())?.ok_or_else(|| {
            let mut lines = vec![format!("none that was asked has a block. {NAME_IT}")];
            lines.extend(self.warnings.values().cloned());
            BackupError::NoSurvivor(lines.join("\n  "))
        })
    }
}

/// Data from before a restore must never win by their height. A new chain learns the epochs late, so each process
/// counts with its newest.
fn agreed(mut told: Vec<(&str, &Epochs)>) -> Result<Option<Epochs>, BackupError> {
    told.sort_by_key(|(_, it)| (it.begun.len(), it.awaited.is_some()));
    let Some(&(_, newest)) = told.last() else { return Ok(None) };
    let mut by_name = BTreeMap::<&str, &Epochs>::new();
    by_name.extend(told);
    if by_name.values().all(|it| it.agree_with(newest)) {
        return Ok(Some(newest.clone()));
    }
    let all: Vec<_> = by_name.iter().map(|(name, it)| format!("{name} is {it}")).collect();
    Err(BackupError::Disagreement(all.join("; ")))
}

impl Blocks for Survivors<'_> {
    async fn blocks(
        &mut self,
        rules: &ChainRules,
        (from, top): (BlockHeight, Hash),
        to: BlockHeight,
    ) -> Result<Vec<ArchivedBlock>, BackupError> {
        let (chain, deadline) = (rules.chain, Instant::now() + RETRY_WAIT);
        let all = self.chains.entry(chain).or_default();
        loop {
            let (is_last, mut reasons) = (Instant::now() >= deadline, Vec::new());
            for _ in 0..all.len() {
                let checked = all[0].blocks(from, to).await.and_then(|blocks| {
                    let checked = rules.check(&blocks, top, from.get() - to.get() + 1);
                    checked.map(|()| blocks).map_err(Failure::other)
                });
                match checked {
                    Ok(blocks) => return Ok(blocks),
                    Err(reason) => reasons.push(format!("{}: {reason}", all[0].name)),
                }
                all.rotate_left(1);
            }
            if is_last {
                let reason = format!("no survivor gives block {from} ({})", reasons.join("; "));
                return Err(BackupError::Unavailable { chain, reason });
            }
            sleep(RETRY_PAUSE).await;
        }
    }
}

impl Survivor {
    /// `None` if the process has no block of the chain.
    async fn find(name: &str, node: &Node) -> Result<Option<Self>, Failure> {
        let began = Instant::now();
        let wait = |reason: &Failure| match reason {
            Failure::Told(error) if *error == NodeError::starting() => START_WAIT,
            _ => RETRY_WAIT,
        };
        loop {
            match Self::ask(name, node.clone()).await {
                Err(Failure::Told(NodeError::UnknownChain(_))) => return Ok(None),
                Err(reason) if began.elapsed() < wait(&reason) => sleep(RETRY_PAUSE).await,
                found => return found,
            }
        }
    }

    async fn ask(name: &str, node: Node) -> Result<Option<Self>, Failure> {
        let answer = node.query(Query::Status).await?;
        let AnswerValue::Status(status) = answer.value else {
            return Err(Failure::other(WRONG_KIND));
        };
        let (executed, validator) = (answer.height, status.validator);
        if executed.get() == 0 {
            return Ok(None);
        }
        let (validators, successions, epochs) = match node.is_old() {
            true => (Vec::new(), Vec::new(), Epochs::default()),
            false => match (
                node.query(Query::Validators).await?.value,
                node.query(Query::Epochs).await?.value,
            ) {
                (AnswerValue::Validators(view), AnswerValue::Epochs(it)) => {
                    let all = view.validators.all().collect();
                    (all, view.validators.successions, it.epochs)
                }
                _ => return Err(Failure::other(WRONG_KIND)),
            },
        };
        Ok(Some(Self {
            name: name.to_owned(),
            executed,
            node,
            validator,
            validators,
            successions,
            epochs,
        }))
    }

    /// At least one block, unchecked.
    async fn blocks(
        &self,
        from: BlockHeight,
        to: BlockHeight,
    ) -> Result<Vec<ArchivedBlock>, Failure> {
        let blocks = match self.node.blocks_from(from, to).await {
            // One damaged block fails the whole reply.
            Err(_) if to < from => self.node.blocks_from(from, from).await?,
            blocks => blocks?,
        };
        if blocks.is_empty() {
            Err(Failure::Other(format!("it lacks block {from}")))
        } else {
            Ok(blocks)
        }
    }

    /// Its highest certified block above `floor`, up to `limit`.
    pub async fn top(
        &self,
        rules: &ChainRules,
        epochs: &Epochs,
        (floor, limit): (BlockHeight, BlockHeight),
    ) -> Result<Option<Tip>, BackupError> {
        let (chain, mut height, mut searched) = (rules.chain, limit.min(self.executed), 0);
        while height > floor && searched < UNSIGNED_BLOCKS_MAX {
            let blocks = match self.blocks(height, floor.next()).await {
                Ok(blocks) => blocks,
                Err(Failure::Told(NodeError::RefusedFor(RefusalCause::Denied(reason)))) => {
                    let reason = format!(
                        "{}: {reason}. Name a node of this chain with `--as-node`",
                        self.name
                    );
                    return Err(BackupError::Unavailable { chain, reason });
                }
                Err(reason) => {
                    tracing::warn!(
                        "{} does not give block {height} of chain {chain}: {reason}",
                        self.name
                    );
                    height =
                        before_gap(floor, height, async |it| self.blocks(it, it).await.is_ok())
                            .await;
                    Vec::new()
                }
            };
            searched += blocks.len().max(1);
            for ArchivedBlock { header, certificate, .. } in blocks {
                if let Some(certificate) = certificate
                    && (header.chain, header.height) == (chain, height)
                    && height > floor
                    && rules.check_certificate(&header, &certificate).is_ok()
                    && epochs.check(&header).is_ok()
                {
                    return Ok(Some(Tip { header, certificate }));
                }
                height = below(height);
            }
        }
        Ok(None)
    }
}

/// A height from `present` on whose successor is not served.
async fn before_gap(
    mut present: BlockHeight,
    mut absent: BlockHeight,
    is_served: impl AsyncFn(BlockHeight) -> bool,
) -> BlockHeight {
    // Mostly only the newest block is absent, because it is still being stored.
    let mut probe = below(absent);
    while probe > present {
        match is_served(probe).await {
            true => present = probe,
            false => absent = probe,
        }
        probe = BlockHeight::new(present.get().midpoint(absent.get()));
    }
    present
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use tributary_chain::epoch::{Restore, ShortId};

    use super::*;

    #[test]
    fn the_last_block_before_a_gap_is_found() {
        for last in (3..20).map(BlockHeight::new) {
            let found =
                before_gap(BlockHeight::new(3), BlockHeight::new(20), async |it| it <= last);
            assert_eq!(found.now_or_never(), Some(last));
        }
    }

    #[test]
    fn a_survivor_from_before_a_restore_is_named() {
        let awaited = Some(Restore { backup: ShortId(7), cuts: Vec::new() });
        let (old, new) = (Epochs::default(), Epochs { begun: Vec::new(), awaited });
        assert_eq!(agreed(vec![("a", &new), ("a", &old)]).unwrap().as_ref(), Some(&new));
        let error = agreed(vec![("a", &new), ("b", &old)]).unwrap_err().to_string();
        assert!(error.contains("b is not restored"), "{error}");
    }
}
