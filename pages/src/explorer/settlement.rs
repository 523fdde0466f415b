//! A statement of a user chain, and how to find one. Statements are in the blocks of the HF chain,
//! which has no index of them.

use maud::{Render, html};
use tributary_client::{
    AccountId, AskError, BlockHeight, BlockView, BlocksFrom, ChainId, Client, PAGE_BLOCKS_MAX,
    StatementView, TimeMs, WantedRows,
};

use super::{chain_in_path, show};
use crate::cell::{self, Cell};
use crate::frame::{self, Live};
use crate::table::Table;
use crate::visit::{Failure, Outcome, Visit};

const PAGE_ROWS: usize = 50;
/// Of one search.
const READS_MAX: usize = 64;
const FIRST_READ_BLOCKS: u32 = 16;
/// How far the HF chain's time may have been behind a user chain's. The likely case comes first.
const LEADS_MS: [u64; 3] = [500, 30_000, 1_800_000];

/// A statement, and the block of the HF chain that credited it.
pub struct Credited {
    pub statement: StatementView,
    pub height: BlockHeight,
    pub time: TimeMs,
}

/// `1-9114` is statement 9,114 of chain 1.
pub fn link(statement: &StatementView, credited: BlockHeight) -> Cell {
    let StatementView { source, epoch, .. } = statement;
    cell::text(format!("{source}-{epoch}"))
        .linked(&format!("/app/chains/{source}/statements/{epoch}?block={credited}"))
}

pub async fn page(visit: Visit) -> Outcome {
    let (chain, number) = (chain_in_path(&visit).await?, visit.segment::<u64>("number")?);
    let (client, hf_chain) = (&visit.client, visit.client.genesis().hf_chain());
    let missing =
        || Failure::not_found(format!("No statement {number} of chain {chain} was found."));
    let height = match visit.parsed("block")? {
        Some(height) => BlockHeight::new(height),
        None => by_number(client, chain, number).await?.ok_or_else(missing)?,
    };
    let blocks = client
        .admin()
        .blocks(hf_chain, BlocksFrom::Height(height), WantedRows::All, 1)
        .await?
        .value;
    let found = statements(&blocks, chain).find(|it| it.statement.epoch == number);
    let Credited { statement, height, time } = found.ok_or_else(missing)?;
    let skipped: usize = visit.parsed("after")?.unwrap_or(0);
    let mut table = Table::new("Merchants", &["Merchant", "~>Payments", ">Received", ">Refunded"]);
    let rows = statement.rows.iter().skip(skipped).take(PAGE_ROWS);
    let ids: Vec<_> = rows.clone().map(|it| it.account).collect();
    visit.learn_names(&ids).await;
    for row in rows {
        table.push([
            visit.account(row.account).await,
            cell::number(row.counters.payments),
            cell::money(&visit.money(row.counters.received, row.asset).await),
            cell::money(&visit.money(row.counters.refunded, row.asset).await),
        ]);
    }
    let (title, next) = (format!("Statement {chain}-{number}"), skipped.saturating_add(PAGE_ROWS));
    let content = html! {
        h1 { (title) }
        p.lead { "It has the totals on " (cell::chain(chain)) " of each merchant that changed, since the merchant was opened. “Refunded” is all that it has paid there: refunds, payouts and legs such as commission, and the statement counts those among its payments." }
        (frame::facts(&[
            ("Made", html! { (cell::date_time(statement.time)) " in block " (cell::block(chain, statement.last_height)) }),
            ("Credited", html! { (cell::whole_ms(time.since_ms(statement.time))) " later, in block " (cell::block(hf_chain, height)) }),
            ("First block", cell::block(chain, statement.first_height).render()),
            ("Merchants", cell::number(statement.row_count).render()),
        ]))
        (table.or("It has no merchant that this key may read."))
        @if statement.rows.len() > next { p.more { a href=(visit.with("after", next)) { "More merchants" } } }
        (frame::proof(&format!("/app/proofs/chains/{hf_chain}/blocks/{height}"), "the block that credited it"))
    };
    show(&visit, &title, Live::Never, Some(&table), &content)
}

/// The first statement that has the merchant and includes a block of a user chain.
pub async fn of_block(
    client: &Client,
    (chain, height, time): (ChainId, BlockHeight, TimeMs),
    merchant: AccountId,
) -> Result<Option<Credited>, AskError> {
    let mut search = Search { client, rows: WantedRows::Of(merchant), reads: 0 };
    for lead_ms in LEADS_MS {
        let from = BlocksFrom::Time(time.minus_ms(lead_ms));
        let Some(first) = search.next(chain, from, None, |_| true).await? else { continue };
        // Otherwise an earlier one may be the right one.
        if first.statement.first_height <= height {
            let has_it = |it: &StatementView| it.last_height >= height && !it.rows.is_empty();
            return search.next(chain, BlocksFrom::Height(first.height), None, has_it).await;
        }
    }
    Ok(None)
}

/// The block that credited a statement. Numbers grow with the blocks, so this halves their range.
async fn by_number(
    client: &Client,
    chain: ChainId,
    number: u64,
) -> Result<Option<BlockHeight>, AskError> {
    let newest =
        client.admin().blocks(client.genesis().hf_chain(), BlocksFrom::Newest, WantedRows::None, 0);
    let (mut low, mut high, mut found) = (1, newest.await?.height.get() + 1, None);
    let mut search = Search { client, rows: WantedRows::None, reads: 0 };
    while low < high && search.reads < READS_MAX {
        let middle = low.midpoint(high);
        let (from, end) = (BlocksFrom::Height(BlockHeight::new(middle)), BlockHeight::new(high));
        let Some(first) = search.next(chain, from, Some(end), |_| true).await? else {
            high = middle;
            continue;
        };
        if first.statement.epoch > number {
            high = middle;
            continue;
        }
        // A block can have several, and a relay can deliver one again.
        let (from, end) = (BlocksFrom::Height(first.height), Some(first.height.next()));
        let is_near = number - first.statement.epoch < u64::from(FIRST_READ_BLOCKS);
        if is_near && search.next(chain, from, end, |it| it.epoch == number).await?.is_some() {
            (found, high) = (Some(first.height), middle);
        } else {
            low = first.height.get() + 1;
        }
    }
    Ok(found)
}

struct Search<'a> {
    client: &'a Client,
    rows: WantedRows,
    reads: usize,
}

impl Search<'_> {
    /// The first wanted statement of a chain before the block `end`.
    async fn next(
        &mut self,
        chain: ChainId,
        mut from: BlocksFrom,
        end: Option<BlockHeight>,
        is_wanted: impl Fn(&StatementView) -> bool,
    ) -> Result<Option<Credited>, AskError> {
        let (hf_chain, mut limit) = (self.client.genesis().hf_chain(), FIRST_READ_BLOCKS);
        let is_inside = |height| end.is_none_or(|end| height < end);
        while self.reads < READS_MAX {
            self.reads += 1;
            let blocks = self.client.admin().blocks(hf_chain, from, self.rows, limit).await?.value;
            if let Some(found) = statements(&blocks, chain).find(|it| is_wanted(&it.statement)) {
                return Ok(Some(found).filter(|it| is_inside(it.height)));
            }
            let next = blocks.last().map(|last| last.header.height.next());
            let Some(next) = next.filter(|next| is_inside(*next)) else { break };
            (from, limit) = (BlocksFrom::Height(next), PAGE_BLOCKS_MAX);
        }
        Ok(None)
    }
}

fn statements(blocks: &[BlockView], chain: ChainId) -> impl Iterator<Item = Credited> {
    blocks.iter().flat_map(move |block| {
        let (height, time) = (block.header.height, block.header.time);
        let own = block.statements.iter().filter(move |it| it.source == chain);
        own.map(move |it| Credited { statement: it.clone(), height, time })
    })
}
