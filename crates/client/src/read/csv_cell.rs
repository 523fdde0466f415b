//! Users' text in files that spreadsheets open.

use std::borrow::Cow;

/// The text, with an apostrophe before it if a spreadsheet would take it for a formula. Names such as
/// `+4479460000` or `-shop` can call nothing, and stay as they are.
#[must_use]
pub fn csv_cell(text: &str) -> Cow<'_, str> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    let start = text.trim_start();
    let is_formula = start.starts_with('=')
        || start.strip_prefix(['+', '-', '@']).is_some_and(|rest| !rest.bytes().all(is_plain));
    if is_formula { format!("'{text}").into() } else { text.into() }
}
