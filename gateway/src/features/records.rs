//! A record with the names of its institutions, as the API, the command line and the pages show it.

pub(crate) mod routes;

use serde::Serialize;
use tributary_client::{DocumentFingerprint, InstitutionId, Record};
use tributary_reports::InstitutionNames;
use tributary_reports::times::iso;
use utoipa::ToSchema;

#[derive(Serialize, ToSchema)]
pub struct DocumentRecord {
    /// `OWNER/NAME`.
    pub subject: String,
    /// Oldest first.
    pub documents: Vec<RecordedDocument>,
    /// All of them, oldest first.
    pub entries: Vec<RecordEntry>,
}

#[derive(Serialize, ToSchema)]
pub struct RecordedDocument {
    #[schema(value_type = String)]
    pub fingerprint: DocumentFingerprint,
    /// `waiting`, `confirmed` by all parties, or `withdrawn` by one of them.
    pub status: &'static str,
    /// The owner confirms a document by adding it.
    pub confirmed_by: Vec<String>,
    pub waiting_for: Vec<String>,
    pub withdrawn_by: Vec<String>,
}

#[derive(Serialize, ToSchema)]
pub struct RecordEntry {
    #[schema(format = DateTime)]
    pub time: String,
    /// An institution.
    pub by: String,
    /// `added`, `confirmed` or `withdrawn`.
    pub kind: &'static str,
    #[schema(value_type = String)]
    pub document: DocumentFingerprint,
    /// For `added`: the other institutions that must confirm it.
    pub needs: Vec<String>,
}

impl DocumentRecord {
    #[must_use]
    pub fn of(record: &Record, institutions: &InstitutionNames) -> Self {
        let names = |all: &[InstitutionId]| all.iter().map(|id| institutions.name(*id)).collect();
        let documents = record.documents().map(|it| RecordedDocument {
            fingerprint: it.fingerprint,
            status: it.status().as_str(),
            confirmed_by: names(&it.confirmed_by),
            waiting_for: names(&it.waiting_for),
            withdrawn_by: names(&it.withdrawn_by),
        });
        let entries = record.entries.iter().map(|it| RecordEntry {
            time: iso(it.time),
            by: institutions.name(it.by),
            kind: it.kind.as_str(),
            document: it.document,
            needs: names(&it.needs),
        });
        Self {
            subject: format!("{}/{}", institutions.name(record.subject.owner), record.subject.name),
            documents: documents.collect(),
            entries: entries.collect(),
        }
    }
}

impl RecordedDocument {
    /// Its status with the parties that cause it, such as `waiting for bravo`.
    #[must_use]
    pub fn in_words(&self) -> String {
        tributary_verifier::words::document(
            &self.confirmed_by,
            &self.waiting_for,
            &self.withdrawn_by,
        )
    }
}
