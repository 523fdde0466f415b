//! Layer 9: the `tributary` program. It runs every role of a cluster, and uses a cluster from
//! outside: import, pay, read, verify.
//!
//! Results go to stdout, logs to stderr. Exit code 0: done. 1: refused or failed. 2: wrong usage.
//! 3: the outcome is unknown.

mod api;
mod arguments;
mod backup;
mod certificates;
mod cluster;
mod commands;
mod connect;
mod currencies;
mod demo;
mod deploy;
mod directory;
mod exit;
mod import;
mod names;
mod node;
mod old_names;
mod output;
mod owner;
mod run;
mod sample;
mod signals;
mod status;
mod times;
mod top;

use std::io::{self, IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use clap::CommandFactory;
use clap::error::ErrorKind;
use tracing_subscriber::EnvFilter;

use api::ApiCommand;
use arguments::{Arguments, Command, UserCommand};
use commands::{
    manage, merchant, merchants, pay, payment, registry, rules, shape, statement, users,
};
use connect::connect;
use output::{Format, print_line};

/// What the fuzz targets use. It may change at any time.
#[doc(hidden)]
pub mod fuzzing {
    pub use crate::commands::verify::Proof;
}

/// Runs the command in the process's arguments.
#[must_use]
pub fn main() -> ExitCode {
    tributary_service::status::set_version(env!("TRIBUTARY_VERSION"));
    let Arguments { cluster, output, command } =
        Arguments::read(old_names::expand(std::env::args_os()))
            .unwrap_or_else(|error| error.exit());
    if output.is_for_statements() && !matches!(command, Command::User(UserCommand::Statement(_))) {
        misused(output::ONLY_STATEMENTS);
    }
    match command {
        Command::Run(role) => run::run(&role),
        Command::Loadtest(load) => loadtest(cluster, load),
        Command::User(UserCommand::Api(ApiCommand::Serve(it))) => {
            tributary_gateway::program::main_with(
                &it.settings(&required(cluster)),
                tributary_pages::routes,
                false,
            )
        }
        Command::User(command) => run_user_command(cluster, output, command),
    }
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
    let is_quiet = matches!(command, UserCommand::Status(_) | UserCommand::Node(_));
    let level = if is_quiet { "error" } else { "info,raft_engine=warn" };
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new(level));
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(io::stderr)
        .with_ansi(io::stderr().is_terminal() && std::env::var_os("NO_COLOR").is_none())
        .with_target(false)
        .log_internal_errors(false)
        .init();
    let runtime = tokio::runtime::Runtime::new().context("cannot start threads");
    let result = runtime.and_then(|runtime| runtime.block_on(execute(cluster, format, command)));
    result.unwrap_or_else(|error| exit::report(&error))
}

async fn execute(
    cluster: Option<PathBuf>,
    format: Format,
    command: UserCommand,
) -> Result<ExitCode> {
    let root = || required(cluster.clone());
    let client = async || connect(&root()).await;
    match command {
        UserCommand::Cluster(command) => cluster::run(command, cluster, format).await?,
        UserCommand::Deploy(it) => deploy::run(cluster, it, format).await?,
        UserCommand::Status(it) => return status::run(&deploy::layout(cluster), &it, format).await,
        UserCommand::Node(it) => node::run(&deploy::layout(cluster), &it, format).await?,
        UserCommand::Backup(it) => backup::run(deploy::layout(cluster), it, format).await?,
        UserCommand::Certificates(it) => certificates::run(&root(), it, format).await?,
        UserCommand::Api(ApiCommand::Keys { command }) => {
            api::keys(&root(), command, format).await?
        }
        UserCommand::Api(_) => output::write(&tributary_gateway::openapi())?,
        UserCommand::Import(it) => return import::command(root, &it, format).await,
        UserCommand::Names { command } => names::display::run(&root(), command, format).await?,
        UserCommand::Merchants { list, command: None } => {
            merchants::list(&client().await?, &root(), &list, format).await?;
        }
        UserCommand::Merchants { command: Some(command), .. } => {
            manage::merchants(&client().await?, &root(), command, format).await?;
        }
        UserCommand::Merchant(it) => merchant::run(&client().await?, &root(), &it, format).await?,
        UserCommand::Statement(it) => {
            statement::run(&client().await?, &root(), &it, format).await?
        }
        UserCommand::Accounts(it) => {
            manage::accounts(&client().await?, &root(), it, format).await?
        }
        UserCommand::Account(it) => users::run(&client().await?, &root(), &it, format).await?,
        UserCommand::Pay(it) => return pay::run(&root(), &it, format).await,
        UserCommand::Refund(it) => return pay::refund::run(&root(), &it, format).await,
        UserCommand::Hold(it) => return pay::hold::run(&root(), &it, format).await,
        UserCommand::Rules { command: it } => {
            rules::run(&client().await?, &root(), it, format).await?
        }
        UserCommand::Payment(it) => return payment::run(&root(), &it, format).await,
        UserCommand::Assets { command } => {
            registry::assets(&client().await?, command, format).await?
        }
        UserCommand::Institutions { command } => {
            registry::institutions(root, command, format).await?
        }
        UserCommand::Chains => commands::chains::run(&client().await?, &root(), format).await?,
        UserCommand::Shape(it) => shape::run(&client().await?, &root(), it, format).await?,
        UserCommand::Top { once } => top::run(&root(), once).await?,
        UserCommand::Books => commands::books::run(&client().await?, format).await?,
        UserCommand::Verify { proof, genesis } => {
            print_line!("{}", verify(&proof, genesis, cluster)?)?;
        }
        UserCommand::Sample { payments, seed } => print_sample(payments, seed)?,
        UserCommand::Demo { once } => demo::run(once).await?,
        UserCommand::Completions { shell } => print_completions(shell)?,
        UserCommand::Manual { directory } => {
            let pages = clap_mangen::generate_to(Arguments::command(), &directory);
            pages.with_context(|| format!("cannot write to {}", directory.display()))?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn required(cluster: Option<PathBuf>) -> PathBuf {
    let root = cluster.or_else(directory::installed);
    root.unwrap_or_else(|| misused("which cluster? Give --cluster DIR"))
}

/// Exits like clap does for wrong arguments.
fn misused(question: &str) -> ! {
    Arguments::command().error(ErrorKind::MissingRequiredArgument, question).exit()
}

fn verify(proof: &Path, genesis: Option<PathBuf>, cluster: Option<PathBuf>) -> Result<String> {
    let genesis = match (genesis, cluster.or_else(directory::installed)) {
        (Some(genesis), _) => genesis,
        (None, Some(root)) => cluster::layout::Layout::new(&root).genesis(),
        (None, None) => misused("against which genesis? Give --genesis or --cluster"),
    };
    commands::verify::run(proof, &genesis)
}

fn print_completions(shell: clap_complete::Shell) -> Result<()> {
    // Generated in memory, because the generator panics if it cannot write.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Arguments::command(), "tributary", &mut script);
    output::write(&String::from_utf8(script)?)
}

fn print_sample(payments: u64, seed: u64) -> Result<()> {
    let parameters =
        sample::SampleParameters { payments, seed, ..sample::SampleParameters::default() };
    let mut out = io::BufWriter::new(io::stdout().lock());
    let written = sample::write_csv(&parameters, &mut out).and_then(|()| out.flush());
    written.map_err(output::stdout_error)
}
