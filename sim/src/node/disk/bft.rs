//! What twins and the checkers of BFT need of a disk.

use tributary_types::{BlockHeight, ChainId, Signature};

use super::Disk;
use super::record::entry;

/// The kind of all log entries of the BFT engine.
pub const BFT_ENTRY: u8 = 1;

impl Disk {
    /// Another disk with what is durable of one chain.
    #[must_use]
    pub fn copy_of(&self, chain: ChainId) -> Self {
        let stored = self.chains.get(&chain).map(|stored| (chain, stored.clone()));
        Self { chains: stored.into_iter().collect(), ..Self::default() }
    }

    #[must_use]
    pub fn ends_with_bft(&self, chain: ChainId) -> bool {
        let last = self.chains.get(&chain).and_then(|stored| stored.entries.values().next_back());
        last.is_some_and(|it| entry(it.written()).is_ok_and(|it| it.kind == BFT_ENTRY))
    }

    /// Whether the log has a signature of this height, or the checkpoint has passed the height.
    #[must_use]
    pub fn holds_signature(
        &self,
        chain: ChainId,
        height: BlockHeight,
        signature: &Signature,
    ) -> bool {
        let (Some(stored), bytes) = (self.chains.get(&chain), signature.as_bytes()) else {
            return false;
        };
        stored
            .entries
            .values()
            .rev()
            .any(|it| it.written().windows(bytes.len()).rev().any(|it| it == bytes))
            || stored.saved_state().is_some_and(|saved| saved.header.height >= height)
    }
}
