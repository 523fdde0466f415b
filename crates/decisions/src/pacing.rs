//! Decides when a batch's transfers to other chains fit their channels.
//!
//! The ledger refuses a transfer to a full channel, while later payments of its payer execute. So the
//! leader holds the whole batch back until it fits, and nothing needs a retry.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tributary_ledger::Ledger;
use tributary_ledger::limits::OUTBOX_REQUESTS_MAX;
use tributary_routing::{RouteTable, route_account};
use tributary_types::{AccountId, ChainId, PaymentRecord};

/// Most unanswered transfers to one peer. The outbox also holds as many replies to the peer's.
pub const WINDOW: usize = 4_000;
const _: () = assert!(2 * WINDOW < OUTBOX_REQUESTS_MAX);
/// Most transfers to one peer that senders join. A full window would wait until its channel is empty.
pub const BATCH_TRANSFERS_MAX: usize = WINDOW / 2;
/// No batch waits for a peer that has owed answers and sent nothing for so long. An election is shorter.
const SILENCE_MAX: Duration = Duration::from_secs(3);

/// The source and destination of a transfer between chains. `None` for any other payment.
#[must_use]
#[inline]
pub fn channel_of(
    debit: AccountId,
    credit: AccountId,
    routes: &RouteTable,
) -> Option<(ChainId, ChainId)> {
    (credit.is_user() && debit.is_user())
        .then(|| (route_account(debit, routes), route_account(credit, routes)))
        .filter(|(source, destination)| source != destination)
}

/// Counts the transfers to each other chain.
#[must_use]
pub fn transfers_by_peer(
    payments: &[PaymentRecord],
    routes: &RouteTable,
) -> BTreeMap<ChainId, usize> {
    let mut counts = BTreeMap::new();
    for record in payments {
        let [debit, credit] = record.account_numbers();
        if let Ok(credit) = AccountId::from_u128(credit)
            && credit.is_user()
            && let Ok(debit) = AccountId::from_u128(debit)
            && let Some((_, peer)) = channel_of(debit, credit, routes)
        {
            *counts.entry(peer).or_default() += 1;
        }
    }
    counts
}

/// The use of one chain's channels. All times are from one monotonic clock.
#[derive(Debug, Default)]
pub struct Windows {
    /// `None` before the first block.
    pub routes: Option<Arc<RouteTable>>,
    busy: BTreeMap<ChainId, BusyChannel>,
    /// The transfers of batches that wait or are in consensus, by peer and ticket.
    reserved: BTreeMap<(ChainId, u64), usize>,
    last_ticket: u64,
}

#[derive(Debug, PartialEq, Eq)]
struct BusyChannel {
    unanswered: usize,
    received: u64,
    silent_since: Duration,
}

impl Windows {
    /// Call it after each block. Returns whether a channel has changed.
    pub fn follow(&mut self, ledger: &Ledger, now: Duration) -> bool {
        if self.routes.as_deref().map(RouteTable::version) != Some(ledger.routes().version()) {
            self.routes = Some(Arc::new(ledger.routes().clone()));
        }
        self.set_busy(&ledger.unanswered_transfers(), now)
    }

    fn set_busy(&mut self, channels: &[(ChainId, usize, u64)], now: Duration) -> bool {
        let before = std::mem::take(&mut self.busy);
        for &(peer, unanswered, received) in channels {
            let silent = before.get(&peer).filter(|it| it.received == received);
            let silent_since = silent.map_or(now, |it| it.silent_since);
            self.busy.insert(peer, BusyChannel { unanswered, received, silent_since });
        }
        self.busy != before
    }

    /// Queues a batch on each of its channels, and returns its ticket.
    pub fn reserve(&mut self, transfers: &BTreeMap<ChainId, usize>) -> u64 {
        self.last_ticket += 1;
        let ticket = self.last_ticket;
        self.reserved.extend(transfers.iter().map(|(peer, count)| ((*peer, ticket), *count)));
        ticket
    }

    /// The batch has executed or failed.
    pub fn release(&mut self, peer: ChainId, ticket: u64) {
        self.reserved.remove(&(peer, ticket));
    }

    /// Whether the batch need not wait for this channel. One that exceeds the window goes alone.
    #[must_use]
    pub fn admits(&self, peer: ChainId, ticket: u64, now: Duration) -> bool {
        let channel = self.busy.get(&peer);
        let mut used = channel.map_or(0, |it| it.unanswered);
        channel.is_some_and(|it| now >= it.silent_since + SILENCE_MAX)
            || self.reserved.range((peer, 0)..=(peer, ticket)).all(|(_, count)| {
                used += WINDOW.min(*count);
                used <= WINDOW
            })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Duration = Duration::ZERO;

    #[test]
    fn batches_wait_in_arrival_order_and_only_for_their_own_channel() {
        let (peer, other, mut windows) = (ChainId::new(2), ChainId::new(3), Windows::default());
        windows.set_busy(&[(peer, 1, 0)], START);
        let batches = [(peer, 2 * WINDOW), (peer, 1), (other, WINDOW)]
            .map(|it| (it.0, windows.reserve(&BTreeMap::from([it]))));
        let admitted = |it: &Windows| batches.map(|(to, ticket)| it.admits(to, ticket, START));
        assert_eq!(admitted(&windows), [false, false, true]);
        windows.set_busy(&[], START);
        assert_eq!(admitted(&windows), [true, false, true]);
        windows.release(peer, batches[0].1);
        assert!(admitted(&windows)[1]);
    }

    #[test]
    fn nothing_waits_for_a_silent_peer_until_it_answers_again() {
        let (peer, mut windows) = (ChainId::new(2), Windows::default());
        let ticket = windows.reserve(&BTreeMap::from([(peer, 1)]));
        for (received, now, admits) in
            [(0, START, false), (0, SILENCE_MAX, true), (1, SILENCE_MAX, false)]
        {
            windows.set_busy(&[(peer, WINDOW, received)], now);
            assert_eq!(windows.admits(peer, ticket, now), admits);
        }
    }
}
