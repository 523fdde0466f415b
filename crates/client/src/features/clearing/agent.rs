//! The orders of a settlement agent. Each can be repeated: doing the same again changes nothing.

use std::time::Duration;

use futures_util::future::try_join_all;

use super::Clearing;
use crate::{
    Action, AgentOrder, AgentStep, AskError, AssetId, ChainId, OperationError, OutcomeCode,
    Schedule, ShortId, TimeMs, WindowReport, Wire, operation,
};

/// A window waits so long for the chains' reports, beyond the settlement interval.
const REPORTS_WAIT: Duration = Duration::from_secs(5);

/// The result of [`Clearing::close`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClosedWindow {
    /// With the lines of all members.
    pub report: WindowReport,
    /// The chains that have not reported in time. Their last payments may go into the next window.
    pub late: Vec<ChainId>,
}

/// Windows were not closed, released or resumed, or it is unknown whether they were.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum WindowError {
    /// An order has failed.
    #[error(transparent)]
    Order(#[from] OperationError),
    /// A read before or after the order has failed.
    #[error(transparent)]
    Read(#[from] AskError),
    /// There is no closed window with this number.
    #[error("window {0} is not closed")]
    NotClosed(u64),
    /// The bank's totals must begin at this time or earlier.
    #[error("the totals begin too late to show every wire that may be lost")]
    TotalsTooLate(TimeMs),
    /// The bank's totals are not those of the journal. The text says which is larger.
    #[error(
        "{0}: compare the bank's statement with `clearing log`. If a total is higher, enter the missing \
         wires. If it is lower, check that it includes ordered wires and the agent's own, and that no \
         wire was entered twice"
    )]
    TotalsDiffer(String),
}

impl Clearing<'_> {
    /// Books a wire once. Confirm cover that leaves before you wire it, and all other wires afterwards.
    ///
    /// # Errors
    /// [`OperationError`]. The code is `key_reused` if the key belongs to another wire, and `no_headroom`
    /// if the member needs this cover for its debts.
    pub async fn confirm(self, asset: AssetId, wire: Wire) -> Result<(), OperationError> {
        self.order(asset, AgentStep::Confirm(wire)).await
    }

    /// Closes the window with this number, which is one above [`Scheme::windows`](crate::Scheme::windows).
    /// Then it [releases](Clearing::release) what it can.
    ///
    /// # Errors
    /// [`WindowError`]. The code is `status_conflict` until the wires that a restore has lost are entered.
    pub async fn close(self, asset: AssetId, window: u64) -> Result<ClosedWindow, WindowError> {
        let late = self.late_chains(asset).await?;
        self.order(asset, AgentStep::Close(window)).await?;
        Ok(ClosedWindow { report: self.release(asset, window).await?, late })
    }

    /// Takes each creditor's amount from its headroom, so that you may wire it. The transfer of a member
    /// that has spent this money still [awaits its release](crate::WindowTransfer::awaits_release) afterwards.
    ///
    /// # Errors
    /// [`WindowError`].
    pub async fn release(self, asset: AssetId, window: u64) -> Result<WindowReport, WindowError> {
        let missing = || WindowError::NotClosed(window);
        let before = self.window(asset, window).await?.ok_or_else(missing)?;
        let creditors: Vec<_> =
            before.transfers.iter().filter(|it| it.awaits_release()).map(|it| it.member).collect();
        try_join_all(creditors.into_iter().map(|member| async move {
            match self.order(asset, AgentStep::Release((window, member))).await {
                Err(error) if error.code() == Some(OutcomeCode::NoHeadroom) => Ok(()),
                result => result,
            }
        }))
        .await?;
        self.window(asset, window).await?.ok_or_else(missing)
    }

    /// Lets the clock close windows, or ends that.
    ///
    /// # Errors
    /// [`OperationError`].
    pub async fn schedule(
        self,
        asset: AssetId,
        schedule: Option<Schedule>,
    ) -> Result<(), OperationError> {
        self.order(asset, AgentStep::Schedule(schedule)).await
    }

    /// Declares that all wires since the backup are entered again. [`Clearing::awaited_wires`] tells the epoch.
    /// Nothing checks that, so protocol version 9 refuses it with `status_conflict`: use [`Clearing::reconcile`].
    ///
    /// # Errors
    /// [`OperationError`].
    pub async fn resume(self, asset: AssetId, epoch: ShortId) -> Result<(), OperationError> {
        self.order(asset, AgentStep::Resume(epoch)).await
    }

    /// Waits for the chains' reports, and returns those that have not come.
    async fn late_chains(self, asset: AssetId) -> Result<Vec<ChainId>, AskError> {
        let hf_chain = self.client.genesis().hf_chain();
        let interval =
            Duration::from_millis(self.client.admin().settlement_interval_ms(hf_chain).await?);
        self.wait_for_reports(asset, (REPORTS_WAIT + interval).min(self.client.deadline())).await
    }

    pub(super) async fn order(self, asset: AssetId, step: AgentStep) -> Result<(), OperationError> {
        let action = Action::Clear(Box::new(AgentOrder { asset, step }));
        self.client.admin().commit_operation(operation(action)).await.map(drop)
    }
}
