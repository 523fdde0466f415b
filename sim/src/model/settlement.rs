//! Settlement on user chains.

use tributary_chain::message::{MerchantNotice, STATEMENT_ROWS_MAX, Statement};
use tributary_chain::{Message, StatementRow};
use tributary_types::{AccountId, BlockHeight, Hash, Position, TimeMs};

use super::chain::Chain;
use super::holder::{Proxy, Totals};

#[derive(Debug, Clone)]
pub struct Settlement {
    /// Number of the last statement; 0 before the first.
    pub(crate) epoch: u64,
    pub(crate) height: BlockHeight,
    pub(crate) time: TimeMs,
    statement: Hash,
    /// If the last statement could not hold all proxies: the last proxy in it, and the block of the
    /// first statement of the series.
    series: Option<(AccountId, BlockHeight)>,
    pub(super) unsettled_since: Option<BlockHeight>,
}

impl Settlement {
    pub(crate) const fn new(created: TimeMs) -> Self {
        Self {
            epoch: 0,
            height: BlockHeight::new(0),
            time: created,
            statement: Hash::ZERO,
            series: None,
            unsettled_since: None,
        }
    }
}

impl Chain {
    /// Settles if a proxy has changed and the HF chain is not behind. The interval must be over,
    /// unless the last statement could not hold all proxies.
    pub(super) fn settle_if_due(&mut self) {
        let Some(channel) = self.channels.get(&self.rules.hf_chain) else { return };
        let settlement = &self.settlement;
        let statements =
            channel.kept.iter().filter(|it| matches!(it.message, Message::Statement(_)));
        let wait_ms = settlement.series.map_or(self.interval_ms(), |_| 0);
        let due = settlement.time.get().saturating_add(wait_ms);
        let behind = statements.count() as u64 >= self.rules.statements_unacknowledged_max
            || !channel.has_room_for_request();
        if self.block.time.get() >= due && !behind && self.unsettled_proxies().next().is_some() {
            self.settle();
        }
    }

    /// Opens or updates a proxy. The next settlement puts a new float into force.
    pub(super) fn take_merchant(&mut self, notice: &MerchantNotice) -> Option<()> {
        let (id, number) = (notice.account, self.proxies.len());
        self.registry.assets.get(&notice.asset)?;
        let opened = !self.proxies.contains_key(&id);
        let proxy = self.proxies.entry(id).or_insert_with(|| Proxy {
            number,
            asset: notice.asset,
            status: notice.status,
            float: notice.float,
            totals: Totals::default(),
            unsettled: false,
            asking: false,
            request: None,
            waiting: [].into(),
            last: Position::NONE,
        });
        let (before, float_changed) = (proxy.float, proxy.float != notice.float);
        (proxy.status, proxy.float) = (notice.status, notice.float);
        self.block.touched.insert(id);
        let needs_settling = float_changed || opened && notice.float.low_mark.get() > 0;
        if needs_settling && self.shape.keeps_floats {
            self.mark_unsettled(id);
        }
        if !opened {
            self.follow_mode(id, before, notice.float);
        }
        Some(())
    }

    fn unsettled_proxies(&self) -> impl Iterator<Item = AccountId> + '_ {
        self.proxies.iter().filter(|(_, proxy)| proxy.unsettled).map(|(id, _)| *id)
    }

    /// Sweeps from each changed proxy what it holds above its float, requests what the others lack,
    /// and sends the new totals.
    fn settle(&mut self) {
        self.floats.is_urgent &= self.settlement.series.is_some();
        let accounts = self.accounts_to_state();
        let rows = accounts.iter().filter_map(|id| self.sweep(*id)).collect();
        for id in accounts {
            if self.proxies.get(&id).is_some_and(|proxy| proxy.waiting.is_empty()) {
                self.ask_for_funds(id);
            }
        }
        let (settlement, block) = (&mut self.settlement, &self.block);
        let statement = Statement {
            epoch: settlement.epoch + 1,
            first_height: settlement.height.next(),
            last_height: block.height,
            time: block.time,
            previous: settlement.statement,
            rows,
        };
        settlement.epoch += 1;
        (settlement.height, settlement.time) = (block.height, block.time);
        settlement.statement = statement.hash();
        if let Some(channel) = self.channels.get_mut(&self.rules.hf_chain) {
            channel.send(Message::Statement(statement));
        }
    }

    /// The unsettled proxies after the last one of the previous statement, as many as a statement
    /// holds. When the end is reached, the remaining proxies have changed since the first statement
    /// of the series at the earliest.
    fn accounts_to_state(&mut self) -> Vec<AccountId> {
        let (all, series) = (self.unsettled_proxies().count(), self.settlement.series.take());
        let began = series.map_or(self.block.height, |(_, began)| began);
        let behind = |id: &AccountId| series.is_none_or(|(last, _)| *id > last);
        let accounts: Vec<_> = self.unsettled_proxies().filter(behind).collect();
        let stated: Vec<_> = accounts.iter().copied().take(STATEMENT_ROWS_MAX).collect();
        if stated.len() < accounts.len() {
            self.settlement.series = stated.last().map(|last| (*last, began));
        } else {
            self.settlement.unsettled_since = (stated.len() < all).then_some(began);
        }
        stated
    }

    /// Nothing is swept while refunds wait without a recall, or if the HF chain could not accept the amount.
    fn sweep(&mut self, id: AccountId) -> Option<StatementRow> {
        let hf_chain = self.rules.hf_chain;
        let (is_recalled, kept) = (self.is_recalled(id), self.kept_grant(id));
        let proxy = self.proxies.get_mut(&id)?;
        proxy.unsettled = false;
        let (asset, idle) = (proxy.asset, proxy.waiting.is_empty() || is_recalled);
        let float = if self.shape.keeps_floats { proxy.float.target.get() } else { 0 };
        let excess = proxy.totals.balance().saturating_sub(float.max(kept));
        let swept = idle && excess > 0 && self.owe(hf_chain, asset, excess);
        let proxy = self.proxies.get_mut(&id)?;
        proxy.totals.swept += if swept { excess } else { 0 };
        let counters = proxy.totals.counters();
        self.forget_borrowed(id);
        Some(StatementRow { account: id, asset, counters })
    }
}
