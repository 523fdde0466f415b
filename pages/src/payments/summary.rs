//! The upper part of a payment's page: parties, amount, refunds, and the shop's own words.

use futures_util::future::join_all;
use maud::{Markup, Render, html};
use tributary_client::{AccountClass, AccountId, Amount, Link, OutcomeCode};
use tributary_database::index::Entry;
use tributary_database::texts::Metadata;
use tributary_reports::PresentPayment;

use super::list::state;
use super::{Order, reach, related};
use crate::table::Table;
use crate::visit::Visit;
use crate::{cell, frame};

pub async fn facts(visit: &Visit, order: &Order) -> Vec<(&'static str, Markup)> {
    let payment = &order.entry.payment;
    let role = |account: AccountId, otherwise| match account.class() {
        _ if payment.debit.class() == payment.credit.class() || order.is_exchange() => otherwise,
        AccountClass::User => "Customer",
        AccountClass::Hf => "Merchant",
        _ => otherwise,
    };
    let mut all = Vec::new();
    for (account, side) in [(payment.debit, "From"), (payment.credit, "To")] {
        if visit.own_merchant() != Some(account) {
            all.push((role(account, side), visit.party(account).await.render()));
        }
    }
    let time =
        PresentPayment::time_of(&visit.client, payment, &order.entry.receipt, order.entry.time);
    all.push((
        "Time",
        time.await.map_or_else(|_| cell::text("not known just now"), cell::date_time).render(),
    ));
    let link = |id, payer| cell::payment_id(id, payer).render();
    all.extend(match order.entry.receipt.link() {
        Some(Link::RefundOf(id)) => Some(("Refund of", link(id, payment.credit))),
        Some(Link::CaptureOf(id)) => Some(("From the hold", link(id, payment.debit))),
        Some(Link::FeeOf(id)) if visit.own_merchant().is_none() => {
            Some(("Fee for", link(id, payment.debit)))
        }
        _ => None,
    });
    if let Some([sent, received]) = &order.exchange {
        let paid = cell::money(&visit.money(sent.amount, sent.asset).await);
        let got = cell::money(&visit.money(received.amount, received.asset).await);
        let (payer, payee) = (visit.party(sent.debit).await, visit.party(sent.credit).await);
        all.push((
            "Leg of the exchange",
            html! { (paid) " from " (payer) ", for " (got) " to " (payee) },
        ));
    } else if order.is_exchange() {
        all.push(("Leg of the exchange", html! { "not known just now" }));
    }
    all
}

/// For a sale: its figures, and the button that refunds it.
pub fn figures(visit: &Visit, order: &Order) -> Markup {
    let payment = &order.entry.payment;
    let money = |sum: Option<Amount>| match sum {
        Some(sum) => cell::money(&visit.client.money(sum, payment.asset)).render(),
        None => html! { span.quiet { "not known" } },
    };
    let figures = [("Amount", money(Some(payment.amount))), ("Refunded", money(order.refunded))];
    // The refund of an exchange needs quotes, which the pages do not ask for.
    let has_rest = !order.is_exchange() && order.refunded.is_some_and(|it| it < payment.amount);
    html! { @if order.is_sale() {
        div.figures { (frame::facts(&figures)) }
        p.actions { @if has_rest && super::refund::is_allowed(visit, payment) {
            a.button href=(cell::act_url(payment, "refund")) { "Refund" }
        } }
    } }
}

/// Refunds, captures, legs and metadata, as far as it has any.
pub async fn sections(visit: &Visit, order: &Order) -> Markup {
    let (mut found, coverage) = match order.entry.receipt.code {
        _ if order.is_exchange() => (Vec::new(), None),
        code if order.is_sale() || code == OutcomeCode::Held => {
            related(visit, std::slice::from_ref(&order.entry)).await
        }
        _ => (Vec::new(), None),
    };
    let found = found.pop().unwrap_or_default();
    let is_refunded =
        order.refund_mark().is_some() && !order.is_exchange() || !found.refunds.is_empty();
    html! {
        @if is_refunded { section {
            h2 { "Refunds" }
            (followers(visit, "Refunds", &found.refunds).or("They are not listed just now. The sum above includes them."))
            @if found.is_cut { p.quiet.small { "There are more than this page shows." } }
            @else { (reach("This list is complete", coverage)) }
        } }
        @if !found.captures.is_empty() { section {
            h2 { "Captures" }
            (followers(visit, "Captures", &found.captures))
            (reach("Each amount is that of the first leg. This list is complete", coverage))
        } }
        @if order.legs.len() > 1 && visit.own_merchant().is_none() { (legs(visit, order).await) }
        (metadata(order.texts.metadata.as_ref()))
    }
}

fn followers(visit: &Visit, name: &'static str, entries: &[Entry]) -> Table {
    let mut table = Table::new(name, &["Time", "State", ">Amount"]);
    for Entry { time, payment, outcome, .. } in entries {
        table.push([
            cell::time(*time).linked(&cell::payment_url(payment.id, payment.debit)),
            state(*outcome),
            cell::money(&visit.client.money(payment.amount, payment.asset)),
        ]);
    }
    table
}

async fn legs(visit: &Visit, order: &Order) -> Markup {
    let reads = order.legs.iter().map(|it| visit.client.refunded_if_kept(it, order.entry.time));
    let sums = join_all(Vec::from_iter(reads)).await;
    let mut table = Table::new("Shares", &["Merchant", "~Payment", ">Refunded", ">Share"]);
    let mut has_rest = false;
    for (leg, refunded) in order.legs.iter().zip(sums) {
        let refunded = refunded.ok().flatten();
        let money = |sum: Amount| cell::money(&visit.client.money(sum, leg.asset));
        has_rest |= refunded.is_some_and(|it| it < leg.amount);
        table.push([
            visit.party(leg.credit).await,
            cell::payment_id(leg.id, leg.debit),
            cell::or_none(refunded, money),
            money(leg.amount),
        ]);
    }
    let may_refund = order.legs.iter().all(|it| super::refund::is_allowed(visit, it));
    html! { section {
        h2 { "Who got what" }
        (table)
        @if has_rest && may_refund { p.actions {
            a.button href=(cell::act_url(&order.entry.payment, "refund-all")) { "Refund the whole order" }
        } }
    } }
}

pub fn metadata(metadata: Option<&Metadata>) -> Markup {
    let pairs = metadata.into_iter().flat_map(|it| it.iter());
    let pairs: Vec<_> = pairs.map(|(key, it)| (key.as_str(), html! { bdi { (it) } })).collect();
    html! { @if !pairs.is_empty() { section.metadata { h2 { "Metadata" } (frame::facts(&pairs)) } } }
}
