//! Chooses between a machine's own addresses for the processes and the ledger's.
//!
//! The local address is that of `addresses.toml`, or else that of `topology.toml`. It overrides the
//! ledger's, unless the ledger has moved the process away from exactly this address. Such former
//! addresses are [stored](super::stored) beside the proof, because processes cannot write to `/etc`.
//! An address of `nat.toml` overrides all these, and no move ends it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::{Deserialize, Serialize};
use tributary_chain::topology::LedgerTopology;
use tributary_files::PUBLIC_MODE;
use tributary_ledger::proof::TopologyProof;

use super::stored::{StoreError, StoredTopology, at};
use super::{Topology, TopologyError};
use crate::address::{Address, Host};

/// Beside the topology file. `machines set-address --offline` writes it.
pub const OFFLINE_FILE: &str = "addresses.toml";
/// The same for `--nat`.
pub const NAT_FILE: &str = "nat.toml";
/// Most overrides that a process reports.
pub const OVERRIDES_MAX: usize = 64;
/// Beyond this, the oldest former addresses are forgotten.
const FORMER_MAX: usize = 8_192;
const SUFFIXES: [&str; 6] = ["-shard", "-hf", "-router", "-relay", "-observer", "-gateway"];

/// A process's name, and one of its addresses.
pub type ProcessAddress = (String, Address);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LocalAddresses {
    /// By machine.
    pub offline: BTreeMap<String, Host>,
    /// By machine. They are never published.
    pub nat: BTreeMap<String, Host>,
    /// Oldest first.
    pub former: Vec<ProcessAddress>,
}

/// A file gives a process another address than the ledger does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Override {
    pub process: String,
    pub file: PathBuf,
    /// Whether that is [`OFFLINE_FILE`].
    pub is_offline: bool,
    pub local: Address,
    pub ledger: Address,
}

/// `deploy` names a process after its machine. A process with another name counts as a machine of its own.
#[must_use]
pub fn machine_of_name(process: &str) -> &str {
    SUFFIXES.iter().find_map(|suffix| process.strip_suffix(suffix)).unwrap_or(process)
}

impl LocalAddresses {
    /// Missing files count as empty. Call it after reading the proof, which is written last.
    ///
    /// # Errors
    /// [`TopologyError`] if `addresses.toml` or `nat.toml` is unreadable or malformed.
    pub fn read(topology_file: &Path) -> Result<Self, TopologyError> {
        let read = |name| read_hosts(&topology_file.with_file_name(name));
        let former = StoredTopology::of(topology_file).former();
        Ok(Self { offline: read(OFFLINE_FILE)?, nat: read(NAT_FILE)?, former })
    }

    /// Makes this machine look for these machines at these hosts, even if the ledger has left them.
    ///
    /// # Errors
    /// [`StoreError::Io`].
    pub fn set_offline(
        topology_file: &Path,
        hosts: &BTreeMap<String, Host>,
    ) -> Result<(), StoreError> {
        write_hosts(topology_file, hosts, [OFFLINE_FILE, NAT_FILE])
    }

    /// The same whatever the ledger does later, until [`LocalAddresses::set_offline`] names the machine.
    ///
    /// # Errors
    /// [`StoreError::Io`].
    pub fn set_nat(topology_file: &Path, hosts: &BTreeMap<String, Host>) -> Result<(), StoreError> {
        write_hosts(topology_file, hosts, [NAT_FILE, OFFLINE_FILE])
    }

    /// Joins a topology file with the ledger's topology, and chooses each address.
    #[must_use]
    pub fn merge(
        &self,
        file: Topology<Address>,
        ledger: Option<&LedgerTopology>,
    ) -> Topology<Address> {
        let mut merged = ledger.into_iter().fold(file, |file, it| file.with_ledger(it));
        for_each_address(&mut merged, ledger, |name, address, listed| {
            if let Some(host) = self.offline.get(machine_of_name(name)) {
                *address = host.with_port(address.port());
            }
            if let Some(listed) = listed
                && self.former.iter().any(|it| it.0 == name && it.1 == *address)
            {
                *address = listed;
            }
            if let Some(host) = self.nat.get(machine_of_name(name)) {
                *address = host.with_port(address.port());
            }
        });
        merged
    }

    /// One for each process in which `merged` differs from the ledger.
    #[must_use]
    pub fn overrides(
        &self,
        topology_file: &Path,
        merged: &Topology<Address>,
        ledger: &LedgerTopology,
    ) -> Vec<Override> {
        let mut all: Vec<Override> = Vec::new();
        for_each_address(&mut merged.clone(), Some(ledger), |name, local, listed| {
            let Some(ledger) = listed.filter(|it| *it != *local) else { return };
            let [is_offline, is_nat] = [&self.offline, &self.nat].map(|hosts| {
                hosts.contains_key(machine_of_name(name)) && local.host() != ledger.host()
            });
            let file = match is_offline {
                true => topology_file.with_file_name(OFFLINE_FILE),
                false if is_nat => topology_file.with_file_name(NAT_FILE),
                false => topology_file.to_owned(),
            };
            let (process, local) = (name.to_owned(), local.clone());
            all.push(Override { process, file, is_offline, local, ledger });
        });
        all.dedup_by(|one, other| one.process == other.process);
        all
    }

    #[must_use]
    pub fn is_former(&self, address: &Address) -> bool {
        self.former.iter().any(|it| it.1 == *address)
    }

    /// A first proof shows no move: an address that differs from it may be meant, as behind NAT.
    pub fn note(&mut self, old: Option<&TopologyProof>, new: &TopologyProof) {
        if let Some(old) = old.filter(|old| old.version() < new.version()) {
            self.note_moves(&old.topology, &new.topology, old.epoch_ms != new.epoch_ms);
        }
    }

    /// A restore takes the ledger back, and must not undo what was set offline for it.
    pub(super) fn note_moves(
        &mut self,
        old: &LedgerTopology,
        new: &LedgerTopology,
        is_restore: bool,
    ) {
        let (mut left, present) = (addresses_of(old), addresses_of(new));
        left.retain(|it| !(present.contains(it) || is_restore && is_among(it, &self.offline)));
        self.add_former(left);
    }

    /// Does in memory what [`LocalAddresses::set_offline`] has done to the files.
    pub(crate) fn follow_offline(&mut self, hosts: &BTreeMap<String, Host>) {
        self.former.retain(|it| !is_among(it, hosts) || is_among(it, &self.offline));
        self.offline.clone_from(hosts);
    }

    pub(crate) fn add_former(&mut self, addresses: Vec<ProcessAddress>) {
        for address in addresses {
            if !self.former.contains(&address) {
                self.former.push(address);
            }
        }
        self.former.drain(..self.former.len().saturating_sub(FORMER_MAX));
    }
}

fn read_hosts(file: &Path) -> Result<BTreeMap<String, Host>, TopologyError> {
    let path = file.display().to_string();
    match fs::read_to_string(file) {
        Ok(text) => toml::from_str(&text)
            .map_err(|it| TopologyError::Malformed { path, reason: it.message().to_owned() }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(BTreeMap::new()),
        Err(source) => Err(TopologyError::Unreadable { path, source }),
    }
}

/// Puts the machines into one file, and takes them out of the other.
fn write_hosts(
    topology_file: &Path,
    hosts: &BTreeMap<String, Host>,
    [into, other]: [&str; 2],
) -> Result<(), StoreError> {
    if hosts.is_empty() {
        return Ok(());
    }
    let stored = StoredTopology::of(topology_file);
    let _locks = stored.lock_all()?;
    for name in [into, other] {
        let path = topology_file.with_file_name(name);
        let before = read_hosts(&path).map_err(io::Error::other).map_err(at(&path))?;
        let mut all = before.clone();
        all.retain(|machine, _| !hosts.contains_key(machine));
        if name == into {
            all.extend(hosts.clone());
            stored.forget_former(|it| is_among(it, hosts))?;
        }
        if all != before {
            let text = toml::to_string(&all).map_err(io::Error::other).map_err(at(&path))?;
            tributary_files::replace(&path, text, PUBLIC_MODE).map_err(at(&path))?;
        }
    }
    Ok(())
}

fn is_among((name, address): &ProcessAddress, hosts: &BTreeMap<String, Host>) -> bool {
    hosts.get(machine_of_name(name)) == Some(&address.host())
}

fn addresses_of(ledger: &LedgerTopology) -> Vec<ProcessAddress> {
    let listed = Topology::<Address>::default().with_ledger(ledger);
    listed.addresses().map(|(address, name)| (name.clone(), address.clone())).collect()
}

/// `visit` gets the process's name, the address, and what the ledger has in its place.
pub(crate) fn for_each_address(
    topology: &mut Topology<Address>,
    ledger: Option<&LedgerTopology>,
    mut visit: impl FnMut(&str, &mut Address, Option<Address>),
) {
    let Topology { nodes, routers, relays, observers, .. } = topology;
    let nodes = nodes.iter_mut().map(|it| (&it.name, Some(&mut it.address), &mut it.http));
    let routers = routers.iter_mut().map(|it| (&it.name, Some(&mut it.address), &mut it.http));
    let relays = relays.iter_mut().map(|it| (&it.name, None, &mut it.http));
    let observers = observers.iter_mut().map(|it| (&it.name, Some(&mut it.address), &mut it.http));
    for (name, address, http) in nodes.chain(routers).chain(relays).chain(observers) {
        let listed = ledger.and_then(|it| it.process(name));
        if let Some(address) = address {
            visit(name, address, listed.and_then(|it| it.address.as_ref()?.as_str().parse().ok()));
        }
        visit(name, http, listed.and_then(|it| it.http.as_str().parse().ok()));
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use tributary_chain::topology::{ListedProcess, ProcessKind};

    use super::*;

    pub(crate) fn ledger(host: &str) -> LedgerTopology {
        let relay = ListedProcess {
            name: "bravo-relay".parse().expect("a name"),
            kind: ProcessKind::Relay,
            address: None,
            http: format!("{host}:1").try_into().expect("an address"),
            institution: None,
            batch_key: None,
            replicas: Vec::new(),
        };
        LedgerTopology { serial: 2, processes: vec![relay], ..LedgerTopology::default() }
    }

    pub(crate) fn file(host: &str) -> Topology<Address> {
        Topology::<Address>::default().with_ledger(&ledger(host))
    }

    #[test]
    fn a_local_address_counts_until_the_ledger_leaves_it() {
        // The ledger begins at `a`.
        for (written, steps, expected, overriding) in [
            ("a", "move:b", "b", None),
            ("nat", "move:b", "nat", Some("topology.toml")),
            ("a", "move:b move:a", "a", None),
            ("a", "nat:a move:b restore:a move:c", "a", Some(NAT_FILE)),
            ("a", "move:b offline:a nat:a", "a", Some(NAT_FILE)),
            ("a", "nat:a move:b offline:b", "b", None),
            ("a", "offline:b", "b", Some(OFFLINE_FILE)),
            ("nat", "offline:b move:b move:c", "c", None),
            ("a", "move:b offline:a", "a", Some(OFFLINE_FILE)),
            ("a", "move:b offline:b restore:a", "b", Some(OFFLINE_FILE)),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let (path, mut now) = (folder.path().join("topology.toml"), ledger("a"));
            for (step, host) in steps.split(' ').map(|it| it.split_once(':').unwrap()) {
                let hosts = [("bravo".to_owned(), Host::parse(host).unwrap())].into();
                if step == "offline" {
                    LocalAddresses::set_offline(&path, &hosts).unwrap();
                } else if step == "nat" {
                    LocalAddresses::set_nat(&path, &hosts).unwrap();
                } else {
                    let mut local = LocalAddresses::read(&path).unwrap();
                    local.note_moves(&now, &ledger(host), step == "restore");
                    crate::topology::stored::write_former(&path, &local.former).unwrap();
                    now = ledger(host);
                }
            }
            let local = LocalAddresses::read(&path).unwrap();
            let merged = local.merge(file(written), Some(&now));
            assert_eq!(merged, file(expected), "{steps}");
            let named = local.overrides(&path, &merged, &now).pop().map(|it| it.file);
            assert_eq!(named, overriding.map(|it| folder.path().join(it)), "{steps}");
        }
    }
}
