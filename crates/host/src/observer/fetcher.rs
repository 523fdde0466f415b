//! Fetches the certified blocks of one chain for its executor, on a thread of its own.
//!
//! Each round asks all nodes for their heights, and takes blocks from one of them. A follower is
//! preferred, because the leader is busier. A node that fails is passed over for a while.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crossbeam_channel::Sender;
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};
use tributary_replica::signing::SIGNED_HEIGHTS;
use tributary_service::wall_clock;
use tributary_transport::RefusalLog;
use tributary_types::{BlockHeight, TimeMs};
use tributary_wire::node::ArchivedBlock;
use tributary_wire::query::{AnswerValue, Query};

use super::alarm::Alarm;
use super::followed::Followed;
use super::history::History;
use super::nodes::{Node, NodeReport, WRONG_KIND, majority};
use super::window::{Fit, Tip, WINDOW_BYTES, Window};
use super::{ObserverError, Shared};
use crate::history::archive::backfill::BlockSource as _;
use crate::node::stop::StopState;

/// Between two rounds, unless blocks are left.
const ROUND_PAUSE: Duration = Duration::from_millis(200);
/// After this time the next node has its turn, so that a slow one cannot keep the observer behind.
const TURN: Duration = Duration::from_secs(2);
const WINDOW_WAIT: Duration = Duration::from_secs(30);
const WINDOW_BLOCKS_MIN: u64 = 4;
const WINDOW_BLOCKS_MAX: u64 = 4_096;
/// How long a node is passed over after its first failure. It doubles with each further one.
const PENALTY_MIN: Duration = Duration::from_millis(250);
const PENALTY_MAX: Duration = Duration::from_secs(30);
/// A node may report a block a moment after it has signed it.
const ROUNDS_AHEAD_MAX: usize = 1;
/// For so long the HF chain must deny a restore before blocks of an unknown epoch raise the alarm.
const EPOCH_WAIT: Duration = Duration::from_secs(30);

/// What the executor gets, in order.
pub enum Fetched {
    /// Verified and ascending. The last has a certificate.
    Blocks(Vec<ArchivedBlock>),
    /// It has got all blocks that a majority of the nodes had at this time.
    AllUntil(TimeMs),
}

pub struct Fetcher {
    shared: Arc<Shared>,
    history: Arc<History>,
    followed: Arc<Followed>,
    executor: Sender<Fetched>,
    tip: Tip,
    window_blocks: u64,
    /// The height that a majority of the nodes had not passed at a time.
    goal: Option<(BlockHeight, TimeMs)>,
    rounds: usize,
    /// In so many rounds in a row a majority of the nodes lacked the tip.
    rounds_ahead: usize,
    /// By the node's name: when it failed last, for how long it is passed over, and why.
    penalties: BTreeMap<String, (Instant, Duration, String)>,
    log: RefusalLog,
}

/// Why no further blocks are fetched.
enum End {
    ExecutorEnded,
    Fork { alarm: Box<Alarm>, names_epoch: bool },
}

impl Fetcher {
    pub fn new(
        (shared, history, followed): (Arc<Shared>, Arc<History>, Arc<Followed>),
        executor: Sender<Fetched>,
        tip: Tip,
    ) -> Self {
        let (goal, rounds, rounds_ahead, penalties, log) = Default::default();
        let window_blocks = SIGNED_HEIGHTS;
        Self {
            shared,
            history,
            followed,
            executor,
            tip,
            window_blocks,
            goal,
            rounds,
            rounds_ahead,
            penalties,
            log,
        }
    }

    /// Runs until the history stops, or the chain has an alarm.
    pub fn run(mut self) -> Result<(), ObserverError> {
        let (runtime, history) = (self.shared.runtime.clone(), Arc::clone(&self.history));
        let followed = Arc::clone(&self.followed);
        let stopped = async {
            while history.stop.state() == StopState::Running && !followed.has_alarm() {
                sleep(ROUND_PAUSE).await;
            }
        };
        runtime.block_on(async {
            tokio::select! {
                () = stopped => Ok(()),
                ended = self.follow() => ended,
            }
        })
    }

    async fn follow(&mut self) -> Result<(), ObserverError> {
        loop {
            let round = match self.shared.restores.doubt(&self.history.epochs) {
                Some(_) => Ok(false),
                None => self.round().await,
            };
            match round {
                Ok(true) => tokio::task::yield_now().await,
                Ok(false) => sleep(ROUND_PAUSE).await,
                Err(End::ExecutorEnded) => return Ok(()),
                Err(End::Fork { alarm, names_epoch }) => {
                    // With known epochs, the window has checked that the blocks are of the last one.
                    if names_epoch && self.history.epochs.is_empty() {
                        self.wait_for_restore().await;
                    }
                    return self.followed.raise(&self.shared.data_dir, &alarm);
                }
            }
        }
    }

    /// If the HF chain proves a restore, the history stops and this never returns.
    async fn wait_for_restore(&self) {
        self.followed.update(|it| it.has_unknown_epoch = true);
        let denied_after = Instant::now() + EPOCH_WAIT;
        while !self.shared.restores.is_confirmed_after(&self.history.epochs, denied_after) {
            sleep(ROUND_PAUSE).await;
        }
    }

    /// Returns whether it has left blocks that a node has.
    async fn round(&mut self) -> Result<bool, End> {
        let (nodes, asked) = (self.shared.nodes.of(self.tip.header.chain), wall_clock());
        let replies = join_all(nodes.iter().map(Node::report)).await;
        self.penalties.retain(|name, _| nodes.iter().any(|node| node.name() == *name));
        let (mut reports, mut problems) = (Vec::new(), Vec::new());
        for (node, reply) in nodes.iter().zip(replies) {
            let penalty = self.penalties.get(&node.name()).map(|(.., reason)| reason.clone());
            let problem = reply.map(|report| reports.push((node, report))).err().or(penalty);
            problems.extend(problem.map(|reason| format!("{}: {reason}", node.name())));
        }
        if nodes.is_empty() {
            problems.push("topology.toml has no node of it: get the newest file".to_owned());
        }
        let told: Vec<_> = reports.iter().map(|(_, report)| *report).collect();
        let reached = reached_by_majority(&told, nodes.len());
        self.followed.update(|it| it.problems = problems);
        reached.into_iter().for_each(|height| self.note_majority(height, asked));
        let mut has_left_blocks = false;
        for (node, certified) in self.sources(reports) {
            match self.take_turn(node, certified).await? {
                Ok(()) => {
                    self.penalties.remove(&node.name());
                    has_left_blocks = self.tip.header.height < certified;
                    break;
                }
                Err(reason) => self.pass_over(node, reason),
            }
        }
        if let Some((_, time)) = self.goal.take_if(|(goal, _)| *goal <= self.tip.header.height) {
            self.send(Fetched::AllUntil(time))?;
        }
        Ok(has_left_blocks)
    }

    /// A majority of the nodes had not passed this height at this time.
    fn note_majority(&mut self, height: BlockHeight, time: TimeMs) {
        let is_ahead = height < self.tip.header.height;
        self.rounds_ahead = if is_ahead { self.rounds_ahead + 1 } else { 0 };
        if !is_ahead && self.goal.is_none_or(|(goal, _)| height <= goal) {
            self.goal = Some((height, time));
        }
        let is_ahead = self.rounds_ahead > ROUNDS_AHEAD_MAX;
        self.followed.update(|it| (it.reported, it.is_ahead) = (height, is_ahead));
    }

    /// The nodes that have new blocks, with their certified heights. The best comes first.
    fn sources<'a>(
        &mut self,
        mut all: Vec<(&'a Node, NodeReport)>,
    ) -> Vec<(&'a Node, BlockHeight)> {
        let is_passed_over = |node: &Node| {
            self.penalties.get(&node.name()).is_some_and(|(at, time, _)| at.elapsed() < *time)
        };
        all.retain(|(node, it)| it.certified > self.tip.header.height && !is_passed_over(node));
        self.rounds += 1;
        let turn = self.rounds.checked_rem(all.len()).unwrap_or(0);
        all.rotate_left(turn);
        // A node that gives few blocks at a time must not keep the observer from the leader's.
        let newest = all.iter().map(|(_, it)| it.certified.get()).max().unwrap_or(0);
        let half_way = self.tip.header.height.get().midpoint(newest);
        all.sort_by_key(|(_, it)| (it.certified.get() < half_way, it.leads));
        all.into_iter().map(|(node, it)| (node, it.certified)).collect()
    }

    fn pass_over(&mut self, node: &Node, reason: String) {
        let (name, chain) = (node.name(), self.tip.header.chain);
        self.log.problem(&format!("{name} is passed over for chain {chain}"), &reason);
        let time = self.penalties.get(&name).map_or(PENALTY_MIN, |(_, time, _)| *time * 2);
        self.penalties.insert(name, (Instant::now(), time.min(PENALTY_MAX), reason));
    }

    /// The inner error is the node's failure.
    async fn take_turn(
        &mut self,
        node: &Node,
        last: BlockHeight,
    ) -> Result<Result<(), String>, End> {
        let began = Instant::now();
        while self.tip.header.height < last {
            let top = window_top(self.tip.header.height, self.window_blocks).min(last);
            let window = match timeout(WINDOW_WAIT, self.fetch(node, top)).await {
                Ok(Ok(window)) => window,
                Ok(Err(reason)) => return Ok(Err(reason)),
                Err(_) => {
                    self.window_blocks = WINDOW_BLOCKS_MIN;
                    return Ok(Err("it serves its blocks too slowly".to_owned()));
                }
            };
            match window.finish(&mut self.tip) {
                Fit::Uncertified if top == last || self.window_blocks == WINDOW_BLOCKS_MAX => {
                    self.window_blocks = SIGNED_HEIGHTS;
                    return Ok(Err(format!("it has no certificate up to block {top}")));
                }
                Fit::Uncertified => self.resize_window(u64::MAX),
                Fit::Forks { blocks, names_epoch } => {
                    let alarm = Box::new(Alarm::of_fork(self.tip.header.clone(), &blocks));
                    return Err(End::Fork { alarm, names_epoch });
                }
                Fit::Continues(blocks) => {
                    let bytes: usize = blocks.iter().map(|block| block.body.len()).sum();
                    self.resize_window((WINDOW_BYTES / 2 * blocks.len() / bytes.max(1)) as u64);
                    self.send(Fetched::Blocks(blocks))?;
                    if began.elapsed() > TURN {
                        break;
                    }
                }
            }
        }
        Ok(Ok(()))
    }

    /// It doubles at most, because the next blocks may be larger.
    fn resize_window(&mut self, wanted: u64) {
        let blocks = wanted.min(2 * self.window_blocks);
        self.window_blocks = blocks.clamp(WINDOW_BLOCKS_MIN, WINDOW_BLOCKS_MAX);
    }

    async fn fetch(&mut self, node: &Node, top: BlockHeight) -> Result<Window, String> {
        let mut window = Window::down_from(top);
        while let Some(next) = window.next(&self.tip) {
            let blocks = node.blocks(self.tip.header.height.next()..=next).await?;
            if blocks.is_empty() {
                return Err(format!("it lacks block {next}"));
            }
            for block in blocks {
                if block.certificate.is_some() && !self.tip.knows_signers(&block.header) {
                    let AnswerValue::Validators(view) = node.query(Query::Validators).await?.value
                    else {
                        return Err(WRONG_KIND.into());
                    };
                    self.tip.learn(&view.validators.successions)?;
                }
                window.push(&self.tip, &self.history.epochs, block)?;
            }
        }
        Ok(window)
    }

    /// Blocks this thread while the executor is busy.
    fn send(&self, fetched: Fetched) -> Result<(), End> {
        self.executor.send(fetched).map_err(|_| End::ExecutorEnded)
    }
}

/// Ends at a height that validators always sign, if there is one, so that no block is fetched in vain.
fn window_top(tip: BlockHeight, blocks: u64) -> BlockHeight {
    let top = tip.get() + blocks;
    let signed = top - top % SIGNED_HEIGHTS;
    BlockHeight::new(if signed > tip.get() { signed } else { top })
}

/// The height that a majority of the nodes have not passed. Every certified block is at or below it,
/// because its signers are a majority too. A replica without a leader may be far behind, and does not
/// count.
fn reached_by_majority(reports: &[NodeReport], nodes: usize) -> Option<BlockHeight> {
    let counted = reports.iter().filter(|it| it.knows_leader);
    let mut heights: Vec<_> = counted.map(|it| it.executed).collect();
    heights.sort_unstable();
    heights.get(majority(nodes) - 1).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_node_alone_neither_raises_nor_lowers_the_goal() {
        let reached = |heights: &[u64], nodes| {
            let report = |height: &u64| NodeReport {
                executed: BlockHeight::new(*height),
                certified: BlockHeight::new(0),
                knows_leader: *height > 0,
                leads: false,
            };
            let reports: Vec<_> = heights.iter().map(report).collect();
            reached_by_majority(&reports, nodes).map(BlockHeight::get)
        };
        assert_eq!(reached(&[u64::MAX, 7, 8], 3), Some(8));
        assert_eq!(reached(&[1, 7, 8], 3), Some(7));
        assert_eq!(reached(&[1, 8, 8, 9], 4), Some(8));
        assert_eq!(reached(&[7], 1), Some(7));
        assert_eq!([reached(&[7], 3), reached(&[0, 0, 7], 3), reached(&[], 0)], [None; 3]);
    }

    #[test]
    fn a_window_ends_at_a_signed_height_if_it_has_one() {
        let top = |tip, blocks| window_top(BlockHeight::new(tip), blocks).get();
        assert_eq!([top(0, 32), top(5, 100), top(32, 4), top(30, 4)], [32, 96, 36, 32]);
    }
}
