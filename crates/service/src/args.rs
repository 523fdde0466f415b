//! The command line of all services, and how they exit.

use std::fmt;
use std::path::PathBuf;
use std::process::ExitCode;

use tracing::Level;

use crate::telemetry::logs_are_json;

/// Exit status after an error.
pub const EXIT_FAILED: u8 = 1;

/// Arguments of every service. Each binary flattens them into its own.
#[derive(Debug, Clone, clap::Args)]
pub struct ServiceArgs {
    /// Configuration file (TOML); relative paths in it start at its directory
    #[arg(long, value_name = "FILE")]
    pub config: PathBuf,
    /// Overrides one setting; the value is TOML or plain text (repeatable)
    #[arg(long = "set", value_name = "KEY=VALUE")]
    pub set: Vec<String>,
    /// Checks the configuration and all files it names, then exits
    #[arg(long)]
    pub check: bool,
}

/// The exit status of a service. An error is printed on standard error as one sentence.
pub fn exit<E: fmt::Display>(service: &str, result: Result<(), E>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            match logs_are_json() {
                Ok(true) if tracing::enabled!(Level::ERROR) => {
                    tracing::error!("{service}: {error}")
                }
                _ => eprintln!("{service}: {error}"),
            }
            ExitCode::from(EXIT_FAILED)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Debug, Parser)]
    struct Binary {
        #[command(flatten)]
        service: ServiceArgs,
    }

    #[test]
    fn flags_are_read_and_set_repeats() {
        let line = ["node", "--config", "a.toml", "--set", "a=1", "--set", "b.c=x", "--check"];
        let args = Binary::try_parse_from(line).unwrap().service;
        assert_eq!(args.config, PathBuf::from("a.toml"));
        assert_eq!(args.set, ["a=1", "b.c=x"]);
        assert!(args.check);
    }

    #[test]
    fn a_configuration_is_required() {
        assert!(Binary::try_parse_from(["node"]).is_err());
    }
}
