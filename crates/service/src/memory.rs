//! How much memory is left for a process: on its machine, or under the limit of its control group.

use std::fs;
use std::path::Path;

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Memory {
    /// Cached files count as available.
    pub available_bytes: u64,
    pub size_bytes: u64,
}

impl Memory {
    /// Of the machine, or of a control group (version 2) of this process if that has less left.
    /// `None` where `/proc` is not mounted.
    #[must_use]
    pub fn measure() -> Option<Self> {
        Self::under(Path::new("/"))
    }

    fn under(root: &Path) -> Option<Self> {
        let machine = fs::read_to_string(root.join("proc/meminfo")).ok()?;
        let bytes = |name| Some(number_after(&machine, name)?.saturating_mul(1_024));
        let machine =
            Self { available_bytes: bytes("MemAvailable:")?, size_bytes: bytes("MemTotal:")? };
        let groups = fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
        let own = groups.lines().find_map(|line| line.strip_prefix("0::/")).map(Path::new);
        let folders = own.into_iter().flat_map(Path::ancestors);
        let limited = folders.filter_map(|it| Self::of_group(&root.join("sys/fs/cgroup").join(it)));
        limited.chain([machine]).min_by_key(|memory| memory.available_bytes)
    }

    /// `None` if the group has no limit.
    fn of_group(folder: &Path) -> Option<Self> {
        let read = |name| fs::read_to_string(folder.join(name)).ok();
        let size_bytes: u64 = read("memory.max")?.trim().parse().ok()?;
        let (current, parts) = (read("memory.current")?, read("memory.stat")?);
        let cached = ["active_file", "inactive_file"].map(|name| number_after(&parts, name));
        let used =
            cached.into_iter().flatten().fold(current.trim().parse().ok()?, u64::saturating_sub);
        Some(Self { available_bytes: size_bytes.saturating_sub(used), size_bytes })
    }
}

/// The second word of the line that begins with the word `name`.
fn number_after(text: &str, name: &str) -> Option<u64> {
    let mut lines = text.lines().map(str::split_whitespace);
    lines.find_map(|mut words| (words.next()? == name).then(|| words.next())?)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tightest_of_machine_and_control_groups_counts() {
        let root = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        };
        let measured = || Memory::under(root.path()).map(|it| (it.available_bytes, it.size_bytes));
        assert_eq!(measured(), None);
        write("proc/meminfo", "MemTotal:   8 kB\nMemFree:   1 kB\nMemAvailable:   4 kB\n");
        write("proc/self/cgroup", "0::/slice/node\n");
        write("sys/fs/cgroup/slice/node/memory.max", "max\n");
        assert_eq!(measured(), Some((4_096, 8_192)));
        write("sys/fs/cgroup/slice/memory.max", "1000\n");
        write("sys/fs/cgroup/slice/memory.current", "900\n");
        write("sys/fs/cgroup/slice/memory.stat", "anon 600\ninactive_file 200\nactive_file 100\n");
        assert_eq!(measured(), Some((400, 1_000)));
    }
}
