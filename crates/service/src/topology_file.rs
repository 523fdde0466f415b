//! Notices changes of `topology.toml` while a process runs.

use std::path::PathBuf;
use std::time::Duration;

use crate::topology::Topology;

/// How often a process looks at the file.
pub const CHECK_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub struct TopologyFile {
    path: PathBuf,
    /// The content at the last look. `None` if it could not be read.
    seen: Option<Vec<u8>>,
}

impl TopologyFile {
    #[must_use]
    pub const fn new(path: PathBuf) -> Self {
        Self { path, seen: None }
    }

    /// The topology at the first call, and whenever the file has changed. A bad file is logged once.
    pub fn changed(&mut self) -> Option<Topology> {
        let content = std::fs::read(&self.path).ok();
        if content == self.seen {
            return None;
        }
        self.seen = content;
        let warn = |error: &_| tracing::warn!("the last good topology stays in use: {error}");
        Topology::load(&self.path).inspect_err(warn).ok()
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
