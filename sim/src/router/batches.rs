//! Signs batches, and sends the same bytes to the leader of the chain until [`RetryState`] or the
//! number of attempts ends that. A first attempt names the chain's other first attempts that are
//! open, and must execute after them.

use std::sync::Arc;

use tributary_chain::Batch;
use tributary_decisions::key_aliases;
use tributary_decisions::reads::chain_trust::ChainTrust;
use tributary_decisions::router::request_part::RequestPart;
use tributary_decisions::router::retry_state::{NextStep, RetryState};
use tributary_ledger::rules_version::RULES_WITH_KEY_ALIASES;
use tributary_types::{ChainId, Encode, InstitutionId, Signature};
use tributary_wire::BatchOutcomes;
use tributary_wire::node::EARLIER_BATCHES_MAX;
use tributary_wire::router::{Outcome, RouterError};

use super::Router;
use super::proved::Proving;
use crate::cluster::{PLANTED_KEY, institution_key};
use crate::context::Context;
use crate::faults::liars;
use crate::faults::liars::clients::Lie;
use crate::orders::OrderNumber;
use crate::runtime::event::{Answer, Ask, OrderResult};

/// How long the router waits for one replica before it tries another.
const ATTEMPT_US: u64 = 1_200_000;
const ATTEMPTS_MAX: u32 = 8;
/// Longest pause between two attempts.
const PAUSE_US_MAX: u64 = 150_000;
const UNKNOWN_ENGINE_WAIT_MS: u64 = 500;
/// One of so many batches keeps the aliases of its keys, whatever the rules of its chain.
const ALIASES_KEPT_EVERY: u64 = 16;

/// A batch without a final answer.
pub(super) struct PendingBatch {
    origin: Origin,
    pub chain: ChainId,
    pub signed: Arc<Batch>,
    /// What the nodes get. The network may have changed it.
    pub bytes: Arc<[u8]>,
    /// Set once the chain's replies need proofs.
    pub proving: Option<Proving>,
    /// What the last attempt named.
    after: Vec<Signature>,
    lacks_aliases: bool,
    retry_state: RetryState,
    pub attempt: u32,
    /// The open call; zero for none.
    pub call: u64,
}

pub(super) enum Origin {
    /// With the indexes of its items in the request.
    Part {
        request: u64,
        items: Vec<usize>,
    },
    Forwarded {
        client: u16,
        orders: Vec<OrderNumber>,
    },
    Forged(Lie),
}

impl Router {
    pub(super) fn send_part(
        &mut self,
        origin: Origin,
        chain: ChainId,
        institution: InstitutionId,
        mut part: RequestPart,
        context: &mut Context,
    ) {
        // Now and then it forgets to, and the leader must refuse the batch.
        let lacks_aliases = part.has_key_aliases()
            && context.archive.version(chain) < RULES_WITH_KEY_ALIASES
            && !self.last_task.is_multiple_of(ALIASES_KEPT_EVERY);
        if lacks_aliases {
            let keys = key_aliases::to_read(institution, &part.payments, &part.terms);
            let is_kept = keys.iter().map(|key| {
                let ledger = context.checks.ledger(chain)?;
                (!ledger.is_elsewhere(key.routing_account()))
                    .then(|| ledger.kept_key(key).is_some())
            });
            let Some(is_kept) = is_kept.collect::<Option<Vec<_>>>() else {
                self.routes.want(self.routes.table().version() + 1);
                self.ask_routes(context);
                let error = RouterError::Overloaded { retry_after_ms: 0 };
                return self.hand_back(origin, Err(error), Ok, context);
            };
            let ordered = part.terms.clone();
            key_aliases::remove(institution, &part.payments, &mut part.terms, &is_kept);
            context.checks.aliases_removed(&ordered, &part);
        }
        let RequestPart { operations, payments, owner_signatures, terms } = part;
        let empty = Batch::empty(chain, institution);
        let batch = Batch { operations, payments, owner_signatures, terms, ..empty };
        let number = liars::routers::key_number(institution, context);
        if number == PLANTED_KEY
            && context.checks.ledger(chain).is_some_and(|it| it.charter().is_some())
        {
            context.trace.count("charter: batch with the planted key");
        }
        let key = institution_key(institution, number);
        let honest = batch.signed(&context.cluster.hash, &key);
        let signed = liars::routers::signed(self.number, honest, context);
        let forgery = liars::clients::remember_and_forge(&signed, context);
        let mut bytes = signed.to_bytes();
        liars::garble(&mut bytes, context);
        self.begin(origin, chain, bytes, signed, lacks_aliases, context);
        if let Some(it) = forgery {
            self.begin(
                Origin::Forged(it.lie),
                it.chain,
                it.batch.to_bytes(),
                it.batch,
                false,
                context,
            );
        }
    }

    pub(super) fn batch_due(&mut self, task: u64, attempt: u32, context: &mut Context) {
        let Some(batch) = self.batches.get_mut(&task).filter(|it| it.attempt == attempt) else {
            return;
        };
        if batch.proving.is_some() {
            return self.prove(task, None, context);
        }
        if std::mem::take(&mut batch.call) == 0 {
            return self.attempt(task, context);
        }
        let step = batch.retry_state.handle_no_reply("no answer".to_owned());
        self.retry(task, step, context);
    }

    pub(super) fn batch_answered(&mut self, call: u64, answer: Answer, context: &mut Context) {
        let awaits =
            |it: &PendingBatch| it.proving.as_ref().is_some_and(|it| it.calls.contains_key(&call));
        if let Some((&task, _)) = self.batches.iter().find(|(_, it)| awaits(it)) {
            return self.prove(task, Some((call, answer)), context);
        }
        let Some((&task, batch)) = self.batches.iter_mut().find(|(_, it)| it.call == call) else {
            return;
        };
        batch.call = 0;
        let outcomes = match answer {
            Answer::Error(error) => {
                let step = batch.retry_state.handle_node_error(&error);
                return self.retry(task, step, context);
            }
            Answer::Receipts(submitted) => {
                if !batch.after.is_empty() {
                    context.trace.count("router: a batch behind others");
                }
                context.checks.executed_after(&submitted, &batch.after);
                context.checks.believed(&submitted, &batch.signed);
                BatchOutcomes::new(submitted)
            }
            _ => None,
        };
        match outcomes {
            Some(outcomes) => self.finish(task, Ok(outcomes.all().collect()), Ok, context),
            None => context.checks.violate("replies", "no receipts answer a batch".to_owned()),
        }
    }

    fn begin(
        &mut self,
        origin: Origin,
        chain: ChainId,
        bytes: Vec<u8>,
        signed: Batch,
        lacks_aliases: bool,
        context: &mut Context,
    ) {
        let retry_state = RetryState::new(chain, u64::from(ATTEMPTS_MAX) * ATTEMPT_US / 1_000);
        let bytes = bytes.into();
        let batch = PendingBatch {
            origin,
            chain,
            bytes,
            signed: Arc::new(signed),
            proving: None,
            after: Vec::new(),
            lacks_aliases,
            retry_state,
            attempt: 0,
            call: 0,
        };
        self.last_task += 1;
        self.batches.insert(self.last_task, batch);
        self.attempt(self.last_task, context);
    }

    fn attempt(&mut self, task: u64, context: &mut Context) {
        let Some(chain) = self.batches.get(&task).map(|it| it.chain) else { return };
        match self.trust(chain, context) {
            ChainTrust::Leader => self.send_to_leader(task, context),
            ChainTrust::Proofs(_) => self.prove(task, None, context),
            ChainTrust::Unknown => {
                self.batches.entry(task).and_modify(|it| it.attempt += 1);
                self.retry(
                    task,
                    NextStep::SameReplica { wait_ms: UNKNOWN_ENGINE_WAIT_MS },
                    context,
                );
            }
        }
    }

    pub(super) fn check_resend(&self, task: u64, context: &Context) -> Result<(), RouterError> {
        let batch = self.batches.get(&task).filter(|it| it.lacks_aliases);
        batch.map_or(Ok(()), |it| key_aliases::check_resend(context.archive.version(it.chain)))
    }

    fn send_to_leader(&mut self, task: u64, context: &mut Context) {
        if let Err(error) = self.check_resend(task, context) {
            return self.finish(task, Err(error), Ok, context);
        }
        let Some(mut batch) = self.batches.remove(&task) else { return };
        let validator = self.leaders.get(&batch.chain).copied().unwrap_or(0);
        let open = self.batches.values().filter(|it| {
            it.chain == batch.chain
                && it.attempt == 1
                && it.call != 0
                && matches!(it.origin, Origin::Part { .. })
        });
        let count = if batch.attempt == 0 { EARLIER_BATCHES_MAX } else { 0 };
        batch.after = open.take(count).map(|it| it.signed.signature).collect();
        let ask = Ask::Submit(Arc::clone(&batch.bytes), batch.after.clone());
        batch.call = self.ask(batch.chain, validator, ask, context);
        batch.attempt += 1;
        self.set_timer(ATTEMPT_US, task, batch.attempt, context);
        self.batches.insert(task, batch);
    }

    fn retry(&mut self, task: u64, step: NextStep, context: &mut Context) {
        let Some(batch) = self.batches.get(&task) else { return };
        let longest_us = match step {
            NextStep::Fail(error) => return self.finish(task, Err(error), Ok, context),
            NextStep::SameReplica { wait_ms } => wait_ms * 1_000,
            NextStep::OtherReplica(hint) => {
                let leader = self.leaders.entry(batch.chain).or_insert(0);
                *leader = hint.unwrap_or(context.cluster.placed_after(batch.chain, *leader));
                PAUSE_US_MAX
            }
        };
        if batch.attempt == ATTEMPTS_MAX {
            return self.finish(task, Err(batch.retry_state.timeout_error()), Ok, context);
        }
        let pause_us = context.process_prng.between(longest_us / 4, longest_us);
        self.set_timer(pause_us, task, batch.attempt, context);
    }

    /// `told` makes what a front-end gets for an outcome.
    pub(super) fn finish(
        &mut self,
        task: u64,
        result: Result<Vec<Outcome>, RouterError>,
        told: fn(Outcome) -> OrderResult,
        context: &mut Context,
    ) {
        let Some(batch) = self.batches.remove(&task) else { return };
        if let Err(error) = &result {
            context.checks.batch_failed(batch.chain, &batch.signed, error);
        }
        self.hand_back(batch.origin, result, told, context);
    }

    fn hand_back(
        &mut self,
        origin: Origin,
        result: Result<Vec<Outcome>, RouterError>,
        told: fn(Outcome) -> OrderResult,
        context: &mut Context,
    ) {
        match origin {
            Origin::Part { request: task, items } => {
                let Some(request) = self.requests.get_mut(&task) else { return };
                match result {
                    Ok(outcomes) => {
                        request.split.handle_results(&items, outcomes.into_iter().map(told))
                    }
                    Err(error) => request.split.handle_error(&items, &error),
                }
                request.open_parts -= 1;
                self.advance(task, context);
            }
            Origin::Forwarded { client, orders } => {
                let results = match result {
                    Ok(outcomes) => outcomes.into_iter().map(told).collect(),
                    Err(error) => vec![Err(error); orders.len()],
                };
                self.tell(client, &orders, results, context);
            }
            Origin::Forged(lie) => match result {
                Ok(outcomes) => {
                    let receipts: Vec<_> = outcomes.iter().map(|it| it.receipt).collect();
                    liars::clients::executed(&lie, &receipts, context);
                }
                Err(RouterError::Refused(_) | RouterError::NotFinal(_)) => {
                    liars::clients::not_admitted(&lie, context)
                }
                Err(_) => context.trace.count("lie: unanswered"),
            },
        }
    }
}
