//! Removes a chain's oldest blocks, with their headers and certificates.
//!
//! The format of the directory changes first, so an earlier program never takes the removed blocks for
//! lost ones. Then the rows go, and last the files that no row refers to. Each removal covers all
//! heights from the first, so it also finishes one that a crash has interrupted.

use rocksdb::{Direction, WriteBatch};
use tributary_chain::Header;
use tributary_replica::store::StorageFault;
use tributary_types::codec::decode_exact;
use tributary_types::{BlockHeight, ChainId};

use crate::archive::decode_header;
use crate::body_files::BodyPlace;
use crate::database::{Database, Scan, WriteAhead};
use crate::family::Family;
use crate::fault::undecodable;
use crate::keys::{HEIGHT_KEY_BYTES, height_key};

const FAMILIES: [Family; 4] =
    [Family::Headers, Family::Blocks, Family::Places, Family::Certificates];
/// Files are filled in the order of heights, except that a block which was fetched again lies in a
/// later one. So the lowest file in use is sought among this many blocks.
const PLACES_MAX: usize = 4_096;

impl Database {
    /// The header of the lowest block that is here.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn lowest_header(&self, chain: ChainId) -> Result<Option<Header>, StorageFault> {
        let (mut found, start) = (None, height_key(chain, BlockHeight::new(0)));
        self.scan(Family::Headers, chain, &start, Direction::Forward, |key, bytes| {
            found = Some(decode_header(key, bytes)?);
            Ok(Scan::Stop)
        })?;
        Ok(found)
    }

    /// Removes the blocks up to `last`, which must be below the chain's checkpoint. A file stays until
    /// its last block is removed. RocksDB frees its own space at [`Database::compact_removed`] or later.
    ///
    /// # Errors
    /// [`StorageFault`]. The call can be repeated.
    pub fn remove_blocks(&self, chain: ChainId, last: BlockHeight) -> Result<(), StorageFault> {
        let action = format!("remove the blocks of chain {chain} up to {last}");
        let saved = self.checkpoints().height(chain)?;
        if last >= saved {
            return Err(StorageFault::Io {
                action,
                reason: format!("its checkpoint is at {saved}"),
            });
        }
        self.note_removed_blocks()?;
        let (mut batch, [start, end]) = (WriteBatch::default(), bounds(chain, last));
        for family in FAMILIES {
            batch.delete_range_cf(self.handle(family), start, end);
        }
        self.write(&action, batch, WriteAhead::No)?;
        self.flush(&action)?;
        self.bodies().remove_below(chain, self.lowest_file_in_use(chain, last)?)
    }

    /// Lets RocksDB free the space of removed blocks. It rewrites the files at the border.
    pub fn compact_removed(&self, chain: ChainId, last: BlockHeight) {
        let [start, end] = bounds(chain, last);
        FAMILIES.into_iter().for_each(|family| self.compact(family, &start, &end));
    }

    fn lowest_file_in_use(
        &self,
        chain: ChainId,
        removed: BlockHeight,
    ) -> Result<u64, StorageFault> {
        let (mut lowest, mut seen) = (self.bodies().first_unsettled(chain, removed), 0);
        let start = height_key(chain, removed.next());
        self.scan(Family::Places, chain, &start, Direction::Forward, |key, bytes| {
            let place: BodyPlace = decode_exact(bytes)
                .map_err(|error| undecodable(Family::Places.describe(key), &error))?;
            (lowest, seen) = (lowest.min(place.sequence), seen + 1);
            Ok(if seen < PLACES_MAX { Scan::Continue } else { Scan::Stop })
        })?;
        Ok(lowest)
    }
}

/// The first key to remove, and the first to keep.
fn bounds(chain: ChainId, last: BlockHeight) -> [[u8; HEIGHT_KEY_BYTES]; 2] {
    [BlockHeight::new(0), last.next()].map(|height| height_key(chain, height))
}
