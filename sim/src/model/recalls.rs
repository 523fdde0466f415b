//! Recalls of a merchant's money, grants for exchanges and transactions, and the settlement interval.
//!
//! No run has enough merchants or claims to reach the limits of recalls, so they are left out.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::message::FundRequest;
use tributary_chain::operation::FloatPolicy;
use tributary_chain::set_rules::SetSettlement;
use tributary_chain::{AccountStatus, Message};
use tributary_types::{AccountId, Amount, ChainId, OutcomeCode, TimeMs};

use super::chain::{Chain, Refused};
use super::operations::check_right;
use super::rules::PROXY_TOTAL_MAX;

const RECALL_MS: u64 = 10_000;
const GRANT_KEPT_MS: u64 = 2_000;
const URGENT_INTERVAL_MS: u64 = 200;
const INTERVAL_MS_MAX: u64 = 30_000;

pub(crate) const RECALLED: FloatPolicy =
    FloatPolicy { target: Amount::ZERO, low_mark: Amount::new(1) };
pub(crate) const GRANTS_ONLY: FloatPolicy = FloatPolicy { low_mark: Amount::new(2), ..RECALLED };

#[derive(Debug, Clone, Default)]
pub(super) struct Floats {
    interval_ms: Option<u64>,
    pub(super) is_urgent: bool,
    refills: BTreeSet<AccountId>,
    grants: BTreeMap<AccountId, Grant>,
    /// The proxies that may have borrowed money.
    borrowed: BTreeSet<AccountId>,
    /// The rest is the HF chain's. Each marker is kept with whether it is the second one.
    marked: BTreeMap<ChainId, (AccountId, bool)>,
    recalls: BTreeMap<AccountId, Recall>,
    has_told_old_orders: bool,
}

#[derive(Debug, Clone, Copy, Default)]
struct Grant {
    claimed: u128,
    kept: u128,
    ceiling: Option<u128>,
    on_credit: bool,
    until: Option<TimeMs>,
}

#[derive(Debug, Clone, Default)]
struct Recall {
    /// Each with its end, and whether it is on credit.
    claims: Vec<(ChainId, Amount, TimeMs, bool)>,
    awaited: BTreeMap<ChainId, Awaited>,
    held_until: Option<TimeMs>,
}

#[derive(Debug, Clone, Copy)]
enum Awaited {
    /// The notice follows so many others of this block. The ledger may put more messages before it.
    Numbering(usize),
    Acknowledgement(u64),
    StatementAfter(u64),
}

pub(super) fn is_mode(float: FloatPolicy) -> bool {
    [RECALLED, GRANTS_ONLY].contains(&float)
}

/// The HF chain's side.
impl Chain {
    pub(crate) fn has_recall(&self, account: AccountId) -> bool {
        self.floats.recalls.contains_key(&account)
    }

    /// For a payment on the HF chain.
    pub(crate) fn recall_floats(&mut self, account: AccountId) {
        let (is_new, until) = (!self.has_recall(account), self.block.time.plus_ms(RECALL_MS));
        self.floats.recalls.entry(account).or_default().held_until = Some(until);
        if is_new {
            self.tell_float(account, None);
        }
    }

    /// Whether a claim is on credit; `None` for a marker or another request.
    pub(super) fn follow_markers(
        &mut self,
        source: ChainId,
        request: &FundRequest,
    ) -> Option<bool> {
        let marker = self.floats.marked.remove(&source).filter(|it| it.0 == request.account);
        if self.version().has_recalls && request.amount.is_zero() {
            self.floats.marked.insert(source, (request.account, marker.is_some()));
            return None;
        }
        marker.map(|(_, is_second)| is_second)
    }

    /// Returns whether the answer waits for a recall.
    pub(super) fn park_claim(
        &mut self,
        source: ChainId,
        request: &FundRequest,
        on_credit: bool,
    ) -> bool {
        let (account, amount) = (request.account, request.amount);
        if self.can_grant(source, account, amount)
            || self.merchants[&account].status == AccountStatus::Frozen
            || self.is_blocked(account)
        {
            return false;
        }
        let active = self.channels.keys().filter(|it| self.plan.is_active(**it));
        let used = active.filter(|it| !self.plan.is_unused(**it));
        let awaited = used.map(|it| (*it, Awaited::Numbering(self.new_notices(*it).len())));
        let awaited = awaited.collect();
        let recall = self.floats.recalls.entry(account).or_default();
        recall.awaited = awaited;
        recall.claims.push((source, amount, self.block.time.plus_ms(RECALL_MS), on_credit));
        self.tell_float(account, None);
        true
    }

    /// Runs when the messages of the block have their final numbers.
    pub(super) fn number_notices(&mut self) {
        let mut recalls = std::mem::take(&mut self.floats.recalls);
        for (chain, awaited) in recalls.values_mut().flat_map(|it| &mut it.awaited) {
            if let Awaited::Numbering(place) = *awaited
                && let Some(number) = self.new_notices(*chain).get(place)
            {
                *awaited = Awaited::Acknowledgement(*number);
            }
        }
        self.floats.recalls = recalls;
    }

    /// The numbers of this block's notices to a chain.
    fn new_notices(&self, chain: ChainId) -> Vec<u64> {
        let Some(channel) = self.channels.get(&chain) else { return Vec::new() };
        let before = self.block.sent_before.get(&chain).copied().unwrap_or(0);
        let new = (channel.acknowledged() + 1..).zip(&channel.kept).filter(|it| it.0 > before);
        new.filter(|it| matches!(it.1.message, Message::Merchant(_))).map(|it| it.0).collect()
    }

    pub(super) fn serve_claims(&mut self) {
        for (account, mut recall) in self.floats.recalls.clone() {
            self.answer_claims(account, &mut recall);
            if recall.claims.is_empty() && recall.held_until <= Some(self.block.time) {
                self.floats.recalls.remove(&account);
                self.tell_float(account, None);
            } else {
                self.floats.recalls.insert(account, recall);
            }
        }
        if self.version().has_recalls && !self.floats.has_told_old_orders {
            self.floats.has_told_old_orders = true;
            let mut ordered: Vec<_> = self.merchants.keys().copied().collect();
            ordered.retain(|it| self.is_blocked(*it) || self.blocked_amount(*it) > 0);
            ordered.into_iter().for_each(|account| self.tell_float(account, None));
        }
    }

    /// A claim gets all, or waits until its time is up or all money is home.
    fn answer_claims(&mut self, account: AccountId, recall: &mut Recall) {
        recall.claims.retain(|it| self.plan.is_active(it.0));
        recall.awaited.retain(|chain, _| self.plan.is_active(*chain));
        recall.claims.retain(|&(chain, amount, until, on_credit)| {
            let is_paid = self.can_grant(chain, account, amount);
            if !is_paid && self.block.time < until {
                return true;
            }
            self.block.seen.push(if is_paid { "recall: paid" } else { "recall: timed out" });
            self.send_fund(chain, account, amount, on_credit);
            false
        });
        if recall.claims.is_empty() {
            return;
        }
        recall.awaited.retain(|chain, awaited| {
            let epoch = self.merchants[&account].chains.get(chain).map_or(0, |it| it.epoch);
            let heard = self.channels[chain].acknowledged();
            if matches!(*awaited, Awaited::Acknowledgement(number) if number <= heard) {
                *awaited = Awaited::StatementAfter(epoch);
                self.tell_float(account, Some(*chain));
            }
            !matches!(*awaited, Awaited::StatementAfter(before) if before < epoch)
        });
        while recall.awaited.is_empty() && !recall.claims.is_empty() && self.is_all_home(account) {
            let (chain, amount, _, on_credit) = recall.claims.remove(0);
            self.block.seen.push("recall: refused");
            self.send_fund(chain, account, amount, on_credit);
        }
    }

    fn is_all_home(&self, account: AccountId) -> bool {
        let mut proxies = self.merchants[&account].chains.values();
        proxies.all(|it| it.totals.received + it.funds_sent == it.totals.refunded + it.totals.swept)
    }

    fn can_grant(&self, chain: ChainId, account: AccountId, amount: Amount) -> bool {
        let merchant = &self.merchants[&account];
        let room = PROXY_TOTAL_MAX - merchant.chains.get(&chain).map_or(0, |it| it.funds_sent);
        amount.get() <= self.surplus(account).min(room)
    }

    /// To all active chains, or `only` to one.
    fn tell_float(&mut self, account: AccountId, only: Option<ChainId>) {
        let notice = self.notice_of_merchant(account, &self.merchants[&account]);
        for (chain, channel) in &mut self.channels {
            if self.plan.is_active(*chain) && only.is_none_or(|it| it == *chain) {
                channel.send(Message::Merchant(notice));
            }
        }
    }
}

/// A user chain's side.
impl Chain {
    pub(super) fn set_settlement(
        &mut self,
        has_right: bool,
        set: SetSettlement,
    ) -> Result<(), Refused> {
        if !self.version().has_recalls {
            return Err(OutcomeCode::Malformed.into());
        }
        if set.chain != self.id {
            return Err(OutcomeCode::WrongChain.into());
        }
        check_right(has_right)?;
        if !(1..=INTERVAL_MS_MAX).contains(&set.interval_ms) {
            return Err(OutcomeCode::Malformed.into());
        }
        self.floats.interval_ms = Some(set.interval_ms);
        Ok(())
    }

    pub(super) fn interval_ms(&self) -> u64 {
        let usual = self.floats.interval_ms.unwrap_or(self.rules.settlement_interval_ms);
        if self.floats.is_urgent { usual.min(URGENT_INTERVAL_MS) } else { usual }
    }

    pub(super) fn is_recalled(&self, id: AccountId) -> bool {
        self.version().has_recalls && self.proxies.get(&id).is_some_and(|it| is_mode(it.float))
    }

    pub(super) fn is_grants_only(&self, id: AccountId) -> bool {
        self.is_recalled(id) && self.proxies[&id].float == GRANTS_ONLY
            || self.floats.borrowed.contains(&id)
    }

    pub(super) fn kept_grant(&self, id: AccountId) -> u128 {
        self.floats.grants.get(&id).map_or(0, |it| it.kept)
    }

    /// A grant on credit serves only a payment of its amount that asks for credit.
    pub(crate) fn lacks_grant(&self, id: AccountId, amount: u128, on_credit: bool) -> bool {
        let grant = self
            .floats
            .grants
            .get(&id)
            .filter(|it| !it.on_credit || on_credit && it.kept == amount);
        self.is_grants_only(id) && grant.map_or(0, |it| it.kept) < amount
    }

    /// Whether a different claim is open or unspent, and cannot be displaced.
    pub(super) fn is_taken(&self, id: AccountId, amount: u128, on_credit: bool) -> bool {
        let grant = self.floats.grants.get(&id);
        let firm = grant.filter(|it| it.on_credit || self.is_grants_only(id));
        let unspent = firm.filter(|it| it.until.is_none() || it.kept == it.claimed);
        unspent.is_some_and(|it| it.claimed != amount || it.on_credit != on_credit)
    }

    /// Whether the last answer shows that this claim would fail.
    pub(super) fn is_exhausted(&self, id: AccountId, amount: u128, on_credit: bool) -> bool {
        let grant = self
            .floats
            .grants
            .get(&id)
            .filter(|it| !on_credit || it.on_credit && it.claimed <= amount);
        grant.and_then(|it| it.ceiling).is_some_and(|most| most < amount)
    }

    /// After a sweep.
    pub(super) fn forget_borrowed(&mut self, id: AccountId) {
        let proxy = &self.proxies[&id];
        let own = self.floats.grants.get(&id).filter(|it| !it.on_credit).map_or(0, |it| it.kept);
        if proxy.totals.balance() <= proxy.float.target.get().max(own) {
            self.floats.borrowed.remove(&id);
        }
    }

    pub(super) fn hurry_if_recalled(&mut self, id: AccountId) {
        if self.is_recalled(id) {
            self.mark_unsettled(id);
            self.floats.is_urgent = true;
        }
    }

    pub(super) fn follow_mode(&mut self, id: AccountId, before: FloatPolicy, now: FloatPolicy) {
        self.hurry_if_recalled(id);
        if now == GRANTS_ONLY && before != now {
            self.floats.grants.entry(id).and_modify(|it| it.kept = 0);
        }
        if self.version().has_recalls && is_mode(before) && !now.target.is_zero() {
            self.floats.refills.insert(id);
        }
    }

    pub(crate) fn claim(&mut self, id: AccountId, amount: u128, on_credit: bool) {
        let displaces =
            self.floats.grants.get(&id).is_some_and(|it| {
                it.kept == it.claimed && (it.on_credit || self.is_grants_only(id))
            });
        let may_claim =
            self.version().has_recalls && !displaces && !self.is_exhausted(id, amount, on_credit);
        let markers = 1 + usize::from(on_credit);
        if may_claim && self.proxies[&id].is_idle() && self.send_request(id, amount, markers) {
            self.floats.grants.insert(id, Grant { claimed: amount, on_credit, ..Grant::default() });
        } else {
            self.ask_for_float(id);
        }
    }

    /// Returns the part of a grant that waiting refunds may use.
    pub(super) fn keep_grant(&mut self, id: AccountId, asked: u128, granted: u128) -> u128 {
        let open = self.floats.grants.get_mut(&id).filter(|it| it.until.is_none());
        let Some(grant) = open else { return granted };
        let (kept, ceiling) = if granted < asked { (0, Some(granted)) } else { (granted, None) };
        *grant =
            Grant { kept, ceiling, until: Some(self.block.time.plus_ms(GRANT_KEPT_MS)), ..*grant };
        if grant.on_credit && kept > 0 && self.proxies[&id].float.target.is_zero() {
            self.floats.borrowed.insert(id);
        }
        self.floats.refills.insert(id);
        granted - kept
    }

    pub(crate) fn spend_grant(&mut self, id: AccountId, amount: u128) {
        if let Some(grant) = self.floats.grants.get_mut(&id) {
            grant.kept = grant.kept.saturating_sub(amount);
            self.hurry_if_recalled(id);
        }
    }

    pub(super) fn expire_grants(&mut self) {
        for (id, grant) in self.floats.grants.clone() {
            if grant.until.is_some_and(|until| until <= self.block.time) {
                self.floats.grants.remove(&id);
                self.mark_unsettled(id);
                self.hurry_if_recalled(id);
            }
        }
    }

    pub(super) fn refill_floats(&mut self) {
        for id in std::mem::take(&mut self.floats.refills) {
            let keeps_floats = self.shape.keeps_floats;
            if !self.may_request_funds() || keeps_floats && !self.proxies[&id].is_idle() {
                self.floats.refills.insert(id);
            } else if keeps_floats {
                self.ask_for_float(id);
            }
        }
    }
}
