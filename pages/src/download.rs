//! Files that a browser stores, and their names.

use axum::http::header;
use axum::response::{IntoResponse, Response};
use tributary_client::wall_clock;

use crate::table::Table;
use crate::visit::{Visit, encoded};

pub const CSV: &str = "text/csv; charset=utf-8";
/// Of one part of a name. File systems take 255 bytes for all parts together.
const PART_BYTES_MAX: usize = 64;

/// `parts` may be users' text. They are joined to the file's name.
pub fn file(
    media_type: &'static str,
    parts: &[&str],
    ending: &str,
    body: impl IntoResponse,
) -> Response {
    let disposition = [(header::CONTENT_DISPOSITION, disposition(parts, ending))];
    ([(header::CONTENT_TYPE, media_type)], disposition, body).into_response()
}

pub fn is_csv_wanted(visit: &Visit) -> bool {
    visit.text("format").as_deref() == Some("csv")
}

pub fn csv(parts: &[&str], table: &Table) -> Response {
    file(CSV, parts, "csv", table.csv())
}

/// In the reader's zone.
pub fn today(visit: &Visit) -> String {
    visit.zone.iso(wall_clock())[..10].to_owned()
}

/// The header of RFC 6266. A name that is not ASCII has a fallback that is.
fn disposition(parts: &[&str], ending: &str) -> String {
    let parts: Vec<_> = parts.iter().map(|it| plain(it)).filter(|it| !it.is_empty()).collect();
    let name = format!("{}.{ending}", parts.join("-"));
    match name.replace(|it: char| !it.is_ascii(), "_") {
        ascii if ascii == name => format!("attachment; filename=\"{name}\""),
        ascii => format!("attachment; filename=\"{ascii}\"; filename*=UTF-8''{}", encoded(&name)),
    }
}

/// Only letters, digits and `_`, with single hyphens between them.
fn plain(text: &str) -> String {
    let words = text.split(|it: char| !it.is_alphanumeric() && it != '_');
    let joined = words.filter(|it| !it.is_empty()).collect::<Vec<_>>().join("-");
    let fitting = joined.char_indices().take_while(|(at, it)| at + it.len_utf8() <= PART_BYTES_MAX);
    fitting.map(|(_, it)| it).collect::<String>().trim_end_matches('-').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_users_text_stays_a_part_of_a_file_name() {
        let named = |merchant: &str| disposition(&[merchant, "refunds", "2026-03-01"], "csv");
        let header = |name: &str| format!("attachment; filename=\"{name}refunds-2026-03-01.csv\"");
        assert_eq!(named("m_1"), header("m_1-"));
        assert_eq!(named("../a\"; b=\\\r\n%0a.exe"), header("a-b-0a-exe-"));
        assert_eq!(named("\u{202e}<>"), header(""));
        let encoded = "; filename*=UTF-8''Zo%C3%AB-Ltd-refunds-2026-03-01.csv";
        assert_eq!(named("Zoë Ltd."), header("Zo_-Ltd-") + encoded);
        assert_eq!(plain(&"é".repeat(200)).len(), PART_BYTES_MAX);
    }
}
