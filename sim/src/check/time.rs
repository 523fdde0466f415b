//! Block time follows the clocks of the validators. One wrong clock cannot move it into the future.

use tributary_chain::Header;
use tributary_types::TimeMs;

use crate::scenario::{Attack, Scenario};
use crate::world::HEAL_US_MAX;

/// Tolerance in addition to the clock errors of the scenario.
const SPARE_MS: u64 = 1_000;
/// How far a lying proposer may move the time forward.
const LIE_MS_MAX: u64 = 2_000;

#[derive(Debug)]
pub struct Time {
    ahead_ms_max: u64,
}

impl Time {
    /// Calculates the limit from the clock errors of the scenario. The one clock per chain that is
    /// far off does not count.
    pub fn new(scenario: &Scenario) -> Self {
        let clock = &scenario.profile.clock;
        let run_ms_max = scenario.faulty_ms + HEAL_US_MAX / 1_000;
        let drift_ms_max = clock.drift_ppm_max * run_ms_max / 1_000_000;
        let lie_ms = if scenario.attacks.contains(&Attack::Clock) { LIE_MS_MAX } else { 0 };
        Self { ahead_ms_max: clock.offset_ms_max + drift_ms_max + lie_ms + SPARE_MS }
    }

    /// A block was executed at the true time `now`. Fails if block time is too far ahead of it.
    pub fn executed(&self, header: &Header, now: TimeMs) -> Result<(), String> {
        let ahead_ms = header.time.since_ms(now);
        if ahead_ms <= self.ahead_ms_max {
            return Ok(());
        }
        let (chain, height, most) = (header.chain, header.height, self.ahead_ms_max);
        Err(format!(
            "chain {chain} height {height} is {ahead_ms} ms ahead, at most {most} are allowed"
        ))
    }
}
