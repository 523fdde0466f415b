//! Machines on the loopback interface. Each has its own directories and ports, and a `systemctl`
//! that only records the units; the test starts them. All share one working directory, which stands
//! for the files that operators send to each other.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use tributary_testnet::reserve_machine_ports;

use crate::cluster::{program, scratch, shown, text, wait_until};

/// After an election, the preferred validator waits for a minute before it asks to lead again.
pub const STATUS_WAIT: Duration = Duration::from_secs(180);
pub const FAKETIME: &str = "/usr/bin/faketime";
const SYSTEMCTL: &str =
    "#!/bin/sh\n[ \"$1 $2\" = 'enable --now' ] && shift 2 && echo \"$@\" > \"$0.units\"\n";

pub struct Site {
    folder: tempfile::TempDir,
}

pub struct Machine<'a> {
    site: &'a Site,
    pub name: &'static str,
    port: u16,
    /// How far the clock of commands is ahead, such as `+5m`. It needs [`FAKETIME`].
    pub clock: Option<&'static str>,
    /// With their roles.
    running: Vec<(String, Child)>,
}

impl Site {
    pub fn new() -> Self {
        let site = Self { folder: scratch() };
        fs::create_dir(site.mail()).expect("created");
        site
    }

    pub fn mail(&self) -> PathBuf {
        self.folder.path().join("mail")
    }

    pub fn machine(&self, name: &'static str) -> Machine<'_> {
        let port = reserve_machine_ports().expect("free ports");
        let machine = Machine { site: self, name, port, clock: None, running: vec![] };
        fs::create_dir_all(machine.data()).expect("created");
        let systemctl = machine.root().join("systemctl");
        fs::write(&systemctl, SYSTEMCTL).expect("written");
        fs::set_permissions(systemctl, fs::Permissions::from_mode(0o755)).expect("executable");
        machine
    }
}

impl Machine<'_> {
    pub fn etc(&self) -> PathBuf {
        self.root().join("etc")
    }

    pub fn data(&self) -> PathBuf {
        self.root().join("data")
    }

    /// Types a command, and checks its exit code and a part of its output. Returns the output, with
    /// one blank between words.
    #[track_caller]
    pub fn says(&mut self, line: &str, code: i32, part: &str) -> String {
        let output = self.command(line).output().expect("tributary runs");
        let said = text(&output.stdout) + &text(&output.stderr);
        let words = said.split_whitespace().collect::<Vec<_>>().join(" ");
        let is_right = output.status.code() == Some(code) && words.contains(part);
        assert!(is_right, "{} on {}: {line}\n{said}\n{}", output.status, self.name, self.logs());
        if line.contains(" --start") {
            self.start_units();
        }
        words
    }

    /// Waits until `status` succeeds and says `part`. An election can change its output at any time.
    #[track_caller]
    pub fn wait_for_status(&mut self, part: &str) {
        wait_until(part, STATUS_WAIT, || {
            self.says("tributary status --wait 60", 0, "").contains(part)
        });
    }

    /// Changes a JSON file, named as in a command.
    pub fn edit(&self, file: &str, change: impl FnOnce(&mut Value)) {
        let path = self.site.mail().join(file.replace("/etc/tributary", shown(&self.etc())));
        let mut value = serde_json::from_slice(&fs::read(&path).expect("read")).expect("JSON");
        change(&mut value);
        fs::write(path, value.to_string()).expect("written");
    }

    /// Since the last start of the process.
    pub fn log(&self, role: &str) -> String {
        fs::read_to_string(self.root().join(format!("{role}.log"))).expect("a log")
    }

    pub fn stop(&mut self) {
        for (_, mut child) in self.running.drain(..) {
            child.kill().and_then(|()| child.wait()).expect("the process ends");
        }
    }

    /// As `systemctl restart` does.
    pub fn restart(&mut self) {
        for (_, child) in &self.running {
            let pid = Pid::from_raw(child.id().try_into().expect("a pid"));
            kill(pid, Signal::SIGTERM).expect("it runs");
        }
        for (role, mut child) in self.running.drain(..) {
            assert!(child.wait().expect("the process ends").success(), "{role}");
        }
        self.start_units();
    }

    /// Types a command that makes a process end, and starts that again as systemd does.
    pub fn succeeds_with_restart(&mut self, line: &str) {
        let mut command = self.command(line).spawn().expect("tributary runs");
        wait_until(line, STATUS_WAIT, || {
            self.running.retain_mut(|(_, child)| child.try_wait().expect("a child").is_none());
            self.start_units();
            command.try_wait().expect("a child").is_some()
        });
        assert!(command.wait().expect("it has ended").success(), "{line}\n{}", self.logs());
    }

    /// No secret is in a file that was sent, or readable by other users.
    pub fn assert_secrets_stayed(&self) {
        let files =
            |folder| fs::read_dir(folder).expect("listed").map(|it| it.expect("a file").path());
        let read = |path: PathBuf| fs::read_to_string(path).expect("read");
        let sent: String = files(self.site.mail()).map(read).collect();
        assert!(!sent.contains("PRIVATE KEY"));
        let is_secret =
            |it: &PathBuf| [".seed", ".key.pem"].iter().any(|end| shown(it).ends_with(end));
        for secret in files(self.etc()).filter(is_secret) {
            assert_eq!(secret.metadata().expect("a file").permissions().mode() & 0o077, 0);
            assert!(!sent.contains(read(secret).trim()));
        }
    }

    fn root(&self) -> PathBuf {
        self.site.folder.path().join(self.name)
    }

    fn command(&self, line: &str) -> Command {
        let line = line.trim_start_matches("sudo ").strip_prefix("tributary ").expect("tributary");
        let mut command = Command::new(self.clock.map_or_else(program, |_| FAKETIME.into()));
        if let Some(offset) = self.clock {
            command.args(["-m", "--exclude-monotonic", "-f", offset]).arg(program());
        }
        command.current_dir(self.site.mail()).env("TRIBUTARY_CLUSTER", self.etc());
        command.env("PATH", self.root());
        for word in line.split_whitespace() {
            let word = if word.starts_with("10.20.") { "127.0.0.1" } else { word };
            let word = if word.ends_with(".example") { "localhost" } else { word };
            command.arg(word.replace("/etc/tributary", shown(&self.etc())));
        }
        if line.starts_with("deploy init") {
            command.args(["--port", &self.port.to_string()]);
        } else if line.starts_with("deploy join") {
            command.arg("--data").arg(self.data());
        }
        command
    }

    fn start_units(&mut self) {
        let units = fs::read_to_string(self.root().join("systemctl.units")).expect("units");
        for unit in units.split_whitespace() {
            let role = unit.strip_prefix("tributary@").expect("a unit of the package");
            if self.running.iter().all(|(running, _)| running != role) {
                let log = fs::File::create(self.root().join(format!("{role}.log"))).expect("a log");
                let line = format!("tributary run {role} --config /etc/tributary/{role}.toml");
                let child = self.command(&line).stderr(log).spawn().expect("it starts");
                self.running.push((role.to_owned(), child));
            }
        }
    }

    fn logs(&self) -> String {
        let last = |(role, _): &(String, Child)| {
            format!("{role}: {}\n", self.log(role).lines().last().unwrap_or_default())
        };
        self.running.iter().map(last).collect()
    }
}

impl Drop for Machine<'_> {
    fn drop(&mut self) {
        self.stop();
    }
}
