//! The tables of `status`.

use tributary_reports::status::values::{bytes, day, fullest_disk, offset, plain, version};
use tributary_reports::status::view::{ClusterView, State};

use crate::output::{Rows, cells};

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
        let observed = status.and_then(|it| it.observer.as_ref());
        let lag = lag.or_else(|| observed?.chains.values().map(|it| it.lag).max());
        let state = match process.state {
            State::Ready if process.is_drained() => "drained",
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
    let mut rows =
        Rows::new(&["chain", "state", "leader", "height", "term", "ready", "engine", "bears"]);
    for chain in &view.chains {
        let ready = chain.voters().filter(|replica| replica.is_ready()).count();
        rows.push(cells![
            chain.chain.to_string(),
            if chain.commits { "commits" } else { "STUCK" },
            chain.leader.as_deref().map(plain),
            chain.height.map(|height| height.to_string()),
            chain.height.map(|_| chain.term.to_string()),
            format!("{ready}/{}", tributary_reports::status::findings::seats(view, chain).len()),
            chain.engine.kind.to_string(),
            chain.engine.bears(),
        ]);
    }
    rows
}

/// `None` if no observer has answered.
pub fn observers(view: &ClusterView) -> Option<Rows> {
    let mut rows = Rows::new(&["observer", "chain", "state", "height", "lag"]);
    let told = view.processes.iter();
    let told = told.filter_map(|it| Some((&it.name, it.status.as_ref()?.observer.as_ref()?)));
    let chains: Vec<_> =
        told.flat_map(|(name, it)| it.chains.iter().map(move |chain| (name, chain))).collect();
    for (name, (chain, it)) in &chains {
        let state = match (&it.alarm, it.is_behind()) {
            (Some(_), _) => "ALARM",
            (None, true) => "behind",
            (None, false) => "follows",
        };
        let (height, lag) = (it.height.to_string(), it.lag.to_string());
        rows.push(cells![plain(name), chain.to_string(), state, height, lag]);
    }
    (!chains.is_empty()).then_some(rows)
}
