//! Refused requests and messages: each is counted; the log gets one line per peer and minute.

use tributary_transport::RefusalLog;

use crate::node::measure;

#[derive(Debug, Default)]
pub struct Refusals(RefusalLog);

impl Refusals {
    /// Notes that `peer` was refused for `reason`.
    pub fn note(&self, peer: &str, reason: &str) {
        measure::refused();
        self.0.warn(peer, reason);
    }
}
