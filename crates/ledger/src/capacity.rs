//! How near a chain is to each limit that refuses payments. Operators watch this.
//!
//! It is read from counters that execution keeps anyway, and changes nothing.

use std::collections::BTreeMap;

use tributary_chain::ValidatorSet;
use tributary_types::{ChainId, InstitutionId, TimeMs};

use crate::collections::expiring::{Entry, ExpiringTable};
use crate::ledger::{ChainState, Ledger};
use crate::limits::{
    EXPIRED_PER_BLOCK_MAX, IN_TRANSIT_WITH_EXCHANGES_MAX, OUTBOX_REQUESTS_MAX,
    PARTIES_OF_ALL_RECORDS_MAX, PARTIES_OF_OWNER_MAX, ROWS_MAX, SEALED_PAGES_MAX,
    SIGNED_ACCOUNTS_OF_INSTITUTION_MAX, UNANSWERED_MAX,
};
use crate::resharding::ANSWERS_OF_INSTITUTION_MAX;
use crate::sealed::{LogId, PAGE_RECORDS_MAX};
use crate::user::UserChain;
use crate::validators::Validators;

/// Nothing more fits once `used` has reached `max`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fill {
    pub used: u64,
    pub max: u64,
}

/// A table that has a limit for each institution, and one for all together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableFill {
    /// Every registered institution.
    pub institutions: Vec<(InstitutionId, Fill)>,
    pub all: Fill,
}

/// A field is `None` or empty if this kind of chain, or its version of the rules, lacks the limit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Capacity {
    pub keys: Option<TableFill>,
    /// Keys that are kept for more than 25 hours. Before version 8 they are among `keys`.
    pub references: Option<TableFill>,
    pub holds: Option<TableFill>,
    pub refunded: Option<TableFill>,
    /// Ids about which the former owners of slots were asked.
    pub moved_ids: Option<TableFill>,
    /// The parties of the documents in records, by the owner.
    pub records: Option<TableFill>,
    /// Accounts whose keys have changed since their opening.
    pub signers: Option<TableFill>,
    /// The entries in the journal of clearing.
    pub clearing_journal: Option<Fill>,
    pub accounts: Fill,
    pub merchants: Option<Fill>,
    /// Of the merchant with the longest queue. `None` too if the genesis lets no refund wait.
    pub waiting_refunds: Option<Fill>,
    /// Transfers and legs of exchanges, to all chains together. The limit refuses only exchanges.
    pub legs_in_transit: Option<Fill>,
    /// Unanswered ones, by the payee's chain.
    pub transfers: Vec<(ChainId, Fill)>,
    /// Unacknowledged ones, by the receiving chain.
    pub messages: Vec<(ChainId, Fill)>,
}

impl Fill {
    const fn of(used: usize, max: usize) -> Self {
        Self { used: used as u64, max: max as u64 }
    }
}

impl Ledger {
    /// Each peer that owes answers, with the count of those transfers and the number of its last message.
    #[must_use]
    pub fn unanswered_transfers(&self) -> Vec<(ChainId, usize, u64)> {
        match &self.chain_state {
            ChainState::User(user) if user.transfers.count() > 0 => self
                .channel_status()
                .iter()
                .map(|it| (it.peer, user.transfers.unanswered(it.peer), it.received))
                .filter(|(_, count, _)| *count > 0)
                .collect(),
            _ => Vec::new(),
        }
    }

    /// What a block at `now` would find. An idle chain still stores keys that have ended, but its
    /// next block forgets them first.
    #[must_use]
    pub fn capacity(&self, now: TimeMs) -> Capacity {
        let (core, now) = (&self.core, now.max(self.header.time));
        let (rules, terms) = (&core.rules, &core.terms);
        let (user, merchants) = match &self.chain_state {
            ChainState::User(user) => (Some(&**user), None),
            ChainState::Hf(hf) => (None, Some(Fill::of(hf.merchants.rows().len(), ROWS_MAX))),
        };
        let limits = rules.version.has_terms.then(|| rules.limits());
        let of_users = limits.filter(|_| user.is_some());
        let refund_cutoff = rules.state.get().refund_cutoff(now);
        let oldest_id = now.minus_ms(rules.parameters.id_window_back_ms + 1);
        let peers = || core.channels.peers().filter(|peer| !self.is_inactive(*peer));
        let transfers = peers().filter(|peer| *peer != rules.hf_chain).filter_map(|peer| {
            let unanswered = user?.transfers.unanswered(peer) + core.open_questions(peer);
            Some((peer, Fill::of(unanswered, UNANSWERED_MAX)))
        });
        let messages = peers().filter_map(|peer| {
            Some((peer, Fill::of(core.channels.outbox(peer)?.len(), OUTBOX_REQUESTS_MAX)))
        });
        Capacity {
            keys: limits.map(|it| self.log_fill(&terms.keys, LogId::Keys, it.keys_max, now)),
            references: limits
                .filter(|_| rules.version.has_sealed_pages)
                .map(|it| self.log_fill(&terms.keys, LogId::References, it.keys_max, now)),
            holds: of_users.map(|it| {
                let fill = self.table_fill(&terms.holds.table, it.holds_max, now);
                TableFill { all: Fill { max: core.holds_max() as u64, ..fill.all }, ..fill }
            }),
            refunded: of_users.map(|it| {
                self.log_fill(&terms.refunded, LogId::Refunded, it.refunded_max, refund_cutoff)
            }),
            moved_ids: (user.is_some() && rules.version.has_shape).then(|| {
                self.table_fill(&core.shape.answers, ANSWERS_OF_INSTITUTION_MAX, oldest_id)
            }),
            clearing_journal: self.clearing_house().and_then(|it| it.journal_fill()),
            records: self.records_fill(),
            signers: (user.is_some() && rules.version.has_signers)
                .then(|| self.table_fill(&core.signers, SIGNED_ACCOUNTS_OF_INSTITUTION_MAX, now)),
            accounts: Fill::of(core.accounts.rows().len(), ROWS_MAX),
            merchants,
            waiting_refunds: user
                .filter(|_| rules.parameters.waiting_refunds_max > 0)
                .map(|user| self.longest_queue(user)),
            legs_in_transit: user.filter(|_| rules.version.has_exchanges).map(|user| {
                Fill::of(user.outcomes_in_transit(&self.core), IN_TRANSIT_WITH_EXCHANGES_MAX)
            }),
            transfers: transfers.collect(),
            messages: messages.collect(),
        }
    }

    /// The most validators that this chain has ever had.
    #[must_use]
    pub fn validators_most(&self) -> usize {
        self.validators().most(&self.core.rules.first_validators)
    }

    fn records_fill(&self) -> Option<TableFill> {
        let ChainState::Hf(hf) = &self.chain_state else { return None };
        let used = hf.records.used.iter().map(|(owner, parties)| (*owner, *parties));
        let fill = || self.fill(used, PARTIES_OF_OWNER_MAX, PARTIES_OF_ALL_RECORDS_MAX);
        self.core.rules.version.has_documents.then(fill)
    }

    /// Without the entries that one block removes because their time is `ended` or earlier.
    fn table_fill<E: Entry>(&self, table: &ExpiringTable<E>, max: u64, ended: TimeMs) -> TableFill {
        let counts = table.counts_after(ended, EXPIRED_PER_BLOCK_MAX).into_iter();
        self.fill(counts.map(|((id, _), count)| (id, count)), max, E::COUNT_MAX)
    }

    /// As [`Ledger::table_fill`] for the entries of one log, sealed or not.
    fn log_fill<E: Entry>(
        &self,
        table: &ExpiringTable<E>,
        log: LogId,
        max: u64,
        ended: TimeMs,
    ) -> TableFill {
        if !self.core.rules.version.has_sealed_pages {
            return self.table_fill(table, max, ended);
        }
        let counts = table.counts_after(ended, EXPIRED_PER_BLOCK_MAX).into_iter();
        let own = counts.filter(|((_, is_long), _)| *is_long == log.is_long());
        let sealed = self.core.terms.sealed.log(log).counts_after(ended);
        let counts = own.map(|((id, _), count)| (id, count)).chain(sealed);
        self.fill(counts, max, SEALED_PAGES_MAX * PAGE_RECORDS_MAX)
    }

    /// An institution can have several counts.
    fn fill(
        &self,
        counts: impl Iterator<Item = (InstitutionId, u64)>,
        max: u64,
        all_max: usize,
    ) -> TableFill {
        let mut sums = BTreeMap::<_, u64>::new();
        counts.for_each(|(id, count)| *sums.entry(id).or_default() += count);
        let fill = |id| (id, Fill { used: sums.get(&id).copied().unwrap_or(0), max });
        TableFill {
            institutions: self.registry().institutions().map(|entry| fill(entry.id)).collect(),
            all: Fill { used: sums.values().sum(), max: all_max as u64 },
        }
    }

    fn longest_queue(&self, user: &UserChain) -> Fill {
        let rules = &self.core.rules;
        let used = user.waiting.values().map(|queue| queue.len() as u64).max().unwrap_or(0);
        let free = user.queue_limit(rules).saturating_sub(used);
        // Under the chain's limit, each refund that joins a queue also lowers the queue's limit.
        let fitting = if rules.version.has_chain_refund_limit { free.div_ceil(2) } else { free };
        Fill { used, max: used + fitting }
    }
}

impl Validators {
    /// The size of the largest set so far. `first` is the set with which the chain began.
    #[must_use]
    pub fn most(&self, first: &ValidatorSet) -> usize {
        let later = self.successions.iter().map(|succession| succession.next.keys().len());
        later.fold(first.keys().len(), usize::max)
    }
}
