//! Reads of past periods cost their answer, and say the same as a scan from the newest entry.

mod reader;
mod world;

use std::ops::Range;
use std::sync::atomic::Ordering;

use tributary_client::{AccountId, Balance, ChainId, HistoryEntry, MovementKind, TimeMs};

use self::reader::{PAGE_ENTRIES, Reader};
use self::world::{HOUR_MS, Trade, World, merchant};

type Entries = Vec<(ChainId, HistoryEntry)>;

#[tokio::test]
async fn an_hour_long_ago_reads_at_most_twice_the_blocks_of_the_last_hour() {
    let trade = Trade { hours: 12, blocks_per_hour: 60, payments_per_block: 24 };
    let reader = Reader::of(World::after(trade)).await;
    let ([last, old], busy) = (reader.hours(), merchant("busy"));
    let regular = reader.router.world.customer(ChainId::new(1), 0);

    // A busy account needs no marks for a page.
    for account in [busy, regular] {
        let (recent, past) =
            (reader.page_cost(account, &last).await, reader.page_cost(account, &old).await);
        assert!(past.0 <= 2 * recent.0 && past.1 == PAGE_ENTRIES, "{recent:?} {past:?}");
    }

    reader.mark(100);
    for name in ["busy", "m3", "rare"] {
        let it = merchant(name);
        let pages = [reader.page_cost(it, &last).await, reader.page_cost(it, &old).await];
        let statements =
            [reader.statement_cost(it, &last).await, reader.statement_cost(it, &old).await];
        for [recent, past] in [pages, statements] {
            assert!(past.0 <= 2 * recent.0 && past.1 >= 12, "{name}: {recent:?} {past:?}");
        }
    }
    let (marked, _) = reader.statement_cost(busy, &old).await;
    reader.router.is_released.store(true, Ordering::Relaxed);
    assert!(reader.statement_cost(busy, &old).await.0 > 8 * marked);
    reader.router.is_released.store(false, Ordering::Relaxed);

    // The sums of a period need none of its blocks, and those of whole hours no block at all.
    let start = old.end.get().next_multiple_of(HOUR_MS);
    let hours = TimeMs::new(start)..TimeMs::new(start + 8 * HOUR_MS);
    let statement = reader.client.statement(busy, hours).await.unwrap();
    let past = reader.client.balance_at(busy, TimeMs::new(start)).await.unwrap().unwrap();
    assert_eq!(past.balance, statement.opening);
    assert_eq!((reader.take_count(), statement.count > 20_000), (0, true));

    // A customer's marks are far apart, but they are near the period on average.
    let customers = (2..22).map(|it| reader.router.world.customer(ChainId::new(2), it));
    let (mut marked, mut scanned) = (0, 0);
    for customer in customers {
        for (is_released, count) in [(false, &mut marked), (true, &mut scanned)] {
            reader.router.is_released.store(is_released, Ordering::Relaxed);
            *count += reader.page_cost(customer, &old).await.0;
        }
    }
    assert!(marked * 2 < scanned, "{marked} {scanned}");
}

#[tokio::test]
async fn marks_change_no_answer_however_many_blocks_have_them() {
    let trade = Trade { hours: 3, blocks_per_hour: 30, payments_per_block: 10 };
    let reader = Reader::of(World::after(trade)).await;
    let world = &reader.router.world;
    let at = |minutes: u64| world.genesis.created.plus_ms(minutes * 60_000);
    let (never, ever) = (TimeMs::new(0), TimeMs::new(u64::MAX));
    // Blocks are at even minutes.
    let periods = [never..ever, never..at(0), at(0)..at(2), at(20)..at(81), at(89)..at(92)];
    let periods = periods.into_iter().chain([at(120)..ever, at(170)..at(999), at(60)..at(30)]);
    let periods: Vec<_> = periods.collect();
    let read_all = async || {
        let (mut statements, mut lists) = (Vec::new(), Vec::new());
        for period in &periods {
            for account in ["busy", "m1", "rare"].map(merchant) {
                statements.push(reader.statement(account, period.clone()).await);
                lists.push(list(&reader, account, period, &|_| true).await);
            }
            for account in [0, 1, 7].map(|number| world.customer(ChainId::new(1), number)) {
                lists.push(list(&reader, account, period, &|_| true).await);
                lists.push(reader.client.account_history(account, period, 5).await.unwrap());
            }
            let is_wanted = |it: &HistoryEntry| it.payment.reference.to_string().ends_with("77");
            lists.push(list(&reader, merchant("busy"), period, &is_wanted).await);
        }
        (statements, lists)
    };
    reader.router.is_released.store(true, Ordering::Relaxed);
    let scanned = read_all().await;
    let whole = &scanned.0[0].movements;
    assert_eq!(whole.len(), scanned.1[0].len());
    let has = |wanted: &dyn Fn(&HistoryEntry) -> bool| whole.iter().any(|it| wanted(&it.0.entry));
    assert!(has(&|it| it.receipt.link().is_some()), "a leg of a split");
    assert!(has(&|it| it.payment.id.time() < it.time), "a payout that has waited");
    let kind = |it: &HistoryEntry| MovementKind::of(&it.payment, it.receipt.code, None);
    assert!(has(&|it| kind(it) == MovementKind::Withdrawal));

    reader.router.is_released.store(false, Ordering::Relaxed);
    for percent in [0, 25, 50, 100] {
        reader.mark(percent);
        assert!(read_all().await == scanned, "{percent} % of the blocks are marked");
        for (account, whole) in ["busy", "m1", "rare"].map(merchant).into_iter().zip(&scanned.0) {
            for end in [0, 2, 81, 92, 999].map(at) {
                let earlier = whole.movements.iter().filter(|it| it.0.entry.time < end);
                let sum: Balance = earlier.map(|it| it.0.change).sum();
                let past = reader.client.balance_at(account, end).await.unwrap().unwrap();
                assert_eq!((past.balance, past.debt), (sum, Some(Balance::ZERO)), "{end:?}");
            }
        }
    }
}

/// All pages of a list. They are short, so that cursors of both kinds are used.
async fn list(
    reader: &Reader,
    account: AccountId,
    period: &Range<TimeMs>,
    is_wanted: &(impl Fn(&HistoryEntry) -> bool + Sync),
) -> Entries {
    let (mut all, mut cursor, mut count) = (Vec::new(), None, 1);
    loop {
        let page = reader.client.payment_page(account, cursor.as_ref(), period, count, is_wanted);
        let page = page.await.expect("a page");
        all.extend(page.entries);
        (cursor, count) = (page.next, count * 7);
        if cursor.is_none() {
            return all;
        }
    }
}
