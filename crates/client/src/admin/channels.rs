//! The messages between chains: how many are sent and received, and how far a chain has settled.

use tokio::time::Instant;
use tributary_ledger::{ChannelStatus, SettlementStatus};
use tributary_types::ChainId;
use tributary_wire::query::{AnswerValue, Query};

use crate::{Admin, AsOf, AskError, ChannelWaitError};

impl Admin<'_> {
    /// How many messages a chain has sent to and received from each other chain.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn channels(self, chain: ChainId) -> Result<AsOf<Vec<ChannelStatus>>, AskError> {
        self.client
            .read_as(chain, Query::Channels, "channels", |value| match value {
                AnswerValue::Channels(channels) => Some(channels),
                _ => None,
            })
            .await
    }

    /// How far a user chain has settled.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn settlement(self, chain: ChainId) -> Result<AsOf<SettlementStatus>, AskError> {
        self.client
            .read_as(chain, Query::Settlement, "settlement", |value| match value {
                AnswerValue::Settlement(status) => Some(status),
                _ => None,
            })
            .await
    }

    /// Waits until the user chains know everything that the HF chain has announced by the time
    /// of the call: merchants that were opened, frozen or closed, floats, assets, institutions
    /// and keys. A merchant can be paid only once the payer's chain knows it.
    ///
    /// # Errors
    /// [`ChannelWaitError`] if a chain does not answer, or if it takes longer than the client's
    /// deadline.
    pub async fn wait_until_announced(self) -> Result<(), ChannelWaitError> {
        let begin = Instant::now();
        let hf_chain = self.client.genesis().hf_chain();
        // A frozen chain may never receive its messages.
        let channels = self.channels(hf_chain).await?.value;
        for channel in channels.iter().filter(|channel| channel.frozen.is_none()) {
            self.client.wait_until_received((hf_chain, channel.peer), channel.sent, begin).await?;
        }
        Ok(())
    }
}
