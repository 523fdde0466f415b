//! Applies the orders in force.
//!
//! A customer's payments all pass its one chain. A merchant's do not, so the HF chain tells the user chains that a
//! blocked merchant is frozen. Under any order in force it also tells them that the merchant has no float. So its
//! money comes back to the HF chain, which alone blocks and seizes amounts.
//! From version 9 of the rules on, its proxies also pay only what the HF chain grants.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};

use serde::{Deserialize, Serialize};
use tributary_chain::message::MerchantNotice;
use tributary_chain::operation::FloatPolicy;
use tributary_chain::regulator::Measure;
use tributary_chain::{AccountStatus, Message};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, OutcomeCode, Slot};

use super::legal_orders::of_account;
use super::{Compliance, ExecutedOrder};
use crate::hf::HfChain;
use crate::limits::UNANNOUNCED_MAX;
use crate::refusal::{Refusal, ensure};
use crate::state::Core;
use crate::state::merchant::Merchant;
use crate::state::proxy::{GRANTS_ONLY, RECALLED};

/// What all orders in force about one account come to.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restriction {
    pub is_blocked: bool,
    /// The account can pay only what it has above this.
    pub amount: Amount,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Restrictions {
    /// None is the default.
    by_account: BTreeMap<AccountId, Restriction>,
    /// One bit for each slot that has ever had one. Payments of other slots read only this.
    slots: Vec<u64>,
}

impl Restriction {
    /// What the account can pay of this money.
    #[must_use]
    pub fn unblocked(self, money: Amount) -> Amount {
        money.checked_sub(self.amount).filter(|_| !self.is_blocked).unwrap_or_default()
    }

    pub(super) fn of<'a>(orders: impl Iterator<Item = &'a ExecutedOrder>) -> Self {
        orders.filter(|it| it.is_in_force()).fold(Self::default(), |sum, it| {
            match it.order.measure {
                Measure::BlockAmount(more) => {
                    Self { amount: Amount::new(sum.amount.get().saturating_add(more.get())), ..sum }
                }
                _ => Self { is_blocked: true, ..sum },
            }
        })
    }
}

impl Restrictions {
    #[inline(always)]
    pub(crate) fn are_none(&self) -> bool {
        self.slots.is_empty()
    }

    #[inline(always)]
    pub(crate) fn of(&self, account: AccountId) -> Option<Restriction> {
        let slot = usize::from(account.slot_field());
        let has_slot = self.slots.get(slot / 64).is_some_and(|word| word >> (slot % 64) & 1 == 1);
        if has_slot { self.by_account.get(&account).copied() } else { None }
    }

    pub(crate) fn unblocked(&self, account: AccountId, money: Amount) -> Amount {
        self.of(account).map_or(money, |restriction| restriction.unblocked(money))
    }

    /// The next restricted account, or the first.
    pub(crate) fn next_after(&self, account: Option<AccountId>) -> Option<AccountId> {
        let range = (account.map_or(Unbounded, Excluded), Unbounded);
        self.by_account.range(range).next().map(|(next, _)| *next)
    }

    /// A blocked account counts as frozen, so the other party does not learn of the order.
    #[inline(never)]
    pub(crate) fn check(&self, payment: &Payment) -> Result<(), Refusal> {
        let is_free = |account| self.of(account).is_none_or(|it| !it.is_blocked);
        ensure(is_free(payment.debit), OutcomeCode::DebitAccountFrozen)?;
        ensure(is_free(payment.credit), OutcomeCode::CreditAccountFrozen)
    }

    /// An account stays open while an order is in force.
    pub(crate) fn check_status(
        &self,
        account: AccountId,
        new: AccountStatus,
    ) -> Result<(), Refusal> {
        ensure(
            new != AccountStatus::Closed || self.of(account).is_none(),
            OutcomeCode::AccountNotEmpty,
        )
    }

    fn set(&mut self, account: AccountId, restriction: Restriction) {
        if restriction == Restriction::default() {
            self.by_account.remove(&account);
        } else {
            let slot = usize::from(account.slot_field() % Slot::COUNT);
            self.slots.resize(usize::from(Slot::COUNT) / 64, 0);
            self.slots[slot / 64] |= 1 << (slot % 64);
            self.by_account.insert(account, restriction);
        }
        if self.by_account.is_empty() {
            self.slots.clear();
        }
    }
}

impl Compliance {
    pub(super) fn derive_restriction(&mut self, account: AccountId) {
        self.restrictions.set(account, Restriction::of(self.orders.range(of_account(account))));
    }

    /// After a restore.
    pub(crate) fn derive_restrictions(&mut self) {
        self.restrictions = self.derived_restrictions();
    }

    pub(super) fn are_restrictions_consistent(&self) -> bool {
        let derived = self.derived_restrictions().by_account;
        derived == self.restrictions.by_account
            && derived.iter().all(|(account, it)| self.restrictions.of(*account) == Some(*it))
    }

    fn derived_restrictions(&self) -> Restrictions {
        let mut derived = Restrictions::default();
        for account in self.orders.iter().filter(|it| it.is_in_force()).map(|it| it.order.account) {
            if derived.of(account).is_none() {
                derived.set(account, Restriction::of(self.orders.range(of_account(account))));
            }
        }
        derived
    }
}

impl Core {
    /// What the user chains are told of a merchant. A closed one cannot be frozen, and gets no money instead.
    pub(crate) fn notice_of(&self, merchant: &Merchant) -> MerchantNotice {
        let Merchant { id: account, asset, status, float, .. } = *merchant;
        let Some(restriction) = self.compliance.restrictions.of(account) else {
            let float = if self.recalls.get().find(account).is_ok() { RECALLED } else { float };
            return MerchantNotice { account, asset, status, float };
        };
        let is_frozen = restriction.is_blocked && status == AccountStatus::Open;
        let status = if is_frozen { AccountStatus::Frozen } else { status };
        let has_recalls = self.rules.version.has_recalls;
        let float = if has_recalls { GRANTS_ONLY } else { FloatPolicy::default() };
        MerchantNotice { account, asset, status, float }
    }

    pub(crate) fn check_room_to_announce(&self) -> Result<(), Refusal> {
        let waiting = self.compliance.in_force.get().unannounced.len();
        ensure(waiting < UNANNOUNCED_MAX, OutcomeCode::LimitReached)
    }

    /// A chain that is down must not keep an order from the others. It hears of it once its outbox has room.
    pub(crate) fn announce_where_possible(&mut self, notice: MerchantNotice) {
        let (ready, full): (Vec<_>, Vec<_>) =
            self.active_chains().into_iter().partition(|it| self.channels.can_send_request(*it));
        self.announce_to(ready, &Message::Merchant(notice));
        for entry in full.into_iter().map(|chain| (chain, notice.account)) {
            let waiting = &mut self.compliance.in_force.change().unannounced;
            if let Err(place) = waiting.binary_search(&entry) {
                waiting.insert(place, entry);
            }
        }
    }
}

impl HfChain {
    /// Runs after the deliveries of every block, so these notices take the room that an outbox has regained.
    pub(crate) fn announce_postponed(&self, core: &mut Core) {
        let can_go =
            |core: &Core, chain| core.channels.can_send_request(chain) || !core.is_active(chain);
        if !core.compliance.in_force.get().unannounced.iter().any(|it| can_go(core, it.0)) {
            return;
        }
        let mut waiting = std::mem::take(&mut core.compliance.in_force.change().unannounced);
        waiting.retain(|&(chain, account)| {
            if !can_go(core, chain) {
                return true;
            }
            if let Some(merchant) = self.merchants.get(account).filter(|_| core.is_active(chain)) {
                let notice = core.notice_of(merchant);
                core.channels.send(chain, Message::Merchant(notice));
            }
            false
        });
        core.compliance.in_force.change().unannounced = waiting;
    }
}
