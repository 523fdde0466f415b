//! `tributary top`: the operator's screen as text.

use std::path::PathBuf;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use tokio::task::JoinSet;
use tributary_client::Client;

use super::screen::Screen;
use super::watch::Watch;
use crate::{cell, chart};

pub struct Top {
    watch: Arc<Watch>,
    /// Dropping it ends the samples.
    _task: JoinSet<()>,
}

impl Top {
    #[must_use]
    pub fn start(client: &Client, topology: PathBuf) -> Self {
        let (watch, mut task) = (Watch::new(client, Some(topology)), JoinSet::new());
        task.spawn(Arc::clone(&watch).run());
        Self { watch, _task: task }
    }

    /// The screen of the next sample, the most important lines first. Rates need two samples.
    pub fn next(&self) -> BoxFuture<'_, String> {
        Box::pin(async {
            let sample = self.watch.next().await;
            let screen = Screen::of(&sample, &self.watch.history(), false);
            let rates: Vec<_> = screen.recent.iter().map(|bar| bar.1?.rate).collect();
            let ([median, p99], time) = (&screen.latencies, cell::clock(sample.time).text);
            let mut text = format!("{} · {} · {time} UTC\n", screen.size, screen.health.text);
            text += &format!(
                "{} payments/s, committed in {}, 99 % in {}\n",
                screen.rate.text, median.text, p99.text
            );
            text += chart::line(&rates).trim();
            text += "\n";
            let tables = [
                screen.problems,
                screen.chains,
                screen.operations,
                screen.channels,
                screen.processes,
            ];
            tables
                .iter()
                .filter(|table| !table.is_empty())
                .fold(text, |text, table| text + "\n" + &table.text())
        })
    }
}
