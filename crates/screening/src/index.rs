//! Finds the listed names that can match a name, so that only those are scored.
//!
//! Two words within n edits become equal if each loses at most n letters. So the index has each word under
//! all such shortened forms. It finds exactly the matches that scoring every listed name would find,
//! except that it reads no place after a company whose one word is a personal name too.

use std::collections::{BTreeMap, HashMap};

use crate::list::{Entry, Kind, List};
use crate::name::{Name, Spelling, Word};
use crate::score::{can_match, score, script_cost, word_cost};

/// Up to this cost, a word counts as a form of a personal name.
const PERSONAL_COST_MAX: usize = 5;

/// It can be shared between threads.
pub struct Screener<'a> {
    entries: Vec<&'a Entry>,
    index: Index,
}

pub(crate) struct Index {
    names: Vec<Listed>,
    /// Each different word of the list, and where it stands.
    words: Vec<(Word, Vec<Place>)>,
    /// These three lead to places in `words`.
    by_shortened_sound: HashMap<Vec<u8>, Vec<usize>>,
    by_sound: HashMap<String, Vec<usize>>,
    by_consonants: HashMap<String, Vec<usize>>,
    joins: HashMap<String, Vec<Place>>,
    /// Words and joins by their outline: those in other scripts, then those in Arabic script.
    by_outline: [HashMap<String, Vec<Spelled>>; 2],
}

/// The best of an entry's names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Match<'a> {
    pub entry: &'a Entry,
    pub listed_name: &'a str,
    pub score: u8,
}

struct Listed {
    /// The position of its entry, because two lists can have the same number.
    entry: usize,
    /// Its position among the entry's names.
    text: usize,
    kind: Kind,
    name: Name,
}

/// A listed name, and a mask of its words.
type Place = (usize, u64);
type Spelled = (Spelling, Vec<Place>);

impl<'a> Screener<'a> {
    #[must_use]
    pub fn new(list: &'a List) -> Self {
        Self { entries: list.entries().collect(), index: Index::new(list.entries()) }
    }

    /// The entries with a score of at least `threshold`, the best first.
    #[must_use]
    pub fn screen(&self, name: &Name, threshold: u8) -> Vec<Match<'a>> {
        let found = self.index.find(name, threshold).into_iter().map(|(entry, text, score)| {
            let entry = self.entries[entry];
            Match { entry, listed_name: &entry.names[text], score }
        });
        found.collect()
    }
}

impl Index {
    pub fn new<'a>(entries: impl Iterator<Item = &'a Entry>) -> Self {
        let (mut names, mut words) = (Vec::new(), Vec::<(Word, Vec<Place>)>::new());
        let (mut known, mut joins) = (HashMap::new(), HashMap::<_, Vec<_>>::new());
        for ((entry, listed), text) in
            entries.enumerate().flat_map(|it| (0..it.1.names.len()).map(move |text| (it, text)))
        {
            let name = Name::new(&listed.names[text]).expect("the list has checked its names");
            for (place, word) in name.words.iter().enumerate() {
                let key = (word.spelling.clone(), word.role as u8, word.lacks_vowels);
                let number = *known.entry(key).or_insert_with(|| {
                    words.push((word.clone(), Vec::new()));
                    words.len() - 1
                });
                words[number].1.push((names.len(), 1 << place));
            }
            for join in &name.joins {
                joins.entry(join.sound.clone()).or_default().push((names.len(), join.mask));
            }
            names.push(Listed { entry, text, kind: listed.kind, name });
        }
        let (by_shortened_sound, by_sound, by_consonants) = Default::default();
        let by_outline = by_outline(&names);
        let mut all =
            Self { names, words, by_shortened_sound, by_sound, by_consonants, joins, by_outline };
        for (number, (word, _)) in all.words.iter().enumerate() {
            for form in shortened(word) {
                all.by_shortened_sound.entry(form).or_default().push(number);
            }
            all.by_sound.entry(word.sound.clone()).or_default().push(number);
            all.by_consonants.entry(word.consonants.clone()).or_default().push(number);
        }
        for number in 0..all.names.len() {
            all.names[number].name.is_personal = all.is_personal(&all.names[number].name);
        }
        all
    }

    /// A company "Victoria" with any place after it would flag everybody of that first name.
    fn is_personal(&self, name: &Name) -> bool {
        let [word] = name.words.as_slice() else { return false };
        let mut places = self.alike(word, PERSONAL_COST_MAX).flatten();
        places.any(|it| self.names[it.0].kind == Kind::Person)
    }

    /// Where the words stand that differ from `word` by at most `cost_max`.
    fn alike(&self, word: &Word, cost_max: usize) -> impl Iterator<Item = &[Place]> {
        let forms = shortened(word);
        let alike = forms.iter().filter_map(|it| self.by_shortened_sound.get(it));
        let alike = alike.chain(self.by_consonants.get(&word.consonants));
        let mut alike: Vec<_> = alike.flatten().copied().collect();
        alike.sort_unstable();
        alike.dedup();
        alike.retain(|it| word_cost(word, &self.words[*it].0).is_some_and(|it| it <= cost_max));
        alike.into_iter().map(|it| self.words[it].1.as_slice())
    }

    /// The positions of each matching entry and of its best name, with the score. The best is first.
    pub fn find(&self, name: &Name, threshold: u8) -> Vec<(usize, usize, u8)> {
        let mut best = BTreeMap::<usize, (usize, usize, u8)>::new();
        let partners = self.partners(name);
        for group in partners.chunk_by(|one, other| one.0.0 == other.0.0) {
            let Listed { entry, text, kind, name: listed } = &self.names[group[0].0.0];
            let (theirs, own) = group.iter().fold((0, 0), |all, it| (all.0 | it.0.1, all.1 | it.1));
            if !can_match(name, own, listed, theirs) {
                continue;
            }
            let score = score(name, listed, *kind);
            if score >= threshold.max(1) && best.get(entry).is_none_or(|it| it.2 < score) {
                best.insert(*entry, (*entry, *text, score));
            }
        }
        let mut matches: Vec<_> = best.into_values().collect();
        matches.sort_by_key(|it| std::cmp::Reverse(it.2));
        matches
    }

    /// The places of all partners of the name's words, each with the mask of those words. They are in
    /// the order of the listed names.
    fn partners(&self, name: &Name) -> Vec<(Place, u64)> {
        let mut partners = Vec::new();
        let mut add =
            |places: &[Place], own: u64| partners.extend(places.iter().map(|it| (*it, own)));
        for (place, word) in name.words.iter().enumerate() {
            self.alike(word, usize::MAX).for_each(|places| add(places, 1 << place));
            add(self.joins.get(&word.sound).map_or(&[], Vec::as_slice), 1 << place);
        }
        for join in &name.joins {
            for number in self.by_sound.get(&join.sound).into_iter().flatten() {
                add(&self.words[*number].1, join.mask);
            }
        }
        for (spelling, own) in spellings(name) {
            let alike = self.by_outline[usize::from(!spelling.is_arabic())].get(&spelling.outline);
            for (other, places) in alike.into_iter().flatten() {
                if script_cost(spelling, other).is_some() {
                    add(places, own);
                }
            }
        }
        // It merges the runs that are in order already.
        partners.sort_by_key(|it| it.0.0);
        partners
    }
}

/// The name's words and joins, each with its mask.
fn spellings(name: &Name) -> impl Iterator<Item = (&Spelling, u64)> {
    let words = name.words.iter().enumerate().map(|(place, it)| (&it.spelling, 1 << place));
    words.chain(name.joins.iter().map(|it| (&it.spelling, it.mask)))
}

fn by_outline(names: &[Listed]) -> [HashMap<String, Vec<Spelled>>; 2] {
    let (mut all, mut known) = (<[HashMap<_, Vec<Spelled>>; 2]>::default(), HashMap::new());
    for (number, listed) in names.iter().enumerate() {
        for (spelling, mask) in spellings(&listed.name) {
            let alike =
                all[usize::from(spelling.is_arabic())].entry(spelling.outline.clone()).or_default();
            let place = *known.entry(spelling).or_insert_with(|| {
                alike.push((spelling.clone(), Vec::new()));
                alike.len() - 1
            });
            alike[place].1.push((number, mask));
        }
    }
    all
}

/// The word's sound, and all that is left of it without up to [`Word::edits_max`] letters.
fn shortened(word: &Word) -> Vec<Vec<u8>> {
    let (mut forms, mut start) = (vec![(word.sound.as_bytes().to_vec(), 0)], 0);
    for _ in 0..word.edits_max() {
        let end = forms.len();
        for number in start..end {
            for place in forms[number].1..forms[number].0.len() {
                let mut form = forms[number].0.clone();
                form.remove(place);
                forms.push((form, place));
            }
        }
        start = end;
    }
    forms.into_iter().map(|it| it.0).collect()
}
