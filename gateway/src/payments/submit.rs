//! Submits payments through the SDK: alone, joined with those of other requests, or as a batch.

mod reply;
mod texts;

use std::slice::from_ref;
use std::sync::Arc;
use std::sync::PoisonError;

use futures_util::{StreamExt as _, stream};
use tokio::time::Instant;
use tributary_client::{
    AccountName, Amount, AssetCode, DocumentFingerprint, Outcome, PaymentId, Purpose, Request,
    ResultWithCause, Submittable, Terms,
};
use tributary_reports::actions::submit;
use tributary_reports::texts::SentTexts;
use tributary_types::Signature;

use crate::access::caller::Caller;
use crate::accounts::names::Names;
use crate::accounts::parties::Side;
use crate::api::Api;
use crate::limits::{FLOAT_WAIT_MAX, READS_AT_ONCE_MAX, WAIT_MIN};
use crate::payments::join::Arrival;
use crate::payments::payment::Payment;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::routes::signers::PaymentSignatures;
use crate::server::input::Text;

/// The payment id or idempotency key by which a chain recognises a retry.
pub struct Identity {
    id: Option<PaymentId>,
    key: Option<Text>,
}

pub struct Submission {
    request: Request,
    currency: AssetCode,
    identity: Identity,
    /// The description, metadata and long reference, which are stored outside the ledger.
    texts: Option<Box<SentTexts>>,
    untyped: Option<Box<UntypedNames>>,
}

/// Account names sent without a type. They were read as customers, but a merchant may have one too.
struct UntypedNames {
    sides: Vec<(Side, AccountName)>,
    names: Arc<Names>,
}

impl Identity {
    pub fn new(id: Option<PaymentId>, key: Option<Text>) -> Result<Self, Problem> {
        Self::check(id, key.as_ref())?;
        Ok(Self { id, key })
    }

    pub fn check(id: Option<PaymentId>, key: Option<&Text>) -> Result<(), Problem> {
        if id.is_none() && key.is_none() {
            return Err(Code::IdempotencyMissing.because(
                "send an idempotency key, such as your order's number, or a UUIDv7 as `id`: \
                 only then can you repeat the request without paying twice. A key expires after 24 hours",
            ));
        }
        Ok(())
    }

    /// Demands neither id nor key, because the gateway has derived the request's idempotency key.
    pub const fn derived(id: Option<PaymentId>) -> Self {
        Self { id, key: None }
    }
}

impl Submission {
    /// Gives the request the id and the key of `identity`.
    #[inline]
    pub fn new(request: impl Into<Request>, currency: AssetCode, identity: Identity) -> Self {
        let mut request = request.into();
        if let Some(id) = identity.id {
            request = request.with_id(id);
        }
        if let Some(key) = &identity.key {
            request = request.with_key(key.to_key());
        }
        Self { request, currency, identity, texts: None, untyped: None }
    }

    pub fn with_document(self, document: Option<DocumentFingerprint>) -> Self {
        let Some(document) = document else { return self };
        Self { request: self.request.with_document(document), ..self }
    }

    pub fn signed_jointly(self, given: Option<&PaymentSignatures>) -> Result<Self, Problem> {
        let Some(given) = given else { return Ok(self) };
        if self.request.terms().key.is_none() {
            return Err(Code::IdempotencyMissing
                .because("signers sign a payment under its idempotency key"));
        }
        let request = self.request.with_joint_signature(given.checked("joint_signature")?);
        Ok(Self { request, ..self })
    }

    pub fn with_fee_max(self, most: Option<Amount>) -> Self {
        let Some(most) = most else { return self };
        Self { request: self.request.with_fee_max(most), ..self }
    }

    pub fn approved(self, given: Option<&PaymentSignatures>) -> Result<Self, Problem> {
        let Some(given) = given else { return Ok(self) };
        if self.request.terms().key.is_none() {
            return Err(Code::IdempotencyMissing
                .because("an approval holds for a payment under its idempotency key"));
        }
        Ok(Self { request: self.request.with_approval(given.checked("approval")?), ..self })
    }

    /// The signature covers the id, so the caller must have chosen that.
    pub fn signed(self, signature: Option<Signature>) -> Result<Self, Problem> {
        let Some(signature) = signature else { return Ok(self) };
        if self.identity.id.is_none() {
            return Err(Code::InvalidRequest.because("a signed payment needs its id").at("id"));
        }
        Ok(Self { request: self.request.with_signature(signature), ..self })
    }

    pub const fn request(&self) -> &Request {
        &self.request
    }

    pub const fn payment(&self) -> &tributary_client::Payment {
        self.request.payment()
    }

    pub const fn purpose(&self) -> &Purpose {
        &self.request.terms().purpose
    }

    /// Makes the reply warn if a merchant has one of these names.
    pub fn check_names(&mut self, names: &Arc<Names>, sides: Vec<(Side, AccountName)>) {
        if !sides.is_empty() {
            names.merchants.request_read();
            self.untyped = Some(Box::new(UntypedNames { sides, names: Arc::clone(names) }));
        }
    }

    pub fn warning(&self) -> Option<&'static str> {
        let UntypedNames { sides, names } = self.untyped.as_deref()?;
        let (side, _) = sides.iter().find(|(_, name)| names.merchants.has(name))?;
        Some(side.ambiguity_warning())
    }

    pub fn check_rights(&self, caller: &Caller) -> Result<(), Problem> {
        caller.may_send(&self.request, self.currency)
    }

    pub async fn send(self, caller: &Caller) -> Result<Payment, Problem> {
        self.check_rights(caller)?;
        let (api, running) = (&caller.api, Running::begin(&caller.api, &self)?);
        let mut commit = None;
        if self.texts.is_some() {
            let stored = Box::pin(texts::store(from_ref(&self), caller, running.count)).await;
            commit = stored.map_err(|it| self.with_url(it))?;
        }
        let (client, deadline) = (caller.client(), caller.deadline());
        let cancels = caller.wants_final && self.may_cancel();
        let may_join = self.may_join() && !cancels;
        let arrival = if commit.is_some() { Arrival::InBurst } else { Arrival::Alone };
        let joined = may_join.then(|| api.joiner.submit(&client, self.request.clone(), arrival));
        api.joiner.leave_burst(commit);
        let result = if let Some(joined) = joined {
            joined.await
        } else if cancels {
            Box::pin(client.submit_final(&self.request)).await
        } else {
            Box::pin(submit(&client, &self.request, deadline, FLOAT_WAIT_MAX, WAIT_MIN)).await
        };
        // A replayed payment may have paid fees under a policy that has since been withdrawn.
        let may_have_fees = api.policies.may_take_fees()
            || self.has_fee_max()
            || result.as_ref().is_ok_and(|it| it.receipt.replay);
        match self.simply_paid(&result).filter(|_| !may_have_fees) {
            Some(outcome) => Ok(self.shown(self.payment().id, outcome)),
            None => Box::pin(self.finish(caller, result, deadline, may_have_fees)).await,
        }
    }

    async fn finish(
        &self,
        caller: &Caller,
        result: ResultWithCause,
        deadline: Instant,
        reads_fees: bool,
    ) -> Result<Payment, Problem> {
        let mut end = self.conclude(0, caller, result, deadline, reads_fees).await;
        texts::finish(from_ref(self), std::slice::from_mut(&mut end), caller).await;
        end.result
    }

    /// Submits a batch without checking rights. One payer's payments execute in order, if all have terms or
    /// none. Returns each result that needs more than the standard reply, ascending by index.
    /// `are_bare` tells that [`Self::is_bare`] holds for all, which saves two passes over them.
    pub async fn send_all(
        all: &[Self],
        are_bare: bool,
        caller: &Caller,
    ) -> Result<Vec<(usize, Result<Payment, Problem>)>, Problem> {
        if !are_bare && all.iter().any(|it| it.texts.is_some()) {
            let commit = texts::store(all, caller, 0).await?;
            caller.api.joiner.leave_burst(commit);
        }
        let (client, deadline) = (caller.client(), caller.deadline());
        let mut results = client.submit_with_causes(all).await;
        if caller.wants_final && all.iter().all(Self::may_cancel) {
            Box::pin(client.make_final(all, &mut results)).await;
        }
        let mut open = Vec::new();
        for (index, (submission, result)) in all.iter().zip(results).enumerate() {
            if are_bare && paid_now(&result).is_some() {
                continue;
            }
            // Reading the fees of a whole batch would take longer than paying it.
            let reads_fees = submission.has_fee_max();
            if reads_fees || submission.simply_paid(&result).is_none() {
                open.push(submission.conclude(index, caller, result, deadline, reads_fees));
            }
        }
        let mut others: Vec<_> =
            stream::iter(open).buffer_unordered(READS_AT_ONCE_MAX).collect().await;
        others.sort_unstable_by_key(|it| it.index);
        texts::finish(all, &mut others, caller).await;
        Ok(others.into_iter().map(|it| (it.index, it.result)).collect())
    }

    /// Whether it is a plain payment with no texts to store, fees to read or names to warn of.
    pub const fn is_bare(&self) -> bool {
        matches!(self.purpose(), Purpose::Plain)
            && self.texts.is_none()
            && self.untyped.is_none()
            && !self.has_fee_max()
    }

    /// An older router or chain would refuse the whole group for one term that it does not know.
    /// Holds are as old as idempotency keys. A refund goes alone, because it may wait for a float.
    fn may_join(&self) -> bool {
        use Purpose::{Capture, Hold, Plain, Void};
        matches!(self.purpose(), Plain | Hold { .. } | Capture(_) | Void(_))
            && !self.request.terms().need_version_8()
    }

    /// A cancellation uses up the id and the key, so the caller must be able to choose new ones.
    fn may_cancel(&self) -> bool {
        let is_chosen = match self.request.terms().key {
            Some(_) => self.identity.key.is_some(),
            None => self.identity.id.is_some(),
        };
        is_chosen && !matches!(self.purpose(), Purpose::Void(_))
    }

    const fn has_fee_max(&self) -> bool {
        self.request.terms().fee_max.is_some()
    }

    /// Returns the outcome of a newly committed plain payment whose reply needs no more reads or writes.
    fn simply_paid<'a>(&self, result: &'a ResultWithCause) -> Option<&'a Outcome> {
        let is_simple = matches!(self.purpose(), Purpose::Plain)
            && self.attachment().is_none()
            && self.warning().is_none();
        paid_now(result).filter(|_| is_simple)
    }
}

impl Submittable for Submission {
    fn parts(&self) -> (&tributary_client::Payment, Option<&Terms>, Option<&Signature>) {
        self.request.parts()
    }
}

fn paid_now(result: &ResultWithCause) -> Option<&Outcome> {
    result.as_ref().ok().filter(|it| it.receipt.code.is_committed() && !it.receipt.replay)
}

/// Marks an id or idempotency key as in flight on this gateway, so that early retries do not pile
/// up. Only the chain prevents a double payment.
struct Running<'a> {
    api: &'a Api,
    hash: blake3::Hash,
    /// How many single submissions were in flight when this one began, itself included.
    count: usize,
}

impl<'a> Running<'a> {
    fn begin(api: &'a Api, submission: &Submission) -> Result<Self, Problem> {
        let (payment, mut hasher) = (submission.payment(), blake3::Hasher::new());
        let (payer, payee) = submission.request.terms().parties(payment);
        hasher.update(&payer.get().to_le_bytes()).update(&payee.get().to_le_bytes());
        match &submission.identity.key {
            Some(key) => hasher.update(b"k").update(key.unquoted().as_bytes()),
            None => hasher.update(b"i").update(&payment.id.to_be_bytes()),
        };
        let hash = hasher.finalize();
        let mut running = api.running.lock().unwrap_or_else(PoisonError::into_inner);
        if !running.insert(hash) {
            return Err(submission.with_url(Code::StillRunning.because("repeat it in a moment")));
        }
        Ok(Self { api, hash, count: running.len() })
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.api.running.lock().unwrap_or_else(PoisonError::into_inner).remove(&self.hash);
    }
}
