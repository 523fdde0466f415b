//! `cluster`: creates, starts, watches and stops clusters on this machine.

pub mod arguments;
pub mod certificates;
mod create;
pub mod files;
pub mod grow;
pub mod layout;
mod members;
mod observer;
pub mod ports;
pub(crate) mod processes;
mod size;
pub mod status;
mod supervisor;

use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use nix::sys::signal::Signal;
use tributary_client::{RulesError, load_genesis};
use tributary_reports::status::view::State;
use tributary_service::Topology;

use crate::connect::connect;
use crate::directory::{LocalAction, check_local, installed};
use crate::features::charter::adoption::adopt_locally;
use crate::output::Format;
use arguments::{ClusterCommand, UpArguments};
use layout::{Layout, SUPERVISOR};
use members::LocalMember;
pub use processes::is_supervised;
use processes::{POLL, READY_WAIT};

const STOP_WAIT: Duration = Duration::from_secs(60);
/// After this time, `cluster up` says what it waits for.
const QUIET_WAIT: Duration = Duration::from_secs(5);

/// `required` ends the program if no directory is given.
pub async fn run(
    command: ClusterCommand,
    cluster: Option<PathBuf>,
    format: Format,
    required: impl Fn(Option<PathBuf>) -> PathBuf,
) -> anyhow::Result<()> {
    let directory = |dir: Option<PathBuf>| required(dir.or(cluster.clone()).or_else(installed));
    match command {
        ClusterCommand::Up(it) => up(&required(it.dir.clone().or(cluster.clone())), &it).await,
        ClusterCommand::Status { dir } => status::print(&directory(dir), format).await,
        ClusterCommand::Down { dir } => down(&directory(dir)).await,
        ClusterCommand::Restart { process, dir } => restart(&directory(dir), &process).await,
        ClusterCommand::Renew { processes, dir, days } => {
            let root = directory(dir);
            check_local(&root, LocalAction::Renew)?;
            certificates::renew(&root, &processes, days)
        }
        ClusterCommand::Size(it) => size::run(&it, format),
        ClusterCommand::Supervise { dir } => supervisor::run(&dir).await,
    }
}

/// Creates the cluster if it does not exist, starts the processes that are not running, and waits
/// until all are ready. After an error, running processes continue.
pub async fn up(root: &Path, arguments: &UpArguments) -> anyhow::Result<()> {
    check_local(root, LocalAction::Start)?;
    let charter = arguments.check()?;
    let layout = Layout::new(root);
    let exists = layout.topology().is_file();
    if exists {
        tracing::info!(dir = %root.display(), "resuming the existing cluster");
        if !arguments.engine.is_raft() {
            tracing::warn!("--engine changes no chain that exists: `chains engine` does that");
        }
    } else {
        create::create(root, arguments)?;
    }
    let root = root.canonicalize().with_context(|| format!("cannot find {}", root.display()))?;
    let layout = Layout::new(&root);
    let pids = running(&layout)?;
    if exists && pids.is_empty() {
        ports::replace_taken(&layout).await?;
    }
    if pids.into_iter().any(processes::runs_other_program) {
        tracing::warn!(
            "the cluster keeps running another program: to run this one, use `cluster down` first"
        );
    }
    let lacks_resolution =
        (arguments.warehouse || arguments.alerts) && observer::add(&layout, arguments.alerts)?;
    supervise_until_ready(&layout).await?;
    if !exists && !arguments.old_rules {
        upgrade_rules(&root).await.context("the cluster runs, but needs `rules upgrade`")?;
    }
    if let Some(requirements) = charter {
        let topology = Topology::load(&layout.topology())?;
        let members = LocalMember::all(&layout, &topology);
        let directories: Vec<_> = members.iter().map(|member| member.directory(&layout)).collect();
        let auditors =
            topology.observers.iter().map(|it| certificates::of_observer(&layout, &it.name));
        let adopted = adopt_locally(&directories, requirements, auditors.collect()).await;
        adopted.context("the cluster runs, but has no charter")?;
    }
    if !lacks_resolution {
        observer::wait_until_ready(&layout).await?;
    }
    Ok(())
}

/// A new genesis names rules that every released front-end accepts.
async fn upgrade_rules(root: &Path) -> anyhow::Result<()> {
    let (client, deadline) = (connect(root).await?, Instant::now() + READY_WAIT);
    loop {
        match client.admin().upgrade_rules().await {
            // A router is ready before it has reached the followers.
            Err(RulesError::Unready(_)) if Instant::now() < deadline => {
                tokio::time::sleep(POLL).await
            }
            upgraded => return Ok(upgraded.map(drop)?),
        }
    }
}

/// Starts a supervisor if none runs, and waits until every process that payments need is ready.
async fn supervise_until_ready(layout: &Layout) -> anyhow::Result<()> {
    let deadline = Instant::now() + READY_WAIT;
    let mut started: Option<Child> = None;
    let (quiet_until, mut told) = (Instant::now() + QUIET_WAIT, std::collections::BTreeSet::new());
    let genesis = load_genesis(&layout.genesis())?;
    loop {
        if let Some(child) = &mut started {
            if child.try_wait()?.is_some() {
                bail!("the supervisor ended: {}", status::last_line(&layout.log(SUPERVISOR)));
            }
        } else if !is_supervised(layout) {
            let mut command = Command::new(std::env::current_exe()?);
            command.args(["cluster", "supervise", "--dir"]).arg(layout.root());
            started = Some(processes::spawn(layout, SUPERVISOR, command)?);
        }
        // A node may leave the topology meanwhile.
        let topology = Topology::load(&layout.topology())?;
        let mut states = status::process_states(layout, &topology).await;
        states.retain(|it| !it.ready && topology.observer(&it.name).is_none());
        let has_added_chain = |name: &str| {
            let mut replicas = topology.node(name).into_iter().flat_map(|it| &it.replicas);
            replicas.any(|it| genesis.chain(it.chain).is_none())
        };
        if !states.is_empty() && states.iter().all(|it| has_added_chain(&it.name)) {
            // The view leaves out cancelled chains, which may never become ready.
            let view = Box::pin(crate::admin::status::look(layout)).await?;
            states.retain(|it| view.process(&it.name).is_some_and(|it| it.state != State::Ready));
        }
        for state in states.iter().filter(|_| Instant::now() > quiet_until) {
            if told.insert((state.name.clone(), state.pid.is_some())) {
                // The log of a process that has ended names the cause.
                let reason = state.reason.clone().filter(|_| state.pid.is_some());
                let reason = reason.unwrap_or_else(|| status::last_line(&layout.log(&state.name)));
                tracing::warn!("waiting for {}: {reason}", state.name);
            }
        }
        let waiting = states.first();
        if waiting.is_none() && (started.is_some() || is_supervised(layout)) {
            return Ok(());
        }
        if Instant::now() > deadline {
            let name = waiting.map_or(SUPERVISOR, |state| state.name.as_str());
            let last_line = status::last_line(&layout.log(name));
            let reason = waiting.and_then(|it| it.reason.as_deref()).unwrap_or("not running");
            bail!(
                "{name} is not ready: {reason}. `status --wait 10m` waits longer, and `cluster down` \
                 stops what runs. Its log ends with: {last_line}"
            );
        }
        tokio::time::sleep(POLL).await;
    }
}

/// The pid of the supervisor. Without one, the pids of the processes that it has left.
fn running(layout: &Layout) -> anyhow::Result<Vec<u32>> {
    if let Some(pid) = processes::running(&layout.pid_file(SUPERVISOR), layout.root()) {
        return Ok(vec![pid]);
    }
    let processes = layout::processes(&Topology::load(&layout.topology())?);
    let names = processes.into_iter().map(|process| process.name);
    let pids =
        names.filter_map(|name| processes::running(&layout.pid_file(&name), &layout.config(&name)));
    Ok(pids.collect())
}

/// Ends a process, and waits until the supervisor has started it again. It does not wait for
/// readiness, which may depend on another process that hangs.
async fn restart(root: &Path, name: &str) -> anyhow::Result<()> {
    check_local(root, LocalAction::Stop)?;
    let root = root.canonicalize().with_context(|| format!("cannot find {}", root.display()))?;
    let layout = Layout::new(&root);
    let all = layout::processes(&Topology::load(&layout.topology())?);
    let Some(process) = all.iter().find(|it| it.name == name) else {
        bail!(crate::exit::WrongUsage(format!("there is no process {name:?}")));
    };
    if !is_supervised(&layout) {
        bail!("no supervisor runs: `tributary cluster up` starts one");
    }
    let pid = || processes::running(&layout.pid_file(name), &layout.config(name));
    let (old, began) = (pid(), Instant::now());
    if let Some(old) = old {
        processes::terminate(old);
    }
    while began.elapsed() < READY_WAIT {
        let is_late = began.elapsed() > Duration::from_millis(supervisor::STOP_WAIT_MS);
        let stopping = pid().filter(|it| Some(*it) == old);
        if let Some(old) = stopping.filter(|_| is_late) {
            processes::send(old, Signal::SIGKILL);
        }
        if stopping.is_none() && status::http_get(process.http, "healthz").await.is_ok() {
            return Ok(());
        }
        tokio::time::sleep(POLL).await;
    }
    bail!("{name} does not start: {}", status::last_line(&layout.log(name)))
}

/// Stops every process of a cluster, also without a supervisor.
pub async fn down(root: &Path) -> anyhow::Result<()> {
    check_local(root, LocalAction::Stop)?;
    let root = root.canonicalize().with_context(|| format!("cannot find {}", root.display()))?;
    let layout = Layout::new(&root);
    let deadline = Instant::now() + STOP_WAIT;
    let mut signalled = Vec::new();
    loop {
        let pids = running(&layout)?;
        if pids.is_empty() {
            return Ok(());
        }
        for pid in pids {
            if !signalled.contains(&pid) {
                processes::terminate(pid);
                signalled.push(pid);
            }
        }
        if Instant::now() > deadline {
            bail!("{} did not stop within {STOP_WAIT:?}", root.display());
        }
        tokio::time::sleep(POLL).await;
    }
}
