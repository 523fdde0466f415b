//! `machines remove` and `replace`. The machine leaves the topology last, so a repeated command finds all
//! that is left to do.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use clap::Args;
use tributary_client::{ListedProcess, ProcessKind};
use tributary_reports::status::stops;
use tributary_reports::validators::check_plan;

use super::batch_keys::Revocation;
use super::listing::Listing;
use super::machine::{check_known, list, machine_of, machine_of_name};
use super::moves;
use super::plan::{self, DryRun, Placement, Step};
use crate::admin::certificates::revoke;
use crate::admin::deploy::files::{CA_KEY, Holder, Issuer, MACHINE, Request};
use crate::admin::status::look_at_processes;
use crate::cluster::layout::Layout;
use crate::exit::tell;
use crate::output::Format;

#[derive(Debug, Args)]
pub struct RemoveOptions {
    /// A chain that no other machine can take goes on with one validator less.
    #[arg(long)]
    shrink: bool,
    /// Also if it has the last router of its institution.
    #[arg(long)]
    last_router: bool,
    /// Directory of the CA that has certified it. By default ca in the cluster's directory.
    #[arg(long, value_name = "DIR")]
    ca: Option<PathBuf>,
    #[command(flatten)]
    dry_run: DryRun,
}

pub async fn run(
    mut listing: Listing<'_>,
    machine: &str,
    successor: Option<&str>,
    options: &RemoveOptions,
    format: Format,
) -> Result<()> {
    let (before, dry_run) = (listing.present().await?, options.dry_run.dry_run);
    let removed = listing.ledger().removed_processes;
    if before.iter().all(|it| machine_of(it) != machine)
        && removed.iter().any(|it| machine_of_name(it.as_str()) == machine)
    {
        tell(&format!("{machine} is removed already."));
        return list(&before, format);
    }
    [machine].into_iter().chain(successor).try_for_each(|name| check_known(&before, name))?;
    ensure!(successor != Some(machine), "a machine cannot replace itself");
    check_can_leave(&before, listing.root, machine, options)?;
    let view = look_at_processes(listing.root).await?;
    let own = before.iter().filter(|it| machine_of(it) == machine).map(|it| it.name.as_str());
    // A node without a seat carries no detour, and a false report must not keep its keys valid.
    let has_seat =
        |node: &&str| view.chains.iter().flat_map(|it| &it.replicas).any(|it| it.node == *node);
    stops::check_no_detour(&view, &own.filter(has_seat).collect::<Vec<_>>())?;
    let revocation = Revocation::plan(&listing, &before, &view, machine).await?;
    if !dry_run {
        moves::finish_open(&mut listing).await?;
    }
    let placement = match successor {
        Some(_) => Placement::of(&listing).await?,
        None => Placement::survey(&listing).await?,
    };
    let steps = placement.vacate(machine, successor, options.shrink)?;
    check_shrinking(&listing, &steps).await?;
    if dry_run {
        let keys = revocation.keys.iter().map(|it| format!(", and its batch key {}", it.key));
        tell(&format!(
            "After these steps, {machine} would leave. Its certificates would be revoked{}.",
            keys.collect::<Vec<_>>().concat()
        ));
        revocation.warn();
        return plan::show(&steps, format);
    }
    moves::carry_out(&mut listing, &steps).await?;
    let mut processes = listing.present().await?;
    revoke_certificates(&listing, &processes, machine, options).await?;
    revocation.carry_out(&listing).await?;
    processes.retain(|process| machine_of(process) != machine);
    listing.commit(&processes).await?;
    tell(&format!(
        "{machine} has left the cluster. Switch it off. Take a new backup, and then wipe its disks \
         and its /etc/tributary."
    ));
    if before.iter().any(|it| it.kind == ProcessKind::Router && machine_of(it) == machine) {
        tell(
            "Take its router out of `routers` in the client.toml of your own programs, or they go on trying it.",
        );
    }
    list(&processes, format)
}

fn check_can_leave(
    processes: &[ListedProcess],
    root: &Path,
    machine: &str,
    options: &RemoveOptions,
) -> Result<()> {
    let own = root.join(MACHINE);
    ensure!(
        !own.exists() || Request::load(&own)?.name != machine,
        "this is {machine}: run the command on a machine that stays, with a copy of the CA"
    );
    let (leaving, staying): (Vec<_>, Vec<_>) =
        processes.iter().partition(|it| machine_of(it) == machine);
    for process in leaving {
        let has_twin = staying
            .iter()
            .any(|it| (it.kind, it.institution) == (process.kind, process.institution));
        let add = format!("first add one by `deploy admit REQUEST --like {machine}`");
        ensure!(
            has_twin || process.kind != ProcessKind::Relay,
            "{machine} has the last relay: {add}"
        );
        if let (ProcessKind::Router, Some(institution)) = (process.kind, process.institution) {
            ensure!(
                has_twin || options.last_router,
                "{machine} has the last router of institution {institution}, which could not pay without one: \
                 {add}, or give --last-router"
            );
        }
    }
    Ok(())
}

/// Before the first step, so that no command ends half-way at a chain that cannot shrink.
async fn check_shrinking(listing: &Listing<'_>, steps: &[Step]) -> Result<()> {
    let admin = listing.client.admin();
    for step in steps.iter().filter(|step| step.to.is_none()) {
        let now = admin.validators(step.chain).await?.value.validators;
        check_plan(&admin.engine(step.chain).await?, &now, None, Some(step.validator))?;
    }
    Ok(())
}

async fn revoke_certificates(
    listing: &Listing<'_>,
    processes: &[ListedProcess],
    machine: &str,
    options: &RemoveOptions,
) -> Result<()> {
    let layout = Layout::new(listing.root);
    let own = processes.iter().filter(|it| machine_of(it) == machine).map(|it| it.name.to_string());
    let names: BTreeSet<_> =
        own.chain([format!("{machine}-{}", Holder::FrontEnd.stem())]).collect();
    let ca = options.ca.clone().unwrap_or_else(|| layout.ca());
    let revoked = match options.ca.is_some() || ca.join(CA_KEY).exists() {
        true => revoke::all_of(&layout, &Issuer::load(ca.clone())?.authority, &ca, &names).await?,
        false => 0,
    };
    match revoked {
        0 => tell(&format!(
            "warning: {} has no certificate of {machine}. Revoke them where its CA is, by `certificates revoke`.",
            ca.display()
        )),
        count => tell(&format!("{count} certificates of {machine} are revoked.")),
    }
    Ok(())
}
