//! The whole cluster is restored from a backup, and liars have kept the blocks that were lost.
//!
//! A run is a function of its seed. So the lost blocks come from two branches of the run, which are the
//! same up to the backup. One goes on without a restore. The other is restored too, with another random
//! number. The checkers of the run itself never see those blocks, so whatever comes of them is a
//! violation.
//!
//! ```text
//!            ┌─▶ a branch goes on ───────────────▶ lost
//!  backup ───┼─▶ a branch is restored, goes on ──▶ lost
//!            └─▶ the run is restored, and gets what was lost
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tributary_chain::certificate::Vote;
use tributary_chain::consensus::{RoundProposal, Signed};
use tributary_chain::epoch::{CertifiedBlock, Cut, Epoch, EpochStart, EpochStep, Restore, ShortId};
use tributary_chain::succession::ValidatorStep;
use tributary_chain::{Body, Certificate, Delivery, Header};
use tributary_ledger::Ledger;
use tributary_ledger::sealed::SealedPage;
use tributary_ledger::shape::ChainStatus;
use tributary_replica::bft::{BftMessage, BodyBytes};
use tributary_replica::store::Checkpoint;
use tributary_replica::{CertifiedHeader, ExecutedBlock, PeerMessage, Replica};
use tributary_types::codec::decode_exact;
use tributary_types::{BlockHeight, ChainId, Domain, Encode as _};

use crate::archive::ArchivedPayment;
use crate::check::{Violation, Witness};
use crate::cluster::validator_key;
use crate::context::Context;
use crate::node::disk::Disk;
use crate::runtime::event::{Ask, Event};
use crate::runtime::prng::{Chance, Prng};
use crate::runtime::trace::Place;
use crate::world::World;

/// The nodes stay down until no message of theirs is on its way or waits for a paused process.
const DOWN_US: u64 = 6_000_000;
/// How long the branches run, and the liars lie, while the nodes are up.
const UP_US: u64 = 6_000_000;
/// The time with faults that a restore adds to a run.
pub const RESTORE_MS: u64 = (DOWN_US + UP_US) / 1_000;
const STEP_US: u64 = 10_000;
/// In a run with growth, the backup waits this long for a move.
const MOVE_AWAITED_US: u64 = 3_000_000;
const FORGES_START: Chance = Chance::percent(50);
const BRINGS_VOTES: Chance = Chance::percent(2);

type Backup = BTreeMap<ChainId, Ledger>;
/// The encoded proposals and votes of each chain and height.
pub type SentVotes = BTreeMap<(ChainId, BlockHeight), BTreeSet<Vec<u8>>>;

#[derive(Default)]
struct Lost {
    deliveries: Vec<Arc<Delivery>>,
    payments: Vec<ArchivedPayment>,
    redeems: Vec<ArchivedPayment>,
    /// Of each branch.
    votes: Vec<SentVotes>,
}

impl Context {
    fn is_moving(&self) -> bool {
        self.growth.shape.as_ref().is_some_and(|it| it.step.is_some())
    }

    /// A backup omits such a chain, but the checkers cannot forget its blocks.
    fn has_joining_chain(&self) -> bool {
        let mut coming = self.cluster.planned.iter().filter(|it| self.cluster.comes_up(**it));
        coming.any(|it| self.growth.status(*it) == Some(ChainStatus::Joining))
    }

    pub(crate) fn keep_for_restore(&mut self, chain: ChainId, message: &PeerMessage) {
        let height = match message {
            _ if self.scenario.backup_at_ms.is_none() => return,
            PeerMessage::Bft(BftMessage::Proposal(it)) => it.signed.content.height,
            PeerMessage::Bft(BftMessage::Votes(it)) if it.0.len() == 1 => it.0[0].content.height,
            _ => return,
        };
        self.lies.votes.entry((chain, height)).or_default().insert(message.to_bytes());
    }
}

impl World {
    /// Runs with faults up to the restore, and through it.
    pub(crate) fn run_through_restore(&mut self, at_us: u64) -> Result<(), Violation> {
        let Some(backup) = self.run_to_backup(at_us)? else { return Ok(()) };
        let mut lost = Lost::default();
        for is_restored in [false, true] {
            let branch = Self::new(self.context.scenario.clone(), false);
            let mut branch = branch.map_err(|text| Violation { checker: "epochs", text })?;
            if let Err(violation) = branch.run_as_branch(at_us, is_restored, &mut lost) {
                // The report must show the time, events and replicas of the branch that failed.
                *self = branch;
                return Err(violation);
            }
        }
        self.restore(backup, 1)?;
        self.context.archive.lost = lost.payments;
        self.context.archive.lost_redeems = lost.redeems;
        let mut prng = Prng::new(self.context.scenario.seed).fork("lost");
        self.run_steps(DOWN_US + UP_US, |world| {
            world.bring_lost(&lost.deliveries, &mut prng);
            lost.votes.iter().for_each(|votes| world.bring_lost_votes(votes, &mut prng));
        })
    }

    fn run_as_branch(
        &mut self,
        at_us: u64,
        is_restored: bool,
        lost: &mut Lost,
    ) -> Result<(), Violation> {
        self.run_to_first_fault()?;
        let Some(backup) = self.run_to_backup(at_us)? else { return Ok(()) };
        let cuts = restore_of(&backup);
        // A chain that is born in a branch has the same keys as its namesake in the run.
        let has_cut = |chain: ChainId| cuts.cuts.iter().any(|it| it.chain == chain);
        let is_lost = |header: &Header| {
            has_cut(header.chain) && header.height > cuts.cut(header.chain).height.next()
        };
        if is_restored {
            self.restore(backup, 2)?;
        }
        self.run_steps(if is_restored { DOWN_US + UP_US } else { UP_US }, |branch| {
            let carried = branch.context.lies.take_deliveries().into_iter();
            lost.deliveries
                .extend(carried.filter(|it| is_lost(&it.header) && has_cut(it.leaf.peer)));
        })?;
        self.context.lies.votes.retain(|(chain, _), _| has_cut(*chain));
        lost.votes.push(std::mem::take(&mut self.context.lies.votes));
        let redeems = self.context.archive.others.drain(..).filter(|it| it.is_committed_redeem());
        lost.redeems.extend(redeems.filter(|it| it.proof().is_some_and(|it| is_lost(&it.header))));
        let paid = self.context.archive.paid.drain(..);
        lost.payments.extend(paid.filter(|it| it.proof().is_some_and(|it| is_lost(&it.header))));
        Ok(())
    }

    fn run_steps(&mut self, for_us: u64, mut act: impl FnMut(&mut Self)) -> Result<(), Violation> {
        for _ in 0..for_us / STEP_US {
            self.run_until(self.context.now_us + STEP_US)?;
            self.offer_epochs();
            act(self);
        }
        Ok(())
    }

    /// Waits until a running replica of each chain has the chain's newest block. `None` if too little
    /// of the time with faults is left by then.
    fn run_to_backup(&mut self, at_us: u64) -> Result<Option<Backup>, Violation> {
        let last_us = (self.context.scenario.faulty_ms - RESTORE_MS) * 1_000;
        for step in at_us / STEP_US..=last_us / STEP_US {
            self.run_until(step * STEP_US)?;
            let context = &self.context;
            let awaits_move = context.scenario.growth && context.now_us < at_us + MOVE_AWAITED_US;
            if context.has_joining_chain() || awaits_move && !context.is_moving() {
                continue;
            }
            let newest = |chain: &ChainId| {
                let height = self.context.checks.height(*chain);
                let replicas = self.nodes.iter().filter_map(|node| node.hosted.get(chain));
                let ledgers = replicas.map(|hosted| hosted.replica.ledger());
                let mut ledgers = ledgers.filter(|it| !it.has_missing_sealed());
                Some((*chain, ledgers.find(|it| it.header().height == height)?))
            };
            let active = context.rosters.keys().filter(|it| context.is_active(**it));
            let all: Option<Vec<_>> = active.map(newest).collect();
            if let Some(all) = all {
                return Ok(Some(all.into_iter().map(|(id, it)| (id, it.clone())).collect()));
            }
        }
        Ok(None)
    }

    /// As `backup restore` on every machine. `attempt` changes the epoch's random number.
    fn restore(&mut self, backup: Backup, attempt: u64) -> Result<(), Violation> {
        self.end_twins(|_, _| true);
        if self.context.scenario.growth {
            self.add_new_nodes();
        }
        let (restore, context) = (restore_of(&backup), &mut self.context);
        context.note(Place::World, 0, "restore: all nodes", [attempt, 0]);
        context.checks.restored(&restore);
        self.nonces = Prng::new(context.scenario.seed).fork_nth("nonces", attempt);
        let sealed: Vec<_> = backup.values().map(|it| sealed_pages(it, context)).collect();
        let cases = [
            ("restore: during a move", context.is_moving()),
            ("restore: sealed pages", sealed.iter().any(|it| !it.is_empty())),
            ("restore: under a charter", backup.values().any(|it| it.charter().is_some())),
        ];
        cases.iter().filter(|it| it.1).for_each(|it| context.checks.tally.count(it.0));
        for node in &mut self.nodes {
            if context
                .cluster
                .added_chain_of(node.number)
                .is_some_and(|it| !backup.contains_key(&it))
            {
                continue;
            }
            self.damaged.remove(&node.number);
            node.end(context);
            node.is_dead = false;
            context.checks.replaced(node.number);
            *context.disk(node.number) = Disk::default();
            context.disk(node.number).installed_at_us = context.now_us + DOWN_US;
            context.after(DOWN_US, Event::Start { node: node.number });
        }
        for ((chain, mut ledger), sealed) in backup.into_iter().zip(sealed) {
            let executed = ledger.execute_restore(&restore);
            let (body, result) = executed
                .map_err(|error| Violation { checker: "epochs", text: error.to_string() })?;
            let (header, body, outcomes) = (result.header, body.into(), result.outcomes);
            let block = ExecutedBlock { header: header.clone(), body, outcomes, credited_rows: 0 };
            let (now, disks) = (context.true_time(), &context.disks);
            let witness = Witness { node: 0, now, ledger: &ledger, disks };
            context.checks.executed(&block, &witness, &context.cluster);
            if context.scenario.upgrades {
                context.archive.executed(&block, &ledger, context.now_us);
            }
            let (index, pages) = (header.height.get(), ledger.take_all_pages());
            let checkpoint = Checkpoint { index, term: 1, header, pages };
            for validator in context.cluster.placed(chain).to_vec() {
                let disk = context.disk(context.cluster.home(chain, validator));
                sealed.iter().for_each(|page| disk.sealed_mut(chain).put(page.clone()));
                disk.save(chain, &checkpoint, true);
            }
        }
        self.relays.iter_mut().for_each(|relay| relay.restart(context));
        Ok(())
    }

    /// As the hosts of leaders do, and under BFT all. Sometimes a lying node of the HF chain has changed
    /// the number.
    pub(crate) fn offer_epochs(&mut self) {
        let mut offers = Vec::new();
        for node in self.nodes.iter().filter(|it| it.paused_until_us <= self.context.now_us) {
            let leaders = node
                .hosted
                .values()
                .filter(|it| it.replica.is_leader() || it.replica.bft_status().is_some());
            let awaited =
                leaders.map(|it| (it.chain, it.replica.ledger().epochs().awaited.clone()));
            offers.extend(awaited.filter_map(|(chain, it)| Some((node.number, chain, it?))));
        }
        for (node, chain, restore) in offers {
            let nonce = Domain::Epoch.hash_value(&self.nonces.below(u64::MAX));
            let mut is_forged = false;
            let start = if chain == self.context.cluster.hf {
                // The same in the branch, so that only the number tells the epochs apart.
                let began = restore.cut(chain).time;
                EpochStart { epochs: Epoch::append(&[], restore, nonce, began), hf_block: None }
            } else {
                let Some(mut start) = self.start_by_hf_chain() else { continue };
                is_forged = self.nonces.happens(FORGES_START);
                start.epochs.iter_mut().filter(|_| is_forged).for_each(|it| it.nonce = nonce);
                start
            };
            self.with_node(node, |node, context| {
                node.input(chain, context, |hosted, context| {
                    if hosted.replica.handle_epoch_start(start).is_err() && is_forged {
                        context.trace.count("restore: forged epoch refused");
                    }
                });
            });
        }
    }

    /// `None` until a leader of the HF chain has begun the epoch.
    fn start_by_hf_chain(&self) -> Option<EpochStart> {
        let cluster = &self.context.cluster;
        let mut replicas = self.nodes.iter().filter_map(|node| node.hosted.get(&cluster.hf));
        let knows = |replica: &Replica| match replica.bft_status() {
            Some(_) => !replica.ledger().epochs().begun.is_empty(),
            None => replica.is_leader(),
        };
        let ledger = replicas.find(|it| knows(&it.replica))?.replica.ledger();
        let view = ledger.epochs_view();
        let header = self.context.checks.header(cluster.hf, view.since)?.clone();
        let hash = header.hash(&cluster.hash);
        let signers = (0..).zip(&self.context.checks.validators.signers(&header)?.numbers);
        let votes =
            signers.map(|(index, it)| Vote::sign(index, &validator_key(cluster.hf, *it), &hash));
        // A user chain's backup may be from before a change of these validators.
        let successions = ledger.validators().successions.clone();
        let certificate = Certificate { successions, ..Certificate::new(votes.collect()) };
        let hf_block = Some(CertifiedBlock { header, descendants: Vec::new(), certificate });
        Some(EpochStart { epochs: view.epochs.begun, hf_block })
    }

    /// A Byzantine validator passes on all that a branch has signed at the height that is open.
    fn bring_lost_votes(&mut self, lost: &SentVotes, prng: &mut Prng) {
        let (from, context) = (self.context.cluster.replicas() - 1, &mut self.context);
        for (&chain, hosted) in self.nodes.iter().flat_map(|it| &it.hosted) {
            if context.cluster.is_byzantine(chain, from)
                && from != hosted.validator
                && prng.happens(BRINGS_VOTES)
            {
                let ledger = hosted.replica.ledger();
                let open = (chain, ledger.header().height.next());
                for sent in lost.get(&open).into_iter().flatten() {
                    let bytes = backdated_start(sent, from, ledger).unwrap_or_else(|| sent.clone());
                    context.trace.count("restore: lost vote sent");
                    context.after(
                        0,
                        Event::Peer { node: hosted.node, chain, from, bytes, garbled: false },
                    );
                }
            }
        }
    }

    /// A relay delivers a lost delivery. Validators get the lost header of their own height.
    fn bring_lost(&mut self, lost: &[Arc<Delivery>], prng: &mut Prng) {
        let (context, replicas) = (&mut self.context, self.nodes.iter().flat_map(|it| &it.hosted));
        let delivery = prng.pick(lost);
        for (&chain, hosted) in replicas {
            let node = context.cluster.home(chain, hosted.validator);
            if let Some(delivery) = delivery.filter(|it| it.leaf.peer == chain) {
                let (call, ask) = (context.next_call(), Ask::Deliver(delivery.to_bytes().into()));
                context.after(0, Event::Call { node, from: Place::Relay(0), call, chain, ask });
            }
            let own = (chain, hosted.replica.ledger().header().height);
            if let Some(found) = lost.iter().find(|it| (it.header.chain, it.header.height) == own) {
                let (header, certificate) = (found.header.clone(), found.certificate.clone());
                let bytes =
                    PeerMessage::Certified(CertifiedHeader { header, certificate }).to_bytes();
                let from = context.cluster.placed_after(chain, hosted.validator);
                context.trace.count("restore: lost header sent");
                context.after(0, Event::Peer { node, chain, from, bytes, garbled: false });
            }
        }
    }
}

/// The liar's own proposal of a new epoch, dated as if its branch had ended before the run's restore.
/// Voters know an earlier start by its age, but a branch has the same clock as the run. `None` for any
/// other message.
fn backdated_start(sent: &[u8], liar: u16, ledger: &Ledger) -> Option<Vec<u8>> {
    let Ok(PeerMessage::Bft(BftMessage::Proposal(mut proposal))) = decode_exact(sent) else {
        return None;
    };
    let Signed { content, validator, .. } = proposal.signed;
    let mut body: Body = decode_exact(&proposal.body.as_ref()?.0).ok()?;
    let Some(ValidatorStep::Epoch(EpochStep::Begin(start))) = &mut body.step else { return None };
    if validator != liar || content.valid_round.is_some() || start.hf_block.is_some() {
        return None;
    }
    let epoch = start.epochs.last_mut()?;
    epoch.began = epoch.began.minus_ms(RESTORE_MS);
    let (bytes, key) = (body.to_bytes(), validator_key(ledger.chain(), liar));
    let content = RoundProposal { body: Body::root_of_bytes(&bytes), ..content };
    proposal.signed = Signed::sign(content, &ledger.vote_scope(), liar, &key);
    proposal.body = Some(BodyBytes(bytes.into()));
    Some(PeerMessage::Bft(BftMessage::Proposal(proposal)).to_bytes())
}

/// A real restore makes them again from the blocks, as the checkers' ledger has done.
fn sealed_pages(ledger: &Ledger, context: &Context) -> Vec<SealedPage> {
    let Some(whole) = context.checks.ledger(ledger.chain()) else { return Vec::new() };
    whole.resident_sealed().map(|(_, page)| page).collect()
}

pub(crate) fn restore_of(backup: &Backup) -> Restore {
    let cut = |&Header { chain, height, time, .. }: &Header| Cut { chain, height, time };
    Restore { backup: ShortId(1), cuts: backup.values().map(Ledger::header).map(cut).collect() }
}
