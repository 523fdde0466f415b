//! A whole chain in one thread: virtual time, network and disks, one seed.
//!
//! Messages are sent as bytes. Each has a random delay of a few milliseconds, so they can overtake
//! one another, and they can be lost. Writes become durable some milliseconds later, unless a crash
//! comes first. Every step checks two rules: replicas agree on every header, and a request gets at
//! most one reply.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::evidence::DoubleSignature;
use tributary_chain::{Batch, Delivery};
use tributary_ledger::{Genesis, Page};
use tributary_replica::store::Checkpoint;
use tributary_replica::{
    Fatality, PeerMessage, Replica, ReplicaConfig, Reply, RequestId, SealedJob, SnapshotFetch,
    StartError,
};
use tributary_types::{BlockHeight, Hash, TimeMs};

use crate::disk::Disk;
use crate::fixture::{START, bft_config, bft_genesis, config, genesis, open_and_issue};

/// The faults of the network.
#[derive(Clone, Copy)]
pub struct Network {
    pub delay_ms_min: u64,
    pub delay_ms_max: u64,
    /// Lost messages of a thousand.
    pub loss_permille: u64,
}

/// Changes or drops a message from the first validator to the second.
pub type Filter = Box<dyn FnMut(u16, u16, PeerMessage) -> Option<PeerMessage>>;

pub enum Event {
    Tick,
    Arrive { from: u16, bytes: Vec<u8> },
    Synced { number: u64 },
    Saved { checkpoint: Box<Checkpoint>, complete: bool },
    SnapshotLeft { to: u16, arrived: bool },
    Fetched(Box<SnapshotFetch>),
    Sealed(SealedJob),
    Signed(Hash),
}

pub struct Node {
    pub replica: Option<Replica>,
    pub config: ReplicaConfig,
    pub genesis: Genesis,
    pub disk: Disk,
    /// The index of the checkpoint that is to be kept as a snapshot.
    pub to_keep: Option<u64>,
    /// Counts starts and crashes. Events from before the last one are dropped.
    pub life: u64,
    pub wall_skew_ms: i64,
    /// How long an external key takes.
    pub sign_ms: u64,
    pub is_key_usable: bool,
    pub evidence: Vec<DoubleSignature>,
    pub fatality: Option<Fatality>,
    /// All certified header hashes, also from before a crash.
    pub certified: BTreeMap<BlockHeight, Hash>,
}

pub struct Cluster {
    pub genesis: Genesis,
    pub network: Network,
    pub replies: BTreeMap<RequestId, Reply>,
    pub nodes: Vec<Node>,
    pub events: BTreeMap<(u64, u64), (u16, u64, Event)>,
    pub now_ms: u64,
    pub sequence: u64,
    pub random: u64,
    pub cut: BTreeSet<(u16, u16)>,
    pub agreed: BTreeMap<BlockHeight, Hash>,
    pub next_request: u64,
    /// The last snapshot sent to each validator, as bytes.
    pub snapshots: BTreeMap<u16, Vec<u8>>,
    /// The pages of kept checkpoints, by validator and index.
    pub kept: BTreeMap<(u16, u64), Vec<Page>>,
    /// How long the fetch of a streamed snapshot takes.
    pub fetch_ms: u64,
    pub fetches: u32,
    pub refused_fetches: u32,
    pub log_writes: u64,
    /// If set, records every sent message: from, to, bytes.
    pub tap: Option<Vec<(u16, u16, Vec<u8>)>>,
    pub filter: Option<Filter>,
    /// The validators whose messages may be refused.
    pub liars: BTreeSet<u16>,
    /// The validators in every topology; `None` for all nodes that were ever added.
    pub topology: Option<Vec<u16>>,
    /// What every topology says.
    pub uses_bft: bool,
    /// A running hash over all events.
    pub trace: u64,
}

impl Cluster {
    pub fn new(validators: u16, seed: u64) -> Self {
        Self::with_configs((0..validators).map(config).collect(), seed)
    }

    pub fn bft(validators: u16, seed: u64) -> Self {
        Self::with_genesis(bft_genesis(validators), (0..validators).map(bft_config).collect(), seed)
    }

    pub fn with_configs(configs: Vec<ReplicaConfig>, seed: u64) -> Self {
        Self::with_genesis(genesis(u16::try_from(configs.len()).unwrap()), configs, seed)
    }

    pub fn with_genesis(genesis: Genesis, configs: Vec<ReplicaConfig>, seed: u64) -> Self {
        let mut cluster = Self {
            genesis,
            network: Network { delay_ms_min: 1, delay_ms_max: 5, loss_permille: 0 },
            replies: BTreeMap::new(),
            nodes: Vec::new(),
            events: BTreeMap::new(),
            now_ms: 0,
            sequence: 0,
            random: seed,
            cut: BTreeSet::new(),
            agreed: BTreeMap::new(),
            next_request: 0,
            snapshots: BTreeMap::new(),
            kept: BTreeMap::new(),
            fetch_ms: 20,
            fetches: 0,
            refused_fetches: 0,
            log_writes: 0,
            tap: None,
            filter: None,
            liars: BTreeSet::new(),
            topology: None,
            uses_bft: false,
            trace: 0,
        };
        configs.into_iter().for_each(|config| cluster.add_node(config));
        cluster
    }

    /// Starts the next validator with an empty disk.
    pub fn add_node(&mut self, config: ReplicaConfig) {
        let validator = u16::try_from(self.nodes.len()).unwrap();
        self.nodes.push(Node {
            replica: None,
            config,
            genesis: self.genesis.clone(),
            disk: Disk::default(),
            to_keep: None,
            life: 0,
            wall_skew_ms: 0,
            sign_ms: 30,
            is_key_usable: true,
            evidence: Vec::new(),
            fatality: None,
            certified: BTreeMap::new(),
        });
        self.start(validator).unwrap();
    }

    pub fn validators(&self) -> impl Iterator<Item = u16> + use<> {
        0..u16::try_from(self.nodes.len()).unwrap()
    }

    pub fn replica(&self, validator: u16) -> &Replica {
        self.nodes[usize::from(validator)].replica.as_ref().unwrap()
    }

    pub fn disk(&mut self, validator: u16) -> &mut Disk {
        &mut self.node(validator).disk
    }

    pub fn fatality(&self, validator: u16) -> Option<&Fatality> {
        self.nodes[usize::from(validator)].fatality.as_ref()
    }

    pub fn certified(&self, validator: u16) -> &BTreeMap<BlockHeight, Hash> {
        &self.nodes[usize::from(validator)].certified
    }

    pub fn height(&self, validator: u16) -> u64 {
        self.replica(validator).status().height.get()
    }

    pub fn wall(&self) -> TimeMs {
        START.plus_ms(self.now_ms)
    }

    pub fn set_wall_skew_ms(&mut self, validator: u16, skew_ms: i64) {
        self.node(validator).wall_skew_ms = skew_ms;
    }

    pub fn set_genesis(&mut self, validator: u16, genesis: Genesis) {
        self.node(validator).genesis = genesis;
    }

    /// The leader of the highest term among live replicas.
    pub fn leader(&self) -> Option<u16> {
        let leads = |validator: &u16| {
            let replica = self.nodes[usize::from(*validator)].replica.as_ref();
            replica.filter(|replica| replica.is_leader()).map(|replica| replica.status().term)
        };
        let leaders =
            self.validators().filter_map(|validator| Some((leads(&validator)?, validator)));
        leaders.max().map(|(_, validator)| validator)
    }

    pub fn is_leader(&self, validator: u16) -> bool {
        let replica = self.nodes[usize::from(validator)].replica.as_ref();
        replica.is_some_and(Replica::is_leader)
    }

    /// Starts a replica from its disk.
    pub fn start(&mut self, validator: u16) -> Result<(), StartError> {
        let node = &mut self.nodes[usize::from(validator)];
        let replica = Replica::new(node.config.clone(), &node.genesis, node.disk.restored())?;
        node.replica = Some(replica);
        node.life += 1;
        self.after(0, validator, Event::Tick);
        self.carry_out(validator);
        Ok(())
    }

    /// Kills a replica. The oldest `kept` of its unsynced writes survive.
    pub fn crash_keeping(&mut self, validator: u16, kept: usize) {
        let node = self.node(validator);
        node.replica = None;
        node.life += 1;
        node.disk.crash(kept);
        self.kept.retain(|(keeper, _), _| *keeper != validator);
    }

    pub fn crash(&mut self, validator: u16) {
        self.crash_keeping(validator, 0);
    }

    /// Kills a replica. A random number of its oldest unsynced writes survive.
    pub fn crash_torn(&mut self, validator: u16) {
        let unsynced = self.node(validator).disk.unsynced() as u64;
        let kept = self.draw(unsynced + 1);
        self.crash_keeping(validator, usize::try_from(kept).unwrap());
    }

    /// Kills a replica and replaces its disk by an empty one.
    pub fn lose_disk(&mut self, validator: u16) {
        self.crash(validator);
        *self.disk(validator) = Disk::replacement();
    }

    pub fn restart(&mut self, validator: u16) {
        self.start(validator).unwrap();
    }

    /// Blocks all messages between a replica and the others.
    pub fn isolate(&mut self, validator: u16) {
        for other in self.validators() {
            self.cut.insert((validator, other));
            self.cut.insert((other, validator));
        }
    }

    pub fn heal(&mut self) {
        self.cut.clear();
    }

    /// Submits the batch that opens customer `number` to a replica.
    pub fn submit(&mut self, validator: u16, number: u64) -> RequestId {
        let batch = open_and_issue(&self.genesis, number, START);
        self.submit_batch(validator, batch)
    }

    pub fn submit_batch(&mut self, validator: u16, batch: Batch) -> RequestId {
        self.request(validator, |replica, request| replica.handle_submit(request, batch))
    }

    pub fn watch(&mut self, validator: u16, batch: Batch) -> RequestId {
        self.request(validator, |it, id| it.handle_watched_submit(id, batch, BlockHeight::new(0)))
    }

    pub fn deliver(&mut self, validator: u16, delivery: Delivery) -> RequestId {
        self.request(validator, |replica, request| replica.handle_delivery(request, delivery))
    }

    pub fn read(&mut self, validator: u16) -> RequestId {
        self.request(validator, Replica::handle_read)
    }

    pub fn read_after(&mut self, validator: u16, after: TimeMs) -> RequestId {
        self.request(validator, |replica, request| replica.handle_read_after(request, after))
    }

    /// Submits to the leader and waits for the receipts. Tries again if there are none.
    pub fn commit(&mut self, number: u64) {
        for _ in 0..50 {
            let Some(leader) = self.await_leader() else { continue };
            let request = self.submit(leader, number);
            self.run_while(2_000, |cluster| !cluster.replies.contains_key(&request));
            if matches!(self.replies.get(&request), Some(Reply::Receipts { .. })) {
                return;
            }
        }
        panic!("customer {number} was not opened\n{}", self.describe());
    }

    pub fn await_leader(&mut self) -> Option<u16> {
        self.run_while(3_000, |cluster| cluster.leader().is_none());
        self.leader()
    }

    pub fn act(&mut self, validator: u16, action: impl FnOnce(&mut Replica)) {
        if let Some(replica) = &mut self.node(validator).replica {
            action(replica);
        }
        self.carry_out(validator);
    }

    /// Like [`Cluster::act`], but the action must poll the effects itself.
    pub fn act_alone(&mut self, validator: u16, action: impl FnOnce(&mut Replica)) {
        if let Some(replica) = &mut self.node(validator).replica {
            action(replica);
        }
    }

    pub fn run(&mut self, duration_ms: u64) {
        self.run_while(duration_ms, |_| true);
    }

    /// Runs until the condition is true. Panics after 20 seconds of virtual time.
    #[track_caller]
    pub fn run_until(&mut self, what: &str, condition: impl Fn(&Self) -> bool) {
        self.run_while(20_000, |cluster| !condition(cluster));
        assert!(condition(self), "never: {what}\n{}", self.describe());
    }

    /// Runs while the condition holds, at most `duration_ms`.
    pub fn run_while(&mut self, duration_ms: u64, condition: impl Fn(&Self) -> bool) {
        let end_ms = self.now_ms + duration_ms;
        while condition(self) {
            let next = self.events.first_key_value().map(|((at, _), _)| *at);
            if next.is_none_or(|at| at > end_ms) {
                self.now_ms = end_ms;
                return;
            }
            let ((at, _), (validator, life, event)) = self.events.pop_first().unwrap();
            self.now_ms = at;
            if self.node(validator).life == life {
                self.handle_event(validator, event);
            }
        }
    }

    /// Waits until all live replicas have executed the same height.
    pub fn settle(&mut self) {
        self.run(1_000);
        let live = self.live();
        self.run_until("all replicas are at one height", |cluster| {
            let heights: BTreeSet<_> = live.iter().map(|node| cluster.height(*node)).collect();
            heights.len() == 1
        });
    }

    pub fn live(&self) -> Vec<u16> {
        let lives = |validator: &u16| self.nodes[usize::from(*validator)].replica.is_some();
        self.validators().filter(lives).collect()
    }

    pub fn describe(&self) -> String {
        let line = |number| {
            let (replica, fatality) = (self.replica(number), self.fatality(number));
            let now = replica.ledger().validators();
            let (members, change) = (
                &now.numbers,
                (now.revision, now.joining(), now.change.map(|it| it.remove), now.is_decided),
            );
            format!("{number}: {members:?} {change:?} {:?} {fatality:?}\n", replica.status())
        };
        self.live().into_iter().map(line).collect()
    }

    pub fn was_sent_snapshot(&self, to: u16) -> bool {
        self.snapshots.contains_key(&to)
    }

    /// The bytes of the last snapshot to a validator.
    pub fn last_snapshot(&self, to: u16) -> Vec<u8> {
        self.snapshots[&to].clone()
    }

    /// A number below `limit`.
    pub fn draw(&mut self, limit: u64) -> u64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut bits = self.random;
        bits = (bits ^ bits >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ bits >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        (bits ^ bits >> 31) % limit.max(1)
    }
}
