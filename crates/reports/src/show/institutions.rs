//! The names by which people call institutions.

use tributary_client::{AskError, Client, InstitutionEntry, InstitutionId, RecordSubject};
use tributary_verifier::words;

/// Each institution is called by its name, or by its number if the name could be misread.
pub struct InstitutionNames(pub Vec<InstitutionEntry>);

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
        words::find_institution(text, &self.0)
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
        words::institution(id, &self.0)
    }
}
