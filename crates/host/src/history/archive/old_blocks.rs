//! Moves old blocks to a cheaper disk, on a thread of its own. A fault of that disk is logged, and
//! stops nothing else.

use std::convert::Infallible;
use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime};

use serde::{Deserialize, Serialize};
use tributary_storage::Database;
use tributary_transport::Outage;

use crate::node::stop::Stop;

const ROUND_INTERVAL: Duration = Duration::from_secs(60);
const DAY: Duration = Duration::from_secs(24 * 3_600);

/// The section `[old_blocks]` of a node's configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OldBlocks {
    /// The directory for old blocks. It must exist, so that nothing is written where a disk is not
    /// mounted. Each node makes a folder with its name there.
    pub directory: PathBuf,
    /// The age in days at which a block moves.
    pub after_days: u32,
}

impl OldBlocks {
    /// Runs until the node stops.
    pub(crate) fn run(
        &self,
        node: &str,
        database: &Database,
        stop: &Stop,
    ) -> Result<(), Infallible> {
        let (outage, directory) = (Outage::default(), self.directory.display());
        loop {
            match self.move_once(node, database, stop) {
                Ok(bytes) => {
                    if let Some(seconds) = outage.ends(Instant::now()) {
                        tracing::info!("{directory} takes old blocks again after {seconds} s");
                    }
                    if bytes > 0 {
                        tracing::info!("{bytes} bytes of old blocks have moved to {directory}");
                    }
                }
                Err(reason) => {
                    if outage.fails(&reason, Instant::now()).is_some() {
                        tracing::warn!("old blocks do not move to {directory}: {reason}");
                    }
                }
            }
            if !stop.pause(ROUND_INTERVAL) {
                return Ok(());
            }
        }
    }

    /// After each step it pauses for as long as the step took: payments need the same disk.
    fn move_once(&self, node: &str, database: &Database, stop: &Stop) -> Result<u64, String> {
        let missing = |error| format!("{error}. Is its disk mounted?");
        let to = self.directory.canonicalize().map_err(missing)?.join(node);
        let before = SystemTime::now().checked_sub(DAY * self.after_days);
        let mut began = Instant::now();
        let mut go_on = || {
            let runs = stop.pause(began.elapsed());
            began = Instant::now();
            runs
        };
        let moved =
            database.move_old_bodies(&to, before.unwrap_or(SystemTime::UNIX_EPOCH), &mut go_on);
        moved.map_err(|fault| fault.to_string())
    }
}
