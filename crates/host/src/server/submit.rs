//! Admission of batches. The quota is applied here, and then the signatures are verified, off the
//! chain's thread. Transfers to other chains then wait for room. The ledger checks everything else.
//!
//! A wrong batch signature refuses the whole batch. A wrong owner signature concerns only one
//! payment: the batch executes, and that payment's receipt reports it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::oneshot;
use tributary_chain::Batch;
use tributary_decisions::quotas::cost_to_give_back;
use tributary_transport::{FairLimit, Identity};
use tributary_types::{AccountId, Hash, PublicKey};
use tributary_wire::node::{EARLIER_BATCHES_MAX, NodeError, Submitted};

use crate::chain::{ChainHandle, OVERLOADED_RETRY_MS, Turn};
use crate::node::measure;
use crate::server::duplicates::{DuplicateCheck, keyed_items};
use crate::server::known_rules::ask_validators;
use crate::signatures::SignaturePool;

/// Batches up to this size without owner signatures are verified on the calling task. On a busy
/// machine, the way to another thread and back takes longer.
const VERIFIED_IN_PLACE_BYTES_MAX: usize = 256 << 10;

/// Verifies the signatures of batches and the content of duplicates.
#[derive(Debug)]
pub struct Admission {
    cluster: Hash,
    signatures: Arc<SignaturePool>,
    /// Bounds the batches that are being verified or executed; each is held in memory.
    pub(super) in_progress: Arc<FairLimit>,
    pub(super) duplicates: DuplicateCheck,
}

impl Admission {
    /// Admits at most `batches_max` batches at once, for all chains.
    #[must_use]
    pub fn new(cluster: Hash, signatures: Arc<SignaturePool>, batches_max: usize) -> Self {
        let in_progress = FairLimit::new(batches_max);
        Self { cluster, signatures, in_progress, duplicates: DuplicateCheck::new(batches_max) }
    }

    /// Verifies and executes a batch. Returns the block's receipts, and the indexes of reused ids
    /// for [`Submitted::with_reused`]. `peer` must be a router of the batch's institution, whose
    /// quota it spends.
    pub async fn submit(
        &self,
        peer: &Arc<Identity>,
        chain: &ChainHandle,
        batch: Batch,
        turn: Turn,
        wait_for_room: Duration,
    ) -> Result<(Submitted, Vec<u32>), NodeError> {
        if let Turn::After(after) = &turn
            && after.len() > EARLIER_BATCHES_MAX
        {
            let (found, limit) = (after.len(), EARLIER_BATCHES_MAX);
            return Err(NodeError::Refused(format!(
                "{found} earlier batches, at most {limit} are allowed"
            )));
        }
        let received = Instant::now();
        if matches!(turn, Turn::After(_)) {
            chain.check_leads()?;
        }
        let _permit = self.in_progress.acquire(peer, 1).ok_or_else(|| {
            measure::overloaded(chain.chain);
            NodeError::Overloaded { retry_after_ms: OVERLOADED_RETRY_MS }
        })?;
        let after = if let Turn::After(after) = &turn { &after[..] } else { &[] };
        chain.published.quotas.admit(&batch, after)?;
        let (institution, cost) = (batch.institution, cost_to_give_back(&batch));
        let give_back = |error: &NodeError| {
            if matches!(error, NodeError::Overloaded { .. }) {
                chain.published.quotas.give_back(institution, cost);
            }
        };
        let debited = debited_accounts(&batch);
        let owners = if debited.is_empty() {
            Vec::new()
        } else {
            chain.owners(debited).await.inspect_err(give_back)?
        };
        let batch = self.verify(batch, owners).await?;
        ask_validators(chain, &batch).await?;
        let keyed = keyed_items(&batch);
        let room =
            chain.published.pacer.admit(&batch, wait_for_room).await.inspect_err(|error| {
                measure::overloaded(chain.chain);
                give_back(error);
            })?;
        let submitted = chain.submit(batch, turn, received).await.inspect_err(give_back)?;
        drop(room);
        let reused = self.duplicates.compare(chain, &submitted, &keyed).await?;
        Ok((submitted, reused))
    }

    /// Returns the batch if its institution has signed it.
    async fn verify(
        &self,
        batch: Batch,
        owners: Vec<Option<PublicKey>>,
    ) -> Result<Batch, NodeError> {
        let is_small = batch.fits(VERIFIED_IN_PLACE_BYTES_MAX);
        let (batch, is_signed) = if is_small && batch.owner_signatures.is_empty() {
            let is_signed = self.signatures.admit(&self.cluster, &batch, &owners);
            (batch, is_signed)
        } else {
            self.verify_in_pool(batch, owners).await?
        };
        if is_signed {
            return Ok(batch);
        }
        Err(NodeError::Refused(format!("the signature of key {} is wrong", batch.key)))
    }

    async fn verify_in_pool(
        &self,
        batch: Batch,
        owners: Vec<Option<PublicKey>>,
    ) -> Result<(Batch, bool), NodeError> {
        let (reply, verified) = oneshot::channel();
        let (signatures, cluster) = (Arc::clone(&self.signatures), self.cluster);
        self.signatures.spawn(move || {
            let is_signed = signatures.admit(&cluster, &batch, &owners);
            // The caller may have left.
            drop(reply.send((batch, is_signed)));
        });
        verified.await.map_err(|_| NodeError::Unavailable("the node is stopping".to_owned()))
    }
}

/// The paying account for each owner signature of a batch; `None` if the payment is malformed.
fn debited_accounts(batch: &Batch) -> Vec<Option<AccountId>> {
    let debited = |payment: u32| {
        let record = batch.payments.get(payment as usize)?;
        record.parse().ok().map(|payment| payment.debit)
    };
    batch.owner_signatures.iter().map(|entry| debited(entry.payment)).collect()
}
