//! The thread that owns the ledger of one chain. It executes the fetched blocks, and answers reads.
//!
//! It works in *runs* of blocks, each up to the next certificate. Readers see a run only when all
//! of it has given the certified headers and is in the archive.

use std::sync::Arc;
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, select};
use tokio::sync::watch;
use tributary_chain::Certificate;
use tributary_replica::ReplicaStatus;
use tributary_replica::store::StoredBlock;
use tributary_types::Encode as _;
use tributary_wire::node::{ArchivedBlock, NodeError};

use super::alarm::Alarm;
use super::fetcher::Fetched;
use super::followed::{Followed, Head};
use super::history::History;
use super::state::State;
use super::{ObserverError, Shared};
use crate::chain::{
    CertifiedView, PendingRead, PublishedStatus, ReplySender, Request, StateRead, evaluate,
};
use crate::history::archive::verify::ValidatorSets;
use crate::history::replay::ReplayError;
use crate::node::stop::StopState;

const TICK: Duration = Duration::from_millis(100);
/// How long the proof of an account waits for a header with a state root.
const STATE_ROOT_WAIT: Duration = Duration::from_secs(4);

pub struct Executor {
    pub shared: Arc<Shared>,
    pub history: Arc<History>,
    pub followed: Arc<Followed>,
    pub state: State,
    pub requests: Receiver<Request>,
    pub certified: watch::Sender<Option<Arc<CertifiedView>>>,
    /// For the check of packs and of repaired blocks.
    pub validator_sets: ValidatorSets,
    /// Proofs that wait for a state root. The limit on readers bounds them.
    pub unprovable: Vec<(Instant, PendingRead)>,
}

impl Executor {
    /// Runs until the history stops, or the chain has an alarm.
    pub fn run(mut self, mut fetched: Receiver<Fetched>) -> Result<(), ObserverError> {
        let (chain, height) = (self.state.ledger.chain(), self.state.ledger.header().height);
        let stored = self.history.blocks.certificate_from(chain, height)?;
        self.publish(stored.filter(|(header, _)| header.height == height).map(|it| it.1), 0);
        self.history.note_added_chains(&self.state.ledger);
        let requests = self.requests.clone();
        while self.runs() {
            select! {
                recv(requests) -> request => request.into_iter().for_each(|it| self.take(it)),
                recv(fetched) -> next => match next {
                    Ok(Fetched::Blocks(blocks)) => self.execute_window(blocks)?,
                    Ok(Fetched::AllUntil(time)) => self.followed.update(|it| {
                        it.has_caught_up = true;
                        it.head.iter_mut().for_each(|head| {
                            head.complete_until = head.complete_until.max(time);
                        });
                    }),
                    Err(_) => fetched = crossbeam_channel::never(),
                },
                default(TICK) => {}
            }
            self.give_up_proofs();
        }
        if self.history.stop.state() == StopState::Stopping && !self.followed.has_alarm() {
            self.state.save(&self.history.checkpoints)?;
            self.history.note_saved(chain, self.followed.has_caught_up());
        }
        Ok(())
    }

    fn runs(&self) -> bool {
        self.history.stop.state() == StopState::Running && !self.followed.has_alarm()
    }

    fn execute_window(&mut self, mut blocks: Vec<ArchivedBlock>) -> Result<(), ObserverError> {
        for run in blocks.split_inclusive_mut(|block| block.certificate.is_some()) {
            self.execute_run(run)?;
            if !self.runs() {
                return Ok(());
            }
            if self.state.is_checkpoint_due() {
                self.state.save(&self.history.checkpoints)?;
            }
            let waiting: Vec<_> = self.requests.try_iter().take(self.requests.len()).collect();
            waiting.into_iter().for_each(|request| self.take(request));
        }
        self.history.note_added_chains(&self.state.ledger);
        Ok(())
    }

    fn execute_run(&mut self, run: &mut [ArchivedBlock]) -> Result<(), ObserverError> {
        let (mut stored, mut proved, mut outcomes) = (Vec::new(), Vec::new(), 0);
        for place in 0..run.len() {
            let result = match self.state.execute(&run[place], &self.shared.signatures) {
                Ok(result) => result,
                Err(error) => return self.refuse(error, &run[place..]),
            };
            if result.header.has_state_root() {
                let prove =
                    |(_, it): (_, PendingRead)| (it.reply, evaluate(&self.state.ledger, &it.read));
                proved.extend(self.unprovable.drain(..).map(prove));
            }
            outcomes += result.outcomes.len() as u64;
            stored.push(StoredBlock {
                header: result.header,
                body: std::mem::take(&mut run[place].body).into(),
                outcomes: result.outcomes.to_bytes().into(),
            });
        }
        self.history.blocks.put_blocks(&stored)?;
        let certificate = run.last_mut().and_then(|block| block.certificate.take());
        if let Some(certificate) = &certificate {
            self.history.blocks.put_certificate(self.state.ledger.header(), certificate)?;
        }
        self.publish(certificate, outcomes);
        proved.into_iter().for_each(|(reply, proof)| answer(reply, proof));
        Ok(())
    }

    /// The first of `blocks` has failed. That is an alarm, unless the own disk is at fault.
    fn refuse(&self, error: ReplayError, blocks: &[ArchivedBlock]) -> Result<(), ObserverError> {
        let (own, height) = (self.state.ledger.header().clone(), blocks[0].header.height);
        let reason = match error {
            ReplayError::OtherHeader(_) => {
                format!("block {height} executes to another header than the certified one")
            }
            ReplayError::Invalid(why) => format!("the certified block {height} is invalid: {why}"),
            ReplayError::Storage(fault) => return Err(fault.into()),
            ReplayError::Io { path, source } => return Err(super::at(&path)(source)),
        };
        self.followed.raise(&self.shared.data_dir, &Alarm::new(reason, own, blocks))
    }

    fn publish(&self, certificate: Option<Certificate>, outcomes: u64) {
        let (ledger, published) = (&self.state.ledger, &self.followed.handle.published);
        let (header, height) = (ledger.header(), ledger.header().height);
        if published.committee().is_none_or(|known| !known.is_current(ledger)) {
            self.validator_sets.update(ledger.validator_sets());
        }
        published.capture_committee(ledger);
        if let Some(charter) = ledger.charter() {
            published.set_departed(&charter.inactive.departed);
        }
        published.set(PublishedStatus {
            status: ReplicaStatus { height, last_certified: height, ..ReplicaStatus::default() },
            time: header.time,
            rules: ledger.rules_version(),
            restricts_reads: ledger.restricts_reads(),
            has_left: false,
        });
        self.certified.send_replace(certificate.clone().map(|certificate| {
            Arc::new(CertifiedView { header: header.clone(), certificate, leaves: Arc::default() })
        }));
        self.followed.update(|it| {
            let before = it.head.as_ref().map(|head| head.complete_until);
            let complete_until = before.unwrap_or_default().max(header.time);
            it.head = Some(Head { header: header.clone(), certificate, complete_until });
            it.outcomes += outcomes;
        });
    }

    fn take(&mut self, request: Request) {
        let ledger = &self.state.ledger;
        match request {
            Request::StateRead(pending @ PendingRead { read: StateRead::Proof(_), .. })
                if !ledger.header().has_state_root() =>
            {
                self.unprovable.push((Instant::now(), pending));
            }
            Request::StateRead(it) => answer(it.reply, evaluate(ledger, &it.read)),
            Request::Engine(reply) => {
                answer(reply, Err(NodeError::Refused("an observer runs no engine".to_owned())));
            }
            // Queries send nothing else, except that they want a certificate. Every run has one.
            _ => {}
        }
    }

    fn give_up_proofs(&mut self) {
        let height = self.state.ledger.header().height;
        for (_, it) in self.unprovable.extract_if(.., |(at, _)| at.elapsed() > STATE_ROOT_WAIT) {
            let reason = format!("block {height} has no state root, and no later one has come");
            answer(it.reply, Err(NodeError::Unavailable(reason)));
        }
    }
}

fn answer<T>(reply: ReplySender<T>, result: Result<T, NodeError>) {
    // This fails if the caller has left.
    drop(reply.send(result));
}
