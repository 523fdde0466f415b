//! Steps of raft that are not durable yet, in order.
//!
//! A step's messages wait here until the step and all before it are durable. A step that installs a
//! snapshot also waits for the checkpoint of that snapshot, and so do all later writes. So the log
//! is never cut before the state that replaces it is on disk.

use std::collections::VecDeque;

use raft::eraftpb::Message;

use crate::store::LogWrite;

#[derive(Debug)]
pub(super) struct Step {
    pub(super) number: u64,
    /// The step is durable once the log holds this.
    pub(super) write: Option<LogWrite>,
    /// Index of the snapshot that the step installs.
    pub(super) installs: Option<u64>,
    /// Must not be sent before the step is durable.
    pub(super) messages: Vec<Message>,
}

/// A step that became durable.
#[derive(Debug)]
pub(super) struct Durable {
    pub(super) number: u64,
    pub(super) installed: Option<u64>,
    pub(super) messages: Vec<Message>,
}

#[derive(Debug)]
enum WriteState {
    /// Not given to the caller yet.
    Held(LogWrite),
    /// Given to the caller, not durable yet.
    Issued,
    /// Durable, or there was nothing to write.
    Done,
}

#[derive(Debug)]
struct Waiting {
    durable: Durable,
    write: WriteState,
    /// Index of the checkpoint that must be durable before the write is issued.
    checkpoint: Option<u64>,
}

/// See the module head.
#[derive(Debug, Default)]
pub(super) struct Unpersisted {
    steps: VecDeque<Waiting>,
    last_number: u64,
}

impl Unpersisted {
    pub(super) fn push(&mut self, step: Step) {
        let Step { number, write, installs, messages } = step;
        self.last_number = number;
        self.steps.push_back(Waiting {
            durable: Durable { number, installed: installs, messages },
            write: write.map_or(WriteState::Done, WriteState::Held),
            checkpoint: installs,
        });
    }

    /// Number of the last step. A write that belongs to no step uses it.
    pub(super) fn last_number(&self) -> u64 {
        self.last_number
    }

    /// Whether a snapshot is in the log in memory but not durable yet.
    pub(super) fn is_installing(&self) -> bool {
        self.steps.iter().any(|step| step.durable.installed.is_some())
    }

    /// All writes up to `number` are durable.
    pub(super) fn persisted(&mut self, number: u64) {
        for step in self.steps.iter_mut().take_while(|step| step.durable.number <= number) {
            if matches!(step.write, WriteState::Issued) {
                step.write = WriteState::Done;
            }
        }
    }

    /// A checkpoint at `index` is durable.
    pub(super) fn checkpointed(&mut self, index: u64) {
        for step in &mut self.steps {
            step.checkpoint = step.checkpoint.filter(|needed| *needed > index);
        }
    }

    /// Writes that the caller may start now, with their numbers.
    pub(super) fn issue(&mut self) -> Vec<(u64, LogWrite)> {
        let mut issued = Vec::new();
        for step in self.steps.iter_mut().take_while(|step| step.checkpoint.is_none()) {
            if let WriteState::Held(write) = &mut step.write {
                issued.push((step.durable.number, std::mem::take(write)));
                step.write = WriteState::Issued;
            }
        }
        issued
    }

    /// Takes the oldest step if it is durable.
    pub(super) fn take_durable(&mut self) -> Option<Durable> {
        let is_durable = |step: &mut Waiting| {
            step.checkpoint.is_none() && matches!(step.write, WriteState::Done)
        };
        self.steps.pop_front_if(is_durable).map(|step| step.durable)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(number: u64, writes: bool, installs: Option<u64>) -> Step {
        let write = writes.then(LogWrite::default);
        Step { number, write, installs, messages: Vec::new() }
    }

    fn queue(steps: impl IntoIterator<Item = Step>) -> Unpersisted {
        let mut queue = Unpersisted::default();
        steps.into_iter().for_each(|step| queue.push(step));
        queue
    }

    fn issued(queue: &mut Unpersisted) -> Vec<u64> {
        queue.issue().into_iter().map(|(number, _)| number).collect()
    }

    fn durable(queue: &mut Unpersisted) -> Vec<u64> {
        std::iter::from_fn(|| queue.take_durable()).map(|step| step.number).collect()
    }

    #[test]
    fn a_step_without_a_write_waits_for_those_before_it() {
        let mut queue = queue([step(1, true, None), step(2, false, None)]);
        assert_eq!(issued(&mut queue), [1]);
        assert!(durable(&mut queue).is_empty());
        queue.persisted(1);
        assert_eq!(durable(&mut queue), [1, 2]);
    }

    #[test]
    fn a_persisted_number_covers_earlier_writes_but_none_that_was_not_issued() {
        let mut queue = queue([step(1, true, None), step(2, true, None)]);
        queue.persisted(2);
        assert!(durable(&mut queue).is_empty(), "no write was issued yet");
        assert_eq!(issued(&mut queue), [1, 2]);
        queue.persisted(2);
        assert_eq!(durable(&mut queue), [1, 2]);
    }

    #[test]
    fn writes_behind_a_snapshot_wait_for_its_checkpoint() {
        let mut queue = queue([step(1, true, None), step(2, true, Some(50)), step(3, true, None)]);
        assert_eq!(issued(&mut queue), [1]);
        queue.checkpointed(49);
        assert!(issued(&mut queue).is_empty());
        assert!(queue.is_installing());
        queue.checkpointed(50);
        assert_eq!(issued(&mut queue), [2, 3]);
        queue.persisted(3);
        assert_eq!(durable(&mut queue), [1, 2, 3]);
        assert!(!queue.is_installing());
    }
}
