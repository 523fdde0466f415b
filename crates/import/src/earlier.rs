//! Finds the rows that are paid already: in the journal, and for the others in the cluster.

use std::collections::{HashMap, HashSet};
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tributary_client::{Client, OutcomeCode, PaymentId, Verdict, is_remembered};

use crate::accounts::Account;
use crate::import::{Import, READS_MAX, State};
use crate::items::{Item, OPENING, ROW, content_of_row};
use crate::journal::{Entry, Journal};
use crate::keys::{CHUNK_ITEMS, Kept};
use crate::rows::Rows;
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
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Found {
    Nothing,
    Paid,
    /// Another payment was or may be made under the reference.
    Other,
}

/// Opens the journal, and asks the cluster about the ids that it has no outcome for.
pub async fn read_journal(
    client: &Client,
    (path, is_read_only): (PathBuf, bool),
    rows: &Rows,
    accounts: &[Account],
) -> Result<(Journal, Earlier)> {
    let originals = rows.refunded.values().map(|reference| (reference.clone(), None)).collect();
    let found = vec![Found::Nothing; rows.rows.len()];
    let mut earlier = Earlier { rows: found, originals, ..Earlier::default() };
    let names: HashSet<_> = rows.parties.iter().map(|party| party.name.as_str()).collect();
    let mut open = Vec::new();
    let mut journal = Journal::open(path, &mut |reference, entry| {
        let name = || reference.strip_prefix(OPENING)?.splitn(3, '/').nth(2);
        match (reference.strip_prefix(ROW), entry.outcome) {
            (None, _) if !name().is_some_and(|name| names.contains(name)) => {}
            (_, Some(_)) => earlier.take(reference, entry, rows, accounts),
            (None, None) => open.push((reference.to_owned(), entry)),
            (Some(own), None) => {
                let is_unpaid = rows.find(own).is_some_and(|at| earlier.rows[at] != Found::Paid);
                if is_unpaid || earlier.originals.contains_key(own) {
                    open.push((reference.to_owned(), entry));
                }
            }
        }
    })?;
    if is_read_only {
        journal.set_read_only();
    }
    let reads = stream::iter(&open).map(|(_, entry)| final_outcome(client, entry.id));
    let outcomes: Vec<_> = reads.buffered(READS_MAX).try_collect().await?;
    for ((reference, entry), outcome) in open.iter().zip(outcomes) {
        if let Some(code) = outcome {
            journal.finish(entry.id, code)?;
        }
        earlier.take(reference, Entry { outcome, ..*entry }, rows, accounts);
    }
    Ok((journal, earlier))
}

/// `None` if the id can still execute.
async fn final_outcome(client: &Client, id: PaymentId) -> Result<Option<OutcomeCode>> {
    Ok(match client.payment(id).await.context("asking about an unfinished import")?.verdict {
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
        let Some(at) = rows.find(reference).filter(|at| self.rows[*at] != Found::Paid) else {
            return;
        };
        if entry.content != content_of_row(&rows.rows[at], reference, accounts) {
            self.rows[at] = Found::Other;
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
        let mut unknown = Vec::new();
        for (index, found) in std::mem::take(&mut self.earlier.rows).into_iter().enumerate() {
            match found {
                _ if self.states[index] == State::Bad => {}
                Found::Paid => self.states[index] = State::PaidBefore,
                Found::Other => self.mark_taken(index)?,
                // A customer that does not exist has no keys.
                Found::Nothing => {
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
        for (item, kept) in items.iter().zip(self.keys.look_up(&self.client, items).await?) {
            match kept {
                Kept::Paid(id) => {
                    self.states[item.index] = State::PaidBefore;
                    // The journal outlasts the key.
                    self.journal.get_mut().assign(&item.reference, id, item.content)?;
                    self.journal.get_mut().finish(id, OutcomeCode::Committed)?;
                }
                Kept::Other(_) => self.mark_taken(item.index)?,
                Kept::Free(attempt) => self.attempts[item.index] = attempt,
            }
        }
        Ok(())
    }

    fn mark_taken(&mut self, index: usize) -> Result<()> {
        let reference = shown(self.rows.reference(&self.rows.rows[index]));
        let reason = format!("{reference} was imported before and stands for another payment");
        self.mark_bad(index, self.rows.columns.reference.clone(), reason)
    }
}
