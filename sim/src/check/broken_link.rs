//! While one link is broken, every router and relay gets its batches, deliveries and reads answered by
//! every chain's leader in time. Every replica keeps up, and no leader changes.

use std::collections::BTreeMap;

use tributary_replica::Replica;
use tributary_types::{BlockHeight, ChainId};
use tributary_wire::node::NodeError;

use crate::node::Node;
use crate::runtime::event::{Answer, Ask, Event};
use crate::runtime::trace::Place;

pub struct Progress {
    pause_us_max: u64,
    /// At the cut.
    terms: BTreeMap<ChainId, u64>,
    calls: BTreeMap<u64, ChainId>,
    /// Since when a caller has asked a chain without an answer of its leader.
    asking_since_us: BTreeMap<(Place, ChainId), u64>,
    /// A height of each chain that not all its replicas had, and when.
    heights: BTreeMap<ChainId, (BlockHeight, u64)>,
}

impl Progress {
    #[must_use]
    pub fn new(nodes: &[Node], pause_us_max: u64) -> Self {
        let replicas = nodes.iter().flat_map(|node| &node.hosted);
        let terms = replicas.map(|(chain, it)| (*chain, term_of(&it.replica))).collect();
        let (calls, asking_since_us, heights) = Default::default();
        Self { pause_us_max, terms, calls, asking_since_us, heights }
    }

    pub fn sent(&mut self, event: &Event, now_us: u64) {
        if let Event::Call { from, call, chain, ask, .. } = event
            && matches!(
                ask,
                Ask::Submit(..)
                    | Ask::SubmitProved(..)
                    | Ask::Deliver(_)
                    | Ask::DeliverWatched(_)
                    | Ask::Cursor { .. }
            )
        {
            self.calls.insert(*call, *chain);
            self.asking_since_us.entry((*from, *chain)).or_insert(now_us);
        }
    }

    pub fn arrived(&mut self, event: &Event) {
        if let Event::Answer { to, call, answer } = event
            && let Some(chain) = self.calls.remove(call)
            && !matches!(answer, Answer::Error(NodeError::NotLeader { .. }))
        {
            self.asking_since_us.remove(&(*to, chain));
        }
    }

    pub fn violation(&mut self, nodes: &[Node], now_us: u64) -> Option<String> {
        let is_late = |since_us: u64| now_us > since_us + self.pause_us_max;
        if let Some(((caller, chain), _)) = self.asking_since_us.iter().find(|it| is_late(*it.1)) {
            return Some(format!("{caller} does not reach the leader of chain {chain}"));
        }
        for (chain, term) in &self.terms {
            let all = || nodes.iter().filter_map(|it| Some(it.hosted.get(chain)?.replica.status()));
            if nodes
                .iter()
                .filter_map(|it| it.hosted.get(chain))
                .any(|it| term_of(&it.replica) != *term)
            {
                return Some(format!("chain {chain} has had an election"));
            }
            let newest = (all().map(|it| it.height).max()?, now_us);
            let due = self.heights.entry(*chain).or_insert(newest);
            if all().all(|it| it.height >= due.0) {
                *due = newest;
            } else if is_late(due.1) {
                return Some(format!("a replica of chain {chain} still lacks block {}", due.0));
            }
        }
        None
    }
}

/// Under BFT one validator may enter a round alone. The proposer changes only with a block.
fn term_of(replica: &Replica) -> u64 {
    replica.ledger().bft().map_or_else(|| replica.status().term, |state| state.term)
}
