//! Decides whether a link to a node goes directly, or through a third node.
//!
//! A silent link first searches: it pings its peer directly and through other nodes. It takes a detour
//! only if the peer answers there and not directly. So honest nodes attract no link to a dead peer.
//!
//! A node can forge the answers to the pings that it carries, but no acknowledgement of the encrypted
//! connection. So a detour lasts only while acknowledgements come.
//!
//! Time is counted in ticks, so a process that was stalled does not blame the network.

use std::collections::BTreeMap;

pub const TICK_MS: u64 = 100;
/// Silent ticks after which the search begins.
const SEARCH_AFTER_TICKS: u64 = 3;
/// Most nodes that are tried at the same time, beside that of the present detour.
pub const SEARCH_NODES_MAX: usize = 32;
/// How long the same nodes are tried.
const ROUND_TICKS: u64 = 20;
/// After the first round the peer is probably down, and is pinged once in this many ticks.
const SLOW_PING_TICKS: u64 = 4;
/// Ticks with an answer through a node before it is chosen. One answer may just be faster than the
/// direct one.
const ANSWERS_MIN: u64 = 2;
/// How long a detour may stall although it brings answers.
const PATIENCE_TICKS: u64 = 13;
/// Ticks in a row with a direct answer that end a working detour. So a link that comes and goes is
/// not used.
const RETURN_AFTER_TICKS: u64 = 10;

/// What has arrived since the last tick. `N` names a node.
#[derive(Debug)]
pub struct Heard<N> {
    /// The peer has acknowledged something on the connection.
    pub acknowledgement: bool,
    pub direct_answer: bool,
    pub answers_through: Vec<N>,
}

/// The state of one link. After each [`Self::handle_tick`], the other methods say what to do.
#[derive(Debug)]
pub struct Detour<N> {
    through: Option<N>,
    is_confirmed: bool,
    /// The node of the last detour. The others come first, so each gets its turn.
    last: Option<N>,
    silent_ticks: u64,
    /// Ticks of search since this way was taken. A rare acknowledgement does not clear them.
    stalled_ticks: u64,
    direct_ticks: u64,
    /// The nodes of this round, each with the number of ticks in which it brought an answer.
    tried: BTreeMap<N, u64>,
    /// The index of the usable node with which this round begins.
    first_tried: usize,
}

impl<N> Default for Detour<N> {
    fn default() -> Self {
        Self {
            through: None,
            is_confirmed: false,
            last: None,
            silent_ticks: 0,
            stalled_ticks: 0,
            direct_ticks: 0,
            tried: BTreeMap::new(),
            first_tried: 0,
        }
    }
}

impl<N: Ord + Clone> Detour<N> {
    /// `usable` lists the other nodes whose own links [can carry](Self::can_carry) a detour.
    pub fn handle_tick(&mut self, heard: &Heard<N>, usable: impl FnOnce() -> Vec<N>) {
        self.direct_ticks = if heard.direct_answer { self.direct_ticks + 1 } else { 0 };
        self.silent_ticks = if heard.acknowledgement { 0 } else { self.silent_ticks + 1 };
        self.is_confirmed |= heard.acknowledgement;
        let has_working_detour = self.confirmed().is_some() && !self.searches();
        if self.direct_ticks >= RETURN_AFTER_TICKS || heard.direct_answer && !has_working_detour {
            self.take(None);
        }
        if !self.searches() {
            return self.tried.clear();
        }
        for (node, answers) in &mut self.tried {
            *answers += u64::from(heard.answers_through.contains(node));
        }
        self.stalled_ticks += 1;
        let is_patient = self.stalled_ticks < PATIENCE_TICKS;
        let answers = self.through.as_ref().is_some_and(|node| self.tried.get(node) > Some(&0));
        match self.next_node() {
            Some(_) if answers && is_patient => {}
            Some(node) => self.take(Some(node)),
            None if self.through.is_some() && self.silent_ticks >= PATIENCE_TICKS => {
                self.take(None)
            }
            None => self.search(&usable()),
        }
    }

    /// The node through which to send; `None` for the direct way.
    pub const fn through(&self) -> Option<&N> {
        self.through.as_ref()
    }

    /// The same, once the peer has acknowledged something. Then the direct link is surely broken.
    pub fn confirmed(&self) -> Option<&N> {
        self.through().filter(|_| self.is_confirmed)
    }

    /// Whether to ping the peer now: directly, and through each of [`Self::tried`].
    pub const fn pings(&self) -> bool {
        match self.silent_ticks {
            0 => self.through.is_some(),
            ticks => ticks < ROUND_TICKS || ticks.is_multiple_of(SLOW_PING_TICKS),
        }
    }

    pub fn tried(&self) -> impl Iterator<Item = &N> {
        self.tried.keys()
    }

    /// Whether other links may go through this link's peer. A detour never leads over another one.
    pub const fn can_carry(&self) -> bool {
        self.through.is_none() && !self.searches()
    }

    const fn searches(&self) -> bool {
        self.silent_ticks >= SEARCH_AFTER_TICKS
    }

    fn next_node(&self) -> Option<N> {
        let answering = self.tried.iter().filter(|(_, answers)| **answers >= ANSWERS_MIN);
        let next = answering.min_by_key(|(node, _)| Some(*node) <= self.last.as_ref());
        next.map(|(node, _)| node.clone())
    }

    fn search(&mut self, usable: &[N]) {
        if (self.silent_ticks - SEARCH_AFTER_TICKS).is_multiple_of(ROUND_TICKS) {
            self.first_tried = (self.first_tried + SEARCH_NODES_MAX) % usable.len().max(1);
        }
        let count = usable.len().min(SEARCH_NODES_MAX);
        let round = usable.iter().cycle().skip(self.first_tried).take(count).chain(&self.through);
        let with_answers = |node: &N| (node.clone(), self.tried.get(node).copied().unwrap_or(0));
        self.tried = round.map(with_answers).collect();
    }

    fn take(&mut self, through: Option<N>) {
        self.last = through.clone().or(self.last.take());
        (self.through, self.is_confirmed) = (through, false);
        (self.silent_ticks, self.stalled_ticks) = (0, 0);
        self.tried.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Among the nodes 0 to 5.
    fn run(link: &mut Detour<u8>, ticks: u64, direct: bool, honest: &[u8], liars: &[u8]) {
        for _ in 0..ticks {
            let answers = |it: &u8| link.pings() && (honest.contains(it) || liars.contains(it));
            let heard = Heard {
                acknowledgement: link.through().is_some_and(|it| honest.contains(it)),
                direct_answer: direct && link.pings(),
                answers_through: link.tried().copied().filter(answers).collect(),
            };
            link.handle_tick(&heard, || (0..6).collect());
        }
    }

    #[test]
    fn a_cut_is_passed_in_five_ticks_and_a_flickering_link_is_not_used() {
        let mut link = Detour::default();
        run(&mut link, 100, true, &[4], &[]);
        assert!(link.can_carry());
        run(&mut link, 5, false, &[4], &[]);
        for direct in [true, false].repeat(3) {
            assert_eq!(link.through(), Some(&4));
            run(&mut link, RETURN_AFTER_TICKS - 1, direct, &[4], &[]);
        }
        run(&mut link, RETURN_AFTER_TICKS, true, &[4], &[]);
        assert!(link.can_carry());
    }

    #[test]
    fn a_dead_peer_gets_no_detour_and_all_nodes_are_tried_in_turn() {
        let (mut link, mut tried) = (Detour::default(), std::collections::BTreeSet::new());
        let silence =
            Heard { acknowledgement: false, direct_answer: false, answers_through: Vec::new() };
        for _ in 0..3 * ROUND_TICKS {
            link.handle_tick(&silence, || (0..80_u8).collect());
            assert!(link.through().is_none() && link.tried().count() <= SEARCH_NODES_MAX);
            tried.extend(link.tried().copied());
        }
        assert_eq!(tried.len(), 80);
    }

    #[test]
    fn an_acknowledgement_each_second_does_not_hold_a_link() {
        let mut link = Detour::default();
        for _ in 0..4 {
            run(&mut link, 9, false, &[4], &[1]);
            run(&mut link, 1, false, &[1, 4], &[]);
        }
        assert_eq!(link.confirmed(), Some(&4));
    }

    #[test]
    fn a_liar_is_left_and_so_is_a_node_that_fails() {
        let mut link = Detour::default();
        run(&mut link, 6, false, &[4], &[1]);
        assert_eq!((link.through(), link.confirmed()), (Some(&1), None));
        run(&mut link, 15, false, &[4], &[1]);
        assert_eq!(link.confirmed(), Some(&4));
        run(&mut link, 6, false, &[2], &[]);
        assert_eq!(link.confirmed(), Some(&2));
        run(&mut link, PATIENCE_TICKS, false, &[], &[]);
        assert_eq!(link.through(), None);
    }
}
