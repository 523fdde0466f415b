//! The command line of all services, and how they exit.

use std::fmt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use crate::telemetry::log_fatal;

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

/// The exit status of a service. An error is logged as one sentence.
pub fn exit<E: fmt::Display>(service: &str, result: Result<(), E>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            log_fatal(&format!("{service}: {error}"));
            ExitCode::from(EXIT_FAILED)
        }
    }
}

/// The error in a line of text that [`exit`] has logged. Release 0.3 wrote it without time and level.
#[must_use]
pub fn fatal_error_in<'a>(line: &'a str, service: &str) -> Option<&'a str> {
    let message = line.split_once("Z ERROR ").map_or(line, |(_, message)| message);
    message.strip_prefix(service)?.strip_prefix(": ")
}

/// A path or name as one word of a shell command.
pub fn quoted(word: impl AsRef<std::ffi::OsStr>) -> String {
    let word = word.as_ref().to_string_lossy();
    shlex::try_quote(&word).map_or_else(|_| format!("{word:?}"), Into::into)
}

/// A path as a word that means the same in every working directory.
#[must_use]
pub fn quoted_path(path: &Path) -> String {
    quoted(path.canonicalize().as_deref().unwrap_or(path))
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
