//! `recovery start`: check, stop, restore, wait for the other machines, start. Each step can be repeated.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, IsTerminal as _};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use clap::builder::{OsStringValueParser, TypedValueParser as _};
use tributary_client::load_genesis;
use tributary_database::Database;
use tributary_host::NodeConfig;
use tributary_host::backup::{self, Backup, BackupError, OldData, Restoration, Roots, Start};
use tributary_ledger::Genesis;
use tributary_ledger::proof::TopologyProof;
use tributary_objects::Location;
use tributary_reports::status::view::ClusterView;
use tributary_service::address::Host;
use tributary_service::data_dir;

use super::barrier;
use super::machine::{self, block_on};
use super::record::{self, Record, Stage};
use super::tasks::{self, Task};
use crate::admin::backup::place::{Place, hand_over, open, parse_location, print_tips};
use crate::admin::status::look_at_processes;
use crate::cluster::layout::Layout;
use crate::confirm::is_yes;
use crate::directory::{Kind, switch_units};
use crate::exit::tell;
use crate::output::{Format, quoted};
use crate::times::parse_timeout;

const LOST_DISK: &str = "docs/operate/troubleshooting.md#a-lost-disk";
const STEPS: &str = "\
Nothing was changed. A restore rolls back every institution: see docs/operate/disaster-recovery.md.
1. On every machine, stop payments and the backup. Keep nodes and observers running:
   sudo systemctl stop tributary@router tributary@relay tributary-backup
2. If any of them still has data, save its blocks. Do this once, on one machine:
   sudo tributary --cluster AUDITOR backup salvage BACKUP --key-file KEY
3. On every machine:
   sudo tributary recovery start BACKUP --key-file KEY --id ID";

#[derive(Debug, Args)]
pub struct StartArguments {
    /// The backup's directory, or s3://BUCKET/PREFIX?endpoint=URL&region=NAME&credentials=FILE.
    #[arg(value_parser = OsStringValueParser::new().try_map(parse_location), requires = "key")]
    directory: Option<Location>,
    /// The file of `backup new-key`.
    #[arg(long = "key-file", value_name = "FILE", requires = "directory")]
    key: Option<PathBuf>,
    /// The backup's id, the same on every machine. Without it, the command only shows the backup.
    #[arg(long, requires = "directory")]
    id: Option<String>,
    /// On a machine without a node: a restored machine's recovery.json, in place of the backup.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["directory", "key", "id"])]
    like: Option<PathBuf>,
    /// A machine's new address. Repeat it for each, and give the same on every machine.
    #[arg(long, value_name = "MACHINE=HOST", value_parser = parse_address)]
    address: Vec<(String, Host)>,
    /// A file of `database backup`, if this machine has lost its SQLite database.
    #[arg(long, value_name = "FILE")]
    database: Option<PathBuf>,
    /// How long to wait for the other machines to stop.
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = parse_timeout)]
    wait: Duration,
    /// Do not wait for these processes, and accept their data if they were rebuilt.
    #[arg(long, value_name = "PROCESS", value_delimiter = ',')]
    despite: Vec<String>,
    /// Do not call systemctl: you stop and start the processes.
    #[arg(long)]
    no_units: bool,
    /// Restore the same backup a second time, losing all payments since the first.
    #[arg(long)]
    again: bool,
    /// Do not ask. Required without a terminal.
    #[arg(long)]
    yes: bool,
}

fn parse_address(text: &str) -> Result<(String, Host), String> {
    let (machine, host) = text.split_once('=').ok_or("expected MACHINE=HOST")?;
    let host = Some(Host::parse(host)?).filter(Host::is_reachable);
    Ok((machine.to_owned(), host.ok_or("that is not the address of one machine")?))
}

struct Recovery<'a> {
    layout: &'a Layout,
    arguments: &'a StartArguments,
    genesis: Genesis,
    /// `None` with `--like`.
    backup: Option<Backup>,
    nodes: Vec<NodeConfig>,
    record: Record,
}

pub fn run(layout: &Layout, arguments: &StartArguments, format: Format) -> Result<()> {
    let Some(Source { backup, record, topology }) = source(arguments, format)? else {
        ensure!(!arguments.yes, "give the backup and its key, or --like");
        tell(STEPS);
        return Ok(());
    };
    let genesis = load_genesis(&layout.genesis()).context("see --cluster")?;
    let (expected, found) = (genesis.hash(), record.cluster);
    ensure!(expected == found, BackupError::OtherCluster { expected, found });
    if let Some(proof) = &topology {
        proof.verify(&genesis).context("the backup's topology is not valid")?;
    }
    let ledger = topology.as_ref().map(|it| &it.topology);
    let nodes = machine::nodes(layout, ledger)?;
    ensure!(
        backup.is_some() || nodes.is_empty(),
        "a machine with a node needs the backup, not --like"
    );
    let (_lock, id) = (record::lock(layout)?, arguments.id.clone().unwrap_or_else(|| record.id()));
    record.missing.iter().for_each(|it| tell(&format!("warning: {it}")));
    let mut recovery = Recovery { layout, arguments, genesis, backup, nodes, record };
    let is_same = |earlier: &Record| earlier.id() == id && !arguments.again;
    match Record::of(layout)? {
        Some(earlier) if is_same(&earlier) && earlier.stage != Stage::Begun => {
            recovery.resume(earlier)?;
        }
        earlier => {
            let view = block_on(look_at_processes(layout.root()))?;
            recovery.check(&view, &id)?;
            earlier.iter().for_each(|it| recovery.record.inherit(it));
            let (interrupted, hosts) = (earlier.filter(is_same), &mut recovery.record.hosts);
            hosts.extend(interrupted.iter().flat_map(|it| it.hosts.clone()));
            hosts.extend(machine::moved_hosts(layout, ledger, &arguments.address)?);
            if interrupted.is_none() {
                recovery.confirm(&view)?;
            }
            recovery.stop()?;
            recovery.restore()?;
        }
    }
    recovery.finish()
}

struct Source {
    backup: Option<Backup>,
    record: Record,
    topology: Option<TopologyProof>,
}

fn source(arguments: &StartArguments, format: Format) -> Result<Option<Source>> {
    if let Some(file) = &arguments.like {
        let (other, stage) = (Record::read(file)?, Stage::Begun);
        let topology = other.roots.clone().context("that machine is not restored yet")?.topology;
        let (open, inherited) = (BTreeSet::new(), BTreeMap::new());
        let record = Record { stage, holds_units: false, open, inherited, ..other };
        return Ok(Some(Source { backup: None, record, topology }));
    }
    let Some((directory, key)) = arguments.directory.clone().zip(arguments.key.clone()) else {
        return Ok(None);
    };
    let backup = open(&Place { directory, key })?;
    let manifest = backup.manifest()?;
    print_tips(&manifest, &BTreeMap::new(), format)?;
    if arguments.id.is_none() {
        let typed = Vec::from_iter(std::env::args_os().skip(1).map(quoted)).join(" ");
        bail!(
            "nothing was changed. On every machine, run: tributary {typed} --id {}",
            manifest.id()
        );
    }
    let (record, topology) = (Record::new(&manifest), manifest.topology().cloned());
    Ok(Some(Source { backup: Some(backup), record, topology }))
}

impl Recovery<'_> {
    fn uses_units(&self) -> bool {
        !self.arguments.no_units && machine::is_installed(self.layout)
    }

    fn is_local(&self) -> bool {
        Kind::of(self.layout.root()) == Kind::Local
    }

    /// The nodes whose data were not made from this backup.
    fn unrestored(&self) -> Result<Vec<NodeConfig>> {
        let mut nodes = Vec::new();
        for node in &self.nodes {
            if data_dir::restored_from(&node.data_dir)? != Some(self.record.id()) {
                nodes.push(node.clone());
            }
        }
        Ok(nodes)
    }

    fn resume(&mut self, earlier: Record) -> Result<()> {
        self.record = earlier;
        for NodeConfig { name, data_dir: data, .. } in self.unrestored()? {
            ensure!(
                data_dir::check(&data).is_ok(),
                "{name} has lost its data since this restore, and must get them from the other \
                 nodes: see {LOST_DISK}, and then repeat this command. To roll back all machines once \
                 more, add --again"
            );
            // Rebuilt data have no mark. Nor have old ones, but a finished recovery starts nothing.
            ensure!(
                self.record.stage == Stage::Finished
                    || data_dir::rebuild::is_recovering(&data)
                    || self.arguments.despite.contains(&name)
                    || block_on(look_at_processes(self.layout.root()))?
                        .process(&name)
                        .is_some_and(|it| barrier::is_restored(it, &self.record.id())),
                "{name} has other data than this restore made. If it was rebuilt since, add --despite \
                 {name}. Never start data from before the restore: see {LOST_DISK}"
            );
            tell(&format!(
                "The data of {name} were replaced since. `tributary status` checks them."
            ));
        }
        tell("This machine is already restored, and keeps its data. --again would replace them.");
        if self.arguments.database.is_some() || !self.arguments.address.is_empty() {
            tell("warning: --database and --address have no effect any more.");
        }
        Ok(())
    }

    /// Changes nothing.
    fn check(&self, view: &ClusterView, id: &str) -> Result<()> {
        let is_restored =
            |name: &str| view.process(name).is_some_and(|it| barrier::is_restored(it, id));
        let has_begun = view.processes.iter().any(|it| is_restored(&it.name));
        let (found, again) = (self.record.id(), self.arguments.again);
        ensure!(
            found == id || !has_begun,
            "the backup has grown since other machines were restored from it. Use a copy with the \
             id {id}, or rebuild this machine: see {LOST_DISK}"
        );
        ensure!(found == id, BackupError::OtherId { expected: id.to_owned(), found });
        // The other machines may already run the restored cluster without this one.
        let is_late = has_begun && (!again || self.nodes.is_empty());
        let works =
            !view.chains.is_empty() && view.chains.iter().all(|it| it.commits || it.is_spare);
        ensure!(
            !works || is_late,
            "the cluster works, so nothing was changed. For one lost disk, see {LOST_DISK}. To roll \
             it back anyway, stop its nodes first"
        );
        for node in &self.nodes {
            ensure!(
                again || !is_restored(&node.name),
                "{} already runs from this backup. To roll back all machines once more, add --again",
                node.name
            );
            backup::check_one_disk(node)?;
        }
        if let Some(file) = &self.arguments.database {
            let database = Database::of_directory(self.layout.root())?;
            let folder = quoted(database.folder());
            ensure!(
                database.is_absent() || database.is_postgres(),
                "nothing was changed: this machine has a database. To keep it, omit --database. If \
                 it is damaged, or a gateway created it on an empty disk, stop the gateway, run \
                 `sudo mv -T --backup=numbered {folder} {folder}.unused`, and repeat this command"
            );
            database.check_install(file).context("see --database")?;
        }
        Ok(())
    }

    fn confirm(&self, view: &ClusterView) -> Result<()> {
        let Record { restore, missing, roots, hosts, .. } = &self.record;
        let (id, since) = (self.record.id(), self.record.since());
        tell(&format!(
            "Backup {id} is complete up to {since}. Later payments of every institution may be \
             lost: look each one up before you resend it."
        ));
        let mut has_later =
            view.chains.iter().any(|it| it.height > Some(restore.cut(it.chain).height.get()));
        for node in &self.nodes {
            has_later |= data_dir::was_used(&node.data_dir)?;
        }
        let has_begun = view.processes.iter().any(|it| barrier::is_restored(it, &id));
        if has_later && missing.is_empty() && !has_begun {
            tell("warning: surviving nodes may have later payments. Run `backup salvage` first.");
        }
        if let Some(Roots { anchor, .. }) = roots {
            tell(&format!(
                "This machine's charter anchor becomes: {}.",
                anchor.as_deref().unwrap_or("none")
            ));
        }
        for (name, host) in hosts {
            tell(&format!("The address of {name} is {host}."));
        }
        tell(if self.uses_units() || self.is_local() {
            "This stops the machine's processes, and moves their data aside."
        } else {
            "The machine's processes must be stopped. This moves their data aside."
        });
        tell("You must stop the job that pays the bank, and programs that use routers directly.");
        if !self.arguments.yes {
            ensure!(
                io::stdin().is_terminal(),
                "nothing was changed: without a terminal, add --yes"
            );
            ensure!(is_yes("Type yes to go on.")?, "nothing was changed");
        }
        Ok(())
    }

    /// Units are disabled too, so that a reboot starts nothing.
    fn stop(&mut self) -> Result<()> {
        for node in self.nodes.iter().filter(|_| self.arguments.again) {
            data_dir::set_restored_from(&node.data_dir, None)?;
        }
        self.record.holds_units |= self.uses_units();
        self.record.open.extend(self.arguments.database.as_ref().map(|_| Task::Database));
        self.record.save(self.layout)?;
        if self.uses_units() {
            let mut units = machine::ledger_units(self.layout);
            units.extend(machine::gateway_unit(self.layout));
            units.extend(machine::backup_unit(self.layout));
            switch_units("disable", &units)?;
        } else if self.is_local() {
            block_on(crate::cluster::down(self.layout.root()))?;
        }
        Ok(())
    }

    fn restore(&mut self) -> Result<()> {
        machine::set_hosts(self.layout, &self.record.hosts)?;
        if let Some(backup) = &self.backup {
            self.record.roots = Some(self.restore_nodes(backup)?);
        }
        let roots = self.record.roots.clone().context("the backup was not read")?;
        machine::reset_trust(self.layout, &roots, &self.genesis)?;
        self.backup.iter().try_for_each(|it| machine::restore_observers(self.layout, it))?;
        if let Some(file) = &self.arguments.database {
            Database::of_directory(self.layout.root())?.install(file)?;
        }
        self.record.open.extend(tasks::of_machine(self.layout, &roots, !self.nodes.is_empty()));
        self.record.stage = Stage::Restored;
        self.record.save(self.layout)?;
        tell(&format!("Backup {} is restored on this machine.", self.record.id()));
        Ok(())
    }

    fn restore_nodes(&self, backup: &Backup) -> Result<Roots> {
        let (nodes, how) = (self.unrestored()?, (Start::Checkpoint, OldData::SetAside));
        for kept in self.nodes.iter().filter(|own| nodes.iter().all(|it| it.name != own.name)) {
            tell(&format!(
                "{} was restored from this backup before, and keeps its data.",
                kept.name
            ));
        }
        let restored = backup::restore_over(backup, &self.record.id(), &self.genesis, &nodes, how);
        // Also after a failure, which may have completed the data of a node.
        let handed_over = self.nodes.iter().try_for_each(hand_over);
        let Restoration { report, roots, aside } = restored.map_err(|error| {
            let advice = match error {
                BackupError::CannotStart(_) => "no data were moved",
                _ => "no old data were deleted, so the disk needs room for both",
            };
            anyhow::Error::new(error)
                .context(format!("{advice}. Repeat the command after fixing this"))
        })?;
        let untold = report.warnings.iter().filter(|it| !self.record.missing.contains(it));
        untold.for_each(|it| tell(&format!("warning: {it}")));
        for folder in aside {
            tell(&format!("Old data are in {}: never start them.", folder.display()));
        }
        handed_over.map(|()| roots)
    }

    fn finish(mut self) -> Result<()> {
        let (root, StartArguments { despite, wait, again, .. }) =
            (self.layout.root(), self.arguments);
        if self.record.stage == Stage::Restored {
            if self.uses_units() && *again {
                // The nodes of the first restore report the same id, so the barrier would pass.
                tell("When every machine is this far, repeat the command without --again.");
                return Ok(());
            }
            if self.uses_units() {
                barrier::wait(root, &self.record.id(), !self.nodes.is_empty(), despite, *wait)?;
                switch_units("enable", &machine::ledger_units(self.layout))?;
                tell(
                    "Started, except for gateway and backup. The cluster runs once most machines are restored.",
                );
            } else if self.is_local() {
                tell(&format!("Start it with `tributary cluster up --dir {}`.", quoted(root)));
            } else {
                tell("When every machine is this far, start all processes but gateway and backup.");
            }
            self.record.stage = Stage::Finished;
            self.record.save(self.layout)?;
        }
        self.record.tell_open();
        Ok(())
    }
}
