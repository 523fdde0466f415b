//! One import: what it finds before anything moves, and its steps.
//!
//! The futures are boxed so that they are compiled here, optimized, and not by the caller.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use futures_util::future::LocalBoxFuture;
use indicatif::ProgressBar;
use tokio::sync::Mutex;
use tributary_client::{Client, OutcomeCode, TimeMs, wall_clock};
use tributary_database::texts::ReferenceText;

use crate::accounts::{self, Account};
use crate::earlier::{Earlier, read_journal};
use crate::funding::{Funding, Opening};
use crate::items::{Item, Original, SECOND_KEY};
use crate::journal::Journal;
use crate::keys::Keys;
use crate::rows::{BadRow, Party, Row, Rows};
use crate::submit::Submitter;

/// Reads that are under way at a time.
pub const READS_MAX: usize = 64;

#[derive(Debug, Clone)]
pub struct Settings {
    pub journal: PathBuf,
    pub opening_customers: Opening,
    pub opening_merchants: Opening,
    /// How long the cluster keeps each reference. By default as long as the operator allows.
    pub keep_references: Option<Duration>,
    pub is_dry_run: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    Unpaid,
    PaidBefore,
    /// Its outcome in this run.
    Final(OutcomeCode),
    /// It is also among [`Rows::bad`].
    Bad,
    /// The file has its booking twice. It is also among [`Rows::ignored`].
    Repeated,
}

pub struct Import {
    pub(crate) client: Client,
    pub(crate) keys: Keys,
    /// Written while the other fields are read.
    pub(crate) journal: Mutex<Journal>,
    pub(crate) earlier: Earlier,
    pub(crate) rows: Rows,
    /// These two have one entry for each row.
    pub(crate) states: Vec<State>,
    pub(crate) attempts: Vec<u16>,
    /// These two have one entry for each party.
    pub(crate) accounts: Vec<Account>,
    pub(crate) funding: Vec<Funding>,
    /// The payment that a refund names, by row.
    pub(crate) originals: HashMap<usize, Original>,
    /// The rows that are named so.
    pub(crate) named: HashSet<usize>,
    /// The rows of a bank statement whose reference is the key of another booking.
    pub(crate) with_second_key: HashSet<usize>,
}

impl Import {
    /// Compares the rows with the cluster and the journal. It changes nothing in the cluster.
    pub fn prepare(
        client: Client,
        mut rows: Rows,
        settings: Settings,
    ) -> LocalBoxFuture<'static, Result<Self>> {
        Box::pin(async move {
            let keys = Keys::of_cluster(&client, settings.keep_references).await?;
            rows.formers.share_parties(&mut rows.parties);
            let accounts = accounts::look_up(&client, &rows.parties).await;
            let accounts = accounts.context("looking up accounts")?;
            let journal = (settings.journal, settings.is_dry_run);
            let (journal, earlier) =
                read_journal((&client, &keys), journal, &rows, &accounts).await?;
            let (states, attempts) =
                (vec![State::Unpaid; rows.rows.len()], vec![0; rows.rows.len()]);
            let (funding, originals, named, with_second_key) = Default::default();
            let journal = Mutex::new(journal);
            let mut import = Self {
                client,
                keys,
                journal,
                earlier,
                rows,
                states,
                attempts,
                accounts,
                funding,
                originals,
                named,
                with_second_key,
            };
            import.check_names()?;
            import.find_paid_rows().await?;
            import.check_named_refunds().await?;
            import.rows.bad.sort_by_key(|bad| bad.record);
            import.mark_used_accounts();
            import.plan_funding(settings.opening_customers, settings.opening_merchants).await?;
            let notes =
                [import.note_on_large_refunds(), import.check_room()?, import.earlier.note.take()];
            import.rows.notes.extend(notes.into_iter().flatten());
            import.journal.get_mut().sync()?;
            Ok(import)
        })
    }

    /// In file order.
    pub fn bad_rows(&self) -> &[BadRow] {
        &self.rows.bad
    }

    /// The parties of valid rows.
    pub fn parties(&self) -> impl Iterator<Item = &Party> {
        self.rows.parties.iter().zip(&self.accounts).filter(|it| it.1.is_used).map(|it| it.0)
    }

    /// Of the rows whose payment does not have the reference itself. Call it after [`Import::set_up`].
    pub fn long_references(&self) -> impl Iterator<Item = ReferenceText> {
        let now = wall_clock();
        compiled_here(self.rows.rows.iter().zip(&self.states).filter_map(move |(row, state)| {
            let sent = match state {
                State::Unpaid => now,
                // Any erasure of its customer's texts may have come after it.
                State::PaidBefore => TimeMs::default(),
                _ => return None,
            };
            let sides = (self.accounts[row.payer()].id, self.accounts[row.payee()].id);
            ReferenceText::of(
                sides,
                self.rows.payment_reference(row),
                self.rows.reference(row),
                sent,
            )
        }))
    }

    /// Whether the cluster kept any keys when the import began.
    pub fn has_keys(&self) -> bool {
        self.keys.are_in_use()
    }

    /// Without a journal: the first unpaid row between two accounts that exist. An import that left
    /// no keys may have paid it.
    pub fn doubtful_row(&mut self) -> Option<&Row> {
        let has_no_journal = self.journal.get_mut().was_empty();
        let exist =
            |row: &&Row| [row.payer(), row.payee()].iter().all(|at| self.accounts[*at].exists());
        has_no_journal.then(|| self.unpaid().map(|(_, row)| row).find(exist))?
    }

    /// For a dry run: gives each row the outcome that it would have now.
    pub fn forecast(&mut self) -> LocalBoxFuture<'_, Result<()>> {
        Box::pin(self.expect_outcomes())
    }

    /// Opens the new accounts, and creates the opening money.
    pub fn set_up(&mut self) -> LocalBoxFuture<'_, Result<()>> {
        Box::pin(async move {
            self.open_accounts().await.context("opening accounts")?;
            let mut outcomes = Vec::new();
            let mut decided = |at, code| outcomes.push((at, code));
            let submitted = self.submit(self.accounts.len(), Self::opening, &mut decided).await;
            let mut refused = None;
            for (at, code) in outcomes {
                self.funding[at].is_created = code.is_committed();
                // Another import of the same rows was faster.
                if !code.is_committed() && code != OutcomeCode::KeyReused {
                    refused.get_or_insert((at, code));
                }
            }
            submitted?;
            if let Some((at, code)) = refused {
                let name = self.rows.parties[at].shown();
                bail!("the opening money of {name} was refused: {} ({code})", code.reason());
            }
            Ok(())
        })
    }

    /// Pays the unpaid rows. After an error, the report still has the outcomes so far.
    pub fn pay<'a>(&'a mut self, progress: &'a ProgressBar) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async move {
            progress.set_length(self.unpaid().count() as u64);
            let mut states = self.states.clone();
            let mut decided = |index: usize, code| {
                states[index] = State::Final(code);
                progress.inc(1);
            };
            let unpaid =
                |it: &Self, index| (it.states[index] == State::Unpaid).then(|| it.item(index));
            let submitted = self.submit(self.states.len(), unpaid, &mut decided).await;
            self.states = states;
            submitted
        })
    }

    /// Submits the items that `item` makes of the indexes below `count`.
    async fn submit(
        &self,
        count: usize,
        item: impl Fn(&Self, usize) -> Option<Item>,
        decided: &mut dyn FnMut(usize, OutcomeCode),
    ) -> Result<()> {
        let mut journal = self.journal.lock().await;
        let submitter = Submitter::new((&self.client, &self.keys), &mut journal, decided);
        submitter.submit(&mut (0..count).filter_map(|index| item(self, index))).await
    }

    pub(crate) fn unpaid(&self) -> impl Iterator<Item = (usize, &Row)> {
        self.rows.rows.iter().enumerate().filter(|(index, _)| self.states[*index] == State::Unpaid)
    }

    pub(crate) fn item(&self, index: usize) -> Item {
        let row = &self.rows.rows[index];
        let (text, reference) = (self.rows.reference(row), self.rows.payment_reference(row));
        let second =
            self.with_second_key.contains(&index).then(|| format!("{text}{SECOND_KEY}{reference}"));
        let references = (second.as_deref().unwrap_or(text), reference);
        Item {
            attempt: self.attempts[index],
            open_id: self.earlier.open_ids.get(&index).copied(),
            original: self.originals.get(&index).copied(),
            is_named: self.named.contains(&index),
            ..Item::of_row(index, row, references, &self.accounts)
        }
    }

    pub(crate) fn mark_bad(&mut self, index: usize, column: String, reason: String) -> Result<()> {
        let row @ Row { line, record, .. } = self.rows.rows[index];
        let reference = self.rows.reference(&row).to_owned();
        self.states[index] = State::Bad;
        Ok(self.rows.add_bad(BadRow { line, record, reference, column, reason })?)
    }

    /// Fails if the references cannot fit a chain. Returns a note if they may not.
    fn check_room(&self) -> Result<Option<String>> {
        if self.keys.kept_for.is_none() {
            return Ok(None);
        }
        let mut keys: Vec<_> =
            self.funding.iter().map(|it| u64::from(!it.amount().is_zero())).collect();
        self.unpaid().for_each(|(_, row)| keys[row.customer as usize] += 1);
        let mut by_chain = BTreeMap::new();
        for (account, keys) in self.accounts.iter().zip(keys) {
            *by_chain.entry(self.client.chain_of(account.id)).or_insert(0) += keys;
        }
        let mut note = None;
        for (chain, new) in by_chain {
            let Some((kept, most)) = self.keys.room(chain).filter(|_| new > 0) else { continue };
            let way_out = "see `rules set --keys-max` and --keep-references";
            ensure!(
                new <= most,
                "chain {chain} keeps at most {most} references, not {new}: {way_out}"
            );
            if kept + new > most - most / 10 {
                note = Some(format!(
                    "Chain {chain} will have {} keys, and an institution may have {most}. Beyond that \
                     it refuses every payment with a key: {way_out}.",
                    kept + new
                ));
            }
        }
        Ok(note)
    }
}

/// Erases the type of an iterator over all rows, so that it is compiled in this optimized crate and not
/// in its caller's.
pub(crate) fn compiled_here<'a, T>(
    rows: impl Iterator<Item = T> + Send + Sync + 'a,
) -> Box<dyn Iterator<Item = T> + Send + Sync + 'a> {
    Box::new(rows)
}
