//! The refusals that a program acts on, rather than only shows.
//!
//! Programs of releases 0.1 and 0.2 send and expect them as text: see [`crate::released`].

use std::fmt;

use serde::{Deserialize, Serialize};
use tributary_types::AccountId;

use crate::compat::released::{denial, outdated, placed};
use crate::router::RouterError;

/// This refusal is for single items, whose errors are not translated for released programs. So it is
/// a text for all programs.
const UNSIGNED: &str = "not executed, because the router cannot sign: ";

/// Why a request is refused. The request did nothing. The texts are for people only.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RefusalCause {
    /// The caller's certificate lacks the right.
    Denied(String),
    /// Slots have moved, so the read asks the wrong chain or may leave chains out.
    Outdated(String),
    /// The read names the usual id of a name, and a placement rule gave its account this id.
    Placed(AccountId),
}

impl fmt::Display for RefusalCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&match self {
            Self::Denied(reason) => denial::text(reason),
            Self::Outdated(reason) => outdated::text(reason),
            Self::Placed(account) => placed::text(*account),
        })
    }
}

impl RouterError {
    /// Whether the receiver could not decode the request, as when it is of an older release.
    #[must_use]
    pub fn is_undecodable(&self) -> bool {
        matches!(self, Self::Refused(reason) if reason.starts_with("malformed message"))
    }

    /// The router got no signature for a batch, and has not sent it. Another router may get one.
    #[must_use]
    pub fn unsigned(cause: &dyn fmt::Display) -> Self {
        Self::Refused(format!("{UNSIGNED}{cause}"))
    }

    #[must_use]
    pub fn is_unsigned(&self) -> bool {
        matches!(self, Self::Refused(reason) if Self::is_unsigned_reason(reason))
    }

    #[must_use]
    pub fn is_unsigned_reason(reason: &str) -> bool {
        reason.starts_with(UNSIGNED)
    }
}
