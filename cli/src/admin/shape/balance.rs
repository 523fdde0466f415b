//! `chains balance`: measures the load, shows a plan that evens it out, and orders its moves.

mod measure;
mod plan;
#[cfg(test)]
mod plan_tests;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use clap::Args;
use serde_json::json;
use tributary_client::{ChainId, ChainStatus, Client, ShapeView, SlotRange, TimeMs, wall_clock};
use tributary_routing::RouteTable;

use self::measure::{Measurement, SEEN_SHARE_MIN, measure};
use self::plan::{Load, Problem};
use super::drains::{Drains, Wish};
use super::operator_orders::{Options, check_first_use, read, user_chains};
use super::{moves, placed_slots};
use crate::commands::word;
use crate::exit::tell;
use crate::output::{Format, Rows, print, print_line};
use crate::times::parse_duration;

/// With fewer outcomes in the period, a chain is ahead of the others by chance too often.
const OUTCOMES_MIN: f64 = 200.0;

#[derive(Debug, Args)]
pub struct BalanceArguments {
    /// How far to look back, at most 1h.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration)]
    over: Duration,
    /// A chain is hot if its load is more than this above the mean.
    #[arg(long, value_name = "PERCENT", default_value_t = 20)]
    #[arg(value_parser = clap::value_parser!(u16).range(5..=1_000))]
    tolerance: u16,
    /// A chain with fewer outcomes per second is never hot.
    #[arg(long, value_name = "RATE", default_value_t = 100)]
    idle_below: u32,
    #[command(flatten)]
    options: Options,
}

type Measurements = BTreeMap<ChainId, Measurement>;

pub async fn run(
    client: &Client,
    root: &Path,
    arguments: &BalanceArguments,
    format: Format,
) -> Result<()> {
    let BalanceArguments { over, options, .. } = arguments;
    let shape = read(client).await?;
    check_first_use(client).await?;
    // The HF chain's time counts too, in case this machine's clock is behind.
    let now = wall_clock().max(shape.time);
    let since = now.minus_ms(u64::try_from(over.as_millis())?);
    let measured = measure_chains(client, &shape.value, since).await?;
    // Slots may have moved during the measurement.
    let shape = read(client).await?.value;
    let mut drains = Drains::read(root);
    let problem = problem(client, &drains, &shape, &measured, arguments).await?;
    let ranges = problem.plan();
    let after = problem.table.with(&ranges)?;
    let show = || show(&problem, &measured, &ranges, &after, *over, format);
    let seen = check_seen(&problem, &measured);
    // Under `propose` the order ends as a proposal, which is then the only document on stdout.
    let will_order = seen.is_ok() && !ranges.is_empty() && !options.dry_run;
    let shows_after_order = will_order && format != Format::Table;
    if !shows_after_order {
        show()?;
    }
    seen?;
    conclusions(&problem, &after, ranges.is_empty()).iter().for_each(|line| tell(line));
    if ranges.is_empty() {
        return Ok(());
    }
    moves::check_no_aborted_group(&shape)?;
    moves::check_order(client, &shape, &ranges).await?;
    if options.dry_run {
        return moves::check_not_stuck(client, root, &shape, &ranges).await;
    }
    let changed = problem.table.misplaced(&ranges).flat_map(|(giver, slots)| [giver, slots.chain]);
    let wishes = changed.map(|chain| (chain, Wish::Keep)).collect();
    moves::order_moves(client, root, &shape, ranges.clone(), &mut drains, wishes, options).await?;
    if shows_after_order {
        show()?;
    }
    if !options.no_wait {
        moves::wait_until_moved(client, root, &ranges).await?;
        tell("The slots have moved.");
    }
    Ok(())
}

/// A chain without slots is measured too, because it may have had some during the period.
async fn measure_chains(client: &Client, shape: &ShapeView, since: TimeMs) -> Result<Measurements> {
    let mut measured = Measurements::new();
    for (chain, status) in user_chains(client, shape) {
        if status == ChainStatus::Active {
            let failed = || format!("cannot measure the load of chain {chain}");
            measured.insert(
                chain,
                measure(client, &shape.routes, chain, since).await.with_context(failed)?,
            );
        }
    }
    Ok(measured)
}

/// Also says what it leaves alone.
async fn problem(
    client: &Client,
    drains: &Drains,
    shape: &ShapeView,
    measured: &Measurements,
    arguments: &BalanceArguments,
) -> Result<Problem> {
    let table = moves::future_table(shape)?;
    let (owners, mut chains) = (table.user_chains(), Vec::new());
    for (chain, status) in user_chains(client, shape) {
        let objection = match status {
            ChainStatus::Active if !owners.contains(&chain) => {
                Some("it has no slots, or is giving all away".to_owned())
            }
            ChainStatus::Active if !measured.contains_key(&chain) => Some("it is new".to_owned()),
            // Only a note counts, because in the route table a plain move can look like a drain.
            ChainStatus::Active => (drains.wish(chain) == Some(Wish::Drain))
                .then(|| "its drain was aborted".to_owned()),
            status => Some(format!("it is {}", word(status))),
        };
        match objection {
            Some(reason) => tell(&format!("Chain {chain} is left alone, because {reason}.")),
            None => chains.push(chain),
        }
    }
    for open in &shape.moves {
        tell(&format!("Move {} is under way, and counts as finished.", open.number));
    }
    let (seconds, mut load) = (arguments.over.as_secs_f64(), Load::none());
    measured.iter().for_each(|(chain, it)| it.add_to(&mut load, *chain, seconds));
    Ok(Problem {
        table,
        load,
        chains,
        moving: shape.moves.iter().flat_map(|open| open.ranges.clone()).collect(),
        rules: placed_slots::binding_rules(client).await?.into_values().collect(),
        tolerance: f64::from(arguments.tolerance) / 100.0,
        idle_below: f64::from(arguments.idle_below).max(OUTCOMES_MIN / seconds),
    })
}

fn hot_chains(problem: &Problem, table: &RouteTable) -> Vec<ChainId> {
    let (threshold, chains) = (problem.threshold(), problem.chains.iter().copied());
    chains.filter(|chain| problem.load.of_chain(table, *chain) > threshold).collect()
}

fn check_seen(problem: &Problem, measured: &Measurements) -> Result<()> {
    let hot = hot_chains(problem, &problem.table);
    match measured.iter().find(|(chain, it)| hot.contains(chain) && !it.tells_slots()) {
        Some((chain, measurement)) => bail!(
            "chain {chain} is hot, but the counted payments are only {:.0} % of its load, and a plan \
             needs {:.0} %. Nothing was ordered. The rest are operations and retries, and with nodes \
             or routers up to release 0.3 arriving transfers and other institutions' payments. \
             `chains split {chain} --into CHAIN` moves slots by their number",
            (measurement.seen_share() * 100.0).floor(),
            SEEN_SHARE_MIN * 100.0
        ),
        None => Ok(()),
    }
}

/// Why nothing moves, or why a chain stays hot.
fn conclusions(problem: &Problem, after: &RouteTable, is_empty: bool) -> Vec<String> {
    let (hot, mut lines) = (hot_chains(problem, after), Vec::new());
    if is_empty && hot.is_empty() {
        let is_idle = |it: &ChainId| problem.load.of_chain(after, *it) <= problem.idle_below;
        lines.push(match problem.chains.iter().all(is_idle) {
            true => format!(
                "Nothing needs to move: the chains are nearly idle, with at most {:.1} outcomes per \
                 second each.",
                problem.idle_below
            ),
            false => format!(
                "Nothing needs to move: no chain is more than {:.0} % above the mean.",
                problem.tolerance * 100.0
            ),
        });
    }
    for chain in hot {
        let slots = problem.hot_slots().into_iter().filter(|it| after.owns(chain, it.0));
        lines.push(match slots.max_by(|one, other| one.1.total_cmp(&other.1)) {
            Some((slot, load)) => format!(
                "Chain {chain} stays hot: slot {slot} alone has {load:.1} outcomes per second, more \
                 than the mean of the chains. A slot cannot be divided."
            ),
            None => format!(
                "Chain {chain} stays hot: its busy slots would overload another chain, are kept by \
                 placement rules or moves under way, or need more ranges than one plan may add."
            ),
        });
    }
    lines
}

/// CSV has only the chains.
fn show(
    problem: &Problem,
    measured: &Measurements,
    ranges: &[SlotRange],
    after: &RouteTable,
    over: Duration,
    format: Format,
) -> Result<()> {
    let rounded = |number: f64| (number * 100.0).round() / 100.0;
    let mut rows = Rows::new(&["chain", "measured", "seen_percent", "before", "after"])
        .titled(&[("seen_percent", "seen %")]);
    let mut chains = Vec::new();
    for (&chain, it) in measured {
        let (load, seen) = (it.outcomes / over.as_secs_f64(), it.seen_share() * 100.0);
        let [before, after] = [&problem.table, after].map(|it| problem.load.of_chain(it, chain));
        let numbers = [load, seen, before, after].map(|number| format!("{number:.1}"));
        rows.push([chain.to_string()].into_iter().chain(numbers).collect());
        chains.push(json!({
            "chain": chain, "measured": rounded(load), "seen_percent": rounded(seen),
            "before": rounded(before), "after": rounded(after), "events_read": it.events_read,
            "is_sample": it.is_sample, "takes_part": problem.chains.contains(&chain),
        }));
    }
    let (seconds, events) = (over.as_secs_f64(), measured.values().map(|it| it.events_read));
    let source = if measured.values().any(|it| it.is_sample) { "a sample of" } else { "all" };
    tell(&format!(
        "Loads are outcomes per second in the last {seconds} s. They are divided among the slots by \
         {source} the counted payments ({} events).",
        events.sum::<usize>()
    ));
    let (move_rows, moves) = moves::plan_rows(&problem.table, ranges);
    let hot = hot_chains(problem, after);
    let slots = problem.hot_slots().into_iter().filter(|it| hot.contains(&after.chain_of(it.0)));
    let slots: Vec<_> =
        slots.map(|it| json!({ "slot": it.0.get(), "load": rounded(it.1) })).collect();
    let document = json!({
        "seconds": seconds, "mean": rounded(problem.mean()), "chains": chains, "moves": moves,
        "hot_chains": hot, "hot_slots": slots,
    });
    print(format, &rows, &document)?;
    if format == Format::Table && !ranges.is_empty() {
        print_line!("")?;
        print(format, &move_rows, &moves)?;
    }
    Ok(())
}
