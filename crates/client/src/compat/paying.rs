//! The former ways to pay. Each is [`Client::send`], [`Client::submit`], [`Client::conclude`] or
//! [`Client::status`] for one form of a request.

use tokio::time::Instant;

use crate::{
    AskError, Batch, Client, Done, ItemResult, Key, Outcome, PayError, Payment, PaymentDraft,
    PaymentId, PaymentReport, Request,
};

/// [`Done`] under its former name. It is a type of its own, because programs can have implemented a
/// trait for both.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Paid {
    pub id: PaymentId,
    pub outcome: Outcome,
}

const fn paid(Done { id, outcome }: Done) -> Paid {
    Paid { id, outcome }
}

#[doc(hidden)]
impl Request {
    pub fn plain(draft: &PaymentDraft) -> Self {
        Self::from(*draft).in_form_with_terms()
    }

    pub fn keyed(draft: &PaymentDraft, key: Key) -> Self {
        Self::from(*draft).with_key(key)
    }
}

#[doc(hidden)]
impl Client {
    pub async fn pay_one(&self, draft: &PaymentDraft) -> Result<Paid, PayError> {
        self.send(*draft).await.map(paid)
    }

    pub async fn execute(&self, instruction: &Request) -> Result<Done, PayError> {
        self.send(instruction).await
    }

    #[must_use = "each result can be a refusal"]
    pub async fn pay(&self, drafts: &[PaymentDraft]) -> Vec<ItemResult> {
        self.submit(drafts).await
    }

    #[must_use = "each result can be a refusal"]
    pub async fn execute_all(&self, instructions: &[Request]) -> Vec<ItemResult> {
        self.submit(instructions).await
    }

    #[must_use = "each result can be a refusal"]
    pub async fn pay_once(&self, drafts: &[PaymentDraft]) -> Vec<ItemResult> {
        self.without_retries().submit(drafts).await
    }

    #[must_use = "each result can be a refusal"]
    pub async fn submit_batch_once(&self, batch: &Batch) -> Vec<ItemResult> {
        self.without_retries().submit_batch(batch).await
    }

    pub async fn conclude_payment(
        &self,
        draft: &PaymentDraft,
        result: ItemResult,
        deadline: Instant,
    ) -> Result<Paid, PayError> {
        self.conclude(&Request::from(*draft), result, deadline).await.map(paid)
    }

    pub async fn conclude_instruction(
        &self,
        instruction: &Request,
        last: ItemResult,
        deadline: Instant,
    ) -> Result<Done, PayError> {
        self.conclude(instruction, last, deadline).await
    }

    pub async fn payment_status(&self, payment: &Payment) -> Result<PaymentReport, AskError> {
        self.status(*payment).await
    }

    pub async fn instruction_status(
        &self,
        instruction: &Request,
    ) -> Result<PaymentReport, AskError> {
        self.status(instruction).await
    }
}
