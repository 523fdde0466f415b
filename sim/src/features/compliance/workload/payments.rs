//! Payments with a maximum fee or an approval, and payouts that wait while their payee reaches a limit.

use tributary_chain::signers::JointSignature;
use tributary_chain::terms::{CallerKey, Purpose, Terms, approval_message};
use tributary_ledger::Parameters;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, InstitutionId, PaymentKind, PaymentRecord};

use super::in_force;
use crate::cluster::{BANK, other_institution};
use crate::context::Context;
use crate::orders::Order;
use crate::runtime::prng::Chance;
use crate::workload::customers::ledger_of;
use crate::workload::{OrderKind, Workload, asset_of};

/// How long honest approvals last.
const VALID_MS: u64 = 3_000;
const WITH_MAXIMUM: Chance = Chance::percent(75);
const WITH_APPROVAL: Chance = Chance::percent(40);
const RACING_PAYOUTS: Chance = Chance::percent(10);

const KINDS: [OrderKind; 7] = [
    (4, Workload::pay_merchant),
    (2, Workload::transfer_across),
    (1, Workload::redeem),
    (1, Workload::payout),
    (1, Workload::between_merchants),
    (2, Workload::hold),
    (2, Workload::split),
];

impl Workload {
    /// `None` until the chains have policies, and so the rules for these terms.
    pub(crate) fn draw_for_policies(&mut self, context: &mut Context) -> Option<Order> {
        let order = self.draw_from(&KINDS, context)?;
        let (mut payment, hf) = (order.payment()?, context.checks.ledger(context.cluster.hf)?);
        let mut ledgers =
            [payment.debit, payment.credit].into_iter().map(|it| ledger_of(it, context));
        if ledgers.any(|it| in_force(it.unwrap_or(hf)).releases.is_empty()) {
            return None;
        }
        if self.prng.happens(RACING_PAYOUTS) {
            return self.racing_payouts(context);
        }
        let purpose = order.terms.as_ref().map_or(Purpose::Plain, |it| it.purpose.clone());
        let mut terms = Terms::new(None, purpose);
        terms.fee_max = self.prng.happens(WITH_MAXIMUM).then(|| self.pence(0, 10));
        if self.prng.happens(WITH_APPROVAL) {
            payment.amount = self.pence(40, 160);
            self.approve(&payment, &mut terms, payment.debit.institution(), context)?;
        }
        Some(self.order_with(context, &payment, terms))
    }

    pub(crate) fn approve(
        &mut self,
        payment: &Payment,
        terms: &mut Terms,
        mut sender: InstitutionId,
        context: &Context,
    ) -> Option<()> {
        let Parameters { id_window_back_ms, id_window_ahead_ms, .. } = context.scenario.parameters;
        let keep_ms = id_window_back_ms + id_window_ahead_ms + VALID_MS;
        terms.key = Some(CallerKey::new(&format!("approved {}", payment.id), keep_ms));
        let now = context.true_time();
        let (mut expires, mut approved) = (now.plus_ms(VALID_MS), *payment);
        match self.prng.below(20) {
            0 => expires = now,
            // The key outlasts the signatures, but not every id from their time.
            1 => expires = now.plus_ms(keep_ms - id_window_back_ms / 2),
            2 => terms.key = None,
            3 => sender = other_institution(sender),
            4 => approved.amount = self.pence(1, 5),
            _ => {}
        }
        let record = PaymentRecord::from(&approved);
        let message = approval_message(&context.cluster.hash, sender, &record, terms, expires);
        let mut signatures = Vec::new();
        for number in 0..2 {
            let signers = self.customers.two_of_three(number);
            signatures.extend(self.sign(&signers, 2, &message)?);
        }
        terms.approval = Some(Box::new(JointSignature { expires, signatures }));
        Some(())
    }

    /// A merchant gets money on the HF chain. Its payouts to one customer each fit a limit, but not together.
    fn racing_payouts(&mut self, context: &mut Context) -> Option<Order> {
        let Payment { debit, credit, .. } = self.payout(context)?.payment()?;
        for _ in 0..3 {
            let pence = self.prng.between(90, 220);
            let payout = self.payment(context, PaymentKind::Payout, debit, credit, pence);
            self.planned.push_back(self.order(context, &payout));
        }
        let issuer = AccountId::issuer(BANK, asset_of(debit), context.cluster.hf);
        let issue = self.payment(context, PaymentKind::Issue, issuer, debit, 600);
        Some(self.order(context, &issue))
    }
}
