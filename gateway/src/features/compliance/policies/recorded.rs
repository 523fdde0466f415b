//! Reads the fees, the refusing rule and the versions of a payment that a chain has decided.

use std::time::Duration;

use serde::Serialize;
use tributary_client::compliance::NamedRule;
use tributary_client::{
    AccountId, AskError, ChainId, Client, HistoryEntry, Link, Payment, PaymentKind, Position,
    Receipt, TimeMs,
};
use tributary_reports::is_returned_leg;
use tributary_reports::outcome::if_known;
use utoipa::ToSchema;

use super::{AppliedPolicy, Fee};
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::problem::Problem;

/// How long a refusal waits for the name of its rule, which only the HF chain has.
const RULE_WAIT_MAX: Duration = Duration::from_secs(5);
/// Most pages of a history that are searched for one transfer.
const HISTORY_READS_MAX: usize = 64;

/// The fields `fees` and `fees_missing`.
#[derive(Debug, Default)]
pub struct PaidFees {
    pub fees: Option<Vec<Fee>>,
    pub is_missing: Option<bool>,
}

/// The versions that its accounts had. A side is absent if it is another institution's, if no rule can test it,
/// or if the payment has not reached its chain.
#[derive(Debug, Serialize, ToSchema)]
pub struct PaymentPolicies {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub payer: Option<Vec<AppliedPolicy>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub payee: Option<Vec<AppliedPolicy>>,
}

impl Caller {
    pub(crate) fn may_learn_rules(&self) -> bool {
        self.require(Scope::Read).or_else(|_| self.require(Scope::Compliance)).is_ok()
    }

    /// `chain` has an outcome of the payment or hold, if that is known. The outcome stands without the fees, so
    /// no read fails for them.
    pub async fn fees_of(&self, payment: &Payment, chain: Option<ChainId>) -> PaidFees {
        let client = self.client();
        let is_own = payment.debit.is_user() && client.access().covers(payment.debit);
        if !is_own || self.key().rights.merchant().is_some() {
            return PaidFees::default();
        }
        match if_known(Box::pin(read_fees(&client, payment, chain)).await) {
            Ok(fees) => PaidFees { fees: fees.filter(|it| !it.is_empty()), is_missing: None },
            Err(error) => {
                tracing::debug!(%error, "the fees of a payment were not read");
                PaidFees { fees: None, is_missing: Some(true) }
            }
        }
    }

    /// As [`Self::fees_of`], for the receipt of a read. Only a transfer or an exchange can be refused after its
    /// fees are paid.
    pub async fn recorded_fees(
        &self,
        payment: &Payment,
        chain: ChainId,
        receipt: &Receipt,
    ) -> PaidFees {
        let has_left = payment.kind == PaymentKind::Transfer || is_returned_leg(payment, receipt);
        let is_refused = receipt.code.is_refused() && !has_left;
        // The fees under a transaction's id can be another payer's.
        let is_leg = matches!(receipt.link(), Some(Link::PartOf(_) | Link::ReversalIn(_)));
        if is_refused || is_leg || receipt.is_added_leg(payment.id) {
            return PaidFees::default();
        }
        self.fees_of(payment, Some(chain)).await
    }

    /// The rule behind a receipt, if the caller may learn it. A refusal stands without it, so no read fails for it.
    pub async fn rule_of(
        &self,
        payment: &Payment,
        chain: ChainId,
        receipt: &Receipt,
    ) -> Option<NamedRule> {
        if !self.may_learn_rules() {
            return None;
        }
        let client = self.api.client.with_deadline(self.wait.min(RULE_WAIT_MAX));
        let read = Box::pin(client.compliance().rule_of(payment, chain, receipt)).await;
        read.inspect_err(|error| tracing::debug!(%error, "a rule was not named")).ok().flatten()
    }

    /// `outcome`, `receipt` and `time` are those of the payment's deciding outcome.
    pub async fn policies_of(
        &self,
        payment: &Payment,
        outcome: (ChainId, Position),
        receipt: &Receipt,
        time: TimeMs,
    ) -> Result<PaymentPolicies, Problem> {
        self.require(Scope::Compliance)?;
        let client = &self.client();
        let can_cross = can_cross(payment, receipt);
        let of_side = |account: AccountId, can_be_tested: bool| async move {
            if !(can_be_tested && client.access().covers(account)) {
                return Ok::<_, AskError>(None);
            }
            let place = match can_cross && account.is_user() {
                true => place_of_transfer(client, payment, account, time).await?,
                false => Some(outcome),
            };
            let Some((chain, position)) = place else { return Ok(None) };
            let read = client.compliance().versions_at((account, payment.asset), chain, position);
            Ok(Some(read.await?.into_iter().map(AppliedPolicy::from).collect()))
        };
        Ok(PaymentPolicies {
            payer: Box::pin(of_side(payment.debit, payment.kind != PaymentKind::Issue)).await?,
            payee: Box::pin(of_side(payment.credit, payment.credit.is_user())).await?,
        })
    }
}

/// Whether it is a transfer or a leg of an exchange, whose deciding outcome can be later than its tests.
fn can_cross(payment: &Payment, receipt: &Receipt) -> bool {
    match payment.kind {
        PaymentKind::Payment | PaymentKind::Payout => {
            receipt.exchange_step().is_some() || is_returned_leg(payment, receipt)
        }
        kind => kind == PaymentKind::Transfer,
    }
}

async fn read_fees(
    client: &Client,
    of: &Payment,
    chain: Option<ChainId>,
) -> Result<Vec<Fee>, AskError> {
    // The outcome of a transfer can be that of the payee's chain.
    let known = chain.filter(|_| of.kind != PaymentKind::Transfer);
    for chain in known.map_or_else(|| client.chains_of(of.debit), |chain| vec![chain]) {
        let mut fees = client.compliance().fees(chain, of.id).await?;
        fees.retain(|it| it.debit == of.debit);
        if !fees.is_empty() {
            let shown = |it: &Payment| Fee { id: it.id, payee: it.credit, amount: it.amount };
            return Ok(fees.iter().map(shown).collect());
        }
    }
    Ok(Vec::new())
}

/// Where the policies of this customer were applied to a transfer, whose deciding outcome has the time `end`.
async fn place_of_transfer(
    client: &Client,
    transfer: &Payment,
    customer: AccountId,
    end: TimeMs,
) -> Result<Option<(ChainId, Position)>, AskError> {
    if let Some(place) = place_in_history(client, transfer, customer, end).await? {
        return Ok(Some(place));
    }
    // One that was refused has moved no money of this customer.
    for chain in client.chains_of(customer) {
        let found = client.outcome_on(chain, transfer.id).await?;
        if let Some(found) = found.filter(|it| it.payment == Some(*transfer)) {
            return Ok(Some((chain, found.position)));
        }
    }
    Ok(None)
}

/// A transfer between chains is tested when it leaves and when it arrives. Only histories have both places.
async fn place_in_history(
    client: &Client,
    transfer: &Payment,
    customer: AccountId,
    end: TimeMs,
) -> Result<Option<(ChainId, Position)>, AskError> {
    let (parameters, made) = (&client.genesis().parameters, transfer.id.time());
    // The payee's chain has another time, and can get the transfer long after it has left.
    let last = match customer == transfer.debit {
        true => end.min(made.plus_ms(parameters.id_window_back_ms)),
        false => end.plus_ms(parameters.id_window_ahead_ms),
    };
    let period = made.minus_ms(parameters.id_window_ahead_ms)..last.plus_ms(1);
    let is_it = |it: &HistoryEntry| it.payment == *transfer && !it.receipt.code.is_refused();
    let mut cursor = None;
    for _ in 0..HISTORY_READS_MAX {
        let page = client.payment_page(customer, cursor.as_ref(), &period, 1, &is_it).await?;
        match (page.entries.first(), page.next) {
            (Some((chain, entry)), _) => return Ok(Some((*chain, entry.position))),
            (None, None) => return Ok(None),
            (None, next) => cursor = next,
        }
    }
    Err(AskError::Refused("the customer has too many payments around this transfer".to_owned()))
}
