//! The processes of this machine, what keeps them running, and their logs.

use std::fs::{self, File};
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::Value;
use tributary_client::{TimeMs, wall_clock};
use tributary_reports::status::gateway::GATEWAY;
use tributary_reports::times::parse_time;
use tributary_service::Topology;
use tributary_service::args::fatal_error_in;

use crate::admin::deploy::files::Holder;
use crate::cluster::layout::{self, Layout};
use crate::directory::{INSTALLED, Kind};

const LOG_BYTES_MAX: u64 = 4 << 20;
const LOG_WAIT: Duration = Duration::from_secs(2);
/// How far back the reason for an end is sought.
pub(super) const RECENT_LINES: usize = 50;
const RECENT_MS: u64 = 60_000;
/// In a finding, a line of a log follows.
pub const ENDED_WITH: &str = "It ended with: ";

#[derive(Debug)]
pub struct Own {
    pub name: String,
    pub role: &'static str,
    pub config: PathBuf,
}

/// What starts a process, and keeps its log.
#[derive(Debug)]
pub(super) enum Setting {
    /// With the whole cluster's directory.
    Local(Layout),
    Systemd,
    Other,
}

impl Setting {
    pub(super) fn of(layout: &Layout, own: &Own) -> Self {
        let whole = Layout::of_whole(layout.root());
        if own.config == whole.config(&own.name) {
            Self::Local(Layout::new(&real_path(whole.root())))
        } else if is_under_systemd(layout) {
            Self::Systemd
        } else {
            Self::Other
        }
    }
}

pub(super) fn real_path(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}

pub fn is_under_systemd(layout: &Layout) -> bool {
    real_path(layout.root()) == real_path(Path::new(INSTALLED))
        && Path::new("/run/systemd/system").exists()
}

/// Those that have a configuration here, as far as this user may read it.
pub fn processes(layout: &Layout) -> Vec<Own> {
    let (whole, mut all) = (Layout::of_whole(layout.root()), Vec::new());
    if Kind::of(whole.root()) == Kind::Local
        && let Ok(topology) = Topology::load(&whole.topology())
    {
        for it in layout::processes(&topology) {
            all.push(Own { config: whole.config(&it.name), role: it.role.name(), name: it.name });
        }
    }
    for holder in Holder::ALL.into_iter().filter(|it| *it != Holder::FrontEnd) {
        let config = layout.root().join(holder.config());
        all.extend(name_in(&config).map(|name| Own { name, role: holder.stem(), config }));
    }
    let config = layout.root().join("gateway.toml");
    all.extend(config.exists().then(|| Own { name: GATEWAY.to_owned(), role: GATEWAY, config }));
    all
}

/// Reads line by line, because a mistake elsewhere in the file may be why the process is down.
fn name_in(config: &Path) -> Option<String> {
    let text = fs::read_to_string(config).ok()?;
    let mut lines = text.lines().filter_map(|line| toml::from_str::<toml::Table>(line).ok());
    lines.find_map(|line| line.get("name")?.as_str().map(str::to_owned))
}

/// The last lines of its log.
pub async fn log(layout: &Layout, own: &Own, lines: usize) -> Result<String> {
    let bytes = match Setting::of(layout, own) {
        Setting::Local(whole) => {
            let path = whole.log(&own.name);
            end_of(&path).with_context(|| format!("cannot read {}", path.display()))?
        }
        Setting::Systemd => {
            let (unit, lines) = (format!("tributary@{}", own.role), lines.to_string());
            let mut command = tokio::process::Command::new("journalctl");
            command.args(["-u", &unit, "-o", "cat", "--no-pager", "-n", &lines]).kill_on_drop(true);
            let output = tokio::time::timeout(LOG_WAIT, command.output()).await;
            let output =
                output.context("journalctl is too slow")?.context("cannot run journalctl")?;
            ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr).trim());
            output.stdout
        }
        Setting::Other => bail!("its log is its standard error"),
    };
    let text = String::from_utf8_lossy(&bytes);
    let all: Vec<_> = text.split_inclusive('\n').collect();
    Ok(all[all.len().saturating_sub(lines)..].concat())
}

fn end_of(path: &Path) -> std::io::Result<Vec<u8>> {
    let (mut file, mut bytes) = (File::open(path)?, Vec::new());
    let start = file.metadata()?.len().saturating_sub(LOG_BYTES_MAX);
    file.seek(SeekFrom::Start(start))?;
    file.take(LOG_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// A sentence with the error that has just ended the process, if its log tells of one.
pub async fn last_words(layout: &Layout, own: &Own) -> Option<String> {
    let log = log(layout, own, RECENT_LINES).await;
    let log = log.inspect_err(|error| tracing::debug!(%error, "a log is not read")).ok()?;
    let error = log.lines().rev().find_map(|line| recent_error(line, own.role, wall_clock()))?;
    Some(format!("{ENDED_WITH}{}.", error.trim_end_matches('.')))
}

fn recent_error(line: &str, role: &str, now: TimeMs) -> Option<String> {
    let json = serde_json::from_str::<Value>(line);
    let (time, message) = match &json {
        Ok(json) => (json["timestamp"].as_str()?, json["message"].as_str()?),
        Err(_) => (line.split_once(' ')?.0, line),
    };
    let is_recent = now.get().saturating_sub(parse_time(time).ok()?.get()) < RECENT_MS;
    fatal_error_in(message, role).filter(|_| is_recent).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_recent_fatal_error_is_quoted() {
        for line in [
            "1970-01-01T00:00:01.000123Z ERROR relay: no space",
            r#"{"timestamp":"1970-01-01T00:00:01.000123Z","message":"relay: no space"}"#,
        ] {
            let told = |role, ms| recent_error(line, role, TimeMs::new(ms));
            assert_eq!(told("relay", 2_000).as_deref(), Some("no space"));
            assert_eq!((told("relay", 62_000), told("router", 2_000)), (None, None));
        }
    }
}
