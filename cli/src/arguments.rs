//! The command line: all subcommands and options.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand};
use clap_complete::Shell;
use tributary_loadtest::Load;

use crate::api::ApiCommand;
use crate::backup::BackupCommand;
use crate::certificates::CertificatesArguments;
use crate::commands::manage::{AccountsCommand, MerchantsCommand};
use crate::commands::merchant::MerchantArguments;
use crate::commands::merchants::ListArguments;
use crate::commands::pay::PayArguments;
use crate::commands::pay::hold::HoldCommand;
use crate::commands::pay::refund::RefundArguments;
use crate::commands::payment::PaymentArguments;
use crate::commands::registry::{AssetsCommand, InstitutionsCommand};
use crate::commands::rules::RulesCommand;
use crate::commands::shape::ShapeCommand;
use crate::commands::statement::StatementArguments;
use crate::commands::users::AccountArguments;
use crate::deploy::DeployCommand;
use crate::import::ImportArguments;
use crate::names::display::NamesCommand;
use crate::node::NodeCommand;
use crate::output::Format;
use crate::run::Role;
use crate::status::StatusArguments;

/// Tributary: payments over parallel chains, settled into one balance.
///
/// Results go to stdout, logs to stderr. Exit code 0: done. 1: refused or
/// failed. 2: wrong usage. 3: the outcome is unknown.
#[derive(Debug, Parser)]
#[command(name = "tributary", bin_name = "tributary")]
#[command(version = env!("TRIBUTARY_VERSION"), propagate_version = true)]
pub struct Arguments {
    /// Directory of the cluster to talk to. On a deployed machine, /etc/tributary by default.
    #[arg(long, global = true, env = "TRIBUTARY_CLUSTER", value_name = "DIR")]
    pub cluster: Option<PathBuf>,

    /// How results are written.
    #[arg(
        long,
        global = true,
        value_enum,
        ignore_case = true,
        alias = "format",
        default_value = "table"
    )]
    pub output: Format,

    #[command(subcommand)]
    pub command: Command,
}

impl Arguments {
    /// Also reads `account open ann` as `accounts open ann`, and the same for merchants. `account
    /// open` alone shows the account named "open".
    pub fn read(mut words: Vec<OsString>) -> Result<Self, clap::Error> {
        const VERBS: [&str; 6] = ["open", "freeze", "unfreeze", "reopen", "close", "float"];
        Self::try_parse_from(&words).or_else(|error| {
            let is_change = |pair: &[OsString]| {
                (pair[0] == "account" || pair[0] == "merchant")
                    && VERBS.iter().any(|verb| pair[1] == *verb)
            };
            let singular = words.windows(2).position(is_change).ok_or(error)?;
            words[singular].push("s");
            Self::try_parse_from(words)
        })
    }
}

#[derive(Debug, Subcommand)]
pub enum Command {
    #[command(flatten)]
    User(UserCommand),
    /// Run one process of a cluster until a signal stops it.
    #[command(subcommand)]
    Run(Role),
    /// Send payments to a running cluster, and print payments per second and latencies.
    ///
    /// With --rate requests are sent on schedule, and latency counts from the scheduled time.
    /// Without it, a fixed number of requests is under way at any time.
    Loadtest(Load),
}

/// Commands of users and operators. They share their logger and runtime.
#[derive(Debug, Subcommand)]
pub enum UserCommand {
    /// Run a whole cluster on this machine, to try and to develop. Not for machines of `deploy`.
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Set up a cluster on several machines. --cluster is /etc/tributary by default.
    #[command(subcommand)]
    Deploy(DeployCommand),
    /// Show every process and chain, and what is wrong. It takes two seconds at most.
    ///
    /// --cluster is /etc/tributary by default. Exit code 0: there are at most warnings. 1: a chain
    /// does not commit, or a process is not ready or does not answer.
    Status(StatusArguments),
    /// Drain a node before work on its machine, or resume it. --cluster is /etc/tributary by default.
    #[command(subcommand)]
    Node(NodeCommand),
    /// Back up a whole cluster, or restore it. --cluster is /etc/tributary by default.
    #[command(subcommand)]
    Backup(BackupCommand),
    /// Issue a certificate for a merchant, auditor or front-end; or revoke one.
    #[command(alias = "certificate")]
    Certificates(CertificatesArguments),
    /// Serve the HTTP API, and manage its keys.
    #[command(subcommand)]
    Api(ApiCommand),
    /// Import a file of payments. A repeated import never pays twice.
    ///
    /// Exit code 0: every row is paid, or left out by --skip-bad or the map. 1: it is not so.
    Import(ImportArguments),
    /// List the display names of people and shops; or set or erase one.
    Names {
        #[command(subcommand)]
        command: Option<NamesCommand>,
    },
    /// List your merchants with their balances; or open, freeze, reopen or close one.
    Merchants {
        #[command(flatten)]
        list: ListArguments,
        #[command(subcommand)]
        command: Option<MerchantsCommand>,
    },
    /// Show one merchant: how its balance comes about, and what is on its way.
    Merchant(MerchantArguments),
    /// Write a merchant's statement: opening balance, movements, closing balance.
    Statement(StatementArguments),
    /// Open, freeze, reopen or close a customer's account.
    #[command(subcommand)]
    Accounts(AccountsCommand),
    /// Show one customer's account and its newest payments.
    Account(AccountArguments),
    /// Pay from one account to another.
    ///
    /// The accounts decide the kind of payment: user to merchant is a payment, merchant to user a
    /// payout, else a transfer. The name "issuer" is the institution's issuer account, by which
    /// money enters and leaves.
    ///
    /// Exit code 0: paid, or a pending refund or transfer (see --require-final). 1: not paid by
    /// this command. 3: unknown; it may be paid, so retry only with the same --id, --key or
    /// --order.
    ///
    /// A retry shows what became of the first submission, however late it comes.
    Pay(PayArguments),
    /// Give back a payment or a part of it. Its refunds never exceed it. Exit codes as for `pay`.
    Refund(RefundArguments),
    #[command(flatten)]
    Hold(HoldCommand),
    /// Show the status of a payment: committed, refused, pending, never executed or not seen.
    Payment(PaymentArguments),
    /// List the currencies, or add one.
    #[command(alias = "asset")]
    Assets {
        #[command(subcommand)]
        command: Option<AssetsCommand>,
    },
    /// List the institutions, add one, or change their keys.
    #[command(alias = "institution")]
    Institutions {
        #[command(subcommand)]
        command: Option<InstitutionsCommand>,
    },
    /// Show the rules of every chain, upgrade them, or set their limits.
    Rules {
        #[command(subcommand)]
        command: Option<RulesCommand>,
    },
    /// Show every chain: leader, height, channels.
    Chains,
    /// Watch the cluster: load, chains, channels, processes, and what is wrong.
    Top {
        /// Print one screen, and end.
        #[arg(long)]
        once: bool,
    },
    #[command(flatten)]
    Shape(ShapeCommand),
    /// Check the books of all chains together. The exit code is 1 if money is missing.
    Books,
    /// Check a proof offline, with the genesis file alone.
    Verify {
        /// A file written by `payment --proof` or `merchant --proof`.
        proof: PathBuf,
        /// The genesis file, by default that of --cluster.
        #[arg(long)]
        genesis: Option<PathBuf>,
    },
    /// Write the bundled sample payments as CSV to stdout.
    Sample {
        /// Number of payments and refunds.
        #[arg(long, default_value_t = 5_000)]
        payments: u64,
        /// Seed of the generator.
        #[arg(long, default_value_t = 1)]
        seed: u64,
    },
    /// Start a cluster, import the sample, show balances and books.
    Demo {
        /// Stop after the check instead of staying up until Ctrl-C.
        #[arg(long)]
        once: bool,
    },
    /// Print shell completions.
    Completions {
        /// For which shell.
        shell: Shell,
    },
    /// Write the manual pages to a directory.
    #[command(hide = true)]
    Manual { directory: PathBuf },
}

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
    /// Keep version 5 of the rules, which nodes of the first release can run.
    #[arg(long)]
    pub old_rules: bool,
}

/// An even number of replicas tolerates no more losses than the odd one below it.
pub fn parse_replicas(text: &str) -> Result<u16, String> {
    let replicas = text.parse().ok().filter(|replicas| [1, 3, 5, 7].contains(replicas));
    replicas.ok_or_else(|| format!("{text} is not 1, 3, 5 or 7"))
}

/// A duration, or a number of seconds.
pub fn parse_timeout(text: &str) -> Result<Duration, String> {
    match text.parse::<f64>() {
        Ok(_) => parse_duration(&format!("{text}s")),
        Err(_) => parse_duration(text),
    }
}

/// Parses `200ms` or `1s`.
fn parse_duration(text: &str) -> Result<Duration, String> {
    let duration = tributary_loadtest::parse_duration(text)
        .map_err(|_| format!("{text:?} is not a duration such as 200ms or 1s"))?;
    let (shortest, longest) = (Duration::from_millis(1), Duration::from_secs(3_600));
    if (shortest..=longest).contains(&duration) {
        Ok(duration)
    } else {
        Err(format!("{text} is not between 1ms and 3600s"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn the_command_line_is_consistent() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn a_verb_is_a_name_unless_a_name_follows() {
        let read = |line: &str| Arguments::read(line.split(' ').map(Into::into).collect());
        let command = |line| read(line).unwrap().command;
        assert!(matches!(command("t account close"), Command::User(UserCommand::Account(_))));
        assert!(matches!(command("t account close c1"), Command::User(UserCommand::Accounts(_))));
        assert!(read("t account c1 close").is_err());
    }

    #[test]
    fn durations_have_units_and_bounds() {
        assert_eq!(parse_duration("200ms"), Ok(Duration::from_millis(200)));
        assert_eq!(parse_duration("1s"), Ok(Duration::from_secs(1)));
        for wrong in ["200", "0ms", "-1s", "2h", "3601s", "", "18446744073709551615s 1000ms"] {
            assert!(parse_duration(wrong).is_err(), "{wrong}");
        }
    }
}
