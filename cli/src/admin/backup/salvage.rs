//! `backup salvage`: finds the certificates with which the survivors are asked.

use std::path::PathBuf;

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use tributary_client::load_genesis;
use tributary_host::NodeConfig;
use tributary_host::backup::{self, BackupError, Report};
use tributary_objects::Location;
use tributary_service::Topology;
use tributary_service::settings::load_from;
use tributary_service::topology::stored::StoredTopology;
use tributary_transport::Credentials;

use super::access::{auditor, newest_topology};
use super::place::{Place, open};
use crate::admin::local_nodes::local_config;
use crate::admin::owner::Owner;
use crate::admin::status::topology;
use crate::cluster::layout::Layout;
use crate::exit::tell;

#[derive(Debug, Args)]
pub struct Sources {
    /// Do not ask this node or observer. Repeatable.
    #[arg(long, value_name = "NAME")]
    without: Vec<String>,
    /// The configuration of another node whose certificate may be used, if there is no auditor. Repeatable.
    #[arg(long, value_name = "CONFIG")]
    as_node: Vec<PathBuf>,
}

pub fn run(layout: &Layout, place: &Place, sources: &Sources) -> Result<Report> {
    let genesis = load_genesis(&layout.genesis()).context("see --cluster")?;
    let store = open(place)?;
    // Without a quorum no node proves the topology, and the backup may know later machines than this
    // directory. A new place has no manifest, and `salvage` reports an unreadable one.
    if let Ok(manifest) = store.manifest()
        && let Some(proof) = manifest.topology()
    {
        let stored = StoredTopology::of(&layout.topology());
        if stored.newest().is_none_or(|known| known.version() < proof.version()) {
            stored.store(proof, &genesis).context("cannot use the backup's topology")?;
        }
    }
    let (all, credentials) = match auditor(layout) {
        Ok(config) => (newest_topology(layout, &config)?, vec![config.credentials]),
        // A charter admits no new auditor while the HF chain is down.
        Err(error) => {
            let (all, own) = (topology(layout, Topology::load)?, of_nodes(layout, sources)?);
            ensure!(!own.is_empty(), "{error:#}. Or run this on the machine of a node");
            if !all.observers.is_empty() {
                tell("warning: observers are asked only if --cluster is an auditor's directory");
            }
            (all, own)
        }
    };
    for name in &sources.without {
        let is_known = all.node(name).is_some() || all.observers.iter().any(|it| it.name == *name);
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

fn of_nodes(layout: &Layout, sources: &Sources) -> Result<Vec<Credentials>> {
    let mut nodes = Vec::<NodeConfig>::new();
    for file in &sources.as_node {
        nodes.push(load_from(file, std::env::vars(), &[])?);
    }
    for node in &topology(layout, Topology::read)?.nodes {
        nodes.extend(local_config(layout, node)?);
    }
    let loaded =
        nodes.iter().map(|it| Credentials::load(&it.tls.ca, &it.tls.certificate, &it.tls.key));
    Ok(loaded.collect::<Result<_, _>>()?)
}

/// The end of the last line.
pub fn next_step(place: &Place, id: &str) -> String {
    let directory = match &place.directory {
        Location::Directory(path) => path.to_string_lossy(),
        _ => "BUCKET".into(),
    };
    let [directory, key] = [directory, place.key.to_string_lossy()]
        .map(|it| shlex::try_quote(&it).unwrap_or_default().into_owned());
    format!(
        "is valid, and its books balance. On every machine, run `sudo tributary recovery start {directory} \
         --key-file {key} --id {id}`"
    )
}
