//! What is wrong, and what to do about it. An error needs an operator now, a warning within days.

use std::collections::BTreeSet;
use std::fmt;

use serde::Serialize;
use tributary_client::TimeMs;

use super::values::{bytes, day, fullest_disk, offset, plain, version};
use super::view::{ChainView, ClusterView, ProcessView, State};
use crate::word;

/// The same limits are in the alert rules.
const CLOCK_OFFSET_MS_MAX: u64 = 2_000;
const CERTIFICATE_NOTICE_MS: u64 = 30 * 24 * 3_600_000;
const DISK_FREE_PERCENT_MIN: u64 = 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Level {
    Error,
    Warning,
}

#[derive(Debug, Clone, Serialize)]
pub struct Finding {
    pub level: Level,
    pub text: String,
    /// It stays the same for as long as the fault lasts, while the text can change.
    pub subject: String,
    /// One that helps.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", word(self.level), plain(&self.text))
    }
}

impl Finding {
    pub fn error(subject: impl Into<String>, text: String) -> Self {
        Self { level: Level::Error, text, subject: subject.into(), command: None }
    }

    pub fn warning(subject: impl Into<String>, text: String) -> Self {
        Self { level: Level::Warning, ..Self::error(subject, text) }
    }

    #[must_use]
    pub fn with_command(self, command: impl Into<String>) -> Self {
        Self { command: Some(command.into()), ..self }
    }
}

/// Errors come first.
pub fn of(view: &ClusterView, now: TimeMs) -> Vec<Finding> {
    let mut findings: Vec<_> = view.chains.iter().filter_map(of_chain).collect();
    for process in &view.processes {
        findings.extend(of_state(view, process));
        findings.extend(of_machine(process, now));
        findings.extend(of_connections(view, process));
    }
    let versions: BTreeSet<_> = view.processes.iter().filter_map(version).collect();
    if versions.len() > 1 {
        let versions = Vec::from_iter(versions).join(", ");
        findings.push(Finding::warning(
            "versions",
            format!("the versions differ: {versions}. Finish the upgrade."),
        ));
    }
    findings.sort_by_key(|finding| finding.level);
    findings
}

fn of_chain(view: &ChainView) -> Option<Finding> {
    let (chain, all) = (view.chain, view.voters().count());
    let silent = view.voters().filter(|it| it.report.is_none()).map(|it| it.node.as_str());
    let silent: Vec<_> = silent.collect();
    if view.commits {
        let ready = view.voters().filter(|it| it.is_ready()).count();
        let text = format!("chain {chain} has {ready} of {all} replicas ready: stop no other one.");
        return (ready < all && ready <= view.quorum())
            .then(|| Finding::warning(format!("replicas {chain}"), text));
    }
    let next = if all - silent.len() < view.quorum() {
        let quorum = view.quorum();
        format!("It needs {quorum} of {all} replicas: start or reconnect {}.", silent.join(", "))
    } else {
        "Its replicas give their reasons below.".to_owned()
    };
    let text = format!("chain {chain} does not commit. {next}");
    Some(Finding::error(format!("commits {chain}"), text).with_command("tributary status"))
}

fn of_state(view: &ClusterView, process: &ProcessView) -> Option<Finding> {
    let (ProcessView { name, http, .. }, reasons) = (process, process.reasons.join("; "));
    let replicas = view.chains.iter().flat_map(|chain| &chain.replicas);
    let mut own = replicas.filter(|replica| replica.node == *name);
    let subject = format!("state {name}");
    let error = |text| Finding::error(&subject, text).with_command("tributary status");
    Some(match process.state {
        State::Ready if process.is_drained() => {
            let command =
                format!("tributary node resume {}", shlex::try_quote(name).unwrap_or_default());
            Finding::warning(&subject, format!("{name} is drained until `{command}`."))
                .with_command(command)
        }
        State::Ready => return None,
        State::NotReady => error(format!("{name} is not ready: {reasons}.")),
        State::NoAnswer => error(format!(
            "{name} does not answer at {http}: {reasons}. Start it, or read its log."
        )),
        State::Hidden => match own.find_map(|it| it.report.as_ref()?.problem.as_ref()) {
            Some(problem) => error(format!("{name} is not ready: {problem}.")),
            None => Finding::warning(
                &subject,
                format!(
                    "{name} cannot be asked at {http}, but a router reaches its machine. Open that \
                 port to this one."
                ),
            ),
        },
    })
}

fn of_machine(process: &ProcessView, now: TimeMs) -> Vec<Finding> {
    let (name, mut findings) = (&process.name, Vec::new());
    if let Some(ends_ms) = process.status.as_ref().and_then(|it| it.certificate_ends_ms) {
        let text =
            |verb| format!("the certificate of {name} {verb} on {}: renew it.", day(ends_ms));
        if ends_ms < now.get() {
            findings.push(Finding::error(format!("certificate {name}"), text("ended")));
        } else if ends_ms - now.get() < CERTIFICATE_NOTICE_MS {
            findings.push(Finding::warning(format!("certificate {name}"), text("ends")));
        }
    }
    if let Some(ms) = process.clock_offset_ms.filter(|it| it.unsigned_abs() > CLOCK_OFFSET_MS_MAX) {
        let offset = offset(ms);
        let text = format!("the clock of {name} is off by {offset}: set it by NTP.");
        findings.push(Finding::warning(format!("clock {name}"), text));
    }
    if let Some(disk) = fullest_disk(process)
        && disk.free_bytes < disk.size_bytes / 100 * DISK_FREE_PERCENT_MIN
    {
        let (free, size) = (bytes(disk.free_bytes), bytes(disk.size_bytes));
        let text = format!("the disk of {name} has {free} of {size} free: add space.");
        let drain = format!("tributary node drain {}", shlex::try_quote(name).unwrap_or_default());
        findings.push(Finding::warning(format!("disk {name}"), text).with_command(drain));
    }
    findings
}

/// Two nodes run, and one does not reach the other.
fn of_connections(view: &ClusterView, process: &ProcessView) -> Option<Finding> {
    let runs = |name| view.process(name).is_some_and(|peer| peer.state != State::NoAnswer);
    let peers = process.node()?.peers.iter();
    let cut = peers.filter(|(peer, is_connected)| !**is_connected && runs(peer));
    let cut: Vec<_> = cut.map(|(peer, _)| peer.as_str()).collect();
    let (name, peers) = (&process.name, cut.join(", "));
    let text = format!("{name} is not connected to {peers}: its log says why. Does UDP pass?");
    (!cut.is_empty()).then(|| Finding::warning(format!("peers {name}"), text))
}

#[cfg(test)]
mod tests {
    use tributary_client::ChainId;
    use tributary_service::Topology;
    use tributary_service::status::{Disk, NodeStatus, ProcessStatus, ReplicaReport};

    use super::super::ask::{Answer, Answers};
    use super::*;
    use crate::status::processes;

    /// Nodes a, b and c have chain 1, which a leads. `change` makes b ill. This machine's clock is
    /// an hour late.
    fn findings(change: impl Fn(&mut ProcessStatus, &mut i64)) -> Vec<String> {
        let node = |(at, name)| {
            format!(
                "[[node]]\nname = '{name}'\nrole = 'shard-node'\naddress = '127.0.0.1:1{at}'\n\
                 http = '127.0.0.1:2{at}'\nreplicas = [{{ chain = 1, validator = {at} }}]\n"
            )
        };
        let text: String = ["a", "b", "c"].into_iter().enumerate().map(node).collect();
        let topology: Topology = toml::from_str(&text).unwrap();
        let mut answers = Answers::default();
        for process in processes(&topology) {
            let report = ReplicaReport { leader: Some(0), votes: true, ..Default::default() };
            let replicas = [(ChainId::new(1), report)].into();
            let node = Some(NodeStatus { replicas, ..NodeStatus::default() });
            let (mut status, mut ahead) = (ProcessStatus { node, ..Default::default() }, 3_600_000);
            if process.name == "b" {
                change(&mut status, &mut ahead);
            }
            answers.processes.push((process, Answer::Status(Box::new(status), ahead)));
        }
        let found = of(&ClusterView::of(&topology, answers), TimeMs::new(1_000));
        found.iter().map(Finding::to_string).collect()
    }

    fn node(status: &mut ProcessStatus) -> &mut NodeStatus {
        status.node.as_mut().unwrap()
    }

    #[test]
    fn each_illness_of_a_machine_is_one_finding() {
        assert_eq!(findings(|_, _| {}), [""; 0]);
        assert_eq!(
            findings(|_, ahead| *ahead -= 2_500),
            ["warning: the clock of b is off by -2.500 s: set it by NTP."]
        );
        assert_eq!(
            findings(|it, _| it.certificate_ends_ms = Some(86_400_000)),
            ["warning: the certificate of b ends on 1970-01-02: renew it."]
        );
        assert!(findings(|it, _| it.certificate_ends_ms = Some(5))[0].starts_with("error: "));
        let disk = Disk { free_bytes: 9 << 30, size_bytes: 100 << 30 };
        assert_eq!(
            findings(|it, _| node(it).disks = [("log".to_owned(), disk)].into()),
            ["warning: the disk of b has 9.00 GiB of 100.00 GiB free: add space."]
        );
        let cut = findings(|it, _| node(it).peers = [("c".to_owned(), false)].into());
        assert!(cut[0].starts_with("warning: b is not connected to c"), "{cut:?}");
    }

    #[test]
    fn a_leader_that_cannot_commit_is_an_error_of_its_chain() {
        let stuck = findings(|status, _| {
            status.reasons = vec!["chain 1 cannot\u{1b}[2J commit".to_owned()];
            let problem = status.reasons.first().cloned();
            let report = node(status).replicas.get_mut(&ChainId::new(1)).unwrap();
            *report = ReplicaReport { leader: Some(1), term: 2, problem, ..report.clone() };
        });
        assert_eq!(
            stuck[0],
            "error: chain 1 does not commit. Its replicas give their reasons below."
        );
        assert_eq!(stuck[1], "error: b is not ready: chain 1 cannot [2J commit.");
    }
}
