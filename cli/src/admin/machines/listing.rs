//! Reads the ledger's topology, brings it up to date with the chains' validators, and changes it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use tokio::task::JoinSet;
use tributary_client::{
    AddedChain, AdminAction, AskError, ChainId, ChainStatus, Client, InstitutionEntry,
    LedgerTopology, ListedAddress, ListedProcess, ListedReplica, PeerName, ProcessKind, PublicKey,
    TopologyChange, TopologyProof, Validators,
};
use tributary_ledger::rules_version::RULES_WITH_TOPOLOGY;
use tributary_reports::charter::words;
use tributary_reports::progress::heights;
use tributary_service::topology::addresses::LocalAddresses;
use tributary_service::topology::stored::StoredTopology;
use tributary_service::{Address, Topology};

use super::machine::machine_of;
use crate::admin::shape::operator_orders::{CHAIN_WAIT, OLD_RULES, recorded};
use crate::cluster::layout::Layout;
use crate::commands::if_known;
use crate::directory::Kind;
use crate::exit::tell;
use crate::features::charter::consent::{NeedsResolution, with_consent};

/// Enough for a node that has just started to be known to the router.
const NODE_WAIT: Duration = Duration::from_secs(10);

pub struct Listing<'a> {
    pub client: &'a Client,
    pub root: &'a Path,
    /// `None` while the cluster has only topology files.
    pub proof: Option<TopologyProof>,
    /// Whether the next change says that the cluster uses BFT.
    pub uses_bft: bool,
    /// Pairs of machines that may have the same addresses: a dead one, and its replacement.
    pub may_share: Vec<[String; 2]>,
}

/// What a chain says of its validators.
struct ChainState {
    validators: Validators,
    /// The keys of all its sets so far. Each set has signed the next.
    signers: Vec<PublicKey>,
    /// Those that have never been seen to run.
    new: Vec<u16>,
}

/// A removal cannot be undone, and under Raft `validators` is the word of one leader. So a validator that has run
/// counts as gone only if the signed sets show it.
fn has_left(replica: &ListedReplica, validators: &Validators, signers: &[PublicKey]) -> bool {
    let is_signed_off =
        signers.contains(&replica.key) && !validators.set.keys().contains(&replica.key);
    let was_aborted = !signers.contains(&replica.key) && replica.is_new;
    validators.has_left(replica.validator) && (is_signed_off || was_aborted)
}

impl<'a> Listing<'a> {
    pub async fn read(client: &'a Client, root: &'a Path) -> Result<Self> {
        ensure!(
            Kind::of(Layout::of_whole(root).root()) != Kind::Local,
            "a local cluster is one machine: `chains add` and `validators` start and stop its nodes"
        );
        let uses_bft = Topology::read_file(&Layout::new(root).topology())?.uses_bft;
        let mut listing = Self { client, root, proof: None, uses_bft, may_share: Vec::new() };
        listing.fetch().await?;
        Ok(listing)
    }

    /// `None` if this machine has never seen a topology of the ledger. It then asks no chain.
    pub async fn if_published(client: &'a Client, root: &'a Path) -> Result<Option<Self>> {
        match StoredTopology::of(&Layout::new(root).topology()).newest() {
            Some(_) => Self::read(client, root).await.map(Some),
            None => Ok(None),
        }
    }

    async fn fetch(&mut self) -> Result<()> {
        self.proof = if_known(self.client.admin().prove_topology().await)?.flatten();
        let stored = StoredTopology::of(&Layout::new(self.root).topology());
        Ok(self.proof.iter().try_for_each(|it| stored.store_beside(it, self.client.genesis()))?)
    }

    pub fn ledger(&self) -> LedgerTopology {
        self.proof.as_ref().map(|proof| proof.topology.clone()).unwrap_or_default()
    }

    /// The processes as the ledger should list them now: with those that only the local file has, with the
    /// validators that were ordered, and without those that have left.
    pub async fn present(&self) -> Result<Vec<ListedProcess>> {
        self.present_with(&addresses_to_publish(&Layout::new(self.root).topology())?).await
    }

    /// `local` counts only for the processes that the ledger lacks.
    pub async fn present_with(&self, local: &LocalAddresses) -> Result<Vec<ListedProcess>> {
        let ledger = self.ledger();
        let merged =
            local.merge(Topology::read_file(&Layout::new(self.root).topology())?, Some(&ledger));
        let mut processes = ledger.processes.clone();
        let unlisted = entries_of(&merged, &self.client.institutions().await?)?.into_iter();
        processes.extend(unlisted.filter(|it| ledger.process(it.name.as_str()).is_none()));
        for (chain, state) in self.chains().await? {
            let Some(ChainState { validators, signers, new }) = state else {
                processes.iter_mut().for_each(|it| it.replicas.retain(|it| it.chain != chain));
                continue;
            };
            for replicas in processes.iter_mut().map(|process| &mut process.replicas) {
                replicas.retain(|it| it.chain != chain || !has_left(it, &validators, &signers));
                let of_chain = replicas.iter_mut().filter(|it| it.chain == chain);
                of_chain.for_each(|it| it.is_new &= new.contains(&it.validator));
            }
            for validator in
                validators.all().filter(|it| !ledger.removed_replicas.contains(&(chain, *it)))
            {
                let is_placed = |it: &ListedProcess| {
                    it.replicas.iter().any(|it| it.place() == (chain, validator))
                };
                let Some(key) =
                    validators.key_of(validator).filter(|_| !processes.iter().any(is_placed))
                else {
                    continue;
                };
                let by_hand = merged.node_of(chain, validator).map(|node| node.name.clone());
                // A node of the file has its data from its operator, unless it still joins.
                let is_new = new.contains(&validator)
                    && (by_hand.is_none() || !validators.is_member(validator));
                let node = match by_hand {
                    Some(name) => Some(name),
                    None => self.node_with_key(&processes, (chain, validator), key).await,
                };
                let node =
                    processes.iter_mut().find(|it| Some(it.name.as_str()) == node.as_deref());
                node.into_iter().for_each(|it| {
                    it.replicas.push(ListedReplica { chain, validator, key, is_new })
                });
            }
        }
        Ok(processes)
    }

    /// A cancelled chain has no state. One that does not answer is left out, once the ledger has a topology.
    async fn chains(&self) -> Result<BTreeMap<ChainId, Option<ChainState>>> {
        let (client, mut all) = (self.client, BTreeMap::new());
        let shape = if_known(client.admin().prove_shape().await)?.flatten().context(OLD_RULES)?;
        let genesis = shape.verify(client.genesis())?;
        for chain in
            genesis.chains.iter().map(|it| it.id).chain(genesis.added.iter().map(|it| it.id))
        {
            let first = genesis.validator_set(chain).context("a chain has no validators")?;
            let validators = match genesis.added_chain(chain).map(|added| added.status) {
                Some(ChainStatus::Cancelled) => {
                    all.insert(chain, None);
                    continue;
                }
                Some(ChainStatus::Joining) => Validators::first(first.clone()),
                _ => match client.with_deadline(CHAIN_WAIT).admin().validators(chain).await {
                    Err(AskError::Unreachable { .. }) if self.proof.is_some() => {
                        tell(&format!(
                            "warning: chain {chain} does not answer, so its entries stay as they are."
                        ));
                        continue;
                    }
                    answer => answer?.value.validators,
                },
            };
            let verified = validators.verify(client.cluster(), chain, &first);
            verified
                .map_err(anyhow::Error::msg)
                .with_context(|| format!("the validators of chain {chain}"))?;
            let sets = validators.successions.iter().map(|it| &it.next).chain([&first]);
            let signers = sets.flat_map(|set| set.keys()).copied().collect();
            let mut new = Vec::from_iter(validators.joining());
            if let Some(added) = genesis.added_chain(chain) {
                new.extend(self.without_blocks(added).await?);
            }
            all.insert(chain, Some(ChainState { validators, signers, new }));
        }
        Ok(all)
    }

    /// The first validators of an added chain that have not been seen with a block yet.
    async fn without_blocks(&self, chain: &AddedChain) -> Result<Vec<u16>> {
        let (ledger, mut new) =
            (self.ledger(), Validators::first(chain.validators.clone()).numbers);
        new.retain(|number| {
            ledger.replicas().all(|(_, it)| it.place() != (chain.id, *number) || it.is_new)
        });
        if !new.is_empty() {
            let heights = heights(self.client, chain.id).await?;
            new.retain(|number| {
                heights.iter().all(|(other, height)| other != number || *height <= Some(0))
            });
        }
        Ok(new)
    }

    /// Finds the node of a validator whose order an earlier command has given.
    async fn node_with_key(
        &self,
        processes: &[ListedProcess],
        (chain, validator): (ChainId, u16),
        key: PublicKey,
    ) -> Option<String> {
        let kind = self.kind_for(chain);
        let is_free =
            |it: &&ListedProcess| it.kind == kind && it.replicas.iter().all(|it| it.chain != chain);
        let mut offers = self.ask_for_keys(processes.iter().filter(is_free), chain, validator);
        while let Some(offer) = offers.join_next().await {
            if let Ok((name, Ok(offered))) = offer
                && offered == key
            {
                return Some(name.into());
            }
        }
        None
    }

    /// Asks all these nodes at once for the key that they would have as this validator.
    pub fn ask_for_keys<'p>(
        &self,
        nodes: impl Iterator<Item = &'p ListedProcess>,
        chain: ChainId,
        validator: u16,
    ) -> JoinSet<(PeerName, Result<PublicKey, AskError>)> {
        let ask = |node: &ListedProcess| {
            let (client, name) = (self.client.with_deadline(NODE_WAIT), node.name.clone());
            async move { (name.clone(), client.admin().validator_key(name, chain, validator).await) }
        };
        nodes.map(ask).collect()
    }

    pub fn kind_for(&self, chain: ChainId) -> ProcessKind {
        match chain == self.client.genesis().hf_chain() {
            true => ProcessKind::HfAggregator,
            false => ProcessKind::ShardNode,
        }
    }

    /// What [`Listing::commit`] would do, in words.
    pub fn describe(&self, processes: &[ListedProcess]) -> Result<String> {
        let effect = |change: TopologyChange| words::effect(&change.into(), None);
        Ok(self
            .change_to(processes)?
            .map_or_else(|| "The ledger's topology would stay as it is.".to_owned(), effect))
    }

    /// Makes these the processes of the ledger's topology.
    pub async fn commit(&mut self, processes: &[ListedProcess]) -> Result<()> {
        let Some(change) = self.change_to(processes)? else { return Ok(()) };
        let (client, hf_chain) = (self.client, self.client.genesis().hf_chain());
        if self.proof.is_none() {
            let rules = client.admin().rules_where(|it| it == hf_chain).await?.pop();
            ensure!(
                rules.is_some_and(|it| it.value.version >= RULES_WITH_TOPOLOGY),
                "the ledger keeps no topology yet: upgrade all programs, then run `tributary rules upgrade`"
            );
        }
        let attempt = || client.admin().change_topology(change.clone());
        let result =
            with_consent(client, self.root, AdminAction::from(change.clone()), attempt).await?;
        recorded(result).context("the ledger's topology is not changed")?;
        if self.proof.is_none() {
            tell(
                "The ledger now has the topology. Routers and relays of releases 0.1 and 0.2 follow only their files.",
            );
        }
        self.fetch().await
    }

    /// Takes out the validators that have left. That can wait, so it does not ask for a resolution.
    pub async fn tidy(&mut self) -> Result<()> {
        match self.commit(&self.present().await?).await {
            Err(error) if error.is::<NeedsResolution>() => {
                tell(
                    "The ledger's topology is not up to date: at last, run `propose -- machines publish`.",
                );
                Ok(())
            }
            result => result,
        }
    }

    /// `None` if nothing would change.
    fn change_to(&self, processes: &[ListedProcess]) -> Result<Option<TopologyChange>> {
        let now = self.ledger();
        check_addresses(processes, &now, &self.may_share)?;
        let is_gone = |old: &&ListedProcess| processes.iter().all(|it| it.name != old.name);
        let stay: BTreeSet<_> =
            processes.iter().flat_map(|it| &it.replicas).map(ListedReplica::place).collect();
        let mut change = TopologyChange {
            member: None,
            uses_bft: self.uses_bft && !now.uses_bft,
            remove_processes: now
                .processes
                .iter()
                .filter(is_gone)
                .map(|it| it.name.clone())
                .collect(),
            remove_replicas: now
                .replicas()
                .map(|(_, it)| it.place())
                .filter(|it| !stay.contains(it))
                .collect(),
            put: processes
                .iter()
                .filter_map(|it| news_of(it, now.process(it.name.as_str())))
                .collect(),
        };
        if change == TopologyChange::default() {
            return Ok(None);
        }
        now.after(&change)?;
        let own = self.client.institution();
        change.member =
            self.client.trust_list().filter(|list| now.is_own(&change, own, list)).map(|_| own);
        Ok(Some(change))
    }
}

/// Takes the validators that have left out of the ledger's topology. Returns whether there is one.
pub async fn tidy_topology(client: &Client, root: &Path) -> Result<bool> {
    let Some(mut listing) = Listing::if_published(client, root).await? else { return Ok(false) };
    listing.tidy().await.map(|()| true)
}

/// Other machines do not reach the addresses of `nat.toml`.
fn addresses_to_publish(topology: &Path) -> Result<LocalAddresses> {
    Ok(LocalAddresses { nat: BTreeMap::new(), ..LocalAddresses::read(topology)? })
}

/// What a change must say of a process: its entry with the replicas that differ. `None` if nothing does.
fn news_of(new: &ListedProcess, old: Option<&ListedProcess>) -> Option<ListedProcess> {
    let Some(old) = old else { return Some(new.clone()) };
    let replicas = new.replicas.iter().filter(|it| !old.replicas.contains(it)).copied().collect();
    let news = ListedProcess { replicas, ..new.clone() };
    (news != ListedProcess { replicas: Vec::new(), ..old.clone() }).then_some(news)
}

/// The ledger does not check this, because one member could then take the address of another's next machine.
fn check_addresses(
    processes: &[ListedProcess],
    now: &LedgerTopology,
    may_share: &[[String; 2]],
) -> Result<()> {
    let addresses =
        |it: &ListedProcess| it.address.iter().chain([&it.http]).cloned().collect::<Vec<_>>();
    let is_changed = |new: &&ListedProcess| {
        now.process(new.name.as_str()).is_none_or(|old| addresses(old) != addresses(new))
    };
    // A removed name has its own refusal.
    for new in processes.iter().filter(is_changed).filter(|it| !now.has_removed(it.name.as_str())) {
        for other in processes.iter().filter(|other| other.name != new.name) {
            let (first, second) = (machine_of(other), machine_of(new));
            if may_share.iter().any(|it| *it == [first, second] || *it == [second, first]) {
                continue;
            }
            if let Some(taken) = addresses(new).into_iter().find(|it| addresses(other).contains(it))
            {
                bail!(
                    "{} and {} would have the same address {taken}. A new machine can take that of a dead \
                     one, with `deploy admit REQUEST --like MACHINE`",
                    other.name,
                    new.name
                );
            }
        }
    }
    Ok(())
}

/// The processes of a topology, without their replicas.
fn entries_of(
    topology: &Topology<Address>,
    institutions: &[InstitutionEntry],
) -> Result<Vec<ListedProcess>> {
    let nodes = topology
        .nodes
        .iter()
        .map(|it| entry(&it.name, it.role.into(), Some(&it.address), &it.http));
    let routers = topology.routers.iter().map(|router| {
        let is_alone =
            topology.routers.iter().filter(|it| it.institution == router.institution).count() == 1;
        let keys =
            institutions.iter().find(|it| it.id == router.institution).map(|it| &it.keys[..]);
        let batch_key = if let (true, Some([key])) = (is_alone, keys) { Some(*key) } else { None };
        let process =
            entry(&router.name, ProcessKind::Router, Some(&router.address), &router.http)?;
        Ok(ListedProcess { institution: Some(router.institution), batch_key, ..process })
    });
    let relays =
        topology.relays.iter().map(|it| entry(&it.name, ProcessKind::Relay, None, &it.http));
    let observers = topology
        .observers
        .iter()
        .map(|it| entry(&it.name, ProcessKind::Observer, Some(&it.address), &it.http));
    nodes.chain(routers).chain(relays).chain(observers).collect()
}

pub fn entry(
    name: &str,
    kind: ProcessKind,
    address: Option<&Address>,
    http: &Address,
) -> Result<ListedProcess> {
    let listed = |address: &Address| ListedAddress::try_from(address.to_string());
    Ok(ListedProcess {
        name: name.parse().with_context(|| format!("the topology has the name {name:?}"))?,
        kind,
        address: address.map(listed).transpose()?,
        http: listed(http)?,
        institution: None,
        batch_key: None,
        replicas: Vec::new(),
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn no_address_for_nat_is_published() {
        let folder = tempfile::tempdir().unwrap();
        for file in ["addresses.toml", "nat.toml"] {
            std::fs::write(folder.path().join(file), "bravo = '10.0.0.2'").unwrap();
        }
        let local = super::addresses_to_publish(&folder.path().join("topology.toml")).unwrap();
        assert_eq!((local.offline.len(), local.nat.len()), (1, 0));
    }
}
