//! One decoded block: its payments and operations by index, each with its outcome.
//!
//! Outcomes are numbered in the order of [`BlockOutcomes`]: first the body's items, per batch its
//! operations and then its payments, then the late outcomes.

use std::sync::OnceLock;

use tributary_chain::terms::{self, Terms};
use tributary_chain::{Batch, Body, DenseTree, Header};
use tributary_ledger::outcome::{BlockOutcomes, Subject};
use tributary_ledger::proof::{OutcomeProof, OutcomeSubject};
use tributary_replica::store::{StorageFault, StoredBlock};
use tributary_types::codec::{DecodeError, decode_exact};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, InstitutionId, PaymentId, Position, Receipt};

use crate::history::archive::descent::Certified;

#[derive(Debug, Clone)]
pub struct Block {
    pub header: Header,
    pub body: Body,
    pub outcomes: BlockOutcomes,
    /// Index of each batch's first outcome.
    batch_starts: Vec<usize>,
    tree: OnceLock<DenseTree>,
    certified: OnceLock<Box<Certified>>,
}

/// The other fields are derived or cached.
impl PartialEq for Block {
    fn eq(&self, other: &Self) -> bool {
        (&self.header, &self.body, &self.outcomes) == (&other.header, &other.body, &other.outcomes)
    }
}

impl Eq for Block {}

impl Block {
    /// # Errors
    /// [`StorageFault::Corrupt`] if the bytes are not canonical, or if body and outcomes do not fit
    /// together.
    pub fn decode(stored: &StoredBlock) -> Result<Self, StorageFault> {
        Self::with_body(stored, decode_exact(&stored.body))
    }

    /// Leaves out terms and owner signatures, which take most of a keyed block's memory.
    pub(crate) fn decode_without_attachments(stored: &StoredBlock) -> Result<Self, StorageFault> {
        Self::with_body(stored, Body::decode_without_attachments(&stored.body))
    }

    fn with_body(
        stored: &StoredBlock,
        body: Result<Body, DecodeError>,
    ) -> Result<Self, StorageFault> {
        let corrupt = |reason: String| corrupt_block(&stored.header, reason);
        let body = body.map_err(|error| corrupt(error.to_string()))?;
        let outcomes =
            decode_exact(&stored.outcomes).map_err(|error| corrupt(error.to_string()))?;
        Self::new(stored.header.clone(), body, outcomes).map_err(corrupt)
    }

    /// # Errors
    /// If the body has another number of items than there are outcomes.
    pub fn new(header: Header, body: Body, outcomes: BlockOutcomes) -> Result<Self, String> {
        let mut batch_starts = Vec::with_capacity(body.batches.len());
        let mut count = 0;
        for batch in &body.batches {
            batch_starts.push(count);
            count += batch.outcome_count();
        }
        if count != outcomes.receipts.len() {
            return Err(format!("{count} items, {} receipts", outcomes.receipts.len()));
        }
        let (tree, certified) = Default::default();
        Ok(Self { header, body, outcomes, batch_starts, tree, certified })
    }

    /// The receipts tree, of 64 bytes per outcome. The first call hashes the whole block.
    pub fn tree(&self) -> &DenseTree {
        self.tree.get_or_init(|| self.outcomes.tree(&self.body))
    }

    pub fn has_tree(&self) -> bool {
        self.tree.get().is_some()
    }

    /// The certificate of an earlier proof.
    pub fn certified(&self) -> Option<Certified> {
        self.certified.get().map(|it| Certified::clone(it))
    }

    /// Does nothing if it has more headers than the block has outcomes, because the cache counts only those.
    pub fn keep_certified(&self, certified: &Certified) {
        if certified.descendants.len() < self.outcome_count() {
            self.certified.get_or_init(|| Box::new(certified.clone()));
        }
    }

    /// The proof of the outcome at an index.
    pub fn prove(&self, index: u32, certified: Certified) -> Option<OutcomeProof> {
        let Certified { header, descendants, certificate } = certified;
        let (subject, &receipt) = self.outcome(index)?;
        let (subject, shape) = (OutcomeSubject::from(subject), None);
        let (tree, path) = (self.tree().commitment(), self.tree().path(index)?);
        Some(OutcomeProof { header, descendants, certificate, subject, receipt, tree, path, shape })
    }

    #[must_use]
    pub fn outcome_count(&self) -> usize {
        self.outcomes.receipts.len() + self.outcomes.late.len()
    }

    #[must_use]
    pub fn outcome(&self, index: u32) -> Option<(Subject<'_>, &Receipt)> {
        let index = usize::try_from(index).ok()?;
        let in_body = self.outcomes.receipts.len();
        if let Some(late) = index.checked_sub(in_body) {
            let (record, receipt) = self.outcomes.late.get(late)?;
            return Some((Subject::Payment(record), receipt));
        }
        let (batch, offset) = self.batch_of(index)?;
        let subject = match offset.checked_sub(batch.operations.len()) {
            Some(payment) => Subject::Payment(batch.payments.get(payment)?),
            None => Subject::Operation(&batch.operations[offset]),
        };
        Some((subject, &self.outcomes.receipts[index]))
    }

    /// The institution that signed the batch of an outcome; `None` for a late outcome.
    #[must_use]
    pub fn submitter(&self, index: u32) -> Option<InstitutionId> {
        let (batch, _) = self.batch_of(index as usize)?;
        (!self.is_late(index)).then_some(batch.institution)
    }

    /// The terms of the payment at an index. A late outcome has none, nor has the cancellation of a
    /// payment without terms.
    #[must_use]
    pub fn terms(&self, index: u32) -> Option<&Terms> {
        let (batch, offset) = self.batch_of(index as usize)?;
        terms::find(&batch.terms, offset.checked_sub(batch.operations.len())?.try_into().ok()?)
            .filter(|terms| !terms.only_cancel())
    }

    /// The batch whose first outcome has this index, and its receipts.
    #[must_use]
    pub fn batch_from(&self, index: u32) -> Option<(&Batch, &[Receipt])> {
        let index = index as usize;
        let (batch, 0) = self.batch_of(index)? else { return None };
        Some((batch, self.outcomes.receipts.get(index..index + batch.outcome_count())?))
    }

    /// The batch of an item of the body, and the item's index in it.
    fn batch_of(&self, index: usize) -> Option<(&Batch, usize)> {
        let number = self.batch_starts.partition_point(|start| *start <= index).checked_sub(1)?;
        Some((&self.body.batches[number], index - self.batch_starts[number]))
    }

    /// Whether the outcome at an index is a late one: the outcome of an earlier item.
    #[must_use]
    pub fn is_late(&self, index: u32) -> bool {
        usize::try_from(index).is_ok_and(|index| index >= self.outcomes.receipts.len())
    }

    #[must_use]
    pub fn position(&self, index: usize) -> Option<Position> {
        Position::new(self.header.height, u32::try_from(index).ok()?)
    }

    /// All outcomes of `id` except those of duplicates, in order: the index, the payment or
    /// operation, and the receipt.
    pub fn outcomes_of(
        &self,
        id: &PaymentId,
    ) -> impl Iterator<Item = (usize, Subject<'_>, &Receipt)> {
        let all = self.outcomes.iter(&self.body).enumerate();
        let about = all.filter(|(_, (subject, receipt))| !receipt.replay && is_about(subject, id));
        about.map(|(index, (subject, receipt))| (index, subject, receipt))
    }
}

pub(super) fn corrupt_block(header: &Header, reason: String) -> StorageFault {
    let what = format!("block {} of chain {}", header.height, header.chain);
    StorageFault::Corrupt { what, reason }
}

fn is_about(subject: &Subject<'_>, id: &PaymentId) -> bool {
    match subject {
        Subject::Payment(record) => *record.id_bytes() == id.to_be_bytes(),
        Subject::Operation(operation) => operation.id == *id,
    }
}

/// The previous entry in the history of `account`; `None` if the payment does not involve that
/// account.
#[must_use]
pub fn previous_entry(
    payment: &Payment,
    receipt: &Receipt,
    account: &AccountId,
) -> Option<Position> {
    if payment.debit == *account {
        Some(receipt.previous_debit)
    } else if payment.credit == *account {
        Some(receipt.previous_credit)
    } else {
        None
    }
}

#[cfg(test)]
pub(crate) mod samples {
    //! Blocks made by hand, for tests of readers.

    use std::sync::Arc;

    use super::*;
    use crate::history::archive::blocks::BlockReader;

    use tributary_replica::store::BlockStore as _;
    use tributary_storage::memory::MemoryDisk;
    use tributary_types::{
        AccountClass, Amount, AssetId, BlockHeight, ChainId, Encode as _, Hash, InstitutionId,
        OutcomeCode, PaymentKind, Reference, SigningKey, Slot, TimeMs,
    };

    const CHAIN: ChainId = ChainId::new(1);

    pub fn account(class: AccountClass, name: &str) -> AccountId {
        let slot = Slot::new(1).unwrap();
        AccountId::named(class, InstitutionId::new(1), &name.parse().unwrap(), slot)
    }

    pub fn payment(id: PaymentId) -> Payment {
        Payment {
            id,
            kind: PaymentKind::Payment,
            debit: account(AccountClass::User, "payer"),
            credit: account(AccountClass::Hf, "shop"),
            amount: Amount::new(5),
            asset: AssetId::new(1),
            reference: Reference::default(),
        }
    }

    pub fn committed(id: PaymentId) -> (PaymentId, OutcomeCode) {
        (id, OutcomeCode::Committed)
    }

    pub fn pending(id: PaymentId) -> (PaymentId, OutcomeCode) {
        (id, OutcomeCode::AwaitingFunds)
    }

    fn header(height: u64, time: u64) -> Header {
        Header {
            chain: CHAIN,
            height: BlockHeight::new(height),
            parent: Hash::ZERO,
            time: TimeMs::new(time),
            validator_set: Hash::ZERO,
            body_root: Hash::ZERO,
            receipts_root: Hash::ZERO,
            state_root: Hash::ZERO,
            channels_root: Hash::ZERO,
        }
    }

    /// A block with one batch of these payments.
    pub fn stored_block(
        height: u64,
        time: u64,
        payments: Vec<(PaymentId, OutcomeCode)>,
        late: Vec<(PaymentId, OutcomeCode)>,
    ) -> StoredBlock {
        let plain = |(id, code)| (payment(id), Receipt::refused(code, Amount::ZERO));
        let payments = payments.into_iter().map(plain).collect();
        stored_block_of(height, time, payments, late.into_iter().map(plain).collect())
    }

    /// A block with one batch of these payments.
    pub fn stored_block_of(
        height: u64,
        time: u64,
        payments: Vec<(Payment, Receipt)>,
        late: Vec<(Payment, Receipt)>,
    ) -> StoredBlock {
        let outcomes = BlockOutcomes {
            receipts: payments.iter().map(|(_, receipt)| *receipt).collect(),
            late: late.iter().map(|(payment, receipt)| (payment.into(), *receipt)).collect(),
        };
        let records = payments.iter().map(|(payment, _)| payment.into()).collect();
        let key = SigningKey::from_seed([1; 32]);
        let institution = InstitutionId::new(1);
        let batch = Batch::sign(&Hash::ZERO, CHAIN, institution, &key, vec![], records, vec![]);
        let body = Body { clocks: vec![], deliveries: vec![], batches: vec![batch], step: None };
        let (body, outcomes) = (body.to_bytes().into(), outcomes.to_bytes().into());
        StoredBlock { header: header(height, time), body, outcomes }
    }

    pub fn replica_with(blocks: &[StoredBlock]) -> BlockReader {
        let store = MemoryDisk::new().blocks();
        store.put_blocks(blocks).unwrap();
        BlockReader::new(CHAIN, Arc::new(store), 1_000)
    }
}

#[cfg(test)]
mod tests {
    use super::samples::*;
    use super::*;
    use tributary_chain::operation::{AccountStatus, SetStatus};
    use tributary_chain::{Action, Batch, Operation};
    use tributary_types::{
        AccountClass, Amount, ChainId, Encode as _, Hash, InstitutionId, OutcomeCode,
        PaymentRecord, SigningKey, TimeMs,
    };

    fn id(number: u8) -> PaymentId {
        PaymentId::new(TimeMs::new(1_000), [number; 10])
    }

    /// Two batches with operations and payments, and a late outcome; the
    /// receipt's detail is the outcome's index.
    fn sample() -> Block {
        let batch = |operations: &[u8], payments: &[u8]| {
            let account = account(AccountClass::User, "payer");
            let status = SetStatus { account, status: AccountStatus::Frozen };
            let operation = |number: &u8| Operation {
                id: id(*number),
                action: Action::SetAccountStatus(status),
            };
            Batch::sign(
                &Hash::ZERO,
                ChainId::new(1),
                InstitutionId::new(1),
                &SigningKey::from_seed([1; 32]),
                operations.iter().map(operation).collect(),
                payments.iter().map(|n| PaymentRecord::from(&payment(id(*n)))).collect(),
                vec![],
            )
        };
        let batches = vec![batch(&[0, 1], &[2]), batch(&[], &[]), batch(&[3], &[4, 5])];
        let receipt =
            |index: u8| Receipt::refused(OutcomeCode::Committed, Amount::new(index.into()));
        let outcomes = BlockOutcomes {
            receipts: (0..6).map(receipt).collect(),
            late: vec![(PaymentRecord::from(&payment(id(6))), receipt(6))],
        };
        let header = stored_block(9, 1_000, vec![], vec![]).header;
        Block::new(
            header,
            Body { clocks: vec![], deliveries: vec![], batches, step: None },
            outcomes,
        )
        .unwrap()
    }

    #[test]
    fn every_index_leads_to_its_subject_and_receipt() {
        let block = sample();
        for number in 0..7_u8 {
            let (subject, receipt) = block.outcome(number.into()).unwrap();
            assert!(is_about(&subject, &id(number)), "{number}");
            assert_eq!(receipt.detail, Amount::new(number.into()));
            let found: Vec<_> = block.outcomes_of(&id(number)).map(|(index, ..)| index).collect();
            assert_eq!(found, [usize::from(number)]);
        }
        assert!(block.outcome(7).is_none());
    }

    #[test]
    fn a_body_without_its_outcomes_is_corrupt() {
        let mut stored = stored_block(9, 1_000, vec![committed(id(1))], vec![]);
        stored.outcomes = BlockOutcomes::default().to_bytes().into();
        let error = Block::decode(&stored).unwrap_err().to_string();
        assert_eq!(error, "block 9 of chain 1 is corrupt: 1 items, 0 receipts");
        stored.outcomes = [&stored.outcomes[..], &[0]].concat().into();
        assert!(Block::decode(&stored).is_err());
    }
}
