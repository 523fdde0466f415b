//! The commands of "Set up", exactly as written, on three machines with a network and files of their
//! own. Only `sudo`, `apt` and `systemctl` are stand-ins. A shared file of hosts stands for DNS.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use super::{COMMANDS_MAX, FOUNDERS, commands};
use crate::cluster::{program, scratch, shown, text, wait_until};
use crate::data::tests_folder;

const STAND_INS: [(&str, &str); 3] = [
    ("sudo", r#"exec "$@""#),
    ("apt", "mkdir /etc/tributary /var/lib/tributary"),
    ("systemctl", r#"[ "$1 $2" = 'enable --now' ] && shift 2 && echo "$@" > /etc/units"#),
];

/// A network and mounts. They end with the last process in them.
struct Namespace {
    site: PathBuf,
    /// The first one only keeps the namespace.
    processes: Vec<Child>,
}

impl Namespace {
    /// `None` where namespaces are not permitted.
    fn new(site: &Path) -> Option<Self> {
        let mut unshare = Command::new("unshare");
        unshare.args(["--net", "--mount", "sh", "-c", "echo inside && exec cat"]);
        let mut keeper = unshare.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().ok()?;
        let said = BufReader::new(keeper.stdout.take().expect("piped")).lines().next();
        let namespace = Self { site: site.to_owned(), processes: vec![keeper] };
        said.map(|_| namespace)
    }

    /// Plugged into the switch, with an `/etc` and a `/var/lib` of its own.
    fn machine(switch: &Self, name: &str, ip: &str) -> Self {
        let machine = Self::new(&switch.site).expect("a further namespace");
        let (site, pid) = (shown(&switch.site), machine.processes[0].id());
        switch.run(&format!(
            "ip link add name {name} type veth peer name eth0 netns {pid}
             ip link set {name} master switch up"
        ));
        machine.run(&format!(
            "ip link set lo up; ip link set eth0 up; ip address add {ip}/16 dev eth0
             cd {site}; mkdir -p {name}/etc {name}/lib; ln -s {site}/hosts {name}/etc/hosts
             echo 'hosts: files' > {name}/etc/nsswitch.conf
             mount --bind {name}/lib /var/lib; mount --bind {name}/etc /etc"
        ));
        machine
    }

    fn shell(&self, line: &str) -> Command {
        let path = format!("{}/bin:/usr/sbin:/usr/bin:/sbin:/bin", shown(&self.site));
        let mut command = Command::new("nsenter");
        command.env_clear().env("PATH", path).stdin(Stdio::null());
        command.args(["--net", "--mount", "--target", &self.processes[0].id().to_string()]);
        command.args(["sh", "-ec", &format!("cd {}; {line}", shown(&self.site))]);
        command
    }

    #[track_caller]
    fn run(&self, line: &str) -> String {
        let output = self.shell(line).output().expect("nsenter runs");
        let said = text(&output.stdout) + &text(&output.stderr);
        assert!(output.status.success(), "{line}\n{said}");
        said
    }

    /// Starts a gateway. Returns a command that reads from the cluster through it.
    fn start_gateway(&mut self) -> String {
        let api = "tributary --cluster /etc/tributary api";
        let key = self.run(&format!("{api} keys create shop --scopes read 2> /dev/null"));
        let serve = format!("exec {api} serve --listen 127.0.0.1:8080 2> gateway.log");
        self.processes.push(self.shell(&serve).spawn().expect("it starts"));
        let head = format!("GET /v1/merchants HTTP/1.0\\r\\nAuthorization: Bearer {}", key.trim());
        let ask = format!("exec 3<> /dev/tcp/127.0.0.1/8080; printf \"{head}\\r\\n\\r\\n\" >&3");
        format!("bash -c '{ask}; head -1 <&3' | grep '200 OK'")
    }

    fn wait_for(&self, what: &str, line: &str) {
        let succeeds = || self.shell(line).output().expect("nsenter runs").status.success();
        wait_until(what, Duration::from_secs(60), succeeds);
    }

    /// Starts what `systemctl` was told to, by the unit's own command.
    fn start_units(&mut self, name: &str) {
        let unit = fs::read_to_string(tests_folder().join("../deploy/systemd/tributary@.service"));
        let unit = unit.expect("the unit");
        let start = unit.lines().find_map(|line| line.strip_prefix("ExecStart=")).expect("a start");
        for unit in self.run("cat /etc/units").split_whitespace() {
            let role = unit.strip_prefix("tributary@").expect("a unit of the package");
            let line = format!("exec {} 2> {name}-{role}.log", start.replace("%i", role));
            self.processes.push(self.shell(&line).spawn().expect("it starts"));
        }
    }
}

impl Drop for Namespace {
    fn drop(&mut self) {
        for child in &mut self.processes {
            child.kill().and_then(|()| child.wait()).expect("the process ends");
        }
    }
}

fn install_stand_ins(site: &Path) {
    let bin = site.join("bin");
    fs::create_dir(&bin).expect("created");
    symlink(program(), bin.join("tributary")).expect("linked");
    for (name, script) in STAND_INS {
        fs::write(bin.join(name), format!("#!/bin/sh\n{script}\n")).expect("written");
        fs::set_permissions(bin.join(name), fs::Permissions::from_mode(0o755)).expect("set");
    }
}

fn publish(site: &Path, ips: [&str; 3]) {
    let lines = ips.iter().zip(FOUNDERS).map(|(ip, name)| format!("{ip} {name}.example\n"));
    fs::write(site.join("hosts.new"), lines.collect::<String>()).expect("written");
    fs::rename(site.join("hosts.new"), site.join("hosts")).expect("renamed");
}

#[test]
fn three_machines_reach_their_first_payment_and_follow_a_changed_address() {
    let folder = scratch();
    let site = folder.path();
    let links =
        "ip link add name switch up type bridge; ip link add name one type veth peer name two";
    let has_links = |it: &Namespace| it.shell(links).status().is_ok_and(|status| status.success());
    let Some(switch) = Namespace::new(site).filter(has_links) else {
        return tributary_testing::needs::skip(
            "this needs root, `unshare`, `ip`, and the kernel's veth and bridge",
        );
    };
    install_stand_ins(site);
    let mut ips = ["10.20.1.10", "10.20.2.10", "10.20.3.10"];
    publish(site, ips);
    let mut machines = [0, 1, 2].map(|at| Namespace::machine(&switch, FOUNDERS[at], ips[at]));
    let (mut typed, mut said) = (0, String::new());
    for (line, comment) in commands("deploy/README.md", "## Set up") {
        for (machine, name) in machines.iter_mut().zip(FOUNDERS) {
            if comment == "on each" || comment == format!("on {name}") {
                (typed, said) = (typed + 1, machine.run(&line));
                line.contains(" --start").then(|| machine.start_units(name));
            }
        }
    }
    assert!(typed <= COMMANDS_MAX, "{typed} commands");
    assert!(said.contains("committed"), "{said}");

    // Without charlie, nothing commits unless alpha finds bravo at its new address.
    let [alpha, mut bravo, charlie] = machines;
    let read = bravo.start_gateway();
    bravo.wait_for("its gateway serves", &read);
    charlie.run("sudo tributary status --wait 60");
    drop(charlie);
    ips[1] = "10.20.9.10";
    bravo.run(&format!("ip address flush dev eth0; ip address add {}/16 dev eth0", ips[1]));
    publish(site, ips);
    wait_until("alpha's processes follow bravo", Duration::from_secs(60), || {
        ["shard-node", "router", "relay"].iter().all(|role| {
            let log = fs::read_to_string(site.join(format!("alpha-{role}.log"))).expect("a log");
            let after = log.split_once("the host name bravo.example now stands for 10.20.9.10");
            after.is_some_and(|(_, later)| later.contains("bravo-shard is back after"))
        })
    });
    let paid = alpha.run("sudo tributary --cluster /etc/tributary pay issuer ann 1.00");
    assert!(paid.contains("committed"), "{paid}");
    bravo.wait_for("its gateway follows its router", &read);
    fs::write(site.join("hosts"), "").expect("written");
    let said = alpha.run("! sudo tributary --cluster /etc/tributary account ann");
    assert!(said.contains("cannot look up the host name alpha.example"), "{said}");
}
