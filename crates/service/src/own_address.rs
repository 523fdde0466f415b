//! Lets a process follow its machine to another address.
//!
//! It never falls back on all interfaces: if a private one came up late, the metrics would be public.

use std::error::Error;
use std::io;
use std::net::{IpAddr, UdpSocket};
use std::path::{Path, PathBuf};

use tributary_chain::topology::LedgerTopology;
use tributary_ledger::Genesis;
use tributary_ledger::proof::TopologyProof;

use crate::topology::addresses::{ProcessAddress, for_each_address, machine_of_name};
use crate::topology::stored::StoredTopology;
use crate::topology_file::{CHECK_INTERVAL, in_use};
use crate::{Address, Topology};

#[derive(Debug, thiserror::Error)]
pub enum OwnAddressError {
    #[error(
        "this machine does not have {ip}, the address of {own}. If it has moved, run here: \
         tributary machines set-address {machine} NEW_ADDRESS. Behind NAT, give its own address and add --nat"
    )]
    NotHere { own: String, machine: String, ip: IpAddr },
    #[error("{own} has moved to {ip}, and ends to start there")]
    Moved { own: String, ip: IpAddr },
}

/// Whether this machine has the address. Nothing is sent.
#[must_use]
pub fn is_here(ip: IpAddr) -> bool {
    !UdpSocket::bind((ip, 0)).is_err_and(|error| error.kind() == io::ErrorKind::AddrNotAvailable)
}

/// Call it before a start. If the machine lacks the address of the process `own`, `ask` gets the nodes
/// of the other machines and the known proof, and the newer proof that it returns is stored.
///
/// # Errors
/// [`OwnAddressError::NotHere`] if the machine still lacks the address.
pub fn find(
    topology_file: &Path,
    own: &str,
    genesis_file: &Path,
    ask: impl FnOnce(&Genesis, &Topology, Option<&TopologyProof>) -> io::Result<Option<TopologyProof>>,
) -> Result<(), OwnAddressError> {
    let missing = || {
        // The start itself reports a topology that cannot be read.
        let topology = Topology::read(topology_file).ok()?;
        let addresses = topology.addresses().filter(|it| it.1 == own);
        addresses.filter_map(|it| it.0.ip()).find(|ip| !is_here(*ip))
    };
    if missing().is_none() {
        return Ok(());
    }
    let (stored, machine) = (StoredTopology::of(topology_file), machine_of_name(own));
    let learn = || -> Result<(), Box<dyn Error>> {
        let genesis = Genesis::from_json(&std::fs::read(genesis_file)?)?;
        let is_first = !stored.paths().any(|it| it.exists());
        let mut others = Topology::load(topology_file)?;
        others.nodes.retain(|it| machine_of_name(&it.name) != machine);
        let Some(proof) = ask(&genesis, &others, stored.newest().as_ref())? else { return Ok(()) };
        let former = match is_first && proof.topology.serial > 1 {
            true => {
                missed_move(Topology::read_file(topology_file)?, &proof.topology, machine, is_here)
            }
            false => Vec::new(),
        };
        Ok(stored.store_with(&proof, &genesis, former)?)
    };
    if let Err(error) = learn() {
        tracing::warn!("cannot learn whether {own} has moved: {error}");
    }
    let Some(ip) = missing() else { return Ok(()) };
    Err(OwnAddressError::NotHere { own: own.to_owned(), machine: machine.to_owned(), ip })
}

/// The former addresses of a machine that has never seen the ledger's topology: those of its own that it
/// lacks, while it has the ledger's. Any other difference may be meant, as behind NAT.
fn missed_move(
    mut file: Topology<Address>,
    ledger: &LedgerTopology,
    machine: &str,
    is_here: impl Fn(IpAddr) -> bool,
) -> Vec<ProcessAddress> {
    let mut former = Vec::new();
    for_each_address(&mut file, Some(ledger), |name, written, listed| {
        if machine_of_name(name) == machine
            && written.ip().is_some_and(|ip| !is_here(ip))
            && listed.and_then(|it| it.ip()).is_some_and(&is_here)
        {
            tracing::info!("{name} has left {written}, which its topology file still has");
            former.push((name.to_owned(), written.clone()));
        }
    });
    former
}

/// Runs until the process has another HTTP address than `listening`, and the machine has that one. A
/// process that listens on all interfaces needs no watch.
///
/// # Errors
/// [`OwnAddressError::Moved`], so that the process ends and its supervisor starts it again.
pub async fn watch(
    topology_file: PathBuf,
    own: String,
    listening: IpAddr,
) -> Result<(), OwnAddressError> {
    if listening.is_unspecified() {
        return Ok(());
    }
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let Some(ip) = http_of(&in_use().topology, &own).map(|it| it.ip()) else { continue };
        // If the proof could not be stored, the next start would be at the old address again.
        let is_stored = || {
            let stored = Topology::read(&topology_file).ok().and_then(|it| http_of(&it, &own));
            stored.is_some_and(|it| it.ip() != Some(listening))
        };
        if ip != listening && !ip.is_unspecified() && is_here(ip) && is_stored() {
            return Err(OwnAddressError::Moved { own, ip });
        }
    }
}

/// It is the last of a process's addresses.
fn http_of<A: Clone + Into<Address>>(topology: &Topology<A>, own: &str) -> Option<A> {
    topology.addresses().filter(|it| it.1 == own).last().map(|it| it.0.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topology::addresses::tests::{file, ledger};

    #[test]
    fn a_first_proof_drops_no_override_that_can_work() {
        let (written, listed) = ("127.0.0.1", "127.0.0.2");
        let dropped = |machine: &str, here: &[&str]| {
            let is_here = |ip: IpAddr| here.contains(&ip.to_string().as_str());
            missed_move(file(written), &ledger(listed), machine, is_here).len()
        };
        assert_eq!(dropped("bravo", &[listed]), 1);
        assert_eq!(dropped("bravo", &[written]), 0, "behind NAT");
        assert_eq!(dropped("bravo", &[]), 0, "behind NAT, before the interface is up");
        assert_eq!(dropped("bravo", &[written, listed]), 0, "with two interfaces");
        assert_eq!(dropped("alpha", &[listed]), 0, "on the machine that forwards to it");
    }
}
