//! The verbs and options of `cluster`.

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand};
use tributary_chain::engine::BFT_VALIDATORS_MIN;
use tributary_client::{AccountName, EngineKind, Parameters, Requirements};
use tributary_ledger::rules_version::RULES_WITH_BFT;

use super::size::SizeArguments;
use crate::admin::deploy::files::parse_name;
use crate::exit::WrongUsage;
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
    /// Stop one process, even if it hangs, and wait until it runs again.
    Restart {
        /// Name of the process.
        process: String,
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
    /// Calculate the shards, routers, gateways, memory and disk that a target takes.
    ///
    /// It reads the results of load tests, local or deployed, and needs no cluster.
    Size(SizeArguments),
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
    /// Replicas of every chain: 1, 3, 4, 5 or 7. With `--engine bft` at least 4, and 4 by default.
    #[arg(long, default_value_t = 3, default_value_if("engine", "bft", "4"))]
    #[arg(value_parser = parse_replicas)]
    pub replicas: u16,
    /// The consensus of every chain: raft bears validators that are down, bft also ones that lie.
    #[arg(long, default_value_t, value_parser = engine_parser())]
    pub engine: EngineKind,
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
    /// A consortium: each of these gets its own keys, router and validators, and DIR/institutions/NAME
    /// for --cluster. The first is the operator.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = parse_institution)]
    pub institutions: Vec<String>,
    /// Adopt a charter under which this many of the institutions must agree.
    #[arg(long, value_name = "N", requires = "institutions", conflicts_with = "old_rules")]
    pub charter: Option<u16>,
    /// Also run an observer, which writes DIR/warehouse. An existing cluster gets one too, and keeps it.
    #[arg(long)]
    pub warehouse: bool,
    /// As --warehouse, and the observer also writes alerts to DIR/alerts.
    #[arg(long)]
    pub alerts: bool,
}

impl UpArguments {
    /// Checks what clap cannot. Returns the requirements of the charter, if one is wanted.
    pub fn check(&self) -> Result<Option<Requirements>, WrongUsage> {
        check_validator_count(self.engine, self.replicas.into())?;
        if self.old_rules && !self.engine.is_raft() {
            return Err(WrongUsage("the engine bft does not run with --old-rules".to_owned()));
        }
        let (names, count) = (&self.institutions, self.institutions.len());
        if let Some(name) =
            names.iter().find(|it| names.iter().filter(|other| other == it).count() > 1)
        {
            return Err(WrongUsage(format!("--institutions has {name} twice")));
        }
        let members = u16::try_from(count).ok().filter(|it| *it != 1 && *it <= self.replicas);
        let members = members.ok_or_else(|| {
            WrongUsage(format!(
                "--institutions needs at least 2 names and a validator for each, but it has {count} and --replicas is {}",
                self.replicas
            ))
        })?;
        let requirements = self.charter.map(|threshold| Requirements::usual(threshold, members));
        let checked = requirements.iter().try_for_each(|it| it.validate(count));
        checked.map_err(|error| WrongUsage(format!("--charter: {error}")))?;
        Ok(requirements)
    }
}

fn parse_institution(text: &str) -> Result<String, String> {
    text.parse::<AccountName>().map_err(|error| error.to_string())?;
    match text.starts_with(|first: char| first.is_ascii_alphabetic()) {
        true => parse_name(text),
        false => Err("the name of an institution begins with a letter".to_owned()),
    }
}

pub fn engine_parser() -> impl TypedValueParser<Value = EngineKind> {
    PossibleValuesParser::new(["raft", "bft"]).try_map(|text| text.parse::<EngineKind>())
}

pub fn check_validator_count(engine: EngineKind, count: usize) -> Result<(), WrongUsage> {
    match engine.is_raft() || count >= BFT_VALIDATORS_MIN {
        true => Ok(()),
        false => Err(WrongUsage(format!(
            "the engine bft needs at least {BFT_VALIDATORS_MIN} validators for each chain, not {count}"
        ))),
    }
}

/// Raft begins with rules that every released front-end accepts. BFT needs newer ones from the start.
pub fn first_parameters(engine: EngineKind) -> Parameters {
    match engine {
        EngineKind::Raft => Parameters::default(),
        EngineKind::Bft => Parameters { rules: RULES_WITH_BFT, ..Parameters::default() },
    }
}

/// Two or six replicas bear no more faults than one fewer. Four are for BFT, or for a switch to it.
pub fn parse_replicas(text: &str) -> Result<u16, String> {
    let replicas = text.parse().ok().filter(|replicas| [1, 3, 4, 5, 7].contains(replicas));
    replicas.ok_or_else(|| format!("{text} is not 1, 3, 4, 5 or 7"))
}
