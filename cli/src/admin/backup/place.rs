//! Opens a backup, shows where it ends, and gives restored data to their owners.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow, ensure};
use clap::Args;
use clap::builder::{OsStringValueParser, TypedValueParser as _};
use serde_json::json;
use tributary_client::load_genesis;
use tributary_host::NodeConfig;
use tributary_host::backup::{self, Backup, BackupError, Manifest, Replayed, Report, Start};
use tributary_objects::{Location, LocationError};
use tributary_observer::ObserverConfig;
use tributary_service::data_dir;
use tributary_service::settings::load_from;
use tributary_types::ChainId;

use crate::admin::owner::Owner;
use crate::output::{Format, Rows, print};
use crate::times::iso;

#[derive(Debug, Args)]
pub struct Place {
    /// The backup's directory, or s3://BUCKET/PREFIX?endpoint=URL&region=NAME&credentials=FILE.
    #[arg(value_parser = OsStringValueParser::new().try_map(parse_location))]
    pub directory: Location,
    /// The file of `backup new-key`.
    #[arg(long = "key-file", alias = "key", value_name = "FILE")]
    pub key: PathBuf,
}

/// A path need not be valid text.
pub fn parse_location(given: OsString) -> Result<Location, LocationError> {
    given.to_str().map_or_else(|| Ok(Location::Directory(given.clone().into())), str::parse)
}

pub fn open(place: &Place) -> Result<Backup> {
    Backup::open_at(&place.directory, &place.key).map_err(|error| match &error {
        BackupError::Io { source, .. } if source.kind() == ErrorKind::PermissionDenied => anyhow!(
            "{error}: run the command with plain `sudo`. A restore then gives the data to the user \
             of the nodes"
        ),
        _ => error.into(),
    })
}

/// Root can read any key and backup, but a node must own its data. Its user is the owner of its
/// signing keys, or else of the directory above its data.
pub fn hand_over(node: &NodeConfig) -> Result<()> {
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

pub fn restore_observer(backup: &Backup, config: &Path) -> Result<Report> {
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

pub fn print_tips(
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
