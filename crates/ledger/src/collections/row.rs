//! A row of a [`crate::collections::table::Table`] is one account, proxy or merchant, and one leaf of a Merkle
//! tree.

use tributary_types::codec::{Decode, Encode};
use tributary_types::{AccountId, Domain, Hash};

use crate::collections::leaves::leaf;

pub trait Row: Encode + Decode {
    /// Separates the leaves of this table from all other hashes.
    const DOMAIN: Domain;
    /// Rows per checkpoint page. This many rows of the largest size fit one page.
    const ROWS_PER_PAGE: u32;

    fn id(&self) -> AccountId;

    /// Prefetches the cache lines of the row that execution needs (see the module `read_ahead`).
    fn prefetch(&self);

    /// The leaf of the Merkle tree: the hash of the canonical bytes, padded with zeros to whole
    /// blocks of the hash function.
    #[must_use]
    fn leaf_hash(&self) -> Hash {
        leaf(Self::DOMAIN, self.to_bytes())
    }
}
