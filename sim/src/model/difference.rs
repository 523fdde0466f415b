//! Differences between the model and a ledger.

use std::fmt::{Debug, Display};

use thiserror::Error;
use tributary_types::{BlockHeight, ChainId};

/// The first difference.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("chain {chain}, block {height}: {what}: the model says {expected}, found {found}")]
pub struct Difference {
    pub chain: ChainId,
    pub height: BlockHeight,
    pub what: String,
    /// The value in the model.
    pub expected: String,
    /// The value in the ledger.
    pub found: String,
}

impl Difference {
    pub(crate) fn new(
        chain: ChainId,
        height: BlockHeight,
        what: impl Into<String>,
        expected: impl Into<String>,
        found: impl Into<String>,
    ) -> Self {
        let (what, expected, found) = (what.into(), expected.into(), found.into());
        Self { chain, height, what, expected, found }
    }
}

/// Compares two values of a block. The text is only made if they differ.
pub(crate) fn expect<T: Debug + PartialEq>(
    (chain, height): (ChainId, BlockHeight),
    what: impl Display,
    expected: &T,
    found: &T,
) -> Result<(), Difference> {
    if expected == found {
        return Ok(());
    }
    let what = what.to_string();
    Err(Difference::new(chain, height, what, format!("{expected:?}"), format!("{found:?}")))
}
