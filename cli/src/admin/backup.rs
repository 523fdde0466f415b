//! `backup`: copies a running cluster, verifies the copy, makes checkpoints in it, and restores nodes.

mod access;
pub mod place;
mod salvage;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use clap::{Args, Subcommand};
use serde_json::json;
use tributary_client::{ClientConfig, load_genesis};
use tributary_host::NodeConfig;
use tributary_host::backup::{
    self, Backup, BackupError, FollowOptions, Manifest, OldData, Repacked, Replayed, Report, Start,
};
use tributary_host::cluster::chains_of;
use tributary_service::Topology;
use tributary_service::data_dir::DataDirError;
use tributary_service::keys::write_seed;
use tributary_service::runtime::spawn_blocking;
use tributary_service::settings::load_from;
use tributary_service::topology::stored::StoredTopology;
use tributary_types::ChainId;

use self::access::{auditor, newest_topology};
use self::place::{Place, hand_over, open, print_tips, restore_observer};
use crate::admin::local_nodes::own_nodes;
use crate::admin::recovery::record::note_plain_restore;
use crate::admin::recovery::rehearse::{self, RehearseArguments};
use crate::admin::status::topology;
use crate::cluster::layout::Layout;
use crate::exit::tell;
use crate::output::{Format, Rows, print};

#[derive(Debug, Subcommand)]
pub enum BackupCommand {
    /// Write a new key for backups to a file that does not exist yet.
    NewKey {
        /// The file for the key.
        file: PathBuf,
    },
    /// Create a backup while the cluster runs, or add what is new. --cluster is an auditor's directory.
    Create {
        #[command(flatten)]
        place: Place,
        #[command(flatten)]
        following: Following,
    },
    /// Create or complete a backup from the nodes and observers that still run. It needs no quorum.
    ///
    /// For a chain that has lost most of its disks. Stop routers and relays, run this once, and then restore.
    /// Other chains are cut back to where all fit together. The cluster is only read.
    /// --cluster is an auditor's directory, or else the certificates of this machine's nodes are used.
    Salvage {
        #[command(flatten)]
        place: Place,
        #[command(flatten)]
        sources: salvage::Sources,
    },
    /// End the warning and the alert about a backup that you gave up. --cluster is its auditor's directory.
    ///
    /// Nothing is deleted. The next `backup create` starts the monitoring again.
    Forget,
    /// Execute the whole backup again, and check its signatures and books. It needs only the genesis.
    Verify {
        #[command(flatten)]
        place: Place,
        /// Execute only the blocks after each chain's checkpoint. Older ones are checked by their hashes.
        #[arg(long)]
        from_checkpoints: bool,
    },
    /// Store each chain's state in the backup, so that a restore begins there. It needs only the genesis.
    Checkpoint(Place),
    /// Try a restore in a scratch directory. It contacts no node, and only reads the backup.
    Rehearse(RehearseArguments),
    /// Make the data of this machine's nodes from a backup. For a chain that has lost most of its disks.
    ///
    /// Every node of the cluster must be restored, and payments after the backup are lost.
    /// Run it as root. It gives the data to the user who owns the nodes' keys.
    /// `recovery start` does this and the steps around it.
    Restore {
        #[command(flatten)]
        place: Place,
        /// The backup's id. Every node of the cluster must be restored with the same one.
        #[arg(long)]
        id: String,
        /// Load no checkpoint, and execute all blocks.
        #[arg(long)]
        from_genesis: bool,
    },
    /// Let an observer begin at the backup's last blocks, and not at the genesis, at its next start.
    RestoreObserver {
        #[command(flatten)]
        place: Place,
        /// The observer's configuration.
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
    },
    /// Make the packs that an archive lacks. The cluster may run meanwhile.
    Repack {
        #[command(flatten)]
        place: Place,
        /// The configuration of a node that uses the store. Its chains are looked at.
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
    },
}

#[derive(Debug, Args)]
pub struct Following {
    /// Keep running, and add what is new about every second.
    #[arg(long)]
    pub follow: bool,
    /// Make a checkpoint of each chain after this much time.
    #[arg(long, value_name = "DURATION", default_value = "1d", requires = "follow")]
    #[arg(value_parser = tributary_loadtest::parse_duration)]
    checkpoint_every: Duration,
    /// Make no checkpoints, because `backup checkpoint` runs elsewhere.
    #[arg(long, requires = "follow", conflicts_with = "checkpoint_every")]
    no_checkpoints: bool,
    /// Serve /metrics, /readyz and /healthz at this address.
    #[arg(long, value_name = "ADDRESS", requires = "follow")]
    http: Option<SocketAddr>,
}

pub async fn run(layout: Layout, command: BackupCommand, format: Format) -> Result<()> {
    spawn_blocking(move || run_blocking(&layout, &command, format)).await?
}

fn run_blocking(layout: &Layout, command: &BackupCommand, format: Format) -> Result<()> {
    let genesis = || load_genesis(&layout.genesis()).context("see --cluster");
    let next_step;
    let (Report { manifest, chains, warnings }, done) = match command {
        BackupCommand::NewKey { file } => {
            write_seed(file, &rand::random())?;
            tell("Keep a copy of the key elsewhere: a backup cannot be read without it.");
            return Ok(());
        }
        BackupCommand::Create { place, following } if following.follow => {
            return follow(layout, open(place)?, following);
        }
        BackupCommand::Create { place, .. } => {
            let manifest = create(layout, &open(place)?)?;
            (Report { manifest, chains: BTreeMap::new(), warnings: Vec::new() }, "is complete")
        }
        BackupCommand::Salvage { place, sources } => {
            let report = salvage::run(layout, place, sources)?;
            next_step = salvage::next_step(place, &report.manifest.id());
            (report, next_step.as_str())
        }
        BackupCommand::Forget => return forget(layout),
        BackupCommand::Verify { place, from_checkpoints } => {
            let start = if *from_checkpoints { Start::Checkpoint } else { Start::Genesis };
            let report = backup::verify_from(&open(place)?, &genesis()?, start)?;
            (report, "is valid, and its books balance")
        }
        BackupCommand::Checkpoint(place) => {
            let report = backup::checkpoint(&open(place)?, &genesis()?)?;
            (report, "has its checkpoints, each at the last block with a certified state root")
        }
        BackupCommand::Restore { place, id, from_genesis } => {
            let start = if *from_genesis { Start::Genesis } else { Start::Checkpoint };
            let own = own_nodes(layout, &topology(layout, Topology::read)?)?;
            ensure!(!own.is_empty(), "{} has no node's configuration", layout.root().display());
            let how = (start, OldData::Refuse);
            let restored = backup::restore_over(&open(place)?, id, &genesis()?, &own, how);
            // Also after a failure: an interrupted run may have completed the data of a node.
            let handed_over = own.iter().try_for_each(hand_over);
            if let Err(BackupError::DataDir(exists @ DataDirError::Exists(_))) = &restored {
                bail!(
                    "{exists}. A restore loses all payments since the backup. If you want that, \
                     stop the whole cluster and move the data directory of every node away"
                );
            }
            let restored = restored?;
            note_plain_restore(layout, &restored);
            handed_over?;
            (restored.report, "is restored on this machine")
        }
        BackupCommand::Rehearse(it) => {
            (rehearse::run(it, &genesis()?)?, "can be restored, and its books balance")
        }
        BackupCommand::RestoreObserver { place, config } => {
            (restore_observer(&open(place)?, config)?, "waits for the observer's next start")
        }
        BackupCommand::Repack { place, config } => return repack(&open(place)?, config, format),
    };
    print_tips(&manifest, &chains, format)?;
    chains.iter().for_each(|(chain, replayed)| tell(&describe(*chain, replayed)));
    warnings.iter().for_each(|warning| tell(&format!("warning: {warning}")));
    tell(&format!("Backup {} {done}.", manifest.id()));
    Ok(())
}

fn repack(backup: &Backup, config: &Path, format: Format) -> Result<()> {
    let node: NodeConfig = load_from(config, std::env::vars(), &[])?;
    let packs = node.packs.as_ref();
    let packs = packs.with_context(|| format!("{} has no section [packs]", config.display()))?;
    let proof = StoredTopology::of(&node.topology).newest();
    let chains = Vec::from_iter(chains_of(&node, proof.as_ref().map(|it| &it.topology)));
    let all = backup::repack(backup, &load_genesis(&node.genesis)?, packs, &chains)?;
    let (mut rows, mut listed) = (Rows::new(&["chain", "found", "made", "damaged"]), Vec::new());
    for (chain, Repacked { found, made, damaged }) in &all {
        let counts = [*found, *made, damaged.len() as u64].map(|count| count.to_string());
        rows.push([chain.to_string()].into_iter().chain(counts).collect());
        listed.push(json!({ "chain": chain, "found": found, "made": made, "damaged": damaged }));
    }
    print(format, &rows, &json!({ "chains": listed }))?;
    let damaged: Vec<_> = all.into_values().flat_map(|it| it.damaged).collect();
    damaged.iter().for_each(|sentence| tell(sentence));
    ensure!(damaged.is_empty(), "delete the refused packs, and repeat the command");
    Ok(())
}

fn create(layout: &Layout, backup: &Backup) -> Result<Manifest> {
    let config = auditor(layout)?;
    let nodes = newest_topology(layout, &config)?;
    backup::take(backup, &config.genesis, &nodes, &config.credentials).map_err(
        |error| match error {
            BackupError::Unavailable { .. } => {
                anyhow!(
                    "{error}. If its nodes have changed, update {}. If the chain has lost most of its \
                     disks, use `backup salvage`",
                    layout.topology().display()
                )
            }
            _ => error.into(),
        },
    )
}

fn forget(layout: &Layout) -> Result<()> {
    let config = auditor(layout)?;
    let nodes = newest_topology(layout, &config)?;
    let failures = backup::forget(&config.genesis, &nodes, &config.credentials)?.join("; ");
    ensure!(failures.is_empty(), "repeat the command, because not all nodes confirmed: {failures}");
    let name = &config.credentials.identity().name;
    tell(&format!("The nodes no longer report backups by \"{name}\"."));
    Ok(())
}

fn follow(layout: &Layout, backup: Backup, following: &Following) -> Result<()> {
    let ClientConfig { credentials, genesis, .. } = auditor(layout)?;
    topology(layout, Topology::read)?;
    let checkpoint_every = (!following.no_checkpoints).then_some(following.checkpoint_every);
    let options =
        FollowOptions { topology: layout.topology(), checkpoint_every, http: following.http };
    Ok(backup::follow(backup, genesis, credentials, options)?)
}

fn describe(chain: ChainId, Replayed { began, ended, executed, .. }: &Replayed) -> String {
    let start = match began.get() {
        0 => "the genesis".to_owned(),
        height => format!("its checkpoint of block {height}"),
    };
    let note = if ended.get() == 0 { " It is new, unused or cancelled." } else { "" };
    format!(
        "Chain {chain} began at {start}, and reached block {ended}. Executed blocks: {executed}.{note}"
    )
}
