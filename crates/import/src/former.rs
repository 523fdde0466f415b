//! Finds the rows that were paid as another payment: with the reference, parties or amount that a
//! released program read.

use std::collections::{BTreeSet, HashMap, HashSet};

use anyhow::Result;
use tributary_client::{OutcomeCode, PaymentId};

use crate::import::{Import, State};
use crate::items::Item;
use crate::keys::{CHUNK_ITEMS, Kept};
use crate::rows::{Former, Origin, Row};
use crate::source::shown;

const WAY_OUT: &str = "if this row is not paid yet, give it a new reference";

/// What is known of a former reading's reference.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trace {
    Nothing,
    /// Another payment was or may be made under it.
    Other(PaymentId),
    /// Its payment can still execute.
    Open(PaymentId),
    Paid(PaymentId),
}

impl Trace {
    /// Keeps the more certain one.
    pub fn add(&mut self, found: Self) {
        let rank = |trace: &Self| match trace {
            Self::Nothing => 0,
            Self::Other(_) => 1,
            Self::Open(_) => 2,
            Self::Paid(_) => 3,
        };
        *self = std::cmp::max_by_key(found, *self, rank);
    }

    pub const fn paid(&self) -> Option<PaymentId> {
        if let Self::Paid(id) = self { Some(*id) } else { None }
    }
}

impl Import {
    /// One for each former reading: what the journal has, and else the cluster's keys.
    pub(crate) async fn trace_formers(&mut self) -> Result<Vec<Trace>> {
        let mut traces = std::mem::take(&mut self.earlier.formers);
        let rows = self.rows_of_formers();
        let is_asked = |(at, former): &(usize, &Former)| {
            let row =
                rows.get(&former.row.record).map(|at| (&self.rows.rows[*at], self.states[*at]));
            let is_settled = row.is_some_and(|(row, state)| {
                state != State::Unpaid && parties(row) == parties(&former.row)
            });
            let customer = &self.accounts[former.row.customer as usize];
            traces[*at].paid().is_none() && !is_settled && customer.exists()
        };
        let all = self.rows.formers.all();
        let asked: Vec<_> = all.iter().enumerate().filter(is_asked).map(|(at, _)| at).collect();
        for chunk in asked.chunks(CHUNK_ITEMS) {
            let item = |at: &usize| Item::of_former(*at, &all[*at], &self.rows, &self.accounts);
            let items: Vec<_> = chunk.iter().map(item).collect();
            for (at, kept) in chunk.iter().zip(self.keys.look_up(&self.client, &items).await?) {
                traces[*at].add(match kept {
                    Kept::Paid(id) => Trace::Paid(id),
                    Kept::Other(id) => Trace::Other(id),
                    Kept::Free(_) => Trace::Nothing,
                });
            }
        }
        Ok(traces)
    }

    /// The index of each row that has a former reading, by its record.
    pub(crate) fn rows_of_formers(&self) -> HashMap<u32, usize> {
        let all = self.rows.formers.all();
        let has_former =
            |row: &Row| all.binary_search_by_key(&row.record, |it| it.row.record).is_ok();
        let rows = self.rows.rows.iter().enumerate().filter(|(_, row)| has_former(row));
        rows.map(|(index, row)| (row.record, index)).collect()
    }

    /// Marks the rows that were paid under a former reading, and those that may have been.
    pub(crate) fn follow_traces(&mut self, traces: &[Trace]) -> Result<()> {
        let (rows, mut ignored) = (self.rows_of_formers(), HashSet::new());
        self.note_renamed_accounts(&rows);
        for (at, trace) in traces.iter().enumerate().filter(|it| *it.1 != Trace::Nothing) {
            let former = self.rows.formers.all()[at];
            let reference = self.rows.formers.reference(&former).to_owned();
            // The payment under it is then that row's.
            let is_other = |at: usize| self.rows.rows[at].record != former.row.record;
            let is_of_a_row = self.rows.find(&reference).is_some_and(is_other);
            match (rows.get(&former.row.record), former.origin, trace) {
                (None, _, Trace::Paid(_)) if !is_of_a_row => {
                    ignored.insert(former.row.record);
                }
                (Some(&index), Origin::Released, _) => {
                    self.follow(index, (&former, &reference), *trace, &rows)?
                }
                (Some(&index), Origin::Unpadded, Trace::Paid(_) | Trace::Open(_))
                    if !is_of_a_row =>
                {
                    let reason = format!(
                        "the same payment was imported as {}, perhaps from a workbook that shows \
                         its numbers with zeros; {WAY_OUT}",
                        shown(&reference)
                    );
                    self.refuse_if_unpaid(index, reason)?;
                }
                _ => {}
            }
        }
        self.rows.tell_paid_though_ignored(&ignored);
        Ok(())
    }

    fn follow(
        &mut self,
        index: usize,
        (former, reference): (&Former, &str),
        trace: Trace,
        rows: &HashMap<u32, usize>,
    ) -> Result<()> {
        let (row, name) = (self.rows.rows[index], shown(reference));
        let fits_two = format!("{name} was imported before, and fits two rows; {WAY_OUT}");
        let fitting = self.records_that_fit(reference);
        if self.states[index] == State::Unpaid && fitting.len() > 1 {
            let own = self
                .rows
                .find(reference)
                .filter(|at| !rows.contains_key(&self.rows.rows[*at].record));
            for at in own.into_iter().chain([index]) {
                if self.states[at] != State::Bad {
                    self.mark_bad(at, self.rows.columns.reference.clone(), fits_two.clone())?;
                }
            }
            return Ok(());
        }
        match (trace, self.states[index]) {
            (Trace::Paid(id), State::Unpaid) if !self.identify(&row, id)? => {
                return self.refuse_if_unpaid(index, fits_two);
            }
            (Trace::Paid(id), State::Unpaid) => self.adopt(index, id)?,
            (Trace::Paid(_), State::PaidBefore) => {}
            // On one chain, only one payment can execute under an id.
            (Trace::Open(id), State::Unpaid) if row.customer == former.row.customer => {
                self.earlier.open_ids.entry(index).or_insert(id);
                return Ok(());
            }
            (Trace::Open(_), _) => {
                let reason =
                    format!("an interrupted import may still pay {name}; repeat this one later");
                return self.refuse_if_unpaid(index, reason);
            }
            _ => {
                let reason = format!(
                    "{name}, as an earlier version reads this row, was imported before with other \
                     parties or another amount; {WAY_OUT}"
                );
                return self.refuse_if_unpaid(index, reason);
            }
        }
        // No account is opened, and none gets money, for a row that other accounts have paid.
        let row = &mut self.rows.rows[index];
        (row.customer, row.merchant) = parties(&former.row);
        // The report has what was paid.
        row.amount = former.row.amount;
        Ok(())
    }

    /// The records that a released program read with this reference.
    fn records_that_fit(&self, reference: &str) -> BTreeSet<u32> {
        let formers = self.rows.formers.find(reference).map(|at| &self.rows.formers.all()[at]);
        let released = formers.filter(|it| it.origin == Origin::Released).map(|it| it.row.record);
        // Two are enough to tell.
        let own = self.rows.find(reference).map(|at| self.rows.rows[at].record);
        released.take(2).chain(own).collect()
    }

    /// Takes a payment for the row's. From now on the journal has it under the row's reference too.
    fn adopt(&mut self, index: usize, id: PaymentId) -> Result<()> {
        self.states[index] = State::PaidBefore;
        let row = &self.rows.rows[index];
        if let Some(original) = self.earlier.originals.get_mut(self.rows.reference(row)) {
            *original = Some(id);
        }
        let item = self.item(index);
        self.journal.get_mut().assign(&item.reference, id, item.content)?;
        self.journal.get_mut().finish(id, OutcomeCode::Committed)
    }

    fn refuse_if_unpaid(&mut self, index: usize, reason: String) -> Result<()> {
        match self.states[index] {
            State::Unpaid => self.mark_bad(index, self.rows.columns.reference.clone(), reason),
            _ => Ok(()),
        }
    }

    fn note_renamed_accounts(&mut self, rows: &HashMap<u32, usize>) {
        let mut released =
            self.rows.formers.all().iter().filter(|it| it.origin == Origin::Released);
        let renamed = released.find_map(|former| {
            let (old, row) = (&former.row, &self.rows.rows[*rows.get(&former.row.record)?]);
            let pairs = [(old.customer, row.customer), (old.merchant, row.merchant)];
            let is_renamed = |(old, new): &(u32, u32)| old != new && self.accounts[*old as usize].exists();
            let (old, new) = pairs.into_iter().find(is_renamed)?;
            let [old, new] = [old, new].map(|at| self.rows.parties[at as usize].shown());
            Some(format!(
                "Line {} names the account {new}, which an earlier version read as {old}. These are \
                 two accounts, and rows that are not paid yet use {new}.",
                row.line
            ))
        });
        self.rows.notes.extend(renamed);
    }
}

const fn parties(row: &Row) -> (u32, u32) {
    (row.customer, row.merchant)
}
