//! Refunds that name their payment. Together they never exceed it.
//!
//! A chain does not keep its payments, so the refund brings the payment's proof. The chain keeps
//! the refunded sum until the payment is too old for refunds. A refund counts from the moment when
//! it is accepted. If it waits and then fails, its amount is free again.
//!
//! A *return* is the refund of a transfer, and is a transfer itself. It executes on the chain of the
//! customer who gives the money back, so the sum is kept with that customer's slot.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tributary_chain::terms::{PaymentTerms, ProvedExchange, ProvedPayment, Purpose, RefundTerms};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, Domain, InstitutionId, Link, OutcomeCode, PaymentId, PaymentKind, Receipt,
    SignatureCheck, Slot, SlotRange, TimeMs, canonical,
};

use super::reversals::anchor_of_all;
use crate::collections::expiring::Entry;
use crate::execute::block::Block;
use crate::execute::movement::UserMovement;
use crate::execute::owners::SignatureVerifier;
use crate::execute::payment::PaymentContext;
use crate::execute::permit::Plan;
use crate::ledger::Ledger;
use crate::limits::{GROUP_ROWS_MAX, REFUNDED_MAX};
use crate::outcome::{Subject, outcome_leaf, receipts_root};
use crate::refusal::{Refusal, RuleBroken, ensure};
use crate::resharding::{ROWS_COUNTED_MAX, ShapeMessage, SlotRow, of_payers};
use crate::rules_version::RulesVersion;
use crate::sealed::{LogId, Read, Record, RecordKey, Search};
use crate::shape::Group;
use crate::state::Core;
use crate::user::UserChain;

/// A lost `redeem` counts as rebooked under this leg of its id. The id itself stays free for the return
/// of a rebooking that has reused it.
pub(super) const REBOOKED_LEG: u16 = u16::MAX;

/// A payment that has refunds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefundedPayment {
    pub id: PaymentId,
    /// The payment's [`refund_account`] or [`reversal_account`](crate::reversal_account).
    pub payer: AccountId,
    /// The payee, which gives the money back.
    pub merchant: AccountId,
    /// Sum of its committed and waiting refunds.
    pub refunded: Amount,
    /// The payment's [`refund_time`]. That of a `redeem` is 400 days ahead.
    pub paid: TimeMs,
}

canonical!(RefundedPayment {
    id: PaymentId,
    payer: AccountId,
    merchant: AccountId,
    refunded: Amount,
    paid: TimeMs,
});

impl RefundedPayment {
    /// Whether it counts the returns or rebookings of a `redeem`.
    pub(crate) fn is_of_corrections(&self) -> bool {
        self.merchant.class().may_be_negative()
    }
}

/// The account id under which a chain keeps the refunded sum of a payment: that of its payer.
///
/// For a transfer it is an id with the payee's slot and institution, and a serial that is a hash of both
/// accounts. Payers from different chains may have used the same payment id.
#[must_use]
pub fn refund_account(payment: &Payment) -> AccountId {
    if payment.kind != PaymentKind::Transfer || !payment.credit.is_user() {
        return payment.debit;
    }
    account_beside(payment.credit, payment)
}

/// An id with the slot and institution of `customer`, whose serial is a hash of the payment's accounts.
pub(super) fn account_beside(customer: AccountId, payment: &Payment) -> AccountId {
    const SERIAL: u128 = (1 << 80) - 1;
    let hash = Domain::Terms.hash_value(&(payment.debit, payment.credit)).short();
    let derived = AccountId::from_u128(customer.get() & !SERIAL | hash & SERIAL);
    derived.expect("a user can have any serial")
}

/// The time at which the refund period of a payment begins. `block_time` is that of its outcome.
///
/// A transfer can have an outcome on two chains, and each proves it. So the time in its id counts. Else the later
/// outcome could be returned again when the sum of the earlier one is forgotten.
#[must_use]
pub fn refund_time(payment: &Payment, block_time: TimeMs) -> TimeMs {
    if payment.kind == PaymentKind::Transfer { payment.id.time() } else { block_time }
}

impl Entry for RefundedPayment {
    /// Payer and id. Payers from different chains may have used the same id.
    type Key = (u128, u128);
    const COUNT_MAX: usize = REFUNDED_MAX;

    fn key(&self) -> Self::Key {
        (self.payer.get(), self.id.get())
    }

    fn time(&self) -> TimeMs {
        self.paid
    }

    fn institution(&self) -> InstitutionId {
        self.merchant.institution()
    }

    fn is_long(&self) -> bool {
        true
    }
}

impl Record for RefundedPayment {
    fn record_key(key: RecordKey) -> RecordKey {
        key
    }

    fn table_key(key: RecordKey) -> RecordKey {
        key
    }

    fn keys_of(slots: SlotRange) -> (RecordKey, RecordKey) {
        of_payers(slots).into_inner()
    }

    fn slot_of(key: RecordKey) -> Option<Slot> {
        AccountId::from_u128(key.0).ok()?.slot()
    }
}

impl UserChain {
    pub(crate) fn refund(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        context: &PaymentContext<'_>,
        terms: &RefundTerms,
        is_proved: bool,
    ) -> Result<Receipt, Refusal> {
        ensure(is_proved, OutcomeCode::ProofInvalid)?;
        let (refund, proved) = (context.payment, &terms.original);
        let original = refundable(proved, &core.rules.version).map(|it| (it, proved.header.time));
        let sum = core.check_refund(refund, original, terms.refunded_before, block.time)?;
        let receipt = match refund.kind {
            PaymentKind::Transfer => self.pay(core, block, UserMovement::UserToUser, context)?,
            _ => self.move_money(core, block, Plan::FromMerchant(context))?,
        };
        core.keep_refunded(sum);
        Ok(Receipt { detail: Link::RefundOf(sum.id).to_detail(), ..receipt })
    }
}

/// The proved payment, if it is committed, and no seizure, loan, repayment, or leg of an exchange or reversal.
pub(super) fn refundable(proved: &ProvedPayment, version: &RulesVersion) -> Option<Payment> {
    if version.has_transactions
        && let Some(Link::ReversalIn(_) | Link::Loan(_) | Link::Repayment(_)) =
            proved.receipt.link()
    {
        return None;
    }
    let is_excluded =
        matches!(proved.receipt.link(), Some(Link::SeizedBy(_) | Link::ExchangeOf(_)));
    proved.record.parse().ok().filter(|_| proved.receipt.code.is_committed() && !is_excluded)
}

/// Whether `original` has moved money the opposite way of `refund`.
pub(super) fn is_opposite(original: &Payment, refund: &Payment) -> bool {
    (original.kind, original.debit, original.credit, original.asset)
        == (refunded_kind(refund), refund.credit, refund.debit, refund.asset)
}

/// The kind of the payment that `refund` gives back.
const fn refunded_kind(refund: &Payment) -> PaymentKind {
    match refund.kind {
        PaymentKind::Transfer => PaymentKind::Transfer,
        PaymentKind::Issue => PaymentKind::Redeem,
        _ => PaymentKind::Payment,
    }
}

impl Core {
    /// Returns the sum that the chain must keep after this refund. `original` is the proved payment, with the time of
    /// its block, if it can be refunded at all.
    pub(crate) fn check_refund(
        &self,
        refund: &Payment,
        original: Option<(Payment, TimeMs)>,
        refunded_before: Option<Amount>,
        time: TimeMs,
    ) -> Result<RefundedPayment, Refusal> {
        let original = original.filter(|(it, _)| is_opposite(it, refund));
        let original = original.ok_or(OutcomeCode::NotRefundable)?;
        self.sum_after(refund, original, refund_account(&original.0), refunded_before, time)
    }

    /// Adds the amount of `refund` to the sum of a payment, if its period, its rest and the table allow that.
    /// The sum is kept under `payer`.
    pub(super) fn sum_after(
        &self,
        refund: &Payment,
        (original, block_time): (Payment, TimeMs),
        payer: AccountId,
        refunded_before: Option<Amount>,
        time: TimeMs,
    ) -> Result<RefundedPayment, Refusal> {
        let (id, merchant) = (original.id, original.credit);
        let paid = refund_time(&original, block_time);
        if paid <= self.refund_cutoff(time, |slots| slots.has_user(payer)) {
            return Err(OutcomeCode::RefundPeriodOver.into());
        }
        let search = self.search_refunded(payer, id, self.expired_through(LogId::Refunded, time));
        let known = self.terms.sealed.finish(&search);
        let sum = RefundedPayment { id, payer, merchant, refunded: Amount::ZERO, paid };
        // An institution can open an account with the id that a return's sum has, and pay from it.
        // It can also pay under the id of a rebooking's sum, which would then be forgotten too early.
        let sort = |it: RefundedPayment| (it.merchant.is_user(), it.is_of_corrections());
        if known.is_some_and(|it| sort(it) != sort(sum)) {
            return Err(OutcomeCode::NotRefundable.into());
        }
        let before = known.map(|entry| entry.refunded).unwrap_or_default();
        if refunded_before.is_some_and(|stated| stated != before) {
            return Err(Refusal { code: OutcomeCode::RefundedTotalDiffers, detail: before });
        }
        let rest = original.amount.checked_sub(before).unwrap_or_default();
        if refund.amount > rest {
            return Err(Refusal { code: OutcomeCode::RefundExceedsPayment, detail: rest });
        }
        if self.terms.refunded.get((payer.get(), id.get())).is_none()
            && !self.has_room_for_refunded(merchant.institution(), known.is_some())
        {
            return Err(OutcomeCode::LimitReached.into());
        }
        let refunded = Amount::new(before.get() + refund.amount.get());
        Ok(RefundedPayment { refunded, ..sum })
    }

    pub(crate) fn keep_refunded(&mut self, sum: RefundedPayment) {
        match self.terms.refunded.get_mut(sum.key()) {
            Some(entry) => entry.refunded = sum.refunded,
            None => self.terms.refunded.insert(sum),
        }
    }

    fn search_refunded(
        &self,
        payer: AccountId,
        payment: PaymentId,
        cutoff: TimeMs,
    ) -> Search<RefundedPayment> {
        let (key, logs) = ((payer.get(), payment.get()), [LogId::Refunded].into_iter());
        self.terms.sealed.search(self.terms.refunded.get(key).copied(), logs, key, cutoff)
    }

    pub(super) fn add_reads_of_refund(&self, original: Option<Payment>, reads: &mut Vec<Read>) {
        if let Some(original) = original {
            let key = (refund_account(&original).get(), original.id.get());
            self.terms.sealed.log(LogId::Refunded).add_reads(key, reads);
            if original.kind == PaymentKind::Redeem {
                let rebooked = (key.0, original.id.leg(REBOOKED_LEG).get());
                self.terms.sealed.log(LogId::Refunded).add_reads(rebooked, reads);
            }
        }
    }

    /// A further refund of a sealed sum makes a further record. Those may take the room again.
    fn has_room_for_refunded(&self, institution: InstitutionId, is_sealed: bool) -> bool {
        let log = self.terms.sealed.log(LogId::Refunded);
        let limit = self.rules.limits().refunded_max.saturating_mul(1 + u64::from(is_sealed));
        let limit = limit.saturating_sub(log.count(institution));
        self.terms.refunded.has_room(institution, limit) && log.has_room()
    }

    /// A waiting refund or a return has failed. Its sum was not sealed meanwhile.
    pub(super) fn free_refund(&mut self, original: PaymentId, refund: &Payment) {
        let (kind, debit, credit) = (refunded_kind(refund), refund.credit, refund.debit);
        let payer = refund_account(&Payment { kind, debit, credit, ..*refund });
        if let Some(entry) = self.terms.refunded.get_mut((payer.get(), original.get())) {
            entry.refunded = entry.refunded.checked_sub(refund.amount).unwrap_or_default();
        }
    }
}

impl SlotRow for RefundedPayment {
    const TURN: u8 = 2;
    const MESSAGE: fn(Vec<Self>) -> ShapeMessage = ShapeMessage::Refunded;

    fn count(core: &Core, slots: SlotRange) -> usize {
        core.terms.refunded.range(of_payers(slots)).take(ROWS_COUNTED_MAX).count()
    }

    fn give(core: &mut Core, slots: SlotRange) -> Vec<Self> {
        core.terms.refunded.take_range(of_payers(slots))
    }

    fn has_room(core: &Core) -> bool {
        core.terms.refunded.can_take(GROUP_ROWS_MAX)
    }

    fn take(core: &mut Core, group: &Group, rows: Vec<Self>, _: TimeMs) -> Result<(), RuleBroken> {
        let table = &mut core.terms.refunded;
        if !table.can_take(rows.len()) || !rows.iter().all(|row| group.slots.has_user(row.payer)) {
            return Err(RuleBroken("refunded payment that cannot be in the group"));
        }
        for row in rows {
            table.remove(row.key());
            table.insert(row);
        }
        Ok(())
    }
}

impl Ledger {
    /// `None` if the payment has no refunds, or is older than the refund period.
    ///
    /// # Panics
    /// If the host has released sealed pages of sums. It must use [`Ledger::search_refunded`].
    #[must_use]
    pub fn refunded(&self, payer: AccountId, payment: PaymentId) -> Option<RefundedPayment> {
        self.core.terms.sealed.finish(&self.search_refunded(payer, payment))
    }

    /// # Panics
    /// If the ledger [has missing pages](Ledger::has_missing_sealed).
    #[must_use]
    pub fn search_refunded(&self, payer: AccountId, payment: PaymentId) -> Search<RefundedPayment> {
        let cutoff = self.core.refund_cutoff(self.header.time, |slots| slots.has_user(payer));
        self.core.search_refunded(payer, payment, self.time_for_sealed(payer, cutoff))
    }

    /// For each entry: whether it is a refund or reversal whose proof holds. All signatures are verified
    /// together, and equal ones once.
    pub(crate) fn verify_refund_proofs(
        &self,
        list: &[PaymentTerms],
        verifier: &dyn SignatureVerifier,
    ) -> Vec<bool> {
        let (mut checks, mut places) = (Vec::new(), BTreeMap::new());
        let mut place_of = |check: SignatureCheck| {
            let identity = (check.message, check.key, *check.signature.as_bytes());
            *places.entry(identity).or_insert_with(|| {
                checks.push(check);
                checks.len() - 1
            })
        };
        let needed = list.iter().map(|entry| {
            let purpose = &entry.terms.purpose;
            let proved = match purpose.reversal() {
                Some(reversal) => anchor_of_all(reversal)?,
                None => purpose.refunded().filter(|_| has_first_leg(purpose))?,
            };
            Some(self.signatures_of(proved)?.into_iter().map(&mut place_of).collect())
        });
        let needed: Vec<Option<Vec<usize>>> = needed.collect();
        let answers =
            if checks.is_empty() { Vec::new() } else { verifier.verify_recurring(&checks) };
        let holds = |at: usize| answers.get(at).copied().unwrap_or_else(|| checks[at].holds());
        needed.into_iter().map(|it| it.is_some_and(|it| it.into_iter().all(holds))).collect()
    }

    /// The signatures on which a proof depends. `None` if it fails without them.
    fn signatures_of(&self, proved: &ProvedPayment) -> Option<Vec<SignatureCheck>> {
        let ProvedPayment { record, receipt, path, tree, header, descendants, certificate } =
            proved;
        let rules = &self.core.rules;
        // The payer may have moved here since. The outcome of a transfer is found on its payer's chain.
        let is_returned = rules.version.has_returns
            && record.parse().is_ok_and(|it| it.kind == PaymentKind::Transfer)
            || rules.version.has_exchanges && receipt.exchange_step().is_some();
        let is_corrected = rules.version.has_corrections
            && record.parse().is_ok_and(|it| it.kind == PaymentKind::Redeem);
        let may_be_of_peer = match is_corrected {
            // A restore may have lost the customer's move too.
            true => ![rules.chain, header.chain].contains(&rules.hf_chain),
            false => self.core.shape.has_moves() || is_returned,
        };
        let is_trusted_peer = may_be_of_peer
            && self.core.channels.inbox(header.chain).is_some_and(|it| it.evidence().is_none());
        if header.chain != rules.chain && !is_trusted_peer {
            return None;
        }
        let signed = descendants.last().unwrap_or(header);
        // A correction checks the epoch itself, because a rebooking needs a lost block.
        if !is_corrected {
            self.epochs().check(header).ok()?;
        }
        let validators = self.core.set_with_hash(header.chain, &signed.validator_set)?;
        let is_in_block = !receipt.replay
            && header.receipts_root == receipts_root(tree)
            && path.proves(&outcome_leaf(Subject::Payment(record), receipt), tree);
        if !is_in_block {
            return None;
        }
        certificate.descent_checks(&rules.cluster, header, descendants, validators).ok()
    }
}

/// `false` if it refunds an exchange whose first leg is not in the block of the last.
fn has_first_leg(purpose: &Purpose) -> bool {
    purpose.exchange().and_then(|it| it.refund.as_ref()).is_none_or(|refund| {
        let ProvedExchange { first, first_receipt, first_path, last } = &refund.original;
        first_path.proves(&outcome_leaf(Subject::Payment(first), first_receipt), &last.tree)
    })
}
