//! `api`: serves the HTTP API.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use tributary_gateway::GatewaySettings;
use tributary_gateway::settings::{
    HttpsFiles, IndexSettings, IpNet, Iso20022Settings, PayeeCheckSettings, ScreeningSettings,
    WebhookSettings,
};
use tributary_objects::Location;

use crate::cluster::layout::Layout;

#[derive(Debug, Subcommand)]
pub enum ApiCommand {
    /// Serve the API and the dashboard until Ctrl-C. As a service, use `run gateway`.
    Serve(Box<ServeArguments>),
    /// Write the API's description in OpenAPI 3.1.
    Openapi,
}

#[derive(Debug, Args)]
pub struct ServeArguments {
    /// Any other than a loopback address needs --certificate and --tls-key-file.
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:8080")]
    listen: SocketAddr,
    /// The certificate chain for HTTPS, in PEM.
    #[arg(long, value_name = "FILE", requires = "key")]
    certificate: Option<PathBuf>,
    /// Its private key, in PEM.
    #[arg(long = "tls-key-file", alias = "key", value_name = "FILE", requires = "certificate")]
    key: Option<PathBuf>,
    /// Let webhooks reach this network, such as 127.0.0.0/8, beside public addresses.
    #[arg(long, value_name = "NETWORK")]
    allow_webhooks: Vec<IpNet>,
    /// Let API keys with the scope govern propose and vote on the dashboard, with this governing key.
    #[arg(long, value_name = "FILE")]
    governing_key: Option<PathBuf>,
    /// Fetch alerts from this directory or bucket. By default from DIR/alerts, if that exists.
    #[arg(long, value_name = "STORE")]
    alerts: Option<Location>,
    /// Answer other institutions' checks of payees, from the display names.
    #[arg(long)]
    payee_checks: bool,
    /// Demand that a payer asks on the topic payment.approve before it pays by address.
    #[arg(long, requires = "payee_checks")]
    approve_payments: bool,
    /// Take and deliver ISO 20022 messages.
    #[arg(long)]
    iso20022: bool,
    /// The institution of a BIC or member id in those, such as BRAVGB2L=bravo.
    #[arg(long, value_name = "ID=INSTITUTION", requires = "iso20022", value_parser = parse_agent)]
    agent: Vec<(String, String)>,
    /// Take transfers without a UETR, and derive it from their TxId.
    #[arg(long, requires = "iso20022")]
    derive_uetr: bool,
    /// Screen accounts and transfers against this sanctions list, or folder of lists. A hit stops them.
    #[arg(long, value_name = "PATH")]
    screen: Vec<PathBuf>,
    /// Neither write nor read the index of payments.
    #[arg(long)]
    no_index: bool,
    /// Serve the HTTP API without the dashboard.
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
            payee_checks: self.payee_checks.then(|| PayeeCheckSettings {
                needs_approval: self.approve_payments,
                ..PayeeCheckSettings::default()
            }),
            iso20022: self.iso20022.then(|| Iso20022Settings {
                agents: self.agent.into_iter().collect(),
                timeout_seconds: None,
                derive_uetr: self.derive_uetr,
            }),
            screening: (!self.screen.is_empty())
                .then(|| ScreeningSettings { lists: self.screen, ..ScreeningSettings::default() }),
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
        idle_timeout_seconds: None,
        topology: Some(layout.topology()),
        customer_names: Some(layout.customer_names()),
        display_names: Some(root.to_owned()),
        governing_key: None,
        api_key_grace_seconds: None,
        acts_retention_days: None,
        texts_retention_days: None,
        alerts: None,
        payee_checks: None,
        iso20022: None,
        screening: None,
        index: IndexSettings::default(),
        https: None,
        webhooks: Some(WebhookSettings { directory: layout.webhooks(), allow }),
    }
}

/// The store that `cluster up --alerts` has made.
pub fn local_alerts(root: &Path) -> Option<Location> {
    Some(Layout::new(root).alerts()).filter(|it| it.is_dir()).map(Location::Directory)
}

fn parse_agent(text: &str) -> Result<(String, String), &'static str> {
    let parts = text.split_once('=').filter(|(id, name)| !id.is_empty() && !name.is_empty());
    parts.map(|(id, name)| (id.to_owned(), name.to_owned())).ok_or("write it as BRAVGB2L=bravo")
}
