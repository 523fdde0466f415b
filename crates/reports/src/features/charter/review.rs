//! What a member must know before it signs, beyond the resolution's own words: who holds the validators
//! that it names, and what depends on a member that it removes.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures_util::future::join_all;
use tributary_client::{
    AdminAction, ChainId, ChangeValidators, Charter, Client, LedgerTopology, ProcessKind,
    PublicKey, ShapeChange, TrustList, ValidatorOrder,
};
use tributary_service::Topology;

use super::ballots::{WEAKER, needed_if_weaker};
use super::dependencies;
pub use super::dependencies::state_nodes;

/// How long a review waits for a chain or node that it can do without.
pub(super) const REVIEW_WAIT: Duration = Duration::from_secs(3);
/// Most nodes that are asked whether they hold a key.
const NODES_ASKED_MAX: usize = 64;

#[derive(Debug, Default)]
pub struct Review {
    pub notes: Vec<String>,
    /// What a removal would stop, each with its remedy.
    pub dependencies: Vec<String>,
}

/// The cluster's processes. The ledger's proved list comes before this machine's file.
pub(super) struct Processes<'a> {
    pub file: &'a Topology,
    pub ledger: LedgerTopology,
    pub trust: &'a TrustList,
}

impl Review {
    pub async fn read(
        client: &Client,
        file: &Topology,
        charter: Option<&Charter>,
        actions: &[AdminAction],
    ) -> Result<Self> {
        let mut review = Self::default();
        let Some(charter) = charter else { return Ok(review) };
        let mut processes =
            Processes { file, ledger: LedgerTopology::default(), trust: &charter.trust };
        let hurried = client.with_deadline(REVIEW_WAIT);
        for action in actions {
            if let Some(leaver) = action.departure() {
                let read = async {
                    processes.ledger = listed(client).await?;
                    dependencies::add(&mut review, client, &processes, leaver).await
                };
                read.await
                    .with_context(|| format!("cannot tell what depends on {}", leaver.name))?;
            } else if super::ballots::has_nodes(action) {
                // A user chain's validators can be changed while the HF chain is down.
                match listed(&hurried).await {
                    Ok(ledger) => processes.ledger = ledger,
                    Err(error) => {
                        review.notes.push(format!("The ledger's topology is not known: {error}."))
                    }
                }
                review.notes.extend(processes.holders(&hurried, action).await);
            } else if needed_if_weaker(client, action).await?.is_some() {
                review.notes.push(format!("It is of the class validators, because {WEAKER}."));
            }
        }
        Ok(review)
    }

    /// Refuses a removal that would stop something. A hostile member could keep up such a dependency for
    /// ever, so the command line can skip this.
    pub fn check(&self) -> Result<()> {
        ensure!(
            self.dependencies.is_empty(),
            "nothing was signed or changed, because the cluster depends on that member.\n  {}\nOnly if the \
             member prevents these steps, use --despite-dependencies on the command line. A chain that loses \
             its quorum stays down, so under rules 9 the ledger refuses that if it knows the nodes",
            self.dependencies.join("\n  ")
        );
        Ok(())
    }

    pub fn lines(self) -> Vec<String> {
        [self.notes, self.dependencies].concat()
    }
}

pub(super) async fn listed(client: &Client) -> Result<LedgerTopology> {
    Ok(client.admin().prove_topology().await?.map(|it| it.topology).unwrap_or_default())
}

impl Processes<'_> {
    pub fn node_of(&self, chain: ChainId, validator: u16) -> Option<&str> {
        let listed = self.ledger.replicas().find(|(_, it)| it.place() == (chain, validator));
        let in_file = || Some(self.file.node_of(chain, validator)?.name.as_str());
        listed.map(|(node, _)| node.name.as_str()).or_else(in_file)
    }

    pub fn relays(&self) -> Vec<&str> {
        let listed = self.ledger.processes.iter().filter(|it| it.kind == ProcessKind::Relay);
        let in_file = self.file.relays.iter().map(|it| it.name.as_str());
        let further =
            in_file.filter(|it| self.ledger.process(it).is_none() && !self.ledger.has_removed(it));
        listed.map(|it| it.name.as_str()).chain(further).collect()
    }

    /// A sentence for each validator that the action adds or removes.
    async fn holders(&self, client: &Client, action: &AdminAction) -> Vec<String> {
        let (chain, joining, leaving): (_, Vec<_>, _) = match action {
            AdminAction::ChangeShape(ShapeChange::AddChain(new)) => {
                (new.id, (0..).zip(new.validators.keys().iter().copied()).collect(), None)
            }
            AdminAction::ChangeValidators(ChangeValidators {
                chain,
                order: ValidatorOrder::Change(it),
            }) => (*chain, it.add.iter().map(|it| (it.number, it.key)).collect(), it.remove),
            _ => return Vec::new(),
        };
        let mut nodes = Vec::new();
        for (number, key) in joining {
            nodes.push((number, self.holder(client, (chain, number), key).await));
        }
        nodes.extend(leaving.map(|number| (number, self.node_of(chain, number))));
        let sentence = |(number, node): (u16, Option<&str>)| match node {
            Some(node) => format!(
                "Validator {number} of chain {chain} is on the node {node} of {}.",
                self.trust.owner_of(node).map_or("no member", |it| it.name.as_str())
            ),
            None => format!(
                "The owner of validator {number} of chain {chain} is not proved by any listed node. Count it \
                 as the proposer's, unless another member confirms the key to you."
            ),
        };
        nodes.into_iter().map(sentence).collect()
    }

    /// The node that the ledger lists with this key, or that signs with it.
    async fn holder(&self, client: &Client, place: (ChainId, u16), key: PublicKey) -> Option<&str> {
        let listed = self.ledger.replicas().find(|(_, it)| it.key == key);
        if let Some((node, _)) = listed {
            return Some(node.name.as_str());
        }
        let mut nodes: Vec<_> = self
            .ledger
            .processes
            .iter()
            .filter(|it| it.kind.is_node())
            .take(NODES_ASKED_MAX)
            .collect();
        // Both nodes of a machine derive the same keys, so the one with the chain's role goes first.
        let is_hf = place.0 == client.genesis().hf_chain();
        nodes.sort_by_key(|it| (it.kind == ProcessKind::HfAggregator) != is_hf);
        let asked: Vec<_> = nodes
            .iter()
            .map(|it| client.admin().validator_key(it.name.clone(), place.0, place.1))
            .collect();
        let found = join_all(asked).await.into_iter().position(|offer| offer == Ok(key))?;
        Some(nodes[found].name.as_str())
    }
}
