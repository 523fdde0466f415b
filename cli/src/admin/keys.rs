//! `keys`: makes signing keys, tests them, and moves them into devices.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use clap::Subcommand;
use serde_json::json;
use tributary_chain::topology::ListedReplica;
use tributary_client::{PublicKey, load_genesis};
use tributary_host::NodeConfig;
use tributary_host::node_keys::NodeKeys;
use tributary_service::keys::{self, KeyUri, Signer};
use tributary_service::settings::load_from;
use tributary_service::topology::stored::StoredTopology;
use tributary_service::topology::{NodeRole, ReplicaPlace};

use crate::exit::tell;
use crate::output::{Format, Rows, print, print_line};

#[derive(Debug, Subcommand)]
pub enum KeysCommand {
    /// Make a signing key, and print its public key.
    New {
        /// The new key file. With a PKCS#11 URI instead, no file is written.
        #[arg(value_name = "FILE")]
        key: PathBuf,
        /// Make the key in the device that this PKCS#11 URI names. The file then has the URI.
        #[arg(long, value_name = "URI")]
        device: Option<String>,
    },
    /// Print the public key. A device must sign a test message first.
    Show {
        /// A key file or a PKCS#11 URI.
        key: PathBuf,
    },
    /// Put a file's key into an HSM, and replace the secret in the file by the URI.
    ///
    /// The public key stays the same. The key cannot be taken out of the device again.
    Move {
        /// The key file.
        file: PathBuf,
        /// The PKCS#11 URI that the key is to have.
        #[arg(long, value_name = "URI")]
        device: String,
    },
}

pub async fn run(command: KeysCommand, format: Format) -> Result<()> {
    let public = match command {
        KeysCommand::New { key, device: None } => keys::create(&key)?,
        KeysCommand::New { key, device: Some(uri) } => {
            keys::create_in_device(&key, &uri_for(&key, &uri)?)?
        }
        KeysCommand::Show { key } => tested(&key).await?,
        KeysCommand::Move { file, device } => {
            check_nothing_is_derived(&file)?;
            let public = keys::move_to_device(&file, &uri_for(&file, &device)?)?;
            tell("The key is in the device. A process uses it there from its next start on.");
            public
        }
    };
    print_key(public, format)
}

/// A node derives no key from a device, so a validator whose key follows from this file would be lost.
/// The settings of a deployed node are beside its keys.
fn check_nothing_is_derived(file: &Path) -> Result<()> {
    let roles = [NodeRole::ShardNode, NodeRole::HfAggregator];
    let settings = roles.map(|role| file.with_file_name(format!("{role}.toml")));
    for path in settings.iter().filter(|it| it.is_file()) {
        let config: NodeConfig = load_from(path, std::env::vars(), &[])?;
        let Some(proof) = StoredTopology::of(&config.topology).newest() else { continue };
        let Some(node) = proof.topology.process(&config.name) else { continue };
        let cluster = load_genesis(&config.genesis)?.hash();
        let alone =
            NodeConfig { validator_seed: Some(file.into()), replicas: Vec::new(), ..config };
        let keys = NodeKeys::open(&alone, cluster, |_| false)?;
        for &ListedReplica { chain, validator, key, .. } in &node.replicas {
            ensure!(
                keys.derived(ReplicaPlace { chain, validator }, key).is_none(),
                "nothing was moved: the key of validator {validator} of chain {chain} is derived from \
                 {}, and a node derives no key from a device. Replace that validator first",
                file.display()
            );
        }
    }
    Ok(())
}

/// The public key of a key that can sign now.
pub async fn tested(key: &Path) -> Result<PublicKey> {
    let signer = Signer::open(key)?;
    if let Some(device) = signer.device() {
        device.probe().await?;
    }
    Ok(signer.public())
}

pub fn print_key(key: PublicKey, format: Format) -> Result<()> {
    if format == Format::Table {
        return print_line!("{key}");
    }
    let mut rows = Rows::new(&["key"]);
    rows.push(vec![key.to_string()]);
    print(format, &rows, &json!({ "key": key }))
}

/// clap quotes the argument that it refuses.
pub fn hide_pin(error: clap::Error) -> clap::Error {
    let text = error.to_string();
    match keys::without_pin(&text) {
        cut if cut == text => error,
        cut => clap::Error::raw(error.kind(), format!("{}\n", cut.trim_start_matches("error: "))),
    }
}

fn uri_for(file: &Path, uri: &str) -> Result<KeyUri> {
    ensure!(!keys::is_uri(file), "with --device, the first argument is a file and no URI");
    Ok(uri.parse()?)
}
