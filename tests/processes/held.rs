//! Stops processes at chosen moments, and lets them go on.

use std::io::{Read as _, Write as _};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::process::{Child, Output, Stdio};
use std::time::Duration;

use nix::sys::signal::Signal;

use crate::cluster::{Cluster, wait_until};

const HELD_WITHIN: Duration = Duration::from_secs(60);

/// Processes of a cluster that stand still until this is dropped.
pub struct Paused<'a>(&'a Cluster, &'a [&'a str]);

impl Drop for Paused<'_> {
    fn drop(&mut self) {
        self.1.iter().for_each(|name| self.0.signal(name, Signal::SIGCONT));
    }
}

/// A command that waits because its stderr is full.
pub struct Held {
    child: Child,
    stderr: UnixStream,
}

impl Held {
    /// Lets the command run to its end.
    pub fn finish(mut self) -> Output {
        let mut stderr = Vec::new();
        self.stderr.read_to_end(&mut stderr).expect("read");
        stderr.retain(|byte| *byte != 0);
        Output { stderr, ..self.child.wait_with_output().expect("it ends") }
    }
}

impl Cluster {
    pub fn pause<'a>(&'a self, names: &'a [&'a str]) -> Paused<'a> {
        for name in names {
            self.signal(name, Signal::SIGSTOP);
        }
        Paused(self, names)
    }

    /// Starts a command and returns when it first writes to stderr. `pay` does that after it has
    /// looked up the accounts, and before it submits.
    pub fn hold_at_first_log_line(&self, line: &str) -> Held {
        let (stderr, mut full) = UnixStream::pair().expect("sockets");
        full.set_nonblocking(true).expect("set");
        while full.write(&[0; 1_024]).is_ok() {}
        full.set_nonblocking(false).expect("set");
        let mut command = self.command(&line.split(' ').collect::<Vec<_>>());
        command.env_remove("RUST_LOG").stdout(Stdio::piped()).stderr(OwnedFd::from(full));
        let held = Held { child: command.spawn().expect("tributary starts"), stderr };
        let (file, writing) = (
            format!("/proc/{}/syscall", held.child.id()),
            format!("{} 0x2 ", nix::libc::SYS_write),
        );
        wait_until("it writes to stderr", HELD_WITHIN, || {
            std::fs::read_to_string(&file).expect("its system call").starts_with(&writing)
        });
        held
    }
}
