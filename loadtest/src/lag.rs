//! Measures the settlement lag during the load: the time until the merchants' totals on the HF
//! chain include everything that was committed when the measurement began.
//!
//! Measurements begin at random times. If each began right after a settlement, it would always wait
//! for a whole settlement interval. The client polls the chains every few milliseconds, so a lag
//! is measured too long by up to that interval and a few round trips.

use std::time::{Duration, Instant};

use anyhow::Result;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tributary_client::{ChannelWaitError, Client};

use crate::units::as_ms;

/// Longest pause between two measurements of one task.
const PAUSE_MS_MAX: u64 = 400;

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Lag {
    /// When the measurement began, counted from the begin of the load.
    pub at_seconds: f64,
    pub ms: f64,
}

/// Running measurements.
pub struct SettlementProbes {
    stop: watch::Sender<bool>,
    tasks: JoinSet<Result<Vec<Lag>, ChannelWaitError>>,
}

impl SettlementProbes {
    /// Starts `count` tasks that measure in parallel.
    pub fn start(client: &Client, count: usize, load_begin: Instant) -> Self {
        let (stop, stopped) = watch::channel(false);
        let mut tasks = JoinSet::new();
        for number in 0..count as u64 {
            let random = SmallRng::seed_from_u64(number);
            tasks.spawn(measure(client.clone(), random, load_begin, stopped.clone()));
        }
        Self { stop, tasks }
    }

    /// Stops after the measurements under way. Returns the lags in the order of their begin.
    ///
    /// # Errors
    /// If a chain did not settle within the client's deadline.
    pub async fn stop(mut self) -> Result<Vec<Lag>> {
        self.stop.send_replace(true);
        let mut lags = Vec::new();
        while let Some(measured) = self.tasks.join_next().await {
            lags.append(&mut measured??);
        }
        lags.sort_by(|one, other| one.at_seconds.total_cmp(&other.at_seconds));
        Ok(lags)
    }
}

async fn measure(
    client: Client,
    mut random: SmallRng,
    load_begin: Instant,
    stopped: watch::Receiver<bool>,
) -> Result<Vec<Lag>, ChannelWaitError> {
    let mut lags = Vec::new();
    loop {
        let pause = Duration::from_millis(random.random_range(0..PAUSE_MS_MAX));
        tokio::time::sleep(pause).await;
        // After the load there is nothing to settle, and a lag would be too short.
        if *stopped.borrow() {
            return Ok(lags);
        }
        let begin = Instant::now();
        client.wait_until_settled().await?;
        let at_seconds = begin.duration_since(load_begin).as_secs_f64();
        lags.push(Lag { at_seconds, ms: as_ms(begin.elapsed()) });
    }
}
