//! The legs of a transaction, and the act that reverses them all.

use axum::extract::Request;
use maud::{Markup, html};
use tributary_client::{
    AccountId, Amount, BookedLeg, BookedTransaction, ChainId, HistoryEntry, LegRole, Link, Payment,
    PaymentId, new_payment_id,
};
use tributary_gateway::api_keys::Scope;

use super::refund::order;
use crate::act::{self, Act};
use crate::cell::{self, Cell};
use crate::frame::Part;
use crate::table::Table;
use crate::visit::{Failure, Outcome, Visit};

/// As far as the reader may see it.
struct Transaction {
    booked: BookedTransaction,
    /// One for each leg.
    reversed: Vec<Option<Amount>>,
}

impl Transaction {
    async fn read(visit: &Visit, id: PaymentId, payer: Option<AccountId>) -> Outcome<Self> {
        let booked = visit.caller.transaction(id, payer).await?;
        let parties: Vec<_> =
            booked.legs.iter().flat_map(|it| [it.payment.debit, it.payment.credit]).collect();
        visit.learn_names(&parties).await;
        let reversed = Box::pin(visit.client.reversed_sums(&booked)).await?;
        Ok(Self { booked, reversed })
    }

    /// The leg with the transaction's id. `None` if any leg is hidden.
    fn submitted_leg(&self) -> Option<Payment> {
        let leg = self.booked.legs.iter().find(|it| it.payment.id == self.booked.id)?;
        self.booked.is_complete.then_some(leg.payment)
    }

    /// The legs that can still be reversed, each with the amount that is left.
    fn rests(&self) -> Vec<Payment> {
        let rests = self.booked.legs.iter().zip(&self.reversed).filter_map(|(leg, reversed)| {
            let amount = leg.payment.amount.checked_sub((*reversed)?)?;
            (!amount.is_zero()).then_some(Payment { amount, ..leg.payment })
        });
        rests.collect()
    }

    /// `None` if nothing is left, or the reader lacks a right. Taking money from a customer needs `pay`.
    fn reversal_url(&self, visit: &Visit) -> Option<String> {
        let (leg, rests) = (self.submitted_leg()?, self.rests());
        let is_allowed = visit.require(Scope::Refund).is_ok()
            && (visit.require(Scope::Pay).is_ok() || !rests.iter().any(|it| it.credit.is_user()));
        (is_allowed && !rests.is_empty())
            .then(|| format!("{}&once={}", cell::act_url(&leg, "reverse"), new_payment_id()))
    }
}

/// Empty for a payment outside a transaction. The rest of the page stays if a chain does not answer.
pub async fn section(visit: &Visit, entry: &HistoryEntry) -> Markup {
    match entry.receipt.link() {
        Some(Link::PartOf(_) | Link::ReversalIn(_)) => {}
        Some(Link::Loan(of)) if of != entry.payment.id => {}
        _ => return html! {},
    }
    let content = match Transaction::read(visit, entry.payment.id, Some(entry.payment.debit)).await
    {
        Ok(found) => legs(visit, &found).await,
        Err(_) => html! { p.empty { "Its legs cannot be shown just now." } },
    };
    html! { section { h2 { "Transaction" } (content) } }
}

async fn legs(visit: &Visit, found: &Transaction) -> Markup {
    let sums = if found.reversed.iter().any(Option::is_some) { "~>Reversed" } else { "!Reversed" };
    let mut table = Table::new("Transaction", &["Label", "From", "To", sums, ">Amount"]);
    for (BookedLeg { payment, role, .. }, reversed) in found.booked.legs.iter().zip(&found.reversed)
    {
        let money = |sum: Amount| cell::money(&visit.client.money(sum, payment.asset));
        table.push([
            cell::text(role.label()).linked(&cell::payment_url(payment.id, payment.debit)),
            visit.party(payment.debit).await,
            visit.party(payment.credit).await,
            cell::or_none(*reversed, money),
            money(payment.amount),
        ]);
    }
    html! {
        (table)
        @if !found.booked.is_complete { p.quiet.small { "Legs between other accounts are not shown." } }
        @if let Some(url) = found.reversal_url(visit) { p.actions { a.button href=(url) { "Reverse all" } } }
    }
}

pub async fn reverse(visit: Visit, request: Request) -> Outcome {
    visit.require(Scope::Refund)?;
    let (visit, key) = (&visit, act::key(&visit)?);
    let (id, payer) = (visit.segment("id")?, visit.parsed("payer")?);
    let found = Transaction::read(visit, id, payer).await?;
    let hidden = || act::forbidden("You may not read all legs of this transaction.");
    let first = found.submitted_leg().ok_or_else(hidden)?;
    if found.reversed.iter().all(Option::is_none) {
        return Err(Failure::wrong("This is a reversal, or too old for one. Send a new payment."));
    }
    // A repetition finds no rest, and its key gets the first outcome.
    let rests = found.rests();
    let total = Amount::new(rests.iter().map(|it| it.amount.get()).fold(0, u128::saturating_add));
    visit.caller.check_amount(total, visit.caller.currency(first.asset).await?)?;
    let effect = html! {
        p { "This reverses all that is left of " (order(visit, &first).await) ", and cannot be undone. If anyone lacks the money, nothing moves." }
        @for leg in &rests { p {
            (visit.party(leg.credit).await) " gives " (cell::money(&visit.client.money(leg.amount, leg.asset)))
            " back to " (visit.party(leg.debit).await) "."
        } }
        @if rests.is_empty() { p { "Nothing is left." } }
    };
    let act = Act {
        part: Part::Payments,
        title: "Reverse all".to_owned(),
        effect,
        back: cell::payment_url(first.id, first.debit),
        action: format!("reverse all legs, {}", visit.client.money(total, first.asset)),
        subject: first.id.to_string(),
    };
    let reverse = || async {
        Box::pin(visit.caller.reverse(first.id, first.debit, &key)).await?;
        Ok(act.back.clone())
    };
    act.run(visit, request, reverse).await
}

/// One for each entry. All are `None` if the read fails, so a list still has its amounts.
pub async fn roles(visit: &Visit, entries: &[(ChainId, HistoryEntry)]) -> Vec<Option<LegRole>> {
    let places: Vec<_> =
        entries.iter().map(|(chain, it)| (*chain, it.position, it.receipt.link())).collect();
    Box::pin(visit.client.leg_roles(&places)).await.unwrap_or_else(|error| {
        tracing::warn!("a list lacks the labels of its legs: {error}");
        vec![None; places.len()]
    })
}

pub fn label(role: Option<LegRole>) -> Option<String> {
    let LegRole::Requested { label, .. } = role? else { return None };
    Some(label.to_string())
}

/// `payment (tip)`.
pub fn kind_with_label(kind: &str, role: Option<LegRole>) -> Cell {
    cell::text(label(role).map_or_else(|| kind.to_owned(), |label| format!("{kind} ({label})")))
}
