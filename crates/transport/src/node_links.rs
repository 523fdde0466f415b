//! One link for each node, shared by all its chains.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use crate::{Endpoint, Expected, PeerLink, RoleKind};

#[derive(Debug)]
pub struct NodeLinks {
    endpoint: Endpoint,
    by_name: BTreeMap<String, PeerLink>,
}

impl NodeLinks {
    #[must_use]
    pub const fn new(endpoint: Endpoint) -> Self {
        Self { endpoint, by_name: BTreeMap::new() }
    }

    #[must_use]
    pub const fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// The link to a node. If it had another address, its next connection goes to this one.
    pub fn to(&mut self, name: &str, address: SocketAddr) -> PeerLink {
        let dial = || self.endpoint.connect(address, Expected::named(RoleKind::Node, name));
        let link = self.by_name.entry(name.to_owned()).or_insert_with(dial);
        link.set_address(address);
        link.clone()
    }

    /// Forgets the links to other nodes. Each ends with its last user.
    pub fn retain(&mut self, is_kept: impl Fn(&str) -> bool) {
        self.by_name.retain(|name, _| is_kept(name));
    }
}
