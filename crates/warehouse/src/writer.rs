//! Adds blocks or a member's events to a warehouse. Rows wait in memory until a commit.

mod days;
mod merge;
mod output;
mod restore;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use tributary_chain::epoch::Epoch;
use tributary_chain::operation::AssetEntry;
use tributary_chain::{Body, Header};
use tributary_ledger::proof::{BlockProof, ClearingProof, EpochsProof};
use tributary_ledger::{BlockOutcomes, Genesis, ShapeProof};
use tributary_objects::ObjectStore;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, AccountName, AssetId, BlockHeight, ChainId, Hash, InstitutionId, Position, Receipt,
    TimeMs,
};

use self::days::Closing;
use self::output::Output;
use crate::day::Day;
use crate::error::{Result, WarehouseError, damaged};
use crate::features::clearing::{self, WindowKey};
use crate::manifest::entry::{Change, Contents, Head, MANIFEST_FOLDER, Scope};
use crate::manifest::publish::{Label, Publisher};
use crate::manifest::state::Summary;
use crate::rows::block::BlockRows;
use crate::rows::names::{NAME_TABLES, Name, Names};
use crate::rows::outcomes::{Outcome, Stage};
use crate::rows::place::Place;
use crate::table::Table;
use crate::trust::Trust;

/// A commit is due at once if the waiting rows reach one of these.
const WAITING_ROWS_MAX: u64 = 3 << 20;
const WAITING_BYTES_MAX: usize = 256 << 20;
const WAITING_FILES_MAX: usize = 512;

/// After any error, drop it and open it again. That finishes an entry that was interrupted.
pub struct Writer {
    publisher: Publisher,
    trust: Trust,
    waiting: BTreeMap<(ChainId, Day), Output>,
    /// The chains that have advanced since the last commit. With whole blocks, the last header's hash.
    tips: BTreeMap<ChainId, (Head, Hash)>,
    names: Names,
    windows: BTreeSet<WindowKey>,
    closing: Closing,
}

/// What proves the new heads of an entry.
#[derive(Debug, Clone, Default)]
pub struct Proofs {
    /// Their certificates have the successions since the chain's first validators.
    pub blocks: Vec<BlockProof>,
    /// It is needed for a chain that the writer does not [know](Writer::knows), and after a restore for
    /// every added chain.
    pub shape: Option<ShapeProof>,
}

/// An outcome of a payment, as a member learns it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Event {
    pub position: Position,
    pub time: TimeMs,
    pub payment: Payment,
    pub receipt: Receipt,
    pub stage: Stage,
}

impl Writer {
    /// An empty store becomes a warehouse with the first commit.
    ///
    /// # Errors
    /// [`WarehouseError`], also if the store has the rows of another cluster or scope.
    pub fn open(store: ObjectStore, genesis: &Genesis, scope: Scope) -> Result<Self> {
        let publisher = Publisher::open(store, genesis.hash(), scope)?;
        let Contents { epochs, shape, .. } = &publisher.state.contents;
        let trust = Trust::new(genesis, epochs.as_ref(), shape.as_ref());
        let trust = trust.map_err(|problem| damaged(MANIFEST_FOLDER, problem))?;
        let (waiting, tips, names, windows, closing) = Default::default();
        let mut writer = Self { publisher, trust, waiting, tips, names, windows, closing };
        writer.read_known()?;
        Ok(writer)
    }

    /// As of the last commit. Before the first one, its entry is 0.
    #[must_use]
    pub fn summary(&self) -> Summary {
        self.publisher.state.summary()
    }

    /// As of the last commit.
    #[must_use]
    pub fn head(&self, chain: ChainId) -> Option<&Head> {
        self.publisher.state.contents.heads.get(&chain)
    }

    /// As [`Writer::head`], with what waits for a commit.
    #[must_use]
    pub fn tip(&self, chain: ChainId) -> Option<&Head> {
        self.tips.get(&chain).map(|(tip, _)| tip).or_else(|| self.head(chain))
    }

    /// The blocks whose proofs the next commit needs.
    #[must_use]
    pub fn unproved(&self) -> Vec<(ChainId, BlockHeight)> {
        self.tips.iter().map(|(chain, (tip, _))| (*chain, tip.height())).collect()
    }

    /// Whether the genesis or the manifest has the chain's first validators.
    #[must_use]
    pub fn knows(&self, chain: ChainId) -> bool {
        self.trust.genesis.validator_set(chain).is_some()
    }

    /// The restores whose lost rows are set aside.
    #[must_use]
    pub fn epochs(&self) -> &[Epoch] {
        &self.trust.epochs.begun
    }

    #[must_use]
    pub fn has_window(&self, asset: AssetId, number: u64) -> bool {
        self.windows.contains(&(asset, number))
    }

    #[must_use]
    pub fn has_rows(&self) -> bool {
        self.waiting.values().any(|output| output.file_count() > 0)
    }

    /// Whether the caller must commit before it appends more.
    #[must_use]
    pub fn is_full(&self) -> bool {
        let all = || self.waiting.values();
        all().map(Output::rows).sum::<u64>() >= WAITING_ROWS_MAX
            || all().map(Output::bytes).sum::<usize>() >= WAITING_BYTES_MAX
            || all().map(Output::file_count).sum::<usize>() >= WAITING_FILES_MAX
    }

    /// How many files [`Writer::maintain`] has not done with. Each is in memory and in checkpoints.
    #[must_use]
    pub fn open_files(&self) -> usize {
        self.publisher.state.contents.files.len()
    }

    /// Appends a chain's next block. The caller has executed it: its roots are not checked here.
    ///
    /// # Errors
    /// [`WarehouseError::Refused`] if it does not follow the chain's tip, or a restore has lost it.
    pub fn append_block(
        &mut self,
        header: &Header,
        body: &Body,
        outcomes: &BlockOutcomes,
    ) -> Result<()> {
        let (place, cluster) = (Place::of(header), self.publisher.state.last.cluster);
        let refuse = |reason: &dyn Display| refused(format_args!("{place}: {reason}"));
        let (chain, tip) = (header.chain, self.tip(header.chain));
        let parent = self.tips.get(&chain).map(|(_, hash)| *hash);
        let parent = parent.or_else(|| Some(tip?.proof.as_ref()?.header.hash(&cluster)));
        if self.publisher.state.last.scope != Scope::Cluster
            || header.height.get() != tip.map_or(1, |tip| tip.next.height().get())
            || parent.is_some_and(|parent| parent != header.parent)
        {
            return Err(refuse(&"it does not follow the last block that the warehouse has"));
        }
        self.trust.epochs.check(header).map_err(|lost| refuse(&lost))?;
        let mut received = tip.map(|tip| tip.received.clone()).unwrap_or_default();
        let rows = BlockRows::of((header, body, outcomes), &cluster, &mut received);
        let (rows, next) = (rows.zip(Position::new(header.height.next(), 0)))
            .ok_or_else(|| refuse(&"its outcomes are not those of its body"))?;
        let output = self.waiting.entry((chain, Day::of(header.time))).or_default();
        let hash = rows.render(&cluster, output);
        self.names.add_block(&rows, output);
        self.tips.insert(chain, (Head { next, time: header.time, proof: None, received }, hash));
        Ok(())
    }

    /// Appends a member's events from the chain's tip up to `next`, where block time has reached `time`.
    ///
    /// # Errors
    /// [`WarehouseError::Refused`] if they are not in order between these two.
    pub fn append_events(
        &mut self,
        chain: ChainId,
        events: &[Event],
        next: Position,
        time: TimeMs,
    ) -> Result<()> {
        let member = self.publisher.state.last.scope.member();
        let (from, since) = self.tip(chain).map(|tip| (tip.next, tip.time)).unwrap_or_default();
        let is_ordered = from <= events.first().map_or(next, |first| first.position)
            && events.last().is_none_or(|last| last.position < next)
            && events.is_sorted_by(|a, b| a.position < b.position && a.time <= b.time);
        if member.is_none() || !is_ordered {
            return Err(refused(format_args!("events of chain {chain} that do not follow {from}")));
        }
        for &Event { position, time, ref payment, receipt, stage } in events {
            let outcome =
                Outcome { ordinal: position.index(), record: payment.into(), receipt, stage };
            let output = self.waiting.entry((chain, Day::of(time))).or_default();
            outcome.render(Place { chain, height: position.height(), time }, member, output);
        }
        let head = Head { next, time: time.max(since), proof: None, received: BTreeMap::new() };
        self.tips.insert(chain, (head, Hash::ZERO));
        Ok(())
    }

    /// For a member's warehouse, as are the next two. A name that it has is ignored.
    pub fn add_asset(&mut self, asset: &AssetEntry) {
        self.add_name(Name::Asset(asset));
    }

    pub fn add_institution(&mut self, institution: InstitutionId, name: AccountName) {
        self.add_name(Name::Institution(institution, name));
    }

    pub fn add_merchant(&mut self, account: AccountId, name: AccountName, asset: AssetId) {
        self.add_name(Name::Merchant(account, name, asset));
    }

    /// A window that the warehouse has is ignored.
    ///
    /// # Errors
    /// [`WarehouseError::Refused`] if the proof does not hold.
    pub fn add_window(&mut self, proof: &ClearingProof) -> Result<()> {
        let is_whole = self.publisher.state.last.scope == Scope::Cluster;
        let key = clearing::check(proof, &self.trust, is_whole)
            .map_err(|error| refused(format_args!("the proof of a window: {error}")))?;
        if self.windows.insert(key) {
            clearing::render(proof, self.waiting.entry(self.without_day()).or_default());
        }
        Ok(())
    }

    /// Writes the waiting rows as one entry.
    ///
    /// # Errors
    /// [`WarehouseError`], also if the proof of an [unproved](Writer::unproved) block is missing or wrong.
    pub fn commit(&mut self, proofs: Proofs) -> Result<()> {
        if let Some(shape) = &proofs.shape {
            let epochs = self.publisher.state.contents.epochs.as_ref();
            self.trust = Trust::new(&self.trust.genesis, epochs, Some(shape)).map_err(refused)?;
        }
        let mut change = Change { shape: proofs.shape, ..Change::default() };
        for (chain, (head, hash)) in std::mem::take(&mut self.tips) {
            let head = self.proved(chain, head, Some(hash), &proofs.blocks)?;
            change.heads.insert(chain, Some(head));
        }
        let waiting = std::mem::take(&mut self.waiting);
        let moving = waiting.iter().filter(|(_, output)| output.has(Table::Movements));
        if let Some(day) = moving.map(|((_, day), _)| *day).min() {
            days::reopen(&mut self.publisher, day)?;
        }
        for ((chain, day), output) in waiting {
            let label = Label { chain: Some(chain), day: Some(day), ..Label::default() };
            output.stage(&mut self.publisher, label)?;
        }
        self.publisher.publish(change, self.publisher.closed_day())
    }

    /// The blocks whose proofs [`Writer::restore`] needs for these epochs.
    #[must_use]
    pub fn cuts(&self, epochs: &[Epoch]) -> Vec<(ChainId, BlockHeight)> {
        let cuts = restore::cuts(&self.publisher.state, epochs).into_iter();
        cuts.filter(|cut| cut.height.get() > 0).map(|cut| (cut.chain, cut.height)).collect()
    }

    /// Sets aside the rows that the cluster's restores have lost, and drops those that wait.
    ///
    /// # Errors
    /// [`WarehouseError`], also if a proof is missing or wrong.
    pub fn restore(&mut self, proof: EpochsProof, proofs: Proofs) -> Result<()> {
        let trust = Trust::new(&self.trust.genesis, Some(&proof), proofs.shape.as_ref())
            .map_err(refused)?;
        let before = std::mem::replace(&mut self.trust, trust).genesis;
        let id =
            self.trust.epochs.present().ok_or_else(|| refused("a restore without an epoch"))?;
        let mut heads = BTreeMap::new();
        for cut in restore::cuts(&self.publisher.state, &proof.epochs) {
            let next = Position::new(cut.height.next(), 0).filter(|_| cut.height.get() > 0);
            let head = |next| Head { next, time: cut.time, proof: None, received: BTreeMap::new() };
            let head = next.map(|next| self.proved(cut.chain, head(next), None, &proofs.blocks));
            heads.insert(cut.chain, head.transpose()?);
        }
        let kept =
            self.publisher.state.contents.heads.iter().filter(|it| !heads.contains_key(it.0));
        if kept.into_iter().any(|(chain, head)| head.proof.is_some() && !self.knows(*chain)) {
            return Err(refused("a restore without the proof of the added chains"));
        }
        let mut aside = restore::set_aside(&mut self.publisher, &before, (&proof.epochs, id))?;
        for (chain, head) in heads.iter_mut().filter_map(|(chain, it)| Some((chain, it.as_mut()?)))
        {
            head.received = aside.received.remove(chain).unwrap_or_default();
        }
        let (replaced, shape, epochs) = (aside.replaced, proofs.shape, Some(proof));
        let change = Change { added: Vec::new(), replaced, heads, shape, epochs };
        self.publisher.publish(change, self.publisher.closed_day())?;
        self.read_known()
    }

    /// Takes one short step of merging files or closing a day. `false` if there is nothing to do.
    ///
    /// The committed rows of all chains are complete until the given block time. If a movement of a
    /// closed day comes all the same, its commit opens that day again.
    ///
    /// # Errors
    /// [`WarehouseError`].
    pub fn maintain(&mut self, complete_until: TimeMs) -> Result<bool> {
        let today = Day::of(complete_until);
        Ok(merge::step(&mut self.publisher, today)?
            || self.closing.step(&mut self.publisher, today)?)
    }

    /// Forgets all that waits, and reads which names and windows have rows.
    fn read_known(&mut self) -> Result<()> {
        (self.waiting, self.tips, self.names, self.windows) = Default::default();
        let (publisher, contents) = (&self.publisher, &self.publisher.state.contents);
        for file in NAME_TABLES.into_iter().flat_map(|table| contents.files_of(table)) {
            publisher.each_row(file, None, |row| self.names.note(file.table, row))?;
        }
        for file in contents.files_of(Table::Windows) {
            publisher.each_row(file, Some(&["asset", "number"]), |row| {
                self.windows.insert(clearing::key_of(row)?);
                Some(())
            })?;
        }
        let output = self.waiting.entry(self.without_day()).or_default();
        self.names.add_genesis(&self.trust.genesis, output);
        Ok(())
    }

    fn add_name(&mut self, name: Name<'_>) {
        let output = self.waiting.entry(self.without_day()).or_default();
        self.names.add(BlockHeight::new(0), name, output);
    }

    /// Where rows wait that come from no block. They are staged before those of the HF chain's blocks.
    fn without_day(&self) -> (ChainId, Day) {
        (self.trust.genesis.hf_chain(), Day::default())
    }

    /// The head with its proof. A member's has none.
    fn proved(
        &self,
        chain: ChainId,
        head: Head,
        hash: Option<Hash>,
        proofs: &[BlockProof],
    ) -> Result<Head> {
        let (last, height) = (&self.publisher.state.last, head.height());
        if last.scope != Scope::Cluster {
            return Ok(head);
        }
        let wrong = |error: &dyn Display| {
            refused(format_args!("the proof of block {height} of chain {chain}: {error}"))
        };
        let is_its = |proof: &&BlockProof| {
            (proof.header.chain, proof.header.height) == (chain, height)
                && hash.is_none_or(|hash| proof.header.hash(&last.cluster) == hash)
        };
        let proof = proofs.iter().find(is_its).ok_or_else(|| wrong(&"it is missing"))?;
        let proof = BlockProof { shape: None, ..proof.clone() };
        self.trust.check(&proof).map_err(|error| wrong(&error))?;
        Ok(Head { time: proof.header.time, proof: Some(proof), ..head })
    }
}

fn refused(what: impl Display) -> WarehouseError {
    WarehouseError::Refused(what.to_string())
}
