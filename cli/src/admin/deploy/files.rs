//! A machine's request, and the names of the files that stay on it.
//!
//! ```text
//! machine.json                  this machine's request
//! chain-N.seed institution.seed signing keys
//! validators.seed               gives the keys of the validators that the ledger places here
//! HOLDER.pem HOLDER.key.pem     certificate and key of each process, and of the command line
//! ROLE.toml client.toml         their configuration
//! ca.pem genesis.json topology.toml birth.json    from the bundle
//! topology.proof                the ledger's topology, as of the last command
//! charter.anchor                under a charter: whose trust lists count
//! ca/                           on the CA's machine: its key, and copies of the certificates
//! ```

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tributary_client::{ChainId, ProcessKind, PublicKey};
use tributary_service::Address;
pub use tributary_service::address::Host;
use tributary_service::topology::NodeRole;
use tributary_transport::authority::CertificateAuthority;

use crate::cluster::files::{PRIVATE_MODE, PUBLIC_MODE, read, replace};

pub const MACHINE: &str = "machine.json";
pub const BIRTH: &str = "birth.json";
pub const CA: &str = "ca.pem";
pub const CA_KEY: &str = "ca.key.pem";
pub const VALIDATOR_SEED: &str = "validators.seed";
pub const INSTITUTION_SEED: &str = "institution.seed";
/// How far the highest port of a machine is from its first one.
pub const PORT_OFFSET_MAX: u16 = 1_200;
const CA_VALIDITY_DAYS: u32 = 3_650;
const HTTP_OFFSET: u16 = 1_000;
/// Leaves room for the suffixes of processes within the name in a certificate.
const NAME_BYTES_MAX: usize = 48;

/// The holder of a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Holder {
    ShardNode,
    HfAggregator,
    Router,
    Relay,
    FrontEnd,
    Observer,
}

/// What a machine tells about itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Request {
    pub name: String,
    pub address: Host,
    pub first_port: u16,
    /// Empty for a machine that gets its roles at `deploy admit`, and its validators from the ledger.
    pub validator_keys: BTreeMap<ChainId, PublicKey>,
    /// `None` for a machine that joins a running cluster with the nodes of given chains.
    pub institution_key: Option<PublicKey>,
    /// PKCS #10, as PEM.
    pub signing_requests: BTreeMap<Holder, String>,
    /// Of a machine whose institution is to become a member of a charter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<NewMember>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewMember {
    pub governing_key: PublicKey,
    /// Its own CA's certificate, as PEM.
    pub ca: String,
}

impl Holder {
    pub const NODES: [Self; 2] = [Self::ShardNode, Self::HfAggregator];
    pub const PROCESSES: [Self; 4] =
        [Self::ShardNode, Self::HfAggregator, Self::Router, Self::Relay];
    pub const OF_FOUNDER: [Self; 5] =
        [Self::ShardNode, Self::HfAggregator, Self::Router, Self::Relay, Self::FrontEnd];
    pub const ALL: [Self; 6] = [
        Self::ShardNode,
        Self::HfAggregator,
        Self::Router,
        Self::Relay,
        Self::FrontEnd,
        Self::Observer,
    ];

    /// Whose certificate a process uses.
    pub const fn of(kind: ProcessKind) -> Self {
        match kind {
            ProcessKind::ShardNode => Self::ShardNode,
            ProcessKind::HfAggregator => Self::HfAggregator,
            ProcessKind::Router => Self::Router,
            ProcessKind::Relay => Self::Relay,
            ProcessKind::Observer => Self::Observer,
            ProcessKind::Gateway => Self::FrontEnd,
        }
    }

    /// The name of its files. For a process, also its role in `tributary run`.
    pub const fn stem(self) -> &'static str {
        match self {
            Self::ShardNode => "shard-node",
            Self::HfAggregator => "hf-aggregator",
            Self::Router => "router",
            Self::Relay => "relay",
            Self::FrontEnd => "front-end",
            Self::Observer => "observer",
        }
    }

    pub const fn node_role(self) -> Option<NodeRole> {
        match self {
            Self::ShardNode => Some(NodeRole::ShardNode),
            Self::HfAggregator => Some(NodeRole::HfAggregator),
            Self::Router | Self::Relay | Self::FrontEnd | Self::Observer => None,
        }
    }

    pub fn certificate(self) -> String {
        format!("{}.pem", self.stem())
    }

    pub fn key(self) -> String {
        format!("{}.key.pem", self.stem())
    }

    pub fn config(self) -> String {
        format!("{}.toml", if self == Self::FrontEnd { "client" } else { self.stem() })
    }
}

impl Request {
    pub fn load(path: &Path) -> Result<Self> {
        let request: Self = read_json(path, "request of `deploy init`")?;
        let at = || path.display().to_string();
        parse_name(&request.name).map_err(anyhow::Error::msg).with_context(at)?;
        let fits = request.first_port.checked_add(PORT_OFFSET_MAX).is_some();
        ensure!(fits, "{}: the first port is too high", at());
        Ok(request)
    }

    /// In the topology and in the certificate.
    pub fn name_of(&self, holder: Holder) -> String {
        let suffix = match holder {
            Holder::ShardNode => "shard",
            Holder::HfAggregator => "hf",
            other => other.stem(),
        };
        format!("{}-{suffix}", self.name)
    }

    /// For QUIC and for HTTP.
    pub fn addresses(&self, holder: Holder) -> (Address, Address) {
        let offset = match holder {
            Holder::ShardNode => 0,
            Holder::HfAggregator => 1,
            Holder::Router => 100,
            // Those of a gateway.
            Holder::FrontEnd => 108,
            Holder::Relay => PORT_OFFSET_MAX - HTTP_OFFSET,
            Holder::Observer => 300,
        };
        let port = self.first_port + offset;
        (self.address.with_port(port), self.address.with_port(port.saturating_add(HTTP_OFFSET)))
    }

    /// The name and the addresses of one of the machine's processes.
    pub fn process(&self, kind: ProcessKind) -> (String, (Address, Address)) {
        let name = match kind {
            ProcessKind::Gateway => format!("{}-{kind}", self.name),
            _ => self.name_of(Holder::of(kind)),
        };
        (name, self.addresses(Holder::of(kind)))
    }
}

/// The CA with its directory.
pub struct Issuer {
    pub authority: CertificateAuthority,
    pub directory: PathBuf,
}

impl Issuer {
    pub fn load_or_create(directory: PathBuf, name: &str) -> Result<Self> {
        let (certificate, key) = (directory.join(CA), directory.join(CA_KEY));
        if !certificate.exists() && !key.exists() {
            let created = std::fs::create_dir_all(&directory);
            created.with_context(|| format!("cannot create {}", directory.display()))?;
            let authority = CertificateAuthority::create(name, CA_VALIDITY_DAYS)?;
            replace(&key, &authority.key_pem(), PRIVATE_MODE)?;
            replace(&certificate, authority.certificate_pem(), PUBLIC_MODE)?;
        }
        Self::load(directory)
    }

    pub fn load(directory: PathBuf) -> Result<Self> {
        let file =
            |name| read(&directory.join(name)).context("this command needs the CA: see --ca");
        Ok(Self { authority: CertificateAuthority::load(&file(CA)?, &file(CA_KEY)?)?, directory })
    }
}

pub fn seed_file(chain: ChainId) -> String {
    format!("chain-{chain}.seed")
}

pub fn parse_name(text: &str) -> Result<String, String> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    let is_valid = (1..=NAME_BYTES_MAX).contains(&text.len()) && text.bytes().all(is_plain);
    let rule = || format!("a name has 1 to {NAME_BYTES_MAX} letters, digits, '-' or '_'");
    is_valid.then(|| text.to_owned()).ok_or_else(rule)
}

pub fn read_json<T: DeserializeOwned>(path: &Path, what: &str) -> Result<T> {
    serde_json::from_str(&read(path)?).with_context(|| format!("{} is no {what}", path.display()))
}

pub fn write_json(path: &Path, value: &impl Serialize) -> Result<()> {
    replace(path, &(serde_json::to_string_pretty(value)? + "\n"), PUBLIC_MODE)
}
