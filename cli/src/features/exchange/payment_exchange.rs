//! What `payments show` adds for a leg of an exchange: both amounts, the refunded sum, and all legs.

use anyhow::Result;
use serde_json::{Value, json};
use tributary_client::{
    AskError, Client, LookupError, Money, Payment, PaymentId, PaymentReport, refund_account,
};

use super::amounts::{Amounts, ExchangeLeg, learn_assets};
use crate::accounts::names::HurriedLabels;
use crate::exit::tell;

pub struct ShownExchange {
    id: PaymentId,
    pub amounts: Amounts,
    /// In the payee's currency. `None` if nothing is refunded, or if the certificate may not read that.
    refunded: Option<Money>,
    /// In the order of the path.
    legs: Vec<ExchangeLeg>,
}

/// As [`Client::payment`]. The payer names an exchange by its own leg, which the payee's institution may not read. That
/// institution gets the leg that it may read.
pub async fn report_of(client: &Client, id: PaymentId) -> Result<PaymentReport, AskError> {
    let denied = match client.payment(id).await {
        Err(denied @ AskError::Denied(_)) => denied,
        report => return report,
    };
    let exchange = match client.exchange(id, None).await {
        Err(LookupError::Ask(error @ AskError::Unreachable { .. })) => return Err(error),
        Err(_) => return Err(denied),
        Ok(exchange) => exchange,
    };
    let is_own =
        |it: &Payment| client.access().covers(it.debit) || client.access().covers(it.credit);
    let own = exchange.legs().map(|it| it.payment).filter(is_own).last().ok_or(denied)?;
    client.payment(own.id).await
}

impl ShownExchange {
    /// `None` unless the report is of a leg that is committed or in transit.
    pub async fn read(
        client: &Client,
        labels: &mut HurriedLabels,
        report: &PaymentReport,
    ) -> Result<Option<Self>> {
        let at = report.verdict.outcome().filter(|it| it.receipt.exchange_step().is_some());
        let Some((at, leg)) = at.zip(report.payment) else { return Ok(None) };
        let Some(exchange) = client.exchange_of(at.chain, &leg).await? else { return Ok(None) };
        let payments: Vec<_> = exchange.legs().map(|it| it.payment).collect();
        learn_assets(client, &payments).await;
        let (received, mut legs) = (exchange.received(), Vec::new());
        for leg in &payments {
            legs.push(ExchangeLeg::labelled(client, labels, leg).await);
        }
        let refunded = match client.refunded(refund_account(&received), received.id).await {
            Err(AskError::Denied(_) | AskError::Refused(_)) => None,
            sum => Some(sum?).filter(|it| !it.is_zero()),
        };
        Ok(Some(Self {
            id: exchange.id(),
            amounts: Amounts::of_ends(client, &exchange.sent(), &received),
            refunded: refunded.map(|sum| client.money(sum, received.asset)),
            legs,
        }))
    }

    /// Only the last leg is in the currency of the sum.
    pub fn refunded_of(&self, leg: PaymentId) -> Option<Money> {
        self.refunded.clone().filter(|_| self.ends().1.id == leg)
    }

    pub fn json(&self) -> Value {
        let (mut document, (first, last)) = (self.amounts.json(), self.ends());
        let with_id = |leg: &ExchangeLeg| {
            let mut document = leg.json();
            document["id"] = json!(leg.id);
            document
        };
        document["id"] = json!(self.id);
        document["payer"] = json!(first.payer);
        document["payee"] = json!(last.payee);
        document["refunded"] = json!(self.refunded.as_ref().map(Money::minor));
        document["legs"] = self.legs.iter().map(with_id).collect();
        document
    }

    /// Says what a table has no room for.
    pub fn tell(&self) {
        let (first, last) = self.ends();
        let sentence = self.amounts.sentence(&first.payer, &last.payee);
        tell(&format!("In the exchange {}, {sentence}", self.id));
        self.legs.iter().for_each(|leg| tell(&format!("   leg {}: {}", leg.id, leg.words())));
        self.refunded.iter().for_each(|sum| tell(&format!("{sum} of it is refunded.")));
    }

    fn ends(&self) -> (&ExchangeLeg, &ExchangeLeg) {
        (&self.legs[0], &self.legs[self.legs.len() - 1])
    }
}
