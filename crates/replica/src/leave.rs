//! The orderly stop: another validator takes over leadership, and a checkpoint saves everything
//! that was executed.
//!
//! ```text
//! handle_resign              until !is_leader(), or !can_reach_quorum(), or a time limit
//! handle_checkpoint_wanted   until is_checkpointed(), or a time limit
//! ```
//!
//! Neither is needed for safety: a replica may stop at any moment. Without the first, the chain has
//! no leader for an election timeout. Without the second, the next start executes all blocks after
//! the last checkpoint again.

use crate::effect::Effect;
use crate::peer::{PeerMessage, ShutdownNotice};
use crate::replica::Replica;

impl Replica {
    /// Hands over leadership, accepts no more requests, and tells the other validators that this
    /// one stops. Requests in flight still get their answers.
    pub fn handle_resign(&mut self) {
        if self.is_stopped() {
            return;
        }
        self.resigning = true;
        if self.is_leader() || self.engine.is_bft() {
            self.refuse_waiting();
        }
        self.watch_proposer();
        self.hand_over();
        self.drive();
        for to in self.others() {
            self.emit(Effect::Send { to, message: PeerMessage::ShutdownNotice(ShutdownNotice) });
        }
    }

    /// Whether a quorum of the validators, this one included, is reachable as far as this replica
    /// knows. Without a quorum nothing commits, and no other validator can take over leadership.
    #[must_use]
    pub fn can_reach_quorum(&self) -> bool {
        let validators = self.ledger.validators();
        let reachable = validators.numbers.iter().filter(|number| !self.gone.contains(number));
        reachable.count() >= self.commit_quorum()
    }

    /// Saves a checkpoint now, and after every block that is still executed. The log keeps its tail
    /// for followers that are behind.
    pub fn handle_checkpoint_wanted(&mut self) {
        if self.is_stopped() {
            return;
        }
        self.checkpoints.want_every_block();
        self.save_checkpoint_if_due();
    }

    /// Whether a durable checkpoint covers every executed block, so that the next start executes
    /// none of them again.
    #[must_use]
    pub fn is_checkpointed(&self) -> bool {
        self.checkpoints.is_complete()
    }

    /// Asks a reachable validator to take over leadership.
    pub(crate) fn hand_over(&mut self) {
        if self.is_leader() {
            self.engine.transfer_leadership(&self.gone);
        }
    }
}
