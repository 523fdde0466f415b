//! Restores the ledger from a checkpoint, and checks that replay gives the certified header again.

use tributary_chain::Header;
use tributary_ledger::{Genesis, IndexKey, Ledger};
use tributary_types::{BlockHeight, ChainId, Hash};

use crate::config::StartError;
use crate::effect::Fatality;
use crate::store::Checkpoint;

pub(crate) fn recover_ledger(
    genesis: &Genesis,
    chain: ChainId,
    checkpoint: Option<Checkpoint>,
    index_key: IndexKey,
) -> Result<Ledger, StartError> {
    let Some(checkpoint) = checkpoint else {
        return Ok(Ledger::genesis_keyed(genesis, chain, index_key)?);
    };
    let height = checkpoint.header.height;
    Ledger::restore_keyed(genesis, chain, checkpoint.header, &checkpoint.pages, index_key)
        .map_err(|error| StartError::Checkpoint { height, error })
}

/// Compares an executed header with the certified one of the same height.
///
/// # Errors
/// [`Fatality::ReplayMismatch`] if they differ.
pub(crate) fn check_replay(
    cluster: &Hash,
    executed: &Header,
    certified: Option<&(BlockHeight, Hash)>,
) -> Result<(), Fatality> {
    let Some((height, certified)) = certified.filter(|(height, _)| *height == executed.height)
    else {
        return Ok(());
    };
    let replayed = executed.hash(cluster);
    if replayed == *certified {
        return Ok(());
    }
    Err(Fatality::ReplayMismatch { height: *height, replayed, certified: *certified })
}
