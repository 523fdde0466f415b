//! The import journal. Opening it drops an incomplete last line and nothing else.

use std::path::Path;

use tributary_client::{Hash, OutcomeCode, PaymentId, TimeMs};
use tributary_import::journal::{Entry, Journal};

use crate::folder::{assert_has_message, file};

/// The reference that the test appends. It is unlikely to be in the input.
const REFERENCE: &str = "a reference, 100% new\r\n";

type Entries = Vec<(String, Entry)>;

pub(crate) fn check(bytes: &[u8]) {
    let path = file("journal", bytes);
    let whole = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
    let without_torn_line = read(&file("journal-whole", &bytes[..whole]));
    let entries = match read(&path) {
        Ok(entries) => entries,
        Err(error) => {
            assert!(without_torn_line.is_err(), "an incomplete last line refuses a journal");
            return assert_has_message(&error);
        }
    };
    assert_eq!(without_torn_line.ok().as_ref(), Some(&entries));
    assert_eq!(
        std::fs::read(&path).ok().as_deref(),
        Some(&bytes[..whole]),
        "opening changed the complete lines"
    );
    let outcomes =
        bytes[..whole].split(|byte| *byte == b'\n').filter(|it| it.starts_with(b"done "));
    assert_eq!(entries.iter().filter(|(_, it)| it.outcome.is_some()).count(), outcomes.count());

    let rewritten = file("journal-rewritten", b"");
    write(&rewritten, &entries);
    assert_eq!(read(&rewritten).ok().as_ref(), Some(&entries));

    let id = PaymentId::new(TimeMs::new(1), [7; 10]);
    let new = (REFERENCE.to_owned(), Entry { id, content: Hash::ZERO, outcome: None });
    write(&path, std::slice::from_ref(&new));
    let mut expected = entries;
    expected.retain(|(_, entry)| entry.id != id || entry.outcome.is_some());
    expected.push(new);
    assert_eq!(read(&path).ok(), Some(expected));
}

fn read(path: &Path) -> anyhow::Result<Entries> {
    let mut entries = Vec::new();
    Journal::open(path.to_owned(), &mut |reference, entry| {
        entries.push((reference.to_owned(), entry))
    })?;
    Ok(entries)
}

fn write(path: &Path, entries: &[(String, Entry)]) {
    let mut journal = Journal::open(path.to_owned(), &mut |_, _| {}).expect("a readable journal");
    for (reference, entry) in entries {
        journal.assign(reference, entry.id, entry.content).expect("a small file can be written");
        if let Some(outcome) = entry.outcome {
            journal.finish(entry.id, outcome).expect("a small file can be written");
        }
    }
    journal.sync().expect("a small file can be synced");
}

pub(crate) fn samples() -> Vec<Vec<u8>> {
    let id = |number: u8| PaymentId::new(TimeMs::new(1_760_000_000_000), [number; 10]);
    let line = |reference: &str, number| format!("id {reference} {} {}\n", id(number), Hash::ZERO);
    let done = |number, code: OutcomeCode| format!("done {} {code}\n", id(number));
    let (a, b) = (line("a-1", 1), line("caf\u{e9}%20%250D", 2));
    let (paid, refused) =
        (done(1, OutcomeCode::Committed), done(2, OutcomeCode::InsufficientFunds));
    let texts = [
        format!("{a}{b}{refused}{paid}"),
        format!("{a}{paid}{}{}", line("a-1", 3), done(3, OutcomeCode::Expired)),
        format!("{a}id torn {}", id(4)),
        format!("{a}id caf\u{e9}"),
        String::new(),
    ];
    let mut samples = texts.map(String::into_bytes).to_vec();
    let torn_inside_of_a_letter = samples[3].len() - 1;
    samples[3].truncate(torn_inside_of_a_letter);
    samples
}
