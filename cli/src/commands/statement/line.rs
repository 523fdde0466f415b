//! One movement of a merchant, as histories and statements show it.

use anyhow::Result;
use serde_json::{Value, json};
use tributary_client::{Client, Money, Movement};

use crate::commands::{currency, word};
use crate::names::Labels;
use crate::output::{Cell, cells};
use crate::times::iso;

pub struct Line {
    pub movement: Movement,
    pub counterparty: String,
    pub amount: Money,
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
    ];
    pub const IN_TABLE: &[&str] =
        &["time", "kind", "counterparty", "amount", "reference", "chain", "position", "id"];

    pub async fn of(client: &Client, labels: &mut Labels<'_>, movement: Movement) -> Result<Self> {
        let asset = movement.entry.payment.asset;
        Ok(Self {
            counterparty: labels.of(movement.counterparty).await?,
            amount: client.money(movement.change, asset),
            currency: currency(client, asset),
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
        })
    }
}
