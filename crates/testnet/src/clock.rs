//! Wrong wall clocks for programs, by libfaketime. Their monotonic clocks stay correct.

use std::fs;
use std::path::{Path, PathBuf};

/// Path of the library in Debian's package `libfaketime`, from the folder of the architecture.
pub const FAKETIME_LIBRARY: &str = "faketime/libfaketime.so.1";

/// The path of libfaketime, if it is installed.
#[must_use]
pub fn faketime_library() -> Option<PathBuf> {
    let architectures = fs::read_dir("/usr/lib").ok()?.flatten();
    architectures.map(|entry| entry.path().join(FAKETIME_LIBRARY)).find(|path| path.is_file())
}

/// The variables with which a program's clock is ahead by so many seconds.
#[must_use]
pub fn shifted_clock(library: &Path, seconds: i128) -> Vec<(&'static str, String)> {
    vec![
        ("LD_PRELOAD", library.display().to_string()),
        ("FAKETIME", format!("{seconds:+}")),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1".to_owned()),
        ("NO_FAKE_STAT", "1".to_owned()),
    ]
}
