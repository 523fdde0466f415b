//! `node rebuild`: checks that the cluster can spare a node, and leaves it the request to replace its data.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, bail};
use tributary_reports::status::view::{ClusterView, State};
use tributary_service::data_dir::{self, rebuild};
use tributary_service::findings::Cure;
use tributary_service::status::Disk;
use tributary_service::wall_clock;

use super::{Nodes, SETTLE_WAIT, Target};
use crate::admin::status::look;
use crate::exit::tell;

pub(super) async fn run(nodes: &Nodes<'_>, target: &Target, force: bool) -> Result<ClusterView> {
    let view = look(nodes.layout).await?;
    let chosen = nodes.only(|name, directory| {
        let status = view.process(name).and_then(|process| process.status.as_ref());
        status.is_some_and(|it| it.findings.iter().any(|it| it.cure == Some(Cure::Rebuild)))
            || directory.join("database/damaged").exists()
            || (force && !(status.is_some() && rebuild::is_recovering(directory)))
    });
    if chosen.found.is_empty() {
        let why = if force { "is recovering already" } else { "reports no damage" };
        tell(&format!("{} {why}, so nothing is set aside.", target.name));
    } else {
        let settle = SETTLE_WAIT.min(target.timeout);
        if let (_, Some(need)) = chosen.wait(settle, |it| chosen.need(it)).await? {
            bail!(
                "{need}. Nothing was changed. Start the other nodes first. If their data are lost \
                 too, or the chain has fewer than three, see docs/operate/disaster-recovery.md"
            );
        }
        let undrained = chosen.only(|_, it| !matches!(data_dir::is_drained(it), Ok(true)));
        undrained.set_drained(true)?;
        let replaced = replace(&chosen, target.timeout).await;
        chosen.found.iter().try_for_each(|(_, directory)| rebuild::withdraw(directory))?;
        // A node that recovers counts for no quorum, drained or not.
        undrained.set_drained(false)?;
        replaced?;
    }
    let (view, unready) = nodes.wait(target.timeout, |it| nodes.unready(it)).await?;
    if let Some(unready) = unready {
        bail!(
            "{unready}. A rebuild goes on by itself. To wait, repeat this command without --force"
        );
    }
    tell(&format!("{} is ready. `tributary status` says when old data can go.", target.name));
    Ok(view)
}

/// The nodes are drained.
async fn replace(nodes: &Nodes<'_>, timeout: Duration) -> Result<()> {
    // Asked again: another operator may have drained a machine in the same moment.
    let (view, obstacle) = nodes.wait(timeout, |it| nodes.leads(it).or(nodes.need(it))).await?;
    if let Some(obstacle) = obstacle {
        bail!("{obstacle}. Nothing was changed");
    }
    for process in nodes.processes(&view).filter(|it| it.state == State::NoAnswer) {
        tell(&format!(
            "{} does not answer. Start it now, unless it restarts by itself.",
            process.name
        ));
    }
    let mut requested = Vec::new();
    for (name, directory) in &nodes.found {
        let [(_, database), _] = data_dir::disks(directory);
        if Disk::measure(&database).is_some_and(|disk| disk.free_bytes < disk.size_bytes / 2) {
            tell(&format!(
                "warning: the disk of {name} is over half full, and the old data stay on it. Add \
                 space, or move them to another disk."
            ));
        }
        requested.push((name, directory, rebuild::kept(directory).len()));
        rebuild::request(directory, wall_clock())?;
    }
    let pending = |_: &ClusterView| {
        let found = requested.iter().find(|(_, it, before)| rebuild::kept(it).len() <= *before);
        found.map(|(name, ..)| format!("{name} has not taken the request"))
    };
    if let (_, Some(pending)) = nodes.wait(timeout.min(rebuild::REQUEST_LIFE), pending).await? {
        bail!(
            "{pending}. Start it, or upgrade it if it runs release 0.3 or earlier. Then try again"
        );
    }
    tell("The old data are set aside, and the peers' are being fetched. Stop no other machine.");
    Ok(())
}

impl Nodes<'_> {
    fn only(&self, is_meant: impl Fn(&str, &Path) -> bool) -> Self {
        let found = self.found.iter().filter(|(name, directory)| is_meant(name, directory));
        Self { layout: self.layout, found: found.cloned().collect() }
    }
}
