//! The blocks and states of all chains as one epoch has them, and the threads that extend them.
//!
//! ```text
//! data_dir/blocks/EPOCH/           a database as that of a node; EPOCH is `first` before any restore
//! data_dir/blocks/caught-up.json   after an orderly stop: the chains that may be read at once
//! ```
//!
//! A restore replaces the whole history. Lost blocks have left traces in certificates, marks and
//! sealed pages, and a new database has none of them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use crossbeam_channel::{Receiver, bounded};
use tokio::sync::{oneshot, watch};
use tributary_chain::epoch::Epochs;
use tributary_files::PUBLIC_MODE;
use tributary_ledger::{Genesis, Ledger};
use tributary_replica::store::BlockStore;
use tributary_storage::{Checkpoints, Database, DatabaseLimits};
use tributary_types::ChainId;
use tributary_wire::witness::ReadPoint;

use super::alarm::Alarm;
use super::executor::Executor;
use super::fetcher::Fetcher;
use super::followed::{Followed, Progress};
use super::from_backup::Prepared;
use super::state::State;
use super::window::Tip;
use super::{ObserverError, Shared, at, lock, read_if_present};
use crate::chain::{CertifiedView, ChainHandle, Request};
use crate::history::archive::backfill::{Backfill, BackfillContext};
use crate::history::archive::blocks::BlockReader;
use crate::history::archive::marks::Marks;
use crate::history::archive::marks::background::Background;
use crate::history::archive::verify::{ChainRules, ValidatorSets};
use crate::history::packs::{self, Packs, Removal};
use crate::node::stop::Stop;
use crate::storage::scrub::{Part, Scrub};
use crate::storage::sealed::ChainPages;

pub const FOLDER: &str = "blocks";
const CAUGHT_UP: &str = "caught-up.json";
/// How often added chains and restores are looked for.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

pub struct History {
    pub epochs: Arc<Epochs>,
    pub blocks: Arc<dyn BlockStore>,
    pub checkpoints: Mutex<Checkpoints>,
    /// Executors save their states if it stops, and not if it is killed.
    pub stop: Arc<Stop>,
    pub packs: Option<Arc<Packs>>,
    database: Database,
    scrub: Arc<Scrub>,
    marks: Arc<Marks>,
    /// With the chains that the executed HF chain has added.
    genesis: Mutex<Arc<Genesis>>,
    chains: Mutex<BTreeMap<ChainId, Arc<Followed>>>,
    /// The chains whose last checkpoint has all that front-ends have read.
    caught_up: Mutex<BTreeSet<ChainId>>,
}

/// The threads of a history.
#[derive(Default)]
struct Threads {
    /// It begins anew when a chain is added.
    marks: Option<(JoinHandle<()>, Arc<Stop>)>,
    others: Vec<JoinHandle<()>>,
}

#[derive(PartialEq, Eq)]
enum End {
    Stopped,
    Restored,
}

/// Follows one history after the other, until the observer stops.
pub fn run(shared: &Arc<Shared>) -> Result<(), ObserverError> {
    let folder = shared.data_dir.join(FOLDER);
    loop {
        let prepared = Prepared::find(&shared.data_dir)?;
        // With the wrong epochs, it would give up the right database.
        let needs_epochs = prepared.is_some() || shared.restores.was_damaged;
        if needs_epochs {
            tracing::info!("the data wait until the HF chain tells its epochs");
        }
        while needs_epochs && !shared.restores.is_confirmed() {
            if !shared.stop.pause(CHECK_INTERVAL) {
                return Ok(());
            }
        }
        let history = Arc::new(History::open(shared, &folder, prepared)?);
        *lock(&shared.history) = Some(Arc::clone(&history));
        let mut threads = Threads::default();
        let ended = history.follow_chains(shared, &mut threads);
        *lock(&shared.history) = None;
        match ended {
            Ok(End::Stopped) => history.stop.stop(),
            Ok(End::Restored) | Err(_) => history.stop.kill(),
        }
        threads.end_marks();
        join(&mut threads.others);
        if ended? == End::Stopped {
            let (path, chains) = (folder.join(CAUGHT_UP), lock(&history.caught_up).clone());
            let text = serde_json::to_string(&chains).map_err(at(&path))?;
            return tributary_files::replace(&path, text, PUBLIC_MODE).map_err(at(&path));
        }
    }
}

impl History {
    fn open(
        shared: &Shared,
        folder: &Path,
        prepared: Option<Prepared>,
    ) -> Result<Self, ObserverError> {
        let epochs = shared.restores.verified();
        prepared.iter().try_for_each(|prepared| prepared.check(&epochs))?;
        let own = folder.join(epochs.present().map_or("first".to_owned(), |id| id.to_string()));
        let is_new = prepared.is_some() || !own.try_exists().map_err(at(&own))?;
        tributary_files::create_directory(folder).map_err(at(folder))?;
        let others = entries(folder)?.into_iter().filter(|path| *path != own);
        let others: Vec<_> = others.filter(|path| path.is_dir()).collect();
        if !others.is_empty() {
            Alarm::set_all_aside(&shared.data_dir)?;
        }
        let caught_up = take_caught_up(folder)?.filter(|_| !is_new).unwrap_or_default();
        prepared.map(|prepared| prepared.take(&own)).transpose()?;
        let database = Database::open(&own, DatabaseLimits::default())?;
        others.iter().try_for_each(|path| std::fs::remove_dir_all(path).map_err(at(path)))?;
        let (stop, settings) = (Arc::default(), shared.packs.as_ref());
        let packs =
            Packs::open(settings, &database, &shared.genesis, Removal::WithoutBackup, &stop)?;
        Ok(Self {
            epochs,
            blocks: packs::archive(packs.as_ref(), &database),
            checkpoints: Mutex::new(database.checkpoints()),
            stop,
            packs,
            marks: Arc::new(Marks::new(database.marks())),
            scrub: Scrub::new(database.clone(), shared.limits.scrub_bytes_per_second),
            database,
            genesis: Mutex::new(Arc::clone(&shared.genesis)),
            chains: Mutex::default(),
            caught_up: Mutex::new(caught_up),
        })
    }

    pub fn genesis(&self) -> Arc<Genesis> {
        Arc::clone(&lock(&self.genesis))
    }

    pub fn chain(&self, chain: ChainId) -> Option<Arc<Followed>> {
        lock(&self.chains).get(&chain).cloned()
    }

    /// Only the HF chain's ledger tells of them.
    pub fn note_added_chains(&self, ledger: &Ledger) {
        let mut genesis = lock(&self.genesis);
        if let Some(shape) = ledger.shape().filter(|shape| shape.added != genesis.added) {
            Arc::make_mut(&mut genesis).added = shape.added;
        }
    }

    pub fn note_saved(&self, chain: ChainId, has_caught_up: bool) {
        lock(&self.caught_up).extend(has_caught_up.then_some(chain));
    }

    fn follow_chains(
        self: &Arc<Self>,
        shared: &Arc<Shared>,
        threads: &mut Threads,
    ) -> Result<End, ObserverError> {
        if let Some(packs) = self.packs.clone() {
            let marks = Arc::clone(&self.marks);
            threads.others.push(shared.supervisor.thread("packs", move || packs.run(&marks))?);
        }
        while shared.restores.verified() == self.epochs {
            if let Some(damage) = self.database.damage() {
                return Err(ObserverError::Damaged(damage.to_owned()));
            }
            self.start_new_chains(shared, threads)?;
            if !shared.stop.pause(CHECK_INTERVAL) {
                return Ok(End::Stopped);
            }
        }
        Ok(End::Restored)
    }

    fn start_new_chains(
        self: &Arc<Self>,
        shared: &Arc<Shared>,
        threads: &mut Threads,
    ) -> Result<(), ObserverError> {
        let mut new = chains_of(&self.genesis());
        new.retain(|chain| self.chain(*chain).is_none());
        if new.is_empty() {
            return Ok(());
        }
        for chain in new {
            let (handle, requests, certified) = self.wire(shared, chain);
            let alarm = Alarm::saved_sentence(&shared.data_dir, chain)?;
            let has_caught_up = lock(&self.caught_up).remove(&chain);
            let progress = Progress { has_caught_up, alarm: alarm.clone(), ..Progress::default() };
            let followed = Arc::new(Followed::new(handle, progress));
            lock(&self.chains).insert(chain, Arc::clone(&followed));
            if let Some(alarm) = alarm {
                tracing::error!("ALARM: chain {chain} stays stopped: {alarm}");
                continue;
            }
            let parts = (Arc::clone(shared), Arc::clone(self), followed);
            let run = move || follow(parts, requests, certified);
            threads.others.push(shared.thread(&format!("chain-{chain}"), run)?);
        }
        threads.end_marks();
        let chains: Vec<_> =
            lock(&self.chains).values().map(|it| Arc::new(it.handle.clone())).collect();
        let marking = Background::new(&self.marks, move || chains.clone());
        let stop = Arc::new(Stop::default());
        let own = Arc::clone(&stop);
        threads.marks = Some((shared.supervisor.thread("marks", move || marking.run(&own))?, stop));
        Ok(())
    }

    /// The handle through which the queries of nodes read a chain, and the executor's ends of it.
    fn wire(
        &self,
        shared: &Shared,
        chain: ChainId,
    ) -> (ChainHandle, Receiver<Request>, watch::Sender<Option<Arc<CertifiedView>>>) {
        let (request_sender, requests) = bounded(shared.limits.chain_inputs_max);
        let (certified_sender, certified) = watch::channel(None);
        let (blocks, cached_max) = (Arc::clone(&self.blocks), shared.limits.cached_payments_max);
        // Nodes give sealed pages only to each other.
        let (store, no_peers) = (self.database.sealed(), Box::new(Vec::new));
        let sealed = ChainPages::new(chain, store, no_peers, Arc::default(), bounded(0).0);
        let handle = ChainHandle {
            chain,
            validator: 0,
            requests: request_sender,
            peers: bounded(0).0,
            shared_chain: Arc::default(),
            published: Arc::default(),
            certified,
            reader: Arc::new(BlockReader::new(chain, blocks, cached_max).with_marks(&self.marks)),
            marks: Arc::clone(&self.marks),
            missing: Arc::default(),
            snapshots: Arc::default(),
            sealed: Arc::new(sealed),
            others: Arc::new(Vec::new),
            read_point: ReadPoint::NEWEST,
        };
        (handle, requests, certified_sender)
    }
}

/// Ascending, with the added ones.
pub fn chains_of(genesis: &Genesis) -> Vec<ChainId> {
    let (first, added) = (genesis.chains.iter(), genesis.added.iter());
    let all: BTreeSet<_> = first.map(|it| it.id).chain(added.map(|it| it.id)).collect();
    all.into_iter().collect()
}

/// Loads a chain's state, starts its fetcher and the upkeep of its archive, and runs its executor.
fn follow(
    parts: (Arc<Shared>, Arc<History>, Arc<Followed>),
    requests: Receiver<Request>,
    certified: watch::Sender<Option<Arc<CertifiedView>>>,
) -> Result<(), ObserverError> {
    let (shared, history, followed) = parts.clone();
    let (chain, sealed) = (followed.handle.chain, history.database.sealed());
    let state = State::load(&history.genesis(), chain, &history.checkpoints, sealed)?;
    let (header, set) = (state.ledger.header().clone(), state.ledger.validator_set().clone());
    tracing::info!("following chain {chain} from block {}", header.height);
    followed.handle.missing.state_is_at(header.clone());
    let (sender, fetched) = bounded(1);
    let fetcher = Fetcher::new(parts, sender, Tip::new(shared.cluster, header, set));
    let fetcher = shared.thread(&format!("fetcher-{chain}"), move || fetcher.run())?;
    let (validator_sets, unprovable) = (ValidatorSets::default(), Vec::new());
    validator_sets.update(state.ledger.validator_sets());
    let _upkeep = start_upkeep(&shared, &history, &followed.handle, validator_sets.clone());
    let executor = Executor {
        shared,
        history,
        followed,
        state,
        requests,
        certified,
        validator_sets,
        unprovable,
    };
    executor.run(fetched)?;
    join(&mut vec![fetcher]);
    Ok(())
}

/// Has the chain's blocks packed. Until the returned value is dropped, it also fetches those again that
/// are found damaged, and adopts the packs below the blocks from a backup.
fn start_upkeep(
    shared: &Arc<Shared>,
    history: &History,
    handle: &ChainHandle,
    validators: ValidatorSets,
) -> oneshot::Sender<()> {
    let (chain, own, (running, ended)) = (handle.chain, Arc::clone(shared), oneshot::channel());
    let rules = Arc::new(ChainRules { chain, cluster: shared.cluster, validators });
    if let Some(packs) = &history.packs {
        packs.add_chain(Arc::clone(&rules), Arc::clone(&handle.missing));
    }
    let backfill = Backfill::new(BackfillContext {
        rules,
        reader: Arc::clone(&handle.reader),
        missing: Arc::clone(&handle.missing),
        peers: Box::new(move || own.nodes.of(chain)),
        refusals: Arc::default(),
    });
    let backfill = backfill.with_packs(history.packs.clone());
    let scrub = Arc::clone(&history.scrub).run(handle.clone(), vec![Part::Blocks]);
    let _entered = shared.runtime.enter();
    shared.supervisor.task(&format!("repairs-{chain}"), async {
        tokio::select! {
            result = backfill.run() => result,
            _ = scrub => Ok(()),
            _ = ended => Ok(()),
        }
    });
    running
}

impl Threads {
    fn end_marks(&mut self) {
        if let Some((thread, stop)) = self.marks.take() {
            stop.stop();
            join(&mut vec![thread]);
        }
    }
}

fn join(threads: &mut Vec<JoinHandle<()>>) {
    if threads.drain(..).filter_map(|thread| thread.join().err()).count() > 0 {
        tracing::error!("a thread panicked outside of its supervision");
    }
}

/// Deletes the file durably, because the checkpoints are outdated from the next block on.
fn take_caught_up(folder: &Path) -> Result<Option<BTreeSet<ChainId>>, ObserverError> {
    let path = folder.join(CAUGHT_UP);
    let Some(text) = read_if_present(&path)? else { return Ok(None) };
    std::fs::remove_file(&path).map_err(at(&path))?;
    tributary_files::sync_directory(folder).map_err(at(folder))?;
    let chains = serde_json::from_slice::<BTreeSet<ChainId>>(text.as_bytes());
    Ok(chains.inspect_err(|error| tracing::warn!("{} is damaged: {error}", path.display())).ok())
}

fn entries(folder: &Path) -> Result<Vec<PathBuf>, ObserverError> {
    let paths = folder.read_dir().and_then(|all| all.map(|it| Ok(it?.path())).collect());
    paths.map_err(at(folder))
}
