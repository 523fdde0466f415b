//! Finishes the queries of keys and refunded sums. The chain begins each search in its memory, and
//! the rest is read from sealed pages here, off the chain's thread.

use tributary_ledger::sealed::Search;
use tributary_wire::node::NodeError;

use crate::chain::ChainHandle;

/// The result of each search.
///
/// # Errors
/// [`NodeError::Unavailable`] if a read fails. That never counts as "there is none".
pub(super) async fn finish<T: Copy>(
    chain: &ChainHandle,
    searches: &[Search<T>],
) -> Result<Vec<Option<T>>, NodeError> {
    let reads = searches.iter().flat_map(Search::reads).copied().collect();
    let mut found = chain.sealed.read_for_query(reads).await?.into_iter();
    let results = searches.iter().map(|search| {
        let answers: Vec<_> = found.by_ref().take(search.reads().len()).collect();
        search.finish(&answers).map_err(|error| NodeError::Unavailable(error.to_string()))
    });
    results.collect()
}

pub(super) async fn finish_one<T: Copy>(
    chain: &ChainHandle,
    search: Search<T>,
) -> Result<Option<T>, NodeError> {
    Ok(finish(chain, &[search]).await?.pop().flatten())
}
