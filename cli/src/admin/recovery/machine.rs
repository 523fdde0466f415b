//! The units and files of this machine that a recovery touches.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use tributary_chain::topology::LedgerTopology;
use tributary_host::NodeConfig;
use tributary_host::backup::{Backup, Roots};
use tributary_ledger::Genesis;
use tributary_observer::ObserverConfig;
use tributary_service::Topology;
use tributary_service::address::Host;
use tributary_service::settings::load_from;
use tributary_service::topology::stored::StoredTopology;

use crate::admin::backup::place::restore_observer;
use crate::admin::deploy::files::Holder;
use crate::admin::local_nodes::own_nodes;
use crate::admin::machines::local_addresses;
use crate::admin::machines::machine::{machine_of, machine_of_name};
use crate::cluster::layout::Layout;
use crate::directory::{self, INSTALLED};
use crate::features::charter::anchor::ca_file;

const INSTALLED_STATE: &str = "/var/lib/tributary";
const BACKUP_AUDITOR: &str = "/etc/tributary-backup/auditor";
const BACKUP_STATE: &str = "/var/lib/tributary-backup";

pub fn is_installed(layout: &Layout) -> bool {
    matches!((layout.root().canonicalize(), fs::canonicalize(INSTALLED)), (Ok(own), Ok(it)) if own == it)
}

pub fn state_directory(layout: &Layout) -> PathBuf {
    let usual = if is_installed(layout) { Path::new(INSTALLED_STATE) } else { layout.root() };
    tributary_service::tls::state_directory().unwrap_or_else(|| usual.to_owned())
}

/// All but those of gateway and backup.
pub fn ledger_units(layout: &Layout) -> Vec<String> {
    directory::units(layout.root()).into_iter().chain(unit(layout, "observer")).collect()
}

pub fn gateway_unit(layout: &Layout) -> Option<String> {
    unit(layout, "gateway")
}

pub fn backup_unit(layout: &Layout) -> Option<String> {
    (is_installed(layout) && Path::new(BACKUP_AUDITOR).exists())
        .then(|| "tributary-backup".to_owned())
}

fn unit(layout: &Layout, role: &str) -> Option<String> {
    layout.root().join(format!("{role}.toml")).exists().then(|| format!("tributary@{role}"))
}

/// This machine's nodes, if `ledger` is the backup's topology.
pub fn nodes(layout: &Layout, ledger: Option<&LedgerTopology>) -> Result<Vec<NodeConfig>> {
    let (path, has) = (layout.topology(), |it: &Holder| layout.root().join(it.config()).exists());
    if !path.exists() && !Holder::NODES.iter().any(has) {
        return Ok(Vec::new());
    }
    let mut restored = Topology::read_file(&path)?;
    if let Some(ledger) = ledger {
        restored = restored.with_ledger(ledger);
    }
    let nodes = own_nodes(layout, &restored)?;
    for NodeConfig { name, .. } in &own_nodes(layout, &Topology::read(&path)?)? {
        ensure!(
            nodes.iter().any(|it| it.name == *name),
            "the backup lacks {name}. Stop this machine, and let it join again under a new name"
        );
    }
    Ok(nodes)
}

/// The `given` hosts, and the moves since the backup, which a restore must not undo.
pub fn moved_hosts(
    layout: &Layout,
    ledger: Option<&LedgerTopology>,
    given: &[(String, Host)],
) -> Result<BTreeMap<String, Host>> {
    if given.is_empty() && !layout.topology().exists() {
        return Ok(BTreeMap::new());
    }
    let listed = || ledger.into_iter().flat_map(|it| &it.processes);
    let mut hosts = local_addresses::hosts(layout.root())?;
    for (name, _) in given {
        let is_known =
            hosts.contains_key(name) || listed().any(|it| machine_of(it) == name.as_str());
        ensure!(is_known, "there is no machine {name}: see --address");
    }
    let own = StoredTopology::of(&layout.topology()).newest().map(|it| it.topology.serial);
    let is_newer = own > ledger.map(|it| it.serial);
    // An override for NAT is no move, and must not be published as one.
    for kept in local_addresses::overrides(layout.root())?.iter().filter(|it| !it.is_offline) {
        hosts.remove(machine_of_name(&kept.process));
    }
    hosts.retain(|name, host| {
        let prefix = format!("{host}:");
        let old = listed().find(|it| machine_of(it) == name.as_str());
        let old = old.map(|it| it.address.as_ref().unwrap_or(&it.http).to_string());
        is_newer && old.map_or(ledger.is_none(), |it| !it.starts_with(&prefix))
    });
    hosts.extend(given.iter().cloned());
    Ok(hosts)
}

pub fn set_hosts(layout: &Layout, hosts: &BTreeMap<String, Host>) -> Result<()> {
    for root in directories(layout)? {
        if !hosts.is_empty() && Layout::new(&root).topology().exists() {
            local_addresses::set_offline(&root, hosts)?;
        }
    }
    Ok(())
}

/// Makes the machine forget the validators, CAs and topology of the lost history.
pub fn reset_trust(layout: &Layout, roots: &Roots, genesis: &Genesis) -> Result<()> {
    for root in directories(layout)? {
        roots.install(&ca_file(&root)?, &Layout::new(&root).topology(), genesis)?;
        remove_all(&root, "trust")?;
    }
    for process in entries(layout.root())?.iter().filter(|it| it.join("config.toml").exists()) {
        remove_all(process, "trust")?;
    }
    if backup_unit(layout).is_some() {
        remove_all(Path::new(BACKUP_STATE), "proof")?;
    }
    remove_all(&state_directory(layout), "trust")
}

/// Spares this machine's observers the replay from the genesis.
pub fn restore_observers(layout: &Layout, backup: &Backup) -> Result<()> {
    let mut files = vec![layout.root().join(Holder::Observer.config())];
    if layout.topology().exists() {
        let listed = Topology::read(&layout.topology())?.observers;
        files.extend(listed.iter().map(|it| layout.config(&it.name)));
    }
    for file in files.iter().filter(|it| it.exists()) {
        let config: ObserverConfig = load_from(file, std::env::vars(), &[])?;
        if config.topology.is_some() {
            restore_observer(backup, file)?;
        }
    }
    Ok(())
}

/// Those that can have an anchor and a topology of their own.
fn directories(layout: &Layout) -> Result<Vec<PathBuf>> {
    let mut all = entries(&layout.institutions())?;
    all.retain(|member| Layout::new(member).client().exists());
    all.push(layout.root().to_owned());
    all.extend(backup_unit(layout).map(|_| PathBuf::from(BACKUP_AUDITOR)));
    Ok(all)
}

fn remove_all(folder: &Path, extension: &str) -> Result<()> {
    for file in entries(folder)? {
        if file.extension().is_some_and(|it| it == extension) {
            let removed =
                fs::remove_file(&file).and_then(|()| tributary_files::sync_directory(folder));
            removed.with_context(|| format!("cannot remove {}", file.display()))?;
        }
    }
    Ok(())
}

/// Empty if there is no such folder.
pub fn entries(folder: &Path) -> Result<Vec<PathBuf>> {
    if !folder.is_dir() {
        return Ok(Vec::new());
    }
    let failed = || format!("cannot list {}", folder.display());
    let all = folder.read_dir().with_context(failed)?;
    all.map(|entry| entry.map(|it| it.path()).with_context(failed)).collect()
}

/// Only for a blocking task of the runtime.
pub fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Handle::current().block_on(future)
}
