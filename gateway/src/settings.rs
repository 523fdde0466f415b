//! The configuration file of a gateway.
//!
//! ```toml
//! client = "client.toml"       # a front-end's or an auditor's
//! api_keys = "api-keys"        # the directory of `tributary api keys`
//! listen = "0.0.0.0:8443"
//! http = "127.0.0.1:8109"      # optional: health checks and metrics
//! topology = "topology.toml"   # optional: pages then name the processes, and read their metrics
//! customer_names = "names"     # optional: one on each line. Pages then show names instead of ids
//! display_names = "."          # optional: the directory of `tributary names`
//!
//! [https]                      # optional if `listen` is a loopback address
//! certificate = "fullchain.pem"
//! key = "privkey.pem"
//!
//! [webhooks]                   # optional
//! directory = "/var/lib/tributary/webhooks"
//! allow = ["10.1.0.0/16"]      # optional: networks beside the public ones
//! ```

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

pub use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use tributary_service::settings::{Settings, SettingsError, resolve};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GatewaySettings {
    pub client: PathBuf,
    pub api_keys: PathBuf,
    pub listen: SocketAddr,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http: Option<SocketAddr>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topology: Option<PathBuf>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub customer_names: Option<PathBuf>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub display_names: Option<PathBuf>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub https: Option<HttpsFiles>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub webhooks: Option<WebhookSettings>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WebhookSettings {
    pub directory: PathBuf,
    /// Webhooks may reach these networks, also by plain HTTP.
    #[serde(default)]
    pub allow: Vec<IpNet>,
}

/// PEM files, from any authority that the callers trust.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HttpsFiles {
    pub certificate: PathBuf,
    pub key: PathBuf,
}

impl Settings for GatewaySettings {
    fn resolve_paths(&mut self, base: &Path) {
        resolve(base, &mut self.client);
        resolve(base, &mut self.api_keys);
        let optional = [&mut self.topology, &mut self.customer_names, &mut self.display_names];
        optional.into_iter().flatten().for_each(|path| resolve(base, path));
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
