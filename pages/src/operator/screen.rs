//! The operator's screen as tables, for the page and for the terminal.

use std::collections::BTreeMap;

use maud::html;
use tributary_client::{ChainId, TimeMs};
use tributary_reports::progress::Progress;
use tributary_reports::status::findings::{Finding, Level};
use tributary_reports::status::forecasts::first_end;
use tributary_reports::status::values::{bytes, fullest_disk};
use tributary_reports::status::view::{ChainView, State};

use super::history::{History, Point};
use super::sample::Sample;
use crate::cell::{self, Cell, Tone};
use crate::table::Table;
use crate::visit::capital;

/// With many chains, the channels that wait longest are shown.
const CHANNELS_MAX: usize = 24;
const RECENT_STEP_MS: u64 = 5_000;
const RECENT_BARS: u64 = 60;

pub struct Screen {
    pub size: String,
    pub health: Cell,
    pub rate: Cell,
    /// The median and the 99th percentile.
    pub latencies: [Cell; 2],
    pub recent: Vec<(TimeMs, Option<Point>)>,
    pub problems: Table,
    pub chains: Table,
    pub operations: Table,
    pub channels: Table,
    pub processes: Table,
}

impl Screen {
    pub fn of(sample: &Sample, history: &History, may_abort: bool) -> Self {
        let chains = &sample.view.chains;
        let replicas: usize = chains.iter().map(|chain| chain.replicas.len()).sum();
        let mut problems = Table::new("Problems", &["Since", "~Level", "What, and what to do"]);
        for problem in &history.open {
            problems.push([
                cell::time(problem.since),
                level(problem.finding.level),
                advice(&problem.finding),
            ]);
        }
        let worst = history.open.iter().map(|problem| problem.finding.level).min();
        let (latencies, end) = (history.recent_latencies(), step_end(sample.time, RECENT_STEP_MS));
        let rates = history.recent_rates();
        Self {
            size: format!(
                "{} · {}",
                cell::count(chains.len() as u64, "chain"),
                cell::count(replicas as u64, "replica")
            ),
            health: match worst {
                None => cell::state(Tone::Good, "all well"),
                Some(worst) => {
                    cell::state(tone(worst), cell::count(history.open.len() as u64, "problem"))
                }
            },
            rate: cell::or_none(rates.values().copied().reduce(|sum, more| sum + more), cell::rate),
            latencies: [0.5, 0.99]
                .map(|share| cell::or_none(latencies.at_most_ms(share), cell::bound)),
            recent: history.bars(end, RECENT_STEP_MS, RECENT_BARS),
            problems,
            chains: self::chains(sample, &rates),
            operations: operations(&sample.operations, may_abort),
            channels: channels(sample),
            processes: processes(sample),
        }
    }
}

/// Steps begin at round times, so that bars keep their height.
pub fn step_end(time: TimeMs, step_ms: u64) -> TimeMs {
    TimeMs::new((time.get() + 1).next_multiple_of(step_ms))
}

pub fn level(level: Level) -> Cell {
    cell::state(tone(level), tributary_reports::word(level))
}

const fn tone(level: Level) -> Tone {
    match level {
        Level::Error => Tone::Bad,
        Level::Warning => Tone::Waiting,
    }
}

fn advice(finding: &Finding) -> Cell {
    // A process's name keeps its small letter.
    let is_name = finding.subject.starts_with("own ")
        || finding.text.starts_with(finding.subject.rsplit(' ').next().unwrap_or_default());
    let text = if is_name { finding.text.clone() } else { capital(&finding.text) };
    let command = finding.command.as_deref().or(finding.cure.map(|_| "tributary status"));
    let shown = html! { span.prose { (text) @if let Some(command) = command { " " (cell::command(command)) } } };
    Cell::new(command.iter().fold(text, |text, command| format!("{text} `{command}`")), shown)
}

fn chains(sample: &Sample, rates: &BTreeMap<ChainId, f64>) -> Table {
    let columns = [
        "Chain",
        "~Has",
        "State",
        "Leader",
        "~>Height",
        "~>Lag",
        "~>Per second",
        "~Share",
        ">Ready",
        if sample.view.has_bft() { "~>Engine" } else { "!Engine" },
    ];
    let mut table = Table::new("Chains", &columns);
    let all: f64 = rates.values().sum();
    for view in &sample.view.chains {
        let (chain, rate) = (view.chain, rates.get(&view.chain).copied());
        let ready = view.voters().filter(|replica| replica.is_ready()).count();
        table.push([
            cell::chain(chain),
            cell::text(if chain == sample.hf_chain { "merchants" } else { "customers" }),
            state(sample, view, ready),
            cell::or_none(view.leader.as_ref(), cell::text),
            cell::or_none(view.height, cell::number),
            cell::or_none(view.replicas.iter().filter_map(|it| it.lag).max(), |it| {
                cell::text(cell::count(it, "block"))
            }),
            cell::or_none(rate, cell::rate),
            cell::or_none(rate, |rate| {
                cell::share(if all > 0.0 { rate / all } else { 0.0 }, "Share of all payments")
            }),
            cell::text(format!("{ready} of {}", view.voters().count())),
            cell::text(format!("{}: bears {}", view.engine.kind, view.engine.bears())),
        ]);
    }
    table
}

fn state(sample: &Sample, view: &ChainView, ready: usize) -> Cell {
    let is_joining = sample
        .operations
        .iter()
        .any(|it| it.kind == "join" && it.number == u64::from(view.chain.get()));
    match view.commits {
        _ if is_joining => cell::state(Tone::Waiting, "joining"),
        false => cell::state(Tone::Bad, "stuck"),
        true if ready < view.voters().count() || !view.engine.evidence.is_empty() => {
            cell::state(Tone::Waiting, "degraded")
        }
        true => cell::state(Tone::Good, "commits"),
    }
}

fn operations(all: &[Progress], may_abort: bool) -> Table {
    let action = if may_abort { ">Action" } else { "!Action" };
    let mut table = Table::new("Under way", &["What", "Progress", "~Done", "~Waits for", action]);
    for it in all {
        let share = if it.total == 0 { 0.0 } else { it.done as f64 / it.total as f64 };
        let speed = it
            .accounts_per_second
            .map(|rate| format!(", {} a second", cell::count(rate, "account")));
        let done = format!(
            "{} of {} {}{}",
            cell::grouped(it.done),
            cell::grouped(it.total),
            it.unit,
            speed.unwrap_or_default()
        );
        table.push([
            cell::text(operation_name(it)),
            cell::share(share, "Progress"),
            cell::text(done),
            cell::prose(&it.waits_for.replace('`', "")),
            cell::text("Abort")
                .linked(&format!("/app/cluster/abort?kind={}&number={}", it.kind, it.number)),
        ]);
    }
    table
}

pub fn operation_name(Progress { kind, number, .. }: &Progress) -> String {
    match *kind {
        "join" => format!("Chain {number} joins"),
        "move" => format!("Move {number} of slots"),
        _ => format!("Chain {number} changes validators"),
    }
}

fn channels(sample: &Sample) -> Table {
    let mut used: Vec<_> =
        sample.channels.iter().filter(|it| it.sent > 0 || it.is_frozen).collect();
    used.sort_by_key(|it| {
        (!it.is_frozen, it.since.unwrap_or(sample.time), it.to != sample.hf_chain)
    });
    used.truncate(CHANNELS_MAX);
    used.sort_by_key(|it| (it.from, it.to));
    let mut table = Table::new("Channels", &["Chains", ">Sent", ">Waiting", ">Age"]);
    for it in used {
        let age = match it.since.map(|since| sample.time.since_ms(since)) {
            _ if it.is_frozen => cell::state(Tone::Bad, "frozen"),
            Some(0) => cell::text("new"),
            age => cell::or_none(age, cell::whole_ms),
        };
        table.push([
            cell::text(format!("{} → {}", it.from, it.to)),
            cell::number(it.sent),
            cell::number(it.waiting),
            age,
        ]);
    }
    table
}

fn processes(sample: &Sample) -> Table {
    let mut table = Table::new(
        "Processes",
        &["Process", "State", "~Leads", ">Memory", "~>Disk free", "~>Full in"],
    );
    for process in &sample.view.processes {
        let usage = process.status.as_ref().and_then(|status| status.usage);
        table.push([
            cell::text(&process.name),
            match process.state {
                State::Ready => cell::state(Tone::Good, "ready"),
                State::NotReady => cell::state(Tone::Bad, "not ready"),
                State::NoAnswer => cell::state(Tone::Bad, "no answer"),
                State::Hidden => cell::state(Tone::Quiet, "hidden"),
            },
            cell::text(sample.view.led_by(&process.name).join(", ")),
            cell::or_none(usage, |usage| cell::text(bytes(usage.memory_bytes))),
            cell::or_none(fullest_disk(process), |disk| cell::text(bytes(disk.free_bytes))),
            cell::or_none(process.node().and_then(first_end), cell::text),
        ]);
    }
    table
}
