//! The thread that signs with one key in a device. After a failure it opens a new session.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, bounded};
use tokio::sync::oneshot;
use tributary_types::{Hash, PublicKey, Signature};

use crate::lock;
use crate::token::{Access, Token};
use crate::uri::KeyUri;

/// Most messages that wait for one key. A router has at most one for each batch queue.
const JOBS_MAX: usize = 1_024;
/// For this long after a new session has failed, every job gets that failure.
const RECONNECT_PAUSE: Duration = Duration::from_millis(500);
/// Most threads for one key. A caller that opens it for each signature leaves one behind whenever the
/// device hangs.
const THREADS_MAX: usize = 128;

/// By the name of the key. Each of its threads has a clone.
static THREADS: Mutex<BTreeMap<String, Arc<()>>> = Mutex::new(BTreeMap::new());

pub type Signed = Result<Signature, String>;
type Job = (Hash, oneshot::Sender<Signed>);

/// The thread ends when this is dropped.
pub struct Worker {
    jobs: Sender<Job>,
    busy_since: Arc<Mutex<Option<Instant>>>,
    end: ThreadEnd,
}

/// Nothing is sent. The thread drops the sender last.
pub struct ThreadEnd(Receiver<()>);

struct Connection {
    uri: KeyUri,
    public: PublicKey,
    token: Option<Token>,
    failure: Option<(Instant, String)>,
}

impl Worker {
    pub fn start(uri: KeyUri, public: PublicKey) -> Result<Self, String> {
        let ((jobs, queue), (alive, end)) = (bounded(JOBS_MAX), bounded(0));
        let busy_since = Arc::default();
        let shared = Arc::clone(&busy_since);
        spawn(uri.to_string(), move || {
            Connection { uri, public, token: None, failure: None }.serve(&queue, &shared);
            drop(alive);
        })?;
        Ok(Self { jobs, busy_since, end: ThreadEnd(end) })
    }

    pub fn enqueue(&self, message: Hash) -> Result<oneshot::Receiver<Signed>, String> {
        let (reply, signed) = oneshot::channel();
        let full = |_| format!("it is too slow: {JOBS_MAX} messages wait for it");
        self.jobs.try_send((message, reply)).map(|()| signed).map_err(full)
    }

    /// How long the present job has taken so far.
    pub fn busy_for(&self) -> Duration {
        lock(&self.busy_since).map_or(Duration::ZERO, |since| since.elapsed())
    }

    pub fn stop(self) -> ThreadEnd {
        self.end
    }
}

impl ThreadEnd {
    pub fn comes_within(&self, wait: Duration) -> bool {
        self.0.recv_timeout(wait) == Err(RecvTimeoutError::Disconnected)
    }
}

pub fn spawn(key: String, work: impl FnOnce() + Send + 'static) -> Result<(), String> {
    let counted = Arc::clone(lock(&THREADS).entry(key).or_default());
    if Arc::strong_count(&counted) > THREADS_MAX + 1 {
        return Err(format!("{THREADS_MAX} threads wait for it already"));
    }
    let work = move || {
        work();
        drop(counted);
    };
    let thread = std::thread::Builder::new().name("key-device".to_owned()).spawn(work);
    thread.map(drop).map_err(|error| format!("no thread can be started for it: {error}"))
}

impl Connection {
    fn serve(mut self, queue: &Receiver<Job>, busy_since: &Mutex<Option<Instant>>) {
        for (message, reply) in queue.iter().filter(|(_, reply)| !reply.is_closed()) {
            *lock(busy_since) = Some(Instant::now());
            let signed = self.sign(&message);
            *lock(busy_since) = None;
            // The caller may have given up. Then the signature is never used.
            drop(reply.send(signed));
        }
    }

    fn sign(&mut self, message: &Hash) -> Signed {
        if let Some(token) = &mut self.token {
            match token.sign(self.public, message) {
                Ok(signature) => return Ok(signature),
                Err(reason) => tracing::warn!(device = %self.uri, reason, "opening a new session"),
            }
            self.token = None;
        }
        if let Some((at, reason)) = &self.failure
            && at.elapsed() < RECONNECT_PAUSE
        {
            return Err(reason.clone());
        }
        let signed = Token::open(&self.uri, Access::Read).and_then(|mut token| {
            token.sign(self.public, message).inspect(|_| self.token = Some(token))
        });
        self.failure = signed.clone().err().map(|reason| (Instant::now(), reason));
        signed
    }
}
