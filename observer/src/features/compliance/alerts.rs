//! Passes the executed payments of all chains through the detectors, and commits their alerts to a store.
//!
//! The store alone knows how far this has come. While it is down, the detectors wait.

mod amounts;
pub mod backtest;
mod blocks;
pub mod settings;
#[cfg(test)]
mod tests;

use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt as _;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use metrics::{counter, gauge};
use tributary_alerts::{Alert, Detectors, Journal, Progress, StoreError};
use tributary_host::observer::Observed;
use tributary_objects::{Location, ObjectStore};
use tributary_service::{wall_clock, with_causes};

use self::amounts::Amounts;
use self::blocks::Blocks;
use self::settings::AlertSettings;

/// Every metric, with its meaning.
#[rustfmt::skip]
pub const HELP: &[(&str, &str)] = &[
    ("tributary_alerts_total", "Alerts that this process has committed, by pattern."),
    ("tributary_alerts_lag_blocks", "Executed blocks that the detectors have not looked at."),
    ("tributary_alerts_window_payments", "Payments that the detectors have in memory."),
    ("tributary_alerts_dropped_payments_total", "Payments that left the window early, because it was full."),
    ("tributary_alerts_failures_total", "Failures of the store or the observer. Each is tried again."),
];

/// Between two looks for new blocks.
const POLL: Duration = Duration::from_millis(100);
const RETRY: Duration = Duration::from_secs(2);
/// Alerts wait at most this long for further ones.
const COMMIT_INTERVAL: Duration = Duration::from_secs(1);
/// Progress without alerts is saved this often.
const SAVE_INTERVAL: Duration = Duration::from_secs(10);
/// With so many uncommitted alerts, no further block is read.
const WAITING_ALERTS_MAX: usize = 1_000;
/// Of a new directory. The gateways may be in the observer's group.
const STORE_MODE: u32 = 0o750;

struct Watch<'a> {
    observed: &'a Observed,
    settings: &'a AlertSettings,
    journal: Journal,
    blocks: Blocks<'a>,
    amounts: Amounts,
    detectors: Detectors,
    /// Its `heights` and `quiet` are those of the last commit.
    progress: Progress,
    alerts: Vec<Alert>,
    committed: Option<Instant>,
    /// Those that the metric has.
    dropped_count: u64,
}

/// Runs until the observer stops.
///
/// # Errors
/// If the store has a file that this observer can never continue. All else is tried again.
pub fn run(
    observed: &Observed,
    store: &ObjectStore,
    settings: &AlertSettings,
) -> Result<(), StoreError> {
    counter!("tributary_alerts_failures_total").increment(0);
    let mut watch = None::<Watch<'_>>;
    loop {
        let round = match watch.as_mut().filter(|it| it.is_in_epoch()) {
            Some(watch) => watch.round(),
            None => {
                Watch::open(observed, store, settings).map(|opened| watch = opened).map(|()| POLL)
            }
        };
        let pause = match round.map_err(anyhow::Error::downcast::<StoreError>) {
            Ok(pause) => pause,
            Err(Ok(lasting @ StoreError::Content { .. })) => return Err(lasting),
            Err(_) if !observed.pause(Duration::ZERO) => return Ok(()),
            Err(error) => {
                counter!("tributary_alerts_failures_total").increment(1);
                let error = error.map_or_else(|it| with_causes(it.as_ref()), |it| it.to_string());
                tracing::warn!(error, "the alerts wait, and try again");
                RETRY
            }
        };
        if !observed.pause(pause) {
            return Ok(());
        }
    }
}

impl<'a> Watch<'a> {
    /// `None` while the observer has not come to the newest epoch.
    fn open(
        observed: &'a Observed,
        store: &ObjectStore,
        settings: &'a AlertSettings,
    ) -> Result<Option<Self>> {
        if let Location::Directory(path) = store.location() {
            let created = DirBuilder::new().recursive(true).mode(STORE_MODE).create(path);
            created.with_context(|| format!("cannot create {}", path.display()))?;
        }
        let (rules, cluster, epochs) =
            (settings.rules(), observed.genesis().hash(), observed.epochs());
        let journal =
            Journal::open(store.clone(), cluster, wall_clock().minus_ms(rules.window_ms))?;
        let mut progress = journal.progress().clone();
        progress.follow_restores(&epochs.begun);
        progress.follow_window(rules.window_ms);
        let watch = Self {
            observed,
            settings,
            journal,
            blocks: Blocks::new(observed, cluster, &progress, &rules),
            amounts: Amounts::default(),
            detectors: Detectors::new(rules, &progress.quiet),
            progress,
            alerts: Vec::new(),
            committed: None,
            dropped_count: 0,
        };
        Ok(watch.is_in_epoch().then_some(watch))
    }

    fn is_in_epoch(&self) -> bool {
        let epochs = self.observed.epochs();
        epochs.awaited.is_none() && epochs.begun.len() == self.progress.epoch_count
    }

    /// Returns how long to wait before the next one.
    fn round(&mut self) -> Result<Duration> {
        self.blocks.refresh();
        let looked = self.look();
        gauge!("tributary_alerts_lag_blocks").set(self.blocks.lag() as f64);
        gauge!("tributary_alerts_window_payments").set(self.detectors.payment_count() as f64);
        let before = std::mem::replace(&mut self.dropped_count, self.detectors.dropped_count());
        counter!("tributary_alerts_dropped_payments_total").increment(self.dropped_count - before);
        // After a restore, the blocks of this round may be of two histories.
        if self.is_in_epoch() {
            self.commit()?;
        }
        Ok(if looked? { Duration::ZERO } else { POLL })
    }

    /// Returns whether more blocks may be waiting.
    fn look(&mut self) -> Result<bool> {
        let began = Instant::now();
        while self.alerts.len() < WAITING_ALERTS_MAX && began.elapsed() < COMMIT_INTERVAL {
            let Some(block) = self.blocks.peek()? else { return Ok(false) };
            self.amounts.learn(block, self.observed, self.settings)?;
            for seen in block.payments.iter().map(|it| self.amounts.observation(block, it)) {
                if block.is_new {
                    self.alerts.extend(self.detectors.detect(&seen));
                } else {
                    self.detectors.remember(&seen);
                }
            }
            self.progress.time = self.progress.time.max(block.time);
            let chain = block.chain;
            self.blocks.take(chain);
        }
        Ok(true)
    }

    fn commit(&mut self) -> Result<(), StoreError> {
        let interval = match self.alerts.len() {
            0 => SAVE_INTERVAL,
            1..WAITING_ALERTS_MAX => COMMIT_INTERVAL,
            _ => Duration::ZERO,
        };
        let heights = self.blocks.heights();
        if heights != self.progress.heights
            && self.committed.is_none_or(|it| it.elapsed() >= interval)
        {
            let dropped_until = self.progress.dropped_until.max(self.detectors.dropped_until());
            let progress =
                Progress { heights, quiet: self.detectors.quiet(), dropped_until, ..self.progress };
            self.journal.commit(progress.clone(), &self.alerts)?;
            (self.progress, self.committed) = (progress, Some(Instant::now()));
            for alert in self.alerts.drain(..) {
                counter!("tributary_alerts_total", "pattern" => alert.pattern.as_str())
                    .increment(1);
            }
        }
        self.journal.publish()
    }
}
