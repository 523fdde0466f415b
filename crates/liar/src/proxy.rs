//! Decides which messages and requests reach the node and its twin.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use tributary_replica::PeerMessage;
use tributary_transport::{Endpoint, Expected, Handler, Identity, PeerLink, Role, RoleKind};
use tributary_types::codec::decode_shared;
use tributary_wire::node::NodeRequest;
use tributary_wire::peer::PeerFrame;

use crate::files::NodeFiles;

/// For so long the twin misses what one validator sends. After a second it takes that one for dead.
const TURN_SECONDS: u64 = 2;
/// A turn for each of four validators. In its own turn, the twin hears all.
const TURNS: u64 = 4;
/// A censor keeps a router waiting for so long, because an error would send the batch elsewhere at once.
const CENSOR_SILENCE: Duration = Duration::from_secs(10);

pub struct Proxy {
    pub censors: AtomicBool,
    files: NodeFiles,
    node: SocketAddr,
    twin: Option<SocketAddr>,
    began: Instant,
    /// By the name of the caller.
    links: Mutex<BTreeMap<String, Arc<Links>>>,
}

/// Connections with the certificate of one caller.
struct Links {
    node: PeerLink,
    twin: Option<PeerLink>,
    _endpoint: Endpoint,
}

impl Proxy {
    pub fn new(files: NodeFiles, node: SocketAddr, twin: Option<SocketAddr>) -> Self {
        let (censors, links) = Default::default();
        Self { censors, files, node, twin, began: Instant::now(), links }
    }

    /// Fails for a caller that is no process of the cluster.
    fn links_of(&self, caller: &Identity) -> Result<Arc<Links>, String> {
        let mut all = self.links.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(links) = all.get(&caller.name) {
            return Ok(Arc::clone(links));
        }
        let credentials = self.files.credentials(&caller.name).map_err(text)?;
        let endpoint = Endpoint::client(&credentials).map_err(text)?.with_typed_errors();
        let connect = |address| endpoint.connect(address, Expected::any(RoleKind::Node));
        let (node, twin) = (connect(self.node), self.twin.map(connect));
        let links = Arc::new(Links { node, twin, _endpoint: endpoint });
        all.insert(caller.name.clone(), Arc::clone(&links));
        Ok(links)
    }
}

impl Handler for Proxy {
    /// Also the command that announces a revocation. The node learns of that from its peers.
    fn admit(&self, _: &Identity) -> Result<(), String> {
        Ok(())
    }

    /// The first reply counts. So a router may hear "not executed" of a batch that the other one proposes.
    async fn request(
        self: Arc<Self>,
        peer: Arc<Identity>,
        payload: Bytes,
    ) -> Result<Vec<u8>, String> {
        if self.censors.load(Ordering::Relaxed)
            && matches!(tributary_wire::decode(&payload), Ok(NodeRequest::SubmitProved { .. }))
        {
            tokio::time::sleep(CENSOR_SILENCE).await;
            return Err("censored".to_owned());
        }
        let links = self.links_of(&peer)?;
        let of_node = links.node.request(payload.clone());
        let reply = match links.twin.as_ref().filter(|_| peer.role != Role::Node) {
            None => of_node.await,
            Some(twin) => tokio::select! {
                reply = of_node => reply,
                Ok(reply) = twin.request(payload) => Ok(reply),
            },
        };
        reply.map(Vec::from).map_err(text)
    }

    fn reword_for_released(reply: Vec<u8>) -> Vec<u8> {
        tributary_wire::released::node_reply(reply)
    }

    fn message(&self, peer: &Identity, payload: Bytes) -> Result<(), String> {
        let (frame, links) = (PeerFrame::decode(&payload).map_err(text)?, self.links_of(peer)?);
        if self.censors.load(Ordering::Relaxed)
            && matches!(decode_shared(&frame.message), Ok(PeerMessage::Forward(_)))
        {
            return Ok(());
        }
        let turn = self.began.elapsed().as_secs() / TURN_SECONDS;
        let twin = links.twin.iter().filter(|_| u64::from(frame.from) % TURNS != turn % TURNS);
        for link in twin.chain([&links.node]) {
            // A process that is down misses the message, as it would without a proxy.
            link.send(payload.clone()).ok();
        }
        Ok(())
    }
}

fn text(error: impl ToString) -> String {
    error.to_string()
}
