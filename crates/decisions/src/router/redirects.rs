//! Sends the items that a chain refused as `moved` on to their next chain, under the same ids.
//!
//! The receipt names that chain. A chain that has learnt of no move names none, and the router's own
//! table decides. A receipt that names a chain never reaches a front-end: at the time limit the
//! outcome is unknown.
//!
//! The payments of one payer stay in order. A part executes in one block, and once a chain has
//! refused an item of a payer as `moved`, it refuses the later ones of that part too.

use std::collections::BTreeMap;
use std::time::Duration;

use tributary_routing::RouteTable;
use tributary_types::{Detail, OutcomeCode, Receipt};
use tributary_wire::router::RouterError;

use super::request_part::QueueId;
use super::split_request::SplitRequest;

/// How long items follow moving slots.
const FOLLOW_TIME_MAX: Duration = Duration::from_secs(5);
/// How long an item without a next chain waits for a newer table.
const TABLE_WAIT_MAX: Duration = Duration::from_secs(2);
/// A pause is this share of the time that the request has followed so far.
const PAUSE_DIVISOR: u32 = 4;
const PAUSE_MIN: Duration = Duration::from_millis(1);

/// Follows the moved items of one request.
#[derive(Debug, Default)]
pub struct Redirects {
    /// For each item whose receipt named a chain, or that may run again: the newest route table
    /// that named one.
    named: BTreeMap<usize, u64>,
    newest_version: u64,
    sent_at: Duration,
    must_pause: bool,
    may_run_again: bool,
}

/// What to do before the next [`Redirects::poll`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Next {
    /// Send the request's new parts, which have this many items, and wait for their results.
    Send(usize),
    Wait(Duration),
    /// Every item has its last result.
    Finish,
}

impl Redirects {
    /// Notes that a validator may have kept a batch of the request, and can execute it once the slot
    /// arrives. No item then ends as `moved`.
    pub const fn note_kept_batch(&mut self) {
        self.may_run_again = true;
    }

    /// Whether any item of the request was refused as `moved`.
    #[must_use]
    pub fn are_needed(request: &SplitRequest) -> bool {
        request.outcomes().any(|(_, outcome)| outcome.receipt.code == OutcomeCode::Moved)
    }

    /// The newest route table that a chain has mentioned. The router should fetch it.
    #[must_use]
    pub const fn newest_version(&self) -> u64 {
        self.newest_version
    }

    /// Call it when every part of the request has its result. `waited` is the time since the first
    /// call.
    pub fn poll(
        &mut self,
        request: &mut SplitRequest,
        routes: &RouteTable,
        waited: Duration,
    ) -> Next {
        let (next, lacks_table) = self.next_queues(request, routes);
        let awaits_table = lacks_table && waited < self.sent_at + TABLE_WAIT_MAX;
        if next.is_empty() && !awaits_table || waited > FOLLOW_TIME_MAX {
            self.finish(request);
            return Next::Finish;
        }
        if std::mem::take(&mut self.must_pause) || next.is_empty() {
            return Next::Wait((waited / PAUSE_DIVISOR).max(PAUSE_MIN));
        }
        (self.sent_at, self.must_pause) = (waited, true);
        next.iter().for_each(|(queue, index)| request.add(*queue, *index));
        Next::Send(next.len())
    }

    /// The next queue of each moved item that has one, and whether a newer table may give another
    /// item one.
    fn next_queues(
        &mut self,
        request: &SplitRequest,
        routes: &RouteTable,
    ) -> (Vec<(QueueId, usize)>, bool) {
        let (mut next, mut lacks_table) = (Vec::new(), false);
        for (index, outcome) in request.outcomes() {
            let Some(version) = moved_version(&outcome.receipt) else { continue };
            if self.may_run_again {
                self.named.entry(index).or_default();
            }
            let Ok(queue) = request.queue_id(index, routes) else { continue };
            self.newest_version = self.newest_version.max(version);
            if let Detail::MovedTo(named, _) = outcome.receipt.detail() {
                let newest = self.named.entry(index).or_default();
                // A chain with an older table has not received the slot yet.
                let chain = if version < *newest { outcome.chain } else { named };
                *newest = version.max(*newest);
                next.push((QueueId { chain, ..queue }, index));
            } else if queue.chain != outcome.chain {
                next.push((queue, index));
            } else {
                lacks_table |= version > routes.version();
            }
        }
        (next, lacks_table)
    }

    /// A redirected item without an outcome may have been executed where its slot was before.
    fn finish(&self, request: &mut SplitRequest) {
        for index in self.named.keys() {
            let reason = match request.result(*index) {
                Some(Ok(outcome)) if outcome.receipt.code == OutcomeCode::Moved => {
                    format!("the account is moving: chain {} waits for another", outcome.chain)
                }
                Some(Err(error)) => format!("the account has moved, and then: {error}"),
                _ => continue,
            };
            request.handle_error(&[*index], &RouterError::OutcomeUnknown(reason));
        }
    }
}

/// The version of the route table by which a chain refused an item as `moved`. `None` for any other
/// outcome.
#[must_use]
pub fn moved_version(receipt: &Receipt) -> Option<u64> {
    match (receipt.code == OutcomeCode::Moved).then(|| receipt.detail())? {
        Detail::RoutesVersion(version) | Detail::MovedTo(_, version) => Some(version),
        _ => None,
    }
}
