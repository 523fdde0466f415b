//! A command that runs beside a test, as in a further terminal.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

const LINE_WAIT: Duration = Duration::from_secs(60);

/// Killed when dropped.
pub struct Background {
    process: Child,
    log: Receiver<String>,
}

impl Background {
    pub fn start(mut command: Command) -> Self {
        let mut process = command.stderr(Stdio::piped()).spawn().expect("the command starts");
        let lines = BufReader::new(process.stderr.take().expect("piped")).lines();
        let (sender, log) = channel();
        let lines = lines.map_while(Result::ok).inspect(|line| eprintln!("{line}"));
        std::thread::spawn(move || lines.map_while(|line| sender.send(line).ok()).count());
        Self { process, log }
    }

    /// What follows this text in the next line of its log that has it. `None` if it ends or stays silent.
    pub fn next_with(&self, text: &str) -> Option<String> {
        let deadline = Instant::now() + LINE_WAIT;
        let next =
            || self.log.recv_timeout(deadline.saturating_duration_since(Instant::now())).ok();
        std::iter::from_fn(next).find_map(|line| Some(line.split_once(text)?.1.to_owned()))
    }

    #[track_caller]
    pub fn logs(&self, text: &str) -> String {
        let Some(rest) = self.next_with(text) else { panic!("the log does not say {text:?}") };
        rest
    }

    /// Waits for its end.
    pub fn stop(&mut self, signal: Signal) -> ExitStatus {
        let pid = Pid::from_raw(self.process.id().try_into().expect("a pid"));
        kill(pid, signal).expect("the command was not waited for yet");
        self.process.wait().expect("the command ends")
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        self.process.kill().expect("the command is killed, or has ended");
        self.process.wait().expect("the command ends");
    }
}
