//! Captures and voids a hold.

use axum::extract::Request;
use maud::{Markup, html};
use tributary_client::{AccountId, Amount, Escrow, HoldReport, Payment};
use tributary_gateway::api_keys::Scope;

use crate::act::{self, Act};
use crate::cell;
use crate::frame::Part;
use crate::payments::refund::order;
use crate::visit::{Outcome, Visit, sentence};

/// What the reader has typed.
struct Capture {
    gross: Amount,
    net: Amount,
    fee: Option<(AccountId, Amount)>,
}

/// For an open hold. The dashboard has no keys of an escrow, so it shows commands for one.
pub fn buttons(visit: &Visit, hold: &Payment, escrow: Option<&Escrow>) -> Markup {
    let may_pay = visit.require(Scope::Pay).is_ok();
    let command = |verb: &str, more: &str| {
        let options = "--idempotency-key KEY --approvals FILE";
        cell::command(&format!("tributary holds {verb} {}{more} {options}", hold.id))
    };
    html! {
        @if let Some(escrow) = escrow { section {
            p { "A capture or void needs the signatures of the escrow’s keys." }
            @if may_pay {
                @let more = if escrow.document.is_some() { " AMOUNT --document DOCUMENT" } else { " AMOUNT" };
                p { (command("capture", more)) }
                p { (command("void", "")) }
            }
        } } @else if may_pay && visit.may_read(hold.credit) { p.actions {
            a.button href=(cell::act_url(hold, "capture")) { "Capture" }
            a.button href=(cell::act_url(hold, "void")) { "Void" }
        } }
    }
}

pub async fn capture(visit: Visit, request: Request) -> Outcome {
    let (visit, hold) = (&visit, in_address(&visit).await?);
    let Capture { gross, net, fee } = match typed(visit, &hold.payment).await {
        Ok(Some(capture)) => capture,
        other => return form(visit, &hold, other.err().as_deref()).await,
    };
    // A repetition finds its own capture missing from what remains.
    if request.method().is_safe() && gross > hold.remaining {
        return form(visit, &hold, Some("That is more than the hold has left.")).await;
    }
    let (payment, key) = (hold.payment, act::key(visit)?);
    let money = |sum| visit.client.money(sum, payment.asset);
    let effect = html! {
        p { (visit.party(payment.debit).await) " pays " (cell::money(&money(gross))) " for " (order(visit, &payment).await) "." }
        p { (visit.party(payment.credit).await) " gets " (cell::money(&money(net))) "." }
        @if let Some((payee, fee)) = fee { p { (visit.party(payee).await) " gets the fee of " (cell::money(&money(fee))) "." } }
    };
    let of_fee = fee.map(|(payee, fee)| format!(", of it {} to {payee}", money(fee)));
    let act = Act {
        part: Part::Payments,
        title: format!("Capture {}", money(gross)),
        effect,
        back: cell::payment_url(payment.id, payment.debit),
        action: format!("capture {}{}", money(gross), of_fee.unwrap_or_default()),
        subject: payment.id.to_string(),
    };
    let capture = || async {
        visit.caller.capture(payment.id, Some(payment.debit), net, fee.as_slice(), &key).await?;
        Ok(act.back.clone())
    };
    act.run(visit, request, capture).await
}

/// The error is a sentence for the form.
async fn typed(visit: &Visit, hold: &Payment) -> Result<Option<Capture>, String> {
    let Some(gross) = act::amount(visit, "amount", hold.asset)? else { return Ok(None) };
    let (fee, payee) = match (act::amount(visit, "fee", hold.asset)?, visit.text("payee")) {
        (None, None) => return Ok(Some(Capture { gross, net: gross, fee: None })),
        (Some(fee), Some(payee)) => (fee, payee),
        _ => return Err("A fee needs both its amount and its merchant.".to_owned()),
    };
    let net = gross.checked_sub(fee).filter(|it| !it.is_zero());
    let net = net.ok_or("The fee must be less than the amount.")?;
    let payee = payee.parse().map_err(|rule: String| sentence(&rule))?;
    let payee = visit.caller.merchant(payee).await.map_err(|it| sentence(&it.0.detail))?;
    Ok(Some(Capture { gross, net, fee: Some((payee, fee)) }))
}

async fn form(visit: &Visit, hold: &HoldReport, error: Option<&str>) -> Outcome {
    let payment = &hold.payment;
    let remaining = visit.money(hold.remaining, payment.asset).await;
    let fields = html! {
        (act::hidden("payer", payment.debit))
        (act::amount_field(visit, &remaining))
        (act::text_field(visit, "fee", "Fee within it (optional)"))
        (act::text_field(visit, "payee", "Merchant that gets the fee"))
    };
    let content = html! {
        p.lead {
            "The hold for " (order(visit, payment).await) " has " strong { (cell::money(&remaining)) }
            " left. What you do not capture stays reserved until the hold is voided or expires."
        }
        @if hold.is_open() { (act::first_step(visit, &fields, error, &cell::payment_url(payment.id, payment.debit))) }
    };
    act::show(visit, Part::Payments, "Capture", &content)
}

pub async fn void(visit: Visit, request: Request) -> Outcome {
    let (visit, HoldReport { payment, remaining, .. }) = (&visit, in_address(&visit).await?);
    let effect = html! {
        p { (visit.party(payment.debit).await) " can spend " (cell::money(&visit.money(remaining, payment.asset).await)) " again." }
        p { "Nothing more can be captured for " (order(visit, &payment).await) "." }
    };
    let act = Act {
        part: Part::Payments,
        title: "Void the hold".to_owned(),
        effect,
        back: cell::payment_url(payment.id, payment.debit),
        action: "void".to_owned(),
        subject: payment.id.to_string(),
    };
    let key = format!("page void {}", payment.id);
    let void = || async {
        visit.caller.void(payment.id, Some(payment.debit), &key).await?;
        Ok(act.back.clone())
    };
    act.run(visit, request, void).await
}

async fn in_address(visit: &Visit) -> Outcome<HoldReport> {
    visit.require(Scope::Pay)?;
    visit.require(Scope::Read)?;
    let hold = visit.client.find_hold(visit.segment("id")?, visit.parsed("payer")?).await?;
    visit.caller.currency(hold.payment.asset).await?;
    Ok(hold)
}
