//! The watched and forwarded requests that a validator keeps, oldest first.
//!
//! A validator demands only as many of them at a time as fit one block, and takes them from all
//! senders in turn. A proposer has room for twice that from each validator, and lets each validator's
//! requests come first in turn. So an honest proposer meets every demand within one block for each validator,
//! however overloaded the chain is, and whatever liars forward.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use tributary_chain::body::BODY_BYTES_MAX;
use tributary_types::{BlockHeight, ChainId, InstitutionId};

use super::Demand;
use crate::effect::RequestId;
use crate::pending::{BodySize, InFlight, Item};

/// Most requests and bytes of one sender. That is nine seconds of 10,000 payments a second.
const SENDER_MAX: Load = Load { count: 512, bytes: 8 << 20 };
/// The same for all senders. A sender without a request here can always add one.
const TOTAL_MAX: Load = Load { count: 2_048, bytes: 32 << 20 };
/// Most items that a validator demands at a time.
const DEMANDS_MAX: usize = 128;
/// What is kept for one forwarding validator. The last item may exceed the bytes.
const FORWARDED_MAX: Load = Load { count: 2 * DEMANDS_MAX, bytes: 2 * BODY_BYTES_MAX };
/// Milliseconds after which a watched request is given up.
const WATCH_MS_MAX: u64 = 10_000;
/// Milliseconds after which an item is dropped unless it was forwarded again.
const FORWARDED_MS_MAX: u64 = 2_000;
/// Milliseconds after which a demanded item is forwarded again.
const REPEAT_MS: u64 = 300;

#[derive(Debug, Default)]
pub(super) struct Pool {
    kept: Vec<Kept>,
}

#[derive(Debug)]
pub(super) struct Kept {
    pub item: Item,
    /// The length of its canonical bytes.
    pub bytes: usize,
    /// The callers that wait here, with the times of their arrival.
    pub requests: Vec<(RequestId, u64)>,
    /// The validator whose room it takes, and when it was last forwarded to this one.
    forwarded: Option<(u16, u64)>,
    forwarders: BTreeSet<u16>,
    /// With the time at which this validator last forwarded it.
    demand: Option<(Demand, u64)>,
    /// The height from which the present proposer has had the demand.
    pub queued_at: BlockHeight,
    /// How many proposers have failed since the demand.
    renewals: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Sender {
    Institution(InstitutionId),
    Chain(ChainId),
}

impl Sender {
    fn of(item: &Item) -> Self {
        match item {
            Item::Batch(batch) => Self::Institution(batch.institution),
            Item::Delivery(delivery) => Self::Chain(delivery.source()),
        }
    }
}

#[derive(Debug, Clone, Copy, Default)]
struct Load {
    count: usize,
    bytes: usize,
}

impl Load {
    fn of<'a>(all: impl Iterator<Item = &'a Kept>, count: impl Fn(&Kept) -> usize) -> Self {
        let add = |sum: Self, it: &Kept| Self {
            count: sum.count + count(it),
            bytes: sum.bytes + it.bytes,
        };
        all.fold(Self::default(), add)
    }

    const fn is_below(self, limit: Self) -> bool {
        self.count < limit.count && self.bytes < limit.bytes
    }
}

impl Pool {
    pub fn requests(&self) -> usize {
        self.kept.iter().map(|it| it.requests.len()).sum()
    }

    /// Returns false if there is no room.
    pub fn watch(&mut self, request: RequestId, item: Item, bytes: usize, now_ms: u64) -> bool {
        let watched = self.kept.iter().filter(|it| !it.requests.is_empty());
        let of_sender = watched.clone().filter(|it| Sender::of(&it.item) == Sender::of(&item));
        let own = Load::of(of_sender, |it| it.requests.len());
        let has_room = own.count == 0
            || own.is_below(SENDER_MAX)
                && Load::of(watched, |it| it.requests.len()).is_below(TOTAL_MAX);
        if has_room {
            self.entry(item, bytes).requests.push((request, now_ms));
        }
        has_room
    }

    pub fn contains(&self, item: &Item) -> bool {
        self.kept.iter().any(|it| it.item == *item)
    }

    pub fn has_room_for(&self, validator: u16) -> bool {
        let own = self.kept.iter().filter(|it| it.forwarded.is_some_and(|by| by.0 == validator));
        Load::of(own, |_| 1).is_below(FORWARDED_MAX)
    }

    /// Call it only if there [is room](Self::has_room_for).
    pub fn keep_forwarded(&mut self, from: u16, item: Item, bytes: usize, now_ms: u64) {
        let kept = self.entry(item, bytes);
        kept.forwarders.insert(from);
        kept.forwarded.get_or_insert((from, now_ms)).1 = now_ms;
    }

    fn entry(&mut self, item: Item, bytes: usize) -> &mut Kept {
        let place = self.kept.iter().position(|it| it.item == item).unwrap_or(self.kept.len());
        if place == self.kept.len() {
            let (requests, forwarded, forwarders, demand, queued_at, renewals) = Default::default();
            self.kept.push(Kept {
                item,
                bytes,
                requests,
                forwarded,
                forwarders,
                demand,
                queued_at,
                renewals,
            });
        }
        &mut self.kept[place]
    }

    pub fn demanded(&self) -> impl Iterator<Item = (&Kept, Demand)> {
        self.kept.iter().filter_map(|it| Some((it, it.demand?.0)))
    }

    /// Demands further items as far as there is room, and returns them.
    pub fn demand_more(&mut self, demand: Demand) -> Vec<Item> {
        let mut size = BodySize::default();
        self.demanded().for_each(|(it, _)| size.add(&it.item, it.bytes));
        let mut counts = BTreeMap::new();
        let mut waiting = Vec::new();
        for kept in self.kept.iter_mut().filter(|it| !it.requests.is_empty()) {
            let rank: &mut usize = counts.entry(Sender::of(&kept.item)).or_default();
            *rank += 1;
            waiting.extend(kept.demand.is_none().then_some((*rank, kept)));
        }
        waiting.sort_by_key(|(rank, _)| *rank);
        let mut items = Vec::new();
        for (_, kept) in waiting {
            if size.items() >= DEMANDS_MAX || !size.has_room(&kept.item, kept.bytes) {
                break;
            }
            size.add(&kept.item, kept.bytes);
            kept.demand = Some((demand, demand.at_ms));
            (kept.queued_at, kept.renewals) = (demand.decided, 0);
            items.push(kept.item.clone());
        }
        items
    }

    /// A proposer has failed after this height, and the next one cannot meet all demands at once. Liars
    /// can fail on purpose, so each demand bears only so many changes.
    pub fn renew(&mut self, decided: BlockHeight, renewals_max: usize) {
        for kept in &mut self.kept {
            if kept.queued_at < decided && kept.renewals < renewals_max {
                (kept.queued_at, kept.renewals) = (decided, kept.renewals + 1);
            }
        }
    }

    /// The demanded items that are to be forwarded again now.
    pub fn take_repeats(&mut self, now_ms: u64) -> Vec<Item> {
        let repeat = |kept: &mut Kept| {
            kept.demand.as_mut().filter(|(_, sent_ms)| now_ms >= sent_ms + REPEAT_MS)?.1 = now_ms;
            Some(kept.item.clone())
        };
        self.kept.iter_mut().filter_map(repeat).collect()
    }

    /// The items that no own block below `height` has, with their bytes. Those that `favoured` has
    /// forwarded come first, and then the other forwarded ones.
    pub fn unproposed<'a>(
        &'a self,
        own: &'a VecDeque<InFlight>,
        height: BlockHeight,
        forwarders_min: usize,
        favoured: u16,
    ) -> impl Iterator<Item = (&'a Item, usize)> {
        let rank = move |it: &Kept| match it.forwarded {
            Some(_) if it.forwarders.contains(&favoured) => 0,
            Some(_) => 1,
            None => 2,
        };
        let all = (0..=2).flat_map(move |next| self.kept.iter().filter(move |it| rank(it) == next));
        let all =
            all.filter(move |it| !it.requests.is_empty() || it.forwarders.len() >= forwarders_min);
        all.map(|it| (&it.item, it.bytes)).filter(move |(item, _)| {
            !own.iter().any(|it| it.place.is_below(height) && item.place_in(&it.body).is_some())
        })
    }

    /// Drops the items for which `answer` has a result, and returns that for each of their callers.
    pub fn take_answered<T: Clone>(
        &mut self,
        answer: impl Fn(&Item) -> Option<T>,
    ) -> Vec<(RequestId, T)> {
        let mut answers = Vec::new();
        self.kept.retain(|kept| {
            let Some(result) = answer(&kept.item) else { return true };
            answers.extend(kept.requests.iter().map(|(request, _)| (*request, result.clone())));
            false
        });
        answers
    }

    /// Drops what has waited too long, and returns its callers.
    pub fn take_expired(&mut self, now_ms: u64) -> Vec<RequestId> {
        let mut expired = Vec::new();
        self.kept.retain_mut(|kept| {
            let old = kept.requests.extract_if(.., |(_, at_ms)| now_ms >= *at_ms + WATCH_MS_MAX);
            expired.extend(old.map(|(request, _)| request));
            kept.forwarded.take_if(|(_, at_ms)| now_ms >= *at_ms + FORWARDED_MS_MAX);
            kept.demand.take_if(|_| kept.requests.is_empty());
            !kept.requests.is_empty() || kept.forwarded.is_some()
        });
        expired
    }
}

#[cfg(test)]
mod tests {
    use tributary_chain::Batch;

    use super::*;

    fn item(institution: u32, number: u16) -> Item {
        Item::Batch(Batch::empty(ChainId::new(number), InstitutionId::new(institution)))
    }

    fn watch(pool: &mut Pool, institution: u32, number: u16, bytes: usize) -> bool {
        pool.watch(RequestId(number.into()), item(institution, number), bytes, 0)
    }

    #[test]
    fn institutions_that_fill_the_pool_do_not_keep_another_one_out() {
        let mut pool = Pool::default();
        let mut taken = |institution| {
            (0..20).filter(|number| watch(&mut pool, institution, *number, 1 << 20)).count()
        };
        assert_eq!([1, 2, 3, 4, 5].map(&mut taken), [8, 8, 8, 8, 1]);
    }

    #[test]
    fn one_block_is_demanded_at_a_time_from_all_institutions_in_turn() {
        let (mut pool, third) = (Pool::default(), BODY_BYTES_MAX / 3);
        for (institution, number) in [(1, 1), (1, 2), (1, 3), (1, 4), (2, 5)] {
            assert!(watch(&mut pool, institution, number, third));
        }
        let demand = Demand { at_ms: 0, decided: BlockHeight::new(0) };
        assert_eq!(pool.demand_more(demand), [item(1, 1), item(2, 5), item(1, 2)]);
        assert_eq!(pool.demand_more(demand), []);
        assert_eq!(
            pool.take_answered(|it| (*it == item(1, 1)).then_some(())),
            [(RequestId(1), ())]
        );
        assert_eq!(pool.demand_more(demand), [item(1, 3)]);
    }

    #[test]
    fn failed_proposers_renew_a_demand_only_so_often() {
        let mut pool = Pool::default();
        assert!(watch(&mut pool, 1, 1, 100));
        pool.demand_more(Demand { at_ms: 0, decided: BlockHeight::new(3) });
        let queued_at = [3, 5, 5, 7, 9].map(|decided| {
            pool.renew(BlockHeight::new(decided), 2);
            pool.kept[0].queued_at.get()
        });
        assert_eq!(queued_at, [3, 5, 5, 7, 7]);
    }

    #[test]
    fn a_validator_that_forwards_too_much_fills_only_its_own_room() {
        let mut pool = Pool::default();
        (0..2).for_each(|number| pool.keep_forwarded(3, item(1, number), BODY_BYTES_MAX, 0));
        assert_eq!((pool.has_room_for(3), pool.has_room_for(2)), (false, true));
        assert_eq!(pool.take_expired(FORWARDED_MS_MAX), []);
        assert!(pool.has_room_for(3));
    }
}
