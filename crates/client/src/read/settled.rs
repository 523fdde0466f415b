//! Waits until what the user chains have committed has reached the HF chain.
//!
//! A user chain settles by sending the HF chain a statement of its merchants' totals. To wait for
//! settlement, the client takes each of these steps for all user chains before the next:
//!
//! 1. It reads the height of the chain.
//! 2. It waits until all merchants' payments up to that height are in statements.
//! 3. It waits until the HF chain has received the last message of the chain. The statements are in
//!    that message or earlier ones.
//!
//! Reads are linearizable, so nothing committed before the call is missed.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use tributary_ledger::SettlementStatus;
use tributary_types::{BlockHeight, ChainId, millis};

use crate::connect::client::{AsOf, Client};
use crate::errors::ChannelWaitError;

const POLL_INTERVAL_MS: u64 = 20;

/// # Settlement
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
                let status = client.admin().settlement(chain).await?;
                statuses.push((chain, status.height, status));
            }
            let hf_chain = client.genesis().hf_chain();
            // A busy chain always has statements in transit. Waiting for those of one chain before
            // reading the next would add up the delivery times of all chains.
            let mut last_sent = Vec::new();
            for (chain, height, status) in statuses {
                last_sent
                    .push((chain, client.wait_until_sent(chain, height, status, begin).await?));
            }
            for (chain, sent) in last_sent {
                client.wait_until_received((chain, hf_chain), sent, begin).await?;
            }
            Ok(())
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
                    status = self.admin().settlement(chain).await?;
                }
                _ => return Ok(status.value.sent_sequence_to_hf),
            }
        }
    }

    /// Waits until chain `to` has received message number `sent` of chain `from`.
    pub(crate) async fn wait_until_received(
        &self,
        (from, to): (ChainId, ChainId),
        sent: u64,
        begin: Instant,
    ) -> Result<(), ChannelWaitError> {
        let user_chain = if from == self.genesis().hf_chain() { to } else { from };
        loop {
            let channels = self.admin().channels(to).await?.value;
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
            let waited_ms = millis(waited);
            return Err(ChannelWaitError::Deadline { chain, waited_ms, missing });
        }
        sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
        Ok(())
    }
}
