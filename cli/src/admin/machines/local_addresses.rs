//! The addresses of machines, as this machine's files have them.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Result, ensure};
use tributary_reports::status::processes;
use tributary_service::Topology;
use tributary_service::address::Host;
use tributary_service::topology::addresses::{LocalAddresses, Override};
use tributary_service::topology::stored::StoredTopology;

use super::machine::machine_of_name;
use crate::admin::deploy::files::{MACHINE, Request};
use crate::cluster::layout::Layout;

/// By machine.
pub type Hosts = BTreeMap<String, Host>;

pub fn command(machine: &str, host: &Host) -> String {
    let machine = shlex::try_quote(machine).unwrap_or_default();
    format!("tributary machines set-address {machine} {host}")
}

/// `None` in a directory that `deploy` has not made.
pub fn own_machine(root: &Path) -> Result<Option<String>> {
    let path = root.join(MACHINE);
    path.exists().then(|| Request::load(&path).map(|it| it.name)).transpose()
}

/// Where this machine looks for each machine.
pub fn hosts(root: &Path) -> Result<Hosts> {
    let mut all = Hosts::new();
    for process in processes(&Topology::read(&Layout::new(root).topology())?) {
        let host = process.address.unwrap_or(process.http).host();
        all.entry(machine_of_name(&process.name).to_owned()).or_insert(host);
    }
    Ok(all)
}

/// Where this directory's files contradict the ledger.
pub fn overrides(root: &Path) -> Result<Vec<Override>> {
    let file = Layout::new(root).topology();
    let Some(proof) = StoredTopology::of(&file).newest() else { return Ok(Vec::new()) };
    let local = LocalAddresses::read(&file)?;
    let merged = local.merge(Topology::read_file(&file)?, Some(&proof.topology));
    Ok(local.overrides(&file, &merged, &proof.topology))
}

/// Checks no name, so that it works before a restore.
pub fn set_offline(root: &Path, hosts: &Hosts) -> Result<()> {
    check_reachable(hosts)?;
    Ok(LocalAddresses::set_offline(&Layout::new(root).topology(), hosts)?)
}

pub fn check_reachable(hosts: &Hosts) -> Result<()> {
    for host in hosts.values() {
        ensure!(host.is_reachable(), "no machine can be reached at {host}");
    }
    Ok(())
}
