//! A chain copies the keys and refunded sums of a group to the receiver, ahead of the hand-over. So a
//! slot can move whatever their number is. This needs version 8 of the rules on the giver.
//!
//! ```text
//! sealed pages ─▶ … ─▶ caught up ─▶ hand-over with the rest ─▶ holds that did not fit ─▶ `HandOver`
//! ```
//!
//! The giver still owns the slots while it copies, and payments go on. Each block sends the group's
//! records from the next pages, oldest first. The hand-over sends what is in the tables. So the
//! latest entry of each key arrives last, and replaces any copy from an earlier attempt.
//!
//! A receiver that is ready has room for [`GROUP_ROWS_MAX`] rows. The giver asks for each further such
//! share, by a list of no keys. A receiver of version 7 ignores that list, and so gets no more.

use tributary_types::{BlockHeight, ChainId, SlotRange, TimeMs, canonical};

use super::ShapeMessage;
use super::slot_rows::{SlotRow, send_rows};
use crate::limits::{GROUP_ROWS_MAX, HOLDS_OF_CHAIN_MAX};
use crate::notices::HandOver;
use crate::sealed::{Log, LogId, PAGE_RECORDS_MAX, Read, Record};
use crate::shape::{Group, Obstacle};
use crate::state::Core;
use crate::terms::{KeptKey, RefundedPayment};

/// One block reads at most this many pages of each log, …
const PAGES_READ_MAX: usize = 64;
/// … looks at this many for them, …
const PAGES_TRIED_MAX: usize = 32_768;
/// … and begins no further page once it has sent this many rows.
pub(super) const ROWS_PER_BLOCK: usize = 8_192;
/// Rows are sent ahead while the outbox has at most this much, and room for so many messages.
const OUTBOX_BYTES_MAX: usize = 1 << 20;
const MESSAGES_PER_BLOCK_MAX: usize = 32;
/// A frozen receiver acknowledges nothing. It gets the holds of its accounts while they fit a page.
const OUTBOX_BYTES_FOR_FROZEN_MAX: usize = 12 << 20;
/// The giver waits this long for an answer, from the acknowledgement of its question.
const ANSWER_WAIT_MS: u64 = 3_000;

/// The giver's progress with a group.
#[derive(Debug, Clone)]
pub(crate) struct Giving {
    pub(super) group: Group,
    pub(crate) since: BlockHeight,
    /// Nothing is sent before the group could leave once. So an obstacle that lasts does not make
    /// the receiver keep one copy after the other.
    pub(super) has_begun: bool,
    /// By log: the group's records in earlier pages are sent.
    next_pages: Vec<u64>,
    /// The [old keys of issuers](Core::old_issuer_keys) below this tag are sent. `None` after all.
    next_issuer_key: Option<u128>,
    /// The rows for which the receiver has confirmed room.
    pub(super) room: u64,
    /// The further holds that it can take, once it has said so.
    pub(super) room_for_holds: Option<u64>,
    /// The number of the last message that was sent ahead; 0 for none.
    pub(super) last_sent: u64,
    /// Whether that message asks for more room and is not answered.
    is_asking: bool,
    /// When the wait for that answer ends, or the pause after an attempt.
    pub(super) wait_until: Option<TimeMs>,
    pub(super) attempts: u16,
    /// The group stays. The giver reports that once the receiver has all that was sent.
    pub(super) obstacle: Option<Obstacle>,
    /// The slots have left with this many accounts. This message follows their last hold.
    pub(super) left: Option<(HandOver, u32)>,
}

canonical!(Giving {
    group: Group,
    since: BlockHeight,
    has_begun: bool,
    next_pages: Vec<u64>,
    next_issuer_key: Option<u128>,
    room: u64,
    room_for_holds: Option<u64>,
    last_sent: u64,
    is_asking: bool,
    wait_until: Option<TimeMs>,
    attempts: u16,
    obstacle: Option<Obstacle>,
    left: Option<(HandOver, u32)>,
});

/// What the next block copies.
#[derive(Default)]
pub(crate) struct PagesToCopy {
    /// By log, oldest first.
    pub(crate) reads: Vec<Read>,
    /// By log: no other page before this one has records of the group.
    ends: Vec<u64>,
}

impl Giving {
    pub(super) fn new(group: Group, since: BlockHeight) -> Self {
        Self {
            group,
            since,
            has_begun: false,
            next_pages: vec![0; LogId::ALL.len()],
            next_issuer_key: Some(0),
            room: GROUP_ROWS_MAX as u64,
            room_for_holds: None,
            last_sent: 0,
            is_asking: false,
            wait_until: None,
            attempts: 0,
            obstacle: None,
            left: None,
        }
    }

    /// The group's slots, once its accounts have left.
    pub(crate) fn slots_that_left(&self) -> Option<SlotRange> {
        self.left.as_ref().map(|_| self.group.slots)
    }

    pub(super) const fn receiver(&self) -> ChainId {
        self.group.slots.chain
    }

    pub(super) const fn is_copying(&self) -> bool {
        !self.is_asking && self.obstacle.is_none() && self.left.is_none()
    }

    fn next_page(&self, log: LogId) -> u64 {
        self.next_pages.get(log as usize).copied().unwrap_or(0)
    }
}

impl Core {
    pub(super) fn giving(&self) -> Option<&Giving> {
        self.terms.giving.get().as_ref()
    }

    pub(super) fn change_giving(&mut self, change: impl FnOnce(&mut Giving)) {
        if let Some(giving) = self.terms.giving.change() {
            change(giving);
        }
    }

    /// It depends only on the state before the block, so the host can read for it.
    pub(crate) fn pages_to_copy(&self) -> PagesToCopy {
        let giving = self.giving().filter(|it| self.can_copy(it));
        giving.map_or_else(PagesToCopy::default, |giving| self.next_pages(giving))
    }

    /// Runs first in a block.
    pub(crate) fn copy_pages(&mut self, time: TimeMs) {
        let Some(mut giving) = self.giving().filter(|it| self.can_copy(it)).cloned() else {
            return;
        };
        let PagesToCopy { reads, mut ends } = self.next_pages(&giving);
        let (mut keys, mut refunded) = (Vec::<KeptKey>::new(), Vec::<RefundedPayment>::new());
        for read in &reads {
            let Read::Page { page, .. } = read else { continue };
            let rows = keys.len() + refunded.len();
            if rows >= ROWS_PER_BLOCK || (rows + PAGE_RECORDS_MAX) as u64 > giving.room {
                let end = &mut ends[page.id.log as usize];
                *end = page.id.number.min(*end);
            } else if page.id.log == LogId::Refunded {
                refunded.extend(self.live_entries::<RefundedPayment>(read, page.id.number, time));
            } else {
                keys.extend(self.live_entries::<KeptKey>(read, page.id.number, time));
            }
        }
        giving.next_pages = ends;
        self.send_ahead(&mut giving, &refunded);
        self.send_ahead(&mut giving, &keys);
        *self.terms.giving.change() = Some(giving);
    }

    /// Does what must precede a hand-over, in the end of a block. Returns whether all is sent ahead.
    pub(super) fn continue_copy(&mut self, time: TimeMs) -> bool {
        let Some(mut giving) = self.giving().cloned() else { return true };
        if giving.is_asking && self.has_received_all(&giving) {
            let until = *giving.wait_until.get_or_insert(time.plus_ms(ANSWER_WAIT_MS));
            if time >= until {
                (giving.is_asking, giving.obstacle) = (false, Some(Obstacle::Full));
            }
        }
        if let Some(first) = giving.next_issuer_key {
            let keys = self.old_issuer_keys(giving.group.slots, first);
            let keys: Vec<_> = keys.take(PAGE_RECORDS_MAX).copied().collect();
            if keys.is_empty() || self.can_copy(&giving) {
                let last = keys.get(PAGE_RECORDS_MAX - 1);
                giving.next_issuer_key = last.and_then(|key| key.tag_after());
                self.send_ahead(&mut giving, &keys);
            }
        }
        let next = self.next_pages(&giving);
        let is_at_end = |log: &Log, end: &u64| *end == log.next_page();
        let is_sent = giving.next_issuer_key.is_none()
            && next.reads.is_empty()
            && self.terms.sealed.logs.iter().zip(&next.ends).all(|(log, end)| is_at_end(log, end));
        let needs_room = !is_sent && giving.room < PAGE_RECORDS_MAX as u64;
        *self.terms.giving.change() = Some(giving);
        if needs_room {
            self.ask_for_room();
        }
        is_sent && self.giving().is_some_and(Giving::is_copying)
    }

    pub(super) fn ask_for_room(&mut self) {
        let giving = self.giving().filter(|it| it.is_copying());
        let receiver =
            giving.map(Giving::receiver).filter(|it| self.channels.can_send_request(*it));
        let Some(receiver) = receiver else { return };
        self.channels.send(receiver, ShapeMessage::Keys(Vec::new()).into());
        let sent = self.last_sent_to(receiver);
        self.change_giving(|it| (it.last_sent, it.is_asking, it.wait_until) = (sent, true, None));
    }

    /// The receiver's side. Without room it says nothing, as one of version 7 does.
    pub(super) fn offer_room(&mut self, group: &Group) {
        let has_room = self.moving_tables().iter().all(|table| (table.has_room)(self))
            && self.terms.sealed.logs.iter().all(Log::has_room);
        if has_room && self.channels.can_send_request(group.giver) {
            let holds = HOLDS_OF_CHAIN_MAX.saturating_sub(self.terms.holds.table.len()) as u64;
            self.channels.send(group.giver, ShapeMessage::Room((group.number, holds)).into());
        }
    }

    /// An answer that comes too late has no effect.
    pub(super) fn take_room(&mut self, source: ChainId, number: u64, holds: u64) {
        let is_awaited =
            |it: &Giving| it.is_asking && (it.receiver(), it.group.number) == (source, number);
        if self.giving().is_some_and(is_awaited) {
            self.change_giving(|giving| {
                (giving.is_asking, giving.wait_until) = (false, None);
                (giving.room, giving.room_for_holds) = (GROUP_ROWS_MAX as u64, Some(holds));
            });
        }
    }

    /// The block time from which an empty block brings the group further. `None` if that needs a
    /// message from the receiver.
    pub(super) fn giving_due(&self) -> Option<TimeMs> {
        let giving = self.giving()?;
        let is_busy = giving.is_asking || giving.obstacle.is_some();
        let can_go_on = if is_busy { self.has_received_all(giving) } else { self.can_send(giving) };
        can_go_on.then(|| giving.wait_until.unwrap_or_default())
    }

    /// A receiver takes rows only while it expects their group. So the HF chain must not begin
    /// another step before this holds.
    pub(super) fn has_received_all(&self, giving: &Giving) -> bool {
        let outbox = self.channels.outbox(giving.receiver());
        self.is_given_up(giving.receiver())
            || outbox.is_none_or(|outbox| outbox.acknowledged_sequence() >= giving.last_sent)
    }

    pub(super) fn can_send(&self, giving: &Giving) -> bool {
        let is_last_chance = giving.left.is_some() && self.is_given_up(giving.receiver());
        let bytes_max = if is_last_chance { OUTBOX_BYTES_FOR_FROZEN_MAX } else { OUTBOX_BYTES_MAX };
        self.channels.has_room(giving.receiver(), MESSAGES_PER_BLOCK_MAX, bytes_max)
    }

    fn can_copy(&self, giving: &Giving) -> bool {
        let has_room = giving.room >= PAGE_RECORDS_MAX as u64;
        giving.has_begun && giving.is_copying() && has_room && self.can_send(giving)
    }

    fn next_pages(&self, giving: &Giving) -> PagesToCopy {
        let mut next = PagesToCopy::default();
        for id in LogId::ALL {
            let (first, last) = match id {
                LogId::Keys | LogId::References => KeptKey::keys_of(giving.group.slots),
                LogId::Refunded => RefundedPayment::keys_of(giving.group.slots),
            };
            let (log, before) = (self.terms.sealed.log(id), next.reads.len());
            let mut end = log.next_page();
            for (tried, (number, lowest, highest)) in
                log.pages_from(giving.next_page(id)).enumerate()
            {
                if tried == PAGES_TRIED_MAX || next.reads.len() - before == PAGES_READ_MAX {
                    end = number;
                    break;
                }
                if lowest <= last && first <= highest {
                    next.reads.push(Read::Page { page: log.info(number), first, last });
                }
            }
            next.ends.push(end);
        }
        next
    }

    fn live_entries<E: Record>(&self, read: &Read, page: u64, time: TimeMs) -> Vec<E> {
        let log = self.terms.sealed.log(read.log());
        let through = self.expired_through(read.log(), time);
        let mut entries = self.terms.sealed.entries::<E>(read);
        entries.retain(|entry| {
            entry.time() > through && page >= log.floor(E::slot_of(E::record_key(entry.key())))
        });
        entries
    }

    fn send_ahead<R: SlotRow>(&mut self, giving: &mut Giving, rows: &[R]) {
        if !rows.is_empty() {
            send_rows(self, giving.receiver(), rows);
            giving.room -= rows.len() as u64;
            giving.last_sent = self.last_sent_to(giving.receiver());
        }
    }

    fn last_sent_to(&self, peer: ChainId) -> u64 {
        self.channels.outbox(peer).map_or(0, |outbox| outbox.sent_sequence())
    }
}
