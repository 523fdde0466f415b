//! Asks one peer after the other for a state, has members confirm it, and installs it.
//!
//! A liar can only waste its turn. Each turn that runs out of time doubles the time for the next,
//! so a large state gets through a narrow link in the end.

use std::collections::BTreeSet;

use tributary_chain::engine::{BFT_VALIDATORS_MIN, EngineKind};
use tributary_ledger::{Ledger, Page, Validators};

use super::{StateId, StateOffer, StateSyncMessage};
use crate::drive::UnfinishedWork;
use crate::effect::PeerError;
use crate::replica::Replica;

/// Milliseconds after which requests and questions are repeated.
const REPEAT_MS: u64 = 100;
/// A peer that has sent nothing for this long is not asked.
const SILENT_MS: u64 = 2_000;
/// The first and the longest time for an offer with its confirmations.
const OFFER_MS: u64 = 2_500;
const OFFER_MS_MAX: u64 = 10_000;
/// The first and the longest time in which a state must be saved, fetched and verified.
const TRANSFER_MS: u64 = 30_000;
const TRANSFER_MS_MAX: u64 = 86_400_000;
/// Also if this replica knows only a smaller set, from before the switch.
const WITNESSES_MIN: usize = EngineKind::Bft.tolerated_liars(BFT_VALIDATORS_MIN) + 1;

#[derive(Debug)]
pub(super) struct Fetching {
    turn: Option<Turn>,
    last_source: Option<u16>,
    offer_ms: u64,
    transfer_ms: u64,
    repeat_at_ms: u64,
    /// An installed state that cannot execute yet. The peers must still keep their logs.
    installed: Option<StateId>,
}

/// The attempt to get a state from one peer.
#[derive(Debug)]
struct Turn {
    source: u16,
    since_ms: u64,
    offer: Option<(StateOffer, StateId)>,
    /// The peers that have confirmed the offer.
    witnesses: BTreeSet<u16>,
    /// Whether the host fetches the pages.
    is_fetching: bool,
}

impl Default for Fetching {
    fn default() -> Self {
        let (turn, last_source, repeat_at_ms, installed) = Default::default();
        let (offer_ms, transfer_ms) = (OFFER_MS, TRANSFER_MS);
        Self { turn, last_source, offer_ms, transfer_ms, repeat_at_ms, installed }
    }
}

impl Turn {
    fn state(&self) -> Option<StateId> {
        self.offer.as_ref().map(|(_, state)| *state)
    }

    /// How many members of the offered state have confirmed it. Its successions prove the keys
    /// of its set but not their numbers, so those must agree with what this replica knows.
    fn confirming(&self, known: &Validators, offered: &Validators) -> usize {
        let counts = |(number, key): &(u16, _)| {
            self.witnesses.contains(number)
                && known.key_of(*number).map_or(offered.set != known.set, |it| it == *key)
        };
        offered.members().filter(counts).count()
    }
}

impl Replica {
    /// Begins the next peer's turn, unless one is under way. Repeat the call while the log cannot
    /// bring this replica further.
    pub(crate) fn want_state(&mut self) {
        let fetching = &self.state_sync.fetching;
        if fetching.turn.is_some() || self.sealed.is_installing() || !self.config.streams_snapshots
        {
            return;
        }
        let last = fetching.last_source.unwrap_or(self.config.validator);
        let peers = self.heard_peers();
        let Some(&source) = peers.iter().find(|it| **it > last).or(peers.first()) else { return };
        let (since_ms, fetching) = (self.now_ms(), &mut self.state_sync.fetching);
        let (offer, witnesses, is_fetching) = Default::default();
        fetching.turn = Some(Turn { source, since_ms, offer, witnesses, is_fetching });
        fetching.last_source = Some(source);
    }

    pub(crate) fn is_fetching_state(&self) -> bool {
        self.state_sync.fetching.turn.as_ref().is_some_and(|turn| turn.is_fetching)
    }

    /// Ticks have passed.
    pub(crate) fn continue_state_fetch(&mut self) {
        let (now_ms, fetching) = (self.now_ms(), &mut self.state_sync.fetching);
        fetching.installed.take_if(|_| !self.sealed.blocks_execution());
        if now_ms < fetching.repeat_at_ms || fetching.turn.is_none() && fetching.installed.is_none()
        {
            return;
        }
        fetching.repeat_at_ms = now_ms + REPEAT_MS;
        let peers = self.heard_peers();
        self.end_useless_turn(&peers);
        let Fetching { turn, installed, .. } = &self.state_sync.fetching;
        let state = turn.as_ref().and_then(Turn::state).or(*installed);
        if let Some(source) = turn.as_ref().filter(|it| !it.is_fetching).map(|it| it.source) {
            self.send_state_sync(source, StateSyncMessage::Request(self.ledger.header().height));
        }
        if let Some(state) = state {
            peers.into_iter().for_each(|to| self.send_state_sync(to, StateSyncMessage::Ask(state)));
        }
    }

    fn end_useless_turn(&mut self, peers: &[u16]) {
        let is_confirmed = self.is_worth_fetching();
        let (now_ms, fetching) = (self.now_ms(), &mut self.state_sync.fetching);
        let Some(turn) = &fetching.turn else { return };
        let (allowed_ms, allowed_ms_max) = match is_confirmed {
            true => (&mut fetching.transfer_ms, TRANSFER_MS_MAX),
            false => (&mut fetching.offer_ms, OFFER_MS_MAX),
        };
        let is_late = now_ms >= turn.since_ms + *allowed_ms;
        if is_late {
            *allowed_ms = allowed_ms_max.min(2 * *allowed_ms);
        }
        let is_reached = turn.state().is_some_and(|it| it.height <= self.ledger.header().height);
        if is_late || is_reached || !turn.is_fetching && !peers.contains(&turn.source) {
            fetching.turn = None;
        }
    }

    pub(super) fn receive_state_offer(
        &mut self,
        from: u16,
        offer: StateOffer,
    ) -> Result<(), PeerError> {
        if offer.header.height <= self.ledger.header().height {
            return Ok(());
        }
        self.check_header(&offer.header, None)?;
        let turn = self.state_sync.fetching.turn.as_mut();
        if let Some(turn) = turn.filter(|turn| turn.source == from && !turn.is_fetching) {
            let state = StateId::of(&self.cluster, &offer.header, offer.state_root);
            if turn.state() != Some(state) {
                turn.witnesses = BTreeSet::from([from]);
            }
            turn.offer = Some((offer, state));
            self.fetch_if_confirmed();
        }
        Ok(())
    }

    pub(super) fn receive_confirmation(&mut self, from: u16, state: StateId) {
        let turn = self.state_sync.fetching.turn.as_mut();
        if let Some(turn) = turn.filter(|turn| turn.state() == Some(state)) {
            turn.witnesses.insert(from);
            self.fetch_if_confirmed();
        }
    }

    /// Whether enough peers have confirmed the offer, as far as can be told without its pages.
    fn is_worth_fetching(&self) -> bool {
        let Some(turn) = &self.state_sync.fetching.turn else { return false };
        let (Some((offer, _)), known) = (&turn.offer, self.ledger.validators()) else {
            return false;
        };
        match offer.header.validator_set == self.ledger.header().validator_set {
            true => turn.confirming(known, known) >= self.confirmations_needed(known),
            false => turn.witnesses.len() >= self.witnesses_needed().max(WITNESSES_MIN),
        }
    }

    fn fetch_if_confirmed(&mut self) {
        if self.is_worth_fetching()
            && let Some(turn) = &mut self.state_sync.fetching.turn
            && !turn.is_fetching
            && let Some((StateOffer { index, header, is_saved: true, .. }, _)) = turn.offer.clone()
        {
            turn.is_fetching = true;
            let source = turn.source;
            self.fetch_pages(source, index, header);
        }
    }

    /// Ends the turn, and installs its state if that is the confirmed one.
    pub(crate) fn take_fetched_state(
        &mut self,
        fetched: Result<(Ledger, Vec<Page>), String>,
    ) -> Result<(), PeerError> {
        let Some(turn) = self.state_sync.fetching.turn.take() else { return Ok(()) };
        if !self.sealed.has_backlog() {
            self.drive();
        }
        let state = turn.state().filter(|state| state.height > self.ledger.header().height);
        let Some(state) = state.filter(|_| !self.is_stopped() && !self.sealed.is_installing())
        else {
            return Ok(());
        };
        let refused = |reason| PeerError::Snapshot { height: state.height, reason };
        let (mut ledger, pages) = fetched.map_err(refused)?;
        if ledger.state_root() != state.state_root || ledger.bft().is_none() {
            return Err(refused("its pages are not the confirmed state of a BFT chain".to_owned()));
        }
        self.check_later_validators(&ledger, None)?;
        self.check_epochs_of(&ledger)?;
        let offered = ledger.validators();
        if turn.confirming(self.ledger.validators(), offered) < self.confirmations_needed(offered) {
            return Err(refused("too few of its validators have confirmed it".to_owned()));
        }
        let (last_source, installed) = (Some(turn.source), Some(state));
        self.state_sync.fetching = Fetching { last_source, installed, ..Fetching::default() };
        (self.unfinished_work, self.is_header_unrecorded) = (UnfinishedWork::default(), false);
        self.replace_ledger(ledger);
        let position = self.restart_engine_at_state();
        self.save_installed(position, pages, None);
        Ok(())
    }

    /// Liars can offer an earlier and smaller set than the present one. So f + 1 of its members are enough
    /// only for a replica whose vote the chain may need, and f is at least that of the topology.
    fn confirmations_needed(&self, offered: &Validators) -> usize {
        let known = self.ledger.validators();
        let may_run_bft = self.ledger.bft().is_some() || known.numbers.len() == BFT_VALIDATORS_MIN;
        let votes = known.is_member(self.config.validator) && !self.recovering_lost_disk;
        let of_set =
            if may_run_bft && votes { offered.set.witnesses() } else { offered.set.quorum() };
        of_set.max(self.witnesses_needed()).max(WITNESSES_MIN)
    }

    /// Ascending.
    fn heard_peers(&self) -> Vec<u16> {
        let heard = self.state_sync.heard_at_ms.iter();
        let recent = heard.filter(|(_, at_ms)| self.now_ms() < **at_ms + SILENT_MS);
        recent.map(|(peer, _)| *peer).filter(|it| !self.ledger.validators().has_left(*it)).collect()
    }
}
