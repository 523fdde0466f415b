//! What is wrong, and what to do about it. An error needs an operator now, a warning within days.

mod engines;
mod gateways;
mod links;
mod lost_disks;
mod payments;
#[cfg(test)]
mod tests;
mod topology;
mod trust;

use std::collections::BTreeSet;

use tributary_client::TimeMs;
pub use tributary_service::findings::{Cure, Finding, Level};
use tributary_service::limits::Limit;
use tributary_service::status::{Disk, ProcessStatus};

pub use self::lost_disks::{is_lost, seats};
pub use self::payments::frozen_channel;
pub(super) use self::payments::of_process_limits;
use super::ProcessRole;
use super::forecasts::{self, span};
use super::values::{bytes, day, disks, offset, version};
use super::view::{ChainView, ClusterView, ProcessView, State};

/// The same limits are in the alert rules.
const CLOCK_OFFSET_MS_MAX: u64 = 2_000;
const CERTIFICATE_NOTICE_MS: u64 = 30 * 24 * 3_600_000;
const DISK_FREE_PERCENT_MIN: u64 = 10;
const DISK_FREE_BYTES_MIN: u64 = 2 << 30;

/// Most findings that one process may report about itself.
const OWN_FINDINGS_MAX: usize = 16;
/// What is said of a process that hangs or is cut off. One that has ended refuses the connection.
pub const TOO_SLOW: &str = "no answer in time";

/// Errors come first.
#[inline]
pub fn of(view: &ClusterView, now: TimeMs) -> Vec<Finding> {
    let mut findings: Vec<_> = view
        .chains
        .iter()
        .filter_map(|it| lost_disks::of(view, it).or_else(|| of_chain(it)))
        .collect();
    findings.extend(view.processes.iter().filter_map(|it| of_former_member(view, it)));
    for process in view.active_processes() {
        findings.extend(of_state(view, process));
        findings.extend(process.status.iter().flat_map(|it| of_own(&process.name, it)));
        findings.extend(of_machine(process, now));
        findings.extend(of_devices(process));
        findings.extend(of_connections(view, process));
    }
    findings.extend(view.chains.iter().flat_map(engines::of));
    findings.extend(links::of(view));
    findings.extend(gateways::of(view));
    findings.extend(super::backups::findings(view));
    findings.extend(payments::of(view));
    findings.extend(trust::of(view));
    findings.extend(topology::of(view));
    findings.extend(view.cancelled.iter().map(|chain| {
        let command = format!("tributary chains cancel {chain}");
        let text =
            format!("chain {chain} is cancelled, but still in the topology: run `{command}`.");
        Finding::warning(format!("cancelled {chain}"), text).with_command(command)
    }));
    findings.extend_from_slice(&view.clearing);
    findings.extend(of_forecasts(view));
    let versions: BTreeSet<_> = view.active_processes().filter_map(version).collect();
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
    let next = if all == 0 {
        "No node in the topology is one of its validators. After a restore, see \
         docs/operate/disaster-recovery.md#if-validators-have-changed."
            .to_owned()
    } else if all - silent.len() < view.quorum() {
        let quorum = view.quorum();
        let give_up = format!(
            " If it is lost and never had accounts, run `tributary chains cancel {chain} --lost`."
        );
        let give_up = if view.is_spare { give_up.as_str() } else { lost_disks::IF_LOST };
        format!(
            "It needs {quorum} of {all} replicas: start or reconnect {}.{give_up}",
            silent.join(", ")
        )
    } else {
        "Its replicas give their reasons below.".to_owned()
    };
    let text = format!("chain {chain} does not commit. {next}");
    Some(Finding::error(format!("commits {chain}"), text).with_command("tributary status"))
}

/// Its certificate has lapsed, so no start, key or repair of the network helps it.
fn of_former_member(view: &ClusterView, process: &ProcessView) -> Option<Finding> {
    let (name, member) = (&process.name, process.former_member.as_ref()?);
    let (subject, left) = (
        format!("state {name}"),
        format!("{name} belongs to {member}, which has left the consortium."),
    );
    let seat = view.chains.iter().find_map(|chain| {
        Some((chain.chain, chain.voters().find(|it| it.node == *name)?.validator))
    });
    let Some((chain, validator)) = seat else {
        let advice = "Switch it off, and take it out of the topology: by `tributary machines remove`, \
                      or in the topology.toml of a local cluster.";
        return Some(Finding::warning(subject, format!("{left} {advice}")));
    };
    let command = format!("tributary propose -- validators replace {validator} --chain {chain}");
    let text = format!("{left} It cannot vote any more: run `{command}`.");
    Some(Finding::error(subject, text).with_command(command))
}

/// What a process reports. It can speak only under its own name.
pub fn of_own(name: &str, status: &ProcessStatus) -> impl Iterator<Item = Finding> {
    let mut own: Vec<_> = status.findings.iter().collect();
    own.sort_by_key(|it| it.level);
    own.into_iter().take(OWN_FINDINGS_MAX).map(move |it| Finding {
        level: it.level,
        text: format!("{name} {}", it.text),
        subject: format!("own {name} {}", it.subject),
        command: None,
        on: it.cure.filter(|cure| *cure != Cure::Wait).map(|_| name.to_owned()),
        cure: it.cure,
    })
}

fn of_state(view: &ClusterView, process: &ProcessView) -> Option<Finding> {
    let (ProcessView { name, http, .. }, reasons) = (process, process.reasons.join("; "));
    let replicas = view.chains.iter().flat_map(|chain| &chain.replicas);
    let mut own = replicas.filter(|replica| replica.node == *name);
    let subject = format!("state {name}");
    let error = |text| Finding::error(&subject, text).with_command("tributary status");
    let mut reported = process.status.iter().flat_map(|status| &status.findings);
    let knows_cure = reported.any(|it| it.level == Level::Error && it.cure.is_some());
    let not_ready = error(format!("{name} is not ready: {reasons}."));
    let silent = format!("{name} does not answer at {http}: {reasons}.");
    // The restore would drop what it pays or delivers. A spare chain needs a router for its cancellation.
    let must_rest =
        [ProcessRole::Router, ProcessRole::Relay].iter().any(|it| it.name() == process.role)
            && view.chains.iter().any(|it| !it.is_spare && is_lost(view, it));
    Some(match process.state {
        State::Ready if process.is_drained() => {
            let command =
                format!("tributary node resume {}", shlex::try_quote(name).unwrap_or_default());
            Finding::warning(&subject, format!("{name} is drained until `{command}`."))
                .on(name)
                .with_command(command)
        }
        State::Ready => return None,
        State::NotReady if knows_cure => not_ready,
        State::NotReady => not_ready.with_cure(Cure::ReadLog).on(name),
        State::NoAnswer if must_rest => {
            Finding::warning(&subject, format!("{silent} Leave it stopped until the restore."))
        }
        // It works, and a quorum may need it.
        State::NoAnswer if own.any(|it| it.report.is_some()) => {
            error(format!("{silent} A router reaches it: open that port to this machine."))
        }
        State::NoAnswer => error(silent).with_cure(Cure::Restart).on(name),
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

pub fn of_certificate(name: &str, ends_ms: u64, now: TimeMs) -> Option<Finding> {
    let subject = format!("certificate {name}");
    let text = |verb| format!("the certificate of {name} {verb} on {}: renew it.", day(ends_ms));
    match ends_ms.checked_sub(now.get()) {
        None => Some(Finding::error(subject, text("ended"))),
        Some(..CERTIFICATE_NOTICE_MS) => Some(Finding::warning(subject, text("ends"))),
        Some(_) => None,
    }
}

fn of_machine(process: &ProcessView, now: TimeMs) -> Vec<Finding> {
    let (name, mut findings) = (&process.name, Vec::new());
    let ends_ms = process.status.as_ref().and_then(|it| it.certificate_ends_ms);
    findings.extend(
        ends_ms.and_then(|ends_ms| of_certificate(name, ends_ms, now)).map(|it| it.on(name)),
    );
    if let Some(ms) = process.clock_offset_ms.filter(|it| it.unsigned_abs() > CLOCK_OFFSET_MS_MAX) {
        let offset = offset(ms);
        let text = format!("the clock of {name} is off by {offset}: set it by NTP.");
        findings.push(
            Finding::warning(format!("clock {name}"), text).with_cure(Cure::SetClock).on(name),
        );
    }
    let is_low = |disk: &Disk| {
        disk.free_bytes < DISK_FREE_BYTES_MIN.max(disk.size_bytes / 100 * DISK_FREE_PERCENT_MIN)
    };
    if let Some(disk) = disks(process).filter(is_low).min_by_key(|disk| disk.free_bytes) {
        let (free, size) = (bytes(disk.free_bytes), bytes(disk.size_bytes));
        let text = format!("the disk of {name} has {free} of {size} free: add space.");
        findings.push(Finding::warning(format!("disk {name}"), text));
    }
    let of_observer = || process.status.as_ref()?.observer.as_ref()?.packs_problem.as_ref();
    if let Some(problem) = process.node().map_or_else(of_observer, |it| it.packs_problem.as_ref()) {
        let text = format!("{name} has a problem with its old blocks: {problem}.");
        findings.push(Finding::warning(format!("packs {name}"), text));
    }
    findings
}

fn of_devices(process: &ProcessView) -> impl Iterator<Item = Finding> {
    process.status.iter().flat_map(|status| &status.devices).filter_map(move |it| {
        let (name, device, wait_ms) = (&process.name, &it.device, it.wait_micros / 1_000);
        let subject = format!("device {name} {device}");
        let Some(error) = it.error() else {
            let text = format!("the key device {device} of {name} needs {wait_ms} ms to sign.");
            return it.is_slow().then(|| Finding::warning(subject, text));
        };
        // A router gives this as the reason why it is not ready.
        process.node().map(|_| Finding::error(subject, format!("{name} cannot sign: {error}.")))
    })
}

/// One for each node's memory and disks, and for each limit of a chain.
fn of_forecasts(view: &ClusterView) -> Vec<Finding> {
    let mut urgent = forecasts::of(view);
    // What is full already has a finding of its own.
    urgent.retain(|it| it.forecast.is_urgent() && it.forecast.used < it.forecast.max);
    urgent.sort_by_key(|it| it.forecast.full_in_seconds);
    let mut subjects = BTreeSet::new();
    let findings = urgent.iter().filter(|it| subjects.insert(it.subject())).map(|it| {
        let resource = &it.forecast.resource;
        let advice = match Limit::named(&resource.name) {
            Some(limit) => limit.advice,
            None if resource.is_disk() => "Add space",
            None if resource.is_memory() => "Add memory, or a chain on other machines",
            None => "The `tributary status` of its own version says what to do",
        };
        let window = span(it.forecast.window_seconds);
        let text = format!("{}, judging by the last {window}. {advice}.", it.sentence());
        Finding::warning(format!("forecast of {}", it.subject()), text)
    });
    findings.collect()
}

/// Two nodes run, and one does not reach the other.
fn of_connections(view: &ClusterView, process: &ProcessView) -> Option<Finding> {
    let runs = |name: &str| {
        view.active_processes()
            .any(|it| it.name == name && it.state != State::NoAnswer && !it.is_down())
    };
    if process.status.as_ref()?.findings.iter().any(|it| it.subject == "refused") {
        return None;
    }
    let peers = process.node()?.peers.iter();
    let cut = peers.filter(|(peer, is_connected)| !**is_connected && runs(peer));
    let cut: Vec<_> = cut.map(|(peer, _)| peer.as_str()).collect();
    let (name, peers) = (&process.name, cut.join(", "));
    let text = format!("{name} is not connected to {peers}: its log says why. Does UDP pass?");
    (!cut.is_empty())
        .then(|| Finding::warning(format!("peers {name}"), text).with_cure(Cure::ReadLog).on(name))
}
