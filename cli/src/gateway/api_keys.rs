//! `api-keys`: lists, creates and revokes the keys of the HTTP API.

use std::io::{self, IsTerminal as _};
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use tributary_database::Database;
use tributary_gateway::api_keys::{ApiKey, KeyStore, Rights, Scope, id_of};
use tributary_gateway::webhooks;

use crate::accounts::names::{Name, find_merchant};
use crate::cluster::layout::Layout;
use crate::confirm::is_yes;
use crate::connect::connect;
use crate::exit::tell;
use crate::gateway::amount_limits::LimitArguments;
use crate::output::{self, Format, Rows, print_line};

#[derive(Debug, Subcommand)]
pub enum KeysCommand {
    /// List the keys with their rights.
    List,
    /// Show one key's rights.
    Show {
        /// Its id, or the key itself.
        id: String,
    },
    /// Create a key, and print it. It cannot be shown again.
    Create(CreateArguments),
    /// Revoke a key. Every gateway refuses it within seconds.
    Revoke {
        /// Its id, or the key itself.
        key: String,
        /// Also delete the webhooks that it has created. Otherwise a terminal asks.
        #[arg(long)]
        end_webhooks: bool,
        /// Let its webhooks go on, without asking.
        #[arg(long, conflicts_with = "end_webhooks")]
        keep_webhooks: bool,
    },
}

#[derive(Debug, Args)]
pub struct CreateArguments {
    /// What it is for.
    name: String,
    /// Any of pay, refund, read, accounts, deposit, withdraw, credit, admin, govern, settle, compliance,
    /// alerts and messages, with commas between them.
    #[arg(long, value_delimiter = ',', required_unless_present = "merchant")]
    scopes: Vec<Scope>,
    /// The key reads this merchant, and nothing else.
    #[arg(long, conflicts_with = "scopes")]
    merchant: Option<Name>,
    /// The merchant's key also refunds that merchant's payments.
    #[arg(long, requires = "merchant", conflicts_with = "scopes")]
    refunds: bool,
    #[command(flatten)]
    limits: LimitArguments,
}

pub async fn run(root: &Path, command: KeysCommand, format: Format) -> Result<()> {
    let layout = Layout::new(root);
    ensure!(layout.client().exists(), "{} holds no cluster", root.display());
    let database = crate::database::open(root)?;
    let store = KeyStore::new(&database, &layout.api_keys());
    match command {
        KeysCommand::List => list(&store.list().await?, None, format),
        KeysCommand::Show { id } => list(&store.list().await?, Some(id_of(&id)?), format),
        KeysCommand::Create(arguments) => create(root, &store, arguments, format).await,
        KeysCommand::Revoke { key, end_webhooks, keep_webhooks } => {
            let id = id_of(&key)?;
            let revoked = store.revoke(id).await.and_then(|warning| match warning {
                Some(warning) => {
                    anyhow::bail!("key {id} is revoked in the database, but {warning}")
                }
                None => print_line!("Key {id} is revoked."),
            });
            // The webhooks of a leaked key must end even if the revocation has failed.
            let (directory, should_ask) = (layout.webhooks(), revoked.is_ok() && !keep_webhooks);
            if end_webhooks || (should_ask && offer_to_end(&database, &directory, id).await?) {
                return match (revoked, end(&database, &directory, id).await) {
                    (Err(first), Err(second)) => anyhow::bail!("{first:#}; {second:#}"),
                    (revoked, ended) => revoked.and(ended),
                };
            }
            revoked
        }
    }
}

async fn end(database: &Database, directory: &Path, id: &str) -> Result<()> {
    let ended =
        webhooks::end_of_key(database, directory, id).await.context("its webhooks may go on")?;
    ended.iter().try_for_each(|it| print_line!("Webhook {} to {} is ended.", it.id, it.url))
}

async fn create(
    root: &Path,
    store: &KeyStore,
    arguments: CreateArguments,
    format: Format,
) -> Result<()> {
    let CreateArguments { name, scopes, merchant, refunds, limits } = arguments;
    let limits = limits.resolve(root).await?;
    ensure!(
        limits.is_empty() || !scopes.contains(&Scope::Settle),
        "--limit does not apply to wires: give the scope settle a key of its own"
    );
    let rights = match merchant {
        Some(it) => {
            Rights::of_merchant(find_merchant(&connect(root).await?, root, &it).await?.id, refunds)
        }
        None => Rights::Scopes(scopes.into_iter().collect()),
    };
    let (key, text) = ApiKey::generate(&name, rights, limits);
    store.add(&key, None).await?;
    if format == Format::Json {
        let mut shown = as_json(&key);
        shown["key"] = text.into();
        return print_line!("{shown:#}");
    }
    tell(&format!("Key {} is created. Store it now: it cannot be shown again.", key.id));
    print_line!("{text}")
}

/// Names the key's webhooks. `true` if a person at a terminal wants them ended.
async fn offer_to_end(database: &Database, directory: &Path, id: &str) -> Result<bool> {
    let all = webhooks::of_key(database, directory, id).await.unwrap_or_else(|error| {
        tell(&format!("warning: it may have webhooks, which go on: {error:#}"));
        Vec::new()
    });
    if all.is_empty() {
        return Ok(false);
    }
    for webhook in all {
        tell(&format!("Its webhook {} still sends events to {}", webhook.id, webhook.url));
    }
    if !io::stdin().is_terminal() || !io::stderr().is_terminal() {
        tell(&format!("To end them: tributary api-keys revoke {id} --end-webhooks"));
        return Ok(false);
    }
    is_yes("Type yes to end them too.")
}

fn list(keys: &[ApiKey], wanted: Option<&str>, format: Format) -> Result<()> {
    let mut rows = Rows::new(&["id", "name", "rights", "created"]);
    for key in keys {
        let mut rights = match &key.rights {
            Rights::Scopes(scopes) => {
                scopes.iter().map(Scope::to_string).collect::<Vec<_>>().join(",")
            }
            Rights::Merchant(merchant) => format!("merchant {merchant}"),
            Rights::RefundingMerchant(merchant) => format!("merchant {merchant}, refunds"),
        };
        rights.extend(
            key.limits
                .iter()
                .map(|(currency, limit)| format!(", up to {limit} minor units of {currency}")),
        );
        rows.push(vec![key.id.clone(), key.name.clone(), rights, crate::times::iso(key.created)]);
    }
    let documents: Vec<_> = keys.iter().map(as_json).collect();
    output::print_all_or_one(format, rows, &documents, &["id"], wanted)
}

fn as_json(key: &ApiKey) -> Value {
    json!({"id": key.id, "name": key.name, "rights": key.rights, "limits": key.limits, "created": key.created})
}
