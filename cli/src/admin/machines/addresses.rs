//! Changes the addresses of machines: in the ledger, or without a quorum on this machine alone.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Error, Result, ensure};
use clap::Args;
use tributary_client::{Client, ConnectError, ListedAddress, ListedProcess};
use tributary_reports::status::view::{ProcessView, State};
use tributary_service::Address;
use tributary_service::address::Host;
use tributary_service::own_address::is_here;
use tributary_service::topology::addresses::LocalAddresses;

use super::listing::Listing;
use super::local_addresses::{
    Hosts, check_reachable, command, hosts, overrides, own_machine, set_offline,
};
use super::machine::{check_known, machine_of, machine_of_name};
use super::plan::DryRun;
use crate::admin::status::{RETRY_PAUSE, look_at_processes};
use crate::cluster::layout::Layout;
use crate::connect::connect;
use crate::directory::Kind;
use crate::exit::tell;
use crate::features::charter::consent::NeedsResolution;
use crate::output::{Format, Rows, print};

/// For systemd to start this machine's router at its new address.
const ROUTER_START_WAIT: Duration = Duration::from_secs(30);
/// For all processes to learn a topology. They ask twice a second.
const FOLLOW_WAIT: Duration = Duration::from_secs(10);

#[derive(Debug, Args)]
pub struct SetAddress {
    /// The machine's name.
    machine: String,
    /// Its new host name or IPv4 address.
    #[arg(value_parser = Host::parse)]
    address: Host,
    /// Change it only for this machine, and ask no other. For a cluster without a quorum.
    #[arg(long)]
    pub offline: bool,
    /// Reach it there from this machine, whatever the ledger says now or later. --offline ends that.
    #[arg(long, conflicts_with = "offline")]
    pub nat: bool,
    #[command(flatten)]
    dry_run: DryRun,
}

impl SetAddress {
    fn wanted(&self) -> Hosts {
        [(self.machine.clone(), self.address.clone())].into()
    }

    pub fn run_offline(&self, root: &Path, format: Format) -> Result<()> {
        let (Self { machine, address, .. }, mut all) = (self, hosts(root)?);
        ensure!(
            Kind::of(Layout::of_whole(root).root()) != Kind::Local,
            "a local cluster is one machine"
        );
        let names = Vec::from_iter(all.keys().cloned()).join(", ");
        ensure!(
            all.remove(machine).is_some(),
            "there is no machine {machine}. The machines: {names}"
        );
        check_reachable(&self.wanted())?;
        // No error, so that two machines can swap their addresses.
        if let Some((other, _)) = all.iter().find(|it| it.1 == address) {
            tell(&format!("warning: {other} is at {address} too."));
        }
        if self.nat && !self.dry_run.dry_run {
            LocalAddresses::set_nat(&Layout::new(root).topology(), &self.wanted())?;
            tell(&format!("This machine now looks for {machine} at {address}, also after a move."));
        } else if !self.dry_run.dry_run {
            set_offline(root, &self.wanted())?;
            tell(&format!(
                "This machine now looks for {machine} at {address}. If the ledger has another address, \
                 repeat this on the other machines, and once the cluster runs: tributary machines publish"
            ));
        }
        all.extend(self.wanted());
        let mut rows = Rows::new(&["machine", "address"]);
        for (name, host) in &all {
            rows.push(vec![name.clone(), host.to_string()]);
        }
        print(format, &rows, &all)
    }

    /// On the machine that has moved, its router may be the only one, and must start first.
    pub async fn connect(&self, root: &Path) -> Result<Client> {
        let has = |host: &Host| host.with_port(0).ip().map(is_here);
        let has_moved = own_machine(root)?.as_ref() == Some(&self.machine)
            && hosts(root)?.get(&self.machine).and_then(has) == Some(false)
            && has(&self.address) != Some(false);
        let mut deadline = Instant::now();
        if has_moved && !self.dry_run.dry_run {
            set_offline(root, &self.wanted())?;
            tell(&format!("This machine's processes now start at {}.", self.address));
            deadline += ROUTER_START_WAIT;
        }
        loop {
            match connect(root).await {
                Err(error) if error.is::<ConnectError>() && Instant::now() < deadline => {}
                connected => return connected,
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    pub async fn run(&self, listing: &mut Listing<'_>) -> Result<Vec<ListedProcess>> {
        let (Self { machine, address, .. }, root) = (self, listing.root);
        let before = listing.present_with(&LocalAddresses::default()).await?;
        check_known(&before, machine)?;
        let after = change(listing, &before, &self.wanted(), self.dry_run).await?;
        if self.dry_run.dry_run {
            return Ok(after);
        }
        tell(&format!(
            "{machine} is now at {address}. Its processes move there once the machine has that address.\n\
             Update what does not follow the ledger: firewalls, Prometheus, clients with fixed routers, \
             and the topology.toml of programs up to release 0.3.\n\
             On machines that must keep the old address, as behind NAT, set it with --nat."
        ));
        match overrides(root)?.iter().find(|it| machine_of_name(&it.process) == machine) {
            Some(found) if found.is_offline => set_offline(root, &self.wanted())?,
            Some(found) => tell(&format!(
                "warning: {} still has {machine} at {}. Unless that is meant, as behind NAT, run: {}",
                found.file.display(),
                found.local,
                command(machine, address) + " --offline"
            )),
            None => {}
        }
        Ok(after)
    }

    /// Names the other way if the ledger cannot be changed. The error stays, and so its exit code.
    pub fn advise(&self, error: Error) -> Error {
        if error.is::<ConnectError>()
            || error.is::<tributary_client::AskError>()
            || error.to_string().contains("rules upgrade")
        {
            let line = command(&self.machine, &self.address);
            tell(&format!("To do without the ledger, run on every machine: {line} --offline"));
        }
        error
    }
}

/// Commits what only this machine's files have, with the offline addresses that still count.
pub async fn publish(listing: &mut Listing<'_>, dry_run: DryRun) -> Result<Vec<ListedProcess>> {
    let (client, in_use) = (listing.client, hosts(listing.root)?);
    let mut wanted = LocalAddresses::read(&Layout::new(listing.root).topology())?.offline;
    wanted.retain(|machine, host| in_use.get(machine) == Some(&*host));
    let before = listing.present_with(&LocalAddresses::default()).await?;
    drop_unconfirmed(listing.root, &mut wanted).await?;
    let error = match change(listing, &before, &wanted, dry_run).await {
        Err(error) if error.is::<NeedsResolution>() => error,
        result => return result,
    };
    // A member moves its own machines without a resolution.
    let (listed, owners) = (listing.ledger().processes, client.trust_list());
    wanted.retain(|machine, _| {
        let process = listed.iter().find(|it| machine_of(it) == machine);
        let owner = process.and_then(|it| owners.as_ref()?.owner_of(it.name.as_str()));
        owner.is_some_and(|it| it.institution == client.institution())
    });
    let own = with_hosts(listed.clone(), &wanted)?;
    // One of them may take an address that another member's machine has yet to leave.
    if own != listed && listing.describe(&own).is_ok() {
        listing.commit(&own).await?;
        tell("Your own machines' addresses are published. The other members can publish theirs.");
    }
    Err(error)
}

/// No file tells whether an offline address is newer than the ledger's. So it replaces that only if the
/// machine answers there.
async fn drop_unconfirmed(root: &Path, wanted: &mut Hosts) -> Result<()> {
    let (mut silent, deadline) = (BTreeMap::new(), Instant::now() + FOLLOW_WAIT);
    for it in overrides(root)?.into_iter().filter(|it| it.is_offline) {
        silent.insert(machine_of_name(&it.process).to_owned(), it.ledger.host());
    }
    while !silent.is_empty() && Instant::now() < deadline {
        let view = look_at_processes(root).await?;
        // A hidden process does not count: a router may reach it at the ledger's address.
        for it in view.processes.iter().filter(|it| it.answers()) {
            silent.remove(machine_of_name(&it.name));
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
    for (machine, listed) in silent {
        let Some(host) = wanted.remove(&machine) else { continue };
        tell(&format!(
            "warning: {machine} does not answer at {host}, so the ledger keeps {listed}.\n\
             If the ledger is right, run: {} --offline\nOtherwise run: {}",
            command(&machine, &listed),
            command(&machine, &host)
        ));
    }
    Ok(())
}

/// A process gives up an address of its file only if it sees the ledger leave it. So a machine that the
/// ledger lacks is first listed at its old address.
async fn change(
    listing: &mut Listing<'_>,
    before: &[ListedProcess],
    hosts: &Hosts,
    DryRun { dry_run }: DryRun,
) -> Result<Vec<ListedProcess>> {
    let (after, ledger) = (with_hosts(before.to_vec(), hosts)?, listing.ledger());
    let effect = listing.describe(&after)?;
    if dry_run {
        tell(&effect);
        return Ok(after);
    }
    if before.iter().any(|it| !after.contains(it) && ledger.process(it.name.as_str()).is_none()) {
        listing.commit(before).await?;
        let stays = |it: &ProcessView| !hosts.contains_key(machine_of_name(&it.name));
        wait_until_followed(listing, |it| it.status.is_some() || stays(it)).await?;
    } else if after != before {
        // The ledger may have got the old address only a moment ago.
        wait_until_followed(listing, |it| it.status.is_some()).await?;
    }
    listing.commit(&after).await?;
    if after != before {
        // A moved machine that starts now asks a majority of the nodes for its address, and only once.
        wait_until_followed(listing, |it| serial_of(it).is_some()).await?;
    }
    Ok(after)
}

fn serial_of(process: &ProcessView) -> Option<u64> {
    process.status.as_ref()?.topology_serial
}

async fn wait_until_followed(
    listing: &Listing<'_>,
    counts: impl Fn(&ProcessView) -> bool,
) -> Result<()> {
    let (serial, deadline) = (Some(listing.ledger().serial), Instant::now() + FOLLOW_WAIT);
    let is_behind = |it: &&ProcessView| counts(it) && serial_of(it) < serial;
    loop {
        let view = look_at_processes(listing.root).await?;
        let Some(behind) = view.active_processes().find(is_behind) else { return Ok(()) };
        if Instant::now() >= deadline {
            let name = &behind.name;
            tell(&format!("warning: {name} may miss the move. `tributary status` will tell."));
            return Ok(());
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

fn with_hosts(mut processes: Vec<ListedProcess>, hosts: &Hosts) -> Result<Vec<ListedProcess>> {
    check_reachable(hosts)?;
    for process in &mut processes {
        let Some(host) = hosts.get(machine_of(process)) else { continue };
        for listed in process.address.iter_mut().chain([&mut process.http]) {
            let old: Address = listed.as_str().parse()?;
            *listed = ListedAddress::try_from(host.with_port(old.port()).to_string())?;
        }
    }
    Ok(processes)
}

/// Lets `new` processes take the addresses of the machine `old`, if that is silent. Links expect a name,
/// so neither is taken for the other.
pub async fn let_replace(
    listing: &mut Listing<'_>,
    all: &[ListedProcess],
    old: &str,
    new: &[ListedProcess],
) -> Result<()> {
    let shares = |new: &&ListedProcess| {
        machine_of(new) != old && all.iter().any(|it| machine_of(it) == old && it.http == new.http)
    };
    let Some(replacement) = new.iter().find(shares) else { return Ok(()) };
    let view = look_at_processes(listing.root).await?;
    let runs = |it: &ProcessView| machine_of_name(&it.name) == old && it.state != State::NoAnswer;
    ensure!(
        !view.processes.iter().any(runs),
        "{old} still runs at that address: switch it off first"
    );
    listing.may_share.push([old, machine_of(replacement)].map(str::to_owned));
    Ok(())
}
