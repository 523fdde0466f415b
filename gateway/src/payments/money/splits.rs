//! Refunds all legs of a split or capture. Each merchant pays its own refund, so some can fail.

use futures_util::future::{join_all, try_join_all};
use serde::Serialize;
use tributary_client::{AccountId, Amount, AssetCode, LookupError, PaymentId, Request};
use utoipa::ToSchema;

use super::Annotation;
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::payments::payment::{Payment, Status};
use crate::payments::submit::{Identity, Submission};
use crate::problem::catalogue::{Code, Outcome};
use crate::problem::{Document, Problem, unanswered};

#[derive(Debug, Serialize, ToSchema)]
pub struct SplitRefund {
    /// The split's.
    #[schema(value_type = String, format = "uuid")]
    pub id: PaymentId,
    pub status: SplitRefundStatus,
    /// Those that your institution may read.
    pub legs: Vec<LegRefund>,
}

/// `refunded`: no leg has anything left. `pending`: a refund waits, and none has failed.
/// `incomplete`: a leg has failed, is unknown, or is hidden from your institution.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum SplitRefundStatus {
    Refunded,
    Pending,
    Incomplete,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct LegRefund {
    #[schema(value_type = String, format = "uuid")]
    pub leg: PaymentId,
    #[schema(value_type = String)]
    pub payee: AccountId,
    /// What the leg paid.
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    pub amount: Amount,
    pub status: LegStatus,
    /// For `refunded` and `pending`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub refund: Option<Payment>,
    /// For `refused`, `not_accepted` and `unknown`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Document>, nullable = false)]
    pub problem: Option<Problem>,
}

/// `already_refunded`: earlier refunds, committed or waiting, have left nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum LegStatus {
    Refunded,
    AlreadyRefunded,
    Pending,
    Refused,
    NotAccepted,
    Unknown,
}

impl Caller {
    /// A repetition pays no leg twice, and tries the failed ones again.
    pub async fn refund_split(
        &self,
        id: PaymentId,
        customer: Option<AccountId>,
    ) -> Result<SplitRefund, Problem> {
        self.refund_split_with(id, customer, &Annotation::default()).await
    }

    pub(crate) async fn refund_split_with(
        &self,
        id: PaymentId,
        customer: Option<AccountId>,
        texts: &Annotation,
    ) -> Result<SplitRefund, Problem> {
        self.require(Scope::Refund)?;
        let (client, split) =
            (self.client(), self.split(id, customer, Code::UnknownPayment).await?);
        let currency = self.currency(split.legs[0].asset).await?;
        let refunds = try_join_all(split.legs.iter().map(|leg| client.refund_of_leg(leg))).await;
        let refunds = refunds.map_err(|error| match error {
            LookupError::IsExchange(_) => Code::UnknownPayment.because(error),
            _ => unanswered(Code::NoAnswer, &error),
        })?;
        let sum = refunds.iter().flatten().map(|it| it.payment().amount.get()).sum();
        self.check_amount(Amount::new(sum), currency)?;
        let pairs = split.legs.iter().zip(refunds);
        let legs = join_all(pairs.map(|(leg, it)| self.refund_leg(leg, it, currency, texts))).await;
        let statuses = legs.iter().map(|leg| match leg.status {
            LegStatus::Refunded | LegStatus::AlreadyRefunded => SplitRefundStatus::Refunded,
            LegStatus::Pending => SplitRefundStatus::Pending,
            _ => SplitRefundStatus::Incomplete,
        });
        let worst = statuses.max().filter(|_| split.is_complete);
        Ok(SplitRefund {
            id: split.id,
            status: worst.unwrap_or(SplitRefundStatus::Incomplete),
            legs,
        })
    }

    async fn refund_leg(
        &self,
        leg: &tributary_client::Payment,
        request: Option<Request>,
        currency: AssetCode,
        texts: &Annotation,
    ) -> LegRefund {
        let (payee, amount) = (leg.credit, leg.amount);
        let report = |status, refund, problem| LegRefund {
            leg: leg.id,
            payee,
            amount,
            status,
            refund,
            problem,
        };
        let Some(request) = request else { return report(LegStatus::AlreadyRefunded, None, None) };
        let refund = texts.add_to(Submission::new(request, currency, Identity::derived(None)));
        match refund.send(self).await {
            Ok(it) if it.status == Status::Pending => report(LegStatus::Pending, Some(it), None),
            Ok(it) => report(LegStatus::Refunded, Some(it), None),
            Err(mut problem) => {
                // This submission's id tells nothing about an earlier one.
                problem.0.url = None;
                let status = match problem.0.kind.outcome {
                    Outcome::Refused => LegStatus::Refused,
                    Outcome::NotAccepted => LegStatus::NotAccepted,
                    Outcome::Unknown => LegStatus::Unknown,
                };
                report(status, None, Some(problem))
            }
        }
    }
}
