//! Thins the marks of old blocks: an account keeps its first mark in each period. The times of
//! their ids go, because the index of packs has them.

use std::ops::RangeInclusive;

use rocksdb::{DBRawIterator, WriteBatch};
use tributary_replica::store::StorageFault;
use tributary_types::codec::Encode as _;
use tributary_types::{BlockHeight, ChainId};

use super::{MarkStore, id_times, mark_key};
use crate::fault::{corrupt, rocksdb_read_fault};
use crate::keys::chain_start;
use crate::values;

/// Most marks that one step looks at.
const STEP_MARKS_MAX: usize = 32_768;

/// The number of an account, and the height of a mark.
type Place = (u128, BlockHeight);

/// One pass over a chain's accounts.
#[derive(Debug, Clone)]
pub struct Thinning {
    chain: ChainId,
    heights: RangeInclusive<BlockHeight>,
    next: Place,
}

impl Thinning {
    #[must_use]
    pub const fn new(chain: ChainId, heights: RangeInclusive<BlockHeight>) -> Self {
        Self { chain, heights, next: (0, BlockHeight::new(0)) }
    }
}

impl MarkStore {
    /// The height up to which a chain's marks are thinned.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn thinned(&self, chain: ChainId) -> Result<BlockHeight, StorageFault> {
        self.height_at(&thinned_key(chain))
    }

    /// Takes one step, and returns the rest of the pass. `period` tells to which period the mark of an
    /// account at a height belongs. A closed store ends the pass.
    ///
    /// # Errors
    /// [`StorageFault`], also those of `period`.
    pub fn thin(
        &self,
        Thinning { chain, heights, next }: Thinning,
        period: &dyn Fn(u128, BlockHeight) -> Result<u64, StorageFault>,
    ) -> Result<Option<Thinning>, StorageFault> {
        let guard = self.read();
        let Some(rocksdb) = guard.as_ref() else { return Ok(None) };
        let (mut entries, mut batch) = (rocksdb.raw_iterator(), WriteBatch::default());
        let (mut next, mut before) = (Some(next), None);
        for _ in 0..STEP_MARKS_MAX {
            let Some((account, height)) = next else { break };
            entries.seek(mark_key(chain, account, height));
            next = self.place_of(chain, &entries)?;
            let Some((account, height)) = next else { break };
            if height < *heights.start() {
                next = Some((account, *heights.start()));
            } else if height > *heights.end() {
                next = account.checked_add(1).map(|account| (account, *heights.start()));
            } else {
                if before.is_none_or(|(known, _)| known != account) {
                    entries.prev();
                    let earlier = self.place_of(chain, &entries)?.filter(|it| it.0 == account);
                    let earlier = earlier.map(|(_, height)| period(account, height)).transpose()?;
                    before = earlier.map(|period| (account, period));
                }
                let own = Some((account, period(account, height)?));
                if std::mem::replace(&mut before, own) == own {
                    batch.delete(mark_key(chain, account, height));
                }
                next = Some((account, height.next()));
            }
        }
        if next.is_none() {
            let key = thinned_key(chain);
            batch.put(key, values::seal(&key, |out| heights.end().encode(out)));
            id_times::remove_through(&mut batch, chain, *heights.end());
        }
        self.apply(rocksdb, batch)?;
        Ok(next.map(|next| Thinning { chain, heights, next }))
    }

    /// `None` unless the iterator is at a mark of this chain.
    fn place_of(
        &self,
        chain: ChainId,
        entries: &DBRawIterator<'_>,
    ) -> Result<Option<Place>, StorageFault> {
        entries.status().map_err(|error| rocksdb_read_fault(self.describe(), &error))?;
        let rest = entries.key().and_then(|key| key.strip_prefix(&chain_start(chain)));
        let Some((account, height)) = rest.and_then(<[u8]>::split_first_chunk) else {
            return Ok(None);
        };
        let height = height.try_into();
        let height = height.map_err(|_| corrupt(self.describe(), "a key of another length"))?;
        Ok(Some((u128::from_be_bytes(*account), BlockHeight::new(u64::from_be_bytes(height)))))
    }
}

/// It lies before the keys of the chain's marks.
fn thinned_key(chain: ChainId) -> [u8; 3] {
    let [high, low] = chain_start(chain);
    [high, low, 0]
}
