//! Checks the books of all chains together: no money may be lost or made.
//!
//! The chains are read in parallel while they continue to work. So a report can be older than what
//! another chain's report already knows of that chain. The client then reads the older one again. A
//! few repetitions are enough, because a read takes less time than chains take to send each other
//! something new.

use tokio::task::JoinSet;
use tokio::time::Instant;
use tributary_ledger::books::{BooksError, BooksReport, BooksSummary, ChannelBooks, check_books};
use tributary_types::ChainId;
use tributary_wire::query::{AnswerValue, Query};

use crate::Admin;
use crate::errors::{AskError, CheckBooksError};

impl Admin<'_> {
    /// Reads the books of every chain and checks them together.
    ///
    /// # Errors
    /// [`CheckBooksError`] if a chain does not answer, if the books do not balance, or if the
    /// reports still did not fit together at the client's deadline.
    pub async fn books(self) -> Result<BooksSummary, CheckBooksError> {
        self.client
            .following(|client| async move {
                let deadline = Instant::now() + client.deadline();
                let mut reads = JoinSet::new();
                for chain in client.chain_ids() {
                    let client = client.clone();
                    reads.spawn(async move { client.admin().books_of(chain).await });
                }
                let reports: Result<Vec<_>, AskError> =
                    reads.join_all().await.into_iter().collect();
                let mut reports = reports?;
                // A chain that is not active has never had money, and may not run.
                let active = client.chain_ids();
                let counts = |it: &ChannelBooks| {
                    active.contains(&it.peer) || it.control.iter().any(|(_, owed)| !owed.is_zero())
                };
                loop {
                    reports.iter_mut().for_each(|report| report.channels.retain(counts));
                    match check_books(&reports) {
                        Ok(summary) => return Ok(summary),
                        Err(BooksError::Inconsistent { chain, .. })
                            if Instant::now() < deadline =>
                        {
                            let newer = client.admin().books_of(chain).await?;
                            reports.retain(|report| report.chain != chain);
                            reports.push(newer);
                        }
                        Err(error) => return Err(error.into()),
                    }
                }
            })
            .await
    }

    /// The books of one chain, with the money in its channels.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn books_of(self, chain: ChainId) -> Result<BooksReport, AskError> {
        let answer = self.client.read_as(chain, Query::Books, "books", |value| match value {
            AnswerValue::Books(report) => Some(*report),
            _ => None,
        });
        Ok(answer.await?.value)
    }
}
