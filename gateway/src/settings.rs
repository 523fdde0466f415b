//! The configuration file of a gateway.
//!
//! ```toml
//! client = "client.toml"
//! api_keys = "api-keys"
//! listen = "0.0.0.0:8443"
//!
//! [https]
//! certificate = "fullchain.pem"
//! key = "privkey.pem"
//!
//! [webhooks]
//! directory = "/var/lib/tributary/webhooks"
//! allow = ["10.1.0.0/16"]
//! ```

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

pub use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use tributary_service::settings::{Settings, SettingsError, resolve, resolve_key};

/// The file of a gateway, such as `/etc/tributary/gateway.toml`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GatewaySettings {
    /// The `client.toml` with which the gateway reaches the cluster, as a front-end or an auditor.
    pub client: PathBuf,
    /// The directory in which `tributary api keys create` stores the hashes of API keys.
    pub api_keys: PathBuf,
    /// The address of the HTTP API and the pages.
    pub listen: SocketAddr,
    /// The address for probes and metrics. If it is not set, the gateway serves none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http: Option<SocketAddr>,
    /// The cluster's `topology.toml`. With it, the operator's pages name the processes and read
    /// their metrics.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topology: Option<PathBuf>,
    /// A file with one customer's name on each line. With it, pages show names instead of ids.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub customer_names: Option<PathBuf>,
    /// The directory with the display names of `tributary names`, for the pages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub display_names: Option<PathBuf>,
    /// The governing key of the gateway's institution. With it, API keys with the scope `govern`
    /// propose and vote on the pages. If it is not set, the pages sign nothing. It can be a
    /// PKCS#11 URI.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub governing_key: Option<PathBuf>,
    /// The certificate for HTTPS. It is needed unless `listen` is a loopback address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub https: Option<HttpsFiles>,
    /// Switches webhooks on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub webhooks: Option<WebhookSettings>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WebhookSettings {
    /// The directory of the webhooks, their secrets and their progress. Gateways that share it
    /// share the work.
    pub directory: PathBuf,
    /// Networks that webhooks may reach beside the public addresses, also by plain HTTP.
    #[serde(default)]
    pub allow: Vec<IpNet>,
}

/// PEM files, from any authority that the callers trust.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HttpsFiles {
    /// The certificate chain as PEM, from any authority that the callers trust.
    pub certificate: PathBuf,
    /// The private key of that certificate, as PEM.
    pub key: PathBuf,
}

impl Settings for GatewaySettings {
    fn resolve_paths(&mut self, base: &Path) {
        resolve(base, &mut self.client);
        resolve(base, &mut self.api_keys);
        let optional = [&mut self.topology, &mut self.customer_names, &mut self.display_names];
        optional.into_iter().flatten().for_each(|path| resolve(base, path));
        if let Some(key) = &mut self.governing_key {
            resolve_key(base, key);
        }
        if let Some(webhooks) = &mut self.webhooks {
            resolve(base, &mut webhooks.directory);
        }
        if let Some(https) = &mut self.https {
            resolve(base, &mut https.certificate);
            resolve(base, &mut https.key);
        }
    }

    fn validate(&self) -> Result<(), SettingsError> {
        if self.https.is_some() || self.listen.ip().is_loopback() {
            return Ok(());
        }
        let reason = format!(
            "{} is not a loopback address, so it needs a certificate and a key for HTTPS",
            self.listen
        );
        Err(SettingsError::Invalid { key: "listen".to_owned(), reason })
    }
}
