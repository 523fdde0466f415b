//! Finds the rows that are paid already: in the journal, and for the others in the cluster.

use std::collections::{HashMap, HashSet};
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tributary_client::{Client, OutcomeCode, PaymentId, Verdict, is_remembered, reference_of};

use crate::accounts::Account;
use crate::bookings::identified;
use crate::bookings::identity::Identity;
use crate::former::Trace;
use crate::import::{Import, READS_MAX, State};
use crate::items::{Item, OPENING, ROW, SECOND_KEY, content_of_row};
use crate::journal::{Entry, Journal};
use crate::keys::{CHUNK_ITEMS, Kept, Keys};
use crate::restored::{Doubts, note_on_old_programs, paid_by_keys};
use crate::rows::{Rows, unpadded};
use crate::source::shown;

/// What the journal has that concerns the file.
#[derive(Default)]
pub struct Earlier {
    /// One for each row.
    rows: Vec<Found>,
    /// The ids of rows that can still execute, by row.
    pub open_ids: HashMap<usize, PaymentId>,
    /// Opening money of the file's accounts that is committed or can still execute, by reference.
    pub openings: HashMap<String, Entry>,
    /// The payments that refunds of the file name, by reference.
    pub originals: HashMap<String, Option<PaymentId>>,
    /// Rows, each with another payment that was or may be made under its reference.
    pub taken: Vec<(usize, PaymentId)>,
    /// One for each former reading.
    pub formers: Vec<Trace>,
    /// The bookings that payments without an identity were taken for.
    pub identified: HashMap<PaymentId, Identity>,
    /// For the report, if the journal is believed although the cluster cannot tell of restores.
    pub note: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Found {
    Nothing,
    Paid,
    /// Another payment was or may be made under the reference.
    Other,
}

/// Opens the journal, and asks the cluster about the ids that it has no outcome for, or only one
/// from before a restore.
pub async fn read_journal(
    (client, keys): (&Client, &Keys),
    (path, is_read_only): (PathBuf, bool),
    rows: &Rows,
    accounts: &[Account],
) -> Result<(Journal, Earlier)> {
    let named = rows.refunded.values().flat_map(|it| unpadded(it).into_iter().chain([it.clone()]));
    let originals = named.map(|reference| (reference, None)).collect();
    let formers = vec![Trace::Nothing; rows.formers.all().len()];
    let found = vec![Found::Nothing; rows.rows.len()];
    let mut earlier = Earlier { rows: found, originals, formers, ..Earlier::default() };
    let names: HashSet<_> = rows.parties.iter().map(|party| party.name.as_str()).collect();
    let mut open = Vec::new();
    let epochs = client.epochs(client.genesis().hf_chain()).await;
    let mut doubts = Doubts::new(epochs.context("asking about restores")?.present());
    let mut journal = Journal::open(path, &mut |reference, entry| {
        let is_doubtful = doubts.is_doubtful(reference, entry);
        let name = || reference.strip_prefix(OPENING)?.splitn(3, '/').nth(2);
        match (reference.strip_prefix(ROW), entry.outcome) {
            (None, _) if let Some(identity) = identified(reference) => {
                earlier.identified.insert(entry.id, identity);
            }
            (None, _) if !name().is_some_and(|name| names.contains(name)) => {}
            (own, Some(_)) if is_doubtful => {
                if own.is_none_or(|own| earlier.needs(own, rows)) {
                    doubts.push(reference, entry);
                }
            }
            (_, Some(_)) => earlier.take(reference, entry, rows, accounts),
            (None, None) => open.push((reference.to_owned(), entry)),
            (Some(own), None) => {
                if earlier.needs(own, rows) {
                    open.push((reference.to_owned(), entry));
                }
            }
        }
    })?;
    if is_read_only {
        journal.set_read_only();
    }
    let (mark, doubtful) = doubts.finish();
    journal.set_mark(mark);
    let paid = &paid_by_keys((client, keys), &doubtful, rows, accounts).await?;
    let open = [doubtful, open].concat();
    let reads = stream::iter(&open).map(|&(_, Entry { id, .. })| async move {
        if paid.contains(&id) {
            Ok(Some(OutcomeCode::Committed))
        } else {
            final_outcome(client, id).await
        }
    });
    let outcomes: Vec<_> = reads.buffered(READS_MAX).try_collect().await?;
    for ((reference, entry), outcome) in open.iter().zip(outcomes) {
        if entry.outcome.is_some() {
            journal.assign(reference, entry.id, entry.content)?;
        }
        if let Some(code) = outcome {
            journal.finish(entry.id, code)?;
        }
        earlier.take(reference, Entry { outcome, ..*entry }, rows, accounts);
    }
    if earlier.rows.contains(&Found::Paid) {
        earlier.note = note_on_old_programs(client).await?;
    }
    Ok((journal, earlier))
}

/// The row of a reference in the journal.
pub fn row_of(reference: &str, rows: &Rows) -> Option<usize> {
    rows.find(reference).or_else(|| {
        let (own, identity) = reference.rsplit_once(SECOND_KEY)?;
        let is_its = |it: Identity| it.to_reference().to_string() == identity;
        rows.find(own).filter(|at| rows.identity(&rows.rows[*at]).is_some_and(is_its))
    })
}

/// `None` if the id can still execute.
async fn final_outcome(client: &Client, id: PaymentId) -> Result<Option<OutcomeCode>> {
    let report = client.payment(id).await.context("asking about an unfinished import")?;
    // Another institution has used the id. A repetition under that id tells what became of the row.
    if report.payment.is_some_and(|it| !client.access().covers(it.debit)) {
        return Ok(None);
    }
    Ok(match report.verdict {
        Verdict::Committed(_) => Some(OutcomeCode::Committed),
        Verdict::Refused(at) => Some(at.receipt.code).filter(|code| is_remembered(*code)),
        Verdict::Pending(at) => {
            let outcomes = client.wait_until_final(&[(id, at.chain)]).await;
            Some(outcomes.context("repeat the import later")?[0].receipt.code)
        }
        Verdict::NeverExecuted => Some(OutcomeCode::Expired),
        Verdict::NotSeen { .. } => None,
    })
}

impl Earlier {
    /// Whether the outcome under a row's reference can still matter to the file.
    fn needs(&self, reference: &str, rows: &Rows) -> bool {
        let is_unpaid = row_of(reference, rows).is_some_and(|at| self.rows[at] != Found::Paid);
        let is_former = rows.formers.find(reference).next().is_some();
        is_unpaid || is_former || self.originals.contains_key(reference)
    }

    /// A refused id counts for nothing, and a committed one stays.
    fn take(&mut self, reference: &str, entry: Entry, rows: &Rows, accounts: &[Account]) {
        let is_committed = match entry.outcome {
            Some(code) if !code.is_committed() => return,
            outcome => outcome.is_some(),
        };
        let Some(reference) = reference.strip_prefix(ROW) else {
            let known = self.openings.entry(reference.to_owned()).or_insert(entry);
            if known.outcome.is_none() {
                *known = entry;
            }
            return;
        };
        if let Some(id) = self.originals.get_mut(reference).filter(|_| is_committed) {
            *id = Some(entry.id);
        }
        for at in rows.formers.find(reference) {
            let former = &rows.formers.all()[at].row;
            let is_same =
                entry.content == content_of_row(former, reference_of(reference), accounts);
            self.formers[at].add(match (is_same, is_committed) {
                (true, true) => Trace::Paid(entry.id),
                (true, false) => Trace::Open(entry.id),
                (false, _) => Trace::Other(entry.id),
            });
        }
        let Some(at) = row_of(reference, rows).filter(|at| self.rows[*at] != Found::Paid) else {
            return;
        };
        let row = &rows.rows[at];
        if entry.content != content_of_row(row, rows.payment_reference(row), accounts) {
            self.rows[at] = Found::Other;
            self.taken.push((at, entry.id));
        } else if is_committed {
            self.rows[at] = Found::Paid;
        } else {
            self.open_ids.insert(at, entry.id);
        }
    }
}

impl Import {
    /// Marks the rows that are paid, and those whose reference another payment has.
    pub(crate) async fn find_paid_rows(&mut self) -> Result<()> {
        self.find_paid_references().await?;
        let mut traces = self.trace_formers().await?;
        // After the keys, so that the blocks have every payment that a key names.
        let payments = self.find_paid_bookings().await?;
        self.trace_in_blocks(&payments, &mut traces);
        self.follow_traces(&traces)?;
        self.refuse_doubtful_bookings(&payments, &traces)?;
        for (index, id) in std::mem::take(&mut self.earlier.taken) {
            // The row is submitted under the id that it got as a former reading.
            let is_own = self.earlier.open_ids.get(&index) == Some(&id);
            if self.states[index] == State::Unpaid && !is_own {
                self.mark_taken(index)?;
            }
        }
        self.refuse_references_of_other_customers().await
    }

    async fn find_paid_references(&mut self) -> Result<()> {
        let mut unknown = Vec::new();
        for (index, found) in std::mem::take(&mut self.earlier.rows).into_iter().enumerate() {
            match found {
                _ if self.states[index] == State::Bad => {}
                Found::Paid => self.states[index] = State::PaidBefore,
                Found::Other if self.rows.identity(&self.rows.rows[index]).is_none() => {}
                // A customer that does not exist has no keys.
                Found::Nothing | Found::Other => {
                    let customer = &self.accounts[self.rows.rows[index].customer as usize];
                    if self.keys.exist() && customer.exists() {
                        unknown.push(self.item(index));
                    }
                }
            }
            if unknown.len() == CHUNK_ITEMS {
                self.ask_cluster(&std::mem::take(&mut unknown)).await?;
            }
        }
        self.ask_cluster(&unknown).await
    }

    async fn ask_cluster(&mut self, items: &[Item]) -> Result<()> {
        let taken = self.ask_keys(items).await?.into_iter();
        let bookings = taken.filter(|at| self.rows.identity(&self.rows.rows[*at]).is_some());
        let bookings: Vec<_> = bookings.collect();
        self.with_second_key.extend(&bookings);
        let items: Vec<_> = bookings.into_iter().map(|index| self.item(index)).collect();
        self.ask_keys(&items).await.map(drop)
    }

    /// Returns the rows whose key another payment has.
    async fn ask_keys(&mut self, items: &[Item]) -> Result<Vec<usize>> {
        let mut taken = Vec::new();
        for (item, kept) in items.iter().zip(self.keys.look_up(&self.client, items).await?) {
            match kept {
                Kept::Paid(id) => {
                    self.states[item.index] = State::PaidBefore;
                    // The journal outlasts the key.
                    self.journal.get_mut().assign(&item.reference, id, item.content)?;
                    self.journal.get_mut().finish(id, OutcomeCode::Committed)?;
                }
                Kept::Other(id) => {
                    self.earlier.taken.push((item.index, id));
                    taken.push(item.index);
                }
                Kept::Free(attempt) => self.attempts[item.index] = attempt,
            }
        }
        Ok(taken)
    }

    fn mark_taken(&mut self, index: usize) -> Result<()> {
        let reference = shown(self.rows.reference(&self.rows.rows[index]));
        let reason = format!("{reference} was imported before and stands for another payment");
        self.mark_bad(index, self.rows.columns.reference.clone(), reason)
    }
}
