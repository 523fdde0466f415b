//! A router. The production code splits each request, follows moved slots, and decides what a
//! front-end is told. Every part becomes a batch of its own (`batches`). There is no durable state.

mod batches;
mod proved;
mod routes;
mod trust;

use std::collections::BTreeMap;
use std::num::NonZero;
use std::time::Duration;

use tributary_chain::batch::OwnerSignature;
use tributary_chain::terms::{PaymentTerms, TRANSACTION_LEGS_MAX};
use tributary_decisions::router::quota::Quota;
use tributary_decisions::router::redirects::{Next, Redirects};
use tributary_decisions::router::request_part::{RequestPart, payment_index};
use tributary_decisions::router::split_request::SplitRequest;
use tributary_decisions::router::validation::{check_operations, check_payments, check_terms};
use tributary_ledger::rules_version::RULES_OF_THIRD_RELEASE;
use tributary_routing::RouteTable;
use tributary_types::{ChainId, InstitutionId};
use tributary_wire::router::RouterError;

use self::batches::{Origin, PendingBatch};
use self::trust::{KnownChain, TRUST_TASK};
use crate::check::outcomes::routed_by;
use crate::cluster::BANK;
use crate::context::Context;
use crate::faults::liars;
use crate::orders::{Item, Order, OrderNumber};
use crate::router::routes::Routes;
use crate::runtime::event::{Answer, Ask, Event, OrderResult};
use crate::runtime::trace::Place;

/// Interval of requests for the route table.
const ROUTES_US: u64 = 500_000;
/// The task number of the request for the route table. Requests and batches count from 1.
const ROUTES_TASK: u64 = 0;
/// Most batches at a time. Orders beyond that are turned away.
const BATCHES_MAX: usize = 64;
/// The quota of each front-end.
const ORDERS_PER_SECOND: u32 = 60;

pub struct Router {
    number: u16,
    life: u64,
    routes: Routes,
    /// The open call for the route table; zero for none.
    routes_call: u64,
    /// The route table was requested a short while ago.
    has_asked: bool,
    /// The validator of the HF chain that gets the next request for the route table.
    routes_turn: u16,
    /// The presumed leader of each chain.
    leaders: BTreeMap<ChainId, u16>,
    chains: BTreeMap<ChainId, KnownChain>,
    quotas: BTreeMap<u16, Quota>,
    /// This and the next by task number.
    requests: BTreeMap<u64, Request>,
    batches: BTreeMap<u64, PendingBatch>,
    last_task: u64,
}

/// Payments or operations of one institution.
struct Request {
    client: u16,
    institution: InstitutionId,
    orders: Vec<OrderNumber>,
    split: SplitRequest,
    redirects: Redirects,
    open_parts: usize,
    /// When all of its first parts had their results.
    answered_at_us: Option<u64>,
}

impl Router {
    #[must_use]
    pub fn new(number: u16, context: &mut Context) -> Self {
        Self::start(number, 1, context)
    }

    /// The process restarts. Front-ends get no answer to their open orders.
    pub fn restart(&mut self, context: &mut Context) {
        *self = Self::start(self.number, self.life + 1, context);
    }

    fn start(number: u16, life: u64, context: &mut Context) -> Self {
        let mut router = Self {
            number,
            life,
            routes: Routes::new(number, context),
            routes_call: 0,
            has_asked: false,
            routes_turn: number,
            leaders: BTreeMap::new(),
            chains: BTreeMap::new(),
            quotas: BTreeMap::new(),
            requests: BTreeMap::new(),
            batches: BTreeMap::new(),
            last_task: ROUTES_TASK,
        };
        router.ask_routes(context);
        router
    }

    pub fn submit(&mut self, client: u16, orders: &[OrderNumber], context: &mut Context) {
        if let Err(error) = self.admit(client, orders.len(), context) {
            context.trace.count("router: overloaded");
            return self.tell(client, orders, vec![Err(error); orders.len()], context);
        }
        let mut groups: BTreeMap<_, Vec<OrderNumber>> = BTreeMap::new();
        for number in orders {
            let Some(order) = context.orders.get(*number) else { continue };
            let alone = goes_alone(order, context).then_some(*number);
            // Chains must refuse a wrong form too. A forwarded order cannot follow a moved slot.
            let tests_form = !context.scenario.growth
                && order.transaction().is_some_and(|it| it.check().is_err());
            let forwarded_to = (order.is_forwarded() || tests_form).then_some(order.chain);
            let is_payment = matches!(order.item, Item::Pay(..));
            let group = (order.institution, forwarded_to, is_payment, alone);
            groups.entry(group).or_default().push(*number);
        }
        let lie = liars::routers::table(self.number, context);
        for ((institution, forwarded_to, ..), orders) in groups {
            let items = items(&orders, context);
            if let Some(chain) = forwarded_to {
                let origin = Origin::Forwarded { client, orders };
                self.send_part(origin, chain, institution, items, context);
                continue;
            }
            match split(items, lie.as_ref().unwrap_or(self.routes.table()), context.cluster.hf) {
                Ok(split) => {
                    let (redirects, open_parts, answered_at_us) = Default::default();
                    let request = Request {
                        client,
                        institution,
                        orders,
                        split,
                        redirects,
                        open_parts,
                        answered_at_us,
                    };
                    self.last_task += 1;
                    self.requests.insert(self.last_task, request);
                    self.advance(self.last_task, context);
                }
                Err(error) => self.tell(client, &orders, vec![Err(error); orders.len()], context),
            }
        }
    }

    /// The timer of a task fires.
    pub fn due(&mut self, life: u64, task: u64, attempt: u32, context: &mut Context) {
        if life != self.life {
            return;
        }
        if task == ROUTES_TASK {
            self.has_asked = false;
            self.ask_routes(context);
        } else if task == TRUST_TASK {
            self.ask_committees(context);
        } else if self.requests.contains_key(&task) {
            self.advance(task, context);
        } else {
            self.batch_due(task, attempt, context);
        }
    }

    pub fn answer(&mut self, call: u64, answer: Answer, context: &mut Context) {
        if matches!(answer, Answer::Committee(..)) {
            return self.committee_answered(call, answer, context);
        }
        if call != self.routes_call {
            return self.batch_answered(call, answer, context);
        }
        self.routes_call = 0;
        if let Answer::Routes(Some(proof)) = answer {
            self.routes.offer(&proof, context);
        }
    }

    fn admit(&mut self, client: u16, count: usize, context: &Context) -> Result<(), RouterError> {
        if self.batches.len() >= BATCHES_MAX {
            return Err(RouterError::Overloaded { retry_after_ms: 0 });
        }
        let quota = self.quotas.entry(client).or_insert_with(|| Quota::new(ORDERS_PER_SECOND));
        let taken = quota.take(count, Duration::from_micros(context.now_us));
        taken.map_err(|wait| RouterError::Overloaded { retry_after_ms: micros(wait) / 1_000 })
    }

    /// Sends the new parts of a request. Once all are answered, follows moved items or replies.
    fn advance(&mut self, task: u64, context: &mut Context) {
        let Some(request) = self.requests.get_mut(&task) else { return };
        let (parts, institution) = (request.split.poll_parts(), request.institution);
        request.open_parts += parts.len();
        if request.open_parts > 0 {
            for (queue, routed) in parts {
                let origin = Origin::Part { request: task, items: routed.items };
                self.send_part(origin, queue.chain, institution, routed.part, context);
            }
            return;
        }
        let waited_us = context.now_us - *request.answered_at_us.get_or_insert(context.now_us);
        let (routes, waited) = (self.routes.table(), Duration::from_micros(waited_us));
        let next = request.redirects.poll(&mut request.split, routes, waited);
        if request.redirects.newest_version() > routes.version() {
            context.trace.count("moved: by a later table");
            self.routes.want(request.redirects.newest_version());
            self.ask_routes(context);
        }
        match next {
            Next::Send(_) => {
                context.trace.count("moved: sent on");
                self.advance(task, context);
            }
            Next::Wait(pause) => self.set_timer(micros(pause), task, 0, context),
            Next::Finish => {
                let Some(request) = self.requests.remove(&task) else { return };
                self.tell(request.client, &request.orders, request.split.finish(), context);
            }
        }
    }

    /// Requests the table from the HF chain, if there may be a newer one and the last request was
    /// not just now.
    fn ask_routes(&mut self, context: &mut Context) {
        if self.has_asked || !self.routes.wants() {
            return;
        }
        self.has_asked = true;
        self.set_timer(ROUTES_US, ROUTES_TASK, 0, context);
        self.routes_turn = context.cluster.placed_after(context.cluster.hf, self.routes_turn);
        self.routes_call = self.ask(context.cluster.hf, self.routes_turn, Ask::Routes, context);
    }

    /// Returns the number of the call.
    fn ask(&self, chain: ChainId, validator: u16, ask: Ask, context: &mut Context) -> u64 {
        let (from, call) = (Place::Router(self.number), context.next_call());
        let node = context.cluster.home(chain, context.cluster.placed_from(chain, validator));
        context.send(from, Place::Node(node), Event::Call { node, from, call, chain, ask });
        call
    }

    fn set_timer(&self, delay_us: u64, task: u64, attempt: u32, context: &mut Context) {
        let (router, life) = (self.number, self.life);
        context.after(delay_us, Event::RouterDue { router, life, task, attempt });
    }

    fn tell(
        &self,
        client: u16,
        orders: &[OrderNumber],
        results: Vec<OrderResult>,
        context: &mut Context,
    ) {
        let outcomes: Vec<_> = orders.iter().copied().zip(results).collect();
        context.checks.replied(outcomes.iter().filter_map(|(order, result)| {
            let order = context.orders.get(*order)?;
            Some((routed_by(&order.payment()?, order.terms.as_deref()), *result.as_ref().ok()?))
        }));
        let (from, to) = (Place::Router(self.number), Place::Client(client));
        context.send(from, to, Event::Outcomes { client, outcomes });
    }
}

/// What a front-end sends for these orders.
fn items(orders: &[OrderNumber], context: &Context) -> RequestPart {
    let mut all = RequestPart::default();
    for order in orders.iter().filter_map(|number| context.orders.get(*number)) {
        match &order.item {
            Item::Do(operation) => all.operations.push(operation.clone()),
            Item::Pay(record, signature) => {
                let payment = payment_index(all.payments.len());
                let signature = signature.map(|signature| OwnerSignature { payment, signature });
                all.owner_signatures.extend(signature);
                let terms = order.terms.as_deref().cloned();
                all.terms.extend(terms.map(|terms| PaymentTerms { payment, terms }));
                all.payments.push(*record);
            }
        }
    }
    all
}

fn split(
    items: RequestPart,
    routes: &RouteTable,
    hf: ChainId,
) -> Result<SplitRequest, RouterError> {
    let RequestPart { operations, payments, owner_signatures, terms } = items;
    let queues = NonZero::<u8>::MIN;
    if payments.is_empty() {
        check_operations(&operations)?;
        return Ok(SplitRequest::operations(operations, routes, hf, queues));
    }
    check_payments(&payments, &owner_signatures)?;
    check_terms(payments.len(), &terms)?;
    Ok(SplitRequest::payments(payments, owner_signatures, terms, routes, queues))
}

/// Whether the chain refuses a whole batch with this order. The order is sent anyway, but alone.
fn goes_alone(order: &Order, context: &Context) -> bool {
    match &order.item {
        Item::Do(operation)
            if operation.action.rules_to_decode() >= RULES_OF_THIRD_RELEASE
                && context.scenario.passes_third_release()
                && context.has_rules_below(operation.action.rules_to_decode()) =>
        {
            true
        }
        Item::Do(operation) if operation.action.named_chain().is_some() => {
            order.institution != BANK
        }
        _ if order.transaction().is_some_and(|it| it.legs.len() == TRANSACTION_LEGS_MAX) => true,
        _ if order.terms.as_ref().is_some_and(|it| it.need_version_9()) => {
            context.has_rules_below(9)
        }
        _ => order.awaits_upgrade(&context.archive),
    }
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use tributary_chain::set_rules::SetRules;
    use tributary_chain::{Action, Operation};
    use tributary_types::PaymentId;

    use super::*;
    use crate::scenario::{Overrides, Scenario};

    #[test]
    fn an_upgrade_that_an_old_validator_may_refuse_goes_alone() {
        let given = Overrides { first_rules: Some(7), last_rules: Some(9), ..Overrides::default() };
        let context = Context::new(Scenario::draw(1, &given), false).unwrap();
        let (chain, id) = (context.cluster.hf, PaymentId::new(context.true_time(), [1; 10]));
        let alone = [7, 8, 9].map(|version| {
            let action = Action::SetRules(SetRules { chain, version, limits: None });
            let item = Item::Do(Operation { id, action });
            goes_alone(&Order { item, terms: None, chain, institution: BANK }, &context)
        });
        assert_eq!(alone, [false, true, true]);
    }
}
