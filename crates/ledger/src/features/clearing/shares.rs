//! The HF chain spreads each holder's headroom over the chains.
//!
//! Chains that have refused payments come first, the longest waiting before the others. Of the rest, half
//! goes to the user chains in equal parts, three eighths go by recent use, and one eighth stays.
//!
//! Only speed depends on these targets. Safety needs one rule: the HF chain gives only what it has.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tributary_types::{ChainId, TimeMs, canonical};

use super::house::{ChainShare, ClearingAccount, ClearingHouse};
use super::reporting::{ShareOrder, ShareOrders};
use super::tally::{Tally, Wanted};
use super::{ClearingEvent, HeadroomLevel, signed};
use crate::balance::Balance;
use crate::limits::{CLEARING_TOTAL_MAX, OUTBOX_REQUESTS_MAX, PAID_TO_OTHERS_MAX};
use crate::resharding::ShapeMessage;
use crate::state::Core;

/// A chain that leaves an order unanswered for so long is left out, with its share, until it answers.
const SILENT_MS: u64 = 1_000;
/// A demand that needs such a share waits so much longer. On a slow network, the headroom that has come
/// back would otherwise be spread again before the rest arrives.
const PATIENCE_MS: u64 = 4_000;
/// So long after its last refusal, a chain keeps its turn.
const TURN_MS: u64 = 1_000;
/// So long it keeps what no other chain asks for, so that a person can try again too.
const DEMAND_MS: u64 = 30_000;
/// A chain gets no orders while its outbox has more.
const OUTBOX_BYTES_MAX: usize = 4 << 20;
const ACCOUNTS_PER_BLOCK_MAX: usize = 4_096;
/// The journal takes a warning back after this time at the earliest. That limits its growth.
const WARNING_MS: u64 = 600_000;
/// Recent use is compared in so many steps.
const WEIGHTS: i128 = 1_024;

/// What a chain needs for the payments that it has refused.
#[derive(Debug, Clone, Copy)]
pub(super) struct Demand {
    pub(super) amount: i128,
    /// Less than this is of no use.
    pub(super) least: i128,
    /// Its place in the queue.
    pub(super) since: TimeMs,
    pub(super) last_refusal: TimeMs,
}
canonical!(Demand { amount: i128, least: i128, since: TimeMs, last_refusal: TimeMs });

/// The headroom in a quarter of an hour. A quarter without a sample had the `last` of the one before.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HeadroomSample {
    pub start: TimeMs,
    pub lowest: Balance,
    pub last: Balance,
}
canonical!(HeadroomSample { start: TimeMs, lowest: Balance, last: Balance });

impl HeadroomSample {
    pub const PERIOD_MS: u64 = 900_000;
    /// They reach back at least a day.
    pub const COUNT_MAX: usize = 97;
}

/// A chain that answers, and what it should have.
struct Target<'a> {
    known: &'a mut ChainShare,
    is_serving: bool,
    demanded: i128,
    amount: i128,
}

impl ClearingHouse {
    /// A lost chain never had accounts, so it has spent nothing of its shares.
    pub(crate) fn take_back(&mut self, core: &mut Core, chain: ChainId) {
        for number in 0..self.accounts.count() {
            let account = self.accounts.row_mut(number);
            if let Some(lost) = account.chains.iter_mut().find(|it| it.chain == chain) {
                core.tallies.change(account.asset, account.holder).share += lost.expected();
                *lost = ChainShare { chain, turnover: lost.turnover, ..ChainShare::default() };
            }
        }
    }

    pub(super) fn spread_headroom(&mut self, core: &mut Core, time: TimeMs) {
        let due: Vec<_> = self
            .due
            .range(..=(time, u32::MAX))
            .take(ACCOUNTS_PER_BLOCK_MAX)
            .map(|it| it.1)
            .collect();
        let mut messages = BTreeMap::<_, Vec<_>>::new();
        for number in due {
            let account = self.accounts.row_mut(number);
            let (asset, holder) = (account.asset, account.holder);
            let Some(scheme) = self.schemes.get(&asset) else {
                self.set_due(number, None);
                continue;
            };
            for confirmed in &scheme.chains {
                account.chain_mut(confirmed.chain);
            }
            for (chain, order) in account.spread(core, &self.chains.get().serving, time) {
                messages.entry((chain, asset)).or_default().push((holder, order));
            }
            let event = account.watch(account.headroom(core), time);
            let next = account.next_look(core, time);
            if let Some(event) = event.filter(|_| self.has_room_beside_wires(asset)) {
                self.record(asset, holder, time, event);
            }
            self.set_due(number, next);
        }
        for ((chain, asset), mut orders) in messages {
            orders.sort_unstable_by_key(|(holder, _)| *holder);
            core.channels.send(chain, ShapeMessage::Shares(ShareOrders { asset, orders }).into());
        }
    }
}

impl ClearingAccount {
    /// Runs before the report's row replaces the last one.
    pub(super) fn note_use(&mut self, chain: ChainId, row: &Tally) {
        let last = self.chain_mut(chain);
        let used = row.taken() - signed(last.turnover.paid) - last.reserved;
        if used > 0 {
            last.meet_demand(used);
            self.chains.iter_mut().for_each(|it| it.recent_use -= (it.recent_use + 7) / 8);
            self.chain_mut(chain).recent_use += used.min(PAID_TO_OTHERS_MAX);
        }
    }

    /// A payment that exceeds all headroom must not draw it from the other chains.
    pub(super) fn note_refusals(
        &mut self,
        core: &Core,
        chain: ChainId,
        wanted: Wanted,
        time: TimeMs,
    ) {
        let (Wanted { smallest: least, largest, sum }, headroom) = (wanted, self.headroom(core));
        if least > headroom {
            return;
        }
        let amount = if largest <= headroom { sum } else { (sum - largest).min(headroom / 2) };
        let known = self.chain_mut(chain);
        let open = known.demand.filter(|it| it.has_turn(time));
        // Clients repeat their payments, so the amounts of two reports are not added.
        let amount = amount.max(open.map_or(0, |it| it.amount)).clamp(least, headroom);
        let since = open.map_or(time, |it| it.since);
        known.demand = Some(Demand { amount, least, since, last_refusal: time });
    }

    /// Returns the orders to send. What they add is taken from the HF chain's own share.
    fn spread(
        &mut self,
        core: &mut Core,
        serving: &[ChainId],
        time: TimeMs,
    ) -> Vec<(ChainId, ShareOrder)> {
        let (own, mut pool) = (core.rules.chain, core.own_share(self.asset, self.holder));
        self.chain_mut(own).share = pool;
        let at_hand: i128 =
            self.chains.iter().filter(|it| it.answers(core, time)).map(ChainShare::expected).sum();
        let needs_more = self.chains.iter().filter_map(|it| it.demand).any(|it| it.least > at_hand);
        let judged_at = if needs_more { time.minus_ms(PATIENCE_MS) } else { time };
        let mut targets: Vec<_> = (self.chains.iter_mut().filter(|it| it.answers(core, judged_at)))
            .map(|known| Target {
                is_serving: serving.contains(&known.chain),
                known,
                demanded: 0,
                amount: 0,
            })
            .collect();
        set_targets(&mut targets, own, time);
        let kept = targets
            .iter()
            .find(|it| it.known.chain == own)
            .map_or(0, |it| it.demanded.max(it.amount / 2));
        targets.retain(|it| it.known.chain != own);
        let is_short = pool < kept + targets.iter().map(Target::lack).sum::<i128>();
        let mut orders = Vec::new();
        for target in targets.into_iter().filter(|it| it.known.order.is_none()) {
            let added = target.lack().min(pool - kept).max(0);
            let slack = if is_short { 0 } else { target.amount / 4 };
            let order = match added {
                0 if target.known.share > target.amount + slack => ShareOrder::Keep(target.amount),
                0 => continue,
                _ => ShareOrder::Add(added),
            };
            pool -= added;
            target.known.order = Some((time, added));
            orders.push((target.known.chain, order));
        }
        self.chain_mut(own).share = pool;
        let number = core.tallies.number_of(self.asset, self.holder);
        core.tallies.rows.row_mut(number).share = pool;
        orders
    }

    /// When the targets or the warning can change without a report.
    fn next_look(&self, core: &Core, time: TimeMs) -> Option<TimeMs> {
        let of_chain = |it: &ChainShare| {
            let is_full = it.chain != core.rules.chain
                && core.is_active(it.chain)
                && !core.takes_orders(it.chain);
            [
                it.order.map(|(sent, _)| sent.plus_ms(SILENT_MS)),
                it.order.map(|(sent, _)| sent.plus_ms(SILENT_MS + PATIENCE_MS)),
                it.demand.map(|it| it.last_refusal.plus_ms(DEMAND_MS)),
                is_full.then(|| time.plus_ms(SILENT_MS)),
            ]
        };
        let times = self
            .chains
            .iter()
            .flat_map(of_chain)
            .chain([self.warned.map(|it| it.plus_ms(WARNING_MS))]);
        times.flatten().filter(|it| *it > time).min()
    }

    /// Takes a sample. Returns the warning that is due, or its end.
    fn watch(&mut self, headroom: i128, time: TimeMs) -> Option<ClearingEvent> {
        self.holder?;
        let (start, last) =
            (time.minus_ms(time.get() % HeadroomSample::PERIOD_MS), Balance::from_signed(headroom));
        let before = self
            .samples
            .pop_if(|it| it.start == start)
            .map(|it| it.lowest)
            .or(self.samples.last().map(|it| it.last));
        self.samples.push(HeadroomSample { start, lowest: before.unwrap_or(last).min(last), last });
        self.samples.drain(..self.samples.len().saturating_sub(HeadroomSample::COUNT_MAX));
        let level = HeadroomLevel { headroom: last, cover: Balance::from_signed(self.cover) };
        match self.warned {
            None if level.is_low() => {
                self.warned = Some(time);
                Some(ClearingEvent::HeadroomLow(level))
            }
            Some(since) if !level.is_low() && since.plus_ms(WARNING_MS) <= time => {
                self.warned = None;
                Some(ClearingEvent::HeadroomRecovered(level))
            }
            _ => None,
        }
    }
}

/// Also sorts the chains by their turn. The targets sum to the headroom, unless that is negative.
fn set_targets(targets: &mut [Target<'_>], own: ChainId, time: TimeMs) {
    targets.sort_by_key(|it| {
        it.known.demand.map_or((2, time), |it| (u8::from(!it.has_turn(time)), it.since))
    });
    let mut rest =
        targets.iter().map(|it| it.known.expected()).sum::<i128>().clamp(0, CLEARING_TOTAL_MAX / 4);
    for target in targets.iter_mut() {
        let can_use = target.is_serving || target.known.chain == own;
        target.known.demand.take_if(|it| {
            !can_use
                || it.last_refusal.plus_ms(DEMAND_MS) <= time
                || !it.has_turn(time) && it.part_of(rest) == 0
        });
        target.known.recent_use *= i128::from(can_use);
        target.demanded = target.known.demand.map_or(0, |it| it.part_of(rest));
        rest -= target.demanded;
    }
    let serving: i128 = targets.iter().map(|it| i128::from(it.is_serving)).sum();
    let all_use: i128 = targets.iter().map(|it| it.known.recent_use).sum();
    let mut left = rest;
    for target in targets.iter_mut().filter(|it| it.is_serving) {
        let weight =
            (target.known.recent_use * WEIGHTS).checked_div(all_use).unwrap_or(WEIGHTS / serving);
        let part = rest / 2 / serving + rest * 3 / 8 * weight / WEIGHTS;
        target.amount = target.demanded + part;
        left -= part;
    }
    targets
        .iter_mut()
        .filter(|it| it.known.chain == own)
        .for_each(|it| it.amount = it.demanded + left);
}

impl Target<'_> {
    /// A share near its target lacks nothing, so that not every payment causes an order.
    fn lack(&self) -> i128 {
        let (has, enough) =
            (self.known.expected(), self.amount - (self.amount - self.demanded) / 4);
        if has < enough { self.amount - has } else { 0 }
    }
}

impl Demand {
    fn has_turn(&self, time: TimeMs) -> bool {
        time < self.last_refusal.plus_ms(TURN_MS)
    }

    fn part_of(&self, available: i128) -> i128 {
        if self.least <= available { self.amount.min(available) } else { 0 }
    }
}

impl ChainShare {
    pub(super) fn answers(&self, core: &Core, time: TimeMs) -> bool {
        self.chain == core.rules.chain
            || core.takes_orders(self.chain)
                && self.order.is_none_or(|(sent, _)| time < sent.plus_ms(SILENT_MS))
    }

    pub(super) fn meet_demand(&mut self, used: i128) {
        self.demand.take_if(|it| {
            it.amount -= used;
            it.amount <= 0
        });
    }
}

impl Core {
    /// Orders leave half of an outbox to announcements.
    fn takes_orders(&self, chain: ChainId) -> bool {
        self.is_active(chain)
            && self.channels.has_room(chain, OUTBOX_REQUESTS_MAX / 2, OUTBOX_BYTES_MAX)
    }
}
