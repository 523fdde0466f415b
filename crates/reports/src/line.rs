//! One movement of a merchant, as histories and statements show it.

use serde_json::{Value, json};
use tributary_client::{AskError, Money, Movement};

use crate::times::iso;
use crate::{Cell, Labels, PaymentWords, cells, currency, word};

pub struct Line {
    pub movement: Movement,
    pub counterparty: String,
    pub amount: Money,
    pub words: PaymentWords,
    #[doc(hidden)]
    pub shown_type: String,
    currency: String,
}

impl Line {
    /// Each format adds columns of its own after these, and `movement` as the last one.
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

    pub async fn of(labels: &mut Labels, movement: Movement) -> Result<Self, AskError> {
        let asset = movement.entry.payment.asset;
        let words = PaymentWords::of(&movement.entry.payment, &movement.entry.receipt);
        Ok(Self {
            shown_type: words.type_field.to_owned(),
            words,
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
            self.words.type_field,
            self.words.belongs_to.map(|id| id.to_string()),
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
            "type": self.words.type_field,
            "belongs_to": self.words.belongs_to,
            "movement": self.words.movement,
        })
    }
}
