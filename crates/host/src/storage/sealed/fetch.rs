//! Fetches sealed pages from the other replicas of a chain. It believes a page only if that has the
//! hash which the state names.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crossbeam_channel::Sender;
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};
use tributary_ledger::sealed::{SealedInfo, SealedPage};
use tributary_types::ChainId;
use tributary_wire::Canonical;
use tributary_wire::node::{NodeReply, NodeRequest, SEALED_PAGES_PER_REPLY_MAX, SealedRecords};

use crate::chain::Completion;
use crate::node::network::PeerArchive;
use crate::server::refusals::Refusals;

/// Most pages that one fetch asks for at once, in several requests.
pub(super) const PAGES_IN_FLIGHT_MAX: usize = 4 * SEALED_PAGES_PER_REPLY_MAX;
/// A peer is asked for as many pages as it serves in this time. So replies are in time on a narrow
/// link too.
const REPLY_AIM: Duration = Duration::from_millis(500);
const REPLY_WAIT: Duration = Duration::from_secs(3);
/// Wait after no peer had a page. It doubles each time, up to [`RETRY_WAIT_MAX`].
const RETRY_WAIT_MIN: Duration = Duration::from_millis(50);
const RETRY_WAIT_MAX: Duration = Duration::from_secs(2);
/// A page that no peer has is logged again after this many rounds, which take about a minute.
const ROUNDS_PER_LOG: u64 = 32;
/// A peer that was not asked for this long gets another chance.
const SPEED_KEPT: Duration = Duration::from_secs(30);

pub(super) struct Fetcher {
    chain: ChainId,
    peers: Box<dyn Fn() -> Vec<PeerArchive> + Send + Sync>,
    /// Logs forged pages.
    refusals: Arc<Refusals>,
    speeds: Mutex<PeerSpeeds>,
    /// Tells the chain's thread that no peer has a page.
    done: Sender<Completion>,
}

/// By the peer's name: how long its last reply took for each page, and when it came. The fastest peer
/// is asked first, so one that serves just before the time limit cannot keep this replica behind.
#[derive(Default)]
struct PeerSpeeds(BTreeMap<String, (Duration, Instant)>);

impl PeerSpeeds {
    fn note(&mut self, peer: String, pages: usize, asked: Instant, now: Instant) {
        let per_page = (now - asked).checked_div(u32::try_from(pages).unwrap_or(u32::MAX));
        self.0.retain(|_, (_, at)| now - *at < SPEED_KEPT);
        self.0.insert(peer, (per_page.unwrap_or(Duration::MAX), now));
    }

    /// One if the peer is new or has failed.
    fn pages_to_ask(&self, peer: &str) -> usize {
        let pages = REPLY_AIM.as_nanos().checked_div(self.time_per_page(peer).as_nanos());
        usize::try_from(pages.unwrap_or(1)).unwrap_or(usize::MAX).clamp(1, PAGES_IN_FLIGHT_MAX)
    }

    /// Zero if it is not known.
    fn time_per_page(&self, peer: &str) -> Duration {
        self.0.get(peer).map_or(Duration::ZERO, |(per_page, _)| *per_page)
    }
}

impl Fetcher {
    pub(super) fn new(
        chain: ChainId,
        peers: Box<dyn Fn() -> Vec<PeerArchive> + Send + Sync>,
        refusals: Arc<Refusals>,
        done: Sender<Completion>,
    ) -> Self {
        Self { chain, peers, refusals, speeds: Mutex::default(), done }
    }

    /// The first of these pages and perhaps some that follow it, however long that takes. `reason`
    /// says why this disk lacks the first.
    pub(super) async fn fetch(&self, wanted: &[SealedInfo], reason: &str) -> Vec<SealedPage> {
        let (chain, mut wait, mut round) = (self.chain, RETRY_WAIT_MIN, 0);
        tracing::debug!(%chain, "a sealed page will be fetched: {reason}");
        loop {
            let mut peers = (self.peers)();
            peers.sort_by_cached_key(|peer| self.speeds().time_per_page(&peer.name()));
            for peer in &peers {
                let asked = Instant::now();
                let count = self.speeds().pages_to_ask(&peer.name()).min(wanted.len());
                let requests = wanted[..count].chunks(SEALED_PAGES_PER_REPLY_MAX);
                let replies = join_all(requests.map(|pages| self.ask(peer, pages))).await;
                let served = replies.into_iter().flatten().zip(wanted);
                let pages: Vec<_> = served
                    .map_while(|(page, wanted)| (page.id == wanted.id).then_some(page))
                    .collect();
                self.speeds().note(peer.name(), pages.len(), asked, Instant::now());
                if !pages.is_empty() {
                    return pages;
                }
            }
            if round % ROUNDS_PER_LOG == 0 {
                tracing::warn!(%chain, "no other replica serves a sealed page yet: {reason}");
            }
            // The queue's room is for answers that come only once. The next round repeats this one.
            if self.done.is_empty() && self.done.try_send(Completion::SealedUnavailable).is_err() {
                tracing::debug!(%chain, "the chain's thread was not told of a lacking page");
            }
            sleep(wait).await;
            (wait, round) = (RETRY_WAIT_MAX.min(2 * wait), round + 1);
        }
    }

    /// No panic leaves the map half changed, so poisoning is ignored.
    fn speeds(&self) -> MutexGuard<'_, PeerSpeeds> {
        self.speeds.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn ask(&self, peer: &PeerArchive, wanted: &[SealedInfo]) -> Vec<SealedPage> {
        let pages = wanted.iter().copied().map(Canonical).collect();
        let request = NodeRequest::SealedPages { chain: self.chain, pages };
        let served = match timeout(REPLY_WAIT, peer.request(&request)).await {
            Ok(Ok(NodeReply::SealedPages(served))) => Ok(served),
            Ok(Ok(_)) => Err("the reply belongs to another request".to_owned()),
            Ok(Err(reason)) => Err(reason),
            Err(_) => Err(format!("no reply in {REPLY_WAIT:?}")),
        };
        let served = served.unwrap_or_else(|reason| {
            tracing::debug!("no sealed pages from {}: {reason}", peer.name());
            Vec::new()
        });
        checked(wanted, served).unwrap_or_else(|reason| {
            self.refusals.note(&peer.name(), &reason);
            Vec::new()
        })
    }
}

/// The served pages, if they are the first of the wanted ones.
fn checked(wanted: &[SealedInfo], served: Vec<SealedRecords>) -> Result<Vec<SealedPage>, String> {
    let check = |(page, SealedRecords(records)): (&SealedInfo, _)| match page.holds(&records) {
        true => Ok(SealedPage { id: page.id, records: records.into() }),
        false => Err(format!("sealed page {} has another hash than in the state", page.id.number)),
    };
    wanted.iter().zip(served).map(check).collect()
}

#[cfg(test)]
mod tests {
    use tributary_ledger::sealed::LogId;
    use tributary_testing::sealed::sample_page;

    use super::*;

    #[test]
    fn a_slow_peer_is_not_kept_and_a_failed_one_gets_another_chance() {
        let (mut speeds, begin) = (PeerSpeeds::default(), Instant::now());
        let mut first_after = |peer: &str, pages, from_ms, to_ms| {
            let at = |ms| begin + Duration::from_millis(ms);
            speeds.note(peer.to_owned(), pages, at(from_ms), at(to_ms));
            ["slow", "fast"].into_iter().min_by_key(|it| speeds.time_per_page(it)).unwrap()
        };
        assert_eq!(first_after("slow", 1, 0, 2_900), "fast");
        assert_eq!(first_after("fast", 8, 2_900, 3_500), "fast");
        assert_eq!(first_after("fast", 0, 3_500, 3_501), "slow");
        assert_eq!(first_after("slow", 1, 30_000, 32_900), "slow");
        assert_eq!(first_after("slow", 1, 32_900, 35_800), "fast");
    }

    #[test]
    fn a_peer_is_asked_for_what_it_can_serve_in_time() {
        let (mut speeds, begin) = (PeerSpeeds::default(), Instant::now());
        assert_eq!(speeds.pages_to_ask("peer"), 1);
        for (pages, ms, next) in [(1, 25, 20), (20, 60, 32), (8, 2_000, 2), (0, 3_000, 1)] {
            speeds.note("peer".to_owned(), pages, begin, begin + Duration::from_millis(ms));
            assert_eq!(speeds.pages_to_ask("peer"), next);
        }
    }

    #[test]
    fn only_the_wanted_pages_in_their_order_are_believed() {
        let pages = [3, 4].map(|number| sample_page(LogId::Keys, number, 0..5));
        let wanted = pages.each_ref().map(SealedPage::info);
        let [three, four] = pages.each_ref().map(|page| SealedRecords(page.records.to_vec()));
        assert_eq!(checked(&wanted, vec![three.clone(), four.clone()]).unwrap(), pages);
        assert_eq!(checked(&wanted, vec![three.clone()]).unwrap(), pages[..1]);
        let cut = SealedRecords(four.0[LogId::Keys.record_bytes()..].to_vec());
        for forged in [vec![four], vec![three, cut], vec![SealedRecords(Vec::new())]] {
            assert!(checked(&wanted, forged).unwrap_err().contains("has another hash"));
        }
    }
}
