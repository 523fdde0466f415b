//! `chains split`, `move`, `drain` and `slots`.
//!
//! A plan starts from the table as it will be after the moves under way. So a repeated command orders
//! nothing new, and only waits.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};
use tributary_client::{
    ChainId, ChainStatus, Client, ClockOffset, Move, MoveSlots, ShapeChange, ShapeView, Slot,
    SlotRange, wall_clock,
};
use tributary_reports::progress;
use tributary_routing::{RouteTable, plan};

use super::drains::{Drains, Wish, emptied};
use super::operator_orders::{
    Options, check_first_use, give_usual_interval, order, read, upgrade_added_chains, user_chains,
    watch,
};
use super::placed_slots;
use super::stuck::{Stuck, why_frozen, why_never};
use crate::commands::word;
use crate::connect::CLOCK_OFFSET_MAX;
use crate::exit::tell;
use crate::output::{Format, Rows, print};

/// A frozen channel may keep a move from any attempt, so a waiting command looks for one this often.
const FROZEN_LOOK_INTERVAL: Duration = Duration::from_secs(30);

pub enum Wanted {
    Share(ChainId),
    Split { chain: ChainId, into: ChainId },
    Slots { slots: Vec<(Slot, Slot)>, to: ChainId },
    Drain { chain: ChainId, into: Vec<ChainId> },
}

impl Wanted {
    /// The chain that the command is about, and the further ones that it names.
    fn chains(&self) -> (ChainId, &[ChainId]) {
        match self {
            Self::Share(chain) | Self::Slots { to: chain, .. } => (*chain, &[]),
            Self::Split { chain, into } => (*into, std::slice::from_ref(chain)),
            Self::Drain { chain, into } => (*chain, into),
        }
    }

    /// What must be ordered besides the moves under way.
    pub async fn plan(
        &self,
        client: &Client,
        shape: &ShapeView,
        drains: &Drains,
    ) -> Result<Vec<SlotRange>> {
        check_no_aborted_group(shape)?;
        let (first, future) = (&client.genesis().routes, future_table(shape)?);
        let numbered = placed_slots::binding_rules(client).await?;
        let rules: Vec<_> = numbered.values().cloned().collect();
        let share = |givers: &[ChainId], receiver: ChainId| {
            let ranges = plan::share_under(&future, &rules, givers, receiver);
            if ranges != plan::share(&future, givers, receiver) {
                tell(
                    "The slots of placement rules stay on their chains. `placement list` shows them, \
                     and `chains move` can move them.",
                );
            }
            ranges
        };
        let mut remarks = Vec::new();
        let ranges = match self {
            Self::Share(chain) => share(&future.user_chains(), *chain),
            Self::Split { chain, into } => share(&[*chain], *into),
            Self::Slots { slots, to } => {
                let ranges =
                    slots.iter().map(|&(first, last)| SlotRange { first, last, chain: *to });
                let slots: BTreeSet<_> = ranges.flat_map(SlotRange::slots).collect();
                let others = slots.into_iter().filter(|slot| !future.owns(*to, *slot));
                SlotRange::join(others.map(|slot| (slot, *to)))
            }
            Self::Drain { chain, into } => {
                let receivers;
                (receivers, remarks) = match into.is_empty() {
                    true => default_receivers(*chain, first, &future, drains),
                    false => (into.clone(), Vec::new()),
                };
                plan::drain_under(&future, &rules, *chain, &receivers)
                    .context("no other chain has slots: name one by --into")?
            }
        };
        let is_contrary = |it: &&Move| it.contradicts(&ranges) || self.is_diverted_by(shape, it);
        if let Some(Move { number, .. }) = shape.moves.iter().find(is_contrary) {
            bail!(
                "move {number} takes some of these slots elsewhere: wait for it, or run \
                 `operations abort {number}`"
            );
        }
        if !ranges.is_empty() {
            remarks.extend(placed_slots::warnings(&numbered, &ranges));
            remarks.iter().for_each(|remark| tell(remark));
        }
        Ok(ranges)
    }

    /// The chains that this order shows to be wanted: those that the operator names as receivers, and
    /// those that give single slots outside a drain.
    fn wishes(
        &self,
        now: &RouteTable,
        ranges: &[SlotRange],
        drains: &Drains,
    ) -> Vec<(ChainId, Wish)> {
        let kept = match self {
            Self::Share(chain) | Self::Split { into: chain, .. } => vec![*chain],
            Self::Drain { into, .. } => into.clone(),
            Self::Slots { to, .. } => {
                let givers = now.misplaced(ranges).map(|(giver, _)| giver);
                givers.filter(|giver| drains.wish(*giver).is_none()).chain([*to]).collect()
            }
        };
        kept.into_iter().map(|chain| (chain, Wish::Keep)).collect()
    }

    /// Whether a move takes slots of a drained chain to one that the drain does not name.
    fn is_diverted_by(&self, shape: &ShapeView, open: &Move) -> bool {
        let Self::Drain { chain, into } = self else { return false };
        let mut rest = shape.routes.misplaced(&open.ranges);
        !into.is_empty() && rest.any(|(from, slots)| from == *chain && !into.contains(&slots.chain))
    }
}

/// The other chains that have slots, without those that were being drained, unless all were. Also
/// returns what the operator should know of that choice.
fn default_receivers(
    giver: ChainId,
    first: &RouteTable,
    future: &RouteTable,
    drains: &Drains,
) -> (Vec<ChainId>, Vec<String>) {
    let mut others = future.user_chains();
    others.retain(|chain| *chain != giver);
    let objection = |chain: &ChainId| Some((*chain, drains.objection(first, future, *chain)?));
    let avoided: Vec<_> = others.iter().filter_map(objection).collect();
    let has_choice = avoided.len() < others.len();
    others.retain(|chain| !has_choice || avoided.iter().all(|it| it.0 != *chain));
    let remark = |(chain, reason): (ChainId, &str)| match has_choice {
        true => format!("Chain {chain} gets no slots, because {reason}. --into can name it."),
        false => format!(
            "warning: no other chain that stays has slots, so chain {chain} takes them although \
             {reason}. --into can name a chain without slots, and `chains add` adds one."
        ),
    };
    (others, avoided.into_iter().map(remark).collect())
}

pub async fn run(
    client: &Client,
    root: &Path,
    wanted: &Wanted,
    options: &Options,
    format: Format,
) -> Result<()> {
    let shape = read(client).await?.value;
    let (chain, others) = wanted.chains();
    ensure!(!others.contains(&chain), "chain {chain} cannot give slots to itself");
    for id in others.iter().chain([&chain]) {
        match user_chains(client, &shape).into_iter().find(|known| known.0 == *id) {
            Some((_, ChainStatus::Active)) => {}
            Some((_, status)) => bail!("chain {id} is {}, not active", word(status)),
            None => bail!("there is no user chain {id}: `chains add` adds one"),
        }
    }
    check_first_use(client).await?;
    let mut drains = Drains::read(root);
    let ranges = wanted.plan(client, &shape, &drains).await?;
    check_order(client, &shape, &ranges).await?;
    let future = future_table(&shape)?.with(&ranges)?;
    let changes = shape.routes.misplaced(future.user_ranges());
    let own = changes.filter(|(from, slots)| [*from, slots.chain].contains(&chain));
    let awaited: Vec<_> = own.map(|(_, slots)| slots).collect();
    if options.dry_run {
        return show_plan(client, root, &shape, &ranges, format).await;
    }
    if ranges.is_empty() {
        tell("No further slots need to move.");
    } else {
        let wishes = wanted.wishes(&shape.routes, &ranges, &drains);
        order_moves(client, root, &shape, ranges, &mut drains, wishes, options).await?;
    }
    if !options.no_wait {
        wait_until_moved(client, root, &awaited).await?;
        if matches!(wanted, Wanted::Drain { .. }) {
            wait_until_empty(client, chain).await?;
        }
    }
    show_slots(client, format).await
}

pub fn check_no_aborted_group(shape: &ShapeView) -> Result<()> {
    ensure!(
        shape.step.is_none_or(|step| shape.moves.iter().any(|it| it.number == step.order)),
        "the last group of an aborted move is on its way: see `operations list`, then repeat"
    );
    Ok(())
}

/// Fails if a clock or a frozen channel rules these moves out.
pub async fn check_order(client: &Client, shape: &ShapeView, ranges: &[SlotRange]) -> Result<()> {
    check_clocks(client, ranges).await?;
    match why_frozen(client, shape, ranges).await? {
        Some(reason) => bail!("this order would not finish.\n{reason}"),
        None => Ok(()),
    }
}

/// Records the order, and notes `wishes` and the chains that it empties.
pub async fn order_moves(
    client: &Client,
    root: &Path,
    shape: &ShapeView,
    ranges: Vec<SlotRange>,
    drains: &mut Drains,
    wishes: Vec<(ChainId, Wish)>,
    options: &Options,
) -> Result<()> {
    if let Some(reasons) = Stuck::find(client, root, shape, &ranges).await?.reasons() {
        tell(&format!("warning: only the other slots will move.\n{reasons}"));
    }
    let receivers: Vec<_> = ranges.iter().map(|range| range.chain).collect();
    let givers = shape.routes.misplaced(&ranges).map(|(giver, _)| giver);
    let involved: Vec<_> = givers.chain(receivers.clone()).collect();
    upgrade_added_chains(client, root, &involved, &receivers).await?;
    give_usual_interval(client, &receivers).await?;
    // Before the order, whose outcome may stay unknown.
    drains.note(wishes);
    drains.note(emptied(&shape.routes, &future_table(shape)?.with(&ranges)?));
    let accounts_per_second = options.rate;
    order(client, root, ShapeChange::MoveSlots(MoveSlots { ranges, accounts_per_second })).await
}

/// A receiver whose block time is ahead would refuse the payments of the moved accounts as expired, and
/// moving them back would not help. Times behind tell nothing: an idle chain makes no blocks.
async fn check_clocks(client: &Client, ranges: &[SlotRange]) -> Result<()> {
    let is_asked =
        |chain| chain == client.genesis().hf_chain() || ranges.iter().any(|to| to.chain == chain);
    let times: Vec<_> =
        client.admin().rules_where(is_asked).await?.iter().map(|it| (it.chain, it.time)).collect();
    // The HF chain's time counts too, in case this machine's clock is behind.
    let of_hf = times.iter().filter(|it| it.0 == client.genesis().hf_chain());
    let now = of_hf.fold(wall_clock(), |now, it| now.max(it.1));
    for (chain, time) in times.into_iter().filter(|it| ranges.iter().any(|to| to.chain == it.0)) {
        let offset = ClockOffset::between(time, now);
        ensure!(
            !offset.is_ahead || offset.distance <= CLOCK_OFFSET_MAX,
            "the time of chain {chain} is {offset} this machine's, so it would refuse payments: set \
             the clocks of its machines, then wait that long or use another chain"
        );
    }
    Ok(())
}

pub async fn wait_until_moved(client: &Client, root: &Path, awaited: &[SlotRange]) -> Result<()> {
    // An obstacle from before this command may be gone by the next attempt.
    let (mut rest, mut last_attempt, mut failure) = (Vec::new(), None, None);
    let (mut declines, mut looked_at) = (0, Instant::now());
    watch(async || {
        let shape = read(client).await?.value;
        rest = shape.routes.misplaced(awaited).map(|(_, slots)| slots).collect();
        let is_awaited = |slots: &SlotRange| rest.iter().any(|it| it.within(*slots).is_some());
        let open = shape.moves.iter().find(|open| open.ranges.iter().any(is_awaited));
        let Some(open) = open else { return Ok(None) };
        let reasons =
            if last_attempt.replace(open.not_before).is_some_and(|it| it != open.not_before) {
                declines = if open.obstacle.is_some() { declines + 1 } else { 0 };
                why_never(client, root, &shape, open, &rest, declines).await
            } else if looked_at.elapsed() >= FROZEN_LOOK_INTERVAL {
                looked_at = Instant::now();
                why_frozen(client, &shape, &rest).await
            } else {
                Ok(None)
            };
        match reasons {
            Ok(reasons) => failure = reasons.map(|it| (open.number, it)),
            // A chain that is away for a moment must not end the command.
            Err(error) => tell(&format!("warning: cannot tell why it waits: {error:#}")),
        }
        Ok(failure.is_none().then(|| progress::of_move(&shape, open).to_string()))
    })
    .await?;
    if let Some((number, reasons)) = failure {
        bail!(
            "move {number} cannot finish.\n{reasons}\nThe order stands, and goes on once that is \
             mended. `operations abort {number}` ends it"
        );
    }
    ensure!(rest.is_empty(), "the move was aborted: `chains slots` shows where the slots are");
    Ok(())
}

async fn wait_until_empty(client: &Client, chain: ChainId) -> Result<()> {
    watch(async || {
        let shape = read(client).await?.value;
        let (owners, chains) = (future_table(&shape)?.user_chains(), user_chains(client, &shape));
        // A chain that was given up may never have acknowledged a greeting.
        let is_cancelled = |peer| chains.contains(&(peer, ChainStatus::Cancelled));
        ensure!(!owners.contains(&chain), "another order gives slots to chain {chain}");
        let books = client.admin().books_of(chain).await?;
        let is_empty = books.assets.iter().all(|it| it.users.is_zero() && it.proxies.is_zero())
            && books.channels.iter().all(|it| it.sent == it.acknowledged || is_cancelled(it.peer));
        Ok((!is_empty).then(|| format!("Chain {chain} still has money or messages to send.")))
    })
    .await?;
    tell(&format!(
        "Chain {chain} has no accounts and no money. Only it can answer for the payments that it \
         executed, so it goes on running. To switch its machines off, move each validator to a node \
         that stays: `validators replace N --chain {chain}` says when that is safe."
    ));
    Ok(())
}

pub fn future_table(shape: &ShapeView) -> Result<RouteTable> {
    let ordered: Vec<_> = shape.moves.iter().flat_map(|open| open.ranges.clone()).collect();
    Ok(shape.routes.with(&ordered)?)
}

/// Fails after the plan if some of its slots cannot move.
pub async fn show_plan(
    client: &Client,
    root: &Path,
    shape: &ShapeView,
    ranges: &[SlotRange],
    format: Format,
) -> Result<()> {
    let (rows, documents) = plan_rows(&shape.routes, ranges);
    print(format, &rows, &documents)?;
    check_not_stuck(client, root, shape, ranges).await
}

pub fn plan_rows(table: &RouteTable, ranges: &[SlotRange]) -> (Rows, Vec<Value>) {
    let (mut rows, mut documents) = (Rows::new(&["slots", "count", "from", "to"]), Vec::new());
    for (from, slots) in table.misplaced(ranges) {
        let (text, count, to) = (slots.to_string(), slots.count(), slots.chain);
        documents.push(json!({ "slots": text, "count": count, "from": from, "to": to }));
        rows.push(vec![text, count.to_string(), from.to_string(), to.to_string()]);
    }
    (rows, documents)
}

pub async fn check_not_stuck(
    client: &Client,
    root: &Path,
    shape: &ShapeView,
    ranges: &[SlotRange],
) -> Result<()> {
    match Stuck::find(client, root, shape, ranges).await?.reasons() {
        Some(reasons) => bail!("this order would not finish.\n{reasons}"),
        None => Ok(()),
    }
}

pub async fn show_slots(client: &Client, format: Format) -> Result<()> {
    let shape = read(client).await?.value;
    let (mut rows, mut documents) = (Rows::new(&["chain", "status", "count", "slots"]), Vec::new());
    for (chain, status) in user_chains(client, &shape) {
        let own = shape.routes.user_ranges().iter().filter(|range| range.chain == chain);
        let count: u32 = own.clone().map(|range| range.count()).sum();
        let slots: Vec<_> = own.map(SlotRange::to_string).collect();
        rows.push(vec![chain.to_string(), word(status), count.to_string(), slots.join(",")]);
        documents.push(json!({ "chain": chain, "status": status, "count": count, "slots": slots }));
    }
    print(format, &rows, &documents)
}

pub fn parse_slots(text: &str) -> Result<(Slot, Slot), String> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let slot = |text: &str| text.trim().parse().ok().and_then(Slot::new);
    let range = slot(first).zip(slot(last)).filter(|(first, last)| first <= last);
    range.ok_or_else(|| "expected a slot or an ascending range within 0-16383".to_owned())
}
