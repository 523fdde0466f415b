//! `api`: serves the HTTP API, and manages its keys.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::Result;
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use tributary_gateway::GatewaySettings;
use tributary_gateway::api_keys::{ApiKey, ApiKeys, Rights, Scope};
use tributary_gateway::settings::{HttpsFiles, IpNet, WebhookSettings};

use crate::cluster::layout::Layout;
use crate::connect::connect;
use crate::exit::tell;
use crate::names::{Name, find_merchant};
use crate::output::{self, Format, Rows, print_line};

#[derive(Debug, Subcommand)]
pub enum ApiCommand {
    /// Serve the API and the pages until Ctrl-C. As a service, use `run gateway`.
    Serve(ServeArguments),
    /// List the API keys, create one, or revoke one.
    #[command(subcommand)]
    Keys(KeysCommand),
    /// Write the API's description in OpenAPI 3.1.
    Openapi,
}

#[derive(Debug, Args)]
pub struct ServeArguments {
    /// Any other than a loopback address needs --certificate and --key.
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:8080")]
    listen: SocketAddr,
    /// The certificate chain for HTTPS, in PEM.
    #[arg(long, value_name = "FILE", requires = "key")]
    certificate: Option<PathBuf>,
    /// Its private key, in PEM.
    #[arg(long, value_name = "FILE", requires = "certificate")]
    key: Option<PathBuf>,
    /// Let webhooks reach this network, such as 127.0.0.0/8, beside public addresses.
    #[arg(long, value_name = "NETWORK")]
    allow_webhooks: Vec<IpNet>,
    /// Let API keys with the scope govern propose and vote on the pages, with this governing key.
    #[arg(long, value_name = "FILE")]
    governing_key: Option<PathBuf>,
}

#[derive(Debug, Subcommand)]
pub enum KeysCommand {
    /// List the keys with their rights.
    List,
    /// Create a key, and print it. It cannot be shown again.
    Create {
        /// What it is for.
        name: String,
        /// Any of pay, refund, read, admin, govern and settle, with commas between them.
        #[arg(long, value_delimiter = ',', required_unless_present = "merchant")]
        scopes: Vec<Scope>,
        /// The key reads this merchant, and nothing else.
        #[arg(long, conflicts_with = "scopes")]
        merchant: Option<Name>,
    },
    /// Revoke a key. The next request with it is refused.
    Revoke {
        /// Its id, or the key itself.
        key: String,
    },
}

impl ServeArguments {
    pub fn settings(self, root: &Path) -> GatewaySettings {
        let https = self.certificate.zip(self.key);
        let https = https.map(|(certificate, key)| HttpsFiles { certificate, key });
        GatewaySettings {
            https,
            governing_key: self.governing_key,
            ..local_settings(root, self.listen, self.allow_webhooks)
        }
    }
}

pub fn local_settings(root: &Path, listen: SocketAddr, allow: Vec<IpNet>) -> GatewaySettings {
    let layout = Layout::new(root);
    GatewaySettings {
        client: layout.client(),
        api_keys: layout.api_keys(),
        listen,
        http: None,
        topology: Some(layout.topology()),
        customer_names: Some(layout.customer_names()),
        display_names: Some(root.to_owned()),
        governing_key: None,
        https: None,
        webhooks: Some(WebhookSettings { directory: layout.webhooks(), allow }),
    }
}

pub async fn keys(root: &Path, command: KeysCommand, format: Format) -> Result<()> {
    let layout = Layout::new(root);
    anyhow::ensure!(layout.client().exists(), "{} holds no cluster", root.display());
    let keys = ApiKeys::new(&layout.api_keys());
    match command {
        KeysCommand::List => list(&keys.list()?, format),
        KeysCommand::Revoke { key } => print_line!("Key {} is revoked.", keys.revoke(&key)?),
        KeysCommand::Create { name, scopes, merchant } => {
            let rights = match merchant {
                Some(it) => {
                    Rights::Merchant(find_merchant(&connect(root).await?, root, &it).await?.id)
                }
                None => Rights::Scopes(scopes.into_iter().collect()),
            };
            let (key, text) = keys.create(&name, rights)?;
            if format == Format::Json {
                let mut shown = as_json(&key);
                shown["key"] = text.into();
                return print_line!("{shown:#}");
            }
            tell(&format!("Key {} is created. Store it now: it cannot be shown again.", key.id));
            print_line!("{text}")
        }
    }
}

fn list(keys: &[ApiKey], format: Format) -> Result<()> {
    let mut rows = Rows::new(&["id", "name", "rights", "created"]);
    for key in keys {
        let rights = match &key.rights {
            Rights::Scopes(scopes) => {
                scopes.iter().map(Scope::to_string).collect::<Vec<_>>().join(",")
            }
            Rights::Merchant(merchant) => format!("merchant {merchant}"),
        };
        rows.push(vec![key.id.clone(), key.name.clone(), rights, crate::times::iso(key.created)]);
    }
    output::print(format, &rows, &keys.iter().map(as_json).collect::<Vec<_>>())
}

fn as_json(key: &ApiKey) -> Value {
    json!({"id": key.id, "name": key.name, "rights": key.rights, "created": key.created})
}
