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
        let all = legs.all.iter().enumerate().map(|(index, leg)| (index, leg, detail));
        let own = all.clone().find(|it| it.1.id == submitted);
        let all = own.into_iter().chain(all.filter(|it| it.1.id != submitted));
        post_legs(
            core,
            block,
            (submitted, legs.fingerprint),
            all,
            |core, block, index, position| {
                let rows = self.rows_of_exchange_leg(core, &legs.all[index], peer).expect(CHECKED);
                self.post(core, block, rows, legs.all[index].amount, position)
            },
        )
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

/// Posts legs in the given order, each with its index for `post` and the detail of its receipt. Returns
/// the receipt of the submitted one. The others become the block's next late outcomes, under ids of their own.
pub(super) fn post_legs<'a>(
    core: &mut Core,
    block: &mut Block,
    (submitted, fingerprint): (PaymentId, Fingerprint),
    legs: impl Iterator<Item = (usize, &'a Payment, Amount)>,
    mut post: impl FnMut(&mut Core, &Block, usize, Position) -> Receipt,
) -> Receipt {
    let mut own = None;
    for (index, leg, detail) in legs {
        if leg.id == submitted {
            own = Some(Receipt { detail, ..post(core, block, index, block.position()) });
            continue;
        }
        let (position, content) = (block.late_position(), fingerprint.of_further_legs());
        let receipt = post(core, block, index, position);
        core.window.insert(leg.id, content, receipt.code, position, None);
        block.record_late(leg.into(), Receipt { detail, ..receipt });
    }
    own.expect("one leg is the submitted payment")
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
