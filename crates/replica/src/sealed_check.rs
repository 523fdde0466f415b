//! Reads all sealed pages before a validator leaves.
//!
//! Damage to a page shows only when it is read, and the validator that leaves may have the last good copy.

use tributary_ledger::sealed::{LogId, SealedId, SealedInfo};

use crate::effect::Effect;
use crate::replica::Replica;
use crate::sealed::SealedJob;

/// Most pages of one [`SealedJob::Check`].
const CHECKED_PAGES_MAX: usize = 256;
/// A job is given up after this long. Otherwise a dead or hostile validator with the last copy of a
/// page could never be removed.
const CHECK_WAIT_MS_MAX: u64 = 600_000;

/// One pass over the pages that were on disk when it began.
#[derive(Debug, Default)]
pub(crate) struct SealedCheck {
    job: u64,
    job_began_at_ms: u64,
    /// The pages of that job. Empty once the pass is complete.
    pages: Vec<SealedInfo>,
    rest: Vec<SealedInfo>,
}

impl Replica {
    /// Whether the open change waits for this replica's check. Begins that check if it is due.
    pub(crate) fn awaits_sealed_check(&mut self) -> bool {
        let (ledger, validators, now_ms) = (&self.ledger, self.ledger.validators(), self.now_ms());
        let leaving = validators.change.filter(|it| it.add.is_none()).and_then(|it| it.remove);
        if validators.is_decided || leaving.is_none_or(|it| it == self.config.validator) {
            return false;
        }
        if self.sealed.is_installing() {
            return true;
        }
        match &mut self.sealed.check {
            None => {
                let released = |log| ledger.released_sealed(SealedId { log, number: 0 });
                let rest = LogId::ALL.into_iter().flat_map(released).collect();
                self.sealed.check = Some(SealedCheck { rest, ..SealedCheck::default() });
            }
            Some(check) if check.pages.is_empty() => return false,
            Some(check) if now_ms >= check.job_began_at_ms.saturating_add(CHECK_WAIT_MS_MAX) => {}
            Some(check) if check.pages.iter().all(|it| ledger.has_sealed(it.id)) => return true,
            // The job may wait for a page that has expired, and that no peer has any more.
            Some(check) if check.pages.iter().any(|it| ledger.has_sealed(it.id)) => {
                check.pages.retain(|it| ledger.has_sealed(it.id));
                let (pages, number) = (check.pages.clone(), self.sealed.next_job());
                self.sealed.check.iter_mut().for_each(|it| it.job = number);
                self.emit(Effect::Sealed(SealedJob::Check { number, pages }));
                return true;
            }
            Some(_) => {}
        }
        self.check_next_sealed();
        self.sealed.check.as_ref().is_some_and(|it| !it.pages.is_empty())
    }

    /// Goes on with the check, if this is the number of its current job.
    pub(crate) fn sealed_are_checked(&mut self, number: u64) {
        if let Some(check) = self.sealed.check.as_mut().filter(|it| it.job == number) {
            check.pages.clear();
            self.check_next_sealed();
        }
    }

    /// The change was decided or aborted.
    pub(crate) fn end_sealed_check(&mut self) {
        if let Some(check) = &mut self.sealed.check {
            check.rest.clear();
            self.check_next_sealed();
            self.sealed.check = None;
        }
    }

    fn check_next_sealed(&mut self) {
        let Some(mut check) = self.sealed.check.take() else { return };
        let rest = std::iter::from_fn(|| check.rest.pop());
        let kept = rest.filter(|it| self.ledger.has_sealed(it.id));
        let pages: Vec<_> = kept.take(CHECKED_PAGES_MAX).collect();
        // An empty job ends an unfinished one.
        if !pages.is_empty() || !check.pages.is_empty() {
            (check.job, check.job_began_at_ms) = (self.sealed.next_job(), self.now_ms());
            check.pages.clone_from(&pages);
            self.emit(Effect::Sealed(SealedJob::Check { number: check.job, pages }));
        }
        self.sealed.check = Some(check);
    }
}
