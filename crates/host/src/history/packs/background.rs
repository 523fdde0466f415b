//! The thread that packs and removes blocks. Payments never wait for it, and a fault here stops nothing
//! else.
//!
//! Each chain gets one step in each round. While there is more to do, the thread pauses for a part of the
//! time that the round took, because payments need the same disk.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tributary_transport::Outage;
use tributary_types::ChainId;

use super::packing::Draft;
use super::removal::Remover;
use super::{Packs, PacksError, lock, measure};
use crate::history::archive::marks::Marks;
use crate::node::priority;

const ROUND_INTERVAL: Duration = Duration::from_secs(1);
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// So that a failing store shows even while no pack is due.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);
const WORK_PER_PAUSE: u32 = 4;

#[derive(Default)]
pub(super) struct Rounds {
    chains: BTreeMap<ChainId, (Job<Draft>, Job<Remover>)>,
    check: Job<Option<Instant>>,
}

/// Work that rests for a while after it has failed.
#[derive(Default)]
struct Job<State> {
    state: State,
    failure: Option<(Instant, String)>,
}

impl Packs {
    /// Runs until the process stops.
    pub fn run(&self, marks: &Marks) -> Result<(), Infallible> {
        priority::lower_by(priority::PACKS);
        measure::start_counters();
        let (mut rounds, outage) = (Rounds::default(), Outage::default());
        loop {
            let began = Instant::now();
            let has_more = self.round(&mut rounds, marks);
            let failure = rounds.failure();
            match &failure {
                Some(reason) if outage.fails(reason, began).is_some() => {
                    tracing::warn!("old blocks do not leave the disk: {reason}");
                }
                Some(_) => {}
                None => {
                    if let Some(seconds) = outage.ends(began) {
                        tracing::info!("old blocks are packed again after {seconds} s");
                    }
                }
            }
            *lock(&self.failure) = failure;
            measure::problem(self.problem().is_some());
            let pause = if has_more { began.elapsed() / WORK_PER_PAUSE } else { ROUND_INTERVAL };
            if !self.stop.pause(pause) {
                return Ok(());
            }
        }
    }

    /// Returns whether more can be done now.
    pub(super) fn round(&self, rounds: &mut Rounds, marks: &Marks) -> bool {
        rounds.check.step("check", |checked_at| {
            if checked_at.is_none_or(|at| at.elapsed() >= CHECK_INTERVAL) {
                self.check_store()?;
                *checked_at = Some(Instant::now());
            }
            Ok(false)
        });
        let chains: Vec<_> = lock(&self.chains).values().map(Arc::clone).collect();
        rounds.chains.retain(|chain, _| chains.iter().any(|it| it.rules.chain == *chain));
        chains.iter().fold(false, |has_more, of| {
            let chain = of.rules.chain;
            let (packing, removal) = rounds.chains.entry(chain).or_default();
            let has_packed = packing.step("upload", |draft| self.pack(of, draft));
            let has_removed = removal.step("removal", |state| {
                Ok(self.remove(of, state)? | self.thin(chain, marks, state)?)
            });
            has_more | has_packed | has_removed
        })
    }
}

impl Rounds {
    pub(super) fn failure(&self) -> Option<String> {
        let of_chains =
            self.chains.values().flat_map(|(one, other)| [&one.failure, &other.failure]);
        let first = [&self.check.failure].into_iter().chain(of_chains).flatten().next();
        first.map(|(_, reason)| reason.clone())
    }
}

impl<State> Job<State> {
    fn step(
        &mut self,
        what: &'static str,
        work: impl FnOnce(&mut State) -> Result<bool, PacksError>,
    ) -> bool {
        if self.failure.as_ref().is_some_and(|(at, _)| at.elapsed() < RETRY_INTERVAL) {
            return false;
        }
        match work(&mut self.state) {
            Ok(has_more) => {
                self.failure = None;
                return has_more;
            }
            Err(PacksError::Stopping) => {}
            Err(error) => {
                measure::failed(what);
                self.failure = Some((Instant::now(), error.to_string()));
            }
        }
        false
    }
}
