//! `chain`, `validator`, `placement` and `operations`: change the cluster while payments go on.
//!
//! A command only gives a chain an order and watches. It may be killed and repeated.

mod add;
mod drains;
mod moves;
mod operations;
mod placement;
mod validators;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::{Args, Subcommand};
use tributary_client::{
    AsOf, ChainId, ChainKind, ChainStatus, Client, ItemError, OperationError, OutcomeCode,
    RulesError, ShapeChange, ShapeView, Slot,
};

use self::moves::Wanted;
pub use self::placement::check_purpose;
use crate::directory::Kind;
use crate::exit::{OutcomeUnknown, tell};
use crate::output::Format;

const POLL: Duration = Duration::from_millis(100);
/// Time between two lines about the progress.
const REPORT_INTERVAL: Duration = Duration::from_secs(2);
/// A chain that is down must not keep the others from being shown or mended.
const CHAIN_WAIT: Duration = Duration::from_secs(3);
/// A router reaches the leader of a new chain before its followers.
const REPLICAS_WAIT: Duration = Duration::from_secs(10);
const RULES_NEEDED: u64 = 7;
const OLD_RULES: &str =
    "chains and slots are fixed: upgrade all programs, then run `tributary rules upgrade`";

#[derive(Debug, Subcommand)]
pub enum ShapeCommand {
    /// List the chains; or add one, or move slots between them, while payments go on.
    #[command(subcommand)]
    Chain(ChainCommand),
    /// Add, replace or remove a validator of a chain, while payments go on.
    #[command(subcommand)]
    Validator(validators::ValidatorCommand),
    /// Choose the chains of new customers' accounts.
    #[command(subcommand)]
    Placement(placement::PlacementCommand),
    /// List the changes of chains, slots and validators; or pause, resume or abort a move.
    #[command(subcommand)]
    Operations(operations::OperationsCommand),
}

#[derive(Debug, Subcommand)]
pub enum ChainCommand {
    /// Show every chain: leader, height, channels.
    List,
    /// Add a user chain. On a local cluster, also start its nodes.
    Add(add::AddArguments),
    /// Move slots of a chain to another, until both have as many.
    Split {
        /// The chain that gives slots.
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
    /// Give up a chain that is still joining.
    Cancel {
        /// Its id.
        chain: ChainId,
    },
    /// Show the slots of every chain.
    Slots,
    /// Write the file from which the nodes of added chains start.
    Birth {
        /// The file to write. A node's setting `birth` names it.
        file: PathBuf,
    },
}

#[derive(Debug, Args)]
pub struct Options {
    /// Most accounts that move per second.
    #[arg(long, default_value_t = 5_000, value_parser = clap::value_parser!(u32).range(1..))]
    rate: u32,
    /// Show the plan, and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Do not wait until the slots have moved. `operations list` shows the progress.
    #[arg(long)]
    no_wait: bool,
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
        ChainCommand::List => return super::chains::run(client, root, format).await,
        ChainCommand::Add(it) => return add::run(client, root, &it, format).await,
        ChainCommand::Cancel { chain } => return add::cancel(client, root, chain).await,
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

/// Why a command cannot start nodes. `instead` names its option for keys.
fn not_started_here(root: &Path, instead: &str) -> String {
    match Kind::of(root) {
        Kind::Local => {
            format!("`cluster up` does not run this cluster now: start it, or {instead}")
        }
        _ => format!(
            "this command starts no nodes on other machines: run `deploy init NAME --address ADDRESS \
             --for-chain CHAIN` on each new one, and {instead}"
        ),
    }
}

async fn read(client: &Client) -> Result<AsOf<ShapeView>> {
    super::if_known(client.shape().await)?.flatten().context(OLD_RULES)
}

/// Messages about the shape would block the channel to a chain with older rules.
async fn check_rules(client: &Client) -> Result<()> {
    for rules in client.rules().await? {
        let (chain, version) = (rules.chain, rules.value.version);
        ensure!(
            version >= RULES_NEEDED,
            "chain {chain} has rules version {version}: run `tributary rules upgrade` first"
        );
    }
    Ok(())
}

/// An added chain begins with older rules than the cluster may have. Fails only if one of `receivers`
/// keeps them, so that a chain with a lost replica can still be drained.
async fn upgrade_added_chains(client: &Client, root: &Path, receivers: &[ChainId]) -> Result<()> {
    let deadline = Instant::now() + REPLICAS_WAIT;
    let error = loop {
        match client.upgrade_added_chains().await {
            Ok(changed) => {
                for chain in changed.iter().map(|it| it.outcome.chain) {
                    tell(&format!("Chain {chain} now has the rules of the other chains."));
                }
                return Ok(());
            }
            Err(RulesError::Unready(_)) if Instant::now() < deadline => {
                tokio::time::sleep(POLL).await;
            }
            // The order that follows is refused for the same reason.
            Err(RulesError::Operation(
                _,
                OperationError::Refused { code: OutcomeCode::Unauthorized, .. },
            )) => return Ok(()),
            Err(error) => break super::rules::explain(error, root),
        }
    };
    let rules = client.rules().await?;
    let first = rules.iter().filter(|it| client.genesis().chain(it.chain).is_some());
    let version = first.map(|it| it.value.version).min().unwrap_or_default();
    let mut behind = rules.iter().filter(|it| it.value.version < version).map(|it| it.chain);
    if let Some(chain) = behind.find(|chain| receivers.contains(chain)) {
        return Err(error.context(format!("chain {chain} needs rules version {version} for slots")));
    }
    tell(&format!("warning: an added chain keeps older rules until `rules upgrade`: {error:#}"));
    Ok(())
}

async fn order(client: &Client, change: ShapeChange) -> Result<()> {
    recorded(client.change_shape(change).await)
}

fn recorded(result: Result<(), OperationError>) -> Result<()> {
    result.map_err(|error| match error {
        OperationError::NoOutcome(ItemError::Unanswered {
            may_have_executed: true, last, ..
        }) => {
            OutcomeUnknown(format!("the order may be recorded ({last}): repeat the command")).into()
        }
        error => error.into(),
    })
}

/// Every user chain, ascending.
fn user_chains(client: &Client, shape: &ShapeView) -> Vec<(ChainId, ChainStatus)> {
    let first = client.genesis().chains.iter().filter(|chain| chain.kind == ChainKind::User);
    let added = shape.added.iter().map(|chain| (chain.id, chain.status));
    first.map(|chain| (chain.id, ChainStatus::Active)).chain(added).collect()
}

/// Polls while `unfinished` returns a line, and shows that from time to time.
async fn watch(mut unfinished: impl AsyncFnMut() -> Result<Option<String>>) -> Result<()> {
    let mut reported = Instant::now();
    while let Some(line) = unfinished().await.context("the order stands: see `operations list`")? {
        if reported.elapsed() >= REPORT_INTERVAL {
            tell(&line);
            reported = Instant::now();
        }
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}
