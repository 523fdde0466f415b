//! The rows of `operations`. The column `raw` has the whole outcome, and the others follow from it.

use tributary_chain::Operation;
use tributary_chain::operation::Target;
use tributary_types::codec::decode_exact;
use tributary_types::{Encode as _, Receipt};

use super::place::Place;
use crate::batch::{Cell, Row, Sink};
use crate::table::Table;
use crate::text;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct OperationOutcome {
    pub(crate) ordinal: u32,
    pub(crate) operation: Operation,
    pub(crate) receipt: Receipt,
}

impl OperationOutcome {
    pub(crate) fn render(&self, place: Place, to: &mut impl Sink) {
        let Self { ordinal, operation, receipt } = self;
        // A refused operation can have values without a form in JSON. It still has its bytes.
        let json = serde_json::to_string(&operation.action).unwrap_or_default();
        let inside = json.strip_prefix("{\"").and_then(|it| it.strip_suffix('}'));
        let (action, details) = inside.and_then(|it| it.split_once("\":")).unwrap_or(("", "null"));
        let account = match operation.action.info().target {
            Target::User(it) | Target::Merchant(it) | Target::OwnAccount(it) => Some(it.to_ascii()),
            _ => None,
        };
        let raw = hex::encode([operation.to_bytes(), receipt.to_bytes()].concat());
        let [chain, height, ordinal, time] = place.cells(*ordinal);
        let id = text::id(operation.id);
        let cells = [
            chain,
            height,
            ordinal,
            time,
            Cell::Text(&id),
            Cell::word(action),
            account.as_ref().map_or(Cell::Null, |it| Cell::Text(it)),
            Cell::word(details),
            Cell::word(receipt.code.as_str()),
            Cell::unsigned(receipt.replay),
            Cell::word(&raw),
        ];
        to.push(Table::Operations, &cells);
    }

    pub(crate) fn parse(row: Row<'_>) -> Option<Self> {
        let (operation, receipt) = decode_exact(&hex::decode(row.get("raw").text()?).ok()?).ok()?;
        Some(Self { ordinal: row.get("ordinal").number()?, operation, receipt })
    }
}
