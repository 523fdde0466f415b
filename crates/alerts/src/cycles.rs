//! Finds transfers that lead back to their first payer, each later than the one before.
//!
//! The transfer that was seen last need not be the latest, because chains are read side by side. So the
//! search lets the time go back once, which is where the cycle begins.

use tributary_types::Amount;

use crate::alert::Evidence;
use crate::patterns::add_up;
use crate::window::{CLOCK_SKEW_MS, Side, Window};

/// Two transfers are only a repayment.
const LENGTH_MIN: usize = 3;
/// One search looks at so many payments, the nearest first.
const SEARCHED_MAX: usize = 1_000;

#[derive(Clone, Copy)]
struct Step {
    transfer: Evidence,
    /// The place of the step before it.
    parent: Option<usize>,
    length: usize,
    has_gone_back: bool,
}

/// A shortest cycle through `new` whose mean amount reaches `mean_min`.
pub(crate) fn find(
    window: &Window,
    new: Evidence,
    length_max: usize,
    mean_min: Amount,
) -> Option<Vec<Evidence>> {
    window.of(new.payer, Side::Received).next()?;
    let mut steps = vec![Step { transfer: new, parent: None, length: 1, has_gone_back: false }];
    let (mut place, mut searched) = (0, 0);
    while let Some(step) = steps.get(place).copied().filter(|it| it.length < length_max) {
        for kept in window.of(step.transfer.payee, Side::Sent) {
            searched += 1;
            if searched > SEARCHED_MAX {
                return None;
            }
            let (transfer, length) = (kept.payment, step.length + 1);
            let goes_back = transfer.time.plus_ms(CLOCK_SKEW_MS) < step.transfer.time;
            let has_gone_back = step.has_gone_back || goes_back;
            if !kept.is_plain_transfer()
                || goes_back && step.has_gone_back
                || has_gone_back && transfer.time > new.time.plus_ms(CLOCK_SKEW_MS)
            {
                continue;
            }
            if transfer.payee == new.payer {
                let cycle = || path(&steps, place).chain([transfer]);
                if length >= LENGTH_MIN && add_up(cycle(), length, mean_min) {
                    return Some(cycle().collect());
                }
            } else if path(&steps, place).all(|it| it.payee != transfer.payee) {
                steps.push(Step { transfer, parent: Some(place), length, has_gone_back });
            }
        }
        place += 1;
    }
    None
}

fn path(steps: &[Step], last: usize) -> impl Iterator<Item = Evidence> {
    std::iter::successors(Some(last), |it| steps[*it].parent).map(|it| steps[it].transfer)
}
