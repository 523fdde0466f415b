//! The `relay` program: `tributary run relay` under its old name.

use std::process::ExitCode;

use clap::Parser;
use tributary_relay::program;
use tributary_service::ServiceArgs;

/// Carries proved messages between the chains of a cluster.
#[derive(Debug, Parser)]
#[command(name = "relay", version)]
struct Arguments {
    #[command(flatten)]
    service: ServiceArgs,
}

fn main() -> ExitCode {
    program::main_of(&Arguments::parse().service)
}
