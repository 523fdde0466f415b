//! Layer 4: what every server process needs, apart from payments and chains.
//!
//! A process reads its command line ([`args`]), its configuration ([`settings`]) and the cluster's
//! topology ([`topology`]). It installs logs and metrics ([`telemetry`]), creates its network
//! threads ([`runtime`]) and answers health checks ([`observe`], [`status`], [`limits`],
//! [`forecast`]). A supervisor starts all threads and tasks, and stops the process in order ([`shutdown`]).
//!
//! Secrets are in files that the configuration names ([`tls`], [`keys`]). Of a node's data
//! directory, this crate only knows whether it exists, is outdated, or replaces a lost disk
//! ([`data_dir`]).

pub mod address;
pub mod args;
pub mod backups;
mod causes;
mod clock;
mod compat;
pub mod data_dir;
pub mod failures;
pub mod findings;
pub mod forecast;
pub mod gateways;
pub mod limits;
mod memory;
pub mod observe;
pub mod own_address;
mod readiness_log;
mod resolver;
pub mod runtime;
pub mod settings;
pub mod shutdown;
pub mod status;
mod status_metrics;
pub mod telemetry;
pub mod tls;
pub mod topology;
pub mod topology_file;
mod watchdog;

pub use address::Address;
pub use args::ServiceArgs;
pub use causes::with_causes;
pub use clock::wall_clock;
pub use resolver::UNRESOLVED;
pub use settings::{Settings, SettingsError};
pub use shutdown::Supervisor;
pub use tls::TlsPaths;
pub use topology::{Topology, TopologyError};
pub use tributary_keys as keys;
