//! The files and processes of chains and validators that are added to a local cluster.
//! Each step can be repeated.

use std::fs::{self, File};
use std::ops::Range;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use tributary_client::{ChainId, PublicKey, Validators};
use tributary_service::args::fatal_error_in;
use tributary_service::data_dir::{self, DataDirError, Origin};
use tributary_service::keys::public_key;
use tributary_service::topology::{NodeEntry, NodeRole, ReplicaPlace, Topology};

use super::certificates;
use super::create::{DATA, config, new_key, replica_config, validator_key_name};
use super::files::{PUBLIC_MODE, read, replace};
use super::layout::{Layout, processes};
use super::members::LocalMember;
use super::ports::FreePorts;
use super::processes::is_supervised;
use crate::features::charter::adoption::read_keys;
use crate::output::quoted;

const UNFINISHED: &str = "adding-chain";
const BIRTH_FILE: &str = "birth.json";

/// A cluster that `cluster up` runs on this machine. Only one command changes it at a time.
pub struct LocalCluster {
    layout: Layout,
    lock: File,
    /// Under a charter, a new node's name begins with that of the member that adds it.
    prefix: String,
}

impl LocalCluster {
    /// `None` if no supervisor runs the cluster in this directory.
    pub fn open(root: &Path) -> Result<Option<Self>> {
        let layout = Layout::of_whole(&root.canonicalize()?);
        if !is_supervised(&layout) {
            return Ok(None);
        }
        let lock = File::create(layout.change_lock())?;
        lock.try_lock().context("another command is changing the chains or validators here")?;
        let operator =
            LocalMember::all(&layout, &Topology::load(&layout.topology())?).into_iter().next();
        let directories =
            [root.to_owned()].into_iter().chain(operator.map(|it| it.directory(&layout)));
        let stated = directories.map(|it| Layout::new(&it).member()).find(|it| it.exists());
        let keys = stated.map(|file| read_keys(&file)).transpose()?;
        let prefix = keys.map(|it| format!("{}-", it.member.name)).unwrap_or_default();
        Ok(Some(Self { layout, lock, prefix }))
    }

    /// The chain of a `chains add` that has not ended.
    pub fn unfinished(&self) -> Option<ChainId> {
        fs::read_to_string(self.layout.run().join(UNFINISHED)).ok()?.parse().ok()
    }

    pub fn set_unfinished(&self, chain: Option<ChainId>) -> Result<()> {
        let text = chain.map(|chain| chain.to_string()).unwrap_or_default();
        replace(&self.layout.run().join(UNFINISHED), &text, PUBLIC_MODE)
    }

    /// Lets other commands change the files.
    pub fn unlock(&self) -> Result<()> {
        Ok(self.lock.unlock()?)
    }

    /// Makes the keys that are missing.
    pub fn validator_keys(&self, chain: ChainId, count: u16) -> Result<Vec<PublicKey>> {
        (0..count).map(|validator| self.validator_key(chain, validator)).collect()
    }

    /// Makes the key if it is missing.
    pub fn validator_key(&self, chain: ChainId, validator: u16) -> Result<PublicKey> {
        let name = validator_key_name(chain, validator);
        let path = self.layout.keys().join(&name);
        Ok(if path.exists() { public_key(&path)? } else { new_key(&self.layout, &name)?.public() })
    }

    pub fn add_nodes(&self, chain: ChainId, count: u16, birth: &str) -> Result<()> {
        if Topology::load(&self.layout.topology())?.chains().contains(&chain) {
            return Ok(());
        }
        self.add_replicas(chain, 0..count, Some(birth))
    }

    /// Gives a validator a node of its own. An added chain needs `birth`.
    pub fn add_validator(&self, chain: ChainId, validator: u16, birth: Option<&str>) -> Result<()> {
        if Topology::load(&self.layout.topology())?.node_of(chain, validator).is_some() {
            return Ok(());
        }
        self.add_replicas(chain, validator..validator + 1, birth)
    }

    /// Fails unless the node can take one more replica, of this chain.
    pub fn check_host(&self, name: &str, place: ReplicaPlace) -> Result<()> {
        let (topology, chain) = (Topology::load(&self.layout.topology())?, place.chain);
        let node = topology.node(name).with_context(|| format!("there is no node {name}"))?;
        let is_same_role = topology.nodes_of(chain).iter().all(|it| it.1.role == node.role);
        ensure!(is_same_role, "{name} is a {} and cannot host chain {chain}", node.role);
        let is_free = node.replicas.iter().all(|it| it.chain != chain || *it == place);
        ensure!(is_free, "{name} has a validator of chain {chain} already");
        Ok(())
    }

    /// Gives a node one more replica, and stops it so that the supervisor starts it with that.
    pub fn add_to_node(&self, name: &str, place: ReplicaPlace, birth: Option<&str>) -> Result<()> {
        let (layout, mut topology) = (&self.layout, Topology::load(&self.layout.topology())?);
        for node in topology.nodes.iter_mut().filter(|node| node.name == name) {
            node.replicas.retain(|it| *it != place);
            node.replicas.push(place);
        }
        topology.validate()?;
        if let Some(birth) = birth {
            replace(&layout.process(name).join(BIRTH_FILE), birth, PUBLIC_MODE)?;
        }
        self.change_config(name, place.chain, |config, replicas| {
            config.extend(birth.map(|_| ("birth".to_owned(), BIRTH_FILE.into())));
            replicas.push(replica_config(place));
        })?;
        self.write(&topology)?;
        if let Some(pid) = super::processes::running(&layout.pid_file(name), &layout.config(name)) {
            super::processes::terminate(pid);
        }
        Ok(())
    }

    /// `change` gets a node's settings, and its replicas without that of `chain`.
    fn change_config(
        &self,
        name: &str,
        chain: ChainId,
        change: impl FnOnce(&mut toml::Table, &mut Vec<toml::Value>),
    ) -> Result<()> {
        let path = self.layout.config(name);
        let mut config: toml::Table = read(&path)?.parse()?;
        let Some(toml::Value::Array(mut replicas)) = config.remove("replica") else {
            bail!("{} has no list of replicas", path.display());
        };
        let chain = toml::Value::from(i64::from(chain.get()));
        replicas.retain(|replica| replica.get("chain") != Some(&chain));
        change(&mut config, &mut replicas);
        config.insert("replica".to_owned(), replicas.into());
        replace(&path, &toml::to_string_pretty(&config)?, PUBLIC_MODE)
    }

    /// The topology is written last. The supervisor then starts the nodes.
    fn add_replicas(
        &self,
        chain: ChainId,
        validators: Range<u16>,
        birth: Option<&str>,
    ) -> Result<()> {
        let layout = &self.layout;
        let before = Topology::load(&layout.topology())?;
        let mut ports = FreePorts::beside(&before);
        let first = before.nodes.first().context("the topology has no node")?;
        let model: toml::Table = read(&layout.config(&first.name))?.parse()?;
        let shortcuts = model.get("shortcuts").and_then(toml::Value::as_bool).unwrap_or(true);
        let role = before.nodes_of(chain).first().map_or(NodeRole::ShardNode, |it| it.1.role);
        let mut topology = before.clone();
        for validator in validators {
            topology.nodes.push(NodeEntry {
                name: match role {
                    NodeRole::ShardNode => {
                        format!("{}shard-{chain}-{}", self.prefix, validator + 1)
                    }
                    NodeRole::HfAggregator => format!("{}hf-{}", self.prefix, validator + 1),
                },
                role,
                address: ports.next()?,
                http: ports.next()?,
                replicas: vec![ReplicaPlace { chain, validator }],
            });
        }
        topology.validate()?;
        let known = processes(&before);
        let new: Vec<_> =
            processes(&topology).into_iter().filter(|it| !known.contains(it)).collect();
        let mut used = Vec::new();
        for data in new.iter().map(|it| layout.process(&it.name).join(DATA)) {
            used.extend(data_dir::was_used(&data)?.then(|| quoted(&data)));
        }
        ensure!(
            used.is_empty(),
            "a node that the topology lacks has run on {}. If that was before a restore, move the \
             data away and repeat this command. Otherwise put the node back into topology.toml",
            used.join(", ")
        );
        for process in new {
            let directory = layout.process(&process.name);
            certificates::issue_for_node(layout, &topology, &process.name)?;
            let mut config = config(layout, &topology, &process, shortcuts)?;
            if let Some(birth) = birth {
                replace(&directory.join(BIRTH_FILE), birth, PUBLIC_MODE)?;
                config = format!("birth = {BIRTH_FILE:?}\n{config}");
            }
            replace(&layout.config(&process.name), &config, PUBLIC_MODE)?;
            match data_dir::create(&directory.join(DATA), Origin::New, []) {
                Ok(()) | Err(DataDirError::Exists(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        drop(ports);
        self.write(&topology)
    }

    /// Takes them out of the topology and of their nodes' configurations. The supervisor stops a node
    /// that has no other replica. Its files stay.
    pub fn remove_validators_that_left(self, chain: ChainId, now: &Validators) -> Result<()> {
        self.lock.lock()?;
        let mut topology = Topology::load(&self.layout.topology())?;
        for node in &mut topology.nodes {
            let has_left = |it: &mut ReplicaPlace| it.chain == chain && now.has_left(it.validator);
            if node.replicas.extract_if(.., has_left).count() > 0 && !node.replicas.is_empty() {
                self.change_config(&node.name, chain, |_, _| {})?;
            }
        }
        topology.nodes.retain(|node| !node.replicas.is_empty());
        self.write(&topology)
    }

    /// The supervisor then stops the nodes. Their files stay.
    pub fn remove_nodes(&self, chain: ChainId) -> Result<()> {
        let mut topology = Topology::load(&self.layout.topology())?;
        topology.nodes.retain(|node| node.replicas.iter().any(|place| place.chain != chain));
        self.write(&topology)
    }

    pub fn declare_bft(&self) -> Result<()> {
        self.write(&Topology { uses_bft: true, ..Topology::load(&self.layout.topology())? })
    }

    /// Fails with the last words of a node of this chain that has ended.
    pub fn check_nodes(&self, chain: ChainId) -> Result<()> {
        let topology = Topology::load(&self.layout.topology())?;
        topology.nodes_of(chain).into_iter().try_for_each(|(_, node)| self.check_log(node))
    }

    /// As [`LocalCluster::check_nodes`], for one validator.
    pub fn check_node(&self, chain: ChainId, validator: u16) -> Result<()> {
        let topology = Topology::load(&self.layout.topology())?;
        topology.node_of(chain, validator).map_or(Ok(()), |node| self.check_log(node))
    }

    fn check_log(&self, NodeEntry { name, role, .. }: &NodeEntry) -> Result<()> {
        let last = super::status::last_line(&self.layout.log(name));
        ensure!(
            fatal_error_in(&last, &role.to_string()).is_none(),
            "{name} does not start: {last}"
        );
        Ok(())
    }

    fn write(&self, topology: &Topology) -> Result<()> {
        replace(&self.layout.topology(), &toml::to_string_pretty(topology)?, PUBLIC_MODE)
    }
}
