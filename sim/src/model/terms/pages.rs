//! Sealed pages. For the model they decide only how long an entry takes room: what a key or a refund
//! is answered comes from plain maps, wherever the ledger has the entry.

use tributary_types::{Slot, TimeMs};

use super::TermsState;
use crate::model::chain::Chain;
use crate::model::choices::{KeyRow, SealedRows};
use crate::model::difference::Difference;

impl TermsState {
    /// A page goes with its last entry. Returns whether one went.
    pub(super) fn drop_pages(&mut self, time: TimeMs, refund_cutoff: TimeMs) -> bool {
        let before = self.key_pages.len() + self.sum_pages.len();
        self.key_pages.retain(|page| page.iter().any(|key| time < key.until));
        self.sum_pages.retain(|page| page.iter().any(|sum| sum.paid > refund_cutoff));
        self.key_pages.len() + self.sum_pages.len() < before
    }

    /// The slot of each record in a page.
    pub(in crate::model) fn sealed_slots(&self) -> impl Iterator<Item = Slot> {
        let keys = self.key_pages.iter().flatten().filter_map(|key| key.slot());
        keys.chain(self.sum_pages.iter().flatten().filter_map(|sum| sum.payer.slot()))
    }
}

impl Chain {
    /// A page must have entries of the table as they are, and none that can still change.
    pub(in crate::model) fn seal(&mut self, rows: &SealedRows) -> Result<(), Difference> {
        if !self.version().has_sealed_pages {
            return Err(self.differs("a sealed page under old rules", "none", rows));
        }
        let (log, line) = match rows {
            SealedRows::Keys(rows) => {
                self.seal_keys(rows, false)?;
                (0, "sealed: page of keys")
            }
            SealedRows::References(rows) => {
                self.seal_keys(rows, true)?;
                (1, "sealed: page of references")
            }
            SealedRows::Refunded(rows) => {
                for row in rows {
                    let name = (row.payer, row.id);
                    let is_awaited =
                        self.terms.pending.values().any(|it| it.refund_of == Some(name));
                    match self.terms.refunded.get_mut(&name) {
                        Some((own, is_sealed @ false)) if own == row && !is_awaited => {
                            *is_sealed = true;
                        }
                        _ => {
                            return Err(self.differs(
                                "a sealed sum",
                                "a final one of the table",
                                row,
                            ));
                        }
                    }
                }
                self.terms.sum_pages.push(rows.clone());
                (2, "sealed: page of refunded sums")
            }
        };
        self.terms.pages_sealed[log] += 1;
        self.block.seen.push(line);
        Ok(())
    }

    fn seal_keys(&mut self, rows: &[KeyRow], are_references: bool) -> Result<(), Difference> {
        let mut page = Vec::new();
        for row in rows {
            let own = self.terms.keys.get_mut(&row.tag).filter(|own| {
                own.row() == *row
                    && own.is_reference() == are_references
                    && !own.is_sealed
                    && !own.code.is_pending()
            });
            let Some(own) = own else {
                return Err(self.differs("a sealed key", "a final one of the table", row));
            };
            own.is_sealed = true;
            page.push(own.clone());
        }
        self.terms.key_pages.push(page);
        Ok(())
    }
}
