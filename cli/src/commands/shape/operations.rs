//! `operations`: the chains that join, the slots that move and the validators that change,
//! and what each waits for.

use std::fmt;

use anyhow::{Context, Result};
use clap::Subcommand;
use serde::Serialize;
use tributary_client::{
    ChainId, Client, Joining, Move, MoveSlots, Obstacle, Phase, ShapeChange, ShapeView, Step,
    wall_clock,
};

use super::{CHAIN_WAIT, active_chains, order, read, validators};
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print};

#[derive(Debug, Subcommand)]
pub enum OperationsCommand {
    /// Start no further group of slots of this move.
    Pause { number: u64 },
    /// Go on with a paused move, or change the rate of a move.
    Resume {
        number: u64,
        /// Most accounts that move per second.
        #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
        rate: Option<u32>,
    },
    /// End a move. Slots that have moved stay, and a group that is being handed over arrives.
    Abort { number: u64 },
}

#[derive(Serialize)]
pub struct Progress {
    /// `move`, `join` or `validators`.
    kind: &'static str,
    /// Of the move or the chain.
    number: u64,
    done: u64,
    total: u64,
    unit: &'static str,
    /// Since the order.
    accounts_per_second: Option<u64>,
    waits_for: String,
}

pub async fn run(
    client: &Client,
    command: Option<OperationsCommand>,
    format: Format,
) -> Result<()> {
    if let Some(command) = command {
        change(client, command).await?;
    }
    let shape = read(client).await?.value;
    let joining = shape.joining.iter().map(|joining| of_joining(&shape, joining));
    let mut all: Vec<_> = joining.chain(shape.moves.iter().map(|it| of_move(&shape, it))).collect();
    let aborted = shape.step.filter(|step| shape.moves.iter().all(|it| it.number != step.order));
    all.extend(aborted.map(|step| Progress {
        kind: "move",
        number: step.order,
        done: 0,
        total: 1,
        unit: "last group",
        accounts_per_second: None,
        waits_for: of_step(&step),
    }));
    for chain in active_chains(client, &shape) {
        match tokio::time::timeout(CHAIN_WAIT, validators::progress(client, chain)).await {
            Ok(Ok(progress)) => all.extend(progress),
            Ok(Err(error)) => {
                tell(&format!("The validators of chain {chain} are unknown: {error}"))
            }
            Err(_) => {
                tell(&format!("The validators of chain {chain} are unknown: it does not answer."))
            }
        }
    }
    if all.is_empty() && format == Format::Table {
        tell("Nothing is under way.");
        return Ok(());
    }
    let mut rows =
        Rows::new(&["kind", "number", "done", "total", "unit", "accounts_per_second", "waits_for"]);
    for it in &all {
        let [number, done, total] = [it.number, it.done, it.total].map(|it| it.to_string());
        let rate = it.accounts_per_second.map(|rate| rate.to_string());
        rows.push(cells![it.kind, number, done, total, it.unit, rate, it.waits_for.as_str()]);
    }
    print(format, &rows, &all)
}

async fn change(client: &Client, command: OperationsCommand) -> Result<()> {
    let (number, rate, change) = match command {
        OperationsCommand::Pause { number } => (number, None, ShapeChange::PauseMove(number)),
        OperationsCommand::Resume { number, rate } => {
            (number, rate, ShapeChange::ResumeMove(number))
        }
        OperationsCommand::Abort { number } => (number, None, ShapeChange::AbortMove(number)),
    };
    let open = read(client).await?.value.moves.into_iter().find(|open| open.number == number);
    let others = "`chain cancel` ends a join, and `validator abort` a change of validators";
    let Move { ranges, .. } =
        open.with_context(|| format!("no move {number} is under way; {others}"))?;
    if let Some(accounts_per_second) = rate {
        order(client, ShapeChange::MoveSlots(MoveSlots { ranges, accounts_per_second })).await?;
    }
    order(client, change).await
}

pub fn of_joining(shape: &ShapeView, joining: &Joining) -> Progress {
    Progress {
        kind: "join",
        number: joining.chain.get().into(),
        done: joining.copied.unwrap_or(0).into(),
        total: shape.merchants,
        unit: "merchants sent",
        accounts_per_second: None,
        waits_for: format!("the nodes of chain {}, and a relay that reaches them", joining.chain),
    }
}

pub fn of_move(shape: &ShapeView, open: &Move) -> Progress {
    let rest: u32 = shape.routes.misplaced(&open.ranges).map(|(_, slots)| slots.count()).sum();
    let now = wall_clock();
    let waits_for = match (shape.step, open.obstacle) {
        (Some(step), _) if step.order == open.number => of_step(&step),
        _ if open.is_paused => format!("`operations resume {}`", open.number),
        (_, Some(obstacle)) => of_obstacle(obstacle).to_owned(),
        (Some(step), None) => format!("a group of move {}", step.order),
        _ if now <= open.not_before.plus_ms(1_000) => {
            format!("its limit of {} accounts per second", open.accounts_per_second)
        }
        _ => "a full or frozen channel of the HF chain: see `chains`".to_owned(),
    };
    Progress {
        kind: "move",
        number: open.number,
        done: open.slots_moved.into(),
        total: (open.slots_moved + rest).into(),
        unit: "slots",
        accounts_per_second: (open.accounts_moved * 1_000).checked_div(now.since_ms(open.started)),
        waits_for,
    }
}

fn of_step(step: &Step) -> String {
    let (giver, receiver) = (step.group.giver, step.group.slots.chain);
    let what = match (step.phase, step.given) {
        (Phase::Announced, _) => format!("chain {receiver} to be ready"),
        (_, None) => format!("chain {giver} to hand a group over"),
        (_, Some((_, accounts))) => format!("chain {receiver} to take {accounts} accounts"),
    };
    format!("{what} ({} s)", wall_clock().since_ms(step.since) / 1_000)
}

const fn of_obstacle(obstacle: Obstacle) -> &'static str {
    match obstacle {
        Obstacle::PendingPayments => "open transfers or refunds of some slots",
        Obstacle::Channel => "a full or frozen channel between the two chains: see `chains`",
        Obstacle::SlotTooLarge => "an abort once the rest has moved: a slot is too large to move",
        Obstacle::Full => "room on the receiving chain",
        Obstacle::NewAsset => "a new asset to reach both chains",
        Obstacle::Contradiction => "an abort: the chains disagree about their slots",
    }
}

impl Progress {
    /// The steps are: decide, switch, inform the other chains.
    pub fn of_validators(chain: ChainId, done: u64, waits_for: String) -> Self {
        let (kind, number, unit) = ("validators", chain.get().into(), "steps");
        Self { kind, number, done, total: 3, unit, accounts_per_second: None, waits_for }
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, number, done, total, unit, waits_for, .. } = self;
        write!(f, "{kind} {number}: {done} of {total} {unit}; waits for {waits_for}")
    }
}
