//! `clearing`: positions, cover and windows between institutions.

mod context;
pub mod decide;
mod opening;
pub mod positions;
pub mod reserves;
mod windows;
mod wires;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use clap::{Args, Subcommand};
use tributary_client::AssetCode;
use tributary_reports::times::parse_period;

use self::context::ClearingContext;
use self::decide::Decision;
use self::opening::OpeningArguments;
use self::wires::WireCommand;
use crate::accounts::names::parse_currency;
use crate::output::Format;

#[derive(Debug, Args)]
pub struct ClearingArguments {
    /// The asset. It may be left out if only one has a settlement agent.
    #[arg(long, global = true, value_parser = parse_currency, value_name = "CODE")]
    currency: Option<AssetCode>,
    #[command(subcommand)]
    command: ClearingCommand,
}

#[derive(Debug, Subcommand)]
enum ClearingCommand {
    /// Show collateral, position and headroom. A member sees its own; the agent and auditors see all.
    Positions,
    /// List the closed windows, newest first, or show one.
    Windows {
        /// The window to show. Its proof is checked.
        number: Option<u64>,
        /// Also write that proof to this file.
        #[arg(long, value_name = "FILE", requires = "number")]
        proof: Option<PathBuf>,
        /// The most windows to list.
        #[arg(long, default_value_t = 10, conflicts_with = "number")]
        limit: u32,
    },
    /// List wires, windows and warnings, newest first.
    Log {
        /// The most entries to list.
        #[arg(long, default_value_t = 100)]
        limit: u32,
    },
    /// As the agent: close the open window, release its payouts, and show its transfers.
    Close {
        /// The window's number. With it, a repeated command closes no second window.
        number: Option<u64>,
    },
    /// As the agent: take a window's payouts from the creditors' headroom, so that you may wire them.
    Release {
        /// The window.
        number: u64,
    },
    /// As the agent: let the clock close windows.
    Schedule {
        /// Such as 1h or 1d. Days begin at midnight in UTC.
        #[arg(long, value_parser = parse_period, value_name = "PERIOD", required_unless_present = "off")]
        every: Option<Duration>,
        /// How long after the start of each period, such as 16h.
        #[arg(long, value_parser = parse_period, value_name = "PERIOD")]
        offset: Option<Duration>,
        /// Close windows only by command.
        #[arg(long, conflicts_with_all = ["every", "offset"])]
        off: bool,
    },
    #[command(flatten)]
    Wire(WireCommand),
    /// As the agent: declare that all wires which a restore has lost are entered again.
    ///
    /// Give the totals of your bank's statement, so that an omitted wire is found.
    Resume(wires::Totals),
    #[command(flatten)]
    Decide(Decision),
    /// Add up what institutions paid each other before the chains counted, and enter that once.
    Opening(OpeningArguments),
}

impl ClearingArguments {
    pub const fn shows_one_window(&self) -> bool {
        use ClearingCommand::{Close, Release, Windows};
        matches!(self.command, Close { .. } | Release { .. } | Windows { number: Some(_), .. })
    }

    /// Whether it needs an operator or a resolution.
    pub const fn needs_members(&self) -> bool {
        match &self.command {
            ClearingCommand::Opening(it) => it.enters(),
            other => matches!(other, ClearingCommand::Decide(_)),
        }
    }
}

pub async fn run(root: &Path, arguments: ClearingArguments, format: Format) -> Result<()> {
    let it = &ClearingContext::open(root, arguments.currency, format).await?;
    match arguments.command {
        ClearingCommand::Positions => positions::show(it).await,
        ClearingCommand::Windows { number: Some(number), proof, .. } => {
            windows::show(it, number, proof.as_deref()).await
        }
        ClearingCommand::Windows { number: None, limit, .. } => windows::list(it, limit).await,
        ClearingCommand::Log { limit } => wires::log(it, limit).await,
        ClearingCommand::Close { number } => windows::close(it, number).await,
        ClearingCommand::Release { number } => windows::release(it, number).await,
        ClearingCommand::Schedule { every, offset, .. } => {
            windows::schedule(it, every, offset).await
        }
        ClearingCommand::Wire(command) => wires::confirm(it, command).await,
        ClearingCommand::Opening(arguments) => opening::run(it, root, &arguments).await,
        ClearingCommand::Resume(totals) => wires::resume(it, totals).await,
        ClearingCommand::Decide(decision) => decide::run(it, root, decision).await,
    }
}
