//! Entries are changed in memory. The statements that store the difference are made before the
//! transaction begins, because SQLite has only one writer.

use std::collections::{BTreeMap, HashMap};

use tributary_types::OutcomeCode;

use super::entry::{Identity, id_key};
use super::filter::terms;
use super::{Entry, one_of};
use crate::sql::{Sql, insert, sql};

const STATEMENT_ROWS_MAX: usize = 512;

#[derive(Default)]
pub(super) struct Changes {
    stored: BTreeMap<i64, Box<Entry>>,
    /// Boxed, because a tree moves its values as it grows.
    entries: BTreeMap<i64, Box<Entry>>,
    /// Of the entries that a later event can name. A merchant can use an id once on each chain.
    numbers: HashMap<Identity, Vec<i64>>,
}

impl Changes {
    /// Adds entries as the database has them.
    pub(super) fn load(&mut self, stored: Vec<(i64, Entry)>) {
        for (number, entry) in stored {
            if self.stored.insert(number, Box::new(entry)).is_none() {
                self.add(number, entry);
            }
        }
    }

    pub(super) fn add(&mut self, number: i64, entry: Entry) {
        let code = entry.receipt.code;
        if code.is_pending() || code == OutcomeCode::Held || entry.hold.is_some() {
            self.numbers.entry(entry.identity()).or_default().push(number);
        }
        self.entries.insert(number, Box::new(entry));
    }

    pub(super) fn remove(&mut self, number: i64) {
        self.entries.remove(&number);
    }

    pub(super) fn hold(&mut self, identity: Identity) -> Option<&mut Entry> {
        self.find(identity, |it| it.outcome == OutcomeCode::Held).map(|it| it.1)
    }

    /// The hold of a capture.
    pub(super) fn hold_of(&mut self, capture: Identity) -> Option<Identity> {
        self.find(capture, |it| it.outcome.is_committed())?.1.changed_hold()
    }

    /// The entry that an event decides, with its number.
    pub(super) fn pending(&mut self, event: &Entry) -> Option<(i64, &mut Entry)> {
        self.find(event.identity(), |it| {
            it.receipt.code.is_pending() && it.payment == event.payment
        })
    }

    fn find(
        &mut self,
        identity: Identity,
        fits: impl Fn(&Entry) -> bool,
    ) -> Option<(i64, &mut Entry)> {
        let mut numbers = self.numbers.get(&identity)?.iter();
        let number = numbers.find(|number| self.entries.get(*number).is_some_and(|it| fits(it)))?;
        Some((*number, self.entries.get_mut(number)?))
    }

    /// A changed entry is deleted, and inserted again.
    pub(super) fn statements(&self) -> Vec<Sql> {
        let (old, new) =
            (without(&self.stored, &self.entries), without(&self.entries, &self.stored));
        let (old_terms, mut new_terms) = (sorted_terms(&old), sorted_terms(&new));
        let mut ended = BTreeMap::<i64, Vec<i64>>::new();
        for (term, number) in old_terms.iter().filter(|it| new_terms.binary_search(it).is_err()) {
            ended.entry(*term).or_default().push(*number);
        }
        new_terms.retain(|it| old_terms.binary_search(it).is_err());

        let mut all = deletions(&old.iter().map(|it| it.0).collect::<Vec<_>>());
        for (term, numbers) in ended {
            all.extend(numbers.chunks(STATEMENT_ROWS_MAX).map(|some| {
                sql!("DELETE FROM index_terms WHERE term = ? AND number", term).and(one_of(some))
            }));
        }
        let head = "INSERT INTO index_payments (number, id_key, parent_key, entry)";
        all.extend(inserts(head, &new, |(number, it)| {
            sql!("(?,?,?,?)", number, id_key(it.identity()), it.parent().map(id_key), it)
        }));
        let head = "INSERT INTO index_terms (term, number)";
        all.extend(inserts(head, &new_terms, |(term, number)| sql!("(?,?)", term, number)));
        let holds: Vec<_> =
            new.into_iter().filter(|it| it.1.outcome == OutcomeCode::Held).collect();
        let head = "INSERT INTO index_holds (number, is_open, ends, expiry)";
        all.extend(inserts(head, &holds, |(number, hold)| {
            let ends = hold.end.map(|end| end.time).or(hold.held_until());
            sql!("(?,?,?,?)", number, hold.is_open_hold(), ends, hold.expiry().map(|it| it.0))
        }));
        all
    }
}

/// They leave the terms of these numbers.
pub(super) fn deletions(numbers: &[i64]) -> Vec<Sql> {
    let heads = ["DELETE FROM index_payments WHERE number", "DELETE FROM index_holds WHERE number"];
    let chunks = numbers.chunks(STATEMENT_ROWS_MAX);
    chunks.flat_map(|some| heads.map(|head| sql!(head).and(one_of(some)))).collect()
}

fn without<'a>(
    all: &'a BTreeMap<i64, Box<Entry>>,
    others: &BTreeMap<i64, Box<Entry>>,
) -> Vec<(i64, &'a Entry)> {
    let changed = all.iter().filter(|(number, entry)| others.get(number) != Some(*entry));
    changed.map(|(number, entry)| (*number, &**entry)).collect()
}

/// In this order, a transaction visits each page of the table once.
fn sorted_terms(entries: &[(i64, &Entry)]) -> Vec<(i64, i64)> {
    let mut all: Vec<_> = entries.iter().flat_map(|(number, it)| terms(*number, it)).collect();
    all.sort_unstable();
    all
}

pub(super) fn inserts<T>(head: &'static str, all: &[T], row: impl Fn(&T) -> Sql) -> Vec<Sql> {
    all.chunks(STATEMENT_ROWS_MAX)
        .map(|some| insert(head, some.iter().map(&row).collect()))
        .collect()
}
