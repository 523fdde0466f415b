//! While slots move, a chain can answer an item with the chain to try next. Pure.

use std::collections::BTreeMap;

use tributary_routing::RouteTable;
use tributary_types::{Detail, OutcomeCode};
use tributary_wire::router::{Outcome, RouterError};

use super::SplitRequest;
use crate::request_part::QueueId;

/// For each redirected item of a request: the newest route table by which a chain sent it on.
#[derive(Debug, Default)]
pub struct Redirects(BTreeMap<usize, u64>);

impl Redirects {
    pub fn newest_version(&self) -> u64 {
        self.0.values().copied().max().unwrap_or_default()
    }
}

impl SplitRequest {
    pub fn has_redirects(&self) -> bool {
        self.results.iter().flatten().flatten().any(is_redirect)
    }

    /// Makes new parts of the redirected items. Returns their number.
    pub fn redirect(&mut self, redirects: &mut Redirects, routes: &RouteTable) -> usize {
        let mut count = 0;
        for index in 0..self.results.len() {
            if let Some(Ok(outcome)) = self.results[index]
                && let Detail::MovedTo(named, version) = outcome.receipt.detail()
                && let Ok(queue) = self.items.queue_id(index, routes, self.queues_per_chain)
            {
                let newest = redirects.0.entry(index).or_default();
                // A chain with an older table has not received the slot yet.
                let chain = if version < *newest { outcome.chain } else { named };
                *newest = version.max(*newest);
                self.add(QueueId { chain, ..queue }, index);
                count += 1;
            }
        }
        count
    }

    /// A redirected item without an outcome may have been executed where its slot was before.
    pub fn end_redirects(&mut self, redirects: &Redirects) {
        for index in redirects.0.keys() {
            let reason = match &self.results[*index] {
                Some(Ok(outcome)) if is_redirect(outcome) => {
                    format!("the account is moving: chain {} waits for another", outcome.chain)
                }
                Some(Err(error)) => format!("the account has moved, and then: {error}"),
                _ => continue,
            };
            self.results[*index] = Some(Err(RouterError::OutcomeUnknown(reason)));
        }
    }
}

fn is_redirect(Outcome { receipt, .. }: &Outcome) -> bool {
    receipt.code == OutcomeCode::Moved && matches!(receipt.detail(), Detail::MovedTo(..))
}
