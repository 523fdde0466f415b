//! What a merchant has received over time: the differences of the totals that the chains tell.
//!
//! A node cannot tell them if it is too old, or has not marked its blocks yet. The gateway then adds
//! up the history, newest first, and remembers the sums. Each view of a page adds what is missing,
//! for a limited time.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use dashmap::DashMap;
use tokio::sync::Mutex;
use tributary_client::{
    AccountId, Amount, AskError, Balance, ChainId, Client, HistoryEntry, MovementKind, Position,
    TimeMs,
};
use tributary_reports::times::DAY_MS;

pub const MINUTE_MS: u64 = 60_000;
/// The days of all time zones begin at a quarter of an hour.
const QUARTER_MS: u64 = 15 * MINUTE_MS;
/// Sums are by the minute for this long, and then by the quarter.
const MINUTES_KEPT_MS: u64 = 120 * MINUTE_MS;
const KEPT_MS: u64 = 32 * DAY_MS;
/// One more makes the gateway forget all. Each takes up to 0.4 MB.
const MERCHANTS_MAX: usize = 512;
const WORK_TIME_MAX: Duration = Duration::from_millis(60);
const FIRST_READ_ENTRIES: usize = 32;
const READ_ENTRIES: usize = 500;
/// With so many gaps on a chain, they are filled before newer payments are read.
const GAPS_MAX: usize = 16;

#[derive(Default)]
pub struct AllTakings(DashMap<AccountId, Arc<Mutex<Takings>>>);

#[derive(Default)]
pub struct Takings {
    /// The totals before each time of the last view, if all chains told them.
    before: Option<BTreeMap<u64, Sum>>,
    /// Those totals of each chain that can no longer change.
    told: BTreeMap<ChainId, BTreeMap<u64, Sum>>,
    /// By the start of the minute or quarter.
    sums: BTreeMap<u64, Sum>,
    chains: BTreeMap<ChainId, Read>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Sum {
    pub received: Balance,
    pub payments: u64,
}

/// How much of one chain's history is in the sums.
#[derive(Default)]
struct Read {
    newest: Position,
    /// The entries between the two ends are missing. The newest gap is last.
    gaps: Vec<Range<Position>>,
}

impl AllTakings {
    pub fn of(&self, merchant: AccountId) -> Arc<Mutex<Takings>> {
        if self.0.len() >= MERCHANTS_MAX && !self.0.contains_key(&merchant) {
            self.0.clear();
        }
        Arc::clone(&self.0.entry(merchant).or_default())
    }
}

impl Takings {
    /// `newest` has the last entry of each user chain. `times` are those up to `now` at which a sum
    /// will begin or end. Returns whether all up to those entries is counted.
    pub async fn update(
        &mut self,
        client: &Client,
        merchant: AccountId,
        newest: &[(ChainId, Position)],
        (times, now): (BTreeSet<u64>, TimeMs),
    ) -> Result<bool, AskError> {
        self.before = None;
        let mut before: BTreeMap<_, _> =
            times.into_iter().chain([0, u64::MAX]).map(|time| (time, Sum::default())).collect();
        for &(chain, _) in newest.iter().filter(|(_, last)| !last.is_none()) {
            if !self.add_totals(client, (merchant, chain), &mut before).await? {
                return self.add_up(client, merchant, newest, now).await;
            }
        }
        self.before = Some(before);
        self.sums.clear();
        self.chains.clear();
        Ok(true)
    }

    /// Adds one chain's totals before each time. Returns whether the chain told them.
    async fn add_totals(
        &mut self,
        client: &Client,
        (merchant, chain): (AccountId, ChainId),
        before: &mut BTreeMap<u64, Sum>,
    ) -> Result<bool, AskError> {
        let told = self.told.entry(chain).or_default();
        told.retain(|time, _| before.contains_key(time));
        // It is asked for again: if it has changed, a restore has lost payments.
        let newest = told.pop_last();
        let asked = before.keys().filter(|time| !told.contains_key(time));
        let asked: Vec<_> = asked.copied().map(TimeMs::new).collect();
        let Some(answer) = client.history_totals(chain, merchant, &asked).await? else {
            return Ok(false);
        };
        for (time, totals) in asked.iter().zip(&answer.value) {
            let received = Amount::new(totals.payments).into();
            told.insert(time.get(), Sum { received, payments: totals.payment_count });
        }
        if newest.is_some_and(|(time, sum)| told[&time] != sum) {
            told.clear();
            return Ok(false);
        }
        before.iter_mut().for_each(|(time, sum)| *sum = sum.plus(told[time]));
        told.retain(|time, _| *time <= answer.time.get());
        Ok(true)
    }

    async fn add_up(
        &mut self,
        client: &Client,
        merchant: AccountId,
        newest: &[(ChainId, Position)],
        now: TimeMs,
    ) -> Result<bool, AskError> {
        let begin = Instant::now();
        for &(chain, last) in newest {
            let read = self.chains.entry(chain).or_default();
            if last > read.newest && read.gaps.len() < GAPS_MAX {
                let page = client.history(chain, merchant).take(FIRST_READ_ENTRIES).await?;
                self.add_newest((merchant, chain), &page, now);
            }
        }
        while begin.elapsed() < WORK_TIME_MAX
            && let Some((chain, before)) = self.next_gap()
        {
            let page = client.history(chain, merchant).before(before).take(READ_ENTRIES).await?;
            self.fill_gap((merchant, chain), &page, now);
        }
        self.forget(now);
        let is_read = |it: &(ChainId, Position)| self.chains[&it.0].newest >= it.1;
        Ok(self.next_gap().is_none() && newest.iter().all(is_read))
    }

    pub fn sum(&self, period: Range<u64>) -> Sum {
        if let Some(before) = &self.before {
            let at = |time| before.range(time..).next().map(|(_, sum)| *sum).unwrap_or_default();
            let (start, end) = (at(period.start), at(period.end));
            let payments = end.payments.saturating_sub(start.payments);
            return Sum { received: end.received.minus(start.received), payments };
        }
        self.sums.range(period).fold(Sum::default(), |all, (_, it)| all.plus(*it))
    }

    fn next_gap(&self) -> Option<(ChainId, Position)> {
        let most = self.chains.iter().max_by_key(|(_, read)| read.gaps.len());
        most.and_then(|(chain, read)| Some((*chain, read.gaps.last()?.end)))
    }

    fn add_newest(
        &mut self,
        (merchant, chain): (AccountId, ChainId),
        page: &[HistoryEntry],
        now: TimeMs,
    ) {
        let read = self.chains.entry(chain).or_default();
        if let Some(first) = page.first().filter(|first| first.position > read.newest) {
            read.gaps.push(std::mem::replace(&mut read.newest, first.position)..first.position);
            self.fill_gap((merchant, chain), page, now);
        }
    }

    /// `page` goes back from the end of the chain's newest gap. An empty one ends the history.
    fn fill_gap(
        &mut self,
        (merchant, chain): (AccountId, ChainId),
        page: &[HistoryEntry],
        now: TimeMs,
    ) {
        let gaps = &mut self.chains.entry(chain).or_default().gaps;
        let Some(gap) = gaps.pop() else { return };
        let is_new =
            |it: &&HistoryEntry| it.position > gap.start && now.since_ms(it.time) < KEPT_MS;
        gaps.extend(page.last().filter(is_new).map(|oldest| gap.start..oldest.position));
        let entries = page.iter().take_while(is_new);
        let kind =
            |it: &HistoryEntry| MovementKind::for_account(merchant, &it.payment, &it.receipt);
        for entry in entries.filter(|it| kind(it) == MovementKind::Payment) {
            self.add(
                entry.time.get(),
                Sum { received: entry.payment.amount.into(), payments: 1 },
                now,
            );
        }
    }

    fn add(&mut self, time: u64, more: Sum, now: TimeMs) {
        let step = if time + MINUTES_KEPT_MS > now.get() { MINUTE_MS } else { QUARTER_MS };
        let sum = self.sums.entry(time - time % step).or_default();
        *sum = sum.plus(more);
    }

    fn forget(&mut self, now: TimeMs) {
        let kept = std::mem::take(&mut self.sums).split_off(&now.minus_ms(KEPT_MS).get());
        kept.into_iter().for_each(|(time, sum)| self.add(time, sum, now));
    }
}

impl Sum {
    fn plus(self, other: Self) -> Self {
        Self {
            received: self.received.plus(other.received),
            payments: self.payments + other.payments,
        }
    }
}

#[cfg(test)]
mod tests {
    use tributary_client::{
        AccountClass, AssetId, BlockHeight, InstitutionId, OutcomeCode, PaymentDraft, Receipt, Slot,
    };

    use super::*;

    const CHAIN: ChainId = ChainId::new(1);

    /// Of `number` minor units, in hour `number`.
    fn entry(number: u64) -> HistoryEntry {
        let account = |class| {
            AccountId::named(
                class,
                InstitutionId::new(1),
                &"a".parse().unwrap(),
                Slot::new(1).unwrap(),
            )
        };
        let (ann, shop) = (account(AccountClass::User), account(AccountClass::Hf));
        HistoryEntry {
            position: Position::new(BlockHeight::new(number), 0).unwrap(),
            time: TimeMs::new(number * 60 * MINUTE_MS + MINUTE_MS),
            payment: *PaymentDraft::between(ann, shop, Amount::new(number.into()), AssetId::new(1))
                .payment(),
            receipt: Receipt::repeating(OutcomeCode::Committed, Position::NONE),
        }
    }

    #[test]
    fn each_payment_counts_once_however_the_reads_are_cut() {
        let page = |last: u64, length| (1..=last).rev().take(length).map(entry).collect::<Vec<_>>();
        let history = (entry(1).payment.credit, CHAIN);
        for (length, fills_in_between) in [(1, 0), (3, 1), (7, 2), (100, 0)] {
            let (mut takings, now) = (Takings::default(), entry(40).time);
            let fill = |takings: &mut Takings| {
                let (_, before) = takings.next_gap()?;
                takings.fill_gap(history, &page(before.height().get() - 1, length), now);
                Some(())
            };
            for last in [10, 10, 11, 25, 40] {
                takings.add_newest(history, &page(last, length), now);
                (0..fills_in_between).for_each(|_| _ = fill(&mut takings));
            }
            while fill(&mut takings).is_some() {}
            let all = Sum { received: Amount::new(820).into(), payments: 40 };
            assert_eq!(takings.sum(0..u64::MAX), all, "{length}");
            takings.forget(TimeMs::new(KEPT_MS + 39 * 60 * MINUTE_MS));
            assert_eq!(takings.sum(0..u64::MAX).received, Amount::new(79).into());
        }
    }
}
