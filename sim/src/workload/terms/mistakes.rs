//! Orders with terms and a mistake, accidental or malicious.

use tributary_chain::certificate::Vote;
use tributary_chain::terms::{Leg, ProvedPayment, Purpose};
use tributary_chain::{DenseTree, Header};
use tributary_ledger::outcome::{Subject, outcome_leaf, receipts_root};
use tributary_types::payment::Payment;
use tributary_types::{Amount, AssetId, BlockHeight, PaymentKind, PaymentRecord};

use super::parts;
use crate::cluster::{other_institution, validator_key};
use crate::context::Context;
use crate::orders::Order;
use crate::workload::{OrderKind, Workload};

const PURPOSES: [OrderKind; 6] = [
    (1, Workload::same_key),
    (2, Workload::refund_payment),
    (1, Workload::hold),
    (2, Workload::capture),
    (2, Workload::void),
    (3, Workload::split),
];

impl Workload {
    pub(super) fn same_key_other_content(&mut self, context: &mut Context) -> Option<Order> {
        let (mut payment, mut terms) = self.earlier_with_key(context)?;
        payment.id = self.id(context);
        match self.prng.below(3) {
            0 | 1 if terms.document.is_some() => terms.document = self.document(context, &payment),
            0 => payment.amount = Amount::new(payment.amount.get() ^ 1),
            1 => (payment.credit, _) = self.directory.some_merchant(&mut self.prng)?,
            _ => self.change_purpose(context, &mut terms.purpose)?,
        }
        Some(self.order_with(context, &payment, terms))
    }

    /// A refund with a true proof of something else: a refusal, a replay, a hold, a void, another
    /// kind of payment, or a payment between other accounts, which may be on another chain.
    pub(super) fn refund_unpaid(&mut self, context: &mut Context) -> Option<Order> {
        let archive = &context.archive;
        let (list, has_same_accounts) = match self.prng.below(7) {
            0..=2 => (&archive.unpaid, true),
            3 => (&archive.holds, true),
            4 => (&archive.others, false),
            _ => (&archive.paid, false),
        };
        let proved = self.mostly_recent(list)?;
        let named = if has_same_accounts { proved } else { self.prng.pick(&archive.paid)? };
        Some(self.refund_of(context, &named.payment, proved.proof()?))
    }

    /// A refund of a payment that was never made.
    pub(super) fn refund_with_forged_proof(&mut self, context: &mut Context) -> Option<Order> {
        let paid = self.mostly_recent(&context.archive.paid)?;
        let payment = Payment { id: self.id(context), ..paid.payment };
        let mut proof = ProvedPayment { record: PaymentRecord::from(&payment), ..paid.proof()? };
        forge(&mut proof, self.prng.below(8), context)?;
        Some(self.refund_of(context, &payment, proof))
    }

    pub(super) fn mistake_with_terms(&mut self, context: &mut Context) -> Option<Order> {
        let order = self.draw_from(&PURPOSES, context)?;
        let (mut payment, mut terms) = parts(&order)?;
        payment.id = self.id(context);
        let wrong_amount = Amount::new(*self.prng.pick(&[0, 1, u128::MAX])?);
        match (self.prng.below(12), &mut terms.purpose) {
            (0, _) => payment.amount = wrong_amount,
            (1, _) => payment.asset = AssetId::new(*self.prng.pick(&[1, 2, 99])?),
            (2, _) => payment.kind = PaymentKind::Payout,
            (3, _) => payment = self.between_merchants(context)?.payment()?,
            (4, _) => {
                let institution = other_institution(order.institution);
                return Some(Order { institution, ..self.order_with(context, &payment, terms) });
            }
            (5..=7, _) => return self.reuse_id_with_terms(context),
            (8, Purpose::Split(legs)) => legs.last_mut()?.amount = wrong_amount,
            (9, Purpose::Split(legs)) => legs.last_mut()?.merchant = payment.debit,
            (8, Purpose::Hold { duration_ms }) => *duration_ms = 0,
            (9, Purpose::Hold { duration_ms }) => *duration_ms = u64::MAX,
            (10, _) => payment.debit = self.directory.some_user(order.chain, &mut self.prng)?,
            _ => (payment.credit, _) = self.directory.some_merchant(&mut self.prng)?,
        }
        Some(self.order_with(context, &payment, terms))
    }

    /// A recent order again with another purpose. After a split comes another one under the id of
    /// one of its legs instead, so that the ids of the two splits overlap.
    fn reuse_id_with_terms(&mut self, context: &Context) -> Option<Order> {
        let recent = self.recent.iter().rev().filter_map(|number| context.orders.get(*number));
        let (mut payment, mut terms) = recent.filter_map(parts).nth(self.prng.index(3))?;
        match terms.purpose {
            Purpose::Split(_) => {
                (payment.id, payment.amount) =
                    (payment.id.leg(1), Amount::new(payment.amount.get() ^ 1))
            }
            _ => self.change_purpose(context, &mut terms.purpose)?,
        }
        Some(self.order_with(context, &payment, terms))
    }

    /// The owner signed a hold or a split. The order has other terms, or none.
    pub(super) fn terms_changed_after_signing(&mut self, context: &mut Context) -> Option<Order> {
        let kinds: [OrderKind; 2] = [(1, Self::hold), (1, Self::split)];
        let mut drawn = (0..8).filter_map(|_| self.draw_from(&kinds, context));
        let signed = drawn.find(|order| order.owner_signature().is_some())?;
        let (payment, mut terms) = parts(&signed)?;
        match (self.prng.below(4), &mut terms.key) {
            (0, _) => return Some(Order { terms: None, ..signed }),
            (1 | 2, _) if terms.document.is_some() => terms.document = None,
            (1, Some(key)) => key.keep_ms += 1,
            (1, None) => terms.key = Some(self.key()),
            _ => self.change_purpose(context, &mut terms.purpose)?,
        }
        context.trace.count("lie: terms changed after the owner signed");
        let changed = self.order_with(context, &payment, terms);
        // The model takes the signed message from production code, so it would not notice this.
        if changed.owner_signature() == signed.owner_signature() {
            let text = format!("a signature for {:?} fits {:?}", signed.terms, changed.terms);
            context.checks.violate("proofs", text);
        }
        Some(Order { terms: changed.terms, ..signed })
    }

    fn change_purpose(&mut self, context: &Context, purpose: &mut Purpose) -> Option<()> {
        match purpose {
            Purpose::Plain => *purpose = Purpose::Hold { duration_ms: 1_000 },
            Purpose::Refund(refund) if self.prng.below(2) == 0 => {
                refund.original = self.prng.pick(&context.archive.paid)?.proof()?;
            }
            Purpose::Refund(refund) => refund.refunded_before = Some(Amount::new(1)),
            Purpose::Hold { duration_ms } => *duration_ms ^= 1,
            Purpose::Escrow(it) => it.escrow.signers.threshold ^= 1,
            Purpose::Transaction(it) => it.legs.last_mut()?.label = "tip".parse().ok()?,
            Purpose::Capture(hold) => *purpose = Purpose::Void(*hold),
            Purpose::SplitCapture(it) => *purpose = Purpose::Capture(it.hold),
            Purpose::Exchange(_) => *purpose = Purpose::Plain,
            Purpose::Void(hold) => *purpose = Purpose::Capture(*hold),
            Purpose::Split(legs) => {
                let (merchant, _) = self.directory.some_merchant(&mut self.prng)?;
                legs.push(Leg { merchant, amount: Amount::new(1) });
            }
        }
        Some(())
    }
}

/// Makes a proof fit its changed record. The higher the `level`, the more checks it passes.
fn forge(proof: &mut ProvedPayment, level: u64, context: &Context) -> Option<()> {
    if level >= 1 {
        let leaf = outcome_leaf(Subject::Payment(&proof.record), &proof.receipt);
        let tree = DenseTree::from_leaves(vec![leaf]);
        (proof.path, proof.tree) = (tree.path(0)?, tree.commitment());
    }
    if level < 2 {
        return Some(());
    }
    let signed = std::mem::take(&mut proof.descendants).pop().unwrap_or(proof.header.clone());
    let height = BlockHeight::new(signed.height.get() - 1);
    proof.header = Header { receipts_root: receipts_root(&proof.tree), height, ..signed.clone() };
    let hash = proof.header.hash(&context.cluster.hash);
    let numbers = context.checks.signers(&signed)?;
    let key = |chain, index| validator_key(chain, numbers[usize::from(index)]);
    let sign = |chain, index| Vote::sign(index, &key(chain, index), &hash);
    let votes = &mut proof.certificate.votes;
    // One validator helps, unless it alone is a quorum.
    let helper = (numbers.len() > 1).then(|| sign(signed.chain, votes[0].validator));
    match level {
        2 => {}
        3 => proof.descendants = vec![signed],
        4 => votes[0] = helper?,
        5 => *votes = vec![helper?],
        6 => votes.fill(helper?),
        _ => votes.iter_mut().for_each(|vote| *vote = sign(context.cluster.hf, vote.validator)),
    }
    Some(())
}
