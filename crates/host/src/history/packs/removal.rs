//! Removes a chain's oldest blocks from the disk, one pack at a time, and thins their marks.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use tributary_replica::store::{BlockStore as _, StorageFault};
use tributary_storage::{PackId, Thinning};
use tributary_types::{AccountClass, AccountId, BlockHeight, ChainId, TimeMs};

use super::{HOUR_MS, PackedChain, Packs, PacksError, Removal, measure};
use crate::history::archive::marks::Marks;

/// A compaction rewrites whole files, so it does not follow every pack.
const COMPACTION_INTERVAL: Duration = Duration::from_secs(300);
/// A daily backup may fail once before this is a problem.
const BACKUP_WAIT_HOURS_MAX: u64 = 48;
/// A pass over the marks visits every account, so it waits for blocks of this much time.
const THINNING_INTERVAL_MS: u64 = 24 * HOUR_MS;
/// Of removed blocks, a merchant keeps one mark an hour, and any other account one in this time.
const CUSTOMER_MARK_INTERVAL_MS: u64 = 30 * 24 * HOUR_MS;

/// What the oldest block on the disk waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Obstacle {
    Age,
    Pack,
    Checkpoint,
    Backup,
}

/// The state of one chain's removal.
#[derive(Debug, Default)]
pub struct Remover {
    /// No block up to this height is on the disk.
    removed: BlockHeight,
    is_compacted: bool,
    compacted_at: Option<Instant>,
    thinning: Option<Thinning>,
}

impl Packs {
    /// Removes the blocks of one pack if they are due. Returns whether it has.
    pub(super) fn remove(&self, of: &PackedChain, state: &mut Remover) -> Result<bool, PacksError> {
        let chain = of.rules.chain;
        let backed_up = BlockHeight::new(of.backed_up.load(Ordering::Relaxed));
        measure::height(chain, "backed_up", backed_up);
        let (lowest, newest) =
            (self.database.lowest_header(chain)?, self.local.last_certificate(chain)?);
        let Some((lowest, (newest, _))) = lowest.zip(newest) else { return Ok(false) };
        let packed = self.index.packed(chain)?;
        state.removed = packed.min(BlockHeight::new(lowest.height.get().saturating_sub(1)));
        measure::height(chain, "removed", state.removed);
        self.compact(chain, state);
        let Some(keep_ms) = self.keep_ms else { return Ok(false) };
        let pack = self.index.containing(chain, lowest.height)?.filter(|pack| pack.last <= packed);
        let due = pack.map_or(lowest.time, |pack| pack.time).plus_ms(keep_ms);
        let found =
            if due < newest.time { self.removable(pack, backed_up)? } else { Err(Obstacle::Age) };
        measure::removal_waits(chain, found.err());
        let hours = newest.time.since_ms(due) / HOUR_MS;
        let pack = match found {
            Ok(pack) => pack,
            Err(Obstacle::Backup) if hours >= BACKUP_WAIT_HOURS_MAX => {
                return Err(PacksError::NoBackup { chain, hours, auditor: self.backup.clone() });
            }
            Err(_) => return Ok(false),
        };
        // The pack may have been recorded months ago, and the store may have lost it since.
        self.store(&pack)?;
        self.database.remove_blocks(chain, pack.last)?;
        tracing::debug!(%chain, "the blocks up to {} have left the disk", pack.last);
        state.is_compacted = false;
        Ok(true)
    }

    /// Takes a step in thinning the marks of removed blocks. Returns whether more can be done now.
    pub(super) fn thin(
        &self,
        chain: ChainId,
        marks: &Marks,
        state: &mut Remover,
    ) -> Result<bool, StorageFault> {
        let time_of = |height| -> Result<TimeMs, StorageFault> {
            Ok(self.index.containing(chain, height)?.map(|pack| pack.time).unwrap_or_default())
        };
        let thinning = match state.thinning.take() {
            Some(thinning) => thinning,
            None => {
                let (first, last) = marks.unthinned(chain)?.into_inner();
                let last = last.min(state.removed);
                if first > last || time_of(last)?.since_ms(time_of(first)?) < THINNING_INTERVAL_MS {
                    return Ok(false);
                }
                Thinning::new(chain, first..=last)
            }
        };
        // No pack has blocks of two hours, so its time tells the hour of each.
        state.thinning = marks.thin(thinning, &|account, height| {
            let is_merchant =
                AccountId::from_u128(account).is_ok_and(|it| it.class() == AccountClass::Hf);
            Ok(time_of(height)?.get()
                / if is_merchant { HOUR_MS } else { CUSTOMER_MARK_INTERVAL_MS })
        })?;
        Ok(state.thinning.is_some())
    }

    fn removable(
        &self,
        pack: Option<PackId>,
        backed_up: BlockHeight,
    ) -> Result<Result<PackId, Obstacle>, StorageFault> {
        let Some(pack) = pack else { return Ok(Err(Obstacle::Pack)) };
        Ok(if self.removal == Removal::AfterBackup && pack.last > backed_up {
            Err(Obstacle::Backup)
        } else if pack.last >= self.database.checkpoints().height(pack.chain)? {
            Err(Obstacle::Checkpoint)
        } else {
            Ok(pack)
        })
    }

    fn compact(&self, chain: ChainId, state: &mut Remover) {
        let is_due = state.compacted_at.is_none_or(|at| at.elapsed() >= COMPACTION_INTERVAL);
        if is_due && !state.is_compacted && state.removed.get() > 0 {
            self.database.compact_removed(chain, state.removed);
            (state.is_compacted, state.compacted_at) = (true, Some(Instant::now()));
        }
    }
}
