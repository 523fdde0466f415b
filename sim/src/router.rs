//! A router. It groups orders by chain and institution, signs a batch for each group, and sends the
//! same bytes to the leader of the chain until there is an answer. It finds the chain in its route
//! table. It has no durable state.

use std::collections::BTreeMap;
use std::sync::Arc;

use tributary_chain::batch::OwnerSignature;
use tributary_chain::terms::PaymentTerms;
use tributary_chain::{Action, Batch, Operation};
use tributary_types::{ChainId, Encode, InstitutionId, OutcomeCode, Receipt};

use crate::cluster::{BANK, institution_key};
use crate::context::Context;
use crate::event::{Answer, Ask, Event, OrderResult};
use crate::liars::{self, clients::Lie};
use crate::orders::{Item, Order, OrderNumber};
use crate::routes::{Routes, chain_of};
use crate::trace::Place;

/// How long the router waits for one replica before it tries another.
const ATTEMPT_US: u64 = 1_200_000;
const ATTEMPTS_MAX: u32 = 8;
/// Longest pause between two attempts.
const PAUSE_US_MAX: u64 = 150_000;
/// Interval of requests for the route table.
const ROUTES_US: u64 = 500_000;
/// The task number of the request for the route table. Batches count from 1.
const ROUTES_TASK: u64 = 0;
/// Most batches at a time. Orders beyond that are turned away.
const TASKS_MAX: usize = 64;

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
    tasks: BTreeMap<u64, Task>,
    next_task: u64,
}

/// A batch without a final answer.
struct Task {
    client: u16,
    /// The orders, in the sequence of the batch's outcomes. Empty for a forged batch.
    orders: Vec<OrderNumber>,
    /// The forgery, if this is a forged batch.
    lie: Option<Lie>,
    chain: ChainId,
    bytes: Arc<[u8]>,
    attempt: u32,
    /// The open call; zero for none.
    call: u64,
}

impl Router {
    #[must_use]
    pub fn new(number: u16, context: &mut Context) -> Self {
        let mut router = Self {
            number,
            life: 1,
            routes: Routes::new(number, context),
            routes_call: 0,
            has_asked: false,
            routes_turn: number,
            leaders: BTreeMap::new(),
            tasks: BTreeMap::new(),
            next_task: ROUTES_TASK,
        };
        router.ask_routes(context);
        router
    }

    /// The process restarts. Front-ends get no answer to their open orders.
    pub fn restart(&mut self, context: &mut Context) {
        self.life += 1;
        self.leaders.clear();
        self.tasks.clear();
        self.routes = Routes::new(self.number, context);
        (self.routes_call, self.has_asked) = (0, false);
        self.ask_routes(context);
    }

    pub fn submit(&mut self, client: u16, orders: &[OrderNumber], context: &mut Context) {
        if self.tasks.len() >= TASKS_MAX {
            let turned_away = orders.iter().map(|order| (*order, OrderResult::Unknown)).collect();
            return self.tell(client, turned_away, context);
        }
        let lie = liars::routers::table(self.number, context);
        let routes = lie.as_ref().unwrap_or(self.routes.table());
        let mut groups: BTreeMap<_, Vec<OrderNumber>> = BTreeMap::new();
        for number in orders {
            let Some(order) = context.orders.get(*number) else { continue };
            let own_batch = will_be_refused(order, context).then_some(*number);
            let group = (chain_of(order, routes), order.institution, own_batch);
            groups.entry(group).or_default().push(*number);
        }
        for ((chain, institution, _), orders) in groups {
            let (orders, batch) = self.batch(chain, institution, orders, context);
            let signed = liars::routers::signed(self.number, batch, context);
            let forgery = liars::clients::remember_and_forge(&signed, context);
            let mut bytes = signed.to_bytes();
            liars::garble(&mut bytes, context);
            self.begin(client, orders, None, chain, bytes, context);
            if let Some(forgery) = forgery {
                let bytes = forgery.batch.to_bytes();
                let lie = Some(forgery.lie);
                self.begin(client, Vec::new(), lie, forgery.chain, bytes, context);
            }
        }
    }

    fn begin(
        &mut self,
        client: u16,
        orders: Vec<OrderNumber>,
        lie: Option<Lie>,
        chain: ChainId,
        bytes: Vec<u8>,
        context: &mut Context,
    ) {
        self.next_task += 1;
        let task = Task { client, orders, lie, chain, bytes: bytes.into(), attempt: 0, call: 0 };
        self.tasks.insert(self.next_task, task);
        self.attempt(self.next_task, context);
    }

    /// The timer of a task fires.
    pub fn due(&mut self, life: u64, number: u64, attempt: u32, context: &mut Context) {
        if life == self.life && number == ROUTES_TASK {
            self.has_asked = false;
            return self.ask_routes(context);
        }
        let is_due = self.tasks.get(&number).is_some_and(|task| task.attempt == attempt);
        if life != self.life || !is_due {
            return;
        }
        if self.tasks.get(&number).is_some_and(|task| task.call != 0) {
            self.next_leader(number, None, context);
        }
        self.attempt(number, context);
    }

    pub fn answer(&mut self, call: u64, answer: &Answer, context: &mut Context) {
        if call == self.routes_call {
            self.routes_call = 0;
            if let Answer::Routes(Some(proof)) = answer {
                self.routes.offer(proof, context);
            }
            return;
        }
        let found = self.tasks.iter_mut().find(|(_, task)| task.call == call);
        let Some((number, task)) = found.map(|(number, task)| (*number, task)) else { return };
        task.call = 0;
        match answer {
            Answer::Receipts { receipts, .. } => {
                match &task.lie {
                    Some(lie) => liars::clients::executed(lie, receipts, context),
                    None => self.follow(receipts, context),
                }
                let told = receipts.iter().copied().map(OrderResult::Outcome).collect();
                self.finish(number, told, OrderResult::Unknown, context);
            }
            Answer::NotLeader(hint) => {
                self.next_leader(number, *hint, context);
                self.pause(number, PAUSE_US_MAX, context);
            }
            Answer::Overloaded { retry_after_ms } => {
                self.pause(number, retry_after_ms * 1_000, context);
            }
            Answer::Unknown => self.pause(number, PAUSE_US_MAX, context),
            _ => {
                if let Some(lie) = &task.lie {
                    liars::clients::not_admitted(lie, context);
                }
                self.finish(number, Vec::new(), OrderResult::Refused, context);
            }
        }
    }

    /// A chain that refuses a payment as moved may use a newer route table.
    fn follow(&mut self, receipts: &[Receipt], context: &mut Context) {
        let moved = receipts.iter().filter(|receipt| receipt.code == OutcomeCode::Moved);
        let versions = moved.filter_map(|receipt| u64::try_from(receipt.detail.get()).ok());
        if let Some(version) = versions.max() {
            self.routes.want(version);
            let is_behind = self.routes.wants();
            context.trace.count(if is_behind { "moved: by a later table" } else { "moved" });
            self.ask_routes(context);
        }
    }

    /// Requests the table from the HF chain, if there may be a newer one and the last request was
    /// not just now.
    fn ask_routes(&mut self, context: &mut Context) {
        if self.has_asked || !self.routes.wants() {
            return;
        }
        self.has_asked = true;
        let (router, life, task) = (self.number, self.life, ROUTES_TASK);
        context.after(ROUTES_US, Event::RouterDue { router, life, task, attempt: 0 });
        let chain = context.cluster.hf;
        self.routes_turn = (self.routes_turn + 1) % context.cluster.replicas();
        self.routes_call = context.next_call();
        let node = context.cluster.home(chain, self.routes_turn);
        let (from, call) = (Place::Router(self.number), self.routes_call);
        context.send(
            from,
            Place::Node(node),
            Event::Call { node, from, call, chain, ask: Ask::Routes },
        );
    }

    #[must_use]
    pub fn tasks(&self) -> usize {
        self.tasks.len()
    }

    /// Signs a batch. Returns the orders in the sequence of the batch's outcomes.
    fn batch(
        &self,
        chain: ChainId,
        institution: InstitutionId,
        orders: Vec<OrderNumber>,
        context: &mut Context,
    ) -> (Vec<OrderNumber>, Batch) {
        let mut batch = Batch::empty(chain, institution);
        let Batch { operations, payments, owner_signatures, terms, .. } = &mut batch;
        let (mut operation_orders, mut payment_orders) = (vec![], vec![]);
        for number in orders {
            let Some(order) = context.orders.get(number) else { continue };
            match &order.item {
                Item::Do(operation) => {
                    operations.push(operation.clone());
                    operation_orders.push(number);
                }
                Item::Pay(record, signature) => {
                    let payment = u32::try_from(payments.len()).unwrap_or(u32::MAX);
                    owner_signatures
                        .extend(signature.map(|signature| OwnerSignature { payment, signature }));
                    let own = order.terms.as_deref().cloned();
                    terms.extend(own.map(|terms| PaymentTerms { payment, terms }));
                    payments.push(*record);
                    payment_orders.push(number);
                }
            }
        }
        let orders = [operation_orders, payment_orders].concat();
        let key = institution_key(institution, liars::routers::key_number(institution, context));
        (orders, batch.signed(&context.cluster.hash, &key))
    }

    fn attempt(&mut self, number: u64, context: &mut Context) {
        let Some(task) = self.tasks.get_mut(&number) else { return };
        if task.attempt == ATTEMPTS_MAX {
            return self.finish(number, Vec::new(), OrderResult::Unknown, context);
        }
        let chain = task.chain;
        let validator = self.leaders.get(&chain).copied().unwrap_or(0);
        task.call = context.next_call();
        task.attempt += 1;
        let (router, life, attempt) = (self.number, self.life, task.attempt);
        context.after(ATTEMPT_US, Event::RouterDue { router, life, task: number, attempt });
        let node = context.cluster.home(chain, validator);
        let (from, call) = (Place::Router(self.number), task.call);
        let ask = Ask::Submit(Arc::clone(&task.bytes));
        context.send(from, Place::Node(node), Event::Call { node, from, call, chain, ask });
    }

    fn pause(&mut self, number: u64, longest_us: u64, context: &mut Context) {
        let Some(task) = self.tasks.get_mut(&number) else { return };
        let (router, life, attempt) = (self.number, self.life, task.attempt);
        let pause_us = context.process_prng.between(longest_us / 4, longest_us);
        context.after(pause_us, Event::RouterDue { router, life, task: number, attempt });
    }

    /// Picks the next presumed leader.
    fn next_leader(&mut self, number: u64, hint: Option<u16>, context: &Context) {
        let Some(task) = self.tasks.get(&number) else { return };
        let leader = self.leaders.entry(task.chain).or_insert(0);
        *leader = hint.unwrap_or((*leader + 1) % context.cluster.replicas());
    }

    /// Answers the front-end and removes the task. Orders without an answer in `told` get `other`.
    fn finish(
        &mut self,
        number: u64,
        mut told: Vec<OrderResult>,
        other: OrderResult,
        context: &mut Context,
    ) {
        let Some(task) = self.tasks.remove(&number) else { return };
        told.resize(task.orders.len(), other);
        let outcomes = task.orders.into_iter().zip(told).collect();
        self.tell(task.client, outcomes, context);
    }

    fn tell(&self, client: u16, outcomes: Vec<(OrderNumber, OrderResult)>, context: &mut Context) {
        if outcomes.is_empty() {
            return;
        }
        let (from, to) = (Place::Router(self.number), Place::Client(client));
        context.send(from, to, Event::Outcomes { client, outcomes });
    }
}

/// Whether the chain refuses a whole batch with this order. The order is sent anyway, but alone.
fn will_be_refused(order: &Order, context: &Context) -> bool {
    match &order.item {
        Item::Do(Operation { action: Action::SetRules(set), .. }) => {
            order.institution != BANK || set.chain != order.chain
        }
        _ => order.awaits_upgrade(&context.archive),
    }
}
