//! Fetches a snapshot from the node that keeps it, part by part, and verifies it on a thread of its
//! own. After a lost connection or an error it goes on where it was.
//!
//! While parts come quickly, several are under way, so that the link does not idle for a round trip
//! after each. On a narrow link they would only keep other replies waiting.

use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesOrdered;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout_at};
use tributary_ledger::Page;
use tributary_replica::{FetchedSnapshot, ReceivedPages, SnapshotFetch};
use tributary_wire::node::{SNAPSHOT_PART_BYTES_MAX, SnapshotPart};

use crate::node::measure::SnapshotMetrics;

/// The fetch fails if no part comes for this long.
const STALL_MAX: Duration = Duration::from_secs(30);
const PARTS_IN_FLIGHT_MAX: usize = 4;
/// A part that comes within this time of its request allows one more under way, a later one fewer.
const QUICK_PART: Duration = Duration::from_millis(400);
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// The leader answers a failure with a new checkpoint, so it learns of one only after this pause.
const FAILURE_DELAY: Duration = Duration::from_secs(2);

/// The part from an offset on; `None` if the snapshot is not kept.
pub type PartResult = Result<Option<SnapshotPart>, String>;

/// `request` asks the keeper for the part at an offset.
pub async fn run<F: Future<Output = PartResult>>(
    task: SnapshotFetch,
    request: impl Fn(u64) -> F,
) -> FetchedSnapshot {
    let (chain, height, began) = (task.header.chain, task.header.height, Instant::now());
    tracing::info!(%chain, %height, "fetching a snapshot");
    let pages = match pages(request, task.bytes_max, STALL_MAX, &SnapshotMetrics::new(chain)).await
    {
        Ok(pages) => pages,
        Err(reason) => {
            sleep(FAILURE_DELAY).await;
            return task.fail(reason);
        }
    };
    let bytes: usize = pages.iter().map(|page| page.bytes.len()).sum();
    let seconds = began.elapsed().as_secs();
    tracing::info!(%chain, %height, bytes, seconds, "the snapshot is fetched; verifying it");
    let ((sender, verified), own_task) = (oneshot::channel(), task.clone());
    // Not one of the runtime's blocking threads: those are few, and a stop would wait for it.
    let thread = std::thread::Builder::new().name(format!("snapshot-{chain}"));
    match thread.spawn(move || drop(sender.send(own_task.verify(pages)))) {
        Ok(_) => verified.await.unwrap_or_else(|_| task.fail("its check has panicked".to_owned())),
        Err(error) => task.fail(format!("no thread can verify it: {error}")),
    }
}

async fn pages<F: Future<Output = PartResult>>(
    request: impl Fn(u64) -> F,
    bytes_max: u64,
    stall_max: Duration,
    metrics: &SnapshotMetrics,
) -> Result<Vec<Page>, String> {
    let mut received = ReceivedPages::default();
    let request = &request;
    let ask = |offset| async move { (Instant::now(), part(request, offset, stall_max).await) };
    let (mut in_flight, mut allowed) = (FuturesOrdered::from_iter([ask(0)]), 1_usize);
    while let Some((asked, part)) = in_flight.next().await {
        let SnapshotPart { total_bytes, bytes } = part?;
        received.expect_bytes(total_bytes, bytes_max)?;
        received.push(&bytes)?;
        let missing = total_bytes.saturating_sub(received.offset());
        metrics.fetched(bytes.len(), missing);
        allowed = if asked.elapsed() < QUICK_PART { allowed + 1 } else { allowed - 1 };
        allowed = allowed.clamp(1, PARTS_IN_FLIGHT_MAX);
        if bytes.len() != SNAPSHOT_PART_BYTES_MAX {
            // The parts under way begin at the wrong offsets.
            (in_flight, allowed) = (FuturesOrdered::new(), 1);
        }
        let offsets = (received.offset()..total_bytes).step_by(SNAPSHOT_PART_BYTES_MAX);
        in_flight.extend(offsets.take(allowed).skip(in_flight.len()).map(ask));
    }
    received.finish()
}

/// Repeats the request until it brings bytes.
async fn part<F: Future<Output = PartResult>>(
    request: &impl Fn(u64) -> F,
    offset: u64,
    stall_max: Duration,
) -> Result<SnapshotPart, String> {
    let deadline = Instant::now() + stall_max;
    let reason = loop {
        match timeout_at(deadline, request(offset)).await {
            Ok(Ok(Some(part))) if !part.bytes.is_empty() => return Ok(part),
            Ok(Ok(_)) => return Err("its sender no longer has it".to_owned()),
            Ok(Err(_)) if Instant::now() + RETRY_DELAY < deadline => sleep(RETRY_DELAY).await,
            Ok(Err(error)) => break error,
            Err(_) => break "no reply".to_owned(),
        }
    };
    Err(format!("nothing came for {} s after {offset} bytes: {reason}", stall_max.as_secs()))
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use tributary_ledger::PageKey;
    use tributary_types::{ChainId, Encode as _};

    use super::*;

    const PART_BYTES: usize = 10;

    /// Fetches one page from a keeper whose link fails whenever `fault` says so. Also returns
    /// the offsets that were asked for.
    async fn fetch(
        stall_max: Duration,
        fault: impl Fn(usize) -> Option<PartResult>,
    ) -> (Result<(), String>, Vec<u64>) {
        let page = Page { key: PageKey { section: 2, number: 0 }, bytes: vec![7; 26].into() };
        let (stream, offsets) = (page.to_bytes(), RefCell::new(Vec::new()));
        let request = |offset: u64| {
            let bytes = stream.iter().skip(usize::try_from(offset).unwrap()).take(PART_BYTES);
            let part = SnapshotPart { total_bytes: 35, bytes: bytes.copied().collect() };
            let result = fault(offsets.borrow().len()).unwrap_or(Ok(Some(part)));
            offsets.borrow_mut().push(offset);
            std::future::ready(result)
        };
        let fetched = pages(request, 100, stall_max, &SnapshotMetrics::new(ChainId::new(1))).await;
        (fetched.map(|pages| assert_eq!(pages, [page])), offsets.take())
    }

    fn lost() -> PartResult {
        Err("connection lost".to_owned())
    }

    #[tokio::test]
    async fn a_fetch_goes_on_where_its_connection_was_lost() {
        let fetched = fetch(STALL_MAX, |request| (request == 2).then(lost)).await;
        assert_eq!(fetched, (Ok(()), vec![0, 10, 20, 20, 30]));
    }

    #[tokio::test]
    async fn parts_are_joined_in_order_if_one_is_late_or_short() {
        const FULL: usize = SNAPSHOT_PART_BYTES_MAX;
        let bytes = (0..251).collect::<Vec<u8>>().repeat(7 * FULL / 251).into();
        let page = Page { key: PageKey { section: 2, number: 0 }, bytes };
        let (stream, fault) = (page.to_bytes(), RefCell::new(Some(lost())));
        let request = |offset: u64| {
            let begin = usize::try_from(offset).unwrap();
            let end = stream.len().min(begin + if begin == 3 * FULL { 10 } else { FULL });
            let (total_bytes, bytes) = (stream.len() as u64, stream[begin..end].to_vec());
            let fault = fault.borrow_mut().take_if(|_| begin == FULL);
            std::future::ready(fault.unwrap_or(Ok(Some(SnapshotPart { total_bytes, bytes }))))
        };
        let metrics = SnapshotMetrics::new(ChainId::new(1));
        assert!(pages(request, u64::MAX, STALL_MAX, &metrics).await.unwrap() == [page]);
    }

    #[tokio::test]
    async fn a_sender_cannot_send_more_than_the_limit_or_than_it_stated() {
        let part = |total_bytes| Ok(Some(SnapshotPart { total_bytes, bytes: vec![7] }));
        let (result, _) = fetch(STALL_MAX, |_| Some(part(101))).await;
        assert!(result.unwrap_err().ends_with("limits.snapshot_bytes_max allows 100"));
        let (result, _) = fetch(STALL_MAX, |request| (request > 0).then(|| part(36))).await;
        assert_eq!(result.unwrap_err(), "its length changes from 35 to 36 bytes");
    }

    #[tokio::test]
    async fn a_fetch_ends_only_without_progress_or_without_its_snapshot() {
        let (result, _) = fetch(Duration::ZERO, |request| (request > 1).then(lost)).await;
        assert_eq!(result.unwrap_err(), "nothing came for 0 s after 20 bytes: connection lost");
        let fetched = fetch(STALL_MAX, |request| (request > 0).then_some(Ok(None))).await;
        assert_eq!(fetched, (Err("its sender no longer has it".to_owned()), vec![0, 10]));
    }
}
