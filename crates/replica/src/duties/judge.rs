//! What a validator demands of a new body before it prevotes for it.
//!
//! A verdict only chooses this validator's prevote. A body that a quorum decides is executed in any
//! case. No body is refused before all earlier blocks are executed, because they may have done the
//! work that it omits. If a verdict stays open, the engine's timeout refuses the body.

use tributary_chain::Body;
use tributary_chain::epoch::EpochStep;
use tributary_chain::succession::ValidatorStep;
use tributary_ledger::check_body_limits;
use tributary_ledger::rules_version::RULES_OF_THIRD_RELEASE;
use tributary_types::TimeMs;

use crate::bft::{self, Candidate, Turn};
use crate::clock::median;
use crate::pending::BodySize;
use crate::replica::Replica;

/// Most milliseconds between the time of a new body and the median of the clocks that a validator hears.
pub const TIME_TOLERANCE_MS: u64 = 2_000;
/// With each round, a body may be older by this many milliseconds: the network may be that slow.
const TOLERANCE_PER_ROUND_MS: u64 = 1_000;
/// A demand may cross this many proposals on its way.
const CROSSING_BLOCKS: u64 = 1;
/// Full bodies excuse an omission for this many milliseconds, or this many blocks for each validator if
/// those take longer. The validators' demands come first in turn, and every second block may be empty.
const FULL_BLOCKS_MS: u64 = 900;
const FULL_BLOCKS_PER_VALIDATOR: u64 = 2;

/// Why a body gets no prevote now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Objection {
    /// It may become acceptable.
    TooEarly,
    Time,
    Omission,
    Fruitless,
    /// No honest proposer makes a body with this step or of this size.
    Form,
}

const fn require(condition: bool, otherwise: Objection) -> Result<(), Objection> {
    if condition { Ok(()) } else { Err(otherwise) }
}

impl Replica {
    /// Returns whether the engine got a verdict.
    pub(super) fn judge_next(&mut self) -> bool {
        if self.candidate().is_some_and(|it| it.turn.round > 0) {
            self.note_failed_proposer();
        }
        let Some(verdict) = self.candidate().map(|it| self.judge(&it)) else { return false };
        match verdict {
            Ok(()) => {}
            Err(_) if !self.has_executed_all() => return false,
            Err(Objection::TooEarly) => return false,
            // It shows no lie, so it counts only as a failed round.
            Err(Objection::Fruitless) => {}
            Err(Objection::Time) => self.duties.counters.refused_for_time += 1,
            Err(Objection::Omission) => self.duties.counters.refused_for_omission += 1,
            Err(Objection::Form) => self.duties.counters.refused_for_step += 1,
        }
        self.engine.bft_mut().map(|engine| engine.judged(verdict.is_ok())).is_some()
    }

    fn candidate(&self) -> Option<Candidate<'_>> {
        self.engine.bft().and_then(bft::Engine::next_to_judge)
    }

    fn judge(&self, candidate: &Candidate<'_>) -> Result<(), Objection> {
        let (turn, body) = (candidate.turn, candidate.body);
        let needs_state = body.step.is_some() || body.is_time_only();
        require(!needs_state || self.has_executed_all(), Objection::TooEarly)?;
        if self.awaits_epoch() {
            return self.judge_epoch_start(turn, body);
        }
        let size = BodySize::of(body, candidate.bytes.len());
        require(check_body_limits(body, candidate.bytes.len()).is_ok(), Objection::Form)?;
        let may_be_old_proposer = self.ledger.rules_version() <= RULES_OF_THIRD_RELEASE;
        require(may_be_old_proposer || !size.has_too_many_entries(), Objection::Form)?;
        let mut clocks = body.clocks.clone();
        clocks.retain(|report| self.ledger.validators().is_member(report.validator));
        let time = median(&clocks);
        self.judge_time(turn, time)?;
        self.judge_step(turn, body)?;
        require(turn.round > 0 || !self.prolongs_fruitless_row(turn, body), Objection::Fruitless)?;
        if self.is_out_of_reach(time) {
            return require(body.is_time_only(), Objection::Time);
        }
        if matches!(body.step, Some(ValidatorStep::Decide(_) | ValidatorStep::Switch(_))) {
            return Ok(());
        }
        require(!self.omits_work(turn, body, size), Objection::Omission)?;
        let is_hasty = self
            .duties
            .last_empty
            .is_some_and(|it| self.now_ms() < it.next_accepted_ms(turn.height));
        require(!(is_hasty && self.is_needless(turn, body, time)), Objection::TooEarly)
    }

    fn prolongs_fruitless_row(&self, turn: Turn, body: &Body) -> bool {
        let fruitless = &self.duties.fruitless;
        let is_barred = |member| fruitless.bar(member, self.now_ms());
        fruitless.end_the_term_of(turn.proposer)
            || matches!(&body.step, Some(ValidatorStep::Proposer(next)) if is_barred(next.proposer))
    }

    fn judge_time(&self, turn: Turn, time: TimeMs) -> Result<(), Objection> {
        let (present, _) = self.present().ok_or(Objection::TooEarly)?;
        let age_ms_max = TIME_TOLERANCE_MS + u64::from(turn.round) * TOLERANCE_PER_ROUND_MS;
        require(time <= present.plus_ms(TIME_TOLERANCE_MS), Objection::Time)?;
        require(time.plus_ms(age_ms_max) >= present, Objection::Time)
    }

    /// Only a step with an effect is accepted, so steps cannot excuse a proposer for ever.
    fn judge_step(&self, turn: Turn, body: &Body) -> Result<(), Objection> {
        let (validators, is_first) = (self.ledger.validators(), turn.round == 0);
        let fits = match &body.step {
            None => is_first,
            Some(ValidatorStep::Proposer(next)) => {
                // Otherwise two liars could pass a due step back and forth.
                require(!is_first || self.due_step().is_none(), Objection::TooEarly)?;
                validators.is_member(next.proposer)
                    && (next.proposer != turn.proposer) == is_first
                    && Some(next.term) == self.term_after(turn)
            }
            Some(ValidatorStep::Decide(revision)) => {
                require(self.due_step().is_some(), Objection::TooEarly)?;
                is_first && !validators.is_decided && *revision == validators.revision
            }
            Some(ValidatorStep::Switch(succession)) => {
                is_first
                    && validators.is_decided
                    && validators.next().is_some_and(|(next, _)| next == succession.next)
                    && succession.verify(&self.cluster, self.config.chain, &validators.set).is_ok()
            }
            Some(ValidatorStep::Epoch(_) | ValidatorStep::StartBft(_)) => false,
        };
        require(fits, Objection::Form)
    }

    /// The ledger would also take the start that followed an earlier restore of the same backup. On the
    /// HF chain its time gives it away. A user chain compares it with what the HF chain says now.
    fn judge_epoch_start(&self, turn: Turn, body: &Body) -> Result<(), Objection> {
        let Some(ValidatorStep::Epoch(EpochStep::Begin(start))) = &body.step else {
            return Err(Objection::Form);
        };
        let is_alone = body.is_time_only() && body.clocks.is_empty();
        require(is_alone && self.ledger.admit_epoch(start).is_ok(), Objection::Form)?;
        if start.hf_block.is_none() {
            return self.judge_time(turn, start.epochs.last().ok_or(Objection::Form)?.began);
        }
        let own = self.duties.epoch_start.as_ref().ok_or(Objection::TooEarly)?;
        require(own.epochs == start.epochs, Objection::Form)
    }

    fn omits_work(&self, turn: Turn, body: &Body, size: BodySize) -> bool {
        let (members, now_ms) = (self.ledger.validators().numbers.len() as u64, self.now_ms());
        // Every member has failed at this height, so the fault is not the proposer's.
        if u64::from(turn.round) >= members {
            return false;
        }
        if turn.round == 0 && self.is_step_overdue() {
            return true;
        }
        let wanted = self.duties.wanted_block.filter(|_| !body.is_time_only());
        if wanted.is_some_and(|it| it.is_overdue(turn.height, CROSSING_BLOCKS, now_ms)) {
            return true;
        }
        // A reader at the proposer may need this block. The next one must have the requests.
        if body.is_time_only() && !self.follows_empty_block(turn.height) {
            return false;
        }
        self.duties.pool.demanded().any(|(kept, demand)| {
            let has_had_turn = demand.has_waited(FULL_BLOCKS_MS, now_ms)
                && turn.height.get() > kept.queued_at.get() + FULL_BLOCKS_PER_VALIDATOR * members;
            demand.is_overdue(turn.height, CROSSING_BLOCKS, now_ms)
                && (has_had_turn || size.has_room(&kept.item, kept.bytes))
                && kept.item.place_in(body).is_none()
        })
    }

    /// Whether neither a request nor the ledger needs the block.
    fn is_needless(&self, turn: Turn, body: &Body, time: TimeMs) -> bool {
        turn.round == 0
            && body.is_time_only()
            && self.ledger.header().has_state_root()
            && !self.is_ledger_due(0, time)
    }
}
