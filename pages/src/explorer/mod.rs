//! The explorer: chains, blocks, statements, accounts and payments, as far as the key may read them.

pub mod account;
pub mod block;
pub mod chains;
pub mod payment;
pub mod proofs;
pub mod search;
pub mod settlement;

mod timeline;

use maud::Markup;
use tributary_client::{ChainId, HistoryEntry, OutcomeCode};
use tributary_gateway::api_keys::Scope;
use tributary_reports::payment_type;

use crate::cell::{self, Cell, Tone};
use crate::frame::{Live, Page, Part};
use crate::table::Table;
use crate::visit::{Failure, Outcome, Visit};

fn show(visit: &Visit, title: &str, live: Live, csv: Option<&Table>, content: &Markup) -> Outcome {
    Page { title, part: Part::Explorer, live, csv }.show(visit, content)
}

/// The chain that the address names. Only an institution's key explores.
async fn chain_in_path(visit: &Visit) -> Outcome<ChainId> {
    visit.require(Scope::Read)?;
    let chain = ChainId::new(visit.segment("chain")?);
    match visit.client.has_chain(chain).await? {
        true => Ok(chain),
        false => Err(Failure::not_found(format!("There is no active chain {chain}."))),
    }
}

async fn payments(visit: &Visit, entries: &[(ChainId, HistoryEntry)]) -> Table {
    let columns = [
        "Time",
        "Reference",
        "~Kind",
        "~Payer",
        "~Payee",
        "~Outcome",
        "~>Block",
        ">Amount",
        "!Chain",
        "!Id",
    ];
    let mut table = Table::new("Payments", &columns);
    for (chain, HistoryEntry { position, time, payment, receipt }) in entries {
        let kind = cell::text(payment_type(payment, receipt).0);
        let unusual_kind = Some(kind.clone()).filter(|it| it.text != "payment");
        let note = (!receipt.code.is_committed()).then(|| outcome(receipt.code)).or(unusual_kind);
        table.push([
            cell::time(*time),
            cell::payment(payment).with_note(note),
            kind,
            visit.account(payment.debit).await,
            visit.account(payment.credit).await,
            outcome(receipt.code),
            cell::block(*chain, position.height()),
            cell::money(&visit.money(payment.amount, payment.asset).await),
            cell::text(chain),
            cell::text(payment.id),
        ]);
    }
    table
}

fn outcome(code: OutcomeCode) -> Cell {
    let tone = match code {
        _ if code.is_pending() => Tone::Waiting,
        _ if code.is_refused() => Tone::Bad,
        _ => Tone::Quiet,
    };
    cell::state(tone, code.as_str().replace('_', " "))
}
