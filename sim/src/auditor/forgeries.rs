//! Changed texts and books, which must not pass an audit.

use tributary_ledger::BooksReport;
use tributary_types::Amount;

use crate::runtime::prng::Prng;

/// Replaces, removes or inserts one character.
pub(super) fn changed(text: &str, prng: &mut Prng) -> String {
    let mut bytes = text.as_bytes().to_vec();
    let place = prng.index(bytes.len());
    match bytes.get(place) {
        Some(b'0'..=b'9') => bytes[place] = b"0123456789"[prng.index(10)],
        Some(b'a'..=b'z') if prng.below(2) == 0 => bytes[place] = b"acdefz"[prng.index(6)],
        Some(_) if prng.below(2) == 0 => drop(bytes.remove(place)),
        _ => bytes.insert(place, b" 0-"[prng.index(3)]),
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Makes a random change after which the books must not balance.
pub(super) fn forged_books(
    mut reports: Vec<BooksReport>,
    older: Option<BooksReport>,
    prng: &mut Prng,
) -> (&'static str, Vec<BooksReport>) {
    let penny = Amount::new(1).into();
    let place = prng.index(reports.len());
    // The reports may be too old to know an added chain.
    let mut peers = reports.iter().flat_map(|report| &report.channels);
    let is_known = peers.any(|channel| channel.peer == reports[place].chain);
    let Some(report) = reports.get_mut(place) else { return ("no report", reports) };
    let books = report.assets.first_mut();
    let control = report.channels.first_mut().and_then(|channel| channel.control.first_mut());
    let what = match (prng.below(6), books, control, older) {
        (0, Some(books), ..) => {
            books.users = books.users.plus(penny);
            "a penny that was never paid"
        }
        (1, Some(books), ..) => {
            books.users = books.users.plus(penny);
            books.control = books.control.minus(penny);
            "a penny that is nowhere in flight"
        }
        (2, _, Some((_, control)), _) => {
            *control = control.plus(penny);
            "a penny that another chain knows nothing of"
        }
        (3, _, _, Some(older)) => {
            if let Some(newer) = reports.iter_mut().find(|report| report.chain == older.chain) {
                *newer = older;
            }
            "an older report"
        }
        (4, ..) if is_known => {
            reports.remove(place);
            "no report of a chain"
        }
        _ => {
            let twice = report.clone();
            reports.push(twice);
            "two reports of a chain"
        }
    };
    (what, reports)
}
