//! The records of documents in which the gateway's institution is a party, and one record's entries.

use maud::html;
use tributary_client::{DocumentStatus, Record};
use tributary_gateway::api_keys::Scope;
use tributary_gateway::record::DocumentRecord;
use tributary_reports::InstitutionNames;

use crate::cell::{self, Cell, Tone};
use crate::explorer::show;
use crate::frame::{self, Live};
use crate::table::Table;
use crate::visit::{Failure, Outcome, Visit, encoded};

const PAGE_RECORDS: u32 = 50;
/// Fingerprints have no index, so a search looks at this many of the newest records.
const SEARCHED_RECORDS: u32 = 1_000;

pub async fn all(visit: Visit) -> Outcome {
    visit.require(Scope::Read)?;
    let page = visit.client.records(visit.parsed("before")?, PAGE_RECORDS).await?;
    let names = InstitutionNames::read(&visit.client).await?;
    let columns = ["Subject", "Newest document", "~>Documents", "~>Last entry"];
    let mut table = Table::new("Records", &columns);
    for record in &page.records {
        let shown = DocumentRecord::of(record, &names);
        table.push([
            cell::name(&shown.subject).linked(&url(&shown.subject)),
            cell::or_none(record.documents().next_back(), |it| status(it.status())),
            cell::number(shown.documents.len() as u64),
            cell::or_none(record.entries.last(), |it| cell::time(it.time)),
        ]);
    }
    let content = html! {
        h1 { "Records" }
        section {
            (table.or(html! { "No record yet. " (cell::command("tributary records add SUBJECT FILE")) }))
            @if let Some(next) = page.next { p { a href=(visit.with("before", next)) { "Older records" } } }
        }
    };
    show(&visit, "Records", Live::Always, Some(&table), &content)
}

pub async fn one(visit: Visit) -> Outcome {
    visit.require(Scope::Read)?;
    let names = InstitutionNames::read(&visit.client).await?;
    let record = find(&visit, &names, &visit.segment::<String>("subject")?).await?;
    let record = record.ok_or_else(|| Failure::not_found("This key may read no such record."))?;
    let shown = DocumentRecord::of(&record, &names);
    let mut documents = Table::new("Documents", &["SHA-256", "Status", "~Parties", "~>Added"]);
    for (it, named) in record.documents().zip(&shown.documents) {
        let parties = cell::prose(&named.in_words());
        documents.push([
            cell::id(it.fingerprint),
            status(it.status()),
            parties,
            cell::time(it.added),
        ]);
    }
    let mut entries = Table::new("Entries", &["Time", "By", "Entry", "Document", "~Needs"]);
    for (it, named) in record.entries.iter().zip(&shown.entries) {
        entries.push([
            cell::time(it.time),
            cell::name(&named.by),
            cell::text(named.kind),
            cell::id(it.document),
            cell::prose(&named.needs.join(", ")),
        ]);
    }
    let title = format!("Record {}", shown.subject);
    let proof = format!("/v1/records/{}/proof", encoded(&shown.subject));
    let content = html! {
        h1 { (title) }
        @if let Some(newest) = shown.documents.last() {
            p #outcome aria-live="polite" { "Its newest document is " (newest.in_words()) "." }
        }
        section { h2 { "Documents" } (documents) }
        section { h2 { "Entries" } (entries) }
        (frame::proof(&proof, "that these are all its entries"))
        (with_document())
    };
    let is_waiting = record.documents().any(|it| it.status() == DocumentStatus::Waiting);
    let live = if is_waiting { Live::Always } else { Live::Never };
    show(&visit, &title, live, Some(&entries), &content)
}

/// It follows a proof that has a fingerprint.
pub fn with_document() -> maud::Markup {
    html! { section {
        p.quiet { "To check your copy of the document too, add " code { "--document FILE" } "." }
    } }
}

/// Links to the records that have this subject or this fingerprint.
pub async fn search(visit: &Visit, text: &str) -> Outcome<Vec<Cell>> {
    let names = InstitutionNames::read(&visit.client).await?;
    let mut found = visit.client.records(None, SEARCHED_RECORDS).await?.records;
    let fingerprint = text.parse().ok();
    found.retain(|record| {
        record.subject.name.as_str() == text
            || record.additions().any(|it| Some(it.document) == fingerprint)
    });
    let named = find(visit, &names, text).await?;
    found.extend(named.filter(|named| found.iter().all(|it| it.subject != named.subject)));
    let subjects = found.iter().map(|record| DocumentRecord::of(record, &names).subject);
    Ok(subjects.map(|subject| cell::name(&subject).linked(&url(&subject))).collect())
}

async fn find(visit: &Visit, names: &InstitutionNames, text: &str) -> Outcome<Option<Record>> {
    let Ok(subject) = names.subject(text, visit.client.institution()) else { return Ok(None) };
    Ok(visit.client.prove_record(subject).await?.map(|proof| proof.record))
}

fn url(subject: &str) -> String {
    format!("/app/records/{}", encoded(subject))
}

fn status(status: DocumentStatus) -> Cell {
    let tone = match status {
        DocumentStatus::Confirmed => Tone::Good,
        DocumentStatus::Waiting => Tone::Waiting,
        DocumentStatus::Withdrawn => Tone::Bad,
    };
    cell::state(tone, status.as_str())
}
