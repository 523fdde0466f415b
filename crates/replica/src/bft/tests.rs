//! One engine, whose peers are played by the test.

mod crashes;
mod golden;
mod liars;
mod waits;

use bytes::Bytes;
use tributary_chain::consensus::VoteKind::{self, Precommit, Prevote};
use tributary_chain::consensus::{RoundProposal, RoundVote, Signable, Signed};
use tributary_chain::{Batch, Body, ClockReport, EngineKind};
use tributary_ledger::{IndexKey, Ledger};
use tributary_types::codec::decode_exact;
use tributary_types::{BlockHeight, ChainId, Encode as _, Hash, InstitutionId, SigningKey, TimeMs};

use super::*;
use crate::engine::{LogPosition, Outgoing};
use crate::store::{LoadedLog, LogWrite};
use crate::{PeerError, PeerMessage, ReplicaConfig};

/// Validator 1 proposes in its first round, 2 in the second, and so on.
const CHAIN: ChainId = ChainId::new(1);
const BANK: InstitutionId = InstitutionId::new(7);
const WALL: TimeMs = TimeMs::new(1_760_000_000_000);

/// Validator 0.
struct Subject {
    engine: Engine,
    ledger: Ledger,
    size: u16,
    disk: LoadedLog,
    unsynced: Vec<(u64, LogWrite)>,
    is_disk_stalled: bool,
    sent: Vec<(u16, BftMessage)>,
    reads: Vec<(u64, u64)>,
}

fn key(validator: u16) -> SigningKey {
    SigningKey::from_seed([u8::try_from(validator + 1).unwrap(); 32])
}

fn config() -> ReplicaConfig {
    ReplicaConfig::new(CHAIN, 0, key(0))
}

fn first_ledger(size: u16) -> Ledger {
    let keys = |_| (0..size).map(|validator| key(validator).public()).collect();
    let bank = tributary_testing::institution(BANK, "bank", key(99).public());
    let mut genesis = tributary_testing::genesis(&[CHAIN], ChainId::new(2), keys, vec![bank]);
    genesis.parameters.rules = 8;
    genesis.chains[0].engine = EngineKind::Bft;
    Ledger::genesis_keyed(&genesis, CHAIN, IndexKey::FIXED).unwrap()
}

/// A body with a request, by number.
fn body(number: u64) -> Bytes {
    let clocks = vec![ClockReport { validator: 1, time: WALL.plus_ms(number) }];
    Body { clocks, batches: vec![Batch::empty(CHAIN, BANK)], ..Body::default() }.to_bytes().into()
}

fn root(number: u64) -> Hash {
    Body::root_of_bytes(&body(number))
}

impl Subject {
    fn new(size: u16) -> Self {
        Self::start(&config(), first_ledger(size), LoadedLog::default(), false)
    }

    fn start(config: &ReplicaConfig, ledger: Ledger, disk: LoadedLog, lost_disk: bool) -> Self {
        let executed = LogPosition { index: ledger.header().height.get(), term: 0 };
        let engine = Engine::restore(config, &ledger, executed, disk.clone(), lost_disk).unwrap();
        let size = u16::try_from(ledger.validators().numbers.len()).unwrap();
        let (unsynced, is_disk_stalled, sent, reads) = Default::default();
        let mut subject =
            Self { engine, ledger, size, disk, unsynced, is_disk_stalled, sent, reads };
        subject.run();
        subject
    }

    fn crash(self) -> Self {
        Self::start(&config(), first_ledger(self.size), self.disk, false)
    }

    fn run(&mut self) {
        loop {
            for (number, write) in self.unsynced.extract_if(.., |_| !self.is_disk_stalled) {
                self.disk.entries.extend(write.entries);
                self.disk.entries.retain(|entry| Some(entry.index) > write.compact_to);
                self.engine.persisted(number);
            }
            let Some(work) = self.engine.poll() else { return };
            self.unsynced.extend(work.writes);
            self.reads.extend(work.reads);
            self.sent.extend(work.messages.into_iter().map(|outgoing| match outgoing {
                Outgoing::Message { to, message: PeerMessage::Bft(message) } => (to, message),
                other => panic!("{other:?}"),
            }));
            for block in work.committed.into_iter().map(Result::unwrap) {
                self.ledger
                    .execute(&decode_exact(&block.body.unwrap()).unwrap(), block.root.unwrap());
                self.engine.applied(block.position.index, &self.ledger);
            }
        }
    }

    fn receive(&mut self, from: u16, message: BftMessage) -> Result<(), PeerError> {
        assert_eq!(decode_exact(&message.to_bytes()), Ok(message.clone()));
        let result = self.engine.receive(from, message);
        self.run();
        result
    }

    /// Ticks pass, in which these peers report that they are as far as the subject.
    fn wait(&mut self, ticks: u32, alive: &[u16]) {
        for _ in 0..ticks {
            let decided = self.engine.decided();
            self.report(alive, Status { decided, can_propose: true, ..Status::default() });
            self.engine.tick(WALL);
            self.run();
        }
    }

    fn report(&mut self, peers: &[u16], status: Status) {
        peers.iter().for_each(|from| self.receive(*from, BftMessage::Status(status)).unwrap());
    }

    fn executed(&self) -> u64 {
        self.ledger.header().height.get()
    }

    fn height(&self) -> BlockHeight {
        self.engine.decided().next()
    }

    fn sign<T: Signable>(&self, by: u16, content: T) -> Signed<T> {
        Signed::sign(content, &self.ledger.vote_scope(), by, &key(by))
    }

    fn vote(&self, by: u16, round: u32, kind: VoteKind, body: Option<u64>) -> Signed<RoundVote> {
        self.sign(by, RoundVote { height: self.height(), round, kind, body: body.map(root) })
    }

    fn pass_on(&mut self, from: u16, vote: Signed<RoundVote>) -> Result<(), PeerError> {
        self.receive(from, BftMessage::Votes(Votes(vec![vote])))
    }

    fn hear(&mut self, voters: &[u16], round: u32, kind: VoteKind, body: Option<u64>) {
        let votes: Vec<_> = voters.iter().map(|by| self.vote(*by, round, kind, body)).collect();
        votes.into_iter().for_each(|vote| self.pass_on(vote.validator, vote).unwrap());
    }

    fn quorum(&self, voters: &[u16], round: u32, kind: VoteKind, body: u64) -> QuorumVotes {
        let signed = |by: &u16| (*by, self.vote(*by, round, kind, Some(body)).signature);
        let signatures = voters.iter().map(signed).collect();
        QuorumVotes { height: self.height(), round, body: root(body), signatures }
    }

    fn decision(&self, voters: &[u16], number: u64) -> BftMessage {
        let precommits = self.quorum(voters, 0, Precommit, number);
        BftMessage::Decisions(Decisions(vec![Decision {
            precommits,
            body: BodyBytes(body(number)),
        }]))
    }

    fn proposal(&self, by: u16, round: u32, valid_round: Option<u32>, number: u64) -> BftMessage {
        let content =
            RoundProposal { height: self.height(), round, valid_round, body: root(number) };
        BftMessage::proposal(self.sign(by, content), Some(body(number)))
    }

    /// The round's proposer proposes, and the replica has no objection.
    fn get_proposal(&mut self, round: u32, valid_round: Option<u32>, number: u64) {
        let by = self.engine.committee.proposer(round);
        self.receive(by, self.proposal(by, round, valid_round, number)).unwrap();
        self.engine.judged(true);
        self.run();
    }

    fn lock(&mut self, number: u64) {
        self.get_proposal(0, None, number);
        self.hear(&[1, 2], 0, Prevote, Some(number));
    }

    fn commit(&mut self, number: u64) {
        self.lock(number);
        self.hear(&[1, 2], 0, Precommit, Some(number));
    }

    /// The subject's different votes that have left since the last call.
    fn own_votes(&mut self) -> Vec<(u32, VoteKind, Option<Hash>)> {
        let votes = self.sent.drain(..).flat_map(|(_, message)| match message {
            BftMessage::Votes(votes) => votes.0,
            _ => Vec::new(),
        });
        let own = votes.filter(|vote| vote.validator == 0).map(|vote| vote.content);
        let mut own: Vec<_> = own.map(|vote| (vote.round, vote.kind, vote.body)).collect();
        own.sort_unstable();
        own.dedup();
        own
    }

    fn answer_probe(&mut self, from: u16, number: u64, reached: u64) {
        let (probe, reached) = (Probe { since: WALL, number }, BlockHeight::new(reached));
        self.receive(from, BftMessage::ProbeReply(ProbeReply { probe, reached })).unwrap();
    }
}
