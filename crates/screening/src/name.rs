//! A name in any script, as words in small ASCII letters.

use std::ops::Range;

use any_ascii::any_ascii_char;
use thiserror::Error;
use unicode_normalization::UnicodeNormalization as _;

use crate::arabic::{self, Letter};
use crate::{titles, vocabulary};

pub const NAME_CHARACTERS_MAX: usize = 1_000;
/// Each word has one bit in a mask.
pub const WORDS_MAX: usize = 64;
/// So many words in a row can stand for one, as "van der Bilt" does for "Vanderbilt".
const JOINED_WORDS_MAX: usize = 3;
/// Longer words match only if they sound the same.
const EDITED_LETTERS_MAX: usize = 32;
/// Payment formats cut names at 35 characters or more, and blanks may be dropped afterwards.
const CUT_CHARACTERS_MIN: usize = 33;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Name {
    pub(crate) words: Vec<Word>,
    pub(crate) joins: Vec<Join>,
    /// A bit for each word of [`Role::Required`]. It is never 0.
    pub(crate) required: u64,
    /// The words at either end that can be titles.
    pub(crate) titles: u64,
    /// The last word, if the name is long enough to have been cut.
    pub(crate) cut: u64,
    /// The word after the first comma, or else the first.
    pub(crate) first_name: u64,
    /// It is one word, and listed people have a like one. Only the index knows that.
    pub(crate) is_personal: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Word {
    pub(crate) spelling: Spelling,
    pub(crate) sound: String,
    pub(crate) consonants: String,
    pub(crate) role: Role,
    /// Its script leaves out vowels.
    pub(crate) lacks_vowels: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Required,
    Optional,
    Initial,
    Number,
}

/// Neighbouring words, written as one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Join {
    pub(crate) mask: u64,
    pub(crate) spelling: Spelling,
    pub(crate) sound: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Spelling {
    pub(crate) text: String,
    /// It is empty for other scripts.
    pub(crate) arabic: Vec<&'static Letter>,
    pub(crate) outline: String,
}

/// A word as it was read.
#[derive(Default)]
struct Token {
    ascii: String,
    arabic: String,
    lacks_vowels: bool,
    /// The character after it.
    end: u8,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum NameError {
    #[error("the name has no letter or digit")]
    Empty,
    #[error("the name has more than {NAME_CHARACTERS_MAX} characters or {WORDS_MAX} words")]
    TooLong,
}

impl Name {
    pub fn new(text: &str) -> Result<Self, NameError> {
        if text.chars().count() > NAME_CHARACTERS_MAX {
            return Err(NameError::TooLong);
        }
        let tokens = split(text);
        let mut words: Vec<_> = tokens.iter().map(Word::new).collect();
        match words.len() {
            0 => return Err(NameError::Empty),
            1..=WORDS_MAX => {}
            _ => return Err(NameError::TooLong),
        }
        if words.iter().all(|it| it.role != Role::Required) {
            words.iter_mut().for_each(|it| it.role = Role::Required);
        }
        let required = words.iter().enumerate().filter(|it| it.1.role == Role::Required);
        let required = required.fold(0, |mask, (place, _)| mask | 1 << place);
        let spans = (2..=JOINED_WORDS_MAX)
            .flat_map(|count| (count..=words.len()).map(move |end| end - count..end));
        let joins = spans.map(|span| Join::new(&words, span)).collect();
        let is_title = |place: &usize| {
            words[*place].role != Role::Required || titles::is_title(&words[*place].spelling.text)
        };
        // So is any abbreviation before the name, in whatever language.
        let before = (0..words.len()).take_while(|it| is_title(it) || tokens[*it].end == b'.');
        let titles = before.chain((0..words.len()).rev().take_while(is_title));
        let titles = titles.fold(0, |mask, place| mask | 1 << place);
        let last = words.len() - 1;
        let cut = u64::from(text.trim().chars().count() >= CUT_CHARACTERS_MIN) << last;
        let first_name =
            tokens[..last].iter().position(|it| it.end == b',').map_or(1, |it| 2 << it);
        Ok(Self { words, joins, required, titles, cut, first_name, is_personal: false })
    }
}

impl Spelling {
    fn new(text: String, arabic: Vec<&'static Letter>) -> Self {
        // Two Arabic letters must not be read as one sound, such as "kh".
        let apart = (!arabic.is_empty()).then(|| arabic::ascii(&arabic, " "));
        Self { outline: arabic::outline(apart.as_ref().unwrap_or(&text)), text, arabic }
    }

    pub(crate) const fn is_arabic(&self) -> bool {
        !self.arabic.is_empty()
    }
}

impl Word {
    fn new(token: &Token) -> Self {
        let (letters, lacks_vowels) = (arabic::letters(&token.arabic), token.lacks_vowels);
        let text = arabic::ascii(&letters, "") + &token.ascii;
        let (role, text) = match vocabulary::number(&text) {
            Some(digits) => (Role::Number, digits.to_owned()),
            None if text.len() == 1 => (Role::Initial, text),
            None if vocabulary::is_optional(&text, lacks_vowels) => (Role::Optional, text),
            None => (Role::Required, text),
        };
        let sound = vocabulary::sound(&text);
        let consonants = vocabulary::consonants(&sound);
        Self { spelling: Spelling::new(text, letters), sound, consonants, role, lacks_vowels }
    }

    /// By how many letters its sound may differ from that of another word.
    pub(crate) const fn edits_max(&self) -> usize {
        match self.sound.len() {
            3..=7 => 1,
            8..=EDITED_LETTERS_MAX => 2,
            _ => 0,
        }
    }
}

impl Join {
    fn new(words: &[Word], span: Range<usize>) -> Self {
        let parts = words[span.clone()].iter().map(|it| &it.spelling);
        let text: String = parts.clone().map(|it| it.text.as_str()).collect();
        let is_arabic = parts.clone().all(Spelling::is_arabic);
        let letters = parts.filter(|_| is_arabic).flat_map(|it| &it.arabic).copied().collect();
        Self {
            mask: span.fold(0, |mask, place| mask | 1 << place),
            sound: vocabulary::sound(&text),
            spelling: Spelling::new(text, letters),
        }
    }
}

impl Token {
    fn is_empty(&self) -> bool {
        self.ascii.is_empty() && arabic::ascii(&arabic::letters(&self.arabic), "").is_empty()
    }
}

fn split(text: &str) -> Vec<Token> {
    let mut plain = String::new();
    for character in text.chars() {
        match character {
            // The shapes that Arabic letters take in print.
            '\u{fb50}'..='\u{fdff}' | '\u{fe70}'..='\u{fefc}' => plain.extend(character.nfkc()),
            '\u{640}' | '\u{64b}'..='\u{65f}' | '\u{670}' => {}
            _ => plain.push(character),
        }
    }
    let mut words = vec![Token::default()];
    // "L.L.C." is one word. The dot of "J. Smith" or "St.John" ends one.
    let mut letters_since_dot = 0;
    let mut characters = plain.chars();
    while let Some(character) = characters.next() {
        if character == '.' && letters_since_dot == 1 {
            let mut rest = characters.clone();
            if rest.next().is_some_and(char::is_alphabetic)
                && !rest.next().is_some_and(char::is_alphabetic)
            {
                letters_since_dot = 0;
                continue;
            }
        }
        if arabic::is_letter(character) {
            let word = words.last_mut().expect("there is always one");
            word.arabic.push(character);
            word.lacks_vowels = true;
            continue;
        }
        let is_syllable = matches!(character, '\u{3400}'..='\u{9fff}' | '\u{ac00}'..='\u{d7a3}');
        let is_unvowelled = matches!(character, '\u{590}'..='\u{77f}' | '\u{fb1d}'..='\u{fb4f}');
        let ascii = match character {
            '\t' | '\n' | '\r' | '\u{30fb}' => " ",
            _ => any_ascii_char(character),
        };
        for byte in ascii.bytes().chain(is_syllable.then_some(b' ')) {
            let word = words.last_mut().expect("there is always one");
            if byte.is_ascii_alphanumeric() {
                word.ascii.push(byte.to_ascii_lowercase().into());
                word.lacks_vowels |= is_unvowelled;
                letters_since_dot += 1;
            } else if !b"'`".contains(&byte) && !word.is_empty() {
                word.end = byte;
                words.push(Token::default());
                letters_since_dot = 0;
            }
        }
    }
    words.retain(|it| !it.is_empty());
    words
}
