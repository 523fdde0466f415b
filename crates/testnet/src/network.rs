//! The proxies. One thread receives for all of them. Each link has a thread that sends its datagrams
//! when they are due, because tokio's timers would add a millisecond.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::link::{Conditions, Link, Traffic};
use crate::socket::{BURST_BYTES_MAX, Burst, Socket};

/// Bursts that one link holds. If there are more, the proxies wait.
const BURSTS_MAX: usize = 16_384;
/// A proxy forgets a client that got no reply for this long.
const IDLE_WAIT: Duration = Duration::from_secs(60);

/// The links between machines, which are numbered from 0. Its threads end when it is dropped.
pub struct Network {
    /// By sender and receiver.
    lines: BTreeMap<(usize, usize), Arc<DelayLine>>,
    runtime: Handle,
    _stop: oneshot::Sender<()>,
}

/// A link with the datagrams that are on their way.
struct DelayLine {
    link: Mutex<Link>,
    queue: SyncSender<Delivery>,
}

struct Delivery {
    due: Instant,
    socket: Arc<Socket>,
    destination: SocketAddr,
    bytes: Vec<u8>,
    stride: usize,
}

struct Proxy {
    socket: Arc<Socket>,
    server: SocketAddr,
    forth: Arc<DelayLine>,
    back: Arc<DelayLine>,
}

impl Network {
    /// Its links are perfect at first. `seed` decides which datagrams of a link will be lost.
    pub fn new(machines: usize, seed: u64) -> io::Result<Self> {
        let mut lines = BTreeMap::new();
        let pairs = (0..machines).flat_map(|from| (0..machines).map(move |to| (from, to)));
        for (number, pair) in (0..).zip(pairs.filter(|(from, to)| from != to)) {
            let (queue, deliveries) = sync_channel(BURSTS_MAX);
            std::thread::Builder::new().spawn(|| deliver(deliveries))?;
            let link = Mutex::new(Link::new(seed.rotate_left(32) ^ number));
            lines.insert(pair, Arc::new(DelayLine { link, queue }));
        }
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let ((stop, stopped), handle) = (oneshot::channel(), runtime.handle().clone());
        std::thread::Builder::new().spawn(move || runtime.block_on(stopped))?;
        Ok(Self { lines, runtime: handle, _stop: stop })
    }

    /// The address at which machine `from` reaches `server`, a loopback port of machine `to`.
    pub fn proxy(&self, from: usize, to: usize, server: SocketAddr) -> io::Result<SocketAddr> {
        let _entered = self.runtime.enter();
        let socket = Arc::new(Socket::bind()?);
        let address = socket.address()?;
        let [forth, back] = [(from, to), (to, from)].map(|pair| Arc::clone(&self.lines[&pair]));
        spawn(Arc::new(Proxy { socket, server, forth, back }).serve_clients());
        Ok(address)
    }

    /// Applies to all links. Cuts stay.
    pub fn set(&self, conditions: Conditions) {
        self.lines.values().for_each(|line| line.link().conditions = conditions);
    }

    /// Cuts both directions.
    pub fn cut(&self, one: usize, other: usize) {
        self.cut_direction(one, other);
        self.cut_direction(other, one);
    }

    pub fn cut_direction(&self, from: usize, to: usize) {
        self.lines[&(from, to)].link().is_cut = true;
    }

    /// Ends all cuts.
    pub fn heal(&self) {
        self.lines.values().for_each(|line| line.link().is_cut = false);
    }

    #[must_use]
    pub fn traffic(&self, from: usize, to: usize) -> Traffic {
        self.lines[&(from, to)].link().traffic
    }
}

impl Proxy {
    /// Each client gets a socket of its own, so that the server can tell clients apart.
    async fn serve_clients(self: Arc<Self>) -> io::Result<()> {
        let mut sockets = BTreeMap::<SocketAddr, Weak<Socket>>::new();
        let mut buffer = vec![0; BURST_BYTES_MAX];
        loop {
            let (client, burst) = self.socket.receive(&mut buffer).await?;
            let socket = match sockets.get(&client).and_then(Weak::upgrade) {
                Some(socket) => socket,
                None => {
                    let socket = Arc::new(Socket::bind()?);
                    sockets.retain(|_, socket| socket.strong_count() > 0);
                    sockets.insert(client, Arc::downgrade(&socket));
                    spawn(Arc::clone(&self).return_replies(Arc::clone(&socket), client));
                    socket
                }
            };
            self.forth.carry(burst, socket, self.server)?;
        }
    }

    async fn return_replies(
        self: Arc<Self>,
        own: Arc<Socket>,
        client: SocketAddr,
    ) -> io::Result<()> {
        let mut buffer = vec![0; BURST_BYTES_MAX];
        while let Ok(received) = timeout(IDLE_WAIT, own.receive(&mut buffer)).await {
            self.back.carry(received?.1, Arc::clone(&self.socket), client)?;
        }
        Ok(())
    }
}

impl DelayLine {
    fn link(&self) -> MutexGuard<'_, Link> {
        self.link.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Each datagram is lost on its own. The others arrive together, when the last one is due.
    fn carry(
        &self,
        burst: Burst<'_>,
        socket: Arc<Socket>,
        destination: SocketAddr,
    ) -> io::Result<()> {
        let (now, mut link) = (Instant::now(), self.link());
        let (mut bytes, mut due) = (Vec::with_capacity(burst.bytes.len()), None);
        for datagram in burst.bytes.chunks(burst.stride) {
            if let Some(arrival) = link.arrival(now, datagram.len()) {
                bytes.extend_from_slice(datagram);
                due = Some(arrival);
            }
        }
        drop(link);
        let Some(due) = due else { return Ok(()) };
        let delivery = Delivery { due, socket, destination, bytes, stride: burst.stride };
        self.queue.send(delivery).map_err(|_| io::Error::other("the link's thread has ended"))
    }
}

fn deliver(deliveries: Receiver<Delivery>) {
    for Delivery { due, socket, destination, bytes, stride } in deliveries {
        std::thread::sleep(due.saturating_duration_since(Instant::now()));
        if let Err(error) = socket.send(destination, Burst { bytes: &bytes, stride }) {
            eprintln!("the test network cannot send to {destination}: {error}");
        }
    }
}

fn spawn(task: impl Future<Output = io::Result<()>> + Send + 'static) {
    tokio::spawn(async {
        if let Err(error) = task.await {
            eprintln!("a proxy of the test network has ended: {error}");
        }
    });
}
