//! A lean run has few blocks, so a fault at a random time would mostly meet an idle chain. There, a
//! fault or a new plan of the liars waits for the next proposal, and comes during the votes on it.

use crate::context::Context;
use crate::runtime::event::Event;

/// Longest wait for a proposal.
const WAIT_US_MAX: u64 = 3_000_000;

impl Context {
    pub(crate) fn schedule_strike(&mut self, delay_us: u64, event: Event) {
        if self.scenario.is_lean() {
            self.waiting_strikes.push((self.now_us + delay_us, event));
        } else {
            self.after(delay_us, event);
        }
    }

    /// A proposal is being sent.
    pub(crate) fn release_due_strikes(&mut self) {
        self.release_strikes(self.now_us);
    }

    pub(crate) fn release_overdue_strikes(&mut self) {
        self.release_strikes(self.now_us.saturating_sub(WAIT_US_MAX));
    }

    fn release_strikes(&mut self, due_by_us: u64) {
        let profile = &self.scenario.profile;
        // A round has three messages in a row, each of half the longest delay on average.
        let round_us = (3 * profile.network.delay_us_max + profile.disk.sync_us_max) / 2;
        for (_, event) in self.waiting_strikes.extract_if(.., |it| it.0 <= due_by_us) {
            self.schedule.push(self.now_us + self.process_prng.below(round_us), event);
        }
    }
}
