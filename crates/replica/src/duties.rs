//! What a validator does around the BFT engine. The engine orders bodies and knows nothing of their
//! meaning. This folder decides what to propose, what to vote for, and when a proposer is late.
//!
//! | file | what it does |
//! | --- | --- |
//! | `propose`, `sharing` | the proposer's next body, and the work that waits for it |
//! | `judge` | what every other validator demands of that body |
//! | `watch`, `pool`, `recent` | requests that a validator keeps until a block has them |
//! | `empty`, `fruitless` | the limits on blocks that achieve nothing |
//! | `standing` | blocks that a validator needs, and whether it would take over |
//!
//! A proposer can withhold work in two ways. If it proposes nothing, late work arms the engine's
//! timeout. If it proposes other bodies, overdue work makes the validators vote against them. In both
//! cases the next round has another proposer.

mod empty;
mod fruitless;
mod judge;
mod pool;
mod propose;
mod recent;
mod sharing;
mod standing;
mod watch;

use std::collections::BTreeMap;
use std::sync::Arc;

use tributary_chain::epoch::EpochStart;
use tributary_chain::succession::ValidatorStep;
use tributary_chain::{Body, InboxError};
use tributary_types::{BlockHeight, TimeMs};

use self::empty::EmptyBlock;
use self::fruitless::FruitlessBlocks;
pub use self::judge::TIME_TOLERANCE_MS;
use self::pool::Pool;
use self::recent::RecentBlocks;
use crate::bft;
use crate::effect::{BftStatus, Effect, ExecutedBlock};
use crate::engine::Offer;
use crate::replica::Replica;

/// Work that has waited for this many milliseconds is late: it arms the timeout for a proposal.
const LATE_MS: u64 = 250;
/// After this many milliseconds, a validator votes against new bodies that omit the work.
pub const OVERDUE_MS: u64 = 750;
/// Both for a step of a change of the validators. The proposer may get its notices later.
const STEP_OVERDUE_MS: u64 = 3_000;
/// A proposer leaves `Decide` out for this many milliseconds after a failed round.
const DECIDE_PAUSE_MS: u64 = 2_000;
const _: () = assert!(DECIDE_PAUSE_MS + OVERDUE_MS < STEP_OVERDUE_MS);

/// See the module head.
#[derive(Debug, Default)]
pub(crate) struct Duties {
    pool: Pool,
    recent: RecentBlocks,
    fruitless: FruitlessBlocks,
    /// Set while a validator needs a block without requests.
    wanted_block: Option<Demand>,
    last_empty: Option<EmptyBlock>,
    /// The member whose requests came first in this validator's last body with requests.
    favoured: u16,
    /// The revision of the validators whose next step is due, and since when.
    due_step: Option<(u64, u64)>,
    /// The start of the awaited epoch, as the host gave it last.
    pub(crate) epoch_start: Option<EpochStart>,
    pub(crate) own_offer: Offer,
    /// The last offer of each member, with the time of its arrival.
    offers: BTreeMap<u16, (Offer, u64)>,
    /// When each validator last failed as the proposer.
    failed_at_ms: BTreeMap<u16, u64>,
    counters: BftStatus,
}

/// When this validator told the proposer of some work.
#[derive(Debug, Clone, Copy)]
struct Demand {
    at_ms: u64,
    decided: BlockHeight,
}

impl Demand {
    const fn has_waited(self, wait_ms: u64, now_ms: u64) -> bool {
        now_ms >= self.at_ms.saturating_add(wait_ms)
    }

    /// Whether the work is overdue at `height`, if `blocks` others may come before it.
    fn is_overdue(self, height: BlockHeight, blocks: u64, now_ms: u64) -> bool {
        self.has_waited(OVERDUE_MS, now_ms) && height.get() > self.decided.get() + blocks
    }
}

impl Replica {
    /// `None` while this replica runs Raft.
    #[must_use]
    pub fn bft_status(&self) -> Option<BftStatus> {
        let (engine, pool) = (self.engine.bft()?, &self.duties.pool);
        let overdue = pool.demanded().filter(|(_, it)| it.has_waited(OVERDUE_MS, self.now_ms()));
        Some(BftStatus {
            round: engine.round(),
            failed_rounds: engine.failed_rounds(),
            watched_requests: pool.requests(),
            overdue_requests: overdue.count(),
            ..self.duties.counters
        })
    }

    /// Judges or proposes a body. Returns whether the engine got something to do.
    pub(crate) fn take_turn(&mut self) -> bool {
        self.judge_next() || self.propose_in_turn()
    }

    /// Ticks have passed. Call it before the engine counts them.
    pub(crate) fn watch_proposer(&mut self) {
        if !self.engine.is_bft() {
            return;
        }
        let (now_ms, revision) = (self.now_ms(), self.ledger.validators().revision);
        self.continue_watching();
        self.report_evidence();
        let known = self.duties.due_step.filter(|it| it.0 == revision);
        self.duties.due_step = self.due_step().map(|_| known.unwrap_or((revision, now_ms)));
        let waits = self.has_executed_all() && self.has_late_work();
        let stands_aside = self.resigning || self.sealed.lacks_pages() || !self.can_sign();
        let Some(engine) = self.engine.bft_mut() else { return };
        engine.set_work_waits(waits);
        engine.set_stands_aside(stands_aside);
        if engine.wants_snapshot() {
            self.want_state();
        }
    }

    pub(crate) fn report_evidence(&mut self) {
        for evidence in self.engine.bft_mut().map(bft::Engine::take_evidence).unwrap_or_default() {
            self.emit(Effect::Evidence(Box::new(evidence)));
        }
    }

    /// Ends the wait for the work that an executed block has done.
    pub(crate) fn note_work_done(
        &mut self,
        body: &Body,
        block: &Arc<ExecutedBlock>,
        delivered: &[Result<u64, InboxError>],
    ) {
        let now_ms = self.now_ms();
        if body.is_time_only() {
            let height = block.header.height;
            let follows_another = self.follows_empty_block(height);
            self.duties.wanted_block = None;
            self.duties.last_empty =
                Some(EmptyBlock { height, executed_ms: now_ms, follows_another });
        }
        if let Some(ValidatorStep::Proposer(next)) = &body.step {
            // This validator may have missed the round that has failed.
            self.duties.due_step = None;
            self.duties.fruitless.change_proposer(next.proposer, self.ledger.validators(), now_ms);
        }
        if let Some(state) = self.ledger.bft() {
            self.duties.fruitless.note(state.proposer, body, block, now_ms);
        }
        self.duties.recent.push(body, block, now_ms);
        self.answer_watched(body, block, delivered);
    }

    fn has_late_work(&self) -> bool {
        if self.awaits_epoch() {
            return self.duties.epoch_start.is_some();
        }
        let requests = self.duties.pool.demanded().map(|(_, demand)| demand);
        let due_ms = self.empty_block_due_ms(self.ledger.header().height.next());
        let wanted =
            self.duties.wanted_block.map(|it| Demand { at_ms: it.at_ms.max(due_ms), ..it });
        let mut demands = requests.chain(wanted);
        let late_time = self.ledger.header().time.plus_ms(LATE_MS);
        let is_late = demands.any(|it| it.has_waited(LATE_MS, self.now_ms()))
            || self.present().is_some_and(|(present, _)| self.lags_far(late_time, present))
            || self.present().is_some_and(|(present, _)| self.is_ledger_due(LATE_MS, present));
        self.is_step_overdue() || is_late && !self.awaits_certificate()
    }

    /// Whether a block at `time` would do work that has been due for `wait_ms`.
    fn is_ledger_due(&self, wait_ms: u64, time: TimeMs) -> bool {
        time > self.ledger.header().time
            && self.ledger.next_due().is_some_and(|due| due.plus_ms(wait_ms) <= time)
    }

    fn is_step_overdue(&self) -> bool {
        self.duties.due_step.is_some_and(|(revision, since_ms)| {
            revision == self.ledger.validators().revision
                && self.now_ms() >= since_ms + STEP_OVERDUE_MS
        })
    }

    /// Whether block time cannot reach `time` in one step. A block would refuse new ids then.
    pub(crate) fn is_out_of_reach(&self, time: TimeMs) -> bool {
        time > self.ledger.header().time.plus_ms(self.ledger.parameters().time_step_ms_max)
    }

    /// Whether the block before `height` was executed, and had no requests.
    fn follows_empty_block(&self, height: BlockHeight) -> bool {
        self.duties.last_empty.is_some_and(|last| last.height.next() == height)
    }

    fn empty_block_due_ms(&self, height: BlockHeight) -> u64 {
        self.duties.last_empty.map_or(0, |last| last.next_due_ms(height))
    }

    fn has_executed_all(&self) -> bool {
        !self.unfinished_work.executes()
    }

    fn demand_now(&self) -> Demand {
        let decided = self.engine.bft().map_or(self.ledger.header().height, bft::Engine::decided);
        Demand { at_ms: self.now_ms(), decided }
    }

    /// A round after the first has begun, so the chain's proposer has failed. The next one gets its
    /// own time for a step, and its own blocks for a backlog.
    fn note_failed_proposer(&mut self) {
        let failed = self.ledger.bft().map(|state| (state.proposer, self.now_ms()));
        self.duties.failed_at_ms.extend(failed);
        self.duties.due_step = None;
        self.duties.fruitless.end_doubt();
        self.duties.pool.renew(self.demand_now().decided, self.ledger.validator_set().faults());
    }
}
