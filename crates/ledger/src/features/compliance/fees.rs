//! A fee is a further payment of the payer to a merchant, in the block that accepts its payment or hold.
//!
//! It has an id of its own, so its merchant sees, proves and refunds it like any payment.

use tributary_chain::AccountStatus;
use tributary_chain::policy::ruling::Ruling;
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
    fees: Vec<(Payment, u32)>,
}

impl UserChain {
    /// `None` if the merchant cannot be paid now. Its fee is then waived, or it would stop all payments.
    pub(super) fn fee_proxy(&self, core: &Core, of: &Payment, merchant: AccountId) -> Option<u32> {
        let number = self.proxies.find(merchant)?;
        let (proxy, fee) = (self.proxies.row(number), fee_of(of, 0, merchant, Amount::ZERO));
        let is_active = check_payee_is_active(&fee, core.governance.get().charter.as_ref()).is_ok();
        (proxy.asset == of.asset && proxy.status == AccountStatus::Open && is_active)
            .then_some(number)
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
        // The institution of an account without keys can debit it anyway.
        let unsigned = core.accounts.row(payer).owner.map(|_| Amount::ZERO);
        let most = context.terms.and_then(|(terms, _)| terms.fee_max).or(unsigned);
        if most.is_some_and(|most| sum > most) {
            return Err(Refusal { code: OutcomeCode::FeeAboveMaximum, detail: sum });
        }
        let total = sum_of(legs).checked_add(sum).ok_or(OutcomeCode::AmountOverflow)?;
        core.debits_after(payer, total)?;
        let mut fees = Vec::new();
        for (number, fee) in (0..).zip(&ruling.fees) {
            let leg = fee_of(payment, number, fee.merchant, fee.amount);
            let proxy = self.proxies.credit_row(fee.merchant, None)?;
            // The other legs may pay the same merchant.
            self.proxies.row(proxy).after_payment(total)?;
            ensure(core.window.content_of(leg.id).is_none(), OutcomeCode::IdReused)?;
            fees.push((leg, proxy));
        }
        let late = (block.late_count() + legs.len() + fees.len()) as u64 + self.waiting_refunds;
        ensure(late <= LATE_OUTCOMES_WITH_FEES_MAX + 1, OutcomeCode::LimitReached)?;
        let all: Vec<_> = legs.iter().chain(fees.iter().map(|(leg, _)| leg)).copied().collect();
        core.check_headroom(&all)?;
        Ok(DueFees { of: payment.id, payer, fees })
    }

    pub(super) fn book_fees(
        &mut self,
        token: Token,
        core: &mut Core,
        block: &mut Block,
        due: &DueFees,
    ) {
        for (fee, proxy) in &due.fees {
            let permit = Permit::for_fee(token, core, block, fee, (due.payer, *proxy));
            let receipt = self.book(core, block, permit);
            core.record_added_leg(block, fee, Link::FeeOf(due.of), receipt);
        }
    }
}

impl Core {
    /// Records a fee or a seizure as the next late outcome, and uses up its id.
    pub(super) fn record_added_leg(
        &mut self,
        block: &mut Block,
        leg: &Payment,
        link: Link,
        receipt: Receipt,
    ) {
        let record = PaymentRecord::from(leg);
        let content = Fingerprint::of_blake3(Domain::Terms.hash_value(&record)).of_further_legs();
        self.window.insert(leg.id, content, receipt.code, block.late_position(), None);
        block.record_late(record, Receipt { detail: link.to_detail(), ..receipt });
    }
}

fn fee_of(payment: &Payment, number: u16, merchant: AccountId, amount: Amount) -> Payment {
    let (id, kind, reference) = (payment.id.fee(number), PaymentKind::Payment, Reference([0; 16]));
    Payment { id, kind, credit: merchant, amount, reference, ..*payment }
}
