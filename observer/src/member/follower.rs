//! One round of a member's observer: it asks for proofs, reads events, compares, and commits.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use futures_util::future::join_all;
use tributary_client::{ChainId, Client, InstitutionId, TimeMs};
use tributary_service::with_causes;
use tributary_warehouse::{Head, Proofs, Scope, Warehouse, Writer};

use super::checker::Checker;
use super::events::{self, Events, is_own};
use super::health::Health;
use super::pending::{Pending, SearchStart};
use super::program::{Setup, Waiter};

/// Without rows, the positions are committed this often, so that a start reads few blocks again.
const IDLE_COMMIT_INTERVAL: Duration = Duration::from_secs(600);
/// While the observer catches up, merging and closing days wait until so many files are open.
const OPEN_FILES_MAX: usize = 4_096;

/// After an error of the warehouse it must be opened again. After any other it can go on.
pub(super) struct Follower {
    institution: InstitutionId,
    data_dir: PathBuf,
    commit_interval: Duration,
    writer: Writer,
    pending: Pending,
    checker: Checker,
    /// Whether the last round has read every chain up to its present.
    is_current: bool,
    /// For each chain, the block time up to which its events are read.
    read_until: BTreeMap<ChainId, TimeMs>,
    /// The committed rows of all chains are complete up to this block time.
    complete_until: TimeMs,
    /// `None` before the first commit.
    committed: Option<Instant>,
    /// How many of the institution's merchants have been read.
    merchant_count: u32,
}

impl Follower {
    /// `last_entry` is the newest entry of the manifest that this process has seen.
    pub(super) fn open(setup: &Setup, last_entry: u64) -> Result<Self> {
        let scope = Scope::Member(setup.institution);
        let writer = Writer::open(setup.store.clone(), &setup.client.genesis, scope)?;
        let found = writer.summary().entry;
        ensure!(
            found >= last_entry,
            "the store had entry {last_entry}, and now ends with {found}: is its file system mounted?"
        );
        let (mut sums, mut pending) = Default::default();
        if found > 0 {
            let mut warehouse = Warehouse::open(&setup.store)?;
            sums = warehouse.balances()?;
            let start = SearchStart::load(&setup.data_dir, setup.institution, &writer);
            pending = Pending::search(&mut warehouse, start.as_ref())?;
        }
        Ok(Self {
            institution: setup.institution,
            data_dir: setup.data_dir.clone(),
            commit_interval: setup.commit_interval,
            writer,
            pending,
            checker: Checker::new(sums, setup.proofs_per_second),
            is_current: false,
            read_until: BTreeMap::new(),
            complete_until: TimeMs::default(),
            committed: None,
            merchant_count: 0,
        })
    }

    pub(super) fn entry(&self) -> u64 {
        self.writer.summary().entry
    }

    /// Sets aside the rows that restores have lost. After `true` the follower must be opened again.
    pub(super) fn follow_restores(&mut self, client: &Client, waiter: &Waiter) -> Result<bool> {
        let epochs = waiter.wait(client.epochs(client.genesis().hf_chain()))??;
        if epochs.begun == self.writer.epochs() {
            return Ok(false);
        }
        ensure!(
            !self.writer.epochs().starts_with(&epochs.begun),
            "the warehouse knows of a restore that the cluster does not: is this a node from before it?"
        );
        let proof = waiter.wait(client.prove_epochs())??.context("a restore has no proof")?;
        let cuts = self.writer.cuts(&proof.epochs);
        self.writer.restore(proof, Proofs::default())?;
        tracing::info!(?cuts, "the warehouse has set aside the rows that a restore lost");
        Ok(true)
    }

    /// Returns whether more work is waiting.
    pub(super) fn round(
        &mut self,
        client: &Client,
        waiter: &Waiter,
        health: &Health,
    ) -> Result<bool> {
        if self.is_current && self.checker.is_due() {
            health.save_alarms();
            self.begin_checks(client, waiter)?;
        }
        let failure = self.read_events(client, waiter)?;
        if failure.is_none() {
            self.checker.conclude(&client.chain_ids(), &self.writer, &self.pending, health);
        }
        // The next round may be far off after a failure.
        if self.is_commit_due() || failure.is_some() && self.writer.has_rows() {
            if failure.is_none() && self.is_current {
                self.read_names(client, waiter)?;
            }
            self.commit(client)?;
        } else if !self.writer.has_rows() {
            self.complete_until = self.all_read_until(client);
        }
        let may_maintain = self.is_current || self.writer.open_files() > OPEN_FILES_MAX;
        let has_maintained = may_maintain && self.writer.maintain(self.complete_until)?;
        health.note_warehouse(&self.writer.summary(), self.complete_until);
        if self.is_current {
            health.note_current(self.pending.oldest_transfer_to(self.institution));
        }
        failure.map_or(Ok(has_maintained || !self.is_current), Err)
    }

    fn begin_checks(&mut self, client: &Client, waiter: &Waiter) -> Result<()> {
        if self.checker.begin_pass_if_due() {
            self.merchant_count = 0;
            self.read_names(client, waiter)?;
        }
        waiter.wait(self.checker.begin(client, &self.writer))
    }

    /// Takes the events of the chains that answer. Returns the first failure of the others.
    fn read_events(&mut self, client: &Client, waiter: &Waiter) -> Result<Option<anyhow::Error>> {
        let chains = client.chain_ids();
        let reads = chains.iter().map(|chain| {
            let from = self.writer.tip(*chain).map(|tip| tip.next).unwrap_or_default();
            events::read(client, *chain, from, self.writer.epochs())
        });
        let (all, mut failure) = (waiter.wait(join_all(reads))?, None);
        // A read can bring news of an added chain, which is not read yet.
        self.is_current = client.chain_ids() == chains;
        for (chain, read) in chains.into_iter().zip(all) {
            match read.and_then(|it| self.pending.check_room(it.entries.len()).map(|()| it)) {
                Ok(events) => self.take(chain, events)?,
                Err(error) => {
                    self.is_current = false;
                    failure.get_or_insert(error.context(format!("the events of chain {chain}")));
                }
            }
        }
        Ok(failure)
    }

    fn take(&mut self, chain: ChainId, read: Events) -> Result<()> {
        let staged = read.entries.iter().map(|entry| self.pending.stage(chain, entry));
        let events: Vec<_> = staged.collect();
        let time = events.last().map(|last| last.time).unwrap_or_default().max(read.complete_until);
        self.writer.append_events(chain, &events, read.next, time)?;
        for event in &events {
            self.checker.take(chain, event, self.institution);
        }
        if read.is_current {
            self.checker.note_current(chain);
        }
        self.is_current &= read.is_current;
        self.read_until.insert(chain, read.complete_until);
        Ok(())
    }

    /// Reads the assets, the institutions and the own merchants. Rows do not wait if that fails.
    fn read_names(&mut self, client: &Client, waiter: &Waiter) -> Result<()> {
        let merchants = client.merchants().skip(self.merchant_count).collect();
        let read = async { tokio::try_join!(client.assets(), client.institutions(), merchants) };
        let (assets, institutions, merchants) = match waiter.wait(read)? {
            Ok(names) => names,
            Err(error) => {
                tracing::warn!(error = with_causes(&error), "the warehouse gets its names later");
                self.checker.repeat_pass();
                return Ok(());
            }
        };
        for asset in &assets {
            self.writer.add_asset(asset);
            for chain in &client.genesis().chains {
                self.checker.add(client.issuer(asset.id, chain.id));
            }
        }
        institutions.iter().for_each(|it| self.writer.add_institution(it.id, it.name));
        for merchant in &merchants {
            self.merchant_count = self.merchant_count.saturating_add(1);
            if is_own(merchant.account, self.institution) {
                self.writer.add_merchant(merchant.account, merchant.name, merchant.asset);
                self.checker.add(merchant.account);
            }
        }
        Ok(())
    }

    fn is_commit_due(&self) -> bool {
        let has_passed = |interval| self.committed.is_none_or(|last| last.elapsed() >= interval);
        let next = |head: Option<&Head>| head.map(|head| head.next);
        let has_advanced =
            |chain: &_| next(self.writer.tip(*chain)) != next(self.writer.head(*chain));
        self.writer.is_full()
            || self.writer.has_rows() && has_passed(self.commit_interval)
            || has_passed(IDLE_COMMIT_INTERVAL) && self.read_until.keys().any(has_advanced)
    }

    fn commit(&mut self, client: &Client) -> Result<()> {
        self.writer.commit(Proofs::default())?;
        (self.committed, self.complete_until) = (Some(Instant::now()), self.all_read_until(client));
        let start = self.pending.search_start(self.institution, &self.writer, self.complete_until);
        if let Err(error) = start.save(&self.data_dir) {
            tracing::warn!(error = with_causes(error.as_ref()), "the next start will take longer");
        }
        Ok(())
    }

    fn all_read_until(&self, client: &Client) -> TimeMs {
        let until = |chain| self.read_until.get(chain).copied().unwrap_or_default();
        client.chain_ids().iter().map(until).min().unwrap_or_default()
    }
}
