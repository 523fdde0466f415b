//! The orders of front-ends: every kind of payment and operation, with some very busy merchants,
//! and every kind of mistake.
//!
//! The workload does not predict outcomes. The reference model does.

mod accounts;
pub(crate) mod customers;
mod engine;
mod mistakes;
mod operations;
mod operator;
mod payments;
mod placement;
mod shape;
pub(crate) mod terms;
mod validators;

use std::collections::{BTreeMap, VecDeque};

use tributary_types::codec::decode_exact;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, Amount, ChainId, Encode, InstitutionId, PaymentId, PaymentKind,
    PaymentRecord, Reference,
};

use crate::context::Context;
use crate::features::{charter, clearing, compliance};
use crate::orders::{Item, Order, OrderNumber};
use crate::runtime::prng::{Chance, Prng};

pub use accounts::{Directory, asset_of, every_merchant, every_user, owner_of};
pub use terms::SHORT_HOLD_MS_MAX;

/// Most recent orders that are kept for repetition.
const RECENT_MAX: usize = 60;
/// When the first money is issued.
const FIRST_MONEY_US: u64 = 2_500_000;
/// A front-end places several orders at once.
const BURST: Chance = Chance::percent(8);
const BURST_ORDERS: u64 = 12;
/// Share of orders with terms, in a run with upgrades.
const WITH_TERMS: Chance = Chance::percent(55);
/// Share of orders that fill and read sealed pages, in a run with sealing.
const FOR_SEALING: Chance = Chance::percent(75);
/// Share of orders that are made for policies, in a run with them.
pub(crate) const FOR_POLICIES: Chance = Chance::percent(30);
/// Share of orders that are exchanges, in a run with them.
const EXCHANGES: Chance = Chance::percent(55);
/// Share of orders that concern placement, in a run with growth.
const PLACEMENT: Chance = Chance::percent(6);

pub struct Workload {
    pub(crate) client: u16,
    pub(crate) prng: Prng,
    pub(crate) directory: Directory,
    /// The last orders, oldest first.
    recent: Vec<OrderNumber>,
    /// Orders that follow an earlier one, each at the next opportunity.
    pub(crate) planned: VecDeque<Order>,
    /// When the operator next changes the rules of each chain.
    rules_due_us: BTreeMap<ChainId, u64>,
    /// When the operator next looks at the shape.
    shape_due_us: u64,
    validators_due_us: u64,
    engine_due_us: u64,
    pub(crate) dealers_due_us: u64,
    pub(crate) members: charter::workload::Members,
    pub(crate) customers: customers::Customers,
    pub(crate) clearing: clearing::workload::Clearing,
    pub(crate) officers: compliance::workload::Officers,
    has_opened: bool,
    has_issued: bool,
}

/// A kind of order with its weight.
pub(crate) type OrderKind = (u64, fn(&mut Workload, &mut Context) -> Option<Order>);

const ORDER_KINDS: [OrderKind; 19] = [
    (40, Workload::pay_merchant),
    (12, Workload::refund),
    (4, Workload::payout),
    (8, Workload::transfer_here),
    (14, Workload::transfer_across),
    (8, Workload::issue),
    (3, Workload::redeem),
    (3, Workload::between_merchants),
    (2, Workload::issue_to_merchant),
    (2, Workload::redeem_from_merchant),
    (3, Workload::open_user),
    (4, Workload::set_user_status),
    (3, Workload::set_merchant_status),
    (3, Workload::set_float),
    (2, Workload::register),
    (6, Workload::repeat_order),
    (8, Workload::mistake),
    (2, Workload::reuse_id),
    (2, Workload::reuse_signature),
];

impl Workload {
    #[must_use]
    pub fn new(client: u16, prng: &Prng, context: &Context) -> Self {
        Self {
            client,
            prng: prng.fork("workload"),
            directory: Directory::new(context),
            recent: Vec::new(),
            planned: VecDeque::new(),
            rules_due_us: operator::schedule(client, &mut prng.fork("operator"), context),
            shape_due_us: 0,
            validators_due_us: 0,
            engine_due_us: 0,
            dealers_due_us: 0,
            members: charter::workload::Members::default(),
            customers: customers::Customers::new(context),
            clearing: clearing::workload::Clearing::default(),
            officers: compliance::workload::Officers::default(),
            has_opened: false,
            has_issued: false,
        }
    }

    /// Makes up the next orders.
    pub fn new_orders(&mut self, context: &mut Context) -> Vec<OrderNumber> {
        let is_first = self.client == 0;
        let orders = if !self.has_opened {
            self.has_opened = true;
            if is_first { self.open_everything(context) } else { Vec::new() }
        } else if context.now_us < FIRST_MONEY_US {
            Vec::new()
        } else if !self.has_issued {
            self.has_issued = true;
            if is_first { self.issue_to_all_accounts(context) } else { Vec::new() }
        } else if context.scenario.calm > 1 && self.prng.below(context.scenario.calm) > 0 {
            Vec::new()
        } else if let Some(order) = self.planned.pop_front() {
            vec![order]
        } else {
            let count =
                if self.prng.happens(BURST) { self.prng.between(2, BURST_ORDERS) } else { 1 };
            (0..count).filter_map(|_| self.draw_order(context)).collect()
        };
        orders.into_iter().map(|order| self.remember(order, context)).collect()
    }

    fn draw_order(&mut self, context: &mut Context) -> Option<Order> {
        if let Some(order) = self.draw_for_final_answers(context) {
            return Some(order);
        }
        if let Some(order) = self.draw_for_transactions(context) {
            return Some(order);
        }
        if context.scenario.exchanges
            && self.prng.happens(EXCHANGES)
            && let Some(order) = self.draw_exchange(context)
        {
            return Some(order);
        }
        if context.scenario.sealing && self.prng.happens(FOR_SEALING) {
            return self.draw_for_sealing(context);
        }
        if context.scenario.growth && self.prng.happens(PLACEMENT) {
            return self.placement_order(context);
        }
        if context.scenario.policies
            && self.prng.happens(FOR_POLICIES)
            && let Some(order) = self.draw_for_policies(context)
        {
            return Some(order);
        }
        let has_terms = context.scenario.upgrades && self.prng.happens(WITH_TERMS);
        let order = if has_terms { self.draw_with_terms(context) } else { None };
        order.or_else(|| self.draw_from(&ORDER_KINDS, context))
    }

    pub(crate) fn draw_from(
        &mut self,
        kinds: &[OrderKind],
        context: &mut Context,
    ) -> Option<Order> {
        let total = kinds.iter().map(|(weight, _)| weight).sum();
        let mut drawn = self.prng.below(total);
        for &(weight, draw_order) in kinds {
            if drawn < weight {
                return draw_order(self, context);
            }
            drawn -= weight;
        }
        None
    }

    fn remember(&mut self, order: Order, context: &mut Context) -> OrderNumber {
        let number = context.orders.add(order);
        if self.recent.len() == RECENT_MAX {
            self.recent.remove(0);
        }
        self.recent.push(number);
        number
    }

    pub(crate) fn id(&mut self, context: &Context) -> PaymentId {
        PaymentId::new(context.true_time(), self.entropy())
    }

    fn entropy(&mut self) -> [u8; 10] {
        let mut entropy = [0; 10];
        entropy[..8].copy_from_slice(&self.prng.bits().to_le_bytes());
        entropy
    }

    pub(crate) fn payment(
        &mut self,
        context: &Context,
        kind: PaymentKind,
        debit: AccountId,
        credit: AccountId,
        pence: u64,
    ) -> Payment {
        let id = self.id(context);
        Payment {
            id,
            kind,
            debit,
            credit,
            amount: Amount::new(u128::from(pence)),
            asset: asset_of(if debit.class() == AccountClass::Issuer { credit } else { debit }),
            reference: reference(id),
        }
    }

    /// Makes an order for a payment. It is signed by the owner of the debit account, if there is
    /// one.
    pub(crate) fn order(&self, context: &Context, payment: &Payment) -> Order {
        self.order_as(context, payment, payment.debit.institution())
    }

    fn order_as(&self, context: &Context, payment: &Payment, institution: InstitutionId) -> Order {
        let record = PaymentRecord::from(payment);
        let owner = self.directory.owner(payment.debit);
        let signature = owner.map(|key| key.sign(&record.signing_hash(&context.cluster.hash)));
        let chain = self.chain_of(context, payment);
        Order { item: Item::Pay(record, signature), terms: None, chain, institution }
    }

    fn chain_of(&self, context: &Context, payment: &Payment) -> ChainId {
        let routes = &context.cluster.genesis.routes;
        tributary_routing::route(payment, routes).unwrap_or(context.cluster.hf)
    }

    fn repeat_order(&mut self, context: &mut Context) -> Option<Order> {
        let number = *self.prng.pick(&self.recent)?;
        context.orders.get(number).cloned()
    }
}

/// A random reference: empty, a text, or bytes.
pub(crate) fn reference(id: PaymentId) -> Reference {
    let bytes = id.to_bytes();
    match bytes.last() {
        Some(last @ 0..64) => Reference::from_text(&format!("invoice {last}")).unwrap_or_default(),
        Some(64..128) => decode_exact(&bytes).map(Reference).unwrap_or_default(),
        _ => Reference::default(),
    }
}
