//! A relay reaches node `a` through node `b` or `c` while its direct way is cut.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use tokio::net::UdpSocket;
use tributary_transport::{
    Endpoint, Handler, Identity, Listener, NodeLinks, PeerLink, Role, UnixSockets,
};

use crate::harness::{
    ANSWERED_AT_LENGTH, Authority, LONG_BYTES, Recorder, UNWELCOME, eventually, listen_with,
    request_under_way,
};

/// Whether a datagram passes. The flag is set for those to the listener.
type Filter = fn(bool, &[u8]) -> bool;
const ALL: Filter = |_, _| true;
const NONE: Filter = |_, _| false;

/// The way from one client to a listener.
struct Wire {
    address: SocketAddr,
    filter: Arc<Mutex<Filter>>,
}

impl Wire {
    async fn to(listener: &Listener, filter: Filter) -> Self {
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let (server, filter) = (listener.local_addr().unwrap(), Arc::new(Mutex::new(filter)));
        let wire = Self { address: socket.local_addr().unwrap(), filter: Arc::clone(&filter) };
        tokio::spawn(async move {
            let (mut buffer, mut client) = (vec![0; 1 << 16], server);
            loop {
                let (length, from) = socket.recv_from(&mut buffer).await.unwrap();
                // A probe of the port comes from another socket, which must not get the replies.
                if length == 0 {
                    continue;
                }
                let to = if from == server { client } else { server };
                client = if from == server { client } else { from };
                if filter.lock().unwrap()(to == server, &buffer[..length]) {
                    socket.send_to(&buffer[..length], to).await.unwrap();
                }
            }
        });
        wire
    }

    fn pass(&self, filter: Filter) {
        *self.filter.lock().unwrap() = filter;
    }
}

/// It knows at most node `a`, and admits everyone.
struct ThirdNode(Option<SocketAddr>);

impl Handler for ThirdNode {
    const PASSES_ON: bool = true;

    fn admit(&self, _: &Identity) -> Result<(), String> {
        Ok(())
    }

    fn address_of_node(&self, name: &str) -> Option<SocketAddr> {
        self.0.filter(|_| name == "a")
    }

    async fn request(self: Arc<Self>, _: Arc<Identity>, _: Bytes) -> Result<Vec<u8>, String> {
        Err("a third node gets no requests".to_owned())
    }

    fn message(&self, _: &Identity, _: Bytes) -> Result<(), String> {
        Err("a third node gets no messages".to_owned())
    }
}

struct Setup {
    authority: Authority,
    listener: Listener,
    recorder: Arc<Recorder>,
    wire: Wire,
    endpoint: Endpoint,
    links: NodeLinks,
    link: PeerLink,
}

impl Setup {
    async fn new(relay: &str, filter: Filter) -> Self {
        let authority = Authority::new();
        let (listener, recorder) = listen_with(&authority, UnixSockets::Off);
        let wire = Wire::to(&listener, filter).await;
        let endpoint = Endpoint::client(&authority.credentials(Role::Relay, relay)).unwrap();
        let mut links = NodeLinks::new(endpoint.clone());
        let link = links.to("a", wire.address);
        Self { authority, listener, recorder, wire, endpoint, links, link }
    }

    fn add(&mut self, name: &str, handler: Arc<impl Handler>) -> Listener {
        let credentials = self.authority.credentials(Role::Node, name);
        let any = "127.0.0.1:0".parse().unwrap();
        let listener = Listener::bind(any, &credentials, UnixSockets::Off, handler).unwrap();
        self.links.to(name, listener.local_addr().unwrap());
        listener
    }

    fn add_honest(&mut self, name: &str) -> Listener {
        self.add(name, Arc::new(ThirdNode(self.listener.local_addr().ok())))
    }

    async fn goes_through(&self, node: Option<&str>) {
        let is_so = || self.endpoint.detours().get("a").map(String::as_str) == node;
        eventually(&format!("the link goes through {node:?}"), is_so).await;
        assert_eq!(self.link.request("hello").await.unwrap(), "node/a says hello");
    }
}

fn counter(listener: &Listener, name: &str) -> u64 {
    listener.stats().snapshot().into_iter().find(|it| it.0 == name).unwrap().1
}

#[tokio::test]
async fn one_connection_lasts_through_a_cut_and_its_end_and_loses_nothing() {
    let check = async |cut: Filter| {
        let mut setup = Setup::new("r", ALL).await;
        let _third = setup.add_honest("b");
        eventually("connected", || setup.link.is_connected()).await;
        let waiting = request_under_way(&setup.link, &setup.recorder, ANSWERED_AT_LENGTH).await;
        setup.wire.pass(cut);
        setup.recorder.release();
        let sent: Vec<_> = (0..500).map(|number| format!("{number:1000}")).collect();
        sent.iter().for_each(|it| setup.link.send(it.clone()).unwrap());
        assert_eq!(waiting.await.unwrap().unwrap().len(), LONG_BYTES);
        setup.goes_through(Some("b")).await;
        setup.wire.pass(ALL);
        setup.goes_through(None).await;
        eventually("all messages arrive in order", || setup.recorder.messages() == sent).await;
        assert_eq!(counter(&setup.listener, "connections_accepted"), 1);
    };
    tokio::join!(check(NONE), check(|is_forth, _| is_forth), check(|is_forth, _| !is_forth));
}

#[tokio::test]
async fn a_link_begins_during_a_cut_and_outlives_its_third_node() {
    let mut setup = Setup::new("r", NONE).await;
    let useless =
        [setup.add("old", Recorder::new("old")), setup.add("ignorant", Arc::new(ThirdNode(None)))];
    let first = setup.add_honest("b");
    setup.goes_through(Some("b")).await;
    let _second = setup.add_honest("c");
    drop(first);
    setup.goes_through(Some("c")).await;
    for listener in &useless {
        let counters = ["connections_accepted", "frames_malformed"].map(|it| counter(listener, it));
        assert_eq!(counters, [1, 0]);
    }
}

#[tokio::test]
async fn a_node_that_passes_on_only_pings_is_left() {
    let mut setup = Setup::new("r", NONE).await;
    let onward = Wire::to(&setup.listener, ALL).await;
    let _liar = setup.add("b", Arc::new(ThirdNode(Some(onward.address))));
    setup.goes_through(Some("b")).await;
    let _honest = setup.add_honest("c");
    onward.pass(|_, datagram| datagram.first().is_some_and(|first| first & 0x80 != 0));
    // They fill the congestion window.
    (0..500).for_each(|_| setup.link.send(vec![b'x'; 1_000]).unwrap());
    setup.goes_through(Some("c")).await;
    eventually("all messages arrive", || setup.recorder.messages().len() == 500).await;
}

#[tokio::test]
async fn a_detour_serves_all_links_to_its_node_and_proves_no_address() {
    let mut setup = Setup::new("r", NONE).await;
    let second = NodeLinks::new(setup.endpoint.clone()).to("a", setup.wire.address);
    let _third = setup.add_honest("b");
    eventually("the second link connects", || second.is_connected()).await;
    setup.goes_through(Some("b")).await;
    assert_eq!(setup.endpoint.proved_address("a"), None);
    setup.wire.pass(ALL);
    eventually("proved", || setup.endpoint.proved_address("a") == Some(setup.wire.address)).await;
}

#[tokio::test]
async fn a_way_that_answers_port_unreachable_is_passed_too() {
    let mut setup = Setup::new("r", NONE).await;
    // A connected socket keeps its port, and the system refuses all other senders.
    let firewall = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    firewall.connect(setup.wire.address).await.unwrap();
    setup.link.set_address(firewall.local_addr().unwrap());
    eventually("refused", || *setup.link.ends().borrow() > 0).await;
    let _third = setup.add_honest("b");
    setup.goes_through(Some("b")).await;
}

#[tokio::test]
async fn the_listener_judges_the_caller_and_not_the_third_node() {
    let mut setup = Setup::new(UNWELCOME, NONE).await;
    let _third = setup.add_honest("b");
    eventually("refused", || counter(&setup.listener, "identities_refused") > 0).await;
    setup.link.request("hello").await.unwrap_err();
    assert_eq!(setup.recorder.requests(), 0);
}

#[tokio::test]
async fn a_detour_ends_when_the_address_is_corrected() {
    let mut setup = Setup::new("r", NONE).await;
    let _third = setup.add_honest("b");
    setup.goes_through(Some("b")).await;
    let right = setup.listener.local_addr().unwrap();
    setup.link.set_address(right);
    eventually("proved", || setup.endpoint.proved_address("a") == Some(right)).await;
    setup.goes_through(None).await;
}
