//! An exchange and its two amounts, as the API shows them.

pub(crate) mod routes;

use serde::Serialize;
use tributary_client::market::Rate;
use tributary_client::{AccountId, Amount, AssetCode, AssetEntry, PaymentId};
use utoipa::ToSchema;

use crate::accounts::parties::AccountType;
use crate::features::compliance::policies::{Fee, PaidFees};
use crate::payments::payment::{Payment, Status};

/// Who pays whom, and both amounts in minor units.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct Conversion {
    #[schema(value_type = String)]
    payer: AccountId,
    payer_type: AccountType,
    #[schema(value_type = String)]
    payee: AccountId,
    payee_type: AccountType,
    /// What the payer pays, without the fees of policies.
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    send_amount: Amount,
    #[schema(value_type = String, example = "GBP")]
    send_currency: AssetCode,
    /// What the payee gets.
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    receive_amount: Amount,
    #[schema(value_type = String, example = "EUR")]
    receive_currency: AssetCode,
    /// Whole units received for one sent, cut off after seven digits. Only the two amounts count.
    #[schema(example = "1.190348")]
    rate: String,
}

#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct Exchange {
    /// That of its first leg, or of its last if a merchant pays.
    #[schema(value_type = String, format = "uuid")]
    pub id: PaymentId,
    /// `committed`, or `pending` on its way to a customer of another chain.
    pub status: Status,
    #[serde(flatten)]
    #[schema(inline)]
    pub conversion: Conversion,
    /// From the payer through the dealers to the payee. Each has the reference and the texts.
    pub legs: Vec<Payment>,
    /// When reading: the sum of its refunds, in `receive_currency`. Absent if it cannot be refunded, or if the
    /// payee is a customer of another institution.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    pub amount_refunded: Option<Amount>,
    /// In the reply to a submission: an earlier one made the exchange, and this one paid nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replayed: Option<bool>,
    /// What policies have taken from the payer besides `send_amount`. Absent if that is nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fees: Option<Vec<Fee>>,
    /// `true` if it may have fees, which could not be read. Read it again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fees_missing: Option<bool>,
    /// For `pending`: tells what becomes of it, also a refusal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
}

impl Conversion {
    /// Of the first and the last leg, each with its currency. No leg has the amount zero.
    pub fn new(
        (first, from): (&tributary_client::Payment, &AssetEntry),
        (last, to): (&tributary_client::Payment, &AssetEntry),
    ) -> Self {
        let rate = Rate::new(last.amount.get(), first.amount.get());
        Self {
            payer: first.debit,
            payer_type: AccountType::of(first.debit),
            payee: last.credit,
            payee_type: AccountType::of(last.credit),
            send_amount: first.amount,
            send_currency: from.code,
            receive_amount: last.amount,
            receive_currency: to.code,
            rate: rate.map(|it| it.decimal((from.scale, to.scale))).unwrap_or_default(),
        }
    }
}

impl Exchange {
    /// `submitted` is the leg that has the exchange's id.
    pub fn new(
        submitted: &Payment,
        conversion: Conversion,
        legs: Vec<Payment>,
        PaidFees { fees, is_missing: fees_missing }: PaidFees,
    ) -> Self {
        let Payment { id, status, replayed, .. } = *submitted;
        let (amount_refunded, url) = (None, submitted.url.clone());
        Self { id, status, conversion, legs, amount_refunded, replayed, fees, fees_missing, url }
    }
}
