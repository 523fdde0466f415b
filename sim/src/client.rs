//! A front-end. It makes up orders and submits them to routers, with the same ids each time, until
//! each has a final outcome. Sometimes it loses an answer, or submits an order again whose outcome
//! it knows. Each submission is a call of the SDK, whose [`Undecided`] decides when it has a result.

use std::collections::BTreeMap;

use tributary_decisions::sdk::cancel::answers_for_payment;
use tributary_decisions::sdk::undecided::{ItemError, ItemResult, RoundFailure, Undecided};
use tributary_types::{Detail, OutcomeCode};
use tributary_wire::receipts::NotFinal;
use tributary_wire::router::RouterError;

use crate::check::names::reserved_id;
use crate::context::Context;
use crate::model::ids::is_kept;
use crate::orders::{Order, OrderNumber, may_pass_later, refuses_terms};
use crate::runtime::event::{Event, OrderResult};
use crate::runtime::prng::{Chance, Prng};
use crate::runtime::trace::Place;
use crate::workload::Workload;

/// Most orders in one submission.
const SUBMISSION_ORDERS_MAX: usize = 12;
/// A front-end with this many open orders makes up no new ones.
const OPEN_ORDERS_MAX: usize = 200;
/// First wait for an answer.
const RETRY_US_MIN: u64 = 1_500_000;
/// Longest wait for an answer.
const RETRY_US_MAX: u64 = 4_000_000;
/// Pause before a payment is queried again that is pending, or whose id is too new for the chain.
const PENDING_US: u64 = 700_000;
/// A refusal may be the fault of one router. After this many, the front-end takes it as final: a
/// lying router cannot have caused them all.
const RETRIES_ELSEWHERE_MAX: u32 = 60;
/// The same after the faults, when no participant lies any more.
const RETRIES_ELSEWHERE_HEALING_MAX: u32 = 15;
/// From this attempt on, the front-end gives up an order that lacks headroom, an approval, a float or the like.
const HOPEFUL_ATTEMPTS_MAX: u32 = 4;
/// An answer is lost on its way to the front-end.
const FORGETS: Chance = Chance::percent(3);
/// A finished order is submitted again later.
const ASKS_AGAIN: Chance = Chance::percent(6);
/// Longest time until then.
const AGAIN_US_MAX: u64 = 12_000_000;

pub struct Client {
    number: u16,
    prng: Prng,
    open: BTreeMap<OrderNumber, Progress>,
    calls: BTreeMap<OrderNumber, Call>,
    workload: Workload,
}

/// A call of the SDK with one order.
struct Call {
    undecided: Undecided,
    awaits_answer: bool,
}

#[derive(Debug, Clone, Copy, Default)]
struct Progress {
    next_us: u64,
    attempts: u32,
    /// Refusals that may depend on the router that was asked.
    retries_elsewhere: u32,
    /// The same, counted since the end of the faults.
    retries_elsewhere_healing: u32,
    /// The known outcome, if the order was only submitted again.
    known: Option<OutcomeCode>,
    /// The last refusal is not final. A front-end that gives up on it concludes nothing.
    may_execute: bool,
}

impl Client {
    #[must_use]
    pub fn new(number: u16, context: &mut Context) -> Self {
        let prng = Prng::new(context.scenario.seed).fork_nth("client", u64::from(number));
        let workload = Workload::new(number, &prng, context);
        context.after(u64::from(number) * 1_000, Event::ClientDue { client: number });
        Self { number, prng, open: BTreeMap::new(), calls: BTreeMap::new(), workload }
    }

    /// Number of orders without a final outcome.
    #[must_use]
    pub fn open(&self) -> usize {
        self.open.values().filter(|progress| progress.known.is_none()).count()
    }

    /// The lowest order without a final outcome.
    #[must_use]
    pub fn first_open(&self) -> Option<OrderNumber> {
        self.open.iter().find(|(_, progress)| progress.known.is_none()).map(|(order, _)| *order)
    }

    /// The timer fires: makes up new orders and submits what is due.
    pub fn due(&mut self, context: &mut Context) {
        let sleeps =
            context.scenario.sleep.is_some_and(|sleep| sleep.lasts_at(context.now_us / 1_000));
        let mut orders = self.workload.operator_orders(context);
        orders.extend(self.workload.shape_order(context));
        orders.extend(self.workload.validator_order(context));
        orders.extend(self.workload.engine_orders(context));
        if !context.healing && !sleeps && self.open.len() < OPEN_ORDERS_MAX {
            orders.extend(self.workload.new_orders(context));
        }
        let mut once = self.workload.clearing_orders(&mut orders, context);
        once.extend(self.workload.policy_orders(&mut orders, context));
        once.extend(self.workload.dealer_orders(&mut orders, context));
        once.extend(self.workload.charter_orders(&mut orders, context));
        for once in once.chunks(SUBMISSION_ORDERS_MAX) {
            self.submit(once.to_vec(), context);
        }
        for order in orders {
            self.open.insert(order, Progress { next_us: context.now_us, ..Progress::default() });
        }
        self.submit_due(context);
        let mean_us = context.scenario.order_every_ms * 1_000;
        let wait_us = self.prng.between(1_000, mean_us * 2);
        context.after(wait_us, Event::ClientDue { client: self.number });
    }

    pub fn outcomes(&mut self, outcomes: &[(OrderNumber, OrderResult)], context: &mut Context) {
        for (order, result) in outcomes {
            if self.prng.happens(FORGETS) && !context.healing {
                continue;
            }
            if let Ok(outcome) = result
                && let Detail::MovedTo(..) = outcome.receipt.detail()
            {
                context.checks.violate("replies", format!("order {order} gets {outcome:?}"));
            }
            let Some(progress) = self.open.get(order).copied() else { continue };
            let Some(Call { mut undecided, .. }) = self.calls.remove(order) else { continue };
            match undecided.handle_answers(&[0], [result.clone()], context.true_time()) {
                Some(wait_ms) => {
                    let backoff_us = self.prng.between(50_000, 500_000);
                    let next_us = context.now_us + wait_ms * 1_000 + backoff_us;
                    self.open.insert(*order, Progress { next_us, ..progress });
                    self.calls.insert(*order, Call { undecided, awaits_answer: false });
                }
                None => {
                    let decided = undecided.finish().remove(0);
                    let refusal = passing_refusal(result).filter(|_| {
                        matches!(
                            decided,
                            Err(ItemError::Unanswered { may_have_executed: true, .. })
                        )
                    });
                    let progress = Progress { may_execute: refusal.is_some(), ..progress };
                    self.handle_result(*order, progress, refusal.unwrap_or(decided), context);
                }
            }
        }
    }

    fn handle_result(
        &mut self,
        order: OrderNumber,
        mut progress: Progress,
        result: ItemResult,
        context: &mut Context,
    ) {
        let soon_us = context.now_us + self.prng.between(50_000, 500_000);
        let code = match result {
            Ok(outcome) if let Some(account) = reserved_id(&outcome.receipt) => {
                context.growth.reserved.push(account);
                return self.conclude(order, progress, Some(outcome.receipt.code), context);
            }
            Ok(outcome) => Some(outcome.receipt.code),
            Err(ItemError::Refused(_) | ItemError::Malformed { .. }) => None,
            Err(ItemError::Unanswered { .. }) => {
                self.open.insert(order, Progress { next_us: soon_us, ..progress });
                return;
            }
        };
        if code == Some(OutcomeCode::Moved) {
            // The router used a wrong table. Another router, or this one later, will use the right
            // one, so this is never the final outcome.
            self.open.insert(order, Progress { next_us: soon_us, ..progress });
            return;
        }
        let Some(content) = context.orders.get(order) else { return };
        let is_early = code == Some(OutcomeCode::FromFuture)
            || code.is_none() && content.awaits_upgrade(&context.archive);
        let is_about_terms = content.terms.is_some() && code.is_some_and(refuses_terms);
        let may_retry = progress.retries_elsewhere < RETRIES_ELSEWHERE_MAX
            && progress.retries_elsewhere_healing < RETRIES_ELSEWHERE_HEALING_MAX
            && (!code.is_some_and(may_pass_later) || progress.attempts < HOPEFUL_ATTEMPTS_MAX);
        if code.is_none_or(may_depend_on_router) && may_retry && !is_early && !is_about_terms {
            progress.retries_elsewhere += 1;
            progress.retries_elsewhere_healing += u32::from(context.healing);
            self.open.insert(order, Progress { next_us: soon_us, ..progress });
        } else if is_early || code.is_some_and(OutcomeCode::is_pending) {
            progress.next_us = context.now_us + PENDING_US;
            progress.retries_elsewhere = 0;
            self.open.insert(order, progress);
        } else {
            self.conclude(order, progress, code, context);
        }
    }

    fn conclude(
        &mut self,
        order: OrderNumber,
        progress: Progress,
        code: Option<OutcomeCode>,
        context: &mut Context,
    ) {
        if context.orders.get(order).is_some_and(Order::is_cancellation)
            && !code.is_some_and(answers_for_payment)
        {
            self.open.remove(&order);
            return context.trace.count("cancel: not accepted");
        }
        if progress.may_execute {
            self.workload.give_up(order, context);
            self.open.remove(&order);
            return context.trace.count("bft: order given up");
        }
        let what = code.map_or("not admitted", OutcomeCode::as_str);
        context.note(Place::Client(self.number), 0, what, [u64::from(order), 0]);
        if let Some(content) = context.orders.get(order) {
            context.checks.concludes(order, content, progress.known.or(code));
        }
        if let (Some(known), Some(code)) = (progress.known, code) {
            // After its time a key may get another outcome. The checker of keys knows that time.
            if !context.orders.get(order).is_some_and(Order::has_key) {
                context.checks.asked_again(order, known, code);
            }
            self.open.remove(&order);
        } else if self.prng.happens(ASKS_AGAIN) && progress.known.is_none() && !context.healing {
            let next_us = context.now_us + self.prng.below(AGAIN_US_MAX);
            self.open.insert(order, Progress { next_us, known: code, ..progress });
        } else {
            self.open.remove(&order);
        }
    }

    /// Submits what is due to a random router.
    fn submit_due(&mut self, context: &mut Context) {
        let now_us = context.now_us;
        let due = self.open.iter_mut().filter(|(_, progress)| progress.next_us <= now_us);
        let mut orders = Vec::new();
        for (order, progress) in due.take(SUBMISSION_ORDERS_MAX) {
            let wait_us = (RETRY_US_MIN << progress.attempts.min(4)).min(RETRY_US_MAX);
            progress.attempts += 1;
            progress.next_us = now_us + wait_us;
            orders.push(*order);
            let call = self.calls.entry(*order).or_insert_with(|| {
                let times = context.orders.get(*order).map(Order::time).into_iter().collect();
                Call { undecided: Undecided::new(times), awaits_answer: false }
            });
            if std::mem::replace(&mut call.awaits_answer, true) {
                call.undecided.handle_failure(&[0], &RoundFailure::Unknown("no answer".to_owned()));
            }
        }
        if !orders.is_empty() {
            self.submit(orders, context);
        }
    }

    fn submit(&mut self, orders: Vec<OrderNumber>, context: &mut Context) {
        for order in orders.iter().filter_map(|it| context.orders.get(*it)) {
            context.checks.submits(order);
        }
        let router =
            u16::try_from(self.prng.below(u64::from(context.scenario.routers))).unwrap_or(0);
        let (from, to) = (Place::Client(self.number), Place::Router(router));
        let client = self.number;
        context.send(from, to, Event::Submit { router, client, orders });
    }
}

/// Whether the refusal may depend on the router that was asked: a liar may have changed the order.
fn may_depend_on_router(code: OutcomeCode) -> bool {
    use OutcomeCode::{Expired, FromFuture, Malformed};
    !is_kept(code) && !matches!(code, Expired | FromFuture | Malformed)
}

fn passing_refusal(result: &OrderResult) -> Option<ItemResult> {
    let Err(RouterError::NotFinal(cause)) = result else { return None };
    Some(match &**cause {
        NotFinal::Receipt(outcome) => Ok(*outcome),
        NotFinal::Batch(reason) => Err(ItemError::Refused(reason.clone())),
    })
}
