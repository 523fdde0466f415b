//! Requests money of merchants from the HF chain, and applies the replies.
//!
//! A proxy has at most one request open. The HF chain replies to every request with one [`Fund`],
//! though a [claim](crate::hf::recalls) may wait for it.
//! With too many requests unanswered, a proxy is only marked, and its request is sent in
//! a later block.
//!
//! While refunds wait, a proxy requests only the money for them. If it also requested its float, it
//! could take all of the merchant's money, and refunds on other chains would be refused.

use tributary_chain::Message;
use tributary_chain::message::{Fund, FundRequest};
use tributary_types::Amount;

use crate::collections::queue::Queue;
use crate::execute::block::Block;
use crate::refusal::RuleBroken;
use crate::state::Core;
use crate::state::proxy::{FundsRequested, Proxy};
use crate::user::UserChain;
use crate::user::waiting::WaitingRefund;

impl UserChain {
    /// Requests the money that a proxy lacks: for its waiting refunds, or for its float target if
    /// none wait and it holds less than the low mark. Does nothing if it lacks nothing or has a
    /// request open.
    pub(crate) fn request_funds(&mut self, core: &mut Core, number: u32) {
        let amount_to_request = self.amount_to_request(core, number);
        let may_send = self.can_request_funds(core);
        if let Some(amount) = amount_to_request.filter(|_| may_send) {
            let is_claim = core.rules.version.has_recalls && self.waiting.contains_key(&number);
            self.send_request(core, number, amount, usize::from(is_claim));
        }
        self.set_asking(number, amount_to_request.is_some() && !may_send);
    }

    /// Requests the whole float of an idle proxy, also above its low mark.
    pub(crate) fn request_float(&mut self, core: &mut Core, number: u32) {
        let proxy = self.proxies.row(number);
        let missing = proxy.float.target.checked_sub(proxy.balance()).unwrap_or_default();
        if proxy.is_idle() && !missing.is_zero() && self.can_request_funds(core) {
            self.send_request(core, number, missing, 0);
        }
    }

    /// One marker tells that a payment needs the money, and two that it may be borrowed.
    pub(crate) fn send_request(
        &mut self,
        core: &mut Core,
        number: u32,
        amount: Amount,
        markers: usize,
    ) {
        let Proxy { id: account, asset, .. } = *self.proxies.row(number);
        let request = FundRequest { account, asset, amount };
        for _ in 0..markers {
            let marker = FundRequest { account, asset, amount: Amount::ZERO };
            core.channels.send(core.rules.hf_chain, Message::FundRequest(marker));
        }
        core.channels.send(core.rules.hf_chain, Message::FundRequest(request));
        let covered = self.waiting.get(&number).map_or(0, Queue::len) as u64;
        self.proxy_mut(number).request = Some(Box::new(FundsRequested { amount, covered }));
        self.requests += 1;
    }

    /// Whether [`UserChain::request_funds`] changes anything.
    pub(crate) fn needs_request(&self, core: &Core, number: u32) -> bool {
        self.proxies.row(number).asking || self.amount_to_request(core, number).is_some()
    }

    /// Sends as many of the postponed requests as the limits allow.
    pub(crate) fn send_postponed_requests(&mut self, core: &mut Core) {
        let mut after = None;
        while let Some(number) = self.next_asking(after).filter(|_| self.can_request_funds(core)) {
            self.request_funds(core, number);
            after = Some(number);
        }
    }

    /// Marks a proxy with waiting refunds if it must request money.
    /// [`UserChain::request_funds_for_refunds`] sends its request.
    pub(crate) fn mark_for_request(&mut self, core: &Core, number: u32) {
        let wants = self.amount_to_request(core, number).is_some();
        self.set_asking(number, wants);
    }

    /// Sends requests for marked proxies with waiting refunds, as far as the limits allow, in the
    /// order of the ids of their first refunds. So a merchant with a steady flow of refunds can
    /// delay another's refund only until ids of that age have left the window.
    ///
    /// Runs before the settlement. Otherwise requests for the floats of merchants without money
    /// could use up the limit of unanswered requests each time.
    pub(crate) fn request_funds_for_refunds(&mut self, core: &mut Core) {
        if self.asking.is_empty() || !self.can_request_funds(core) {
            return;
        }
        let asking = self.waiting.iter().filter(|(number, _)| self.asking.contains(number));
        let first = |(number, queue): (&u32, &Queue<WaitingRefund>)| {
            Some((queue.front()?.payment.id, *number))
        };
        let mut asking: Vec<_> = asking.filter_map(first).collect();
        asking.sort_unstable();
        for (_, number) in asking {
            if !self.can_request_funds(core) {
                break;
            }
            self.request_funds(core, number);
        }
    }

    /// Whether another request may be sent.
    pub(crate) fn can_request_funds(&self, core: &Core) -> bool {
        let messages = if core.rules.version.has_recalls { 3 } else { 1 };
        self.requests < core.rules.version.fund_requests_max
            && core.channels.has_room(core.rules.hf_chain, messages, usize::MAX)
    }

    /// Applies the reply to a proxy's request and pays waiting refunds. Refuses those that the
    /// merchant could not pay.
    ///
    /// # Errors
    /// [`RuleBroken`] if this chain has no such request open. Then nothing is changed.
    pub(crate) fn receive_fund(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        fund: &Fund,
    ) -> Result<(), RuleBroken> {
        if core.rules.version.has_recalls && fund.requested.is_zero() && fund.granted.is_zero() {
            // It answers the marker of a claim.
            return Ok(());
        }
        let hf_chain = core.rules.hf_chain;
        let number =
            self.proxies.find(fund.account).ok_or(RuleBroken("fund for an unknown proxy"))?;
        let proxy = self.proxies.row(number);
        let request = proxy.request.as_deref().ok_or(RuleBroken("fund without a request"))?;
        if proxy.asset != fund.asset
            || request.amount != fund.requested
            || fund.granted > fund.requested
        {
            return Err(RuleBroken("fund that does not match its request"));
        }
        let overflow = RuleBroken("fund that overflows a total");
        let counters = proxy.after_fund(fund.granted).ok_or(overflow)?;
        let control = core.control(hf_chain, fund.asset);
        let control = control.ok_or(RuleBroken("fund with an unregistered asset"))?;
        let totals = core.accounts.row(control).after_being_owed(fund.granted).ok_or(overflow)?;
        if !fund.granted.is_zero() {
            core.accounts.row_mut(control).set_totals(totals);
            self.unsettled_mut(number, block).counters = counters;
        }
        let granted = self.keep_grant(core, block.time, number, fund);
        self.run_queue(core, block, number, granted, fund.granted < fund.requested);
        self.proxy_mut(number).request = None;
        self.requests -= 1;
        self.hurry_if_recalled(core, block, number);
        Ok(())
    }

    /// How much a proxy should request now. `None` if it lacks nothing or has a request open.
    fn amount_to_request(&self, core: &Core, number: u32) -> Option<Amount> {
        let amount = self.shortfall(core, number);
        (self.proxies.row(number).request.is_none() && !amount.is_zero()).then_some(amount)
    }

    fn shortfall(&self, core: &Core, number: u32) -> Amount {
        let proxy = self.proxies.row(number);
        let waiting = self.waiting_amount(number);
        let needed = if waiting.is_zero() {
            if proxy.balance() >= proxy.float.low_mark || !core.shape.keeps_floats() {
                return Amount::ZERO;
            }
            proxy.float.target
        } else if core.rules.version.has_recalls {
            // A recall may sweep the balance before the answer comes.
            return waiting;
        } else if core.rules.version.requests_float_with_refunds {
            waiting.checked_add(proxy.float.target).unwrap_or(waiting)
        } else {
            waiting
        };
        needed.checked_sub(proxy.balance()).unwrap_or(Amount::ZERO)
    }

    fn set_asking(&mut self, number: u32, asking: bool) {
        if self.proxies.row(number).asking != asking {
            let proxy: &mut Proxy = self.proxy_mut(number);
            proxy.asking = asking;
            if asking {
                self.asking.insert(number);
            } else {
                self.asking.remove(&number);
            }
        }
    }

    fn next_asking(&self, after: Option<u32>) -> Option<u32> {
        let from = after.map_or(0, |number| number + 1);
        self.asking.range(from..).next().copied()
    }
}
