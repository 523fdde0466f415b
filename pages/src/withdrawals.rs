//! Money to a bank: the lists of withdrawals, and the page of each.

pub mod acts;

use maud::{Markup, Render, html};
use tributary_client::{AccountId, Payment, PaymentKind};
use tributary_database::texts::Texts;
use tributary_gateway::api_keys::Scope;
use tributary_reports::withdrawals::{Withdrawal, WithdrawalFilter, WithdrawalState};

use crate::cell::{self, Cell, Tone};
use crate::frame::{self, Live, Page, Part};
use crate::payments::list::{self, Listing};
use crate::payments::summary;
use crate::table::Table;
use crate::visit::{Outcome, Visit, capital, outage, sentence};

/// A merchant's page has a second list below these.
const ROWS_OF_ACCOUNT: usize = 10;
const OWED: Words = (
    Tone::Bad,
    "owed",
    "The bank will not pay it, and its return is not booked yet. The money is owed to the account.",
);
/// Owed and lost withdrawals can have any state.
const STATES: [(&str, Option<WithdrawalState>); 5] = [
    ("requested", Some(WithdrawalState::Requested)),
    ("sent", Some(WithdrawalState::Sent)),
    ("returned", Some(WithdrawalState::Returned)),
    (OWED.1, None),
    ("not booked", None),
];

/// A state's tone, its name, and a sentence about it.
type Words = (Tone, &'static str, &'static str);

pub async fn all(visit: Visit) -> Outcome {
    visit.require(Scope::Read)?;
    let Listing { table, content } = listing(&visit, None).await?;
    let content = html! {
        p.lead { "A withdrawal is money to a bank. Request one on the page of its merchant or customer." }
        form.filters action=(visit.uri.path()) { (list::state_field(&visit, &STATES)) button { "Filter" } }
        (content)
    };
    Listing { table, content }.show(&visit, "Withdrawals")
}

pub async fn listing(visit: &Visit, account: Option<AccountId>) -> Outcome<Listing> {
    let chosen = list::chosen_state(visit, &STATES)?;
    let only_owed = visit.text("state").as_deref() == Some(OWED.1);
    let filter = WithdrawalFilter {
        account,
        state: chosen.flatten(),
        only_lost: matches!(chosen, Some(None)) && !only_owed,
        only_owed,
        from: None,
        before: None,
        after: visit.parsed("after")?,
        limit: if account.is_some() { ROWS_OF_ACCOUNT } else { list::PAGE_ROWS },
    };
    let page = match visit.caller.withdrawals(filter).await {
        Ok(page) => page,
        Err(problem) if problem.0.kind.status >= 500 => {
            return Listing::unavailable(visit, &sentence(outage(&problem)));
        }
        Err(problem) => return Err(problem.into()),
    };
    let from = if account.is_some() { "!From" } else { "~From" };
    let columns = ["Time", "Reference", from, "~State", "~At the bank", ">Amount", "!Id"];
    let mut table = Table::new("Withdrawals", &columns);
    for (it, texts) in page.withdrawals.iter().zip(texts(visit, &page.withdrawals).await) {
        let (tone, word, _) = words(it);
        let state = cell::state(tone, word);
        table.push([
            cell::time(it.requested),
            name(it, &texts).linked(&url(it)).with_note(Some(state.clone())),
            visit.party(it.account).await,
            state,
            cell::or_none(it.bank_reference.as_deref(), cell::name),
            cell::money(&visit.money(it.amount, it.asset).await),
            cell::text(it.id),
        ]);
    }
    let content = html! {
        (table.or("No request is listed here."))
        @if let Some(next) = page.next { p.more { a href=(visit.with("after", next)) { "Older requests" } } }
    };
    Ok(Listing { table: Some(table), content })
}

pub async fn one(visit: Visit) -> Outcome {
    let it = visit.caller.withdrawal(visit.segment("withdrawal")?).await?;
    let texts = texts(&visit, std::slice::from_ref(&it)).await.pop().unwrap_or_default();
    let mut facts = vec![("From", visit.party(it.account).await.render())];
    let times = [("Requested", Some(it.requested)), ("Sent", it.sent), ("Returned", it.returned)];
    facts.extend(times.iter().filter_map(|it| Some((it.0, cell::date_time(it.1?).render()))));
    facts.extend(it.bank_reference.as_ref().map(|text| ("At the bank", html! { bdi { (text) } })));
    for (label, code) in
        [("Return refused", it.return_refusal), ("Rebooking refused", it.rebooking_refusal)]
    {
        facts.extend(code.map(|code| (label, html! { (sentence(code.reason())) })));
    }
    let issuer = visit.client.issuer_of(it.account, it.asset);
    let ids = [
        Some(("Id", cell::code(it.id).render())),
        it.payment.map(|id| ("Booking", cell::payment_id(id, it.account).render())),
        it.return_payment
            .map(|id| ("Booking of the return", cell::payment_id(id, issuer).render())),
    ];
    let ids: Vec<_> = ids.into_iter().flatten().collect();
    let (title, (tone, word, why)) = (format!("Withdrawal {}", reference(&it, &texts)), words(&it));
    let content = html! {
        h1 { (title) }
        @if let Some(doubt) = doubt(&visit, &it) { ul.alerts { li {
            (cell::state(Tone::Waiting, "Ask the bank first")) " " (doubt) " So the transfer may have been ordered already."
        } } }
        @if let Some(text) = &texts.description { p.lead.prose { (text.as_str()) } }
        section.hero aria-label="State" {
            p.big { (cell::money(&visit.money(it.amount, it.asset).await)) }
            p #outcome aria-live="polite" { (cell::state(tone, capital(word))) " " (why) }
        }
        (frame::facts(&facts))
        (acts::buttons(&visit, &it))
        (summary::metadata(texts.metadata.as_ref()))
        (frame::on_request("Ids and bookings", &frame::facts(&ids)))
    };
    Page { title: &title, part: Part::Payments, live: Live::Slowly, csv: None }
        .show(&visit, &content)
}

/// For a payment's page: the state of the withdrawal that it has booked or returned.
pub fn outcome(payment: &Payment, texts: &Texts) -> Option<Markup> {
    let Some(it) = &texts.withdrawal else {
        return (payment.kind == PaymentKind::Redeem && texts.is_missing).then(|| html! {
            (cell::state(Tone::Waiting, "Booked")) " Whether it has gone to the bank is not known just now."
        });
    };
    let (tone, word, why) = words_of(it.state, it.is_owed);
    Some(html! {
        (cell::state(tone, capital(word))) " " (why) " "
        a href={ "/app/withdrawals/" (it.id) } { "Open the withdrawal" }
    })
}

/// The same for a list of payments.
pub fn mark(texts: &Texts) -> Option<Cell> {
    let (tone, word, _) = texts.withdrawal.as_ref().map(|it| words_of(it.state, it.is_owed))?;
    Some(cell::state(tone, word))
}

/// Why an order to the bank could pay a second time.
fn doubt(visit: &Visit, withdrawal: &Withdrawal) -> Option<&'static str> {
    let is_repeated = visit.text("repeated").is_some();
    let is_due = is_repeated || withdrawal.state == WithdrawalState::Requested;
    match withdrawal.is_recovered && is_due {
        true => Some("The database had lost this withdrawal, and does not know if it was sent."),
        false => is_repeated.then_some("It was marked as sent before."),
    }
}

fn url(withdrawal: &Withdrawal) -> String {
    format!("/app/withdrawals/{}", withdrawal.id)
}

const fn words(withdrawal: &Withdrawal) -> Words {
    match withdrawal.state {
        _ if withdrawal.is_lost && withdrawal.payment.is_some() => (
            Tone::Bad,
            "return not booked",
            "A restore from a backup has lost its return, so the balance lacks this money.",
        ),
        WithdrawalState::Sent if withdrawal.is_lost => (
            Tone::Bad,
            "sent, not booked",
            "It has gone to the bank, but a restore from a backup has lost its booking. \
             Until it is booked again, the money can be spent a second time.",
        ),
        _ if withdrawal.is_lost => (
            Tone::Bad,
            "not booked",
            "A restore from a backup has lost its booking. It is not marked as sent.",
        ),
        state => words_of(state, withdrawal.is_owed),
    }
}

const fn words_of(state: WithdrawalState, is_owed: bool) -> Words {
    match state {
        _ if is_owed => OWED,
        WithdrawalState::Requested => {
            (Tone::Waiting, "requested", "It has left the balance, and waits to go to the bank.")
        }
        WithdrawalState::Sent => (Tone::Quiet, "sent", "It has gone to the bank."),
        WithdrawalState::Returned => {
            (Tone::Marked, "returned", "The money is back in the balance.")
        }
    }
}

fn reference(withdrawal: &Withdrawal, texts: &Texts) -> String {
    texts.reference_text.clone().unwrap_or_else(|| withdrawal.reference.to_string())
}

fn name(withdrawal: &Withdrawal, texts: &Texts) -> Cell {
    cell::reference(&withdrawal.reference, texts, withdrawal.id)
}

/// One for each. They belong to the payment that has booked it.
async fn texts(visit: &Visit, all: &[Withdrawal]) -> Vec<Texts> {
    let booking = |it: &Withdrawal| {
        let Withdrawal { account: debit, amount, asset, reference, .. } = *it;
        let (kind, credit) = (PaymentKind::Redeem, visit.client.issuer_of(debit, asset));
        Some(Payment { id: it.payment?, kind, debit, credit, amount, asset, reference })
    };
    let bookings: Vec<_> = all.iter().filter_map(booking).collect();
    let mut texts = visit.texts(&bookings).await.into_iter();
    all.iter().map(|it| it.payment.and_then(|_| texts.next()).unwrap_or_default()).collect()
}
