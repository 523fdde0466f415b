//! The methods of release 0.1 that release 0.2 renamed and marked as deprecated.

use crate::{
    AskError, Batch, ChainId, ChannelWaitError, Client, FinalError, ItemResult, LocatedOutcome,
    Payment, PaymentId, PaymentReport, RegistryChange,
};

#[doc(hidden)]
impl Client {
    #[deprecated(note = "renamed: use `submit_batch`")]
    #[must_use = "each result can be a refusal"]
    pub async fn forward(&self, batch: &Batch) -> Vec<ItemResult> {
        self.submit_batch(batch).await
    }

    #[deprecated(note = "use `without_retries` and `submit_batch`")]
    #[must_use = "each result can be a refusal"]
    pub async fn forward_once(&self, batch: &Batch) -> Vec<ItemResult> {
        self.submit_batch_once(batch).await
    }

    #[deprecated(note = "renamed: use `status`")]
    pub async fn what_became_of(&self, payment: &Payment) -> Result<PaymentReport, AskError> {
        self.status(*payment).await
    }

    #[deprecated(note = "renamed: use `wait_until_final`")]
    pub async fn finals(
        &self,
        pending: &[(PaymentId, ChainId)],
    ) -> Result<Vec<LocatedOutcome>, FinalError> {
        self.wait_until_final(pending).await
    }

    #[deprecated(note = "renamed: use `wait_until_settled`")]
    pub async fn settled(&self) -> Result<(), ChannelWaitError> {
        self.wait_until_settled().await
    }

    #[deprecated(note = "renamed: use `admin().wait_until_announced`")]
    pub async fn announced(&self) -> Result<(), ChannelWaitError> {
        self.admin().wait_until_announced().await
    }

    #[deprecated(note = "renamed: use `admin().apply`")]
    pub async fn register(&self, change: RegistryChange) -> ItemResult {
        self.change_registry(change).await
    }
}
