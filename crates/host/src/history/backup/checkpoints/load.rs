//! Loads a checkpoint, and believes nothing in it:
//! - Its pages must have its header's state root.
//! - A quorum must have signed the header, of validators that follow from those of the genesis.
//! - No restore that the state knows may have lost the header.
//! - The backup's later blocks must continue the header.
//! - Each sealed page must have the hash that the state has for it.

use std::collections::BTreeMap;

use tributary_ledger::Ledger;

use super::{Head, decode_sealed, decode_state, generations, head_name};
use crate::history::backup::source::{ChainSource, index_key};
use crate::history::backup::{BackupError, invalid, of};
use crate::history::replay::ReplayedPages;

pub struct Loaded {
    pub ledger: Ledger,
    pub generation: u64,
    pub(super) head: Head,
}

/// The first valid one of `candidates`. Its sealed pages are then in `sealed`. Each damaged checkpoint
/// before it is logged, and added to `damaged`.
pub fn load_newest(
    source: &ChainSource<'_>,
    candidates: &[u64],
    sealed: &mut ReplayedPages,
    damaged: &mut Vec<String>,
) -> Result<Option<Loaded>, BackupError> {
    let ChainSource { backup, chain, .. } = *source;
    for &generation in candidates {
        match load(source, generation, sealed) {
            Ok(Some(mut loaded)) => {
                // Only now, because an index must not have pages that an older state lacks.
                sealed.load_missing(&mut loaded.ledger).map_err(of(chain))?;
                return Ok(Some(loaded));
            }
            Ok(None) => {}
            Err(error) if !error.is_damage() => return Err(error),
            // Otherwise newer checkpoints have replaced it meanwhile.
            Err(error) if generations(backup, chain)?.contains(&generation) => {
                note_damage(source, generation, &error, damaged);
            }
            Err(_) => {}
        }
    }
    Ok(None)
}

/// Checks the chain's checkpoints that are older than the generation `below`, and that none is missing.
pub fn check_all(
    source: &ChainSource<'_>,
    below: Option<u64>,
    damaged: &mut Vec<String>,
) -> Result<(), BackupError> {
    let ChainSource { backup, chain, .. } = *source;
    let all = generations(backup, chain)?;
    for generation in all.iter().filter(|it| below.is_none_or(|below| **it < below)) {
        load_newest(source, &[*generation], &mut ReplayedPages::new(Vec::new()), damaged)?;
    }
    let previous = match all.first().map(|newest| Head::read(backup, chain, *newest)) {
        Some(Err(error)) if !error.is_damage() => return Err(error),
        newest => newest.and_then(|head| head.ok()?.previous),
    };
    if let Some(previous) = previous.filter(|previous| !all.contains(previous)) {
        note_damage(source, previous, &backup.lacks(&head_name(chain, previous)), damaged);
    }
    Ok(())
}

fn note_damage(
    source: &ChainSource<'_>,
    generation: u64,
    error: &BackupError,
    damaged: &mut Vec<String>,
) {
    let reason = match error {
        BackupError::Invalid { reason, .. } => reason.clone(),
        error => error.to_string(),
    };
    let line = format!("checkpoint {generation} of chain {} is damaged: {reason}", source.chain);
    if !damaged.contains(&line) {
        tracing::warn!("{line}");
        damaged.push(line);
    }
}

/// `None` if it is above the manifest's tip. The ledger's sealed pages are stored, but not loaded.
fn load(
    source: &ChainSource<'_>,
    generation: u64,
    sealed: &mut ReplayedPages,
) -> Result<Option<Loaded>, BackupError> {
    let head = Head::read(source.backup, source.chain, generation)?;
    if head.header.height > source.tip_height() {
        return Ok(None);
    }
    let ledger = load_state(source, &head)?;
    store_sealed(source, &head, &ledger, sealed)?;
    Ok(Some(Loaded { ledger, generation, head }))
}

fn load_state(source: &ChainSource<'_>, head: &Head) -> Result<Ledger, BackupError> {
    let (ChainSource { backup, genesis, chain, .. }, header) = (*source, &head.header);
    if !header.has_state_root() {
        return Err(invalid(chain)("its header has no state root"));
    }
    let mut pages = Vec::new();
    for name in &head.state {
        source.check_running()?;
        let content = backup.read_compressed(name)?;
        pages.extend(decode_state(&content).map_err(|_| backup.unknown(name))?);
    }
    let restored = Ledger::restore_keyed(genesis, chain, header.clone(), &pages, index_key());
    let ledger = restored.map_err(invalid(chain))?;
    let signed = source.rules_of(&ledger)?.check_certificate(header, &head.certificate);
    signed.map_err(|error| invalid(chain)(format!("certificate: {error}")))?;
    ledger.epochs().check(header).map_err(invalid(chain))?;
    if source.hash_at(header.height)? != header.hash(&source.manifest.cluster) {
        return Err(invalid(chain)("the backup's blocks do not continue it"));
    }
    Ok(ledger)
}

fn store_sealed(
    source: &ChainSource<'_>,
    head: &Head,
    ledger: &Ledger,
    sealed: &mut ReplayedPages,
) -> Result<(), BackupError> {
    let ChainSource { backup, chain, .. } = *source;
    let mut missing: BTreeMap<_, _> = ledger.missing_sealed().map(|it| (it.id, it)).collect();
    for name in head.sealed.iter().map(|file| &file.name) {
        source.check_running()?;
        let content = backup.read_compressed(name)?;
        let mut wanted = Vec::new();
        for page in decode_sealed(&content).map_err(|_| backup.unknown(name))? {
            match missing.remove(&page.id) {
                Some(info) if info.holds(&page.records) => wanted.push(page),
                Some(info) => {
                    let reason = format!("sealed page {} has another hash", info.id.number);
                    return Err(invalid(chain)(reason));
                }
                None => {}
            }
        }
        sealed.put(chain, &wanted).map_err(of(chain))?;
    }
    match missing.into_keys().next() {
        Some(id) => Err(invalid(chain)(format!("it lacks sealed page {}", id.number))),
        None => Ok(()),
    }
}
