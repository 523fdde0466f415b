//! The metrics that every process has. They are measured when they are read, so a thread that hangs
//! cannot leave an old value behind.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::Duration;

use tributary_keys::DeviceStatus;
use tributary_types::ChainId;

use crate::findings::Level;
use crate::forecast::Forecast;
use crate::limits::LimitUse;
use crate::status::{LedgerReport, NodeStatus, ProcessStatus};

/// Text in the Prometheus format.
struct Page<'a>(&'a mut String);

pub(crate) fn add(text: &mut String, status: &ProcessStatus) {
    let mut page = Page(text);
    let commit = status.commit.as_deref().unwrap_or_default();
    let labels = [("process", &*status.name), ("role", &status.role), ("version", &status.version)];
    let labels = labels.map(|(key, value)| label(key, value)).join(",");
    let help = "Always 1. The labels name the process and its program.";
    page.many("tributary_build_info", help, [(format!("{labels},{}", label("commit", commit)), 1)]);
    page.one("tributary_ready", "1 if /readyz answers 200.", u8::from(status.reasons.is_empty()));
    let help = "When the process started, as Unix time.";
    page.one("process_start_time_seconds", help, seconds(status.started_ms));
    let help = "The serial of the charter's list of CAs that the process applies; 0 without one.";
    page.one("tributary_trust_list_serial", help, status.trust_serial.unwrap_or(0));
    let help =
        "The serial of the ledger's topology that the process uses; 0 while it has only a file.";
    page.one("tributary_topology_serial", help, status.topology_serial.unwrap_or(0));
    if let Some(ends_ms) = status.certificate_ends_ms {
        let help = "When the first certificate of the process or its CA ends, as Unix time.";
        page.one("tributary_certificate_end_timestamp_seconds", help, seconds(ends_ms));
    }
    let ends =
        status.certificates.iter().map(|(name, ms)| (label("certificate", name), seconds(*ms)));
    let help = "When each certificate of a process with several ends, as Unix time.";
    page.many("tributary_named_certificate_end_timestamp_seconds", help, ends);
    if let Some(usage) = status.usage {
        page.one("process_resident_memory_bytes", "Resident memory.", usage.memory_bytes);
        page.one("process_cpu_seconds_total", "User and system CPU time.", usage.cpu_seconds);
        page.one("process_open_fds", "Open files and sockets.", usage.open_files);
        let limit = usage.open_files_max.map(|limit| (String::new(), limit));
        page.many("process_max_fds", "The limit of open files and sockets.", limit);
    }
    if let Some(node) = &status.node {
        page.node(node);
        page.ledgers(node);
        page.forecasts(&node.forecasts);
    }
    if let Some(signer) = status.signer {
        let institution = label("institution", signer.institution);
        let series = [(institution, u8::from(signer.is_registered != Some(false)))];
        let help = "0 if the registry lacks the key with which this router signs batches.";
        page.many("tributary_signing_key_registered", help, series);
    }
    let reached = status.reaches.iter().map(|(chain, it)| (label("chain", chain), u8::from(*it)));
    page.many(
        "tributary_chain_reachable",
        "1 if this router or gateway reaches the chain.",
        reached,
    );
    let help = "Nodes that this process reaches only through another node.";
    page.one("tributary_broken_links", help, status.detours.len());
    let count = |level: Level| status.findings.iter().filter(|it| it.level == level).count();
    let counts = [Level::Error, Level::Warning].map(|it| (label("level", it.name()), count(it)));
    page.many("tributary_findings", "Faults that this process reports about itself.", counts);
    page.devices(&status.devices);
    page.limits(status);
}

fn ledgers(node: &NodeStatus) -> impl Iterator<Item = (ChainId, &LedgerReport)> {
    node.replicas.iter().filter_map(|(chain, replica)| Some((*chain, replica.ledger.as_ref()?)))
}

fn limit_labels(scope: &str, chain: Option<ChainId>, it: &LimitUse) -> String {
    let labels = [
        Some(label("limit", &it.limit)),
        Some(label("scope", scope)),
        chain.map(|chain| label("chain", chain)),
        it.institution.map(|institution| label("institution", institution)),
        it.peer.map(|peer| label("peer", peer)),
    ];
    labels.into_iter().flatten().collect::<Vec<_>>().join(",")
}

impl Page<'_> {
    fn node(&mut self, node: &NodeStatus) {
        self.one("tributary_drained", "1 while the node is drained.", u8::from(node.drained));
        let disks = || node.disks.iter().map(|(name, disk)| (label("directory", name), disk));
        let free = disks().map(|(label, disk)| (label, disk.free_bytes));
        self.many("tributary_disk_free_bytes", "Free space on the directory's disk.", free);
        let size = disks().map(|(label, disk)| (label, disk.size_bytes));
        self.many("tributary_disk_size_bytes", "Size of the directory's disk.", size);
        if let Some(memory) = node.memory {
            let help = "Memory that is left on the node's machine, or in its control group.";
            self.one("tributary_memory_available_bytes", help, memory.available_bytes);
        }
        if let Some(offset_ms) = node.clock_offset_ms {
            let help = "How far this clock is ahead of the median of the validators' clocks.";
            let offset = seconds(offset_ms.unsigned_abs());
            let offset = if offset_ms < 0 { -offset } else { offset };
            self.one("tributary_clock_offset_seconds", help, offset);
        }
        let ages = node.backups.iter().map(|(auditor, it)| {
            let labels = [label("backup", auditor), label("continuous", it.is_continuous)];
            (labels.join(","), seconds(it.age_ms))
        });
        let help = "Time since the backup last told this node of a complete run.";
        self.many("tributary_backup_age_seconds", help, ages);
        let peers = node.peers.iter().map(|(name, is_up)| (label("peer", name), u8::from(*is_up)));
        self.many("tributary_peer_connected", "1 if this node is connected to that one.", peers);
        let voters = node.replicas.iter().filter(|(_, replica)| replica.votes);
        let commits = voters
            .map(|(chain, replica)| (label("chain", chain), u8::from(replica.problem.is_none())));
        let help = "1 if this replica is up to date, and its chain commits as far as it knows.";
        self.many("tributary_chain_commits", help, commits);
    }

    fn ledgers(&mut self, node: &NodeStatus) {
        let all = || ledgers(node).map(|(chain, ledger)| (label("chain", chain), ledger));
        let now = all().map(|(chain, ledger)| (chain, ledger.validators.len()));
        self.many("tributary_chain_validators", "The validators that the chain has.", now);
        let most = all().map(|(chain, ledger)| (chain, ledger.validators_most));
        let help = "The most validators that the chain has ever had.";
        self.many("tributary_chain_validators_most", help, most);
        let frozen = all().map(|(chain, ledger)| (chain, ledger.frozen.len()));
        let help = "Chains whose messages this chain no longer takes, because they broke a rule.";
        self.many("tributary_chain_frozen_channels", help, frozen);
        let old = all().map(|(chain, ledger)| (chain, u8::from(ledger.lacks_terms)));
        let help = "1 if the chain's rules are too old for keys, holds, splits and refunds.";
        self.many("tributary_chain_lacks_terms", help, old);
        let rules = all().filter_map(|(chain, ledger)| Some((chain, ledger.rules_in_use?)));
        let help = "The version of the rules, of the HF chain and of each chain with slots.";
        self.many("tributary_chain_rules_version", help, rules);
        let open = all().map(|(chain, ledger)| (chain, ledger.open_proposals));
        self.many(
            "tributary_chain_open_proposals",
            "Proposals that may still be carried out.",
            open,
        );
        let recoveries = all().map(|(chain, ledger)| (chain, ledger.recoveries.len()));
        let help = "Members whose keys an open proposal would replace or end.";
        self.many("tributary_chain_open_recoveries", help, recoveries);
        let suspended = all().map(|(chain, ledger)| (chain, ledger.suspended.len()));
        self.many("tributary_chain_suspended_members", "Members that are suspended.", suspended);
    }

    fn devices(&mut self, devices: &[DeviceStatus]) {
        // Several chains can have the same key, but a series must not come twice.
        let by_label: BTreeMap<_, _> =
            devices.iter().map(|it| (label("device", &it.device), it)).collect();
        let all = || by_label.clone().into_iter();
        let up = all().map(|(device, it)| (device, u8::from(it.problem.is_none())));
        self.many("tributary_key_device_up", "1 if the key in this device signs.", up);
        let waits =
            all().map(|(device, it)| (device, Duration::from_micros(it.wait_micros).as_secs_f64()));
        let help = "The median wait for the last five signatures of this key.";
        self.many("tributary_key_device_wait_seconds", help, waits);
        let signatures = all().map(|(device, it)| (device, it.signatures));
        let help = "Signatures of this key, with one test each second.";
        self.many("tributary_key_device_signatures_total", help, signatures);
        let failures = all().map(|(device, it)| (device, it.failures));
        let help = "Requests to this key that got no valid signature in time.";
        self.many("tributary_key_device_failures_total", help, failures);
    }

    fn forecasts(&mut self, forecasts: &[Forecast]) {
        let series = forecasts.iter().map(|it| {
            let labels = [
                Some(label("resource", &it.resource.name)),
                it.resource.directory.as_ref().map(|directory| label("directory", directory)),
                it.resource.chain.map(|chain| label("chain", chain)),
                it.resource.institution.map(|institution| label("institution", institution)),
            ];
            let seconds = it.reliable_seconds().map_or("+Inf".to_owned(), |it| it.to_string());
            (labels.into_iter().flatten().collect::<Vec<_>>().join(","), seconds)
        });
        let help =
            "When memory, a disk or a limit is full at this rate. +Inf if no end is in sight.";
        self.many("tributary_full_in_seconds", help, series);
    }

    fn limits(&mut self, status: &ProcessStatus) {
        let own = status.limits.iter().map(|it| (limit_labels("process", it.chain, it), it));
        let of_chains = status.node.iter().flat_map(ledgers).flat_map(|(chain, ledger)| {
            ledger.limits.iter().map(move |it| (limit_labels("chain", Some(chain), it), it))
        });
        let all: Vec<_> = own.chain(of_chains).collect();
        let used = all.iter().map(|(labels, it)| (labels.clone(), it.used));
        self.many("tributary_limit_used", "How much of a limit is taken.", used);
        let max = all.into_iter().map(|(labels, it)| (labels, it.max));
        self.many("tributary_limit_max", "Work is refused once this much is taken.", max);
    }

    fn one(&mut self, name: &str, help: &str, value: impl Display) {
        self.many(name, help, [(String::new(), value)]);
    }

    fn many<T: Display>(
        &mut self,
        name: &str,
        help: &str,
        series: impl IntoIterator<Item = (String, T)>,
    ) {
        let line = |(labels, value): (String, T)| match labels.is_empty() {
            true => format!("{name} {value}\n"),
            false => format!("{name}{{{labels}}} {value}\n"),
        };
        let lines: String = series.into_iter().map(line).collect();
        let kind = if name.ends_with("_total") { "counter" } else { "gauge" };
        if !lines.is_empty() {
            *self.0 += &format!("# HELP {name} {help}\n# TYPE {name} {kind}\n{lines}\n");
        }
    }
}

fn label(key: &str, value: impl Display) -> String {
    let value = value.to_string().replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
    format!("{key}=\"{value}\"")
}

fn seconds(ms: u64) -> f64 {
    Duration::from_millis(ms).as_secs_f64()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::forecast::Resource;
    use crate::limits::Limit;
    use crate::status::ReplicaReport;

    #[test]
    fn a_name_stays_one_label_and_a_late_clock_is_negative() {
        let node = NodeStatus { clock_offset_ms: Some(-2_500), ..NodeStatus::default() };
        let name = "a\"\n\\".to_owned();
        let mut text = String::new();
        add(&mut text, &ProcessStatus { name, node: Some(node), ..ProcessStatus::default() });
        assert!(text.contains(r#"tributary_build_info{process="a\"\n\\",role="#), "{text}");
        assert!(text.contains("\ntributary_clock_offset_seconds -2.5\n"), "{text}");
        assert!(!text.contains("tributary_peer_connected"), "{text}");
    }

    #[test]
    fn a_forecast_beyond_the_reach_of_its_window_is_infinite() {
        let forecast = |name: &str, seconds| Forecast {
            resource: Resource { name: name.to_owned(), ..Resource::default() },
            window_seconds: 3_600,
            full_in_seconds: Some(seconds),
            ..Forecast::default()
        };
        let mut text = String::new();
        Page(&mut text).forecasts(&[forecast("memory", 86_400), forecast("disk", 86_401)]);
        let expected = "tributary_full_in_seconds{resource=\"memory\"} 86400\n\
            tributary_full_in_seconds{resource=\"disk\"} +Inf\n";
        assert!(text.contains(expected), "{text}");
    }

    #[test]
    fn limits_of_the_process_and_of_its_chains_are_one_metric() {
        let institution = Some(tributary_types::InstitutionId::new(2));
        let limits = vec![LimitUse { institution, ..Limit::KEYS.at(8, 10) }];
        let ledger = Some(LedgerReport { limits, ..LedgerReport::default() });
        let replicas = [(ChainId::new(1), ReplicaReport { ledger, ..Default::default() })].into();
        let status = ProcessStatus {
            node: Some(NodeStatus { replicas, ..NodeStatus::default() }),
            limits: vec![Limit::NODE_INPUTS.at(3, 4).for_chain(ChainId::new(7))],
            ..ProcessStatus::default()
        };
        let mut text = String::new();
        add(&mut text, &status);
        let expected = "# TYPE tributary_limit_used gauge\n\
            tributary_limit_used{limit=\"node_inputs\",scope=\"process\",chain=\"7\"} 3\n\
            tributary_limit_used{limit=\"keys\",scope=\"chain\",chain=\"1\",institution=\"2\"} 8\n";
        assert!(text.contains(expected), "{text}");
    }
}
