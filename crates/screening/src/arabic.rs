//! Whether a word in Latin letters spells one in Arabic script, which leaves out short vowels.

use any_ascii::any_ascii_char;

/// Longer words match only if they sound the same.
const LETTERS_MAX: usize = 32;
const COST_MAX: u8 = 8;
const RARE_SPELLING: u8 = 3;
/// A vowel at either end of a word, or after another vowel, is usually written.
const UNWRITTEN_VOWEL: u8 = 4;

/// Letters of one sound, their usual spellings, and their rare ones.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(crate) struct Letter(&'static str, &'static [&'static str], &'static [&'static str]);

/// It is written as a part of the next word, and often takes that word's first sound.
const ARTICLE: Letter = Letter("", &["", "l", "al", "el", "ul", "oul", "a", "e", "u"], &["il"]);

/// Arabic, Persian, Pashto and Urdu, as English and French spell them.
#[rustfmt::skip]
const LETTERS: &[Letter] = &[
    Letter("اآٱ", &["a", "e", "aa"], &["i", "o", "u", ""]),
    Letter("أإع", &["a", "e", "i", "o", "u", "ou", "aa", ""], &[]),
    Letter("ءئؤ", &["", "a", "e", "i", "o", "u", "y"], &["w"]),
    Letter("وۆۇ", &["w", "u", "o", "v", "ou", "oo"], &[]),
    Letter("يېےێۍ", &["y", "i", "e", "ee", "ie", "iy"], &[""]),
    Letter("یى", &["y", "i", "e", "ee", "ie", "iy"], &["a", ""]),
    Letter("حھ", &["h"], &["kh", ""]), Letter("هہەۀ", &["h"], &["a", "e", ""]),
    Letter("ةۃ", &["h", "a", "e", "t"], &[]), Letter("خ", &["kh"], &["h"]),
    Letter("ب", &["b"], &["p"]), Letter("پ", &["p"], &[]), Letter("ف", &["f", "ph"], &["p"]),
    Letter("تطٹټ", &["t"], &["th", "d"]), Letter("ث", &["th", "s", "t"], &[]),
    Letter("دڈډ", &["d"], &["t", "dh"]), Letter("ز", &["z"], &["s"]),
    Letter("ذضظ", &["dh", "d", "z", "th"], &["zh"]), Letter("سص", &["s", "c"], &["z"]),
    Letter("شښ", &["sh", "ch", "sch"], &["s"]), Letter("چ", &["ch", "tch"], &["sh"]),
    Letter("جژ", &["j", "dj", "g", "zh", "dzh"], &[]), Letter("غگګ", &["gh", "g"], &["q"]),
    Letter("كک", &["k", "c", "ck"], &["g", "q"]), Letter("ق", &["q", "k", "g", "gh", "c"], &[]),
    Letter("رڑړ", &["r"], &[]), Letter("ل", &["l"], &[]), Letter("م", &["m"], &[]),
    Letter("نںڼ", &["n"], &[]), Letter("ڤ", &["v"], &[]),
];

/// At each place the first that fits is taken. Other letters are left out.
#[rustfmt::skip]
const CLASSES: &[(&str, &str)] = &[
    ("kh", ""), ("dzh", "k"), ("dj", "k"), ("zh", "k"), ("ch", "s"), ("ce", "s"), ("ci", "s"),
    ("c", "k"), ("g", "k"), ("j", "k"), ("k", "k"), ("q", "k"), ("d", "s"), ("s", "s"), ("t", "s"),
    ("z", "s"), ("b", "b"), ("f", "b"), ("p", "b"), ("m", "m"), ("n", "n"), ("r", "r"),
];

/// Vowel marks and the stroke that stretches a word are no letters.
pub(crate) fn is_letter(character: char) -> bool {
    matches!(character, '\u{620}'..='\u{63f}' | '\u{641}'..='\u{64a}' | '\u{671}'..='\u{6d3}' | '\u{6d5}')
}

pub(crate) fn letters(word: &str) -> Vec<&'static Letter> {
    let letter = |character: char| {
        let alike = || LETTERS.iter().find(|it| it.1.contains(&any_ascii_char(character)));
        LETTERS.iter().find(|it| it.0.contains(character)).or_else(alike)
    };
    // "Abd" takes the article of the next word: Abdul Latif.
    let (head, rest) = word.strip_prefix("عبد").map_or(("", word), |rest| ("عبد", rest));
    let bare = rest.strip_prefix("ال").filter(|it| it.chars().count() > 1);
    let mut letters: Vec<_> = head.chars().filter_map(letter).collect();
    letters.extend((bare.is_some() || !head.is_empty()).then_some(&ARTICLE));
    let rest = bare.unwrap_or(rest);
    let compound = ["الله", "الدين", "الدین", "الرحمن", "الحق"];
    let first = compound.iter().find_map(|it| rest.strip_suffix(it)).unwrap_or(rest);
    letters.extend(first.chars().filter_map(letter));
    if let Some(second) = rest[first.len()..].strip_prefix("ال") {
        letters.push(&ARTICLE);
        letters.extend(second.chars().filter_map(letter));
    }
    // A plain alif at the start stands for any vowel.
    if word.starts_with('ا') && bare.is_none() {
        letters[0] = &LETTERS[1];
    }
    letters
}

/// Each letter in its first spelling, with `between` between them.
pub(crate) fn ascii(letters: &[&Letter], between: &str) -> String {
    Vec::from_iter(letters.iter().map(|it| it.1[0])).join(between)
}

/// What all spellings of a word in ASCII have in common.
pub(crate) fn outline(mut word: &str) -> String {
    let mut outline = String::new();
    while let Some(first) = word.bytes().next() {
        let rule = CLASSES.iter().find(|it| it.0.as_bytes()[0] == first && word.starts_with(it.0));
        let (from, to) = rule.copied().unwrap_or((&word[..1], ""));
        if !outline.ends_with(to) {
            outline.push_str(to);
        }
        word = &word[from.len()..];
    }
    // The feminine ending is spelled with or without a t.
    outline.truncate(outline.trim_end_matches('s').len());
    outline
}

/// The cost of the best way to read `letters` as `latin`, if there is one.
pub(crate) fn cost(letters: &[&Letter], latin: &str) -> Option<usize> {
    let latin = latin.as_bytes();
    if latin.len() > LETTERS_MAX {
        return None;
    }
    let fits = |start, spelling: &str| {
        spelling.bytes().zip(start..).all(|it| latin.get(it.1) == Some(&it.0))
    };
    // For each start of `latin`, what it costs to read the letters so far as that.
    let mut costs = [u8::MAX; LETTERS_MAX + 1];
    costs[0] = 0;
    add_unwritten(&mut costs, latin);
    for Letter(_, usual, rare) in letters {
        let before = std::mem::replace(&mut costs, [u8::MAX; LETTERS_MAX + 1]);
        for start in (0..=latin.len()).filter(|it| before[*it] <= COST_MAX) {
            for (spellings, cost) in [(usual, 0), (rare, RARE_SPELLING)] {
                for fit in spellings.iter().filter(|it| fits(start, it)) {
                    let end = start + fit.len();
                    costs[end] = costs[end].min(before[start] + cost);
                }
            }
        }
        costs.iter().find(|it| **it <= COST_MAX)?;
        add_unwritten(&mut costs, latin);
    }
    Some(costs[latin.len()]).filter(|it| *it <= COST_MAX).map(usize::from)
}

/// Passes over the Latin letters that Arabic does not write.
fn add_unwritten(costs: &mut [u8], latin: &[u8]) {
    let is_vowel = |letter: u8| matches!(letter, b'a' | b'e' | b'i' | b'o' | b'u');
    for (place, letter) in latin.iter().copied().enumerate() {
        let is_last = place + 1 == latin.len();
        let cost = match (latin[..place].last().copied(), letter) {
            (Some(b'o'), b'u') => 0,
            (Some(b'n'), b'e') | (Some(b'a'), b'h') if is_last => 1,
            (Some(b'i' | b'u'), b'a' | b'e') if !is_last => 1,
            (Some(before), _) if !is_vowel(before) && before == letter => 0,
            (Some(before), _) if !is_vowel(before) && is_vowel(letter) && !is_last => 0,
            _ if is_vowel(letter) => UNWRITTEN_VOWEL,
            _ => continue,
        };
        costs[place + 1] = costs[place + 1].min(costs[place].saturating_add(cost));
    }
}
