//! The two spellings of an idempotency key: `k`, and `"k"` as the IETF's draft of the header has it
//! (a string of RFC 8941).
//!
//! A key goes to the chain as it was sent, with the other spelling as its alias. Removing the
//! quotation marks instead would pay twice: older gateways send them, and chains keep such keys.

use std::borrow::Cow;

use tributary_client::Key;

use crate::server::input::Text;

impl Text {
    /// Converts the text to an idempotency key, with the other spelling as its alias.
    pub fn to_key(&self) -> Key {
        let key = Key::new(&self.0).expect("a text is not empty");
        other_spelling(&self.0).map_or(key, |alias| key.with_alias(&alias))
    }

    /// Returns a form that is equal for both spellings of a key, and differs between keys.
    pub fn unquoted(&self) -> Cow<'_, str> {
        bare(&self.0).map_or(Cow::Borrowed(&self.0), Cow::Owned)
    }
}

fn other_spelling(text: &str) -> Option<String> {
    match unquote(text) {
        Some(_) => bare(text),
        None => Some(quote(text)),
    }
}

/// The other spelling of a quoted key. It has none if its content is empty, or is itself the quoted
/// spelling of another key.
fn bare(text: &str) -> Option<String> {
    unquote(text).filter(|content| !content.is_empty() && unquote(content).is_none())
}

fn quote(text: &str) -> String {
    let mut quoted = String::with_capacity(text.len() + 2);
    quoted.push('"');
    // Without an early exit, many bytes are compared at once.
    if text.bytes().fold(false, |found, byte| found | matches!(byte, b'"' | b'\\')) {
        quoted.push_str(&text.replace('\\', r"\\").replace('"', r#"\""#));
    } else {
        quoted.push_str(text);
    }
    quoted.push('"');
    quoted
}

/// Reverses [`quote`]. Returns `None` for a text that it cannot have produced.
fn unquote(text: &str) -> Option<String> {
    let mut characters = text.strip_prefix('"')?.strip_suffix('"')?.chars();
    let mut content = String::with_capacity(text.len());
    while let Some(character) = characters.next() {
        content.push(match character {
            '"' => return None,
            '\\' => characters.next().filter(|escaped| matches!(escaped, '"' | '\\'))?,
            other => other,
        });
    }
    Some(content)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_spelling_is_the_alias_of_the_other() {
        let pairs = [
            ("order 1", r#""order 1""#),
            (r#"a"b\c"#, r#""a\"b\\c""#),
            ("März", r#""März""#),
            (r#""a"b""#, r#""\"a\"b\"""#),
        ];
        for (bare, quoted) in pairs {
            assert_eq!(other_spelling(bare).as_deref(), Some(quoted));
            assert_eq!(other_spelling(quoted).as_deref(), Some(bare));
        }
    }

    #[test]
    fn no_third_text_meets_a_pair() {
        let mut texts = vec![String::new()];
        for length in 0..7 {
            let longest = texts.iter().filter(|text| text.len() == length);
            let longer = longest.flat_map(|text| ['k', '"', '\\'].map(|it| format!("{text}{it}")));
            texts.extend(longer.collect::<Vec<_>>());
        }
        for text in &texts[1..] {
            let Some(other) = other_spelling(text) else {
                assert_eq!(Text(text.clone()).unquoted(), text.as_str());
                continue;
            };
            assert_eq!(other_spelling(&other).as_ref(), Some(text));
            assert_eq!(Text(other).unquoted(), Text(text.clone()).unquoted());
        }
        assert_eq!([r#""""#, r#""\"k\"""#].map(other_spelling), [None, None]);
    }
}
