//! `api`: serves the HTTP API.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use tributary_gateway::GatewaySettings;
use tributary_gateway::settings::{HttpsFiles, IndexSettings, IpNet, WebhookSettings};
use tributary_objects::Location;

use crate::api_keys::KeysCommand;
use crate::cluster::layout::Layout;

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
    /// Fetch alerts from this directory or bucket. By default from DIR/alerts, if that exists.
    #[arg(long, value_name = "STORE")]
    alerts: Option<Location>,
    /// Neither write nor read the index of payments.
    #[arg(long)]
    no_index: bool,
    /// Serve the HTTP API without the pages.
    #[arg(long)]
    pub no_pages: bool,
}

impl ServeArguments {
    pub fn settings(self, root: &Path) -> GatewaySettings {
        let https = self.certificate.zip(self.key);
        let https = https.map(|(certificate, key)| HttpsFiles { certificate, key });
        GatewaySettings {
            https,
            index: IndexSettings { enabled: !self.no_index, ..IndexSettings::default() },
            governing_key: self.governing_key,
            alerts: self.alerts.or_else(|| local_alerts(root)),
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
        api_key_grace_seconds: None,
        acts_retention_days: None,
        texts_retention_days: None,
        alerts: None,
        index: IndexSettings::default(),
        https: None,
        webhooks: Some(WebhookSettings { directory: layout.webhooks(), allow }),
    }
}

/// The store that `cluster up --alerts` has made.
pub fn local_alerts(root: &Path) -> Option<Location> {
    Some(Layout::new(root).alerts()).filter(|it| it.is_dir()).map(Location::Directory)
}
