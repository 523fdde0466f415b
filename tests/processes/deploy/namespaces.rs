//! Machines with a network, users and files of their own. Only `sudo`, `apt` and `systemctl` are
//! stand-ins; `apt` runs the package's own script. A shared file of hosts stands for DNS, a shared
//! working directory for the files that operators send, and a shared `/srv` for a backup's disk.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;

use crate::cluster::{program, shown, text, wait_until};
use crate::data::tests_folder;

/// The user who types, and has no rights without `sudo`.
const OPERATOR: &str = "operator";
const STAND_INS: [(&str, &str); 3] = [
    (
        "sudo",
        r#"[ "$1" = -u ] || exec "$@"
           user=$2; shift 2; exec setpriv --reuid "$user" --regid "$user" --clear-groups "$@""#,
    ),
    ("apt", r#"mkdir -p /etc/tributary && "${0%/*}/postinst" configure "$OLD_VERSION""#),
    (
        "systemctl",
        r#"[ "$1" = daemon-reload ] && exit
           [ "$1 $2" = 'disable --now' ] && exec test ! -e /etc/units
           [ "$1 $2" = 'enable --now' ] && shift 2 && echo "$@" >> /etc/units"#,
    ),
];

/// A network and mounts. They end with the last process in them.
pub struct Namespace {
    site: PathBuf,
    pub name: &'static str,
    keeper: Child,
    /// With their roles.
    units: Vec<(String, Child)>,
}

/// A script that runs beside the test's other steps. It is killed when this is dropped.
pub struct Job {
    child: Child,
    log: PathBuf,
}

impl Job {
    /// Waits until it has succeeded, and returns its output.
    #[track_caller]
    pub fn finish(mut self) -> String {
        let status = self.child.wait().expect("it ends");
        let said = fs::read_to_string(&self.log).expect("its output");
        assert!(status.success(), "{status}\n{said}");
        said
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        if self.child.try_wait().expect("its status").is_none() {
            let group = Pid::from_raw(self.child.id().try_into().expect("a pid"));
            killpg(group, Signal::SIGKILL).expect("it runs");
            self.child.wait().expect("the process ends");
        }
    }
}

impl Namespace {
    /// `None` where namespaces are not permitted.
    fn new(site: &Path, name: &'static str) -> Option<Self> {
        let mut unshare = Command::new("unshare");
        unshare.args(["--net", "--mount", "sh", "-c", "echo inside && exec cat"]);
        let mut keeper = unshare.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().ok()?;
        let said = BufReader::new(keeper.stdout.take().expect("piped")).lines().next();
        let namespace = Self { site: site.to_owned(), name, keeper, units: Vec::new() };
        said.map(|_| namespace)
    }

    /// What connects the machines of a site. `None` where they cannot be had.
    pub fn switch(site: &Path) -> Option<Self> {
        let needs = "ip link add name switch up type bridge; ip link add name one type veth peer \
                     name two; for tool in useradd setpriv curl dpkg; do command -v $tool; done";
        let has_all = |it: &Self| it.shell(needs).output().is_ok_and(|it| it.status.success());
        let switch = Self::new(site, "switch").filter(has_all)?;
        let bin = site.join("bin");
        fs::create_dir(&bin).expect("created");
        for (name, script) in STAND_INS {
            fs::write(bin.join(name), format!("#!/bin/sh\n{script}\n")).expect("written");
        }
        let script = tests_folder().join("../deploy/debian/postinst");
        fs::copy(script, bin.join("postinst")).expect("copied");
        fs::set_permissions(site, fs::Permissions::from_mode(0o755)).expect("set");
        switch.run("mkdir srv; touch bin/tributary; chmod -R 755 bin srv");
        Some(switch)
    }

    /// Plugged into this switch. The program is mounted, because its own path may be root's alone.
    pub fn machine(&self, name: &'static str, ip: &str) -> Self {
        let machine = Self::new(&self.site, name).expect("a further namespace");
        let (site, pid, program) = (shown(&self.site), machine.keeper.id(), program());
        self.run(&format!(
            "ip link add name {name} type veth peer name eth0 netns {pid}
             ip link set {name} master switch up"
        ));
        machine.run(&format!(
            "ip link set lo up; ip link set eth0 up; ip address add {ip}/16 dev eth0
             mount --bind {} bin/tributary; mount --bind srv /srv
             mkdir -p {name}/etc {name}/lib {name}/log; cd {name}; ln -s {site}/hosts etc/hosts
             printf '%s: files\\n' hosts passwd group > etc/nsswitch.conf
             printf '%s\\n' root:x:0:0::/:/bin/sh {OPERATOR}:x:1000:1000::/:/bin/sh > etc/passwd
             printf '%s\\n' root:x:0: {OPERATOR}:x:1000: > etc/group
             mount --bind lib /var/lib; mount --bind log /var/log; mount --bind etc /etc",
            shown(&program)
        ));
        machine
    }

    fn shell(&self, line: &str) -> Command {
        let path = format!("{}/bin:/usr/sbin:/usr/bin:/sbin:/bin", shown(&self.site));
        let mut command = Command::new("nsenter");
        command.env_clear().env("PATH", path).stdin(Stdio::null());
        command.args(["--net", "--mount", "--target", &self.keeper.id().to_string()]);
        command.args(["bash", "-ec", &format!("umask 022; cd {}; {line}", shown(&self.site))]);
        command
    }

    /// Runs a script as root.
    #[track_caller]
    pub fn run(&self, script: &str) -> String {
        self.ends_with(script, 0)
    }

    /// Types a command as the operator, and checks its exit code and a part of its output. Returns
    /// the output. Units that it has enabled are started.
    #[track_caller]
    pub fn says(&mut self, line: &str, code: i32, part: &str) -> String {
        let user = if line.starts_with("sudo ") { "" } else { &format!("sudo -u {OPERATOR} ") };
        let said = self.ends_with(&format!("{user}{line}"), code);
        assert!(said.contains(part), "{line} on {} does not say {part:?}:\n{said}", self.name);
        self.start_units();
        said
    }

    #[track_caller]
    fn ends_with(&self, script: &str, code: i32) -> String {
        let output = self.shell(script).output().expect("nsenter runs");
        let said = text(&output.stdout) + &text(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{script} on {}\n{said}", self.name);
        said
    }

    /// Starts a script as root.
    pub fn start_job(&self, name: &str, script: &str) -> Job {
        let mut command = self.shell(&format!("exec > {name}.log 2>&1; {script}"));
        Job {
            child: command.process_group(0).spawn().expect("it starts"),
            log: self.site.join(format!("{name}.log")),
        }
    }

    pub fn wait_for(&self, what: &str, line: &str) {
        let succeeds = || self.shell(line).output().expect("nsenter runs").status.success();
        wait_until(what, Duration::from_secs(60), succeeds);
    }

    pub fn log(&self, role: &str) -> String {
        fs::read_to_string(self.site.join(format!("{}-{role}.log", self.name))).expect("a log")
    }

    /// One of the unit's commands, with the unit's user.
    pub fn unit_command(setting: &str, role: &str) -> String {
        let unit = fs::read_to_string(tests_folder().join("../deploy/systemd/tributary@.service"));
        let unit = unit.expect("the unit");
        let value = |name: &str| {
            unit.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('=')).expect("set")
        };
        format!("sudo -u {} {}", value("User"), value(setting).replace("%i", role))
    }

    /// Starts what `systemctl` was told to, as systemd would.
    #[track_caller]
    fn start_units(&mut self) {
        let wanted = self.site.join(self.name).join("etc/units");
        for unit in fs::read_to_string(wanted).unwrap_or_default().split_whitespace() {
            let role = unit.strip_prefix("tributary@").expect("a unit of the package");
            if self.units.iter().all(|(running, _)| running != role) {
                self.run(&Self::unit_command("ExecStartPre", role));
                let start = Self::unit_command("ExecStart", role);
                let line = format!("exec {start} 2> {}-{role}.log", self.name);
                self.units.push((role.to_owned(), self.shell(&line).spawn().expect("it starts")));
            }
        }
    }

    /// Kills and disables all units.
    pub fn stop(&mut self) {
        for (_, mut child) in self.units.drain(..) {
            child.kill().and_then(|()| child.wait()).expect("the process ends");
        }
        let wanted = self.site.join(self.name).join("etc/units");
        if wanted.exists() {
            fs::remove_file(wanted).expect("removed");
        }
    }
}

impl Drop for Namespace {
    fn drop(&mut self) {
        self.stop();
        self.keeper.kill().and_then(|()| self.keeper.wait()).expect("the process ends");
    }
}
