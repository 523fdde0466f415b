//! Applies the policies to a payment. It is the last check before that of headroom.
//!
//! ```text
//! the payer's rules → the payee's → approvals → fees → (the payment is booked) → periods and fees are written
//! ```
//!
//! A hold passes here as a payment, and its capture does not. A transfer passes on both its chains. A refund
//! passes when it arrives, and its payee again when it has waited. Money that comes back is never tested.
//! From version 9 on, captures and waiting refunds obey [`super::embargoes`].

use std::slice::from_ref;

use tributary_chain::policy::rule::{Facts, Tested};
use tributary_chain::policy::ruling::Ruling;
use tributary_chain::signers::Signers;
use tributary_chain::terms::{Purpose, Terms};
use tributary_types::payment::Payment;
use tributary_types::{AccountClass, Amount, OutcomeCode, PaymentKind, RuleId, TimeMs};

use super::embargoes::merchant_facts;
use super::fees::DueFees;
use super::profiles::Periods;
use crate::execute::block::Block;
use crate::execute::payment::PaymentContext;
use crate::execute::permit::Token;
use crate::refusal::Refusal;
use crate::state::Core;
use crate::user::UserChain;

/// The accounts of a payment that are on this chain, and have passed all other checks.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PolicyInput<'a> {
    /// The payment, or all legs of a split.
    pub(crate) legs: &'a [Payment],
    /// Rows of the accounts table. That of an issuer is not tested.
    pub(crate) payer: Option<u32>,
    pub(crate) payee: Option<u32>,
}

/// What must be written once the payment is booked.
#[derive(Debug, Default)]
pub(crate) struct PolicyWrites {
    /// The new day and month for limits, by the row of the account.
    pub(super) periods: Vec<(u32, Periods)>,
    pub(super) fees: Option<DueFees>,
}

/// The writes are boxed, because nearly always there are none.
pub(crate) type Checked = Result<Option<Box<PolicyWrites>>, Refusal>;

impl UserChain {
    /// Applies the policies to both parties. It writes only if the fees lack clearing headroom.
    #[inline(never)]
    pub(crate) fn payment_policies(
        &self,
        token: Token,
        core: &mut Core,
        block: &Block,
        context: &PaymentContext<'_>,
        PolicyInput { legs, payer, payee }: PolicyInput<'_>,
    ) -> Checked {
        let is_proved = |(terms, _): &(&Terms, _)| matches!(terms.purpose, Purpose::Refund(_));
        let payout = unproved_as_payout(context.payment, context.terms.is_some_and(is_proved));
        let payment = payout.as_ref().unwrap_or(context.payment);
        let legs = payout.as_ref().map_or(legs, from_ref);
        let payer = payer.filter(|_| payment.debit.is_user());
        let (ruling, periods) = match payer {
            Some(payer) => self.rule_on(core, block.time, Tested::Payer, legs, payer),
            None => (core.rule_on_merchant(legs), None),
        };
        refuse(ruling.refusal, OutcomeCode::PolicyRefused)?;
        let mut writes = None;
        if let Some(payee) = payee.filter(|_| payment.credit.is_user()) {
            // The receipt goes to the institution that has submitted the payment.
            let is_own = context.institution == payment.credit.institution();
            let checked = self.payee_policies(token, core, block.time, payment, payee);
            writes = checked.map_err(|it| if is_own { it } else { it.code.into() })?;
        }
        core.check_approvals(context, &ruling.approvals, block.time)?;
        if let Some(payer) = payer.filter(|_| !ruling.fees.is_empty()) {
            let fees = self.check_fees(core, block, context, (payer, legs), &ruling)?;
            writes.get_or_insert_default().fees = Some(fees);
        }
        if let Some(renewed) = payer.zip(periods) {
            writes.get_or_insert_default().periods.push(renewed);
        }
        Ok(writes)
    }

    /// Applies the payee's policies again to a refund or payout that has waited for funds.
    #[inline]
    pub(crate) fn queued_refund_policies(
        &self,
        token: Token,
        core: &Core,
        time: TimeMs,
        payment: &Payment,
        payee: u32,
    ) -> Checked {
        let pending = core.terms.pending.get(payment.id.get());
        let payout = unproved_as_payout(payment, pending.is_some_and(|it| it.refund_of.is_some()));
        let tested = payout.as_ref().unwrap_or(payment);
        core.check_embargo(tested).map_err(|it| it.code)?;
        self.payee_policies(token, core, time, tested, payee)
    }

    /// Applies the policies to the customer in the row `payee`, who receives the payment.
    #[inline]
    pub(crate) fn payee_policies(
        &self,
        _: Token,
        core: &Core,
        time: TimeMs,
        payment: &Payment,
        payee: u32,
    ) -> Checked {
        let (ruling, periods) = self.rule_on(core, time, Tested::Payee, from_ref(payment), payee);
        refuse(ruling.refusal, OutcomeCode::CreditAccountFrozen)?;
        let periods = periods.map(|it| vec![(payee, it)]);
        Ok(periods.map(|periods| Box::new(PolicyWrites { periods, fees: None })))
    }

    #[inline(never)]
    pub(crate) fn write_periods_and_fees(
        &mut self,
        token: Token,
        core: &mut Core,
        block: &mut Block,
        writes: PolicyWrites,
    ) {
        for (number, periods) in writes.periods {
            let account = core.accounts.row(number).id;
            core.compliance.change_row(account, |row| row.periods = Some(periods));
            core.compliance.keep_hint(number, account);
        }
        if let Some(fees) = writes.fees {
            self.book_fees(token, core, block, &fees);
        }
    }

    /// Evaluates the policies for the customer in this row. If a new day or month has begun and a
    /// limit needs it, also returns the new periods.
    #[inline(always)]
    pub(super) fn rule_on(
        &self,
        core: &Core,
        time: TimeMs,
        tested: Tested,
        legs: &[Payment],
        number: u32,
    ) -> (Ruling, Option<Periods>) {
        let (account, amount) = (core.accounts.row(number), sum_of(legs));
        let row = core.compliance.profile_of(number, account.id);
        let stored = row.and_then(|row| row.periods.as_ref());
        let renewed = Periods::renewed(stored, account, time);
        let periods = renewed.as_ref().or(stored).expect("missing periods are renewed");
        let with_payment = |sum: Amount| Amount::new(sum.get().saturating_add(amount.get()));
        let (today, month, balance) = if tested == Tested::Payee {
            // A refused transfer comes back whatever the rules say, so its money keeps its room.
            let own = account.credits.checked_sub(account.debits).unwrap_or_default();
            let own = own.get().saturating_add(self.transfers.sum_of(account.id).get());
            let balance = with_payment(Amount::new(own));
            (periods.day.received(account), periods.month.received(account), balance)
        } else {
            let balance = core.unheld(number).checked_sub(amount).unwrap_or_default();
            (periods.day.paid(account), periods.month.paid(account), balance)
        };
        let (level, tags) = row.map_or((0, &[][..]), |row| (row.profile.level, &row.profile.tags));
        let (today, month) = (with_payment(today), with_payment(month));
        let facts = Facts { tested, legs, amount, level, tags, today, month, balance };
        let can_receive = |merchant| self.fee_proxy(core, &legs[0], merchant).is_some();
        let ruling = core.rule(&facts, &can_receive);
        let ruling = match ruling.fees.is_empty() {
            true => ruling,
            false => core.test_own_fee(&facts, &can_receive, ruling),
        };
        let renewed = renewed.filter(|_| ruling.needs_totals);
        (ruling, renewed)
    }
}

impl Core {
    /// Applies the policies to a payment on the HF chain.
    #[inline]
    pub(crate) fn merchant_policies(
        &self,
        _: Token,
        context: &PaymentContext<'_>,
        time: TimeMs,
    ) -> Result<(), Refusal> {
        if self.compliance.policies().is_empty() {
            return Ok(());
        }
        let ruling = self.rule_on_merchant(from_ref(context.payment));
        refuse(ruling.refusal, OutcomeCode::PolicyRefused)?;
        self.check_approvals(context, &ruling.approvals, time)
    }

    /// Evaluates the policies for a paying merchant or issuer.
    pub(crate) fn rule_on_merchant(&self, legs: &[Payment]) -> Ruling {
        if legs[0].debit.class() != AccountClass::Hf {
            return self.rule_on_issue(&legs[0]);
        }
        let facts = merchant_facts(legs, sum_of(legs));
        self.rule(&facts, &|_| false)
    }

    #[inline(always)]
    pub(super) fn check_approvals(
        &self,
        context: &PaymentContext<'_>,
        needed: &[(RuleId, Signers)],
        time: TimeMs,
    ) -> Result<(), Refusal> {
        if needed.is_empty() { Ok(()) } else { self.count_approvers(context, needed, time) }
    }

    #[inline(never)]
    fn count_approvers(
        &self,
        context: &PaymentContext<'_>,
        needed: &[(RuleId, Signers)],
        time: TimeMs,
    ) -> Result<(), Refusal> {
        let approvers = self.approvers(context, time);
        let unmet = needed.iter().find(|(_, signers)| !signers.are_met_by(&approvers));
        refuse(unmet.map(|(rule, _)| *rule), OutcomeCode::ApprovalMissing)
    }
}

/// A merchant declares the kind itself. So only a refund that has proved its payment is tested as a refund.
#[inline]
fn unproved_as_payout(payment: &Payment, is_proved: bool) -> Option<Payment> {
    (payment.kind == PaymentKind::Refund && !is_proved)
        .then_some(Payment { kind: PaymentKind::Payout, ..*payment })
}

#[inline]
pub(crate) fn sum_of(legs: &[Payment]) -> Amount {
    match legs {
        [only] => only.amount,
        _ => {
            Amount::new(legs.iter().fold(0, |sum: u128, leg| sum.saturating_add(leg.amount.get())))
        }
    }
}

#[inline]
pub(super) fn refuse(rule: Option<RuleId>, code: OutcomeCode) -> Result<(), Refusal> {
    rule.map_or(Ok(()), |rule| Err(Refusal { code, detail: rule.to_detail() }))
}
