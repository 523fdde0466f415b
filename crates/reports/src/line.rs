//! One movement of a merchant, as histories and statements show it.

use serde_json::{Value, json};
use tributary_client::{AskError, Money, Movement, PaymentId};

use crate::times::iso;
use crate::{Cell, Labels, cells, currency, payment_type, word};

pub struct Line {
    pub movement: Movement,
    pub counterparty: String,
    pub amount: Money,
    pub shown_type: String,
    belongs_to: Option<PaymentId>,
    currency: String,
}

impl Line {
    pub const COLUMNS: &[&str] = &[
        "time",
        "kind",
        "counterparty",
        "reference",
        "amount",
        "currency",
        "chain",
        "position",
        "id",
        "counterparty_account",
        "type",
        "belongs_to",
    ];
    pub const IN_TABLE: &[&str] =
        &["time", "type", "counterparty", "amount", "reference", "chain", "position", "id"];

    pub async fn of(labels: &mut Labels, movement: Movement) -> Result<Self, AskError> {
        let asset = movement.entry.payment.asset;
        let (shown_type, belongs_to) =
            payment_type(&movement.entry.payment, &movement.entry.receipt);
        Ok(Self {
            shown_type,
            belongs_to,
            counterparty: labels.of(movement.counterparty).await?,
            amount: labels.client().money(movement.change, asset),
            currency: currency(labels.client(), asset),
            movement,
        })
    }

    /// One cell for each of [`Line::COLUMNS`].
    pub fn cells(&self) -> Vec<Cell> {
        let Movement { chain, entry, counterparty, .. } = &self.movement;
        cells![
            iso(entry.time),
            word(entry.payment.kind),
            self.counterparty.as_str(),
            entry.payment.reference.to_string(),
            self.amount.clone(),
            self.currency.as_str(),
            chain.to_string(),
            entry.position.to_string(),
            entry.payment.id.to_string(),
            counterparty.to_string(),
            self.shown_type.as_str(),
            self.belongs_to.map(|id| id.to_string()),
        ]
    }

    pub fn json(&self) -> Value {
        let Movement { chain, entry, counterparty, change, .. } = &self.movement;
        json!({
            "time": iso(entry.time),
            "kind": entry.payment.kind,
            "counterparty": self.counterparty,
            "reference": entry.payment.reference.to_string(),
            "amount": change,
            "currency": self.currency,
            "chain": chain,
            "position": entry.position.to_string(),
            "id": entry.payment.id,
            "counterparty_account": counterparty,
            "type": self.shown_type,
            "belongs_to": self.belongs_to,
        })
    }
}
