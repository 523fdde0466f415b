//! One block: its signers, payments and statements.

use maud::{Render, html};
use tributary_client::{BlockHeight, BlockView, BlocksFrom, ChainId, Position, WantedRows};

use super::list::payments;
use super::{chain_in_path, settlement, show};
use crate::cell;
use crate::frame::{self, Live};
use crate::table::Table;
use crate::visit::{Failure, Outcome, Visit};

const PAGE_PAYMENTS: u32 = 50;

pub async fn page(visit: Visit) -> Outcome {
    let (chain, height) =
        (chain_in_path(&visit).await?, BlockHeight::new(visit.segment("height")?));
    let answer =
        visit.client.admin().blocks(chain, BlocksFrom::Height(height), WantedRows::None, 1).await?;
    let block = answer.value.iter().find(|it| it.header.height == height);
    let block =
        block.ok_or_else(|| Failure::not_found(format!("Chain {chain} has no block {height}.")))?;
    let (table, more) = payments_of(&visit, chain, block).await?;
    let mut statements =
        Table::new("Statements", &["Statement", "Made", "~>In block", ">Merchants"]);
    for it in &block.statements {
        let made_in = cell::block(it.source, it.last_height);
        statements.push([
            settlement::link(it, height),
            cell::exact(it.time),
            made_in,
            cell::number(it.row_count),
        ]);
    }
    let signed = match visit.client.admin().prove_block(chain, height).await {
        Ok(Some(proof)) => html! {
            (visit.signers(&proof).await.join(", "))
            @if !proof.descendants.is_empty() { ", with block " (cell::block(chain, proof.signed().height)) }
        },
        _ => cell::state(cell::Tone::Waiting, "no quorum answers").render(),
    };
    let (header, title) =
        (&block.header, format!("Block {} of chain {chain}", cell::grouped(height.get())));
    let beside = |height: u64| format!("/app/chains/{chain}/blocks/{height}");
    let content = html! {
        div.heading { h1 { (title) } p.actions {
            @if height.get() > 1 { a href=(beside(height.get() - 1)) { "Previous" } }
            @if height < answer.height { a href=(beside(height.get() + 1)) { "Next" } }
            a href={ "/app/chains/" (chain.get()) } { "All blocks" }
        } }
        (frame::facts(&[
            ("Time", cell::date_time(header.time).render()),
            ("Signed by", signed),
            ("Outcomes", html! { (cell::grouped(block.outcomes)) }),
            ("Messages of other chains", html! { (cell::grouped(block.messages)) }),
        ]))
        (frame::facts(&[("Hash", cell::code(header.hash(visit.client.cluster())).render())]))
        @if !statements.is_empty() { section { h2 { "Statements" } (statements) } }
        section {
            h2 { "Payments" }
            (table.or("It has no payment that this key may read."))
            @if let Some(index) = more { p.more { a href=(visit.with("from", index)) { "More payments" } } }
        }
        (frame::proof(&format!("/app/proofs/chains/{chain}/blocks/{height}"), "this block"))
    };
    show(&visit, &title, Live::Never, Some(&table), &content)
}

/// Also the index at which the next page begins.
async fn payments_of(
    visit: &Visit,
    chain: ChainId,
    block: &BlockView,
) -> Outcome<(Table, Option<u32>)> {
    let (height, first) = (block.header.height, visit.parsed::<u32>("from")?.unwrap_or(0));
    let left = u32::try_from(block.outcomes).unwrap_or(u32::MAX).saturating_sub(first);
    let Some(from) = Position::new(height, first).filter(|_| left > 0) else {
        return Ok((payments(visit, Vec::new()).await?, None));
    };
    let page = visit.client.admin().events_at(chain, from, left.min(PAGE_PAYMENTS)).await?;
    let own = page.entries.into_iter().filter(|it| it.position.height() == height);
    let more = (page.next.height() == height).then(|| page.next.index());
    Ok((payments(visit, own.map(|it| (chain, it)).collect()).await?, more))
}
