//! Submits requests, operations and batches, and retries until every item has a definite answer.
//!
//! - An item is always repeated under its own id. A chain answers a repeated id with the first
//!   outcome, so a retry never pays twice.
//! - If the router is overloaded, the client waits as long as the router says, plus a random time.
//!   If the connection is lost or the outcome is unknown, it goes on with the next router.
//! - Items without an answer are submitted again before later ones. So on each chain the payments
//!   of one payer keep the order given. Only merchants pay on several chains. While slots move,
//!   a merchant's payments keep their order only for each user.
//! - One call has one request in flight. For more throughput make several calls at once, each with
//!   its own payers.
//! - If a chain refuses an id as `from_future` although its time has come by this machine's clock,
//!   the chain's clock is behind. The client waits for it and submits the item again.
//! - An item that lacks headroom is submitted again for a while, as [`OnNoHeadroom`] says.
//! - If a router's key device does not sign, the client goes on with the next router. After as many
//!   such answers in a row as there are routers, the call ends and sends no later items.
//! - At the deadline ([`Client::with_deadline`]) an item without an answer is
//!   [`ItemError::Unanswered`]. That says whether the item may have been executed.
//!
//! [`ItemError::Unanswered`]: crate::ItemError::Unanswered

use std::collections::BTreeMap;

use bytes::Bytes;
use tokio::time::Instant;
use tributary_chain::batch::{BATCH_TERMS_BYTES_MAX, OwnerSignature};
use tributary_chain::terms::TermsOfAll;
use tributary_decisions::pacing::{BATCH_TRANSFERS_MAX, channel_of};
use tributary_decisions::sdk::headroom::{HeadroomWait, Next, OnNoHeadroom};
use tributary_decisions::sdk::undecided::{
    ItemError, ItemFailure, ItemResult, ResultWithCause, RoundFailure, Undecided, without_causes,
};
use tributary_ledger::outcome::Subject;
use tributary_transport::Backoff;
use tributary_types::{OutcomeCode, PaymentRecord, TimeMs};
use tributary_wire::router::{
    REQUEST_PAYMENTS_MAX, RouterError, RouterReply, RouterRequest, encode_pay_with_terms,
};
use tributary_wire::{BatchOutcomes, Canonical, encode};

use crate::connect::routers::{Attempt, has_error};
use crate::{Client, Payment, Submittable, wall_clock};

/// # Pay: many requests
impl Client {
    /// Submits many requests. Returns one result per request, in order. **`Ok` does not mean
    /// paid**: it has a receipt, which can be a refusal. [`Client::conclude`] turns a result into
    /// what [`Client::send`] would return. To read a receipt yourself, take its
    /// [`Status::of`](crate::Status::of):
    ///
    /// - `Paid`, `Held`, `Voided`: it is done.
    /// - `Pending`: it is not final yet. [`Client::wait_until_final`] waits for the end.
    /// - `Refused`: this is final for the id and the key. To try again, use new ones.
    /// - `NotAccepted`: this submission was not executed. **Another one under the same id may have
    ///   been, also if the code is `expired`**: ask [`Client::status`] before you pay again.
    ///
    /// If the receipt is a *replay*, the same request was submitted before, and this is its first
    /// outcome. For a request with a key, [`Client::kept_key`] then tells the first id.
    ///
    /// A request without an answer is submitted again under its own id, through another router if
    /// need be. At the deadline it is [`ItemError::Unanswered`](crate::ItemError::Unanswered).
    ///
    /// A request that lacks headroom is repeated while the chain fetches more: for
    /// [`HEADROOM_WAIT`](crate::HEADROOM_WAIT), and as long as others of the call get through. Then its
    /// code is `no_headroom`, and its id and key are still free. See [`Client::on_no_headroom`].
    ///
    /// On a BFT chain, a temporary refusal such as `no_headroom` or `unauthorized` is `Unanswered`
    /// instead. [`Client::submit_with_causes`] tells the cause.
    ///
    /// The requests of one payer execute in the order given, if all of them
    /// [have terms](crate::Request::has_terms) or none has. Otherwise those without terms go first,
    /// and each of the two groups has the client's deadline.
    #[must_use = "each result can be a refusal"]
    pub async fn submit(&self, requests: &[impl Submittable]) -> Vec<ItemResult> {
        without_causes(self.submit_with_causes(requests).await)
    }

    /// As [`Client::submit`]. An error also has its [temporary cause](ItemFailure::passing_cause).
    #[must_use = "each result can be a refusal"]
    pub async fn submit_with_causes(&self, requests: &[impl Submittable]) -> Vec<ResultWithCause> {
        let mut results = self.submit_by_form(requests).await;
        if self.checks_proofs {
            let records = split(requests.iter()).0;
            let subjects: Vec<_> = records.iter().map(Subject::Payment).collect();
            Box::pin(self.check_receipts(&subjects, &mut results)).await;
        }
        results
    }

    async fn submit_by_form(&self, requests: &[impl Submittable]) -> Vec<ResultWithCause> {
        let count_with_terms = requests.iter().filter(has_terms).count();
        if count_with_terms == 0 || count_with_terms == requests.len() {
            return self.submit_one_form(requests).await;
        }
        let (with_terms, plain): (Vec<_>, Vec<_>) = requests.iter().partition(has_terms);
        let mut plain = self.submit_one_form(&plain).await.into_iter();
        let with_terms = match plain.as_slice().iter().any(|it| self.ends_call(it)) {
            true => Undecided::new(vec![TimeMs::default(); with_terms.len()]).finish_with_causes(),
            false => self.submit_one_form(&with_terms).await,
        };
        let mut with_terms = with_terms.into_iter();
        let result = |request| if has_terms(request) { with_terms.next() } else { plain.next() };
        requests.iter().map(result).map(|it| it.expect("each request has a result")).collect()
    }

    fn ends_call(&self, result: &ResultWithCause) -> bool {
        let stops = self.on_no_headroom == OnNoHeadroom::RepeatThenStop;
        match result {
            Ok(outcome) => stops && outcome.receipt.code == OutcomeCode::NoHeadroom,
            Err(ItemFailure { error: ItemError::Unanswered { last, .. }, .. }) => {
                stops || RouterError::is_unsigned_reason(last)
            }
            Err(_) => false,
        }
    }

    /// Submits requests of one wire format: either all have terms, or none has.
    fn submit_one_form(
        &self,
        requests: &[impl Submittable],
    ) -> impl Future<Output = Vec<ResultWithCause>> {
        let times = requests.iter().map(|it| it.parts().0.id.time()).collect();
        let encoded = |round: &[usize]| encode_round(requests, round);
        self.submit_rounds(
            times,
            Some(
                fitting_together(requests, REQUEST_PAYMENTS_MAX)
                    .min(self.fitting_channels(requests)),
            ),
            encoded,
            |index| Some(*requests[index].parts().0),
            Undecided::finish_with_causes,
        )
    }

    /// How many of these requests may go together, so that their transfers fit each channel.
    fn fitting_channels(&self, requests: &[impl Submittable]) -> usize {
        let mut counts = BTreeMap::<_, usize>::new();
        if requests.len() > BATCH_TRANSFERS_MAX {
            let routes = &self.known_shape().routes;
            let payments = requests.iter().map(|it| it.parts().0);
            for channel in payments.filter_map(|it| channel_of(it.debit, it.credit, routes)) {
                *counts.entry(channel).or_default() += 1;
            }
        }
        let all_fit = counts.values().all(|count| *count <= BATCH_TRANSFERS_MAX);
        if all_fit { usize::MAX } else { BATCH_TRANSFERS_MAX }
    }

    /// Submits rounds until every item is decided or the deadline has passed. `times` has the time
    /// in each item's id. A round has at most `round_items_max` items; `None` means that it always
    /// has all. `request` encodes the request for the items with these indexes. `payment` tells an item's
    /// payment, and `finish` makes the result.
    pub(crate) async fn submit_rounds<T>(
        &self,
        times: Vec<TimeMs>,
        round_items_max: Option<usize>,
        request: impl Fn(&[usize]) -> Bytes,
        payment: impl Fn(usize) -> Option<Payment>,
        finish: impl FnOnce(Undecided) -> T,
    ) -> T {
        let began = Instant::now();
        let deadline = began + self.deadline();
        let mut items = Undecided::new(times).waiting_for_headroom();
        let choice = match (self.on_no_headroom, round_items_max) {
            // No item can be taken out of a signed batch.
            (OnNoHeadroom::RepeatThenSkip, None) => OnNoHeadroom::RepeatThenStop,
            (choice, _) => choice,
        };
        let (mut headroom, mut limit) =
            (HeadroomWait::new(choice, self.deadline()), round_items_max);
        let (mut backoff, mut unsigned) = (Backoff::new(), 0);
        loop {
            let round = items.poll_round(limit);
            if round.is_empty() || Instant::now() >= deadline {
                return finish(items);
            }
            let mut attempt = self.routers().ask(request(&round), deadline).await;
            if attempt.is_undecodable() {
                attempt = Box::pin(self.ask_old_router(&request(&round), deadline))
                    .await
                    .unwrap_or(attempt);
            }
            unsigned = match &attempt {
                Attempt::Reply(it) if has_error(it, RouterError::is_unsigned) => unsigned + 1,
                Attempt::NotSent(_) => unsigned,
                _ => 0,
            };
            match record_attempt(&mut items, &round, attempt) {
                _ if !self.retries() || unsigned >= self.routers().count() => return finish(items),
                Some(wait_ms) => backoff.wait(wait_ms, deadline).await,
                None => backoff.reset(),
            }
            limit = round_items_max;
            match headroom.poll(&mut items, began.elapsed(), &payment) {
                None => {}
                Some(Next::Pause(pause)) => tokio::time::sleep(pause).await,
                Some(Next::Send(count)) => limit = limit.map(|it| it.min(count)),
                Some(Next::Finish) => return finish(items),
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

fn has_terms(request: &impl Submittable) -> bool {
    request.parts().1.is_some()
}

/// How many of the largest of these requests fit a message or batch of `payments_max` payments.
pub(super) fn fitting_together(requests: &[impl Submittable], payments_max: usize) -> usize {
    let (mut legs, mut bytes) = (1, 1);
    for terms in requests.iter().filter_map(|it| it.parts().1) {
        (legs, bytes) = (legs.max(1 + terms.further_legs()), bytes.max(terms.bytes_max()));
    }
    (payments_max / legs).min(BATCH_TERMS_BYTES_MAX / bytes).max(1)
}

/// Encodes the requests with the indexes in `round`. All have terms, or none has.
fn encode_round(requests: &[impl Submittable], round: &[usize]) -> Bytes {
    let chosen = || round.iter().map(|index| &requests[*index]);
    let (records, signatures) = split(chosen());
    let terms: Vec<_> = chosen().map_while(|it| it.parts().1).collect();
    if !terms.is_empty() {
        return encode_pay_with_terms(records, signatures, TermsOfAll(terms)).into();
    }
    let (payments, owner_signatures) = (Canonical(records), Canonical(signatures));
    encode(&RouterRequest::Pay { payments, owner_signatures }).into()
}

/// The payments and the owner signatures, as messages and batches have them.
pub(super) fn split(
    requests: impl ExactSizeIterator<Item = impl Submittable>,
) -> (Vec<PaymentRecord>, Vec<OwnerSignature>) {
    let (mut records, mut signatures) = (Vec::with_capacity(requests.len()), Vec::new());
    for (index, request) in (0..).zip(requests) {
        let (payment, _, signature) = request.parts();
        if let Some(&signature) = signature {
            signatures.push(OwnerSignature { payment: index, signature });
        }
        records.push(PaymentRecord::from(payment));
    }
    (records, signatures)
}
