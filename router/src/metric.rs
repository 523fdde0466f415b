//! All metrics of a router.

use std::collections::BTreeMap;
use std::time::Duration;

use metrics::{Counter, Gauge, Histogram, counter, gauge, histogram};
use tributary_types::ChainId;
use tributary_wire::messages::MessageError;
use tributary_wire::router::RouterError;

/// Every metric, with its meaning. `tributary_service` adds those of all processes.
#[rustfmt::skip]
pub const HELP: &[(&str, &str)] = &[
    ("tributary_router_requests_total", "Admitted requests."),
    ("tributary_router_request_seconds", "From the arrival of a request to its reply."),
    ("tributary_router_refusals_total", "Requests and items that ended without an outcome."),
    ("tributary_router_denied_total", "Reads and writes without the right; revoked certificates."),
    ("tributary_router_messages_total", "Messages to and from institutions, by direction and result."),
    ("tributary_router_items_per_batch", "Payments and operations in a batch."),
    ("tributary_router_batch_seconds", "From sending a batch to its outcomes, with all retries."),
    ("tributary_router_pipelined_batches_total", "Batches sent before the reply to the last one."),
    ("tributary_router_retries_total", "Attempts that failed and were repeated."),
    ("tributary_router_confirmed_reads_total", "Reads that several validators had to confirm."),
    ("tributary_router_read_rounds_total", "Times that the validators were asked for those reads."),
    ("tributary_router_watched_batches_total", "Batches sent to all validators: the proposer failed or was late."),
    ("tributary_router_refused_receipts_total", "Replies to batches with a false proof, or that dispute one."),
    ("tributary_router_moved_total", "Outcomes that say that the chain does not own the slot."),
    ("tributary_router_rerouted_items_total", "Items sent on after their slots had moved."),
    ("tributary_router_redirect_seconds", "Time that a request spent following moving slots."),
    ("tributary_router_routes_refreshes_total", "Requests to the HF chain for the route table."),
    ("tributary_router_routes_version", "Version of the proved route table."),
    ("tributary_router_leader_changes_total", "Times that the known leader changed or was lost."),
    ("tributary_router_queue_items", "Items in a batch queue."),
    ("tributary_router_quota_payments_per_second", "The quota of each front-end, if there is one."),
    ("tributary_router_requests_in_flight", "Requests under way."),
];

/// Prometheus sees that a counter grows only if it has seen it before.
pub fn start_counters() {
    ["overloaded", "outcome_unknown"].into_iter().for_each(|reason| refusal(reason, 0));
    for what in ["read", "write", "revoked"] {
        counter!("tributary_router_denied_total", "what" => what).increment(0);
    }
}

/// Value of the label `kind`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestKind {
    Hello,
    Pay,
    Operate,
    /// A batch that the front-end signed.
    Forward,
    Query,
    /// The status of all replicas.
    Cluster,
    Clock,
    /// Sends, fetches or answers messages between institutions. Its time is not measured.
    Message,
}

/// Labels of [`RequestKind`], in the order of its variants.
const KINDS: [&str; 8] =
    ["hello", "pay", "operate", "forward", "query", "cluster", "clock", "message"];

/// The metrics of requests. Their handles are looked up once, not for each request.
#[derive(Debug)]
pub struct RequestMetrics {
    by_kind: [(Counter, Histogram); KINDS.len()],
    in_flight: Gauge,
}

impl RequestMetrics {
    #[must_use]
    pub fn new() -> Self {
        let of_kind = |kind| {
            let count = counter!("tributary_router_requests_total", "kind" => kind);
            (count, histogram!("tributary_router_request_seconds", "kind" => kind))
        };
        Self {
            by_kind: KINDS.map(of_kind),
            in_flight: gauge!("tributary_router_requests_in_flight"),
        }
    }

    /// A request was admitted; `in_flight` are under way now.
    pub fn admitted(&self, kind: RequestKind, in_flight: usize) {
        self.by_kind[kind as usize].0.increment(1);
        set(&self.in_flight, in_flight);
    }

    /// A request was answered.
    pub fn replied(&self, kind: RequestKind, took: Duration) {
        self.by_kind[kind as usize].1.record(took);
    }
}

impl Default for RequestMetrics {
    fn default() -> Self {
        Self::new()
    }
}

/// `count` requests or items ended without an outcome, for the same reason.
pub fn refusal(reason: &'static str, count: u64) {
    counter!("tributary_router_refusals_total", "reason" => reason).increment(count);
}

/// `direction` is `sent` or `received`.
pub fn message(direction: &'static str, error: Option<&MessageError>) {
    let result = match error {
        None => "replied",
        Some(MessageError::Invalid(_)) => "invalid",
        Some(MessageError::Unreachable(_)) => "unreachable",
        Some(MessageError::NoSubscriber) => "no_subscriber",
        Some(MessageError::Overloaded { .. }) => "overloaded",
        Some(MessageError::Failed) => "failed",
        Some(MessageError::Unanswered) => "unanswered",
    };
    counter!("tributary_router_messages_total", "direction" => direction, "result" => result)
        .increment(1);
}

pub fn quota(payments_per_second: u32) {
    gauge!("tributary_router_quota_payments_per_second").set(payments_per_second);
}

pub fn confirmed_read(chain: ChainId, rounds: u32) {
    counter!("tributary_router_confirmed_reads_total", "chain" => chain.to_string()).increment(1);
    counter!("tributary_router_read_rounds_total", "chain" => chain.to_string())
        .increment(rounds.into());
}

/// A front-end lacked the right.
pub fn denied(what: &'static str) {
    counter!("tributary_router_denied_total", "what" => what).increment(1);
}

/// Counts requests or items that ended with these errors.
pub fn errors<'a>(errors: impl IntoIterator<Item = &'a RouterError>) {
    let mut counts = BTreeMap::<_, u64>::new();
    for error in errors {
        let reason = match error {
            RouterError::Overloaded { .. } => "overloaded",
            RouterError::Malformed { .. } => "malformed",
            RouterError::NotFinal(_) => "not_final",
            RouterError::OutcomeUnknown(_) => "outcome_unknown",
            RouterError::Refused(_) | RouterError::RefusedFor(_) => "refused",
        };
        *counts.entry(reason).or_default() += 1;
    }
    counts.into_iter().for_each(|(reason, count)| refusal(reason, count));
}

/// A batch was answered.
pub fn batch(chain: ChainId, items: usize, took: Duration) {
    let items = u32::try_from(items).unwrap_or(u32::MAX);
    histogram!("tributary_router_items_per_batch", "chain" => label(chain)).record(items);
    histogram!("tributary_router_batch_seconds", "chain" => label(chain)).record(took);
}

pub fn pipelined(chain: ChainId) {
    counter!("tributary_router_pipelined_batches_total", "chain" => label(chain)).increment(1);
}

pub fn watched(chain: ChainId) {
    counter!("tributary_router_watched_batches_total", "chain" => label(chain)).increment(1);
}

pub fn refused_receipts(chain: ChainId, validator: u16) {
    let (chain, validator) = (label(chain), validator.to_string());
    counter!("tributary_router_refused_receipts_total", "chain" => chain, "validator" => validator)
        .increment(1);
}

/// An attempt failed and is retried.
pub fn retry(chain: ChainId) {
    counter!("tributary_router_retries_total", "chain" => label(chain)).increment(1);
}

/// A front-end gets an outcome that says that the chain does not own the slot.
pub fn moved(chain: ChainId) {
    counter!("tributary_router_moved_total", "chain" => label(chain)).increment(1);
}

/// Items refused as `moved` were sent to their new chain.
pub fn items_rerouted(items: usize) {
    counter!("tributary_router_rerouted_items_total")
        .increment(u64::try_from(items).unwrap_or(u64::MAX));
}

/// A request has followed moving slots for this long.
pub fn redirected(took: Duration) {
    histogram!("tributary_router_redirect_seconds").record(took);
}

/// The HF chain was asked for the route table.
pub fn routes_refresh(result: &'static str) {
    counter!("tributary_router_routes_refreshes_total", "result" => result).increment(1);
}

/// The router uses this proved version.
pub fn routes_version(version: u64) {
    // A gauge holds an `f64`. Real versions stay far below `u32::MAX`.
    gauge!("tributary_router_routes_version").set(u32::try_from(version).unwrap_or(u32::MAX));
}

/// The known leader changed or was lost.
pub fn leader_changed(chain: ChainId) {
    counter!("tributary_router_leader_changes_total", "chain" => label(chain)).increment(1);
}

/// The gauge for the length of a batch queue.
pub fn queue(chain: ChainId, number: u8) -> Gauge {
    gauge!("tributary_router_queue_items", "chain" => label(chain), "queue" => number.to_string())
}

pub fn set(gauge: &Gauge, count: usize) {
    gauge.set(u32::try_from(count).unwrap_or(u32::MAX));
}

fn label(chain: ChainId) -> String {
    chain.to_string()
}
