//! Keeps a restored machine down while processes of the lost history answer.
//!
//! A fresh router would store their topology and trust list, and an old router would let customers in.
//! This is best effort: the ledger's safety rests on epochs.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use tributary_reports::status::view::{ClusterView, ProcessView, State};

use super::machine::block_on;
use crate::admin::deploy::files::Holder;
use crate::admin::status::look_at_processes;
use crate::exit::tell;

const LOOK_PAUSE: Duration = Duration::from_secs(1);
const A_RESTORED_NODE: &str = "a restored node";

pub struct SeenProcess {
    pub name: String,
    pub is_node: bool,
    pub answers: bool,
    /// Whether it is a node with the data of this backup.
    pub is_restored: bool,
}

pub fn is_restored(process: &ProcessView, id: &str) -> bool {
    process.status.as_ref().is_some_and(|it| it.restored_from.as_deref() == Some(id))
}

pub fn seen(view: &ClusterView, id: &str) -> Vec<SeenProcess> {
    let see = |it: &ProcessView| SeenProcess {
        name: it.name.clone(),
        is_node: Holder::NODES.iter().any(|node| node.stem() == it.role),
        answers: it.state != State::NoAnswer,
        is_restored: is_restored(it, id),
    };
    view.active_processes().map(see).collect()
}

pub fn wait(
    root: &Path,
    id: &str,
    has_node: bool,
    despite: &[String],
    limit: Duration,
) -> Result<()> {
    let (began, mut told) = (Instant::now(), String::new());
    loop {
        let all = seen(&block_on(look_at_processes(root))?, id);
        let names = awaited(&all, has_node, despite).join(", ");
        if names.is_empty() {
            return Ok(());
        }
        ensure!(
            began.elapsed() < limit,
            "this machine is restored, but still waits for {names}. Repeat this command. To start \
             without a process, name it with --despite"
        );
        if names != told {
            tell(&format!("Waiting for {names}. Type the same command on the other machines."));
            told = names;
        }
        std::thread::sleep(LOOK_PAUSE);
    }
}

/// Once a restored node runs, a router that answers may be a fresh one.
fn awaited<'a>(all: &'a [SeenProcess], has_node: bool, despite: &[String]) -> Vec<&'a str> {
    let has_begun = all.iter().any(|it| it.is_restored);
    let counted = || all.iter().filter(|it| !despite.contains(&it.name));
    let old = counted().filter(|it| it.answers && !it.is_restored && (it.is_node || !has_begun));
    let lacks_node = !has_begun && !has_node && counted().any(|it| it.is_node);
    old.map(|it| it.name.as_str()).chain(lacks_node.then_some(A_RESTORED_NODE)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_machine_waits_only_for_the_lost_history() {
        let process = |name: &str| SeenProcess {
            name: name.to_owned(),
            is_node: name != "router",
            answers: name != "dead",
            is_restored: name == "new",
        };
        for (names, has_node, despite, expected) in [
            ("dead", true, "", ""),
            ("dead", false, "", A_RESTORED_NODE),
            ("dead", false, "dead", ""),
            ("old dead router", true, "", "old router"),
            ("old new router", true, "", "old"),
            ("old new router", false, "old", ""),
        ] {
            let all: Vec<_> = names.split(' ').map(process).collect();
            assert_eq!(
                awaited(&all, has_node, &[despite.to_owned()]).join(" "),
                expected,
                "{names}"
            );
        }
    }
}
