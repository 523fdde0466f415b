//! Layer 9: the `tributary` program. It runs every role of a cluster, and uses a cluster from
//! outside: import, pay, read, verify.
//!
//! Results go to stdout, logs to stderr. Exit code 0: done. 1: refused or failed. 2: wrong usage.
//! 3: the outcome is unknown.
//!
//! The commands are grouped by job: `payments`, `accounts`, `gateway`, `cluster`, `admin`, `audit` and
//! the optional `features`. `compat` keeps the spellings of earlier releases.

mod accounts;
mod admin;
mod arguments;
mod audit;
mod cluster;
mod commands;
mod compat;
mod confirm;
mod connect;
mod database;
mod demo;
mod directory;
mod exit;
mod features;
mod gateway;
mod help;
mod output;
mod payments;
mod reference;
mod signals;
mod times;

use std::io::{self, IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use clap::error::ErrorKind;
use tracing_subscriber::EnvFilter;

use accounts::merchants::MerchantsCommand;
use accounts::{credit, merchants, names, registry, users};
use admin::backup::BackupCommand;
use admin::recovery;
use admin::{
    backup, certificates, deploy, keys, machines, node, rules, run, shape, status, support, top,
};
use arguments::{Arguments, Command, PaymentsCommand, UserCommand};
use audit::verify::ProofsCommand;
use audit::{books, evidence, warehouse};
use cluster::arguments::ClusterCommand;
use compat::old_names;
use connect::connect;
use features::charter::voting::{self, ProposeArguments};
use features::compliance::legal_orders::{self, regulators};
use features::compliance::{policy, quotas};
use features::exchange::dealer::DealerCommand;
use features::exchange::{dealer, quote, rates};
use features::{charter, clearing, compliance, messages, records};
use gateway::api::ApiCommand;
use gateway::{api_keys, index, people, webhooks};
use output::{Format, print_line};
use payments::{import, pay, payment, sample, signatures};

/// What the fuzz targets use. It may change at any time.
#[doc(hidden)]
pub mod fuzzing {
    pub use crate::audit::verify::Proof;
    pub use crate::features::clearing::reserves::CustodianStatement;
}

/// Runs the command in the process's arguments.
#[must_use]
pub fn main() -> ExitCode {
    tributary_service::status::set_version(env!("TRIBUTARY_VERSION"));
    let Arguments { cluster, observer, output, command } =
        Arguments::read(old_names::expand(std::env::args_os()))
            .unwrap_or_else(|error| error.exit());
    let is_statement = matches!(
        command,
        Command::User(
            UserCommand::Merchants(MerchantsCommand::Statement(_))
                | UserCommand::Accounts(users::AccountsCommand::Statement(_))
        )
    );
    if output.is_for_statements() && !is_statement {
        misused(output::ONLY_STATEMENTS);
    }
    if output == Format::Pacs009
        && !matches!(&command, Command::User(UserCommand::Clearing(it)) if it.shows_one_window())
    {
        misused(output::ONLY_WINDOWS);
    }
    if let Some(name) = observer {
        if !can_use_observer(&command) {
            misused("--observer is for commands that read accounts, payments and books");
        }
        connect::use_observer(name);
    }
    match command {
        Command::Run(role) => run::run(&role),
        Command::Loadtest(load) => loadtest(cluster, load),
        Command::User(UserCommand::Api(ApiCommand::Serve(it))) => {
            let has_pages = !it.no_pages;
            tributary_gateway::program::main_with(
                &it.settings(&required(cluster)),
                if has_pages { tributary_pages::routes } else { |_, _| Default::default() },
                false,
            )
        }
        Command::User(UserCommand::Dealer(DealerCommand::Serve(it))) => {
            dealer::serve::main(&required(cluster), &it)
        }
        Command::User(command) => run_user_command(cluster, output, command),
    }
}

/// The others look at the processes themselves, or have connections of their own.
fn can_use_observer(command: &Command) -> bool {
    use UserCommand::{
        Api, ApiKeys, Backup, Cluster, Dealer, Demo, Deploy, Machines, Node, Quote, Rates, Status,
        SupportBundle, Top, Warehouse, Webhooks,
    };
    let Command::User(command) = command else { return false };
    !matches!(
        command,
        Api(_)
            | ApiKeys(_)
            | Backup(_)
            | Cluster(_)
            | Dealer(_)
            | Demo { .. }
            | Deploy(_)
            | Machines(_)
            | Node(_)
            | Quote(_)
            | Rates(_)
            | UserCommand::Recovery(_)
            | Status(_)
            | SupportBundle { .. }
            | Top { .. }
            | Warehouse(_)
            | Webhooks(_)
    )
}

/// A load leaves accounts and money in the ledger, so its cluster has no default.
fn loadtest(cluster: Option<PathBuf>, load: tributary_loadtest::Load) -> ExitCode {
    if cluster.is_none() && load.run.merge.is_empty() && directory::installed().is_some() {
        misused(&format!(
            "a load test leaves accounts and money in the ledger for good. To run it on this \
             machine's cluster, give --cluster {}",
            directory::INSTALLED
        ));
    }
    let advice = cluster.as_deref().map(directory::advice_if_down);
    tributary_loadtest::main_with(
        &tributary_loadtest::Arguments { cluster, load },
        advice.as_deref(),
    )
}

fn run_user_command(cluster: Option<PathBuf>, format: Format, command: UserCommand) -> ExitCode {
    // These report by themselves which processes are out of reach.
    let level = match &command {
        UserCommand::Status(_) | UserCommand::SupportBundle { .. } | UserCommand::Node(_) => {
            "error"
        }
        UserCommand::Backup(BackupCommand::Salvage { .. }) => {
            "info,raft_engine=warn,tributary_transport::dialler=error"
        }
        _ => "info,raft_engine=warn",
    };
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new(level));
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(io::stderr)
        .with_ansi(io::stderr().is_terminal() && std::env::var_os("NO_COLOR").is_none())
        .with_target(false)
        .log_internal_errors(false)
        .init();
    let service = match &command {
        UserCommand::Backup(BackupCommand::Create { following, .. }) => {
            following.follow.then_some("backup")
        }
        UserCommand::Cluster(ClusterCommand::Supervise { .. }) => Some("supervisor"),
        _ => None,
    };
    let runtime = tokio::runtime::Runtime::new().context("cannot start threads");
    let result = runtime.and_then(|runtime| runtime.block_on(execute(cluster, format, command)));
    result.unwrap_or_else(|error| match service {
        Some(service) => exit::log(service, &error),
        None => exit::report(&error),
    })
}

async fn execute(cluster: Option<PathBuf>, format: Format, given: UserCommand) -> Result<ExitCode> {
    let root = || required(cluster.clone());
    let client = async || connect(&root()).await;
    match given {
        UserCommand::Cluster(it) => cluster::run(it, cluster, format, required_dir).await?,
        UserCommand::Deploy(it) => deploy::run(cluster, it, format).await?,
        UserCommand::Machines(it) => machines::run(&root(), it, format).await?,
        UserCommand::Status(it) => return status::run(&deploy::layout(cluster), &it, format).await,
        UserCommand::SupportBundle { file } => support::run(&deploy::layout(cluster), file).await?,
        UserCommand::Node(it) => node::run(&deploy::layout(cluster), &it, format).await?,
        UserCommand::Backup(it) => backup::run(deploy::layout(cluster), it, format).await?,
        UserCommand::Recovery(it) => recovery::run(deploy::layout(cluster), it, format).await?,
        UserCommand::Certificates(it) => certificates::run(&root(), it, format).await?,
        UserCommand::Webhooks(it) => webhooks::run(&root(), it, format).await?,
        UserCommand::ApiKeys(it) => api_keys::run(&root(), it, format).await?,
        UserCommand::Api(_) => output::write(&tributary_gateway::openapi())?,
        UserCommand::Database(it) => gateway::database::run(&root(), it, format).await?,
        UserCommand::People(it) => people::run(&root(), it, format).await?,
        UserCommand::Import(it) => return import::command(root, &it, format).await,
        UserCommand::Names(it) => names::display::run(&root(), it, format).await?,
        UserCommand::Merchants(it) => merchants::run(&client().await?, &root(), it, format).await?,
        UserCommand::Accounts(it) => users::run(&client().await?, &root(), it, format).await?,
        UserCommand::Pay(it) => return pay::run(&root(), &it, format).await,
        UserCommand::Sign(it) => signatures::sign(&it).await?,
        UserCommand::Refund(it) => return pay::refund::run(&root(), &it, format).await,
        UserCommand::Rates(it) => rates::run(&client().await?, &it, format).await?,
        UserCommand::Quote(it) => quote::run(&client().await?, &root(), &it, format).await?,
        UserCommand::Dealer(it) => dealer::run(&client().await?, &root(), it, format).await?,
        UserCommand::Holds(it) => return pay::hold::run(&root(), &it, format).await,
        UserCommand::Splits(it) => return pay::split::run(&root(), &it, format).await,
        UserCommand::Transactions(it) => return pay::transaction::run(&root(), &it, format).await,
        UserCommand::Credit(it) => credit::run(&client().await?, &root(), it, format).await?,
        UserCommand::Withdrawals(it) => return pay::withdrawal::run(&root(), &it, format).await,
        UserCommand::Payments(it) => return payments(&root(), it, format).await,
        UserCommand::Screen(it) => return compliance::screen::run(root, &it, format).await,
        UserCommand::Hits(it) => compliance::hits::run(&root(), it, format).await?,
        UserCommand::Alerts(it) => compliance::alerts::run(&root(), it, format).await?,
        UserCommand::Index(it) => index::run(&root(), it, format).await?,
        UserCommand::Clearing(it) => clearing::run(&root(), it, format).await?,
        UserCommand::Reserves(it) => clearing::reserves::run(&root(), &it, format).await?,
        UserCommand::Records(it) => records::run(root, it, format).await?,
        UserCommand::Rules(it) => rules::run(&client().await?, &root(), it, format).await?,
        UserCommand::Assets(it) => registry::assets(&client().await?, &root(), it, format).await?,
        UserCommand::Charter(it) => charter::run(client(), &root(), it, format).await?,
        UserCommand::Policy(it) => policy::run(&client().await?, &root(), it, format).await?,
        UserCommand::Regulators(it) => {
            regulators::run(&client().await?, &root(), it, format).await?
        }
        UserCommand::Orders(it) => legal_orders::run(&client().await?, &root(), it, format).await?,
        UserCommand::Quotas(it) => quotas::run(&client().await?, &root(), it, format).await?,
        UserCommand::Messages(it) => messages::run(&client().await?, it, format).await?,
        UserCommand::Propose(it) => propose(root(), &it, format).await?,
        UserCommand::Proposals { command } => voting::run(&root(), command, format).await?,
        UserCommand::Approve(it) => voting::approve(&root(), &it, format).await?,
        UserCommand::Institutions(it) => registry::institutions(root, it, format).await?,
        UserCommand::Keys(it) => keys::run(it, format).await?,
        UserCommand::Shape(it) => shape::run(&client().await?, &root(), it, format).await?,
        UserCommand::Top { once } => top::run(&root(), once).await?,
        UserCommand::Books => books::run(&client().await?, format).await?,
        UserCommand::Proofs(it) => proofs(cluster, it, format).await?,
        UserCommand::Warehouse(it) => return warehouse::run(cluster, it, format).await,
        UserCommand::Evidence(it) => evidence::run(&client().await?, &root(), it, format).await?,
        UserCommand::Sample { payments, seed } => print_sample(payments, seed)?,
        UserCommand::Demo { once, engine } => demo::run(once, engine).await?,
        UserCommand::Completions { shell } => print_completions(shell)?,
        UserCommand::Manual { directory, .. } => write_manual(directory)?,
    }
    Ok(ExitCode::SUCCESS)
}

async fn payments(root: &Path, command: PaymentsCommand, format: Format) -> Result<ExitCode> {
    match command {
        PaymentsCommand::Show(it) => return payment::run(root, &it, format).await,
        PaymentsCommand::List(it) => index::list::run(root, &it, format).await?,
        PaymentsCommand::Erase(it) => crate::payments::texts::erase(root, &it, format).await?,
    }
    Ok(ExitCode::SUCCESS)
}

async fn proofs(cluster: Option<PathBuf>, command: ProofsCommand, format: Format) -> Result<()> {
    match command {
        ProofsCommand::Verify { proof, genesis, epochs, document } => {
            let (genesis, document) = (genesis_file(genesis, cluster), document.fingerprint()?);
            print_line!(
                "{}",
                crate::audit::verify::run(&proof, &genesis, epochs.as_deref(), document)?
            )
        }
        ProofsCommand::Epochs { record } => {
            crate::audit::epochs::run(
                &connect(&required(cluster)).await?,
                record.as_deref(),
                format,
            )
            .await
        }
    }
}

async fn propose(root: PathBuf, arguments: &ProposeArguments, format: Format) -> Result<()> {
    use UserCommand::{
        Assets, Charter, Clearing, Deploy, Institutions, Machines, Policy, Quotas, Regulators,
        Rules, Shape,
    };
    if arguments.words.iter().any(|word| word.to_string_lossy().starts_with("--cluster")) {
        misused("give --cluster before `propose`");
    }
    let words = std::iter::once("tributary".into()).chain(arguments.words.clone()).collect();
    let inner = Arguments::read(words).unwrap_or_else(|error| error.exit());
    let command = match inner.command {
        Command::User(it @ (Assets(_) | Charter(_) | Institutions(_) | Rules(_) | Shape(_))) => it,
        Command::User(it @ (Machines(_) | Policy(_) | Quotas(_) | Regulators(_))) => it,
        Command::User(it @ Deploy(deploy::DeployCommand::Admit(_))) => it,
        Command::User(Clearing(it)) if it.needs_members() => Clearing(it),
        _ => misused(
            "only changes of the cluster, its assets, keys, policies and charter are proposed",
        ),
    };
    let format = if inner.output == Format::Table { format } else { inner.output };
    let command = Box::pin(execute(Some(root.clone()), format, command));
    voting::propose_command(&root, arguments, command, format).await
}

fn required(cluster: Option<PathBuf>) -> PathBuf {
    let root = cluster.or_else(directory::installed);
    root.unwrap_or_else(|| misused("which cluster? Give --cluster DIR"))
}

fn required_dir(dir: Option<PathBuf>) -> PathBuf {
    dir.unwrap_or_else(|| misused("which cluster? Give --dir or --cluster"))
}

/// Exits like clap does for wrong arguments.
fn misused(question: &str) -> ! {
    Arguments::program().error(ErrorKind::MissingRequiredArgument, question).exit()
}

fn genesis_file(genesis: Option<PathBuf>, cluster: Option<PathBuf>) -> PathBuf {
    match (genesis, cluster.or_else(directory::installed)) {
        (Some(genesis), _) => genesis,
        (None, Some(root)) => cluster::layout::Layout::new(&root).genesis(),
        (None, None) => misused("against which genesis? Give --genesis or --cluster"),
    }
}

fn write_manual(directory: Option<PathBuf>) -> Result<()> {
    let Some(directory) = directory else {
        return output::write(&reference::markdown(Arguments::program()));
    };
    let pages = clap_mangen::generate_to(Arguments::program(), &directory);
    pages.with_context(|| format!("cannot write to {}", directory.display()))
}

fn print_completions(shell: clap_complete::Shell) -> Result<()> {
    // Generated in memory, because the generator panics if it cannot write.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Arguments::program(), "tributary", &mut script);
    output::write(&String::from_utf8(script)?)
}

fn print_sample(payments: u64, seed: u64) -> Result<()> {
    let parameters =
        sample::SampleParameters { payments, seed, ..sample::SampleParameters::default() };
    let mut out = io::BufWriter::new(io::stdout().lock());
    let written = sample::write_csv(&parameters, &mut out).and_then(|()| out.flush());
    written.map_err(output::stdout_error)
}
