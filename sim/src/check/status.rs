//! The SDK's verdict on a payment, from the answers of all chains, is what its chain decided. It
//! holds wherever the payer is by then.

use std::collections::BTreeMap;

use tributary_decisions::sdk::verdict::{ChainAnswer, Verdict, judge};
use tributary_routing::RouteTable;
use tributary_types::payment::Payment;
use tributary_types::{ChainId, OutcomeCode, PaymentId};
use tributary_wire::query::PaymentFound;

/// What each chain answers about an id.
#[derive(Debug, Default)]
pub struct Status(BTreeMap<PaymentId, BTreeMap<ChainId, PaymentFound>>);

impl Status {
    /// The transfer of another chain does not replace an outcome under the same id.
    pub fn decided(&mut self, chain: ChainId, id: PaymentId, found: PaymentFound, is_late: bool) {
        let answers = self.0.entry(id).or_default();
        let is_leg = found.receipt.link().is_some();
        if !is_late || is_leg || answers.get(&chain).is_none_or(|it| it.payment == found.payment) {
            answers.insert(chain, found);
        }
    }

    /// `code` is the payment's latest outcome.
    pub fn check(
        &self,
        payment: &Payment,
        code: OutcomeCode,
        routes: &RouteTable,
    ) -> Result<(), String> {
        let answers = self.0.get(&payment.id).into_iter().flatten().map(|(chain, found)| {
            ChainAnswer { chain: *chain, time: found.time, found: Some(found.clone()) }
        });
        let answers: Vec<_> = answers.collect();
        match judge(payment.id, Some(payment), &answers, routes, 0).verdict {
            Verdict::Committed(_) if code.is_committed() => Ok(()),
            Verdict::Refused(_) if code.is_refused() => Ok(()),
            other => Err(format!("{payment:?} is {code}, and reads as {other:?} by {answers:?}")),
        }
    }
}
