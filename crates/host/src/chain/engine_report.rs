//! What an operator sees of a chain's engine, in `/status` and in the metrics.

use metrics::{counter, gauge};
use tributary_ledger::EngineState;
use tributary_replica::{BftStatus, Replica};
use tributary_types::ChainId;

use super::evidence::EvidenceFile;
use crate::node::measure::as_f64;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EngineReport {
    /// `None` while Raft runs.
    pub bft: Option<BftStatus>,
    pub awaits_bft: bool,
    /// The members against which there is evidence.
    pub double_signers: Vec<u16>,
    quorum: usize,
}

impl EngineReport {
    pub(super) fn of(replica: &Replica, evidence: &EvidenceFile) -> Self {
        Self {
            bft: replica.bft_status(),
            awaits_bft: replica.ledger().engine() == EngineState::BftOrdered,
            double_signers: evidence.signers_among(&replica.ledger().validators().numbers),
            quorum: replica.commit_quorum(),
        }
    }

    /// A Raft chain has no series of the other engine.
    pub(super) fn measure(&self, chain: ChainId) {
        let chain = || ("chain", chain.to_string());
        gauge!("tributary_commit_quorum", &[chain()]).set(as_f64(self.quorum));
        gauge!("tributary_double_signers", &[chain()]).set(as_f64(self.double_signers.len()));
        let Some(bft) = self.bft else { return };
        gauge!("tributary_bft_round", &[chain()]).set(bft.round);
        gauge!("tributary_bft_overdue_requests", &[chain()]).set(as_f64(bft.overdue_requests));
        counter!("tributary_bft_failed_rounds_total", &[chain()]).absolute(bft.failed_rounds);
        for (reason, count) in [
            ("time", bft.refused_for_time),
            ("omission", bft.refused_for_omission),
            ("step", bft.refused_for_step),
        ] {
            let labels = [chain(), ("reason", reason.to_owned())];
            counter!("tributary_bft_refused_proposals_total", &labels).absolute(count);
        }
    }
}
