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

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

pub use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use tributary_database::index::Retention;
use tributary_objects::Location;
use tributary_reports::times::DAY_MS;
use tributary_screening::{THRESHOLD_DEFAULT, THRESHOLD_MIN};
use tributary_service::settings::{Settings, SettingsError, resolve, resolve_key};

use crate::limits::IDLE_SECONDS_MAX;

// The page of settings is generated from numbers in this crate.
const INDEX_DAYS: u32 = 400;
const INDEX_EVENTS_MAX: u64 = 100_000_000;
const MISSES_PER_HOUR_MAX: u32 = 1_000;
const ISO_TIMEOUT_SECONDS: u32 = 3_600;
const SCREENING_THRESHOLD: u8 = 85;
const _: () = assert!(SCREENING_THRESHOLD == THRESHOLD_DEFAULT);
const _: () = assert!(
    INDEX_DAYS == Retention::DEFAULT.days && INDEX_EVENTS_MAX == Retention::DEFAULT.events_max
);

/// The file of a gateway, such as `/etc/tributary/gateway.toml`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GatewaySettings {
    /// The `client.toml` with which the gateway reaches the cluster, as a front-end or an auditor.
    pub client: PathBuf,
    /// The directory in which `tributary api-keys create` stores the hashes of API keys.
    pub api_keys: PathBuf,
    /// The address of the HTTP API and the pages.
    pub listen: SocketAddr,
    /// The address for probes and metrics. If it is not set, the gateway serves none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http: Option<SocketAddr>,
    /// How long a connection stays open without a request. It must be longer than a load balancer
    /// keeps its idle connections. If it is not set, it is 30. The most is 7,200.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idle_timeout_seconds: Option<u32>,
    /// The cluster's `topology.toml`. With it, the operator's pages name the processes and read
    /// their metrics.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topology: Option<PathBuf>,
    /// The `customer-names.txt` of earlier releases, which the gateway takes into the database. If
    /// it is not set, it is looked for beside `client`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub customer_names: Option<PathBuf>,
    /// The directory with the `display-names.tsv` of earlier releases, which is treated alike.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub display_names: Option<PathBuf>,
    /// The governing key of the gateway's institution. With it, API keys with the scope `govern`
    /// propose and vote on the pages. If it is not set, the pages sign nothing. It can be a
    /// PKCS#11 URI.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub governing_key: Option<PathBuf>,
    /// How long known API keys and sessions are accepted while the database is down. If it is not
    /// set, it is 3,600. The least is 5.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub api_key_grace_seconds: Option<u32>,
    /// How long the log of acts is kept. If it is not set, it is 400.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acts_retention_days: Option<u32>,
    /// How long the references, descriptions and metadata of payments are kept. If it is not set,
    /// they stay until they are erased. The least is 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub texts_retention_days: Option<u32>,
    /// The directory or bucket to which an observer writes alerts. If it is not set, this gateway
    /// fetches none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alerts: Option<Location>,
    /// The certificate for HTTPS. It is needed unless `listen` is a loopback address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub https: Option<HttpsFiles>,
    /// Switches webhooks on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub webhooks: Option<WebhookSettings>,
    /// Lets the gateway answer other institutions' checks of payees, from the display names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub payee_checks: Option<PayeeCheckSettings>,
    /// Switches ISO 20022 on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub iso20022: Option<Iso20022Settings>,
    /// Switches live screening on: a sanctions hit freezes its account or stops its transfer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub screening: Option<ScreeningSettings>,
    /// The index of payments.
    #[serde(default, skip_serializing_if = "IndexSettings::is_default")]
    pub index: IndexSettings,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct IndexSettings {
    /// With `false`, the gateway neither writes nor reads the index.
    pub enabled: bool,
    /// The index keeps payments for this many days.
    pub retention_days: u32,
    /// Beyond this many events, the index drops the oldest.
    pub events_max: u64,
}

impl Default for IndexSettings {
    fn default() -> Self {
        Self { enabled: true, retention_days: INDEX_DAYS, events_max: INDEX_EVENTS_MAX }
    }
}

impl IndexSettings {
    fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WebhookSettings {
    /// The directory through which gateways on SQLite share the webhooks. With PostgreSQL, webhooks
    /// in it are taken over, and it need not exist.
    #[serde(default = "default_webhooks")]
    pub directory: PathBuf,
    /// Networks that webhooks may reach beside the public addresses, also by plain HTTP.
    #[serde(default)]
    pub allow: Vec<IpNet>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PayeeCheckSettings {
    /// After so many checks without a match, an institution gets no answers for the rest of the hour.
    pub misses_per_hour_max: u32,
    /// With `true`, a match tells the payer to ask for an approval first.
    pub needs_approval: bool,
}

impl Default for PayeeCheckSettings {
    fn default() -> Self {
        Self { misses_per_hour_max: MISSES_PER_HOUR_MAX, needs_approval: false }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Iso20022Settings {
    /// The institution of each BIC or member id, such as `{ BRAVGB2L = "bravo" }`.
    #[serde(default)]
    pub agents: BTreeMap<String, String>,
    /// For so long, the gateway tries to pay an order. If it is not set, it is 3,600. The most is 86,400.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout_seconds: Option<u32>,
    /// Takes transfers without a UETR, and derives it from their `TxId`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub derive_uetr: bool,
}

impl Iso20022Settings {
    pub(crate) fn timeout_ms(&self) -> u64 {
        u64::from(self.timeout_seconds.unwrap_or(ISO_TIMEOUT_SECONDS)) * 1_000
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ScreeningSettings {
    /// The files or folders of the sanctions lists. There must be one. Changed files are read again.
    #[serde(default)]
    pub lists: Vec<PathBuf>,
    /// The lowest score of a hit, from 60 to 100.
    pub threshold: u8,
    /// A list that is older than this raises an alert.
    pub stale_days: u32,
    /// With `false`, an account stays frozen after its hits are dismissed, until someone reopens it.
    pub reopens: bool,
}

impl Default for ScreeningSettings {
    fn default() -> Self {
        Self { lists: Vec::new(), threshold: SCREENING_THRESHOLD, stale_days: 30, reopens: true }
    }
}

impl ScreeningSettings {
    fn validate(&self) -> Result<(), SettingsError> {
        let (key, reason) = if self.lists.is_empty() {
            ("lists", "it must name a file or folder".to_owned())
        } else if !(THRESHOLD_MIN..=100).contains(&self.threshold) {
            ("threshold", format!("it must be from {THRESHOLD_MIN} to 100"))
        } else if self.stale_days == 0 {
            ("stale_days", "it must be at least 1".to_owned())
        } else {
            return Ok(());
        };
        Err(SettingsError::Invalid { key: format!("screening.{key}"), reason })
    }
}

fn default_webhooks() -> PathBuf {
    "webhooks".into()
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
        self.alerts = self.alerts.as_ref().map(|store| store.relative_to(base));
        if let Some(webhooks) = &mut self.webhooks {
            resolve(base, &mut webhooks.directory);
        }
        if let Some(screening) = &mut self.screening {
            screening.lists.iter_mut().for_each(|path| resolve(base, path));
        }
        if let Some(https) = &mut self.https {
            resolve(base, &mut https.certificate);
            resolve(base, &mut https.key);
        }
    }

    fn validate(&self) -> Result<(), SettingsError> {
        for (key, value, least) in [
            ("index.retention_days", Some(self.index.retention_days.into()), 1),
            ("index.events_max", Some(self.index.events_max), 1),
            ("api_key_grace_seconds", self.api_key_grace_seconds.map(u64::from), 5),
            ("acts_retention_days", self.acts_retention_days.map(u64::from), 1),
            ("texts_retention_days", self.texts_retention_days.map(u64::from), 3),
        ] {
            if value.is_some_and(|it: u64| it < least) {
                let reason = format!("it must be at least {least}");
                return Err(SettingsError::Invalid { key: key.to_owned(), reason });
            }
        }
        if self.idle_timeout_seconds.is_some_and(|it| !(1..=IDLE_SECONDS_MAX).contains(&it)) {
            let reason = format!("it must be from 1 to {IDLE_SECONDS_MAX}");
            return Err(SettingsError::Invalid { key: "idle_timeout_seconds".to_owned(), reason });
        }
        if self.iso20022.as_ref().is_some_and(|it| !(1..=DAY_MS).contains(&it.timeout_ms())) {
            let (key, reason) = ("iso20022.timeout_seconds", "it must be from 1 to 86400");
            return Err(SettingsError::Invalid { key: key.to_owned(), reason: reason.to_owned() });
        }
        self.screening.iter().try_for_each(ScreeningSettings::validate)?;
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
