//! A payment's page: the order and what became of it, and on request its blocks and its proof.
//!
//! Each chain is asked by itself, so the page also explains a payment while a chain is down. It
//! then says only what the other chains prove.

use futures_util::future::join_all;
use maud::{Markup, Render, html};
use tributary_client::{
    AccountId, AskError, ChainId, DocumentProof, HistoryEntry, OutcomeCode, Payment, PaymentFound,
    PaymentId, Status, Verdict,
};
use tributary_reports::texts::shown_reference;

use super::timeline::{self, Story};
use super::{hold, show};
use crate::cell::{self, Tone};
use crate::features::compliance::policies;
use crate::features::records;
use crate::frame::{self, Live, Page, Part};
use crate::payments::{Order, is_seizure, summary, transaction};
use crate::visit::{Failure, Outcome, Visit, capital};
use crate::{holds, withdrawals};

pub async fn page(visit: Visit) -> Outcome {
    let (own, id) = (visit.caller.only_merchant()?, visit.segment::<PaymentId>("id")?);
    let payer = visit.parsed::<AccountId>("payer")?;
    let is_wanted = |it: &Payment| {
        payer.is_none_or(|payer| payer == it.debit)
            && own.is_none_or(|own| own == it.debit || own == it.credit)
    };
    let chains = visit.client.chain_ids();
    let answers = join_all(chains.iter().map(|chain| visit.client.outcome_on(*chain, id))).await;
    let (mut found, mut silent) = (Vec::new(), Vec::new());
    for (chain, answer) in chains.into_iter().zip(answers) {
        match answer {
            Ok(it) => found.extend(
                it.filter(|it| it.payment.as_ref().is_some_and(is_wanted)).map(|it| (chain, it)),
            ),
            Err(_) => silent.push(chain),
        }
    }
    found.sort_by_key(|(_, it)| (weight(it.receipt.code), it.time));
    let Some(payment) = found.first().and_then(|it| it.1.payment) else {
        return unknown(&visit, id, &silent).await;
    };
    found.retain(|it| it.1.payment == Some(payment));
    let (story, document) = tokio::join!(
        timeline::of(&visit, &payment, &found, &silent),
        visit.client.prove_document(&payment)
    );
    known(&visit, &payment, &found[0], story, document).await
}

/// Of two chains' outcomes, the lighter one decides. A transfer is paid once the payee has the money,
/// and refused only when the payer has it back.
fn weight(code: OutcomeCode) -> u8 {
    match Status::of(code) {
        Status::Paid => 0,
        Status::Held | Status::Voided | Status::Pending => 1,
        Status::Refused => 2,
        Status::NotAccepted | Status::Unknown => 3,
    }
}

async fn known(
    visit: &Visit,
    payment: &Payment,
    found: &(ChainId, PaymentFound),
    mut story: Story,
    document: Result<Option<DocumentProof>, AskError>,
) -> Outcome {
    let PaymentFound { position, time, receipt, .. } = found.1;
    let entry = HistoryEntry { position, time, payment: *payment, receipt };
    let (order, hold) =
        tokio::join!(Order::one(visit, entry.clone()), hold::of(visit, payment, found, &mut story));
    let title = format!("{} {}", capital(order.kind()), shown_reference(payment, &order.texts));
    let amount = visit.money(order.gross().unwrap_or(hold.amount), payment.asset).await;
    let mut facts = summary::facts(visit, &order).await;
    facts.extend(hold.facts);
    facts.extend(Box::pin(policies::payment::facts(visit, payment, found)).await);
    facts.extend(match &document {
        Ok(Some(proof)) => Some(("Document", cell::code(proof.fingerprint).render())),
        // Older programs refuse the read.
        Ok(None) | Err(AskError::Refused(_)) => None,
        Err(_) => Some(("Document", html! { "not known just now" })),
    });
    let has_document = matches!(document, Ok(Some(_)));
    let legs = Box::pin(transaction::section(visit, &entry)).await;
    let content = html! {
        h1 { (title) }
        div {
            @if let Some(text) = &order.texts.description { p.lead.prose { (text.as_str()) } }
            @if order.texts.is_erased { p.lead { "Its texts were erased." } }
        }
        section.hero aria-label="Outcome" {
            p.big { (cell::money(&amount)) }
            p #outcome aria-live="polite" { (outcome(visit, &order, &story)) }
        }
        (frame::facts(&facts))
        div {
            (summary::figures(visit, &order))
            @if hold.is_open { (holds::acts::buttons(visit, payment, hold.escrow.as_ref())) }
            (legs)
            (summary::sections(visit, &order).await)
        }
        (frame::on_request("Timeline and proof", &ledger(visit, &entry, &story, has_document)))
    };
    let live = match story.tone == Tone::Waiting || hold.is_open {
        true => Live::Always,
        // The index lists a refund or capture a moment after it was made.
        false if order.refund_mark().is_some() || receipt.code == OutcomeCode::Held => Live::Slowly,
        false if order.texts.withdrawal.is_some() => Live::Slowly,
        false => Live::Never,
    };
    Page { title: &title, part: Part::Payments, live, csv: Some(&story.table()) }
        .show(visit, &content)
}

/// Once a payment is settled, its refunds or its withdrawal matter more than that it was paid.
fn outcome(visit: &Visit, order: &Order, story: &Story) -> Markup {
    let of_withdrawal = withdrawals::outcome(&order.entry.payment, &order.texts);
    if let Some(state) = of_withdrawal.filter(|_| story.tone == Tone::Good) {
        return state;
    }
    let refunds = order.refund_mark().zip(order.refunded).filter(|_| story.tone == Tone::Good);
    let Some((mark, sum)) = refunds else {
        return html! { (cell::state(story.tone, story.word)) " " (story.why) };
    };
    let sum = cell::money(&visit.client.money(sum, order.entry.payment.asset));
    html! { (cell::state(Tone::Marked, capital(&mark.text))) " It was paid, and the customer gets " (sum) " back." }
}

fn ledger(visit: &Visit, entry: &HistoryEntry, story: &Story, has_document: bool) -> Markup {
    let (id, code) = (entry.payment.id, entry.receipt.code);
    // The proof of a refusal can show the payer's balance, and that of a seizure names its order.
    let tells_too_much = code.is_refused() || is_seizure(&entry.receipt);
    html! {
        p.quiet { "Id " (cell::code(id)) }
        section { h2 { "Timeline" } (story.list()) }
        @if weight(code) < 3 && !(tells_too_much && visit.own_merchant().is_some()) {
            @if has_document {
                (frame::proof(&format!("/v1/payments/{id}/document/proof"), "this outcome and the document’s fingerprint"))
                (records::with_document())
            } @else {
                (frame::proof(&format!("/v1/payments/{id}/proof"), "this outcome"))
            }
        }
    }
}

async fn unknown(visit: &Visit, id: PaymentId, silent: &[ChainId]) -> Outcome {
    let (tone, word, why) = match silent {
        [chain, ..] => (Tone::Waiting, "Unknown", html! { (timeline::silence(*chain)) }),
        [] => match visit.client.payment(id).await?.verdict {
            Verdict::NeverExecuted => (
                Tone::Bad,
                "Never executed",
                html! { "No chain has it, and its id has expired. No money moved." },
            ),
            Verdict::NotSeen { until, .. } => (
                Tone::Waiting,
                "Not seen yet",
                html! { "No chain has it. It can still be paid until " (cell::time(until)) ". Repeat it only with the same id." },
            ),
            _ => {
                return Err(Failure::not_found(
                    "This id is not that of a payment which this key may read.",
                ));
            }
        },
    };
    let content = html! {
        h1 { "Payment" }
        section.hero aria-label="Outcome" { p #outcome aria-live="polite" { (cell::state(tone, word)) " " (why) } }
        (frame::facts(&[("Id", cell::code(id).render())]))
    };
    show(
        visit,
        "Payment",
        if tone == Tone::Waiting { Live::Always } else { Live::Never },
        None,
        &content,
    )
}
