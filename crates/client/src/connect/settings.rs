//! The client's configuration and its file.
//!
//! ```toml
//! institution = 1
//! routers = ["127.0.0.1:7101"]
//! genesis = "genesis.json"
//!
//! [tls]
//! ca = "ca/ca.pem"
//! certificate = "front-end/certificate.pem"
//! key = "front-end/key.pem"
//! ```
//!
//! Relative paths start at the directory of the file. Unknown keys are errors.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::Deserialize;
use thiserror::Error;
use tributary_keys::{KeyError, KeySource, KeyUri, is_uri};
use tributary_ledger::genesis::Genesis;
use tributary_routing::PlacementRule;
use tributary_transport::{Credentials, Role};
use tributary_types::{InstitutionId, SigningKey};

use crate::connect::access::Access;
use crate::connect::named_router::NamedRouter;

/// The configuration for [`Client::connect`](crate::Client::connect).
#[derive(Debug, Clone)]
pub struct ClientConfig {
    /// Routers of the institution. The client uses the first one that answers, and changes to
    /// another one if it fails.
    pub routers: Vec<SocketAddr>,
    /// Further routers, by host name. The client follows a name to its new address.
    pub named_routers: Vec<NamedRouter>,
    /// If set, the addresses above are not of routers, but of the observer with this name in its
    /// certificate. It answers reads, a moment later than the validators would, and refuses writes.
    pub observer: Option<String>,
    /// The client's certificate and key. It is of a front-end, a merchant or an auditor.
    pub credentials: Credentials,
    /// The genesis of the cluster. The client verifies all proofs against it.
    pub genesis: Genesis,
    /// A key that is registered for the institution, to sign batches with
    /// [`Client::sign_batches`](crate::Client::sign_batches). Payments that are submitted in other
    /// ways are signed by the router.
    pub signing_key: Option<SigningKey>,
    /// That key, if it is in a device. Open it with [`Signer::in_device`](crate::Signer::in_device),
    /// for [`Client::sign_batches_with`](crate::Client::sign_batches_with).
    pub signing_device: Option<KeyUri>,
    /// Rules that choose the slot of an account when it is opened. Without rules, accounts are
    /// spread over all slots.
    pub placement: Vec<PlacementRule>,
    /// How long `connect` and every other method retry; see
    /// [`Client::with_deadline`](crate::Client::with_deadline).
    pub deadline: Duration,
}

/// The deadline of a client that is configured with a file.
pub const DEADLINE_DEFAULT: Duration = Duration::from_secs(60);

/// The configuration cannot be used.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// A file cannot be read.
    #[error("{path}: {source}")]
    Unreadable {
        /// The file.
        path: String,
        /// The error of the operating system.
        source: std::io::Error,
    },
    /// The content of a file is wrong.
    #[error("{path}: {reason}")]
    Malformed {
        /// The file.
        path: String,
        /// What is wrong, and where in the file.
        reason: String,
    },
    /// The certificate or its key cannot be used.
    #[error("credentials: {0}")]
    Credentials(String),
}

impl ClientConfig {
    /// Reads a client file and all files that it names.
    ///
    /// # Errors
    /// [`ConfigError`], which names the file.
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        let text = read(path)?;
        let file: ClientFile =
            toml::from_str(&text).map_err(|error| malformed(path, &error.message()))?;
        let base = path.parent().unwrap_or(Path::new(""));
        let tls = file.tls;
        let credentials =
            Credentials::load(&base.join(tls.ca), &base.join(tls.certificate), &base.join(tls.key))
                .map_err(|error| ConfigError::Credentials(error.to_string()))?;
        let identity = credentials.identity();
        if let Some(expected) = file.institution
            && Access::of(identity.role).and_then(Access::institution) != Some(expected)
        {
            let reason = format!("{identity} is no front-end of institution {expected}");
            return Err(ConfigError::Credentials(reason));
        }
        let key = file.signing_key.map(|key| if is_uri(&key) { key } else { base.join(key) });
        let (signing_key, signing_device) = match key.map(|it| load_key(path, &it)).transpose()? {
            Some(KeySource::Seed(seed)) => (Some(SigningKey::from_seed(seed)), None),
            Some(KeySource::Device(uri)) => (None, Some(*uri)),
            None => (None, None),
        };
        let (mut routers, mut named_routers) = (Vec::new(), Vec::new());
        for router in &file.routers {
            match router.parse() {
                Ok(address) => routers.push(address),
                Err(_) => named_routers.push(router.parse().map_err(|it| malformed(path, &it))?),
            }
        }
        Ok(Self {
            routers,
            named_routers,
            observer: file.observer,
            credentials,
            genesis: load_genesis(&base.join(file.genesis))?,
            signing_key,
            signing_device,
            placement: Vec::new(),
            deadline: DEADLINE_DEFAULT,
        })
    }

    /// How many routers there are, by address and by name.
    #[must_use]
    pub const fn router_count(&self) -> usize {
        self.routers.len() + self.named_routers.len()
    }

    /// The institution whose routers serve this certificate. `None` for an auditor, and with `observer`.
    #[must_use]
    pub fn institution_of_routers(&self) -> Option<InstitutionId> {
        match self.credentials.identity().role.router() {
            Some(Role::Router(institution)) if self.observer.is_none() => Some(institution),
            _ => None,
        }
    }
}

/// Reads and checks a genesis file.
///
/// # Errors
/// [`ConfigError`], which names the file.
pub fn load_genesis(path: &Path) -> Result<Genesis, ConfigError> {
    Genesis::from_json(read(path)?.as_bytes()).map_err(|error| malformed(path, &error))
}

/// Reads a signing key. The error never contains the content of the file.
fn load_key(settings: &Path, key: &Path) -> Result<KeySource, ConfigError> {
    KeySource::read(key).map_err(|error| match error {
        KeyError::Io { path, source } => ConfigError::Unreadable { path, source },
        KeyError::Malformed { .. } => {
            malformed(key, &"does not hold a seed of 64 hexadecimal digits")
        }
        other => malformed(settings, &other),
    })
}

/// `client.toml` tells the command line, the Rust SDK and a gateway how to reach the cluster.
/// Environment variables and `--set` do not apply to it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ClientFile {
    /// The number of your institution. If it is set, the certificate must be that of one of its
    /// front-ends.
    institution: Option<InstitutionId>,
    /// The addresses of your institution's routers. They are tried in this order, but those with a
    /// host name come last.
    routers: Vec<String>,
    /// The name of an observer, to read from it instead of from the validators. `routers` then has its
    /// address, and every write is refused.
    observer: Option<String>,
    /// The cluster's `genesis.json`. The client verifies all proofs against it.
    genesis: PathBuf,
    /// The file with a key that is registered for the institution, for a client that signs batches
    /// itself. Otherwise the router signs them. For a key in a device: its PKCS#11 URI, or a file
    /// with that URI.
    signing_key: Option<PathBuf>,
    /// The certificates for mutual TLS with the rest of the cluster.
    tls: TlsFiles,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct TlsFiles {
    /// The certificate of the cluster's CA, as PEM.
    ca: PathBuf,
    /// The certificate of a front-end, a merchant or an auditor, as PEM. It decides what the client
    /// may read and write.
    certificate: PathBuf,
    /// The private key of that certificate, as PEM.
    key: PathBuf,
}

fn read(path: &Path) -> Result<String, ConfigError> {
    let failed = |source| ConfigError::Unreadable { path: path.display().to_string(), source };
    std::fs::read_to_string(path).map_err(failed)
}

fn malformed(path: &Path, reason: &dyn std::fmt::Display) -> ConfigError {
    ConfigError::Malformed { path: path.display().to_string(), reason: reason.to_string() }
}
