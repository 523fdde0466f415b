//! `machines`: spreads the chains over the machines of a deployment, and replaces or removes one.
//!
//! The ledger has the topology ([`listing`]). A command makes a [`plan`] from it, and carries that out
//! one validator at a time ([`moves`]). It keeps no state of its own, so it can be killed and repeated.

mod batch_keys;
pub mod listing;
pub mod machine;
pub mod moves;
pub mod plan;
mod retire;

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use clap::Subcommand;
use tributary_client::{Client, ListedAddress, ListedProcess};
use tributary_service::{Address, Topology};

use self::listing::Listing;
use self::machine::{check_known, list, machine_of, machine_of_name};
use self::plan::{DryRun, Placement};
use self::retire::RemoveOptions;
use crate::admin::deploy::files::Host;
use crate::cluster::layout::Layout;
use crate::exit::tell;
use crate::output::Format;

#[derive(Debug, Subcommand)]
pub enum MachinesCommand {
    /// Show every machine's processes and validators.
    List,
    /// Show one machine's processes and validators.
    Show {
        /// The machine's name.
        machine: String,
    },
    /// Move validators from the fullest machines to the emptiest, until they have about as many.
    Spread(DryRun),
    /// Give all validators of a machine to another one, and then remove it. It may be dead.
    ///
    /// The new machine comes from `deploy admit REQUEST --like MACHINE`, and runs.
    Replace {
        /// The machine that leaves.
        machine: String,
        /// The machine that takes its place.
        #[arg(long, value_name = "MACHINE")]
        by: String,
        #[command(flatten)]
        options: RemoveOptions,
    },
    /// Give a machine's validators to the others, revoke its certificates and its key, and remove it.
    Remove {
        /// The machine that leaves. It may be dead.
        machine: String,
        #[command(flatten)]
        options: RemoveOptions,
    },
    /// Give a machine's processes another host name or IP address. Their ports stay.
    SetAddress {
        /// The machine's name.
        machine: String,
        /// Its new host name or IPv4 address.
        #[arg(value_parser = Host::parse)]
        address: Host,
        #[command(flatten)]
        dry_run: DryRun,
    },
    /// Put into the ledger what only this machine's topology.toml has, and drop validators that have left.
    ///
    /// The other commands do this too.
    Publish(DryRun),
}

pub async fn run(
    client: &Client,
    root: &Path,
    command: MachinesCommand,
    format: Format,
) -> Result<()> {
    let mut listing = Listing::read(client, root).await?;
    match command {
        MachinesCommand::List => return list(&listing.present().await?, format),
        MachinesCommand::Show { machine } => {
            let mut processes = listing.present().await?;
            check_known(&processes, &machine)?;
            processes.retain(|it| machine_of(it) == machine);
            return list(&processes, format);
        }
        MachinesCommand::Spread(DryRun { dry_run }) => {
            if !dry_run {
                moves::finish_open(&mut listing).await?;
            }
            let steps = Placement::survey(&listing).await?.spread();
            if steps.is_empty() {
                tell("No validator can move to an emptier machine.");
            }
            if dry_run {
                return plan::show(&steps, format);
            }
            moves::carry_out(&mut listing, &steps).await?;
        }
        MachinesCommand::Replace { machine, by, options } => {
            return retire::run(listing, &machine, Some(&by), &options, format).await;
        }
        MachinesCommand::Remove { machine, options } => {
            return retire::run(listing, &machine, None, &options, format).await;
        }
        MachinesCommand::SetAddress { machine, address, dry_run } => {
            let processes = with_address(listing.present().await?, &machine, &address)?;
            warn_of_override(root, &machine)?;
            return publish(listing, processes, dry_run, format).await;
        }
        MachinesCommand::Publish(dry_run) => {
            let processes = listing.present().await?;
            return publish(listing, processes, dry_run, format).await;
        }
    }
    list(&listing.present().await?, format)
}

async fn publish(
    mut listing: Listing<'_>,
    processes: Vec<ListedProcess>,
    DryRun { dry_run }: DryRun,
    format: Format,
) -> Result<()> {
    if dry_run {
        tell(&listing.describe(&processes)?);
    } else {
        listing.commit(&processes).await?;
    }
    list(&processes, format)
}

fn with_address(
    mut processes: Vec<ListedProcess>,
    machine: &str,
    host: &Host,
) -> Result<Vec<ListedProcess>> {
    check_known(&processes, machine)?;
    ensure!(host.is_reachable(), "no machine can be reached at {}", String::from(host.clone()));
    for process in processes.iter_mut().filter(|it| machine_of(it) == machine) {
        for listed in process.address.iter_mut().chain([&mut process.http]) {
            let old: Address = listed.as_str().parse()?;
            *listed = ListedAddress::try_from(host.with_port(old.port()).to_string())?;
        }
    }
    Ok(processes)
}

fn warn_of_override(root: &Path, machine: &str) -> Result<()> {
    let path = Layout::new(root).topology();
    let file = Topology::read_file(&path).context("this machine's topology")?;
    if file.names().any(|(_, name)| machine_of_name(name) == machine) {
        tell(&format!(
            "warning: {} lists {machine}, and its addresses override the ledger's. Delete those entries, \
             here and on every machine that has them.",
            path.display()
        ));
    }
    tell(&format!("The processes of {machine} take their new address at their next start."));
    Ok(())
}
