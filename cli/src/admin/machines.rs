//! `machines`: spreads the chains over the machines of a deployment, and replaces or removes one.
//!
//! The ledger has the topology ([`listing`]). A command makes a [`plan`] from it, and carries that out
//! one validator at a time ([`moves`]). It keeps no state of its own, so it can be killed and repeated.

pub mod addresses;
mod batch_keys;
pub mod listing;
pub mod local_addresses;
pub mod machine;
pub mod moves;
pub mod plan;
mod retire;

use std::path::Path;

use anyhow::Result;
use clap::Subcommand;

use self::addresses::SetAddress;
use self::listing::Listing;
use self::machine::{check_known, list, machine_of};
use self::plan::{DryRun, Placement};
use self::retire::RemoveOptions;
use crate::connect::connect;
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
    SetAddress(SetAddress),
    /// Put into the ledger what only this machine's topology.toml has, and drop validators that have left.
    ///
    /// The other commands do this too. Only this one also publishes the addresses of `set-address --offline`.
    Publish(DryRun),
}

pub async fn run(root: &Path, command: MachinesCommand, format: Format) -> Result<()> {
    let client = match &command {
        MachinesCommand::SetAddress(it) if it.offline || it.nat => {
            return it.run_offline(root, format);
        }
        MachinesCommand::SetAddress(it) => {
            it.connect(root).await.map_err(|error| it.advise(error))?
        }
        _ => connect(root).await?,
    };
    let mut listing = Listing::read(&client, root).await.map_err(|error| match &command {
        MachinesCommand::SetAddress(it) => it.advise(error),
        _ => error,
    })?;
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
        MachinesCommand::SetAddress(it) => {
            return list(&it.run(&mut listing).await.map_err(|error| it.advise(error))?, format);
        }
        MachinesCommand::Publish(dry_run) => {
            return list(&addresses::publish(&mut listing, dry_run).await?, format);
        }
    }
    list(&listing.present().await?, format)
}
