//! `backup salvage`: finds the survivors, and the certificates with which they are asked.

use std::path::PathBuf;

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use tributary_client::load_genesis;
use tributary_host::NodeConfig;
use tributary_host::backup::{self, BackupError, Report};
use tributary_ledger::Genesis;
use tributary_ledger::proof::TopologyProof;
use tributary_objects::Location;
use tributary_service::settings::load_from;
use tributary_service::topology::addresses::LocalAddresses;
use tributary_service::topology::stored::StoredTopology;
use tributary_service::topology::{NodeEntry, NodeRole, ObserverEntry};
use tributary_service::{Address, Topology};
use tributary_transport::{Credentials, Role};

use super::access::auditor;
use super::place::{Place, open};
use crate::admin::local_nodes::own_nodes;
use crate::admin::owner::Owner;
use crate::admin::status::topology;
use crate::cluster::layout::Layout;
use crate::exit::tell;
use crate::output::quoted;

/// Most times that the nodes are asked for the topology. Each answer can name further nodes.
const ROUNDS_MAX: usize = 8;

#[derive(Debug, Args)]
pub struct Sources {
    /// Ask this node or observer too, or at another address. Repeatable.
    #[arg(long, value_name = "NAME=ADDRESS", value_parser = parse_survivor)]
    survivor: Vec<(String, Address)>,
    /// Do not ask this node or observer. Repeatable.
    #[arg(long, value_name = "NAME")]
    without: Vec<String>,
    /// The configuration of another node whose certificate may be used, if there is no auditor. Repeatable.
    #[arg(long, value_name = "CONFIG")]
    as_node: Vec<PathBuf>,
}

fn parse_survivor(text: &str) -> Result<(String, Address), String> {
    let parts = text.split_once('=').filter(|it| !it.0.is_empty());
    let (name, address) =
        parts.ok_or("expected NAME=HOST:PORT, such as echo-shard=10.0.0.5:7001")?;
    Ok((name.to_owned(), address.parse::<Address>().map_err(|error| error.to_string())?))
}

pub fn run(layout: &Layout, place: &Place, sources: &Sources) -> Result<Report> {
    let genesis = load_genesis(&layout.genesis()).context("see --cluster")?;
    let store = open(place)?;
    let credentials = match auditor(layout) {
        Ok(config) => vec![config.credentials],
        // A charter admits no new auditor while the HF chain is down.
        Err(error) => {
            let own = of_nodes(layout, sources)?;
            ensure!(!own.is_empty(), "{error:#}. Or run this on the machine of a node");
            own
        }
    };
    // A new place has no manifest, and `salvage` reports one that is unreadable or of another cluster.
    let manifest = store.manifest().ok().filter(|it| it.cluster == genesis.hash());
    let of_backup = manifest.and_then(|it| it.topology().cloned());
    let all = learn_topology(layout, &genesis, &credentials[0], of_backup, sources)?;
    if credentials[0].identity().role != Role::Auditor && !all.observers.is_empty() {
        tell("warning: observers are asked only if --cluster is an auditor's directory");
    }
    for name in &sources.without {
        let is_known = all.node(name).is_some() || all.observer(name).is_some();
        ensure!(is_known, "the topology has no node or observer named {name}");
    }
    let report = backup::salvage(&store, &genesis, &all, &credentials, &sources.without);
    if let Err(error @ BackupError::InUse(_)) = &report {
        bail!("{error}: stop it first, with `systemctl stop tributary-backup`");
    }
    // Also after a failure: the backup's service could not continue among root's files.
    if let Location::Directory(path) = &place.directory
        && let Some(Err(error)) = Owner::of(path).map(|owner| owner.give(path))
    {
        tell(&format!("warning: {error:#}"));
    }
    Ok(report?)
}

/// The newest of this directory, the backup and all nodes. It is not stored, because the cut may lose it.
fn learn_topology(
    layout: &Layout,
    genesis: &Genesis,
    credentials: &Credentials,
    mut offered: Option<TopologyProof>,
    sources: &Sources,
) -> Result<Topology> {
    let path = layout.topology();
    let (file, mut known) = (Topology::read_file(&path)?, StoredTopology::of(&path).newest());
    let mut local = LocalAddresses::read(&path)?;
    for _ in 0..ROUNDS_MAX {
        let version = known.as_ref().map(TopologyProof::version);
        if let Some(newer) = offered.filter(|it| Some(it.version()) > version) {
            newer.verify(genesis).context("the newest topology is not valid")?;
            local.note(known.as_ref(), &newer);
            known = Some(newer);
        }
        let mut all = local.merge(file.clone(), known.as_ref().map(|it| &it.topology));
        sources.survivor.iter().cloned().for_each(|it| add_survivor(&mut all, it));
        let all = all.look_up_as("");
        let mut asked = all.clone();
        asked.nodes.retain(|it| !sources.without.contains(&it.name));
        offered = backup::topology_of_survivors(genesis, &asked, credentials, known.as_ref())?;
        if offered.is_none() {
            return Ok(all);
        }
    }
    bail!("the topology keeps changing: repeat this command when no `machines` command runs")
}

/// A salvage asks every process for every chain, and uses neither a node's role nor HTTP.
fn add_survivor(all: &mut Topology<Address>, (name, address): (String, Address)) {
    let http = address.clone();
    if let Some(node) = all.nodes.iter_mut().find(|it| it.name == name) {
        node.address = address;
    } else if all.observer(&name).is_some() || name.ends_with("observer") {
        all.observers.retain(|it| it.name != name);
        all.observers.push(ObserverEntry { name, address, http });
    } else {
        let (role, replicas) = (NodeRole::ShardNode, Vec::new());
        all.nodes.push(NodeEntry { name, role, address, http, replicas });
    }
}

fn of_nodes(layout: &Layout, sources: &Sources) -> Result<Vec<Credentials>> {
    let mut nodes = Vec::<NodeConfig>::new();
    for file in &sources.as_node {
        nodes.push(load_from(file, std::env::vars(), &[])?);
    }
    nodes.extend(own_nodes(layout, &topology(layout, Topology::read)?)?);
    let loaded =
        nodes.iter().map(|it| Credentials::load(&it.tls.ca, &it.tls.certificate, &it.tls.key));
    Ok(loaded.collect::<Result<_, _>>()?)
}

/// The end of the last line.
pub fn next_step(place: &Place, id: &str) -> String {
    let directory = match &place.directory {
        Location::Directory(path) => quoted(path),
        _ => "BUCKET".into(),
    };
    let key = quoted(&place.key);
    format!(
        "is valid, and its books balance. On every machine, run `sudo tributary recovery start {directory} \
         --key-file {key} --id {id}`"
    )
}
