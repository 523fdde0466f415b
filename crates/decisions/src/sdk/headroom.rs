//! Decides how long a submission repeats the items that a chain has refused as `no_headroom`.
//!
//! Each such refusal makes the chain ask for headroom. The chain also refuses the later payments of the
//! same accounts in that batch. Those stay undecided until they have had a try of their own.

use std::collections::BTreeMap;
use std::time::Duration;

use tributary_types::payment::Payment;
use tributary_types::{Amount, AssetId, Detail, InstitutionId};

use super::undecided::Undecided;

/// How long a call repeats after `no_headroom` while none of its items gets through.
pub const HEADROOM_WAIT: Duration = Duration::from_millis(2_500);
const PAUSE_MIN: Duration = Duration::from_millis(10);
/// A chain loses its turn one second after its last refusal.
const PAUSE_MAX: Duration = Duration::from_millis(200);
/// A slower round counts as this long, so that a change of leader does not use up the wait.
const ROUND_TIME_MAX: Duration = Duration::from_millis(500);
const ROUND_ITEMS_MIN: usize = 16;

/// What a call does with an item that is refused as `no_headroom`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub enum OnNoHeadroom {
    /// It repeats the item for [`HEADROOM_WAIT`]. If that fails, the payer's later payments are tried.
    #[default]
    RepeatThenSkip,
    /// It repeats the item for [`HEADROOM_WAIT`]. If that fails, the call ends, and the payer's later
    /// payments are not tried. So a later call can continue in the same order.
    RepeatThenStop,
    /// It returns the refusal at once. The caller repeats, and sees to the order.
    Return,
}

/// What to do after a round with such refusals.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Next {
    /// Send the undecided items again after this time.
    Pause(Duration),
    /// Send at most so many items now. A round tries only one refused payment of each payer, so full
    /// rounds would write a long queue into the blocks once for each of its payments.
    Send(usize),
    /// End the call. The refusals stand.
    Finish,
}

/// The wait of one submission.
#[derive(Debug, Default)]
pub struct HeadroomWait {
    choice: OnNoHeadroom,
    deadline: Duration,
    /// The time of the last round with a refusal, and how many items had got through by then.
    last_round: Option<(Duration, usize)>,
    waited: Duration,
    /// The smallest payment that has waited in vain. No larger one waits again.
    given_up: BTreeMap<(AssetId, InstitutionId), Amount>,
}

impl HeadroomWait {
    /// `deadline` is the longest time of the submission.
    #[must_use]
    pub fn new(choice: OnNoHeadroom, deadline: Duration) -> Self {
        Self { choice, deadline, ..Self::default() }
    }

    /// Call it after each round, with the time since the submission began. `payment` tells an item's
    /// payment, if it is one. Returns `None` if no item of the round lacked headroom.
    pub fn poll(
        &mut self,
        items: &mut Undecided,
        elapsed: Duration,
        payment: impl Fn(usize) -> Option<Payment>,
    ) -> Option<Next> {
        let mut refused = items.take_postponed();
        if refused.is_empty() {
            return None;
        }
        if self.choice == OnNoHeadroom::Return {
            refused.into_iter().for_each(|(index, outcome)| items.decide(index, outcome));
            return None;
        }
        let got_through = self.count_round(elapsed, items.remembered());
        // The deadline must not cut a round off, because its outcomes would be unknown.
        let is_over = self.waited >= HEADROOM_WAIT || elapsed >= self.deadline / 4 * 3;
        if is_over && self.choice == OnNoHeadroom::RepeatThenStop
            || elapsed >= self.deadline / 10 * 9
        {
            return Some(Next::Finish);
        }
        refused.retain(|(_, outcome)| outcome.receipt.detail() != Detail::BehindAnother);
        let mut skipped = 0;
        for (index, outcome) in refused {
            let need = payment(index).map(|it| ((it.asset, it.debit.institution()), it.amount));
            let is_hopeless = need.is_some_and(|(payer, amount)| {
                self.given_up.get(&payer).is_some_and(|least| *least <= amount)
            });
            if is_over || is_hopeless {
                self.given_up.extend(need.filter(|_| !is_hopeless));
                if !is_hopeless {
                    // The chain has fetched nothing for the payments behind this one.
                    self.waited = Duration::ZERO;
                }
                items.decide(index, outcome);
                skipped += 1;
            }
        }
        Some(match skipped {
            0 => Next::Pause((self.waited / 4).clamp(PAUSE_MIN, PAUSE_MAX).min(self.deadline / 20)),
            _ => Next::Send((2 * (skipped + got_through)).max(ROUND_ITEMS_MIN)),
        })
    }

    /// Returns how many items have got through since the last call.
    fn count_round(&mut self, elapsed: Duration, remembered: usize) -> usize {
        let (time, before) = self.last_round.replace((elapsed, remembered)).unwrap_or((elapsed, 0));
        self.waited = match remembered - before {
            0 => self.waited + elapsed.saturating_sub(time).min(ROUND_TIME_MAX),
            _ => Duration::ZERO,
        };
        remembered - before
    }
}
