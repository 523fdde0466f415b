//! Streamed snapshots: the checkpoints that nodes keep, and a follower's fetch of one, part by part.

use std::collections::BTreeMap;
use std::sync::Arc;

use tributary_ledger::Page;
use tributary_replica::{ReceivedPages, SnapshotFetch};
use tributary_types::{ChainId, Encode};

use crate::context::Context;
use crate::node::Node;
use crate::runtime::event::Event;
use crate::runtime::prng::Chance;
use crate::runtime::trace::Place;

/// Kept checkpoints of one replica. A fetch of an older one fails.
const KEPT_MAX: usize = 2;
/// A stream is cut into about twice this many parts.
const PARTS: u64 = 4;
/// Longest time for one part.
const PART_US_MAX: u64 = 60_000;
/// A fetch fails after this many lost parts in a row.
const LOST_PARTS_MAX: u32 = 10;
const DAMAGED: Chance = Chance::percent(10);

/// The streams of all kept checkpoints: by node and chain, then by raft index.
pub type KeptSnapshots = BTreeMap<(u16, ChainId), BTreeMap<u64, Arc<[u8]>>>;

/// What one replica keeps next, and what it fetches.
#[derive(Default)]
pub struct Snapshots {
    pub(crate) to_keep: Option<u64>,
    fetch: Option<Fetch>,
    /// Whether an [`Event::SnapshotPart`] is on its way.
    is_waiting: bool,
}

struct Fetch {
    task: SnapshotFetch,
    received: ReceivedPages,
    lost_parts: u32,
}

impl Node {
    /// The checkpoint at `index` is saved. Keeps it if the replica has asked for that.
    pub(crate) fn keep_if_wanted(&mut self, chain: ChainId, index: u64, context: &mut Context) {
        let Some(hosted) = self.hosted.get_mut(&chain) else { return };
        if hosted.snapshots.to_keep.take_if(|wanted| *wanted == index).is_none() {
            return;
        }
        let pages = context.disk(self.number).pages(chain);
        let stream: Vec<u8> = pages.iter().flat_map(Page::to_bytes).collect();
        let kept = context.kept_snapshots.entry((self.number, chain)).or_default();
        kept.insert(index, stream.into());
        if kept.len() > KEPT_MAX {
            kept.pop_first();
        }
    }

    pub(crate) fn fetch_snapshot(&mut self, task: SnapshotFetch, context: &mut Context) {
        let (chain, place) = (task.header.chain, self.place());
        let Some(hosted) = self.hosted.get_mut(&chain) else { return };
        context.note(place, chain.get(), "fetches snapshot", [task.from.into(), task.index]);
        hosted.snapshots.fetch =
            Some(Fetch { task, received: ReceivedPages::default(), lost_parts: 0 });
        self.await_part(chain, context);
    }

    /// A part has come, or its request has failed.
    pub fn snapshot_part(&mut self, chain: ChainId, context: &mut Context) {
        let place = self.place();
        let Some(hosted) = self.hosted.get_mut(&chain) else { return };
        hosted.snapshots.is_waiting = false;
        let fetch = hosted.snapshots.fetch.take().filter(|_| hosted.replica.is_fetching_snapshot());
        let Some(mut fetch) = fetch else { return };
        let fetched = match fetch.take_part(place, context) {
            Ok(false) => {
                hosted.snapshots.fetch = Some(fetch);
                return self.await_part(chain, context);
            }
            Ok(true) => match fetch.received.finish() {
                Ok(pages) => fetch.task.verify(perhaps_damaged(pages, context)),
                Err(reason) => fetch.task.fail(reason),
            },
            Err(reason) => fetch.task.fail(reason),
        };
        self.input(chain, context, |hosted, context| {
            context.trace.count(match hosted.replica.handle_snapshot_fetched(fetched) {
                Ok(()) => "streamed snapshot: fetched",
                Err(_) => "streamed snapshot: failed",
            });
        });
    }

    fn await_part(&mut self, chain: ChainId, context: &mut Context) {
        let Some(hosted) = self.hosted.get_mut(&chain) else { return };
        if !std::mem::replace(&mut hosted.snapshots.is_waiting, true) {
            let delay_us = context.process_prng.between(1_000, PART_US_MAX);
            context
                .after(delay_us, Event::SnapshotPart { node: self.number, life: self.life, chain });
        }
    }
}

/// The sender's disk or the sender itself sometimes changes a bit.
fn perhaps_damaged(mut pages: Vec<Page>, context: &mut Context) -> Vec<Page> {
    let prng = &mut context.liar_prng;
    if !context.healing && !pages.is_empty() && prng.happens(DAMAGED) {
        let place = prng.index(pages.len());
        let mut bytes = pages[place].bytes.to_bytes().into_owned();
        let byte = prng.index(bytes.len());
        bytes[byte] ^= 1;
        pages[place].bytes = bytes.into();
        context.trace.count("streamed snapshot: damaged");
    }
    pages
}

impl Fetch {
    /// Returns whether the stream has ended.
    fn take_part(&mut self, here: Place, context: &mut Context) -> Result<bool, String> {
        let chain = self.task.header.chain;
        let keeper = context.cluster.home(chain, self.task.from);
        let is_lost = context.network.is_cut(here, Place::Node(keeper))
            || !context.healing
                && context.process_prng.happens(context.scenario.profile.network.loss);
        self.lost_parts = if is_lost { self.lost_parts + 1 } else { 0 };
        match self.lost_parts {
            0 => {}
            LOST_PARTS_MAX => return Err("no part comes".to_owned()),
            _ => return Ok(false),
        }
        let kept = context.kept_snapshots.get(&(keeper, chain));
        let stream = kept.and_then(|kept| kept.get(&self.task.index)).ok_or("it is not kept")?;
        let length = context.process_prng.between(1, stream.len() as u64 / PARTS + 1);
        let [begin, end] = [0, length].map(|it| {
            usize::try_from(self.received.offset() + it)
                .map_or(stream.len(), |it| it.min(stream.len()))
        });
        self.received.expect_bytes(stream.len() as u64, self.task.bytes_max)?;
        self.received.push(&stream[begin..end])?;
        Ok(end == stream.len())
    }
}
