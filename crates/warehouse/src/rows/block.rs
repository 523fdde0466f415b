//! All rows of one block. They have everything that is under its receipts root.

use std::collections::BTreeMap;

use tributary_chain::merkle::TreeCommitment;
use tributary_chain::record::DocumentFingerprint;
use tributary_chain::terms::end_to_end;
use tributary_chain::{Batch, Body, Header};
use tributary_ledger::BlockOutcomes;
use tributary_ledger::outcome::{Subject, document_leaf, outcome_leaf, receipts_root};
use tributary_types::codec::decode_exact;
use tributary_types::payment::Payment;
use tributary_types::{BlockHeight, ChainId, Encode as _, Hash, PaymentRecord, TimeMs};

use super::deliveries::{Delivered, Messages, Received};
use super::movements::Effect;
use super::operations::OperationOutcome;
use super::outcomes::{Outcome, Stage};
use super::place::Place;
use crate::batch::{Cell, Row, Sink};
use crate::features::exchange::exchange_ends;
use crate::table::Table;
use crate::text;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct BlockRows {
    pub(crate) header: Header,
    pub(crate) deliveries: Vec<Delivered>,
    pub(crate) outcomes: Vec<Outcome>,
    pub(crate) operations: Vec<OperationOutcome>,
    documents: Vec<(Payment, DocumentFingerprint)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Completed {
    Payment(Payment),
    /// Both are from its first payer to its last payee, each in the currency of one of them.
    Exchange {
        sent: Payment,
        received: Payment,
    },
}

/// The payments that have reached their payee in this block. Over all chains each comes once, as its credit
/// does in `movements`. An exchange comes when its payer's chain commits it. `None` if the outcomes are not
/// those of the body.
#[must_use]
pub fn completed_payments(
    block: (&Header, &Body, &BlockOutcomes),
    cluster: &Hash,
) -> Option<Vec<Completed>> {
    let rows = BlockRows::of(block, cluster, &mut Received::new())?;
    Some(completed_among(&rows.outcomes))
}

/// The outcomes are those of one block.
pub(crate) fn completed_among(outcomes: &[Outcome]) -> Vec<Completed> {
    let parsed = outcomes.iter().filter_map(|it| Some((it.record.parse().ok()?, it)));
    let legs = outcomes.iter().filter(|it| it.receipt.exchange_step().is_some());
    let legs = legs.filter(|it| it.receipt.code.is_committed());
    let exchanges =
        exchange_ends(legs.filter_map(|it| Some((it.record.parse().ok()?, it.receipt))));
    let completed = |(payment, outcome): (Payment, &Outcome)| {
        if outcome.receipt.exchange_step().is_some() {
            let [first, last] = exchanges.get(&payment.id).filter(|it| it.contains(&payment))?;
            let [sent, received] = [first, last].map(|leg| end_to_end(first, last, leg));
            return Some(Completed::Exchange { sent, received });
        }
        let is_credited = matches!(outcome.effect(payment.kind), Effect::Both | Effect::Credit);
        is_credited.then_some(Completed::Payment(payment))
    };
    parsed.filter_map(completed).collect()
}

impl BlockRows {
    /// `None` if the outcomes are not those of the body.
    pub(crate) fn of(
        (header, body, outcomes): (&Header, &Body, &BlockOutcomes),
        cluster: &Hash,
        received: &mut Received,
    ) -> Option<Self> {
        let in_body = outcomes.receipts.len();
        if body.batches.iter().map(Batch::outcome_count).sum::<usize>() != in_body {
            return None;
        }
        let (mut rows, mut messages) = (Self::empty(header.clone()), Messages::default());
        for delivery in &body.deliveries {
            let delivered = Delivered::of(delivery, cluster, received);
            messages.add(delivery, &delivered);
            rows.deliveries.push(delivered);
        }
        rows.outcomes.reserve(outcomes.len());
        for (ordinal, (subject, &receipt)) in (0_u32..).zip(outcomes.iter(body)) {
            match subject {
                Subject::Operation(operation) => {
                    let operation = operation.clone();
                    rows.operations.push(OperationOutcome { ordinal, operation, receipt });
                }
                Subject::Payment(&record) => {
                    let is_late = ordinal as usize >= in_body;
                    let stage = if is_late {
                        messages.stage_of(&record, &receipt)
                    } else {
                        Stage::Submitted
                    };
                    rows.outcomes.push(Outcome { ordinal, record, receipt, stage });
                }
            }
        }
        rows.documents = outcomes.documents(body);
        Some(rows)
    }

    /// From a row of `blocks`. [`BlockRows::parse_row`] adds the rest.
    pub(crate) fn parse(row: Row<'_>) -> Option<Self> {
        let [chain, height, time, _, parent, set, body, receipts, state, channels] = row.cells();
        Some(Self::empty(Header {
            chain: ChainId::new(chain.number()?),
            height: BlockHeight::new(height.number()?),
            parent: parent.parse()?,
            time: TimeMs::new(time.number()?),
            validator_set: set.parse()?,
            body_root: body.parse()?,
            receipts_root: receipts.parse()?,
            state_root: state.parse()?,
            channels_root: channels.parse()?,
        }))
    }

    /// Outcomes must come before documents.
    pub(crate) fn parse_row(
        &mut self,
        table: Table,
        row: Row<'_>,
        received: &mut Received,
    ) -> Option<()> {
        match table {
            Table::Deliveries => self.deliveries.push(Delivered::parse(row, received)?),
            Table::Outcomes => self.outcomes.push(Outcome::parse(row)?),
            Table::Operations => self.operations.push(OperationOutcome::parse(row)?),
            Table::Documents => {
                let ordinal: u32 = row.get("ordinal").number()?;
                let index = self.outcomes.binary_search_by_key(&ordinal, |it| it.ordinal).ok()?;
                let document =
                    decode_exact(&hex::decode(row.get("document").text()?).ok()?).ok()?;
                self.documents.push((self.outcomes[index].record.parse().ok()?, document));
            }
            _ => {}
        }
        Some(())
    }

    /// Returns the header's hash.
    pub(crate) fn render(&self, cluster: &Hash, to: &mut impl Sink) -> Hash {
        let (header, place) = (&self.header, Place::of(&self.header));
        let Header { parent, validator_set, body_root, receipts_root, state_root, .. } = *header;
        let hash = header.hash(cluster);
        let hashes = [
            hash,
            parent,
            validator_set,
            body_root,
            receipts_root,
            state_root,
            header.channels_root,
        ]
        .map(|it| text::hex::<64>(it.as_bytes()));
        let counts = [self.outcomes.len(), self.operations.len(), self.deliveries.len()];
        let [chain, height, _, time] = place.cells(0);
        let mut cells = vec![chain, height, time];
        cells.extend(hashes.iter().map(|it| Cell::Text(it)));
        cells.extend(counts.map(|count| Cell::unsigned(count as u64)));
        to.push(Table::Blocks, &cells);

        (0..).zip(&self.deliveries).for_each(|(ordinal, it)| it.render(place, ordinal, to));
        self.outcomes.iter().for_each(|it| it.render(place, None, to));
        self.operations.iter().for_each(|it| it.render(place, to));
        if !self.documents.is_empty() {
            self.render_documents(place, to);
        }
        hash
    }

    /// Whether the rows are exactly the leaves under the header's receipts root.
    pub(crate) fn has_receipts_root(&self) -> bool {
        let payments = self.outcomes.iter();
        let payments = payments.map(|it| (it.ordinal, Subject::Payment(&it.record), &it.receipt));
        let operations = self.operations.iter();
        let operations =
            operations.map(|it| (it.ordinal, Subject::Operation(&it.operation), &it.receipt));
        let mut all: Vec<_> = payments.chain(operations).collect();
        all.sort_by_key(|(ordinal, ..)| *ordinal);
        let leaves = all.iter().map(|(_, subject, receipt)| outcome_leaf(*subject, receipt));
        let leaves = leaves
            .chain(self.documents.iter().map(|(payment, it)| document_leaf(payment, *it)))
            .collect();
        (0..).zip(&all).all(|(expected, (ordinal, ..))| expected == *ordinal)
            && self.outcomes.is_sorted_by_key(|it| it.ordinal)
            && self.operations.is_sorted_by_key(|it| it.ordinal)
            && receipts_root(&TreeCommitment::of(leaves)) == self.header.receipts_root
    }

    fn empty(header: Header) -> Self {
        let (deliveries, outcomes) = (Vec::new(), Vec::new());
        Self { header, deliveries, outcomes, operations: Vec::new(), documents: Vec::new() }
    }

    /// A document names the first outcome that has accepted its payment.
    fn render_documents(&self, place: Place, to: &mut impl Sink) {
        let mut ordinals = BTreeMap::new();
        for outcome in self.outcomes.iter().filter(|it| it.is_accepted()) {
            ordinals.entry(outcome.record.to_bytes()).or_insert(outcome.ordinal);
        }
        for (payment, document) in &self.documents {
            let ordinal = ordinals.get(&PaymentRecord::from(payment).to_bytes());
            let Some(&ordinal) = ordinal else { continue };
            let [chain, height, ordinal, time] = place.cells(ordinal);
            let (id, document) = (text::id(payment.id), text::hex::<64>(&document.to_bytes()));
            let cells = [chain, height, ordinal, time, Cell::Text(&id), Cell::Text(&document)];
            to.push(Table::Documents, &cells);
        }
    }
}
