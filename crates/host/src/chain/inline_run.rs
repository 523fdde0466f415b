//! Runs a small input inline: on the thread that brings it instead of the chain's own thread.
//! [`super::shared_chain`] says when and why.

use std::time::{Duration, Instant};

use tributary_replica::{Effect, Replica, Reply};

use super::driver::{ChainDriver, End, Outputs};
use super::effects::{INLINE_BYTES_MAX, Progress};
use super::input::{PeerInput, Request};
use super::shared_chain::Input;
use crate::node::stop::StopState;

/// Due times are whole milliseconds, so two readings of the same one differ by this much.
const DUE_TOLERANCE: Duration = Duration::from_millis(1);

impl ChainDriver {
    /// Whether this input may run inline: it is small, and the chain has nothing else to do
    /// that would take long.
    pub(super) fn is_free_for(&self, input: &Input) -> bool {
        let is_small = match input {
            Input::Peer(PeerInput::Message { message, .. }) => message.is_light(INLINE_BYTES_MAX),
            Input::Request(Request::Submit { batch, .. }) => {
                batch.owner_signatures.is_empty() && batch.fits(INLINE_BYTES_MAX)
            }
            Input::Tick => self.queues.space_wanted.is_empty(),
            _ => false,
        };
        is_small && self.progress == Progress::Idle && self.has_little_to_do()
    }

    fn has_little_to_do(&self) -> bool {
        let has_room = |used: usize, capacity: Option<usize>| {
            capacity.is_none_or(|capacity| used < capacity / 2)
        };
        let Outputs { archive, log_jobs, .. } = &self.outputs;
        self.is_running()
            && self.aligned_reads.is_empty()
            && self.queues.are_empty()
            && has_room(archive.len(), archive.capacity())
            && has_room(log_jobs.len(), log_jobs.capacity())
            && self.replica.is_at_rest(INLINE_BYTES_MAX)
    }

    fn is_running(&self) -> bool {
        self.ended.is_none() && self.stop.state() == StopState::Running
    }

    /// Runs an input as far as others wait for its result.
    pub(super) fn run_inline(&mut self, input: Input) {
        self.update_clock();
        match input {
            Input::Peer(input) => self.take_peer(input),
            Input::Request(request) => self.take_request(request),
            Input::Tick => {}
        }
        self.advance_inline();
    }

    /// The number of the small log write at which an inline run has stopped.
    pub(super) fn left_write(&self) -> Option<u64> {
        let Some(Effect::Persist(number, write)) = &self.left_effect else { return None };
        (self.is_running() && self.may_bypass_log_thread(write)).then_some(*number)
    }

    /// Passes that write to the log's thread, whose confirmation wakes the chain's thread.
    pub(super) fn queue_left_write(&mut self) {
        if !self.has_little_to_do() {
            return;
        }
        match self.left_effect.take() {
            Some(Effect::Persist(number, write)) => match self.queue_write(number, write) {
                Ok(()) if self.should_confirm_first() => self.progress = Progress::Idle,
                Ok(()) => self.advance_inline(),
                Err(end) => self.ended = Some(end),
            },
            other => self.left_effect = other,
        }
    }

    /// That write is durable.
    pub(super) fn confirm_inline(&mut self, number: u64) {
        self.left_effect = None;
        self.replica.handle_persisted(number);
        if self.has_little_to_do() {
            self.advance_inline();
        }
    }

    /// Whether anything is due before the chain's thread wakes by itself.
    pub(super) fn has_work_left(&self) -> bool {
        self.ended.is_some()
            || self.progress == Progress::Busy
            || Instant::now() + self.max_wait() + DUE_TOLERANCE < self.wakes_at
    }

    fn advance_inline(&mut self) {
        match self.carry_out_awaited() {
            Ok(progress) => {
                self.progress = progress;
                self.publish();
            }
            Err(end) => self.ended = Some(end),
        }
    }

    /// Stops after a reply, and before a log write, a follower's execution of a block, a read of the
    /// state, a snapshot or evidence.
    fn carry_out_awaited(&mut self) -> Result<Progress, End> {
        let must_stop = |replica: &Replica| {
            replica.is_about_to_send_state()
                || !replica.is_leader() && replica.is_about_to_execute()
        };
        loop {
            match self.replica.poll_effect_while(|replica| !must_stop(replica)) {
                None if must_stop(&self.replica) => return Ok(Progress::Busy),
                None => return Ok(Progress::Idle),
                Some(
                    effect @ (Effect::Persist(..)
                    | Effect::SendSnapshot { .. }
                    | Effect::Evidence(_)
                    | Effect::Reply { reply: Reply::ReadReady, .. }),
                ) => {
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
}
