//! The files and processes of a chain that is added to a local cluster. Each step can be repeated.

use std::fs::{self, File};
use std::path::Path;

use anyhow::{Context, Result, ensure};
use tributary_client::{ChainId, PublicKey};
use tributary_service::data_dir::{self, DataDirError, Origin};
use tributary_service::keys::read_signing_key;
use tributary_service::topology::{NodeEntry, NodeRole, ReplicaPlace, Topology};

use super::create::{DATA, config, new_key, validator_key_name};
use super::files::{PUBLIC_MODE, read, replace};
use super::layout::{Layout, processes};
use super::ports::FreePorts;
use super::{certificates, is_supervised};

const UNFINISHED: &str = "adding-chain";
const BIRTH_FILE: &str = "birth.json";

/// A cluster that `cluster up` runs on this machine. Only one command changes it at a time.
pub struct LocalCluster {
    layout: Layout,
    lock: File,
}

impl LocalCluster {
    /// `None` if no supervisor runs the cluster in this directory.
    pub fn open(root: &Path) -> Result<Option<Self>> {
        let layout = Layout::new(&root.canonicalize()?);
        if !is_supervised(&layout) {
            return Ok(None);
        }
        let lock = File::create(layout.run().join("change.lock"))?;
        lock.try_lock().context("another command is adding or cancelling a chain here")?;
        Ok(Some(Self { layout, lock }))
    }

    /// The chain of a `chain add` that has not ended.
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
        let key = |validator| {
            let name = validator_key_name(chain, validator);
            let path = self.layout.keys().join(&name);
            let key = if path.exists() {
                read_signing_key(&path)?
            } else {
                new_key(&self.layout, &name)?
            };
            Ok(key.public())
        };
        (0..count).map(key).collect()
    }

    /// The topology is written last. The supervisor then starts the nodes.
    pub fn add_nodes(&self, chain: ChainId, count: u16, birth: &str) -> Result<()> {
        let (layout, mut ports) = (&self.layout, FreePorts::default());
        let before = Topology::load(&layout.topology())?;
        if before.chains().contains(&chain) {
            return Ok(());
        }
        let first = before.nodes.first().context("the topology has no node")?;
        let model: toml::Table = read(&layout.config(&first.name))?.parse()?;
        let shortcuts = model.get("shortcuts").and_then(toml::Value::as_bool).unwrap_or(true);
        let mut topology = before.clone();
        for validator in 0..count {
            topology.nodes.push(NodeEntry {
                name: format!("shard-{chain}-{}", validator + 1),
                role: NodeRole::ShardNode,
                address: ports.next()?,
                http: ports.next()?,
                replicas: vec![ReplicaPlace { chain, validator }],
            });
        }
        topology.validate()?;
        let known = processes(&before);
        for process in processes(&topology).into_iter().filter(|it| !known.contains(it)) {
            let directory = layout.process(&process.name);
            certificates::issue_for_node(layout, &process.name)?;
            fs::write(directory.join(BIRTH_FILE), birth)?;
            let config = config(&topology, &process, shortcuts)?;
            fs::write(layout.config(&process.name), format!("birth = {BIRTH_FILE:?}\n{config}"))?;
            match data_dir::create(&directory.join(DATA), Origin::New, []) {
                Ok(()) | Err(DataDirError::Exists(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        drop(ports);
        self.write(&topology)
    }

    /// The supervisor then stops the nodes. Their files stay.
    pub fn remove_nodes(&self, chain: ChainId) -> Result<()> {
        let mut topology = Topology::load(&self.layout.topology())?;
        topology.nodes.retain(|node| node.replicas.iter().any(|place| place.chain != chain));
        self.write(&topology)
    }

    /// Fails with the last words of a node of this chain that has ended.
    pub fn check_nodes(&self, chain: ChainId) -> Result<()> {
        let layout = &self.layout;
        for (_, NodeEntry { name, .. }) in Topology::load(&layout.topology())?.nodes_of(chain) {
            let last = super::status::last_line(&layout.log(name));
            ensure!(!last.starts_with("shard-node: "), "{name} does not start: {last}");
        }
        Ok(())
    }

    fn write(&self, topology: &Topology) -> Result<()> {
        replace(&self.layout.topology(), &toml::to_string_pretty(topology)?, PUBLIC_MODE)
    }
}
