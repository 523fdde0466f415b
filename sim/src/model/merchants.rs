//! How the HF chain handles statements and requests for funds.

use tributary_chain::message::{Fund, FundRequest, Statement};
use tributary_chain::{AccountStatus, Message};
use tributary_types::{AccountId, Amount, ChainId};

use super::chain::Chain;
use super::holder::Totals;
use super::rules::PROXY_TOTAL_MAX;

impl Chain {
    /// Credits every merchant with the difference to the previous statement.
    pub(super) fn take_statement(&mut self, source: ChainId, statement: &Statement) -> Option<()> {
        if self.version().has_recalls && self.plan.is_unused(source) {
            return Some(());
        }
        for row in &statement.rows {
            let merchant = self.merchants.get_mut(&row.account)?;
            let known = merchant.chains.entry(source).or_default();
            let counters = &row.counters;
            let totals = Totals {
                received: counters.received.get(),
                refunded: counters.refunded.get(),
                funded: counters.funded.get(),
                swept: counters.swept.get(),
                payments: counters.payments,
            };
            let swept = totals.swept.checked_sub(known.totals.swept)?;
            merchant.credits += swept;
            merchant.received += totals.received.checked_sub(known.totals.received)?;
            merchant.refunded += totals.refunded.checked_sub(known.totals.refunded)?;
            merchant.payments += totals.payments.checked_sub(known.totals.payments)?;
            (known.totals, known.epoch) = (totals, statement.epoch);
            (known.height, known.time) = (statement.last_height, statement.time);
            self.be_owed(source, row.asset, swept)?;
            self.note_income(row.account);
        }
        Some(())
    }

    pub(super) fn take_fund_request(
        &mut self,
        source: ChainId,
        request: &FundRequest,
    ) -> Option<()> {
        self.merchants.get(&request.account)?;
        let claim = self.follow_markers(source, request);
        if claim.is_some_and(|on_credit| self.park_claim(source, request, on_credit)) {
            return Some(());
        }
        self.send_fund(source, request.account, request.amount, claim == Some(true))
    }

    /// Grants as much of a request as the merchant has. A frozen merchant pays nothing, and none
    /// pays what is blocked. Only a claim on credit gets what the merchant owes or can borrow.
    pub(super) fn send_fund(
        &mut self,
        source: ChainId,
        account: AccountId,
        requested: Amount,
        on_credit: bool,
    ) -> Option<()> {
        let merchant = self.merchants.get(&account)?;
        let (asset, status) = (merchant.asset, merchant.status);
        let sent = merchant.chains.get(&source).map_or(0, |known| known.funds_sent);
        let balance = merchant.credits - merchant.debits;
        let available = self.unblocked(account, balance);
        if available < requested.get().min(balance) && status != AccountStatus::Frozen {
            self.block.seen.push("orders: blocked money funds no proxy");
        }
        let most = requested.get().min(PROXY_TOTAL_MAX - sent);
        let mut granted = most.min(self.surplus(account));
        let may_borrow = on_credit && status == AccountStatus::Open && most == requested.get();
        if granted < most && may_borrow && self.lend_for_claim(account, most).is_some() {
            granted = most;
        }
        if status == AccountStatus::Frozen || !self.owe(source, asset, granted) {
            granted = 0;
        }
        if granted > 0 {
            let merchant = self.merchants.get_mut(&account)?;
            merchant.debits += granted;
            merchant.chains.entry(source).or_default().funds_sent += granted;
        }
        let granted = Amount::new(granted);
        let fund = Fund { account, asset, requested, granted };
        self.channels.get_mut(&source)?.send(Message::Fund(fund));
        Some(())
    }
}
