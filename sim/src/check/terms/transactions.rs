//! A transaction books all of its legs in its own block, or none. Its customers share a slot, and its
//! sender acts for every payer without a hold.

use tributary_chain::terms::{Funding, Purpose};
use tributary_types::{Link, OutcomeCode};

use super::Outcome;
use crate::model::Authority;
use crate::runtime::tally::Tally;

pub(super) fn executed(
    outcomes: &[Outcome<'_>],
    authority: &Authority,
    tally: &mut Tally,
) -> Result<(), String> {
    let (mut ordered, mut booked) = (Vec::new(), Vec::new());
    for outcome in outcomes {
        let own = outcome.payment;
        if let Some(Link::PartOf(_) | Link::ReversalIn(_)) = outcome.receipt.link()
            && outcome.is_paid()
        {
            booked.push((outcome.receipt.detail, own.debit, own.credit, own.amount, own.asset));
        }
        let Some(terms) = outcome.purpose().and_then(Purpose::transaction) else { continue };
        if !outcome.is_paid() {
            tally.count(line_of_refusal(outcome.receipt.code));
            continue;
        }
        let account = terms.account;
        let (link, line) = match (terms.reversal.is_some(), account.is_user()) {
            (true, _) => (Link::ReversalIn(own.id), "transaction: reversal"),
            (false, true) => (Link::PartOf(own.id), "transaction: beside a customer"),
            (false, false) => (Link::PartOf(own.id), "transaction: between merchants"),
        };
        tally.count(line);
        for leg in &terms.legs {
            let mut customers = [leg.payer, leg.payee].into_iter().filter(|it| it.is_user());
            if customers.any(|it| !account.is_user() || it.slot() != account.slot()) {
                return Err(format!("{leg:?} is booked outside the slot of {account}"));
            }
            let is_held = matches!(leg.funding, Funding::Hold(_));
            if !is_held && !outcome.is_sent_for(leg.payer, &authority.successors) {
                return Err(format!("{leg:?} is booked for {:?}", outcome.institution));
            }
            let detail = if is_held { Link::held_leg_detail(own.id) } else { link.to_detail() };
            ordered.push((detail, leg.payer, leg.payee, leg.amount, own.asset));
        }
    }
    // A block lists all submitted legs before the others.
    ordered.sort_unstable();
    booked.sort_unstable();
    if ordered == booked { Ok(()) } else { Err(format!("legs {ordered:?}, booked are {booked:?}")) }
}

const fn line_of_refusal(code: OutcomeCode) -> &'static str {
    match code {
        OutcomeCode::InsufficientFunds => "transaction: refused, no money",
        OutcomeCode::FloatTooLow => "transaction: refused, no float",
        OutcomeCode::HoldNotOpen => "transaction: refused, no hold",
        OutcomeCode::NotRefundable => "transaction: refused, not reversible",
        OutcomeCode::RefundExceedsPayment => "transaction: refused, reversed already",
        _ => "transaction: refused",
    }
}
