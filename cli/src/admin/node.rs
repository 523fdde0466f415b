//! `node drain` and `node resume`: a node gives up leadership before work on its machine, and takes
//! its share back afterwards. `node rebuild` asks a node that can be spared to replace its data.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use clap::{Args, Subcommand};
use serde_json::json;
use tributary_reports::status::stops;
use tributary_reports::status::values::plain;
use tributary_reports::status::view::{ClusterView, ProcessView, ReplicaView, State};
use tributary_service::data_dir::rebuild;
use tributary_service::findings::Cure;
use tributary_service::status::Disk;
use tributary_service::topology::NodeEntry;
use tributary_service::wall_clock;
use tributary_service::{Address, Topology, data_dir};

use crate::admin::local_nodes::local_config;
use crate::admin::status::{RETRY_PAUSE, look, topology};
use crate::cluster::layout::Layout;
use crate::exit::{WrongUsage, tell};
use crate::output::{Format, Rows, print, quoted};
use crate::times::parse_timeout;

/// How long to wait for a healthy cluster to show it: it may be electing a leader.
const SETTLE_WAIT: Duration = Duration::from_secs(3);

#[derive(Debug, Subcommand)]
pub enum NodeCommand {
    /// Move leadership away from a node of this machine, and say whether it may be stopped.
    ///
    /// The node goes on voting. It stays drained over restarts, until `node resume`. Exit code 0: it
    /// may be stopped. 1: a chain or a detour needs it.
    Drain {
        #[command(flatten)]
        target: Target,
        /// Move leadership although a chain would stop without the node.
        #[arg(long)]
        force: bool,
    },
    /// Wait until a drained node is ready, then let it lead its share of the chains again.
    #[command(alias = "undrain")]
    Resume(Target),
    /// Set the damaged data of a node of this machine aside, and fetch them from its peers.
    ///
    /// Nothing is deleted. The node restarts, and votes again once it has recovered. The command
    /// refuses while a chain needs the node.
    Rebuild {
        #[command(flatten)]
        target: Target,
        /// Also without known damage.
        #[arg(long)]
        force: bool,
    },
}

#[derive(Debug, Args)]
pub struct Target {
    /// A node, such as bravo-shard; or a machine, such as bravo, for both of its nodes.
    name: String,
    /// How long to wait.
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = parse_timeout)]
    timeout: Duration,
}

/// The nodes that a command is about, with their data directories.
struct Nodes<'a> {
    layout: &'a Layout,
    found: Vec<(String, PathBuf)>,
}

pub async fn run(layout: &Layout, command: &NodeCommand, format: Format) -> Result<()> {
    let (NodeCommand::Drain { target, .. }
    | NodeCommand::Rebuild { target, .. }
    | NodeCommand::Resume(target)) = command;
    let nodes = Nodes::find(layout, &target.name)?;
    let view = match command {
        NodeCommand::Drain { force, .. } => drain(&nodes, target, *force).await?,
        NodeCommand::Rebuild { force, .. } => rebuild_damaged(&nodes, target, *force).await?,
        NodeCommand::Resume(_) => resume(&nodes, target).await?,
    };
    let (mut rows, mut documents) = (Rows::new(&["node", "drained", "leads"]), Vec::new());
    for process in nodes.processes(&view) {
        let (name, drained, leads) =
            (&process.name, process.is_drained(), view.led_by(&process.name));
        rows.push(vec![name.clone(), drained.to_string(), leads.join(",")]);
        documents.push(json!({ "node": name, "drained": drained, "leads": leads }));
    }
    print(format, &rows, &documents)
}

async fn drain(nodes: &Nodes<'_>, target: &Target, force: bool) -> Result<ClusterView> {
    let (name, way_back) =
        (&target.name, format!("`tributary node resume {}`", quoted(&target.name)));
    if !force {
        let (_, need) = nodes.wait(SETTLE_WAIT.min(target.timeout), |it| nodes.need(it)).await?;
        if let Some(need) = need {
            bail!("{need}. Nothing was changed; --force moves leadership all the same");
        }
    }
    nodes.set_drained(true)?;
    // Asked again: another operator may have drained a machine in the same moment.
    let need = |view: &ClusterView| nodes.need(view).filter(|_| !force);
    let (view, obstacle) = nodes.wait(target.timeout, |it| nodes.leads(it).or(need(it))).await?;
    if let Some(obstacle) = obstacle {
        bail!("{obstacle}. Do not stop {name}. It stays drained until {way_back}");
    }
    for old in nodes.processes(&view).filter(|it| it.is_older()) {
        tell(&format!("{} runs an older program, which hands over when it stops.", old.name));
    }
    match nodes.need(&view) {
        Some(need) => tell(&format!("warning: do not stop {name}: {need}.")),
        None => tell(&format!("{name} may be stopped. Afterwards: {way_back}")),
    }
    Ok(view)
}

async fn resume(nodes: &Nodes<'_>, target: &Target) -> Result<ClusterView> {
    if let (_, Some(unready)) = nodes.wait(target.timeout, |it| nodes.unready(it)).await? {
        bail!("{unready}. Nothing was changed. Stop no other machine");
    }
    let was_drained = nodes.set_drained(false)?;
    let limit = if was_drained { SETTLE_WAIT } else { Duration::ZERO };
    let (view, missing) = nodes.wait(limit, |view| nodes.missing_share(view)).await?;
    if let Some(missing) = missing {
        tell(&format!("{missing}. That follows by itself, unless the leader's program is older."));
    }
    Ok(view)
}

async fn rebuild_damaged(nodes: &Nodes<'_>, target: &Target, force: bool) -> Result<ClusterView> {
    let view = look(nodes.layout).await?;
    let chosen = nodes.only(|name, directory| {
        let status = view.process(name).and_then(|process| process.status.as_ref());
        status.is_some_and(|it| it.findings.iter().any(|it| it.cure == Some(Cure::Rebuild)))
            || directory.join("database/damaged").exists()
            || (force && !(status.is_some() && rebuild::is_recovering(directory)))
    });
    if chosen.found.is_empty() {
        let why = if force { "is recovering already" } else { "reports no damage" };
        tell(&format!("{} {why}, so nothing is set aside.", target.name));
    } else {
        let settle = SETTLE_WAIT.min(target.timeout);
        if let (_, Some(need)) = chosen.wait(settle, |it| chosen.need(it)).await? {
            bail!(
                "{need}. Nothing was changed. Start the other nodes first. If their data are lost \
                 too, or the chain has fewer than three, see docs/operate/disaster-recovery.md"
            );
        }
        let undrained = chosen.only(|_, it| !matches!(data_dir::is_drained(it), Ok(true)));
        undrained.set_drained(true)?;
        let replaced = replace(&chosen, target.timeout).await;
        chosen.found.iter().try_for_each(|(_, directory)| rebuild::withdraw(directory))?;
        // A node that recovers counts for no quorum, drained or not.
        undrained.set_drained(false)?;
        replaced?;
    }
    let (view, unready) = nodes.wait(target.timeout, |it| nodes.unready(it)).await?;
    if let Some(unready) = unready {
        bail!(
            "{unready}. A rebuild goes on by itself. To wait, repeat this command without --force"
        );
    }
    tell(&format!("{} is ready. `tributary status` says when old data can go.", target.name));
    Ok(view)
}

/// The nodes are drained.
async fn replace(nodes: &Nodes<'_>, timeout: Duration) -> Result<()> {
    // Asked again: another operator may have drained a machine in the same moment.
    let (view, obstacle) = nodes.wait(timeout, |it| nodes.leads(it).or(nodes.need(it))).await?;
    if let Some(obstacle) = obstacle {
        bail!("{obstacle}. Nothing was changed");
    }
    for process in nodes.processes(&view).filter(|it| it.state == State::NoAnswer) {
        tell(&format!(
            "{} does not answer. Start it now, unless it restarts by itself.",
            process.name
        ));
    }
    let mut requested = Vec::new();
    for (name, directory) in &nodes.found {
        let [(_, database), _] = data_dir::disks(directory);
        if Disk::measure(&database).is_some_and(|disk| disk.free_bytes < disk.size_bytes / 2) {
            tell(&format!(
                "warning: the disk of {name} is over half full, and the old data stay on it. Add \
                 space, or move them to another disk."
            ));
        }
        requested.push((name, directory, rebuild::kept(directory).len()));
        rebuild::request(directory, wall_clock())?;
    }
    let pending = |_: &ClusterView| {
        let found = requested.iter().find(|(_, it, before)| rebuild::kept(it).len() <= *before);
        found.map(|(name, ..)| format!("{name} has not taken the request"))
    };
    if let (_, Some(pending)) = nodes.wait(timeout.min(rebuild::REQUEST_LIFE), pending).await? {
        bail!(
            "{pending}. Start it, or upgrade it if it runs release 0.3 or earlier. Then try again"
        );
    }
    tell("The old data are set aside, and the peers' are being fetched. Stop no other machine.");
    Ok(())
}

impl<'a> Nodes<'a> {
    fn find(layout: &'a Layout, name: &str) -> Result<Self> {
        let all = topology(layout, Topology::read)?.nodes;
        let is_exact = all.iter().any(|node| node.name == name);
        let is_meant = |node: &&NodeEntry<Address>| match node.name.strip_prefix(name) {
            Some("") => true,
            Some("-shard" | "-hf") => !is_exact,
            _ => false,
        };
        let with_data = |node: &NodeEntry<Address>| Ok((node.name.clone(), data_of(layout, node)?));
        let found = all.iter().filter(is_meant).map(with_data).collect::<Result<Vec<_>>>()?;
        if found.is_empty() {
            let names = all.iter().map(|node| node.name.as_str()).collect::<Vec<_>>().join(", ");
            bail!(WrongUsage(format!("there is no node or machine {name:?}. The nodes: {names}")));
        }
        Ok(Self { layout, found })
    }

    /// Returns whether one of them was drained before.
    fn set_drained(&self, drained: bool) -> Result<bool> {
        self.found.iter().try_fold(false, |before, (name, directory)| {
            let before = data_dir::is_drained(directory)? || before;
            let changed = data_dir::set_drained(directory, drained);
            changed.with_context(|| format!("cannot change the data directory of {name}"))?;
            Ok(before)
        })
    }

    /// Asks the cluster until there is no obstacle. Returns the last one if the time is over.
    async fn wait(
        &self,
        limit: Duration,
        obstacle: impl Fn(&ClusterView) -> Option<String>,
    ) -> Result<(ClusterView, Option<String>)> {
        let deadline = Instant::now() + limit;
        loop {
            let view = look(self.layout).await?;
            let obstacle = obstacle(&view);
            if obstacle.is_none() || Instant::now() >= deadline {
                return Ok((view, obstacle.as_deref().map(plain)));
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    fn only(&self, is_meant: impl Fn(&str, &Path) -> bool) -> Self {
        let found = self.found.iter().filter(|(name, directory)| is_meant(name, directory));
        Self { layout: self.layout, found: found.cloned().collect() }
    }

    fn has(&self, name: &str) -> bool {
        self.found.iter().any(|(own, _)| own == name)
    }

    fn processes<'v>(&self, view: &'v ClusterView) -> impl Iterator<Item = &'v ProcessView> {
        view.processes.iter().filter(|process| self.has(&process.name))
    }

    /// Why the cluster cannot do without these nodes.
    fn need(&self, view: &ClusterView) -> Option<String> {
        stops::obstacle(view, &Vec::from_iter(self.found.iter().map(|(name, _)| name.as_str())))
    }

    fn unready(&self, view: &ClusterView) -> Option<String> {
        let process = self.processes(view).find(|it| it.state != State::Ready)?;
        Some(format!("{} is not ready: {}", process.name, process.reasons.join("; ")))
    }

    /// Why the drain is not complete.
    fn leads(&self, view: &ClusterView) -> Option<String> {
        self.processes(view).filter(|process| !process.is_older()).find_map(|process| {
            let (name, led) = (&process.name, view.led_by(&process.name));
            if process.node().is_some() && !process.is_drained() {
                return Some(format!("{name} has not noticed the drain"));
            }
            (!led.is_empty()).then(|| format!("{name} still leads chain {}", led.join(", ")))
        })
    }

    fn missing_share(&self, view: &ClusterView) -> Option<String> {
        if let Some(process) = self.processes(view).find(|process| process.is_drained()) {
            return Some(format!("{} has not noticed the end of the drain yet", process.name));
        }
        view.chains.iter().find_map(|chain| {
            let should_lead =
                |it: &&ReplicaView| it.report.as_ref().is_some_and(|it| it.should_lead);
            let own = chain.replicas.iter().filter(should_lead).find(|it| self.has(&it.node))?;
            let missing = format!("{} does not lead chain {} yet", own.node, chain.chain);
            (chain.leader.as_ref() != Some(&own.node)).then_some(missing)
        })
    }
}

fn data_of(layout: &Layout, node: &NodeEntry<Address>) -> Result<PathBuf> {
    let NodeEntry { name, address, .. } = node;
    let elsewhere =
        || format!("{name} is not on this machine: run the command on that of {address}");
    Ok(local_config(layout, node)?.with_context(elsewhere)?.data_dir)
}
