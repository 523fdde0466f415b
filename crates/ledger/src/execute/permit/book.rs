//! Books a [`Permit`]. Nothing here can refuse, because the permit proves that all checks passed.

use std::mem::replace;
use std::slice::from_ref;

use tributary_types::payment::Payment;
use tributary_types::{Amount, ChainId, ExchangeStep, OutcomeCode, PaymentId, Position, Receipt};

use super::{Booking, Legs, Permit, Row, Rows, TOKEN};
use crate::execute::block::Block;
use crate::execute::payment::moved;
use crate::state::Core;
use crate::state::id_window::Fingerprint;
use crate::user::UserChain;

const CHECKED: &str = "the accounts and totals were checked for the permit";

impl UserChain {
    /// Books the payment, its further legs and its fees, in this order. Returns the payment's receipt.
    #[inline(always)]
    pub(crate) fn book(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        permit: Permit<'_>,
    ) -> Receipt {
        let Permit { payment, position, rows, booking, policy_writes } = permit;
        let receipt = match booking {
            Booking::Post => self.post(core, block, rows, payment.amount, position),
            Booking::Send(peer) => {
                self.send_legs(TOKEN, core, peer, from_ref(payment));
                self.post(core, block, rows, payment.amount, position)
            }
            Booking::Queue => {
                self.enqueue_refund(TOKEN, rows.0.number(), payment);
                // The payee's policies are applied again, and write, when the refund is paid.
                return moved(OutcomeCode::AwaitingFunds, Position::NONE, Position::NONE);
            }
            Booking::Hold(until) => core.add_hold(TOKEN, rows.0.number(), payment, until),
            Booking::Exchange(legs, peer) => {
                self.post_exchange(core, block, payment.id, legs, peer)
            }
        };
        if matches!(booking, Booking::Send(_) | Booking::Exchange(_, Some(_)))
            && (policy_writes.is_some() || core.compliance.profiles.len() > 0)
            && core.rules.version.has_free_refusals
        {
            let writes = policy_writes.map(|it| *it).unwrap_or_default();
            self.open_charge(TOKEN, core, block, (payment, position), writes);
        } else if let Some(writes) = policy_writes {
            self.write_periods_and_fees(TOKEN, core, block, *writes);
        }
        receipt
    }

    /// Posts the submitted leg, then the others. `peer` is the payee's chain, if that is another one.
    fn post_exchange(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        submitted: PaymentId,
        legs: Legs<'_>,
        peer: Option<ChainId>,
    ) -> Receipt {
        if let Some(peer) = peer {
            self.send_legs(TOKEN, core, peer, legs.all);
        }
        let detail = ExchangeStep::Accepted.to_detail(submitted);
        let own = legs.all.iter().find(|it| it.id == submitted);
        let mut booked = BookedLegs::new(submitted, legs.fingerprint);
        for leg in own.into_iter().chain(legs.all.iter().filter(|it| it.id != submitted)) {
            let rows = self.rows_of_exchange_leg(core, leg, peer).expect(CHECKED);
            let at = booked.position(block, leg);
            let receipt = self.post(core, block, rows, leg.amount, at);
            booked.record(core, block, (leg, at), Receipt { detail, ..receipt });
        }
        booked.receipt()
    }

    /// Debits one row, credits the other, and adds the entry at `position` to both histories.
    #[inline(always)]
    pub(super) fn post(
        &mut self,
        core: &mut Core,
        block: &Block,
        (payer, payee): Rows,
        amount: Amount,
        position: Position,
    ) -> Receipt {
        let previous_debit = match payer {
            Row::Account(row) => {
                let account = core.accounts.row_mut(row);
                add_entry(&mut account.debits, &mut account.last, amount, position)
            }
            Row::Proxy(row) => {
                let proxy = self.unsettled_mut(row, block);
                proxy.counters.payments += 1;
                add_entry(&mut proxy.counters.refunded, &mut proxy.last, amount, position)
            }
            Row::Control(row) => {
                let control = core.accounts.row_mut(row);
                control.set_totals(control.after_being_owed(amount).expect(CHECKED));
                Position::NONE
            }
        };
        let previous_credit = match payee {
            Row::Account(row) => {
                core.note_income(row, core.accounts.row(row).id);
                let account = core.accounts.row_mut(row);
                add_entry(&mut account.credits, &mut account.last, amount, position)
            }
            Row::Proxy(row) => {
                let proxy = self.unsettled_mut(row, block);
                proxy.counters.payments += 1;
                add_entry(&mut proxy.counters.received, &mut proxy.last, amount, position)
            }
            Row::Control(row) => {
                let control = core.accounts.row_mut(row);
                control.set_totals(control.after_owing(amount).expect(CHECKED));
                return moved(OutcomeCode::InTransit, previous_debit, Position::NONE);
            }
        };
        moved(OutcomeCode::Committed, previous_debit, previous_credit)
    }
}

/// Keeps the receipt of the submitted leg. The others become the block's next late outcomes, under ids
/// of their own.
pub(super) struct BookedLegs {
    submitted: PaymentId,
    further_content: Fingerprint,
    own: Option<Receipt>,
}

impl BookedLegs {
    pub(super) const fn new(submitted: PaymentId, content: Fingerprint) -> Self {
        Self { submitted, further_content: content.of_further_legs(), own: None }
    }

    #[inline(always)]
    pub(super) fn position(&self, block: &Block, leg: &Payment) -> Position {
        if leg.id == self.submitted { block.position() } else { block.late_position() }
    }

    #[inline(always)]
    pub(super) fn record(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        (leg, position): (&Payment, Position),
        receipt: Receipt,
    ) {
        if leg.id == self.submitted {
            self.own = Some(receipt);
        } else {
            core.window.insert(leg.id, self.further_content, receipt.code, position, None);
            block.record_late(leg.into(), receipt);
        }
    }

    pub(super) const fn receipt(self) -> Receipt {
        self.own.expect("one leg is the submitted payment")
    }
}

/// Adds to one total of an account. Returns the position of the previous entry in its history.
#[inline(always)]
pub(super) fn add_entry(
    total: &mut Amount,
    last: &mut Position,
    amount: Amount,
    position: Position,
) -> Position {
    *total = total.checked_add(amount).expect(CHECKED);
    replace(last, position)
}
