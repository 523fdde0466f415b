//! How long memory, disks and the limits of chains last at the present rate. Nodes forecast for
//! `tributary status` and the alerts, and the load test does so for the time of its load.
//!
//! A *window* is six equal periods. Three rules keep a forecast from raising a false alarm:
//!
//! - Only the lowest value of each period counts. So space that checkpoints take and free again is
//!   no growth.
//! - The rate is the median of the five steps between these values. So a burst is no rate.
//! - Entries that expire fill their table only for their lifetime. Growth is taken to end then,
//!   unless the window is long enough to show that it has not.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tributary_types::{ChainId, InstitutionId};

use crate::limits::Limit;
use crate::status::ProcessStatus;

/// `status` and the alert rules warn of what is full sooner than this.
pub const NOTICE: Duration = DAY.saturating_mul(14);
/// The periods in a window.
pub const PERIODS: u32 = 6;
/// Memory grows in a shorter window than this only because the ids of ten minutes pile up.
pub const MEMORY_WINDOW_MIN: Duration = ID_LIFETIME.saturating_mul(WINDOW_LIFETIMES_MIN);

/// A node's windows are an hour, six hours, a day and six days long.
const NODE_PERIODS: [Duration; 4] =
    [Duration::from_mins(10), Duration::from_hours(1), Duration::from_hours(4), DAY];
/// A window is evidence for this many times its length: an hour of growth for the next day.
const REACH_WINDOWS: u64 = 24;
/// Growth that goes on in a window of this many lifetimes does not come from entries that expire.
const WINDOW_LIFETIMES_MIN: u32 = 3;
/// Most resources that one forecaster follows. Each takes about a kilobyte.
const RESOURCES_MAX: usize = 16_384;

const DAY: Duration = Duration::from_hours(24);
/// The defaults of the rules.
const ID_LIFETIME: Duration = Duration::from_mins(10);
const REFERENCE_LIFETIME: Duration = DAY.saturating_mul(400);
const REFUND_PERIOD: Duration = DAY.saturating_mul(180);

const MEMORY: &str = "memory";
const DISK: &str = "disk";

/// Something that fills up.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Resource {
    /// `memory`, `disk`, or a [`Limit::name`].
    #[serde(rename = "resource")]
    pub name: String,
    /// Of a disk.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub directory: Option<String>,
    /// Of a limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub chain: Option<ChainId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub institution: Option<InstitutionId>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Forecast {
    #[serde(flatten)]
    pub resource: Resource,
    /// Bytes or entries, like the next one.
    pub used: u64,
    pub max: u64,
    /// The length of the window. Zero until a window is complete.
    pub window_seconds: u64,
    /// Zero if it does not grow.
    pub growth_per_second: f64,
    /// `None` if it does not grow, or levels off before it is full.
    pub full_in_seconds: Option<u64>,
    pub levels_off: Option<Plateau>,
}

/// Where growth ends, because as many entries expire as are added.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Plateau {
    pub used: u64,
    pub lifetime_seconds: u64,
}

/// Follows the resources of one node. Times count from any fixed moment.
#[derive(Debug)]
pub struct Forecaster {
    /// Of each window, ascending.
    periods: Vec<Duration>,
    histories: BTreeMap<Resource, History>,
}

#[derive(Debug)]
struct History {
    first_seen: Duration,
    latest: Sample,
    max: u64,
    windows: Vec<Window>,
}

#[derive(Debug)]
struct Window {
    period: Duration,
    /// The lowest sample of the current period, and of each of the [`PERIODS`] before it.
    lows: VecDeque<Sample>,
}

#[derive(Debug, Clone, Copy)]
struct Sample {
    at: Duration,
    used: u64,
}

impl Resource {
    #[must_use]
    pub fn is_memory(&self) -> bool {
        self.name == MEMORY
    }

    #[must_use]
    pub fn is_disk(&self) -> bool {
        self.name == DISK
    }

    /// How long its entries stay, ascending. Empty if they stay for good. `None` for a queue, which
    /// fills and empties within seconds.
    #[must_use]
    pub fn lifetimes(&self) -> Option<&'static [Duration]> {
        if self.is_memory() {
            return Some(&[ID_LIFETIME, DAY]);
        }
        if self.is_disk() {
            return Some(&[]);
        }
        match Limit::named(&self.name)? {
            // Callers choose how long a hold stays open. A longer time shows in the longest window.
            Limit::KEYS | Limit::ALL_KEYS | Limit::HOLDS | Limit::ALL_HOLDS => Some(&[DAY]),
            Limit::REFERENCES | Limit::ALL_REFERENCES => Some(&[REFERENCE_LIFETIME]),
            Limit::REFUNDED | Limit::ALL_REFUNDED => Some(&[REFUND_PERIOD]),
            Limit::ACCOUNTS | Limit::MERCHANTS => Some(&[]),
            _ => None,
        }
    }
}

impl Forecast {
    /// The time until it is full, if the window is long enough to rely on that.
    #[must_use]
    pub fn reliable_seconds(&self) -> Option<u64> {
        let reach = self.window_seconds.saturating_mul(REACH_WINDOWS);
        self.full_in_seconds.filter(|seconds| *seconds <= reach)
    }

    /// Whether an operator must be warned.
    #[must_use]
    pub fn is_urgent(&self) -> bool {
        self.reliable_seconds().is_some_and(|seconds| seconds < NOTICE.as_secs())
    }
}

impl Forecaster {
    /// With windows from an hour to six days.
    #[must_use]
    pub fn of_node() -> Self {
        Self { periods: NODE_PERIODS.into(), histories: BTreeMap::new() }
    }

    /// With one window, which begins at time zero. It is a second long at least.
    #[must_use]
    pub fn over(window: Duration) -> Self {
        let period = window.max(Duration::from_secs(1)) / PERIODS;
        Self { periods: vec![period], histories: BTreeMap::new() }
    }

    /// Notes what a node has at this time. Each period needs a call, and more calls find its low.
    pub fn record(&mut self, at: Duration, status: &ProcessStatus) {
        for (resource, used, max) in levels(status) {
            if self.histories.len() >= RESOURCES_MAX && !self.histories.contains_key(&resource) {
                continue;
            }
            let latest = Sample { at, used };
            let history = self.histories.entry(resource).or_insert_with(|| {
                let window = |period: &Duration| Window { period: *period, lows: VecDeque::new() };
                let windows = self.periods.iter().map(window).collect();
                History { first_seen: at, latest, max, windows }
            });
            (history.latest, history.max) = (latest, max);
            history.windows.iter_mut().for_each(|window| window.add(latest));
        }
        // A chain has left the node, or an institution is no longer among the fullest.
        let shortest_window = self.periods[0] * PERIODS;
        self.histories.retain(|_, it| at.saturating_sub(it.latest.at) <= shortest_window);
    }

    /// Those of memory and disks, and of each limit that grows.
    #[must_use]
    pub fn forecasts(&self, now: Duration) -> Vec<Forecast> {
        let all = self.histories.iter().map(|(resource, history)| history.forecast(resource, now));
        all.filter(|it| it.resource.chain.is_none() || it.growth_per_second > 0.0).collect()
    }
}

/// Each resource of a node, with how much is used and the most.
fn levels(status: &ProcessStatus) -> Vec<(Resource, u64, u64)> {
    let Some(node) = &status.node else { return Vec::new() };
    let named = |name: &str| Resource { name: name.to_owned(), ..Resource::default() };
    let space = |resource, free: u64, size: u64| (resource, size.saturating_sub(free), size);
    let memory = node.memory.map(|it| space(named(MEMORY), it.available_bytes, it.size_bytes));
    let disks = node.disks.iter().map(|(directory, it)| {
        let disk = Resource { directory: Some(directory.clone()), ..named(DISK) };
        space(disk, it.free_bytes, it.size_bytes)
    });
    let limits = node.replicas.iter().flat_map(|(chain, replica)| {
        replica.ledger.iter().flat_map(|ledger| &ledger.limits).map(move |it| {
            let (chain, institution) = (Some(*chain), it.institution);
            (Resource { chain, institution, ..named(&it.limit) }, it.used, it.max)
        })
    });
    let all = memory.into_iter().chain(disks).chain(limits);
    all.filter(|(resource, ..)| resource.lifetimes().is_some()).collect()
}

impl History {
    /// The earliest reliable end that a window sees. Without one, what the longest window sees.
    fn forecast(&self, resource: &Resource, now: Duration) -> Forecast {
        let (used, max) = (self.latest.used, self.max);
        let unknown = Forecast { resource: resource.clone(), used, max, ..Forecast::default() };
        let longest_first = self.windows.iter().rev().filter_map(|window| {
            Some(self.extend(unknown.clone(), window.period * PERIODS, window.growth(now)?))
        });
        longest_first.min_by_key(|it| it.reliable_seconds().unwrap_or(u64::MAX)).unwrap_or(unknown)
    }

    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "casts saturate")]
    fn extend(&self, present: Forecast, window: Duration, growth_per_second: f64) -> Forecast {
        let forecast = Forecast { window_seconds: window.as_secs_f64().round() as u64, ..present };
        if growth_per_second <= 0.0 {
            return forecast;
        }
        let mut lifetimes = forecast.resource.lifetimes().into_iter().flatten();
        let lifetime = lifetimes.find(|it| window < **it * WINDOW_LIFETIMES_MIN);
        let plateau = lifetime.map(|lifetime| {
            let added = (growth_per_second * lifetime.as_secs_f64()) as u64;
            let used = self.base(&forecast.resource, *lifetime).saturating_add(added);
            Plateau { used: used.max(forecast.used), lifetime_seconds: lifetime.as_secs() }
        });
        let levels_off = plateau.filter(|plateau| plateau.used < forecast.max);
        let room = forecast.max.saturating_sub(forecast.used) as f64;
        let full_in_seconds = levels_off.is_none().then_some((room / growth_per_second) as u64);
        Forecast { growth_per_second, full_in_seconds, levels_off, ..forecast }
    }

    /// What was used before the growth began. What a table had when it was first seen may be a part
    /// of that growth.
    fn base(&self, resource: &Resource, lifetime: Duration) -> u64 {
        if !resource.is_memory() && self.latest.at.saturating_sub(self.first_seen) < lifetime {
            return 0;
        }
        let lows = self.windows.iter().flat_map(|window| &window.lows);
        lows.map(|low| low.used).min().unwrap_or(0)
    }
}

impl Window {
    fn number(&self, at: Duration) -> u128 {
        at.as_nanos() / self.period.as_nanos()
    }

    fn add(&mut self, sample: Sample) {
        let is_same_period = |low: &Sample| self.number(low.at) >= self.number(sample.at);
        if !self.lows.back().is_some_and(is_same_period) {
            self.lows.push_back(sample);
        } else if let Some(low) = self.lows.back_mut().filter(|low| sample.used < low.used) {
            *low = sample;
        }
        if self.lows.len() > PERIODS as usize + 1 {
            self.lows.pop_front();
        }
    }

    /// Per second. `None` until six periods with a sample have ended.
    fn growth(&self, now: Duration) -> Option<f64> {
        let ended = self.lows.iter().filter(|low| self.number(low.at) < self.number(now));
        let ended: Vec<_> = ended.collect();
        let lows = &ended[ended.len().checked_sub(PERIODS as usize)?..];
        let step = |pair: &[&Sample]| {
            let seconds = pair[1].at.saturating_sub(pair[0].at).max(self.period / 2).as_secs_f64();
            (pair[1].used as f64 - pair[0].used as f64) / seconds
        };
        let mut steps: Vec<_> = lows.windows(2).map(step).collect();
        let last = *steps.last()?;
        steps.sort_by(f64::total_cmp);
        // Growth that has ended is no longer the present rate.
        Some(steps[steps.len() / 2].min(2.0 * last))
    }
}
