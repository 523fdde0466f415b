//! A *charge* is what a transfer or an exchange to another chain costs its payer: fees, and usage of limits.
//!
//! Until the reply, the fees are held in the payer's account, their headroom is reserved, and their ids are used
//! up. A commit books them. A refusal frees them, and takes the usage back. Neither can fail.

use tributary_chain::policy::ruling::FEES_MAX;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, AssetId, ChainId, InstitutionId, Link, OutcomeCode, PaymentId, PaymentKind,
    Position, Receipt, Reference, TimeMs, canonical,
};

use super::fees::content_of_added_leg;
use super::{Compliance, PolicyWrites};
use crate::collections::expiring::Entry;
use crate::execute::block::Block;
use crate::execute::payment::moved;
use crate::execute::permit::{Permit, Token};
use crate::ledger::Ledger;
use crate::limits::{IN_TRANSIT_WITH_EXCHANGES_MAX, ROWS_MAX, UNANSWERED_WITH_FEES_MAX};
use crate::refusal::{Refusal, ensure};
use crate::state::Core;
use crate::state::id_window::RETIRED;
use crate::user::UserChain;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Charge {
    /// Of the transfer, or of the exchange's first leg.
    id: PaymentId,
    payer: AccountId,
    asset: AssetId,
    accepted: (Position, TimeMs),
    /// The day and the month whose totals have the payment and `own_fee`.
    counted: Option<(u64, u64)>,
    own_fee: Amount,
    /// With their merchants. An own fee is the last.
    fees: Vec<(AccountId, Amount)>,
}
canonical!(Charge {
    id: PaymentId,
    payer: AccountId,
    asset: AssetId,
    accepted: (Position, TimeMs),
    counted: Option<(u64, u64)>,
    own_fee: Amount,
    fees: Vec<(AccountId, Amount)>,
});

impl UserChain {
    /// Most outcomes that the replies of all other user chains can still add.
    pub(crate) fn outcomes_in_transit(&self, core: &Core) -> usize {
        self.transfers.count() + FEES_MAX * core.compliance.charges.len_of(true)
    }

    /// For a payment to `peer` with so many legs.
    pub(crate) fn check_room_for_fees(
        &self,
        core: &Core,
        writes: &PolicyWrites,
        peer: ChainId,
        legs: usize,
    ) -> Result<(), Refusal> {
        if writes.fees.is_none() || !core.rules.version.has_free_refusals {
            return Ok(());
        }
        let has_room = self.transfers.unanswered(peer) < UNANSWERED_WITH_FEES_MAX
            && self.outcomes_in_transit(core) + legs + FEES_MAX <= IN_TRANSIT_WITH_EXCHANGES_MAX;
        ensure(has_room, OutcomeCode::LimitReached)
    }

    /// Writes the periods, and reserves the fees, of a payment that has just been sent.
    #[inline(never)]
    pub(crate) fn open_charge(
        &mut self,
        token: Token,
        core: &mut Core,
        block: &mut Block,
        (payment, position): (&Payment, Position),
        mut writes: PolicyWrites,
    ) {
        let Payment { id, debit: payer, asset, .. } = *payment;
        let (due, mut own_fee, mut fees) = (writes.fees.take(), Amount::ZERO, Vec::new());
        self.write_periods_and_fees(token, core, block, writes);
        if let Some(due) = due {
            own_fee = due.count_own(core);
            for (fee, _) in &due.fees {
                core.hold_fee(fee, true);
                core.window.insert(fee.id, content_of_added_leg(fee), RETIRED, position, None);
                fees.push((fee.credit, fee.amount));
            }
        }
        let (accepted, counted) = ((position, block.time), core.compliance.period_numbers(payer));
        if counted.is_some() || !fees.is_empty() {
            let charge = Charge { id, payer, asset, accepted, counted, own_fee, fees };
            core.compliance.charges.insert(charge);
        }
    }

    /// Call it after the last outcome of the transfer or exchange with this first leg.
    #[inline]
    pub(crate) fn end_charge(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        first: &Payment,
        is_committed: bool,
    ) {
        if core.compliance.charges.len() > 0
            && let Some(charge) = core.compliance.charges.remove(first.id.get())
        {
            charge.fee_payments().for_each(|fee| core.hold_fee(&fee, false));
            let unpaid = match is_committed {
                true if self.book_reserved_fees(core, block, &charge) => return,
                true => charge.own_fee.get(),
                false => charge.own_fee.get() + first.amount.get(),
            };
            if let Some(counted) = charge.counted {
                core.compliance.give_back(charge.payer, counted, unpaid);
            }
        }
    }

    /// Returns whether all are paid. It stops where a total would overflow, because readers stop at a missing id.
    #[inline(never)]
    fn book_reserved_fees(&mut self, core: &mut Core, block: &mut Block, charge: &Charge) -> bool {
        for fee in charge.fee_payments() {
            let Some(permit) = Permit::for_reserved_fee(self, core, block, &fee) else {
                return false;
            };
            let receipt = charge.linked(self.book(core, block, permit));
            core.window.update(fee.id, receipt.code, block.late_position());
            block.record_late((&fee).into(), receipt);
        }
        true
    }

    /// Whether the payment of every charge is in transit.
    pub(crate) fn are_charges_open(&self, core: &Core) -> bool {
        let charges = &core.compliance.charges;
        let sent = core.channels.peers().flat_map(|peer| self.transfers.to(peer));
        sent.filter(|it| charges.get(it.id.get()).is_some()).count() == charges.len()
    }
}

impl Compliance {
    pub(crate) fn reserved_fees(&self) -> impl Iterator<Item = Payment> {
        self.charges.iter().flat_map(Charge::fee_payments)
    }
}

impl Ledger {
    /// The fee with this id while its payment is in transit. It has no outcome yet, so it comes with a pending
    /// receipt, and with the position and time at which its payment was accepted.
    #[must_use]
    pub fn reserved_fee(&self, id: PaymentId) -> Option<(Payment, Receipt, Position, TimeMs)> {
        (0..).take(FEES_MAX).find_map(|number| {
            let charge = self.core.compliance.charges.get(id.of_fee(number).get())?;
            let fee = charge.fee_payments().find(|fee| fee.id == id)?;
            let pending = moved(OutcomeCode::InTransit, Position::NONE, Position::NONE);
            Some((fee, charge.linked(pending), charge.accepted.0, charge.accepted.1))
        })
    }
}

impl Charge {
    fn fee_payments(&self) -> impl Iterator<Item = Payment> {
        let Self { id, payer: debit, asset, .. } = *self;
        (0..).zip(&self.fees).map(move |(number, &(credit, amount))| {
            let (kind, reference) = (PaymentKind::Payment, Reference([0; 16]));
            Payment { id: id.fee(number), kind, debit, credit, asset, amount, reference }
        })
    }

    fn linked(&self, receipt: Receipt) -> Receipt {
        Receipt { detail: Link::FeeOf(self.id).to_detail(), ..receipt }
    }
}

/// There is at most one for each unanswered transfer, so the table is never full.
impl Entry for Charge {
    type Key = u128;
    const COUNT_MAX: usize = ROWS_MAX;

    fn key(&self) -> u128 {
        self.id.get()
    }

    fn time(&self) -> TimeMs {
        TimeMs::new(u64::MAX)
    }

    fn institution(&self) -> InstitutionId {
        InstitutionId::default()
    }

    /// Lets the table count those with fees apart.
    fn is_long(&self) -> bool {
        !self.fees.is_empty()
    }
}
