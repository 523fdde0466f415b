//! Firm quotes that lead from a payer to a payee, and their form as one word.

use std::fmt;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use thiserror::Error;
use tributary_chain::quote::SignedQuote;
use tributary_chain::terms::{ExchangeTerms, end_to_end};
use tributary_types::codec::{Encode as _, decode_exact};

use super::rate::Rate;
use crate::{BrokenPath, Payment, Reference, Request, TimeMs, new_payment_id};

const PREFIX: &str = "quote_";
/// More than three quotes need.
const TEXT_BYTES_MAX: usize = 1_024;

/// The quotes of one exchange. Its text holds them whole, so any gateway or command can pay it.
#[derive(Debug, Clone)]
pub struct Offer {
    quotes: Vec<SignedQuote>,
    /// At least two. Their ids and references mean nothing.
    legs: Vec<Payment>,
}

/// A text is no [`Offer`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("this is not a whole quote: it is one word that begins with `{PREFIX}`")]
pub struct OfferTextError;

impl Offer {
    /// It verifies no signature.
    ///
    /// # Errors
    /// [`BrokenPath`].
    pub fn new(quotes: Vec<SignedQuote>) -> Result<Self, BrokenPath> {
        let terms = ExchangeTerms { quotes, refund: None };
        let legs = terms.legs(new_payment_id(), Reference::default()).ok_or(BrokenPath)?;
        Ok(Self { quotes: terms.quotes, legs })
    }

    /// In the order of the path.
    #[must_use]
    pub fn quotes(&self) -> &[SignedQuote] {
        &self.quotes
    }

    /// The payer and the payee, with what the payer pays. Its id means nothing.
    #[must_use]
    pub fn sent(&self) -> Payment {
        let (first, last) = self.ends();
        end_to_end(first, last, first)
    }

    /// The payer and the payee, with what the payee gets. Its id means nothing.
    #[must_use]
    pub fn received(&self) -> Payment {
        let (first, last) = self.ends();
        end_to_end(first, last, last)
    }

    /// Between the minor units of both amounts.
    #[must_use]
    pub fn rate(&self) -> Rate {
        Rate::new(self.received().amount.get(), self.sent().amount.get()).expect("no leg is zero")
    }

    /// When the first of its quotes ends.
    #[must_use]
    pub fn expires(&self) -> TimeMs {
        self.quotes.iter().map(|it| it.quote.expires).min().unwrap_or_default()
    }

    /// As [`Request::exchange`].
    pub fn request(&self) -> Request {
        Request::exchange(self.quotes.clone()).expect("its quotes are a path")
    }

    fn ends(&self) -> (&Payment, &Payment) {
        (&self.legs[0], &self.legs[self.legs.len() - 1])
    }
}

impl fmt::Display for Offer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PREFIX}{}", URL_SAFE_NO_PAD.encode(self.quotes.to_bytes()))
    }
}

impl FromStr for Offer {
    type Err = OfferTextError;

    fn from_str(text: &str) -> Result<Self, OfferTextError> {
        let encoded = text.strip_prefix(PREFIX).filter(|it| it.len() <= TEXT_BYTES_MAX);
        let bytes = encoded.and_then(|it| URL_SAFE_NO_PAD.decode(it).ok());
        let quotes = bytes.and_then(|it| decode_exact(&it).ok());
        quotes.and_then(|it| Self::new(it).ok()).ok_or(OfferTextError)
    }
}
