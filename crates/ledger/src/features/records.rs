//! The records of all institutions. Each is one leaf of a tree, and only grows.
//!
//! A party has at most two entries about a document: it adds or confirms it, and it withdraws. The
//! owner is charged for all parties when it adds the document. So no limit ever refuses an answer.

pub(crate) mod proof;

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::DenseTree;
use tributary_chain::merkle::{MerklePath, TreeCommitment};
use tributary_chain::record::{
    AddDocument, AnswerDocument, Record, RecordEntry, RecordEntryKind, RecordSubject,
};
use tributary_types::codec::{decode_exact, encode_list};
use tributary_types::{Domain, Hash, InstitutionId, OutcomeCode, TimeMs};

use crate::ledger::{ChainState, Ledger};
use crate::limits::{PARTIES_OF_ALL_RECORDS_MAX, PARTIES_OF_OWNER_MAX, PARTIES_OF_RECORD_MAX};
use crate::refusal::Refusal;
use crate::state::Core;
use crate::state::parts::{InvalidPage, Pages, Part};
use crate::state::roots::Root;

/// So many of the longest records fit a page.
const RECORDS_PER_PAGE: u32 = 64;
/// A list ends with the record that brings its entries to this number.
const LISTED_ENTRIES_MAX: usize = 4_096;

#[derive(Debug, Clone, Default)]
pub(crate) struct Records {
    /// In the order in which they began. All other fields are derived from it.
    rows: Vec<Record>,
    digests: Vec<Hash>,
    tree: DenseTree,
    numbers: BTreeMap<RecordSubject, u32>,
    by_party: BTreeSet<(InstitutionId, u32)>,
    /// For each owner, the sum of the parties of its documents.
    pub(crate) used: BTreeMap<InstitutionId, u64>,
    dirty_pages: BTreeSet<u32>,
}

impl Ledger {
    /// The records of one party or of all, with their numbers, newest first. A list of long records
    /// ends before `limit`.
    #[must_use]
    pub fn records(
        &self,
        party: Option<InstitutionId>,
        before: Option<u32>,
        limit: usize,
    ) -> Vec<(u32, Record)> {
        let ChainState::Hf(hf) = &self.chain_state else { return Vec::new() };
        let records = &hf.records;
        let end = before.unwrap_or(u32::MAX).min(records.count());
        let numbers: &mut dyn DoubleEndedIterator<Item = u32> = match party {
            Some(party) => &mut records.by_party.range((party, 0)..(party, end)).map(|it| it.1),
            None => &mut (0..end),
        };
        let (mut list, mut entries) = (Vec::new(), 0);
        for number in numbers.rev().take(limit) {
            let record = &records.rows[number as usize];
            list.push((number, record.clone()));
            entries += record.entries.len();
            if entries >= LISTED_ENTRIES_MAX {
                break;
            }
        }
        list
    }
}

impl Records {
    /// Adding the same document with the same parties again changes nothing.
    pub(crate) fn add(
        &mut self,
        core: &Core,
        by: InstitutionId,
        add: &AddDocument,
        time: TimeMs,
    ) -> Result<(), Refusal> {
        let AddDocument { subject, document, needs } = add.clone();
        if by != subject.owner {
            return Err(OutcomeCode::Unauthorized.into());
        }
        let is_other =
            |party: &_| *party != by && core.registry.get().institution(*party).is_some();
        if !needs.is_sorted_by(|a, b| a < b) || !needs.iter().all(is_other) {
            return Err(OutcomeCode::Malformed.into());
        }
        let known = self.find(&subject);
        if let Some((_, record)) = known
            && let Some(state) = record.document(document)
        {
            let is_same = record.additions().any(|it| it.document == document && it.needs == needs);
            let stands = is_same && state.confirmed_by.contains(&by);
            return if stands { Ok(()) } else { Err(OutcomeCode::RegistryConflict.into()) };
        }
        // An institution that has left could never answer.
        if needs.iter().any(|party| core.has_left(*party)) {
            return Err(OutcomeCode::Malformed.into());
        }
        let parties = 1 + needs.len();
        let in_record = known.map_or(0, |(_, record)| record.parties().count());
        if in_record + parties > PARTIES_OF_RECORD_MAX || !self.has_room(by, parties as u64) {
            return Err(OutcomeCode::LimitReached.into());
        }
        let number = known.map(|(number, _)| number).unwrap_or_else(|| self.begin(subject));
        self.push(number, RecordEntry { time, by, kind: RecordEntryKind::Added, document, needs });
        Ok(())
    }

    /// The same answer again changes nothing. A stranger does not learn whether the document exists.
    pub(crate) fn answer(
        &mut self,
        by: InstitutionId,
        answer: &AnswerDocument,
        time: TimeMs,
    ) -> Result<(), Refusal> {
        let AnswerDocument { subject, document, confirms } = *answer;
        let (number, record) = self.find(&subject).ok_or(OutcomeCode::Unauthorized)?;
        let state = record.document(document).ok_or(OutcomeCode::Unauthorized)?;
        let (has_confirmed, has_withdrawn) =
            (state.confirmed_by.contains(&by), state.withdrawn_by.contains(&by));
        if !(has_confirmed || has_withdrawn || state.waiting_for.contains(&by)) {
            return Err(OutcomeCode::Unauthorized.into());
        }
        let kind = match confirms {
            true if has_confirmed => return Ok(()),
            true if state.withdrawn_by.is_empty() => RecordEntryKind::Confirmed,
            true => return Err(OutcomeCode::RegistryConflict.into()),
            false if has_withdrawn => return Ok(()),
            false => RecordEntryKind::Withdrawn,
        };
        self.push(number, RecordEntry { time, by, kind, document, needs: Vec::new() });
        Ok(())
    }

    /// As of the last commit.
    pub(crate) fn prove(
        &self,
        subject: &RecordSubject,
    ) -> Option<(&Record, TreeCommitment, MerklePath)> {
        let (number, record) = self.find(subject)?;
        Some((record, self.tree.commitment(), self.tree.path(number)?))
    }

    /// What the state root has of all records.
    pub(crate) fn root(tree: &TreeCommitment) -> Hash {
        Domain::StatePart.hash_value(tree)
    }

    fn has_room(&self, owner: InstitutionId, parties: u64) -> bool {
        self.used.get(&owner).unwrap_or(&0) + parties <= PARTIES_OF_OWNER_MAX
            && self.used.values().sum::<u64>() + parties <= PARTIES_OF_ALL_RECORDS_MAX as u64
    }

    fn count(&self) -> u32 {
        u32::try_from(self.rows.len()).expect("records are limited far below 2^32")
    }

    fn find(&self, subject: &RecordSubject) -> Option<(u32, &Record)> {
        self.numbers.get(subject).map(|number| (*number, &self.rows[*number as usize]))
    }

    /// Returns the number of the new record.
    fn begin(&mut self, subject: RecordSubject) -> u32 {
        let (number, record) = (self.count(), Record { subject, entries: Vec::new() });
        self.numbers.insert(subject, number);
        self.digests.push(record.digest());
        self.tree.push(record.digest());
        self.rows.push(record);
        number
    }

    fn push(&mut self, number: u32, entry: RecordEntry) {
        if entry.kind == RecordEntryKind::Added {
            *self.used.entry(entry.by).or_default() += entry.parties().count() as u64;
            self.by_party.extend(entry.parties().map(|party| (party, number)));
        }
        let digest = &mut self.digests[number as usize];
        *digest = entry.digest_after(*digest);
        self.tree.set(number, *digest);
        self.dirty_pages.insert(number / RECORDS_PER_PAGE);
        let entries = &mut self.rows[number as usize].entries;
        // Most records stay short, and all stay in memory.
        entries.reserve_exact(1);
        entries.push(entry);
    }
}

impl Part for Records {
    fn commit(&mut self, root: &mut Root) {
        if !self.rows.is_empty() {
            root.parts.transfers = Self::root(&self.tree.commit());
        }
    }

    fn pages(&self) -> Vec<u32> {
        (0..self.count().div_ceil(RECORDS_PER_PAGE)).collect()
    }

    fn take_dirty_pages(&mut self) -> Vec<u32> {
        std::mem::take(&mut self.dirty_pages).into_iter().collect()
    }

    fn encode_page(&self, number: u32, out: &mut Vec<u8>) {
        if let Some(records) = self.rows.chunks(RECORDS_PER_PAGE as usize).nth(number as usize) {
            encode_list(records, out);
        }
    }

    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        for (page, bytes) in pages {
            let records: Vec<Record> = decode_exact(&bytes).map_err(|it| (page, it.to_string()))?;
            if page.checked_mul(RECORDS_PER_PAGE) != Some(self.count())
                || !(1..=RECORDS_PER_PAGE as usize).contains(&records.len())
            {
                return Err((page, format!("{} records follow {}", records.len(), self.count())));
            }
            for Record { subject, entries } in records {
                let number = self.begin(subject);
                entries.into_iter().for_each(|entry| self.push(number, entry));
            }
        }
        self.dirty_pages.clear();
        Ok(())
    }

    fn is_consistent(&self) -> bool {
        let digests: Vec<_> = self.rows.iter().map(Record::digest).collect();
        let parties = self.rows.iter().flat_map(Record::parties).count();
        self.numbers.len() == self.rows.len()
            && self.used.values().sum::<u64>() == parties as u64
            && digests == self.digests
            && DenseTree::from_leaves(digests).commitment() == self.tree.commitment()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_owner_has_its_own_room_until_all_is_taken() {
        let (mut records, id) = (Records::default(), InstitutionId::new);
        records.used.insert(id(1), PARTIES_OF_OWNER_MAX - 2);
        assert!(records.has_room(id(1), 2) && !records.has_room(id(1), 3));
        assert!(records.has_room(id(2), 3));
        records.used.insert(id(3), PARTIES_OF_ALL_RECORDS_MAX as u64 - PARTIES_OF_OWNER_MAX);
        assert!(records.has_room(id(2), 2) && !records.has_room(id(2), 3));
    }
}
