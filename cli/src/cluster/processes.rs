//! Starts and signals the processes of a cluster, and finds them by pid.
//!
//! Pids are reused, so a pid file alone is no proof. A process belongs to the cluster only while
//! its command line (`/proc/PID/cmdline`) contains the path of its configuration.

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::Context;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::layout::{Layout, Process, SUPERVISOR};

/// How often a condition is checked while waiting.
pub const POLL: Duration = Duration::from_millis(25);
/// Time limit until every process of a starting cluster is ready.
pub const READY_WAIT: Duration = Duration::from_secs(60);
/// Nodes give way to routers on the same machine, so that the router answers at once when it
/// refuses a payment.
const NODE_NICENESS: &str = "5";
/// Asks for huge pages, where the system gives them on request. glibc reads this variable when a
/// program starts ("Memory Allocation Tunables" in its manual). It asks for huge pages only when it
/// gets memory from the system, not when that memory grows later. So a heap gets its full 64 MiB at
/// once and is hardly ever returned. Allocations of up to 32 MiB come from a heap.
const NODE_MEMORY: (&str, &str) = (
    "GLIBC_TUNABLES",
    "glibc.malloc.hugetlb=1:glibc.malloc.top_pad=67108864:\
     glibc.malloc.trim_threshold=268435456:glibc.malloc.mmap_threshold=33554432",
);

/// Starts one process of the cluster as a copy of `program`, which is this program. It is detached
/// from the terminal, and its output is appended to its log.
pub fn start(program: &Path, layout: &Layout, process: &Process) -> anyhow::Result<Child> {
    let mut command = if process.role.is_node() { node(program) } else { Command::new(program) };
    command.args(["run", process.role.name(), "--config"]).arg(layout.config(&process.name));
    spawn(layout, &process.name, command)
}

/// Starts the program through coreutils' `nice`, which replaces itself by it. Huge pages are asked
/// for unless the caller has set the variable.
fn node(program: &Path) -> Command {
    let mut command = Command::new("nice");
    command.args(["-n", NODE_NICENESS]).arg(program);
    let (name, value) = NODE_MEMORY;
    if std::env::var_os(name).is_none() {
        command.env(name, value);
    }
    command
}

/// Starts `command` in a process group of its own and writes its pid file.
pub fn spawn(layout: &Layout, name: &str, mut command: Command) -> anyhow::Result<Child> {
    let path = layout.log(name);
    let log = File::options()
        .append(true)
        .create(true)
        .open(&path)
        .with_context(|| format!("cannot open {}", path.display()))?;
    let child = command
        .stdin(Stdio::null())
        .stdout(log.try_clone()?)
        .stderr(log)
        .process_group(0)
        .spawn()
        .with_context(|| format!("cannot start {name}"))?;
    let pid_file = layout.pid_file(name);
    fs::write(&pid_file, child.id().to_string())
        .with_context(|| format!("cannot write {}", pid_file.display()))?;
    Ok(child)
}

/// The pid in a pid file, if that process runs and has `argument` in its command line.
pub fn running(pid_file: &Path, argument: &Path) -> Option<u32> {
    let pid: u32 = fs::read_to_string(pid_file).ok()?.trim().parse().ok()?;
    let command_line = fs::read(format!("/proc/{pid}/cmdline")).ok()?;
    let wanted = argument.as_os_str().as_encoded_bytes();
    command_line.split(|byte| *byte == 0).any(|part| part == wanted).then_some(pid)
}

/// Whether the process runs another file than this program, such as the one before an upgrade.
/// `false` if it has ended, or belongs to another user.
pub fn runs_other_program(pid: u32) -> bool {
    let file = |pid: u32| fs::metadata(format!("/proc/{pid}/exe")).map(|it| (it.dev(), it.ino()));
    matches!((file(pid), file(std::process::id())), (Ok(other), Ok(own)) if other != own)
}

/// Sends a signal. It is no error if the process has ended.
pub fn send(pid: u32, signal: Signal) {
    let Ok(pid) = i32::try_from(pid) else { return };
    if let Err(error) = kill(Pid::from_raw(pid), signal)
        && error != nix::errno::Errno::ESRCH
    {
        tracing::warn!(pid, %signal, %error, "cannot send signal");
    }
}

/// Asks a process to stop. A frozen one must run again to do so.
pub fn terminate(pid: u32) {
    send(pid, Signal::SIGTERM);
    send(pid, Signal::SIGCONT);
}

pub fn is_supervised(layout: &Layout) -> bool {
    running(&layout.pid_file(SUPERVISOR), layout.root()).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_program_is_told_from_this_one_while_it_runs() {
        let mut shell = Command::new("sh");
        shell.args(["-c", "echo; read line"]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut shell = shell.spawn().unwrap();
        std::io::Read::read_exact(shell.stdout.as_mut().unwrap(), &mut [0]).unwrap();
        assert!(runs_other_program(shell.id()) && !runs_other_program(std::process::id()));
        shell.wait().unwrap();
        assert!(!runs_other_program(shell.id()));
    }

    #[test]
    fn nodes_have_the_same_memory_as_services() {
        let unit = include_str!("../../../deploy/systemd/tributary@.service");
        let (name, value) = NODE_MEMORY;
        assert!(unit.lines().any(|line| line == format!("Environment={name}={value}")));
        let image = include_str!("../../../deploy/container/Containerfile");
        assert!(image.lines().any(|line| line == format!("ENV {name}={value}")));
    }
}
