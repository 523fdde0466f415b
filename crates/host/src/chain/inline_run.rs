//! Runs a small input inline: on the thread that brings it instead of the chain's own thread.
//! [`super::shared_chain`] says when and why.

use std::time::Instant;

use tributary_replica::{Effect, Replica, Reply};
use tributary_types::Encode as _;

use super::driver::{ChainDriver, End, Outputs};
use super::effects::{INLINE_BYTES_MAX, Progress};
use super::input::{PeerInput, Request};
use super::shared_chain::Input;
use crate::node::stop::StopState;

impl ChainDriver {
    /// Whether this input may run inline: it is small, and the chain has nothing else to do
    /// that would take long.
    pub(super) fn is_free_for(&self, input: &Input) -> bool {
        let is_small = match input {
            Input::Peer(PeerInput::Message { message, .. }) => message.is_light(INLINE_BYTES_MAX),
            Input::Request(Request::Submit { batch, .. }) => {
                batch.owner_signatures.is_empty() && batch.bytes_estimate() <= INLINE_BYTES_MAX
            }
            _ => false,
        };
        let has_room = |used: usize, capacity: Option<usize>| {
            capacity.is_none_or(|capacity| used < capacity / 2)
        };
        let Outputs { archive, log_jobs, .. } = &self.outputs;
        is_small
            && self.progress == Progress::Idle
            && self.ended.is_none()
            && self.aligned_reads.is_empty()
            && self.stop.state() == StopState::Running
            && self.queues.are_empty()
            && has_room(archive.len(), archive.capacity())
            && has_room(log_jobs.len(), log_jobs.capacity())
            && self.replica.is_at_rest(INLINE_BYTES_MAX)
    }

    /// Runs an input inline, as far as others wait for its result. Returns whether the chain's
    /// own thread has to go on from there.
    pub(super) fn run_inline(&mut self, input: Input) -> bool {
        self.is_inline_run = true;
        self.update_clock();
        match input {
            Input::Peer(input) => self.take_peer(input),
            Input::Request(request) => self.take_request(request),
        }
        let carried_out = self.carry_out_awaited();
        self.is_inline_run = false;
        match carried_out {
            Ok(progress) => self.progress = progress,
            Err(end) => {
                self.ended = Some(end);
                return true;
            }
        }
        self.publish();
        self.progress == Progress::Busy || Instant::now() + self.max_wait() < self.wakes_at
    }

    /// Carries out the effects that others wait for. These are left to the chain's own thread:
    /// - a leader's own log write, since the followers write theirs meanwhile
    /// - everything after a reply
    /// - blocks that a follower has to execute
    /// - reads of the state
    /// - snapshots and evidence
    fn carry_out_awaited(&mut self) -> Result<Progress, End> {
        loop {
            match self.replica.poll_effect_while(|replica| !takes_long(replica)) {
                None if takes_long(&self.replica) => return Ok(Progress::Busy),
                None => return Ok(Progress::Idle),
                Some(effect) if self.needs_own_thread(&effect) => {
                    self.left_effect = Some(effect);
                    return Ok(Progress::Busy);
                }
                Some(effect @ Effect::Reply { .. }) => {
                    self.carry_out(effect)?;
                    return Ok(Progress::Busy);
                }
                Some(effect) => self.carry_out(effect)?,
            }
        }
    }

    fn needs_own_thread(&self, effect: &Effect) -> bool {
        match effect {
            Effect::Persist(..) => self.replica.is_leader(),
            Effect::SendSnapshot { .. }
            | Effect::Evidence(_)
            | Effect::Reply { reply: Reply::ReadReady, .. } => true,
            _ => false,
        }
    }
}

/// Whether the replica's next step may take too long to run inline.
fn takes_long(replica: &Replica) -> bool {
    let executes = !replica.is_leader() && replica.is_about_to_execute();
    executes || replica.is_about_to_send_state()
}
