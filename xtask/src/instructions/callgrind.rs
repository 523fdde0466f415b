//! Counts the instructions of one process with callgrind, in total or between two moments.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use crate::command::{self, program};

pub struct Callgrind {
    /// The count since the last dump is written here when the process ends.
    file: PathBuf,
    file_option: String,
    /// Where callgrind and `vgdb` meet.
    pipes_option: String,
    dumps: u32,
}

impl Callgrind {
    pub fn new(folder: &Path, name: &str) -> Self {
        let file = folder.join(format!("callgrind-{}", name.replace(' ', "-")));
        Self {
            file_option: format!("--callgrind-out-file={}", file.display()),
            pipes_option: format!("--vgdb-prefix={}", folder.join("vgdb").display()),
            file,
            dumps: 0,
        }
    }

    /// The words that go before the program's name.
    pub fn runner(&self) -> [&str; 7] {
        // The number of threads would otherwise depend on the machine.
        let threads = "TOKIO_WORKER_THREADS=1";
        [
            "env",
            threads,
            "valgrind",
            "-q",
            "--tool=callgrind",
            &self.file_option,
            &self.pipes_option,
        ]
    }

    /// Returns the instructions since the start of the process or the previous call.
    pub fn take(&mut self, pid: u32) -> Result<u64> {
        let mut vgdb = program("vgdb");
        vgdb.arg(&self.pipes_option).arg(format!("--pid={pid}")).arg("dump");
        ensure!(command::succeeds(&mut vgdb), "`{}` failed", command::line(&vgdb));
        self.dumps += 1;
        total(&self.file.with_extension(self.dumps.to_string()))
    }

    /// Like [`Callgrind::take`], for a process that has ended.
    pub fn finish(self) -> Result<u64> {
        total(&self.file)
    }
}

fn total(path: &Path) -> Result<u64> {
    let text = fs::read_to_string(path).with_context(|| path.display().to_string())?;
    let total = text.lines().find_map(|line| line.strip_prefix("totals: ")?.parse().ok());
    total.with_context(|| format!("{} has no total", path.display()))
}
