//! Waiting for messages between chains: from the user chains to the HF chain, and back.
//!
//! A user chain settles by sending the HF chain a statement of its merchants' totals. To wait for
//! settlement, the client does this for each user chain:
//!
//! 1. It reads the height of the chain.
//! 2. It waits until all merchants' payments up to that height are in statements.
//! 3. It waits until the HF chain has received the last message of the chain. The statements are in
//!    that message or earlier ones.
//!
//! Reads are linearizable, so nothing committed before the call is missed.
//!
//! In the other direction the client waits for every message that the HF chain has sent.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use tributary_ledger::{ChannelStatus, SettlementStatus};
use tributary_types::{BlockHeight, ChainId};
use tributary_wire::query::{AnswerValue, Query};

use crate::connect::client::{AsOf, Client};
use crate::errors::{AskError, ChannelWaitError};

const POLL_INTERVAL_MS: u64 = 20;

impl Client {
    /// Waits until the merchants' totals on the HF chain include everything that is committed
    /// on the user chains at the time of the call.
    ///
    /// # Errors
    /// [`ChannelWaitError`] if a chain does not answer, or if it takes longer than the client's
    /// deadline.
    pub async fn wait_until_settled(&self) -> Result<(), ChannelWaitError> {
        self.following(|client| async move {
            let begin = Instant::now();
            let mut statuses = Vec::new();
            for chain in client.user_chains() {
                let status = client.settlement(chain).await?;
                statuses.push((chain, status.height, status));
            }
            let hf_chain = client.genesis().hf_chain();
            for (chain, height, status) in statuses {
                let sent = client.wait_until_sent(chain, height, status, begin).await?;
                client.wait_until_received((chain, hf_chain), sent, begin).await?;
            }
            Ok(())
        })
        .await
    }

    /// The old name of [`Client::wait_until_settled`].
    ///
    /// # Errors
    /// As [`Client::wait_until_settled`].
    #[deprecated(note = "renamed: use `wait_until_settled`")]
    pub async fn settled(&self) -> Result<(), ChannelWaitError> {
        self.wait_until_settled().await
    }

    /// Waits until the user chains know everything that the HF chain has announced by the time
    /// of the call: merchants that were opened, frozen or closed, floats, assets, institutions
    /// and keys. A merchant can be paid only once the payer's chain knows it.
    ///
    /// # Errors
    /// [`ChannelWaitError`] if a chain does not answer, or if it takes longer than the client's
    /// deadline.
    pub async fn wait_until_announced(&self) -> Result<(), ChannelWaitError> {
        let begin = Instant::now();
        let hf_chain = self.genesis().hf_chain();
        // A frozen chain may never receive its messages.
        let channels = self.channels(hf_chain).await?.value;
        for channel in channels.iter().filter(|channel| channel.frozen.is_none()) {
            self.wait_until_received((hf_chain, channel.peer), channel.sent, begin).await?;
        }
        Ok(())
    }

    /// The old name of [`Client::wait_until_announced`].
    ///
    /// # Errors
    /// As [`Client::wait_until_announced`].
    #[deprecated(note = "renamed: use `wait_until_announced`")]
    pub async fn announced(&self) -> Result<(), ChannelWaitError> {
        self.wait_until_announced().await
    }

    /// How far a user chain has settled.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn settlement(&self, chain: ChainId) -> Result<AsOf<SettlementStatus>, AskError> {
        self.read_as(chain, Query::Settlement, "settlement", |value| match value {
            AnswerValue::Settlement(status) => Some(status),
            _ => None,
        })
        .await
    }

    /// How many messages a chain has sent to and received from each other chain.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn channels(&self, chain: ChainId) -> Result<AsOf<Vec<ChannelStatus>>, AskError> {
        self.read_as(chain, Query::Channels, "channels", |value| match value {
            AnswerValue::Channels(channels) => Some(channels),
            _ => None,
        })
        .await
    }

    /// Waits until `chain` has settled everything up to `height`. Returns the number of its last
    /// message to the HF chain. The statement about `height` is that message or an earlier one.
    async fn wait_until_sent(
        &self,
        chain: ChainId,
        height: BlockHeight,
        mut status: AsOf<SettlementStatus>,
        begin: Instant,
    ) -> Result<u64, ChannelWaitError> {
        loop {
            match status.value.unsettled_since {
                Some(since) if since <= height => {
                    let missing = format!("payments since block {since} are not in a statement");
                    self.pause(chain, begin, missing).await?;
                    status = self.settlement(chain).await?;
                }
                _ => return Ok(status.value.sent_sequence_to_hf),
            }
        }
    }

    /// Waits until chain `to` has received message number `sent` of chain `from`.
    async fn wait_until_received(
        &self,
        (from, to): (ChainId, ChainId),
        sent: u64,
        begin: Instant,
    ) -> Result<(), ChannelWaitError> {
        let user_chain = if from == self.genesis().hf_chain() { to } else { from };
        loop {
            let channels = self.channels(to).await?.value;
            let channel = channels.iter().find(|channel| channel.peer == from);
            let received = channel.map_or(0, |channel| channel.received);
            if received >= sent {
                return Ok(());
            }
            let missing =
                format!("chain {to} has received {received} of {sent} messages of chain {from}");
            self.pause(user_chain, begin, missing).await?;
        }
    }

    /// Sleeps between two polls. Fails if the deadline has passed; `missing` is for the error.
    async fn pause(
        &self,
        chain: ChainId,
        begin: Instant,
        missing: String,
    ) -> Result<(), ChannelWaitError> {
        let waited = begin.elapsed();
        if waited >= self.deadline() {
            let waited_ms = u64::try_from(waited.as_millis()).unwrap_or(u64::MAX);
            return Err(ChannelWaitError::Deadline { chain, waited_ms, missing });
        }
        sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
        Ok(())
    }
}
