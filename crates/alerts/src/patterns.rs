//! The patterns that concern one account. Each returns its payments, if the window has the pattern.
//!
//! None depends on the order in which the chains' payments were seen.

use std::cmp::Reverse;

use tributary_types::{AccountId, Amount, PaymentKind};

use crate::alert::Evidence;
use crate::detectors::Rules;
use crate::window::{CLOCK_SKEW_MS, Side, Window};

/// Whether the payments add up to `count` times `mean_min`.
pub(crate) fn add_up(
    payments: impl Iterator<Item = Evidence>,
    count: usize,
    mean_min: Amount,
) -> bool {
    let sum = payments.map(|it| it.amount.get()).fold(0, u128::saturating_add);
    sum >= mean_min.get().saturating_mul(count as u128)
}

/// The newest payment of each payer. All income counts towards the minimum, so splitting hides nothing.
pub(crate) fn many_payers(
    window: &Window,
    account: AccountId,
    rules: &Rules,
    mean_min: Amount,
) -> Option<Vec<Evidence>> {
    let mut found = Vec::<Evidence>::new();
    let income = || window.of(account, Side::Received).filter(|it| it.is_income());
    for kept in income() {
        if found.iter().all(|it| it.payer != kept.payment.payer) {
            found.push(kept.payment);
            if found.len() == rules.payers {
                return add_up(income().map(|it| it.payment), rules.payers, mean_min)
                    .then_some(found);
            }
        }
    }
    None
}

/// The account's deposits count together with what it has paid.
pub(crate) fn below_limit(
    window: &Window,
    account: AccountId,
    rules: &Rules,
) -> Option<Vec<Evidence>> {
    let deposits = window.of(account, Side::Received).filter(|it| it.kind == PaymentKind::Issue);
    let all = window.of(account, Side::Sent).chain(deposits);
    let found: Vec<_> = all.filter(|it| it.is_below_limit).map(|it| it.payment).collect();
    (found.len() >= rules.below_count).then_some(found)
}

/// The latest income, and about the same sum that has gone to others since.
pub(crate) fn pass_through(
    window: &Window,
    account: AccountId,
    rules: &Rules,
    least: Amount,
) -> Option<Vec<Evidence>> {
    let payments = |side| window.of(account, side);
    let mut spent: Vec<_> = payments(Side::Sent).map(|it| it.payment).collect();
    let end = spent.iter().map(|it| it.time).max()?;
    let income = payments(Side::Received).filter(|it| it.is_income()).map(|it| it.payment);
    let is_timely = |it: &Evidence| {
        end.since_ms(it.time) < rules.pass_ms && it.time <= end.plus_ms(CLOCK_SKEW_MS)
    };
    let mut income: Vec<_> = income.filter(is_timely).collect();
    // Money that goes back to a payer has not passed through.
    spent.retain(|out| income.iter().all(|it| it.payer != out.payee));
    income.sort_by_key(|it| Reverse(it.time));
    spent.sort_by_key(|it| Reverse(it.time));
    let (mut received, mut paid, mut spent_count) = (0_u128, 0_u128, 0);
    for (place, first) in income.iter().enumerate() {
        received = received.saturating_add(first.amount.get());
        while let Some(out) =
            spent.get(spent_count).filter(|it| it.time.plus_ms(CLOCK_SKEW_MS) >= first.time)
        {
            paid = paid.saturating_add(out.amount.get());
            spent_count += 1;
        }
        let difference_max = received.saturating_mul(rules.pass_percent.into()) / 100;
        if received >= least.get() && spent_count > 0 && received.abs_diff(paid) <= difference_max {
            return Some([&income[..=place], &spent[..spent_count]].concat());
        }
    }
    None
}
