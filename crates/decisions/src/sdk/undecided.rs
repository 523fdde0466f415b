//! Keeps track of which items of a submission still need a definite answer.
//!
//! Each round submits the undecided items in the order given. On one chain, a router never executes
//! an item if it left an earlier one of the same payer undecided. Together this keeps the order of
//! each payer's payments over any number of rounds.
//!
//! A chain whose clock is behind refuses an id as `from_future` although its time has come. The
//! chain catches up, so the item stays undecided and is submitted again.
//!
//! Some refusals are final for the id, because the chain remembers them ([`is_remembered`]). Any
//! other refusal is about one submission only: the id stays free, and an earlier or later
//! submission can still execute.

mod results;

use tributary_ledger::is_remembered;
use tributary_types::{OutcomeCode, TimeMs};
use tributary_wire::receipts::NotFinal;
use tributary_wire::router::{Outcome, RouterError};

use self::results::OVERLOADED;
pub use self::results::{ItemError, ItemFailure, ItemResult, ResultWithCause, without_causes};

/// How long to wait for a chain whose clock is behind, in ms.
const CLOCK_RETRY_MS: u64 = 200;

/// A round failed as a whole, so it decided no item.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RoundFailure {
    /// No item was executed.
    NotExecuted(String),
    /// Items may have been executed.
    Unknown(String),
}

/// The items of one submission.
#[derive(Debug, Clone)]
pub struct Undecided {
    /// The time in each item's id.
    times: Vec<TimeMs>,
    items: Vec<Item>,
    /// All items before this index are decided.
    first_open: usize,
    /// See [`Undecided::refused_in_doubt`].
    refused_in_doubt: Vec<(usize, OutcomeCode)>,
    /// The last round's `no_headroom` refusals, to be retried. `None` if they are not retried.
    postponed: Option<Vec<(usize, Outcome)>>,
    remembered: usize,
}

#[derive(Debug, Clone)]
enum Item {
    Open {
        attempts: u32,
        last: Option<String>,
        may_have_executed: bool,
        /// The result if no later attempt gets an outcome: a refusal that left the id free. Boxed
        /// because it is rare.
        fallback: Option<Box<Outcome>>,
        /// The temporary cause for which the last attempt was refused.
        temporary_cause: Option<Box<NotFinal>>,
    },
    Decided(ResultWithCause),
}

impl Item {
    #[inline]
    fn into_result(self) -> ResultWithCause {
        match self {
            Self::Decided(result) => result,
            Self::Open { fallback: Some(refused), may_have_executed: false, .. } => Ok(*refused),
            Self::Open { attempts, last, may_have_executed, temporary_cause, .. } => {
                let last = last.unwrap_or_else(|| "never sent".to_owned());
                let error = ItemError::Unanswered { attempts, last, may_have_executed };
                Err(ItemFailure { error, passing_cause: temporary_cause })
            }
        }
    }

    /// Makes a decided item undecided again if it can still execute, because its whole batch is
    /// submitted again. If that gets no outcome, the one so far stands.
    fn reopen(&mut self) {
        if let Self::Decided(Ok(outcome)) = self
            && !is_remembered(outcome.receipt.code)
        {
            let (last, fallback) = (outcome.receipt.code.to_string(), Some(Box::new(*outcome)));
            *self = Self::Open {
                attempts: 1,
                last: Some(last),
                may_have_executed: false,
                fallback,
                temporary_cause: None,
            };
        }
    }
}

impl Undecided {
    /// `times` has the time in each item's id.
    #[must_use]
    pub fn new(times: Vec<TimeMs>) -> Self {
        let open = Item::Open {
            attempts: 0,
            last: None,
            may_have_executed: false,
            fallback: None,
            temporary_cause: None,
        };
        Self {
            items: vec![open; times.len()],
            times,
            first_open: 0,
            refused_in_doubt: Vec::new(),
            postponed: None,
            remembered: 0,
        }
    }

    /// Leaves items that lack headroom undecided, for [`HeadroomWait`](super::headroom::HeadroomWait).
    #[must_use]
    pub fn waiting_for_headroom(self) -> Self {
        Self { postponed: Some(Vec::new()), ..self }
    }

    /// The items of the next round: the first `limit` undecided ones. Without a limit, these are
    /// all items as long as any is undecided, because a signed batch cannot be divided.
    pub fn poll_round(&mut self, limit: Option<usize>) -> Vec<usize> {
        let decided = |item: &Item| matches!(item, Item::Decided(_));
        while self.items.get(self.first_open).is_some_and(decided) {
            self.first_open += 1;
        }
        let count = self.items.len();
        match limit {
            None if self.first_open < count => {
                self.items.iter_mut().for_each(Item::reopen);
                (0..count).collect()
            }
            None => Vec::new(),
            Some(limit) => {
                let open = (self.first_open..count).filter(|index| !decided(&self.items[*index]));
                open.take(limit).collect()
            }
        }
    }

    /// Records the answers to a round. `now` is the wall clock. If any item must be submitted
    /// again, returns how long to wait before that, in ms.
    pub fn handle_answers(
        &mut self,
        round: &[usize],
        answers: impl IntoIterator<Item = Result<Outcome, RouterError>>,
        now: TimeMs,
    ) -> Option<u64> {
        let mut wait_ms = None;
        for (index, answer) in round.iter().zip(answers) {
            match answer {
                _ if matches!(self.items[*index], Item::Decided(_)) => {}
                Ok(outcome) if self.is_chain_clock_behind(*index, &outcome, now) => {
                    self.repeat_after(*index, outcome, "the chain's time is behind");
                    wait_ms = wait_ms.max(Some(CLOCK_RETRY_MS));
                }
                Ok(outcome) => match (outcome.receipt.code, &mut self.postponed) {
                    (code @ OutcomeCode::NoHeadroom, Some(postponed)) => {
                        postponed.push((*index, outcome));
                        self.repeat_after(*index, outcome, code.as_str());
                    }
                    _ => self.decide(*index, outcome),
                },
                Err(error) => wait_ms = wait_ms.max(self.record_error(*index, error, now)),
            }
        }
        wait_ms
    }

    /// Records that a round failed as a whole.
    pub fn handle_failure(&mut self, round: &[usize], failure: &RoundFailure) {
        let (text, unknown) = match failure {
            RoundFailure::NotExecuted(text) => (text, false),
            RoundFailure::Unknown(text) => (text, true),
        };
        for index in round {
            self.leave_open(*index, text.clone(), unknown);
        }
    }

    /// The items that end as [`ItemError::Unanswered`] although their last attempt was refused,
    /// because an earlier one may have executed. Each comes with the code of that refusal.
    #[must_use]
    pub fn refused_in_doubt(&self) -> &[(usize, OutcomeCode)] {
        &self.refused_in_doubt
    }

    /// The result of every item. Undecided ones are [`ItemError::Unanswered`].
    pub fn finish(self) -> Vec<ItemResult> {
        without_causes(self.finish_with_causes())
    }

    /// As [`Undecided::finish`], but errors include their temporary cause.
    pub fn finish_with_causes(self) -> Vec<ResultWithCause> {
        self.items.into_iter().map(Item::into_result).collect()
    }

    pub(super) fn take_postponed(&mut self) -> Vec<(usize, Outcome)> {
        self.postponed.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// How many items have an outcome that their chain remembers.
    pub(super) const fn remembered(&self) -> usize {
        self.remembered
    }

    #[inline]
    pub(super) fn decide(&mut self, index: usize, outcome: Outcome) {
        let decided = self.result_of(index, outcome);
        if decided.is_err() {
            self.refused_in_doubt.push((index, outcome.receipt.code));
        }
        self.remembered += usize::from(is_remembered(outcome.receipt.code));
        self.items[index] = Item::Decided(decided);
    }

    /// Whether an item was refused only because the chain's clock is behind.
    fn is_chain_clock_behind(&self, index: usize, outcome: &Outcome, now: TimeMs) -> bool {
        outcome.receipt.code == OutcomeCode::FromFuture && self.times[index] <= now
    }

    /// Leaves an item undecided after a temporary refusal, so that it is retried.
    fn repeat_after(&mut self, index: usize, refused: Outcome, reason: &str) {
        self.leave_open(index, reason.to_owned(), false);
        if let Item::Open { fallback, .. } = &mut self.items[index] {
            *fallback = Some(Box::new(refused));
        }
    }

    /// Records the error for an item. If the item must be submitted again, returns how long to wait
    /// before that, in ms.
    fn record_error(&mut self, index: usize, error: RouterError, now: TimeMs) -> Option<u64> {
        match error {
            RouterError::Overloaded { retry_after_ms } => {
                self.leave_open(index, OVERLOADED.to_owned(), false);
                return Some(retry_after_ms);
            }
            RouterError::OutcomeUnknown(reason) => {
                self.leave_open(index, reason, true);
                return Some(0);
            }
            RouterError::NotFinal(ref cause) => {
                self.leave_open(index, error.to_string(), true);
                if let Item::Open { temporary_cause, .. } = &mut self.items[index] {
                    *temporary_cause = Some(cause.clone());
                }
                match (&**cause, &mut self.postponed) {
                    (NotFinal::Receipt(it), Some(postponed))
                        if it.receipt.code == OutcomeCode::NoHeadroom =>
                    {
                        postponed.push((index, *it));
                    }
                    (NotFinal::Receipt(it), _) => {
                        match self.is_chain_clock_behind(index, it, now) {
                            true => return Some(CLOCK_RETRY_MS),
                            false => self.decide(index, *it),
                        }
                    }
                    (NotFinal::Batch(_), _) => {
                        self.items[index] = Item::Decided(self.items[index].clone().into_result());
                    }
                }
            }
            // This router does not know a chain that an earlier attempt may have reached.
            RouterError::Malformed { field, rule }
                if field == "chain"
                    && matches!(self.items[index], Item::Open { may_have_executed: true, .. }) =>
            {
                self.items[index] = Item::Decided(Err(self.refusal_error(index, rule).into()));
            }
            RouterError::Malformed { field, rule } => {
                self.items[index] = Item::Decided(Err(ItemError::Malformed { field, rule }.into()));
            }
            RouterError::Refused(reason) if RouterError::is_unsigned_reason(&reason) => {
                self.leave_open(index, reason, false);
                return Some(0);
            }
            RouterError::Refused(reason) => {
                self.items[index] = Item::Decided(Err(self.refusal_error(index, reason).into()));
            }
            RouterError::RefusedFor(cause) => {
                let reason = cause.to_string();
                self.items[index] = Item::Decided(Err(self.refusal_error(index, reason).into()));
            }
        }
        None
    }

    /// The result for an item with this outcome. The item is unanswered if the outcome is a refusal
    /// that leaves the id free, and an earlier attempt may have executed or can still execute.
    fn result_of(&self, index: usize, outcome: Outcome) -> ResultWithCause {
        if let item @ Item::Open { temporary_cause: Some(cause), .. } = &self.items[index]
            && **cause == NotFinal::Receipt(outcome)
        {
            return item.clone().into_result();
        }
        let code = outcome.receipt.code;
        // After these, no attempt can execute any more. After `expired`, an earlier one may have
        // executed: callers ask for the payment's status.
        let is_over =
            matches!(code, OutcomeCode::Expired | OutcomeCode::IdReused | OutcomeCode::Malformed);
        if is_remembered(code) || is_over {
            return Ok(outcome);
        }
        match self.refusal_error(index, code.to_string()) {
            ItemError::Refused(_) => Ok(outcome),
            error => Err(error.into()),
        }
    }

    /// The error for an item whose last attempt was refused. An earlier attempt may have been
    /// executed all the same.
    fn refusal_error(&self, index: usize, reason: String) -> ItemError {
        match self.items[index] {
            Item::Open { attempts, may_have_executed: true, .. } => ItemError::Unanswered {
                attempts: attempts + 1,
                last: format!("refused: {reason}"),
                may_have_executed: true,
            },
            _ => ItemError::Refused(reason),
        }
    }

    fn leave_open(&mut self, index: usize, reason: String, unknown: bool) {
        if let Item::Open { attempts, last, may_have_executed, temporary_cause, .. } =
            &mut self.items[index]
        {
            *temporary_cause = None;
            *attempts += 1;
            *last = Some(reason);
            *may_have_executed |= unknown;
        }
    }
}

#[cfg(test)]
mod tests {
    use tributary_wire::RefusalCause;

    use super::*;
    use tributary_types::{Amount, BlockHeight, ChainId, Position, Receipt};

    /// The wall clock at every answer in these tests.
    const NOW: TimeMs = TimeMs::new(1_000);

    /// `count` items with ids that are not ahead of the wall clock.
    fn undecided(count: usize) -> Undecided {
        Undecided::new(vec![NOW; count])
    }

    fn outcome() -> Outcome {
        outcome_of(OutcomeCode::Committed)
    }

    fn outcome_of(code: OutcomeCode) -> Outcome {
        let receipt = Receipt::refused(code, Amount::ZERO);
        let position = Position::new(BlockHeight::new(1), 0).unwrap();
        Outcome { chain: ChainId::new(1), position, receipt }
    }

    fn overloaded(retry_after_ms: u64) -> Result<Outcome, RouterError> {
        Err(RouterError::Overloaded { retry_after_ms })
    }

    #[test]
    fn undecided_items_are_submitted_again_first_and_in_order() {
        let mut items = undecided(5);
        assert_eq!(items.poll_round(Some(3)), [0, 1, 2]);
        let wait = items.handle_answers(
            &[0, 1, 2],
            vec![Ok(outcome()), overloaded(7), overloaded(3)],
            NOW,
        );
        assert_eq!(wait, Some(7));
        assert_eq!(items.poll_round(Some(3)), [1, 2, 3]);
        let answers = vec![Ok(outcome()), Ok(outcome()), Ok(outcome())];
        assert_eq!(items.handle_answers(&[1, 2, 3], answers, NOW), None);
        assert_eq!(items.poll_round(Some(3)), [4]);
    }

    #[test]
    fn a_batch_is_repeated_whole_until_every_item_is_decided() {
        let mut items = undecided(2);
        assert_eq!(items.poll_round(None), [0, 1]);
        assert_eq!(items.handle_answers(&[0, 1], vec![Ok(outcome()), overloaded(1)], NOW), Some(1));
        assert_eq!(items.poll_round(None), [0, 1]);
        assert_eq!(items.handle_answers(&[0, 1], vec![Ok(outcome()), Ok(outcome())], NOW), None);
        assert_eq!(items.poll_round(None), Vec::<usize>::new());
    }

    #[test]
    fn only_a_routers_refusal_counts_as_overloaded() {
        let mut items = undecided(3);
        items.handle_failure(&[1], &RoundFailure::Unknown("disconnected".into()));
        items.handle_answers(&[0, 1], vec![overloaded(1), overloaded(1)], NOW);
        items.handle_failure(&[2], &RoundFailure::NotExecuted("no host overloaded.example".into()));
        let found: Vec<_> =
            items.finish().into_iter().map(|it| it.unwrap_err().is_overloaded()).collect();
        assert_eq!(found, [true, false, false]);
    }

    #[test]
    fn malformed_and_refused_items_are_decided() {
        let malformed = RouterError::Malformed { field: "id".into(), rule: "no UUIDv7".into() };
        let mut items = undecided(2);
        let answers = vec![Err(malformed), Err(RouterError::Refused("no".into()))];
        assert_eq!(items.handle_answers(&[0, 1], answers, NOW), None);
        assert_eq!(items.poll_round(Some(2)), Vec::<usize>::new());
        assert!(matches!(items.finish()[0], Err(ItemError::Malformed { .. })));
    }

    #[test]
    fn later_rounds_do_not_change_that_an_item_may_have_executed() {
        let mut items = undecided(1);
        items.handle_failure(&[0], &RoundFailure::Unknown("disconnected".into()));
        items.handle_failure(&[0], &RoundFailure::NotExecuted("no router".into()));
        let expected = ItemError::Unanswered {
            attempts: 2,
            last: "no router".into(),
            may_have_executed: true,
        };
        assert_eq!(items.finish(), [Err(expected)]);
    }

    #[test]
    fn a_refused_request_does_not_decide_an_earlier_lost_attempt() {
        let mut items = undecided(1);
        items.handle_failure(&[0], &RoundFailure::Unknown("disconnected".into()));
        assert_eq!(
            items.handle_answers(&[0], vec![Err(RouterError::Refused("key".into()))], NOW),
            None
        );
        assert_eq!(items.poll_round(Some(1)), Vec::<usize>::new());
        let result = items.finish().remove(0);
        assert!(matches!(result, Err(ItemError::Unanswered { may_have_executed: true, .. })));
    }

    #[test]
    fn a_refusal_that_leaves_the_id_free_does_not_decide_a_lost_attempt() {
        for (code, is_final) in [
            (OutcomeCode::LimitReached, false),
            (OutcomeCode::InsufficientFunds, true),
            (OutcomeCode::Expired, true),
        ] {
            let mut items = undecided(1);
            items.handle_failure(&[0], &RoundFailure::Unknown("disconnected".into()));
            assert_eq!(items.handle_answers(&[0], vec![Ok(outcome_of(code))], NOW), None);
            assert_eq!(items.finish()[0].is_ok(), is_final, "{code}");
        }
    }

    #[test]
    fn a_refusal_means_the_same_with_a_cause_and_as_text() {
        let typed = RouterError::RefusedFor(RefusalCause::Denied("no right".into()));
        let text = RouterError::Refused("denied: no right".into());
        for was_lost in [false, true] {
            let [typed, text] = [&typed, &text].map(|error| {
                let mut items = undecided(1);
                if was_lost {
                    items.handle_failure(&[0], &RoundFailure::Unknown("disconnected".into()));
                }
                items.handle_answers(&[0], vec![Err(error.clone())], NOW);
                items.finish().remove(0)
            });
            assert_eq!(typed, text);
            assert_eq!(matches!(typed, Err(ItemError::Refused(_))), !was_lost);
        }
    }

    #[test]
    fn a_committed_item_of_a_batch_stays_so_if_the_repetition_fails() {
        let early = || Ok(outcome_of(OutcomeCode::FromFuture));
        let mut items = undecided(3);
        let limit = || Ok(outcome_of(OutcomeCode::LimitReached));
        let round = items.poll_round(None);
        items.handle_answers(&round, vec![Ok(outcome()), early(), limit()], NOW);
        let mut lost = items.clone();
        let refused = vec![Err(RouterError::Refused("key".into())); 3];
        let round = items.poll_round(None);
        items.handle_answers(&round, refused, NOW);
        let results = items.finish();
        assert_eq!(results[0], Ok(outcome()));
        assert!(results[1..].iter().all(|it| matches!(it, Err(ItemError::Refused(_)))));
        let round = lost.poll_round(None);
        lost.handle_failure(&round, &RoundFailure::Unknown("disconnected".into()));
        let results = lost.finish();
        assert_eq!(results[0], Ok(outcome()));
        let may_have_executed = |it: &ItemResult| {
            matches!(it, Err(ItemError::Unanswered { may_have_executed: true, .. }))
        };
        assert!(results[1..].iter().all(may_have_executed), "{results:?}");
    }

    #[test]
    fn items_without_an_answer_stay_undecided() {
        let mut items = undecided(2);
        assert_eq!(items.handle_answers(&[0, 1], vec![Ok(outcome())], NOW), None);
        assert_eq!(items.poll_round(Some(2)), [1]);
    }

    #[test]
    fn an_item_is_repeated_if_the_clock_of_its_chain_is_behind() {
        let early = || outcome_of(OutcomeCode::FromFuture);
        let mut items = undecided(2);
        let wait = items.handle_answers(&[0, 1], vec![Ok(early()), Ok(outcome())], NOW);
        assert_eq!(wait, Some(CLOCK_RETRY_MS));
        assert_eq!(items.poll_round(Some(2)), [0]);
        assert_eq!(items.handle_answers(&[0], vec![Ok(early())], NOW), Some(CLOCK_RETRY_MS));
        let mut given_up = items.clone();
        assert_eq!(items.handle_answers(&[0], vec![Ok(outcome())], NOW), None);
        assert_eq!(items.finish(), [Ok(outcome()), Ok(outcome())]);
        assert_eq!(given_up.clone().finish()[0], Ok(early()), "nothing was done");
        given_up.handle_failure(&[0], &RoundFailure::Unknown("disconnected".into()));
        let result = given_up.finish().remove(0);
        assert!(matches!(result, Err(ItemError::Unanswered { may_have_executed: true, .. })));
    }

    #[test]
    fn an_id_ahead_of_the_wall_clock_is_refused() {
        let mut items = Undecided::new(vec![NOW.plus_ms(1)]);
        let refused = outcome_of(OutcomeCode::FromFuture);
        assert_eq!(items.handle_answers(&[0], vec![Ok(refused)], NOW), None);
        assert_eq!(items.finish(), [Ok(refused)]);
    }
}
