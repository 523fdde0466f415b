//! One movement of an account, as histories and statements show it.

use serde_json::{Value, json};
use tributary_client::{AskError, Money, Movement};
use tributary_database::texts::Texts;

use crate::times::iso;
use crate::{Cell, Labels, PaymentWords, cells, currency, texts, word};

pub struct Line {
    pub movement: Movement,
    pub counterparty: String,
    /// Its display name or else its name, if one is known.
    pub counterparty_name: Option<String>,
    /// [`Line::of`] has only what the block tells.
    pub texts: Texts,
    pub amount: Money,
    pub words: PaymentWords,
    #[doc(hidden)]
    pub shown_type: String,
    currency: String,
}

impl Line {
    /// Each format adds columns of its own after these.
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

    /// The last columns of a statement.
    pub const TEXT_COLUMNS: [&str; texts::COLUMNS.len() + 1] = {
        let mut all = ["counterparty_name"; _];
        all.split_at_mut(texts::COLUMNS.len()).0.copy_from_slice(&texts::COLUMNS);
        all
    };

    pub async fn of(labels: &mut Labels, movement: Movement) -> Result<Self, AskError> {
        let asset = movement.entry.payment.asset;
        let words = PaymentWords::of(&movement.entry.payment, &movement.entry.receipt);
        let counterparty = labels.of(movement.counterparty).await?;
        let is_named = counterparty.as_bytes() != movement.counterparty.to_ascii();
        let name = labels
            .display_name(movement.counterparty)
            .or(is_named.then_some(counterparty.as_str()));
        Ok(Self {
            counterparty_name: name.map(str::to_owned),
            texts: Texts::of_block(&movement.entry.payment.reference),
            shown_type: words.type_field.to_owned(),
            words,
            counterparty,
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

    /// One cell for each of [`Line::TEXT_COLUMNS`].
    pub fn text_cells(&self) -> Vec<Cell> {
        let cells = texts::named_cells(&self.texts).map(|(_, cell)| cell);
        cells.chain([self.counterparty_name.clone().into()]).collect()
    }

    pub fn json(&self) -> Value {
        let Movement { chain, entry, counterparty, change, .. } = &self.movement;
        let mut object = json!({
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
            "counterparty_name": self.counterparty_name,
        });
        texts::add_to(&mut object, &self.texts);
        object
    }
}
