//! A validator's reads that wait for a block from which other validators answer too.
//!
//! A ledger keeps no earlier states, so validators at different heights can only meet at a later
//! block. Each takes the first one whose time reaches the next multiple of the read's period. If
//! 2f + 1 honest validators are less than a period apart, they choose at most two blocks, so f + 1
//! choose the same. If no such block comes, the chain is idle, and all have the same newest state.

use tributary_chain::Header;
use tributary_types::TimeMs;
use tributary_wire::witness::ALIGN_MS_MAX;

/// Most reads that wait. Further ones are answered at once.
const READS_MAX: usize = 4_096;
/// After so many periods without the block, the chain counts as idle.
const PERIODS_MAX: u64 = 2;
/// How much longer a read waits for a header with a state root.
const ROOT_WAIT_MS_MAX: u64 = 250;

/// Call [`AlignedReads::take_due`] after every block, and when time has passed.
#[derive(Debug)]
pub struct AlignedReads<T>(Vec<(Until, T)>);

#[derive(Debug)]
struct Until {
    block_time: TimeMs,
    /// By the monotonic clock.
    idle_at_ms: u64,
    needs_root: bool,
}

impl<T> Default for AlignedReads<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T> AlignedReads<T> {
    /// Gives the read back if it is to be answered now. `header` is that of the executed state.
    #[must_use]
    pub fn push(
        &mut self,
        read: T,
        align_ms: u16,
        header: &Header,
        needs_root: bool,
        now_ms: u64,
    ) -> Option<T> {
        let period = u64::from(align_ms.min(ALIGN_MS_MAX));
        let rest = period - header.time.get().checked_rem(period).unwrap_or(0);
        let (block_time, idle_at_ms) = (header.time.plus_ms(rest), now_ms + PERIODS_MAX * period);
        let until = Until { block_time, idle_at_ms, needs_root };
        if until.is_reached(header, now_ms) || self.0.len() >= READS_MAX {
            return Some(read);
        }
        self.0.push((until, read));
        None
    }

    /// The reads to answer from the state with this header.
    pub fn take_due(&mut self, header: &Header, now_ms: u64) -> Vec<T> {
        let due = self.0.extract_if(.., |(until, _)| until.is_reached(header, now_ms));
        due.map(|(_, read)| read).collect()
    }

    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Until {
    fn is_reached(&self, header: &Header, now_ms: u64) -> bool {
        // No quorum signs the header of the genesis.
        if self.needs_root && !(header.has_state_root() && header.height.get() > 0) {
            return now_ms >= self.idle_at_ms + ROOT_WAIT_MS_MAX;
        }
        header.time >= self.block_time || now_ms >= self.idle_at_ms
    }
}
