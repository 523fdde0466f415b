//! Starts and stops the replicas of a running node, as the ledger's topology says. The other replicas
//! go on meanwhile.
//!
//! A replica starts without data only while the ledger says that its validator joins or its chain is
//! born. One that has run and has no data here may have voted, so it waits for an operator. A replica
//! stops once the ledger has removed it, and its data stay.

pub mod lost_disk;
mod start;

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;

use crossbeam_channel::{Receiver, TryRecvError};
use tokio::runtime::Handle;
use tributary_ledger::proof::TopologyProof;
use tributary_service::data_dir;
use tributary_service::status::RECOVERS;
use tributary_service::topology::ReplicaPlace;
use tributary_service::topology_file::CHECK_INTERVAL;
use tributary_types::ChainId;

pub use self::start::{PreparedReplica, ReplicaStarter};
use crate::chain::Completion;
use crate::error::StartError;
use crate::history::archive::blocks::BlockReader;
use crate::node::cluster::{Cluster, ClusterError};
use crate::node::measure;
use crate::node::stop::Stop;

/// Owns the threads of the chains.
pub struct Replicas {
    starter: ReplicaStarter,
    running: BTreeMap<ChainId, Running>,
    stopped: BTreeMap<ChainId, Stopped>,
    /// The last proof that is wholly carried out.
    followed: Option<Arc<TopologyProof>>,
}

struct Running {
    place: ReplicaPlace,
    stop: Arc<Stop>,
    thread: JoinHandle<()>,
    tasks: Vec<tokio::task::JoinHandle<()>>,
    stopped: Stopped,
}

/// Tells when the last jobs of a replica have ended. Each job holds a sender or the reader.
struct Stopped {
    completions: Receiver<Completion>,
    reader: Weak<BlockReader>,
}

impl Replicas {
    #[must_use]
    pub const fn new(starter: ReplicaStarter) -> Self {
        Self { starter, running: BTreeMap::new(), stopped: BTreeMap::new(), followed: None }
    }

    /// Needs a runtime.
    ///
    /// # Errors
    /// [`StartError::System`].
    pub fn start(&mut self, prepared: PreparedReplica) -> Result<(), StartError> {
        let running = self.starter.start(prepared)?;
        self.running.insert(running.place.chain, running);
        Ok(())
    }

    /// Returns when the node stops, and all chains' threads have ended.
    ///
    /// # Errors
    /// [`StartError`] if the disk or the system fails: the process must end.
    pub fn run(mut self, runtime: &Handle) -> Result<(), StartError> {
        let _entered = runtime.enter();
        loop {
            self.stopped.retain(|_, stopped| stopped.has_jobs());
            let proof = self.starter.follower.proof();
            let is_new =
                |it: &Arc<_>| self.followed.as_ref().is_none_or(|old| !Arc::ptr_eq(old, it));
            if let Some(proof) = proof.filter(is_new) {
                self.followed = self.follow(&proof)?.then_some(proof);
            }
            if !self.starter.stop.pause(CHECK_INTERVAL) {
                return Ok(());
            }
        }
    }

    /// Returns whether nothing is left to do.
    fn follow(&mut self, proof: &Arc<TopologyProof>) -> Result<bool, StartError> {
        let topology = Arc::clone(&self.starter.follower.topology().borrow());
        let (checked, mut obstacles) = (Arc::clone(&self.starter.checked), BTreeMap::new());
        let cluster = Arc::new(checked.cluster.with_proof(proof, &topology)?);
        let has_left =
            |_: &ChainId, it: &mut Running| cluster.has_left(&checked.node.name, it.place);
        for (_, running) in self.running.extract_if(.., has_left).collect::<Vec<_>>() {
            self.stop(running);
        }
        let is_unsure = data_dir::has_unknown_chains(&checked.config.data_dir)?;
        let mut is_done = true;
        for place in cluster.listed_places(&checked.node.name) {
            if self.running.contains_key(&place.chain) {
                continue;
            }
            if is_unsure {
                let reason =
                    format!("{RECOVERS}, and waits for a majority of the HF chain's nodes");
                obstacles.insert(place.chain, format!("chain {} {reason}", place.chain));
            }
            if is_unsure || self.stopped.contains_key(&place.chain) {
                is_done = false;
                continue;
            }
            match self.start_listed(&cluster, place) {
                Ok(()) => tracing::info!(
                    "validator {} of chain {} starts here",
                    place.validator,
                    place.chain
                ),
                Err(error @ (StartError::Cluster(_) | StartError::Replica { .. })) => {
                    obstacles.insert(place.chain, error.to_string());
                }
                Err(error) => return Err(error),
            }
        }
        self.starter.chains.set_obstacles(obstacles);
        Ok(is_done)
    }

    fn start_listed(
        &mut self,
        cluster: &Arc<Cluster>,
        place: ReplicaPlace,
    ) -> Result<(), StartError> {
        let mut hosted = cluster.replica(place, &self.starter.checked.keys)?;
        // Also with a key of the configuration: no operator has created its data.
        hosted.needs_data = cluster.listed(place).is_none_or(|it| !it.is_new);
        let restored = self.starter.restore(cluster, &hosted, self.running.len() + 1)?;
        let restored = restored.ok_or(ClusterError::NoData(place))?;
        let prepared = self.starter.wire(cluster, &hosted).with(restored);
        self.start(prepared)
    }

    fn stop(&mut self, Running { place, stop, thread, tasks, stopped }: Running) {
        let ReplicaPlace { chain, validator } = place;
        self.starter.chains.remove(chain);
        stop.stop();
        join(thread);
        tasks.iter().for_each(tokio::task::JoinHandle::abort);
        self.starter.follower.hang_up(place);
        self.starter.storage.packs.iter().for_each(|packs| packs.remove_chain(chain));
        measure::replica_stopped(chain);
        self.stopped.insert(chain, stopped);
        tracing::info!(
            "validator {validator} has left chain {chain}: it is stopped, and its data stay"
        );
    }
}

/// Also after a failure. The node stops then, and the threads of log and archive wait for the chains.
impl Drop for Replicas {
    fn drop(&mut self) {
        let running = std::mem::take(&mut self.running);
        running.values().for_each(|it| it.stop.stop());
        running.into_values().for_each(|it| join(it.thread));
    }
}

impl Stopped {
    /// Until they have ended, they could overwrite what a later replica of the chain stores.
    fn has_jobs(&self) -> bool {
        let has_senders = loop {
            match self.completions.try_recv() {
                Ok(_) => {}
                Err(error) => break error == TryRecvError::Empty,
            }
        };
        has_senders || self.reader.strong_count() > 0
    }
}

pub fn join(thread: JoinHandle<()>) {
    if thread.join().is_err() {
        tracing::error!("a thread panicked outside of its supervision");
    }
}
