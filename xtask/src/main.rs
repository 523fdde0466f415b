//! `cargo xtask`: the repository's development tasks.
//!
//! `fix` and `reference` rewrite files. `test`, `check` and `tidy` only read them. No dependency of
//! this crate needs C++ or libclang, because `setup` installs those.

use std::env;
use std::ffi::OsString;
use std::process::ExitCode;

use anyhow::Result;
use clap::{Parser, Subcommand};
use xtask::{command, optimize};

mod api;
mod chaos;
mod cluster;
mod coverage;
mod demo;
mod deny;
mod fix;
mod fuzz;
mod helm;
mod instructions;
mod lines;
mod manual;
mod needs;
mod package;
mod pages;
mod readme;
mod reference;
mod repository;
mod rocksdb;
mod sabotage;
mod scripts;
mod sdks;
mod setup;
mod soak;
mod source;
mod tally;
mod test;
mod tidy;

/// Development tasks of the Tributary repository.
#[derive(Parser)]
#[command(name = "cargo xtask", bin_name = "cargo xtask")]
struct Arguments {
    #[command(subcommand)]
    task: Task,
}

#[derive(Subcommand)]
enum Task {
    /// Install what the build lacks (a C++ compiler, libclang, RocksDB)
    Setup {
        /// Only print the commands
        #[arg(long)]
        print: bool,
    },
    /// Build everything, start a local cluster, pay, settle and check the books
    Demo {
        /// Stop after the check instead of staying up until Ctrl-C
        #[arg(long)]
        once: bool,
    },
    /// Build `tributary` as an archive, a Debian package and a container image
    Package(package::Options),
    /// Run the tests that need only what the demo needs
    Test(test::Options),
    /// Run all other checks of CI: lints, browsers, SDKs, PostgreSQL, packages, old releases, Helm
    Check(test::Options),
    /// Check that the libraries keep the public Rust API of the last release
    Api(api::Options),
    /// Check the Python and TypeScript SDKs and the examples, with a real cluster
    Sdks(sdks::Options),
    /// Test the web pages in Chromium
    Pages(pages::Options),
    /// Install the Helm chart at a real kube-apiserver, and run its pods as processes
    Helm(helm::Options),
    /// Check the rules of the repository that the compiler does not check
    Tidy,
    /// Format the sources, apply clippy's fixes, and write the generated files
    Fix,
    /// Write docs/reference and gateway/openapi.json from the code
    Reference(reference::Options),
    /// Build the manual as a searchable site, in target/manual
    Manual,
    /// Count the lines of Rust per crate
    Lines,
    /// Fuzz every decoder of network and files, guided by coverage
    Fuzz(fuzz::Options),
    /// Inject faults into a cluster under load and check the replies to its clients
    Chaos(chaos::Options),
    /// Run a shop's load for 90 minutes, through an upgrade, growth and faults
    Soak(soak::Options),
    /// Count the lines of the pure crates that the simulator reaches
    Coverage(coverage::Options),
    /// Measure every performance goal, with yardsticks of the machine
    #[command(disable_help_flag = true)]
    Bench {
        /// Arguments of the benchmark suite: see `--help`
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
    /// Build the programs with profile-guided optimization
    Optimize(optimize::Options),
    /// Count the instructions of the hot functions and compare them with stored numbers
    Instructions(instructions::Options),
    /// Put known bugs into a copy of the code and check that the simulator finds them
    Sabotage(sabotage::Options),
}

fn main() -> ExitCode {
    let outcome = match Arguments::parse().task {
        Task::Setup { print: true } => setup::print(),
        Task::Setup { print: false } => setup::prepare_build(),
        Task::Demo { once } => demo::run(once),
        Task::Package(options) => package::run(&options),
        Task::Test(options) => return test::run(test::Suite::Test, &options),
        Task::Check(options) => return test::run(test::Suite::Check, &options),
        Task::Api(options) => api::run_task(&options),
        Task::Pages(options) => pages::run_task(&options),
        Task::Sdks(options) => sdks::run_task(&options),
        Task::Helm(options) => helm::run_task(&options),
        Task::Tidy => tidy::run(),
        Task::Fix => fix::run(),
        Task::Reference(options) => reference::run(&options),
        Task::Manual => manual::run_task(),
        Task::Lines => lines::run(),
        Task::Fuzz(options) => fuzz::run(&options),
        Task::Chaos(options) => chaos::run(&options),
        Task::Soak(options) => soak::run(&options),
        Task::Bench { arguments } => bench(&arguments),
        Task::Optimize(options) => setup::prepare_build().and_then(|()| optimize::run(&options)),
        Task::Instructions(options) => instructions::run(&options),
        Task::Coverage(options) => coverage::run(&options),
        Task::Sabotage(options) => sabotage::run(&options),
    };
    finish(outcome)
}

/// Runs the suite in `bench/`. Paths in the arguments are relative to the caller's folder.
fn bench(arguments: &[OsString]) -> Result<()> {
    let run = ["run", "--quiet", "--release", "--locked", "--package", optimize::BENCH, "--"];
    let mut cargo = command::cargo(run);
    command::run(cargo.args(arguments).current_dir(env::current_dir()?))
}

fn finish(outcome: Result<()>) -> ExitCode {
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}
