//! Submits payments, operations and batches, and repeats them until every item has a definite
//! answer.
//!
//! - An item is always repeated under its own id. A chain answers a repeated id with the first
//!   outcome, so a repetition never pays twice.
//! - If the router is overloaded, the client waits as long as the router says, plus a random time.
//!   If the connection is lost or the outcome is unknown, it goes on with the next router.
//! - Items without an answer are submitted again before later ones. So on each chain the payments
//!   of one payer keep the order given. Only merchants pay on several chains. While slots move,
//!   a merchant's payments keep their order only for each user.
//! - One call has one request in flight. For more throughput make several calls at once, each with
//!   its own payers.
//! - If a chain refuses an id as `from_future` although its time has come by this machine's clock,
//!   the chain's clock is behind. The client waits for it and submits the item again.
//! - At the deadline ([`Client::with_deadline`]) an item without an answer is
//!   [`ItemError::Unanswered`]. That says whether the item may have been executed.
//!
//! [`ItemError::Unanswered`]: crate::ItemError::Unanswered

use bytes::Bytes;
use tokio::time::Instant;
use tributary_chain::batch::{BATCH_TERMS_BYTES_MAX, OwnerSignature};
use tributary_chain::terms::PaymentTerms;
use tributary_decisions::sdk::undecided::{ItemResult, RoundFailure, Undecided};
use tributary_transport::Backoff;
use tributary_types::{PaymentRecord, TimeMs};
use tributary_wire::router::{REQUEST_PAYMENTS_MAX, RouterReply, RouterRequest};
use tributary_wire::{BatchOutcomes, Canonical, encode};

use crate::connect::routers::Attempt;
use crate::{Client, PaymentDraft, Request, wall_clock};

impl Client {
    /// Executes many payments. Returns one result per draft, in order. **`Ok` does not mean paid**;
    /// with [`Client::pay_one`] it does.
    ///
    /// A result has a receipt. Its code says what happened:
    ///
    /// - `committed`: it is paid.
    /// - `awaiting_funds`, `in_transit`: not final yet. [`Client::wait_until_final`] waits for the
    ///   end.
    /// - `expired`: this submission was not executed, because the id is too old. **An earlier one
    ///   under the same id may have been**: ask [`Client::payment_status`] before you pay again.
    /// - `id_reused`: the id was used for another payment.
    /// - `from_future`, `moved`, `wrong_chain`, `unknown_key`, `unauthorized`, `owner_signature_*`,
    ///   `limit_reached`: this submission was refused, and the id stays free. Another submission of
    ///   the same payment, earlier or later, can still execute.
    /// - Any other refusal is final for the id. To try the payment again, use a new id.
    ///
    /// If the receipt is a *replay*, the same payment was submitted before, and this is its first
    /// outcome.
    #[must_use = "each result can be a refusal"]
    pub async fn pay(&self, drafts: &[PaymentDraft]) -> Vec<ItemResult> {
        let request = |round: &[usize]| encode_payments(drafts, round);
        self.submit(times(drafts), Some(REQUEST_PAYMENTS_MAX), request).await
    }

    /// Like [`Client::pay`], but sends a single request, with as many payments as fit. The caller
    /// repeats the others: those that did not fit, were refused as overloaded, or got no answer are
    /// [`ItemError::Unanswered`](crate::ItemError::Unanswered).
    #[must_use = "each result can be a refusal"]
    pub async fn pay_once(&self, drafts: &[PaymentDraft]) -> Vec<ItemResult> {
        let request = |round: &[usize]| encode_payments(drafts, round);
        self.submit_once(times(drafts), Some(REQUEST_PAYMENTS_MAX), request).await
    }

    /// Submits many requests, as [`Client::pay`] does with payments. **`Ok` can be a refusal.**
    /// If a request with a key gets a replay, [`Client::kept_key`] tells the first id.
    #[must_use = "each result can be a refusal"]
    pub async fn execute_all(&self, requests: &[Request]) -> Vec<ItemResult> {
        let times = requests.iter().map(|it| it.payment().id.time()).collect();
        let fitting = requests.iter().map(Request::terms).map(|terms| {
            let by_legs = REQUEST_PAYMENTS_MAX / (1 + terms.further_legs());
            by_legs.min(BATCH_TERMS_BYTES_MAX / terms.bytes_max()).max(1)
        });
        self.submit(times, fitting.min(), |round| encode_instructions(requests, round)).await
    }

    /// Submits a single round. The parameters are those of `submit`.
    pub(super) async fn submit_once(
        &self,
        times: Vec<TimeMs>,
        round_items_max: Option<usize>,
        request: impl FnOnce(&[usize]) -> Bytes,
    ) -> Vec<ItemResult> {
        let mut items = Undecided::new(times);
        let round = items.poll_round(round_items_max);
        let deadline = Instant::now() + self.deadline();
        let attempt = self.routers().ask(request(&round), deadline).await;
        record_attempt(&mut items, &round, attempt);
        items.finish()
    }

    /// Submits rounds until every item is decided or the deadline has passed. `times` has the time
    /// in each item's id. A round has at most `round_items_max` items; `None` means that it always
    /// has all. `request` encodes the request for the items with these indexes.
    pub(crate) async fn submit(
        &self,
        times: Vec<TimeMs>,
        round_items_max: Option<usize>,
        request: impl Fn(&[usize]) -> Bytes,
    ) -> Vec<ItemResult> {
        let deadline = Instant::now() + self.deadline();
        let mut items = Undecided::new(times);
        let mut backoff = Backoff::new();
        loop {
            let round = items.poll_round(round_items_max);
            if round.is_empty() || Instant::now() >= deadline {
                return items.finish();
            }
            let attempt = self.routers().ask(request(&round), deadline).await;
            match record_attempt(&mut items, &round, attempt) {
                Some(wait_ms) => backoff.wait(wait_ms, deadline).await,
                None => backoff.reset(),
            }
        }
    }
}

/// Records the result of one attempt. If any item must be submitted again, returns how long to wait
/// before that, in ms.
fn record_attempt(items: &mut Undecided, round: &[usize], attempt: Attempt) -> Option<u64> {
    let failure = match attempt {
        Attempt::Reply(RouterReply::Outcomes(answers)) if answers.len() == round.len() => {
            return items.handle_answers(round, answers, wall_clock());
        }
        Attempt::Reply(RouterReply::Submitted(submitted))
            if submitted.receipts.len() == round.len() =>
        {
            match BatchOutcomes::new(submitted) {
                Some(outcomes) => {
                    return items.handle_answers(round, outcomes.all().map(Ok), wall_clock());
                }
                None => RoundFailure::Unknown(
                    "the router's reply has an impossible position".to_owned(),
                ),
            }
        }
        Attempt::Reply(RouterReply::Error(error)) => {
            return items.handle_answers(round, vec![Err(error); round.len()], wall_clock());
        }
        Attempt::Reply(_) => {
            RoundFailure::Unknown("the router's reply is of another kind".to_owned())
        }
        Attempt::NotSent(reason) => RoundFailure::NotExecuted(reason),
        Attempt::Lost(reason) => RoundFailure::Unknown(reason),
    };
    items.handle_failure(round, &failure);
    Some(0)
}

/// The time in the id of each draft.
fn times(drafts: &[PaymentDraft]) -> Vec<TimeMs> {
    drafts.iter().map(|draft| draft.id().time()).collect()
}

/// Encodes the request for the drafts of a round. `round` has their indexes.
fn encode_payments(drafts: &[PaymentDraft], round: &[usize]) -> Bytes {
    let (records, signatures) = split(round.iter().map(|index| &drafts[*index]));
    let (payments, owner_signatures) = (Canonical(records), Canonical(signatures));
    encode(&RouterRequest::Pay { payments, owner_signatures }).into()
}

/// `round` has the indexes of the requests to send.
fn encode_instructions(requests: &[Request], round: &[usize]) -> Bytes {
    let (mut records, mut signatures, mut terms) = (Vec::new(), Vec::new(), Vec::new());
    for (payment, request) in (0..).zip(round.iter().map(|index| &requests[*index])) {
        records.push(PaymentRecord::from(request.payment()));
        terms.push(PaymentTerms { payment, terms: request.terms().clone() });
        if let Some(&signature) = request.owner_signature() {
            signatures.push(OwnerSignature { payment, signature });
        }
    }
    let (payments, owner_signatures) = (Canonical(records), Canonical(signatures));
    let terms = Canonical(terms);
    encode(&RouterRequest::PayWithTerms { payments, owner_signatures, terms }).into()
}

/// The payments and the owner signatures, in the form of requests and batches.
pub(super) fn split<'a>(
    drafts: impl ExactSizeIterator<Item = &'a PaymentDraft>,
) -> (Vec<PaymentRecord>, Vec<OwnerSignature>) {
    let (mut records, mut signatures) = (Vec::with_capacity(drafts.len()), Vec::new());
    for (payment, draft) in (0..).zip(drafts) {
        if let Some(signature) = draft.owner_signature() {
            signatures.push(OwnerSignature { payment, signature: *signature });
        }
        records.push(draft.record());
    }
    (records, signatures)
}
