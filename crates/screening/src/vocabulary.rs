//! Words that say little about who is meant, and spellings that sound alike.

/// Titles, particles and legal forms. A name matches with or without them.
#[rustfmt::skip]
const OPTIONAL: &[&str] = &[
    "mr", "mrs", "ms", "miss", "dr", "prof", "sir", "president", "haji", "hajji", "mullah", "maulavi",
    "sheikh", "shaikh", "shaykh", "jr", "sr", "mv",
    "al", "el", "ul", "ur", "bin", "ben", "ibn", "bint", "de", "del", "della", "da", "do", "dos", "di",
    "du", "la", "le", "van", "von", "der", "den", "the", "of", "for", "and", "und", "et",
    "ab", "ag", "aktiengesellschaft", "ao", "as", "bv", "bvba", "cjsc", "closed", "co", "company", "corp",
    "corporation", "cv", "fzco", "fze", "gmbh", "inc", "incorporated", "joint", "jsc", "kg", "liability",
    "limited", "llc", "llp", "lp", "ltd", "ltda", "nv", "oao", "ojsc", "ooo", "open", "oy", "pao", "pjsc",
    "plc", "pt", "pte", "pty", "public", "sa", "sal", "sarl", "sas", "se", "sl", "spa", "srl", "stock",
    "zao",
];

#[rustfmt::skip]
const NUMBERS: &[(&str, &str)] = &[
    ("one", "1"), ("first", "1"), ("1st", "1"), ("two", "2"), ("second", "2"), ("2nd", "2"),
    ("three", "3"), ("third", "3"), ("3rd", "3"), ("four", "4"), ("five", "5"), ("six", "6"),
    ("seven", "7"), ("eight", "8"), ("nine", "9"), ("ii", "2"), ("iii", "3"), ("iv", "4"), ("vi", "6"),
    ("vii", "7"), ("viii", "8"), ("ix", "9"), ("xii", "12"), ("xiii", "13"), ("xiv", "14"), ("xv", "15"),
    ("xx", "20"),
];

/// At each place the first that fits is taken.
#[rustfmt::skip]
const SOUNDS: &[(&str, &str)] = &[
    ("tsch", "C"), ("sch", "S"), ("tch", "C"), ("dzh", "j"), ("sh", "S"), ("ch", "C"), ("zh", "j"),
    ("dj", "j"), ("kh", "h"), ("gh", "g"), ("ph", "f"), ("th", "t"), ("dh", "d"), ("ck", "k"),
    ("tz", "s"), ("ts", "s"), ("ou", "u"), ("oo", "u"), ("ee", "i"), ("ie", "i"), ("x", "ks"),
    ("q", "k"), ("c", "k"), ("w", "v"), ("y", "i"), ("z", "s"),
];

/// Without its vowels, a first name can look like a legal form.
pub(crate) fn is_optional(word: &str, lacks_vowels: bool) -> bool {
    if lacks_vowels { ["bn", "bnt", "abn", "al"].contains(&word) } else { OPTIONAL.contains(&word) }
}

/// The digits of a word that is a number.
pub(crate) fn number(word: &str) -> Option<&str> {
    let spelled = || NUMBERS.iter().find(|it| it.0 == word).map(|it| it.1);
    word.bytes().all(|it| it.is_ascii_digit()).then_some(word).or_else(spelled)
}

/// One spelling for the usual transliterations of a word in ASCII. No letter stays doubled.
pub(crate) fn sound(mut word: &str) -> String {
    let mut sound = String::with_capacity(word.len());
    while let Some(first) = word.bytes().next() {
        let rule = SOUNDS.iter().find(|it| it.0.as_bytes()[0] == first && word.starts_with(it.0));
        let (from, to) = rule.copied().unwrap_or((&word[..1], &word[..1]));
        if first.is_ascii_digit() || !sound.ends_with(to) {
            sound.push_str(to);
        }
        word = &word[from.len()..];
    }
    sound
}

/// What Hebrew script always writes of a [`sound`]. Its letters for v and y are vowels too.
pub(crate) fn consonants(sound: &str) -> String {
    let mut consonants: String = sound.chars().filter(|it| !"aeiouv".contains(*it)).collect();
    if consonants.len() > 2 && consonants.ends_with('h') {
        consonants.pop();
    }
    consonants
}
