//! Exit codes, and the message of a command that fails.

use std::io::{self, Write as _};
use std::process::ExitCode;

use thiserror::Error;
use tributary_client::{
    AskError, ChannelWaitError, CheckBooksError, ConnectError, LookupError, StatementError,
};
pub use tributary_reports::outcome::OutcomeUnknown;
use tributary_service::telemetry::log_fatal;
use tributary_service::with_causes;

use crate::output::StdoutClosed;

const USAGE: u8 = 2;
/// A payment or change may or may not have been made.
pub const UNKNOWN: u8 = 3;

/// A wrong argument that only shows once the cluster has answered.
#[derive(Debug, Error)]
#[error("{0}")]
pub struct WrongUsage(pub String);

/// Prints the error and returns its exit code.
pub fn report(error: &anyhow::Error) -> ExitCode {
    if error.is::<StdoutClosed>() {
        return ExitCode::SUCCESS;
    }
    tell(&format!("error: {}", with_causes(error.as_ref())));
    if is_unanswered(error) && !error.is::<ConnectError>() {
        tell("`tributary status` shows which processes are not ready.");
    }
    code_of(error)
}

/// As [`report`], for a command that runs as a service, whose stderr is a log.
pub fn log(service: &str, error: &anyhow::Error) -> ExitCode {
    log_fatal(&format!("{service}: {}", with_causes(error.as_ref())));
    code_of(error)
}

fn code_of(error: &anyhow::Error) -> ExitCode {
    match error {
        _ if error.is::<WrongUsage>() => ExitCode::from(USAGE),
        _ if error.is::<OutcomeUnknown>() => ExitCode::from(UNKNOWN),
        _ => ExitCode::FAILURE,
    }
}

/// Writes a line for people to stderr. `eprintln!` would panic if stderr is closed.
pub fn tell(line: &str) {
    writeln!(io::stderr(), "{line}").ok();
}

/// Whether a read failed because the certificate lacks the right, or is revoked.
pub fn is_denied(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref(), Some(AskError::Denied(_)))
        || matches!(error.downcast_ref(), Some(ConnectError::Ask(AskError::Denied(_))))
}

/// Whether a read failed because no router or no chain answered in time.
pub fn is_unanswered(error: &anyhow::Error) -> bool {
    use AskError::{Moved, Unreachable};
    matches!(error.downcast_ref(), Some(Unreachable { .. } | Moved(_)))
        || matches!(error.downcast_ref(), Some(ConnectError::Ask(Unreachable { .. } | Moved(_))))
        || matches!(
            error.downcast_ref(),
            Some(ChannelWaitError::Ask(Unreachable { .. } | Moved(_)))
        )
        || matches!(error.downcast_ref(), Some(CheckBooksError::Ask(Unreachable { .. } | Moved(_))))
        || matches!(error.downcast_ref(), Some(LookupError::Ask(Unreachable { .. } | Moved(_))))
        || matches!(error.downcast_ref(), Some(StatementError::Ask(Unreachable { .. } | Moved(_))))
}
