//! The reads that [`key_aliases`] needs for a chain with older rules.

use std::pin::Pin;
use std::sync::Arc;

use tokio::task::JoinSet;
use tributary_decisions::key_aliases::{self, SINGLE_READS_MAX};
use tributary_ledger::KeyScope;
use tributary_wire::RefusalCause;
use tributary_wire::query::{AnswerValue, PAGE_ENTRIES_MAX, Query};
use tributary_wire::router::RouterError;

use super::ChainClient;

impl ChainClient {
    /// Whether the chain keeps each of these keys.
    pub(crate) async fn keeps_keys(
        self: &Arc<Self>,
        keys: &[KeyScope],
    ) -> Result<Vec<bool>, RouterError> {
        let mut is_kept = Vec::new();
        for page in keys.chunks(PAGE_ENTRIES_MAX as usize) {
            match self.read(Query::Keys(page.to_vec())).await.map(|answer| answer.value) {
                Ok(AnswerValue::Keys(kept)) if kept.len() == page.len() => {
                    is_kept.extend(kept.iter().map(Option::is_some));
                }
                Ok(_) => return Err(self.unexpected_reply("it is of another type")),
                Err(error) if error.is_undecodable() => return self.keeps_each_key(keys).await,
                Err(error) => return Err(error),
            }
        }
        Ok(is_kept)
    }

    /// Nodes of release 0.2 answer one key at a time.
    async fn keeps_each_key(self: &Arc<Self>, keys: &[KeyScope]) -> Result<Vec<bool>, RouterError> {
        let (mut is_kept, mut reads) = (vec![false; keys.len()], JoinSet::new());
        let mut unread = keys.iter().copied().enumerate();
        loop {
            for (index, key) in unread.by_ref().take(SINGLE_READS_MAX - reads.len()) {
                let chain = Arc::clone(self);
                reads.spawn(async move { (index, chain.read(Query::Key(key)).await) });
            }
            let Some(ended) = reads.join_next().await else { return Ok(is_kept) };
            let (index, read) = ended.map_err(|it| RouterError::OutcomeUnknown(it.to_string()))?;
            match read.map(|answer| answer.value) {
                Ok(AnswerValue::Key(kept)) => is_kept[index] = kept.is_some(),
                Ok(_) => return Err(self.unexpected_reply("it is of another type")),
                // No account has this id, so the payment cannot move money.
                Err(RouterError::RefusedFor(RefusalCause::Placed(_))) => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Applies [`key_aliases::check_resend`]. It is boxed because the read uses its caller's retry loop.
    pub(super) fn check_resend(
        &self,
    ) -> Pin<Box<dyn Future<Output = Result<(), RouterError>> + Send + '_>> {
        Box::pin(async {
            let unknown = |error: RouterError| match error {
                RouterError::OutcomeUnknown(_) => error,
                _ => RouterError::OutcomeUnknown(error.to_string()),
            };
            key_aliases::check_resend(self.rules_version().await.map_err(unknown)?)
        })
    }
}
