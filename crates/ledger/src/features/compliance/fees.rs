//! A fee is a further payment of the payer to a merchant, in the block that accepts its payment or hold.
//! From version 9 on, that of a payment to another chain waits for the reply: see [`super::charges`].
//!
//! It has an id of its own, so its merchant sees, proves and refunds it like any payment.

use tributary_chain::AccountStatus;
use tributary_chain::policy::rule::Facts;
use tributary_chain::policy::ruling::{Fee, Relief, Ruling};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, Domain, Link, OutcomeCode, PaymentId, PaymentKind, PaymentRecord, Receipt,
    Reference,
};

use super::checks::sum_of;
use crate::execute::block::Block;
use crate::execute::party::check_payee_is_active;
use crate::execute::payment::PaymentContext;
use crate::execute::permit::{Permit, Token};
use crate::limits::LATE_OUTCOMES_WITH_FEES_MAX;
use crate::refusal::{Refusal, ensure};
use crate::state::Core;
use crate::state::id_window::Fingerprint;
use crate::user::UserChain;

/// Fees that have passed all checks.
#[derive(Debug)]
pub(super) struct DueFees {
    of: PaymentId,
    payer: u32,
    /// Each with the row of its proxy.
    pub(super) fees: Vec<(Payment, u32)>,
    /// The one that counts towards limits.
    own: Option<Amount>,
}

impl DueFees {
    /// Counts the own fee, and returns it. The payer's periods must be written first.
    pub(super) fn count_own(&self, core: &mut Core) -> Amount {
        if let Some(own) = self.own {
            core.compliance.count_hold(core.accounts.row(self.payer).id, own);
        }
        self.own.unwrap_or_default()
    }
}

impl UserChain {
    /// `None` if the merchant cannot be paid now. Its fee is then waived, or it would stop all payments.
    pub(super) fn fee_proxy(&self, core: &Core, of: &Payment, merchant: AccountId) -> Option<u32> {
        let number = self.proxies.find(merchant)?;
        let (proxy, fee) = (self.proxies.row(number), fee_of(of, 0, merchant, Amount::ZERO));
        let is_active = check_payee_is_active(&fee, core.governance.get().charter.as_ref()).is_ok();
        let is_open = proxy.asset == of.asset && proxy.status == AccountStatus::Open;
        (is_open && is_active && core.check_embargo(&fee).is_ok()).then_some(number)
    }

    pub(super) fn check_fees(
        &self,
        core: &mut Core,
        block: &Block,
        context: &PaymentContext<'_>,
        (payer, legs): (u32, &[Payment]),
        ruling: &Ruling,
    ) -> Result<DueFees, Refusal> {
        let (payment, sum) = (context.payment, ruling.fee_sum());
        core.check_fee_maximum(context, payer, sum)?;
        let total = sum_of(legs).checked_add(sum).ok_or(OutcomeCode::AmountOverflow)?;
        core.debits_after(payer, total)?;
        // The other legs may pay the same merchant as a fee.
        let due =
            self.due_fees(core, block, (payment, payer), ruling, (legs.len(), 0), Some(total))?;
        let all: Vec<_> = legs.iter().chain(due.fees.iter().map(|(leg, _)| leg)).copied().collect();
        core.check_headroom(&all)?;
        Ok(due)
    }

    /// Checks the ids of the fees that follow so many legs and earlier fees, and their room in the block.
    /// Each fee's merchant must be able to receive `income`.
    pub(super) fn due_fees(
        &self,
        core: &Core,
        block: &Block,
        (payment, payer): (&Payment, u32),
        ruling: &Ruling,
        (legs, earlier): (usize, usize),
        income: Option<Amount>,
    ) -> Result<DueFees, Refusal> {
        let mut fees = Vec::new();
        for (number, fee) in (0..u16::MAX).skip(earlier).zip(&ruling.fees) {
            let leg = fee_of(payment, number, fee.merchant, fee.amount);
            let proxy = self.proxies.credit_row(fee.merchant, None)?;
            if let Some(income) = income {
                self.proxies.row(proxy).after_payment(income)?;
            }
            ensure(core.window.content_of(leg.id).is_none(), OutcomeCode::IdReused)?;
            fees.push((leg, proxy));
        }
        let late = (block.late_count() + legs + earlier + fees.len()) as u64 + self.waiting_refunds;
        ensure(late <= LATE_OUTCOMES_WITH_FEES_MAX + 1, OutcomeCode::LimitReached)?;
        Ok(DueFees { of: payment.id, payer, fees, own: core.own_fee(ruling).map(|it| it.amount) })
    }

    pub(super) fn book_fees(
        &mut self,
        token: Token,
        core: &mut Core,
        block: &mut Block,
        due: &DueFees,
    ) {
        due.count_own(core);
        for (fee, proxy) in &due.fees {
            let permit = Permit::for_fee(token, core, block, fee, (due.payer, *proxy));
            let receipt = self.book(core, block, permit);
            core.record_added_leg(block, fee, Link::FeeOf(due.of), receipt);
        }
    }
}

impl Core {
    pub(super) fn check_fee_maximum(
        &self,
        context: &PaymentContext<'_>,
        payer: u32,
        sum: Amount,
    ) -> Result<(), Refusal> {
        // The institution of an account without keys can debit it anyway.
        let unsigned = self.accounts.row(payer).owner.map(|_| Amount::ZERO);
        let most = context.terms.and_then(|(terms, _)| terms.fee_max).or(unsigned);
        if most.is_some_and(|most| sum > most) {
            return Err(Refusal { code: OutcomeCode::FeeAboveMaximum, detail: sum });
        }
        Ok(())
    }

    /// Applies the cluster's policies to the institution's own fee: as a payment, and as a part of the payment that
    /// causes it. If they refuse either, the fee is waived. Otherwise it needs their approvals.
    #[inline(never)]
    pub(super) fn test_own_fee(
        &self,
        facts: &Facts<'_>,
        can_receive: &dyn Fn(AccountId) -> bool,
        mut ruling: Ruling,
    ) -> Ruling {
        let Some(Fee { merchant, amount, .. }) = self.own_fee(&ruling) else { return ruling };
        let with_fee = |sum: Amount| Amount::new(sum.get().saturating_add(amount.get()));
        let together = Facts {
            amount: with_fee(facts.amount),
            today: with_fee(facts.today),
            month: with_fee(facts.month),
            balance: facts.balance.checked_sub(ruling.fee_sum()).unwrap_or_default(),
            ..*facts
        };
        let fee = [fee_of(&facts.legs[0], 0, merchant, amount)];
        for tested in [Facts { legs: &fee, amount, ..together }, together] {
            let mut found = Ruling::of(self.cluster_policies(), &tested, &|_| false);
            if found.refusal.is_some() {
                let policies = self.compliance.policies();
                return Ruling::of_pay_out(policies, facts, can_receive, Relief::OwnFee);
            }
            found.approvals.retain(|it| !ruling.approvals.contains(it));
            ruling.approvals.extend(found.approvals);
        }
        ruling
    }

    /// The fee of the payer's institution, if the cluster's policies bind it.
    fn own_fee(&self, ruling: &Ruling) -> Option<Fee> {
        let last = ruling.fees.last().filter(|_| self.rules.version.tests_all_movements)?;
        self.cluster_policies().iter().all(|it| it.number != last.rule.policy).then_some(*last)
    }

    /// Records a payment that the chain has made as the next late outcome, and uses up its id.
    pub(crate) fn record_added_leg(
        &mut self,
        block: &mut Block,
        leg: &Payment,
        link: Link,
        receipt: Receipt,
    ) {
        let (record, content) = (PaymentRecord::from(leg), content_of_added_leg(leg));
        self.window.insert(leg.id, content, receipt.code, block.late_position(), None);
        block.record_late(record, Receipt { detail: link.to_detail(), ..receipt });
    }
}

pub(super) fn content_of_added_leg(leg: &Payment) -> Fingerprint {
    Fingerprint::of_blake3(Domain::Terms.hash_value(&PaymentRecord::from(leg))).of_further_legs()
}

fn fee_of(payment: &Payment, number: u16, merchant: AccountId, amount: Amount) -> Payment {
    let (id, kind, reference) = (payment.id.fee(number), PaymentKind::Payment, Reference([0; 16]));
    Payment { id, kind, credit: merchant, amount, reference, ..*payment }
}
