//! `chains add` and `chains cancel`.

use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use tributary_chain::engine::BFT_VALIDATORS_MIN;
use tributary_client::{
    AddedChain, ChainId, ChainStatus, Client, EngineKind, NewChain, OperationError, OutcomeCode,
    PublicKey, ShapeChange, ShapeView, ValidatorSet,
};
use tributary_ledger::rules_version::RULES_WITH_RECOVERY;
use tributary_reports::progress;

use super::drains::Drains;
use super::engine::switch_added;
use super::moves::{self, Wanted};
use super::operator_orders::{
    CHAIN_WAIT, Options, check_first_use, give_usual_interval, not_started_here, order, read,
    upgrade_added_chains, watch,
};
use crate::admin::machines::listing::{Listing, tidy_topology};
use crate::admin::machines::moves::{key_of, node_for};
use crate::cluster::arguments::{engine_parser, parse_replicas};
use crate::cluster::grow::LocalCluster;
use crate::directory::Kind;
use crate::exit::{WrongUsage, tell};
use crate::output::Format;

#[derive(Debug, Args)]
pub struct AddArguments {
    /// The chain's id, above all earlier ones. With it, a repeated command never adds a second chain.
    #[arg(long)]
    id: Option<ChainId>,
    /// Nodes to start on a local cluster: 1, 3, 4, 5 or 7. By default as many as the first chain has,
    /// or 4 for bft.
    #[arg(long, value_name = "N", value_parser = parse_replicas, conflicts_with = "validators")]
    nodes: Option<u16>,
    /// Its consensus, by default that of the HF chain. For bft it joins with four validators, and
    /// switches before it has accounts.
    #[arg(long, value_parser = engine_parser())]
    engine: Option<EngineKind>,
    /// Public keys of nodes that you start yourself, in order. The command then only registers.
    #[arg(long, value_name = "KEYS", value_delimiter = ',', conflicts_with = "take_share")]
    validators: Vec<PublicKey>,
    /// Running machines that host it beside their other chains, one validator each.
    #[arg(long, value_name = "MACHINES", value_delimiter = ',', conflicts_with_all = ["nodes", "validators"])]
    on: Vec<String>,
    /// On a local cluster, or with --on: then move slots from the fullest chains, until the new one has as many. The slots of
    /// placement rules stay.
    #[arg(long)]
    take_share: bool,
    #[command(flatten)]
    options: Options,
}

pub async fn run(
    client: &Client,
    root: &Path,
    arguments: &AddArguments,
    format: Format,
) -> Result<()> {
    let shape = read(client).await?.value;
    check_first_use(client).await?;
    let remote = || {
        not_started_here(
            root,
            "name running machines by --on",
            "give the keys of the new nodes by --validators",
        )
    };
    let is_local = arguments.validators.is_empty() && arguments.on.is_empty();
    let local = is_local.then(|| LocalCluster::open(root)?.with_context(remote));
    let local = local.transpose()?;
    let (id, known) = arguments.chain(client, &shape, local.as_ref())?;
    let (engine, count) = arguments.consensus(client, known).await?;
    let mut listing = match arguments.on.is_empty() {
        true => None,
        false => Some(Listing::read(client, root).await?),
    };
    let offered = match &mut listing {
        Some(listing) => arguments.offered_keys(listing, id).await?,
        None => arguments.validators.clone(),
    };
    if arguments.options.dry_run {
        let with = if engine.is_raft() { "" } else { " Engine: bft." };
        tell(&format!("Chain {id} would join. Validators: {count}.{with}"));
        let ranges = match arguments.take_share {
            true => Wanted::Share(id).plan(client, &shape, &Drains::read(root)).await?,
            false => Vec::new(),
        };
        return moves::show_plan(client, root, &shape, &ranges, format).await;
    }
    let keys = match &local {
        Some(local) => {
            local.set_unfinished(Some(id))?;
            local.validator_keys(id, count)?
        }
        None => offered,
    };
    let validators = ValidatorSet::new(0, keys)?;
    ensure!(
        known.is_none_or(|known| known.validators == validators),
        "chain {id} exists with other validators: for a further chain, give its --id"
    );
    // A resolution allows the order only once.
    if known.is_none() {
        order(client, root, ShapeChange::AddChain(NewChain { id, validators })).await?;
    }
    if local.is_none() && listing.is_none() {
        match known.is_some_and(|it| it.status == ChainStatus::Active) && !engine.is_raft() {
            true => prepare_for_slots(client, root, id, engine).await?,
            false => tell_next_steps(root, id, engine),
        }
        return moves::show_slots(client, format).await;
    }
    start_nodes(client, local.as_ref(), listing, (id, count)).await?;
    prepare_for_slots(client, root, id, engine).await?;
    match arguments.take_share {
        true => moves::run(client, root, &Wanted::Share(id), &arguments.options, format).await?,
        false => moves::show_slots(client, format).await?,
    }
    local.map_or(Ok(()), |local| local.set_unfinished(None))
}

/// On a local cluster, or on the machines of the ledger's topology. Returns once the chain is active.
async fn start_nodes(
    client: &Client,
    local: Option<&LocalCluster>,
    mut listing: Option<Listing<'_>>,
    (id, count): (ChainId, u16),
) -> Result<()> {
    tell(&format!("Chain {id} is registered. Its nodes are starting."));
    if let Some(local) = local {
        local.add_nodes(id, count, &birth(client).await?)?;
        local.unlock()?;
    }
    if let Some(listing) = &mut listing {
        listing.commit(&listing.present().await?).await?;
    }
    wait_until_active(client, local, id).await?;
    if let Some(listing) = &mut listing {
        listing.tidy().await?;
    }
    Ok(())
}

/// Gives an active chain the rules of the others, and its engine.
async fn prepare_for_slots(
    client: &Client,
    root: &Path,
    id: ChainId,
    engine: EngineKind,
) -> Result<()> {
    upgrade_added_chains(client, root, &[id], &[]).await?;
    give_usual_interval(client, &[id]).await?;
    if engine.is_raft() { Ok(()) } else { switch_added(client, root, id).await }
}

/// For a chain whose nodes the operator starts.
fn tell_next_steps(root: &Path, id: ChainId, engine: EngineKind) {
    let next = match Kind::of(root) {
        Kind::Deployed => {
            "Run `deploy admit` with its machines' requests, then `deploy join` on every machine. By \
             hand: write"
        }
        _ => "Write",
    };
    tell(&format!(
        "Chain {id} is registered. {next} its birth file with `chains birth FILE`, add its nodes to \
         topology.toml on every machine, and start them."
    ));
    if !engine.is_raft() {
        tell(
            "It joins with raft. Before you move slots to it, repeat this command: that switches it to bft.",
        );
    }
}

impl AddArguments {
    /// The keys with which the nodes of `--on` would sign for this chain.
    async fn offered_keys(
        &self,
        listing: &mut Listing<'_>,
        chain: ChainId,
    ) -> Result<Vec<PublicKey>> {
        let (present, mut nodes, mut keys) = (listing.present().await?, Vec::new(), Vec::new());
        for (number, machine) in (0..).zip(&self.on) {
            let node = node_for(listing, &present, machine, (chain, number))?;
            ensure!(!nodes.contains(&node), "--on names {machine} twice");
            keys.push(key_of(listing, &node, chain, number).await?);
            nodes.push(node);
        }
        if listing.proof.is_none() && !self.options.dry_run {
            listing.commit(&present).await?;
        }
        Ok(keys)
    }

    /// The engine, and the number of validators.
    async fn consensus(
        &self,
        client: &Client,
        known: Option<&AddedChain>,
    ) -> Result<(EngineKind, u16)> {
        let engine = match self.engine {
            Some(engine) => engine,
            None => client.admin().engine(client.genesis().hf_chain()).await?.kind(),
        };
        let count = match (self.validators.len().max(self.on.len()), self.nodes, known) {
            (0, Some(nodes), _) => nodes.into(),
            (0, None, Some(known)) => known.validators.keys().len(),
            (0, None, None) if engine.is_raft() => client.genesis().chains[0].validators.len(),
            (0, None, None) => BFT_VALIDATORS_MIN,
            (keys, ..) => keys,
        };
        if !engine.is_raft() && count != BFT_VALIDATORS_MIN {
            bail!(WrongUsage(format!(
                "a bft chain joins with exactly {BFT_VALIDATORS_MIN} validators, not {count}. \
                 `validators add` adds more later. For a Raft chain, give --engine raft"
            )));
        }
        Ok((engine, count.try_into()?))
    }

    /// The id, and the chain if an earlier run of this command has registered it.
    fn chain<'a>(
        &self,
        client: &Client,
        shape: &'a ShapeView,
        local: Option<&LocalCluster>,
    ) -> Result<(ChainId, Option<&'a AddedChain>)> {
        let is_unfinished = |chain: ChainId| {
            let awaits_slots =
                shape.moves.iter().flat_map(|it| &it.ranges).any(|it| it.chain == chain);
            shape.added.last().is_some_and(|last| last.id == chain)
                && (awaits_slots || !shape.routes.user_chains().contains(&chain))
        };
        let is_meant = |chain: &&AddedChain| match (self.id, local) {
            _ if chain.status == ChainStatus::Cancelled => false,
            (Some(id), _) => id == chain.id,
            (None, None) if !self.on.is_empty() => is_unfinished(chain.id),
            (None, None) => chain.validators.keys() == self.validators,
            (None, Some(local)) => local.unfinished() == Some(chain.id),
        };
        if let Some(known) = shape.added.iter().find(is_meant) {
            return Ok((known.id, Some(known)));
        }
        let all = client.chain_ids().into_iter().chain(shape.added.iter().map(|it| it.id));
        let last = all.max().unwrap_or_default();
        let id = self.id.unwrap_or(ChainId::new(last.get().saturating_add(1)));
        ensure!(id > last, "the id of a new chain must be above {last}");
        Ok((id, None))
    }
}

async fn wait_until_active(
    client: &Client,
    local: Option<&LocalCluster>,
    id: ChainId,
) -> Result<()> {
    watch(async || {
        local.map(|local| local.check_nodes(id)).transpose()?;
        let shape = read(client).await?.value;
        let joining = shape.joining.iter().find(|joining| joining.chain == id);
        Ok(joining.map(|joining| progress::of_joining(&shape, joining).to_string()))
    })
    .await?;
    let status = status_of(client, id).await?;
    ensure!(status == Some(ChainStatus::Active), "chain {id} was cancelled");
    watch(async || {
        let is_led =
            client.admin().chains().await?.iter().any(|it| it.chain == id && it.leader.is_some());
        Ok((!is_led).then(|| format!("The router does not reach chain {id} yet.")))
    })
    .await?;
    tell(&format!("Chain {id} is active."));
    Ok(())
}

pub async fn cancel(client: &Client, root: &Path, id: ChainId, is_lost: bool) -> Result<()> {
    match status_of(client, id).await? {
        None => bail!("no chain {id} was added"),
        Some(ChainStatus::Active) if is_lost => give_up(client, root, id).await?,
        Some(ChainStatus::Active) => bail!(
            "chain {id} is active, so it stays in the cluster, even after `chains drain` has emptied \
             it. If it has lost its quorum and never had accounts, give --lost"
        ),
        Some(ChainStatus::Cancelled) => {}
        Some(_) => order(client, root, ShapeChange::CancelChain(id)).await?,
    }
    if let Some(local) = LocalCluster::open(root)? {
        local.remove_nodes(id)?;
    }
    tidy_topology(client, root).await?;
    tell(&format!("Chain {id} is cancelled. It never had money, and its nodes are not needed."));
    Ok(())
}

async fn give_up(client: &Client, root: &Path, id: ChainId) -> Result<()> {
    let rules = client.admin().rules_where(|it| it == client.genesis().hf_chain()).await?;
    ensure!(
        rules.iter().all(|it| it.value.version >= RULES_WITH_RECOVERY),
        "that needs protocol version {RULES_WITH_RECOVERY}: run `tributary rules upgrade --skip-chain {id}`"
    );
    let answer = client.with_deadline(CHAIN_WAIT).admin().validators(id).await;
    ensure!(answer.is_err(), "chain {id} still answers, so it is not lost");
    if let Err(error) = order(client, root, ShapeChange::CancelChain(id)).await {
        match error.downcast_ref::<OperationError>().and_then(OperationError::code) {
            Some(OutcomeCode::RegistryConflict) => bail!(
                "chain {id} has had accounts, or was added before protocol version 9 and may have had \
                 some: bring back its quorum, or restore the cluster"
            ),
            Some(OutcomeCode::StatusConflict) => bail!(
                "another chain has older rules, or slots are on their way: finish `rules upgrade \
                 --skip-chain {id}`, and pause all moves"
            ),
            _ => return Err(error),
        }
    }
    client.admin().prove_shape().await?;
    if let Err(error) = client.admin().wait_until_announced().await {
        tell(&format!("warning: not every chain has learnt of it yet: {error}"));
    }
    tell(
        "Delete its nodes' directories. Restart routers, relays and clients of release 0.3 or earlier.",
    );
    Ok(())
}

pub async fn birth(client: &Client) -> Result<String> {
    let proof = client.admin().prove_shape().await?.filter(|proof| !proof.added.is_empty());
    Ok(proof.context("no chain was added: `chains add` comes first")?.to_json()?)
}

async fn status_of(client: &Client, id: ChainId) -> Result<Option<ChainStatus>> {
    Ok(read(client).await?.value.added.iter().find(|it| it.id == id).map(|it| it.status))
}
