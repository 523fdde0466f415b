//! Submits payments, alone, joined or as a batch.

mod reply;

use std::sync::PoisonError;

use futures_util::{StreamExt as _, stream};
use tributary_client::{
    AssetCode, Client, Instruction, ItemResult, Key, Outcome, PaymentDraft, PaymentId, Purpose,
};
use tributary_types::Signature;

use crate::api::Api;
use crate::caller::Caller;
use crate::catalogue::Code;
use crate::input::Text;
use crate::limits::{JOIN_ABOVE, READS_AT_ONCE_MAX};
use crate::payment::Payment;
use crate::problem::Problem;

/// What makes a repeated request the same payment.
pub struct Identity {
    id: Option<PaymentId>,
    key: Option<Text>,
}

pub struct Submission {
    content: Content,
    currency: AssetCode,
    identity: Identity,
}

enum Content {
    Plain(PaymentDraft),
    WithTerms(Box<Instruction>),
}

impl Identity {
    pub fn new(id: Option<PaymentId>, key: Option<Text>) -> Result<Self, Problem> {
        if id.is_none() && key.is_none() {
            return Err(Code::IdempotencyMissing.because(
                "send an idempotency key, such as your order's number, or a UUIDv7 as `id`: \
                 only then can you repeat the request without paying twice",
            ));
        }
        Ok(Self { id, key })
    }

    fn key(&self) -> Option<Key> {
        self.key.as_ref().map(Text::to_key)
    }
}

impl Submission {
    /// The draft has the id of `identity`, if that has one.
    pub fn plain(draft: PaymentDraft, currency: AssetCode, identity: Identity) -> Self {
        let content = match identity.key() {
            Some(key) => Content::WithTerms(Instruction::keyed(&draft, key).into()),
            None => Content::Plain(draft),
        };
        Self { content, currency, identity }
    }

    pub fn with_terms(
        mut instruction: Instruction,
        currency: AssetCode,
        identity: Identity,
    ) -> Self {
        if let Some(id) = identity.id {
            instruction = instruction.with_id(id);
        }
        if let Some(key) = identity.key() {
            instruction = instruction.with_key(key);
        }
        Self { content: Content::WithTerms(instruction.into()), currency, identity }
    }

    /// The signature covers the id, so the caller must have chosen that.
    pub fn signed(self, signature: Option<Signature>) -> Result<Self, Problem> {
        let Some(signature) = signature else { return Ok(self) };
        if self.identity.id.is_none() {
            return Err(Code::InvalidRequest.because("a signed payment needs its id").at("id"));
        }
        let content = match self.content {
            Content::Plain(draft) => Content::Plain(draft.with_signature(signature)),
            Content::WithTerms(it) => Content::WithTerms(it.with_signature(signature).into()),
        };
        Ok(Self { content, ..self })
    }

    pub fn payment(&self) -> &tributary_client::Payment {
        match &self.content {
            Content::Plain(draft) => draft.payment(),
            Content::WithTerms(instruction) => instruction.payment(),
        }
    }

    pub fn purpose(&self) -> &Purpose {
        match &self.content {
            Content::Plain(_) => &Purpose::Plain,
            Content::WithTerms(instruction) => &instruction.terms().purpose,
        }
    }

    /// Only a split has more than one.
    pub fn legs(&self) -> Vec<tributary_client::Payment> {
        match &self.content {
            Content::Plain(draft) => vec![*draft.payment()],
            Content::WithTerms(instruction) => instruction.legs().collect(),
        }
    }

    pub fn signing_hash(&self, client: &Client) -> tributary_client::Hash {
        match &self.content {
            Content::Plain(draft) => draft.record().signing_hash(client.cluster()),
            Content::WithTerms(instruction) => instruction.signing_hash(client.cluster()),
        }
    }

    pub async fn send(self, caller: &Caller) -> Result<Payment, Problem> {
        let (api, running) = (&caller.api, Running::begin(&caller.api, &self)?);
        let (client, deadline) = (caller.client(), caller.deadline());
        let chain = (running.count > JOIN_ABOVE).then(|| client.chain_for(self.payment()));
        let result = match (&self.content, chain) {
            (Content::Plain(draft), Some(chain)) => {
                api.plain.submit(&client, chain, *draft, running.count).await
            }
            (Content::WithTerms(it), Some(chain)) if it.terms().purpose == Purpose::Plain => {
                api.keyed.submit(&client, chain, (**it).clone(), running.count).await
            }
            (Content::Plain(draft), _) => {
                Box::pin(client.pay(std::slice::from_ref(draft))).await.remove(0)
            }
            (Content::WithTerms(it), _) => {
                Box::pin(client.execute_all(std::slice::from_ref(it))).await.remove(0)
            }
        };
        match paid_now(&result) {
            Some(outcome) => Ok(self.shown(self.payment().id, outcome)),
            None => Box::pin(self.conclude(caller, result, deadline)).await,
        }
    }

    /// The payments of one payer execute in order, if all have terms or none. Returns the results of
    /// those that were not simply paid now, each with its index, ascending.
    pub async fn send_all(all: &[Self], caller: &Caller) -> Vec<(usize, Result<Payment, Problem>)> {
        let (client, deadline) = (caller.client(), caller.deadline());
        let (mut drafts, mut instructions) = (Vec::with_capacity(all.len()), Vec::new());
        for submission in all {
            match &submission.content {
                Content::Plain(draft) => drafts.push(*draft),
                Content::WithTerms(instruction) => instructions.push((**instruction).clone()),
            }
        }
        let mut plain = client.pay(&drafts).await.into_iter();
        let mut with_terms = client.execute_all(&instructions).await.into_iter();
        let mut open = Vec::new();
        for (index, submission) in all.iter().enumerate() {
            let result = match submission.content {
                Content::Plain(_) => plain.next(),
                Content::WithTerms(_) => with_terms.next(),
            };
            let result = result.expect("the SDK has a result for each item");
            if paid_now(&result).is_none() {
                open.push(
                    async move { (index, submission.conclude(caller, result, deadline).await) },
                );
            }
        }
        let mut others: Vec<_> =
            stream::iter(open).buffer_unordered(READS_AT_ONCE_MAX).collect().await;
        others.sort_unstable_by_key(|(index, _)| *index);
        others
    }
}

/// The usual result, which needs no further read.
fn paid_now(result: &ItemResult) -> Option<&Outcome> {
    result.as_ref().ok().filter(|it| it.receipt.code.is_committed() && !it.receipt.replay)
}

/// Keeps a caller that repeats too early from piling up requests. Only the chain prevents a second
/// payment.
struct Running<'a> {
    api: &'a Api,
    hash: blake3::Hash,
    /// Of all that ran when this one began.
    count: usize,
}

impl<'a> Running<'a> {
    fn begin(api: &'a Api, submission: &Submission) -> Result<Self, Problem> {
        let (payment, mut hasher) = (submission.payment(), blake3::Hasher::new());
        hasher
            .update(&payment.debit.get().to_le_bytes())
            .update(&payment.credit.get().to_le_bytes());
        match &submission.identity.key {
            Some(key) => hasher.update(b"k").update(key.unquoted().as_bytes()),
            None => hasher.update(b"i").update(&payment.id.to_be_bytes()),
        };
        let hash = hasher.finalize();
        let mut running = api.running.lock().unwrap_or_else(PoisonError::into_inner);
        if !running.insert(hash) {
            return Err(submission.with_url(Code::StillRunning.because("repeat it in a moment")));
        }
        Ok(Self { api, hash, count: running.len() })
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.api.running.lock().unwrap_or_else(PoisonError::into_inner).remove(&self.hash);
    }
}
