//! Counts the statement rows that the HF chain has credited.

use std::collections::BTreeMap;

use tributary_chain::{Body, Message};
use tributary_ledger::{ChainKind, Ledger};
use tributary_types::ChainId;
use tributary_types::codec::{DecodeError, Reader};

/// The last counted message of each user chain.
pub struct CreditedRows(BTreeMap<ChainId, u64>);

impl CreditedRows {
    pub fn new(ledger: &Ledger) -> Self {
        Self(received(ledger))
    }

    /// The new rows in the body of an executed block. `ledger` is at that block or beyond.
    pub fn count(&mut self, ledger: &Ledger, body: &[u8]) -> Result<u64, DecodeError> {
        if !matches!(ledger.kind(), ChainKind::Hf) {
            return Ok(0);
        }
        let (received, mut rows) = (received(ledger), 0);
        for delivery in Body::decode_up_to_batches(&mut Reader::new(body))?.deliveries {
            let Some(&last) = received.get(&delivery.source()) else { continue };
            let accepted = (delivery.first_sequence..=last).zip(&delivery.messages);
            rows += new_rows(accepted, self.0.entry(delivery.source()).or_default());
        }
        Ok(rows)
    }
}

fn received(ledger: &Ledger) -> BTreeMap<ChainId, u64> {
    ledger.channel_status().into_iter().map(|it| (it.peer, it.received)).collect()
}

/// The deliveries of two relays can overlap, so only messages after `counted` are new.
fn new_rows<'a>(messages: impl Iterator<Item = (u64, &'a Message)>, counted: &mut u64) -> u64 {
    let mut rows = 0;
    for (sequence, message) in messages {
        if let Message::Statement(statement) = message
            && sequence > *counted
        {
            *counted = sequence;
            rows += statement.rows.len() as u64;
        }
    }
    rows
}

#[cfg(test)]
mod tests {
    use tributary_chain::message::{Counters, Statement, StatementRow};
    use tributary_types::{
        AccountClass, AccountId, AssetId, BlockHeight, Hash, InstitutionId, Slot, TimeMs,
    };

    use super::*;

    #[test]
    fn a_statement_that_is_delivered_twice_counts_once() {
        let (name, slot) = ("shop".parse().unwrap(), Slot::new(3).unwrap());
        let account = AccountId::named(AccountClass::Hf, InstitutionId::new(1), &name, slot);
        let row = StatementRow { account, asset: AssetId::new(1), counters: Counters::default() };
        let message = Message::Statement(Statement {
            epoch: 1,
            first_height: BlockHeight::new(1),
            last_height: BlockHeight::new(1),
            time: TimeMs::new(1),
            previous: Hash::ZERO,
            rows: vec![row; 3],
        });
        let mut counted = 0;
        let rows = [1..=2_u64, 2..=3, 1..=3]
            .map(|sequences| new_rows(sequences.map(|it| (it, &message)), &mut counted));
        assert_eq!(rows, [6, 3, 0]);
    }
}
