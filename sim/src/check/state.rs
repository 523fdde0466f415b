//! The invariants of a ledger's state hold. The rows are checked after each block. All hashes are
//! verified from time to time and at the end.

use tributary_ledger::Ledger;

use crate::runtime::prng::{Chance, Prng};
use crate::scenario::Scenario;

/// Share of runs in which whole states are checked after every block.
const THOROUGH: Chance = Chance::percent(10);
/// Blocks between two checks of whole states in all other runs.
const BLOCKS_BETWEEN: u64 = 16;

#[derive(Debug)]
pub struct State {
    /// Number of blocks between two verifications of all hashes.
    every: u64,
    blocks: u64,
}

impl State {
    pub const fn new(every: u64) -> Self {
        Self { every, blocks: 0 }
    }

    /// Checks the newest state of a chain.
    pub fn state(&mut self, ledger: &Ledger) -> Result<(), String> {
        self.blocks += 1;
        if self.blocks.is_multiple_of(self.every) {
            return Self::whole(ledger);
        }
        ledger.validate_rows().map_err(|violation| violation.to_string())
    }

    /// Checks a state with all its hashes.
    pub fn whole(ledger: &Ledger) -> Result<(), String> {
        ledger.validate().map_err(|violation| violation.to_string())
    }
}

/// Blocks between two checks of whole states. These cost more than the blocks, so only some runs
/// check after every block.
pub fn blocks_between(scenario: &Scenario) -> u64 {
    let is_thorough = Prng::new(scenario.seed).fork("thorough").happens(THOROUGH);
    if is_thorough { 1 } else { BLOCKS_BETWEEN }
}
