//! A payment as the API shows it.

use serde::{Deserialize, Serialize};
use tributary_client::{
    AccountId, Amount, AssetCode, Link, OutcomeCode, PaymentId, PaymentKind, Receipt, TimeMs,
};
use tributary_reports::times::iso;
use utoipa::ToSchema;

/// Only `committed` means that the money has moved. Only `pending` can still change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Status {
    Committed,
    Pending,
    Refused,
    Held,
    Voided,
}

impl From<OutcomeCode> for Status {
    fn from(code: OutcomeCode) -> Self {
        match code {
            OutcomeCode::Committed => Self::Committed,
            OutcomeCode::Held => Self::Held,
            OutcomeCode::Voided => Self::Voided,
            _ if code.is_pending() => Self::Pending,
            _ => Self::Refused,
        }
    }
}

#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct Payment {
    #[schema(value_type = String, format = "uuid")]
    pub id: PaymentId,
    pub status: Status,
    /// The ledger's outcome. For `pending` and `refused` it is the reason.
    pub code: &'static str,
    /// `payment`, `refund`, `payout`, `transfer`, `issue` or `redeem`.
    #[schema(value_type = String)]
    pub kind: PaymentKind,
    #[schema(value_type = String)]
    pub payer: AccountId,
    #[schema(value_type = String)]
    pub payee: AccountId,
    /// In minor units.
    #[schema(value_type = String, example = "250")]
    pub amount: Amount,
    #[schema(value_type = String, example = "GBP")]
    pub currency: AssetCode,
    /// As it was sent if it is ASCII of at most 16 characters, and otherwise 32 hexadecimal digits.
    pub reference: String,
    /// In the reply to a submission: an earlier one made the payment, and this one paid nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replayed: Option<bool>,
    /// When reading: the time of its block.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime)]
    pub time: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub refund_of: Option<PaymentId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub capture_of: Option<PaymentId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub leg_of: Option<PaymentId>,
    /// For `pending`: tells what becomes of it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
}

impl Payment {
    pub fn new(
        payment: &tributary_client::Payment,
        currency: AssetCode,
        code: OutcomeCode,
        link: Option<Link>,
    ) -> Self {
        let mut shown = Self {
            id: payment.id,
            status: code.into(),
            code: code.as_str(),
            kind: payment.kind,
            payer: payment.debit,
            payee: payment.credit,
            amount: payment.amount,
            currency,
            reference: payment.reference.to_string(),
            replayed: None,
            time: None,
            refund_of: None,
            capture_of: None,
            leg_of: None,
            url: code.is_pending().then(|| url_of(payment.id, payment.debit)),
        };
        match link {
            Some(Link::RefundOf(id)) => shown.refund_of = Some(id),
            Some(Link::CaptureOf(id)) => shown.capture_of = Some(id),
            Some(Link::LegOf(id)) => shown.leg_of = Some(id),
            _ => {}
        }
        shown
    }

    /// A payment that was read from a block of this time.
    pub fn recorded(
        payment: &tributary_client::Payment,
        currency: AssetCode,
        receipt: &Receipt,
        time: TimeMs,
    ) -> Self {
        Self { time: Some(iso(time)), ..Self::new(payment, currency, receipt.code, receipt.link()) }
    }
}

/// With the payer, because another institution can use the same id.
pub fn url_of(id: PaymentId, payer: AccountId) -> String {
    format!("/v1/payments/{id}?payer={payer}")
}
