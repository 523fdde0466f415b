//! `validators`: add, replace and remove the validators of a chain while it runs.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use clap::{Args, Subcommand};
use serde::Serialize;
use tributary_client::{
    ChainId, Client, NewValidator, PublicKey, ValidatorChange, ValidatorOrder, Validators,
    ValidatorsView,
};

use tributary_reports::progress::{active_chains, heights, of_validators};
use tributary_reports::status::stops;
use tributary_reports::validators::{check_plan, plan};
use tributary_service::topology::ReplicaPlace;

use super::add;
use super::operator_orders::{
    CHAIN_WAIT, check_rules, not_started_here, order_validators, read, watch,
};
use crate::admin::machines::listing::{Listing, tidy_topology};
use crate::admin::machines::moves;
use crate::admin::status::look_at_processes;
use crate::cluster::grow::LocalCluster;
use crate::directory::Kind;
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print_all_or_one};

#[derive(Debug, Subcommand)]
pub enum ValidatorCommand {
    /// Show the validators of a chain.
    List {
        /// The chain's id.
        #[arg(long)]
        chain: ChainId,
    },
    /// Show one validator.
    Show {
        /// Its number.
        validator: u16,
        /// The chain's id.
        #[arg(long)]
        chain: ChainId,
    },
    /// Add a validator. On a local cluster, also start its node.
    Add {
        #[command(flatten)]
        new: NewArguments,
        #[command(flatten)]
        options: Options,
    },
    /// Add a validator, then remove this one. Also for a lost machine or disk.
    Replace {
        /// The number of the validator that leaves.
        validator: u16,
        #[command(flatten)]
        new: NewArguments,
        #[command(flatten)]
        options: Options,
    },
    /// Remove a validator, and say when it is safe to switch it off.
    Remove {
        /// The number of the validator that leaves.
        validator: u16,
        #[command(flatten)]
        options: Options,
    },
    /// End the change in progress. A validator that has joined stays.
    Abort {
        /// The chain's id.
        #[arg(long)]
        chain: ChainId,
    },
}

#[derive(Debug, Args)]
pub struct NewArguments {
    /// The public key of a node that you start yourself.
    #[arg(long = "public-key", alias = "key")]
    key: Option<PublicKey>,
    /// The new validator's number. With it or `--public-key`, a repeated command never adds a second one.
    #[arg(long)]
    number: Option<u16>,
    /// The node or the machine that hosts it beside its other chains. On a local cluster, that node restarts.
    #[arg(long, value_name = "NAME", conflicts_with = "key")]
    node: Option<String>,
}

#[derive(Debug, Args)]
pub struct Options {
    /// The chain's id.
    #[arg(long)]
    chain: ChainId,
    /// Show the plan, and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Do not wait. `operations list` shows the progress; repeat the command to finish.
    #[arg(long)]
    no_wait: bool,
    /// Remove the validator even if its node reports a detour. The chain can stop until the link is repaired.
    #[arg(long)]
    despite_detours: bool,
}

#[derive(Serialize)]
struct Listed {
    validator: u16,
    status: &'static str,
    /// `None` if the router does not reach it.
    height: Option<u64>,
    key: PublicKey,
}

pub async fn run(
    client: &Client,
    root: &Path,
    command: ValidatorCommand,
    format: Format,
) -> Result<()> {
    let (new, leaving, options) = match command {
        ValidatorCommand::List { chain } => return list(client, chain, None, format).await,
        ValidatorCommand::Show { validator, chain } => {
            return list(client, chain, Some(validator), format).await;
        }
        ValidatorCommand::Abort { chain } => return abort(client, root, chain, format).await,
        ValidatorCommand::Add { new, options } => (Some(new), None, options),
        ValidatorCommand::Replace { validator, new, options } => {
            (Some(new), Some(validator), options)
        }
        ValidatorCommand::Remove { validator, options } => (None, Some(validator), options),
    };
    add_or_remove(client, root, new, leaving, options, format).await
}

async fn add_or_remove(
    client: &Client,
    root: &Path,
    new: Option<NewArguments>,
    leaving: Option<u16>,
    options: Options,
    format: Format,
) -> Result<()> {
    let chain = options.chain;
    let now = validators(client, chain).await?.validators;
    check_rules_that_answer(client).await?;
    let local = LocalCluster::open(root)?;
    let number = new.as_ref().map(|new| new.number(&now, leaving)).transpose()?.flatten();
    let engine = client.admin().engine(chain).await?;
    check_plan(&engine, &now, number, leaving)?;
    if let Some(leaving) = leaving.filter(|it| now.change.is_none() && now.is_member(*it)) {
        options.check_detours(root, leaving).await?;
    }
    if new.is_some() && number.is_none() && now.change.is_none() {
        tell(
            "That validator has left already, so this command adds none. `validators add` adds one.",
        );
    }
    let (mut joining, mut listing) = (new.zip(number), None);
    if let Some((new @ NewArguments { node: Some(_), .. }, number)) =
        joining.as_mut().filter(|_| local.is_none())
    {
        listing = Some(new.ask_node(client, root, (chain, *number), options.dry_run).await?);
    } else if let Some((NewArguments { key: None, node, .. }, validator)) = &joining {
        let remote = || {
            not_started_here(
                root,
                "name a running one by --node",
                "give the new key by --public-key",
            )
        };
        let (local, place) =
            (local.as_ref().with_context(remote)?, ReplicaPlace { chain, validator: *validator });
        node.as_ref().map(|name| local.check_host(name, place)).transpose()?;
    }
    if options.dry_run {
        tell(&plan(&engine, &now, number, leaving));
        return Ok(());
    }
    let add = match (&joining, &local) {
        (Some((NewArguments { key: Some(key), .. }, _)), _) => Some(*key),
        (Some((_, number)), Some(local)) => Some(local.validator_key(chain, *number)?),
        _ => None,
    };
    let add = add.zip(number).map(|(key, number)| NewValidator { number, key });
    let change = ValidatorChange { add, remove: leaving };
    // A resolution allows the order only once.
    if !now.has_ordered(change) {
        order_validators(client, root, chain, ValidatorOrder::Change(change)).await?;
    }
    if let Some((new, validator)) = joining.filter(|it| !now.is_member(it.1)) {
        match &mut listing {
            Some(listing) => listing.commit(&listing.present().await?).await?,
            None => {
                new.start(client, root, local.as_ref(), ReplicaPlace { chain, validator }).await?
            }
        }
    }
    if !options.no_wait {
        finish(client, root, local, chain, change).await?;
    }
    list(client, chain, None, format).await
}

async fn check_rules_that_answer(client: &Client) -> Result<()> {
    match tokio::time::timeout(CHAIN_WAIT, check_rules(client)).await {
        Ok(checked) => checked?,
        // If that chain has older rules, its channel only waits for `rules upgrade`.
        Err(_) => {
            tell("Another chain does not answer. The change is not over until that one is back.")
        }
    }
    Ok(())
}

impl Options {
    /// A report of a detour is not proved, so it must not keep a dishonest validator in its seat.
    async fn check_detours(&self, root: &Path, leaving: u16) -> Result<()> {
        if self.despite_detours {
            return Ok(());
        }
        stops::check_can_leave(&look_at_processes(root).await?, self.chain, leaving)
    }
}

impl NewArguments {
    /// For a node of the ledger's topology: takes the key that it offers.
    async fn ask_node<'a>(
        &mut self,
        client: &'a Client,
        root: &'a Path,
        (chain, number): (ChainId, u16),
        dry_run: bool,
    ) -> Result<Listing<'a>> {
        let mut listing = Listing::read(client, root).await?;
        let (present, name) = (listing.present().await?, self.node.as_deref().unwrap_or_default());
        let node = moves::node_for(&listing, &present, name, (chain, number))?;
        if listing.proof.is_none() && !dry_run {
            listing.commit(&present).await?;
        }
        self.key = Some(moves::key_of(&listing, &node, chain, number).await?);
        Ok(listing)
    }

    async fn start(
        &self,
        client: &Client,
        root: &Path,
        local: Option<&LocalCluster>,
        place: ReplicaPlace,
    ) -> Result<()> {
        let ReplicaPlace { chain, validator } = place;
        let Some(local) = local.filter(|_| self.key.is_none()) else {
            let next = match Kind::of(root) {
                Kind::Deployed => &format!(
                    "Run `deploy admit REQUEST --validator {validator}`, then `deploy join` on every \
                     machine. By hand: add"
                ),
                _ => "Add",
            };
            tell(&format!(
                "Validator {validator} of chain {chain} is registered. {next} its node to topology.toml \
                 on every machine, and start it."
            ));
            return Ok(());
        };
        if heights(client, chain).await?.iter().any(|it| it.0 == validator && it.1.is_some()) {
            return Ok(());
        }
        let is_added = client.genesis().chain(chain).is_none();
        let birth = if is_added { Some(add::birth(client).await?) } else { None };
        match &self.node {
            Some(name) => local.add_to_node(name, place, birth.as_deref())?,
            None => local.add_validator(chain, validator, birth.as_deref())?,
        }
        tell(&format!("Validator {validator} of chain {chain} is starting."));
        Ok(())
    }

    /// The number of the validator to add: that of an earlier run of this command, if there was one.
    /// `None` if an earlier replacement has added its validator, and nothing tells which that was.
    fn number(&self, now: &Validators, leaving: Option<u16>) -> Result<Option<u16>> {
        let by_key = now.all().find(|number| self.key.is_some() && now.key_of(*number) == self.key);
        if let Some(number) = by_key {
            ensure!(
                Some(number) != leaving && self.number.is_none_or(|wanted| wanted == number),
                "this is the key of validator {number}: a new validator needs a new key"
            );
            return Ok(by_key);
        }
        let is_same_order = now.change.is_some_and(|change| change.remove == leaving);
        let has_left = leaving.is_some_and(|number| now.has_left(number));
        let number = match (self.number, self.key) {
            (Some(number), _) => number,
            (None, None) if is_same_order => return Ok(now.joining()),
            (None, None) if has_left => return Ok(None),
            (None, _) => now.next_number,
        };
        ensure!(
            number == now.next_number || (self.key.is_none() && now.key_of(number).is_some()),
            "a number is never used twice: the next validator gets {}",
            now.next_number
        );
        Ok(Some(number))
    }
}

async fn finish(
    client: &Client,
    root: &Path,
    local: Option<LocalCluster>,
    chain: ChainId,
    change: ValidatorChange,
) -> Result<()> {
    let joining = change.add.map(|new| new.number);
    local.as_ref().map(LocalCluster::unlock).transpose()?;
    watch(async || {
        if let (Some(local), Some(number)) = (&local, joining) {
            local.check_node(chain, number)?;
        }
        Ok(of_validators(client, chain).await?.map(|progress| progress.to_string()))
    })
    .await?;
    let now = client.admin().validators(chain).await?.value.validators;
    local.map(|local| local.remove_validators_that_left(chain, &now)).transpose()?;
    let is_listed = tidy_topology(client, root).await?;
    let is_done = joining.is_none_or(|number| now.is_member(number))
        && change.remove.is_none_or(|number| !now.is_member(number));
    ensure!(is_done, "the change was aborted");
    if let Some(number) = joining {
        tell(&format!("Validator {number} of chain {chain} votes."));
    }
    if let Some(number) = change.remove {
        let next = match is_listed {
            true => {
                "Its node stops it. Keep the seed files of a machine that stays in the cluster."
            }
            false => "It is safe to switch it off. Take a new backup, and then destroy its key.",
        };
        tell(&format!("Validator {number} has left chain {chain}, and every chain knows. {next}"));
    }
    Ok(())
}

async fn abort(client: &Client, root: &Path, chain: ChainId, format: Format) -> Result<()> {
    let before = validators(client, chain).await?.validators;
    let number = before.joining().or(before.change.and_then(|change| change.remove));
    let number = number.with_context(|| format!("chain {chain} has no change under way"))?;
    ensure!(!before.is_decided, "too late: the next validators of chain {chain} are decided");
    order_validators(client, root, chain, ValidatorOrder::Abort(number)).await?;
    let now = client.admin().validators(chain).await?.value.validators;
    LocalCluster::open(root)?.map(|it| it.remove_validators_that_left(chain, &now)).transpose()?;
    tidy_topology(client, root).await?;
    list(client, chain, None, format).await
}

async fn validators(client: &Client, chain: ChainId) -> Result<ValidatorsView> {
    // A user chain changes its validators also while the HF chain is down.
    if let Ok(shape) = tokio::time::timeout(CHAIN_WAIT, read(client)).await {
        let is_active = active_chains(client, &shape?.value).contains(&chain);
        ensure!(is_active, "there is no active chain {chain}");
    }
    Ok(client.admin().validators(chain).await?.value)
}

async fn list(client: &Client, chain: ChainId, wanted: Option<u16>, format: Format) -> Result<()> {
    let now = validators(client, chain).await?.validators;
    let heights = heights(client, chain).await?;
    let mut rows = Rows::new(&["validator", "status", "height", "key"]);
    let mut all = Vec::new();
    for (validator, key) in now.all().filter_map(|number| Some((number, now.key_of(number)?))) {
        let status = match now.change.and_then(|change| change.remove) {
            _ if !now.is_member(validator) => "joining",
            Some(number) if number == validator => "leaving",
            _ => "voting",
        };
        let height = heights.iter().find(|it| it.0 == validator).and_then(|it| it.1);
        let shown = height.map(|height| height.to_string());
        rows.push(cells![validator.to_string(), status, shown, key.to_string()]);
        all.push(Listed { validator, status, height, key });
    }
    print_all_or_one(format, rows, &all, &["validator"], wanted)
}
