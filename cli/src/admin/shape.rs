//! `chains`, `validators`, `placement` and `operations`: change the cluster while payments go on.
//!
//! A command only gives a chain an order and watches. It may be killed and repeated.

mod add;
mod balance;
mod drains;
mod engine;
pub mod moves;
mod operations;
pub(crate) mod operator_orders;
mod placed_slots;
mod placement;
mod stuck;
mod validators;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use clap::Subcommand;
use tributary_client::{ChainId, Client, Slot};

use self::moves::Wanted;
pub use self::placement::check_purpose;
use crate::output::Format;
pub use operator_orders::CHAIN_WAIT;
use operator_orders::Options;

#[derive(Debug, Subcommand)]
pub enum ShapeCommand {
    /// List or add chains (shards), and reshard without downtime.
    #[command(subcommand, name = "chains")]
    Chain(ChainCommand),
    /// List, add, replace or remove the validators of a chain.
    #[command(subcommand, name = "validators")]
    Validator(validators::ValidatorCommand),
    /// Choose the chains of new customers' accounts.
    #[command(subcommand)]
    Placement(placement::PlacementCommand),
    /// Track cluster changes, and pause, resume or abort resharding.
    #[command(subcommand)]
    Operations(operations::OperationsCommand),
}

#[derive(Debug, Subcommand)]
pub enum ChainCommand {
    /// Show every chain: leader, height, channels.
    List,
    /// Show one chain.
    Show {
        /// Its id.
        chain: ChainId,
    },
    /// Add a user chain. On a local cluster, also start its nodes.
    Add(add::AddArguments),
    /// Move slots of a chain to another, until both have as many.
    Split {
        /// The source chain.
        chain: ChainId,
        /// The chain that takes them.
        #[arg(long, value_name = "CHAIN")]
        into: ChainId,
        #[command(flatten)]
        options: Options,
    },
    /// Move these slots to a chain.
    Move {
        /// Such as 100-199 or 7,100-199. Slots are 0 to 16383.
        #[arg(long, required = true, value_delimiter = ',', value_parser = moves::parse_slots)]
        slots: Vec<(Slot, Slot)>,
        /// The chain that takes them.
        #[arg(long, value_name = "CHAIN")]
        to: ChainId,
        #[command(flatten)]
        options: Options,
    },
    /// Move all slots and money of a chain to the others. It keeps its history.
    Drain {
        /// The chain to empty.
        chain: ChainId,
        /// The chains that take them. By default all that have slots, except those whose own drain was
        /// aborted.
        #[arg(long, value_name = "CHAINS", value_delimiter = ',')]
        into: Vec<ChainId>,
        #[command(flatten)]
        options: Options,
    },
    /// Move slots from hot chains to cool ones, by the load of the last minutes.
    Balance(balance::BalanceArguments),
    /// Switch a chain from raft to bft while payments go on. There is no way back.
    ///
    /// The chain needs protocol version 8 and exactly four validators, which all run.
    Engine(engine::EngineArguments),
    /// Give up a chain that is still joining, or a lost one that never had accounts.
    Cancel {
        /// Its id.
        chain: ChainId,
        /// The chain is active, and has permanently lost its quorum. It needs protocol version 9.
        #[arg(long)]
        lost: bool,
    },
    /// Show the slots of every chain.
    Slots,
    /// Write the file from which the nodes of added chains start.
    Birth {
        /// The file to write. A node's setting `birth` names it.
        file: PathBuf,
    },
}

pub async fn run(
    client: &Client,
    root: &Path,
    command: ShapeCommand,
    format: Format,
) -> Result<()> {
    match command {
        ShapeCommand::Chain(command) => chain(client, root, command, format).await,
        ShapeCommand::Validator(command) => validators::run(client, root, command, format).await,
        ShapeCommand::Placement(command) => placement::run(client, root, command, format).await,
        ShapeCommand::Operations(command) => operations::run(client, root, command, format).await,
    }
}

async fn chain(client: &Client, root: &Path, command: ChainCommand, format: Format) -> Result<()> {
    let (wanted, options) = match command {
        ChainCommand::List => return super::chains::run(client, root, None, format).await,
        ChainCommand::Show { chain } => {
            return super::chains::run(client, root, Some(chain), format).await;
        }
        ChainCommand::Add(it) => return add::run(client, root, &it, format).await,
        ChainCommand::Balance(it) => return balance::run(client, root, &it, format).await,
        ChainCommand::Engine(it) => return engine::run(client, root, &it, format).await,
        ChainCommand::Cancel { chain, lost } => {
            return add::cancel(client, root, chain, lost).await;
        }
        ChainCommand::Slots => return moves::show_slots(client, format).await,
        ChainCommand::Birth { file } => {
            let written = std::fs::write(&file, add::birth(client).await?);
            return written.with_context(|| format!("cannot write {}", file.display()));
        }
        ChainCommand::Split { chain, into, options } => (Wanted::Split { chain, into }, options),
        ChainCommand::Move { slots, to, options } => (Wanted::Slots { slots, to }, options),
        ChainCommand::Drain { chain, into, options } => (Wanted::Drain { chain, into }, options),
    };
    moves::run(client, root, &wanted, &options, format).await
}
