//! Settlement sweeps money from the proxies and reports their totals to the HF chain.
//!
//! It is part of execution and depends only on the chain's history, not on a leader. (chain, epoch)
//! identifies a settlement. Statements are cumulative. So when too many are unacknowledged, the
//! chain waits, and the next statement covers the time since the last.
//!
//! If more proxies have changed than fit one statement, a settlement is a *series* of statements in
//! successive blocks. A series goes through all accounts once, ascending. The settlement interval
//! starts at the last statement of the series.

use std::collections::{BTreeMap, VecDeque};

use tributary_chain::message::{STATEMENT_ROWS_MAX, Statement, StatementRow};
use tributary_chain::{Message, Outbox};
use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_list, encode_list};
use tributary_types::{AccountId, Amount, AssetId, BlockHeight, Hash, TimeMs, canonical};

use crate::books::CarriedMoney;
use crate::execute::block::Block;
use crate::limits::{ASSETS_MAX, STATEMENTS_UNACKNOWLEDGED_MAX, URGENT_INTERVAL_MS};
use crate::state::Core;
use crate::user::UserChain;
use crate::view::SettlementStatus;

/// The progress of a user chain's settlements.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Settlement {
    /// Number of the last settlement; 0 before the first.
    pub(crate) epoch: u64,
    /// The block of the last settlement.
    pub(crate) height: BlockHeight,
    /// The time of the last settlement, or of the genesis before the first.
    pub(crate) time: TimeMs,
    /// The hash of the last statement; zero before the first.
    pub(crate) statement: Hash,
    /// The unfinished series, if there is one.
    pub(crate) series: Option<Series>,
    /// The oldest block with a change that is in no statement yet, or an earlier block.
    pub(crate) unsettled_since: Option<BlockHeight>,
    /// Statements that the HF chain has not acknowledged, oldest first.
    pub(crate) unacknowledged: VecDeque<SentStatement>,
}

/// A settlement of several statements, not all of them sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Series {
    /// The block of the first statement. The series covers all changes before it.
    pub(crate) began: BlockHeight,
    /// The last account that the series has covered. It continues after this one.
    pub(crate) resume_after: AccountId,
}
canonical!(Series { began: BlockHeight, resume_after: AccountId });

/// The money of one asset that a settlement sweeps.
struct Swept {
    /// The account with the debt to the HF chain, if the asset is registered.
    control: Option<u32>,
    sum: Amount,
}

/// An unacknowledged statement, and its money.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SentStatement {
    /// The number of its message in the channel.
    pub(crate) sequence: u64,
    /// The swept amounts, ascending by asset.
    pub(crate) swept: Vec<(AssetId, Amount)>,
}
canonical!(SentStatement { sequence: u64, swept: Vec<(AssetId, Amount)> });

impl Settlement {
    pub(crate) const fn new(created: TimeMs) -> Self {
        Self {
            epoch: 0,
            height: BlockHeight::new(0),
            time: created,
            statement: Hash::ZERO,
            series: None,
            unsettled_since: None,
            unacknowledged: VecDeque::new(),
        }
    }
}

impl UserChain {
    /// The block time from which a settlement is due. `None` if nothing is unsettled or the HF
    /// chain must acknowledge first.
    pub(crate) fn settlement_due(&self, core: &Core) -> Option<TimeMs> {
        let settlement = self.settlement.get();
        let acknowledged = core.channels.outbox(core.rules.hf_chain);
        let acknowledged = acknowledged.map_or(0, Outbox::acknowledged_sequence);
        let unacknowledged = settlement.unacknowledged.iter();
        let unacknowledged =
            unacknowledged.filter(|sent| sent.sequence > acknowledged).count() as u64;
        let blocked = unacknowledged >= core.rules.parameters.statements_unacknowledged_max
            || !core.channels.can_send_request(core.rules.hf_chain);
        let longest_ms = if core.floats.get().is_urgent { URGENT_INTERVAL_MS } else { u64::MAX };
        let interval_ms = core.settlement_interval_ms().min(longest_ms);
        let wait_ms = if settlement.series.is_some() { 0 } else { interval_ms };
        let due = settlement.time.plus_ms(wait_ms);
        (!self.unsettled.is_empty() && !blocked).then_some(due)
    }

    pub(crate) fn settle_if_due(&mut self, core: &mut Core, block: &Block) {
        self.drop_acknowledged(core);
        if self.settlement_due(core).is_some_and(|due| block.time >= due) {
            self.settle(core, block);
        }
    }

    pub(crate) fn settlement_status(&self, core: &Core) -> SettlementStatus {
        let settlement = self.settlement.get();
        let outbox = core.channels.outbox(core.rules.hf_chain);
        SettlementStatus {
            unsettled_since: settlement.unsettled_since,
            unsettled_rows: self.unsettled.len() as u64,
            last_epoch: settlement.epoch,
            last_statement_height: settlement.height,
            sent_sequence_to_hf: outbox.map_or(0, Outbox::sent_sequence),
        }
    }

    /// The money in unacknowledged statements, in order.
    pub(crate) fn unacknowledged_money(&self) -> impl Iterator<Item = CarriedMoney> + '_ {
        self.settlement.get().unacknowledged.iter().flat_map(|sent| {
            let sequence = sent.sequence;
            let swept = sent.swept.iter();
            swept.map(move |(asset, amount)| CarriedMoney {
                sequence,
                asset: *asset,
                amount: *amount,
            })
        })
    }

    fn settle(&mut self, core: &mut Core, block: &Block) {
        // An open series may have passed the urgent proxy already.
        if core.floats.get().is_urgent && self.settlement.get().series.is_none() {
            core.floats.change().is_urgent = false;
        }
        let numbers = self.take_rows(block);
        let mut swept = BTreeMap::new();
        let mut rows = Vec::with_capacity(numbers.len());
        let mut short_of_money = Vec::new();
        for (place, number) in numbers.iter().enumerate() {
            self.proxies.prefetch_ahead(&numbers, place);
            rows.push(self.sweep(core, *number, &mut swept));
            if self.proxies.row(*number).waiting.is_none() && self.needs_request(core, *number) {
                short_of_money.push(*number);
            }
        }
        for number in short_of_money {
            self.request_funds(core, number);
        }
        self.send_statement(core, block, rows, swept);
    }

    /// The proxies of the next statement, ascending by account.
    fn take_rows(&mut self, block: &Block) -> Vec<u32> {
        let settlement = self.settlement.change();
        let series = settlement.series.take();
        let began = series.map_or(block.height, |series| series.began);
        let resumed = series.map(|series| series.resume_after);
        let (rows, is_more) = self.unsettled.take_after(resumed, STATEMENT_ROWS_MAX, &self.proxies);
        if is_more {
            let last = rows.last().map(|number| self.proxies.row(*number).id);
            settlement.series = last.map(|resume_after| Series { began, resume_after });
        } else if self.unsettled.is_empty() {
            settlement.unsettled_since = None;
        } else {
            // These proxies changed after the series had passed them.
            settlement.unsettled_since = Some(began);
        }
        rows
    }

    /// Sweeps the money above a proxy's float target, or nothing while refunds wait, unless it is
    /// recalled. Returns the proxy's row for the statement.
    fn sweep(
        &mut self,
        core: &mut Core,
        number: u32,
        swept: &mut BTreeMap<AssetId, Swept>,
    ) -> StatementRow {
        let proxy = self.proxies.row_mut(number);
        proxy.unsettled = false;
        let (account, asset) = (proxy.id, proxy.asset);
        let target = if core.shape.keeps_floats() { proxy.float.target } else { Amount::ZERO };
        let target = target.max(core.floats.get().kept(account));
        let excess = proxy.balance().checked_sub(target).unwrap_or(Amount::ZERO);
        if (proxy.waiting.is_none() || core.is_recalled(proxy)) && !excess.is_zero() {
            let hf_chain = core.rules.hf_chain;
            let swept = swept.entry(asset).or_insert_with(|| Swept {
                control: core.control(hf_chain, asset),
                sum: Amount::ZERO,
            });
            // Money that would overflow a total stays in the proxy.
            let counters = proxy.after_sweep(excess);
            let sum = swept.sum.checked_add(excess);
            if let (Some(control), Some(counters), Some(sum)) = (swept.control, counters, sum)
                && let Some(owed) = core.accounts.row(control).after_owing(excess)
            {
                proxy.counters = counters;
                core.accounts.row_mut(control).set_totals(owed);
                swept.sum = sum;
            }
        }
        core.end_borrowing(proxy);
        StatementRow { account, asset, counters: proxy.counters }
    }

    /// Sends a statement to the HF chain.
    fn send_statement(
        &mut self,
        core: &mut Core,
        block: &Block,
        rows: Vec<StatementRow>,
        swept: BTreeMap<AssetId, Swept>,
    ) {
        let settlement = self.settlement.change();
        let statement = Statement {
            epoch: settlement.epoch + 1,
            first_height: settlement.height.next(),
            last_height: block.height,
            time: block.time,
            previous: settlement.statement,
            rows,
        };
        settlement.epoch = statement.epoch;
        settlement.height = block.height;
        settlement.time = block.time;
        settlement.statement = statement.hash();
        let hf_chain = core.rules.hf_chain;
        core.channels.send(hf_chain, Message::Statement(statement));
        let sequence = core.channels.outbox(hf_chain).map_or(0, Outbox::sent_sequence);
        let swept = swept.into_iter().map(|(asset, swept)| (asset, swept.sum));
        let swept = swept.filter(|(_, sum)| !sum.is_zero()).collect();
        settlement.unacknowledged.push_back(SentStatement { sequence, swept });
    }

    fn drop_acknowledged(&mut self, core: &Core) {
        let outbox = core.channels.outbox(core.rules.hf_chain);
        let acknowledged = outbox.map_or(0, Outbox::acknowledged_sequence);
        let is_acknowledged = |sent: &SentStatement| sent.sequence <= acknowledged;
        while self.settlement.get().unacknowledged.front().is_some_and(is_acknowledged) {
            self.settlement.change().unacknowledged.pop_front();
        }
    }
}

impl Encode for Settlement {
    fn encode(&self, out: &mut Vec<u8>) {
        self.epoch.encode(out);
        self.height.encode(out);
        self.time.encode(out);
        self.statement.encode(out);
        self.series.encode(out);
        self.unsettled_since.encode(out);
        encode_list(&self.unacknowledged.iter().cloned().collect::<Vec<_>>(), out);
    }
}

impl Decode for Settlement {
    const BYTES_MIN: usize = 8 + 8 + 8 + 32 + 1 + 1 + 4;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let statements_max = usize::try_from(STATEMENTS_UNACKNOWLEDGED_MAX).unwrap_or(usize::MAX);
        let settlement = Self {
            epoch: u64::decode(reader)?,
            height: BlockHeight::decode(reader)?,
            time: TimeMs::decode(reader)?,
            statement: Hash::decode(reader)?,
            series: Option::decode(reader)?,
            unsettled_since: Option::decode(reader)?,
            unacknowledged: decode_list(reader, "statements", statements_max)?.into(),
        };
        let assets = settlement.unacknowledged.iter().map(|sent: &SentStatement| sent.swept.len());
        match assets.max() {
            Some(found) if found > ASSETS_MAX => {
                Err(DecodeError::TooMany { what: "swept assets", found, limit: ASSETS_MAX })
            }
            _ => Ok(settlement),
        }
    }
}
