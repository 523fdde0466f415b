//! Reads all sealed pages before a validator leaves.
//!
//! Damage to a page shows only when it is read, and the validator that leaves may have the last good copy.

use std::collections::BTreeSet;

use tributary_ledger::sealed::{LogId, SealedInfo};

use crate::effect::Effect;
use crate::replica::Replica;
use crate::sealed::SealedJob;

/// Most pages of one [`SealedJob::Check`].
const CHECKED_PAGES_MAX: usize = 256;

/// One pass over the pages that were on disk when it began.
#[derive(Debug)]
pub(crate) struct SealedCheck {
    /// The revision of the validators that it is for.
    revision: u64,
    /// The number and the pages of the current job. No pages once the pass is complete.
    job: (u64, Vec<SealedInfo>),
    rest: Vec<SealedInfo>,
}

impl Replica {
    /// Whether the open change waits for this replica's check. Begins that check if it is due.
    pub(crate) fn awaits_sealed_check(&mut self) -> bool {
        let (ledger, validators) = (&self.ledger, self.ledger.validators());
        let leaving = validators.change.filter(|it| it.add.is_none()).and_then(|it| it.remove);
        if validators.is_decided || leaving.is_none_or(|it| it == self.config.validator) {
            return false;
        }
        if self.sealed.is_installing() {
            return true;
        }
        let revision = validators.revision;
        match self.sealed.check.as_mut().filter(|it| it.revision == revision) {
            None => {
                let resident: BTreeSet<_> = ledger.resident_sealed().map(|it| it.0.id).collect();
                let pages = LogId::ALL.into_iter().flat_map(|log| ledger.sealed_pages(log));
                let rest = pages.filter(|it| !resident.contains(&it.id)).collect();
                self.sealed.check = Some(SealedCheck { revision, job: (0, Vec::new()), rest });
                self.check_next_sealed();
            }
            // The job may wait for a page that has expired, and that no peer has any more.
            Some(check) if check.job.1.iter().any(|it| !ledger.has_sealed(it.id)) => {
                check.rest.append(&mut check.job.1);
                self.check_next_sealed();
            }
            Some(_) => {}
        }
        self.sealed.check.as_ref().is_some_and(|it| !it.job.1.is_empty())
    }

    /// Goes on with the check, if this is the number of its current job.
    pub(crate) fn sealed_are_checked(&mut self, number: u64) {
        let revision = self.ledger.validators().revision;
        self.sealed.check.take_if(|it| it.revision != revision);
        if self.sealed.check.as_ref().is_some_and(|it| it.job.0 == number) {
            self.check_next_sealed();
        }
    }

    fn check_next_sealed(&mut self) {
        let number = self.sealed.next_job();
        let Some(check) = &mut self.sealed.check else { return };
        let rest = std::iter::from_fn(|| check.rest.pop());
        let kept = rest.filter(|it| self.ledger.has_sealed(it.id));
        let pages: Vec<_> = kept.take(CHECKED_PAGES_MAX).collect();
        check.job = (number, pages.clone());
        if !pages.is_empty() {
            self.emit(Effect::Sealed(SealedJob::Check { number, pages }));
        }
    }
}
