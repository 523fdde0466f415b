//! Measures the memory of an open account and of an id in the window: the growth of the process,
//! divided by their number. A node's memory outside the ledger is not included.
//!
//! Opening accounts also leaves ids in the window. So block time advances until they have expired.
//! `GLIBC_TUNABLES=glibc.malloc.mmap_threshold=65536` makes the process return their memory.
//!
//! Ids arrive at about 100,000 per second, as on one of three chains under full load. Other ids
//! have arrived before at the same rate, because the window reserves memory by the number of ids in
//! the previous time span.

use std::error::Error;

use crate::Figures;
use crate::fixture::{BLOCK_PAYMENTS, USER_CHAIN, World, assert_committed};

const MERCHANTS: usize = 1_000;
const BLOCKS: usize = 128;
/// Blocks before the measured ones. They fill several buckets of the window.
const BLOCKS_BEFORE: usize = 96;
/// Block time between two full blocks, in ms, in addition to the fixture's interval.
const PAUSE_MS: u64 = 60;
/// Block time after which all ids have expired, in ms.
const WINDOW_PASSED_MS: u64 = 1_200_000;
/// The page size in `/proc/self/statm`.
const PAGE_BYTES: u64 = 4_096;

/// Measures both.
///
/// # Errors
/// If the kernel does not report the size of the process.
pub fn measure(accounts: usize) -> Result<Figures, Box<dyn Error>> {
    let mut world = World::user_chain(0, MERCHANTS);
    assert_eq!(world.ledger.chain(), USER_CHAIN);
    let before = resident_bytes()?;
    world.open_users(accounts);
    world.pass_ms(WINDOW_PASSED_MS);
    // The first block allocates the working memory that later blocks reuse.
    pay(&mut world, 1);
    // The fixture's list of accounts does not count.
    let own = size_of_val(world.users.as_slice()) as u64;
    let opened = resident_bytes()?;
    pay(&mut world, BLOCKS_BEFORE);
    let before_counted = resident_bytes()?;
    pay(&mut world, BLOCKS);
    let remembered = resident_bytes()?;
    let payments = BLOCKS * BLOCK_PAYMENTS;
    Ok(Figures::from([
        ("account_bytes".to_owned(), per(opened.saturating_sub(before + own), accounts)),
        (
            "remembered_id_bytes".to_owned(),
            per(remembered.saturating_sub(before_counted), payments),
        ),
    ]))
}

/// Executes full blocks.
fn pay(world: &mut World, blocks: usize) {
    for _ in 0..blocks {
        world.pass_ms(PAUSE_MS);
        let body = world.uniform_payments(BLOCK_PAYMENTS);
        assert_committed(&world.run(&body));
    }
}

pub fn resident_bytes() -> Result<u64, Box<dyn Error>> {
    let statm = std::fs::read_to_string("/proc/self/statm")?;
    let pages: u64 = statm.split_whitespace().nth(1).ok_or("no resident size")?.parse()?;
    Ok(pages * PAGE_BYTES)
}

#[expect(clippy::cast_precision_loss, reason = "sizes of memory")]
pub fn per(bytes: u64, count: usize) -> f64 {
    bytes as f64 / count.max(1) as f64
}
