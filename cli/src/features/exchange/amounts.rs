//! What `pay`, `quote`, `refund` and `payments show` tell of an exchange: both amounts, and its legs.

use std::time::Duration;

use serde_json::{Value, json};
use tributary_client::market::Rate;
use tributary_client::{Client, Money, Payment, PaymentId, Request};

use crate::accounts::names::HurriedLabels;
use crate::commands::currency;
use crate::output::{Cell, cells};

/// The HF chain has the decimals of new assets, and an exchange works while that is down.
const ASSET_WAIT_MAX: Duration = Duration::from_secs(3);

/// Those of [`Amounts::cells`].
pub const AMOUNT_COLUMNS: [&str; 5] =
    ["sent", "sent_currency", "received", "received_currency", "rate"];

#[derive(Debug, Clone)]
pub struct Amounts {
    pub sent: Money,
    pub received: Money,
    /// Of both amounts.
    pub currencies: [String; 2],
    /// Between whole units. `None` if the decimals of an asset are unknown.
    pub rate: Option<String>,
}

pub struct ExchangeLeg {
    pub id: PaymentId,
    pub payer: String,
    pub payee: String,
    pub amount: Money,
    pub currency: String,
}

impl Amounts {
    /// [`learn_assets`] must have had these legs.
    pub fn of_ends(client: &Client, first: &Payment, last: &Payment) -> Self {
        let [from, to] = [first, last].map(|it| client.asset_by_id(it.asset).map(|it| it.scale));
        let rate = Rate::new(last.amount.get(), first.amount.get());
        Self {
            sent: client.money(first.amount, first.asset),
            received: client.money(last.amount, last.asset),
            currencies: [first, last].map(|it| currency(client, it.asset)),
            rate: rate.zip(from.zip(to)).map(|(rate, scales)| rate.decimal(scales)),
        }
    }

    /// `None` unless it is an exchange.
    pub fn of_request(client: &Client, request: &Request) -> Option<Self> {
        let legs = request.exchange_legs();
        Some(Self::of_ends(client, legs.first()?, legs.last()?))
    }

    /// They are empty for any other payment than an exchange.
    pub fn cells(amounts: Option<&Self>) -> Vec<Cell> {
        match amounts.cloned() {
            Some(Self { sent, received, currencies: [from, to], rate }) => {
                cells![sent, from, received, to, rate]
            }
            None => AMOUNT_COLUMNS.map(|_| Cell::from("")).into(),
        }
    }

    pub fn json(&self) -> Value {
        let [from, to] = &self.currencies;
        json!({
            "sent": self.sent.minor(), "sent_currency": from,
            "received": self.received.minor(), "received_currency": to, "rate": self.rate,
        })
    }

    pub fn sentence(&self, payer: &str, payee: &str) -> String {
        let (Self { sent, received, .. }, [from, to]) = (self, &self.currencies);
        let rate = self.rate.as_ref().map(|rate| format!(", at {rate} {to} for 1 {from}"));
        format!("{payer} pays {sent}, and {payee} gets {received}{}.", rate.unwrap_or_default())
    }
}

impl ExchangeLeg {
    pub async fn labelled(client: &Client, labels: &mut HurriedLabels, leg: &Payment) -> Self {
        Self {
            id: leg.id,
            payer: labels.of(leg.debit).await,
            payee: labels.of(leg.credit).await,
            amount: client.money(leg.amount, leg.asset),
            currency: currency(client, leg.asset),
        }
    }

    /// Without the id, which the legs of a quote do not have yet.
    pub fn json(&self) -> Value {
        let Self { payer, payee, amount, currency, .. } = self;
        json!({ "payer": payer, "payee": payee, "amount": amount.minor(), "currency": currency })
    }

    pub fn words(&self) -> String {
        format!("{} from {} to {}", self.amount, self.payer, self.payee)
    }
}

/// Makes the client know the currencies of these legs. Without an answer, amounts are shown in minor units.
pub async fn learn_assets(client: &Client, legs: &[Payment]) {
    let Some(unknown) = legs.iter().find(|it| client.asset_by_id(it.asset).is_none()) else {
        return;
    };
    let hurried = client.with_deadline(ASSET_WAIT_MAX.min(client.deadline() / 4));
    if let Err(error) = hurried.find_asset_by_id(unknown.asset).await {
        tracing::warn!(%error, "the currencies cannot be read");
    }
}
