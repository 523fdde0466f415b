//! Does a replica's jobs on sealed pages, as the real host does. Reads come late, fail and end the
//! process, or find a damaged page, which then comes from the disk of a node that can be reached.
//! Rarely no node serves it for a while, and the replica must ask for a later state.

use tributary_ledger::sealed::{Read, SealedInfo, SealedPage};
use tributary_replica::SealedJob;
use tributary_types::ChainId;

use crate::context::Context;
use crate::faults::profile::Fault;
use crate::node::Node;
use crate::runtime::event::Event;
use crate::runtime::prng::Chance;
use crate::runtime::trace::Place;

const JOB_US_MAX: u64 = 2_000;
const LATE: Chance = Chance::percent(3);
const LATE_US_MAX: u64 = 300_000;
const DAMAGED: Chance = Chance::percent(5);
/// The time to ask the peers for a page.
const FETCH_US_MAX: u64 = 20_000;
/// One of this many jobs needs a page that no node serves, …
const JOBS_PER_UNSERVED: u64 = 101;
/// … during this part of each period, …
const UNSERVED_US: u64 = 15_000_000;
const UNSERVED_PERIOD_US: u64 = 20_000_000;
/// … and asks again after at most this long.
const RETRY_US_MAX: u64 = 1_000_000;

impl Node {
    pub(crate) fn begin_sealed_job(&self, chain: ChainId, job: SealedJob, context: &mut Context) {
        let is_late = !context.healing && context.process_prng.happens(LATE);
        self.do_later(chain, job, if is_late { LATE_US_MAX } else { JOB_US_MAX }, context);
    }

    /// Answers the replica, or fetches a page and tries again.
    pub fn do_sealed_job(&mut self, chain: ChainId, job: SealedJob, context: &mut Context) {
        if !context.healing {
            if context.process_prng.happens(context.scenario.profile.disk.sync_fails) {
                context.note(self.place(), chain.get(), "sealed read fails", [0, 0]);
                return self.crash(context);
            }
            if self.is_unserved(&job, context) {
                context.unserved_at_us = Some(context.now_us);
                return self.lack_page(chain, job, context);
            }
            self.damage_a_page(chain, &job, context);
        }
        if let Err(lacking) = self.try_sealed_job(chain, &job, context) {
            let Some(page) = self.fetch(chain, &lacking, context) else {
                return self.lack_page(chain, job, context);
            };
            context.note(self.place(), chain.get(), "fetches a page", [page.id.number, 0]);
            context.disk(self.number).sealed_mut(chain).put(page);
            self.do_later(chain, job, FETCH_US_MAX, context);
        }
    }

    fn is_unserved(&self, job: &SealedJob, context: &Context) -> bool {
        let SealedJob::Read { number, .. } = job else { return false };
        // Beside a broken link, it would take a second vote away.
        if context.scenario.has_bft()
            && context.scenario.profile.faults.iter().any(|it| it.0 == Fault::BrokenLink)
        {
            return false;
        }
        let offset = context.scenario.seed % JOBS_PER_UNSERVED + 67 * u64::from(self.number);
        (number + offset).is_multiple_of(JOBS_PER_UNSERVED)
            && context.now_us % UNSERVED_PERIOD_US < UNSERVED_US
    }

    fn lack_page(&mut self, chain: ChainId, job: SealedJob, context: &mut Context) {
        // This job may have been replaced, so it must not wake a stalled replica.
        let is_check = matches!(job, SealedJob::Check { .. });
        self.do_later(chain, job, RETRY_US_MAX, context);
        if is_check {
            return;
        }
        self.input(chain, context, |it, _| it.replica.handle_sealed_unavailable());
    }

    fn do_later(&self, chain: ChainId, job: SealedJob, delay_us_max: u64, context: &mut Context) {
        let delay_us = context.process_prng.between(delay_us_max / 20, delay_us_max);
        context.after(delay_us, Event::Sealed { node: self.number, life: self.life, chain, job });
    }

    /// Fails with a page that this disk lacks.
    fn try_sealed_job(
        &mut self,
        chain: ChainId,
        job: &SealedJob,
        context: &mut Context,
    ) -> Result<(), SealedInfo> {
        let store = context.disk(self.number).sealed_mut(chain);
        match job {
            SealedJob::Read { number, reads } => {
                let found = reads.iter().map(|it| store.read(it)).collect::<Result<_, _>>()?;
                context.note(self.place(), chain.get(), "reads pages", [reads.len() as u64, 0]);
                self.input(chain, context, |it, _| it.replica.handle_sealed_read(*number, found));
            }
            SealedJob::Load { number, pages } => {
                let found = pages.iter().filter_map(|it| store.load(it).transpose());
                let found = found.collect::<Result<Vec<_>, _>>()?;
                context.note(self.place(), chain.get(), "loads pages", [pages.len() as u64, 0]);
                self.input(chain, context, |it, _| {
                    it.replica.handle_sealed_loaded(*number, &found)
                });
            }
            SealedJob::Check { number, pages } => {
                pages.iter().try_for_each(|it| store.page(it).map(drop))?;
                context.note(self.place(), chain.get(), "checks pages", [pages.len() as u64, 0]);
                self.input(chain, context, |it, _| it.replica.handle_sealed_loaded(*number, &[]));
            }
            SealedJob::Prune(retained) => {
                retained
                    .iter()
                    .for_each(|it| store.prune(it.log, it.first_page, it.expired_through));
            }
        }
        Ok(())
    }

    /// Sometimes damages a page that the job reads, but never one of its last two copies that stay:
    /// a disk may be lost as well.
    fn damage_a_page(&self, chain: ChainId, job: &SealedJob, context: &mut Context) {
        let page = match job {
            SealedJob::Read { reads, .. } => match context.process_prng.pick(reads) {
                Some(Read::Page { page, .. }) => Some(page),
                _ => None,
            },
            SealedJob::Load { pages, .. } | SealedJob::Check { pages, .. } => {
                context.process_prng.pick(pages)
            }
            SealedJob::Prune(_) => None,
        };
        let Some(page) = page.filter(|_| context.process_prng.happens(DAMAGED)) else { return };
        if copies(chain, page, context).filter(|it| stays(it.0, chain, context)).count() > 2 {
            context.note(self.place(), chain.get(), "damaged page", [page.id.number, 0]);
            context.disk(self.number).sealed_mut(chain).damage(page.id);
        }
    }

    fn fetch(&self, chain: ChainId, page: &SealedInfo, context: &Context) -> Option<SealedPage> {
        let is_reached = |node| !context.network.is_cut(self.place(), Place::Node(node));
        copies(chain, page, context).find(|(node, _)| is_reached(*node)).map(|(_, it)| it.clone())
    }
}

/// Whether this node has a member of the chain that is not ordered to leave.
fn stays(node: u16, chain: ChainId, context: &Context) -> bool {
    let Some(now) = context.rosters.get(&chain).map(|it| &it.now) else { return true };
    let leaving = now.change.and_then(|it| it.remove);
    now.numbers.iter().any(|it| Some(*it) != leaving && context.cluster.home(chain, *it) == node)
}

/// The nodes whose disks have this page undamaged.
pub(crate) fn copies<'a>(
    chain: ChainId,
    page: &'a SealedInfo,
    context: &'a Context,
) -> impl Iterator<Item = (u16, &'a SealedPage)> {
    let disks = (0..).zip(&context.disks).filter(|(node, _)| !context.cluster.is_twin(*node));
    disks.filter_map(move |(node, disk)| Some((node, disk.sealed(chain)?.page(page).ok()?)))
}
