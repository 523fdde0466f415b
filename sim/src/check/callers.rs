//! Calls the checkers for what routers and front-ends are told.

use tributary_types::{AccountId, OutcomeCode, Signature};
use tributary_wire::node::Submitted;
use tributary_wire::router::Outcome;

use super::{Checks, acknowledged};
use crate::orders::{Order, OrderNumber};

impl Checks {
    /// A router replies to a request with these outcomes of its payments, each with its `routed_by`.
    pub fn replied(&mut self, outcomes: impl Iterator<Item = ((AccountId, AccountId), Outcome)>) {
        self.order.replied(outcomes);
    }

    /// A leader has executed a batch that named these earlier ones.
    pub fn executed_after(&mut self, batch: &Submitted, earlier: &[Signature]) {
        self.order.executed_after(batch, earlier);
    }

    /// An order with a known outcome was submitted again.
    pub fn asked_again(&mut self, order: OrderNumber, known: OutcomeCode, code: OutcomeCode) {
        let again = acknowledged::asked_again(order, known, code);
        self.check("acknowledged", again);
    }

    /// A front-end stops asking about an order. `code` is its last answer; `None` if the order was
    /// never admitted.
    pub fn concludes(&mut self, number: OrderNumber, order: &Order, code: Option<OutcomeCode>) {
        self.concluded.concludes(number, order, code);
    }
}
