//! `update` and `erase` of `customers` and `merchants`: the texts that the database has of an account.

use std::path::Path;

use anyhow::{Result, bail, ensure};
use clap::Args;
use serde_json::{Value, json};
use tributary_client::{AccountClass, AccountId, Client};
use tributary_database::names::{Change, Profile, display_name};
use tributary_database::texts::{Description, Metadata, parse_pair};
use tributary_reports::texts::{erase_customer, printable};

use super::customers::{book, profiles};
use super::find::{Found, Name};
use crate::exit::{WrongUsage, tell};
use crate::output::{Format, Rows, cells, print, print_line};

#[derive(Debug, Args)]
pub struct UpdateArguments {
    /// Its name or id.
    pub name: Name,
    /// What tables and pages call it. An empty text erases it.
    #[arg(long, value_name = "TEXT")]
    display_name: Option<String>,
    /// A note of your own. An empty text erases it.
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// Repeat it for each key. These replace all earlier metadata.
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_pair)]
    metadata: Vec<(String, String)>,
    /// Erase all metadata.
    #[arg(long, conflicts_with = "metadata")]
    no_metadata: bool,
}

impl UpdateArguments {
    pub fn change(self) -> Result<Change> {
        let has_metadata = self.no_metadata || !self.metadata.is_empty();
        let metadata = has_metadata.then(|| Metadata::of_pairs(self.metadata)).transpose();
        Ok(Change {
            display_name: text("--display-name", self.display_name, |it| display_name(&it))?,
            description: text("--description", self.description, Description::try_from)?,
            metadata: metadata.map_err(|rule| WrongUsage(format!("--metadata: {rule}")))?,
            sees_customers: None,
        })
    }
}

pub async fn update(
    client: &Client,
    root: &Path,
    found: &Found,
    change: Change,
    format: Format,
) -> Result<()> {
    if change == Change::default() {
        bail!(WrongUsage("say what to change, for example with --display-name".to_owned()));
    }
    check_own(client, found)?;
    if change.display_name == Some(None) {
        crate::database::open(root)?.check_erasure(found.id).await??;
    }
    let profile = book(client, root)?.change(found.id, found.label.parse().ok(), change).await?;
    let mut document = json!({ "name": found.label, "account": found.id });
    extend_json(&mut document, found.id, &profile);
    let mut rows = Rows::new(&["field", "value"]);
    rows.push(cells!["name", found.label.as_str()]);
    rows.push(cells!["display_name", profile.display_name.clone()]);
    for (field, value) in details(&profile) {
        rows.push(cells![field, value]);
    }
    print(format, &rows, &document)
}

pub async fn erase(client: &Client, root: &Path, found: &Found) -> Result<()> {
    check_own(client, found)?;
    let database = crate::database::open(root)?;
    database.check_erasure(found.id).await??;
    if found.id.class() == AccountClass::User {
        erase_customer(&database, found.id).await?;
    }
    book(client, root)?.erase(found.id).await?;
    tell(&format!("The texts of {} are erased.", found.id));
    if found.id.class() != AccountClass::User {
        tell("Its payments keep theirs. Erase those with `tributary payments erase --merchant`.");
    }
    Ok(())
}

/// Empty, after a warning, while the database is down.
pub async fn read(client: &Client, root: &Path, account: AccountId) -> Profile {
    profiles(client, root, &[account]).await.get(account).cloned().unwrap_or_default()
}

pub fn extend_json(document: &mut Value, account: AccountId, profile: &Profile) {
    document["name_text"] = json!(profile.name_as_sent());
    document["display_name"] = json!(profile.display_name);
    document["description"] = json!(profile.description);
    document["metadata"] = json!(profile.metadata);
    if account.class() == AccountClass::Hf {
        document["sees_customers"] = json!(profile.sees_customers);
    }
}

/// The first lines of `show`.
pub fn print_head(profile: &Profile) -> Result<()> {
    profile.display_name.as_ref().map_or(Ok(()), |text| print_line!("{text}"))?;
    details(profile).iter().try_for_each(|(field, value)| print_line!("{field}: {value}"))
}

fn details(profile: &Profile) -> Vec<(String, String)> {
    let description =
        profile.description.iter().map(|it| ("description".to_owned(), printable(it.as_str())));
    let pairs = profile.metadata.iter().flat_map(|it| it.iter());
    let metadata =
        pairs.map(|(key, value)| (format!("metadata {}", printable(key)), printable(value)));
    let switch = profile.sees_customers.then(|| ("sees_customers".to_owned(), "true".to_owned()));
    description.chain(metadata).chain(switch).collect()
}

fn check_own(client: &Client, found: &Found) -> Result<()> {
    ensure!(
        found.id.institution() == client.institution(),
        "{} belongs to another institution",
        found.label
    );
    Ok(())
}

fn text<T>(
    option: &str,
    given: Option<String>,
    parse: fn(String) -> Result<T, String>,
) -> Result<Option<Option<T>>, WrongUsage> {
    let parsed = given.map(|text| (!text.is_empty()).then(|| parse(text)).transpose());
    parsed.transpose().map_err(|rule| WrongUsage(format!("{option}: {rule}")))
}
