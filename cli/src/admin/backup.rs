//! `backup`: copies a running cluster, verifies the copy, makes checkpoints in it, and restores nodes.

mod salvage;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use clap::builder::{OsStringValueParser, TypedValueParser as _};
use clap::{Args, Subcommand};
use serde_json::json;
use tributary_client::{ClientConfig, load_genesis};
use tributary_host::NodeConfig;
use tributary_host::backup::{
    self, Backup, BackupError, FollowOptions, Manifest, OldData, Repacked, Replayed, Report, Start,
};
use tributary_host::cluster::chains_of;
use tributary_objects::{Location, LocationError};
use tributary_observer::ObserverConfig;
use tributary_service::data_dir::{self, DataDirError};
use tributary_service::keys::write_seed;
use tributary_service::settings::load_from;
use tributary_service::topology::stored::StoredTopology;
use tributary_service::{Address, Topology};
use tributary_transport::Role;
use tributary_types::ChainId;

use crate::admin::node::local_config;
use crate::admin::owner::Owner;
use crate::admin::recovery::record::note_plain_restore;
use crate::admin::recovery::rehearse::{self, RehearseArguments};
use crate::admin::status::topology;
use crate::cluster::layout::Layout;
use crate::exit::tell;
use crate::output::{Format, Rows, print};
use crate::times::iso;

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
pub struct Place {
    /// The backup's directory, or s3://BUCKET/PREFIX?endpoint=URL&region=NAME&credentials=FILE.
    #[arg(value_parser = OsStringValueParser::new().try_map(parse_location))]
    pub(super) directory: Location,
    /// The file of `backup new-key`.
    #[arg(long = "key-file", alias = "key", value_name = "FILE")]
    pub(super) key: PathBuf,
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
    tokio::task::spawn_blocking(move || run_blocking(&layout, &command, format)).await?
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
            (backup::checkpoint(&open(place)?, &genesis()?)?, "has its checkpoints")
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

/// A path need not be valid text.
pub(super) fn parse_location(given: OsString) -> Result<Location, LocationError> {
    given.to_str().map_or_else(|| Ok(Location::Directory(given.clone().into())), str::parse)
}

pub(super) fn open(place: &Place) -> Result<Backup> {
    Backup::open_at(&place.directory, &place.key).map_err(|error| match &error {
        BackupError::Io { source, .. } if source.kind() == ErrorKind::PermissionDenied => anyhow!(
            "{error}: run the command with plain `sudo`. A restore then gives the data to the user \
             of the nodes"
        ),
        _ => error.into(),
    })
}

pub(super) fn own_nodes(layout: &Layout, all: &Topology<Address>) -> Result<Vec<NodeConfig>> {
    all.nodes.iter().filter_map(|node| local_config(layout, node).transpose()).collect()
}

/// Root can read any key and backup, but a node must own its data. Its user is the owner of its
/// signing keys, or else of the directory above its data.
pub(super) fn hand_over(node: &NodeConfig) -> Result<()> {
    let keys = node
        .replicas
        .iter()
        .map(|replica| replica.key.as_path())
        .chain(node.validator_seed.as_deref());
    let owner = keys.chain(node.data_dir.parent()).find_map(Owner::of);
    // The directory itself may be the user's already.
    let (root, [(_, database), (_, log)]) = (&node.data_dir, data_dir::disks(&node.data_dir));
    let files = [root.join("cluster"), data_dir::revocations(root)];
    let mut made =
        files.into_iter().chain([database, log, data_dir::restoring(root), root.clone()]);
    owner.map_or(Ok(()), |owner| made.try_for_each(|path| owner.give_if_roots(&path)))
}

pub(super) fn restore_observer(backup: &Backup, config: &Path) -> Result<Report> {
    let config: ObserverConfig = load_from(config, std::env::vars(), &[])?;
    ensure!(config.topology.is_some(), "a member's observer has no blocks, and needs no backup");
    let (genesis, data_dir) = (load_genesis(&config.genesis)?, &config.data_dir);
    let target = (data_dir.as_path(), config.packs.as_ref());
    let report = backup::restore_observer(backup, &genesis, target, Start::Checkpoint);
    // Also after a failure: root may have created the directory.
    let owner = [data_dir, &config.tls.key].into_iter().find_map(|path| Owner::of(path));
    let handed_over = owner.filter(|_| data_dir.exists()).map(|owner| owner.give(data_dir));
    let report = report?;
    handed_over.transpose().map(|_| report)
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
                anyhow!("{error}. If the chain has lost most of its disks, use `backup salvage`")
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

fn newest_topology(layout: &Layout, auditor: &ClientConfig) -> Result<Topology> {
    let ClientConfig { credentials, genesis, .. } = auditor;
    let stored = StoredTopology::of(&layout.topology());
    let (nodes, known) = (topology(layout, Topology::load)?, stored.newest());
    let learnt = backup::newer_topology(genesis, &nodes, credentials, known.as_ref())
        .map_err(anyhow::Error::from)
        .and_then(|newer| Ok(newer.iter().try_for_each(|it| stored.store(it, genesis))?));
    if let Err(error) = learnt {
        tell(&format!("warning: the backup asks the nodes of the last known topology: {error}"));
    }
    topology(layout, Topology::load)
}

fn follow(layout: &Layout, backup: Backup, following: &Following) -> Result<()> {
    let ClientConfig { credentials, genesis, .. } = auditor(layout)?;
    topology(layout, Topology::read)?;
    let checkpoint_every = (!following.no_checkpoints).then_some(following.checkpoint_every);
    let options =
        FollowOptions { topology: layout.topology(), checkpoint_every, http: following.http };
    Ok(backup::follow(backup, genesis, credentials, options)?)
}

fn auditor(layout: &Layout) -> Result<ClientConfig> {
    let config = ClientConfig::load(&layout.client())?;
    ensure!(
        config.credentials.identity().role == Role::Auditor,
        "a backup reads everything, so --cluster must be an auditor's directory: `tributary \
         certificates issue auditor backup --out DIR` makes one"
    );
    Ok(config)
}

pub(super) fn print_tips(
    manifest: &Manifest,
    replayed: &BTreeMap<ChainId, Replayed>,
    format: Format,
) -> Result<()> {
    let (mut rows, mut chains) = (Rows::new(&["chain", "height", "time"]), Vec::new());
    for (chain, tip) in &manifest.tips {
        let (height, time) = (tip.header.height, iso(tip.header.time));
        let mut entry = json!({ "chain": chain, "height": height, "time": time });
        if let Some(Replayed { began, ended, executed, damaged }) = replayed.get(chain) {
            entry["replay"] = json!({
                "began": began, "ended": ended, "executed": executed, "damaged_checkpoints": damaged,
            });
        }
        chains.push(entry);
        rows.push(vec![chain.to_string(), height.to_string(), time]);
    }
    let mut document = json!({ "id": manifest.id(), "chains": chains });
    if !manifest.missing.is_empty() {
        document["missing"] = json!(manifest.missing);
    }
    print(format, &rows, &document)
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
