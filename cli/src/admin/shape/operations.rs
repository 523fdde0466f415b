//! `operations`: the chains that join, the slots that move and the validators that change,
//! and what each waits for.

use std::path::Path;

use anyhow::{Context, Result};
use clap::Subcommand;
use tributary_client::{Client, Move, MoveSlots, ShapeChange};
use tributary_reports::progress::{active_chains, of_shape, of_validators};

use super::drains::{Drains, emptied};
use super::moves::future_table;
use super::operator_orders::{CHAIN_WAIT, order, read};
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print_all_or_one};

#[derive(Debug, Subcommand)]
pub enum OperationsCommand {
    /// List the changes in progress, and what each waits for.
    List,
    /// Show one change in progress.
    Show {
        /// Its number in `operations list`.
        number: u64,
    },
    /// Start no further group of slots of this move.
    Pause {
        /// The number of the move in `operations list`.
        number: u64,
    },
    /// Go on with a paused move, or change the rate of a move.
    Resume {
        /// The number of the move in `operations list`.
        number: u64,
        /// Most accounts that move per second.
        #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
        rate: Option<u32>,
    },
    /// End a move. Slots that have moved stay, and a group that is being handed over arrives.
    Abort {
        /// The number of the move in `operations list`.
        number: u64,
    },
}

pub async fn run(
    client: &Client,
    root: &Path,
    command: OperationsCommand,
    format: Format,
) -> Result<()> {
    let wanted = if let OperationsCommand::Show { number } = command { Some(number) } else { None };
    change(client, root, command).await?;
    let shape = read(client).await?.value;
    let mut all = of_shape(&shape);
    for chain in active_chains(client, &shape) {
        match tokio::time::timeout(CHAIN_WAIT, of_validators(client, chain)).await {
            Ok(Ok(progress)) => all.extend(progress),
            Ok(Err(error)) => {
                tell(&format!("The validators of chain {chain} are unknown: {error}"))
            }
            Err(_) => {
                tell(&format!("The validators of chain {chain} are unknown: it does not answer."))
            }
        }
    }
    if all.is_empty() && wanted.is_none() && format == Format::Table {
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
    print_all_or_one(format, rows, &all, &["number"], wanted)
}

async fn change(client: &Client, root: &Path, command: OperationsCommand) -> Result<()> {
    let (number, rate, change) = match command {
        OperationsCommand::List | OperationsCommand::Show { .. } => return Ok(()),
        OperationsCommand::Pause { number } => (number, None, ShapeChange::PauseMove(number)),
        OperationsCommand::Resume { number, rate } => {
            (number, rate, ShapeChange::ResumeMove(number))
        }
        OperationsCommand::Abort { number } => (number, None, ShapeChange::AbortMove(number)),
    };
    let shape = read(client).await?.value;
    let open = shape.moves.iter().find(|open| open.number == number).cloned();
    let others = "`chains cancel` ends a join, and `validators abort` a change of validators";
    let Move { ranges, accounts_per_second: present_rate, .. } =
        open.with_context(|| format!("no move {number} is under way; {others}"))?;
    if matches!(change, ShapeChange::AbortMove(_)) {
        // The drain may have been ordered from another directory.
        Drains::read(root).note(emptied(&shape.routes, &future_table(&shape)?));
    }
    // A resolution allows the new rate only once, so a repeated command must go on to the resumption.
    if let Some(accounts_per_second) = rate.filter(|it| *it != present_rate) {
        order(client, root, ShapeChange::MoveSlots(MoveSlots { ranges, accounts_per_second }))
            .await?;
    }
    order(client, root, change).await
}
