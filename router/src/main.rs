//! The `router` program: `tributary run router` under its old name.

use std::process::ExitCode;

use clap::Parser;
use tributary_router::program;
use tributary_service::ServiceArgs;

/// A single payment makes a dozen small allocations for some milliseconds, and thousands of
/// payments are under way at once. The system's allocator took a fifth of the router's time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Takes payments from an institution's front-ends to their chains.
#[derive(Debug, Parser)]
#[command(name = "router", version)]
struct Arguments {
    #[command(flatten)]
    service: ServiceArgs,
}

fn main() -> ExitCode {
    program::main_of(&Arguments::parse().service)
}
