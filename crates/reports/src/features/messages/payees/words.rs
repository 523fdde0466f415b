//! Splits a payee's name into words, and knows the titles and legal forms.

use any_ascii::any_ascii;
use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

/// Titles that are also common names, such as Don, Pan and Sheikh, are left out on purpose.
pub const MALE_TITLES: &str = "mr mister sir herr herrn monsieur senor sr signor sig dhr meneer";
pub const FEMALE_TITLES: &str =
    "mrs ms miss frau madame mme mademoiselle mlle senora sra srta signora mevr mevrouw fru";
pub const OTHER_TITLES: &str = "mx dr dra doctor dott prof professor rev dipl ing";
/// Many names have these, so guessing them must not reveal a name.
pub const PARTICLES: &str = "and the of al el bin de del da dos di du la van von der den";
/// With one of these, a name with "and" belongs to one organization. Common surnames are left out.
pub const BUSINESS_WORDS: &str = "the of for accountants agency architects associates association attorneys \
    bakery bau brothers builders cafe catering center centre cleaning clinic club construction consultants \
    consulting contractors daughters dental design electrical engineering enterprises estates farm fils foods \
    foundation freres fund garage group heating holdings hotel immobilien industries insurance international \
    investments legal logistics management media motors partner partners partnership pharmacy plumbers plumbing \
    properties pub realty rechtsanwalte repairs restaurant roofing salon school service services shop society \
    sohne solicitors solutions sons store studio supplies systems trading transport travel trust verein verlag";
const CONJUNCTIONS: &str = "and und et och og or oder";

/// Each entry has the spellings of one legal form, without dots and blanks.
#[rustfmt::skip]
const LEGAL_FORMS: &[&str] = &[
    "ltd limited coltd companylimited", "plc publiclimitedcompany", "llc limitedliabilitycompany",
    "inc incorporated", "corp corporation", "co company andco andcompany", "andcoltd andcolimited",
    "ptyltd ptylimited", "pteltd ptelimited", "pvtltd privatelimited", "llp", "lp", "cic", "dac",
    "gmbh mbh gesmbh gesellschaftmitbeschrankterhaftung", "ggmbh", "gmbhandcokg", "kg", "kgaa", "ohg",
    "ag aktiengesellschaft", "ug ughaftungsbeschrankt ughaftungsbeschraenkt", "gbr", "eg", "ek", "se",
    "ev eingetragenerverein", "asbl vzw", "aisbl", "bv", "bvba sprl", "nv", "cv", "vof", "sa", "sadecv",
    "sarl", "sas", "sasu", "eurl", "sci", "snc", "sal", "sl", "slu", "spa", "srl", "onlus", "lda ltda",
    "ab", "as", "asa", "aps", "oy", "oyj", "ry", "spzoo", "sro", "doo", "kft", "zrt", "uab", "sdnbhd",
    "fze", "fzco", "jsc jointstockcompany", "cjsc", "ojsc", "pjsc", "ooo", "oao", "zao",
];
/// These legal forms may also stand before the name.
const LEADING_FORMS: &str = "asbl vzw sarl eurl uab llc jsc cjsc ojsc pjsc ooo oao zao";
/// These legal forms are also people's names.
const AMBIGUOUS_FORMS: &str = "ab as asa co dac doo ek sa sal sas sasu se spa";
/// "S.A. de C.V." has the most words.
const FORM_WORDS_MAX: usize = 5;

#[derive(Clone)]
pub struct Word {
    /// In lower case, and in its own script.
    pub text: String,
    /// In ASCII: first with "u" for "ü", then with "ue".
    pub spellings: [String; 2],
    capitals: usize,
}

impl Word {
    fn new(written: &str) -> Self {
        let text = written.to_lowercase();
        let text = if has(CONJUNCTIONS, &text) { "and".to_owned() } else { text };
        let pairs = [('ä', "ae"), ('ö', "oe"), ('ü', "ue"), ('ø', "oe"), ('å', "aa"), ('đ', "dj")];
        let long = pairs.iter().fold(text.clone(), |text, (from, to)| text.replace(*from, to));
        let spellings = [&text, &long].map(|it| any_ascii(it).to_lowercase().replace('\'', ""));
        Self { text, spellings, capitals: written.chars().filter(|it| it.is_uppercase()).count() }
    }

    pub fn is_in(&self, list: &str) -> bool {
        self.is_alphabetic() && has(list, &self.spellings[0])
    }

    /// An accent may be left out or spelled out, but another accent makes another word.
    pub fn is_same(&self, other: &Self) -> bool {
        let is_plainer = |plain: &Self, full: &Self| {
            full.is_alphabetic()
                && plain.text.chars().all(|it| it.is_ascii() || full.text.contains(it))
        };
        self.text == other.text
            || self.spellings.iter().any(|it| other.spellings.contains(it))
                && (is_plainer(self, other) || is_plainer(other, self))
    }

    /// Whether it is Latin, Greek, Cyrillic or Armenian. In other scripts, many names share a spelling in ASCII.
    pub fn is_alphabetic(&self) -> bool {
        self.text.chars().all(|it| matches!(it, ..'\u{590}' | '\u{1e00}'..'\u{2000}'))
    }
}

pub fn words(name: &str) -> Vec<Word> {
    let name: String = name.chars().filter(|it| !"'’ʼ`´\u{ad}".contains(*it)).nfkc().collect();
    let name = name.replace(['&', '+'], " and ").replace(" / ", " and ");
    let words = name.split(|it: char| !it.is_alphanumeric() && !is_combining_mark(it));
    words.filter(|it| !it.is_empty()).map(Word::new).collect()
}

/// The two spellings of these words, without blanks.
pub fn joined(words: &[Word]) -> [String; 2] {
    [0, 1].map(|way| words.iter().map(|it| it.spellings[way].as_str()).collect())
}

/// Separates a name from its legal form. It has one at most, so "AB" stays a word of "AB Motors Ltd".
pub fn split_legal_form(words: &[Word], is_merchant: bool) -> (&[Word], Option<&'static str>) {
    let entry = |text: &str| LEGAL_FORMS.iter().copied().find(|it| has(it, text));
    for start in words.len().saturating_sub(FORM_WORDS_MAX).max(1)..words.len() {
        let (name, end) = words.split_at(start);
        let [text, _] = joined(end);
        // Capitals tell "Nestlé SA" from "Ana Sa".
        let stands_out = end.iter().map(|it| it.capitals).sum::<usize>() > 1
            && name.iter().any(|it| it.capitals < it.text.chars().count());
        if let Some(form) = entry(&text)
            && end.iter().all(Word::is_alphabetic)
            && (is_merchant || stands_out || !has(AMBIGUOUS_FORMS, &text))
        {
            return (name, Some(form));
        }
    }
    match words {
        [first, _, ..] if first.is_in(LEADING_FORMS) => (&words[1..], entry(&first.spellings[0])),
        _ => (words, None),
    }
}

fn has(list: &str, word: &str) -> bool {
    list.split(' ').any(|it| it == word)
}
