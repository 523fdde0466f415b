//! A split pays all of its legs in its own block, or none. A merchant receives exactly what the
//! committed outcomes show, and its legs of exchanges that come back.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::terms::Purpose;
use tributary_ledger::Ledger;
use tributary_types::{AccountId, Link, OutcomeCode, PaymentId, PaymentKind};

use super::Outcome;
use crate::check::outcomes::is_of_transaction_or_credit;
use crate::runtime::tally::Tally;

#[derive(Debug, Default)]
pub struct Splits {
    received: BTreeMap<AccountId, u128>,
    /// The legs in transit that merchants have paid.
    in_transit: BTreeSet<(AccountId, PaymentId)>,
}

impl Splits {
    pub(super) fn executed(
        &mut self,
        outcomes: &[Outcome<'_>],
        tally: &mut Tally,
    ) -> Result<(), String> {
        let (mut ordered, mut paid) = (Vec::new(), Vec::new());
        outcomes.iter().for_each(|outcome| self.count_leg_of_exchange(outcome));
        let committed = outcomes.iter().filter(|it| it.is_paid());
        let transactions = committed.filter_map(|it| it.purpose()?.transaction());
        // Beside a customer, proxies also pay each other.
        for leg in transactions.filter(|it| it.account.is_user()).flat_map(|it| &it.legs) {
            if leg.payer.is_merchant() && leg.payee.is_merchant() {
                *self.received.entry(leg.payee).or_default() += leg.amount.get();
            }
        }
        let is_payment = |it: &&Outcome<'_>| {
            it.payment.kind == PaymentKind::Payment && it.receipt.exchange_step().is_none()
        };
        for outcome in outcomes.iter().filter(is_payment) {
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
                // The checkers `added legs`, `transactions` and `credit` account for these.
                let is_other =
                    matches!(outcome.receipt.link(), Some(Link::FeeOf(_) | Link::SeizedBy(_)))
                        || is_of_transaction_or_credit(outcome.receipt);
                if outcome.is_late() && !is_other {
                    tally.count("split: further leg paid");
                    paid.push((payment.debit, payment.credit, payment.amount));
                }
            }
        }
        if ordered == paid { Ok(()) } else { Err(format!("legs {ordered:?}, paid are {paid:?}")) }
    }

    /// The checker `exchanges` compares these legs with their quotes.
    fn count_leg_of_exchange(&mut self, outcome: &Outcome<'_>) {
        let (leg, is_leg) = (outcome.payment, outcome.receipt.exchange_step().is_some());
        let has_ended = outcome.is_late() && self.in_transit.remove(&(leg.debit, leg.id));
        let receiver = match outcome.receipt.code {
            OutcomeCode::Committed if is_leg => leg.credit,
            OutcomeCode::InTransit if is_leg && !leg.debit.is_user() => {
                self.in_transit.insert((leg.debit, leg.id));
                return;
            }
            _ if has_ended => leg.debit,
            _ => return,
        };
        if !receiver.is_user() {
            *self.received.entry(receiver).or_default() += leg.amount.get();
        }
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
