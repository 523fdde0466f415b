//! The legs of exchanges. Unlike that of a transfer, a leg's receipt tells what it moves.

use std::collections::BTreeMap;

use tributary_types::payment::Payment;
use tributary_types::{ExchangeStep, Link, PaymentId, PaymentKind, Receipt};

/// Where a leg is on the path of its exchange.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LegPlace {
    First,
    Middle,
    Last,
}

/// The first and the last leg of each exchange that has both among these outcomes of one block, by its id.
pub fn exchange_ends(
    outcomes: impl IntoIterator<Item = (Payment, Receipt)>,
) -> BTreeMap<PaymentId, [Payment; 2]> {
    let (mut first_legs, mut last_legs) = (BTreeMap::new(), BTreeMap::new());
    for (leg, receipt) in outcomes {
        let Some(Link::ExchangeOf(id)) = receipt.link() else { continue };
        // An arrival is of another chain's exchange, which can have the same id.
        match LegPlace::of(&leg) {
            _ if receipt.exchange_step() == Some(ExchangeStep::Arrived) => {}
            LegPlace::First => _ = first_legs.insert(id, leg),
            LegPlace::Middle => {}
            LegPlace::Last => _ = last_legs.insert(id, leg),
        }
    }
    let both = |(id, first)| Some((id, [first, *last_legs.get(&id)?]));
    first_legs.into_iter().filter_map(both).collect()
}

impl LegPlace {
    pub(crate) const fn of(leg: &Payment) -> Self {
        match leg.kind {
            PaymentKind::Transfer => Self::Middle,
            _ if leg.debit.is_user() => Self::First,
            _ if leg.credit.is_user() => Self::Last,
            PaymentKind::Payment => Self::Last,
            _ => Self::First,
        }
    }

    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::First => "first",
            Self::Middle => "middle",
            Self::Last => "last",
        }
    }
}

/// Whether it gives the payer money back. That is an entry of the payer's history, after the debit.
pub(crate) fn is_returned(receipt: &Receipt) -> bool {
    receipt.code.is_refused() && !receipt.previous_debit.is_none()
}
