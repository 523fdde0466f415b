//! Tells other threads and the operator of a chain's state: its status, validators, epoch, leader and
//! pulse.

use std::time::Instant;

use tributary_chain::epoch::EpochStart;
use tributary_ledger::Ledger;
use tributary_wire::node::NodeError;
use tributary_wire::query::EngineStatus;

use super::driver::ChainDriver;
use super::engine_report::EngineReport;
use super::input::ReplySender;
use super::published::PublishedStatus;

impl ChainDriver {
    pub(super) fn publish(&mut self) {
        let (status, ledger) = (self.replica.status(), self.replica.ledger());
        let (time, restricts_reads) = (ledger.header().time, ledger.restricts_reads());
        let has_left =
            ledger.validators().has_left(self.validator) || !self.outputs.network.is_placed();
        if let Some(report) = self.reporter.report_if_due(ledger) {
            self.outputs.published.set_ledger(report);
        }
        if let Some(charter) = ledger.charter() {
            self.outputs.published.set_departed(&charter.inactive.departed);
        }
        self.outputs.published.quotas.follow(ledger);
        self.outputs.published.trust.follow(ledger, ledger.trust_version(), Ledger::prove_trust);
        self.outputs.published.topology.follow(
            ledger,
            ledger.topology_version(),
            Ledger::prove_topology,
        );
        self.outputs.published.capture_committee(ledger);
        if let Some(epochs) = ledger.known_epochs()
            && self.outputs.published.set_epochs(epochs)
            && !epochs.is_empty()
        {
            tracing::info!("chain {} is {epochs}", self.chain);
        }
        let rules = ledger.rules_version();
        let published = PublishedStatus { status, time, rules, restricts_reads, has_left };
        self.outputs.published.set(published);
    }

    pub(super) fn engine_status(&self) -> EngineStatus {
        let ledger = self.replica.ledger();
        EngineStatus {
            engine: ledger.engine(),
            validators: ledger.validators().numbers.clone(),
            round: self.replica.bft_status().map_or(0, |it| it.round),
            evidence: self.outputs.evidence.pairs().to_vec(),
        }
    }

    pub(super) fn begin_epoch(&mut self, start: EpochStart, reply: ReplySender<()>) {
        let offered = self.replica.handle_epoch_start(start);
        self.answer(reply, offered.map_err(|error| NodeError::Refused(error.to_string())));
    }

    /// Call it a few times a second.
    pub(super) fn inspect(&mut self, now: Instant) {
        self.pass_on_topology();
        self.replica.handle_lead_policy(self.outputs.drain.policy());
        self.replica.handle_key_state(self.outputs.key.is_usable());
        let followers = self.replica.commit_quorum().saturating_sub(1);
        self.replica.handle_round_trip(self.outputs.network.round_trip_of(followers));
        self.metrics.measure(&self.replica, &self.queues);
        self.outputs.published.take_pulse(self.replica.health(), self.replica.status().commit, now);
        self.outputs.published.set_waiting_inputs(self.queues.requests.len());
        self.report_unplaced_validators();
        self.inspect_snapshots(now);
        self.outputs.evidence.save_if_due(now);
        self.publish_engine();
    }

    pub(super) fn publish_engine(&self) {
        let engine = EngineReport::of(&self.replica, &self.outputs.evidence);
        if self.outputs.published.set_engine(&engine) {
            engine.measure(self.chain);
        }
    }

    /// The name of a validator's node.
    pub(super) fn name_of(&self, validator: u16) -> String {
        if validator == self.validator {
            return "this node".to_owned();
        }
        self.outputs.network.name_of(validator).unwrap_or_else(|| format!("validator {validator}"))
    }

    pub(super) fn note_leader(&self, leader: Option<u16>, term: u64) {
        let chain = self.chain;
        match leader {
            Some(leader) => tracing::info!(term, "{} leads chain {chain}", self.name_of(leader)),
            None => tracing::info!(term, "chain {chain} has no leader"),
        }
        self.metrics.leader_changed();
    }

    /// Call it whenever the replica's state has changed.
    pub(super) fn note_validators(&mut self) {
        let ledger = self.replica.ledger();
        let (now, chain) = (ledger.validators(), self.chain);
        if std::mem::replace(&mut self.validators_revision, now.revision) == now.revision {
            return;
        }
        self.outputs.validator_sets.update(ledger.validator_sets());
        let voting: Vec<_> = now.numbers.iter().map(|it| self.name_of(*it)).collect();
        let joining = now.joining().map(|it| self.name_of(it));
        let leaving = now.change.and_then(|change| change.remove).map(|it| self.name_of(it));
        tracing::info!(
            joining,
            leaving,
            "the validators of chain {chain} are {}",
            voting.join(", ")
        );
        if now.has_left(self.validator) {
            tracing::info!(%chain, "this replica has left: take it out of the topology");
        }
    }

    fn pass_on_topology(&mut self) {
        let (peers, uses_bft) = (self.outputs.network.peers(), self.outputs.network.uses_bft());
        self.replica.handle_topology(peers.into_iter().chain([self.validator]), uses_bft);
        let is_undeclared = !uses_bft && self.replica.ledger().bft().is_some();
        if !std::mem::replace(&mut self.is_bft_undeclared, is_undeclared) && is_undeclared {
            tracing::warn!(
                "topology: chain {0} runs bft, but `uses_bft` is not set: run `tributary chains engine {0} bft`",
                self.chain
            );
        }
    }

    /// A replica that is behind may still count validators that have left, so this is no error.
    fn report_unplaced_validators(&mut self) {
        let members = self.replica.ledger().validators().numbers.iter().copied();
        let is_unplaced = |it: &u16| *it != self.validator && self.outputs.network.lacks(*it);
        let unplaced: Vec<_> = members.filter(is_unplaced).collect();
        for validator in unplaced.iter().filter(|it| !self.unplaced.contains(it)) {
            tracing::warn!("topology: no node hosts validator {validator} of chain {}", self.chain);
        }
        self.unplaced = unplaced;
    }
}
