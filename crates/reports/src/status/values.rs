//! How the values of a status are written.

use indicatif::HumanBytes;
use tributary_client::TimeMs;
pub use tributary_service::findings::plain;
use tributary_service::status::Disk;

use super::view::ProcessView;
use crate::show::times::iso;

/// `None` if the process has not answered.
pub fn version(process: &ProcessView) -> Option<String> {
    let Some(status) = &process.status else {
        return process.is_older().then(|| "older".to_owned());
    };
    let commit = status.commit.as_ref().map(|commit| format!(" ({commit})"));
    Some(plain(&format!("{}{}", status.version, commit.unwrap_or_default())))
}

pub fn fullest_disk(process: &ProcessView) -> Option<Disk> {
    let free_share =
        |it: &Disk| u128::from(it.free_bytes) * 1_000 / u128::from(it.size_bytes.max(1));
    disks(process).min_by_key(free_share)
}

/// Those of a node or an observer.
pub fn disks(process: &ProcessView) -> impl Iterator<Item = Disk> {
    let of_node = process.node().into_iter().flat_map(|node| node.disks.values().copied());
    of_node.chain(process.status.as_ref().and_then(|it| it.observer.as_ref()?.disk))
}

pub fn bytes(count: u64) -> String {
    HumanBytes(count).to_string()
}

pub fn offset(ms: i64) -> String {
    let (sign, ms) = (if ms < 0 { "-" } else { "" }, ms.unsigned_abs());
    format!("{sign}{}.{:03} s", ms / 1_000, ms % 1_000)
}

pub fn day(unix_ms: u64) -> String {
    iso(TimeMs::new(unix_ms)).split('T').take(1).collect()
}
