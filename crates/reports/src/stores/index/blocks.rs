//! Tells a list from the ledger which blocks have a reference. The rows still come from the ledger.

use tributary_client::{AccountClass, AccountId, Reference, SearchedBlocks};
use tributary_database::index::{Filter, Status};

use super::{INDEX_WAIT_MAX, Index, IndexError, cursor_of, if_in_time};

/// Each costs the list one read of the ledger.
const EVENTS_MAX: usize = 100;

impl Index {
    /// `None` if the index does not answer, or the references are frequent. Also for a customer,
    /// because the arrival of a transfer is in its history but is no event.
    pub async fn blocks_with(
        &self,
        account: AccountId,
        references: &[Reference],
    ) -> Option<SearchedBlocks> {
        let is_indexed = account.class() == AccountClass::Hf
            && self.client.access().covers(account)
            && !references.contains(&Reference::default());
        if references.is_empty() || !is_indexed {
            return None;
        }
        let filter = Filter {
            merchant: Some(account),
            references: references.to_vec(),
            status: Some(Status::All),
            has_decisions: true,
            ..Filter::default()
        };
        if_in_time("the blocks of a reference", INDEX_WAIT_MAX, self.search_blocks(&filter)).await
    }

    async fn search_blocks(&self, filter: &Filter) -> Result<Option<SearchedBlocks>, IndexError> {
        let before = self.progress().await?;
        let page = self.database.list_index(&before, filter, None, EVENTS_MAX).await?;
        let after = self.progress().await?;
        if page.next.is_some() || !after.finds_decisions || after.is_rebuilt_since(&before) {
            return Ok(None);
        }
        let since = before.coverage.since.max(after.coverage.since);
        let covered = page.entries.iter().filter(|it| it.time >= since);
        let found = covered.map(|it| (it.chain, it.position.height())).collect();
        Ok(Some(SearchedBlocks { since, until: cursor_of(&before)?, found }))
    }
}
