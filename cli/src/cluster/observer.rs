//! The observer of a local cluster, which `cluster up --warehouse` adds.

use std::fs::{self, DirBuilder, File};
use std::os::unix::fs::DirBuilderExt as _;
use std::time::Instant;

use anyhow::{Context as _, Result};
use tributary_service::Topology;
use tributary_service::topology::ObserverEntry;

use super::files::{PUBLIC_MODE, read, replace};
use super::layout::{Layout, ProcessRole, processes};
use super::ports::FreePorts;
use super::processes::{POLL, READY_WAIT};
use super::{certificates, create, status};
use crate::exit::tell;

const NAME: &str = "observer";

/// Writes its files, unless the cluster has an observer. The topology is the last one, so a running
/// supervisor starts it then. Returns whether it needs a resolution first.
pub fn add(layout: &Layout, has_alerts: bool) -> Result<bool> {
    let lock = File::create(layout.change_lock())?;
    lock.lock().context("cannot wait for other changes of the topology")?;
    let mut topology = Topology::load(&layout.topology())?;
    if let Some(first) = topology.observers.first() {
        if has_alerts && add_alerts(layout, &first.name)? {
            tell(&format!(
                "If {} is running, it raises alerts from its next start on.",
                first.name
            ));
        }
        return Ok(false);
    }
    let mut ports = FreePorts::beside(&topology);
    let (address, http) = (ports.next()?, ports.next()?);
    topology.observers.push(ObserverEntry { name: NAME.to_owned(), address, http });
    topology.validate()?;
    let first = topology.nodes.first().context("the topology has no node")?;
    let of_node: toml::Table = read(&layout.config(&first.name))?.parse()?;
    let shortcuts = of_node.get("shortcuts").and_then(toml::Value::as_bool).unwrap_or(true);
    certificates::issue_for_observer(layout, &topology, NAME)?;
    // A charter names an auditor together with the CA beside its certificate.
    replace(&layout.process(NAME).join("ca.pem"), &read(&layout.ca_certificate())?, PUBLIC_MODE)?;
    for process in processes(&topology).iter().filter(|it| it.role == ProcessRole::Observer) {
        let config = create::config(layout, &topology, process, shortcuts)?;
        replace(&layout.config(NAME), &config, PUBLIC_MODE)?;
    }
    if has_alerts {
        add_alerts(layout, NAME)?;
    }
    fs::create_dir_all(layout.warehouse())?;
    drop(ports);
    replace(&layout.topology(), &toml::to_string_pretty(&topology)?, PUBLIC_MODE)?;
    Ok(certificates::ask_for_resolution(layout, &topology, NAME))
}

/// Returns whether the observer's settings have lacked the section.
fn add_alerts(layout: &Layout, name: &str) -> Result<bool> {
    let text = read(&layout.config(name))?;
    if text.parse::<toml::Table>()?.contains_key("alerts") {
        return Ok(false);
    }
    DirBuilder::new().recursive(true).mode(0o750).create(layout.alerts())?;
    let store = Layout::new("..".as_ref()).alerts();
    let text = format!("{text}\n[alerts]\nstore = \"{}\"\n", store.display());
    replace(&layout.config(name), &text, PUBLIC_MODE).map(|()| true)
}

/// An observer may have years to catch up on, or an alarm. The cluster runs without it.
pub async fn wait_until_ready(layout: &Layout) -> Result<()> {
    let deadline = Instant::now() + READY_WAIT;
    for ObserverEntry { name, http, .. } in Topology::load(&layout.topology())?.observers {
        while let Some(reason) = status::probe(http).await {
            if Instant::now() > deadline {
                let last_line = status::last_line(&layout.log(&name));
                tell(&format!("warning: {name} is not ready: {reason}. Its log says: {last_line}"));
                break;
            }
            tokio::time::sleep(POLL).await;
        }
    }
    Ok(())
}
