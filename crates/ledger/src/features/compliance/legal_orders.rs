//! Executes the orders of regulators, on the chain that has the account, and keeps them for ever.
//!
//! An order moves with its account. So its name is taken wherever the account is, and it cannot run twice.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use tributary_chain::AccountStatus;
use tributary_chain::regulator::{Measure, Order, Regulator, SignedOrder};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, AccountName, Amount, AssetId, ChainId, Encode as _, InstitutionId,
    Link, OutcomeCode, PaymentId, PaymentKind, Reference, SlotRange, TimeMs, canonical,
};

use crate::collections::expiring::Entry;
use crate::execute::block::Block;
use crate::execute::party::{Party, PartyRow as _};
use crate::execute::permit::Permit;
use crate::execute::permit::hf::HfPermit;
use crate::hf::HfChain;
use crate::limits::{
    GROUP_ROWS_MAX, ORDERS_MAX, ORDERS_OF_ACCOUNT_MAX, ORDERS_OF_INSTITUTION_MAX,
    PAYMENT_AMOUNT_MAX,
};
use crate::refusal::{Refusal, RuleBroken, ensure};
use crate::resharding::{ROW_BYTES_MAX, ROWS_COUNTED_MAX, ShapeMessage, SlotRow, of_payers};
use crate::shape::Group;
use crate::state::Core;
use crate::state::account::Account;
use crate::user::UserChain;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExecutedOrder {
    pub order: Order,
    /// The proof of this operation on this chain has the order with its signatures.
    pub chain: ChainId,
    pub operation: PaymentId,
    pub time: TimeMs,
    /// Only a block can be.
    pub is_lifted: bool,
}
canonical!(ExecutedOrder {
    order: Order,
    chain: ChainId,
    operation: PaymentId,
    time: TimeMs,
    is_lifted: bool,
});

impl ExecutedOrder {
    #[must_use]
    pub const fn is_in_force(&self) -> bool {
        !self.is_lifted && matches!(self.order.measure, Measure::Block | Measure::BlockAmount(_))
    }

    /// The id of the payment that a seizure has made.
    #[must_use]
    pub const fn payment(&self) -> Option<PaymentId> {
        match self.order.measure {
            Measure::Seize { .. } => Some(seizure_id(self.operation)),
            Measure::Block | Measure::BlockAmount(_) | Measure::Lift(_) => None,
        }
    }
}

impl UserChain {
    /// # Errors
    /// [`Refusal`]. Then nothing is changed.
    pub(crate) fn enforce(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        operation: PaymentId,
        signed: &SignedOrder,
    ) -> Result<(), Refusal> {
        if !core.check_order(signed, block.time)? {
            return Ok(());
        }
        let (order, payer) = (&signed.order, core.accounts.debit_row(signed.order.account, None)?);
        let account = core.accounts.row(payer);
        ensure(account.status != AccountStatus::Closed, OutcomeCode::DebitAccountClosed)?;
        if let Measure::Seize { to, .. } = order.measure {
            let proxy = self.proxies.credit_row(to, None)?;
            let parties = (account.asset, self.proxies.row(proxy).party());
            let seizure = core.check_seizure(order, operation, parties, core.unheld(payer))?;
            let permit = Permit::for_forced(self, core, block, &seizure, (payer, proxy))?;
            let receipt = self.book(core, block, permit);
            core.record_added_leg(block, &seizure, Link::SeizedBy(operation), receipt);
        }
        core.record_order(order, operation, block.time);
        Ok(())
    }
}

impl HfChain {
    /// # Errors
    /// [`Refusal`]. Then nothing is changed.
    pub(crate) fn enforce(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        operation: PaymentId,
        signed: &SignedOrder,
    ) -> Result<(), Refusal> {
        if !core.check_order(signed, block.time)? {
            return Ok(());
        }
        let (order, debit) = (&signed.order, self.merchants.debit_row(signed.order.account, None)?);
        let before = core.notice_of(self.merchants.row(debit));
        if let Measure::Seize { amount, to } = order.measure {
            let credit = self.merchants.credit_row(to, None)?;
            let (payer, payee) = (self.merchants.row(debit), self.merchants.row(credit));
            let parties = (payer.asset, payee.party());
            let seizure = core.check_seizure(order, operation, parties, payer.available())?;
            let permit =
                HfPermit::for_forced(self, (debit, credit), amount, block.late_position())?;
            let receipt = self.book(core, permit);
            core.record_added_leg(block, &seizure, Link::SeizedBy(operation), receipt);
        } else {
            core.check_room_to_announce()?;
        }
        core.record_order(order, operation, block.time);
        let after = core.notice_of(self.merchants.row(debit));
        if after != before {
            core.announce_where_possible(after);
        }
        Ok(())
    }
}

impl Core {
    /// Returns false if this very order has been executed.
    fn check_order(&self, signed: &SignedOrder, time: TimeMs) -> Result<bool, Refusal> {
        let (order, orders) = (&signed.order, &self.compliance.orders);
        let account = order.account;
        let regulator = self.supervisor(order.name.regulator, account);
        let signers = &regulator.ok_or(OutcomeCode::Unauthorized)?.signers;
        let message = order.signing_hash(&self.rules.cluster);
        signers.verify(signers.threshold, message, &signed.signatures)?;
        if let Some(known) = orders.get((account.get(), order.name.tag())) {
            return ensure(known.order == *order, OutcomeCode::RegistryConflict).map(|()| false);
        }
        ensure(time < order.expires, OutcomeCode::OwnerSignatureInvalid)?;
        match order.measure {
            Measure::Block => {}
            Measure::BlockAmount(amount) | Measure::Seize { amount, .. } => {
                ensure(!amount.is_zero(), OutcomeCode::AmountZero)?;
                ensure(amount.get() <= PAYMENT_AMOUNT_MAX, OutcomeCode::AmountOverflow)?;
            }
            Measure::Lift(name) => {
                let lifted = orders.get((account.get(), name.tag()));
                ensure(
                    lifted.is_some_and(ExecutedOrder::is_in_force),
                    OutcomeCode::RegistryConflict,
                )?;
                // Otherwise the orders of a dismissed regulator would last for ever.
                let may_lift = name.regulator == order.name.regulator
                    || self.supervisor(name.regulator, account).is_none();
                return ensure(may_lift, OutcomeCode::Unauthorized).map(|()| true);
            }
        }
        let has_room = orders.len() < ORDERS_MAX
            && orders.count(account.institution(), false) < ORDERS_OF_INSTITUTION_MAX
            && orders.range(of_account(account)).count() < ORDERS_OF_ACCOUNT_MAX;
        ensure(has_room, OutcomeCode::LimitReached).map(|()| true)
    }

    fn supervisor(&self, name: AccountName, account: AccountId) -> Option<&Regulator> {
        let mut regulators = self.compliance.in_force.get().regulators.iter();
        regulators.find(|it| it.name == name && it.supervises(account))
    }

    /// Returns the payment of a seizure. It takes nothing that is held, or that another regulator has blocked.
    /// The sponsor cannot hinder it by a freeze.
    fn check_seizure(
        &self,
        order: &Order,
        operation: PaymentId,
        (asset, payee): (AssetId, Party),
        unheld: Amount,
    ) -> Result<Payment, Refusal> {
        let (Measure::Seize { amount, to }, debit) = (order.measure, order.account) else {
            return Err(OutcomeCode::Malformed.into());
        };
        ensure(to != debit, OutcomeCode::SameAccount)?;
        // So it changes no position between institutions.
        ensure(to.has_sponsor_of(debit), OutcomeCode::KindMismatch)?;
        ensure(payee.asset == asset, OutcomeCode::AssetMismatch)?;
        // The payee is a merchant. A wind-down closes those, and can still redeem their money.
        let is_wound_down = self.rules.version.frees_leavers && self.has_left(to.institution());
        let can_receive = payee.status != AccountStatus::Closed || is_wound_down;
        ensure(can_receive, OutcomeCode::CreditAccountClosed)?;
        let all = self.compliance.orders.range(of_account(debit));
        let others = all.filter(|it| it.order.name.regulator != order.name.regulator);
        // Any institution can submit the order, so the refusal does not tell the balance.
        ensure(
            amount <= super::Restriction::of(others).unblocked(unheld),
            OutcomeCode::InsufficientFunds,
        )?;
        let id = seizure_id(operation);
        ensure(self.window.content_of(id).is_none(), OutcomeCode::IdReused)?;
        let (kind, reference) = (PaymentKind::between(debit, to), Reference([0; 16]));
        Ok(Payment { id, kind, debit, credit: to, amount, asset, reference })
    }

    fn record_order(&mut self, order: &Order, operation: PaymentId, time: TimeMs) {
        let (orders, account, chain) =
            (&mut self.compliance.orders, order.account, self.rules.chain);
        if let Measure::Lift(name) = order.measure
            && let Some(lifted) = orders.get_mut((account.get(), name.tag()))
        {
            lifted.is_lifted = true;
        }
        orders.insert(ExecutedOrder { order: *order, chain, operation, time, is_lifted: false });
        self.compliance.derive_restriction(account);
    }

    /// Whether the orders are about accounts of this chain, and all are applied.
    pub(crate) fn are_orders_consistent(&self) -> bool {
        let is_here = |account: AccountId| match account.class() {
            AccountClass::Hf => self.rules.chain == self.rules.hf_chain,
            _ => self.accounts.get(account).is_some_and(Account::is_live),
        };
        self.compliance.orders.iter().all(|it| is_here(it.order.account))
            && self.compliance.are_restrictions_consistent()
    }
}

pub(super) const fn of_account(account: AccountId) -> RangeInclusive<(u128, u128)> {
    (account.get(), 0)..=(account.get(), u128::MAX)
}

const fn seizure_id(operation: PaymentId) -> PaymentId {
    operation.leg(1)
}

impl Entry for ExecutedOrder {
    /// The account, and the tag of the order's name.
    type Key = (u128, u128);
    /// Each block can be lifted.
    const COUNT_MAX: usize = 2 * ORDERS_MAX;

    fn key(&self) -> Self::Key {
        (self.order.account.get(), self.order.name.tag())
    }

    fn time(&self) -> TimeMs {
        TimeMs::new(u64::MAX)
    }

    fn institution(&self) -> InstitutionId {
        self.order.account.institution()
    }
}

impl SlotRow for ExecutedOrder {
    const TURN: u8 = 6;
    const MESSAGE: fn(Vec<Self>) -> ShapeMessage = ShapeMessage::Orders;

    fn weight(&self) -> usize {
        self.to_bytes().len().div_ceil(ROW_BYTES_MAX)
    }

    fn count(core: &Core, slots: SlotRange) -> usize {
        core.compliance
            .orders
            .range(of_payers(slots))
            .take(ROWS_COUNTED_MAX)
            .map(Self::weight)
            .sum()
    }

    fn give(core: &mut Core, slots: SlotRange) -> Vec<Self> {
        let rows = core.compliance.orders.take_range(of_payers(slots));
        rows.iter().for_each(|row| core.compliance.derive_restriction(row.order.account));
        rows
    }

    fn has_room(core: &Core) -> bool {
        core.compliance.orders.len() + GROUP_ROWS_MAX < ORDERS_MAX
    }

    fn take(core: &mut Core, group: &Group, rows: Vec<Self>, _: TimeMs) -> Result<(), RuleBroken> {
        let is_possible = |row: &Self| {
            group.slots.has_user(row.order.account)
                && core.compliance.orders.get(row.key()).is_none()
                && core.accounts.get(row.order.account).is_some_and(Account::is_live)
        };
        if !(rows.is_sorted_by(|a, b| a.key() < b.key())
            && rows.iter().all(is_possible)
            && core.compliance.orders.can_take(rows.len()))
        {
            return Err(RuleBroken("order that cannot be in the group"));
        }
        rows.iter().for_each(|row| core.compliance.orders.insert(*row));
        for of_account in rows.chunk_by(|a, b| a.order.account == b.order.account) {
            core.compliance.derive_restriction(of_account[0].order.account);
        }
        Ok(())
    }
}
