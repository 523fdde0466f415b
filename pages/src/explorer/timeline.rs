//! The stages of a payment from the router to the merchant's balance, and why it is not further.

use maud::{Markup, html};
use tributary_client::{
    AccountId, BlockHeight, ChainId, ExchangeStep, OutcomeCode, Payment, PaymentFound, Receipt,
    TimeMs, is_remembered,
};

use super::settlement::{self, Credited};
use crate::cell::{self, Cell, Tone};
use crate::table::Table;
use crate::visit::{Visit, capital, sentence};

/// Block time is made of clock reports, which are a little old. A stage that seems to be so much before
/// the last one is shown at the same time.
const BLOCK_TIME_LAG_MS: u64 = 5;

pub struct Story {
    pub tone: Tone,
    pub word: &'static str,
    pub why: String,
    stages: Vec<Stage>,
    /// It is settled, but the last stages could not be read.
    lacks_credit: bool,
}

struct Stage {
    /// `None` for one that is still to come.
    time: Option<TimeMs>,
    what: Cell,
    remark: String,
}

/// `found` has the outcomes of this payment, the deciding one first. `silent` chains did not answer.
pub async fn of(
    visit: &Visit,
    payment: &Payment,
    found: &[(ChainId, PaymentFound)],
    silent: &[ChainId],
) -> Story {
    let (chain, decisive) = &found[0];
    let (tone, word, why) = verdict(visit, payment, (*chain, &decisive.receipt), silent);
    let mut story = Story { tone, word, why, stages: Vec::new(), lacks_credit: false };
    story.add(
        Some(payment.id.time()),
        cell::text("Made by the front-end"),
        "the time in its id".to_owned(),
    );
    let mut in_order: Vec<_> = found.iter().collect();
    in_order.sort_by_key(|(_, it)| it.time);
    for (chain, outcome) in in_order {
        story.add_outcome(visit, *chain, outcome).await;
    }
    // The accounts whose money this outcome has moved on its chain.
    let moved: &[_] = match decisive.receipt.exchange_step() {
        None => &[payment.debit, payment.credit],
        Some(ExchangeStep::Accepted) => &[payment.credit, payment.debit],
        Some(ExchangeStep::Credited) => &[payment.credit],
        Some(ExchangeStep::Arrived | ExchangeStep::Confirmed) => &[],
    };
    let merchant = moved.iter().copied().find(|it| it.is_merchant() && visit.may_read(*it));
    let is_settling =
        decisive.receipt.code.is_committed() && *chain != visit.client.genesis().hf_chain();
    if let Some(merchant) = merchant.filter(|_| is_settling) {
        story
            .add_settlement(visit, (*chain, decisive.position.height(), decisive.time), merchant)
            .await;
    } else if decisive.receipt.code.is_pending() {
        story.add(None, cell::text("Final"), String::new());
    }
    story
}

fn verdict(
    visit: &Visit,
    payment: &Payment,
    (chain, receipt): (ChainId, &Receipt),
    silent: &[ChainId],
) -> (Tone, &'static str, String) {
    let (client, code) = (&visit.client, receipt.code);
    let both_ways = |other| {
        obstacle(visit, chain, other)
            .or_else(|| obstacle(visit, other, chain))
            .unwrap_or_else(usual)
    };
    match (code, silent) {
        _ if code.is_committed() => (Tone::Good, "Paid", "It is final.".to_owned()),
        (OutcomeCode::AwaitingFunds, _) if visit.own_merchant().is_some() => {
            let why = "It waits for money from your balance, and goes on by itself.";
            (Tone::Waiting, "Pending", why.to_owned())
        }
        (OutcomeCode::AwaitingFunds, _) => {
            let next = both_ways(client.genesis().hf_chain());
            let why = format!(
                "The float on chain {chain} is too small, so it waits for money from the merchant’s balance. {next}"
            );
            (Tone::Waiting, "Pending", why)
        }
        (OutcomeCode::InTransit, _) if payment.credit.is_merchant() => {
            let why =
                "It is a leg of an exchange, which waits for the answer of its payee’s chain.";
            (Tone::Waiting, "Pending", why.to_owned())
        }
        (OutcomeCode::InTransit, _) => {
            let other = client.chain_of(payment.credit);
            let why = format!(
                "The money has left the payer, and waits for the answer of chain {other}. {}",
                both_ways(other)
            );
            (Tone::Waiting, "Pending", why)
        }
        (OutcomeCode::Held, _) => (Tone::Quiet, "Held", sentence(code.reason())),
        (OutcomeCode::RegistryConflict, _) => {
            (Tone::Quiet, "Cancelled", "Its sender cancelled it. No money moved.".to_owned())
        }
        (OutcomeCode::Voided, _) => (Tone::Quiet, "Voided", sentence(code.reason())),
        (_, [other, ..]) if !is_remembered(code) || silent.contains(&client.chain_for(payment)) => {
            (Tone::Waiting, "Unknown", silence(*other))
        }
        _ if code.is_refused() && !receipt.previous_debit.is_none() => {
            let why = sentence(code.reason());
            (Tone::Bad, "Refused", format!("{why} The amount came back. Any fee stays paid."))
        }
        _ if is_remembered(code) => {
            (Tone::Bad, "Refused", format!("{} No money moved.", sentence(code.reason())))
        }
        _ => (
            Tone::Bad,
            "Not accepted",
            format!("{} This attempt moved no money.", sentence(code.reason())),
        ),
    }
}

pub fn silence(chain: ChainId) -> String {
    format!(
        "Chain {chain} does not answer, and it may have this payment. Do not pay again under another id."
    )
}

fn obstacle(visit: &Visit, from: ChainId, to: ChainId) -> Option<String> {
    visit
        .site
        .watch
        .obstacle(from, to)
        .map(|it| sentence(&it) + " It goes on by itself when that is mended.")
}

fn usual() -> String {
    "A relay carries the message, which usually takes less than a second.".to_owned()
}

impl Story {
    fn add(&mut self, time: Option<TimeMs>, what: Cell, remark: String) {
        let last = self.stages.last().and_then(|stage| stage.time).unwrap_or_default();
        let time =
            time.map(
                |time| if last.since_ms(time) <= BLOCK_TIME_LAG_MS { time.max(last) } else { time },
            );
        self.stages.push(Stage { time, what, remark });
    }

    async fn add_outcome(&mut self, visit: &Visit, chain: ChainId, outcome: &PaymentFound) {
        let (code, height) = (outcome.receipt.code, outcome.position.height());
        let mut remarks = Vec::new();
        if let Ok(Some(batch)) = visit.client.admin().sent_batch(chain, outcome.position).await {
            let remark = format!("in a batch of {}", cell::grouped(batch.items.into()));
            self.add(
                Some(batch.sent),
                cell::text(format!("Sent to chain {chain} by the router")),
                remark,
            );
            let took = cell::duration(f64::from(batch.took_us) / 1_000.0).text;
            remarks.push(format!(
                "{} after {took}",
                if code.is_committed() { "final" } else { "answered" }
            ));
        }
        remarks
            .extend(outcome.receipt.exchange_step().map(|_| "as a leg of an exchange".to_owned()));
        remarks.extend(signed_by(visit, chain, height).await);
        let what = match code {
            OutcomeCode::Held => "Made as a hold".to_owned(),
            _ => capital(&code.as_str().replace('_', " ")),
        };
        self.add(Some(outcome.time), in_block(visit, &what, chain, height), remarks.join(", "));
    }

    async fn add_settlement(
        &mut self,
        visit: &Visit,
        block: (ChainId, BlockHeight, TimeMs),
        merchant: AccountId,
    ) {
        let (client, (chain, height, _)) = (&visit.client, block);
        let hf_chain = client.genesis().hf_chain();
        let whose = if visit.own_merchant().is_some() { "your" } else { "the merchant’s" };
        let settled = client.settled_merchant(merchant).await;
        let mut chains = settled.iter().flatten().flat_map(|it| &it.value.chains);
        if !chains.any(|it| it.chain == chain && it.as_of_height >= height) {
            let status = client.admin().settlement(chain).await;
            let is_waiting = status
                .is_ok_and(|it| it.value.unsettled_since.is_some_and(|since| since <= height));
            let next = match obstacle(visit, chain, hf_chain) {
                _ if visit.own_merchant().is_some() => "It arrives by itself.".to_owned(),
                Some(obstacle) => obstacle,
                None if settled.is_err() => {
                    format!("Chain {hf_chain}, which keeps it, does not answer.")
                }
                None if is_waiting => match client.admin().settlement_interval_ms(chain).await {
                    Ok(ms) => {
                        format!("Chain {chain} sends its totals every {}.", cell::whole_ms(ms).text)
                    }
                    Err(_) => format!("Chain {chain} does not answer."),
                },
                None => usual(),
            };
            self.why = format!("It is final, and {whose} balance does not include it yet. {next}");
            (self.tone, self.word) = (Tone::Waiting, "On its way");
            return self.add(None, cell::text("In the merchant’s balance"), String::new());
        }
        self.why = format!("It is final, and {whose} balance includes it.");
        let Ok(Some(Credited { statement, height, time })) =
            settlement::of_block(client, block, merchant).await
        else {
            self.lacks_credit = true;
            return;
        };
        let link = settlement::link(&statement, height);
        let what = html! { "Settled with statement " @if visit.own_merchant().is_some() { (link.text) } @else { (link) } };
        let what = Cell::new(format!("Settled with statement {}", link.text), what);
        self.add(
            Some(statement.time),
            what,
            format!("of {}", cell::count(statement.row_count, "merchant")),
        );
        let signed = signed_by(visit, hf_chain, height).await.unwrap_or_default();
        self.add(
            Some(time),
            in_block(visit, "In the merchant’s balance,", hf_chain, height),
            signed,
        );
    }

    pub fn list(&self) -> Markup {
        html! {
            ol.timeline { @for stage in &self.stages { li.open[stage.time.is_none()] {
                span.when { @match stage.time { Some(time) => (cell::exact(time)), None => "not yet" } }
                span.what { (stage.what) }
                span.quiet { (stage.remark) }
            } } }
            p.quiet.small {
                @if let Some(time) = self.stages[0].time { "It began on " (cell::date_time(time)) ". " }
                "Each time is from another clock. A router remembers its own for a while only."
                @if self.lacks_credit { " The block that credited it was not found just now." }
            }
        }
    }

    pub fn table(&self) -> Table {
        let mut table = Table::new("Timeline", &["Time", "Stage", "Remark"]);
        for Stage { time, what, remark } in &self.stages {
            table.push([cell::or_none(*time, cell::exact), what.clone(), cell::text(remark)]);
        }
        table
    }
}

/// A merchant's key cannot open blocks.
fn in_block(visit: &Visit, what: &str, chain: ChainId, height: BlockHeight) -> Cell {
    let block = cell::block(chain, height);
    let shown = html! { (what) " in block " @if visit.own_merchant().is_some() { (block.text) } @else { (block) } " of chain " (chain.get()) };
    Cell::new(format!("{what} in block {height} of chain {chain}"), shown)
}

async fn signed_by(visit: &Visit, chain: ChainId, height: BlockHeight) -> Option<String> {
    let proof = visit.client.admin().prove_block(chain, height).await.ok()??;
    Some(format!("signed by {}", visit.signers(&proof).await.join(", ")))
}
