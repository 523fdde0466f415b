//! Applies messages of user chains on the HF chain: credits statements and replies to fund
//! requests.
//!
//! All rows of a statement are checked before any row is applied. A statement that fails a check
//! proves that its source's quorum is faulty, and is not applied at all.

use std::collections::BTreeMap;

use tributary_chain::message::{Fund, FundRequest, Statement, StatementRow};
use tributary_chain::{AccountStatus, Counters, Message};
use tributary_types::{Amount, AssetId, ChainId};

use crate::collections::table::ROWS_AHEAD;
use crate::execute::block::Block;
use crate::hf::{HfChain, LastStatement};
use crate::limits::PROXY_TOTAL_MAX;
use crate::refusal::RuleBroken;
use crate::state::Core;
use crate::state::account::ControlTotals;
use crate::state::merchant::Merchant;

/// A merchant's new totals after one checked row.
struct Credited {
    merchant: u32,
    credits: Amount,
    received: Amount,
    refunded: Amount,
    payments: u64,
}

impl HfChain {
    /// Applies one message of a user chain. The caller handles those about validators and the shape.
    ///
    /// # Errors
    /// [`RuleBroken`]. Then nothing is changed.
    pub(crate) fn receive(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        source: ChainId,
        message: &Message,
    ) -> Result<(), RuleBroken> {
        match message {
            Message::Statement(statement) => self.credit_statement(core, source, statement),
            Message::FundRequest(request) => self.answer_fund_request(core, block, source, request),
            _ => Err(RuleBroken("message that user chains never send to the HF chain")),
        }
    }

    /// Credits every merchant of a statement with the difference to its last known counters.
    fn credit_statement(
        &mut self,
        core: &mut Core,
        source: ChainId,
        statement: &Statement,
    ) -> Result<(), RuleBroken> {
        let last = self.last_statements.get().0.get(&source).copied();
        let last = last.ok_or(RuleBroken("statement from a chain that is not a user chain"))?;
        // A statement's `epoch` is its sequence number on its chain, unrelated to the epoch of a restore.
        if statement.epoch != last.epoch + 1 || statement.previous != last.statement {
            return Err(RuleBroken("statement that does not follow the previous one"));
        }
        if statement.rows.windows(2).any(|pair| pair[0].account >= pair[1].account) {
            return Err(RuleBroken("statement whose rows do not ascend"));
        }
        let mut swept = BTreeMap::new();
        let mut credited = Vec::with_capacity(statement.rows.len());
        let row_hints = self.merchants.row_hints(statement.rows.iter().map(|row| row.account));
        for (row, row_hint) in statement.rows.iter().zip(row_hints) {
            credited.push(self.check_row(source, row, row_hint, &mut swept)?);
        }
        let control = check_swept(core, source, &swept)?;
        for (number, totals) in control {
            core.accounts.row_mut(number).set_totals(totals);
        }
        // Such a chain answers recalls too. Readers ask every chain that a merchant lists.
        let is_unused = core.rules.version.has_recalls && core.is_unused(source);
        for (place, (row, change)) in statement.rows.iter().zip(&credited).enumerate() {
            if is_unused && row.counters == Counters::default() {
                continue;
            }
            if let Some(later) = credited.get(place + ROWS_AHEAD) {
                self.merchants.prefetch(later.merchant);
            }
            let merchant = self.merchants.row_mut(change.merchant);
            change.apply(merchant, source, statement, row.counters);
            core.note_income(change.merchant, row.account);
        }
        let last = LastStatement { epoch: statement.epoch, statement: statement.hash() };
        self.last_statements.change().0.insert(source, last);
        Ok(())
    }

    fn check_row(
        &self,
        source: ChainId,
        row: &StatementRow,
        row_hint: Option<u32>,
        swept: &mut BTreeMap<AssetId, Amount>,
    ) -> Result<Credited, RuleBroken> {
        let merchant = self.merchants.find_with_hint(row.account, row_hint);
        let number = merchant.ok_or(RuleBroken("row of an unknown merchant"))?;
        let merchant = self.merchants.row(number);
        if merchant.asset != row.asset {
            return Err(RuleBroken("row with another asset than the merchant's"));
        }
        let counters = row.counters;
        let known = merchant.chain(source);
        let last = known.map(|chain| chain.counters).unwrap_or_default();
        let funds_sent = known.map_or(Amount::ZERO, |chain| chain.funds_sent);
        counters.balance().ok_or(RuleBroken("row with a negative balance"))?;
        if !counters.is_successor_of(&last) {
            return Err(RuleBroken("row with a counter that shrank"));
        }
        if counters.funded > funds_sent {
            return Err(RuleBroken("row with more money from the HF chain than was sent"));
        }
        if counters.received.get() > PROXY_TOTAL_MAX {
            return Err(RuleBroken("row with more money than a proxy may receive"));
        }
        let grown = |now: Amount, before: Amount| now.checked_sub(before).unwrap_or_default();
        let delta = grown(counters.swept, last.swept);
        let overflow = RuleBroken("row that overflows the merchant's totals");
        let add = |total: Amount, more: Amount| total.checked_add(more).ok_or(overflow);
        let sum = swept.entry(row.asset).or_insert(Amount::ZERO);
        *sum = add(*sum, delta)?;
        let payments = merchant.payments.checked_add(counters.payments - last.payments);
        Ok(Credited {
            merchant: number,
            credits: add(merchant.credits, delta)?,
            received: add(merchant.received, grown(counters.received, last.received))?,
            refunded: add(merchant.refunded, grown(counters.refunded, last.refunded))?,
            payments: payments.ok_or(overflow)?,
        })
    }

    /// Every request gets one reply. Only that to a claim may come later.
    fn answer_fund_request(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        source: ChainId,
        request: &FundRequest,
    ) -> Result<(), RuleBroken> {
        let merchant = self.merchants.find(request.account);
        let number = merchant.ok_or(RuleBroken("request for an unknown merchant"))?;
        let merchant = self.merchants.row(number);
        if merchant.asset != request.asset {
            return Err(RuleBroken("request for another asset than the merchant's"));
        }
        if !core.channels.can_send_reply(source) {
            return Err(RuleBroken("too many unanswered requests"));
        }
        let claim = core.follow_markers(source, request);
        let (proxy, wanted) = ((source, number), (request.amount, claim == Some(true)));
        let is_parked = claim.is_some() && self.park_claim(core, proxy, wanted, block.time);
        if !is_parked {
            self.send_fund(core, block, proxy, wanted);
        }
        Ok(())
    }

    /// Grants as much as the merchant can pay, or all if it borrows the rest. The outbox must have room
    /// for a reply.
    pub(super) fn send_fund(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        (to, number): (ChainId, u32),
        (requested, on_credit): (Amount, bool),
    ) {
        let (merchant, own) =
            (self.merchants.row(number), self.grantable(core, to, number, requested));
        let is_lent = on_credit
            && own < requested
            && merchant.status == AccountStatus::Open
            && requested <= room_of_proxy(merchant, to)
            && self.lend_for_claim(core, block, number, requested).is_some();
        let granted = self.grant(core, to, number, if is_lent { requested } else { own });
        let Merchant { id: account, asset, .. } = *self.merchants.row(number);
        core.channels.send(to, Message::Fund(Fund { account, asset, requested, granted }));
    }

    pub(super) fn grantable(
        &self,
        core: &Core,
        to: ChainId,
        number: u32,
        requested: Amount,
    ) -> Amount {
        let merchant = self.merchants.row(number);
        let room = room_of_proxy(merchant, to);
        let available = core.compliance.restrictions.unblocked(merchant.id, merchant.available());
        let available = core.credit.surplus(merchant.id, available);
        requested.min(available).min(room)
    }

    /// Moves money that the merchant has into the control account, and returns the amount. A frozen
    /// merchant pays nothing.
    fn grant(&mut self, core: &mut Core, source: ChainId, number: u32, granted: Amount) -> Amount {
        let merchant = self.merchants.row(number);
        let sent = merchant.chain(source).map_or(Amount::ZERO, |chain| chain.funds_sent);
        let debits = merchant.debits.checked_add(granted);
        let control = core.control(source, merchant.asset);
        let owed = control.and_then(|control| core.accounts.row(control).after_owing(granted));
        let (Some(control), Some(owed), Some(debits), Some(sent), false, false) = (
            control,
            owed,
            debits,
            sent.checked_add(granted),
            granted.is_zero(),
            merchant.status == AccountStatus::Frozen,
        ) else {
            return Amount::ZERO;
        };
        core.accounts.row_mut(control).set_totals(owed);
        let merchant = self.merchants.row_mut(number);
        merchant.debits = debits;
        merchant.chain_mut(source).funds_sent = sent;
        granted
    }
}

impl Credited {
    fn apply(
        &self,
        merchant: &mut Merchant,
        source: ChainId,
        statement: &Statement,
        counters: Counters,
    ) {
        merchant.credits = self.credits;
        merchant.received = self.received;
        merchant.refunded = self.refunded;
        merchant.payments = self.payments;
        let chain = merchant.chain_mut(source);
        chain.counters = counters;
        chain.epoch = statement.epoch;
        chain.as_of_height = statement.last_height;
        chain.as_of_time = statement.time;
    }
}

/// How much more the merchant's proxy on that chain can be sent.
fn room_of_proxy(merchant: &Merchant, chain: ChainId) -> Amount {
    let sent = merchant.chain(chain).map_or(Amount::ZERO, |it| it.funds_sent);
    Amount::new(PROXY_TOTAL_MAX).checked_sub(sent).unwrap_or_default()
}

/// The new totals of the control accounts after a statement.
fn check_swept(
    core: &Core,
    source: ChainId,
    swept: &BTreeMap<AssetId, Amount>,
) -> Result<Vec<(u32, ControlTotals)>, RuleBroken> {
    let overflow = RuleBroken("statement that overflows the control account");
    let unknown = RuleBroken("statement with an unregistered asset");
    let totals = |(asset, amount): (&AssetId, &Amount)| {
        let control = core.control(source, *asset).ok_or(unknown)?;
        let totals = core.accounts.row(control).after_being_owed(*amount).ok_or(overflow)?;
        Ok((control, totals))
    };
    swept.iter().map(totals).collect()
}
