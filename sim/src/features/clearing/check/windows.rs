//! A window has exactly the payments between its blocks and those of the window before it.

use std::collections::BTreeMap;

use tributary_ledger::clearing::{
    ClearingAnswer, ClearingQuery, Scheme, Viewer, WindowLine, WindowReport, WindowTransfer,
};
use tributary_ledger::{Balance, Ledger};
use tributary_types::AssetId;

use super::payments::Payments;
use super::wires::Books;

/// Newest first.
#[must_use]
pub fn last_windows(hf: &Ledger, asset: AssetId, limit: u32) -> Vec<WindowReport> {
    match hf
        .read_clearing(Viewer::Auditor, &ClearingQuery::Windows { asset, before: u64::MAX, limit })
    {
        Some(ClearingAnswer::Windows(last)) => last,
        _ => Vec::new(),
    }
}

impl Books {
    pub(super) fn check_new_window(
        &mut self,
        scheme: &Scheme,
        hf: &Ledger,
        payments: &Payments,
    ) -> Result<(), String> {
        if scheme.windows == self.windows {
            return Ok(());
        }
        self.windows += 1;
        let (asset, window) = (scheme.asset.id, self.windows);
        let wrong = |text: &str| format!("window {window} of asset {asset} {text}");
        if self.awaits_wires {
            return Err(wrong("closes before the lost wires are entered"));
        }
        let report = last_windows(hf, asset, 1).pop().filter(|it| it.window.number == window);
        let report = report.ok_or_else(|| wrong("is not the last one"))?;
        let heights: BTreeMap<_, _> = report.window.heights.into_iter().collect();
        if self.heights.iter().any(|(chain, before)| heights.get(chain) < Some(before)) {
            return Err(wrong("ends before it begins"));
        }
        let mut turnovers = payments.turnovers(asset, |it| {
            let height = Some(&it.height);
            it.is_counted
                && self.heights.get(&it.chain) < height
                && height <= heights.get(&it.chain)
        });
        self.heights = heights;
        for WindowTransfer { member, line, .. } in report.transfers {
            let turnover = turnovers.remove(&member).unwrap_or_default();
            let carried = std::mem::take(&mut self.members.entry(member).or_default().carried);
            let own = WindowLine { window, turnover, carried };
            if line != own {
                return Err(wrong(&format!(
                    "has {line:?} for {member}, the outcomes give {own:?}"
                )));
            }
            self.unsettled.insert(
                (window, member),
                Balance::of(turnover.received, turnover.paid).plus(carried),
            );
        }
        let is_complete =
            turnovers.is_empty() && self.members.values().all(|it| it.carried.is_zero());
        if is_complete { Ok(()) } else { Err(wrong("lacks the line of a member")) }
    }
}
