//! Sends the items of a mixed load to a gateway, as a shop does: with the names of its accounts.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::{self, Display, Write as _};
use std::sync::{Arc, Once};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use rand::RngExt as _;
use serde::Deserialize;
use tokio::time::{Instant, sleep};
use tributary_client::{
    AccountId, AccountName, AssetCode, Client, ItemError, OutcomeCode, PaymentId, PaymentKind,
};
use tributary_reports::status::values::plain;

use super::http::Http;
use super::keys::{KEY_PREFIX, key_text};
use super::{Answer, Item, Step};
use crate::arguments::Load;
use crate::progress;
use crate::runner::ANSWER_WAIT;
use crate::stats::OVERLOADED;
use crate::workload::Parties;

/// The pause before a repetition is random, up to a bound that doubles between these two.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// The room that is reserved for the JSON of one item.
const ITEM_BYTES: usize = 256;

pub struct Gateway {
    http: Http,
    parties: Arc<Parties>,
    merchants: BTreeMap<AccountId, AccountName>,
    currency: AssetCode,
    /// Whether payments and holds have an order reference and metadata.
    pub(super) has_texts: bool,
    retries: bool,
    warning: Once,
}

#[derive(Deserialize)]
struct BatchReply<'a> {
    #[serde(borrow)]
    results: Vec<BatchResult<'a>>,
}

#[derive(Deserialize)]
struct BatchResult<'a> {
    #[serde(borrow, alias = "problem")]
    payment: Reply<'a>,
}

/// A payment or a problem.
#[derive(Deserialize)]
struct Reply<'a> {
    id: Option<PaymentId>,
    #[serde(borrow)]
    code: Cow<'a, str>,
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
        let has_texts = load.terms.is_checkout();
        let gateway =
            Self { http, parties, merchants, currency, has_texts, retries: false, warning };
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
        let (is_batch, mut json) =
            (items.len() > 1, String::with_capacity(items.len() * ITEM_BYTES));
        json.extend(is_batch.then_some('['));
        for item in items {
            json.push('{');
            let id = item.payment.id;
            if !has_keys {
                write!(json, r#""id":"{id}","#)?;
            } else if is_batch {
                write!(json, r#""idempotency_key":"{KEY_PREFIX}{id}","#)?;
            }
            self.write_fields(&mut json, item, hold)?;
            json.truncate(json.trim_end_matches(',').len());
            json.push_str("},");
        }
        json.pop();
        json.extend(is_batch.then_some(']'));
        let key = (has_keys && !is_batch).then(|| key_text(items[0]));
        let reply = self.http.post(&self.path(items[0]), key, json).await;
        let ids: Vec<_> = items.iter().map(|item| item.payment.id).collect();
        Ok(answers_of(reply.map_err(|error| format!("{error:#}")), &ids))
    }

    fn path(&self, item: &Item) -> String {
        match item.step {
            Step::Pay => "/v1/payments".to_owned(),
            Step::Hold => "/v1/holds".to_owned(),
            Step::Capture(id) => format!("/v1/holds/{id}/captures?customer={}", self.user(item)),
            Step::Void(id) => format!("/v1/holds/{id}/void?customer={}", self.user(item)),
            Step::Refund(_) => "/v1/refunds".to_owned(),
        }
    }

    /// Names, ids and asset codes have no character that JSON must escape.
    fn write_fields(&self, json: &mut String, item: &Item, hold: Duration) -> fmt::Result {
        let (user, payment) = (self.user(item), &item.payment);
        // The payee of a transfer is given by its id.
        let other =
            if payment.kind == PaymentKind::Refund { &payment.debit } else { &payment.credit };
        let other = self.merchants.get(other).map_or(other as &dyn Display, |name| name);
        match (item.step, payment.kind) {
            (Step::Void(_), _) => return Ok(()),
            (Step::Capture(_), _) => {}
            (Step::Refund(id), _) => write!(json, r#""payment":"{id}","customer":"{user}","#)?,
            (_, PaymentKind::Refund) => {
                write!(json, r#""kind":"payout","payer":"{other}","payee":"{user}","#)?
            }
            (step, kind) => {
                json.extend((kind == PaymentKind::Transfer).then_some(r#""kind":"transfer","#));
                if step == Step::Hold {
                    write!(json, r#""seconds":{},"#, hold.as_secs())?;
                }
                if self.has_texts {
                    write!(json, r#""reference":"order-{}","#, payment.id)?;
                    write!(json, r#""metadata":{{"cart":"{}","channel":"web"}},"#, payment.id)?;
                }
                write!(json, r#""payer":"{user}","payee":"{other}","#)?;
            }
        }
        write!(json, r#""amount":"{}","currency":"{}""#, payment.amount.get(), self.currency)
    }

    fn user(&self, item: &Item) -> impl Display {
        self.parties.names.show_user(self.parties.payers[item.payer].number as usize)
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
    if ids.len() > 1
        && let Ok(BatchReply { results }) = serde_json::from_slice(&body)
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

impl Reply<'_> {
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
