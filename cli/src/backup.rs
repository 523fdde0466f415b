//! `backup`: copies a running cluster, verifies the copy, and restores nodes from it.

use std::io::ErrorKind;
use std::path::PathBuf;

use anyhow::{Context as _, Result, anyhow, ensure};
use clap::{Args, Subcommand};
use serde_json::json;
use tributary_client::{ClientConfig, load_genesis};
use tributary_host::NodeConfig;
use tributary_host::backup::{self, Backup, BackupError, Manifest};
use tributary_service::Topology;
use tributary_service::keys::write_seed;
use tributary_transport::Role;

use crate::cluster::layout::Layout;
use crate::exit::tell;
use crate::node::local_config;
use crate::output::{Format, Rows, print};
use crate::owner::Owner;
use crate::status::topology;
use crate::times::iso;

#[derive(Debug, Subcommand)]
pub enum BackupCommand {
    /// Write a new key for backups to a file that does not exist yet.
    NewKey {
        /// The file for the key.
        file: PathBuf,
    },
    /// Create a backup while the cluster runs, or add what is new. --cluster is an auditor's directory.
    Create(Place),
    /// Execute the whole backup again, and check its signatures and books. It needs only the genesis.
    Verify(Place),
    /// Make the data of this machine's nodes from a backup. Only for a cluster whose nodes are all lost.
    ///
    /// Run it as root. It gives the data to the user who owns the nodes' keys.
    Restore {
        #[command(flatten)]
        place: Place,
        /// The backup's id. Every node of the cluster must be restored with the same one.
        #[arg(long)]
        id: String,
    },
}

#[derive(Debug, Args)]
pub struct Place {
    /// The backup's directory.
    directory: PathBuf,
    /// The file of `backup new-key`.
    #[arg(long, value_name = "FILE")]
    key: PathBuf,
}

pub async fn run(layout: Layout, command: BackupCommand, format: Format) -> Result<()> {
    tokio::task::spawn_blocking(move || run_blocking(&layout, &command, format)).await?
}

fn run_blocking(layout: &Layout, command: &BackupCommand, format: Format) -> Result<()> {
    let genesis = || load_genesis(&layout.genesis()).context("see --cluster");
    let (manifest, done) = match command {
        BackupCommand::NewKey { file } => {
            write_seed(file, &rand::random())?;
            tell("Keep a copy of the key elsewhere: a backup cannot be read without it.");
            return Ok(());
        }
        BackupCommand::Create(place) => (create(layout, &open(place)?)?, "is complete"),
        BackupCommand::Verify(place) => {
            (backup::verify(&open(place)?, &genesis()?)?, "is valid, and its books balance")
        }
        BackupCommand::Restore { place, id } => {
            let all = topology(layout, Topology::read)?.nodes;
            let own = all.iter().filter_map(|node| local_config(layout, node).transpose());
            let own = own.collect::<Result<Vec<_>>>()?;
            ensure!(!own.is_empty(), "{} has no node's configuration", layout.root().display());
            let restored = backup::restore(&open(place)?, id, &genesis()?, &own);
            // Also after a failure: an interrupted run may have completed the data of a node.
            let handed_over = own.iter().try_for_each(hand_over);
            let manifest = restored?;
            handed_over?;
            (manifest, "is restored on this machine")
        }
    };
    print_tips(&manifest, format)?;
    tell(&format!("Backup {} {done}.", manifest.id()));
    Ok(())
}

fn open(place: &Place) -> Result<Backup> {
    Backup::open(&place.directory, &place.key).map_err(|error| match &error {
        BackupError::Io { source, .. } if source.kind() == ErrorKind::PermissionDenied => anyhow!(
            "{error}: run the command with plain `sudo`. A restore then gives the data to the user \
             of the nodes"
        ),
        _ => error.into(),
    })
}

/// Root can read any key and backup, but a node must own its data. Its user is the owner of its
/// signing keys, or else of the directory above its data.
fn hand_over(node: &NodeConfig) -> Result<()> {
    let keys = node.replicas.iter().map(|replica| replica.key.as_path());
    let owner = keys.chain(node.data_dir.parent()).find_map(Owner::of);
    owner.map_or(Ok(()), |owner| owner.give_if_roots(&node.data_dir))
}

fn create(layout: &Layout, backup: &Backup) -> Result<Manifest> {
    let ClientConfig { credentials, genesis, .. } = ClientConfig::load(&layout.client())?;
    ensure!(
        credentials.identity().role == Role::Auditor,
        "a backup reads everything, so --cluster must be an auditor's directory: `tributary \
         certificates issue auditor backup --out DIR` makes one"
    );
    Ok(backup::take(backup, &genesis, &topology(layout, Topology::load)?, &credentials)?)
}

fn print_tips(manifest: &Manifest, format: Format) -> Result<()> {
    let (mut rows, mut chains) = (Rows::new(&["chain", "height", "time"]), Vec::new());
    for (chain, tip) in &manifest.tips {
        let (height, time) = (tip.header.height, iso(tip.header.time));
        chains.push(json!({ "chain": chain, "height": height, "time": time }));
        rows.push(vec![chain.to_string(), height.to_string(), time]);
    }
    print(format, &rows, &json!({ "id": manifest.id(), "chains": chains }))
}
