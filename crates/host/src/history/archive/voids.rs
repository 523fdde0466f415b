//! What no receipt tells, and so is read from the terms in a block: the hold that a void names, the
//! keys of an escrow, and the legs of a transaction.

use tributary_chain::terms::{Escrow, Purpose};
use tributary_decisions::rights::Reader;
use tributary_ledger::BookedTransaction;
use tributary_ledger::outcome::Subject;
use tributary_types::{BlockHeight, PaymentId, Position};

use crate::history::archive::block::Block;
use crate::history::archive::blocks::BlockReader;
use crate::history::archive::history::{self, ReadError};

/// Any of [`holds`], [`escrows`] and [`transactions`].
pub type TermsRead<T> = fn(
    &BlockReader,
    Reader,
    &[Position],
    BlockHeight,
    &dyn Fn() -> bool,
) -> Result<Vec<T>, ReadError>;

/// For each position in blocks up to `last`, the hold of a void that `reader` may read.
pub fn holds(
    blocks: &BlockReader,
    reader: Reader,
    positions: &[Position],
    last: BlockHeight,
    is_wanted: &dyn Fn() -> bool,
) -> Result<Vec<Option<PaymentId>>, ReadError> {
    by_block(blocks, positions, last, is_wanted, |block, positions| {
        positions.iter().map(|at| hold(block, reader, at.index())).collect()
    })
}

/// For each position in blocks up to `last`, an escrow that `reader` may read.
pub fn escrows(
    blocks: &BlockReader,
    reader: Reader,
    positions: &[Position],
    last: BlockHeight,
    is_wanted: &dyn Fn() -> bool,
) -> Result<Vec<Option<Escrow>>, ReadError> {
    by_block(blocks, positions, last, is_wanted, |block, positions| {
        positions.iter().map(|at| purpose(block, reader, at.index())?.escrow().cloned()).collect()
    })
}

/// What `reader` may read of the transactions with a leg at these positions, oldest first.
pub fn transactions(
    blocks: &BlockReader,
    reader: Reader,
    positions: &[Position],
    last: BlockHeight,
    is_wanted: &dyn Fn() -> bool,
) -> Result<Vec<BookedTransaction>, ReadError> {
    let mut ascending = positions.to_vec();
    ascending.sort_unstable();
    by_block(blocks, &ascending, last, is_wanted, |block, positions| {
        let mut all = block.outcomes.transactions(&block.header, &block.body);
        all.retain(|it| it.legs.iter().any(|leg| positions.binary_search(&leg.position).is_ok()));
        all.retain_mut(|it| {
            it.narrow(|account| reader.covers(account));
            !it.legs.is_empty()
        });
        all
    })
}

/// Calls `read` for each run of positions in one block.
fn by_block<T>(
    blocks: &BlockReader,
    positions: &[Position],
    last: BlockHeight,
    is_wanted: &dyn Fn() -> bool,
    read: impl Fn(&Block, &[Position]) -> Vec<T>,
) -> Result<Vec<T>, ReadError> {
    let mut found = Vec::with_capacity(positions.len());
    for of_block in positions.chunk_by(|a, b| a.height() == b.height()) {
        let height = of_block[0].height();
        if height > last || height.get() == 0 {
            return Err(ReadError::NotYet(of_block[0]));
        }
        if !is_wanted() {
            return Err(ReadError::Abandoned);
        }
        let block = history::block(blocks, height)?;
        found.extend(read(&block, of_block));
    }
    Ok(found)
}

fn hold(block: &Block, reader: Reader, index: u32) -> Option<PaymentId> {
    if let Purpose::Void(hold) = purpose(block, reader, index)? { Some(*hold) } else { None }
}

/// `None` unless `reader` may read a party of the payment.
fn purpose(block: &Block, reader: Reader, index: u32) -> Option<&Purpose> {
    let (Subject::Payment(record), _) = block.outcome(index)? else { return None };
    let (terms, payment) = (block.terms(index)?, record.parse().ok()?);
    (reader.covers(payment.debit) || reader.covers(payment.credit)).then_some(&terms.purpose)
}

#[cfg(test)]
mod tests {
    use tributary_chain::terms::{
        EscrowHold, Funding, PaymentTerms, Terms, TransactionLeg, TransactionTerms,
    };
    use tributary_ledger::LegRole;
    use tributary_replica::store::StoredBlock;
    use tributary_types::payment::Payment;
    use tributary_types::{
        AccountClass, ChainId, Encode as _, InstitutionId, Link, OutcomeCode, Receipt, SigningKey,
        TimeMs,
    };
    use tributary_wire::node::NodeReply;
    use tributary_wire::query::{Answer, AnswerValue, EventsFrom};
    use tributary_wire::router::RouterReply;
    use tributary_wire::{encode, released};

    use super::*;
    use crate::history::archive::block::samples::{
        account, committed, payment, replica_with, stored_block, stored_block_of,
    };
    use crate::history::archive::events;
    use crate::history::archive::search::IdWindow;

    fn id(number: u8) -> PaymentId {
        PaymentId::new(TimeMs::new(1), [number; 10])
    }

    const FIRST: BlockHeight = BlockHeight::new(1);

    /// A replica with this block, whose first payments get these purposes.
    fn with_purposes(stored: StoredBlock, purposes: Vec<Purpose>) -> BlockReader {
        let mut body = Block::decode(&stored).unwrap().body;
        for (payment, purpose) in (0..).zip(purposes) {
            body.batches[0].terms.push(PaymentTerms { payment, terms: Terms::new(None, purpose) });
        }
        replica_with(&[StoredBlock { body: body.to_bytes().into(), ..stored }])
    }

    fn ask<T>(read: TermsRead<T>, blocks: &BlockReader, reader: Reader, indexes: &[u32]) -> Vec<T> {
        let at: Vec<_> = indexes.iter().map(|it| Position::new(FIRST, *it).unwrap()).collect();
        read(blocks, reader, &at, FIRST, &|| true).unwrap()
    }

    #[test]
    fn only_a_party_learns_the_hold_of_a_void_or_the_keys_of_an_escrow() {
        let stored = stored_block(1, 1, [1, 2, 3].map(id).map(committed).to_vec(), vec![]);
        let escrow = Escrow::new(1, vec![SigningKey::from_seed([1; 32]).public()], None);
        let held = Box::new(EscrowHold { duration_ms: 1, escrow: escrow.clone() });
        let blocks = with_purposes(stored, vec![Purpose::Escrow(held), Purpose::Void(id(9))]);
        let [shop, other] =
            ["shop", "other"].map(|name| Reader::Merchant(account(AccountClass::Hf, name)));
        assert_eq!(ask(holds, &blocks, shop, &[0, 1, 2, 3]), [None, Some(id(9)), None, None]);
        assert_eq!(ask(escrows, &blocks, shop, &[0, 1, 2, 3]), [Some(escrow), None, None, None]);
        for stranger in [other, Reader::Institution(InstitutionId::MAX), Reader::Public] {
            assert_eq!(ask(holds, &blocks, stranger, &[1]), [None]);
            assert_eq!(ask(escrows, &blocks, stranger, &[0]), [None]);
        }
    }

    #[test]
    fn a_reader_gets_each_transaction_once_and_only_its_own_legs() {
        let Payment { id, debit: payer, credit: shop, amount, asset, reference, .. } =
            payment(id(1));
        let [driver, bank] = ["driver", "bank"].map(|name| account(AccountClass::Hf, name));
        let (label, funding) = ("fare".parse().unwrap(), Funding::Credit);
        let legs = [(shop, driver), (payer, shop)].map(|(payer, payee)| TransactionLeg {
            label,
            payer,
            payee,
            amount,
            funding,
        });
        let terms = TransactionTerms { account: payer, legs: legs.to_vec(), reversal: None };
        let paid = terms.payments(id, asset, reference);
        let linked = |link: Link| Receipt::refused(OutcomeCode::Committed, link.to_detail());
        let attempts = [
            Receipt::refused(OutcomeCode::FloatTooLow, amount),
            linked(Link::PartOf(id)),
            Receipt::repeating(OutcomeCode::Committed, Position::new(FIRST, 1).unwrap()),
        ];
        let late = vec![
            (paid[0], linked(Link::PartOf(id))),
            (Payment { debit: bank, credit: payer, ..payment(id.leg(2)) }, linked(Link::Loan(id))),
            (Payment { credit: bank, ..payment(id.fee(0)) }, linked(Link::FeeOf(id))),
        ];
        let stored = stored_block_of(1, 1, attempts.map(|it| (paid[1], it)).to_vec(), late);
        let blocks = with_purposes(stored, vec![Purpose::Transaction(Box::new(terms)); 3]);
        let fare = LegRole::Requested { label, funding, reverses: None };
        let all = [(3, fare), (1, fare), (4, LegRole::Loan), (5, LegRole::Fee)];
        for (reader, account, shown) in [
            (Reader::Unrestricted, Some(payer), &all[..]),
            (Reader::Merchant(shop), Some(payer), &all[..2]),
            (Reader::Merchant(driver), None, &all[..1]),
        ] {
            let found = ask(transactions, &blocks, reader, &[5, 3, 5]);
            let heads: Vec<_> =
                found.iter().map(|it| (it.id, it.account, it.is_complete)).collect();
            assert_eq!(heads, [(id, account, shown.len() == all.len())]);
            let legs = found[0].legs.iter().map(|leg| (leg.position.index(), leg.role));
            assert_eq!(legs.collect::<Vec<_>>(), shown);
        }
        assert!(ask(transactions, &blocks, Reader::Unrestricted, &[0, 2, 6]).is_empty());
        assert!(
            ask(transactions, &blocks, Reader::Institution(InstitutionId::MAX), &[1]).is_empty()
        );
    }

    #[test]
    fn released_programs_see_each_leg_from_a_hold_as_its_capture() {
        let Payment { debit: payer, credit: payee, amount, asset, reference, .. } = payment(id(1));
        let label = "fare".parse().unwrap();
        let legs = [Funding::Credit, Funding::Hold(id(9)), Funding::Hold(id(9))]
            .map(|funding| TransactionLeg { label, payer, payee, amount, funding });
        let terms = TransactionTerms { account: payer, legs: legs.to_vec(), reversal: None };
        let part = Receipt::refused(OutcomeCode::Committed, Link::PartOf(id(1)).to_detail());
        let of_hold = Receipt { detail: Link::held_leg_detail(id(1)), ..part };
        let receipts = [part, of_hold, of_hold];
        let paid = terms.payments(id(1), asset, reference).into_iter().zip(receipts);
        let (submitted, late) = paid.partition(|it| it.0.id == id(1));
        let stored = stored_block_of(1, 1, submitted, late);
        let blocks = with_purposes(stored, vec![Purpose::Transaction(Box::new(terms))]);
        let replies = |value| {
            let (chain, time) = (ChainId::new(1), TimeMs::new(1));
            let answer = Box::new(Answer { chain, height: FIRST, time, value });
            (encode(&NodeReply::Answer(answer.clone())), encode(&RouterReply::Answer(answer)))
        };
        let (of, from) = (Reader::Merchant(payee), EventsFrom::Position(Position::NONE));
        for limit in [2, 3] {
            let window = IdWindow { back_ms: 100, ahead_ms: 20 };
            let today = events::page(&blocks, of, from, FIRST, limit, window, &|| true).unwrap();
            let (node, router) = replies(today.clone());
            let AnswerValue::EventsWithOlderLinks(mut page, links) = today else { panic!("plain") };
            assert_eq!(links.len(), limit - 1);
            assert!(page.entries.iter().zip(receipts).all(|(it, exact)| it.receipt == exact));
            for held in &mut page.entries[1..] {
                held.receipt.detail = Link::CaptureOf(id(9)).to_detail();
            }
            let older = replies(AnswerValue::Events(page));
            assert_eq!(released::node_reply_for_third_release(node.clone()), older.0);
            assert_eq!(released::router_reply_for_third_release(router.clone()), older.1);
            assert_eq!((released::node_reply(node), released::router_reply(router)), older);
        }
    }

    #[test]
    fn a_block_that_the_chain_does_not_have_is_refused() {
        let blocks = replica_with(&[stored_block(1, 1, vec![committed(id(1))], vec![])]);
        let read = |height| {
            let at = Position::new(BlockHeight::new(height), 0).unwrap();
            holds(&blocks, Reader::Unrestricted, &[at], BlockHeight::new(1), &|| true)
        };
        assert_eq!(read(1).unwrap(), [None]);
        assert!([0, 2].into_iter().all(|height| matches!(read(height), Err(ReadError::NotYet(_)))));
    }
}
