//! The methods of release 0.1 that release 0.2 renamed and marked as deprecated.

use crate::{
    AskError, Batch, ChainId, ChannelWaitError, Client, FinalError, ItemResult, LocatedOutcome,
    Payment, PaymentId, PaymentReport, RegistryChange,
};

impl Client {
    /// The old name of [`Client::submit_batch`].
    #[deprecated(note = "renamed: use `submit_batch`")]
    #[must_use = "each result can be a refusal"]
    pub async fn forward(&self, batch: &Batch) -> Vec<ItemResult> {
        self.submit_batch(batch).await
    }

    /// The old name of [`Client::submit_batch_once`].
    #[deprecated(note = "renamed: use `submit_batch_once`")]
    #[must_use = "each result can be a refusal"]
    pub async fn forward_once(&self, batch: &Batch) -> Vec<ItemResult> {
        self.submit_batch_once(batch).await
    }

    /// The old name of [`Client::payment_status`].
    ///
    /// # Errors
    /// As [`Client::payment_status`].
    #[deprecated(note = "renamed: use `payment_status`")]
    pub async fn what_became_of(&self, payment: &Payment) -> Result<PaymentReport, AskError> {
        self.payment_status(payment).await
    }

    /// The old name of [`Client::wait_until_final`].
    ///
    /// # Errors
    /// As [`Client::wait_until_final`].
    #[deprecated(note = "renamed: use `wait_until_final`")]
    pub async fn finals(
        &self,
        pending: &[(PaymentId, ChainId)],
    ) -> Result<Vec<LocatedOutcome>, FinalError> {
        self.wait_until_final(pending).await
    }

    /// The old name of [`Client::wait_until_settled`].
    ///
    /// # Errors
    /// As [`Client::wait_until_settled`].
    #[deprecated(note = "renamed: use `wait_until_settled`")]
    pub async fn settled(&self) -> Result<(), ChannelWaitError> {
        self.wait_until_settled().await
    }

    /// The old name of [`Client::wait_until_announced`].
    ///
    /// # Errors
    /// As [`Client::wait_until_announced`].
    #[deprecated(note = "renamed: use `wait_until_announced`")]
    pub async fn announced(&self) -> Result<(), ChannelWaitError> {
        self.wait_until_announced().await
    }

    /// The old name of [`Client::change_registry`].
    ///
    /// # Errors
    /// As [`Client::change_registry`].
    #[deprecated(note = "renamed: use `change_registry`")]
    pub async fn register(&self, change: RegistryChange) -> ItemResult {
        self.change_registry(change).await
    }
}
