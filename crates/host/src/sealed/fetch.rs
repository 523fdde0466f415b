//! Fetches sealed pages from the other replicas of a chain. It believes a page only if that has the
//! hash which the state names.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::time::{sleep, timeout};
use tributary_ledger::sealed::{SealedInfo, SealedPage};
use tributary_types::ChainId;
use tributary_wire::Canonical;
use tributary_wire::node::{NodeReply, NodeRequest, SealedRecords};

use crate::network::PeerArchive;
use crate::server::refusals::Refusals;

const REPLY_WAIT: Duration = Duration::from_secs(3);
/// Wait after no peer had a page. It doubles each time, up to [`RETRY_WAIT_MAX`].
const RETRY_WAIT_MIN: Duration = Duration::from_millis(50);
const RETRY_WAIT_MAX: Duration = Duration::from_secs(2);
/// A page that no peer has is logged again after this many rounds, which take about a minute.
const ROUNDS_PER_LOG: u64 = 32;

pub(super) struct Fetcher {
    chain: ChainId,
    peers: Box<dyn Fn() -> Vec<PeerArchive> + Send + Sync>,
    /// Logs forged pages.
    refusals: Arc<Refusals>,
    /// Index of the peer to ask first: the one that served last.
    first_peer: AtomicUsize,
}

impl Fetcher {
    pub(super) fn new(
        chain: ChainId,
        peers: Box<dyn Fn() -> Vec<PeerArchive> + Send + Sync>,
        refusals: Arc<Refusals>,
    ) -> Self {
        Self { chain, peers, refusals, first_peer: AtomicUsize::new(0) }
    }

    /// The first of these pages and perhaps some that follow it, however long that takes. `reason`
    /// says why this disk lacks the first.
    pub(super) async fn fetch(&self, wanted: &[SealedInfo], reason: &str) -> Vec<SealedPage> {
        let (chain, mut wait, mut round) = (self.chain, RETRY_WAIT_MIN, 0);
        tracing::debug!(%chain, "a sealed page will be fetched: {reason}");
        loop {
            let (peers, first) = ((self.peers)(), self.first_peer.load(Ordering::Relaxed));
            for turn in (first..first + peers.len()).map(|turn| turn % peers.len()) {
                let pages = self.ask(&peers[turn], wanted).await;
                if !pages.is_empty() {
                    self.first_peer.store(turn, Ordering::Relaxed);
                    return pages;
                }
            }
            if round % ROUNDS_PER_LOG == 0 {
                tracing::warn!(%chain, "no other replica serves a sealed page yet: {reason}");
            }
            sleep(wait).await;
            (wait, round) = (RETRY_WAIT_MAX.min(2 * wait), round + 1);
        }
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
