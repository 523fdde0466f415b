//! What a dealer is asked, and what it answers. The bodies are JSON, so that a webhook can be a dealer.

use serde::{Deserialize, Serialize};

use super::rate::Rate;
use crate::{AccountId, Amount, AssetCode};

/// Most prices of one dealer: all pairs of 64 currencies.
pub const PRICES_MAX: usize = 64 * 63;

/// The body of a message to a dealer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "ask", rename_all = "snake_case")]
pub enum DealerQuestion {
    /// The reply is a [`PriceList`].
    Prices,
    /// The reply is a [`SignedQuote`](super::SignedQuote).
    Quote(QuoteRequest),
}

/// An exchange that someone wants to pay. A dealer in the middle of a path is asked for its own two currencies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuoteRequest {
    /// The first payer.
    pub payer: AccountId,
    /// The last payee.
    pub payee: AccountId,
    /// What is paid.
    pub from: AssetCode,
    /// What is received.
    pub to: AssetCode,
    /// The amount that is fixed.
    #[serde(flatten)]
    pub wanted: Wanted,
}

/// The one amount of an exchange that is fixed, in minor units.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Wanted {
    /// The payer pays this.
    Send(Amount),
    /// The payee gets this.
    Receive(Amount),
}

/// What a dealer publishes. It binds the dealer to nothing: only a quote does.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PriceList {
    /// At most [`PRICES_MAX`].
    pub prices: Vec<Price>,
}

/// A dealer's price in one direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Price {
    /// What the dealer takes.
    pub from: AssetCode,
    /// What the dealer gives.
    pub to: AssetCode,
    /// Between minor units.
    pub rate: Rate,
    /// The most that it gives in one exchange.
    pub most: Amount,
}

impl Price {
    /// What the dealer takes and gives. `None` if it would give nothing, or more than its most.
    #[must_use]
    pub fn amounts(&self, wanted: Wanted) -> Option<(Amount, Amount)> {
        let (takes, gives) = match wanted {
            Wanted::Send(takes) => (takes, self.rate.gives_for(takes)?),
            Wanted::Receive(gives) => (self.rate.takes_for(gives)?, gives),
        };
        (!gives.is_zero() && gives <= self.most).then_some((takes, gives))
    }
}
