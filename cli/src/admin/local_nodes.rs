//! The configurations of this machine's nodes.

use anyhow::Result;
use tributary_host::NodeConfig;
use tributary_service::settings::load_from;
use tributary_service::topology::NodeEntry;
use tributary_service::{Address, Topology};

use crate::cluster::layout::Layout;

/// The node's configuration, if it is where `cluster up` or `deploy join` puts it.
pub fn local_config(layout: &Layout, node: &NodeEntry<Address>) -> Result<Option<NodeConfig>> {
    let files = [layout.config(&node.name), layout.root().join(format!("{}.toml", node.role))];
    let Some(file) = files.iter().find(|file| file.is_file()) else { return Ok(None) };
    let config: NodeConfig = load_from(file, std::env::vars(), &[])?;
    Ok((config.name == node.name).then_some(config))
}

pub fn own_nodes(layout: &Layout, all: &Topology<Address>) -> Result<Vec<NodeConfig>> {
    all.nodes.iter().filter_map(|node| local_config(layout, node).transpose()).collect()
}
