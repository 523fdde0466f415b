//! What the commands that change the cluster share: read its shape, give a chain an order, and watch.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::Args;
use tributary_chain::set_rules::SetSettlement;
use tributary_client::{
    AdminAction, AsOf, ChainId, ChainKind, ChainStatus, ChangeValidators, Client, ItemError,
    OperationError, RulesError, ShapeChange, ShapeView, ValidatorOrder,
};

use crate::admin::rules::explain;
use crate::commands::if_known;
use crate::directory::Kind;
use crate::exit::{OutcomeUnknown, tell};
use crate::features::charter::consent::{is_unauthorized, with_consent};

const POLL: Duration = Duration::from_millis(100);
/// Time between two lines about the progress.
const REPORT_INTERVAL: Duration = Duration::from_secs(2);
/// A chain that is down must not keep the others from being shown or mended.
pub const CHAIN_WAIT: Duration = Duration::from_secs(3);
/// A router reaches the leader of a new chain before its followers.
const REPLICAS_WAIT: Duration = Duration::from_secs(10);
const RULES_NEEDED: u64 = 7;
pub const OLD_RULES: &str =
    "chains and slots are fixed: upgrade all programs, then run `tributary rules upgrade`";

#[derive(Debug, Args)]
pub struct Options {
    /// Most accounts that move per second.
    #[arg(long, default_value_t = 5_000, value_parser = clap::value_parser!(u32).range(1..))]
    pub rate: u32,
    /// Show the plan, and change nothing.
    #[arg(long)]
    pub dry_run: bool,
    /// Do not wait until the slots have moved. `operations list` shows the progress.
    #[arg(long)]
    pub no_wait: bool,
}

/// Why a command cannot start nodes. `listed` names its option for running nodes, `instead` that for keys.
pub fn not_started_here(root: &Path, listed: &str, instead: &str) -> String {
    match Kind::of(root) {
        Kind::Local => {
            format!("`cluster up` does not run this cluster now: start it, or {instead}")
        }
        _ => format!(
            "this command starts no nodes on other machines: {listed}. Or run `deploy init NAME --address \
             ADDRESS --for-chain CHAIN` on each new one, and {instead}"
        ),
    }
}

pub async fn read(client: &Client) -> Result<AsOf<ShapeView>> {
    if_known(client.admin().shape().await)?.flatten().context(OLD_RULES)
}

/// Versions never fall, so only the first change asks every chain. One that is down stops no later change.
pub async fn check_first_use(client: &Client) -> Result<()> {
    let shape = read(client).await?.value;
    let is_first = shape.added.is_empty()
        && shape.moves.is_empty()
        && shape.routes == client.genesis().routes
        && client.admin().prove_shape().await?.is_none_or(|it| it.placement.is_empty());
    if is_first { check_rules(client).await } else { Ok(()) }
}

/// Messages about the shape would block the channel to a chain with older rules.
pub async fn check_rules(client: &Client) -> Result<()> {
    for rules in client.admin().rules().await? {
        let (chain, version) = (rules.chain, rules.value.version);
        ensure!(
            version >= RULES_NEEDED,
            "chain {chain} has rules version {version}: run `tributary rules upgrade` first"
        );
    }
    Ok(())
}

/// An added chain begins with older rules than the cluster may have. Fails only if one of `receivers`
/// keeps them, so that a chain with a lost replica can still be drained. Only the `involved` chains and the
/// HF chain are asked.
pub async fn upgrade_added_chains(
    client: &Client,
    root: &Path,
    involved: &[ChainId],
    receivers: &[ChainId],
) -> Result<()> {
    let is_asked = |chain| chain == client.genesis().hf_chain() || involved.contains(&chain);
    let deadline = Instant::now() + REPLICAS_WAIT;
    let error = loop {
        let rules = client.admin().rules_where(is_asked).await?;
        match client.admin().upgrade_added_among(&rules).await {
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
            Err(RulesError::Operation(_, error)) if is_unauthorized(&error) => {
                return Ok(());
            }
            Err(error) => break explain(error, root),
        }
    };
    let rules = client.admin().rules_where(is_asked).await?;
    let first = rules.iter().filter(|it| client.genesis().chain(it.chain).is_some());
    let version = first.map(|it| it.value.version).min().unwrap_or_default();
    let mut behind = rules.iter().filter(|it| it.value.version < version).map(|it| it.chain);
    if let Some(chain) = behind.find(|chain| receivers.contains(chain)) {
        return Err(error.context(format!("chain {chain} needs rules version {version} for slots")));
    }
    tell(&format!("warning: an added chain keeps older rules until `rules upgrade`: {error:#}"));
    Ok(())
}

/// An added chain begins with the settlement interval of the genesis. This gives it that of the HF chain.
pub async fn give_usual_interval(client: &Client, chains: &[ChainId]) -> Result<()> {
    let (admin, genesis) = (client.admin(), client.genesis());
    let first_ms = genesis.parameters.settlement_interval_ms;
    let added = BTreeSet::from_iter(chains.iter().filter(|it| genesis.chain(**it).is_none()));
    for &chain in added {
        let interval_ms = admin.settlement_interval_ms(genesis.hf_chain()).await?;
        if interval_ms == first_ms || admin.settlement_interval_ms(chain).await? != first_ms {
            continue;
        }
        tell(&match admin.order_settlement(&[SetSettlement { chain, interval_ms }]).await {
            Ok(_) => format!("Chain {chain} now settles every {interval_ms}ms, as the others do."),
            Err(error) => format!(
                "warning: chain {chain} settles every {first_ms}ms until `rules set \
                 --settlement-interval {interval_ms}ms`: {error}"
            ),
        });
    }
    Ok(())
}

pub async fn order(client: &Client, root: &Path, change: ShapeChange) -> Result<()> {
    let attempt = || client.admin().change_shape(change.clone());
    recorded(with_consent(client, root, AdminAction::ChangeShape(change.clone()), attempt).await?)
}

pub async fn order_validators(
    client: &Client,
    root: &Path,
    chain: ChainId,
    order: ValidatorOrder,
) -> Result<()> {
    let action = AdminAction::ChangeValidators(ChangeValidators { chain, order });
    let attempt = || client.admin().change_validators(chain, order);
    recorded(with_consent(client, root, action, attempt).await?)
}

pub fn recorded(result: Result<(), OperationError>) -> Result<()> {
    result.map_err(|error| match error {
        OperationError::NoOutcome(ItemError::Unanswered {
            may_have_executed: true, last, ..
        }) => {
            OutcomeUnknown(format!("the order may be recorded ({last}): repeat the command")).into()
        }
        OperationError::NotFinal { .. } => OutcomeUnknown(error.to_string()).into(),
        error => error.into(),
    })
}

/// Every user chain, ascending.
pub fn user_chains(client: &Client, shape: &ShapeView) -> Vec<(ChainId, ChainStatus)> {
    let first = client.genesis().chains.iter().filter(|chain| chain.kind == ChainKind::User);
    let added = shape.added.iter().map(|chain| (chain.id, chain.status));
    first.map(|chain| (chain.id, ChainStatus::Active)).chain(added).collect()
}

/// Polls while `unfinished` returns a line, and shows that from time to time.
pub async fn watch(mut unfinished: impl AsyncFnMut() -> Result<Option<String>>) -> Result<()> {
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
