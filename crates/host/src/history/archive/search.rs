//! Finds the outcome of an id that the ledger no longer remembers.
//!
//! An id executes only in a block whose time is close to the time in the id. So only the blocks
//! within that window are searched, from the id's time outward: the outcome is most likely there. A
//! pending payment is decided later, by a late outcome in some later block. Those blocks are
//! searched forward. A reserved fee is booked in the block that commits its payment, however late.
//!
//! Ids are unique among what was submitted to one chain. A payment that arrives from another chain
//! has an id that was chosen there, perhaps to hide a payment of this chain. So it counts only if
//! nothing in the window was submitted here under the same id.
//!
//! The worst case is an id that the chain does not know: the whole window is searched. Blocks whose
//! ids are known to have other times ([`crate::history::archive::id_times`]) are skipped without a read.
//! Where no times are stored yet, a search reads the whole window: 11 minutes of 10,000 payments a
//! second are 1 GiB, about 3 s at the 350 MiB/s that storage's example `archive` measures. It notes
//! the times of every block that it reads. So if it is given up, the next one for the id is shorter.

use std::cell::Cell;

use memchr::memmem::Finder;
use tributary_chain::policy::ruling::FEES_MAX;
use tributary_ledger::is_remembered;
use tributary_ledger::outcome::Subject;
use tributary_types::{BlockHeight, OutcomeCode, PaymentId, PaymentRecord, Position, TimeMs};

use crate::history::archive::block::Block;
use crate::history::archive::blocks::BlockReader;
use crate::history::archive::history::{self, ReadError};
use crate::history::archive::id_times::IdTimes;

/// Heights after a pending payment that are checked for candidates at a time.
const CANDIDATES_MAX: u64 = 4_096;

/// How far an id's time may be from the time of the block that executes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IdWindow {
    /// How far before block time, in milliseconds.
    pub back_ms: u64,
    /// How far after block time, in milliseconds.
    pub ahead_ms: u64,
}

/// One search. `is_wanted` is called between blocks, so that the search ends when its caller has
/// left.
pub struct Search<'a> {
    reader: &'a BlockReader,
    id: PaymentId,
    finder: Finder<'static>,
    is_wanted: &'a dyn Fn() -> bool,
    /// Whether a searched block has a pending payment whose fee would have the id. Both ids have
    /// the same time, and so the same window.
    may_be_fee: Cell<bool>,
}

/// One outcome of the id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Hit {
    position: Position,
    code: OutcomeCode,
    /// `None` for an operation.
    payment: Option<PaymentRecord>,
    /// Whether it decides an item of an earlier block or of another chain.
    is_late: bool,
}

impl<'a> Search<'a> {
    #[must_use]
    pub fn new(reader: &'a BlockReader, id: PaymentId, is_wanted: &'a dyn Fn() -> bool) -> Self {
        let finder = Finder::new(&id.to_be_bytes()).into_owned();
        Self { reader, id, finder, is_wanted, may_be_fee: Cell::new(false) }
    }

    /// The latest outcome of the id in blocks up to `last`, if there is one.
    ///
    /// # Errors
    /// [`ReadError::Abandoned`] if the caller has left, or another [`ReadError`].
    pub fn run(&self, window: IdWindow, last: BlockHeight) -> Result<Option<Position>, ReadError> {
        let first = self.first_outcome(window, last)?;
        if first.is_none_or(|hit| hit.is_late)
            && self.may_be_fee.get()
            && let Some(fee) = self.late_fee(window, last)?
        {
            return Ok(Some(fee.position));
        }
        let Some(first) = first else { return Ok(None) };
        if !first.code.is_pending() {
            return Ok(Some(first.position));
        }
        let decided = self.decided_after(&first, last)?;
        Ok(Some(decided.unwrap_or(first).position))
    }

    /// The block in which the payment with the outcome at `latest` was submitted, or has arrived.
    ///
    /// # Errors
    /// As [`Search::run`].
    pub fn submitted_in(
        &self,
        window: IdWindow,
        latest: Position,
    ) -> Result<BlockHeight, ReadError> {
        let block = history::block(self.reader, latest.height())?;
        if self.hits_in(&block).iter().any(|hit| !hit.is_late) {
            return Ok(latest.height());
        }
        let first = self.first_outcome(window, latest.height())?;
        Ok(first.map_or(latest, |hit| hit.position).height())
    }

    /// Whether this payment was submitted here up to `last`, and had to wait.
    ///
    /// # Errors
    /// As [`Search::run`].
    pub fn was_pending(
        &self,
        record: &PaymentRecord,
        window: IdWindow,
        last: BlockHeight,
    ) -> Result<bool, ReadError> {
        let first = self.first_outcome(window, last)?;
        Ok(first.is_some_and(|hit| hit.code.is_pending() && hit.payment == Some(*record)))
    }

    /// Searches from the id's own time outward. A submitted item goes before one that arrived from
    /// another chain.
    fn first_outcome(&self, window: IdWindow, last: BlockHeight) -> Result<Option<Hit>, ReadError> {
        let time = self.id.time();
        let from = |time| self.reader.first_height_from(time, last);
        let window_start = time.minus_ms(window.ahead_ms);
        let Some(low) = from(window_start)? else {
            self.require_before(last.next(), window_start)?;
            return Ok(None);
        };
        self.require_before(low, window_start)?;
        let middle = from(time)?.unwrap_or(last.next());
        let end = from(time.plus_ms(window.back_ms.saturating_add(1)))?;
        let mut candidates = self.reader.candidates(low..end.unwrap_or(last.next()), &self.id)?;
        candidates.sort_unstable_by_key(|height| height.get().abs_diff(middle.get()));
        let mut arrived = None;
        for height in candidates {
            let hits = self.look(height)?;
            if let Some(submitted) = hits.iter().find(|hit| !hit.is_late) {
                return Ok(Some(*submitted));
            }
            arrived = arrived.or(hits.last().copied());
        }
        Ok(arrived)
    }

    /// The outcome of the id as a fee of a payment that was pending.
    fn late_fee(&self, window: IdWindow, last: BlockHeight) -> Result<Option<Hit>, ReadError> {
        for number in (0..).take(FEES_MAX) {
            let payment = Self::new(self.reader, self.id.of_fee(number), self.is_wanted);
            if let Some(first) = payment.first_outcome(window, last)?
                && first.code.is_pending()
                && let Some(end) = payment.decided_after(&first, last)?
                && let Some(fee) = self.look(end.position.height())?.iter().find(|it| !it.is_late)
            {
                return Ok(Some(*fee));
            }
        }
        Ok(None)
    }

    /// The late outcome that decided a pending payment, if there is one up to `last`.
    fn decided_after(&self, pending: &Hit, last: BlockHeight) -> Result<Option<Hit>, ReadError> {
        let decides =
            |hit: &Hit| hit.is_late && !hit.code.is_pending() && hit.payment == pending.payment;
        let mut next = pending.position.height();
        while next <= last {
            self.require_caller()?;
            let end = BlockHeight::new(next.get().saturating_add(CANDIDATES_MAX)).min(last.next());
            for height in self.reader.candidates(next..end, &self.id)? {
                if let Some(hit) = self.look(height)?.into_iter().find(decides) {
                    return Ok(Some(hit));
                }
            }
            next = end;
        }
        Ok(None)
    }

    /// A replica that a snapshot took past some blocks lacks them until they are fetched. There,
    /// "not found" would prove nothing. So the block below the window must be here, with a time
    /// before the window. If its time is later, it was fetched after the window was determined.
    fn require_before(&self, height: BlockHeight, time: TimeMs) -> Result<(), ReadError> {
        self.require_caller()?;
        let below = BlockHeight::new(height.get().saturating_sub(1));
        if below == BlockHeight::new(0)
            || self.reader.header(below)?.is_some_and(|it| it.time < time)
        {
            return Ok(());
        }
        Err(ReadError::Missing { chain: self.reader.chain(), height: below })
    }

    /// The outcomes in one block that used up the id. A block with the id is cached, because the caller
    /// reads it next.
    fn look(&self, height: BlockHeight) -> Result<Vec<Hit>, ReadError> {
        self.require_caller()?;
        if let Some(block) = self.reader.cached(height) {
            self.note_pending(&block);
            let hits = self.hits_in(&block);
            if hits.is_empty() {
                self.reader.note_ids(height, IdTimes::of(&block));
            }
            return Ok(hits);
        }
        let missing = ReadError::Missing { chain: self.reader.chain(), height };
        let stored = self.reader.stored(height)?.ok_or(missing)?;
        let occurs = self.finder.find(&stored.body).is_some()
            || self.finder.find(&stored.outcomes).is_some();
        let block = Block::decode(&stored)?;
        self.reader.note_ids(height, IdTimes::of(&block));
        self.note_pending(&block);
        Ok(if occurs { self.hits_in(&self.reader.keep(block)) } else { Vec::new() })
    }

    fn note_pending(&self, block: &Block) {
        for payment in (0..).take(FEES_MAX).map(|number| self.id.of_fee(number)) {
            if !self.may_be_fee.get()
                && block.outcomes_of(&payment).any(|(.., receipt)| receipt.code.is_pending())
            {
                self.may_be_fee.set(true);
            }
        }
    }

    fn require_caller(&self) -> Result<(), ReadError> {
        if (self.is_wanted)() { Ok(()) } else { Err(ReadError::Abandoned) }
    }

    fn hits_in(&self, block: &Block) -> Vec<Hit> {
        let hits = block.outcomes_of(&self.id).filter_map(|(index, subject, receipt)| {
            let position = block.position(index)?;
            let payment = match subject {
                Subject::Payment(record) => Some(*record),
                Subject::Operation(_) => None,
            };
            let is_late = block.is_late(position.index()) && !receipt.is_added_leg(self.id);
            Some(Hit { position, code: receipt.code, payment, is_late })
        });
        hits.filter(|hit| is_remembered(hit.code)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::archive::block::samples::{
        committed, payment, pending, replica_with, stored_block, stored_block_of,
    };
    use tributary_replica::store::StoredBlock;
    use tributary_types::payment::Payment;
    use tributary_types::{Amount, OutcomeCode as Code, Receipt};
    use tributary_wire::node::ArchivedBlock;

    const WINDOW: IdWindow = IdWindow { back_ms: 100, ahead_ms: 20 };

    fn find(reader: &BlockReader, id: PaymentId, last: u64) -> Result<Option<Position>, ReadError> {
        Search::new(reader, id, &|| true).run(WINDOW, BlockHeight::new(last))
    }

    fn position(height: u64, index: u32) -> Option<Position> {
        Position::new(BlockHeight::new(height), index)
    }

    #[test]
    fn an_id_is_found_at_every_distance_within_its_window_and_not_beyond() {
        let id = |time| PaymentId::new(TimeMs::new(time), [7; 10]);
        for block_time in [1_000, 1_040, 1_100] {
            let blocks: Vec<_> = (1..=20)
                .map(|height| {
                    let time = 900 + height * 20;
                    let ours = time == block_time;
                    let payments = if ours { vec![committed(id(1_000))] } else { vec![] };
                    stored_block(height, time, payments, vec![])
                })
                .collect();
            let expected = position((block_time - 900) / 20, 0);
            let reader = replica_with(&blocks);
            assert_eq!(find(&reader, id(1_000), 20).unwrap(), expected, "{block_time}");
            assert_eq!(find(&reader, id(600), 20).unwrap(), None);
        }
    }

    #[test]
    fn a_search_and_all_proofs_of_a_block_share_one_decoding_and_one_tree() {
        let ids = [7, 8].map(|byte| PaymentId::new(TimeMs::new(1_000), [byte; 10]));
        let reader = replica_with(&[stored_block(1, 1_000, ids.map(committed).into(), vec![])]);
        let [first, second] = ids.map(|id| {
            history::block(&reader, find(&reader, id, 1).unwrap().unwrap().height()).unwrap()
        });
        assert!(std::ptr::eq(first.tree(), second.tree()));
        assert_eq!(reader.decoded(), 0, "only the search has decoded it");
    }

    #[test]
    fn attempts_that_do_not_use_the_id_up_are_passed_over() {
        let id = PaymentId::new(TimeMs::new(1_000), [7; 10]);
        let blocks = [
            stored_block(1, 985, vec![(id, Code::FromFuture)], vec![]),
            stored_block(2, 1_000, vec![(id, Code::Unauthorized)], vec![]),
            stored_block(3, 1_050, vec![committed(id)], vec![]),
            stored_block(4, 1_060, vec![(id, Code::IdReused)], vec![]),
        ];
        assert_eq!(find(&replica_with(&blocks), id, 4).unwrap(), position(3, 0));
    }

    #[test]
    fn a_pending_payment_is_followed_to_what_decided_it_however_late() {
        let id = PaymentId::new(TimeMs::new(1_000), [7; 10]);
        let other = PaymentId::new(TimeMs::new(1_000), [8; 10]);
        let mut blocks = vec![stored_block(1, 1_000, vec![pending(id)], vec![])];
        assert_eq!(find(&replica_with(&blocks), id, 1).unwrap(), position(1, 0));
        for height in 2..=9 {
            blocks.push(stored_block(height, 5_000 + height, vec![committed(other)], vec![]));
        }
        blocks.push(stored_block(10, 9_000, vec![committed(other)], vec![(id, Code::Committed)]));
        assert_eq!(find(&replica_with(&blocks), id, 10).unwrap(), position(10, 1));
    }

    #[test]
    fn a_fee_is_found_beyond_its_window() {
        let id = PaymentId::new(TimeMs::new(1_000), [7; 10]);
        let link = tributary_types::Link::FeeOf(id).to_detail();
        let late = [(id, Amount::ZERO), (id.fee(0), link), (id.fee(1), link)]
            .map(|(id, detail)| (payment(id), Receipt::refused(Code::Committed, detail)));
        let reader = replica_with(&[
            stored_block(1, 1_000, vec![pending(id)], vec![]),
            stored_block_of(2, 9_000, vec![], late.into()),
        ]);
        let found = [0, 1].map(|number| find(&reader, id.fee(number), 2).unwrap());
        assert_eq!(found, [position(2, 1), position(2, 2)]);
    }

    #[test]
    fn an_arrived_payment_does_not_hide_a_submitted_one_with_its_id() {
        let id = PaymentId::new(TimeMs::new(1_000), [7; 10]);
        let arrived = || {
            let other = Payment { amount: Amount::new(1), ..payment(id) };
            vec![(other, Receipt::refused(Code::Committed, Amount::ZERO))]
        };
        let submitted = |code| vec![(payment(id), Receipt::refused(code, Amount::ZERO))];
        let blocks = [
            stored_block(1, 970, vec![], vec![]),
            stored_block_of(2, 1_000, vec![], arrived()),
            stored_block_of(3, 1_050, submitted(Code::AwaitingFunds), arrived()),
            stored_block_of(4, 1_060, vec![], arrived()),
            stored_block_of(5, 9_000, vec![], submitted(Code::Committed)),
        ];
        let found = |last: usize| find(&replica_with(&blocks[..last]), id, last as u64).unwrap();
        assert_eq!(found(2), position(2, 0), "nothing else is known");
        assert_eq!(found(4), position(3, 0));
        assert_eq!(found(5), position(5, 0));
    }

    #[test]
    fn a_replica_without_the_blocks_of_the_window_says_so() {
        let id = PaymentId::new(TimeMs::new(1_000), [7; 10]);
        let reader = replica_with(&[stored_block(50, 9_000, vec![], vec![])]);
        assert!(matches!(find(&reader, id, 50), Err(ReadError::Missing { .. })));
        assert!(matches!(find(&replica_with(&[]), id, 50), Err(ReadError::Missing { .. })));
    }

    /// The blocks around the id are fetched right after the window was determined. Until then, the
    /// blocks above them seemed to be its beginning.
    #[test]
    fn blocks_that_come_during_a_search_do_not_make_it_overlook_any() {
        let id = PaymentId::new(TimeMs::new(1_000), [7; 10]);
        let block = |height: u64| {
            let payments = if height == 10 { vec![committed(id)] } else { vec![] };
            stored_block(height, 900 + 10 * height, payments, vec![])
        };
        let reader = replica_with(&(1..=5).chain(12..=20).map(block).collect::<Vec<_>>());
        let fetched: Vec<_> = (6..=11)
            .map(|height| {
                let StoredBlock { header, body, outcomes } = block(height);
                let (body, outcomes) = (body.into(), outcomes.into());
                ArchivedBlock { header, body, outcomes, certificate: None }
            })
            .collect();
        let come = || {
            reader.put_fetched(&fetched).unwrap();
            true
        };
        let during = Search::new(&reader, id, &come).run(WINDOW, BlockHeight::new(20));
        assert!(matches!(during, Err(ReadError::Missing { .. })), "{during:?}");
        assert_eq!(find(&reader, id, 20).unwrap(), position(10, 0));
    }

    #[test]
    fn blocks_whose_ids_are_of_other_times_are_read_once() {
        let id = |time| PaymentId::new(TimeMs::new(time), [7; 10]);
        let block = |height| {
            let time = 900 + height * 10;
            stored_block(height, time, vec![committed(id(time)), committed(id(time - 5))], vec![])
        };
        let reader = replica_with(&(1..=20).map(block).collect::<Vec<_>>());
        let reads = std::cell::Cell::new(0);
        let counted = || {
            reads.set(reads.get() + 1);
            true
        };
        let find = |id: PaymentId| {
            reads.set(0);
            let search = Search::new(&reader, id, &counted);
            let found = search.run(WINDOW, BlockHeight::new(20)).unwrap();
            (found, reads.get())
        };
        let unknown = PaymentId::new(TimeMs::new(997), [8; 10]);
        assert_eq!(find(unknown), (None, 13), "the window and the block before it");
        assert_eq!(find(unknown), (None, 2), "the first again, and the one with near ids");
        assert_eq!(find(id(1_000)).0, position(10, 0));
    }

    #[test]
    fn a_search_ends_when_its_caller_has_left() {
        let id = PaymentId::new(TimeMs::new(1_000), [7; 10]);
        let reader = replica_with(&[stored_block(1, 1_000, vec![], vec![])]);
        let search = Search::new(&reader, id, &|| false);
        let result = search.run(WINDOW, BlockHeight::new(1));
        assert!(matches!(result, Err(ReadError::Abandoned)));
    }

    #[test]
    fn a_transfer_from_another_chain_does_not_hide_the_leg_of_a_split() {
        use crate::history::archive::block::samples;
        let split = PaymentId::of_bits(TimeMs::new(1_000), 1);
        let id = split.leg(1);
        let leg = tributary_types::Receipt::refused(
            OutcomeCode::Committed,
            tributary_types::Link::LegOf(split).to_detail(),
        );
        let reader = samples::replica_with(&[
            samples::stored_block(1, 1_000, vec![], vec![samples::committed(id)]),
            samples::stored_block_of(2, 1_100, vec![], vec![(samples::payment(id), leg)]),
        ]);
        let (window, last) = (IdWindow { back_ms: 500, ahead_ms: 500 }, BlockHeight::new(2));
        assert_eq!(
            Search::new(&reader, id, &|| true).run(window, last).unwrap(),
            Position::new(last, 0)
        );
    }
}
