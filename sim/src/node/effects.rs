//! Carries out the effects of a replica, in the order in which the replica asks for them.

use tributary_chain::{Certificate, CertificateError, Header, InboxError};
use tributary_decisions::relay::cursor::Cursor;
use tributary_replica::store::Checkpoint;
use tributary_replica::{Effect, PeerMessage, Reply, RequestId};
use tributary_types::{BlockHeight, ChainId, Hash};
use tributary_wire::node::{NodeError, Submitted};

use crate::check::{SentReceipts, Witness};
use crate::context::Context;
use crate::faults::byzantine;
use crate::node::Node;
use crate::node::hosted::{Caller, HostedReplica, Purpose, with_successions};
use crate::node::receipts::Wanted;
use crate::runtime::event::{Answer, Event};
use crate::runtime::prng::Chance;
use crate::runtime::trace::Place;

/// A chain's thread writes to the log itself, if it may.
const WRITES_ITSELF: Chance = Chance::percent(50);
/// Inputs are handled before the remaining effects.
const INPUTS_COME_FIRST: Chance = Chance::percent(2);
/// Longest time that these inputs take.
const INPUTS_US_MAX: u64 = 10_000;
/// Longest time to send a snapshot.
const SNAPSHOT_US_MAX: u64 = 60_000;

impl Node {
    /// Carries out effects until the replica has no more, or the process ends. Returns a delay in
    /// microseconds if inputs are to be handled first; the remaining effects follow then.
    pub(crate) fn carry_out_effects(
        &mut self,
        chain: ChainId,
        context: &mut Context,
    ) -> Option<u64> {
        while let Some(effect) =
            self.hosted.get_mut(&chain).and_then(|hosted| hosted.replica.poll_effect())
        {
            // It changes nothing, so a crash before it is the same as one after it.
            if matches!(effect, Effect::Evidence(_)) {
                self.carry_out(chain, effect, context);
                continue;
            }
            let crashes = context.scenario.profile.crash_between_effects;
            if !context.healing && context.process_prng.happens(crashes) {
                context.note(self.place(), chain.get(), "killed between effects", [0, 0]);
                self.crash(context);
                return None;
            }
            self.carry_out(chain, effect, context);
            let is_behind = |hosted: &HostedReplica| hosted.replica.is_behind();
            if !context.healing
                && context.process_prng.happens(INPUTS_COME_FIRST)
                && !self.hosted.get(&chain).is_some_and(is_behind)
            {
                return Some(context.process_prng.between(1, INPUTS_US_MAX));
            }
        }
        None
    }

    fn carry_out(&mut self, chain: ChainId, effect: Effect, context: &mut Context) {
        let (node, place) = (self.number, self.place());
        let Some(hosted) = self.hosted.get_mut(&chain) else { return };
        match effect {
            Effect::Persist(number, write) => {
                context.disk(node).write(number, write);
                // A chain's thread may write to the log itself if no other write is pending.
                let is_free = self.syncing == 0 && context.disk(node).unsynced() == 1;
                if is_free && context.process_prng.happens(WRITES_ITSELF) {
                    for (chain, number) in self.sync(1, context) {
                        let Some(hosted) = self.hosted.get_mut(&chain) else { continue };
                        hosted.replica.handle_persisted(number);
                    }
                } else {
                    self.sync_next(context);
                }
            }
            Effect::Send { to, message } => hosted.send_own(to, message, context),
            Effect::SendSnapshot { to, message } => self.send_snapshot(chain, to, message, context),
            Effect::KeepCheckpoint { index } => hosted.snapshots.to_keep = Some(index),
            Effect::FetchSnapshot(task) => self.fetch_snapshot(*task, context),
            Effect::Reply { request, reply } => hosted.reply(place, request, reply, context),
            Effect::Executed(block) => {
                hosted.capture();
                context.note(
                    place,
                    chain.get(),
                    "executed",
                    [block.header.height.get(), first_bytes(&block.header)],
                );
                let ledger = hosted.replica.ledger();
                let now = context.true_time();
                let witness = Witness { node, now, ledger, disks: &context.disks };
                context.checks.executed(&block, &witness, &context.cluster);
                if context.scenario.upgrades {
                    context.archive.executed(&block, ledger, context.now_us);
                }
                context.observe_shape(ledger);
                context.observe_validators(ledger);
                hosted.answer_aligned_reads(context);
            }
            Effect::Certified { header, certificate } => {
                hosted.certified(place, header, certificate, context);
            }
            Effect::SaveCheckpoint { checkpoint, complete } => {
                self.save(chain, checkpoint, complete, context);
            }
            Effect::Sealed(job) => self.begin_sealed_job(chain, job, context),
            Effect::Sign(message) => self.begin_signing(chain, message, context),
            Effect::LeaderChanged { leader, term } => {
                let leader = leader.map_or(0, |leader| u64::from(leader) + 1);
                context.note(place, chain.get(), "leader changed", [leader, term]);
            }
            Effect::DiskRecovered => {
                context.note(place, chain.get(), "disk recovered", [0, 0]);
                context.disk(node).recovered(chain);
            }
            Effect::Evidence(evidence) => context.check_evidence(hosted, &evidence),
            Effect::Fatal(fatality) => {
                let text = format!("node {node} chain {chain}: {fatality}");
                context.checks.violate("agreement", text);
            }
        }
    }

    fn send_snapshot(
        &mut self,
        chain: ChainId,
        to: u16,
        message: PeerMessage,
        context: &mut Context,
    ) {
        let (node, place) = (self.number, self.place());
        let home = Place::Node(context.cluster.home(chain, to));
        let breaks = context.scenario.profile.network.loss;
        let succeeded = !context.network.is_cut(place, home)
            && (context.healing || !context.process_prng.happens(breaks));
        let delay_us = context.process_prng.between(1_000, SNAPSHOT_US_MAX);
        let life = self.life;
        context.after(delay_us, Event::SnapshotSent { node, life, chain, to, succeeded });
        context.note(place, chain.get(), "sends snapshot", [u64::from(to), u64::from(succeeded)]);
        if succeeded && let Some(hosted) = self.hosted.get_mut(&chain) {
            hosted.send_own(to, message, context);
        }
    }

    pub fn snapshot_sent(
        &mut self,
        chain: ChainId,
        to: u16,
        succeeded: bool,
        context: &mut Context,
    ) {
        self.input(chain, context, |hosted, _| {
            if succeeded {
                hosted.replica.handle_snapshot_sent(to);
            } else {
                hosted.replica.handle_snapshot_failed(to);
            }
        });
    }

    fn save(
        &mut self,
        chain: ChainId,
        checkpoint: Checkpoint,
        complete: bool,
        context: &mut Context,
    ) {
        let Some(hosted) = self.hosted.get_mut(&chain) else { return };
        if complete {
            // The state may have been installed from a snapshot, and may be certified next.
            hosted.capture();
            hosted.replica.take_replaced_ledger();
        }
        let log_last = hosted.replica.status().log_last;
        context.checks.checkpoint(&checkpoint, self.number, log_last);
        self.saving.push_back((chain, checkpoint, complete));
        if self.saving.len() == 1 {
            self.save_next(context);
        }
    }
}

impl HostedReplica {
    fn certified(
        &mut self,
        place: Place,
        header: Header,
        certificate: Certificate,
        context: &mut Context,
    ) {
        let Place::Node(node) = place else { return };
        context.note(
            place,
            self.chain.get(),
            "certified",
            [header.height.get(), first_bytes(&header)],
        );
        let ledger = self.replica.ledger();
        let from_genesis = with_successions(&certificate, ledger);
        context.checks.certified(&header, &from_genesis, node, ledger);
        context.archive.certified(&header, &certificate);
        context.observe_births(&header, &from_genesis, ledger);
        self.publish(&header, &certificate);
        self.prove_with(&header, &certificate, context);
        context.disk(node).certified(header, certificate);
        for (to, call, answer) in self.answer_outgoing_calls() {
            context.answer(place, to, call, answer);
        }
    }

    fn reply(&mut self, place: Place, request: RequestId, reply: Reply, context: &mut Context) {
        let Some(Caller { place: to, call, purpose }) = self.waiting.remove(&request) else {
            let chain = self.chain;
            context
                .checks
                .violate("replies", format!("{place} chain {chain} answers {request:?} twice"));
            return;
        };
        match purpose {
            Purpose::Later { after } => return self.answered_later_read(after, &reply, context),
            Purpose::Proof => return self.answered_proof(&reply, context),
            Purpose::Witness { align_ms, acknowledged } if matches!(reply, Reply::ReadReady) => {
                self.check_read(acknowledged, context);
                return self.align_read(call, align_ms, context);
            }
            _ => {}
        }
        let answer = match reply {
            Reply::Receipts { height, first_index, receipts } => {
                let (chain, told) = (self.chain, receipts.clone());
                let told = SentReceipts { chain, height, first_index, receipts: told };
                context.checks.acknowledged(told, &context.disks);
                let submitted = Submitted { chain, height, first_index, receipts };
                if to == Place::World {
                    return context.checks.executed_after_denial(&submitted);
                }
                if purpose == Purpose::SubmitProved {
                    return self.await_certificate((to, call), Wanted::Proof(submitted), context);
                }
                Answer::Receipts(submitted)
            }
            Reply::Delivered(result) => {
                let what = result.as_ref().map_or_else(refusal, |_| "delivered");
                context.note(
                    to,
                    self.chain.get(),
                    what,
                    [call, result.as_ref().copied().unwrap_or(0)],
                );
                Answer::Delivered(result.map_err(|_| ()))
            }
            Reply::ReadReady => self.cursor(purpose, context),
            Reply::NotLeader { hint } => {
                Answer::Error(NodeError::NotLeader { chain: self.chain, leader: hint })
            }
            Reply::Unknown => Answer::Error(NodeError::OutcomeUnknown),
            Reply::Overloaded { retry_after_ms } => {
                Answer::Error(NodeError::Overloaded { retry_after_ms })
            }
            Reply::Refused(error) => Answer::refused(error),
            Reply::TooLarge { .. } => Answer::refused("too large"),
        };
        self.answer((to, call), answer, context);
    }

    pub(crate) fn answer(
        &self,
        (to, call): (Place, u64),
        mut answer: Answer,
        context: &mut Context,
    ) {
        byzantine::replies::falsify(self, &mut answer, context);
        context.trace.count(kind_of(&answer));
        context.answer(Place::Node(self.node), to, call, answer);
    }

    fn check_read(&self, acknowledged: BlockHeight, context: &mut Context) {
        if !context.cluster.is_byzantine(self.chain, self.validator) {
            context.checks.read(self.chain, acknowledged, self.replica.ledger().header().height);
        }
    }

    fn cursor(&self, purpose: Purpose, context: &mut Context) -> Answer {
        let Purpose::Cursor { peer, acknowledged } = purpose else {
            context.checks.violate("replies", "the answer does not fit the request".to_owned());
            return Answer::Error(NodeError::OutcomeUnknown);
        };
        let ledger = self.replica.ledger();
        self.check_read(acknowledged, context);
        let channels = ledger.channel_status();
        match channels.iter().find(|channel| channel.peer == peer) {
            Some(it) => {
                Answer::Cursor(Cursor { received: it.received, acknowledged: it.acknowledged })
            }
            None => Answer::refused("no such channel"),
        }
    }
}

impl Context {
    pub fn answer(&mut self, from: Place, to: Place, call: u64, answer: Answer) {
        self.send(from, to, Event::Answer { to, call, answer });
    }
}

/// The first bytes of a header's hash, which tell headers apart in the trace.
fn first_bytes(header: &Header) -> u64 {
    let mut bytes = [0; 8];
    bytes.copy_from_slice(&header.hash(&Hash::ZERO).as_bytes()[..8]);
    u64::from_be_bytes(bytes)
}

const fn kind_of(answer: &Answer) -> &'static str {
    match answer {
        Answer::Receipts(_) => "answer: receipts",
        Answer::Delivered(_) => "answer: delivered",
        Answer::Outgoing(_) => "answer: outgoing",
        Answer::Cursor(_) => "answer: cursor",
        Answer::Routes(_) => "answer: routes",
        Answer::Proved(_) => "answer: proved receipts",
        Answer::BatchConfirmed(_) => "answer: batch confirmed",
        Answer::Committee(..) => "answer: committee",
        Answer::Read(_) => "answer: read",
        Answer::Error(NodeError::NotLeader { .. }) => "answer: not leader",
        Answer::Error(NodeError::OutcomeUnknown) => "answer: unknown",
        Answer::Error(NodeError::Overloaded { .. }) => "answer: overloaded",
        Answer::Error(_) => "answer: refused",
    }
}

const fn refusal(error: &InboxError) -> &'static str {
    match error {
        InboxError::UnknownSource(_) => "refused: unknown source",
        InboxError::Frozen(_) => "refused: frozen",
        InboxError::OldRules => "refused: old rules",
        InboxError::NoEpochYet => "refused: no epoch yet",
        InboxError::OtherEpoch { .. } => "refused: other epoch",
        InboxError::WrongDestination { .. } => "refused: wrong destination",
        InboxError::Gap { .. } => "refused: gap",
        InboxError::Length { .. } => "refused: length",
        InboxError::Certificate(CertificateError::WrongSet { .. }) => "refused: wrong set",
        InboxError::Certificate(CertificateError::NoQuorum { .. }) => "refused: no quorum",
        InboxError::Certificate(CertificateError::NotAscending(_)) => "refused: not ascending",
        InboxError::Certificate(CertificateError::UnknownValidator(_)) => "refused: unknown signer",
        InboxError::Certificate(CertificateError::WrongSignature(_)) => "refused: signature",
        InboxError::WrongPath => "refused: path",
        InboxError::WrongDigest => "refused: digest",
        InboxError::Equivocation(_) => "refused: equivocation",
        InboxError::BrokenRule { .. } => "refused: broken rule",
    }
}
