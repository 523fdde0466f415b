//! One movement of an account, as histories and statements show it.

use serde_json::{Value, json};
use tributary_client::{
    AccountId, Amount, AskError, AssetEntry, AssetId, ChainId, Client, LegRole, Link, Money,
    Movement, MovementKind, Position,
};
use tributary_database::texts::{Remittance, Texts};

use crate::show::times::iso;
use crate::stores::texts;
use crate::{Cell, Labels, PaymentWords, cells, currency, gross_and_fee, role_word, word};

pub struct Line {
    pub movement: Movement,
    pub counterparty: String,
    /// Its display name or else its name, if one is known.
    pub counterparty_name: Option<String>,
    /// [`Line::of`] has only what the block tells.
    pub texts: Texts,
    pub amount: Money,
    pub words: PaymentWords,
    /// Only for the payer and the payee of an exchange that has not come back.
    pub other_end: Option<OtherEnd>,
    /// Only for a leg of a transaction or reversal, and not through an old router.
    pub role: Option<LegRole>,
    /// Only for a credit in a camt.053.
    pub(crate) remittance: Option<Remittance>,
    gross_and_fee: Option<(Money, Money)>,
    #[doc(hidden)]
    pub shown_type: String,
    currency: String,
}

/// The payee of an exchange for its payer, or its payer for its payee.
pub struct OtherEnd {
    pub account: AccountId,
    /// The account's name, or its id.
    pub label: String,
    /// What it has received or paid, in its own currency. It is not negative.
    pub amount: Money,
    /// `None` if the cluster does not tell it.
    pub asset: Option<AssetEntry>,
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

    pub const TEXT_COLUMNS: [&str; texts::COLUMNS.len() + 1] = {
        let mut all = ["counterparty_name"; _];
        all.split_at_mut(texts::COLUMNS.len()).0.copy_from_slice(&texts::COLUMNS);
        all
    };

    pub const EXCHANGE_COLUMNS: [&str; 4] = [
        "exchange_amount",
        "exchange_currency",
        "exchange_counterparty",
        "exchange_counterparty_account",
    ];

    /// The last columns of a statement in release 0.3. The length is part of the type, so it stays.
    pub const LAST_COLUMNS: [&str; Self::TEXT_COLUMNS.len() + Self::EXCHANGE_COLUMNS.len()] = {
        let mut all = [""; _];
        let (texts, exchange) = all.split_at_mut(Self::TEXT_COLUMNS.len());
        texts.copy_from_slice(&Self::TEXT_COLUMNS);
        exchange.copy_from_slice(&Self::EXCHANGE_COLUMNS);
        all
    };

    /// The last columns of a statement. A release can add to them.
    pub const TRAILING_COLUMNS: &[&str] = &{
        const ADDED: [&str; 5] = ["withdrawal", "label", "gross", "fee", "role"];
        let mut all = [""; Self::LAST_COLUMNS.len() + ADDED.len()];
        all.split_at_mut(Self::LAST_COLUMNS.len()).0.copy_from_slice(&Self::LAST_COLUMNS);
        all.split_at_mut(Self::LAST_COLUMNS.len()).1.copy_from_slice(&ADDED);
        all
    };

    pub async fn of(labels: &mut Labels, movement: Movement) -> Result<Self, AskError> {
        let other_end = Box::pin(read_other_end(labels.client(), &movement)).await?;
        let role = Box::pin(labels.client().leg_roles(&[place(&movement)])).await?.pop().flatten();
        Self::with_other_end(labels, movement, other_end, role).await
    }

    /// With the result of [`read_other_end`].
    pub(crate) async fn with_other_end(
        labels: &mut Labels,
        movement: Movement,
        other_end: Option<(AccountId, Amount, AssetId)>,
        role: Option<LegRole>,
    ) -> Result<Self, AskError> {
        let other_end = match other_end {
            None => None,
            Some((account, amount, asset)) => Some(OtherEnd {
                account,
                label: labels.of(account).await?,
                amount: labels.client().money(amount, asset),
                asset: labels.client().asset_by_id(asset).cloned(),
                currency: currency(labels.client(), asset),
            }),
        };
        let (entry, asset) = (&movement.entry, movement.entry.payment.asset);
        let words = PaymentWords::for_account(owner(&movement), &entry.payment, &entry.receipt);
        let counterparty = labels.of(movement.counterparty).await?;
        let is_named = counterparty.as_bytes() != movement.counterparty.to_ascii();
        let name = labels
            .display_name(movement.counterparty)
            .or(is_named.then_some(counterparty.as_str()));
        let parts = role.and_then(|it| gross_and_fee(owner(&movement), &entry.payment, it));
        let client = labels.client();
        Ok(Self {
            role,
            remittance: None,
            gross_and_fee: parts.map(|it| (client.money(it.0, asset), client.money(it.1, asset))),
            counterparty_name: name.map(str::to_owned),
            texts: Texts::of_block(&movement.entry.payment.reference),
            shown_type: words.type_field.to_owned(),
            words,
            other_end,
            counterparty,
            amount: client.money(movement.change, asset),
            currency: currency(client, asset),
            movement,
        })
    }

    /// Of a leg of a transaction or reversal.
    pub fn label(&self) -> Option<&str> {
        match &self.role {
            Some(LegRole::Requested { label, .. }) => Some(label.as_str()),
            _ => None,
        }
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

    /// One cell for each of [`Line::LAST_COLUMNS`].
    pub fn last_cells(&self) -> Vec<Cell> {
        let (mut all, end) = (self.text_cells(), self.other_end.as_ref());
        all.extend(cells![
            end.map(|it| it.amount.clone()),
            end.map(|it| it.currency.as_str()),
            end.map(|it| it.label.as_str()),
            end.map(|it| it.account.to_string()),
        ]);
        all
    }

    /// One cell for each of [`Line::TRAILING_COLUMNS`].
    pub fn trailing_cells(&self) -> Vec<Cell> {
        let mut all = self.last_cells();
        all.push(self.texts.withdrawal.as_ref().map(|it| it.id.as_str()).into());
        let (gross, fee) = self.gross_and_fee.clone().unzip();
        all.extend(cells![self.label(), gross, fee, role_word(self.movement.entry.receipt.link())]);
        all
    }

    pub fn json(&self) -> Value {
        let Movement { chain, entry, counterparty, change, .. } = &self.movement;
        let end = self.other_end.as_ref();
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
            "exchange_amount": end.map(|it| it.amount.minor()),
            "exchange_currency": end.map(|it| &it.currency),
            "exchange_counterparty": end.map(|it| &it.label),
            "exchange_counterparty_account": end.map(|it| it.account),
        });
        if let Some((gross, fee)) = &self.gross_and_fee {
            object["label"] = json!(self.label());
            object["gross"] = json!(gross.minor());
            object["fee"] = json!(fee.minor());
        }
        if let Some(role) = role_word(entry.receipt.link()) {
            object["role"] = json!(role);
        }
        texts::add_to(&mut object, &self.texts);
        object
    }
}

// Programs written against release 0.3 can name this type.
const _: [&str; 9] = Line::LAST_COLUMNS;

/// The account and the money of an [`OtherEnd`]. Other movements cause no read.
pub(crate) async fn read_other_end(
    client: &Client,
    movement: &Movement,
) -> Result<Option<(AccountId, Amount, AssetId)>, AskError> {
    let (leg, receipt) = (&movement.entry.payment, &movement.entry.receipt);
    let is_dealers =
        MovementKind::for_account(owner(movement), leg, receipt) == MovementKind::Transfer;
    if receipt.exchange_step().is_none() || is_dealers {
        return Ok(None);
    }
    let Some(exchange) = client.exchange_of(movement.chain, leg).await? else { return Ok(None) };
    let (first, last) = (exchange.first.payment, exchange.last.payment);
    let (account, other) = if first == *leg { (last.credit, last) } else { (first.debit, first) };
    // The client may not know the other currency yet.
    client.find_asset_by_id(other.asset).await?;
    Ok(Some((account, other.amount, other.asset)))
}

/// For [`Client::leg_roles`].
pub(crate) fn place(movement: &Movement) -> (ChainId, Position, Option<Link>) {
    (movement.chain, movement.entry.position, movement.entry.receipt.link())
}

/// The account whose movement it is.
fn owner(movement: &Movement) -> AccountId {
    let payment = &movement.entry.payment;
    if payment.debit == movement.counterparty { payment.credit } else { payment.debit }
}
