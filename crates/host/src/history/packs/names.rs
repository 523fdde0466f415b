//! The names of packs in a store.
//!
//! ```text
//! cluster-ID/key-check
//! cluster-ID/chain-1/FOLDER/FIRST-LAST-TIME-EPOCH-HASH.pack
//! ```
//!
//! The folder follows from the last height, so a search lists a few hundred names and not millions.
//! Blocks that a restore has lost have other hashes, so their packs never have the name of a later one.

use tributary_chain::epoch::ShortId;
use tributary_storage::PackId;
use tributary_types::{BlockHeight, ChainId, Hash, TimeMs};

/// More than a pack has blocks, so a chain's folders have no gaps.
pub const HEIGHTS_PER_FOLDER: u64 = 1 << 20;

pub const fn folder_of(height: BlockHeight) -> u64 {
    height.get() / HEIGHTS_PER_FOLDER
}

pub fn key_check(cluster: &Hash) -> String {
    format!("cluster-{}/key-check", ShortId::of(cluster))
}

pub fn folder(cluster: &Hash, chain: ChainId, number: u64) -> String {
    format!("cluster-{}/chain-{chain}/{number:06}", ShortId::of(cluster))
}

pub fn of(cluster: &Hash, pack: &PackId) -> String {
    let folder = folder(cluster, pack.chain, folder_of(pack.last));
    let (first, last, time) = (pack.first.get(), pack.last.get(), pack.time.get());
    format!("{folder}/{first:013}-{last:013}-{time}-{}-{}.pack", ShortId(pack.epoch), pack.hash)
}

/// `None` for any name that [`of`] does not give.
pub fn parse(cluster: &Hash, chain: ChainId, name: &str) -> Option<PackId> {
    let mut parts = name.rsplit_once('/')?.1.strip_suffix(".pack")?.split('-');
    let mut number = || parts.next()?.parse().ok();
    let (first, last) = (BlockHeight::new(number()?), BlockHeight::new(number()?));
    let time = TimeMs::new(number()?);
    let ShortId(epoch) = parts.next()?.parse().ok()?;
    let pack = PackId { chain, first, last, time, epoch, hash: parts.next()?.parse().ok()? };
    (first.get() > 0 && first <= last && of(cluster, &pack) == name).then_some(pack)
}
