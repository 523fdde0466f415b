//! The state of an endpoint's links to nodes, by the node's name.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Mutex;

use quinn::Connection;

use super::lock;

#[derive(Debug, Default)]
pub(crate) struct LinkTable(Mutex<BTreeMap<String, LinkState>>);

#[derive(Debug, Default)]
pub(super) struct LinkState {
    /// Its connection, if that can carry tunnels.
    pub carrier: Option<Connection>,
    /// The node of a confirmed detour.
    pub through: Option<String>,
    pub proved_address: Option<SocketAddr>,
}

impl LinkTable {
    pub(crate) fn detours(&self) -> BTreeMap<String, String> {
        lock(&self.0)
            .iter()
            .filter_map(|(node, it)| Some((node.clone(), it.through.clone()?)))
            .collect()
    }

    pub(crate) fn has_detour(&self, node: &str) -> bool {
        lock(&self.0).get(node).is_some_and(|it| it.through.is_some())
    }

    pub(crate) fn proved_address(&self, node: &str) -> Option<SocketAddr> {
        lock(&self.0).get(node)?.proved_address
    }

    pub(super) fn carrier(&self, node: &str) -> Option<Connection> {
        lock(&self.0).get(node)?.carrier.clone()
    }

    pub(super) fn carriers(&self, except: &str) -> Vec<String> {
        let links = lock(&self.0);
        let carriers = links.iter().filter(|(node, it)| *node != except && it.carrier.is_some());
        carriers.map(|(node, _)| node.clone()).collect()
    }

    /// Links to the same node share a route, so only one may choose it. False if another one does.
    pub(super) fn claim(&self, node: &str) -> bool {
        let mut links = lock(&self.0);
        !links.contains_key(node) && links.insert(node.to_owned(), LinkState::default()).is_none()
    }

    pub(super) fn set(&self, node: &str, state: LinkState) {
        lock(&self.0).insert(node.to_owned(), state);
    }

    pub(super) fn release(&self, node: &str) {
        lock(&self.0).remove(node);
    }
}
