//! Detects a node that starts from an old copy of its data, or with new data although it ran
//! before. Such a node has forgotten votes and confirmations, and must not take part in consensus.
//!
//! The *generation* of a node's data is a number that only grows: after each start, and every
//! [`INTERVAL`]. The node makes it durable, then signs it and tells its peers, which store it. After
//! a start it asks each peer for that number, and ignores the peer's frames until the answer. A
//! number above the one that it started with proves that data were lost. A dishonest peer cannot
//! forge that proof. A peer whose data are of another backup is not asked, and so is never heard.
//!
//! Not detected: a copy from the last [`INTERVAL`] of the last run, and data that only unreachable
//! peers or peers of the first release know to be old. While no key of the node can sign, its peers
//! learn no new number.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{sleep, timeout};
use tributary_service::Supervisor;
use tributary_service::data_dir::{self, DataDirError};
use tributary_service::keys;
use tributary_service::runtime::spawn_blocking;
use tributary_transport::{PeerLink, RequestError};
use tributary_types::{Domain, Hash, TimeMs};
use tributary_wire::node::{Generation, NodeReply, NodeRequest};

use crate::node::checked::Checked;
use crate::node::epoch::NodeEpochs;
use crate::node::topology_follower::PeerNodes;

const INTERVAL: Duration = Duration::from_secs(10);
const SIGN_RETRY_PAUSE: Duration = Duration::from_secs(1);
const ASK_WAIT: Duration = Duration::from_secs(2);
pub const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// A replacement goes on this far above what a peer knows, so also above what silent peers know.
const REPLACEMENT_STEP: u64 = 1 << 32;

/// This node's generation, and those of its peers.
pub struct Generations {
    data_dir: PathBuf,
    signer: Signer,
    /// `None` for the replacement of a lost disk, which is known to have forgotten.
    at_start: Option<u64>,
    /// Locked while the file is written.
    durable: Mutex<u64>,
    /// `None` until this process has raised the number.
    to_sign: watch::Sender<Option<u64>>,
    to_tell: watch::Sender<Option<Generation>>,
    first_answer: Notify,
    /// Also those that came with a later replica: it may be one that the data of the start had lost.
    peers: RwLock<BTreeMap<String, Peer>>,
    /// Locked while the file is written.
    of_peers: Mutex<BTreeMap<String, Generation>>,
}

#[derive(Clone, Copy, Default)]
struct Peer {
    has_answered: bool,
    /// Each of its processes tells that first, so this holds also if it is restored while this one runs.
    is_of_other_backup: bool,
}

/// Signs and verifies the generations of one node.
pub struct Signer {
    cluster: Hash,
    /// At least one.
    keys: Vec<keys::Signer>,
}

pub enum Answer {
    /// What the peer had stored of this node, and its wall clock.
    Known(Option<Generation>, TimeMs),
    /// The peer's program knows no generations.
    OldProgram,
}

impl Generations {
    pub fn load(checked: &Checked) -> Result<Arc<Self>, DataDirError> {
        let data_dir = checked.config.data_dir.clone();
        let durable = data_dir::generation(&data_dir)?;
        Ok(Arc::new(Self {
            signer: Signer::of(checked),
            at_start: (!checked.is_replacement()?).then_some(durable),
            durable: Mutex::new(durable),
            to_sign: watch::Sender::new(None),
            to_tell: watch::Sender::new(None),
            first_answer: Notify::new(),
            peers: RwLock::default(),
            of_peers: Mutex::new(data_dir::peer_generations(&data_dir)?),
            data_dir,
        }))
    }

    /// Starts the tasks that talk to the peers. Needs a runtime.
    pub fn start(
        self: Arc<Self>,
        supervisor: &Supervisor,
        peers: watch::Receiver<PeerNodes>,
        epochs: NodeEpochs,
    ) {
        supervisor.task("generation", Arc::clone(&self).follow(peers, epochs));
        supervisor.task("generation", Arc::clone(&self).sign());
        supervisor.task("generation", self.count());
    }

    /// Runs one exchange with each peer of the present topology.
    async fn follow(
        self: Arc<Self>,
        mut peers: watch::Receiver<PeerNodes>,
        epochs: NodeEpochs,
    ) -> Result<(), String> {
        let (mut exchanges, mut running) = (JoinSet::new(), BTreeMap::<String, AbortHandle>::new());
        loop {
            let now = peers.borrow_and_update().clone();
            running.extract_if(.., |name, _| !now.contains_key(name)).for_each(|it| it.1.abort());
            for (name, link) in now {
                let exchange = Arc::clone(&self).exchange(name.clone(), link, epochs.clone());
                running.entry(name).or_insert_with(|| exchanges.spawn(exchange));
            }
            tokio::select! {
                Some(ended) = exchanges.join_next() => match ended {
                    Err(error) if error.is_cancelled() => {}
                    ended => return ended.map_err(|error| error.to_string())?,
                },
                changed = peers.changed() => changed.map_err(|error| error.to_string())?,
            }
        }
    }

    /// Otherwise this peer's frames must be ignored for now.
    pub fn hears(&self, peer: &str) -> bool {
        let Peer { has_answered, is_of_other_backup } = self.peer(peer);
        has_answered && !is_of_other_backup
    }

    pub fn note_backup(&self, peer: &str, differs: bool) {
        self.change_peer(peer, |it| it.is_of_other_backup = differs);
    }

    fn peer(&self, name: &str) -> Peer {
        self.peers
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .get(name)
            .copied()
            .unwrap_or_default()
    }

    /// Only nodes of the topology can connect, so these entries are few.
    fn change_peer(&self, name: &str, change: impl FnOnce(&mut Peer)) {
        let mut peers = self.peers.write().unwrap_or_else(PoisonError::into_inner);
        change(peers.entry(name.to_owned()).or_default());
    }

    /// Stores what a peer tells. Returns what was stored before.
    pub async fn note(
        self: &Arc<Self>,
        peer: &str,
        told: Option<Generation>,
    ) -> Result<Option<Generation>, String> {
        if told.is_some_and(|told| i64::try_from(told.number).is_err()) {
            return Err("the generation is out of range".to_owned());
        }
        // A peer tells its generation only once it agrees, or if it has lost its disk.
        if told.is_some() {
            self.note_backup(peer, false);
        }
        let (this, peer) = (Arc::clone(self), peer.to_owned());
        let stored = spawn_blocking(move || {
            let mut all = this.of_peers.lock().unwrap_or_else(PoisonError::into_inner);
            let Some(told) = told else { return all.get(&peer).copied() };
            let before = all.insert(peer, told);
            if let Err(error) = data_dir::record_peer_generations(&this.data_dir, &all) {
                tracing::warn!("the generations of the peers are not saved: {error}");
            }
            before
        });
        stored.await.map_err(|error| error.to_string())
    }

    /// Raises the number from the first answer on. Before that, old data would hide their age.
    async fn count(self: Arc<Self>) -> Result<(), String> {
        self.first_answer.notified().await;
        loop {
            if let Err(error) = self.raise_above(0).await {
                tracing::warn!("the generation of the data is not raised: {error}");
            }
            sleep(INTERVAL).await;
        }
    }

    async fn raise_above(self: &Arc<Self>, floor: u64) -> Result<(), String> {
        let this = Arc::clone(self);
        let raised = spawn_blocking(move || {
            let mut durable = this.durable.lock().unwrap_or_else(PoisonError::into_inner);
            let next = floor.max(*durable).saturating_add(1);
            data_dir::record_generation(&this.data_dir, next).map_err(|error| error.to_string())?;
            *durable = next;
            this.to_sign.send_replace(Some(next));
            Ok(())
        });
        raised.await.map_err(|error| error.to_string())?
    }

    /// Signs each durable number. Nothing waits for this, because a device may be away.
    async fn sign(self: Arc<Self>) -> Result<(), String> {
        let mut to_sign = self.to_sign.subscribe();
        loop {
            let number = *to_sign.borrow_and_update();
            if let Some(number) = number {
                let Some(signed) = self.signer.sign(number).await else {
                    sleep(SIGN_RETRY_PAUSE).await;
                    continue;
                };
                self.to_tell.send_replace(Some(signed));
            }
            to_sign.changed().await.map_err(|error| error.to_string())?;
        }
    }

    /// Checks what one peer knows, then tells it every new number.
    async fn exchange(
        self: Arc<Self>,
        peer: String,
        link: PeerLink,
        epochs: NodeEpochs,
    ) -> Result<(), String> {
        epochs.wait_for_agreement(&peer, &link).await;
        if let Answer::Known(known, _) = ask_until_answered(&link, || None).await
            && !self.peer(&peer).has_answered
        {
            match (self.signer.verified(known), self.at_start) {
                (Some(known), Some(own)) if known > own => return Err(self.refuse(&peer, own)),
                (Some(known), None) => {
                    self.raise_above(known.saturating_add(REPLACEMENT_STEP)).await?;
                }
                _ => {}
            }
        }
        self.change_peer(&peer, |it| it.has_answered = true);
        self.first_answer.notify_one();
        // An earlier number of a replacement could be below what this peer knows.
        let lowest = self.to_sign.borrow().unwrap_or_default();
        let mut to_tell = self.to_tell.subscribe();
        loop {
            ask_until_answered(&link, || {
                to_tell.borrow_and_update().filter(|it| it.number >= lowest)
            })
            .await;
            to_tell.changed().await.map_err(|error| error.to_string())?;
        }
    }

    /// Later starts are refused too, also while this peer is away.
    fn refuse(&self, peer: &str, own: u64) -> String {
        if let Err(error) = data_dir::mark_outdated(&self.data_dir, peer) {
            tracing::warn!("the data are not marked as outdated: {error}");
        }
        data_dir::outdated(&self.data_dir, peer, own).to_string()
    }
}

impl Signer {
    pub fn of(checked: &Checked) -> Self {
        let keys = checked.keys.signers().cloned().collect();
        Self { cluster: checked.cluster.hash, keys }
    }

    /// The number, if this node has signed it.
    pub fn verified(&self, generation: Option<Generation>) -> Option<u64> {
        let Generation { number, signature } = generation?;
        let hash = self.hash(number);
        self.keys.iter().any(|key| key.public().verifies(&hash, &signature)).then_some(number)
    }

    /// With the first key that signs. The watch of a device reports its failures.
    async fn sign(&self, number: u64) -> Option<Generation> {
        for key in &self.keys {
            if let Ok(signature) = key.sign(&self.hash(number)).await {
                return Some(Generation { number, signature });
            }
        }
        None
    }

    fn hash(&self, number: u64) -> Hash {
        Domain::Generation.hash_parts(&[self.cluster.as_bytes(), &number.to_le_bytes()])
    }
}

async fn ask_until_answered(
    link: &PeerLink,
    mut told: impl FnMut() -> Option<Generation>,
) -> Answer {
    loop {
        match ask(link, told()).await {
            Some(answer) => return answer,
            None => sleep(RETRY_PAUSE).await,
        }
    }
}

/// `None` without an answer.
pub async fn ask(link: &PeerLink, told: Option<Generation>) -> Option<Answer> {
    if link.is_of_first_release().await.ok()? {
        return Some(Answer::OldProgram);
    }
    let request = link.request(tributary_wire::encode(&NodeRequest::Generation(told)));
    match timeout(ASK_WAIT, request).await.ok()? {
        Err(RequestError::Refused(_)) => Some(Answer::OldProgram),
        reply => match tributary_wire::decode(&reply.ok()?).ok()? {
            NodeReply::Generation { known, clock } => Some(Answer::Known(known, clock)),
            _ => None,
        },
    }
}

#[cfg(test)]
mod tests {
    use tributary_types::SigningKey;

    use super::*;

    #[tokio::test]
    async fn only_a_number_that_this_node_signed_for_this_cluster_counts() {
        let signer = |cluster: &[u8], seeds: &[u8]| Signer {
            cluster: Domain::Genesis.hash(cluster),
            keys: seeds.iter().map(|seed| SigningKey::from_seed([*seed; 32]).into()).collect(),
        };
        let signed = signer(b"a", &[1]).sign(7).await.unwrap();
        assert_eq!(signer(b"a", &[2, 1]).verified(Some(signed)), Some(7));
        assert_eq!(signer(b"a", &[1]).verified(Some(Generation { number: 8, ..signed })), None);
        assert_eq!(signer(b"a", &[2]).verified(Some(signed)), None);
        assert_eq!(signer(b"b", &[1]).verified(Some(signed)), None);
    }

    #[test]
    fn a_peer_that_comes_back_from_another_backup_is_no_longer_heard() {
        let peer = Peer { has_answered: true, ..Peer::default() };
        let generations = Generations {
            data_dir: PathBuf::new(),
            signer: Signer { cluster: Hash::ZERO, keys: Vec::new() },
            at_start: None,
            durable: Mutex::new(0),
            to_sign: watch::Sender::new(None),
            to_tell: watch::Sender::new(None),
            first_answer: Notify::new(),
            peers: RwLock::new([("a".to_owned(), peer)].into()),
            of_peers: Mutex::default(),
        };
        for differs in [false, true, false] {
            generations.note_backup("a", differs);
            assert_eq!(generations.hears("a"), !differs);
        }
        generations.note_backup("later", false);
        assert!(!generations.hears("later"), "a peer that has not answered yet");
    }
}
