//! After a restore, the agent's bank shows whether all lost wires are entered again.
//!
//! The totals are gross, because the wires of an omitted window net to zero.

use tributary_ledger::rules_version::RULES_WITH_RECOVERY;

use super::{Clearing, WindowError};
use crate::{
    AgentStep, Amount, AskError, AssetId, Balance, ClearingEvent, Scheme, TimeMs, Wire, WirePurpose,
};

/// Entries or windows in one read.
const PAGE: u32 = 256;

/// What the agent's own records say about an asset's bank account. Ordered wires count too.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BankTotals {
    /// A time before the backup, at which no wire was in progress.
    pub since: TimeMs,
    /// All that members have wired since then.
    pub paid_in: Amount,
    /// All that was wired to members since then.
    pub paid_out: Amount,
    /// The number of the last window that was closed before the restore, or 0.
    pub last_window: u64,
}

impl Clearing<'_> {
    /// [Resumes](Clearing::resume) if the journal has the bank's totals. From protocol version 9 on, it first
    /// closes the lost windows as empty. It does nothing unless the scheme awaits wires.
    ///
    /// # Errors
    /// [`WindowError`]. Nothing is ordered if the totals differ or begin too late.
    pub async fn reconcile(self, scheme: &Scheme, bank: BankTotals) -> Result<(), WindowError> {
        let Some((epoch, cut)) = self.awaited_wires(scheme).await?.zip(self.cut(scheme).await?)
        else {
            return Ok(());
        };
        let asset = scheme.asset.id;
        let (paid_in, paid_out) = self.totals(asset, bank.since, cut).await?;
        let mut differences = Vec::new();
        for (side, stated, own) in [("in", bank.paid_in, paid_in), ("out", bank.paid_out, paid_out)]
        {
            if Balance::from(stated) != own {
                let word = if Balance::from(stated) > own { "more" } else { "less" };
                differences.push(format!("{word} was paid {side} than the ledger has"));
            }
        }
        if !differences.is_empty() {
            return Err(WindowError::TotalsDiffer(differences.join(", and ")));
        }
        if self.has_pauses().await? {
            return Ok(self.order(asset, AgentStep::Reconciled((epoch, bank.last_window))).await?);
        }
        Ok(self.resume(asset, epoch).await?)
    }

    /// Whether members cannot pay each other, because the agent has not resumed after a restore.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn is_paused(self, scheme: &Scheme) -> Result<bool, AskError> {
        Ok(scheme.is_enforced
            && self.awaited_wires(scheme).await?.is_some()
            && self.has_pauses().await?)
    }

    async fn has_pauses(self) -> Result<bool, AskError> {
        let hf_chain = self.client.genesis().hf_chain();
        let rules = self.client.admin().rules_where(|it| it == hf_chain).await?;
        Ok(rules.iter().any(|it| it.value.version >= RULES_WITH_RECOVERY))
    }

    /// The HF chain's time in the backup of the first restore since the agent last resumed.
    async fn cut(self, scheme: &Scheme) -> Result<Option<TimeMs>, AskError> {
        let hf_chain = self.client.genesis().hf_chain();
        let epochs = self.client.epochs(hf_chain).await?;
        let later = epochs.begun.iter().rev().take_while(|it| Some(it.id()) != scheme.epoch);
        Ok(later.map(|it| it.restore.cut(hf_chain).time).min())
    }

    /// What was paid in and out by the journal.
    async fn totals(
        self,
        asset: AssetId,
        since: TimeMs,
        cut: TimeMs,
    ) -> Result<(Balance, Balance), WindowError> {
        use WirePurpose::{AddCover, PaidIn, PaidOut, RemoveCover, Settle, SettleByCover};
        let (mut paid_in, mut paid_out) = (Balance::ZERO, Balance::ZERO);
        for wire in self.wires_since(asset, since).await? {
            match wire.purpose {
                AddCover(amount) | PaidIn(amount) => paid_in = paid_in.plus(amount.into()),
                RemoveCover(amount) | PaidOut(amount) => paid_out = paid_out.plus(amount.into()),
                Settle(_) | SettleByCover(_) => {}
            }
        }
        let (mut latest, mut page) = (cut, self.windows(asset, None, PAGE).await?);
        while let Some(oldest) = page.last().map(|it| it.window.number) {
            for report in &page {
                for transfer in &report.transfers {
                    // It may have been wired before the backup, and confirmed after it.
                    if transfer.is_open() {
                        latest = latest.min(report.closed);
                    }
                    if let Some((time, Wire { purpose: Settle(_), .. })) = &transfer.settled
                        && *time >= since
                    {
                        paid_in = paid_in.minus(transfer.line.net().min(Balance::ZERO));
                        paid_out = paid_out.plus(transfer.line.net().max(Balance::ZERO));
                    }
                }
            }
            page = self.windows(asset, Some(oldest), PAGE).await?;
        }
        if since > latest {
            Err(WindowError::TotalsTooLate(latest))
        } else {
            Ok((paid_in, paid_out))
        }
    }

    async fn wires_since(self, asset: AssetId, since: TimeMs) -> Result<Vec<Wire>, AskError> {
        let (mut wires, mut before) = (Vec::new(), u32::MAX);
        while before > 0 {
            let page = self.journal_before(Some(asset), before, PAGE).await?;
            before = page.next;
            for (_, entry) in page.entries {
                if entry.time < since {
                    return Ok(wires);
                }
                if let ClearingEvent::WireConfirmed(wire) = entry.event {
                    wires.push(wire);
                }
            }
        }
        Ok(wires)
    }
}
