//! A record with the names of its institutions, as the API, the command line and the pages show it.

use serde::Serialize;
use tributary_client::{
    AskError, Client, DocumentFingerprint, InstitutionEntry, InstitutionId, Record, RecordSubject,
};
use tributary_reports::times::iso;
use utoipa::ToSchema;

/// Each institution is called by its name, or by its number if the name could be misread.
pub struct InstitutionNames(pub Vec<InstitutionEntry>);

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

impl InstitutionNames {
    /// # Errors
    /// [`AskError`] if the registry cannot be read.
    pub async fn read(client: &Client) -> Result<Self, AskError> {
        client.institutions().await.map(Self)
    }

    /// By number or by name.
    ///
    /// # Errors
    /// A sentence, unless exactly one institution is called so.
    pub fn find(&self, text: &str) -> Result<InstitutionId, String> {
        let number = text.parse::<InstitutionId>().ok();
        let mut found =
            self.0.iter().filter(|it| number.map_or(it.name.as_str() == text, |id| it.id == id));
        match (found.next(), found.next()) {
            (Some(entry), None) => Ok(entry.id),
            (Some(_), Some(_)) => {
                Err(format!("several institutions are named {text}: give its number"))
            }
            (None, _) => Err(format!("there is no institution {text:?}")),
        }
    }

    /// Reads `OWNER/NAME`, or a `NAME` of the institution `own`.
    ///
    /// # Errors
    /// A sentence about the wrong part.
    pub fn subject(&self, text: &str, own: InstitutionId) -> Result<RecordSubject, String> {
        let wrong = |rule| format!("a subject is NAME or INSTITUTION/NAME, and {rule}");
        let (owner, name) = match text.split_once('/') {
            Some((owner, name)) => (self.find(owner).map_err(wrong)?, name),
            None => (own, text),
        };
        Ok(RecordSubject { owner, name: name.parse().map_err(|it| wrong(format!("the {it}")))? })
    }

    #[must_use]
    pub fn name(&self, id: InstitutionId) -> String {
        let name = self.0.iter().find(|it| it.id == id).map(|it| it.name.to_string());
        let is_clear = |name: &String| !name.contains(['/', ',']) && self.find(name) == Ok(id);
        name.filter(is_clear).unwrap_or_else(|| id.to_string())
    }

    #[must_use]
    pub fn show(&self, record: &Record) -> DocumentRecord {
        let names = |all: &[InstitutionId]| all.iter().map(|id| self.name(*id)).collect();
        let documents = record.documents().map(|it| RecordedDocument {
            fingerprint: it.fingerprint,
            status: it.status().as_str(),
            confirmed_by: names(&it.confirmed_by),
            waiting_for: names(&it.waiting_for),
            withdrawn_by: names(&it.withdrawn_by),
        });
        let entries = record.entries.iter().map(|it| RecordEntry {
            time: iso(it.time),
            by: self.name(it.by),
            kind: it.kind.as_str(),
            document: it.document,
            needs: names(&it.needs),
        });
        DocumentRecord {
            subject: format!("{}/{}", self.name(record.subject.owner), record.subject.name),
            documents: documents.collect(),
            entries: entries.collect(),
        }
    }
}

impl RecordedDocument {
    /// Its status with the parties that cause it, such as `waiting for bravo`.
    #[must_use]
    pub fn in_words(&self) -> String {
        match (&self.withdrawn_by[..], &self.waiting_for[..]) {
            ([], []) => format!("confirmed by {}", self.confirmed_by.join(", ")),
            ([], waiting) => format!("waiting for {}", waiting.join(", ")),
            (withdrawn, _) => format!("withdrawn by {}", withdrawn.join(", ")),
        }
    }
}
