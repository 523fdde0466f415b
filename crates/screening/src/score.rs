//! How alike two names are, from 0 to 100.
//!
//! Words are paired in any order, the most alike first. Each difference costs points. One name may have
//! further words, but if both have a word that the other lacks, they are of different parties.
//! A name is also read as one with a title, as one with a place, and as one that was cut. The best counts.

use crate::arabic;
use crate::list::Kind;
use crate::name::{Join, Name, Role, Spelling, Word};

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
const NO_MATCH: usize = 100;
/// For each word in Arabic script that a Latin word spells.
const OTHER_SCRIPT: usize = 1;
/// Two words without their vowels fit many names.
const SHORT_IN_OTHER_SCRIPT: usize = 6;
const TITLE: usize = 1;
/// A title can be a first name, so the other words must agree well.
const TITLED_COST_MAX: usize = 6;
const FIRST_AND_LAST: usize = 15;
const TITLE_WORDS_MAX: usize = 3;
const ABBREVIATION_LETTERS_MAX: usize = 3;
/// Of a first name and surname after an unknown title. Two syllables fit too many people.
const TITLED_LETTERS_MIN: usize = 9;
const CUT: usize = 8;
const PLACE: usize = 10;
/// As in "Dubai, United Arab Emirates".
const PLACE_WORDS_MAX: u32 = 4;
/// A shorter word alone begins too many other names.
const LONE_LETTERS_MIN: usize = 5;

/// A cost, and a mask of words for either name.
type Pair = (usize, [u64; 2]);

/// The words of either name that have a partner, as masks.
#[derive(Default, Clone, Copy)]
struct Pairing {
    paired: [u64; 2],
    count: usize,
    cost: usize,
}

/// `kind` is that of the listed party.
#[must_use]
pub fn score(name: &Name, listed: &Name, kind: Kind) -> u8 {
    let (names, pairs) = ([name, listed], pairs(name, listed));
    let whole = Pairing::new(&pairs, 0);
    let extended = match kind {
        Kind::Person => with_title(names, &pairs).into_iter().chain(first_and_last(names)).min(),
        _ => with_place(names, whole, kind),
    };
    let costs = [whole.total(names, kind, 0), extended, when_cut(names, &pairs, kind)];
    let cost = costs.into_iter().flatten().min().unwrap_or(NO_MATCH);
    u8::try_from(NO_MATCH.saturating_sub(cost)).unwrap_or(0)
}

/// Whether the score can be above 0, if only the words of these masks have partners.
pub(crate) const fn can_match(name: &Name, own: u64, listed: &Name, theirs: u64) -> bool {
    let missing = name.required & !own;
    listed.required & !theirs == 0
        || missing & !name.cut == 0
        || missing & !name.titles == 0
        || (missing >> TITLE_WORDS_MAX == 0
            && theirs & listed.first_name != 0
            && theirs.count_ones() > 1)
}

fn with_title(names @ [name, _]: [&Name; 2], pairs: &[Pair]) -> Option<usize> {
    let pairing = Pairing::new(pairs, name.titles);
    if (name.required & !name.titles).count_ones() < 2 || pairing.cost > TITLED_COST_MAX {
        return None;
    }
    Some(pairing.total(names, Kind::Person, name.titles)? + TITLE)
}

/// Exactly the first name and the surname, after what may be an unknown title.
fn first_and_last([name, listed]: [&Name; 2]) -> Option<usize> {
    let first = listed.first_name.trailing_zeros() as usize;
    let surname = match first {
        0 => listed.words[1..].last_chunk::<1>()?,
        _ => &listed.words[..first],
    };
    let (title, own) = name.words.split_at(name.words.len().checked_sub(surname.len() + 1)?);
    let theirs = [&listed.words[first]].into_iter().chain(surname);
    if title.len() > TITLE_WORDS_MAX || !own.iter().eq(theirs) {
        return None;
    }
    let letters = |word: &Word| word.spelling.text.len();
    let unknown = title.iter().enumerate().filter(|it| name.titles & 1 << it.0 == 0);
    let long = unknown.clone().filter(|it| letters(it.1) > ABBREVIATION_LETTERS_MAX).count();
    let is_long = own.iter().map(letters).sum::<usize>() >= TITLED_LETTERS_MIN;
    // Without a comma, the list does not say that its first word is a name.
    let is_name = own[0].role == Role::Required || (first > 0 && own[0].role == Role::Optional);
    (is_name && (unknown.count() == 0 || (long < 2 && is_long))).then_some(FIRST_AND_LAST)
}

/// The whole listed name, and a few more words in a row. No list of places would be complete, so
/// any words count, and the shorter the listed name is, the more exactly it must stand first.
fn with_place([name, listed]: [&Name; 2], pairing: Pairing, kind: Kind) -> Option<usize> {
    let (place, own) = (name.required & !pairing.paired[0], name.required & pairing.paired[0]);
    if !(1..=PLACE_WORDS_MAX).contains(&place.count_ones())
        || pairing.unpaired(listed, 1).any(|it| it.1.role != Role::Optional)
    {
        return None;
    }
    let first = place.trailing_zeros();
    let is_exact_start = name.words.len() > listed.words.len()
        && name.words.iter().zip(&listed.words).all(|it| it.0.spelling == it.1.spelling);
    // A legal form after the further words makes them a part of the name.
    let ends_in_place = place >> (name.words.len() - 1) != 0;
    let fits = match own.count_ones().min(listed.required.count_ones()) {
        0 | 1 => {
            is_exact_start
                && ends_in_place
                && kind == Kind::Organization
                && !listed.is_personal
                && (listed.words.len() > 1
                    || listed.words[0].spelling.text.len() >= LONE_LETTERS_MIN)
        }
        2 => {
            own >> first == 0
                && (ends_in_place || place.count_ones() == 1)
                && (is_exact_start || pairing.cost == 0)
        }
        _ => (own & ((1 << place.ilog2()) - 1)) >> first == 0,
    };
    fits.then_some(pairing.cost + PLACE)
}

/// The last word is the start of a listed word, and the words after that are lost.
fn when_cut([name, listed]: [&Name; 2], pairs: &[Pair], kind: Kind) -> Option<usize> {
    let stump = &name.words.last().filter(|_| name.cut != 0)?.spelling.text;
    let mut pairing = Pairing::new(pairs, name.cut);
    let (place, _) =
        pairing.unpaired(listed, 1).find(|it| it.1.spelling.text.starts_with(stump))?;
    let is_telling = pairing.telling(name, 0) > 1;
    pairing.add(CUT, [name.cut, 1 << place]);
    // Lists put a person's surname first, so the lost words can stand anywhere.
    let has_gap =
        kind != Kind::Person && listed.required & !pairing.paired[1] & ((1 << place) - 1) != 0;
    let is_covered = pairing.unpaired(name, 0).all(|it| is_telling && it.1.role == Role::Optional);
    (name.words.len() > 1 && is_covered && !has_gap).then_some(pairing.cost)
}

impl Pairing {
    /// `left_out` has words of the screened name.
    fn new(pairs: &[Pair], left_out: u64) -> Self {
        let mut pairing = Self::default();
        for (cost, masks) in pairs.iter().filter(|it| it.1[0] & left_out == 0) {
            pairing.add(*cost, *masks);
        }
        pairing
    }

    /// The cost of the pairs, and of the words that are neither paired nor left out.
    fn total(mut self, names: [&Name; 2], kind: Kind, left_out: u64) -> Option<usize> {
        let left_out = [left_out, 0];
        (0..2).find(|side| names[*side].required & !self.paired[*side] & !left_out[*side] == 0)?;
        self.add_initials(names, left_out[0]);
        let further_word = if kind == Kind::Person { FURTHER_WORD_OF_PERSON } else { FURTHER_WORD };
        let is_arabic = names.iter().any(|it| it.words[0].spelling.is_arabic());
        // One word alone does not tell a person.
        let is_single = self.paired.iter().all(|it| it.count_ones() < 2)
            || (is_arabic && self.count < 2)
            || (0..2)
                .any(|side| names[side].words.len() > 1 && self.telling(names[side], side) < 2);
        let further = (0..2).flat_map(|side| {
            self.unpaired(names[side], side).filter(move |it| left_out[side] & 1 << it.0 == 0)
        });
        let further = further.map(|(_, word)| match word.role {
            Role::Required if is_single => NO_MATCH,
            Role::Required => further_word,
            Role::Initial => FURTHER_INITIAL,
            Role::Number => FURTHER_NUMBER,
            Role::Optional => 0,
        });
        let is_vague =
            is_arabic && self.cost > 0 && (0..2).any(|side| self.telling(names[side], side) < 3);
        let cost = match (is_single, kind) {
            (true, Kind::Person) => self.cost * 2,
            (true, _) => self.cost * 3 / 2,
            (false, _) => self.cost,
        };
        Some(cost + further.sum::<usize>() + if is_vague { SHORT_IN_OTHER_SCRIPT } else { 0 })
    }

    fn add(&mut self, cost: usize, masks: [u64; 2]) {
        if self.paired[0] & masks[0] == 0 && self.paired[1] & masks[1] == 0 {
            self.paired = [self.paired[0] | masks[0], self.paired[1] | masks[1]];
            self.count += 1;
            self.cost += cost;
        }
    }

    fn add_initials(&mut self, names: [&Name; 2], left_out: u64) {
        let unpaired = [0, 1].map(|side| Vec::from_iter(self.unpaired(names[side], side)));
        for (place, one) in unpaired[0].iter().filter(|it| left_out & 1 << it.0 == 0) {
            for (other_place, other) in &unpaired[1] {
                if matches!(
                    (one.role, other.role),
                    (Role::Initial, Role::Required) | (Role::Required, Role::Initial)
                ) && one.spelling.text[..1] == other.spelling.text[..1]
                {
                    self.add(INITIAL, [1 << place, 1 << other_place]);
                }
            }
        }
    }

    /// How many paired words are not optional. Arabic "Abd" is half a name.
    fn telling(&self, name: &Name, side: usize) -> usize {
        let words = name
            .words
            .iter()
            .enumerate()
            .filter(|it| !(it.1.spelling.is_arabic() && it.1.sound == "abd"));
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
fn pairs(name: &Name, listed: &Name) -> Vec<Pair> {
    let mut pairs = Vec::new();
    for (place, word) in name.words.iter().enumerate() {
        for (other_place, other) in listed.words.iter().enumerate() {
            pairs.extend(word_cost(word, other).map(|it| (it, [1 << place, 1 << other_place])));
        }
        let joins = listed.joins.iter().filter_map(|it| Some((join_cost(it, word)?, it.mask)));
        pairs.extend(joins.map(|(cost, mask)| (cost, [1 << place, mask])));
    }
    for (place, word) in listed.words.iter().enumerate() {
        let joins = name.joins.iter().filter_map(|it| Some((join_cost(it, word)?, it.mask)));
        pairs.extend(joins.map(|(cost, mask)| (cost, [mask, 1 << place])));
    }
    pairs.sort_unstable();
    pairs
}

fn join_cost(join: &Join, word: &Word) -> Option<usize> {
    if join.sound == word.sound {
        return Some(JOINED);
    }
    script_cost(&join.spelling, &word.spelling)
}

/// `None` unless one is in Arabic script and the other spells it.
pub(crate) fn script_cost(one: &Spelling, other: &Spelling) -> Option<usize> {
    if one.is_arabic() == other.is_arabic() || one.outline != other.outline {
        return None;
    }
    let (original, latin) = if one.is_arabic() { (one, other) } else { (other, one) };
    arabic::cost(&original.arabic, &latin.text).map(|it| it + OTHER_SCRIPT)
}

/// `None` for different words. The index must find every pair that has a cost.
pub(crate) fn word_cost(one: &Word, other: &Word) -> Option<usize> {
    if one.spelling.is_arabic() != other.spelling.is_arabic() {
        return script_cost(&one.spelling, &other.spelling);
    }
    if one.sound == other.sound {
        return Some(if one.spelling.text == other.spelling.text { 0 } else { SAME_SOUND });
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
    (edits <= edits_max)
        .then(|| edits * EDIT / one.spelling.text.len().max(other.spelling.text.len()))
}
