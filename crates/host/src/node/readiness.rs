//! Whether the node can serve. It is ready when each replica knows a leader and has executed
//! nearly all that this leader has committed, and no chain stands still. Then another node may be
//! stopped, and this one takes its place at once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use tributary_ledger::rules_version::RULES_WITH_TIME_LEAPS;
use tributary_service::findings::{Cure, Finding};
use tributary_service::observe::Readiness;
use tributary_service::status::{RECOVERS, ReplicaReport};
use tributary_types::ChainId;

use crate::chain::Published;
use crate::node::hosted::HostedChains;
use crate::node::stop::{Stop, StopState};

/// Most committed blocks that a ready replica may still have to execute.
const BACKLOG_BLOCKS_MAX: u64 = 64;
/// A chain that cannot leap in time gets a warning once it is this far behind the clock.
const IDLE_WARNING_DAYS: u64 = 30;
const DAY_MS: u64 = 86_400_000;

/// Reads the status that the chains publish.
#[derive(Debug, Clone)]
pub struct NodeReadiness {
    chains: HostedChains,
    stop: Arc<Stop>,
}

impl NodeReadiness {
    #[must_use]
    pub const fn new(chains: HostedChains, stop: Arc<Stop>) -> Self {
        Self { chains, stop }
    }

    pub fn replicas(&self) -> BTreeMap<ChainId, ReplicaReport> {
        let report = |(chain, published): &(ChainId, Arc<Published>)| {
            let (now, pulse) = (published.get(), published.pulse());
            let status = now.map(|it| it.status).unwrap_or_default();
            let votes =
                !now.is_some_and(|it| it.has_left) && pulse.is_none_or(|it| it.health.votes);
            let problem = why_not_ready(*chain, published);
            let engine = published.engine();
            let report = ReplicaReport {
                leader: status.leader,
                term: status.term,
                height: status.height.get(),
                votes,
                should_lead: pulse.is_some_and(|it| it.health.should_lead),
                bft_round: engine.bft.map(|it| it.round),
                awaits_bft: engine.awaits_bft,
                double_signers: engine.double_signers,
                ledger: published.ledger().filter(|_| votes && problem.is_none()),
                problem,
            };
            (*chain, report)
        };
        self.chains().iter().map(report).collect()
    }

    pub fn chains(&self) -> Vec<(ChainId, Arc<Published>)> {
        self.chains.all().iter().map(|it| (it.chain, Arc::clone(&it.published))).collect()
    }

    /// Warns of the chains that this node leads, and whose next payment will wait for block time.
    pub fn long_pauses(&self) -> Vec<Finding> {
        let warning = |(chain, published): (ChainId, Arc<Published>)| {
            let (rules, health) = (published.get()?.rules, published.pulse()?.health);
            let days = health.time_behind_ms? / DAY_MS;
            (health.leads && rules < RULES_WITH_TIME_LEAPS && days >= IDLE_WARNING_DAYS).then(|| {
                let text = format!(
                    "leads chain {chain}, which is {days} days behind the clock. Payments wait while it \
                     catches up: leave the nodes running. Afterwards, `rules upgrade` prevents this."
                );
                Finding::warning(format!("pause {chain}"), text).with_cure(Cure::Wait)
            })
        };
        self.chains().into_iter().filter_map(warning).collect()
    }

    pub fn may_lack_blocks(&self) -> bool {
        self.chains.all().iter().any(|it| it.missing.may_lack_blocks())
    }

    /// The smallest of all chains: one that is busy reads its peers' clocks late.
    pub fn clock_offset_ms(&self) -> Option<i64> {
        let offsets =
            self.chains().into_iter().filter_map(|(_, it)| it.pulse()?.health.clock_offset_ms);
        offsets.min_by_key(|offset| offset.unsigned_abs())
    }
}

impl Readiness for NodeReadiness {
    fn missing(&self) -> Vec<String> {
        if self.stop.state() != StopState::Running {
            return vec!["the node is stopping".to_owned()];
        }
        let chains = self.chains().into_iter();
        let running = chains.filter_map(|(chain, published)| why_not_ready(chain, &published));
        running.chain(self.chains.obstacles()).collect()
    }
}

fn why_not_ready(chain: ChainId, published: &Published) -> Option<String> {
    let standstill = published.pulse().and_then(|pulse| pulse.standstill(Instant::now()));
    let wait_for_epoch = published.wait_for_epoch();
    let votes = published.pulse().is_none_or(|pulse| pulse.health.votes);
    let is_bft = published.engine().bft.is_some();
    let Some(published) = published.get() else {
        return Some(format!("chain {chain} is starting"));
    };
    if published.has_left {
        return None;
    }
    if let Some(wait) = wait_for_epoch {
        let hint = ". This validator had not joined yet. If the chain runs, repeat the `validators \
                    replace` or `validators add` that brought it";
        let hint = if votes { "" } else { hint };
        return Some(format!("chain {chain} {wait}{hint}"));
    }
    let status = published.status;
    if status.lacks_sealed_pages {
        return Some(match status.missing_sealed_pages {
            0 => format!("chain {chain} waits for a page of keys that its disk does not give"),
            pages => format!("chain {chain} has {pages} pages of keys still to load or to fetch"),
        });
    }
    if status.recovering_lost_disk {
        let applied = status.applied;
        let hint =
            ". It needs a quorum of intact disks: `tributary status` tells whether there is one";
        let hint = if status.leader.is_none() { hint } else { "" };
        return Some(format!("chain {chain} {RECOVERS} and has {applied} entries{hint}"));
    }
    if status.leader.is_none() {
        let cause = if is_bft { ": it must hear over two thirds of the validators" } else { "" };
        return Some(format!("chain {chain} knows no leader{cause}"));
    }
    let applied = status.applied;
    let Some(commit) = status.leader_commit else {
        return Some(format!("chain {chain} does not know yet what its leader has committed"));
    };
    if status.is_catching_up || commit > applied.saturating_add(BACKLOG_BLOCKS_MAX) {
        return Some(format!("chain {chain} has executed {applied} of {commit} entries"));
    }
    standstill.map(|standstill| format!("chain {chain} {standstill}"))
}

#[cfg(test)]
mod tests {
    use tributary_replica::ReplicaStatus;
    use tributary_types::TimeMs;

    use super::*;
    use crate::chain::PublishedStatus;

    fn lacking(status: Option<ReplicaStatus>) -> Option<String> {
        let published = Published::default();
        if let Some(status) = status {
            published.set(PublishedStatus {
                status,
                time: TimeMs::new(1),
                rules: 5,
                restricts_reads: false,
                has_left: false,
            });
        }
        why_not_ready(ChainId::new(7), &published)
    }

    #[test]
    fn a_replica_is_ready_when_it_has_executed_what_its_leader_has_committed() {
        let said = |status| lacking(Some(status)).unwrap_or_default();
        assert_eq!(lacking(None).unwrap(), "chain 7 is starting");
        let mut status = ReplicaStatus { commit: 100, applied: 100, ..ReplicaStatus::default() };
        assert_eq!(said(status), "chain 7 knows no leader");
        status.leader = Some(2);
        assert_eq!(said(status), "chain 7 does not know yet what its leader has committed");
        // The replica has executed all of its own log, but the leader's log is longer.
        status.leader_commit = Some(10_000);
        assert_eq!(said(status), "chain 7 has executed 100 of 10000 entries");
        status.applied = 10_000 - BACKLOG_BLOCKS_MAX;
        assert_eq!(lacking(Some(status)), None);
        // Few entries are missing, but they do not come: the replica waits for a snapshot.
        status.is_catching_up = true;
        assert_eq!(said(status), "chain 7 has executed 9936 of 10000 entries");
        status.recovering_lost_disk = true;
        assert_eq!(said(status), "chain 7 recovers from a lost disk and has 9936 entries");
        status.lacks_sealed_pages = true;
        assert_eq!(said(status), "chain 7 waits for a page of keys that its disk does not give");
        status.missing_sealed_pages = 12;
        assert_eq!(said(status), "chain 7 has 12 pages of keys still to load or to fetch");
    }
}
