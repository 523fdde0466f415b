//! Refunds and payouts that wait for the merchant's money.
//!
//! A proxy's queue is first in, first out. A refund leaves it when it is executed, when an
//! account's status forbids it, or when the merchant could not pay. The reply to a fund request
//! decides the last case, and only for refunds that were waiting when the request was sent.
//!
//! One block may decide all waiting refunds of a chain, so their total is limited. One queue may
//! hold at most as many refunds as are still free in total. So a long queue always leaves capacity
//! for others (Choudhury and Hahne, "Dynamic queue length thresholds for shared-memory packet
//! switches", 1998, with a factor of 1).

use std::collections::{BTreeMap, BTreeSet};

use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_exact};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, OutcomeCode, PaymentRecord, Receipt};

use crate::collections::queue::Queue;
use crate::collections::table::Table;
use crate::execute::block::Block;
use crate::execute::permit::{Plan, Token};
use crate::limits::WAITING_REFUNDS_OF_CHAIN_MAX;
use crate::state::Core;
use crate::state::parts::{InvalidPage, Pages, Part};
use crate::state::proxy::Proxy;
use crate::state::roots::Root;
use crate::state::rules::Rules;
use crate::user::UserChain;

/// A refund or payout in a proxy's queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WaitingRefund {
    pub(crate) payment: Payment,
}

impl Encode for WaitingRefund {
    fn encode(&self, out: &mut Vec<u8>) {
        PaymentRecord::from(&self.payment).encode(out);
    }
}

impl Decode for WaitingRefund {
    const BYTES_MIN: usize = PaymentRecord::BYTES;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let malformed = DecodeError::Invalid { what: "waiting refund", value: 0 };
        let payment = PaymentRecord::decode(reader)?.parse().map_err(|_| malformed)?;
        Ok(Self { payment })
    }
}

impl UserChain {
    /// Whether a new refund must wait, behind older ones or for the merchant's funds.
    pub(crate) fn must_queue(&self, core: &Core, proxy: u32, amount: Amount) -> bool {
        let proxy = self.proxies.row(proxy);
        proxy.waiting.is_some() || proxy.balance() < amount || core.is_grants_only(proxy)
    }

    pub(crate) fn can_queue(&self, core: &Core, proxy: u32) -> bool {
        (self.waiting.get(&proxy).map_or(0, Queue::len) as u64) < self.queue_limit(&core.rules)
    }

    pub(crate) fn enqueue_refund(&mut self, _: Token, proxy: u32, payment: &Payment) {
        self.waiting_refunds += 1;
        *self.waiting_payees.entry(payment.credit).or_default() += 1;
        let queue = self.waiting.entry(proxy).or_default();
        queue.push(WaitingRefund { payment: *payment });
        let commitment = queue.commitment();
        self.proxies.row_mut(proxy).waiting = commitment.map(Box::new);
        self.touched_waiting.push(proxy);
        self.dirty_queues.insert(proxy);
    }

    /// The most refunds that one queue may hold now.
    pub(crate) fn queue_limit(&self, rules: &Rules) -> u64 {
        let most = rules.parameters.waiting_refunds_max;
        if !rules.version.has_chain_refund_limit {
            return most;
        }
        most.min(WAITING_REFUNDS_OF_CHAIN_MAX).saturating_sub(self.waiting_refunds)
    }

    /// Pays waiting refunds from the proxy's money. If some remain, requests more money. If there
    /// is a funding order, only marks the proxy, and the request is sent in its turn.
    pub(crate) fn pay_or_request_funds(&mut self, core: &mut Core, block: &mut Block, proxy: u32) {
        self.run_queue(core, block, proxy, Amount::ZERO, false);
        if !self.waiting.contains_key(&proxy) {
            return;
        }
        if core.rules.version.has_funding_order {
            self.mark_for_request(core, proxy);
        } else {
            self.request_funds(core, proxy);
        }
    }

    /// Executes or refuses refunds from the head of a queue until one must wait. With `cannot_pay`,
    /// refunds that the last request covered are refused if the money does not suffice.
    /// Under an order, only the money that was just `granted` pays.
    pub(crate) fn run_queue(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        proxy: u32,
        mut granted: Amount,
        cannot_pay: bool,
    ) {
        let request = self.proxies.row(proxy).request.as_ref();
        let mut covered = request.map_or(0, |request| request.covered);
        while let Some(refund) = self.waiting.get(&proxy).and_then(Queue::front).copied() {
            let refuse_short = cannot_pay && covered > 0;
            let budget = core.is_grants_only(self.proxies.row(proxy)).then_some(granted);
            let moved = self.move_money(core, block, Plan::Queued(&refund.payment, proxy, budget));
            if moved.is_ok() {
                granted = granted.checked_sub(refund.payment.amount).unwrap_or_default();
            }
            let receipt = match moved {
                Err(it) if it.code == OutcomeCode::InsufficientFunds && !refuse_short => break,
                result => result.unwrap_or_else(Receipt::from),
            };
            covered = covered.saturating_sub(1);
            self.pop_waiting(block, proxy, covered);
            self.count_off(refund.payment.credit);
            core.decide(block, &refund.payment, receipt);
        }
    }

    /// Sum of the waiting refunds of one proxy.
    pub(crate) fn waiting_amount(&self, proxy: u32) -> Amount {
        let amounts = self.waiting.get(&proxy).into_iter().flat_map(Queue::iter);
        amounts.fold(Amount::ZERO, |sum, refund| {
            sum.checked_add(refund.payment.amount).unwrap_or(Amount::new(u128::MAX))
        })
    }

    /// What `waiting_payees` must be, by the queues.
    pub(crate) fn derived_waiting_payees(&self) -> BTreeMap<AccountId, u32> {
        let mut payees = BTreeMap::new();
        for refund in self.waiting.values().flat_map(Queue::iter) {
            *payees.entry(refund.payment.credit).or_default() += 1;
        }
        payees
    }

    /// Notes that one refund to this user waits no longer.
    fn count_off(&mut self, payee: AccountId) {
        match self.waiting_payees.get_mut(&payee) {
            Some(count @ 2..) => *count -= 1,
            _ => drop(self.waiting_payees.remove(&payee)),
        }
    }

    /// Removes the head of a queue. If the queue is then empty, the next settlement can sweep the
    /// proxy.
    fn pop_waiting(&mut self, block: &Block, proxy: u32, covered: u64) {
        let Some(queue) = self.waiting.get_mut(&proxy) else { return };
        queue.pop();
        self.waiting_refunds -= 1;
        let commitment = queue.commitment();
        let row = if commitment.is_none() {
            self.waiting.remove(&proxy);
            self.unsettled_mut(proxy, block)
        } else {
            self.proxy_mut(proxy)
        };
        row.waiting = commitment.map(Box::new);
        if let Some(request) = &mut row.request {
            request.covered = covered;
        }
        self.dirty_queues.insert(proxy);
    }
}

/// The queues as a part of the state: one page for each, with the number of its proxy.
pub(crate) struct WaitingQueues<'a> {
    pub(crate) proxies: &'a Table<Proxy>,
    pub(crate) waiting: &'a mut BTreeMap<u32, Queue<WaitingRefund>>,
    pub(crate) dirty_queues: &'a mut BTreeSet<u32>,
}

impl WaitingQueues<'_> {
    /// Whether this is the queue that the proxy's row commits to.
    fn is_committed(&self, proxy: u32, queue: &Queue<WaitingRefund>) -> bool {
        let row = self.proxies.rows().get(proxy as usize);
        let committed = row.and_then(|row| row.waiting.as_deref().copied());
        committed.is_some() && committed == queue.commitment() && queue.is_consistent()
    }
}

impl Part for WaitingQueues<'_> {
    /// The rows of the proxies have put the queues into the root.
    fn commit(&mut self, _root: &mut Root) {}

    fn pages(&self) -> Vec<u32> {
        self.waiting.keys().copied().collect()
    }

    fn take_dirty_pages(&mut self) -> Vec<u32> {
        std::mem::take(self.dirty_queues).into_iter().collect()
    }

    fn encode_page(&self, number: u32, out: &mut Vec<u8>) {
        if let Some(queue) = self.waiting.get(&number) {
            queue.encode(out);
        }
    }

    /// There must be exactly the queues that the proxies commit to.
    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        for (number, bytes) in pages {
            let queue = decode_exact(&bytes).map_err(|error| (number, error.to_string()))?;
            if !self.is_committed(number, &queue) {
                let reason = "the queue is not the one that its proxy commits to";
                return Err((number, reason.to_owned()));
            }
            self.waiting.insert(number, queue);
        }
        for (number, proxy) in (0..).zip(self.proxies.rows()) {
            if proxy.waiting.is_some() && !self.waiting.contains_key(&number) {
                let reason = "the proxy has waiting refunds, but the page is missing";
                return Err((number, reason.to_owned()));
            }
        }
        Ok(())
    }

    fn is_consistent(&self) -> bool {
        self.waiting.iter().all(|(proxy, queue)| self.is_committed(*proxy, queue))
    }
}
