//! Notices changes of `topology.toml`, and of the addresses of its host names, while a process runs.

use std::path::PathBuf;
use std::time::Duration;

use crate::address::Address;
use crate::resolver::Resolver;
use crate::topology::Topology;

/// How often a process looks at the file.
pub const CHECK_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub struct TopologyFile {
    path: PathBuf,
    /// The content at the last look. `None` if it could not be read.
    seen: Option<Vec<u8>>,
    last_good: Topology<Address>,
    resolver: Resolver,
}

impl TopologyFile {
    #[must_use]
    pub fn new(path: PathBuf) -> Self {
        Self { path, seen: None, last_good: Topology::default(), resolver: Resolver::new() }
    }

    /// The topology at the first call, and whenever the file or an address has changed. A bad file is
    /// logged once. It never waits for a lookup: the address comes with a later call.
    pub fn changed(&mut self) -> Option<Topology> {
        let is_new = self.read_if_changed();
        let has_moved = self.resolver.update(&self.last_good.host_names(), Duration::ZERO);
        (is_new || has_moved)
            .then(|| self.last_good.map(|_, address| self.resolver.resolve(address)))
    }

    fn read_if_changed(&mut self) -> bool {
        let content = std::fs::read(&self.path).ok();
        if content == self.seen {
            return false;
        }
        self.seen = content;
        let warn = |error: &_| tracing::warn!("the last good topology stays in use: {error}");
        Topology::read(&self.path).inspect_err(warn).map(|read| self.last_good = read).is_ok()
    }

    /// As [`TopologyFile::changed`], but passes over a topology without nodes: a file that is being
    /// written can be empty.
    pub fn changed_with_nodes(&mut self) -> Option<Topology> {
        self.changed().filter(|topology| !topology.nodes.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_good_change_is_reported_once() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("topology.toml");
        let mut file = TopologyFile::new(path.clone());
        let relay = |name| format!("[[relay]]\nname = '{name}'\nhttp = '127.0.0.1:1'");
        for (text, expected) in [
            (relay("a"), Some("a")),
            (relay("a"), None),
            (relay(""), None),
            (relay("b"), Some("b")),
        ] {
            std::fs::write(&path, text).unwrap();
            assert_eq!(file.changed().map(|it| it.relays[0].name.clone()).as_deref(), expected);
        }
    }
}
