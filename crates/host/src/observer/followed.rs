//! What the observer's threads know of one chain, and whether it may be read.

use std::path::Path;
use std::sync::Mutex;

use tributary_chain::{Certificate, Header};
use tributary_service::status::ObservedChain;
use tributary_types::{BlockHeight, TimeMs};

use super::alarm::Alarm;
use super::{ObserverError, lock};
use crate::chain::ChainHandle;

/// The newest block that the observer has executed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Head {
    pub header: Header,
    /// `None` at height 0.
    pub certificate: Option<Certificate>,
    /// At this time, by the observer's clock, a majority of the nodes had no later block. It is at
    /// least the header's time. A block that was under way then can have a slightly earlier time.
    pub complete_until: TimeMs,
}

pub struct Followed {
    /// The executor answers its requests.
    pub handle: ChainHandle,
    progress: Mutex<Progress>,
}

#[derive(Debug, Default)]
pub struct Progress {
    /// `None` until the checkpoint is loaded.
    pub head: Option<Head>,
    /// Whether the state is as new as any that front-ends may have read before. A kill takes it back to
    /// a checkpoint, and the SDK's "never executed" relies on reads that never go back.
    pub has_caught_up: bool,
    /// The height of a majority of the nodes.
    pub reported: BlockHeight,
    /// Whether that is below the observer's, as after a restore that is not proved yet.
    pub is_ahead: bool,
    /// Why nodes give no blocks.
    pub problems: Vec<String>,
    /// Certified blocks show that the cluster was restored.
    pub has_unknown_epoch: bool,
    pub alarm: Option<String>,
    /// Executed since the history was opened.
    pub outcomes: u64,
}

impl Followed {
    pub fn new(handle: ChainHandle, progress: Progress) -> Self {
        Self { handle, progress: Mutex::new(progress) }
    }

    pub fn update(&self, change: impl FnOnce(&mut Progress)) {
        change(&mut lock(&self.progress));
    }

    pub fn has_alarm(&self) -> bool {
        lock(&self.progress).alarm.is_some()
    }

    pub fn has_caught_up(&self) -> bool {
        lock(&self.progress).has_caught_up
    }

    /// Stops the chain. Only the first alarm counts.
    pub fn raise(&self, data_dir: &Path, alarm: &Alarm) -> Result<(), ObserverError> {
        let mut progress = lock(&self.progress);
        if progress.alarm.is_some() {
            return Ok(());
        }
        let sentence = progress.alarm.insert(alarm.sentence(data_dir));
        tracing::error!("ALARM: chain {} is stopped: {sentence}", self.handle.chain);
        alarm.save(data_dir)
    }

    /// # Errors
    /// Why nothing of the chain may be read.
    pub fn head(&self) -> Result<Head, String> {
        let (progress, chain) = (lock(&self.progress), self.handle.chain);
        if let Some(alarm) = &progress.alarm {
            return Err(format!("chain {chain} is stopped by an alarm: {alarm}"));
        }
        if progress.has_unknown_epoch {
            return Err(format!("chain {chain} was restored, and the HF chain has not proved it"));
        }
        if progress.is_ahead {
            let last = progress.reported;
            return Err(format!("most nodes of chain {chain} have lost their blocks after {last}"));
        }
        progress.head.clone().ok_or_else(|| format!("the state of chain {chain} is being loaded"))
    }

    /// # Errors
    /// Why front-ends may not read the chain.
    pub fn check_caught_up(&self) -> Result<(), String> {
        let head = self.head()?;
        if self.has_caught_up() { Ok(()) } else { Err(self.behind(&head, "has not caught up")) }
    }

    /// Why the observer is not ready.
    pub fn problem(&self, now: TimeMs) -> Option<String> {
        let checked = self.check_caught_up().and_then(|()| self.head());
        let is_behind = self.report(now).is_behind();
        checked.map_or_else(Some, |head| is_behind.then(|| self.behind(&head, "is behind")))
    }

    pub fn report(&self, now: TimeMs) -> ObservedChain {
        let progress = lock(&self.progress);
        let head = progress.head.as_ref();
        let height = head.map_or(0, |head| head.header.height.get());
        ObservedChain {
            height,
            lag: progress.reported.get().saturating_sub(height),
            behind_ms: head.map(|head| now.get().saturating_sub(head.complete_until.get())),
            outcomes: progress.outcomes,
            alarm: progress.alarm.clone(),
        }
    }

    fn behind(&self, head: &Head, how: &str) -> String {
        let (progress, chain, own) = (lock(&self.progress), self.handle.chain, head.header.height);
        let mut details = progress.problems.clone();
        if progress.reported > own {
            details.insert(0, format!("the nodes are at {}", progress.reported));
        }
        if details.is_empty() {
            details.push("no majority of its nodes has reported a leader".to_owned());
        }
        format!("chain {chain} {how} at block {own} ({})", details.join(", "))
    }
}
