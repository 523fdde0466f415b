//! What an operator needs to know of a replica. The host asks a few times a second.

use crate::replica::Replica;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Health {
    /// Entries or requests wait for a commit.
    pub has_uncommitted: bool,
    /// This replica leads, and too few reachable validators have what is committed. They cannot
    /// confirm a further entry, even if they answer heartbeats.
    pub lacks_quorum: bool,
    /// Whether this validator counts for the quorum.
    pub votes: bool,
    pub leads: bool,
    /// Whether it is to lead while all is well.
    pub should_lead: bool,
    /// How far this clock is ahead of the median of a quorum's clocks.
    pub clock_offset_ms: Option<i64>,
    /// How far block time is behind that median, if it must catch up before the next payment.
    pub time_behind_ms: Option<u64>,
}

impl Replica {
    #[must_use]
    pub fn health(&self) -> Health {
        let (validators, commit) = (self.ledger.validators(), self.engine.commit());
        let heard = self.now.map(|now| self.clocks.reports(now)).unwrap_or_default();
        let can_confirm = |number: &&u16| {
            let is_there =
                !self.gone.contains(number) && heard.iter().any(|it| it.validator == **number);
            **number == self.config.validator
                || is_there
                    && self.engine.confirmed_by(**number).is_some_and(|index| index >= commit)
        };
        let confirming = validators.numbers.iter().filter(can_confirm).count();
        let clocks = self.now.zip(self.present());
        let present = clocks.as_ref().map(|(_, (median, _))| *median);
        // The log of the BFT engine also has votes, and it knows no leader without a quorum.
        let (is_open, lacks_quorum) = match self.bft_status() {
            Some(it) => (it.round > 0 || it.watched_requests + self.in_flight.len() > 0, false),
            None => (self.engine.last_index() > commit, confirming < validators.set.quorum()),
        };
        Health {
            has_uncommitted: is_open || !self.pending.is_queue_empty(),
            lacks_quorum: self.is_leader() && lacks_quorum,
            votes: validators.numbers.contains(&self.config.validator),
            leads: self.is_leader(),
            should_lead: self.should_lead(),
            time_behind_ms: present
                .filter(|it| self.is_out_of_reach(*it))
                .map(|it| it.since_ms(self.ledger.header().time)),
            clock_offset_ms: clocks
                .and_then(|(now, (median, _))| now.wall.get().checked_signed_diff(median.get())),
        }
    }
}
