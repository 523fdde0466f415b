//! Tells which slots cannot leave this chain, and which account is the reason.
//!
//! It changes nothing, and looks at a bounded number of rows in one call.

use std::collections::BTreeMap;

use tributary_types::{AccountId, ChainId, PaymentId, SlotRange};

use super::{SlotRow as _, of_payers};
use crate::ledger::{ChainState, Ledger};
use crate::limits::GROUP_ROWS_MAX;
use crate::shape::{StuckCause, StuckSlot, StuckSlots};
use crate::state::Core;
use crate::terms::{Hold, KeptKey, RefundedPayment};

/// One call begins no further slot after it has counted this many rows, or found so many slots.
const ROWS_PER_CALL: usize = 100_000;
const SLOTS_PER_CALL: usize = 16;
/// The rows of a large slot that are looked at to find its account.
const SAMPLES: usize = 5;

impl Ledger {
    /// Those of these slots that this chain cannot hand over, however long an order waits.
    #[must_use]
    pub fn stuck_slots(&self, slots: SlotRange) -> StuckSlots {
        let (core, mut found) = (&self.core, StuckSlots::default());
        let ChainState::User(user) = &self.chain_state else { return found };
        let frozen = core.channels.peers().filter(|peer| core.is_given_up(*peer));
        let waiting =
            frozen.flat_map(|peer| user.transfers.to(peer).map(move |it| (peer, it.debit)));
        let waiting: BTreeMap<_, (ChainId, AccountId)> =
            waiting.filter(|it| it.1.is_user()).filter_map(|it| Some((it.1.slot()?, it))).collect();
        let (accounts, mut counted) = (core.accounts_by_slot(slots), 0);
        for slot in slots.slots().filter(|slot| core.rules.routes.owns(core.rules.chain, *slot)) {
            if counted >= ROWS_PER_CALL || found.slots.len() == SLOTS_PER_CALL {
                found.next = Some(slot);
                break;
            }
            let own = SlotRange { first: slot, last: slot, ..slots };
            let (accounts, rows) = (accounts[usize::from(slot.get())], core.rows_in_one_block(own));
            let beside = core.rows_beside_accounts(own);
            let accounts = accounts + beside;
            counted += rows + beside;
            let stuck = |cause, account, payments| StuckSlot { slot, cause, account, payments };
            if let Some((peer, payer)) = waiting.get(&slot) {
                found.slots.push(stuck(StuckCause::FrozenPeer(*peer), Some(*payer), Vec::new()));
            } else if accounts > GROUP_ROWS_MAX {
                found.slots.push(stuck(StuckCause::Accounts(accounts as u64), None, Vec::new()));
            } else if accounts + rows > GROUP_ROWS_MAX {
                let (account, payments) = core.samples(own);
                found.slots.push(stuck(StuckCause::Rows, account, payments));
            }
        }
        found
    }
}

impl Core {
    /// The rows besides accounts that must all fit one hand-over.
    fn rows_in_one_block(&self, slots: SlotRange) -> usize {
        if self.rules.version.has_sealed_pages {
            return 0;
        }
        let copies = self.issuer_keys_to_send(slots).take(GROUP_ROWS_MAX + 1).count();
        let keys = KeptKey::count(self, slots) + copies;
        keys + Hold::count(self, slots) + RefundedPayment::count(self, slots)
    }

    /// The most frequent payer among some rows of the largest table. A key does not tell its payer, so
    /// of keys it gives the ids of their payments.
    fn samples(&self, slots: SlotRange) -> (Option<AccountId>, Vec<PaymentId>) {
        let (terms, payers) = (&self.terms, of_payers(slots));
        let (holds, refunded) = (Hold::count(self, slots), RefundedPayment::count(self, slots));
        let keys = KeptKey::count(self, slots);
        let all = match holds.max(refunded) {
            most if most <= keys => {
                return (None, spread(self.keys_of(slots).map(|key| key.id), keys));
            }
            most if most == holds => {
                spread(terms.holds.table.range(payers).map(|it| it.payer), most)
            }
            most => spread(terms.refunded.range(payers).map(|it| it.payer), most),
        };
        let frequency = |payer: &&AccountId| all.iter().filter(|other| other == payer).count();
        (all.iter().max_by_key(frequency).copied(), Vec::new())
    }
}

/// Evenly spread items among the first `count`.
fn spread<T>(items: impl Iterator<Item = T>, count: usize) -> Vec<T> {
    items.step_by((count / SAMPLES).max(1)).take(SAMPLES).collect()
}
