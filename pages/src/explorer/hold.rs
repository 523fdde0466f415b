//! What the page of a hold or a void says beyond its outcome, which never changes.

use maud::{Markup, Render};
use tributary_client::{Amount, ChainId, Detail, Escrow, OutcomeCode, Payment, PaymentFound};
use tributary_database::index::HoldState;
use tributary_reports::actions::escrow_words;

use super::timeline::Story;
use crate::cell::{self, Tone};
use crate::visit::Visit;

pub struct HoldPart {
    /// The page's big number.
    pub amount: Amount,
    pub facts: Vec<(&'static str, Markup)>,
    /// The page must follow it.
    pub is_open: bool,
    pub escrow: Option<Escrow>,
}

/// Also rewrites the story's first words. Any other payment has only its amount.
pub async fn of(
    visit: &Visit,
    payment: &Payment,
    (chain, found): &(ChainId, PaymentFound),
    story: &mut Story,
) -> HoldPart {
    let mut part =
        HoldPart { amount: payment.amount, facts: Vec::new(), is_open: false, escrow: None };
    match (found.receipt.code, found.receipt.detail()) {
        (OutcomeCode::Held, _) => {
            part.add_hold(visit, payment, story).await;
            match visit.client.escrows(*chain, &[found.position]).await {
                Ok(mut all) => part.escrow = all.pop().flatten(),
                Err(_) => part.facts.push(("Escrow", cell::text("not known just now").render())),
            }
            let words = part.escrow.as_ref().map(escrow_words);
            part.facts.extend(words.map(|it| ("Escrow", cell::code(it).render())));
        }
        (OutcomeCode::Voided, Detail::Remaining(released)) => {
            let money = visit.money(released, payment.asset).await;
            story.why =
                format!("It ended a hold, and released the remaining {money}. No money moved.");
            part.amount = released;
            // Older nodes do not tell the hold.
            let holds = visit.client.voided_holds(*chain, &[found.position]).await;
            let hold = holds.ok().and_then(|mut it| it.pop().flatten());
            let link = |id| cell::payment_id(id, payment.debit);
            part.facts.push(("Void of", cell::or_none(hold, link).render()));
            part.facts.push(("Released", cell::money(&money).render()));
        }
        _ => {}
    }
    part
}

impl HoldPart {
    async fn add_hold(&mut self, visit: &Visit, payment: &Payment, story: &mut Story) {
        let Ok(hold) = visit.client.find_hold(payment.id, Some(payment.debit)).await else {
            (story.tone, story.word) = (Tone::Waiting, "Unknown");
            story.why =
                "The hold was made. Its chain does not tell just now whether it is still open."
                    .to_owned();
            return;
        };
        let remaining = visit.money(hold.remaining, payment.asset).await;
        self.facts.push(("Remaining", cell::money(&remaining).render()));
        self.is_open = hold.is_open();
        let status = visit.site.api.index().hold_status(&hold).await;
        if let Some(status) = status {
            let money = |sum| cell::money(&visit.client.money(sum, payment.asset)).render();
            self.facts.push(("Captured", money(status.captured)));
            self.facts.push(("Released", money(status.released)));
        }
        if self.is_open {
            story.why = format!("It is open, and reserves {remaining}. Only a capture pays it.");
            self.facts.push(("Open until", cell::date_time(hold.until).render()));
        } else {
            let (word, why) = match status.map(|it| it.state) {
                Some(HoldState::Captured) => ("Captured", "All of it was paid."),
                Some(HoldState::Voided) => ("Voided", "The customer can spend the rest again."),
                Some(HoldState::Expired) => {
                    ("Expired", "Its time is over, and the rest is released.")
                }
                _ => ("Ended", "It was captured or voided, or its time is over."),
            };
            (story.word, story.why) = (word, why.to_owned());
        }
    }
}
