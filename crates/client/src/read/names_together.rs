//! Finds the accounts of many names together, with one read for each chain and 1,000 names.

use std::collections::BTreeMap;

use tokio::task::JoinSet;
use tributary_types::{AccountClass, AccountId, AccountName};
use tributary_wire::query::{AnswerValue, PAGE_ENTRIES_MAX, Query};

use crate::connect::client::Client;
use crate::errors::AskError;

/// Reads of one call that are under way at once.
const READS_AT_ONCE_MAX: usize = 128;

impl Client {
    /// [`Client::resolve_user`] for each name, in far fewer reads. `None` where there is no such user.
    ///
    /// # Errors
    /// [`AskError`] if the chain of one of the names does not answer.
    pub async fn resolve_users(
        &self,
        names: &[AccountName],
    ) -> Result<Vec<Option<AccountId>>, AskError> {
        let of_name = |(index, name)| {
            self.candidates(AccountClass::User, name).into_iter().map(move |id| (index, id))
        };
        let usual: Vec<_> = names.iter().enumerate().flat_map(of_name).collect();
        let ids: Vec<_> = usual.iter().map(|(_, id)| *id).collect();
        let found = match self.existing_together(&ids).await {
            // The router or a node is too old for that.
            Err(AskError::Refused(_)) => self.existing_singly(&ids).await?,
            found => found?,
        };
        let mut all = vec![None; names.len()];
        for ((index, _), found) in usual.into_iter().zip(found) {
            all[index] = all[index].or(found);
        }
        Ok(all)
    }

    async fn existing_together(
        &self,
        ids: &[AccountId],
    ) -> Result<Vec<Option<AccountId>>, AskError> {
        let mut found = self.account_ids(ids).await?;
        let other = found.iter().zip(ids).enumerate();
        let (indexes, placed): (Vec<_>, Vec<_>) = other
            .filter_map(|(index, (own, usual))| Some((index, own.filter(|own| own != usual)?)))
            .unzip();
        for (index, own) in indexes.into_iter().zip(self.account_ids(&placed).await?) {
            found[index] = own;
        }
        Ok(found)
    }

    async fn existing_singly(&self, ids: &[AccountId]) -> Result<Vec<Option<AccountId>>, AskError> {
        let reads = ids.iter().copied().map(|id| {
            let client = self.clone();
            async move { client.existing(id).await }
        });
        run_all(reads.collect()).await
    }

    /// The answers of [`Query::AccountIds`], for ids of any chains.
    async fn account_ids(&self, ids: &[AccountId]) -> Result<Vec<Option<AccountId>>, AskError> {
        self.following(|client| async move {
            let mut by_chain = BTreeMap::<_, Vec<_>>::new();
            for (index, id) in ids.iter().enumerate() {
                by_chain.entry(client.chain_of(*id)).or_default().push(index);
            }
            let mut reads = Vec::new();
            for (&chain, indexes) in &by_chain {
                for page in indexes.chunks(PAGE_ENTRIES_MAX as usize) {
                    let query = Query::AccountIds(page.iter().map(|index| ids[*index]).collect());
                    let (client, count) = (client.clone(), page.len());
                    reads.push(async move {
                        let answer =
                            client.read_as(chain, query, "accounts", |value| match value {
                                AnswerValue::AccountIds(all) if all.len() == count => Some(all),
                                _ => None,
                            });
                        Ok(answer.await?.value)
                    });
                }
            }
            let (answers, mut all) = (run_all(reads).await?, vec![None; ids.len()]);
            for (index, own) in by_chain.into_values().flatten().zip(answers.into_iter().flatten())
            {
                all[index] = own;
            }
            Ok(all)
        })
        .await
    }
}

/// The results in the order of the reads. The first error ends the others.
async fn run_all<T: Send + 'static>(
    reads: Vec<impl Future<Output = Result<T, AskError>> + Send + 'static>,
) -> Result<Vec<T>, AskError> {
    let (mut waiting, mut running) = (reads.into_iter().enumerate(), JoinSet::new());
    let mut results = BTreeMap::new();
    loop {
        while running.len() < READS_AT_ONCE_MAX
            && let Some((index, read)) = waiting.next()
        {
            running.spawn(async move { (index, read.await) });
        }
        match running.join_next().await {
            Some(Ok((index, result))) => results.insert(index, result?),
            Some(Err(error)) => match error.try_into_panic() {
                Ok(panic) => std::panic::resume_unwind(panic),
                // The runtime shuts down.
                Err(_) => std::future::pending().await,
            },
            None => return Ok(results.into_values().collect()),
        };
    }
}
