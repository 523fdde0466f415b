//! The operator adds chains, splits, moves and drains them, and replaces validators during the faults,
//! one order after the other. It records where each payer was, and when.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use tokio::runtime::Handle;
use tributary_client::{AccountId, ChainId, Client, ShapeView, Slot};

use crate::commands::{Commands, Kills, POLL};
use crate::history::{Micros, Stay};
use crate::workload::Log;

/// The first orders of every run. Later ones are drawn from them.
const ORDERS: [Order; 6] =
    [Order::Add, Order::Split, Order::Replace, Order::Move, Order::Drain, Order::Abort];
/// Each added chain has three more processes.
const ADDED_MAX: usize = 3;
/// Longer than any fault lasts.
const ORDER_WITHIN: Duration = Duration::from_secs(300);
/// Pause between two orders, in milliseconds.
const QUIET_MS: std::ops::Range<u64> = 200..2_000;
const SLOT_LAST: u16 = 16_383;
/// Most slots that a move takes on each side of a payer's slot.
const AROUND_MAX: u16 = 1_500;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Order {
    Add,
    Split,
    Move,
    Drain,
    /// A move that is aborted at once.
    Abort,
    /// Of a validator.
    Replace,
}

/// What the operator has done.
#[derive(Default)]
pub struct Work {
    pub completed: BTreeMap<Order, u64>,
    /// How often `rules upgrade` was started.
    pub upgrade_commands: u64,
    /// The rounds that have used every feature.
    pub rounds: u64,
    /// Number of certificates.
    pub revoked: usize,
    /// For each payer.
    pub stays: Vec<Vec<Stay>>,
}

pub struct Operator<'a> {
    commands: Commands<'a>,
    client: Client,
    runtime: Handle,
    log: &'a Log,
    /// Of the payers.
    slots: Vec<Slot>,
    pub work: Work,
}

impl<'a> Operator<'a> {
    pub fn new(
        commands: Commands<'a>,
        (client, runtime): (Client, Handle),
        payers: &[AccountId],
    ) -> Self {
        let stay = |payer: &AccountId| {
            vec![Stay { chain: client.chain_of(*payer).get(), from: 0, until: Micros::MAX }]
        };
        let work = Work { stays: payers.iter().map(stay).collect(), ..Work::default() };
        let slots = payers.iter().filter_map(|payer| payer.slot()).collect();
        Self { log: commands.log, commands, client, runtime, slots, work }
    }

    /// Works until the clients stop, and finishes its last order. Fails if an order does not end.
    pub fn run(&mut self) -> Result<()> {
        let mut first = ORDERS.into_iter();
        let mut shape = self.wait_until_idle(Instant::now() + ORDER_WITHIN)?;
        while !self.log.is_over() {
            let order = first.next().unwrap_or_else(|| self.pick(&ORDERS));
            let (begin, deadline) = (self.log.now(), Instant::now() + ORDER_WITHIN);
            let line = match order {
                Order::Replace => Some(self.replacement(&shape, deadline)?),
                _ => self.command(order, &shape),
            };
            let Some(line) = line else { continue };
            self.commands.repeat(&line, &Kills::SOME, deadline)?;
            if order == Order::Abort {
                self.abort(deadline)?;
            }
            shape = self.wait_until_idle(deadline).with_context(|| line.clone())?;
            self.log.note("done", &line);
            self.record(order, &shape, begin);
            std::thread::sleep(Duration::from_millis(self.commands.random.random_range(QUIET_MS)));
        }
        Ok(())
    }

    /// `None` if the order is not possible now.
    fn command(&mut self, order: Order, shape: &ShapeView) -> Option<String> {
        let hf_chain = self.client.genesis().hf_chain();
        let first = self.client.genesis().chains.iter().map(|chain| chain.id);
        let mut chains: Vec<_> = first.chain(shape.added.iter().map(|it| it.id)).collect();
        let next = chains.iter().max()?.get() + 1;
        let slot = self.pick(&self.slots.clone());
        let (giver, owners) = (shape.routes.chain_of(slot), shape.routes.user_chains());
        chains.retain(|chain| ![hf_chain, giver].contains(chain));
        let empty: Vec<ChainId> =
            chains.iter().copied().filter(|it| !owners.contains(it)).collect();
        Some(match order {
            Order::Add if shape.added.len() < ADDED_MAX => format!("chain add --id {next}"),
            Order::Split if !empty.is_empty() => {
                format!("chain split {giver} --into {}", self.pick(&empty))
            }
            Order::Drain if owners.len() > 1 => format!("chain drain {giver}"),
            Order::Move | Order::Abort => {
                let around = self.commands.random.random_range(0..AROUND_MAX);
                let (first, last) = (slot.get().saturating_sub(around), slot.get() + around);
                let (last, to) = (last.min(SLOT_LAST), self.pick(&chains));
                let wait = if order == Order::Abort { " --no-wait" } else { "" };
                format!("chain move --slots {first}-{last} --to {to}{wait}")
            }
            Order::Add | Order::Split | Order::Drain | Order::Replace => return None,
        })
    }

    /// Each new validator is one more process. So one of the first validators of a chain leaves only
    /// while all of them are there.
    fn replacement(&mut self, shape: &ShapeView, deadline: Instant) -> Result<String> {
        let first = self.client.genesis().chains.iter().map(|chain| chain.id);
        let chain = self.pick(&first.chain(shape.added.iter().map(|it| it.id)).collect::<Vec<_>>());
        let client = self.client.with_deadline(deadline.saturating_duration_since(Instant::now()));
        let now = self.runtime.block_on(client.admin().validators(chain))?.value.validators;
        let (old, new) = match now.next_number {
            new if usize::from(new) == now.numbers.len() => (self.pick(&now.numbers), new),
            new => (new - 1, new),
        };
        Ok(format!("validator replace {old} --chain {chain} --number {new}"))
    }

    /// The move may end by itself at any moment, so a refused abort is no error.
    fn abort(&self, deadline: Instant) -> Result<()> {
        while let Some(open) = self.shape(deadline)?.moves.first() {
            let refused =
                self.commands.attempt(&format!("operations abort {}", open.number), deadline)?;
            ensure!(Instant::now() < deadline, "move {} is not aborted: {refused:?}", open.number);
        }
        Ok(())
    }

    fn wait_until_idle(&self, deadline: Instant) -> Result<ShapeView> {
        loop {
            let shape = self.shape(deadline)?;
            if shape.moves.is_empty() && shape.step.is_none() && shape.joining.is_empty() {
                return Ok(shape);
            }
            ensure!(Instant::now() < deadline, "an order does not end: {shape:?}");
            std::thread::sleep(POLL);
        }
    }

    fn shape(&self, deadline: Instant) -> Result<ShapeView> {
        let client = self.client.with_deadline(deadline.saturating_duration_since(Instant::now()));
        Ok(self.runtime.block_on(client.admin().shape())?.context("the rules are too old")?.value)
    }

    /// A payer that has moved did so between `begin` and now.
    fn record(&mut self, order: Order, shape: &ShapeView, begin: Micros) {
        *self.work.completed.entry(order).or_default() += 1;
        for (slot, stays) in self.slots.iter().zip(&mut self.work.stays) {
            let chain = shape.routes.chain_of(*slot).get();
            if let Some(last) = stays.last_mut().filter(|last| last.chain != chain) {
                last.until = self.log.now();
                stays.push(Stay { chain, from: begin, until: Micros::MAX });
            }
        }
    }

    fn pick<T: Copy>(&mut self, among: &[T]) -> T {
        *among.choose(&mut self.commands.random).expect("there is a choice")
    }
}
