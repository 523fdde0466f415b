//! The configuration of an observer.
//!
//! ```toml
//! name = "observer"
//! genesis = "genesis.json"
//! topology = "topology.toml"
//! data_dir = "/var/lib/tributary/observer"
//! warehouse = "/var/lib/tributary/warehouse"
//!
//! [tls]
//! ca = "ca.pem"
//! certificate = "certificate.pem"
//! key = "key.pem"
//! ```

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tributary_host::config::PackSettings;
use tributary_objects::Location;
use tributary_service::settings::{Settings, SettingsError, resolve};
use tributary_service::tls::TlsPaths;

use crate::features::compliance::alerts::settings::AlertSettings;

/// A member's observer asks for the proofs of one second at once.
const PROOFS_PER_SECOND_MAX: u32 = 1_000;

/// The file of an observer, such as `/etc/tributary/observer.toml`. An observer that is not in the
/// topology needs `listen` and `http`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ObserverConfig {
    /// This observer's name in its certificate, and in the topology.
    pub name: String,
    /// The cluster's `genesis.json`.
    pub genesis: PathBuf,
    /// The cluster's `topology.toml`. Only an observer with an auditor's certificate has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topology: Option<PathBuf>,
    /// With a front-end's certificate: the routers of its institution, such as `["10.20.1.5:7101"]`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub routers: Vec<String>,
    /// With a front-end's certificate: how many proofs of balances it asks for in a second, from 1 to
    /// 1000. The default is 50.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proofs_per_second: Option<u32>,
    /// The directory for blocks, checkpoints and alarms. It is created if it is missing.
    pub data_dir: PathBuf,
    /// The address for front-ends, such as `0.0.0.0:7301`, if it is not the one in the topology.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub listen: Option<SocketAddr>,
    /// The address for probes and metrics, if it is not the one in the topology.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http: Option<SocketAddr>,
    /// Whether a front-end that runs on the observer's machine, as the same user, may use UNIX
    /// sockets instead of QUIC streams.
    #[serde(default = "tributary_service::settings::yes")]
    pub shortcuts: bool,
    /// The directory or bucket (`s3://BUCKET/PREFIX`) of the warehouse. If it is not set, the
    /// observer writes none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warehouse: Option<Location>,
    /// New rows wait for at most this many milliseconds before they are written to the warehouse.
    #[serde(default = "warehouse_commit_ms_default")]
    pub warehouse_commit_ms: u64,
    /// The certificates for mutual TLS with the rest of the cluster.
    pub tls: TlsPaths,
    /// Uploads blocks to a directory or a bucket, and can remove old ones from the observer. It does
    /// not wait for a backup, because the nodes have the same blocks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub packs: Option<PackSettings>,
    /// Looks for patterns of money laundering. It needs an auditor's certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alerts: Option<AlertSettings>,
}

const fn warehouse_commit_ms_default() -> u64 {
    20_000
}

impl Settings for ObserverConfig {
    fn resolve_paths(&mut self, base: &Path) {
        for path in [&mut self.genesis, &mut self.data_dir].into_iter().chain(&mut self.topology) {
            resolve(base, path);
        }
        self.warehouse = self.warehouse.as_ref().map(|store| store.relative_to(base));
        self.packs.iter_mut().for_each(|packs| packs.resolve_paths(base));
        self.alerts.iter_mut().for_each(|alerts| alerts.store = alerts.store.relative_to(base));
        self.tls.resolve_paths(base);
    }

    fn validate(&self) -> Result<(), SettingsError> {
        if self.name.is_empty() {
            let (key, reason) = ("name".to_owned(), "must not be empty".to_owned());
            return Err(SettingsError::Invalid { key, reason });
        }
        self.packs.iter().try_for_each(PackSettings::validate)?;
        self.alerts.iter().try_for_each(AlertSettings::validate)?;
        if self.proofs_per_second.is_some_and(|it| !(1..=PROOFS_PER_SECOND_MAX).contains(&it)) {
            let reason = format!("must be from 1 to {PROOFS_PER_SECOND_MAX}");
            return Err(SettingsError::Invalid { key: "proofs_per_second".to_owned(), reason });
        }
        self.tls.validate()
    }
}
