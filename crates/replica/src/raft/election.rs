//! When a replica that hears no leader stands for election.
//!
//! raft draws random timeouts so that replicas rarely time out together. Here they never do, and
//! need no randomness. The range of timeouts is divided evenly among the validators, and a hash of
//! chain and term decides which validator comes first. So each failed election is followed by
//! another order, and the first leaders of many chains spread over the nodes.
//!
//! If the leader's process is known to have ended, replicas do not wait for their timeout.

use raft::StateRole;
use tributary_types::ChainId;

use super::engine::{Engine, raft_id};

/// Ticks after which a candidate repeats its request for votes. The others may have refused because
/// they had not yet learned that the leader has ended.
const ASK_AGAIN_TICKS: usize = 2;
/// A node that stands aside waits for this many of the shortest election timeouts. If no leader has
/// appeared by then, its own log may be the only one that can win.
const ASIDE_TIMEOUTS: usize = 8;

impl Engine {
    /// One tick has passed.
    ///
    /// A node that is installing a snapshot does not stand for election. To start one, raft 0.7.0
    /// reads all committed entries after the last applied one, and panics because the log no longer
    /// has those before the snapshot. The node still counts the ticks without a leader, so it votes
    /// for others in time.
    ///
    /// A node whose disk was lost ([`super::disk_recovery`]) does not stand either. One that
    /// [stands aside](Engine::stand_aside) waits longer.
    ///
    /// A candidate that is not elected stands again after half the timeout: the votes were split,
    /// or some voter had heard the last leader a little later.
    pub fn tick(&mut self) {
        if !self.may_stand() || self.is_recovering_lost_disk() {
            self.raw.raft.election_elapsed += 1;
        } else {
            if [StateRole::PreCandidate, StateRole::Candidate].contains(&self.raw.raft.state) {
                self.raw.raft.election_elapsed += 1;
            }
            self.ask_again_soon();
            self.raw.tick();
        }
        self.pin_election_timeout();
        self.watch_progress();
        self.age_snapshots();
        self.count_silent_ticks();
    }

    /// While this is set, the node votes, but stands for election long after the others. A leader
    /// goes on leading.
    pub const fn stand_aside(&mut self, stands_aside: bool) {
        self.stands_aside = stands_aside;
    }

    pub(super) fn may_stand(&self) -> bool {
        let raft = &self.raw.raft;
        let waits = self.stands_aside
            && raft.state != StateRole::Leader
            && raft.election_elapsed < ASIDE_TIMEOUTS * self.config.election_ticks as usize;
        !self.unpersisted.is_installing() && !waits
    }

    /// The process of a validator has ended. If that validator led, this node acts as if it had
    /// heard no leader until the first of the others times out. So it votes for them at once, which
    /// raft's followers refuse while a leader may be alive (Ongaro 2014, section 4.2.3). The first
    /// of the others stands for election with its next tick.
    pub fn peer_ended(&mut self, peer: u16) {
        self.unreachable(peer);
        if self.raw.raft.leader_id != raft_id(peer) {
            return;
        }
        let term = self.raw.raft.term;
        let others = self.log().voters().iter().filter(|id| **id != raft_id(peer));
        let first = others.map(|id| self.timeout_ticks(*id, term)).min();
        let silence = &mut self.raw.raft.election_elapsed;
        *silence = first.map_or(*silence, |first| first.max(*silence));
        self.ended_leader_term = Some(term);
    }

    /// Replaces the timeout that raft drew at random.
    pub(super) fn pin_election_timeout(&mut self) {
        let ticks = self.timeout_ticks(self.raw.raft.id, self.raw.raft.term);
        self.raw.raft.set_randomized_election_timeout(ticks);
    }

    /// Repeats the request for votes early if the leader has ended: the others may learn of that a
    /// little later.
    fn ask_again_soon(&mut self) {
        let raft = &mut self.raw.raft;
        if raft.state == StateRole::PreCandidate && self.ended_leader_term == Some(raft.term) {
            let soon = raft.randomized_election_timeout().saturating_sub(ASK_AGAIN_TICKS);
            raft.election_elapsed = raft.election_elapsed.max(soon);
        }
    }

    fn timeout_ticks(&self, id: u64, term: u64) -> usize {
        let (range, chain, voters) =
            (self.config.election_ticks, self.config.chain, self.log().voters());
        let index = (0..).zip(voters).find_map(|(index, it)| (*it == id).then_some(index));
        timeout_ticks(range, chain, term, index.unwrap_or(0), voters.len())
    }
}

/// Ticks without a leader after which `validator` stands for election in the term after `term`:
/// from `range` to just below twice that. `validator` is below `validators`.
fn timeout_ticks(
    range: u32,
    chain: ChainId,
    term: u64,
    validator: u16,
    validators: usize,
) -> usize {
    let range = u64::from(range.max(1));
    let stride = (range / (validators as u64).max(1)).max(1);
    let turn = mix(u64::from(chain.get()) << 48 ^ term) % range;
    let offset = (turn + u64::from(validator) * stride) % range;
    usize::try_from(range + offset).unwrap_or(usize::MAX)
}

/// The finaliser of splitmix64 (Steele, Lea, Flood, 2014): similar inputs give unrelated outputs.
const fn mix(input: u64) -> u64 {
    let mut bits = input.wrapping_add(0x9e37_79b9_7f4a_7c15);
    bits = (bits ^ bits >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ bits >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ bits >> 31
}

#[cfg(test)]
mod tests {
    use super::*;

    fn order(chain: u16, term: u64) -> Vec<usize> {
        let ticks = |validator| timeout_ticks(20, ChainId::new(chain), term, validator, 3);
        (0..3).map(ticks).collect()
    }

    fn first(chain: u16, term: u64) -> usize {
        let order = order(chain, term);
        (0..3).min_by_key(|validator| order[*validator]).unwrap()
    }

    #[test]
    fn timeouts_are_in_range_and_far_apart() {
        for term in 0..1_000 {
            let mut order = order(7, term);
            order.sort_unstable();
            assert!(order[0] >= 20 && order[2] < 40, "{order:?}");
            assert!(order[1] - order[0] >= 6 && order[2] - order[1] >= 6, "{order:?}");
        }
    }

    #[test]
    fn terms_and_chains_take_turns() {
        let mut by_term = [0; 3];
        let mut by_chain = [0; 3];
        for number in 0..300 {
            by_term[first(1, number)] += 1;
            by_chain[first(u16::try_from(number).unwrap(), 0)] += 1;
        }
        for count in by_term.into_iter().chain(by_chain) {
            assert!((60..=140).contains(&count), "{by_term:?} {by_chain:?}");
        }
    }
}
