//! Chooses which payments of a load become holds, and which capture, void or refund an earlier one.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use tributary_client::{OutcomeCode, Payment, PaymentKind};

use super::{Answer, Item, Step};
use crate::arguments::Load;

/// With this many open holds, the oldest one ends early. Each takes 160 bytes here.
const OPEN_HOLDS_MAX: usize = 4 << 20;
/// Payments that are kept to be refunded.
const REFUNDABLE_MAX: usize = 1 << 16;

pub struct Steps {
    random: SmallRng,
    /// Of all items: the payments to merchants, of which holds and refunds take their share.
    payment_percent: u32,
    hold_percent: u32,
    refund_percent: u32,
    /// Of the holds.
    void_percent: u32,
    hold_time: Duration,
    /// Each with the time at which it is to end, ascending.
    open_holds: VecDeque<(Instant, Item)>,
    refundable: VecDeque<Item>,
    /// Whether refunds pick old payments at random, instead of recent ones in order.
    scatters_refunds: bool,
}

impl Steps {
    pub fn new(load: &Load) -> Self {
        Self {
            // Not the sequence that draws the payments.
            random: SmallRng::seed_from_u64(!load.seed),
            payment_percent: 100 - load.to_users_percent(),
            hold_percent: load.terms.hold_percent.unwrap_or(0),
            refund_percent: load.terms.payment_refund_percent.unwrap_or(0),
            void_percent: load.terms.void_percent(),
            hold_time: load.terms.hold_time(),
            open_holds: VecDeque::new(),
            refundable: VecDeque::new(),
            scatters_refunds: load.terms.is_checkout(),
        }
    }

    /// An item stays a payment if there is nothing to refund yet, and no hold to end.
    pub fn assign(&mut self, items: &mut [Item], now: Instant) {
        if self.hold_percent + self.refund_percent == 0 {
            return;
        }
        for item in items.iter_mut().filter(|item| item.payment.kind == PaymentKind::Payment) {
            let share = self.random.random_range(0..self.payment_percent);
            let is_full = self.open_holds.len() >= OPEN_HOLDS_MAX;
            let is_refund = share < self.refund_percent;
            if is_refund && let Some(paid) = self.take_refundable() {
                *item = item.following(paid, Step::Refund(paid.payment.id));
            } else if !is_refund && !is_full && share < self.refund_percent + self.hold_percent {
                item.step = Step::Hold;
            } else if let Some((_, hold)) =
                self.open_holds.pop_front_if(|it| is_full || it.0 <= now)
            {
                let is_void = self.random.random_range(0..100) < self.void_percent;
                let end = if is_void { Step::Void } else { Step::Capture };
                *item = item.following(hold, end(hold.payment.id));
            }
        }
    }

    /// Keeps the holds that were made, and the payments that can be refunded.
    pub(super) fn note(&mut self, items: &[Item], answers: &[Answer], now: Instant) {
        for (item, Answer { code, id }) in items.iter().zip(answers) {
            let done = Item { payment: Payment { id: *id, ..item.payment }, ..*item };
            match (item.step, code) {
                (Step::Hold, Ok(OutcomeCode::Held)) => {
                    self.open_holds.push_back((now + self.hold_time, done));
                }
                (Step::Pay | Step::Capture(_), Ok(OutcomeCode::Committed))
                    if self.refund_percent > 0 && item.payment.kind == PaymentKind::Payment =>
                {
                    if self.refundable.len() == REFUNDABLE_MAX {
                        if self.scatters_refunds {
                            continue;
                        }
                        self.refundable.pop_front();
                    }
                    self.refundable.push_back(done);
                }
                _ => {}
            }
        }
    }

    fn take_refundable(&mut self) -> Option<Item> {
        let among = if self.scatters_refunds { self.refundable.len() } else { 0 };
        let place = if among > 1 { self.random.random_range(0..among) } else { 0 };
        self.refundable.swap_remove_front(place)
    }

    pub fn take_open_holds(&mut self) -> Vec<Item> {
        self.open_holds.drain(..).map(|(_, hold)| hold).collect()
    }
}

impl Item {
    /// A further step of an earlier item, under this one's id.
    const fn following(&self, earlier: Self, step: Step) -> Self {
        Self { step, payment: Payment { id: self.payment.id, ..earlier.payment }, ..earlier }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use clap::Parser as _;

    use super::*;
    use crate::arguments::Arguments;
    use crate::samples::parties;
    use crate::workload::{Mix, Workload};

    #[test]
    fn a_checkout_refunds_scattered_payments_once() {
        let line = "loadtest --profile checkout --gateway http://localhost --api-key-file k";
        let load = Arguments::try_parse_from(line.split_whitespace()).unwrap().load;
        let items = Workload::new(Arc::new(parties()), Mix::of(&load), 1).items(&(0..10), 1_000);
        let mut steps = Steps::new(&load);
        steps.refundable.extend(&items);
        let place = |paid: Item| items.iter().position(|it| it.payment == paid.payment).unwrap();
        let mut places: Vec<_> =
            std::iter::from_fn(|| steps.take_refundable()).map(place).collect();
        assert!(places.windows(2).filter(|it| it[0].abs_diff(it[1]) < 10).count() < 100);
        places.sort_unstable();
        assert!(places.into_iter().eq(0..1_000));
    }

    #[test]
    fn shares_are_those_of_the_arguments_and_nothing_ends_twice_or_early() {
        let line = "loadtest --hold-percent 20 --void-percent 25 --hold-time 2 \
                    --payment-refund-percent 5 --refund-percent 30";
        let load = Arguments::try_parse_from(line.split_whitespace()).unwrap().load;
        let mut workload = Workload::new(Arc::new(parties()), Mix::of(&load), 1);
        let (mut steps, begin) = (Steps::new(&load), Instant::now());
        let (mut open, mut counts) = (BTreeMap::new(), [0_u32; 4]);
        for second in 0..200 {
            let (mut items, now) =
                (workload.items(&(0..10), 100), begin + Duration::from_secs(second));
            steps.assign(&mut items, now);
            let answer = |item: &Item| {
                let is_hold = item.step == Step::Hold;
                let code = if is_hold { OutcomeCode::Held } else { OutcomeCode::Committed };
                Answer { code: Ok(code), id: item.payment.id }
            };
            steps.note(&items, &items.iter().map(answer).collect::<Vec<_>>(), now);
            for Item { step, payment, .. } in items {
                open.insert(payment.id, (step, payment.debit, second));
                let (kind, earlier) = match step {
                    Step::Pay => continue,
                    Step::Hold => (0, None),
                    Step::Capture(id) => (1, Some(id)),
                    Step::Void(id) => (2, Some(id)),
                    Step::Refund(id) => (3, Some(id)),
                };
                counts[kind] += 1;
                let Some((first, payer, at)) = earlier.map(|id| open.remove(&id).unwrap()) else {
                    continue;
                };
                assert_eq!((payer, first == Step::Hold), (payment.debit, kind != 3));
                assert!(kind == 3 || second >= at + 2);
            }
        }
        for (count, expected) in counts.into_iter().zip([4_000, 3_000, 1_000, 1_000]) {
            assert!(count.abs_diff(expected) < expected / 10, "{counts:?}");
        }
        assert_eq!(steps.take_open_holds().len(), (counts[0] - counts[1] - counts[2]) as usize);
    }
}
