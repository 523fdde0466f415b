//! How alike two names are, from 0 to 100.
//!
//! Words are paired in any order, the most alike first. Each difference costs points. One name may have
//! further words, but if both have a word that the other lacks, they are of different parties.

use crate::list::Kind;
use crate::name::{Name, Role, Word};

pub const THRESHOLD_DEFAULT: u8 = 85;
/// Lower scores say nothing.
pub const THRESHOLD_MIN: u8 = 60;

const SAME_SOUND: usize = 2;
const JOINED: usize = 2;
/// For each edit, divided by the letters of the longer word.
const EDIT: usize = 52;
/// For a word without vowels, divided by its consonants.
const SAME_CONSONANTS: usize = 15;
/// Transliterations differ most in their vowels.
const VOWEL: usize = 4;
const VOWELLED_LETTERS_MIN: usize = 5;
const INITIAL: usize = 7;
const FURTHER_INITIAL: usize = 3;
const FURTHER_NUMBER: usize = 6;
/// People leave out middle names, but a further word makes another company.
const FURTHER_WORD_OF_PERSON: usize = 6;
const FURTHER_WORD: usize = 16;

/// The words of either name that have a partner, as masks.
#[derive(Default)]
struct Pairing {
    paired: [u64; 2],
    cost: usize,
}

/// `kind` is that of the listed party.
#[must_use]
pub fn score(name: &Name, listed: &Name, kind: Kind) -> u8 {
    let (names, mut pairing) = ([name, listed], Pairing::default());
    for (cost, masks) in pairs(name, listed) {
        pairing.add(cost, masks);
    }
    let is_covered = |side: usize| names[side].required & !pairing.paired[side] == 0;
    if !is_covered(0) && !is_covered(1) {
        return 0;
    }
    pairing.add_initials(names);
    let further_word = if kind == Kind::Person { FURTHER_WORD_OF_PERSON } else { FURTHER_WORD };
    // One word alone does not tell a person.
    let is_single = pairing.paired.iter().all(|it| it.count_ones() < 2)
        || (0..2).any(|side| names[side].words.len() > 1 && pairing.telling(names[side], side) < 2);
    let further = (0..2).flat_map(|side| pairing.unpaired(names[side], side));
    let further = further.map(|(_, word)| match word.role {
        Role::Required if is_single => 100,
        Role::Required => further_word,
        Role::Initial => FURTHER_INITIAL,
        Role::Number => FURTHER_NUMBER,
        Role::Optional => 0,
    });
    let cost = pairing.cost * if is_single && kind == Kind::Person { 2 } else { 1 };
    u8::try_from(100_usize.saturating_sub(cost + further.sum::<usize>())).unwrap_or(0)
}

impl Pairing {
    fn add(&mut self, cost: usize, masks: [u64; 2]) {
        if self.paired[0] & masks[0] == 0 && self.paired[1] & masks[1] == 0 {
            self.paired = [self.paired[0] | masks[0], self.paired[1] | masks[1]];
            self.cost += cost;
        }
    }

    fn add_initials(&mut self, names: [&Name; 2]) {
        let unpaired = [0, 1].map(|side| Vec::from_iter(self.unpaired(names[side], side)));
        for (place, one) in &unpaired[0] {
            for (other_place, other) in &unpaired[1] {
                if matches!(
                    (one.role, other.role),
                    (Role::Initial, Role::Required) | (Role::Required, Role::Initial)
                ) && one.text[..1] == other.text[..1]
                {
                    self.add(INITIAL, [1 << place, 1 << other_place]);
                }
            }
        }
    }

    /// How many paired words are not optional.
    fn telling(&self, name: &Name, side: usize) -> usize {
        let words = name.words.iter().enumerate();
        words.filter(|it| self.paired[side] & 1 << it.0 != 0 && it.1.role != Role::Optional).count()
    }

    fn unpaired<'a>(
        &self,
        name: &'a Name,
        side: usize,
    ) -> impl Iterator<Item = (usize, &'a Word)> + use<'a> {
        let paired = self.paired[side];
        name.words.iter().enumerate().filter(move |it| paired & 1 << it.0 == 0)
    }
}

/// All that could be partners, with their cost, the cheapest first.
fn pairs(name: &Name, listed: &Name) -> Vec<(usize, [u64; 2])> {
    let mut pairs = Vec::new();
    for (place, word) in name.words.iter().enumerate() {
        for (other_place, other) in listed.words.iter().enumerate() {
            pairs.extend(word_cost(word, other).map(|it| (it, [1 << place, 1 << other_place])));
        }
        let joins = listed.joins.iter().filter(|it| it.sound == word.sound);
        pairs.extend(joins.map(|it| (JOINED, [1 << place, it.mask])));
    }
    for (place, word) in listed.words.iter().enumerate() {
        let joins = name.joins.iter().filter(|it| it.sound == word.sound);
        pairs.extend(joins.map(|it| (JOINED, [it.mask, 1 << place])));
    }
    pairs.sort_unstable();
    pairs
}

/// `None` for different words. The index must find every pair that has a cost.
pub(crate) fn word_cost(one: &Word, other: &Word) -> Option<usize> {
    if one.sound == other.sound {
        return Some(if one.text == other.text { 0 } else { SAME_SOUND });
    }
    if one.role != Role::Required || other.role != Role::Required {
        return None;
    }
    if one.lacks_vowels != other.lacks_vowels {
        let is_same = one.consonants == other.consonants && !one.consonants.is_empty();
        return is_same.then(|| SAME_CONSONANTS / one.consonants.len());
    }
    let edits_max = one.edits_max().min(other.edits_max());
    let (length, other_length) = (one.sound.len(), other.sound.len());
    if length == other_length && length >= VOWELLED_LETTERS_MIN {
        let is_vowel = |letter: u8| b"aeiou".contains(&letter);
        let different = one.sound.bytes().zip(other.sound.bytes()).filter(|it| it.0 != it.1);
        if one.consonants == other.consonants
            && different.clone().all(|it| is_vowel(it.0) && is_vowel(it.1))
        {
            return Some(different.count() * VOWEL);
        }
    }
    if length.abs_diff(other_length) > edits_max {
        return None;
    }
    let edits = strsim::osa_distance(&one.sound, &other.sound);
    (edits <= edits_max).then(|| edits * EDIT / one.text.len().max(other.text.len()))
}
