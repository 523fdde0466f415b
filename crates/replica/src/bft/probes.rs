//! Finds a height that was not decided yet at some moment, by asking a quorum afterwards.
//!
//! A decision needs a quorum's precommits, and two quorums share an honest member. So if a quorum
//! answers that it has not reached a height, that height was undecided when it was asked. A liar
//! that answers too much only leaves itself out of that quorum.
//!
//! - A read may run on the state before such a height.
//! - A validator that has lost its disk cannot have signed anything after such a height. It signs and
//!   answers nothing until that height is decided without it.

use std::collections::BTreeMap;

use tributary_chain::consensus::VoteKind;
use tributary_types::{BlockHeight, TimeMs};

use super::committee::Committee;
use super::engine::Engine;
use super::log::Input;
use super::message::{BftMessage, Probe, ProbeReply};

#[derive(Debug, Default)]
struct Question {
    number: u64,
    /// The first answer of each validator.
    reached: BTreeMap<u16, BlockHeight>,
    ticks: u64,
}

impl Question {
    /// `committee` must be that of `height`.
    fn was_undecided(&self, height: BlockHeight, committee: &Committee) -> bool {
        let is_below = |member| self.reached.get(&member).is_some_and(|reached| *reached < height);
        committee.count(is_below) >= committee.quorum()
    }
}

/// See the module head.
#[derive(Debug, Default)]
pub(super) struct Probes {
    /// The wall clock at the first tick.
    since: Option<TimeMs>,
    asked: u64,
    /// The read barrier, with the caller's context.
    barrier: Option<(u64, Question)>,
    lost_disk: Option<Question>,
    /// The index of the decision that ended the wait after a lost disk.
    recovered_at: u64,
}

impl Probes {
    pub fn new(lost_disk: bool) -> Self {
        Self { lost_disk: lost_disk.then(Question::default), ..Self::default() }
    }

    /// Whether the log has all that this validator has signed for undecided heights.
    pub const fn remembers(&self) -> bool {
        self.lost_disk.is_none()
    }

    pub fn answered(&mut self, from: u16, ProbeReply { probe, reached }: ProbeReply) {
        if Some(probe.since) == self.since
            && let Some(question) = self.questions().find(|it| it.number == probe.number)
        {
            question.reached.entry(from).or_insert(reached);
        }
    }

    /// A height is decided, at this index. Returns whether that ends the wait after a lost disk.
    pub fn recovers_with(
        &mut self,
        height: BlockHeight,
        index: u64,
        committee: &Committee,
    ) -> bool {
        let is_over = self.lost_disk.take_if(|it| it.was_undecided(height, committee)).is_some();
        if is_over {
            self.recovered_at = index;
        }
        is_over
    }

    fn questions(&mut self) -> impl Iterator<Item = &mut Question> {
        self.barrier.iter_mut().map(|(_, question)| question).chain(&mut self.lost_disk)
    }
}

impl Engine {
    /// Starts a read barrier in place of the one before.
    pub fn read_index(&mut self, context: u64) {
        self.probes.asked += 1;
        let (number, reached) = (self.probes.asked, self.reached().map(|it| (self.own, it)));
        let question = Question { number, reached: reached.into_iter().collect(), ticks: 0 };
        self.probes.barrier = Some((context, question));
        if let Some(since) = self.probes.since {
            self.broadcast(&BftMessage::Probe(Probe { since, number }));
        }
    }

    pub const fn is_recovering_lost_disk(&self) -> bool {
        !(self.probes.remembers() && self.log.is_durable(self.probes.recovered_at))
    }

    /// Whether the recovery from a lost disk lacks only one further block.
    pub fn wants_block(&self) -> bool {
        let question = self.probes.lost_disk.as_ref();
        question.is_some_and(|it| it.was_undecided(self.decided().next(), &self.committee))
    }

    /// The barrier's context and index, once this replica has all that was decided before it.
    pub(super) fn take_passed_barrier(&mut self) -> Option<(u64, u64)> {
        let next = self.knows_committee().then(|| self.decided().next())?;
        let passed = self.probes.barrier.take_if(|it| it.1.was_undecided(next, &self.committee));
        passed.map(|(context, _)| (context, self.commit()))
    }

    pub(super) fn answer_probe(&mut self, from: u16, probe: Probe) {
        if let Some(reached) = self.reached() {
            self.send(from, BftMessage::ProbeReply(ProbeReply { probe, reached }));
        }
    }

    /// One tick has passed.
    pub(super) fn repeat_probes(&mut self, wall: TimeMs) {
        let (since, mut due) = (*self.probes.since.get_or_insert(wall), Vec::new());
        for question in self.probes.questions() {
            question.ticks += 1;
            if question.ticks.is_multiple_of(self.timing.repeat) {
                due.push(BftMessage::Probe(Probe { since, number: question.number }));
            }
        }
        due.iter().for_each(|probe| self.broadcast(probe));
    }

    /// The highest height at which this validator has decided or precommitted a body, if it knows.
    fn reached(&self) -> Option<BlockHeight> {
        let is_locked = self.open.as_ref().is_some_and(|open| open.rules.is_locked());
        let was_locked = self.journal.inputs.iter().any(|input| {
            matches!(input, Input::OwnVote(vote) if vote.content.kind == VoteKind::Precommit && vote.content.body.is_some())
        });
        let reached = if is_locked || was_locked { self.decided().next() } else { self.decided() };
        self.probes.remembers().then_some(reached)
    }
}
