//! The block that a row belongs to.

use std::fmt;

use tributary_chain::Header;
use tributary_types::{BlockHeight, ChainId, TimeMs};

use crate::batch::Cell;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Place {
    pub(crate) chain: ChainId,
    pub(crate) height: BlockHeight,
    pub(crate) time: TimeMs,
}

impl Place {
    pub(crate) const fn of(&Header { chain, height, time, .. }: &Header) -> Self {
        Self { chain, height, time }
    }

    /// The columns `chain`, `height`, `ordinal` and `time`.
    #[inline]
    pub(crate) fn cells(self, ordinal: u32) -> [Cell<'static>; 4] {
        [self.chain.get().into(), self.height.get(), ordinal.into(), self.time.get()]
            .map(Cell::unsigned)
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "block {} of chain {}", self.height, self.chain)
    }
}
