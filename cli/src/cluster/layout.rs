//! The files of a local cluster.
//!
//! ```text
//! D/lock                    held by the supervisor while it runs
//! D/genesis.json            chains, validators, assets
//! D/topology.toml           addresses of all processes; the last file to be written
//! D/client.toml             the command line's configuration
//! D/api-keys/               hashes of the keys of the HTTP API
//! D/database/               the institution's SQLite, unless D/database.toml names PostgreSQL
//! D/warehouse/              the observer's Parquet files, after `--warehouse`
//! D/drains.json             the chains that an operator has begun to drain
//! D/ca/                     the development CA; copies of its certificates in issued/
//! D/keys/                   validators' and institutions' signing keys
//! D/institutions/<name>/    of a consortium: a member's client.toml, ca/, keys/ and governing.key
//! D/<process>/              config.toml, certificate.pem, key.pem, data/
//! D/logs/<process>.log      stderr of each process
//! D/run/<process>.pid       process ids, also of the supervisor
//! ```

use std::path::{Path, PathBuf};

use tributary_client::InstitutionId;
pub use tributary_reports::status::{Process, ProcessRole, processes};

#[derive(Debug, Clone)]
pub struct Layout {
    root: PathBuf,
}

macro_rules! fixed_paths {
    ($($name:ident = $path:literal),+ $(,)?) => {
        impl Layout {
            $(pub fn $name(&self) -> PathBuf { self.root.join($path) })+
        }
    };
}

fixed_paths! {
    lock = "lock",
    genesis = "genesis.json",
    topology = "topology.toml",
    client = "client.toml",
    customer_names = "customer-names.txt",
    drains = "drains.json",
    api_keys = "api-keys",
    webhooks = "webhooks",
    warehouse = "warehouse",
    alerts = "alerts",
    ca = "ca",
    ca_certificate = "ca/ca.pem",
    ca_key = "ca/ca.key.pem",
    keys = "keys",
    institutions = "institutions",
    governing_key = "governing.key",
    member = "member.json",
    logs = "logs",
    run = "run",
    change_lock = "run/change.lock",
}

impl Layout {
    pub fn new(root: &Path) -> Self {
        Self { root: root.to_owned() }
    }

    /// For the directory of a member of a local consortium, the whole cluster. Otherwise `root` itself.
    pub fn of_whole(root: &Path) -> Self {
        let whole = root.canonicalize().ok().and_then(|own| {
            let whole = Self::new(own.parent()?.parent()?);
            (own.parent()? == whole.institutions() && whole.topology().is_file()).then_some(whole)
        });
        whole.unwrap_or_else(|| Self::new(root))
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    pub fn process(&self, name: &str) -> PathBuf {
        self.root.join(name)
    }

    pub fn config(&self, name: &str) -> PathBuf {
        self.process(name).join("config.toml")
    }

    pub fn log(&self, name: &str) -> PathBuf {
        self.logs().join(format!("{name}.log"))
    }

    pub fn pid_file(&self, name: &str) -> PathBuf {
        self.run().join(format!("{name}.pid"))
    }
}

/// The supervisor's name in pid files and logs.
pub const SUPERVISOR: &str = "supervisor";

/// In the genesis of every cluster of `cluster up`.
pub const LOCAL_CLUSTER_NAME: &str = "local";
pub const ROUTER_KEY: &str = "router.key";
/// For a front-end that signs its own batches.
pub const FRONT_END_KEY: &str = "front-end.key";
/// The operator of a local cluster. The cluster's own directory acts as this institution.
pub const INSTITUTION: InstitutionId = InstitutionId::new(1);
