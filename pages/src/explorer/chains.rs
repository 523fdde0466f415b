//! The explorer's first page, and the blocks of one chain.

use futures_util::future::join_all;
use maud::html;
use tributary_client::{BlockHeight, BlockView, BlocksFrom, WantedRows};
use tributary_gateway::api_keys::Scope;

use super::list::payments;
use super::{chain_in_path, evidence, search, settlement, show};
use crate::cell::{self, Cell};
use crate::frame::Live;
use crate::table::Table;
use crate::visit::{Outcome, Visit};

const NEWEST_PAYMENTS: usize = 12;
const PAGE_BLOCKS: u32 = 40;

pub async fn all(visit: Visit) -> Outcome {
    visit.require(Scope::Read)?;
    let (client, mut table) =
        (&visit.client, Table::new("Chains", &["Chain", "~Has", ">Newest block", ">Time"]));
    let chains = client.chain_ids();
    let newest =
        chains.iter().map(|it| client.admin().blocks(*it, BlocksFrom::Newest, WantedRows::None, 0));
    let (newest, engines) = tokio::join!(join_all(newest), client.admin().engines());
    // An older router refuses the question. Without any router, each row says "no answer".
    let evidence = evidence::section(&visit, &engines.unwrap_or_default()).await;
    for (chain, answer) in chains.iter().zip(newest) {
        let has = if *chain == client.genesis().hf_chain() {
            "merchants’ balances"
        } else {
            "customers"
        };
        let [height, time] = match answer {
            Ok(it) => [cell::block(*chain, it.height), cell::time(it.time)],
            Err(_) => [cell::state(cell::Tone::Bad, "no answer"), cell::none()],
        };
        table.push([cell::chain(*chain), cell::text(has), height, time]);
    }
    let found = search::newest(&visit, NEWEST_PAYMENTS, search::FEW_ENTRIES, &|_| true).await;
    let newest = payments(&visit, found.entries).await?;
    let content = html! {
        h1 { "Explorer" }
        section {
            h2 { "Chains" }
            (table)
            p { a href="/app/records" { "Records of documents" } }
        }
        (evidence)
        section {
            h2 { "Newest payments" }
            (newest.or(html! { "None in the newest blocks. " (cell::command("tributary pay CUSTOMER MERCHANT 2.50")) }))
        }
    };
    show(&visit, "Explorer", Live::Always, Some(&newest), &content)
}

pub async fn one(visit: Visit) -> Outcome {
    let chain = chain_in_path(&visit).await?;
    let before = visit.parsed("before")?.map(BlockHeight::new);
    let from = before.map_or(BlocksFrom::Newest, BlocksFrom::Before);
    let blocks =
        visit.client.admin().blocks(chain, from, WantedRows::None, PAGE_BLOCKS).await?.value;
    let is_hf = chain == visit.client.genesis().hf_chain();
    let statements = if is_hf { "Statements" } else { "!Statements" };
    let mut table =
        Table::new("Blocks", &["Block", "Time", ">Outcomes", "~>Messages", statements, "~>Hash"]);
    for block in &blocks {
        table.push([
            cell::block(chain, block.header.height),
            cell::time(block.header.time),
            cell::number(block.outcomes),
            cell::number(block.messages),
            statements_of(block),
            cell::id(block.header.hash(visit.client.cluster())),
        ]);
    }
    let oldest = blocks.last().map(|it| it.header.height).filter(|it| it.get() > 1);
    let title = format!("Chain {chain}");
    let engine = visit.client.admin().engine(chain).await?;
    let blocks = table.or("It has no block yet.");
    let is_bft = !engine.kind().is_raft();
    let evidence = evidence::section(&visit, &[engine]).await;
    let content = html! {
        h1 { (title) }
        p.lead { @if is_hf { "It keeps the one balance of each merchant, from the statements of the user chains." }
            @else { "It keeps the accounts of some customers. Their payments to merchants are final here." }
            @if is_bft { " It runs the engine bft, which holds while fewer than a third of its validators lie." } }
        @if evidence.0.is_empty() { (blocks) } @else { (evidence) section { h2 { "Blocks" } (blocks) } }
        @if let Some(oldest) = oldest { p.more { a href=(visit.with("before", oldest)) { "Older" } } }
    };
    show(
        &visit,
        &title,
        if before.is_some() { Live::Never } else { Live::Always },
        Some(&table),
        &content,
    )
}

fn statements_of(block: &BlockView) -> Cell {
    let all: Vec<_> =
        block.statements.iter().map(|it| settlement::link(it, block.header.height)).collect();
    let text = all.iter().map(|it| it.text.as_str()).collect::<Vec<_>>().join(" ");
    Cell::new(text, html! { @for it in &all { (it) " " } })
}
