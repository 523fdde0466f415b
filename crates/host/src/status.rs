//! A node's part of `/status`.

use std::sync::Arc;

use tokio::sync::watch;
use tributary_service::data_dir;
use tributary_service::status::{Disk, NodeStatus, ProcessStatus};
use tributary_transport::Endpoint;

use crate::config::NodeConfig;
use crate::drain::Drain;
use crate::readiness::NodeReadiness;
use crate::topology_follower::PeerNodes;

pub struct StatusSources {
    pub readiness: NodeReadiness,
    pub endpoint: Endpoint,
    pub peers: watch::Receiver<PeerNodes>,
    pub config: NodeConfig,
    pub drain: Arc<Drain>,
}

impl StatusSources {
    pub fn complete(&self, status: &mut ProcessStatus) {
        let cheap = self.config.old_blocks.iter().map(|it| ("old_blocks", it.directory.clone()));
        let disks = data_dir::disks(&self.config.data_dir).into_iter().chain(cheap);
        let disks = disks.filter_map(|(name, path)| Some((name.to_owned(), Disk::measure(&path)?)));
        let disks = disks.collect();
        let peers = self.peers.borrow();
        status.certificate_ends_ms = Some(self.endpoint.certificate_ends_ms());
        status.node = Some(NodeStatus {
            drained: self.drain.policy().is_drained,
            disks,
            clock_offset_ms: self.readiness.clock_offset_ms(),
            peers: peers.iter().map(|(name, link)| (name.clone(), link.is_connected())).collect(),
            replicas: self.readiness.replicas(),
        });
    }
}
