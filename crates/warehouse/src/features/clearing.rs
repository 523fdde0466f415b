//! The rows of `windows`. A window is in the HF chain's state, and in no outcome. So its first row has its
//! proof, and the height of its rows is that of the proof.

use tributary_ledger::Balance;
use tributary_ledger::proof::ClearingProof;
use tributary_types::AssetId;

use crate::batch::{Cell, Row, Sink};
use crate::table::Table;
use crate::trust::Trust;

/// An asset, and the number of one of its windows.
pub(crate) type WindowKey = (AssetId, u64);

pub(crate) fn key_of(row: Row<'_>) -> Option<WindowKey> {
    Some((AssetId::new(row.get("asset").number()?), row.get("number").number()?))
}

/// Checks a proof, and tells which window it is of. `is_whole` demands the lines of all members.
pub(crate) fn check(
    proof: &ClearingProof,
    trust: &Trust,
    is_whole: bool,
) -> Result<WindowKey, String> {
    proof.verify(&trust.genesis).map_err(|error| error.to_string())?;
    trust.epochs.check(&proof.block.header).map_err(|error| error.to_string())?;
    let report = proof.window().ok_or("it has no window")?;
    if is_whole && report.transfers.len() as u64 != report.window.members {
        return Err("it lacks the lines of some members".to_owned());
    }
    Ok((report.asset, report.window.number))
}

/// The proof must have passed [`check`].
pub(crate) fn render(proof: &ClearingProof, to: &mut impl Sink) {
    let Some(report) = proof.window() else { return };
    let mut json = serde_json::to_string(proof).ok();
    // The limits of clearing keep its amounts far below 2^127.
    let amount = |balance: Balance| Cell::Amount(balance.to_signed().unwrap_or(i128::MAX));
    for transfer in &report.transfers {
        let (turnover, json) = (transfer.line.turnover, json.take());
        let cells = [
            Cell::unsigned(proof.block.header.height.get()),
            Cell::unsigned(report.asset.get()),
            Cell::unsigned(report.window.number),
            Cell::unsigned(report.window.opened.get()),
            Cell::unsigned(report.closed.get()),
            Cell::unsigned(report.window.agent.get()),
            Cell::unsigned(transfer.member.get()),
            amount(turnover.paid.into()),
            amount(turnover.received.into()),
            Cell::unsigned(turnover.payments_made),
            Cell::unsigned(turnover.payments_received),
            amount(transfer.line.carried),
            amount(transfer.line.net()),
            json.as_deref().map_or(Cell::Null, Cell::word),
        ];
        to.push(Table::Windows, &cells);
    }
}
