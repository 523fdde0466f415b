//! Tells the arrival of a transfer from its final outcome on the payer's chain. Both are late outcomes,
//! and their receipts can be equal.
//!
//! An arrival has its message in the block. But a chain does not verify the messages that it has
//! received before, so a relay or a proposer can add any. If the block may also answer the transfer,
//! the earlier blocks decide: it has arrived only if it was not pending on this chain.

use std::collections::BTreeSet;

use tributary_chain::Message;
use tributary_types::{Link, PaymentRecord};

use crate::history::archive::block::Block;
use crate::history::archive::blocks::BlockReader;
use crate::history::archive::history::ReadError;
use crate::history::archive::search::{IdWindow, Search};

type Id = [u8; 16];

/// The transfers that other chains have sent in one block.
pub struct Arrivals(BTreeSet<(Id, [u128; 2])>);

impl Arrivals {
    /// # Errors
    /// As [`Search::run`].
    pub fn of(
        reader: &BlockReader,
        window: IdWindow,
        block: &Block,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<Self, ReadError> {
        let (mut sent, mut answered) = (BTreeSet::new(), BTreeSet::<Id>::new());
        for message in block.body.deliveries.iter().flat_map(|delivery| &delivery.messages) {
            match message {
                Message::Transfer(transfer) => _ = sent.insert(key(&transfer.payment)),
                Message::TransferOutcome(answer) => _ = answered.insert(answer.id.to_be_bytes()),
                Message::Shape(bytes) => answered.extend(bytes.possible_ids()),
                _ => {}
            }
        }
        for (record, receipt) in &block.outcomes.late {
            // A transaction's leg between two customers is late too, but has never left this chain.
            if sent.contains(&key(record))
                && let Ok(payment) = record.parse()
                && (matches!(receipt.link(), Some(Link::PartOf(_) | Link::ReversalIn(_)))
                    || answered.contains(record.id_bytes())
                        && Search::new(reader, payment.id, is_wanted).was_pending(
                            record,
                            window,
                            block.header.height,
                        )?)
            {
                sent.remove(&key(record));
            }
        }
        Ok(Self(sent))
    }

    #[must_use]
    pub fn contains(&self, record: &PaymentRecord) -> bool {
        self.0.contains(&key(record))
    }
}

/// Payers on different chains can use the same id.
const fn key(record: &PaymentRecord) -> (Id, [u128; 2]) {
    (*record.id_bytes(), record.account_numbers())
}

#[cfg(test)]
mod tests {
    use tributary_chain::channel::ChannelLeaf;
    use tributary_chain::merkle::{MerklePath, TreeCommitment};
    use tributary_chain::message::{Transfer, TransferOutcome};
    use tributary_chain::shape::ShapeBytes;
    use tributary_chain::{Certificate, Delivery};
    use tributary_types::{ChainId, Encode as _, Hash, OutcomeCode, PaymentId, TimeMs};

    use super::*;
    use crate::history::archive::block::samples::{committed, payment, replica_with, stored_block};

    const WINDOW: IdWindow = IdWindow { back_ms: 100, ahead_ms: 20 };

    /// Block 1 has these submissions. Block 2 has the late outcome, the transfer's message and `further`.
    fn has_arrived(
        id: PaymentId,
        submitted: Vec<(PaymentId, OutcomeCode)>,
        further: Vec<Message>,
    ) -> bool {
        let stored = [
            stored_block(1, 10, submitted, vec![]),
            stored_block(2, 500, vec![], vec![committed(id)]),
        ];
        let (mut block, record) = (Block::decode(&stored[1]).unwrap(), (&payment(id)).into());
        block.body.deliveries.push(Delivery {
            first_sequence: 1,
            messages: [vec![Message::Transfer(Transfer { payment: record })], further].concat(),
            tail: Vec::new(),
            leaf: ChannelLeaf {
                peer: ChainId::new(1),
                sent_sequence: 2,
                sent_digest: Hash::ZERO,
                received_sequence: 0,
            },
            path: MerklePath { index: 0, siblings: Vec::new() },
            channels: TreeCommitment { root: Hash::ZERO, count: 1 },
            header: block.header.clone(),
            certificate: Certificate::new(Vec::new()),
        });
        let is_in = |block: &Block| {
            Arrivals::of(&replica_with(&stored), WINDOW, block, &|| true).unwrap().contains(&record)
        };
        let mut with_leg = block.clone();
        with_leg.outcomes.late[0].1.detail = Link::PartOf(id.leg(1)).to_detail();
        assert!(!is_in(&with_leg), "a leg of a transaction never arrives");
        is_in(&block)
    }

    #[test]
    fn an_added_message_neither_hides_a_final_outcome_nor_doubles_it() {
        let id = PaymentId::new(TimeMs::new(10), [1; 10]);
        let answer = Message::TransferOutcome(TransferOutcome { id, code: OutcomeCode::Committed });
        let moved = Message::Shape(ShapeBytes((17_u8, (id, ChainId::new(3))).to_bytes()));
        assert!(has_arrived(id, vec![], vec![]));
        for answer in [answer, moved] {
            assert!(!has_arrived(id, vec![(id, OutcomeCode::InTransit)], vec![answer.clone()]));
            assert!(has_arrived(id, vec![], vec![answer.clone()]));
            assert!(has_arrived(id, vec![(id, OutcomeCode::InsufficientFunds)], vec![answer]));
        }
    }
}
