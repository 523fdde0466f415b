//! Which batches a validator admits under the quotas of its chain. The design is in docs/consortium/quotas.md.
//!
//! A quota is applied only where a router's batch enters a validator. A batch that one validator has
//! admitted is never refused by another. So under BFT no honest proposer omits what an honest validator
//! demands, and no proposer has a quota as an excuse.
//!
//! An institution has three buckets at each validator:
//!
//! | bucket | is emptied by | so that |
//! | --- | --- | --- |
//! | `admitted` | the batches that its routers bring here | a flood is refused before it costs anything |
//! | `executed` | its new outcomes in BFT blocks | several validators give it no more than one does |
//! | `reserve` | batches of [reserved operations](are_reserved) | its flood does not hold those up |

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use tributary_chain::compliance::{ComplianceChange, InstitutionQuota};
use tributary_chain::{Action, Batch, Body, Operation};
use tributary_ledger::compliance::Quotas;
use tributary_ledger::is_remembered;
use tributary_types::{InstitutionId, Receipt, Signature};

use crate::router::quota::Quota;

/// What every institution has for reserved operations, beside its quota.
pub const RESERVE: InstitutionQuota = InstitutionQuota { per_second: 100, burst: 1_000 };
/// Most refused batches of one institution that are remembered: all that sixteen queues have under way.
const REFUSED_MAX: usize = 256;

/// The buckets of one chain at one validator. Times count from any fixed moment.
#[derive(Debug, Default)]
pub struct ChainQuotas {
    quotas: Quotas,
    /// Of the institutions with a quota that have had a batch.
    buckets: BTreeMap<InstitutionId, Buckets>,
}

#[derive(Debug)]
struct Buckets {
    quota: InstitutionQuota,
    admitted: Quota,
    executed: Quota,
    reserve: Quota,
    /// Oldest first. A batch leaves it when it is admitted.
    refused: VecDeque<Signature>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The institution has no quota.
    Unlimited,
    Admitted,
    /// With the time until the bucket takes a batch again.
    Refused(Duration),
}

/// How much of an institution's burst is taken. It exceeds the burst while the bucket is overdrawn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QuotaUse {
    pub institution: InstitutionId,
    pub used: u64,
    pub burst: u32,
}

impl ChainQuotas {
    /// An institution whose quota has changed begins with full buckets.
    pub fn set_quotas(&mut self, quotas: &Quotas) {
        if self.quotas != *quotas {
            self.quotas.clone_from(quotas);
            self.buckets.retain(|institution, it| quota_of(quotas, *institution) == Some(it.quota));
        }
    }

    /// The batch must come from a router of its own institution. Its signature need not be verified.
    /// It is to execute only `after` the batches with these signatures.
    pub fn admit(&mut self, batch: &Batch, after: &[Signature], now: Duration) -> Verdict {
        let Some(buckets) = self.buckets_of(batch.institution) else { return Verdict::Unlimited };
        let taken = buckets.take(batch, after, now);
        buckets.refused.retain(|it| *it != batch.signature);
        let Err(wait) = taken else { return Verdict::Admitted };
        if buckets.refused.len() == REFUSED_MAX {
            buckets.refused.pop_front();
        }
        buckets.refused.push_back(batch.signature);
        Verdict::Refused(wait)
    }

    /// Undoes the admission of a batch with this [`cost_to_give_back`], for which the node had no room.
    /// Otherwise the load of others could spend an institution's quota.
    pub fn give_back(&mut self, institution: InstitutionId, cost: usize) {
        if let Some(buckets) = self.buckets.get_mut(&institution) {
            buckets.admitted.give_back(cost);
        }
    }

    /// Counts a block that was made at `time`, with the receipts of its batches.
    ///
    /// A proposer needs no key for replays, forgeries and expired batches. So only outcomes that have
    /// used up an id count, and a liar cannot spend another institution's quota.
    pub fn count_block(&mut self, body: &Body, mut receipts: &[Receipt], time: Duration) {
        for batch in &body.batches {
            let Some(own) = receipts.split_off(..batch.outcome_count()) else { return };
            let is_new = |it: &Receipt| !it.replay && is_remembered(it.code);
            let payments = &own[batch.operations.len()..];
            let legs = (batch.terms.iter())
                .filter(|it| payments.get(it.payment as usize).is_some_and(is_new))
                .map(|it| it.terms.further_legs());
            if own.iter().any(is_new)
                && !is_reserved(batch)
                && let Some(buckets) = self.buckets_of(batch.institution)
            {
                let count = own.iter().filter(|it| is_new(it)).count() + legs.sum::<usize>();
                buckets.executed.overdraw(count, time);
            }
        }
    }

    /// Of the institutions whose buckets are not full.
    pub fn uses(&self, now: Duration) -> impl Iterator<Item = QuotaUse> {
        let uses = self.buckets.iter().map(move |(institution, it)| QuotaUse {
            institution: *institution,
            used: it.admitted.used(now).max(it.executed.used(now)),
            burst: it.quota.burst,
        });
        uses.filter(|it| it.used > 0)
    }

    fn buckets_of(&mut self, institution: InstitutionId) -> Option<&mut Buckets> {
        let quota = quota_of(&self.quotas, institution)?;
        Some(self.buckets.entry(institution).or_insert_with(|| Buckets::full(quota)))
    }
}

impl Buckets {
    fn full(quota: InstitutionQuota) -> Self {
        let bucket = |it: InstitutionQuota| Quota::with_burst(it.per_second, it.burst);
        let (admitted, executed, reserve) = (bucket(quota), bucket(quota), bucket(RESERVE));
        Self { quota, admitted, executed, reserve, refused: VecDeque::new() }
    }

    fn take(&mut self, batch: &Batch, after: &[Signature], now: Duration) -> Result<(), Duration> {
        let (cost, is_reserved) = (cost_of(batch), is_reserved(batch));
        let wait = self.admitted.wait(now).max(self.executed.wait(now));
        let soonest = if is_reserved { wait.min(self.reserve.wait(now)) } else { wait };
        // It would wait for the refused batch in vain, and take the tokens that this needs.
        let is_behind_refused = after.iter().any(|it| self.refused.contains(it));
        if !soonest.is_zero() || is_behind_refused {
            return Err(soonest);
        }
        if !is_reserved || self.reserve.take(cost, now).is_err() {
            self.admitted.overdraw(cost, now);
        }
        Ok(())
    }
}

/// Payments, further legs and operations. An empty batch takes a block too.
#[must_use]
pub fn cost_of(batch: &Batch) -> usize {
    (batch.operations.len() + batch.payments_and_legs()).max(1)
}

/// Nothing for a batch that the reserve may have paid.
#[must_use]
pub fn cost_to_give_back(batch: &Batch) -> usize {
    if is_reserved(batch) { 0 } else { cost_of(batch) }
}

/// Whether there are operations, and all are ballots, orders of regulators or changes of quotas.
#[must_use]
pub fn are_reserved(operations: &[Operation]) -> bool {
    let is_reserved = |operation: &Operation| match &operation.action {
        Action::Vote(_) | Action::Enforce(_) => true,
        Action::ChangeCompliance(change) => matches!(**change, ComplianceChange::SetQuota(_)),
        _ => false,
    };
    !operations.is_empty() && operations.iter().all(is_reserved)
}

fn is_reserved(batch: &Batch) -> bool {
    batch.payments.is_empty() && are_reserved(&batch.operations)
}

/// As `Ledger::quota_of`, on a copy of its list.
fn quota_of(quotas: &Quotas, institution: InstitutionId) -> Option<InstitutionQuota> {
    let of = |holder| quotas.binary_search_by_key(&holder, |it| it.0).ok();
    of(Some(institution)).or_else(|| of(None)).map(|place| quotas[place].1)
}
