//! The routers of all institutions, by the topology. A link is opened at the first message to its institution.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tributary_service::Topology;
use tributary_transport::messages::RouterLinks;
use tributary_transport::{Endpoint, Expected};
use tributary_types::InstitutionId;
use tributary_wire::messages::MessageError;

#[derive(Debug)]
pub(super) struct Peers {
    endpoint: Endpoint,
    by_institution: Mutex<BTreeMap<InstitutionId, Peer>>,
}

#[derive(Debug, Default)]
struct Peer {
    addresses: Vec<SocketAddr>,
    links: Option<Arc<RouterLinks>>,
}

impl Peers {
    pub(super) fn new(endpoint: Endpoint) -> Self {
        Self { endpoint, by_institution: Mutex::default() }
    }

    pub(super) fn follow(&self, topology: &Topology) {
        let mut new = BTreeMap::<_, Peer>::new();
        for router in &topology.routers {
            new.entry(router.institution).or_default().addresses.push(router.address);
        }
        let mut known = self.lock();
        for (institution, peer) in &mut new {
            let unchanged = known.remove(institution).filter(|it| it.addresses == peer.addresses);
            peer.links = unchanged.and_then(|it| it.links);
        }
        *known = new;
    }

    pub(super) fn routers_of(&self, id: InstitutionId) -> Result<Arc<RouterLinks>, MessageError> {
        let mut known = self.lock();
        let Peer { addresses, links } = known.get_mut(&id).ok_or_else(|| {
            MessageError::Unreachable(format!("the topology has no router of institution {id}"))
        })?;
        let connect =
            |address: &SocketAddr| self.endpoint.connect(*address, Expected::router_of(id));
        let open = || Arc::new(RouterLinks::new(addresses.iter().map(connect).collect()));
        Ok(Arc::clone(links.get_or_insert_with(open)))
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<InstitutionId, Peer>> {
        self.by_institution.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
