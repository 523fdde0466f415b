//! Layer 7: the `tributary` program. It runs every role of a cluster, and uses a cluster from
//! outside: import, pay, read, verify.
//!
//! Results go to stdout, logs to stderr. Exit code 0: done. 1: refused or failed. 2: wrong usage.
//! 141: the reader of stdout has closed it.

mod arguments;
mod cluster;
mod commands;
mod demo;
mod import;
mod old_names;
mod output;
mod run;
mod sample;

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use clap::error::ErrorKind;
use clap::{CommandFactory, Parser};
use tracing_subscriber::EnvFilter;
use tributary_allocator::Allocator;
use tributary_service::Topology;

use arguments::{Arguments, Command, UserCommand};
use commands::connect;
use output::{Format, StdoutClosed, print_line};

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

/// The exit code that shells report for programs that SIGPIPE has ended.
const EXIT_STDOUT_CLOSED: u8 = 128 + 13;

fn main() -> ExitCode {
    let Arguments { cluster, output, command } =
        Arguments::parse_from(old_names::expand(std::env::args_os()));
    match command {
        Command::Run(role) => run::run(&role),
        Command::Loadtest(load) => {
            tributary_loadtest::main_of(&tributary_loadtest::Arguments { cluster, load })
        }
        Command::User(command) => run_user_command(cluster, output, command),
    }
}

fn run_user_command(cluster: Option<PathBuf>, format: Format, command: UserCommand) -> ExitCode {
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new("info"));
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(io::stderr)
        .with_target(false)
        .log_internal_errors(false)
        .init();
    let runtime = tokio::runtime::Runtime::new().context("cannot start threads");
    match runtime.and_then(|runtime| runtime.block_on(execute(cluster, format, command))) {
        Ok(code) => code,
        Err(error) if error.is::<StdoutClosed>() => ExitCode::from(EXIT_STDOUT_CLOSED),
        Err(error) => {
            // `eprintln!` panics if stderr is closed.
            writeln!(io::stderr(), "error: {error:#}").ok();
            ExitCode::FAILURE
        }
    }
}

async fn execute(
    cluster: Option<PathBuf>,
    format: Format,
    command: UserCommand,
) -> Result<ExitCode> {
    let root = || required(cluster.clone());
    match command {
        UserCommand::Cluster(command) => cluster::run(command, cluster, format).await?,
        UserCommand::Import(arguments) => {
            let root = root();
            return import::run(&connect(&root).await?, &root, &arguments, format).await;
        }
        UserCommand::Merchants { settled } => {
            commands::merchants::list(&connect(&root()).await?, settled, format).await?;
        }
        UserCommand::Merchant { name, proof } => {
            let client = connect(&root()).await?;
            commands::merchants::show(&client, &name, proof.as_deref(), format).await?;
        }
        UserCommand::Account { name, history } => {
            commands::users::run(&connect(&root()).await?, &name, history, format).await?;
        }
        UserCommand::Pay { from, to, amount, asset, reference, id } => {
            let order = commands::pay::Order { from, to, amount, asset, reference, id };
            return commands::pay::run(&connect(&root()).await?, &order, format).await;
        }
        UserCommand::Payment { id, proof } => {
            let client = connect(&root()).await?;
            return commands::payment::run(&client, id, proof.as_deref(), format).await;
        }
        UserCommand::Chains => {
            let root = root();
            let topology = Topology::load(&cluster::layout::Layout::new(&root).topology())?;
            commands::chains::run(&connect(&root).await?, &topology, format).await?;
        }
        UserCommand::Books => commands::books::run(&connect(&root()).await?, format).await?,
        UserCommand::Verify { proof, genesis } => {
            print_line!("{}", verify(&proof, genesis, cluster)?)?;
        }
        UserCommand::Sample { payments, seed } => {
            let parameters =
                sample::SampleParameters { payments, seed, ..sample::SampleParameters::default() };
            let mut out = io::BufWriter::new(io::stdout().lock());
            let written = sample::write_csv(&parameters, &mut out).and_then(|()| out.flush());
            written.map_err(output::stdout_error)?;
        }
        UserCommand::Demo { once } => demo::run(once).await?,
        UserCommand::Completions { shell } => {
            // Generated in memory, because the generator panics if it cannot write.
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Arguments::command(), "tributary", &mut script);
            output::write(&String::from_utf8(script)?)?;
        }
        UserCommand::Manual { directory } => {
            let pages = clap_mangen::generate_to(Arguments::command(), &directory);
            pages.with_context(|| format!("cannot write to {}", directory.display()))?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn required(cluster: Option<PathBuf>) -> PathBuf {
    cluster.unwrap_or_else(|| misused("which cluster? Give --cluster DIR"))
}

/// Exits like clap does for wrong arguments.
fn misused(question: &str) -> ! {
    Arguments::command().error(ErrorKind::MissingRequiredArgument, question).exit()
}

fn verify(proof: &Path, genesis: Option<PathBuf>, cluster: Option<PathBuf>) -> Result<String> {
    let genesis = match (genesis, cluster) {
        (Some(genesis), _) => genesis,
        (None, Some(root)) => cluster::layout::Layout::new(&root).genesis(),
        (None, None) => misused("against which genesis? Give --genesis or --cluster"),
    };
    commands::verify::run(proof, &genesis)
}
