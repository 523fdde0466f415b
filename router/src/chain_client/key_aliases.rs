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
    /// Whether the chain keeps each of these keys. `None` if the key's slot is on another chain.
    pub(crate) async fn keeps_keys(
        self: &Arc<Self>,
        keys: &[KeyScope],
    ) -> Result<Vec<Option<bool>>, RouterError> {
        let mut is_kept = Vec::new();
        for page in keys.chunks(PAGE_ENTRIES_MAX as usize) {
            match self.read(Query::Keys(page.to_vec())).await.map(|answer| answer.value) {
                Ok(AnswerValue::Keys(kept)) if kept.len() == page.len() => {
                    is_kept.extend(kept.iter().map(|it| Some(it.is_some())));
                }
                Ok(_) => return Err(self.unexpected_reply("it is of another type")),
                Err(RouterError::RefusedFor(RefusalCause::Outdated(_))) => {
                    is_kept.extend(self.keeps_each_key(page).await?);
                }
                Err(error) if error.is_undecodable() => return self.keeps_each_key(keys).await,
                Err(error) => return Err(error),
            }
        }
        Ok(is_kept)
    }

    /// Nodes of release 0.2 answer one key at a time, and a refused page does not tell which slots have moved.
    async fn keeps_each_key(
        self: &Arc<Self>,
        keys: &[KeyScope],
    ) -> Result<Vec<Option<bool>>, RouterError> {
        let (mut is_kept, mut reads) = (vec![Some(false); keys.len()], JoinSet::new());
        let mut unread = keys.iter().copied().enumerate();
        loop {
            for (index, key) in unread.by_ref().take(SINGLE_READS_MAX - reads.len()) {
                let chain = Arc::clone(self);
                reads.spawn(async move { (index, chain.read(Query::Key(key)).await) });
            }
            let Some(ended) = reads.join_next().await else { return Ok(is_kept) };
            let (index, read) = ended.map_err(|it| RouterError::OutcomeUnknown(it.to_string()))?;
            match read.map(|answer| answer.value) {
                Ok(AnswerValue::Key(kept)) => is_kept[index] = Some(kept.is_some()),
                Ok(_) => return Err(self.unexpected_reply("it is of another type")),
                Err(RouterError::RefusedFor(RefusalCause::Outdated(_))) => is_kept[index] = None,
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
