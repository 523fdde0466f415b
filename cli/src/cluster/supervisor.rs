//! The supervisor: keeps every process of a cluster running.
//!
//! Only the supervisor starts processes. It holds `D/lock`, so a cluster has at most one. It starts
//! a process again that has ended, after a delay that grows if the process ends again and again. If
//! the supervisor is killed, its processes continue, and the next supervisor finds them by pid.

use std::fs::File;
use std::path::Path;
use std::process::Child;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use nix::sys::signal::Signal;
use tokio::signal::unix::{SignalKind, signal};
use tributary_service::Topology;
use tributary_service::topology_file::TopologyFile;
use tributary_service::with_causes;

use super::layout::{Layout, Process, ProcessRole, SUPERVISOR, processes};
use super::processes;
use crate::directory::{LocalAction, check_local};

/// How often processes are checked.
const POLL_MS: u64 = 100;
/// How long the system may take to free the lock of a killed supervisor.
const LOCK_WAIT_MS: u64 = 5_000;
/// Delay before the first restart.
const RESTART_DELAY_MS_MIN: u64 = 100;
const RESTART_DELAY_MS_MAX: u64 = 10_000;
/// After a process has run this long, its delay starts again from the shortest one.
const STABLE_MS: u64 = 5_000;
const STOP_POLL_MS: u64 = 10;
/// Processes that take longer to stop are killed.
pub const STOP_WAIT_MS: u64 = 15_000;

/// Runs until SIGTERM or SIGINT, then stops every process. Fails if another supervisor runs.
pub async fn run(root: &Path) -> anyhow::Result<()> {
    check_local(root, LocalAction::Start)?;
    let layout = Layout::new(root);
    let topology = Topology::load(&layout.topology())?;
    // An upgrade may replace the file later. From then on its old path cannot be read any more.
    let program = std::env::current_exe().context("cannot find this program's own file")?;
    let lock = File::create(layout.lock()).context("cannot create the lock file")?;
    let mut poll = tokio::time::interval(Duration::from_millis(POLL_MS));
    let deadline = Instant::now() + Duration::from_millis(LOCK_WAIT_MS);
    while lock.try_lock().is_err() {
        if Instant::now() > deadline {
            bail!("{} is in use: another supervisor runs", root.display());
        }
        poll.tick().await;
    }
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut watched: Vec<_> =
        processes(&topology).into_iter().map(|process| Watched::adopt(&layout, process)).collect();
    let mut file = TopologyFile::new(layout.topology());
    loop {
        if let Some(topology) = file.changed() {
            follow(&mut watched, &layout, processes(&topology)).await;
        }
        tokio::select! {
            _ = terminate.recv() => break,
            _ = interrupt.recv() => break,
            _ = poll.tick() => watched.iter_mut().for_each(|one| one.check(&program, &layout)),
        }
    }
    stop_all(&mut watched, &layout).await;
    remove_pid_file(&layout, SUPERVISOR);
    drop(lock);
    Ok(())
}

/// Watches the processes that are new in the topology, and stops those that have left it.
async fn follow(watched: &mut Vec<Watched>, layout: &Layout, mut wanted: Vec<Process>) {
    // A file that is being written can be empty.
    if wanted.is_empty() {
        return;
    }
    let has_left = |one: &mut Watched| wanted.iter().all(|it| it.name != one.process.name);
    let mut left: Vec<_> = watched.extract_if(.., has_left).collect();
    stop_all(&mut left, layout).await;
    wanted.retain(|it| watched.iter().all(|one| one.process.name != it.name));
    watched.extend(wanted.into_iter().map(|process| Watched::adopt(layout, process)));
}

/// Stops the nodes last, so that they have no work left when they stop.
async fn stop_all(watched: &mut [Watched], layout: &Layout) {
    let mut poll = tokio::time::interval(Duration::from_millis(STOP_POLL_MS));
    let is_edge = |role: ProcessRole| !role.is_node();
    for edge in [true, false] {
        let mut group: Vec<_> =
            watched.iter_mut().filter(|one| is_edge(one.process.role) == edge).collect();
        group.iter().filter_map(|process| process.pid()).for_each(processes::terminate);
        let deadline = Instant::now() + Duration::from_millis(STOP_WAIT_MS);
        while group.iter_mut().any(|process| process.is_running(layout)) {
            if Instant::now() > deadline {
                for process in &group {
                    tracing::warn!(name = process.process.name, "did not stop in time, killed");
                    if let Some(pid) = process.pid() {
                        processes::send(pid, Signal::SIGKILL);
                    }
                }
            }
            poll.tick().await;
        }
        for process in group {
            remove_pid_file(layout, &process.process.name);
        }
    }
}

fn remove_pid_file(layout: &Layout, name: &str) {
    let path = layout.pid_file(name);
    if let Err(error) = std::fs::remove_file(&path)
        && error.kind() != std::io::ErrorKind::NotFound
    {
        tracing::warn!(path = %path.display(), %error, "cannot remove pid file");
    }
}

struct Watched {
    process: Process,
    state: State,
    /// Before the next start.
    delay: Duration,
}

enum State {
    /// Started by this supervisor.
    Own { child: Child, since: Instant },
    /// Started by an earlier supervisor.
    Adopted { pid: u32 },
    /// Not running.
    Down { start_at: Instant },
}

impl Watched {
    fn adopt(layout: &Layout, process: Process) -> Self {
        let found =
            processes::running(&layout.pid_file(&process.name), &layout.config(&process.name));
        let state = match found {
            Some(pid) => State::Adopted { pid },
            None => State::Down { start_at: Instant::now() },
        };
        let delay = Duration::from_millis(RESTART_DELAY_MS_MIN);
        Self { process, state, delay }
    }

    fn pid(&self) -> Option<u32> {
        match &self.state {
            State::Own { child, .. } => Some(child.id()),
            State::Adopted { pid } => Some(*pid),
            State::Down { .. } => None,
        }
    }

    fn is_running(&mut self, layout: &Layout) -> bool {
        match &mut self.state {
            State::Own { child, .. } => matches!(child.try_wait(), Ok(None)),
            State::Adopted { pid } => {
                let name = &self.process.name;
                processes::running(&layout.pid_file(name), &layout.config(name)) == Some(*pid)
            }
            State::Down { .. } => false,
        }
    }

    /// Notices that the process has ended, and starts it once its delay is over.
    fn check(&mut self, program: &Path, layout: &Layout) {
        if self.is_running(layout) {
            return;
        }
        match &self.state {
            State::Own { since, .. } => {
                let longest = Duration::from_millis(RESTART_DELAY_MS_MAX);
                let stable = since.elapsed() > Duration::from_millis(STABLE_MS);
                self.delay = if stable {
                    Duration::from_millis(RESTART_DELAY_MS_MIN)
                } else {
                    (self.delay * 2).min(longest)
                };
                tracing::warn!(name = self.process.name, delay = ?self.delay, "ended; starting again");
                self.state = State::Down { start_at: Instant::now() + self.delay };
            }
            State::Adopted { .. } => self.state = State::Down { start_at: Instant::now() },
            State::Down { start_at } if Instant::now() >= *start_at => self.start(program, layout),
            State::Down { .. } => {}
        }
    }

    fn start(&mut self, program: &Path, layout: &Layout) {
        match processes::start(program, layout, &self.process) {
            Ok(child) => {
                tracing::info!(name = self.process.name, pid = child.id(), "started");
                self.state = State::Own { child, since: Instant::now() };
            }
            Err(error) => {
                tracing::error!(name = self.process.name, "{}", with_causes(error.as_ref()));
                self.delay = Duration::from_millis(RESTART_DELAY_MS_MAX);
                self.state = State::Down { start_at: Instant::now() + self.delay };
            }
        }
    }
}
