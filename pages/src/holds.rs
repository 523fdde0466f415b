//! The lists of holds: of the institution, of a merchant, and of a customer.

pub mod acts;

use maud::html;
use tributary_client::{AccountId, Amount};
use tributary_database::index::{Entry, Filter, HoldState, Status};
use tributary_gateway::api_keys::Scope;

use crate::cell::{self, Cell, Tone};
use crate::frame::Live;
use crate::merchant::Shop;
use crate::payments::list::{self, Listing};
use crate::table::Table;
use crate::visit::{Outcome, Visit};

pub async fn all(visit: Visit) -> Outcome {
    visit.require(Scope::Read)?;
    listing(&visit, None).await?.show(&visit, "Holds")
}

pub async fn of_merchant(visit: Visit) -> Outcome {
    let shop = Shop::open(&visit).await?;
    let Listing { table, content } = listing(&visit, Some(shop.view.account)).await?;
    shop.show("Holds", Live::Slowly, table.as_ref(), &content)
}

pub fn state(state: HoldState) -> Cell {
    cell::state(if state == HoldState::Open { Tone::Good } else { Tone::Quiet }, state.as_str())
}

async fn listing(visit: &Visit, merchant: Option<AccountId>) -> Outcome<Listing> {
    let states = HoldState::ALL.map(|it| (it.as_str(), it));
    let filter = Filter {
        status: Some(Status::Held),
        hold_state: list::chosen_state(visit, &states)?,
        customer: visit.parsed("customer")?,
        ..list::filter(visit, merchant)
    };
    let page = match list::read(visit, &filter, visit.parsed("cursor")?).await {
        Ok(page) => page,
        Err(reason) => return Listing::unavailable(visit, &reason),
    };
    let table = table(visit, &page.entries, merchant.is_none()).await;
    let content = html! {
        p.lead {
            "A hold reserves a customer’s money. A capture pays it, and a void releases it."
            @if let Some(customer) = filter.customer.filter(|_| !table.is_empty()) { " These are the holds of " (visit.party(customer).await) "." }
        }
        (list::filters(visit, &states))
        (table.or("No hold is listed here."))
        (list::end(visit, &page))
    };
    Ok(Listing { table: Some(table), content })
}

async fn table(visit: &Visit, holds: &[Entry], has_merchants: bool) -> Table {
    let merchant = if has_merchants { "~Merchant" } else { "!Merchant" };
    let mut columns = vec!["Time", "Order", "~Customer", merchant, "~State"];
    columns.extend(["~>Captured", "~>Released", ">Amount", "!Until", "!Id"]);
    let mut table = Table::new("Holds", &columns);
    let payments: Vec<_> = holds.iter().map(|it| it.payment).collect();
    for (hold, texts) in holds.iter().zip(visit.texts(&payments).await) {
        let (payment, status) = (&hold.payment, hold.hold_status());
        let reserved = visit.money(payment.amount, payment.asset).await;
        let money = |sum: Amount| cell::money_or_dash(&visit.client.money(sum, payment.asset));
        let state = cell::or_none(status, |it| state(it.state));
        table.push([
            cell::time(hold.time),
            cell::payment(payment, &texts).with_note(Some(state.clone())),
            visit.party(payment.debit).await,
            visit.party(payment.credit).await,
            state,
            cell::or_none(status, |it| money(it.captured)),
            cell::or_none(status, |it| money(it.released)),
            cell::money(&reserved),
            cell::or_none(hold.held_until(), cell::date_time),
            cell::text(payment.id),
        ]);
    }
    table
}
