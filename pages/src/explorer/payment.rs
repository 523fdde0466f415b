//! A payment's page: what became of it, and its story.
//!
//! Each chain is asked by itself, so the page also explains a payment while a chain is down. It
//! then says only what the other chains prove.

use futures_util::future::join_all;
use maud::{Markup, Render, html};
use tributary_client::{
    AccountClass, AccountId, AskError, ChainId, DocumentProof, Link, OutcomeCode, Payment,
    PaymentFound, PaymentId, PaymentKind, Status, Verdict,
};
use tributary_reports::PaymentWords;

use super::timeline::{self, Story};
use super::{hold, records, show};
use crate::cell::{self, Tone};
use crate::frame::{self, Live};
use crate::visit::{Failure, Outcome, Visit, capital, encoded};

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
    let (decisive, hold) = (&found.1, hold::of(visit, payment, found, &mut story).await);
    let (reference, code) = (payment.reference.to_string(), decisive.receipt.code);
    let kind = capital(PaymentWords::of(payment, &decisive.receipt).shown);
    let title = format!("{kind} {reference}");
    let mut facts = vec![
        ("From", visit.account(payment.debit).await.render()),
        ("To", visit.account(payment.credit).await.render()),
    ];
    facts.extend(related(visit, payment, decisive).await);
    facts.extend(hold.facts);
    facts.extend(match &document {
        Ok(Some(proof)) => Some(("Document", cell::code(proof.fingerprint).render())),
        // Older programs refuse the read.
        Ok(None) | Err(AskError::Refused(_)) => None,
        Err(_) => Some(("Document", html! { "not known just now" })),
    });
    facts.push(("Id", cell::code(payment.id).render()));
    let table = story.table();
    let content = html! {
        h1 { (title) }
        section.hero aria-label="Outcome" {
            p.big { (cell::money(&visit.money(hold.amount, payment.asset).await)) }
            p #outcome aria-live="polite" { (cell::state(story.tone, story.word)) " " (story.why) }
        }
        (frame::facts(&facts))
        section { h2 { "Timeline" } (story.list()) }
        // The proof of a refusal can show the payer's balance.
        @if weight(code) < 3 && !(code.is_refused() && visit.own_merchant().is_some()) {
            @if let Ok(Some(_)) = document {
                (frame::proof(&format!("/v1/payments/{}/document/proof", payment.id), "this outcome and the document’s fingerprint"))
                (records::with_document())
            } @else {
                (frame::proof(&format!("/v1/payments/{}/proof", payment.id), "this outcome"))
            }
        }
    };
    let live = if story.tone == Tone::Waiting || hold.is_open { Live::Always } else { Live::Never };
    show(visit, &title, live, Some(&table), &content)
}

/// The payment that this one belongs to, and its refunds.
async fn related(
    visit: &Visit,
    payment: &Payment,
    found: &PaymentFound,
) -> Vec<(&'static str, Markup)> {
    let link = |id, payer| cell::payment_id(id, payer).render();
    let mut all = Vec::from_iter(match found.receipt.link() {
        Some(Link::RefundOf(id)) => Some(("Refund of", link(id, payment.credit))),
        Some(Link::CaptureOf(id)) => Some(("From the hold", link(id, payment.debit))),
        Some(Link::LegOf(id)) => Some(("Part of", link(id, payment.debit))),
        _ => None,
    });
    let is_paid = payment.kind == PaymentKind::Payment && found.receipt.code.is_committed();
    if is_paid
        && let Ok(sum) = visit.client.refunded(payment.debit, payment.id).await
        && !sum.is_zero()
    {
        let mut shown = cell::money(&visit.money(sum, payment.asset).await);
        if payment.credit.class() == AccountClass::Hf && visit.may_read(payment.credit) {
            let customer = encoded(&payment.debit.to_string());
            shown =
                shown.linked(&format!("/app/merchants/{}/refunds?q={customer}", payment.credit));
        }
        all.push(("Refunded", shown.render()));
    }
    all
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
