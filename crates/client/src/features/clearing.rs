//! What institutions owe each other, and what a settlement agent does about it.

mod agent;
mod opening;
mod read;
pub(crate) mod reasons;
mod reconcile;

pub use self::agent::{ClosedWindow, WindowError};
pub use self::opening::{OpeningError, Uncounted, UncountedSum};
pub use self::read::Positions;
pub use self::reconcile::BankTotals;

use crate::Client;

/// The calls of clearing. A member reads its own figures; an asset's agent and auditors read all.
///
/// Schemes are set by an operator or a resolution, with a [`ClearingChange`](crate::ClearingChange).
#[derive(Clone, Copy)]
pub struct Clearing<'a> {
    client: &'a Client,
}

impl Client {
    /// Positions, cover and windows.
    #[must_use]
    pub const fn clearing(&self) -> Clearing<'_> {
        Clearing { client: self }
    }
}
