//! A node's part of `/status`.

use std::sync::Arc;

use tokio::sync::watch;
use tributary_service::backups::BackupRuns;
use tributary_service::keys::DeviceKey;
use tributary_service::limits::{Limit, LimitUse};
use tributary_service::status::{Disk, Memory, NodeStatus, ProcessStatus};
use tributary_service::{data_dir, wall_clock};
use tributary_transport::{Endpoint, FairLimit};

use crate::history::packs::Packs;
use crate::node::config::NodeConfig;
use crate::node::drain::Drain;
use crate::node::readiness::NodeReadiness;
use crate::node::rebuild;
use crate::node::topology_follower::PeerNodes;
use crate::storage::scrub::Scrub;

/// The limits that the node's peers share.
pub type SharedLimits = Vec<(Limit, Arc<FairLimit>)>;

/// What the status reads of the node's server.
pub struct ServerState {
    pub limits: SharedLimits,
    pub tunnels: Arc<FairLimit>,
    pub backups: Arc<BackupRuns>,
}

pub struct StatusSources {
    pub readiness: NodeReadiness,
    pub endpoint: Endpoint,
    pub peers: watch::Receiver<PeerNodes>,
    pub config: NodeConfig,
    pub drain: Arc<Drain>,
    pub server: ServerState,
    pub devices: Vec<Arc<DeviceKey>>,
    pub packs: Option<Arc<Packs>>,
    pub scrub: Arc<Scrub>,
}

/// It has no cure, because it is only a peer's word.
fn refusal(peers: &PeerNodes) -> Option<tributary_service::findings::Finding> {
    let (peer, reason) = peers.iter().find_map(|(name, link)| Some((name, link.revoked()?)))?;
    let text = format!(
        "cannot connect to {peer}: {reason}. If `machines list` on another machine lacks this one, it \
         was removed: switch it off."
    );
    let is_alone = peers.values().all(|link| !link.is_connected());
    is_alone.then(|| tributary_service::findings::Finding::error("refused", text))
}

impl StatusSources {
    pub fn complete(&self, status: &mut ProcessStatus) {
        let cheap = self.config.old_blocks.iter().map(|it| ("old_blocks", it.directory.clone()));
        let disks = data_dir::disks(&self.config.data_dir).into_iter().chain(cheap);
        let disks = disks.filter_map(|(name, path)| Some((name.to_owned(), Disk::measure(&path)?)));
        let disks = disks.collect();
        let peers = self.peers.borrow();
        status.findings.extend(refusal(&peers));
        status.restored_from = self.restored_from();
        status.detours = self.endpoint.detours();
        status.issuers = self.endpoint.issuers();
        status.trust_list = self.endpoint.trust().list().map(|it| it.hash());
        status.anchor = self.endpoint.trust().anchor().map(|it| it.to_string());
        status.trust_serial = self.endpoint.trust().version().map(|it| it.serial);
        let list = self.endpoint.trust().list().unwrap_or_default();
        status.shared_cas = tributary_transport::trust::shared_cas(&list);
        status.certificate_ends_ms = Some(self.endpoint.certificate_ends_ms());
        status.node = Some(NodeStatus {
            drained: self.drain.policy().is_drained,
            disks,
            clock_offset_ms: self.readiness.clock_offset_ms(),
            peers: peers.iter().map(|(name, link)| (name.clone(), link.is_connected())).collect(),
            replicas: self.readiness.replicas(),
            packs_problem: self.packs.as_ref().and_then(|packs| packs.problem()),
            memory: Memory::measure(),
            // The observer adds them: it has the history.
            forecasts: Vec::new(),
            carries_detours: self.server.tunnels.fullest().0 > 0,
            backups: self.server.backups.ages(wall_clock()),
        });
        status.devices = self.devices.iter().map(|device| device.status()).collect();
        status.limits.extend(self.limits());
        status.findings.extend(self.scrub.findings());
        let is_complete = status.reasons.is_empty() && !self.readiness.may_lack_blocks();
        status.findings.extend(rebuild::finding_of_kept(&self.config.data_dir, is_complete));
        status.findings.extend(self.readiness.long_pauses());
    }

    /// A rebuilt disk has no mark, and a node without a running chain knows no epoch.
    fn restored_from(&self) -> Option<String> {
        let known = self.readiness.chains().into_iter().filter_map(|(_, it)| it.epochs());
        let furthest = known.max_by_key(|it| (it.begun.len(), it.awaited.is_some()));
        let id = furthest.and_then(|it| it.last_restore().map(|last| last.backup.to_string()));
        id.or_else(|| {
            let mark = data_dir::restored_from(&self.config.data_dir);
            mark.inspect_err(|error| tracing::debug!(%error, "the restore is unknown")).ok()?
        })
    }

    fn limits(&self) -> Vec<LimitUse> {
        let (limits, chains) = (&self.config.limits, self.readiness.chains());
        let of_replica = limits.of_replica(chains.len());
        let shared = self.server.limits.iter().map(|(limit, shared)| limit.of(shared.fullest()));
        let of_chains = chains.iter().flat_map(|(chain, published)| {
            let now = published.get().map(|it| it.status).unwrap_or_default();
            [
                Limit::NODE_INPUTS.of((published.waiting_inputs(), limits.chain_inputs_max)),
                Limit::NODE_PENDING_REQUESTS
                    .of((now.pending_requests, of_replica.pending_requests_max)),
                Limit::NODE_PENDING_BYTES.of((now.pending_bytes, of_replica.pending_bytes_max)),
            ]
            .into_iter()
            .chain(published.quotas.limits())
            .map(|it| it.for_chain(*chain))
        });
        shared.chain(of_chains).collect()
    }
}
