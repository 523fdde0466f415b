//! The refund of an exchange: an exchange from its payee back to its payer, at the price of today.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use thiserror::Error;
use tributary_client::market::{Offer, QuoteRequest, Wanted};
use tributary_client::{
    AccountId, Amount, AskError, Client, LookupError, Outcome, Payment, PaymentId, Position,
    Receipt, RefundableExchange, reference_of,
};

use super::amounts::{Amounts, learn_assets};
use super::quote::ask_dealers;
use crate::accounts::names::HurriedLabels;
use crate::commands::asset_entry;
use crate::exit::WrongUsage;
use crate::features::messages::by_address::NOT_SUBMITTED;
use crate::payments::pay::report::Report;
use crate::payments::pay::submission::{Prepared, SubmitOptions};

/// How long the dealers are asked again while one of them gives no answer.
const DEALERS_WAIT: Duration = Duration::from_secs(10);

pub struct ExchangeBack<'a> {
    pub exchange: RefundableExchange,
    /// In the payee's currency. `None` is the rest.
    pub amount: Option<Amount>,
    pub before: Option<Amount>,
    pub quote: Option<&'a Offer>,
    pub options: &'a SubmitOptions,
}

/// The key or id belongs to this refund already. A new quote would be other content to the chain, so a retry
/// submits nothing.
#[derive(Debug, Error)]
#[error("it was refunded before")]
pub struct RefundedBefore {
    sent: Payment,
    names: (String, String),
    amounts: Amounts,
    outcome: Outcome,
}

/// The exchange that has a leg with this id, or `None`. A `payee` must be named if it is a customer.
pub async fn find(
    client: &Client,
    id: PaymentId,
    payer: Option<AccountId>,
    payee: Option<AccountId>,
) -> Result<Option<RefundableExchange>> {
    let found = match client.refundable_exchange(id, payer.or(payee)).await {
        // Older programs do not know the question.
        Err(LookupError::NoExchange(_) | LookupError::Ask(AskError::Refused(_))) => {
            return Ok(None);
        }
        Err(LookupError::Unknown(_)) => bail!("{id} was paid by a merchant, so it has no refund"),
        Err(LookupError::Ask(AskError::Denied(_))) => {
            bail!("{id} can be refunded only by its payee's institution")
        }
        found => found?,
    };
    let Payment { debit, credit, .. } = found.exchange.received();
    match payee {
        _ if payer.is_some_and(|it| it != debit) => bail!("{id} was paid by {debit}"),
        Some(named) if named != credit => bail!("{id} was paid to {credit}"),
        None if credit.is_user() => {
            bail!(WrongUsage(format!("{id} was paid to a customer: name it by --returned-by")))
        }
        _ => Ok(Some(found)),
    }
}

impl ExchangeBack<'_> {
    /// A retry ends with [`RefundedBefore`].
    pub async fn prepare(self, client: &Client, root: &Path) -> Result<Prepared> {
        let offer = match self.quote {
            Some(offer) => offer.clone(),
            None => match self.first_submission(client, root).await? {
                Some(first) => return Err(first.into()),
                None => self.quote_back(client).await.context(NOT_SUBMITTED)?,
            },
        };
        let request = self.exchange.refund(offer.quotes().to_vec(), self.before).ok();
        let request =
            request.context("the quote does not lead from the payee back to the payer")?;
        Ok(Prepared::of_exchange(client, root, request).await)
    }

    async fn quote_back(&self, client: &Client) -> Result<Offer> {
        let (sent, received) = (self.exchange.exchange.sent(), self.exchange.exchange.received());
        // With the whole amount the chain says that nothing is left, not that the amount is zero.
        let rest = Some(self.exchange.rest()).filter(|it| !it.is_zero());
        let request = QuoteRequest {
            payer: sent.credit,
            payee: sent.debit,
            from: asset_entry(client, received.asset).await?.code,
            to: asset_entry(client, sent.asset).await?.code,
            wanted: Wanted::Send(self.amount.or(rest).unwrap_or(received.amount)),
        };
        ask_dealers(client, &request, DEALERS_WAIT.min(client.deadline() / 2)).await
    }

    /// The exchange back under the command's key or id, if it fits this refund. For anything else, the chain tells
    /// that the key or id is used.
    async fn first_submission(
        &self,
        client: &Client,
        root: &Path,
    ) -> Result<Option<RefundedBefore>> {
        let (paid, options) = (self.exchange.exchange.received(), self.options);
        let kept = match options.key {
            Some(key) => client.kept_key(key, paid.credit, paid.debit).await?,
            None => None,
        };
        let Some(id) = kept.map(|it| it.id).or(options.id).filter(|_| !options.dry_run) else {
            return Ok(None);
        };
        let first = match client.exchange(id, Some(paid.credit)).await {
            Err(LookupError::NoExchange(_)) => return Ok(None),
            found => found?,
        };
        let sent = Payment { id: first.id(), ..first.sent() };
        let reference = options.reference.as_deref().map_or(paid.reference, reference_of);
        let fits = (sent.id, sent.reference) == (id, reference)
            && self.before.is_none_or(|before| {
                before.checked_add(sent.amount).is_some_and(|it| it <= self.exchange.refunded)
            })
            && client.is_exchange_refund(&first, &self.exchange.exchange, self.amount).await?;
        let leg = if sent.debit.is_user() { &first.first } else { &first.last };
        let header = &first.block.header;
        let position =
            u32::try_from(leg.path.index).ok().and_then(|it| Position::new(header.height, it));
        let Some(position) = position.filter(|_| fits) else { return Ok(None) };
        let receipt = Receipt::repeating(leg.receipt.code, position);
        let (received, mut labels) = (first.received(), HurriedLabels::new(client, root));
        learn_assets(client, &[sent, received]).await;
        Ok(Some(RefundedBefore {
            sent,
            names: (labels.of(sent.debit).await, labels.of(sent.credit).await),
            amounts: Amounts::of_ends(client, &sent, &received),
            outcome: Outcome { chain: header.chain, position, receipt },
        }))
    }
}

impl RefundedBefore {
    pub fn report(self) -> Report {
        Report::repeated(&self.sent, self.names, self.outcome).with_exchange(Some(self.amounts))
    }
}
