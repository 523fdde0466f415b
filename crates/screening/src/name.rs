//! A name in any script, as words in small ASCII letters.

use std::ops::Range;

use any_ascii::any_ascii_char;
use thiserror::Error;

use crate::vocabulary;

pub const NAME_CHARACTERS_MAX: usize = 1_000;
/// Each word has one bit in a mask.
pub const WORDS_MAX: usize = 64;
/// So many words in a row can stand for one, as "van der Bilt" does for "Vanderbilt".
const JOINED_WORDS_MAX: usize = 3;
/// Longer words match only if they sound the same.
const EDITED_LETTERS_MAX: usize = 32;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Name {
    pub(crate) words: Vec<Word>,
    pub(crate) joins: Vec<Join>,
    /// A bit for each word of [`Role::Required`]. It is never 0.
    pub(crate) required: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Word {
    pub(crate) text: String,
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
    pub(crate) sound: String,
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
        let mut words: Vec<_> = split(text).into_iter().map(Word::new).collect();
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
        Ok(Self { words, joins, required })
    }
}

impl Word {
    fn new((text, lacks_vowels): (String, bool)) -> Self {
        let (role, text) = match vocabulary::number(&text) {
            Some(digits) => (Role::Number, digits.to_owned()),
            None if text.len() == 1 => (Role::Initial, text),
            None if vocabulary::is_optional(&text, lacks_vowels) => (Role::Optional, text),
            None => (Role::Required, text),
        };
        let sound = vocabulary::sound(&text);
        // Arabic writes the article and its word as one.
        let bare = sound.strip_prefix('l').filter(|it| lacks_vowels && it.len() > 3);
        Self {
            consonants: vocabulary::consonants(bare.unwrap_or(&sound)),
            text,
            sound,
            role,
            lacks_vowels,
        }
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
        let text: String = words[span.clone()].iter().map(|it| it.text.as_str()).collect();
        Self {
            mask: span.fold(0, |mask, place| mask | 1 << place),
            sound: vocabulary::sound(&text),
        }
    }
}

/// The words, each with whether its script leaves out vowels.
fn split(text: &str) -> Vec<(String, bool)> {
    let mut words = vec![(String::new(), false)];
    // "L.L.C." is one word. The dot of "J. Smith" or "St.John" ends one.
    let mut letters_since_dot = 0;
    let mut characters = text.chars().peekable();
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
        let is_syllable = matches!(character, '\u{3400}'..='\u{9fff}' | '\u{ac00}'..='\u{d7a3}');
        let is_unvowelled = matches!(character, '\u{590}'..='\u{77f}' | '\u{fb1d}'..='\u{fdff}' | '\u{fe70}'..='\u{fefc}');
        let ascii = match character {
            '\t' | '\n' | '\r' | '\u{30fb}' => " ",
            _ => any_ascii_char(character),
        };
        for byte in ascii.bytes().chain(is_syllable.then_some(b' ')) {
            let word = words.last_mut().expect("there is always one");
            if byte.is_ascii_alphanumeric() {
                word.0.push(byte.to_ascii_lowercase().into());
                word.1 |= is_unvowelled;
                letters_since_dot += 1;
            } else if !b"'`".contains(&byte) && !word.0.is_empty() {
                words.push((String::new(), false));
                letters_since_dot = 0;
            }
        }
    }
    words.retain(|it| !it.0.is_empty());
    words
}
