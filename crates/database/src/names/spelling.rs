//! From the text that names a party to the name of its account.
//!
//! Text that is an [`AccountName`] is the account's name. Any other text is a display name, and the
//! account is named after its hash. So no block has such a text, and every machine finds the same
//! account.

use tributary_types::{AccountId, AccountName, Domain};
use unicode_normalization::UnicodeNormalization as _;

pub const DISPLAY_NAME_CHARACTERS_MAX: usize = 200;
const ID_PREFIX: &str = "tacc1";
const SHOWN_CHARACTERS_MAX: usize = 60;
/// Bytes of the hash in a derived name.
const HASH_BYTES: usize = 12;

/// The name of the account that `text` stands for, and its display name if that differs.
pub fn account_of(text: &str) -> Result<(AccountName, Option<String>), String> {
    if let Ok(name) = text.parse() {
        return Ok((name, None));
    }
    if text.parse::<AccountId>().is_ok() {
        return Err(format!("{text} is an account's id; write its name"));
    }
    let display = display_name(text)?;
    let hash = Domain::Content.hash_parts(&[b"display name\0", display.as_bytes()]);
    let name = format!("n-{}", hex::encode(&hash.as_bytes()[..HASH_BYTES]));
    Ok((name.parse().expect("it is short, and ASCII"), Some(display)))
}

/// As [`account_of`], but refuses text that is most likely a mistake for an id or a plain name.
pub fn name_of_text(text: &str) -> Result<(AccountName, Option<String>), String> {
    if is_meant_as_id(text) {
        return Err(format!("a long text that begins with {ID_PREFIX} is an id, and no name"));
    }
    match account_of(text)? {
        (_, Some(plain)) if plain.parse::<AccountName>().is_ok() => {
            Err(format!("name {} is not {plain:?}: write that, without blanks", shown(text)))
        }
        found => Ok(found),
    }
}

pub fn is_meant_as_id(text: &str) -> bool {
    text.len() > AccountName::BYTES_MAX
        && text.get(..ID_PREFIX.len()).is_some_and(|it| it.eq_ignore_ascii_case(ID_PREFIX))
}

/// The text with composed accents (NFC) and single blanks, as all systems then write it.
pub fn display_name(text: &str) -> Result<String, String> {
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let name: String = if words.is_ascii() { words } else { words.nfc().collect() };
    // These change the direction of the text that follows, in a table too.
    let is_override = |it| matches!(it, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    if name.contains(|it: char| it.is_control() || is_override(it)) {
        return Err(format!("name {} has a control character", shown(text)));
    }
    if !(1..=DISPLAY_NAME_CHARACTERS_MAX).contains(&name.chars().count()) {
        let most = DISPLAY_NAME_CHARACTERS_MAX;
        return Err(format!("name {} must have 1 to {most} characters", shown(text)));
    }
    Ok(name)
}

/// Whether the name has the form that [`account_of`] makes of other text.
pub fn is_derived(name: &AccountName) -> bool {
    let digits = name.as_str().strip_prefix("n-");
    digits.is_some_and(|it| hex::decode_to_slice(it, &mut [0; HASH_BYTES]).is_ok())
}

/// For a message: in quotation marks, shortened, and without control characters.
fn shown(text: &str) -> String {
    match text.char_indices().nth(SHOWN_CHARACTERS_MAX) {
        Some((end, _)) => format!("{:?}…", &text[..end]),
        None => format!("{text:?}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_leads_to_one_account_however_it_is_composed() {
        let account = |text| account_of(text).unwrap().0.to_string();
        assert_eq!(account("Acme,Inc."), "Acme,Inc.");
        assert_eq!(account("Caf\u{e9} Zo\u{eb}"), account("Cafe\u{301}\u{a0} Zoe\u{308}"));
        assert_ne!(account("Caf\u{e9} Zo\u{eb}"), account("Cafe Zoe"));
        // Accounts exist under this name, so it never changes.
        assert_eq!(account("Corner Shop"), "n-ebc4720348e3c4819b0b027f");
        assert!(account_of(&"\u{e9}".repeat(200)).is_ok());
        for wrong in ["", "a\x1b[2J b", "a\u{202e}b", &"\u{e9}".repeat(201)] {
            assert!(account_of(wrong).is_err(), "{wrong:?}");
        }
    }
}
