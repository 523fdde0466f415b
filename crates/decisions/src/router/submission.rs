//! Gets verified receipts for one batch from validators that may be Byzantine.
//!
//! The batch goes to the proposer first. If that brings no receipts in time, it goes to all
//! validators as a *watched* batch, and they replace a proposer that leaves it out. No error of one
//! validator ends the submission, and none means that the batch will not execute.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tributary_chain::Batch;
use tributary_chain::epoch::ShortId;
use tributary_types::{BlockHeight, Hash, Position, Signature};
use tributary_wire::node::{NodeError, NodeReply, Submitted};
use tributary_wire::receipts::{BatchConfirmation, NotFinal, ProvedReceipts};
use tributary_wire::router::RouterError;
use tributary_wire::witness::EngineStage;

use super::proved_batch::{ChainView, ProvedBatch, ReplyError};

/// The proposer's timeout is this multiple of a batch's usual latency, within the next two limits.
/// So a busy chain is not sent every batch several times.
const PATIENCE_FACTOR: u32 = 4;
const PATIENCE_MIN: Duration = Duration::from_millis(250);
const PATIENCE_MAX: Duration = Duration::from_secs(1);
/// A request without a reply is sent again after this time.
const REPLY_WAIT: Duration = Duration::from_secs(4);
/// After an error, a validator's backoff is a quarter of the elapsed time, within these limits.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// A retry delay up to this means a full queue, which may drain sooner. A longer one means a quota.
const FULL_QUEUE_WAIT_MAX: Duration = Duration::from_millis(100);
/// A quota may be raised meanwhile, so a validator is asked again after this time at the latest.
const QUOTA_PAUSE_MAX: Duration = Duration::from_secs(2);
/// A validator's error is cut to this length, because every item of the batch gets a copy.
const REASON_CHARS_MAX: usize = 200;

/// The height and latency that a router has seen in a chain's earlier batches.
#[derive(Debug, Clone, Copy, Default)]
pub struct BatchHistory {
    /// The highest block with verified receipts, and its epoch.
    newest: (Option<ShortId>, BlockHeight),
    usual_time: Duration,
}

/// A request to one validator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ask {
    /// Send `SubmitProved`, with this height as its `watch_above`.
    Submit(Option<BlockHeight>),
    /// Send `ConfirmBatch` for the batch at this position.
    Confirm(Position),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Send this to the validator, and poll again.
    Send(u16, Ask),
    /// Poll again after a reply or a change of the view, and at this time at the latest.
    WaitUntil(Duration),
    Finish(Result<Submitted, RouterError>),
}

/// One batch without a result. All times count from its start.
#[derive(Debug)]
pub struct Submission {
    batch: Arc<Batch>,
    /// The batch's hash and signature, computed when the first confirmation needs them.
    identity: Option<(Hash, Signature)>,
    before: BatchHistory,
    time_limit: Duration,
    first_asked: Option<u16>,
    watch_at: Duration,
    /// When a validator may next get the batch (`None`), or the question about a position.
    due: BTreeMap<(u16, Option<Position>), Duration>,
    /// Proofs by the validator that sent them first, so that each validator can add only one.
    proved: BTreeMap<u16, ProvedBatch>,
    refusals: BTreeMap<u16, String>,
    last_error: Option<String>,
}

impl BatchHistory {
    /// The highest verified height. It is 0 in a new epoch, because a restore reuses heights.
    fn height(&self, view: ChainView<'_>) -> BlockHeight {
        let (epoch, height) = self.newest;
        if epoch == view.committee.epochs.present() { height } else { BlockHeight::new(0) }
    }
}

impl Submission {
    #[must_use]
    pub fn new(batch: Arc<Batch>, before: BatchHistory, time_limit: Duration) -> Self {
        Self {
            batch,
            identity: None,
            before,
            time_limit,
            first_asked: None,
            watch_at: (before.usual_time * PATIENCE_FACTOR).clamp(PATIENCE_MIN, PATIENCE_MAX),
            due: BTreeMap::new(),
            proved: BTreeMap::new(),
            refusals: BTreeMap::new(),
            last_error: None,
        }
    }

    pub fn poll(&mut self, view: ChainView<'_>, history: &mut BatchHistory, now: Duration) -> Step {
        if let Some(submitted) = self.take_believed(view, history, now) {
            return Step::Finish(Ok(submitted));
        }
        if let Some(reason) = self.common_refusal(view) {
            return Step::Finish(Err(RouterError::NotFinal(Box::new(NotFinal::Batch(reason)))));
        }
        if now >= self.time_limit {
            return Step::Finish(Err(self.timeout_error(view)));
        }
        self.first_asked = self.first_asked.or(view.leader);
        if view.leader.is_none() || view.leader != self.first_asked {
            self.watch_at = Duration::ZERO;
        }
        let is_watched = now >= self.watch_at;
        let mut next = if is_watched { self.time_limit } else { self.watch_at };
        for (validator, position) in self.wanted(view, is_watched) {
            let due = self.due.entry((validator, position)).or_default();
            if *due <= now {
                *due = now + REPLY_WAIT;
                let submit = Ask::Submit(is_watched.then(|| self.before.height(view)));
                return Step::Send(validator, position.map_or(submit, Ask::Confirm));
            }
            next = next.min(*due);
        }
        Step::WaitUntil(next)
    }

    /// Takes a validator's reply. Pass a failure of the connection as [`NodeError::Unavailable`].
    ///
    /// # Errors
    /// [`ReplyError`], for the caller's log. The submission goes on.
    pub fn handle_reply(
        &mut self,
        (validator, ask): (u16, Ask),
        reply: NodeReply,
        view: ChainView<'_>,
        now: Duration,
    ) -> Result<(), ReplyError> {
        let position = if let Ask::Confirm(position) = ask { Some(position) } else { None };
        self.due.insert((validator, position), now + pause_after(&reply, now));
        let checked = match (reply, position) {
            (NodeReply::Proved(proof), None) => self.take_proof(validator, *proof, view),
            (NodeReply::BatchConfirmed(told), Some(first)) => {
                self.take_confirmation(validator, first, &told, view)
            }
            (NodeReply::Error(error), _) => {
                self.take_error(validator, ask, &error);
                Ok(())
            }
            _ => Err(ReplyError::OtherKind),
        };
        checked.inspect_err(|error| {
            self.watch_at = Duration::ZERO;
            self.last_error = Some(format!("validator {validator}: {error}"));
        })
    }

    fn take_proof(
        &mut self,
        validator: u16,
        proof: ProvedReceipts,
        view: ChainView<'_>,
    ) -> Result<(), ReplyError> {
        let above = self.before.height(view);
        let new = ProvedBatch::verify((validator, proof), &self.batch, above, view)?;
        self.refusals.remove(&validator);
        match self.proved.values_mut().find(|it| (it.first, it.header) == (new.first, new.header)) {
            Some(known) => known.witnesses.extend(new.witnesses),
            None => _ = self.proved.entry(validator).or_insert(new),
        }
        Ok(())
    }

    fn take_confirmation(
        &mut self,
        validator: u16,
        first: Position,
        told: &BatchConfirmation,
        view: ChainView<'_>,
    ) -> Result<(), ReplyError> {
        let identity = || (self.batch.signing_hash(view.cluster), self.batch.signature);
        let identity = *self.identity.get_or_insert_with(identity);
        if self
            .proved
            .values_mut()
            .any(|it| it.first == first && it.confirm(validator, told, identity))
        {
            return Ok(());
        }
        self.due.insert((validator, Some(first)), Duration::MAX);
        Err(ReplyError::Disputed(first))
    }

    fn take_error(&mut self, validator: u16, ask: Ask, error: &NodeError) {
        let reason: String = error.to_string().chars().take(REASON_CHARS_MAX).collect();
        self.last_error = Some(format!("validator {validator}: {reason}"));
        if matches!(ask, Ask::Confirm(_)) {
            return;
        }
        self.refusals.remove(&validator);
        match error {
            NodeError::Overloaded { .. } => return,
            NodeError::Refused(_) | NodeError::RefusedFor(_) | NodeError::Forbidden(_) => {
                self.refusals.insert(validator, reason);
            }
            // A retry at this validator would take as long, and fail again.
            NodeError::NotCompared => _ = self.due.insert((validator, None), Duration::MAX),
            NodeError::NotLeader { .. }
            | NodeError::UnknownChain(_)
            | NodeError::Unavailable(_)
            | NodeError::OutcomeUnknown => {}
        }
        self.watch_at = Duration::ZERO;
    }

    /// The requests that could help now, as keys of `due`.
    fn wanted(&self, view: ChainView<'_>, is_watched: bool) -> Vec<(u16, Option<Position>)> {
        let mut wanted = Vec::new();
        for proved in self.proved.values() {
            wanted.extend(proved.awaited(view).into_iter().map(|it| (it, Some(proved.first))));
        }
        if self.proved.values().all(|it| it.agreed(view.committee).is_none()) {
            let has_it = |it: &u16| self.proved.values().any(|of| of.witnesses.contains_key(it));
            let asked =
                if is_watched { &view.committee.numbers[..] } else { view.leader.as_slice() };
            wanted.extend(asked.iter().filter(|it| !has_it(it)).map(|it| (*it, None)));
        }
        wanted
    }

    fn take_believed(
        &mut self,
        view: ChainView<'_>,
        history: &mut BatchHistory,
        now: Duration,
    ) -> Option<Submitted> {
        let prover = *self.proved.iter().find(|(_, it)| it.is_believed(view))?.0;
        let submitted = self.proved.remove(&prover)?.finish(view.committee);
        history.newest =
            (view.committee.epochs.present(), history.height(view).max(submitted.height));
        // Only the proposer's own replies count, so that silence cannot lengthen its timeout.
        if self.first_asked == Some(prover) {
            history.usual_time = (history.usual_time * 3 + now.min(PATIENCE_MAX)) / 4;
        }
        Some(submitted)
    }

    /// The most frequent reason, once all but f validators refuse the batch. Fewer may be liars and
    /// validators that are behind. Under Raft only the leader admits batches.
    fn common_refusal(&self, view: ChainView<'_>) -> Option<String> {
        let committee = view.committee;
        if committee.engine != EngineStage::Bft {
            return self.refusals.get(&view.leader?).cloned();
        }
        let all = || committee.numbers.iter().filter_map(|it| self.refusals.get(it));
        if all().count() + committee.witnesses() <= committee.numbers.len() {
            return None;
        }
        all().max_by_key(|reason| all().filter(|it| it == reason).count()).cloned()
    }

    fn timeout_error(&self, view: ChainView<'_>) -> RouterError {
        let agreed = self.proved.values().find(|it| it.agreed(view.committee).is_some());
        let last = match agreed.and_then(|it| it.awaited(view).pop()) {
            Some(required) => &format!("validator {required}, a required signer, has not signed"),
            None => self.last_error.as_deref().unwrap_or("too few validators have answered"),
        };
        let (chain, limit) = (view.chain, self.time_limit.as_millis());
        RouterError::OutcomeUnknown(format!("chain {chain}, time limit {limit} ms: {last}"))
    }
}

/// The backoff for one validator. Others are still asked, so a Byzantine one cannot stall the batch.
fn pause_after(reply: &NodeReply, now: Duration) -> Duration {
    let usual = (now / 4).clamp(PAUSE_MIN, PAUSE_MAX);
    let NodeReply::Error(NodeError::Overloaded { retry_after_ms }) = reply else { return usual };
    let wait = Duration::from_millis(*retry_after_ms);
    if wait > FULL_QUEUE_WAIT_MAX { wait.min(QUOTA_PAUSE_MAX) } else { usual }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_validator_is_left_alone_for_as_long_as_its_quota_says_within_a_limit() {
        let pauses = [20, 100, 700, u64::MAX].map(|retry_after_ms| {
            let reply = NodeReply::Error(NodeError::Overloaded { retry_after_ms });
            pause_after(&reply, Duration::ZERO).as_millis()
        });
        assert_eq!(pauses, [20, 20, 700, 2_000]);
    }
}
