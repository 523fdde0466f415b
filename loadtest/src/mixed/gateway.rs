//! Sends the items of a mixed load to a gateway, as a shop does: with the names of its accounts.

use std::collections::BTreeMap;
use std::sync::{Arc, Once};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use rand::RngExt as _;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};
use tributary_client::{
    AccountId, AccountName, Amount, AssetCode, Client, ItemError, OutcomeCode, PaymentId,
    PaymentKind,
};
use tributary_reports::status::values::plain;

use super::http::Http;
use super::keys::key_text;
use super::{Answer, Item, Step};
use crate::arguments::{Load, Signed};
use crate::progress;
use crate::runner::ANSWER_WAIT;
use crate::stats::OVERLOADED;
use crate::workload::Parties;

/// The pause before a repetition is random, up to a bound that doubles between these two.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(1);

pub struct Gateway {
    http: Http,
    parties: Arc<Parties>,
    merchants: BTreeMap<AccountId, AccountName>,
    currency: AssetCode,
    retries: bool,
    warning: Once,
}

/// The fields of all requests that the load makes.
#[derive(Default, Serialize)]
struct Body {
    #[serde(skip_serializing_if = "Option::is_none")]
    kind: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    payer: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    payee: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    payment: Option<PaymentId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    customer: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    amount: Option<Amount>,
    #[serde(skip_serializing_if = "Option::is_none")]
    currency: Option<AssetCode>,
    #[serde(skip_serializing_if = "Option::is_none")]
    seconds: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<PaymentId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    idempotency_key: Option<String>,
}

#[derive(Deserialize)]
struct BatchReply {
    results: Vec<BatchResult>,
}

#[derive(Deserialize)]
struct BatchResult {
    #[serde(alias = "problem")]
    payment: Reply,
}

/// A payment or a problem.
#[derive(Deserialize)]
struct Reply {
    id: Option<PaymentId>,
    code: String,
    /// These two only in a problem.
    outcome: Option<String>,
    detail: Option<String>,
}

impl Gateway {
    /// Makes one payment, to see that the gateway takes the API key and serves this cluster.
    pub async fn connect(
        http: Http,
        client: &Client,
        parties: &Arc<Parties>,
        load: &Load,
    ) -> Result<Self> {
        let name = |(number, id): (usize, &AccountId)| Ok((*id, parties.names.merchant(number)?));
        let merchants = parties.merchants.iter().enumerate().map(name).collect::<Result<_>>()?;
        let (parties, currency, warning) = (Arc::clone(parties), load.asset, Once::new());
        let gateway = Self { http, parties, merchants, currency, retries: false, warning };
        let draft = gateway.parties.draft_on(gateway.parties.payers[0].chain());
        let item =
            Item { step: Step::Pay, payment: *draft.context("no payer")?.payment(), payer: 0 };
        match gateway.attempt(&[&item], false, Duration::ZERO).await?.remove(0).code {
            Ok(code) => ensure!(code.is_committed(), "a first payment was refused as {code}"),
            Err(ItemError::Unanswered { last, .. } | ItemError::Refused(last)) => bail!(last),
            Err(error) => bail!(error),
        }
        let found = client.payment(item.payment.id).await.context("reading its first payment")?;
        ensure!(found.verdict.outcome().is_some(), "it serves another cluster than --cluster");
        gateway.http.warm_up().await?;
        Ok(Self { retries: !load.once, ..gateway })
    }

    /// Sends one item, or a batch of payments. Repeats those without a definite answer.
    pub(super) async fn send(
        &self,
        items: &[Item],
        has_keys: bool,
        hold: Duration,
    ) -> Result<Vec<Answer>> {
        let (deadline, mut pause) = (Instant::now() + ANSWER_WAIT, PAUSE_MIN);
        let mut answers = self.attempt(&Vec::from_iter(items), has_keys, hold).await?;
        loop {
            let open = answers.iter_mut().zip(items);
            let open = open.filter(|(it, _)| matches!(it.code, Err(ItemError::Unanswered { .. })));
            let (places, again): (Vec<_>, Vec<_>) = open.unzip();
            if again.is_empty() || !self.retries || Instant::now() >= deadline {
                break;
            }
            let share = rand::rng().random_range(0.5..1.0);
            sleep(pause.mul_f64(share)).await;
            pause = PAUSE_MAX.min(pause * 2);
            for (place, answer) in
                places.into_iter().zip(self.attempt(&again, has_keys, hold).await?)
            {
                // A later `overloaded` does not undo an attempt that may have been executed.
                let is_overloaded = answer.code.as_ref().is_err_and(ItemError::is_overloaded);
                if !is_overloaded {
                    *place = answer;
                }
            }
        }
        if let Some(error) = answers.iter().find_map(|answer| answer.code.as_ref().err()) {
            self.warning.call_once(|| progress(&format!("warning: through the gateway: {error}")));
        }
        Ok(answers)
    }

    /// Returns one answer for each item.
    async fn attempt(
        &self,
        items: &[&Item],
        has_keys: bool,
        hold: Duration,
    ) -> Result<Vec<Answer>> {
        let bodies = items.iter().map(|item| self.body(item, has_keys, hold));
        let mut bodies = bodies.collect::<Result<Vec<_>>>()?;
        let (key, json) = match &mut bodies[..] {
            [only] => (only.idempotency_key.take(), serde_json::to_vec(only)?),
            batch => (None, serde_json::to_vec(batch)?),
        };
        let ids: Vec<_> = items.iter().map(|item| item.payment.id).collect();
        let read = move |reply| answers_of(reply, &ids);
        self.http.post(&self.path(items[0])?, key, json, read).await
    }

    fn path(&self, item: &Item) -> Result<String> {
        Ok(match item.step {
            Step::Pay => "/v1/payments".to_owned(),
            Step::Hold => "/v1/holds".to_owned(),
            Step::Capture(id) => format!("/v1/holds/{id}/captures?customer={}", self.user(item)?),
            Step::Void(id) => format!("/v1/holds/{id}/void?customer={}", self.user(item)?),
            Step::Refund(_) => "/v1/refunds".to_owned(),
        })
    }

    fn body(&self, item: &Item, has_keys: bool, hold: Duration) -> Result<Body> {
        let (user, payment) = (Some(self.user(item)?), &item.payment);
        // The payee of a transfer is given by its id.
        let other =
            |id| Some(self.merchants.get(id).map_or_else(|| id.to_string(), ToString::to_string));
        let identity = match has_keys {
            true => Body { idempotency_key: Some(key_text(item)), ..Body::default() },
            false => Body { id: Some(payment.id), ..Body::default() },
        };
        if let Step::Void(_) = item.step {
            return Ok(identity);
        }
        let body = Body { amount: Some(payment.amount), currency: Some(self.currency), ..identity };
        Ok(match (item.step, payment.kind) {
            (Step::Capture(_), _) => body,
            (Step::Refund(id), _) => Body { payment: Some(id), customer: user, ..body },
            (_, PaymentKind::Refund) => {
                Body { kind: Some("payout"), payer: other(&payment.debit), payee: user, ..body }
            }
            (step, kind) => {
                let kind = (kind == PaymentKind::Transfer).then_some("transfer");
                let seconds = (step == Step::Hold).then_some(hold.as_secs());
                Body { kind, seconds, payer: user, payee: other(&payment.credit), ..body }
            }
        })
    }

    fn user(&self, item: &Item) -> Result<String> {
        let number = self.parties.payers[item.payer].number as usize;
        Ok(self.parties.names.user(Signed::Institution, number)?.to_string())
    }
}

/// The answer for each id, from the status and body of a reply, or from the reason why none came.
fn answers_of(reply: Result<(u16, Vec<u8>), String>, ids: &[PaymentId]) -> Vec<Answer> {
    let for_all = |error: ItemError| {
        ids.iter().map(|id| Answer { code: Err(error.clone()), id: *id }).collect()
    };
    let (status, body) = match reply {
        Ok(reply) => reply,
        Err(reason) => return for_all(unanswered(reason, true)),
    };
    let answer = |reply: &Reply, id| Answer { code: reply.code(), id: reply.id.unwrap_or(id) };
    if let Ok(BatchReply { results }) = serde_json::from_slice(&body)
        && results.len() == ids.len()
    {
        return results.iter().zip(ids).map(|(it, id)| answer(&it.payment, *id)).collect();
    }
    match serde_json::from_slice::<Reply>(&body) {
        Ok(reply) if ids.len() == 1 || reply.outcome.is_some() => {
            ids.iter().map(|id| answer(&reply, *id)).collect()
        }
        _ => for_all(unanswered(format!("a reply with status {status} is not a gateway's"), true)),
    }
}

impl Reply {
    fn code(&self) -> Result<OutcomeCode, ItemError> {
        if let Some(code) = OutcomeCode::ALL.iter().find(|code| code.as_str() == self.code) {
            return Ok(*code);
        }
        let reason = plain(&format!("{}: {}", self.code, self.detail.as_deref().unwrap_or("")));
        Err(match self.outcome.as_deref() {
            _ if self.code == OVERLOADED => unanswered(OVERLOADED.to_owned(), false),
            Some("refused" | "not_accepted") => ItemError::Refused(reason),
            _ => unanswered(reason, true),
        })
    }
}

const fn unanswered(last: String, may_have_executed: bool) -> ItemError {
    ItemError::Unanswered { attempts: 1, last, may_have_executed }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use tributary_client::new_payment_id;

    use super::*;

    fn codes(body: &Value, count: usize) -> Vec<String> {
        let reply = Ok((200, body.to_string().into_bytes()));
        let word = |answer: Answer| match answer.code {
            Ok(code) => code.to_string(),
            Err(error) if error.is_overloaded() => "overloaded".to_owned(),
            Err(ItemError::Unanswered { .. }) => "unknown".to_owned(),
            Err(error) => error.to_string(),
        };
        answers_of(reply, &vec![new_payment_id(); count]).into_iter().map(word).collect()
    }

    #[test]
    fn only_the_outcome_of_a_payment_counts_for_it() {
        let paid = json!({"code": "committed", "status": "committed"});
        let problem = |code, outcome| json!({"code": code, "outcome": outcome, "detail": "why"});
        let batch = json!({"results": [
            {"status": 201, "payment": paid},
            {"status": 429, "problem": problem("too_many_keys", "not_accepted")},
            {"status": 504, "problem": problem("no_answer", "unknown")},
        ]});
        assert_eq!(codes(&batch, 3), ["committed", "too_many_keys", "unknown"]);
        assert_eq!(codes(&problem("overloaded", "not_accepted"), 2), ["overloaded"; 2]);
        assert_eq!(codes(&problem("forbidden", "not_accepted"), 1), ["refused: forbidden: why"]);
        for wrong in [batch, paid, json!("<html>")] {
            assert_eq!(codes(&wrong, 2), ["unknown"; 2], "{wrong}");
        }
    }
}
