//! Clients that reuse signatures: those of institutions for old batches, and those of owners for
//! payments that the owner never saw.
//!
//! They sign batches with the key of their own institution. Their batches are submitted beside the
//! honest ones. The ledger's answers are counted, which shows whether each lie reaches its check.

use tributary_chain::batch::OwnerSignature;
use tributary_chain::{Batch, Operation};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, Amount, ChainId, Hash, InstitutionId, OutcomeCode, PaymentId,
    PaymentRecord, Receipt, Signature,
};

use super::KEPT_MAX;
use crate::cluster::{institution_key, other_institution, strangers_key};
use crate::context::Context;
use crate::runtime::prng::{Chance, Prng};
use crate::workload::asset_of;

/// A kind of lie, with the names under which its results are counted.
#[derive(Debug, Clone, Copy)]
pub struct Lie {
    submitted: &'static str,
    /// The intended check refused it.
    pub(super) refused: &'static str,
    /// Another check refused it first, or it had another outcome.
    otherwise: &'static str,
    /// The outcomes of the intended check. Empty if a node must refuse the batch.
    codes: &'static [OutcomeCode],
}

/// A forged batch.
#[derive(Debug, Clone)]
pub struct Forgery {
    pub lie: Lie,
    /// The chain to which it is submitted.
    pub chain: ChainId,
    pub batch: Batch,
}

/// What lying clients have seen. When a list is full, a random item is replaced, so that some items
/// grow old.
#[derive(Debug, Default)]
pub struct Seen {
    batches: Vec<Batch>,
    /// Payments with an owner signature, and their chains.
    signed: Vec<(ChainId, Payment, Signature)>,
    /// Payments without an owner signature, and their chains.
    payments: Vec<(ChainId, Payment)>,
    operations: Vec<(ChainId, InstitutionId, Operation)>,
}

macro_rules! lie {
    ($name:ident, $text:literal, $codes:expr) => {
        const $name: Lie = Lie {
            submitted: concat!("lie: ", $text),
            refused: concat!("refused lie: ", $text),
            otherwise: concat!("otherwise decided lie: ", $text),
            codes: $codes,
        };
    };
}

#[cfg(test)]
pub(super) const LIES: [Lie; 9] = [
    AGAIN,
    ELSEWHERE,
    CHANGED,
    OTHER_ID,
    OTHER_AMOUNT,
    OTHER_PAYEE,
    OTHER_CONTENT,
    FOREIGN_PAYMENT,
    FOREIGN_OPERATION,
];

lie!(AGAIN, "an old batch again", &[OutcomeCode::Expired, OutcomeCode::UnknownKey]);
lie!(ELSEWHERE, "an old batch to another chain", &[]);
lie!(CHANGED, "a batch changed after it was signed", &[]);
lie!(OTHER_ID, "an owner's signature under another id", &[OutcomeCode::OwnerSignatureInvalid]);
lie!(
    OTHER_AMOUNT,
    "an owner's signature under another amount",
    &[OutcomeCode::OwnerSignatureInvalid]
);
lie!(
    OTHER_PAYEE,
    "an owner's signature under another payee",
    &[OutcomeCode::OwnerSignatureInvalid]
);
lie!(
    OTHER_CONTENT,
    "an old id over another amount",
    &[OutcomeCode::IdReused, OutcomeCode::Expired, OutcomeCode::OwnerSignatureInvalid]
);
lie!(FOREIGN_PAYMENT, "another institution's payment", &[OutcomeCode::Unauthorized]);
lie!(FOREIGN_OPERATION, "another institution's operation", &[OutcomeCode::Unauthorized]);

/// Remembers an honest batch. Sometimes returns a forged one to submit beside it.
pub fn remember_and_forge(honest: &Batch, context: &mut Context) -> Option<Forgery> {
    let chance = context.scenario.profile.liars.client;
    if context.healing || chance == Chance::NEVER {
        return None;
    }
    context.lies.seen.remember(honest, &mut context.liar_prng);
    if !context.liar_prng.happens(chance) {
        return None;
    }
    let forgery = forgery(context)?;
    context.trace.count(forgery.lie.submitted);
    Some(forgery)
}

/// Counts the result of a forged batch that was executed.
pub fn executed(lie: &Lie, receipts: &[Receipt], context: &mut Context) {
    let is_refused = |receipt: &Receipt| receipt.replay || lie.codes.contains(&receipt.code);
    let as_meant = !lie.codes.is_empty() && receipts.iter().all(is_refused);
    context.trace.count(if as_meant { lie.refused } else { lie.otherwise });
}

/// Counts a forged batch that a node refused. That is right for an invalid signature. Otherwise the
/// network damaged the batch.
pub fn not_admitted(lie: &Lie, context: &mut Context) {
    context.trace.count(if lie.codes.is_empty() { lie.refused } else { lie.otherwise });
}

fn forgery(context: &mut Context) -> Option<Forgery> {
    let id = PaymentId::new(context.true_time(), fresh(&mut context.liar_prng));
    let Context { lies, liar_prng: prng, cluster, .. } = context;
    let seen = &lies.seen;
    match prng.below(10) {
        0 => {
            let batch = prng.pick(&seen.batches)?.clone();
            Some(Forgery { lie: AGAIN, chain: batch.chain, batch })
        }
        1 => {
            let batch = prng.pick(&seen.batches)?.clone();
            let chain = *prng.pick(&cluster.chains)?;
            (chain != batch.chain).then_some(Forgery { lie: ELSEWHERE, chain, batch })
        }
        2 => {
            let batch = changed(prng.pick(&seen.batches)?.clone(), prng);
            (!batch.is_signed(&cluster.hash)).then_some(Forgery {
                lie: CHANGED,
                chain: batch.chain,
                batch,
            })
        }
        3..=7 => {
            let (chain, payment, signature) = *prng.pick(&seen.signed)?;
            let (lie, payment) = seen.altered(payment, id, prng)?;
            let institution = payment.debit.institution();
            let signed = BatchSigner { chain, institution, cluster: &cluster.hash };
            Some(Forgery { lie, chain, batch: signed.pay(&payment, Some(signature)) })
        }
        8 => {
            let (chain, payment) = *prng.pick(&seen.payments)?;
            let institution = other_institution(payment.debit.institution());
            let payment = Payment { id, ..payment };
            let batch =
                BatchSigner { chain, institution, cluster: &cluster.hash }.pay(&payment, None);
            Some(Forgery { lie: FOREIGN_PAYMENT, chain, batch })
        }
        _ => {
            let (chain, institution, operation) = prng.pick(&seen.operations)?.clone();
            let institution = other_institution(institution);
            let operation = Operation { id, ..operation };
            let batch = BatchSigner { chain, institution, cluster: &cluster.hash }.order(operation);
            Some(Forgery { lie: FOREIGN_OPERATION, chain, batch })
        }
    }
}

impl Seen {
    fn remember(&mut self, batch: &Batch, prng: &mut Prng) {
        keep(&mut self.batches, batch.clone(), prng);
        for operation in batch.operations.iter().take(1) {
            keep(&mut self.operations, (batch.chain, batch.institution, operation.clone()), prng);
        }
        for (index, record) in (0..).zip(&batch.payments) {
            let Ok(payment) = record.parse() else { continue };
            if payment.debit.institution() != batch.institution || !is_sound(&payment) {
                continue;
            }
            match batch.owner_signature(index) {
                Some(signature) => {
                    keep(&mut self.signed, (batch.chain, payment, *signature), prng);
                }
                None => keep(&mut self.payments, (batch.chain, payment), prng),
            }
        }
    }

    /// Changes a payment so that its owner signature no longer fits.
    fn altered(&self, payment: Payment, id: PaymentId, prng: &mut Prng) -> Option<(Lie, Payment)> {
        let amount = Amount::new(payment.amount.get().checked_add(1)?);
        Some(match prng.below(4) {
            0 => (OTHER_ID, Payment { id, ..payment }),
            1 => (OTHER_AMOUNT, Payment { id, amount, ..payment }),
            2 => {
                let fits = |other: &&(ChainId, Payment, Signature)| {
                    let is_alike = other.1.kind == payment.kind && other.1.asset == payment.asset;
                    is_alike && other.1.credit != payment.credit
                };
                let (_, other, _) = self.signed.iter().find(fits)?;
                (OTHER_PAYEE, Payment { id, credit: other.credit, ..payment })
            }
            _ => (OTHER_CONTENT, Payment { amount, ..payment }),
        })
    }
}

/// Whether a payment passes all checks that come before those of signatures.
fn is_sound(payment: &Payment) -> bool {
    let holds = |account: AccountId| {
        account.class() == AccountClass::Issuer || asset_of(account) == payment.asset
    };
    holds(payment.debit) && holds(payment.credit) && payment.debit != payment.credit
}

/// The signer and the destination of a batch.
struct BatchSigner<'a> {
    chain: ChainId,
    institution: InstitutionId,
    cluster: &'a Hash,
}

impl BatchSigner<'_> {
    fn pay(&self, payment: &Payment, signature: Option<Signature>) -> Batch {
        let signatures = signature.map(|signature| OwnerSignature { payment: 0, signature });
        self.sign(Vec::new(), vec![PaymentRecord::from(payment)], signatures.into_iter().collect())
    }

    fn order(&self, operation: Operation) -> Batch {
        self.sign(vec![operation], Vec::new(), Vec::new())
    }

    fn sign(
        &self,
        operations: Vec<Operation>,
        payments: Vec<PaymentRecord>,
        signatures: Vec<OwnerSignature>,
    ) -> Batch {
        let key = institution_key(self.institution, 0);
        let Self { chain, institution, cluster } = *self;
        Batch::sign(cluster, chain, institution, &key, operations, payments, signatures)
    }
}

/// Changes a batch so that its signature no longer fits.
fn changed(mut batch: Batch, prng: &mut Prng) -> Batch {
    match prng.below(4) {
        0 => batch.payments.reverse(),
        1 => {
            batch.institution = other_institution(batch.institution);
            batch.key = institution_key(batch.institution, 0).public();
        }
        2 => batch.key = strangers_key(2).public(),
        _ if !batch.terms.is_empty() => batch.terms.clear(),
        _ => batch.owner_signatures.clear(),
    }
    batch
}

fn fresh(prng: &mut Prng) -> [u8; 10] {
    let mut entropy = [0; 10];
    entropy[..8].copy_from_slice(&prng.bits().to_le_bytes());
    entropy
}

fn keep<T>(kept: &mut Vec<T>, item: T, prng: &mut Prng) {
    if kept.len() < KEPT_MAX {
        kept.push(item);
    } else {
        let forgotten = prng.index(kept.len());
        kept[forgotten] = item;
    }
}
