//! Gives back a payment, a part of it, or all legs of its split.

use axum::extract::Request;
use maud::html;
use tributary_client::{Amount, Payment, PaymentId, PaymentKind, Split};
use tributary_gateway::money::SplitRefundStatus;

use crate::act::{self, Act};
use crate::cell;
use crate::frame::Part;
use crate::visit::{Failure, Outcome, Visit};

pub fn is_allowed(visit: &Visit, payment: &Payment) -> bool {
    visit.caller.may_refund(payment.credit) && visit.may_read(payment.credit)
}

pub async fn part(visit: Visit, request: Request) -> Outcome {
    let (visit, (payment, split)) = (&visit, in_address(&visit).await?);
    let back = cell::payment_url(payment.id, payment.debit);
    let amount = match act::amount(visit, "amount", payment.asset) {
        Ok(Some(amount)) => amount,
        other => return form(visit, &payment, &split, other.err().as_deref()).await,
    };
    let (before, key) = (visit.required::<Amount>("before")?, act::key(visit)?);
    if before.checked_add(amount).is_none_or(|sum| sum > payment.amount) {
        return form(visit, &payment, &split, Some("That is more than is left to refund.")).await;
    }
    let money = visit.money(amount, payment.asset).await;
    let effect = html! {
        p { (visit.party(payment.debit).await) " gets " (cell::money(&money)) " back for " (order(visit, &payment).await) "." }
        p { "It comes from the balance of " (visit.party(payment.credit).await) ", and cannot be undone." }
    };
    let act = Act {
        part: Part::Payments,
        title: format!("Refund {money}"),
        effect,
        back: back.clone(),
        action: format!("refund {money}"),
        subject: payment.id.to_string(),
    };
    let refund = || async {
        let customer = Some(payment.debit);
        let made = visit.caller.refund(payment.id, customer, Some(amount), Some(before), &key);
        let made = made.await?;
        // A refund that waits can still be refused, which only its own page tells.
        Ok(if made.url.is_some() { cell::payment_url(made.id, made.payer) } else { back.clone() })
    };
    act.run(visit, request, refund).await
}

async fn form(visit: &Visit, payment: &Payment, split: &Split, error: Option<&str>) -> Outcome {
    let before = refunded(visit, payment, split).await?;
    let rest = payment.amount.checked_sub(before).unwrap_or_default();
    let money = |sum| visit.client.money(sum, payment.asset);
    let fields = html! {
        (act::hidden("payer", payment.debit))
        (act::hidden("before", before))
        (act::amount_field(visit, &money(rest)))
    };
    let content = html! {
        p.lead {
            strong { (cell::money(&money(rest))) } " of " (order(visit, payment).await) " is left to refund."
            @if split.legs.len() > 1 { " This does not give back the fee or other merchants’ shares." }
        }
        @if !rest.is_zero() { (act::first_step(visit, &fields, error, &cell::payment_url(payment.id, payment.debit))) }
    };
    act::show(visit, Part::Payments, "Refund", &content)
}

pub async fn whole(visit: Visit, request: Request) -> Outcome {
    let (visit, (payment, split)) = (&visit, in_address(&visit).await?);
    if !split.legs.iter().all(|leg| is_allowed(visit, leg)) {
        return Err(act::forbidden("You may refund only your own share of this order."));
    }
    let (mut total, mut shares) = (0_u128, Vec::new());
    for leg in &split.legs {
        let rest = leg.amount.checked_sub(refunded(visit, leg, &split).await?).unwrap_or_default();
        total = total.saturating_add(rest.get());
        shares.push((visit.party(leg.credit).await, visit.money(rest, leg.asset).await));
    }
    visit.caller.check_amount(Amount::new(total), visit.caller.currency(payment.asset).await?)?;
    let money = visit.money(Amount::new(total), payment.asset).await;
    let effect = html! {
        p { (visit.party(payment.debit).await) " gets back all that is left of " (order(visit, &payment).await) ". This cannot be undone." }
        @for (merchant, rest) in &shares { p { (merchant) " gives " (cell::money(rest)) "." } }
    };
    let act = Act {
        part: Part::Payments,
        title: format!("Refund {money}"),
        effect,
        back: cell::payment_url(payment.id, payment.debit),
        action: format!("refund the whole split, {money}"),
        subject: split.id.to_string(),
    };
    let refund = || async {
        let made = visit.caller.refund_split(split.id, Some(payment.debit)).await?;
        let is_incomplete = matches!(made.status, SplitRefundStatus::Incomplete);
        let problems = made.legs.into_iter().filter_map(|it| it.problem);
        match problems.max_by_key(act::is_undecided).filter(|_| is_incomplete) {
            Some(problem) => Err(problem.and("the order shows which shares were refunded")),
            None => Ok(act.back.clone()),
        }
    };
    act.run(visit, request, refund).await
}

/// A merchant learns nothing about the payments of others.
async fn in_address(visit: &Visit) -> Outcome<(Payment, Split)> {
    let (own, id) = (visit.caller.only_merchant()?, visit.segment::<PaymentId>("id")?);
    visit.caller.refunding_merchant()?;
    let split = visit.client.find_split(id, visit.parsed("payer")?).await?;
    let is_wanted = |it: &&Payment| {
        it.id == id && it.kind == PaymentKind::Payment && own.is_none_or(|own| own == it.credit)
    };
    let payment = *split.legs.iter().find(is_wanted).ok_or_else(Failure::no_such_payment)?;
    visit.caller.currency(payment.asset).await?;
    Ok((payment, split))
}

async fn refunded(visit: &Visit, payment: &Payment, split: &Split) -> Outcome<Amount> {
    let kept = visit.client.refunded_if_kept(payment, split.time).await?;
    kept.ok_or_else(|| {
        Failure::wrong("This payment is too old for a refund. Send a payout instead.")
    })
}

/// The order number, which leads to the payment.
pub async fn order(visit: &Visit, payment: &Payment) -> cell::Cell {
    cell::payment(payment, &visit.texts(&[*payment]).await.pop().unwrap_or_default())
}
