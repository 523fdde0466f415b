//! What a member's observer tells of itself: its metrics, and why it is not ready.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use metrics::{counter, gauge};
use tributary_client::{Payment, TimeMs, wall_clock};
use tributary_service::observe::Readiness;
use tributary_warehouse::Summary;

use super::alarms::Alarms;
use super::check::Check;

/// Every metric, with its meaning.
#[rustfmt::skip]
pub(super) const HELP: &[(&str, &str)] = &[
    ("tributary_member_alarms", "Accounts whose movements have differed from their proved balances."),
    ("tributary_member_checks_total", "Comparisons of an account's movements with its proved balance."),
    ("tributary_member_passes_total", "Passes in which every account of the member was checked."),
    ("tributary_member_accounts", "Accounts of the member that its observer knows."),
    ("tributary_member_waiting_checks", "Checks that are due, and wait for their turn."),
    ("tributary_member_height", "The last block of each chain whose events the member's warehouse has."),
    ("tributary_member_complete_timestamp_seconds", "The member's warehouse has all events up to this Unix time."),
    ("tributary_member_failures_total", "Failures of the router or the store. Each is tried again."),
];

/// The observer is not ready if it has not had all events, or not checked, for so long.
const BEHIND_MAX: Duration = Duration::from_secs(30);
const UNCHECKED_MAX: Duration = Duration::from_secs(60);
/// A transfer without a decision excuses a difference of its amount, so it must not stay unnoticed.
const UNDECIDED_MS_MAX: u64 = 600_000;

pub(super) struct Health {
    alarms: Mutex<Alarms>,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    /// When it last had all events, and what has failed since.
    current: Option<Instant>,
    failure: Option<String>,
    /// When no check was left undecided, and what has failed since.
    checked: Option<Instant>,
    check_failure: Option<String>,
    oldest_transfer: Option<(TimeMs, Payment)>,
}

impl Health {
    pub(super) fn new(alarms: Alarms) -> Self {
        gauge!("tributary_member_alarms").set(alarms.count() as f64);
        counter!("tributary_member_checks_total").increment(0);
        counter!("tributary_member_passes_total").increment(0);
        counter!("tributary_member_failures_total").increment(0);
        Self { alarms: Mutex::new(alarms), progress: Mutex::default() }
    }

    /// `oldest_transfer` is under way to a customer of the member.
    pub(super) fn note_current(&self, oldest_transfer: Option<(TimeMs, Payment)>) {
        let mut progress = locked(&self.progress);
        (progress.current, progress.failure) = (Some(Instant::now()), None);
        progress.oldest_transfer = oldest_transfer;
    }

    pub(super) fn note_failure(&self, failure: String) {
        counter!("tributary_member_failures_total").increment(1);
        locked(&self.progress).failure = Some(failure);
    }

    /// Raises an alarm if it does not hold.
    pub(super) fn note_check(&self, check: Check) {
        if !check.holds() {
            let mut alarms = locked(&self.alarms);
            alarms.raise(check);
            gauge!("tributary_member_alarms").set(alarms.count() as f64);
        }
        counter!("tributary_member_checks_total").increment(1);
    }

    pub(super) fn note_checked(&self) {
        let mut progress = locked(&self.progress);
        (progress.checked, progress.check_failure) = (Some(Instant::now()), None);
    }

    pub(super) fn note_check_failure(&self, failure: &str) {
        locked(&self.progress).check_failure = Some(failure.to_owned());
    }

    pub(super) fn note_pass(&self) {
        counter!("tributary_member_passes_total").increment(1);
    }

    pub(super) fn note_accounts(&self, count: usize, waiting_count: usize) {
        gauge!("tributary_member_accounts").set(count as f64);
        gauge!("tributary_member_waiting_checks").set(waiting_count as f64);
    }

    pub(super) fn note_warehouse(&self, summary: &Summary, complete_until: TimeMs) {
        for (chain, head) in &summary.heads {
            let labels = [("chain", chain.to_string())];
            gauge!("tributary_member_height", &labels).set(head.height().get() as f64);
        }
        let complete = Duration::from_millis(complete_until.get());
        gauge!("tributary_member_complete_timestamp_seconds").set(complete);
    }

    pub(super) fn save_alarms(&self) {
        locked(&self.alarms).save();
    }
}

impl Readiness for Health {
    fn missing(&self) -> Vec<String> {
        let mut missing = Vec::from_iter(locked(&self.alarms).sentence());
        let progress = locked(&self.progress);
        let is_over = |last: Option<Instant>, limit| last.is_none_or(|it| it.elapsed() > limit);
        let because = |failure: &Option<String>| {
            failure.as_ref().map(|failure| format!(": {failure}")).unwrap_or_default()
        };
        if is_over(progress.current, BEHIND_MAX) {
            missing.push(format!("it lacks the newest events{}", because(&progress.failure)));
        } else if is_over(progress.checked, UNCHECKED_MAX) {
            missing.push(format!("it lacks proved balances{}", because(&progress.check_failure)));
        } else if let Some((since, Payment { id, credit, .. })) = progress.oldest_transfer
            && wall_clock().since_ms(since) > UNDECIDED_MS_MAX
        {
            let minutes = UNDECIDED_MS_MAX / 60_000;
            missing.push(format!("transfer {id} to {credit} is undecided after {minutes} minutes"));
        }
        missing
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
