//! Restores the ledger from a checkpoint, and checks that replay gives the certified header again.

use tributary_chain::{Body, Certificate, Header};
use tributary_ledger::{Genesis, IndexKey, Ledger};
use tributary_types::codec::decode_exact;
use tributary_types::{BlockHeight, ChainId, Hash};

use crate::bft;
use crate::config::StartError;
use crate::effect::Fatality;
use crate::store::{Checkpoint, LoadedLog};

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

/// The highest certified header. The archive may have lost that of the switch, which the log keeps.
pub(crate) fn last_certified(
    archived: Option<(Header, Certificate)>,
    log: &LoadedLog,
) -> Option<(Header, Certificate)> {
    let logged = bft::Engine::start_certificate(log).map(|it| (it.header, it.certificate));
    logged.into_iter().chain(archived).max_by_key(|(header, _)| header.height)
}

/// Decodes the committed entries after the one with the index `executed`. A replica that must first load
/// sealed pages executes them only after its start, which must still fail for such a log.
pub(crate) fn check_bodies(log: &LoadedLog, executed: u64) -> Result<(), Fatality> {
    let replayed = executed + 1..=log.hard_state.commit;
    let mut entries = log.entries.iter().filter(|entry| replayed.contains(&entry.index));
    entries.try_for_each(|entry| match decode_exact::<Body>(&entry.data) {
        Err(error) if !entry.data.is_empty() => {
            Err(Fatality::Undecodable { index: entry.index, error })
        }
        _ => Ok(()),
    })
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
