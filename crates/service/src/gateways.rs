//! The gateways that a router has heard, so that `status` on any machine can miss one.
//!
//! The topology does not suffice: it lacks hand-configured gateways, and their HTTP ports are private.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use std::{fs, io};

use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tributary_chain::trust::{NAME_BYTES_MAX, PeerName};
use tributary_files::PUBLIC_MODE;
use tributary_types::millis;

use crate::runtime::spawn_blocking;

/// Beyond this, a router forgets the gateway that has been silent longest.
pub const GATEWAYS_MAX: usize = 64;
pub const REPORT_INTERVAL: Duration = Duration::from_secs(1);
pub const SILENCE_MS_MAX: u64 = 5_000;
const SUFFIX: &str = "-gateway";

/// The most recent one sorts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Heard {
    /// Since its last report, or since the router's start.
    pub silent_ms: u64,
    /// Whether it had failed requests just before that report.
    pub fails: bool,
}

/// The name of this machine's gateway. That of its certificate can be shared by several machines.
#[must_use]
pub fn own_name() -> String {
    let host = fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_else(|_| "unnamed".into());
    let plain = host.chars().filter(|it| it.is_ascii_alphanumeric() || "-_.".contains(*it));
    plain.take(NAME_BYTES_MAX - SUFFIX.len()).chain(SUFFIX.chars()).collect()
}

/// Receivers wake only when the names change.
#[derive(Debug, Clone, Default)]
pub struct Gateways(watch::Sender<BTreeMap<String, (Instant, bool)>>);

impl Gateways {
    pub fn note(&self, name: &str, fails: bool) {
        self.0.send_if_modified(|all| {
            let is_new = all.insert(name.to_owned(), (Instant::now(), fails)).is_none();
            if all.len() > GATEWAYS_MAX
                && let Some(oldest) = all.iter().min_by_key(|it| *it.1).map(|it| it.0.clone())
            {
                all.remove(&oldest);
            }
            is_new
        });
    }

    pub fn forget(&self) {
        self.0.send_modify(BTreeMap::clear);
    }

    #[must_use]
    pub fn heard(&self) -> BTreeMap<String, Heard> {
        let heard = |(at, fails): (Instant, bool)| Heard { silent_ms: millis(at.elapsed()), fails };
        self.0.borrow().iter().map(|(name, last)| (name.clone(), heard(*last))).collect()
    }

    /// Loads the names, one on each line, and stores every change. A bad file stops no payment.
    pub async fn keep_in(self, path: PathBuf) -> Infallible {
        let warn = |error: io::Error| {
            tracing::warn!("cannot keep the names of gateways in {}: {error}", path.display());
        };
        let mut stored = fs::read_to_string(&path).unwrap_or_else(|error| {
            if error.kind() != io::ErrorKind::NotFound {
                warn(error);
            }
            String::new()
        });
        for line in stored.lines().take(GATEWAYS_MAX) {
            match line.parse::<PeerName>() {
                Ok(_) => self.note(line, false),
                Err(_) => tracing::warn!("a damaged line of {} is dropped", path.display()),
            }
        }
        let mut changes = self.0.subscribe();
        changes.mark_changed();
        while changes.changed().await.is_ok() {
            let names: String = self.heard().into_keys().map(|name| name + "\n").collect();
            if names != stored {
                let (file, text) = (path.clone(), names.clone());
                let write = move || tributary_files::replace(&file, text, PUBLIC_MODE);
                match spawn_blocking(write).await.unwrap_or_else(|it| Err(it.into())) {
                    Ok(()) => stored = names,
                    Err(error) => warn(error),
                }
            }
        }
        std::future::pending().await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_silent_gateway_makes_room() {
        let gateways = Gateways::default();
        (0..=GATEWAYS_MAX).for_each(|it| gateways.note(&it.to_string(), false));
        let heard = gateways.heard();
        assert_eq!((heard.len(), heard.contains_key("0")), (GATEWAYS_MAX, false));
    }

    #[tokio::test]
    async fn damaged_names_of_gateways_are_dropped() {
        let (folder, gateways) = (tempfile::tempdir().unwrap(), Gateways::default());
        let (path, long) = (folder.path().join("gateways"), "x".repeat(NAME_BYTES_MAX + 1));
        fs::write(&path, format!("a\n\n\0\n{long}\nb\n")).unwrap();
        // The first poll loads the file.
        tokio::time::timeout(Duration::ZERO, gateways.clone().keep_in(path)).await.unwrap_err();
        assert_eq!(Vec::from_iter(gateways.heard().into_keys()), ["a", "b"]);
    }
}
