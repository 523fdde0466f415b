//! Repairs what was lost or withheld. A chain without faults sends none of these messages.
//!
//! - If a round stalls, each validator sends what it has of that round to all. So whatever one honest
//!   validator has seen reaches the others, as Tendermint assumes.
//! - A missing body comes from a validator that has voted for it.
//! - Decided blocks come from any peer, with their precommits. Peers are asked in turn.

use tributary_chain::consensus::VoteKind;
use tributary_types::BlockHeight;

use super::engine::Engine;
use super::message::{
    BftMessage, BodyBytes, BodyReply, BodyRequest, DECISIONS_MAX, Decision, Decisions, Votes,
};

/// Bytes of decisions in one message; a single one may be larger.
const DECISIONS_BYTES_MAX: usize = 3 << 20;
/// A peer that has fetched this many bytes in a tick gets no more.
const SERVED_BYTES_MAX: usize = 16 << 20;
/// After so many repetitions without news, only one in so many is sent.
const QUICK_REPEATS: u64 = 4;
/// A peer has the time of so many repetitions to send decisions.
const REPEATS_PER_REQUEST: u64 = 3;
/// After so many spans of silence, peers that report a decision are not expected to send it.
const SILENCES_BEFORE_SNAPSHOT: u64 = 8;
/// In that time, a replica that is far behind must close one in so many parts of its gap.
const GAP_PARTS: u64 = 64;

const KINDS: [VoteKind; 2] = [VoteKind::Prevote, VoteKind::Precommit];

#[derive(Debug, Default)]
pub(super) struct CatchUp {
    /// Whether the last height needed a request. The next one then asks without a wait.
    pub is_fetching: bool,
    /// The peer to ask, or the next one after it.
    source: u16,
    /// A height that honest peers have decided, and for how many ticks this replica has lacked it.
    lacked: Option<(BlockHeight, u64)>,
    /// The blocks up to peers that cannot serve them, and for how many ticks that has hardly shrunk.
    gap: Option<(u64, u64)>,
}

impl CatchUp {
    /// A peer stays the source only while it fills its answers.
    pub fn answered(&mut self, from: u16, decisions: &Decisions) {
        let bytes: usize = decisions.0.iter().map(Decision::bytes).sum();
        let is_full = decisions.0.len() == DECISIONS_MAX || bytes > DECISIONS_BYTES_MAX / 2;
        if from == self.source && !is_full {
            self.source = from.wrapping_add(1);
        }
    }
}

impl Engine {
    /// [`Engine::commit`], plus the blocks by which honest peers are ahead.
    pub fn leader_commit(&self) -> Option<u64> {
        let ahead = self.decided_elsewhere()?.get().saturating_sub(self.decided().get());
        Some(self.commit().saturating_add(ahead))
    }

    /// Whether this replica has lacked the same decided block for an election timeout.
    pub fn is_catching_up(&self) -> bool {
        let lacked = self.catch_up.lacked;
        lacked.is_some_and(|(height, ticks)| height > self.decided() && ticks > self.timing.silence)
    }

    /// Whether peers are ahead, and their decisions do not bring this replica there.
    pub fn wants_snapshot(&self) -> bool {
        let Some(open) = &self.open else { return false };
        let (height, waited) = (open.tally.height, open.waited.for_decision);
        let patience = SILENCES_BEFORE_SNAPSHOT * self.timing.silence;
        let has_source = self.sources(height).next().is_some() && !self.doubts_history();
        let is_stuck = waited > if has_source { patience } else { self.timing.silence };
        is_stuck && self.peers.ahead(height).count() >= self.credible_peers()
            || self.catch_up.gap.is_some_and(|(_, ticks)| ticks > patience)
    }

    /// Whether this replica has come to a running chain with only the genesis, and no honest member is
    /// known to keep the first block. A liar could then serve the blocks that a restore has lost.
    pub(super) fn doubts_history(&self) -> bool {
        let first = BlockHeight::new(1);
        let keeps_it = |member| self.peers.status(member).is_some_and(|it| it.first_kept <= first);
        self.open.as_ref().is_some_and(|open| open.tally.height == first && !open.signs)
            && self.committee.count(keeps_it) < self.committee.witnesses()
    }

    /// So many peers are a reason to ask for a snapshot. If no quorum of the known members is heard,
    /// the set may have become smaller.
    fn credible_peers(&self) -> usize {
        if self.hears_quorum() { self.committee.witnesses() } else { 2 }
    }

    /// If honest peers no longer keep the next decision, the only source may be a slow liar.
    fn watch_gap(&mut self) {
        let next = self.decided().next();
        let beyond = self.peers.ahead(next).filter(|it| it.1.first_kept > next);
        let mut gaps: Vec<u64> = beyond.map(|it| it.1.decided.get() - next.get()).collect();
        gaps.sort_unstable();
        let gap =
            gaps.into_iter().nth_back(self.credible_peers() - 1).filter(|_| self.open.is_some());
        self.catch_up.gap = gap.map(|gap| match self.catch_up.gap {
            Some((before, ticks)) if gap >= before - before / GAP_PARTS => (before, ticks + 1),
            _ => (gap, 0),
        });
    }

    /// Whether an honest peer has decided the next height, so that votes on it are of no use.
    pub(super) fn is_outrun(&self) -> bool {
        let is_ahead = |it| self.peers.status(it).is_some_and(|it| it.decided > self.decided());
        self.committee.count(is_ahead) >= self.committee.witnesses()
    }

    fn decided_elsewhere(&self) -> Option<BlockHeight> {
        self.committee.witnessed(|member| Some(self.peers.status(member)?.decided))
    }

    fn sources(&self, height: BlockHeight) -> impl Iterator<Item = u16> + '_ {
        self.peers.ahead(height).filter(move |it| it.1.first_kept <= height).map(|it| it.0)
    }

    /// One tick has passed.
    pub(super) fn repair(&mut self) {
        self.watch_gap();
        let ahead = self.decided_elsewhere().filter(|height| *height > self.decided());
        let lacked = self.catch_up.lacked.filter(|(height, _)| *height > self.decided());
        self.catch_up.lacked = ahead.map(|ahead| lacked.map_or((ahead, 0), |it| (it.0, it.1 + 1)));
        let Some(open) = &self.open else { return };
        let (waited, repeat) = (&open.waited, self.timing.repeat);
        let [news, body, decision] = [waited.for_news, waited.for_body, waited.for_decision]
            .map(|ticks| (ticks > 0 && ticks.is_multiple_of(repeat)).then_some(ticks / repeat));
        if news.is_some_and(|count| count < QUICK_REPEATS || count.is_multiple_of(QUICK_REPEATS)) {
            self.repeat_round();
        }
        if let Some(count) = body {
            self.ask_for_body(count);
        }
        if decision.is_some_and(|count| count % REPEATS_PER_REQUEST == 1) {
            self.catch_up.source = self.catch_up.source.wrapping_add(1);
            self.ask_for_decisions();
        }
    }

    /// The votes of the round before are among it, because they bring a peer into this round.
    fn repeat_round(&mut self) {
        let is_journaled = self.log.is_durable(self.log.signed_index());
        let Some(open) = self.open.as_ref().filter(|_| is_journaled) else { return };
        let (tally, round) = (&open.tally, open.round());
        let places = (round.saturating_sub(1)..=round).flat_map(|it| KINDS.map(|kind| (it, kind)));
        let votes = places.flat_map(|(round, kind)| tally.votes(round, kind)).copied().collect();
        let proposal = tally.proposal(round);
        let rounds = proposal.and_then(|it| it.content.valid_round).into_iter().chain([round]);
        let mut messages = vec![BftMessage::Votes(Votes(votes))];
        messages.extend(rounds.filter_map(|it| tally.polka(it)).cloned().map(BftMessage::Polka));
        messages.extend(proposal.map(|signed| BftMessage::proposal(signed, None)));
        messages.iter().for_each(|message| self.broadcast(message));
    }

    fn ask_for_body(&mut self, attempt: u64) {
        let Some(open) = &self.open else { return };
        let (tally, Some((round, root))) = (&open.tally, open.missing_body()) else { return };
        let has_body = |member: &u16| {
            let signers = tally.commit.iter().flat_map(|commit| &commit.signatures);
            signers
                .map(|signer| signer.0)
                .chain([tally.committee.proposer(round)])
                .any(|it| it == *member)
                || KINDS.iter().any(|kind| tally.has_voted_for(*member, round, *kind, root))
        };
        let alive =
            tally.committee.members().filter(|it| *it != self.own && !self.peers.is_dead(*it));
        let holders: Vec<u16> = alive.filter(has_body).collect();
        let place = usize::try_from(attempt).ok().and_then(|it| it.checked_rem(holders.len()));
        if let Some(place) = place {
            let request = BodyRequest { height: tally.height, root };
            self.send(holders[place], BftMessage::BodyRequest(request));
        }
    }

    pub(super) fn ask_for_decisions(&mut self) {
        let Some(open) = &self.open else { return };
        if open.tally.commit.is_some() && open.missing_body().is_none() {
            return;
        }
        let height = open.tally.height;
        let mut sources: Vec<u16> = self.sources(height).collect();
        sources.sort_by_key(|number| number.wrapping_sub(self.catch_up.source));
        if !self.committee.scope.is_provisional() {
            sources.truncate(1);
        }
        for to in sources {
            self.catch_up.source = to;
            self.send(to, BftMessage::DecisionRequest(height));
        }
    }

    pub(super) fn serve_body(&mut self, to: u16, BodyRequest { height, root }: BodyRequest) {
        let open = self.open.as_ref().and_then(|open| open.bodies.get(&root));
        let decided = self.blocks.served(height).next().filter(|it| it.precommits.body == root);
        if let Some(bytes) = open.map(|held| &held.bytes).or(decided.map(|it| &it.body.0)) {
            let (size, body) = (bytes.len(), BodyBytes(bytes.clone()));
            self.serve(to, size, BftMessage::Body(BodyReply { height, body }));
        }
    }

    pub(super) fn serve_decisions(&mut self, to: u16, from: BlockHeight) {
        let (mut decisions, mut bytes) = (Vec::new(), 0);
        for decision in self.blocks.served(from).take(DECISIONS_MAX) {
            if bytes > 0 && bytes + decision.bytes() > DECISIONS_BYTES_MAX {
                break;
            }
            bytes += decision.bytes();
            decisions.push(decision.clone());
        }
        if !decisions.is_empty() {
            self.serve(to, bytes, BftMessage::Decisions(Decisions(decisions)));
        }
    }

    fn serve(&mut self, to: u16, bytes: usize, message: BftMessage) {
        if let Some(peer) = self.peers.get_mut(to).filter(|it| it.served_bytes < SERVED_BYTES_MAX) {
            peer.served_bytes += bytes;
            self.send(to, message);
        }
    }
}
