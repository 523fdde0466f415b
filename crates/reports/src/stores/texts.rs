//! The texts of payments, as gateway and command line store, show and erase them.

mod sent;
mod upkeep;

use std::time::Duration;

use serde_json::{Value, json};
use tributary_client::Payment;
use tributary_database::texts::{Subject, Texts};
use tributary_database::{Database, Error};

pub use self::sent::{SentTexts, execution_of, has_executed, request_has_executed};
pub use self::upkeep::{TextError, erase_customer, erase_merchant, erase_payment, sweep};
use crate::Cell;

/// After this a read goes on without texts.
pub const READ_TIME_MAX: Duration = Duration::from_secs(3);
/// Those of [`named_cells`].
pub const COLUMNS: [&str; 4] = ["reference_text", "description", "metadata", "texts"];

/// One entry for each payment. If the database does not answer, each says so.
pub async fn read(database: &Database, payments: &[Payment]) -> Vec<Texts> {
    let subjects: Vec<_> = payments.iter().map(Subject::from).collect();
    read_within(database, &subjects, READ_TIME_MAX).await
}

pub async fn read_within(database: &Database, subjects: &[Subject], time: Duration) -> Vec<Texts> {
    let read = tokio::time::timeout(time, Box::pin(database.texts(subjects))).await;
    read.unwrap_or(Err(Error::Late(time))).unwrap_or_else(|error| {
        tracing::debug!(%error, "texts are missing");
        subjects.iter().map(|it| Texts::missing(&it.reference)).collect()
    })
}

/// For a terminal or XML: a blank stands for each character that could control them.
pub fn printable(text: &str) -> String {
    let is_unfit = |it: char| {
        it.is_control()
            || matches!(it, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{fffe}' | '\u{ffff}')
    };
    text.replace(is_unfit, " ")
}

/// The reference as people know it.
pub fn shown_reference(payment: &Payment, texts: &Texts) -> String {
    texts.reference_text.as_deref().map_or_else(|| payment.reference.to_string(), printable)
}

pub fn named_cells(texts: &Texts) -> impl Iterator<Item = (&'static str, Cell)> + use<> {
    let cells: [Cell; 4] = [
        texts.reference_text.clone().into(),
        texts.description.as_ref().map(|it| it.as_str()).into(),
        texts.metadata.as_ref().map(|it| json!(it).to_string()).into(),
        state(texts).into(),
    ];
    COLUMNS.into_iter().zip(cells)
}

/// Adds a field for each of [`COLUMNS`], and `withdrawal` for a booking of one.
pub fn add_to(object: &mut Value, texts: &Texts) {
    object["reference_text"] = json!(texts.reference_text);
    object["description"] = json!(texts.description);
    object["metadata"] = json!(texts.metadata);
    object["texts"] = json!(state(texts));
    if let Some(withdrawal) = &texts.withdrawal {
        object["withdrawal"] = json!(withdrawal.id);
    }
}

fn state(texts: &Texts) -> Option<&'static str> {
    texts.is_missing.then_some("missing").or(texts.is_erased.then_some("erased"))
}
