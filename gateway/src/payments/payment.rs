//! A payment as the API shows it.

use serde::{Deserialize, Serialize};
use tributary_client::{
    AccountId, AccountName, Amount, AssetCode, Detail, Funding, HoldReport, LegRole, Link,
    MovementKind, OutcomeCode, PaymentId, PaymentKind, Receipt, Reference, TimeMs,
};
use tributary_database::texts::{Description, Metadata, Subject, Texts, inline_text};
use tributary_reports::times::iso;
use tributary_reports::{movement_word, role_word};
use utoipa::ToSchema;

use crate::accounts::parties::AccountType;
use crate::accounts::party_names::PartyDetails;
use crate::features::compliance::policies::{Fee, PaidFees, Rule};
use crate::payments::hold::HoldEscrow;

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
    /// The HTTP API's word for the status of a recorded payment.
    fn from(code: OutcomeCode) -> Self {
        use tributary_client::Status::{
            Held, NotAccepted, Paid, Pending, Refused, Unknown, Voided,
        };
        match tributary_client::Status::of(code) {
            Paid => Self::Committed,
            Held => Self::Held,
            Voided => Self::Voided,
            Pending | Unknown => Self::Pending,
            Refused | NotAccepted => Self::Refused,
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
    /// As its sender declared it: `payment`, `refund`, `payout`, `transfer`, `issue` or `redeem`.
    #[schema(value_type = String)]
    pub kind: PaymentKind,
    /// As pages and statements call it: `payment`, `refund`, `payout`, `transfer`, `deposit` or
    /// `withdrawal`. Money from a merchant to a customer is a payout unless it names a payment.
    pub movement: &'static str,
    #[schema(value_type = String)]
    pub payer: AccountId,
    pub payer_type: AccountType,
    #[schema(value_type = String)]
    pub payee: AccountId,
    pub payee_type: AccountType,
    /// In minor units. A void has the full amount of its hold: see `released`.
    #[schema(value_type = String, example = "250")]
    pub amount: Amount,
    #[schema(value_type = String, example = "GBP")]
    pub currency: AssetCode,
    /// As it was sent if it is ASCII of at most 16 characters, and otherwise 32 hexadecimal digits.
    pub reference: String,
    #[serde(skip)]
    pub reference_bytes: Reference,
    /// The reference as it was sent. Absent if there is none, or only its hash is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reference_text: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub description: Option<Description>,
    /// A merchant sees it only where the institution allows that.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    pub metadata: Option<Metadata>,
    /// `true` if texts of it were erased.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub texts_erased: Option<bool>,
    /// `true` if the payment may have further texts, which were not at hand. Read it again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub texts_missing: Option<bool>,
    /// Texts can also be missing because a gateway has not stored them yet.
    #[serde(skip)]
    pub has_database_failed: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub payer_details: Option<Box<PartyDetails>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub payee_details: Option<Box<PartyDetails>>,
    /// When one committed payment to a merchant is read: the sum of its committed and waiting refunds.
    /// Absent after the refund period.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    pub amount_refunded: Option<Amount>,
    /// In the reply to a submission: an earlier one made the payment, and this one paid nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replayed: Option<bool>,
    /// In the reply to a submission, for people: a name without a type belongs to both a customer and a merchant.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<&'static str>,
    /// When one is read by its id: `true` if another institution has sent it, or may have for an escrow.
    /// It then says nothing about a payment that you have sent under this id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub is_foreign: Option<bool>,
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
    /// The transaction or reversal that has booked it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub transaction: Option<PaymentId>,
    /// `leg` of a transaction, leg of a `reversal`, `loan` or `repayment`. Absent for other payments.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<&'static str>,
    /// Of a leg of a transaction or reversal. Not in lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub label: Option<AccountName>,
    /// For a leg of a reversal: the payment that it gives back. It can be absent in lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub reversal_of: Option<PaymentId>,
    /// For a leg of an exchange: the exchange. The payer or the payee of the leg is a dealer.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub exchange_of: Option<PaymentId>,
    /// The id of the withdrawal that this payment has booked or returned. `/v1/withdrawals/{id}` tells
    /// whether the bank has the money. It can be absent with `texts_missing`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub withdrawal: Option<String>,
    /// For a fee that a policy has taken: its payment or hold.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub fee_of: Option<PaymentId>,
    /// For a seizure: the `operation` of the regulator's order. A merchant's key does not get it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub seized_by: Option<PaymentId>,
    /// What policies have taken from the payer besides `amount`. Absent if that is nothing, in lists
    /// and events, and for a merchant's key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fees: Option<Vec<Fee>>,
    /// `true` if it may have fees, which could not be read. Read it again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fees_missing: Option<bool>,
    /// When a refused one is read by its id: the rule that has refused it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub rule: Option<Box<Rule>>,
    /// For a void: its hold.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub void_of: Option<PaymentId>,
    /// For `voided`: what the hold had left, and the payer can spend again.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    pub released: Option<Amount>,
    /// For `held`: `open`, `captured`, `voided` or `expired`. Not in events.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<&'static str>,
    /// With `state`: what its captures have paid, with all legs.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    pub captured: Option<Amount>,
    /// For `held`: whether something can still be captured now. Not in events.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub is_open: Option<bool>,
    /// For `held`: what can still be captured now. Not in events.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    pub remaining: Option<Amount>,
    /// For `held`: when the hold ends at the latest.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime)]
    pub until: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub escrow: Option<Box<HoldEscrow>>,
    /// `true` if the hold may be in escrow, which could not be read. Read it again. A hold with neither
    /// this nor `escrow` is plain.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub escrow_missing: Option<bool>,
    /// In the reply to a refund of one leg of a split: the legs that it does not give back. In the reply
    /// to a capture: its further legs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub other_legs: Option<Vec<OtherLeg>>,
    /// For `pending`: tells what becomes of it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
}

/// A payment of the same split. Each is refunded by its own id.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct OtherLeg {
    #[schema(value_type = String, format = "uuid")]
    pub id: PaymentId,
    #[schema(value_type = String)]
    pub payee: AccountId,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    pub amount: Amount,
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
            movement: movement_word(MovementKind::of(payment, code, link)),
            payer: payment.debit,
            payer_type: AccountType::of(payment.debit),
            payee: payment.credit,
            payee_type: AccountType::of(payment.credit),
            amount: payment.amount,
            currency,
            reference: payment.reference.to_string(),
            reference_bytes: payment.reference,
            reference_text: inline_text(&payment.reference).map(str::to_owned),
            description: None,
            metadata: None,
            texts_erased: None,
            texts_missing: None,
            has_database_failed: false,
            payer_details: None,
            payee_details: None,
            amount_refunded: None,
            replayed: None,
            warning: None,
            is_foreign: None,
            time: None,
            refund_of: None,
            capture_of: None,
            leg_of: None,
            transaction: None,
            role: role_word(link),
            label: None,
            reversal_of: None,
            exchange_of: None,
            withdrawal: None,
            fee_of: None,
            seized_by: None,
            fees: None,
            fees_missing: None,
            rule: None,
            void_of: None,
            released: None,
            state: None,
            captured: None,
            is_open: None,
            remaining: None,
            until: None,
            escrow: None,
            escrow_missing: None,
            other_legs: None,
            url: code.is_pending().then(|| url_of(payment.id, payment.debit)),
        };
        shown.set_link(link);
        shown
    }

    fn set_link(&mut self, link: Option<Link>) {
        match link {
            Some(Link::RefundOf(id)) => self.refund_of = Some(id),
            Some(Link::CaptureOf(id)) => self.capture_of = Some(id),
            Some(Link::LegOf(id)) => self.leg_of = Some(id),
            Some(Link::ExchangeOf(id)) => self.exchange_of = Some(id),
            Some(Link::FeeOf(id)) => self.fee_of = Some(id),
            Some(Link::SeizedBy(id)) => self.seized_by = Some(id),
            Some(Link::PartOf(id) | Link::ReversalIn(id)) => self.transaction = Some(id),
            Some(Link::Loan(id)) if id != self.id => self.transaction = Some(id),
            _ => {}
        }
    }

    /// Adds what only the terms of its transaction tell.
    pub fn with_role(mut self, role: LegRole) -> Self {
        if let LegRole::Requested { label, funding, reverses } = role {
            (self.label, self.reversal_of) = (Some(label), reverses);
            if let Funding::Hold(hold) = funding {
                self.capture_of = Some(hold);
            }
        }
        self
    }

    /// A payment that was read from a block of this time.
    pub fn recorded(
        payment: &tributary_client::Payment,
        currency: AssetCode,
        receipt: &Receipt,
        time: TimeMs,
    ) -> Self {
        let mut shown = Self::new(payment, currency, receipt.code, receipt.link());
        match (shown.status, receipt.detail()) {
            (Status::Voided, Detail::Remaining(released)) => shown.released = Some(released),
            (Status::Held, Detail::HeldUntil(until)) => shown.until = Some(iso(until)),
            _ => {}
        }
        Self { time: Some(iso(time)), ..shown }
    }

    pub const fn subject(&self) -> Subject {
        let Self { id, payer, payee, amount, reference_bytes: reference, .. } = *self;
        Subject { id, payer, payee, amount, reference }
    }

    pub fn set_texts(&mut self, texts: Texts) {
        self.reference_text = texts.reference_text;
        self.description = texts.description;
        self.metadata = texts.metadata;
        self.withdrawal = texts.withdrawal.map(|it| it.id).or(self.withdrawal.take());
        self.texts_erased = texts.is_erased.then_some(true);
        self.texts_missing = texts.is_missing.then_some(true);
    }

    pub(crate) fn with_fees(self, PaidFees { fees, is_missing }: PaidFees) -> Self {
        Self { fees, fees_missing: is_missing, ..self }
    }

    /// A hold stays `held` for ever. This adds what has become of it.
    pub fn with_hold(self, hold: &HoldReport) -> Self {
        let (is_open, remaining) = (Some(hold.is_open()), Some(hold.remaining));
        Self { is_open, remaining, until: Some(iso(hold.until)), ..self }
    }
}

/// Whether an outcome can be that of a void. Only a further read tells its hold.
pub const fn may_be_void(code: OutcomeCode) -> bool {
    matches!(code, OutcomeCode::Voided | OutcomeCode::HoldNotOpen)
}

/// With the payer, because another institution can use the same id.
pub fn url_of(id: PaymentId, payer: AccountId) -> String {
    format!("/v1/payments/{id}?payer={payer}")
}
