//! A user chain holds users' accounts and merchants' proxies.
//!
//! [`payments`] moves money at once. A refund that its proxy cannot pay waits ([`waiting`]) for
//! money from the HF chain ([`funding`]). A transfer to another chain waits for the reply
//! ([`transfers`]). At the end of a block, waiting refunds are paid and, when due, proxies settle
//! ([`settlement`]).

pub(crate) mod funding;
pub(crate) mod messages;
mod moved_payees;
pub(crate) mod operations;
pub(crate) mod payments;
pub(crate) mod settlement;
pub(crate) mod transfers;
pub(crate) mod unsettled;
pub(crate) mod waiting;

use std::collections::{BTreeMap, BTreeSet};

use tributary_types::AccountId;

use crate::collections::hashed::Hashed;
use crate::collections::queue::Queue;
use crate::collections::table::Table;
use crate::execute::block::Block;
use crate::state::Core;
use crate::state::proxy::Proxy;

use settlement::Settlement;
use transfers::Transfers;
use unsettled::Unsettled;
use waiting::WaitingRefund;

/// The part of the state that only user chains have.
#[derive(Debug, Clone)]
pub(crate) struct UserChain {
    pub(crate) proxies: Table<Proxy>,
    /// Non-empty queues, by proxy. The proxy's row contains the queue's commitment.
    pub(crate) waiting: BTreeMap<u32, Queue<WaitingRefund>>,
    /// Number of refunds in all queues.
    pub(crate) waiting_refunds: u64,
    /// For each user with waiting refunds, their number.
    pub(crate) waiting_payees: BTreeMap<AccountId, u32>,
    /// Proxies with `unsettled` set.
    pub(crate) unsettled: Unsettled,
    /// Proxies with `asking` set.
    pub(crate) asking: BTreeSet<u32>,
    /// Number of proxies with an unanswered fund request.
    pub(crate) requests: usize,
    pub(crate) transfers: Transfers,
    pub(crate) settlement: Hashed<Settlement>,
    /// Queues that changed since pages were last taken.
    pub(crate) dirty_queues: BTreeSet<u32>,
    /// Proxies with waiting refunds that the current block changed. May contain duplicates.
    pub(crate) touched_waiting: Vec<u32>,
}

impl UserChain {
    pub(crate) fn genesis(core: &Core, created: tributary_types::TimeMs) -> Self {
        Self {
            proxies: Table::new(core.index_key),
            waiting: BTreeMap::new(),
            waiting_refunds: 0,
            waiting_payees: BTreeMap::new(),
            unsettled: Unsettled::default(),
            asking: BTreeSet::new(),
            requests: 0,
            transfers: Transfers::new(core.channels.peers()),
            settlement: Hashed::new(Settlement::new(created)),
            dirty_queues: BTreeSet::new(),
            touched_waiting: Vec::new(),
        }
    }

    /// Runs after the body of every block.
    pub(crate) fn end_block(&mut self, core: &mut Core, block: &mut Block) {
        self.expire_grants(core, block);
        for proxy in self.touched_queues() {
            self.pay_or_request_funds(core, block, proxy);
        }
        if core.rules.version.has_funding_order {
            self.request_funds_for_refunds(core);
        }
        self.send_questions(core, block);
        self.hand_over_if_ordered(core, block);
        self.settle_if_due(core, block);
        self.send_postponed_requests(core);
        self.refill_floats(core);
        self.touched_waiting.clear();
    }

    /// A proxy, for changes.
    #[inline(always)]
    pub(crate) fn proxy_mut(&mut self, number: u32) -> &mut Proxy {
        let proxy = self.proxies.row_mut(number);
        if proxy.waiting.is_some() {
            self.touched_waiting.push(number);
        }
        proxy
    }

    /// As [`UserChain::proxy_mut`], and marks the proxy as unsettled.
    #[inline(always)]
    pub(crate) fn unsettled_mut(&mut self, number: u32, block: &Block) -> &mut Proxy {
        if !self.proxies.row(number).unsettled {
            self.unsettled.note(number);
            if self.settlement.get().unsettled_since.is_none() {
                self.settlement.change().unsettled_since = Some(block.height);
            }
        }
        let proxy = self.proxy_mut(number);
        proxy.unsettled = true;
        proxy
    }

    /// Fills the lists and counters that can be derived from the proxies and queues.
    pub(crate) fn derive_lists(&mut self) {
        self.waiting_refunds = self.waiting.values().map(|queue| queue.len() as u64).sum();
        self.waiting_payees = self.derived_waiting_payees();
        let (unsettled, asking, requests) = self.derived_lists();
        self.unsettled = unsettled.into_iter().collect();
        (self.asking, self.requests) = (asking, requests);
    }

    /// The lists as derived from the proxies: unsettled ones, those with `asking`, both ascending,
    /// and the number of open requests.
    pub(crate) fn derived_lists(&self) -> (Vec<u32>, BTreeSet<u32>, usize) {
        let marked = |mark: fn(&Proxy) -> bool| {
            let marked = (0..).zip(self.proxies.rows()).filter(move |(_, proxy)| mark(proxy));
            marked.map(|(number, _)| number)
        };
        let unsettled = marked(|proxy| proxy.unsettled).collect();
        let asking = marked(|proxy| proxy.asking).collect();
        (unsettled, asking, marked(|proxy| proxy.request.is_some()).count())
    }

    /// Proxies with waiting refunds that this block changed, ascending.
    fn touched_queues(&mut self) -> Vec<u32> {
        let mut queues = std::mem::take(&mut self.touched_waiting);
        queues.sort_unstable();
        queues.dedup();
        queues.retain(|number| self.waiting.contains_key(number));
        queues
    }
}
