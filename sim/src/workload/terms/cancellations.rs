//! Cancellations that race their payments, and copies that have lost their alias.

use std::sync::Arc;

use tributary_chain::terms::Terms;
use tributary_types::OutcomeCode;

use super::TOO_EARLY;
use crate::cluster::BANK;
use crate::context::Context;
use crate::orders::{Item, Order, OrderNumber};
use crate::workload::Workload;

const FIRST_WITH_CANCELLATIONS: u64 = 9;

impl Workload {
    /// Other kinds of orders repeat these with new ids, the other spelling, or other content.
    pub(crate) fn draw_for_final_answers(&mut self, context: &mut Context) -> Option<Order> {
        if context.scenario.last_rules < FIRST_WITH_CANCELLATIONS {
            return None;
        }
        match self.prng.below(60) {
            0 => {
                let earlier = *self.prng.pick(&self.recent)?;
                self.cancellation_of(context.orders.get(earlier)?, context)
            }
            1 | 2 => {
                let overtaken = self.draw_order(context)?;
                let Some(cancellation) = self.cancellation_of(&overtaken, context) else {
                    return Some(overtaken);
                };
                self.planned.push_back(overtaken);
                Some(cancellation)
            }
            3 => self.retry_and_copy_without_alias(context),
            _ => None,
        }
    }

    /// The front-end stops retrying an order that may still execute.
    pub(crate) fn give_up(&mut self, number: OrderNumber, context: &Context) {
        if context.scenario.last_rules >= FIRST_WITH_CANCELLATIONS
            && let Some(order) = context.orders.get(number)
            && let Some(cancellation) = self.cancellation_of(order, context)
        {
            self.planned.push_back(cancellation);
        }
    }

    fn cancellation_of(&mut self, order: &Order, context: &Context) -> Option<Order> {
        let Item::Pay(record, _) = order.item else { return None };
        if context.archive.version(order.chain) < FIRST_WITH_CANCELLATIONS {
            self.prng.happens(TOO_EARLY).then_some(())?;
        }
        let cancellation = Some(OutcomeCode::NoHeadroom as u16);
        let terms = Terms { cancellation, ..order.terms.as_deref().cloned().unwrap_or_default() };
        Some(Order {
            item: Item::Pay(record, None),
            terms: Some(Arc::new(terms)),
            chain: order.chain,
            institution: if self.prng.below(10) == 0 { BANK } else { order.institution },
        })
    }

    /// Under older rules the copy would pay, and a restore can bring those back.
    fn retry_and_copy_without_alias(&mut self, context: &Context) -> Option<Order> {
        let is_old = context.has_rules_below(FIRST_WITH_CANCELLATIONS);
        if context.scenario.backup_at_ms.is_some() || is_old {
            return None;
        }
        let (mut payment, mut terms) = self.earlier_with_key(context)?;
        payment.id = self.id(context);
        let retry = self.order_with(context, &payment, terms.clone());
        terms.remove_key_alias();
        self.planned.push_back(Order { terms: Some(Arc::new(terms)), ..retry.clone() });
        Some(retry)
    }
}
