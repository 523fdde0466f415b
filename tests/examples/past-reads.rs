//! Counts the blocks that a page and a statement read, for the last hour and for one long ago, in
//! simulated time. It prints one JSON object.
//!
//! The arguments are the hours, the blocks of a chain in an hour, and the payments in a block.

#[path = "../processes/past/reader.rs"]
mod reader;
#[path = "../processes/past/world.rs"]
mod world;

use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Map, json};

use self::reader::Reader;
use self::world::{Trade, World, merchant};

#[tokio::main]
async fn main() -> Result<()> {
    let mut numbers = std::env::args().skip(1).filter(|it| it != "--json");
    let mut next = |default: u64| numbers.next().map_or(Ok(default), |it| it.parse());
    let usage = "the arguments are HOURS BLOCKS_PER_HOUR PAYMENTS_PER_BLOCK";
    let [hours, blocks_per_hour, payments_per_block] = [next(48), next(360), next(64)];
    let trade = Trade {
        hours: hours.context(usage)?,
        blocks_per_hour: blocks_per_hour.context(usage)?,
        payments_per_block: payments_per_block.context(usage)?,
    };
    ensure!(
        trade.hours >= 3
            && (10..=3_600).contains(&trade.blocks_per_hour)
            && (8..=8_000).contains(&trade.payments_per_block),
        "it takes 3 hours or more, 10 to 3,600 blocks an hour, and 8 to 8,000 payments a block"
    );
    let (reader, mut figures) = (Reader::of(World::after(trade)).await, Map::new());
    let began = Instant::now();
    reader.mark(100);
    let payments = 2 * trade.hours * trade.blocks_per_hour * trade.payments_per_block;
    let rate = payments as f64 / began.elapsed().as_secs_f64();
    figures.insert("marked_payments_per_second".to_owned(), json!(rate.round()));
    let mut ratio_max: f64 = 0.0;
    for name in ["busy", "m3", "rare"] {
        let (it, [last, old]) = (merchant(name), reader.hours());
        let pages = [reader.page_cost(it, &last).await, reader.page_cost(it, &old).await];
        let statements =
            [reader.statement_cost(it, &last).await, reader.statement_cost(it, &old).await];
        for (what, [(last, _), (old, _)]) in [("page", pages), ("statement", statements)] {
            figures.insert(format!("{name}_{what}_last_blocks"), json!(last));
            figures.insert(format!("{name}_{what}_old_blocks"), json!(old));
            ratio_max = ratio_max.max(old as f64 / last as f64);
        }
    }
    figures.insert("ratio_max".to_owned(), json!(ratio_max));
    println!("{}", json!(figures));
    Ok(())
}
