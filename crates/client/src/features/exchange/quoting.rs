//! Keeps the book, and asks the dealers of the best path for firm quotes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use serde::de::DeserializeOwned;
use thiserror::Error;
use tokio::sync::{Mutex, watch};
use tokio::time::Instant;
use tributary_chain::quote::{QUOTE_MS_MAX, Quote, QuoteSide, SignedQuote};

use super::book::{Book, DealerId, DealerPrices, Path};
use super::offer::Offer;
use super::protocol::{DealerQuestion, PRICES_MAX, Price, PriceList, QuoteRequest, Wanted};
use crate::features::messages::shown;
use crate::{AccountId, AskError, AssetCode, Client, PublicKey, wall_clock};

/// A book is used again for this long.
const BOOK_AGE_MAX: Duration = Duration::from_secs(2);
/// How long one dealer may take to reply.
const DEALER_WAIT: Duration = Duration::from_secs(2);
/// A quote may be worse than the published price by this part of it: half a percent.
const SLIP_DIVISOR: u128 = 200;
/// So many paths are tried for one request. Each failure leaves one dealer out.
const PATHS_TRIED_MAX: usize = 4;

/// The dealers of a cluster. Its clones share one book.
#[derive(Debug, Clone)]
pub struct Market {
    client: Client,
    latest: watch::Sender<Option<(Instant, Known)>>,
    /// Held while the dealers are asked.
    asking: Arc<Mutex<()>>,
}

#[derive(Debug, Clone)]
struct Known {
    book: Arc<Book>,
    keys: Arc<BTreeMap<AccountId, PublicKey>>,
}

/// There is no quote. Nothing was paid.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum QuoteError {
    /// No dealer is asked for this.
    #[error("{0}")]
    Impossible(&'static str),
    /// With what the dealers that were left out have said.
    #[error("no dealer changes this amount of {from} into {to}{}", listed(.reasons))]
    NoPath {
        /// What is paid.
        from: AssetCode,
        /// What is received.
        to: AssetCode,
        /// For people.
        reasons: Vec<String>,
    },
    /// The HF chain has not told which dealers there are.
    #[error(transparent)]
    Ask(#[from] AskError),
}

impl Market {
    /// It asks nothing yet.
    #[must_use]
    pub fn new(client: &Client) -> Self {
        Self { client: client.clone(), latest: watch::Sender::new(None), asking: Arc::default() }
    }

    /// The prices of all registered dealers. They are asked again after two seconds. One caller waits for
    /// that, and the others get the last book meanwhile.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer, and no earlier book tells the dealers.
    pub async fn book(&self) -> Result<Arc<Book>, AskError> {
        Ok(self.known().await?.book)
    }

    /// Firm quotes along the best path. If a dealer gives none, the best path without it is tried.
    ///
    /// # Errors
    /// [`QuoteError`].
    pub async fn quote(&self, request: &QuoteRequest) -> Result<Offer, QuoteError> {
        let QuoteRequest { from, to, wanted, .. } = *request;
        check(request).map_err(QuoteError::Impossible)?;
        let Known { book, keys } = self.known().await?;
        let mut book = Book::clone(&book);
        for _ in 0..PATHS_TRIED_MAX {
            let Some(path) = book.best_path(from, to, wanted) else { break };
            match self.firm(request, path, &keys).await {
                Ok(offer) => return Ok(offer),
                Err((dealer, reason)) => {
                    book.dealers.retain(|it| it.dealer != dealer);
                    book.silent.insert(0, (dealer, reason));
                }
            }
        }
        if book.dealers.iter().flat_map(|it| &it.prices).all(|it| it.to != to) {
            let reason = format!("it has no money or no rate for {to}");
            book.silent.extend(book.dealers.iter().map(|it| (it.dealer, reason.clone())));
        }
        let reasons = book.silent.iter().map(|(it, reason)| format!("{}: {reason}", it.topic()));
        Err(QuoteError::NoPath { from, to, reasons: reasons.take(PATHS_TRIED_MAX).collect() })
    }

    async fn known(&self) -> Result<Known, AskError> {
        let earlier = self.latest.borrow().clone();
        let _asking = match (&earlier, self.asking.try_lock()) {
            (Some((told, known)), _) if told.elapsed() < BOOK_AGE_MAX => return Ok(known.clone()),
            (_, Ok(asking)) => asking,
            (Some((told, known)), Err(_)) if told.elapsed() < BOOK_AGE_MAX + 2 * DEALER_WAIT => {
                return Ok(known.clone());
            }
            (_, Err(_)) => self.asking.lock().await,
        };
        let latest = self.latest.borrow().clone();
        let keys = match latest {
            Some((told, known)) if told.elapsed() < BOOK_AGE_MAX => return Ok(known),
            // An exchange needs no HF chain, and its own chain checks the keys.
            Some((_, known)) => {
                dealer_keys(&self.client.with_deadline(DEALER_WAIT)).await.unwrap_or(known.keys)
            }
            None => dealer_keys(&self.client).await?,
        };
        let dealers =
            keys.iter().map(|(it, key)| DealerId { institution: it.institution(), key: *key });
        let answers = dealers.collect::<BTreeSet<_>>().into_iter().map(|dealer| async move {
            (dealer, self.ask::<PriceList>(dealer, &DealerQuestion::Prices).await)
        });
        let mut book = Book::default();
        for (dealer, answer) in join_all(answers).await {
            match answer {
                Ok(PriceList { prices }) if prices.len() <= PRICES_MAX => {
                    book.dealers.push(DealerPrices { dealer, prices });
                }
                Ok(_) => {
                    book.silent.push((dealer, format!("it has more than {PRICES_MAX} prices")))
                }
                Err(reason) => book.silent.push((dealer, reason)),
            }
        }
        let known = Known { book: Arc::new(book), keys };
        self.latest.send_replace(Some((Instant::now(), known.clone())));
        Ok(known)
    }

    /// Asks from the fixed amount on, because each dealer's amount is the next one's question.
    async fn firm(
        &self,
        request: &QuoteRequest,
        mut path: Path,
        keys: &BTreeMap<AccountId, PublicKey>,
    ) -> Result<Offer, (DealerId, String)> {
        let (mut wanted, mut quotes) = (request.wanted, Vec::new());
        if let Wanted::Receive(_) = wanted {
            path.reverse();
        }
        for step in &path {
            let asked =
                QuoteRequest { from: step.price.from, to: step.price.to, wanted, ..*request };
            let signed = self.firm_quote(step.dealer, &asked, keys).await;
            let signed = signed.and_then(|it| keeping_to(&step.price, it));
            let signed = signed.map_err(|reason| (step.dealer, reason))?;
            let (place, next) = match wanted {
                Wanted::Send(_) => (quotes.len(), Wanted::Send(signed.quote.gives.amount)),
                Wanted::Receive(_) => (0, Wanted::Receive(signed.quote.takes.amount)),
            };
            quotes.insert(place, signed);
            wanted = next;
        }
        Offer::new(quotes).map_err(|error| (path[0].dealer, error.to_string()))
    }

    /// Only a quote that a chain would accept as the answer to this request.
    async fn firm_quote(
        &self,
        dealer: DealerId,
        asked: &QuoteRequest,
        keys: &BTreeMap<AccountId, PublicKey>,
    ) -> Result<SignedQuote, String> {
        let signed: SignedQuote = self.ask(dealer, &DealerQuestion::Quote(*asked)).await?;
        let quote = &signed.quote;
        let mut is_answer = (quote.payer, quote.payee) == (asked.payer, asked.payee)
            && [Wanted::Send(quote.takes.amount), Wanted::Receive(quote.gives.amount)]
                .contains(&asked.wanted)
            && signed.is_signed_by(self.client.cluster(), &dealer.key);
        for (QuoteSide { account, asset, amount }, code) in
            [(quote.takes, asked.from), (quote.gives, asked.to)]
        {
            let entry = self.client.find_asset(code).await.map_err(|it| it.to_string())?;
            is_answer &= entry.is_some_and(|it| it.id == asset)
                && !amount.is_zero()
                && (account.institution(), keys.get(&account))
                    == (dealer.institution, Some(&dealer.key));
        }
        if !is_answer {
            return Err("its quote is not the one that was asked for, or not signed with its key"
                .to_owned());
        }
        let now = wall_clock();
        if quote.expires <= now || quote.expires > now.plus_ms(QUOTE_MS_MAX) {
            return Err("its quote has expired already, or lasts longer than an hour".to_owned());
        }
        Ok(signed)
    }

    async fn ask<T: DeserializeOwned>(
        &self,
        dealer: DealerId,
        question: &DealerQuestion,
    ) -> Result<T, String> {
        let client = self.client.with_deadline(self.client.deadline().min(DEALER_WAIT));
        let body = serde_json::to_vec(question).expect("no map has other keys than text");
        let message = client.messages().draft(dealer.institution, dealer.topic(), body);
        let reply =
            client.messages().send(message).await.map_err(|it| shown(&it.to_string()))?.reply.reply;
        if reply.is_refusal {
            return Err(shown(&String::from_utf8_lossy(&reply.body)));
        }
        serde_json::from_slice(&reply.body)
            .map_err(|it| shown(&format!("its reply cannot be read: {it}")))
    }
}

/// Otherwise a dealer could win every path with a price that it never gives.
fn keeping_to(price: &Price, signed: SignedQuote) -> Result<SignedQuote, String> {
    let Quote { takes, gives, .. } = signed.quote;
    let due = price.rate.takes_for(gives.amount).map(|it| it.get());
    let is_fair = due
        .is_some_and(|due| takes.amount.get() <= due.saturating_add(due / SLIP_DIVISOR))
        || price.rate.gives_for(takes.amount).is_some_and(|due| gives.amount >= due);
    if is_fair { Ok(signed) } else { Err("its quote is worse than its published price".to_owned()) }
}

async fn dealer_keys(client: &Client) -> Result<Arc<BTreeMap<AccountId, PublicKey>>, AskError> {
    Ok(Arc::new(client.compliance().in_force().await?.dealers.into_iter().collect()))
}

fn check(
    &QuoteRequest { payer, payee, from, to, wanted }: &QuoteRequest,
) -> Result<(), &'static str> {
    let is_party = |it: AccountId| it.is_user() || it.is_merchant();
    let (Wanted::Send(amount) | Wanted::Receive(amount)) = wanted;
    if from == to {
        Err("payer and payee have the same currency, so the payment needs no quote")
    } else if amount.is_zero() {
        Err("the amount is zero")
    } else if !(is_party(payer) && is_party(payee) && (payer.is_user() || payee.is_user())) {
        Err("an exchange is between a customer and a merchant, or between two customers")
    } else {
        Ok(())
    }
}

fn listed(reasons: &[String]) -> String {
    if reasons.is_empty() { String::new() } else { format!(" ({})", reasons.join("; ")) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::features::exchange::Rate;
    use crate::{Amount, AssetId, ChainId, Hash, InstitutionId, SigningKey, TimeMs};

    #[test]
    fn a_quote_may_be_half_a_percent_worse_than_its_price_and_rounded() {
        let (from, to, rate) =
            ("JPY".parse().unwrap(), "GBP".parse().unwrap(), Rate::new(1, 2).unwrap());
        let price = Price { from, to, rate, most: Amount::new(u128::MAX) };
        let account = AccountId::issuer(InstitutionId::new(1), AssetId::new(1), ChainId::new(1));
        let is_kept = |(takes, gives)| {
            let side =
                |minor| QuoteSide { account, asset: AssetId::new(1), amount: Amount::new(minor) };
            let (takes, gives, expires) = (side(takes), side(gives), TimeMs::new(1));
            let quote = Quote { nonce: 0, payer: account, payee: account, takes, gives, expires };
            keeping_to(&price, quote.signed(&Hash::ZERO, &SigningKey::from_seed([1; 32]))).is_ok()
        };
        assert_eq!(
            [(3, 1), (4, 1), (2_010, 1_000), (2_011, 1_000)].map(is_kept),
            [true, false, true, false]
        );
    }
}
