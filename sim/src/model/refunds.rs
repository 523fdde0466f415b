//! Refunds and payouts that wait for funds of the merchant.

use tributary_chain::Message;
use tributary_chain::message::{Fund, FundRequest};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, OutcomeCode, Receipt};

use super::chain::{Chain, NO_ENTRY, Refused, moved};
use super::holder::{Proxy, Request};
use super::payments::check_available;
use super::rules::{OUTBOX_MAX, UNANSWERED_MAX, Version, WAITING_OF_CHAIN_MAX};
use crate::features::compliance::model::Passed;

impl Chain {
    /// Adds a refund to its proxy's queue.
    pub(super) fn await_funds(&mut self, payment: &Payment) -> Result<Receipt, Refused> {
        let mut limit = self.rules.waiting_refunds_max;
        if !self.version().limits_proxies_only {
            let waiting: usize = self.proxies.values().map(|proxy| proxy.waiting.len()).sum();
            limit = limit.min(WAITING_OF_CHAIN_MAX).saturating_sub(waiting as u64);
        }
        let proxy = self.proxies.get(&payment.debit).ok_or(OutcomeCode::UnknownDebitAccount)?;
        if proxy.waiting.len() as u64 >= limit {
            return Err(OutcomeCode::TooManyWaiting.into());
        }
        self.check_headroom(&[*payment], "clearing: no headroom, waiting refund")?;
        self.proxies.entry(payment.debit).and_modify(|it| it.waiting.push_back(*payment));
        self.block.touched.insert(payment.debit);
        Ok(moved(OutcomeCode::AwaitingFunds, NO_ENTRY, NO_ENTRY))
    }

    /// Serves the queue of a proxy and requests the missing funds. With a funding order, proxies
    /// send their requests in the order of the lowest id among their first refunds.
    pub(super) fn serve_refunds(&mut self, proxy: AccountId) {
        self.decide_refunds(proxy, 0, false);
        let (version, keeps_floats) = (self.version(), self.shape.keeps_floats);
        let Some(served) = self.proxies.get_mut(&proxy).filter(|it| !it.waiting.is_empty()) else {
            return;
        };
        if version.has_funding_order {
            served.asking =
                served.missing_funds(version, keeps_floats) > 0 && served.request.is_none();
        } else {
            self.ask_for_funds(proxy);
        }
    }

    /// Requests funds from the HF chain, one request at a time. The amount covers the waiting
    /// refunds and the float, or only the float if the balance is below the low mark. If the outbox
    /// has no room, the request is repeated later.
    pub(super) fn ask_for_funds(&mut self, id: AccountId) {
        let Some(proxy) = self.proxies.get(&id) else { return };
        let amount = proxy.missing_funds(self.version(), self.shape.keeps_floats);
        let markers = usize::from(self.version().has_recalls && !proxy.waiting.is_empty());
        let asking =
            amount > 0 && proxy.request.is_none() && !self.send_request(id, amount, markers);
        self.proxies.entry(id).and_modify(|it| it.asking = asking);
    }

    /// After an exchange for which it had too little, a proxy requests its float even above the low mark. That
    /// request is not repeated.
    pub(crate) fn ask_for_float(&mut self, id: AccountId) {
        let Some(proxy) = self.proxies.get(&id) else { return };
        let amount = proxy.float.target.get().saturating_sub(proxy.totals.balance());
        if amount > 0 && proxy.is_idle() && self.send_request(id, amount, 0) {
            self.block.seen.push("exchange: a float is requested");
        }
    }

    pub(super) fn may_request_funds(&self) -> bool {
        let requests = self.proxies.values().filter(|proxy| proxy.request.is_some()).count();
        let room = OUTBOX_MAX - UNANSWERED_MAX - 2 * usize::from(self.version().has_recalls);
        requests < self.version().fund_requests_max
            && self.channels.get(&self.rules.hf_chain).is_some_and(|it| it.kept.len() < room)
    }

    /// Returns whether there was room for the request. A claim has one marker, and two on credit.
    pub(super) fn send_request(&mut self, id: AccountId, amount: u128, markers: usize) -> bool {
        let is_allowed = self.may_request_funds();
        let channel = self.channels.get_mut(&self.rules.hf_chain).filter(|_| is_allowed);
        let Some((channel, proxy)) = channel.zip(self.proxies.get_mut(&id)) else { return false };
        proxy.request = Some(Request { amount, covered: proxy.waiting.len() });
        let (asset, amount) = (proxy.asset, Amount::new(amount));
        for _ in 0..markers {
            let marker = FundRequest { account: id, asset, amount: Amount::ZERO };
            channel.send(Message::FundRequest(marker));
        }
        channel.send(Message::FundRequest(FundRequest { account: id, asset, amount }));
        true
    }

    /// Applies the answer of the HF chain. Refunds that the merchant cannot pay are refused.
    pub(super) fn take_fund(&mut self, fund: &Fund) -> Option<()> {
        let (id, granted) = (fund.account, fund.granted.get());
        if self.version().has_recalls && fund.requested.is_zero() && granted == 0 {
            return Some(());
        }
        let asked = self.proxies.get(&id)?.request?.amount;
        if asked != fund.requested.get() || granted > asked {
            return None;
        }
        if granted > 0 {
            self.mark_unsettled(id)?.totals.funded += granted;
            self.be_owed(self.rules.hf_chain, fund.asset, granted)?;
        }
        let budget = self.keep_grant(id, asked, granted);
        self.decide_refunds(id, budget, granted < asked);
        self.hurry_if_recalled(id);
        self.block.touched.insert(id);
        self.proxies.get_mut(&id)?.request = None;
        Some(())
    }

    /// Decides refunds from the front of a queue as far as possible. A refund without enough money
    /// waits, unless the merchant `cannot_pay` and the request covered this refund.
    fn decide_refunds(&mut self, id: AccountId, mut budget: u128, cannot_pay: bool) {
        while let Some(proxy) = self.proxies.get(&id) {
            let Some(payment) = proxy.waiting.front().copied() else { return };
            let covered = proxy.request.map_or(0, |request| request.covered);
            let position = self.block.late_position();
            let receipt = match self.check_refund(&payment, budget) {
                Ok(passed) => {
                    budget = budget.saturating_sub(payment.amount.get());
                    self.follow_policies(passed);
                    self.move_money(&payment, position)
                }
                Err(refused) => {
                    let short = refused.code == OutcomeCode::InsufficientFunds;
                    if short && !(cannot_pay && covered > 0) {
                        return;
                    }
                    refused.receipt()
                }
            };
            self.leave_queue(id);
            self.decide(&payment, receipt);
        }
    }

    fn check_refund(&mut self, payment: &Payment, budget: u128) -> Result<Passed, Refused> {
        let payee = self.holder(payment.credit).ok_or(OutcomeCode::UnknownCreditAccount)?;
        let payer = self.holder(payment.debit).ok_or(OutcomeCode::UnknownDebitAccount)?;
        self.check_parties(payment, Some(&payer), Some(&payee))?;
        if payee.room < payment.amount.get() {
            return Err(OutcomeCode::AmountOverflow.into());
        }
        let passed = self.check_waiting(payment)?;
        if self.is_grants_only(payment.debit) && budget < payment.amount.get() {
            return Err(Refused { code: OutcomeCode::InsufficientFunds, detail: budget });
        }
        check_available(&payer, payment.amount.get()).map(|()| passed)
    }

    /// Removes the first refund of a queue. When the queue is empty, the next settlement takes the
    /// money that was kept for it.
    fn leave_queue(&mut self, id: AccountId) {
        let Some(proxy) = self.proxies.get_mut(&id) else { return };
        proxy.waiting.pop_front();
        if let Some(request) = &mut proxy.request {
            request.covered = request.covered.saturating_sub(1);
        }
        self.block.touched.insert(id);
        if proxy.waiting.is_empty() {
            self.mark_unsettled(id);
        }
    }
}

impl Proxy {
    pub(super) fn is_idle(&self) -> bool {
        self.request.is_none() && self.waiting.is_empty() && !self.asking
    }

    /// The sum of all refunds in the queue.
    pub(super) fn waiting_amount(&self) -> u128 {
        self.waiting.iter().fold(0, |sum: u128, refund| sum.saturating_add(refund.amount.get()))
    }

    fn missing_funds(&self, version: Version, keeps_floats: bool) -> u128 {
        let (held, target) = (self.totals.balance(), self.float.target.get());
        let wanted = match self.waiting_amount() {
            0 if !keeps_floats || held >= self.float.low_mark.get() => 0,
            0 => target,
            waiting if version.has_recalls => return waiting,
            waiting if version.requests_float_with_refunds => {
                waiting.checked_add(target).unwrap_or(waiting)
            }
            waiting => waiting,
        };
        wanted.saturating_sub(held)
    }
}
