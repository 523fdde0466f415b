//! Watches one link to a node: tells [`Detour`] what has arrived, and does what it decides.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use quinn::Connection;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use tributary_decisions::detour::{Detour, Heard, TICK_MS};

use super::link_table::LinkState;
use super::ping::{DATAGRAM_BYTES_MIN, Ping};
use super::tunnel::Tunnel;
use crate::endpoint::Endpoint;
use crate::link::Session;
use crate::outage::Outage;

const TICK: Duration = Duration::from_millis(TICK_MS);

pub(crate) struct Watcher {
    endpoint: Endpoint,
    node: String,
    detour: Detour<String>,
    /// Tells the dialler [`Detour::through`].
    way: watch::Sender<Option<String>>,
    /// See [`LinkTable::claim`](super::LinkTable::claim).
    has_claim: bool,
    address: Option<SocketAddr>,
    ping: Ping,
    /// Whether that address has ever answered directly.
    has_answered: bool,
    /// By the node that they go through.
    tunnels: BTreeMap<String, Tunnel>,
    /// Of the connection, at the last tick.
    acknowledgements: u64,
    outage: Outage,
}

impl Watcher {
    pub(crate) fn new(
        endpoint: Endpoint,
        node: String,
        way: watch::Sender<Option<String>>,
    ) -> Self {
        let (ping, (detour, tunnels, outage)) =
            (endpoint.socket.answers.new_ping(), Default::default());
        let has_claim = endpoint.links.claim(&node);
        Self {
            endpoint,
            node,
            detour,
            way,
            has_claim,
            address: None,
            ping,
            has_answered: false,
            tunnels,
            acknowledgements: 0,
            outage,
        }
    }

    /// Runs until the link's dialler ends.
    pub(crate) async fn run(
        mut self,
        sessions: watch::Sender<Option<Arc<Session>>>,
        addresses: watch::Receiver<SocketAddr>,
    ) {
        while timeout(TICK, self.way.closed()).await.is_err() {
            self.has_claim = self.has_claim || self.endpoint.links.claim(&self.node);
            if !self.has_claim {
                continue;
            }
            let session =
                sessions.borrow().as_ref().map(|it| (it.connection.clone(), it.is_on_this_machine));
            let address = *addresses.borrow();
            match session {
                Some((_, true)) if self.detour.through().is_none() => {
                    self.detour = Detour::default();
                    self.tunnels.clear();
                    self.set_address(None);
                    self.report(None);
                }
                Some((connection, is_on_this_machine)) => {
                    self.tick(Some(&connection), connection.remote_address()).await;
                    self.report(Some(connection).filter(|_| !is_on_this_machine));
                }
                None if address.port() == 0 => {}
                None => {
                    self.tick(None, address).await;
                    self.report(None);
                }
            }
        }
        self.set_address(None);
        if self.has_claim {
            self.endpoint.links.release(&self.node);
        }
    }

    fn set_address(&mut self, address: Option<SocketAddr>) {
        let socket = &self.endpoint.socket;
        if let Some(old) = std::mem::replace(&mut self.address, address)
            && Some(old) != address
        {
            socket.keep_last(old, false);
            // The old address knows the ping's id, and could answer for the new one.
            (self.ping, self.has_answered) = (socket.answers.new_ping(), false);
        }
    }

    async fn tick(&mut self, connection: Option<&Connection>, address: SocketAddr) {
        self.set_address(Some(address));
        let stats = connection.map(Connection::stats);
        let acknowledgements = stats.map_or(0, |it| it.frame_rx.acks);
        let answered = self.tunnels.iter().filter(|(_, tunnel)| tunnel.ping.take_answer());
        let heard = Heard {
            acknowledgement: acknowledgements > self.acknowledgements,
            direct_answer: self.ping.take_answer(),
            answers_through: answered.map(|(node, _)| node.clone()).collect(),
        };
        self.acknowledgements = acknowledgements;
        self.has_answered |= heard.direct_answer;
        self.endpoint.socket.keep_last(address, connection.is_some() && !heard.acknowledgement);
        let usable = || self.endpoint.links.carriers(&self.node);
        self.detour.handle_tick(&heard, usable);
        self.update_tunnels(address);
        let through = self.detour.through();
        if let Some(tunnel) = through.and_then(|node| self.tunnels.get(node)) {
            tunnel.route(stats.map_or(DATAGRAM_BYTES_MIN, |it| it.path.current_mtu));
        }
        if self.detour.pings() || connection.is_some() && !self.has_answered {
            self.endpoint.socket.ping_directly(address, &self.ping);
            self.detour.tried().filter_map(|it| self.tunnels.get(it)).for_each(Tunnel::send_ping);
        }
        let has_changed = self.way.borrow().as_ref() != through;
        if has_changed {
            self.way.send_replace(through.cloned());
            self.endpoint.socket.repeat_last(address);
        }
        if let Some(connection) = connection
            && (has_changed || through.is_some() && !heard.acknowledgement)
        {
            // An empty stream shows the peer the new way, and is acknowledged. If no stream is free,
            // those under way do the same.
            drop(timeout(Duration::ZERO, connection.open_uni()).await);
        }
    }

    fn update_tunnels(&mut self, address: SocketAddr) {
        let Endpoint { socket, links, .. } = &self.endpoint;
        let wanted: Vec<_> = self.detour.tried().chain(self.detour.through()).collect();
        self.tunnels.retain(|node, tunnel| {
            wanted.contains(&node) && tunnel.leads_to(address) && !links.has_detour(node)
        });
        for node in wanted {
            if !self.tunnels.contains_key(node)
                && let Some(carrier) = links.carrier(node)
            {
                self.tunnels
                    .insert(node.clone(), Tunnel::open(socket, carrier, &self.node, address));
            }
        }
    }

    fn report(&self, connection: Option<Connection>) {
        let (node, now) = (&self.node, Instant::now().into_std());
        let state = LinkState {
            proved_address: self.address.filter(|_| self.has_answered && connection.is_some()),
            carrier: connection.filter(|_| self.detour.can_carry()),
            through: self.detour.confirmed().cloned(),
        };
        self.endpoint.links.set(node, state);
        if let Some(through) = self.detour.confirmed()
            && self.outage.fails(through, now).is_some()
        {
            tracing::warn!("the link to {node} is broken: its traffic goes through {through}");
        }
        if self.detour.through().is_none()
            && let Some(seconds) = self.outage.ends(now)
        {
            tracing::info!("the detour to {node} has ended after {seconds} s");
        }
    }
}
