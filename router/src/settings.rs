//! The configuration file of a router.
//!
//! ```toml
//! name = "router-1"
//! institution = 1
//! signing_key = "router.key"
//! genesis = "genesis.json"
//! topology = "topology.toml"
//!
//! [tls]
//! ca = "ca.pem"
//! certificate = "router-1.pem"
//! key = "router-1.key.pem"
//!
//! [limits]
//! payments_per_second_max = 100000
//! ```

use std::net::SocketAddr;
use std::num::NonZero;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tributary_service::Topology;
use tributary_service::settings::{Settings, SettingsError, resolve, resolve_key};
use tributary_service::tls::TlsPaths;
use tributary_types::InstitutionId;
use tributary_wire::router::REQUEST_PAYMENTS_MAX;

/// Most batch queues of one chain.
pub const QUEUES_PER_CHAIN_MAX: u8 = 16;

/// Unless `limits.messages_per_second_max` is set.
pub const MESSAGES_PER_SECOND_DEFAULT: u32 = 1_000;

/// The file of a router, such as `/etc/tributary/router.toml`. An auditor's router has the
/// auditor's certificate, and neither `institution` nor `signing_key`. It is not in the topology,
/// so it needs `listen` and `http`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RouterSettings {
    /// This router's name in the topology and in its certificate.
    pub name: String,
    /// The number of the institution whose front-ends the router serves, and for which it signs
    /// batches.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub institution: Option<InstitutionId>,
    /// The file with the key that signs batches. The key must be registered for the institution.
    /// For a key in a device: its PKCS#11 URI, or a file with that URI.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signing_key: Option<PathBuf>,
    /// The cluster's `genesis.json`.
    pub genesis: PathBuf,
    /// The cluster's `topology.toml`.
    pub topology: PathBuf,
    /// The address for front-ends, such as `0.0.0.0:7101`, if it is not the one in the topology.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub listen: Option<SocketAddr>,
    /// The address for probes and metrics, if it is not the one in the topology.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http: Option<SocketAddr>,
    /// Whether a front-end that runs on the router's machine, as the same user, may use UNIX
    /// sockets instead of QUIC streams.
    #[serde(default = "tributary_service::settings::yes")]
    pub shortcuts: bool,
    /// The certificates for mutual TLS with the rest of the cluster.
    pub tls: TlsPaths,
    /// How much work the router accepts before it answers `overloaded`.
    #[serde(default)]
    pub limits: RouterLimits,
    /// What the replies of chains must prove.
    #[serde(default)]
    pub proofs: ProofSettings,
}

/// The replies of a Byzantine-tolerant chain always need proofs. These settings demand more.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProofSettings {
    /// Whether the receipts and reads of Raft chains need proofs too. Their nodes must be of release
    /// 0.3 or later.
    #[serde(default)]
    pub on_raft: bool,
    /// Names of nodes in the topology. A receipt or the answer to a read counts only once each of them
    /// that is a validator of its chain has signed or confirmed it. While one is down, the payments of
    /// its chains end as unknown, and their reads fail. This includes `on_raft` for all chains.
    #[serde(default)]
    pub required_signers: Vec<String>,
}

impl ProofSettings {
    /// # Errors
    /// [`SettingsError::Invalid`] if a required signer is no node of the topology.
    pub fn check_names(&self, topology: &Topology) -> Result<(), SettingsError> {
        match self.required_signers.iter().find(|name| topology.node(name).is_none()) {
            Some(name) => {
                invalid("proofs.required_signers", format!("the topology has no node named {name}"))
            }
            None => Ok(()),
        }
    }

    pub(crate) const fn distrusts_raft(&self) -> bool {
        self.on_raft || !self.required_signers.is_empty()
    }
}

/// How much work the router accepts before it answers `overloaded`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct RouterLimits {
    /// Requests of one front-end that may be under way. All front-ends together may have at most
    /// twice as many, and none can use up the share of the others.
    pub requests_in_flight_max: u32,
    /// Payments and operations in one batch queue, waiting or under way. The default is two full
    /// batches: one under way and one that waits. A longer queue adds delay, not throughput. Three
    /// more full requests may wait up to 4 seconds for a full queue. Large requests of one
    /// front-end are admitted until they fill five eighths of all queues, plus those three.
    pub queue_payments_max: u32,
    /// Batch queues of each chain, at most 16. One queue gives the largest batches and the fewest
    /// blocks. It keeps a distant chain busy too, with several batches under way. Only nodes of
    /// release 0.2 or older get one batch at a time from each queue.
    #[serde(alias = "strands_per_chain")]
    pub queues_per_chain: NonZero<u8>,
    /// The payments per second that each front-end may send. If it is not set, there is no quota.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub payments_per_second_max: Option<u32>,
    /// The messages per second that each front-end may send to other institutions, and that each institution
    /// may send to this router. A message counts once more for every 8 KiB. The default is 1,000. With 0, the
    /// router carries none, and takes no connections from other routers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub messages_per_second_max: Option<u32>,
}

impl Default for RouterLimits {
    fn default() -> Self {
        Self {
            requests_in_flight_max: 16_384,
            queue_payments_max: 16_384,
            queues_per_chain: NonZero::<u8>::MIN,
            payments_per_second_max: None,
            messages_per_second_max: None,
        }
    }
}

impl RouterLimits {
    /// Checks the limits. The queues must have space for the largest request that the protocol
    /// allows.
    ///
    /// # Errors
    /// [`SettingsError::Invalid`] with the name of the limit.
    pub fn validate(&self) -> Result<(), SettingsError> {
        if self.requests_in_flight_max == 0 {
            return invalid("limits.requests_in_flight_max", "0 refuses every request".to_owned());
        }
        if (self.queue_payments_max as usize) < REQUEST_PAYMENTS_MAX {
            let (found, least) = (self.queue_payments_max, REQUEST_PAYMENTS_MAX);
            let reason = format!("{found} is less than one request may hold, {least}");
            return invalid("limits.queue_payments_max", reason);
        }
        if self.queues_per_chain.get() > QUEUES_PER_CHAIN_MAX {
            let found = self.queues_per_chain;
            let reason = format!("{found} is more than {QUEUES_PER_CHAIN_MAX}");
            return invalid("limits.queues_per_chain", reason);
        }
        if self.payments_per_second_max == Some(0) {
            return invalid("limits.payments_per_second_max", "0 refuses all payments".to_owned());
        }
        Ok(())
    }
}

impl Settings for RouterSettings {
    fn resolve_paths(&mut self, base: &Path) {
        self.signing_key.iter_mut().for_each(|key| resolve_key(base, key));
        for path in [&mut self.genesis, &mut self.topology] {
            resolve(base, path);
        }
        self.tls.resolve_paths(base);
    }

    fn validate(&self) -> Result<(), SettingsError> {
        if self.name.is_empty() {
            return invalid("name", "must not be empty".to_owned());
        }
        match (self.institution, &self.signing_key) {
            (Some(_), None) => invalid("signing_key", "is needed with `institution`".to_owned())?,
            (None, Some(_)) => invalid("institution", "is needed with `signing_key`".to_owned())?,
            (Some(_), Some(_)) | (None, None) => {}
        }
        self.tls.validate()?;
        self.limits.validate()
    }
}

fn invalid(key: &str, reason: String) -> Result<(), SettingsError> {
    Err(SettingsError::Invalid { key: key.to_owned(), reason })
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "name = \"router-1\"\ninstitution = 1\nsigning_key = \"router.key\"\n\
        genesis = \"genesis.json\"\ntopology = \"topology.toml\"\n\
        [tls]\nca = \"ca.pem\"\ncertificate = \"router.pem\"\nkey = \"router.key.pem\"\n";

    fn load(file: &str) -> Result<RouterSettings, String> {
        let dir = tempfile::tempdir().unwrap();
        for name in ["ca.pem", "router.pem", "router.key.pem"] {
            std::fs::write(dir.path().join(name), "").unwrap();
        }
        let path = dir.path().join("router.toml");
        std::fs::write(&path, file).unwrap();
        tributary_service::settings::load_from(&path, [], &[]).map_err(|error| error.to_string())
    }

    #[test]
    fn limits_and_addresses_are_optional() {
        let settings = load(FILE).unwrap();
        assert_eq!((settings.limits, settings.listen), (RouterLimits::default(), None));
        assert!(settings.genesis.is_absolute() && settings.tls.ca.is_absolute());
        let more =
            format!("listen = \"0.0.0.0:7101\"\n{FILE}[limits]\npayments_per_second_max = 5\n");
        let settings = load(&more).unwrap();
        assert_eq!(settings.listen, Some("0.0.0.0:7101".parse().unwrap()));
        assert_eq!(settings.limits.payments_per_second_max, Some(5));
    }

    #[test]
    fn bad_settings_are_reported_in_one_sentence() {
        for (from, to, expected) in [
            ("genesis", "genesys", "genesys: unknown field"),
            ("\"router-1\"", "\"\"", "setting name: must not be empty"),
            ("institution = 1", "institution = 16777216", "institution: "),
            ("\"ca.pem\"", "\"other.pem\"", "other.pem is not a file"),
        ] {
            assert!(FILE.contains(from));
            let error = load(&FILE.replace(from, to)).unwrap_err();
            assert!(error.contains(expected) && !error.contains('\n'), "{error}");
        }
    }

    #[test]
    fn unusable_limits_are_refused() {
        let check = |limits: RouterLimits, key: &str| {
            let error = limits.validate().unwrap_err().to_string();
            assert!(error.contains(key), "{error}");
        };
        let limits = RouterLimits::default();
        assert!(limits.validate().is_ok());
        check(
            RouterLimits { requests_in_flight_max: 0, ..limits },
            "limits.requests_in_flight_max",
        );
        check(RouterLimits { queue_payments_max: 100, ..limits }, "limits.queue_payments_max");
        let too_many = NonZero::<u8>::MAX;
        check(RouterLimits { queues_per_chain: too_many, ..limits }, "limits.queues_per_chain");
        let none = RouterLimits { payments_per_second_max: Some(0), ..limits };
        check(none, "limits.payments_per_second_max");
    }
}
