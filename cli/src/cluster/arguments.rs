//! The verbs and options of `cluster`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};

use crate::times::parse_duration;

#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Create the cluster if DIR does not have one, and start all processes that are not running.
    Up(UpArguments),
    /// List every process and chain.
    Status {
        /// Directory of the cluster.
        #[arg(long)]
        dir: Option<PathBuf>,
    },
    /// Stop every process. Data stay.
    Down {
        /// Directory of the cluster.
        #[arg(long)]
        dir: Option<PathBuf>,
    },
    /// Issue new certificates and keys. Running processes use them within seconds.
    Renew {
        /// Names of processes. By default all of them, the command line, and the CA's certificate.
        processes: Vec<String>,
        /// Directory of the cluster.
        #[arg(long)]
        dir: Option<PathBuf>,
        /// Days until the certificates end.
        #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(u32).range(1..=36_500))]
        days: u32,
    },
    /// Run the supervisor, which `up` starts.
    #[command(hide = true)]
    Supervise {
        /// Directory of the cluster.
        #[arg(long)]
        dir: PathBuf,
    },
}

/// For a new cluster. An existing one keeps what it was created with.
#[derive(Debug, Clone, Args)]
pub struct UpArguments {
    /// Directory for configuration, keys, data and logs.
    #[arg(long)]
    pub dir: Option<PathBuf>,
    /// User chains, 1 to 64.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=64))]
    pub chains: u16,
    /// Replicas of every chain: 1, 3, 5 or 7.
    #[arg(long, default_value_t = 3, value_parser = parse_replicas)]
    pub replicas: u16,
    /// Relays, 1 to 8.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u16).range(1..=8))]
    pub relays: u16,
    /// How often chains settle, for example 200ms.
    #[arg(long, default_value = "200ms", value_parser = parse_duration)]
    pub settlement_interval: Duration,
    /// Use QUIC between all processes, as between machines, instead of UNIX sockets.
    #[arg(long)]
    pub no_shortcuts: bool,
    /// Keep version 5 of the rules, which nodes of release 0.1 can run.
    #[arg(long)]
    pub old_rules: bool,
}

/// An even number of replicas tolerates no more losses than the odd one below it.
pub fn parse_replicas(text: &str) -> Result<u16, String> {
    let replicas = text.parse().ok().filter(|replicas| [1, 3, 5, 7].contains(replicas));
    replicas.ok_or_else(|| format!("{text} is not 1, 3, 5 or 7"))
}
