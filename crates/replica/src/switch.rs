//! A running chain changes from Raft to BFT.
//!
//! ```text
//! ordered ──all four have the log──▶ block H ──H's certificate──▶ BFT orders H + 1
//! ```
//!
//! Nothing after H in Raft's log is executed. Raft goes on until H's certificate is here, so that the
//! others learn of its commit. Two certificates of four validators share an honest signer, so even a
//! lying leader cannot make two starts. A replica that has missed H changes its engine with a snapshot.

use tributary_chain::Body;
use tributary_chain::engine::ProposerTerm;
use tributary_chain::succession::ValidatorStep;
use tributary_types::codec::decode_exact;

use crate::bft::{self, BftMessage, RaftEnd};
use crate::effect::{Effect, PeerError};
use crate::engine::{Engine, LogPosition};
use crate::membership::Duty;
use crate::peer::CertifiedHeader;
use crate::replica::Replica;

/// A replica that still runs Raft this many milliseconds after others have switched has missed H.
const SWITCH_WAIT_MS: u64 = 1_000;

impl Replica {
    /// Whether H is executed, and Raft still runs.
    pub(crate) fn is_switching(&self) -> bool {
        !self.engine.is_bft() && self.ledger.bft().is_some()
    }

    /// What an ordered switch asks of Raft's leader now.
    pub(crate) fn switch_duty(&mut self) -> Option<Duty> {
        if self.engine.may_have_open_switch() {
            return Some(Duty::HoldBlocksBack);
        }
        let members = &self.ledger.validators().numbers;
        let hears_all = self.present().is_some_and(|(_, clocks)| clocks.len() == members.len());
        if !hears_all || !self.gone.is_empty() || !self.engine.may_switch() {
            return None;
        }
        if !members.iter().all(|member| self.engine.has_whole_log(*member)) {
            return self.hold_blocks_back_briefly();
        }
        let (proposer, term) = (self.config.validator, self.engine.role().term + 1);
        Some(Duty::Propose(ValidatorStep::StartBft(ProposerTerm { proposer, term })))
    }

    /// Takes H's certificate as its commit. Those that have switched no longer count for Raft's quorum,
    /// so no leader may be left to tell it.
    pub(crate) fn commit_certified_switch(&mut self, certified: &CertifiedHeader) {
        let may_have_missed = self.first_bft_peer.is_some() && self.ledger.bft().is_none();
        let Some(engine) = self.engine.raft_mut().filter(|_| may_have_missed) else { return };
        let CertifiedHeader { header, certificate } = certified;
        engine.commit_block_if(self.ledger.header().height, header, |bytes| {
            let step = decode_exact::<Body>(bytes).ok().and_then(|body| body.step);
            matches!(step, Some(ValidatorStep::StartBft(_)))
                && header.chain == self.config.chain
                && certificate.verify(&self.cluster, header, self.ledger.validator_set()).is_ok()
        });
    }

    /// Changes the engine if H is certified. Returns whether it did.
    pub(crate) fn finish_switch(&mut self) -> bool {
        let certified = self.votes.last_certificate().filter(|it| it.0 == *self.ledger.header());
        let Some((header, certificate)) = certified.cloned() else { return false };
        if self.engine.is_installing() {
            return false;
        }
        self.end_raft(Some(CertifiedHeader { header, certificate }));
        true
    }

    /// The ledger was replaced by a later state in which BFT runs. Returns the position of its checkpoint.
    pub(crate) fn restart_engine_at_state(&mut self) -> LogPosition {
        self.abandon_in_flight();
        self.abandon_watched();
        if !self.engine.is_bft() {
            self.end_raft(None);
        }
        self.engine.bft_mut().expect("Raft has ended").install(&self.ledger)
    }

    fn end_raft(&mut self, certified: Option<CertifiedHeader>) {
        // The new engine continues the log on disk, so that must be the one in memory.
        while let Some(work) = self.engine.poll() {
            work.writes.into_iter().for_each(|(number, it)| self.emit(Effect::Persist(number, it)));
        }
        let end = RaftEnd {
            first_index: self.engine.first_index(),
            last_index: self.engine.last_index(),
            executed: self.engine.last_applied(),
            lost_disk: self.engine.is_recovering_lost_disk(),
        };
        let engine = bft::Engine::after_raft(&self.config, &self.ledger, end, certified);
        self.engine = Engine::Bft(Box::new(engine));
        self.abandon_in_flight();
        self.forget_followers();
    }

    pub(crate) fn receive_bft(&mut self, from: u16, message: BftMessage) -> Result<(), PeerError> {
        let now_ms = self.now_ms();
        let Some(engine) = self.engine.bft_mut() else {
            // One peer alone may lie.
            let (first, since_ms) = *self.first_bft_peer.get_or_insert((from, now_ms));
            if from != first && now_ms >= since_ms + SWITCH_WAIT_MS && !self.engine.is_installing()
            {
                self.want_state();
            }
            return Ok(());
        };
        let result = engine.receive(from, message);
        self.report_evidence();
        result
    }
}
