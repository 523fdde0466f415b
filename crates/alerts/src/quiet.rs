//! After an alert, its account gets no other of that pattern for one window. So no payment is evidence of
//! the same suspicion twice.

use std::collections::{BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};
use tributary_types::{AccountId, BlockHeight, ChainId, TimeMs};

use crate::alert::Pattern;

/// Beyond this, the oldest ends early, and its account can get a second alert.
pub const QUIET_MAX: usize = 50_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quiet {
    pub pattern: Pattern,
    pub account: AccountId,
    pub until: TimeMs,
    /// The block that has raised the alert.
    pub block: (ChainId, BlockHeight),
}

#[derive(Default)]
pub(crate) struct QuietAccounts {
    /// Oldest first.
    pub(crate) all: VecDeque<Quiet>,
    keys: BTreeSet<(AccountId, Pattern)>,
}

impl QuietAccounts {
    pub(crate) fn has(&self, account: AccountId, pattern: Pattern) -> bool {
        self.keys.contains(&(account, pattern))
    }

    pub(crate) fn add(&mut self, quiet: Quiet) {
        if self.keys.insert((quiet.account, quiet.pattern)) {
            self.all.push_back(quiet);
        }
    }

    pub(crate) fn advance(&mut self, now: TimeMs) {
        while let Some(oldest) =
            self.all.front().filter(|it| it.until <= now || self.all.len() > QUIET_MAX)
        {
            self.keys.remove(&(oldest.account, oldest.pattern));
            self.all.pop_front();
        }
    }
}
