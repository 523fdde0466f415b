//! The two tables of `status`, and how their values are written.

use indicatif::HumanBytes;
use tributary_client::TimeMs;
use tributary_service::status::Disk;

use super::view::{ClusterView, ProcessView, State};
use crate::output::{Rows, cells};
use crate::times::iso;

/// Most characters of a text that another process has sent.
const TEXT_CHARS_MAX: usize = 1_000;

pub fn processes(view: &ClusterView) -> Rows {
    let mut rows = Rows::new(&[
        "process",
        "role",
        "state",
        "leads",
        "lag",
        "memory",
        "disk_free",
        "clock",
        "version",
        "certificate",
    ]);
    for process in &view.processes {
        let (name, status) = (&process.name, process.status.as_ref());
        let replicas = view.chains.iter().flat_map(|chain| &chain.replicas);
        let lag = replicas.filter(|it| it.node == *name).filter_map(|it| it.lag).max();
        let state = match process.state {
            State::Ready => "ready",
            State::NotReady => "NOT READY",
            State::NoAnswer => "NO ANSWER",
            State::Hidden => "hidden",
        };
        rows.push(cells![
            plain(name),
            process.role,
            state,
            view.led_by(name).join(","),
            lag.map(|lag| lag.to_string()),
            status.and_then(|it| it.usage).map(|usage| bytes(usage.memory_bytes)),
            fullest_disk(process).map(|disk| bytes(disk.free_bytes)),
            process.clock_offset_ms.map(offset),
            version(process),
            status.and_then(|it| it.certificate_ends_ms).map(day),
        ]);
    }
    rows
}

pub fn chains(view: &ClusterView) -> Rows {
    let mut rows = Rows::new(&["chain", "state", "leader", "height", "term", "ready"]);
    for chain in &view.chains {
        let ready = chain.voters().filter(|replica| replica.is_ready()).count();
        rows.push(cells![
            chain.chain.to_string(),
            if chain.commits { "commits" } else { "STUCK" },
            chain.leader.as_deref().map(plain),
            chain.height.map(|height| height.to_string()),
            chain.height.map(|_| chain.term.to_string()),
            format!("{ready}/{}", chain.voters().count()),
        ]);
    }
    rows
}

/// `None` if the process has not answered.
pub fn version(process: &ProcessView) -> Option<String> {
    let Some(status) = &process.status else {
        return matches!(process.state, State::Ready | State::NotReady).then(|| "older".to_owned());
    };
    let commit = status.commit.as_ref().map(|commit| format!(" ({commit})"));
    Some(plain(&format!("{}{}", status.version, commit.unwrap_or_default())))
}

pub fn fullest_disk(process: &ProcessView) -> Option<Disk> {
    let free_share =
        |it: &Disk| u128::from(it.free_bytes) * 1_000 / u128::from(it.size_bytes.max(1));
    process.node()?.disks.values().copied().min_by_key(free_share)
}

pub fn bytes(count: u64) -> String {
    HumanBytes(count).to_string()
}

pub fn offset(ms: i64) -> String {
    let (sign, ms) = (if ms < 0 { "-" } else { "" }, ms.unsigned_abs());
    format!("{sign}{}.{:03} s", ms / 1_000, ms % 1_000)
}

pub fn day(unix_ms: u64) -> String {
    iso(TimeMs::new(unix_ms)).split('T').take(1).collect()
}

/// Another institution's process must not control this terminal.
pub fn plain(text: &str) -> String {
    text.chars().take(TEXT_CHARS_MAX).map(|it| if it.is_control() { ' ' } else { it }).collect()
}
