//! Names of programs that `tributary` has replaced.
//!
//! Packages install each of them as a link to `tributary`. Scripts and unit files that call them
//! keep working.

use std::ffi::OsString;
use std::path::Path;

const OLD_NAMES: [(&str, &[&str]); 5] = [
    ("shard-node", &["run", "shard-node"]),
    ("hf-aggregator", &["run", "hf-aggregator"]),
    ("router", &["run", "router"]),
    ("relay", &["run", "relay"]),
    ("loadtest", &["loadtest"]),
];

/// Inserts the subcommand that an old name stands for. The first argument is the name by which the
/// program was called.
pub fn expand(arguments: impl IntoIterator<Item = OsString>) -> Vec<OsString> {
    let mut arguments: Vec<_> = arguments.into_iter().collect();
    let called = arguments.first().and_then(|path| Path::new(path).file_name());
    let found = OLD_NAMES.iter().find(|(name, _)| called.is_some_and(|called| called == *name));
    if let Some((_, subcommand)) = found {
        arguments.splice(1..1, subcommand.iter().map(OsString::from));
    }
    arguments
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(called: &[&str], expected: &[&str]) {
        assert_eq!(expand(called.iter().map(OsString::from)), expected);
    }

    #[test]
    fn an_old_name_stands_for_a_subcommand() {
        check(
            &["/usr/bin/shard-node", "--config", "a.toml"],
            &["/usr/bin/shard-node", "run", "shard-node", "--config", "a.toml"],
        );
        check(&["loadtest"], &["loadtest", "loadtest"]);
        check(&["./tributary", "router"], &["./tributary", "router"]);
        check(&[], &[]);
    }
}
