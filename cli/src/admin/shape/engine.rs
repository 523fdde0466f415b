//! `chains engine`: switches a running chain from Raft to BFT, or withdraws that order.

use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use serde_json::json;
use tributary_client::{ChainEngine, ChainId, Client, EngineKind, EngineStage, ValidatorOrder};
use tributary_reports::validators::plan_switch;

use super::operator_orders::{order_validators, watch};
use crate::admin::machines::listing::Listing;
use crate::admin::rules::explain;
use crate::cluster::arguments::engine_parser;
use crate::cluster::grow::LocalCluster;
use crate::cluster::layout::Layout;
use crate::commands::if_known;
use crate::confirm::confirm_signing;
use crate::directory::Kind;
use crate::exit::tell;
use crate::features::charter::consent::NeedsResolution;
use crate::features::charter::in_use::topology;
use crate::output::{Format, Rows, print};

#[derive(Debug, Args)]
pub struct EngineArguments {
    /// The chain's id.
    chain: ChainId,
    /// bft orders the switch. raft withdraws an order that still waits for a validator.
    #[arg(value_parser = engine_parser())]
    engine: EngineKind,
    /// Only check whether it can be done.
    #[arg(long)]
    dry_run: bool,
    /// Do not wait for the switch. `status` shows an order that waits.
    #[arg(long)]
    no_wait: bool,
    /// In a terminal, do not ask.
    #[arg(long)]
    yes: bool,
}

pub async fn run(
    client: &Client,
    root: &Path,
    arguments: &EngineArguments,
    format: Format,
) -> Result<()> {
    arguments.carry_out(client, root).await?;
    let (mut rows, mut documents) = (Rows::new(&["chain", "engine"]), Vec::new());
    for it in if_known(client.admin().engines().await)?.unwrap_or_default() {
        let awaits_bft = it.stage == EngineStage::BftOrdered;
        let order = if awaits_bft { ", bft is ordered" } else { "" };
        rows.push(vec![it.chain.to_string(), format!("{}{order}", it.kind())]);
        documents.push(json!({ "chain": it.chain, "engine": it.kind(), "awaits_bft": awaits_bft }));
    }
    print(format, &rows, &documents)
}

/// Switches a chain that has just joined, and waits for that.
pub async fn switch_added(client: &Client, root: &Path, chain: ChainId) -> Result<()> {
    let (engine, dry_run, no_wait, yes) = (EngineKind::Bft, false, false, true);
    let switch = EngineArguments { chain, engine, dry_run, no_wait, yes };
    let unfinished = || format!("chain {chain} has joined, but its switch to bft is not finished");
    switch.carry_out(client, root).await.with_context(unfinished)
}

impl EngineArguments {
    async fn carry_out(&self, client: &Client, root: &Path) -> Result<()> {
        let (chain, order) = (self.chain, ValidatorOrder::Engine(self.engine));
        let rules = client.admin().rules_where(|it| it == chain).await;
        let rules = rules.map_err(|error| explain(error.into(), root))?;
        let version = rules.first().map(|it| it.value.version);
        let version = version.with_context(|| format!("there is no active chain {chain}"))?;
        let now = client.admin().engine(chain).await?;
        if now.stage != EngineStage::Raft
            && !self.engine.is_raft()
            && Kind::of(Layout::of_whole(root).root()) != Kind::Client
        {
            self.declare_bft(client, root).await?;
        }
        match (now.stage, self.engine) {
            (EngineStage::Raft, EngineKind::Raft) | (EngineStage::Bft, EngineKind::Bft) => {
                tell(&format!("Chain {chain} runs {} already.", self.engine));
                return Ok(());
            }
            (EngineStage::Bft, EngineKind::Raft) => bail!(
                "chain {chain} runs bft, and there is no way back. The slots of a user chain can move \
                 to one of `chains add --engine raft`"
            ),
            (EngineStage::BftOrdered, EngineKind::Raft) if !self.dry_run => {
                order_validators(client, root, chain, order).await?;
                tell(&format!("The order is withdrawn: chain {chain} stays with raft."));
                return Ok(());
            }
            // A resolution allows the order only once.
            (EngineStage::BftOrdered, _) => {
                tell(&format!("The switch of chain {chain} is ordered."))
            }
            (EngineStage::Raft, EngineKind::Bft) => {
                let effect = plan_switch(client, &now, version).await?;
                confirm_signing(&effect, "order", self.yes || self.dry_run)?;
                self.declare_bft(client, root).await?;
                if !self.dry_run {
                    order_validators(client, root, chain, order).await?;
                }
            }
        }
        if self.dry_run || self.no_wait { Ok(()) } else { wait_for_switch(client, chain).await }
    }

    /// Sets `uses_bft` in the topology. This precedes the order, because under a charter another
    /// member's approval carries that out.
    async fn declare_bft(&self, client: &Client, root: &Path) -> Result<()> {
        let listing = match Listing::if_published(client, root).await? {
            None if topology(root)?.uses_bft => return Ok(()),
            None if Kind::of(root) == Kind::Deployed => Some(Listing::read(client, root).await?),
            published => published,
        };
        match listing {
            Some(_) if self.dry_run => {}
            Some(mut listing) => {
                listing.uses_bft = true;
                let committed = listing.commit(&listing.present().await?).await;
                if committed.as_ref().is_err_and(|error| error.is::<NeedsResolution>()) {
                    tell(
                        "The topology comes first. Once its proposal has passed, propose this command again.",
                    );
                }
                committed?;
            }
            None => {
                let elsewhere = "this directory cannot set `uses_bft` in the topology: run the command \
                                 on a machine of the cluster, or after `cluster up`";
                let local = LocalCluster::open(root)?.context(elsewhere)?;
                if !self.dry_run {
                    local.declare_bft()?;
                    tell(
                        "topology.toml now has `uses_bft`. Releases 0.1 and 0.2 need a copy without it.",
                    );
                }
            }
        }
        Ok(())
    }
}

async fn wait_for_switch(client: &Client, chain: ChainId) -> Result<()> {
    watch(async || {
        let now = client.admin().engine(chain).await?;
        Ok((now.stage != EngineStage::Bft && !is_withdrawn(&now)).then(|| {
            format!(
                "Chain {chain} waits until all its validators are ready: see `tributary status`."
            )
        }))
    })
    .await?;
    ensure!(!is_withdrawn(&client.admin().engine(chain).await?), "the order was withdrawn");
    tell(&format!("Chain {chain} runs bft."));
    Ok(())
}

/// Just after the order, only the leader may have executed it.
fn is_withdrawn(now: &ChainEngine) -> bool {
    let mut stages = now.replicas.iter().map(|it| it.1.as_ref().map(|it| it.engine.into()));
    stages.all(|stage| stage == Some(EngineStage::Raft))
}
