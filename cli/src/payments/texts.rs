//! The texts of payments: `--description` and `--metadata`, their output, and `payments erase`.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use serde_json::json;
use tokio::time::timeout;
use tributary_client::{Client, Done, PayError, Payment, PaymentId, Request};
use tributary_database::texts::{Description, Metadata, Spool, Texts, parse_pair};
use tributary_reports::texts::{self, READ_TIME_MAX, SentTexts, printable};

use crate::accounts::names::{Name, find_customer, find_merchant};
use crate::connect::connect;
use crate::database::open;
use crate::exit::{WrongUsage, tell};
use crate::output::{Format, Rows, print};

pub const MISSING: &str = "warning: texts are missing, because the database does not answer: see `tributary database status`";
/// As in the HTTP API.
const REFERENCE_CHARACTERS_MAX: usize = 255;
/// After this, a long reference stays in its file for a gateway or the next command.
const STORE_TIME_MAX: Duration = Duration::from_secs(2);
/// Each read has its own time limit.
const READ_PAYMENTS_MAX: usize = 1_000;

#[derive(Debug, Args)]
pub struct TextOptions {
    /// What it is for, in up to 1,000 characters. The database keeps it, and no block.
    #[arg(long, value_name = "TEXT")]
    description: Option<Description>,
    /// A value of your own, by which you can find it. Give it up to 50 times.
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_pair)]
    metadata: Vec<(String, String)>,
}

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub struct EraseArguments {
    /// The id of a payment, hold or split.
    id: Option<PaymentId>,
    /// Erase the texts of all payments from and to this customer.
    #[arg(long)]
    customer: Option<Name>,
    /// Erase the texts of all requests from and to this merchant, executed or not.
    #[arg(long)]
    merchant: Option<Name>,
}

impl TextOptions {
    /// For one submission.
    pub fn sent(&self, reference: Option<&str>) -> Result<SentTexts> {
        let metadata = Metadata::of_pairs(self.metadata.iter().cloned());
        let metadata = metadata.map_err(|rule| WrongUsage(format!("--metadata: {rule}")))?;
        Ok(SentTexts::new(reference, self.description.as_ref(), Some(&metadata)))
    }
}

pub fn parse_reference(text: &str) -> Result<String, String> {
    match text.chars().count() {
        ..=REFERENCE_CHARACTERS_MAX => Ok(text.to_owned()),
        count => Err(format!("it has {count} characters, and may have {REFERENCE_CHARACTERS_MAX}")),
    }
}

/// Call it before the request is sent, and send nothing after an error.
pub async fn store(
    client: &Client,
    root: &Path,
    sent: &SentTexts,
    request: &Request,
) -> Result<()> {
    if !sent.is_attached(request) {
        if let Some(text) = sent.long_reference(request.payment())
            && let Err(error) = open(root).and_then(|it| Ok(Spool::new(it).append(&[text])?))
        {
            tell(&format!("warning: only the hash of the reference is kept: {error:#}"));
        }
    } else if !texts::request_has_executed(client, request).await? {
        let written = async { anyhow::Ok(open(root)?.write_texts(&sent.before(request)).await?) };
        written.await.context(NotStored)?;
    }
    Ok(())
}

#[derive(Debug, thiserror::Error)]
#[error("the description and the metadata cannot be stored")]
pub struct NotStored;

/// Call it with the result. What it fails to do, a gateway does later.
pub async fn finish(
    root: &Path,
    sent: &SentTexts,
    request: &Request,
    result: &Result<Done, PayError>,
) {
    let finished = async {
        let execution = texts::execution_of(request.payment().id, result);
        if let Some(execution) = execution.filter(|_| sent.is_attached(request)) {
            timeout(READ_TIME_MAX, open(root)?.write_texts(&sent.after(request, execution)))
                .await??;
        } else if sent.long_reference(request.payment()).is_some() {
            timeout(STORE_TIME_MAX, Spool::new(open(root)?).drain()).await??;
        }
        anyhow::Ok(())
    };
    if let Err(error) = Box::pin(finished).await {
        tell(&format!(
            "warning: the texts are kept, but the database is not up to date: {error:#}"
        ));
    }
}

/// Stores the references that wait in files. Returns whether some may still wait.
pub async fn catch_up(database: &tributary_database::Database) -> bool {
    timeout(READ_TIME_MAX, Spool::new(database.clone()).drain()).await != Ok(Ok(()))
}

/// One entry for each payment. It warns if they are missing.
pub async fn of_all(root: &Path, payments: &[Payment]) -> Vec<Texts> {
    let mut all = Vec::<Texts>::with_capacity(payments.len());
    match open(root) {
        Ok(database) => {
            catch_up(&database).await;
            for some in payments.chunks(READ_PAYMENTS_MAX) {
                if all.last().is_none_or(|it| !it.is_missing) {
                    all.extend(texts::read(&database, some).await);
                }
            }
        }
        Err(error) => tell(&format!("warning: {error:#}")),
    }
    let unread = &payments[all.len()..];
    all.extend(unread.iter().map(|it| Texts::missing(&it.reference)));
    if all.last().is_some_and(|it| it.is_missing) {
        tell(MISSING);
    }
    all
}

pub async fn of_one(root: &Path, payment: Option<Payment>) -> Texts {
    Box::pin(of_all(root, payment.as_slice())).await.pop().unwrap_or_default()
}

/// Says what a table has no room for.
pub fn tell_of(texts: &Texts, format: Format) {
    if format != Format::Table {
        return;
    }
    if let Some(text) = texts.reference_text.as_ref().filter(|it| it.len() > 16 || !it.is_ascii()) {
        tell(&format!("Reference: {}", printable(text)));
    }
    if let Some(text) = &texts.description {
        tell(&format!("Description: {}", printable(text.as_str())));
    }
    for (key, value) in texts.metadata.iter().flat_map(|it| it.iter()) {
        tell(&printable(&format!("Metadata: {key}={value}")));
    }
    if let Some(it) = &texts.withdrawal {
        let state = if it.is_owed { "owed to the account" } else { it.state.as_str() };
        tell(&format!("The withdrawal {} is {state}.", it.id));
    }
    if texts.is_erased {
        tell("Texts of it were erased.");
    }
}

pub async fn erase(root: &Path, arguments: &EraseArguments, format: Format) -> Result<()> {
    let (client, database) = (connect(root).await?, open(root)?);
    let again = "the erasure is not complete: repeat the command";
    let (what, id) = if let Some(name) = &arguments.customer {
        // The account of another institution's customer cannot be read.
        let customer = match name.foreign_id(&client) {
            Some(id) => id,
            None => find_customer(&client, root, name).await?.id,
        };
        database.check_erasure(customer).await.context(again)??;
        texts::erase_customer(&database, customer).await.context(again)?;
        ("customer", customer.to_string())
    } else if let Some(name) = &arguments.merchant {
        let merchant = find_merchant(&client, root, name).await?.id;
        database.check_erasure(merchant).await.context(again)??;
        Box::pin(texts::erase_merchant(&client, &database, merchant)).await.context(again)?;
        ("merchant", merchant.to_string())
    } else {
        let id = arguments.id.context("give an id, --customer or --merchant")?;
        let is_known = texts::erase_payment(&client, &database, id).await.context(again)?;
        ensure!(is_known, "no payment and no text has the id {id}");
        ("payment", id.to_string())
    };
    let mut rows = Rows::new(&["texts", "of", "id"]);
    rows.push(vec!["erased", what, &id]);
    print(format, &rows, &json!({ "texts": "erased", "of": what, "id": id }))
}
