//! `backup`: copies a running cluster, verifies the copy, and restores nodes from it.

use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use clap::{Args, Subcommand};
use serde_json::json;
use tributary_client::{ClientConfig, load_genesis};
use tributary_host::backup::{self, Backup, Manifest};
use tributary_service::Topology;
use tributary_service::keys::write_seed;
use tributary_transport::Role;

use crate::cluster::layout::Layout;
use crate::exit::tell;
use crate::node::local_config;
use crate::output::{Format, Rows, print};
use crate::status::topology;
use crate::times::iso;

#[derive(Debug, Subcommand)]
pub enum BackupCommand {
    /// Write a new key for backups to a file that does not exist yet.
    NewKey { file: PathBuf },
    /// Create a backup while the cluster runs, or add what is new. --cluster is an auditor's directory.
    Create(Place),
    /// Execute the whole backup again, and check its signatures and books. It needs only the genesis.
    Verify(Place),
    /// Make the data of this machine's nodes from a backup. Only for a cluster whose nodes are all lost.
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
    let open = |place: &Place| Backup::open(&place.directory, &place.key);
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
            (backup::restore(&open(place)?, id, &genesis()?, &own)?, "is restored on this machine")
        }
    };
    print_tips(&manifest, format)?;
    tell(&format!("Backup {} {done}.", manifest.id()));
    Ok(())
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
