//! A split pays all of its legs in its own block, or none. A merchant receives exactly what the
//! committed outcomes show.

use std::collections::BTreeMap;

use tributary_chain::terms::Purpose;
use tributary_ledger::Ledger;
use tributary_types::{AccountId, Link, PaymentKind};

use super::Outcome;
use crate::tally::Tally;

#[derive(Debug, Default)]
pub struct Splits {
    received: BTreeMap<AccountId, u128>,
}

impl Splits {
    pub(super) fn executed(
        &mut self,
        outcomes: &[Outcome<'_>],
        tally: &mut Tally,
    ) -> Result<(), String> {
        let (mut ordered, mut paid) = (Vec::new(), Vec::new());
        for outcome in outcomes.iter().filter(|it| it.payment.kind == PaymentKind::Payment) {
            let payment = &outcome.payment;
            match outcome.purpose() {
                Some(Purpose::Split(legs)) if outcome.is_paid() => {
                    tally.count(if legs.is_empty() {
                        "split: one leg only"
                    } else {
                        "split: paid"
                    });
                    ordered.extend(legs.iter().map(|it| (payment.debit, it.merchant, it.amount)));
                }
                Some(Purpose::SplitCapture(capture)) if outcome.is_paid() => {
                    tally.count("hold: captured with legs");
                    if capture.legs.iter().any(|it| !it.merchant.has_sponsor_of(payment.credit)) {
                        return Err(format!("{capture:?} has paid another institution"));
                    }
                    ordered.extend(
                        capture.legs.iter().map(|it| (payment.debit, it.merchant, it.amount)),
                    );
                }
                Some(Purpose::Split(_)) => tally.count("split: refused"),
                _ => {}
            }
            if outcome.is_paid() {
                *self.received.entry(payment.credit).or_default() += payment.amount.get();
                // The checker `added legs` accounts for these.
                let is_other =
                    matches!(outcome.receipt.link(), Some(Link::FeeOf(_) | Link::SeizedBy(_)));
                if outcome.is_late() && !is_other {
                    tally.count("split: further leg paid");
                    paid.push((payment.debit, payment.credit, payment.amount));
                }
            }
        }
        if ordered == paid { Ok(()) } else { Err(format!("legs {ordered:?}, paid are {paid:?}")) }
    }

    pub fn state(&self, ledger: &Ledger) -> Result<(), String> {
        for (merchant, sum) in &self.received {
            let found = ledger.proxy(merchant).map(|proxy| proxy.counters.received.get());
            if found != Some(*sum) {
                return Err(format!("{merchant} was paid {sum}, and has received {found:?}"));
            }
        }
        Ok(())
    }
}
