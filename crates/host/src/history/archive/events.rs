//! Events: the outcomes of payments in the order of the blocks, for one account or one reader.
//!
//! Each payment has one final event in the whole cluster, and before it at most one that is pending.
//! So these outcomes are no events: repetitions, refusals that leave the id free or that a stranger has
//! caused, and the arrival of a transfer or an exchange, which the payer's chain reports.

use tributary_chain::terms::Funding;
use tributary_decisions::rights::Reader;
use tributary_ledger::outcome::Subject;
use tributary_ledger::{LegRole, is_remembered};
use tributary_types::{AccountId, BlockHeight, ExchangeStep, Link, PaymentKind, Position};
use tributary_wire::query::{
    AnswerValue, Events, EventsFrom, HistoryEntry, OlderLinks, SlotCounts,
};

use crate::history::archive::arrivals::Arrivals;
use crate::history::archive::block::Block;
use crate::history::archive::blocks::BlockReader;
use crate::history::archive::history::{self, ReadError};
use crate::history::archive::search::IdWindow;
use crate::history::packs::Downloads;

/// A page ends after the block that reaches one of these, even if it has no event.
const BLOCKS_PER_PAGE_MAX: u64 = 2_048;
const OUTCOMES_PER_PAGE_MAX: usize = 500_000;
/// A count is a sample of a busy chain, so it ends after the block that reaches this.
const COUNTED_OUTCOMES_MAX: usize = 20_000;

/// Up to `limit` events of the accounts that `of` covers, in blocks up to `last`.
pub fn page(
    reader: &BlockReader,
    of: Reader,
    from: EventsFrom,
    last: BlockHeight,
    limit: usize,
    window: IdWindow,
    is_wanted: &dyn Fn() -> bool,
) -> Result<AnswerValue, ReadError> {
    let first = match from {
        EventsFrom::Position(position) => position.max(start_of(BlockHeight::new(1))),
        EventsFrom::Time(time) => {
            let height = reader.first_height_from(time, last)?.unwrap_or(last.next());
            // The search passes over blocks that this replica lacks, and they can be of that time.
            if let Some(before @ 1..) = height.get().checked_sub(1) {
                history::block(reader, BlockHeight::new(before))?;
            }
            start_of(height)
        }
        EventsFrom::Now => start_of(last.next()),
    };
    if first > start_of(last.next()) {
        return Err(ReadError::NotYet(first));
    }
    let mut page = Events { entries: Vec::new(), next: first, more_from: None };
    let (mut outcomes, mut links) = (0, OlderLinks::new());
    while limit > 0 && page.next.height() <= last {
        let block = history::block(reader, page.next.height())?;
        let time = block.header.time;
        let blocks = page.next.height().get() - first.height().get();
        let is_late = blocks > 0 && Downloads::are_late();
        if blocks >= BLOCKS_PER_PAGE_MAX || outcomes >= OUTCOMES_PER_PAGE_MAX || is_late {
            page.more_from = Some(time);
            break;
        }
        let arrivals = Arrivals::of(reader, window, &block, is_wanted)?;
        let entries = events_and_arrivals(&block, arrivals, of, page.next.index());
        let mut entries = entries.filter(|it| !it.is_arrival).map(|it| it.entry);
        let before = page.entries.len();
        page.entries.extend(entries.by_ref().take(limit - before));
        add_older_links(&block, &page.entries[before..], &mut links);
        if let Some(left_out) = (page.entries.len() == limit).then(|| entries.next()).flatten() {
            (page.next, page.more_from) = (left_out.position, Some(time));
            break;
        }
        outcomes += block.outcome_count();
        page.next = start_of(block.header.height.next());
    }
    Ok(match links.is_empty() {
        true => AnswerValue::Events(page),
        false => AnswerValue::EventsWithOlderLinks(page, links),
    })
}

/// Released programs add up captures and refunds by their links. Without these, a spent hold would seem to expire.
fn add_older_links(block: &Block, entries: &[HistoryEntry], links: &mut OlderLinks) {
    let mut receipts = entries.iter().map(|it| &it.receipt);
    if !receipts.any(|it| it.is_held_leg() || matches!(it.link(), Some(Link::ReversalIn(_)))) {
        return;
    }
    let booked = block.outcomes.transactions(&block.header, &block.body);
    for leg in booked.iter().flat_map(|it| &it.legs) {
        let link = match leg.role {
            LegRole::Requested { funding: Funding::Hold(hold), .. } => Link::CaptureOf(hold),
            LegRole::Requested { reverses: Some(id), .. } if leg.payment.credit.is_user() => {
                Link::RefundOf(id)
            }
            _ => continue,
        };
        if entries.binary_search_by_key(&leg.position, |it| it.position).is_ok() {
            links.insert(leg.position, link.to_detail());
        }
    }
}

/// Counts the events and arrivals of all institutions. It takes whole blocks, so it does not tell
/// their order.
pub fn count(
    reader: &BlockReader,
    of: Reader,
    from: BlockHeight,
    before: BlockHeight,
    window: IdWindow,
    is_wanted: &dyn Fn() -> bool,
) -> Result<SlotCounts, ReadError> {
    let first = from.min(before).max(BlockHeight::new(1));
    let mut counted = SlotCounts::empty(start_of(first));
    let mut foreign = counted.clone();
    let mut outcomes = 0;
    for height in first.get()..before.get().min(first.get() + BLOCKS_PER_PAGE_MAX) {
        let block = history::block(reader, BlockHeight::new(height))?;
        let arrivals = Arrivals::of(reader, window, &block, is_wanted)?;
        let entries = events_and_arrivals(&block, arrivals, Reader::Unrestricted, 0);
        for Found { entry: HistoryEntry { payment, .. }, is_arrival } in entries {
            let account = if is_arrival { payment.credit } else { payment.debit };
            let counts = if of.covers(account) { &mut counted } else { &mut foreign };
            if is_arrival { counts.add_for(account) } else { counts.add(&payment) }
        }
        counted.end = start_of(block.header.height.next());
        outcomes += block.outcome_count();
        if outcomes >= COUNTED_OUTCOMES_MAX || Downloads::are_late() {
            break;
        }
    }
    counted.add_foreign(foreign.counts);
    Ok(counted)
}

/// The empty page, if `from` is just after block `last`. It needs no read of the archive.
#[must_use]
pub fn page_at_end(from: EventsFrom, last: BlockHeight) -> Option<Events> {
    let next = start_of(last.next());
    let is_at_end = from == EventsFrom::Now || from == EventsFrom::Position(next);
    is_at_end.then(|| Events { entries: Vec::new(), next, more_from: None })
}

fn start_of(height: BlockHeight) -> Position {
    Position::new(height, 0).expect("no chain has 2^40 blocks")
}

struct Found {
    entry: HistoryEntry,
    is_arrival: bool,
}

fn events_and_arrivals(
    block: &Block,
    arrivals: Arrivals,
    of: Reader,
    first: u32,
) -> impl Iterator<Item = Found> {
    let outcomes = (first..).map_while(|index| Some((index, block.outcome(index)?)));
    outcomes.filter_map(move |(index, (subject, receipt))| {
        let Subject::Payment(record) = subject else { return None };
        let is_other =
            matches!(of, Reader::Merchant(it) if !record.account_numbers().contains(&it.get()));
        if is_other || receipt.replay || !is_remembered(receipt.code) {
            return None;
        }
        let (payment, is_late) = (record.parse().ok()?, block.is_late(index));
        if receipt.code.is_refused()
            && block.submitter(index).is_some_and(|it| of.ignores(&payment, receipt.code, it))
        {
            return None;
        }
        // A payee hears of a refusal only if it has heard that the payment was pending.
        let concerns_payee = is_late || !receipt.code.is_refused();
        let is_arrival = is_late
            && (payment.kind == PaymentKind::Transfer
                && payment.debit.is_user()
                && arrivals.contains(record)
                || receipt.exchange_step() == Some(ExchangeStep::Arrived));
        let is_covered = of.covers(payment.debit) || concerns_payee && of.covers(payment.credit);
        let (position, time) = (block.position(index as usize)?, block.header.time);
        let entry = HistoryEntry { position, time, payment, receipt: *receipt };
        is_covered.then_some(Found { entry, is_arrival })
    })
}

/// The reader that covers this one account, of whatever class.
#[must_use]
pub const fn only(account: AccountId) -> Reader {
    Reader::Merchant(account)
}

#[cfg(test)]
mod tests {
    use tributary_types::{
        AccountClass, InstitutionId, OutcomeCode, PaymentId, Receipt, Slot, TimeMs,
    };

    use super::*;
    use crate::history::archive::block::samples::{
        account, committed, payment, pending, replica_with, stored_block, stored_block_of,
    };

    const LAST: BlockHeight = BlockHeight::new(3);

    fn page(
        reader: &BlockReader,
        of: Reader,
        from: EventsFrom,
        last: BlockHeight,
        limit: usize,
    ) -> Result<Events, ReadError> {
        let window = IdWindow { back_ms: 100, ahead_ms: 20 };
        match super::page(reader, of, from, last, limit, window, &|| true)? {
            AnswerValue::Events(page) => Ok(page),
            other => panic!("{other:?}"),
        }
    }

    fn reader() -> BlockReader {
        let id = |number| PaymentId::new(TimeMs::new(1), [number; 10]);
        let first = vec![committed(id(1)), (id(2), OutcomeCode::Expired), pending(id(3))];
        let third = vec![(id(4), OutcomeCode::InsufficientFunds), committed(id(5))];
        replica_with(&[
            stored_block(1, 10, first, vec![]),
            stored_block(2, 20, vec![], vec![]),
            stored_block(3, 30, third, vec![(id(3), OutcomeCode::InsufficientFunds)]),
        ])
    }

    fn all(of: Reader, mut from: EventsFrom, limit: usize) -> String {
        let (reader, mut positions) = (reader(), Vec::new());
        loop {
            let page = page(&reader, of, from, LAST, limit).unwrap();
            positions.extend(page.entries.iter().map(|entry| entry.position.to_string()));
            from = EventsFrom::Position(page.next);
            if page.more_from.is_none() {
                assert_eq!(page.next.to_string(), "4/0");
                return positions.join(" ");
            }
        }
    }

    #[test]
    fn a_count_has_the_events_of_its_blocks_and_hides_quiet_slots_from_strangers() {
        let (at, window) = (BlockHeight::new, IdWindow { back_ms: 100, ahead_ms: 20 });
        for (from, before, sum) in [(0, 4, 5), (1, 3, 2), (2, 4, 3), (u64::MAX, 4, 0)] {
            let found =
                count(&reader(), Reader::Unrestricted, at(from), at(before), window, &|| true)
                    .unwrap();
            assert_eq!((found.counts.values().sum::<u32>(), found.end.height()), (sum, at(before)));
        }
        let stranger = Reader::Institution(InstitutionId::new(99));
        let found = count(&reader(), stranger, at(0), at(4), window, &|| true).unwrap();
        assert_eq!((found.counts.len(), found.groups.values().sum::<u32>()), (0, 5));
    }

    #[test]
    fn an_arrival_is_no_event_but_counts_for_the_slot_of_its_payee() {
        let (at, window) = (BlockHeight::new, IdWindow { back_ms: 100, ahead_ms: 20 });
        let (bank, slot) = (InstitutionId::new(2), Slot::new(300).unwrap());
        let mut leg = payment(PaymentId::new(TimeMs::new(1), [1; 10]));
        leg.kind = PaymentKind::Transfer;
        leg.credit = AccountId::named(AccountClass::User, bank, &"ann".parse().unwrap(), slot);
        let receipt =
            Receipt::refused(OutcomeCode::Committed, ExchangeStep::Arrived.to_detail(leg.id));
        let reader = replica_with(&[stored_block_of(1, 10, vec![], vec![(leg, receipt)])]);
        let [own, foreign] = [bank, InstitutionId::new(1)].map(|it| {
            count(&reader, Reader::Institution(it), at(1), at(2), window, &|| true).unwrap()
        });
        assert_eq!((own.counts[&Some(slot)], foreign.counts.len(), foreign.groups[&1]), (1, 0, 1));
        let from = EventsFrom::Position(Position::NONE);
        assert!(page(&reader, Reader::Unrestricted, from, at(1), 9).unwrap().entries.is_empty());
    }

    #[test]
    fn pages_of_any_size_have_each_event_of_a_reader_once() {
        let begin = EventsFrom::Position(Position::NONE);
        let own = Reader::Institution(InstitutionId::new(1));
        for limit in 1..7 {
            assert_eq!(all(own, begin, limit), "1/0 1/2 3/0 3/1 3/2");
            let shop = only(account(AccountClass::Hf, "shop"));
            assert_eq!(all(shop, begin, limit), "1/0 1/2 3/1 3/2");
        }
        assert_eq!(all(own, EventsFrom::Time(TimeMs::new(11)), 9), "3/0 3/1 3/2");
        assert_eq!(all(own, EventsFrom::Now, 9), "");
        let other = only(account(AccountClass::Hf, "other"));
        for stranger in [other, Reader::Institution(InstitutionId::MAX), Reader::Public] {
            assert_eq!(all(stranger, begin, 9), "");
        }
    }

    #[test]
    fn no_missing_block_is_passed_over() {
        let blocks = [1, 3].map(|height| stored_block(height, 10 * height, vec![], vec![]));
        for from in [EventsFrom::Time(TimeMs::new(15)), EventsFrom::Position(Position::NONE)] {
            let found = page(&replica_with(&blocks), Reader::Unrestricted, from, LAST, 9);
            assert!(matches!(found, Err(ReadError::Missing { .. })), "{found:?}");
        }
    }

    #[test]
    fn a_position_that_the_chain_has_not_reached_is_refused() {
        let from = EventsFrom::Position(Position::new(LAST.next(), 1).unwrap());
        let refused = page(&reader(), Reader::Unrestricted, from, LAST, 9);
        assert!(matches!(refused, Err(ReadError::NotYet(_))), "{refused:?}");
    }
}
