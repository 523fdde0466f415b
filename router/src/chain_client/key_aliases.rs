//! Applies [`key_aliases`] to the batches for a chain with older rules.

use std::collections::BTreeSet;
use std::pin::Pin;
use std::sync::Arc;

use tokio::task::JoinSet;
use tributary_decisions::key_aliases::{self, SINGLE_READS_MAX};
use tributary_ledger::KeyScope;
use tributary_ledger::rules_version::RULES_WITH_KEY_ALIASES;
use tributary_types::InstitutionId;
use tributary_types::outcome::RULES_OF_FIRST_RELEASE;
use tributary_wire::RefusalCause;
use tributary_wire::query::{AnswerValue, PAGE_ENTRIES_MAX, Query};
use tributary_wire::router::RouterError;

use super::{Aliases, ChainClient};
use crate::batch_builder::BatchBuilder;
use crate::batch_queue::OVERLOADED_RETRY_MS;
use crate::routes::Routes;

impl ChainClient {
    /// Removes the aliases of keys if the chain has older rules. It asks such a chain before each
    /// batch, so that aliases count from the first payment after an upgrade. It then sets `takes_aliases`.
    pub(crate) async fn adapt_aliases(
        self: &Arc<Self>,
        builder: &mut BatchBuilder,
        sender: InstitutionId,
        routes: Option<&Routes>,
        takes_aliases: &mut bool,
    ) -> Result<Aliases, RouterError> {
        let part = &mut builder.joined;
        if *takes_aliases || !part.has_key_aliases() {
            return Ok(Aliases::Unchanged);
        }
        match self.rules_version().await? {
            RULES_WITH_KEY_ALIASES.. => {
                *takes_aliases = true;
                return Ok(Aliases::Unchanged);
            }
            ..=RULES_OF_FIRST_RELEASE => part.remove_key_aliases(),
            _ => {
                let keys = key_aliases::to_read(sender, &part.payments, &part.terms);
                let answers = self.keeps_keys(&keys).await?;
                let is_kept: Vec<_> = answers.iter().map(|it| *it == Some(true)).collect();
                key_aliases::remove(sender, &part.payments, &mut part.terms, &is_kept);
                let unread = keys.iter().zip(answers).filter(|(_, answer)| answer.is_none());
                let moved: BTreeSet<_> = unread.map(|(key, _)| key.routing_account()).collect();
                if !moved.is_empty() {
                    // The slot and its keys could arrive between this read and the batch.
                    routes.into_iter().for_each(Routes::report_outdated);
                    let error = RouterError::Overloaded { retry_after_ms: OVERLOADED_RETRY_MS };
                    builder.fail_accounts(moved, &error);
                }
            }
        }
        Ok(Aliases::Removed)
    }

    /// Whether the chain keeps each of these keys. `None` if the key's slot is on another chain.
    async fn keeps_keys(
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
