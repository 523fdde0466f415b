//! Channel leaves of executed headers, kept until the headers are certified.
//!
//! Under load the state has moved on by the time a header is certified. So the leaves are
//! copied when the header is executed. If several blocks are executed at once, only the
//! leaves of the last one are copied: one certified header of them suffices.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};

use tributary_chain::epoch::ShortId;
use tributary_chain::{Certificate, Header};
use tributary_ledger::Ledger;
use tributary_ledger::outgoing::ChannelProofs;
use tributary_types::{BlockHeight, ChainId};

use super::published::CertifiedView;

/// Executed heights that wait for their certificates. Beyond that the oldest are dropped,
/// and the chain delivers from later headers. Votes are kept as long, and slow devices need that.
pub const CAPTURES_MAX: usize = 1_024;

/// Certified headers that are kept for channels with a backlog.
const RECENT_VIEWS_MAX: usize = 64;

/// The last certified headers that changed a channel, oldest first. All have the same validators
/// and epoch, because a peer refuses a replaced set or an earlier epoch.
#[derive(Debug, Default)]
pub struct RecentViews(Mutex<VecDeque<Arc<CertifiedView>>>);

impl RecentViews {
    pub fn add(&self, view: &Arc<CertifiedView>, epoch: Option<ShortId>) {
        let mut views = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        views.retain(|it| it.header.validator_set == view.header.validator_set);
        views.retain(|it| epoch.is_none_or(|id| id.is_in(&it.header)));
        if views.back().is_none_or(|last| !Arc::ptr_eq(&last.leaves, &view.leaves)) {
            views.push_back(Arc::clone(view));
        }
        if views.len() > RECENT_VIEWS_MAX {
            views.pop_front();
        }
    }

    /// The oldest that certifies the message to `peer` with this number.
    #[must_use]
    pub fn oldest_with(&self, peer: ChainId, sequence: u64) -> Option<Arc<CertifiedView>> {
        let views = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        views
            .iter()
            .find(|it| it.leaves.leaf(peer).is_some_and(|leaf| leaf.sent_sequence >= sequence))
            .cloned()
    }
}

/// Leaves of headers that are not certified yet.
#[derive(Debug, Default)]
pub struct Captures {
    by_height: BTreeMap<BlockHeight, (Header, Arc<ChannelProofs>)>,
    /// Headers with the same channels share one copy.
    last: Arc<ChannelProofs>,
}

impl Captures {
    /// Copies the channel leaves of the ledger's current header.
    pub fn capture(&mut self, ledger: &Ledger) {
        let header = ledger.header();
        if self.by_height.contains_key(&header.height) {
            return;
        }
        ledger.update_channel_proofs(&mut self.last);
        self.by_height.insert(header.height, (header.clone(), Arc::clone(&self.last)));
        while self.by_height.len() > CAPTURES_MAX {
            self.by_height.pop_first();
        }
    }

    /// The channel leaves of a header that is now certified; `None` if they were not
    /// copied. Forgets that header and all lower ones.
    pub fn certify(&mut self, header: &Header, certificate: &Certificate) -> Option<CertifiedView> {
        let mut kept = self.by_height.split_off(&header.height);
        let captured = kept.remove(&header.height);
        self.by_height = kept;
        let (_, leaves) = captured.filter(|(captured, _)| captured == header)?;
        Some(CertifiedView { header: header.clone(), certificate: certificate.clone(), leaves })
    }
}

#[cfg(test)]
mod tests {
    use tributary_testing::topology::genesis;
    use tributary_types::Hash;

    use super::*;

    #[test]
    fn no_header_from_before_a_restore_is_served() {
        let (genesis, recent, mut leaves) = (genesis(), RecentViews::default(), Arc::default());
        let ledger = Ledger::genesis(&genesis, ChainId::new(1)).unwrap();
        ledger.update_channel_proofs(&mut leaves);
        for restores in 0..3 {
            let body_root = Hash::from_bytes([restores; 32]);
            let view = Arc::new(CertifiedView {
                header: Header { body_root, ..ledger.header().clone() },
                certificate: Certificate { votes: Vec::new(), successions: Vec::new() },
                leaves: Arc::clone(&leaves),
            });
            recent.add(&view, (restores > 0).then_some(ShortId::of(&body_root)));
            assert_eq!(recent.oldest_with(genesis.hf_chain(), 0).unwrap().header, view.header);
        }
    }
}
