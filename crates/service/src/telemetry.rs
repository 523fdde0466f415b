//! Logs and metrics of a process.
//!
//! Logs go to standard error. `RUST_LOG` filters them; the default is `info`. With
//! `TRIBUTARY_LOG_FORMAT=json` each line is a JSON object.
//!
//! Metrics stay in memory until [`MetricsHandle::render`] returns them in the Prometheus text format.
//! Their names follow its conventions: the prefix `tributary_`, then what is measured, then the unit.

use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use thiserror::Error;
use tracing_subscriber::layer::{Context, SubscriberExt as _};
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{EnvFilter, Layer};

use crate::compat::old_metrics::add_old_names;

/// Upper bounds of histograms whose names end in `_seconds`: from 0.1 ms to 60 s, about three in
/// each power of ten.
pub const LATENCY_BUCKETS_SECONDS: [f64; 19] = [
    0.000_1, 0.000_2, 0.000_5, 0.001, 0.002, 0.003, 0.005, 0.01, 0.02, 0.03, 0.05, 0.1, 0.2, 0.5,
    1.0, 2.0, 5.0, 20.0, 60.0,
];

/// Upper bounds of all other histograms, such as the outcomes per block.
pub const COUNT_BUCKETS: [f64; 10] =
    [1.0, 4.0, 16.0, 64.0, 256.0, 1_024.0, 2_048.0, 4_096.0, 8_192.0, 16_384.0];

/// Filter of log lines when `RUST_LOG` is not set. A liar could cause any number of Malachite's warnings,
/// and a store that is down any number of lines about retries.
const LOG_FILTER_DEFAULT: &str = "info,arc_malachitebft=error,object_store=warn";
const LOG_FORMAT_VARIABLE: &str = "TRIBUTARY_LOG_FORMAT";

#[derive(Debug, Error)]
pub enum TelemetryError {
    /// `RUST_LOG` is not a valid filter.
    #[error("RUST_LOG: {0}")]
    Filter(String),
    #[error("{LOG_FORMAT_VARIABLE} is {0:?}, expected text or json")]
    Format(String),
    /// The process already has a logger or a metrics recorder.
    #[error("telemetry: {0}")]
    Installed(String),
}

/// The metrics of the process.
#[derive(Debug, Clone)]
pub struct MetricsHandle(PrometheusHandle);

impl MetricsHandle {
    /// All metrics in the Prometheus text format.
    #[must_use]
    pub fn render(&self) -> String {
        let mut text = self.0.render();
        add_old_names(&mut text);
        text
    }

    /// Merges samples into buckets. Call it every few seconds: otherwise samples pile up in memory
    /// while no scraper reads the metrics.
    pub fn upkeep(&self) {
        self.0.run_upkeep();
    }
}

/// Tells a support bundle which warnings and errors were logged, without their values.
struct LineCounter;

impl<S: tracing::Subscriber> Layer<S> for LineCounter {
    fn on_event(&self, event: &tracing::Event<'_>, _: Context<'_, S>) {
        let source = event.metadata();
        if *source.level() <= tracing::Level::WARN {
            let at = format!("{}:{}", source.target(), source.line().unwrap_or_default());
            let level = source.level().as_str();
            metrics::counter!("tributary_log_lines_total", "level" => level, "at" => at)
                .increment(1);
        }
    }
}

/// Installs the logger. Call it once, before everything else.
///
/// # Errors
/// [`TelemetryError`].
pub fn install_logs() -> Result<(), TelemetryError> {
    let filter = match std::env::var(EnvFilter::DEFAULT_ENV) {
        Ok(text) => text.parse().map_err(|error| TelemetryError::Filter(format!("{error}")))?,
        Err(_) => EnvFilter::new(LOG_FILTER_DEFAULT),
    };
    let logger = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(std::io::stderr)
        .with_ansi(false);
    let installed = match logs_are_json()? {
        true => logger.json().flatten_event(true).finish().with(LineCounter).try_init(),
        false => logger.with_target(false).finish().with(LineCounter).try_init(),
    };
    installed.map_err(|error| TelemetryError::Installed(error.to_string()))?;
    let print_backtrace = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        print_backtrace(panic);
        log_fatal(&panic.to_string());
    }));
    Ok(())
}

/// Logs why the process ends, as one line of the level `ERROR`.
///
/// It has a logger of its own, because the reason may be that none could be installed, and because
/// `RUST_LOG` must not hide it.
pub fn log_fatal(reason: &str) {
    let logger = tracing_subscriber::fmt().with_writer(std::io::stderr).with_ansi(false);
    let logger = logger.log_internal_errors(false);
    let logger: tracing::Dispatch = match logs_are_json() {
        Ok(true) => logger.json().flatten_event(true).into(),
        Ok(false) | Err(_) => logger.with_target(false).into(),
    };
    tracing::dispatcher::with_default(&logger, || tracing::error!("{}", reason.replace('\n', " ")));
}

fn logs_are_json() -> Result<bool, TelemetryError> {
    match std::env::var_os(LOG_FORMAT_VARIABLE).unwrap_or_default().to_string_lossy().as_ref() {
        "" | "text" => Ok(false),
        "json" => Ok(true),
        other => Err(TelemetryError::Format(other.to_owned())),
    }
}

/// Gives metrics of any kind their HELP texts, by name. Call it after [`install_metrics`].
pub fn describe_metrics(texts: &[(&'static str, &'static str)]) {
    for (name, help) in texts {
        metrics::describe_gauge!(*name, *help);
    }
}

/// Installs the metrics recorder. Call it once, before anything is measured.
///
/// # Errors
/// [`TelemetryError::Installed`].
pub fn install_metrics() -> Result<MetricsHandle, TelemetryError> {
    let installed = |error: metrics_exporter_prometheus::BuildError| {
        TelemetryError::Installed(error.to_string())
    };
    let latencies = metrics_exporter_prometheus::Matcher::Suffix("_seconds".to_owned());
    let help = "Warnings and errors in the log, by the module and line that wrote them.";
    PrometheusBuilder::new()
        .set_buckets(&COUNT_BUCKETS)
        .and_then(|builder| builder.set_buckets_for_metric(latencies, &LATENCY_BUCKETS_SECONDS))
        .and_then(PrometheusBuilder::install_recorder)
        .map(MetricsHandle)
        .inspect(|_| describe_metrics(&[("tributary_log_lines_total", help)]))
        .map_err(installed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buckets_ascend() {
        assert!(LATENCY_BUCKETS_SECONDS.windows(2).all(|pair| pair[0] < pair[1]));
        assert!(COUNT_BUCKETS.windows(2).all(|pair| pair[0] < pair[1]));
    }

    #[test]
    fn histograms_are_rendered_with_their_buckets() {
        let handle = install_metrics().unwrap();
        describe_metrics(&[("sample_latency_seconds", "A sample.")]);
        metrics::histogram!("sample_latency_seconds").record(0.004);
        tracing::subscriber::with_default(tracing_subscriber::registry().with(LineCounter), || {
            tracing::info!("not counted");
            tracing::warn!("counted");
        });
        let text = handle.render();
        assert!(text.contains("level=\"WARN\"") && !text.contains("INFO"), "{text}");
        assert!(text.contains("sample_latency_seconds_bucket{le=\"0.005\"} 1"), "{text}");
        assert!(text.contains("sample_latency_seconds_bucket{le=\"0.003\"} 0"), "{text}");
        assert!(text.contains("# HELP sample_latency_seconds A sample.\n"), "{text}");
        assert!(matches!(install_metrics(), Err(TelemetryError::Installed(_))));
    }
}
