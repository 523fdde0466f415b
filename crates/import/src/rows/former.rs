//! Other payments that a record may have been taken for, by an earlier import.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, RandomState};

use hashbrown::HashTable;
use tributary_client::{AccountName, AssetCode};

use super::{Party, Row, Span};

/// Why a record may have been paid as something else.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// A released program read it so.
    Released,
    /// A released program read it so if it was in a workbook, without the zeros before its numbers.
    Unpadded,
    /// The map ignores it. Another map, or an earlier version of this one, may have paid it.
    Ignored,
}

#[derive(Debug, Clone, Copy)]
pub struct Former {
    pub row: Row,
    pub origin: Origin,
}

/// In the order of their records. A reference can have several.
#[derive(Debug, Default)]
pub struct Formers {
    all: Vec<Former>,
    references: String,
    by_reference: HashTable<u32>,
    hasher: RandomState,
    /// Their own, until they [`Formers::share_parties`].
    parties: Vec<Party>,
    party_indexes: HashMap<PartyKey, u32>,
}

type PartyKey = (AccountName, bool, AssetCode);

impl Formers {
    pub fn all(&self) -> &[Former] {
        &self.all
    }

    pub fn reference(&self, former: &Former) -> &str {
        former.row.reference.of(&self.references)
    }

    /// The indexes of those with this reference.
    pub fn find<'a>(&'a self, reference: &'a str) -> impl Iterator<Item = usize> + 'a {
        let alike = (!self.all.is_empty()).then(|| self.hasher.hash_one(reference));
        let alike = alike.into_iter().flat_map(|hash| self.by_reference.iter_hash(hash));
        alike.map(|at| *at as usize).filter(move |at| self.reference(&self.all[*at]) == reference)
    }

    pub(super) const fn party_count(&self) -> usize {
        self.parties.len()
    }

    /// `row` gets this reference, and these as its customer and merchant.
    pub(super) fn add(&mut self, origin: Origin, row: Row, reference: &str, parties: [Party; 2]) {
        let [customer, merchant] =
            parties.map(|party| index_of(&mut self.parties, &mut self.party_indexes, party));
        let reference = match self.all.last().filter(|last| self.reference(last) == reference) {
            Some(last) => last.row.reference,
            None => Span::push(&mut self.references, reference),
        };
        let index = u32::try_from(self.all.len()).expect("the rows are limited");
        self.all.push(Former { row: Row { customer, merchant, reference, ..row }, origin });
        let hash_of = |index: &u32| {
            self.hasher.hash_one(self.all[*index as usize].row.reference.of(&self.references))
        };
        self.by_reference.insert_unique(hash_of(&index), index, hash_of);
    }

    /// Appends the parties that `parties` lacks. From then on, the rows have indexes of that list.
    pub fn share_parties(&mut self, parties: &mut Vec<Party>) {
        if self.parties.is_empty() {
            return;
        }
        let own = std::mem::take(&mut self.party_indexes);
        let shared = (0..).zip(&*parties).filter(|(_, party)| own.contains_key(&key(party)));
        let mut indexes = shared.map(|(index, party)| (key(party), index)).collect();
        let own = std::mem::take(&mut self.parties).into_iter();
        let moved: Vec<_> = own.map(|party| index_of(parties, &mut indexes, party)).collect();
        for Former { row, .. } in &mut self.all {
            (row.customer, row.merchant) =
                (moved[row.customer as usize], moved[row.merchant as usize]);
        }
    }
}

const fn key(party: &Party) -> PartyKey {
    (party.name, party.is_merchant, party.currency)
}

fn index_of(parties: &mut Vec<Party>, indexes: &mut HashMap<PartyKey, u32>, party: Party) -> u32 {
    *indexes.entry(key(&party)).or_insert_with(|| {
        parties.push(party);
        u32::try_from(parties.len() - 1).expect("the accounts are limited")
    })
}

/// The number that a text ends in, if it has zeros before it. A workbook's format may have added
/// them, and all that follows the last `/`: `till/007` and `till/INV-007` are `till/7`.
pub fn unpadded(text: &str) -> Option<String> {
    let start = text.bytes().rposition(|byte| !byte.is_ascii_digit()).map_or(0, |at| at + 1);
    let number = text.get(start..)?.strip_prefix('0')?.trim_start_matches('0');
    let before = &text[..text.rfind('/').map_or(0, |at| at + 1)];
    (!number.is_empty()).then(|| [before, number].concat())
}
