//! The certificate and the topology with which a backup asks the nodes.

use anyhow::{Result, ensure};
use tributary_client::ClientConfig;
use tributary_host::backup;
use tributary_service::Topology;
use tributary_service::topology::stored::StoredTopology;
use tributary_transport::Role;

use crate::admin::status::topology;
use crate::cluster::layout::Layout;
use crate::exit::tell;

pub fn auditor(layout: &Layout) -> Result<ClientConfig> {
    let config = ClientConfig::load(&layout.client())?;
    ensure!(
        config.credentials.identity().role == Role::Auditor,
        "a backup reads everything, so --cluster must be an auditor's directory: `tributary \
         certificates issue auditor backup --out DIR` makes one"
    );
    Ok(config)
}

pub fn newest_topology(layout: &Layout, auditor: &ClientConfig) -> Result<Topology> {
    let ClientConfig { credentials, genesis, .. } = auditor;
    let stored = StoredTopology::of(&layout.topology());
    let (nodes, known) = (topology(layout, Topology::load)?, stored.newest());
    let learnt = backup::newer_topology(genesis, &nodes, credentials, known.as_ref())
        .map_err(anyhow::Error::from)
        .and_then(|newer| Ok(newer.iter().try_for_each(|it| stored.store(it, genesis))?));
    if let Err(error) = learnt {
        tell(&format!("warning: the backup asks the nodes of the last known topology: {error}"));
    }
    topology(layout, Topology::load)
}
