//! `rules`: shows the rules of every chain, upgrades them, and sets their limits.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, ensure};
use clap::{Args, Subcommand};
use serde_json::json;
use tributary_client::{
    AdminAction, AskError, Client, OperationError, RULES_MAX, RulesChanged, RulesError, SetRules,
    TermLimits, UnreadyReplica,
};
use tributary_ledger::rules_version::RULES_OF_THIRD_RELEASE;
use tributary_service::Topology;
use tributary_types::{ChainId, millis};

use crate::cluster::layout::Layout;
use crate::exit::{OutcomeUnknown, tell};
use crate::features::charter::consent::{is_unauthorized, pass_alone};
use crate::output::{Extended, Format, Rows, cells, print};
use crate::times::{parse_key_period, parse_period, parse_settlement_interval, period_text};

/// How long an upgrade waits for replicas that do not answer.
const REPLICAS_WAIT: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_millis(100);
const COLUMNS: &[&str] = &[
    "chain",
    "version",
    "since",
    "keys",
    "keys_max",
    "key_period_max",
    "holds",
    "holds_max",
    "hold_period_max",
    "refunded",
    "refunded_max",
    "refund_period",
    "settlement_interval",
];
const TOO_OLD: &str = "a router or node is too old for this: upgrade the programs first";
const OLD_READERS: &str = "Observers that execute blocks, their warehouses and backup processes are \
    not checked. Those of an earlier release stop at this upgrade, until you upgrade them.";

#[derive(Debug, Subcommand)]
pub enum RulesCommand {
    /// Show the protocol version on every chain, its limits, and how much of them is used.
    Show,
    /// Switch every chain to the newest protocol version while payments go on. There is no way back.
    ///
    /// It refuses until every replica answers and knows the version. If it is interrupted, repeat it.
    /// Upgrade observers and backup processes first: older ones stop, and so do their warehouses.
    Upgrade {
        /// Check everything, and change nothing.
        #[arg(long)]
        dry_run: bool,
        /// Leave out a user chain that is down or lost. It keeps its rules. Can be repeated.
        #[arg(long, value_name = "CHAIN")]
        skip_chain: Vec<u16>,
    },
    /// Change the limits or the settlement interval on every chain. Counts are per institution and chain.
    Set(LimitArguments),
}

#[derive(Debug, Args)]
#[group(required = true)]
pub struct LimitArguments {
    /// Most keys.
    #[arg(long, value_name = "N")]
    keys_max: Option<u64>,
    /// The longest that a caller can have a key kept, such as 400d.
    #[arg(long, value_name = "PERIOD", value_parser = parse_key_period)]
    key_period_max: Option<Duration>,
    /// Most open holds.
    #[arg(long, value_name = "N")]
    holds_max: Option<u64>,
    /// The longest hold.
    #[arg(long, value_name = "PERIOD", value_parser = parse_period)]
    hold_period_max: Option<Duration>,
    /// Most payments with refunds within the refund period.
    #[arg(long, value_name = "N")]
    refunded_max: Option<u64>,
    /// How long a payment can be refunded. Payments that were once too old stay so.
    #[arg(long, value_name = "PERIOD", value_parser = parse_period)]
    refund_period: Option<Duration>,
    /// How often chains settle, from 1ms to 30s. It needs protocol version 9.
    #[arg(long, value_name = "DURATION", value_parser = parse_settlement_interval)]
    settlement_interval: Option<u64>,
}

pub async fn run(
    client: &Client,
    root: &Path,
    command: RulesCommand,
    format: Format,
) -> Result<()> {
    let skipped: Vec<_> = match &command {
        RulesCommand::Upgrade { skip_chain, .. } => {
            skip_chain.iter().copied().map(ChainId::new).collect()
        }
        _ => Vec::new(),
    };
    let given = match command {
        RulesCommand::Show => return show(client, root, &[], &[], format).await,
        RulesCommand::Upgrade { dry_run: true, .. } => {
            dry_run(client, root, &skipped).await?;
            return show(client, root, &[], &skipped, format).await;
        }
        RulesCommand::Upgrade { dry_run: false, .. } => None,
        RulesCommand::Set(given) => Some(given),
    };
    let plan = async || {
        let orders = match &given {
            Some(given) => client.admin().orders_for_limits(|limits| given.apply(limits)).await,
            None => plan_upgrade(client, &skipped).await,
        };
        orders.map_err(|error| explain(error, root))
    };
    let interval = given.as_ref().and_then(|it| it.settlement_interval);
    if let Some(interval_ms) = interval {
        // Under older rules this fails, before any limit has changed.
        client.admin().orders_for_settlement(interval_ms).await.map_err(|it| explain(it, root))?;
    }
    let orders = plan().await?;
    if given.is_none() && !orders.is_empty() {
        tell(OLD_READERS);
    }
    let mut changed = client.admin().order_rules(&orders).await;
    if let Err(RulesError::Operation(chain, error)) = &changed
        && is_unauthorized(error)
    {
        check_charter_arrived(client, *chain).await?;
        let rest = plan().await?;
        if pass_alone(client, root, rest.iter().copied().map(AdminAction::SetRules).collect())
            .await?
        {
            changed = client.admin().order_rules(&rest).await;
        }
    }
    let mut changed = changed.map_err(|error| explain(error, root))?;
    if let Some(interval_ms) = interval {
        changed.extend(set_interval(client, root, interval_ms).await?);
    }
    for RulesChanged { id, outcome, .. } in &changed {
        let height = outcome.receipt.first().unwrap_or(outcome.position).height();
        tell(&format!("Chain {} changed after block {height}, by operation {id}.", outcome.chain));
    }
    if changed.is_empty() {
        let other = if skipped.is_empty() { "" } else { " other" };
        tell(&format!("Every{other} chain has these rules already."));
    }
    for chain in &skipped {
        tell(&format!("Chain {chain} keeps its rules. If it returns, run this again."));
    }
    show(client, root, &changed, &skipped, format).await
}

/// A chain that froze its channel on the charter's notice takes no ballot.
async fn check_charter_arrived(client: &Client, chain: ChainId) -> Result<()> {
    let (admin, hf_chain) = (client.admin(), client.genesis().hf_chain());
    let mut voting = admin.rules_where(|it| it == chain || it == hf_chain).await?;
    voting.retain(|it| it.value.version >= RULES_OF_THIRD_RELEASE);
    let is_behind = !voting.is_empty() && voting.iter().all(|it| it.chain != chain);
    ensure!(
        !is_behind || admin.charter(hf_chain).await?.is_none(),
        "chain {chain} has not received the charter: the former operator must run `rules upgrade`"
    );
    Ok(())
}

/// Repeats `ask` while replicas are silent: a router connects to one a moment after both are ready.
async fn plan_upgrade(client: &Client, skipped: &[ChainId]) -> Result<Vec<SetRules>, RulesError> {
    let ask = || client.admin().orders_for_upgrade_without(skipped);
    let deadline = Instant::now() + REPLICAS_WAIT;
    let mut answer = ask().await;
    if is_silent(&answer) {
        tell(&format!("Waiting up to {REPLICAS_WAIT:?} for replicas that do not answer."));
    }
    while is_silent(&answer) && Instant::now() < deadline {
        tokio::time::sleep(POLL).await;
        answer = ask().await;
    }
    if let Err(RulesError::Unready(all)) = &answer
        && all.iter().all(|it| it.knows.is_none() && it.chain != client.genesis().hf_chain())
    {
        tell("If a whole user chain is lost, `--skip-chain CHAIN` upgrades the others.");
    }
    answer
}

fn is_silent<T>(answer: &Result<T, RulesError>) -> bool {
    matches!(answer, Err(RulesError::Unready(all)) if all.iter().all(|it| it.knows.is_none()))
}

async fn dry_run(client: &Client, root: &Path, skipped: &[ChainId]) -> Result<()> {
    let old = plan_upgrade(client, skipped).await.map_err(|error| explain(error, root))?.len();
    let institutions = client.institutions().await?;
    // Under a charter no institution with a key is an operator.
    let mut operators =
        institutions.iter().filter(|it| it.operator && !it.keys.is_empty()).peekable();
    let may_order = operators.peek().is_none() || operators.any(|it| it.id == client.institution());
    ensure!(may_order, "only an operating institution can change the rules");
    tell(&format!(
        "Every replica knows version {RULES_MAX}. Chains that would switch: {old} in all."
    ));
    if old > 0 {
        tell(OLD_READERS);
    }
    Ok(())
}

pub fn explain(error: RulesError, root: &Path) -> anyhow::Error {
    match error {
        RulesError::Unready(replicas) => {
            // A front-end may have no topology. Then the replicas have numbers only.
            let topology = Topology::load(&Layout::new(root).topology()).ok();
            let line = |it: &UnreadyReplica| {
                let node = topology.as_ref().and_then(|all| all.node_of(it.chain, it.validator));
                node.map_or(format!("\n  {it}"), |node| format!("\n  {}: {it}", node.name))
            };
            let lines: String = replicas.iter().map(line).collect();
            anyhow!(
                "nothing is changed: every replica must run and know version {RULES_MAX}{lines}"
            )
        }
        RulesError::Ask(error @ AskError::Refused(_)) => anyhow!(error).context(TOO_OLD),
        RulesError::Ask(error) => error.into(),
        RulesError::NotSkippable(_) => error.into(),
        RulesError::Operation(_, OperationError::NotFinal { .. }) => {
            OutcomeUnknown(error.to_string()).into()
        }
        error => anyhow!(error).context("`rules show` tells which chains have changed"),
    }
}

async fn set_interval(client: &Client, root: &Path, interval_ms: u64) -> Result<Vec<RulesChanged>> {
    let plan = async || {
        client.admin().orders_for_settlement(interval_ms).await.map_err(|it| explain(it, root))
    };
    let mut changed = client.admin().order_settlement(&plan().await?).await;
    if matches!(&changed, Err(RulesError::Operation(_, error)) if is_unauthorized(error)) {
        let rest = plan().await?;
        let actions = rest.iter().copied().map(AdminAction::SetSettlement).collect();
        if pass_alone(client, root, actions).await? {
            changed = client.admin().order_settlement(&rest).await;
        }
    }
    changed.map_err(|error| explain(error, root))
}

async fn show(
    client: &Client,
    root: &Path,
    changed: &[RulesChanged],
    skipped: &[ChainId],
    format: Format,
) -> Result<()> {
    let (mut rows, mut documents) = (Rows::new(COLUMNS), Vec::new());
    let all = client.admin().rules_where(|it| !skipped.contains(&it)).await;
    for found in all.map_err(|error| explain(error.into(), root))? {
        let (rules, limits) = (found.value, found.value.limits);
        let interval_ms = client.admin().settlement_interval_ms(found.chain).await?;
        rows.push(cells![
            found.chain.to_string(),
            rules.version.to_string(),
            rules.since.to_string(),
            rules.keys.to_string(),
            limits.map(|it| it.keys_max.to_string()),
            limits.map(|it| period_text(it.key_ms_max)),
            rules.holds.to_string(),
            limits.map(|it| it.holds_max.to_string()),
            limits.map(|it| period_text(it.hold_ms_max)),
            rules.refunded.to_string(),
            limits.map(|it| it.refunded_max.to_string()),
            limits.map(|it| period_text(it.refund_period_ms)),
            period_text(interval_ms),
        ]);
        let operation = changed.iter().find(|it| it.outcome.chain == found.chain).map(|it| it.id);
        let more = json!({
            "chain": found.chain, "operation": operation, "settlement_interval_ms": interval_ms,
        });
        documents.push(Extended { first: rules, more });
    }
    print(format, &rows, &documents)
}

impl LimitArguments {
    fn apply(&self, limits: &mut TermLimits) {
        for (given, limit) in [
            (self.keys_max, &mut limits.keys_max),
            (self.key_period_max.map(millis), &mut limits.key_ms_max),
            (self.holds_max, &mut limits.holds_max),
            (self.hold_period_max.map(millis), &mut limits.hold_ms_max),
            (self.refunded_max, &mut limits.refunded_max),
            (self.refund_period.map(millis), &mut limits.refund_period_ms),
        ] {
            *limit = given.unwrap_or(*limit);
        }
    }
}
