//! Payments, holds and splits that signers sign jointly, and what a dishonest sponsor makes of them.

use tributary_chain::signers::{JointSignature, joint_message};
use tributary_chain::terms::{CallerKey, Leg, Purpose, Terms};
use tributary_ledger::Parameters;
use tributary_ledger::signers::AccountSigners;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, PaymentId, PaymentKind, PaymentRecord};

use super::ledger_of;
use crate::archive::UPGRADED;
use crate::context::Context;
use crate::orders::{Item, Order};
use crate::workload::{SHORT_HOLD_MS_MAX, Workload};

/// How long honest signatures last.
const VALID_MS: u64 = 2_000;

impl Workload {
    pub(super) fn joint_payment(&mut self, context: &Context) -> Option<Order> {
        let payer = *self.prng.pick(self.customers.signed.get(1..)?)?;
        let ledger = ledger_of(payer, context).filter(|it| it.rules().version > UPGRADED)?;
        let AccountSigners { signers, mut version, .. } = ledger.signers(payer)?;
        let (mut payment, purpose) = self.some_spending(payer, context)?;
        let institution = self.sender_for(payer, context);

        let Parameters { id_window_back_ms, id_window_ahead_ms, .. } = context.scenario.parameters;
        let keep_ms = id_window_back_ms + id_window_ahead_ms + VALID_MS;
        let key = CallerKey::new(&format!("joint {}", payment.id), keep_ms);
        let (now, mut terms) = (context.true_time(), Terms::new(Some(key), purpose));
        let (mut expires, mut signed_for) = (now.plus_ms(VALID_MS), institution);
        match self.prng.below(20) {
            0 => (payment.id, expires) = (PaymentId::new(now.minus_ms(1), self.entropy()), now),
            1 => payment.id = PaymentId::new(expires, self.entropy()),
            // The key outlasts the signatures, but not every id from their time.
            2 => expires = now.plus_ms(keep_ms - id_window_back_ms / 2),
            3 => terms.key = None,
            4 => signed_for = self.some_sender(),
            5..8 => return self.replay_joint_payment(context),
            // One signer signs as an owner does.
            8 => {
                let record = PaymentRecord::from(&payment);
                let key = self.customers.keys.iter().find(|it| it.public() == signers.keys[0])?;
                let signature = key.sign(&record.signing_hash(&context.cluster.hash));
                let order = self.order_as(context, &payment, institution);
                return Some(Order { item: Item::Pay(record, Some(signature)), ..order });
            }
            9 => version = version.saturating_sub(1),
            _ => {}
        }
        let record = PaymentRecord::from(&payment);
        let message =
            joint_message(&context.cluster.hash, signed_for, &record, &terms, (version, expires));
        let signatures = self.sign(&signers, signers.threshold, &message)?;
        terms.joint_signature = Some(Box::new(JointSignature { expires, signatures }));
        self.customers.payments.push((payment, terms.clone()));
        match self.prng.below(20) {
            0 => payment.amount = Amount::new(payment.amount.get() + 1),
            1 => terms.joint_signature.as_mut()?.expires = expires.plus_ms(1),
            _ => {}
        }
        Some(Order { institution, ..self.order_with(context, &payment, terms) })
    }

    /// Earlier signatures under a new id, which may have the old time. Some get a new key too.
    fn replay_joint_payment(&mut self, context: &Context) -> Option<Order> {
        let all = &self.customers.payments;
        let recent = *self.prng.pick(&[6, all.len()])?;
        let (first, mut terms) = self.prng.pick(&all[all.len().saturating_sub(recent)..])?.clone();
        let time = *self.prng.pick(&[first.id.time(), context.true_time()])?;
        let payment = Payment { id: PaymentId::new(time, self.entropy()), ..first };
        if self.prng.below(4) == 0 {
            terms.key.as_mut()?.hash ^= 1;
        }
        let institution = self.sender_for(payment.debit, context);
        Some(Order { institution, ..self.order_with(context, &payment, terms) })
    }

    /// A payment, transfer, hold or split.
    pub(super) fn some_spending(
        &mut self,
        payer: AccountId,
        context: &Context,
    ) -> Option<(Payment, Purpose)> {
        let (merchant, _) = *self.prng.pick(&self.customers.merchants)?;
        let pence = self.prng.between(1, 60);
        let mut payment = self.payment(context, PaymentKind::Payment, payer, merchant, pence);
        let purpose = match self.prng.below(6) {
            0 | 1 => Purpose::Hold { duration_ms: SHORT_HOLD_MS_MAX },
            2 => {
                let (merchant, _) = *self.customers.merchants.iter().find(|it| it.0 != merchant)?;
                Purpose::Split(vec![Leg { merchant, amount: payment.amount }])
            }
            3 => {
                payment.kind = PaymentKind::Transfer;
                payment.credit = *self.prng.pick(&self.customers.plain)?;
                Purpose::Plain
            }
            _ => Purpose::Plain,
        };
        Some((payment, purpose))
    }
}
