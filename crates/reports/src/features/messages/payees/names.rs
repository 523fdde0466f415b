//! Compares the name that a payer gives with the name of an account's holder.
//!
//! Screening must miss nobody, so it ignores whatever might be noise. A match here releases money, so every word
//! counts unless its place shows that it is a title or a legal form.

use super::words::{
    BUSINESS_WORDS, FEMALE_TITLES, MALE_TITLES, OTHER_TITLES, PARTICLES, Word, joined,
    split_legal_form, words,
};

/// A display name has at most 200 characters, and its transliteration can be longer.
const GIVEN_CHARACTERS_MAX: usize = 400;
/// SEPA cuts names at 70 characters, and ISO 20022 at 140. A last blank may have been trimmed.
const CUT_LENGTHS: [usize; 4] = [69, 70, 139, 140];
/// One line of a SWIFT message is enough for a close match.
const CLOSE_CUT_CHARACTERS_MIN: usize = 34;
/// In a close match, one name may have this many words that the other lacks.
const FURTHER_WORDS_MAX: usize = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Likeness {
    Same,
    /// The payer knows enough of the name to be shown all of it.
    Close,
    Different,
}

/// A customer can be a person, several people or an organization. A merchant is one business.
pub fn compare_names(given: &str, holder: &str, is_merchant: bool) -> Likeness {
    let length = given.chars().count();
    if length > GIVEN_CHARACTERS_MAX {
        return Likeness::Different;
    }
    let (given, holder, trimmed) = (words(given), words(holder), given.trim().chars().count());
    if given.is_empty() || holder.is_empty() {
        return Likeness::Different;
    }
    let is_cut = is_beginning(&given, &holder, trimmed);
    if are_same(&given, &holder) || is_cut && CUT_LENGTHS.contains(&trimmed) {
        return Likeness::Same;
    }
    let (given, given_form) = split_legal_form(&given, is_merchant);
    let (holder, form) = split_legal_form(&holder, is_merchant);
    let is_same_business = are_same(without_article(given), without_article(holder));
    let holders = people(holder);
    let is_same = match (given_form, form) {
        (None, None) if is_merchant => {
            is_same_business || is_rotation(split_titles(given).1, holder)
        }
        (None, None) => {
            people(given).iter().all(|one| holders.iter().any(|it| is_same_person(one, it)))
        }
        // Ben Carter Ltd is not the customer Ben Carter.
        (Some(_), None) => is_merchant && is_same_business,
        (_, Some(_)) => is_same_business && (given_form.is_none() || given_form == form),
    };
    if is_same {
        Likeness::Same
    } else if is_cut || are_close(given, holder) || holders.iter().any(|it| are_close(given, it)) {
        Likeness::Close
    } else {
        Likeness::Different
    }
}

fn are_same(one: &[Word], other: &[Word]) -> bool {
    // Blanks mean nothing in a Chinese name, and dots nothing in "B.M.W.".
    let compact = |words: &[Word]| {
        let is_piece =
            |it: &Word| !it.is_alphabetic() || matches!(it.text.as_bytes(), [b'a'..=b'z']);
        let runs = words.chunk_by(|left, right| is_piece(left) && is_piece(right));
        Vec::from_iter(runs.map(|run| String::from_iter(run.iter().map(|it| it.text.as_str()))))
    };
    one.len() == other.len() && one.iter().zip(other).all(|(one, other)| one.is_same(other))
        || compact(one) == compact(other)
}

/// Whether `given`, which was written with `length` characters, is a long beginning of the holder's name.
fn is_beginning(given: &[Word], holder: &[Word], length: usize) -> bool {
    let Some((last, whole)) = given.split_last() else { return false };
    let is_begun = |word: &Word| word.spellings.iter().any(|it| it.starts_with(&last.spellings[0]));
    // Padding must not turn a few letters into a long name.
    let letters: usize = given.iter().map(|it| it.spellings[0].len()).sum();
    (CLOSE_CUT_CHARACTERS_MIN..letters * 3 / 2).contains(&length)
        && holder.get(whole.len()).is_some_and(is_begun)
        && are_same(whole, &holder[..whole.len()])
}

/// The surname may come first or last. Any other order is another name, as with García López and López García.
fn is_rotation(one: &[Word], other: &[Word]) -> bool {
    one.len() == other.len()
        && (0..one.len()).any(|start| {
            one.iter().cycle().skip(start).zip(other).all(|(one, other)| one.is_same(other))
        })
}

fn is_same_person(one: &[Word], other: &[Word]) -> bool {
    let ((titles, one), (other_titles, other)) = (split_titles(one), split_titles(other));
    let has = |list| titles.iter().chain(other_titles).any(|it| it.is_in(list));
    is_rotation(one, other) && !(has(MALE_TITLES) && has(FEMALE_TITLES))
}

/// A title before a surname alone stays in the name, because nothing else tells who is meant.
fn split_titles(name: &[Word]) -> (&[Word], &[Word]) {
    let is_title =
        |word: &&Word| [MALE_TITLES, FEMALE_TITLES, OTHER_TITLES].iter().any(|it| word.is_in(it));
    name.split_at(name.iter().take(name.len().saturating_sub(2)).take_while(is_title).count())
}

fn without_article(name: &[Word]) -> &[Word] {
    if name.len() > 1 && name[0].text == "the" { &name[1..] } else { name }
}

/// The holders of a joint account, or else the one name. In "Anna and Tom Berg", both have the surname.
fn people(name: &[Word]) -> Vec<Vec<Word>> {
    let parts: Vec<_> = name.split(|it| it.text == "and").collect();
    match parts.last() {
        _ if name.iter().any(|it| it.is_in(BUSINESS_WORDS)) => vec![name.to_vec()],
        Some([_, surname @ ..]) if !surname.is_empty() && parts.iter().all(|it| !it.is_empty()) => {
            parts
                .iter()
                .map(|&it| if it.len() == 1 { [it, surname].concat() } else { it.to_vec() })
                .collect()
        }
        _ => vec![name.to_vec()],
    }
}

/// Each word of the shorter name has a partner: the same word, a misspelling or an initial.
fn are_close(one: &[Word], other: &[Word]) -> bool {
    let names = [one, other].map(|it| split_titles(it).1);
    if joined(names[0]).iter().any(|it| !it.is_empty() && joined(names[1]).contains(it)) {
        return true;
    }
    let mut names = names.map(|name| Vec::from_iter(name.iter().filter(|it| !it.is_in(PARTICLES))));
    names.sort_by_key(Vec::len);
    let [mut short, mut long] = names;
    let further_max = if short.len() > 1 { FURTHER_WORDS_MAX } else { 0 };
    let mut has_whole_word = false;
    for are_partners in [Word::is_same, is_misspelling, is_initial] {
        short.retain(|word| {
            let Some(place) = long.iter().position(|it| are_partners(word, it)) else {
                return true;
            };
            has_whole_word |= !is_initial(word, long.remove(place));
            false
        });
    }
    has_whole_word && short.is_empty() && long.len() <= further_max
}

fn is_misspelling(one: &Word, other: &Word) -> bool {
    one.spellings.iter().zip(&other.spellings).any(|(one, other)| {
        let edits_max = match one.len().min(other.len()) {
            0..3 => 0,
            3..7 => 1,
            _ => 2,
        };
        one.len().abs_diff(other.len()) <= edits_max
            && strsim::osa_distance(one, other) <= edits_max
    })
}

fn is_initial(one: &Word, other: &Word) -> bool {
    let [one, other] = [one, other].map(|it| it.spellings[0].as_bytes());
    one.len().min(other.len()) == 1 && one[0] == other[0]
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each row has a holder, and then the names that payers give.
    #[track_caller]
    fn check(expected: Likeness, is_merchant: bool, rows: &[&str]) {
        let pairs = rows.iter().map(|it| it.split_once(": ").unwrap());
        let pairs = pairs.flat_map(|(holder, all)| all.split(" | ").map(move |it| (holder, it)));
        let results =
            pairs.map(|(holder, it)| (holder, it, compare_names(it, holder, is_merchant)));
        assert_eq!(Vec::from_iter(results.filter(|it| it.2 != expected)), []);
    }

    #[test]
    fn the_same_party_matches_as_banks_write_it() {
        let customers = [
            "Jörg Böhm: Joerg Boehm | BOHM, JORG | Herr Dr. Jo\u{308}rg Böhm",
            "Åse Strauß-Sørensen: Aase Strauss Soerensen | Mme Ase Strauss-Sorensen",
            "Mr Seán O’Brien: Sean OBrien | Dr Sean O'Brien",
            "Иван Петров: Ivan Petrov",
            "王伟: 王 伟",
            "Anna und Tom Berg: Anna Berg | Mr Tom Berg | Tom & Anna Berg",
            "Anna Berg / Tom Lund: Anna Berg | Tom Lund",
            "Turnverein Nord e.V.: Turnverein Nord | TURNVEREIN NORD EV",
            "Les Amis ASBL: Les Amis | ASBL Les Amis",
            "Nordlys A/S: Nordlys | nordlys as",
            "The A.B. Motors Ltd: AB Motors Limited | AB Motors",
        ];
        check(Likeness::Same, false, &customers);
        check(Likeness::Same, true, &["Corner Shop: Corner Shop Ltd", "Müller & Co: Mueller"]);
    }

    #[test]
    fn a_word_that_can_tell_two_parties_apart_prevents_a_match() {
        let close = [
            "Ben Carter: B. Carter | Ben Carter Jr | Ben Carter Ltd | Ben Al Carter | Ben Cartre",
            "Mr Sam Carter Jr: Mrs Sam Carter Jr | Sam Carter",
            "Smith and Jones Plumbing: Jones Plumbing | Smith Plumbing",
            "Town & Country Club: Country Club",
            "Anna Mueller: Anna Muller",
            "Anna Müller: Anna Miller",
            "Ana García López: Ana López García | Ana García",
            "Ana Maria Sá: Ana Maria",
            "Jan van Dijk: Jan Dijk | Jan de Dijk | Jan Vandijk",
            "Trần Hùng: Trần Hưng",
            "王伟: 王薇 | Wang Wei",
            "Nord Bau GmbH: Nord Bau AG | Mr Nord Bau | Bau Nord GmbH",
        ];
        check(Likeness::Close, false, &close);
        check(Likeness::Close, true, &["Smith and Jones Plumbing: Jones Plumbing"]);
        let different = [
            "Ben Carter: Al Carter | Mrs Carter | Carter | B C | ? | Ben Jones",
            "Sam Carter Jr: Sam Carter Sr",
            "Le Van Minh: Do Van Minh",
            "Jan van der Berg: van der",
            "AB Motors Ltd: KG Motors Ltd | Motors Ltd | Ltd",
            "Anna und Tom Berg: Anna | Eva Berg",
        ];
        check(Likeness::Different, false, &different);
    }

    #[test]
    fn a_name_may_be_cut_only_where_a_scheme_cuts_it() {
        let holder =
            "Gesellschaft der Freunde und Förderer des Städtischen Museums für Naturkunde e.V.";
        let sepa = holder.replace('ö', "oe").replace('ä', "ae").replace('ü', "ue");
        let given = [&sepa[..70], &sepa[..35], &format!("{:.<70}", "Gesell")];
        let expected = [Likeness::Same, Likeness::Close, Likeness::Different];
        assert_eq!(given.map(|it| compare_names(it, holder, false)), expected);
    }
}
