//! Step 4 in the router: splits a request into one part for each batch queue, and collects
//! the results in the order of the request.
//!
//! Items that a chain refuses as `moved` get new parts from [`super::redirects`].

use std::num::NonZero;

use tributary_chain::Operation;
use tributary_chain::batch::OwnerSignature;
use tributary_chain::terms::{self, PaymentTerms};
use tributary_routing::RouteTable;
use tributary_types::{ChainId, PaymentRecord};
use tributary_wire::router::{Outcome, RouterError};

use crate::router::request_part::{QueueId, RoutedPart, payment_index};
use crate::router::validation::{
    account_of_operation, chain_of_operation, chain_of_payment, chain_of_transaction,
};

/// Most requests have parts for at most this many queues.
const PARTS_USUAL: usize = 4;

#[derive(Debug)]
enum Items {
    Payments {
        records: Vec<PaymentRecord>,
        signatures: Vec<OwnerSignature>,
        terms: Vec<PaymentTerms>,
        /// Spares other requests a search in `terms` for each payment.
        has_transactions: bool,
    },
    Operations {
        operations: Vec<Operation>,
        hf_chain: ChainId,
    },
}

/// A request of payments or operations: the parts to send, and the result of each item so far.
#[derive(Debug)]
pub struct SplitRequest {
    items: Items,
    /// How many batch queues each chain has.
    queues_per_chain: NonZero<u8>,
    /// Expected number of items in one part. New parts reserve memory for as many.
    part_size: usize,
    /// Ascending by queue. A sorted list, because most requests have few parts and many have a
    /// single item: a tree would take a kilobyte for it.
    parts: Vec<(QueueId, RoutedPart)>,
    results: Vec<Option<Result<Outcome, RouterError>>>,
}

impl SplitRequest {
    /// Splits payments into parts. Malformed payments get their result at once. The caller has
    /// checked the lists: see [`crate::router::validation`].
    #[must_use]
    pub fn payments(
        records: Vec<PaymentRecord>,
        signatures: Vec<OwnerSignature>,
        terms: Vec<PaymentTerms>,
        routes: &RouteTable,
        queues_per_chain: NonZero<u8>,
    ) -> Self {
        let count = records.len();
        let has_transactions = terms.iter().any(|it| it.terms.purpose.transaction().is_some());
        let items = Items::Payments { records, signatures, terms, has_transactions };
        Self::split(items, count, routes, queues_per_chain)
    }

    /// Splits operations into parts. Malformed operations get their result at once.
    #[must_use]
    pub fn operations(
        operations: Vec<Operation>,
        routes: &RouteTable,
        hf_chain: ChainId,
        queues_per_chain: NonZero<u8>,
    ) -> Self {
        let count = operations.len();
        Self::split(Items::Operations { operations, hf_chain }, count, routes, queues_per_chain)
    }

    /// The parts to send now, ascending by queue.
    #[must_use]
    pub fn poll_parts(&mut self) -> Vec<(QueueId, RoutedPart)> {
        std::mem::take(&mut self.parts)
    }

    /// Records the outcomes of a part. `items` are the indexes of its items in the request.
    pub fn handle_outcomes(
        &mut self,
        items: &[usize],
        outcomes: impl IntoIterator<Item = Outcome>,
    ) {
        self.handle_results(items, outcomes.into_iter().map(Ok));
    }

    /// As [`SplitRequest::handle_outcomes`], but single items can have errors.
    pub fn handle_results(
        &mut self,
        items: &[usize],
        results: impl IntoIterator<Item = Result<Outcome, RouterError>>,
    ) {
        for (index, result) in items.iter().zip(results) {
            self.results[*index] = Some(result);
        }
    }

    /// Records the same error for all items of a part.
    pub fn handle_error(&mut self, items: &[usize], error: &RouterError) {
        for index in items {
            self.results[*index] = Some(Err(error.clone()));
        }
    }

    /// The outcomes so far, each with the index of its item.
    pub(super) fn outcomes(&self) -> impl Iterator<Item = (usize, &Outcome)> {
        let results = self.results.iter().enumerate();
        results.filter_map(|(index, result)| Some((index, result.as_ref()?.as_ref().ok()?)))
    }

    pub(super) fn result(&self, index: usize) -> Option<&Result<Outcome, RouterError>> {
        self.results[index].as_ref()
    }

    /// The batch queue of an item by this route table.
    pub(super) fn queue_id(
        &self,
        index: usize,
        routes: &RouteTable,
    ) -> Result<QueueId, RouterError> {
        self.items.queue_id(index, routes, self.queues_per_chain)
    }

    /// One result per item, in the order of the request.
    #[must_use]
    pub fn finish(self) -> Vec<Result<Outcome, RouterError>> {
        let unknown = || Err(RouterError::OutcomeUnknown("the router has no result".to_owned()));
        self.results.into_iter().map(|result| result.unwrap_or_else(unknown)).collect()
    }

    fn split(
        items: Items,
        count: usize,
        routes: &RouteTable,
        queues_per_chain: NonZero<u8>,
    ) -> Self {
        let parts = Vec::with_capacity(count.min(PARTS_USUAL));
        let part_size = usual_part_size(count, routes, queues_per_chain);
        let results = vec![None; count];
        let mut request = Self { items, queues_per_chain, part_size, parts, results };
        for index in 0..count {
            match request.queue_id(index, routes) {
                Ok(queue_id) => request.add(queue_id, index),
                Err(error) => request.results[index] = Some(Err(error)),
            }
        }
        request
    }

    /// Appends an item to the part for its queue.
    pub(super) fn add(&mut self, queue_id: QueueId, index: usize) {
        let place = match self.parts.binary_search_by_key(&queue_id, |(known, _)| *known) {
            Ok(place) => place,
            Err(place) => {
                self.parts.insert(place, (queue_id, self.new_part()));
                place
            }
        };
        let RoutedPart { part, items } = &mut self.parts[place].1;
        items.push(index);
        match &self.items {
            Items::Payments { records, signatures, terms, .. } => {
                let found = signatures.binary_search_by_key(&index, |it| it.payment as usize);
                if let Ok(found) = found {
                    let payment = payment_index(part.payments.len());
                    let signature = OwnerSignature { payment, ..signatures[found] };
                    part.owner_signatures.push(signature);
                }
                let (payment, found) =
                    (payment_index(part.payments.len()), terms::find(terms, payment_index(index)));
                // Unlike `push`, this builds the large value in its place.
                part.terms
                    .extend(found.iter().map(|&it| PaymentTerms { payment, terms: it.clone() }));
                part.payments.push(records[index]);
            }
            Items::Operations { operations, .. } => {
                part.operations.push(operations[index].clone());
            }
        }
    }

    fn new_part(&self) -> RoutedPart {
        let mut routed = RoutedPart::default();
        routed.items.reserve_exact(self.part_size);
        match &self.items {
            Items::Payments { terms, .. } => {
                routed.part.payments.reserve_exact(self.part_size);
                routed.part.terms.reserve_exact(self.part_size.min(terms.len()));
            }
            Items::Operations { .. } => routed.part.operations.reserve_exact(self.part_size),
        }
        routed
    }
}

impl Items {
    /// The batch queue of an item by this route table.
    fn queue_id(
        &self,
        index: usize,
        routes: &RouteTable,
        queues_per_chain: NonZero<u8>,
    ) -> Result<QueueId, RouterError> {
        match self {
            Self::Payments { records, terms, has_transactions, .. } => {
                let (chain, account) = if *has_transactions
                    && let Some(found) = terms::find(terms, payment_index(index))
                    && let Some(transaction) = found.purpose.transaction()
                {
                    chain_of_transaction(&records[index], transaction, routes)?
                } else {
                    chain_of_payment(&records[index], routes)?
                };
                Ok(QueueId::of(chain, account, queues_per_chain))
            }
            Self::Operations { operations, hf_chain } => {
                let operation = &operations[index];
                let chain = chain_of_operation(operation, routes, *hf_chain)?;
                Ok(match account_of_operation(&operation.action) {
                    Some((account, _)) => QueueId::of(chain, account, queues_per_chain),
                    None => QueueId { chain, number: 0 },
                })
            }
        }
    }
}

/// Items in one part if `count` items are spread evenly over all queues, and a sixteenth more: a
/// random spread seldom exceeds that.
fn usual_part_size(count: usize, routes: &RouteTable, queues_per_chain: NonZero<u8>) -> usize {
    let part_size =
        count.div_ceil(routes.user_ranges().len().max(1) * usize::from(queues_per_chain.get()));
    part_size + part_size / 16
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::router::redirects::{Next, Redirects};
    use tributary_chain::operation::{OpenAccount, SetStatus};
    use tributary_chain::terms::{Funding, Purpose, Terms, TransactionLeg, TransactionTerms};
    use tributary_chain::{AccountStatus, Action};
    use tributary_routing::table::SlotRange;
    use tributary_types::payment::Payment;
    use tributary_types::{
        AccountClass, AccountId, AccountName, Amount, AssetId, BlockHeight, InstitutionId,
        OutcomeCode, PaymentId, PaymentKind, Position, Receipt, Reference, Signature, Slot, TimeMs,
    };

    const HF_CHAIN: ChainId = ChainId::new(9);
    const TWO: NonZero<u8> = NonZero::<u8>::MIN.saturating_add(1);

    fn routes() -> RouteTable {
        RouteTable::even(1, &[ChainId::new(1), ChainId::new(2)], HF_CHAIN).unwrap()
    }

    fn account(class: AccountClass, name: &str, slot: u16) -> AccountId {
        let name: AccountName = name.parse().unwrap();
        AccountId::named(class, InstitutionId::new(1), &name, Slot::new(slot).unwrap())
    }

    fn user(name: &str, slot: u16) -> AccountId {
        account(AccountClass::User, name, slot)
    }

    fn record(debit: AccountId, credit: AccountId) -> PaymentRecord {
        PaymentRecord::from(&Payment {
            id: PaymentId::new(TimeMs::new(1), [1; 10]),
            kind: PaymentKind::Transfer,
            debit,
            credit,
            amount: Amount::new(1),
            asset: AssetId::new(1),
            reference: Reference::default(),
        })
    }

    fn chains(request: &SplitRequest) -> Vec<(u16, Vec<usize>)> {
        let parts = request.parts.iter();
        parts.map(|(queue_id, routed)| (queue_id.chain.get(), routed.items.clone())).collect()
    }

    #[test]
    fn payments_go_to_the_chain_of_their_user() {
        let (near, far) = (user("a", 0), user("a", Slot::COUNT - 1));
        let merchant = account(AccountClass::Hf, "a", 0);
        let check = |debit, credit, chain| {
            let records = [record(debit, credit)];
            let request = SplitRequest::payments(records.to_vec(), vec![], vec![], &routes(), TWO);
            assert_eq!(chains(&request), [(chain, vec![0])]);
        };
        check(near, merchant, 1);
        check(far, merchant, 2);
        check(merchant, far, 2);
        check(near, far, 1);
        check(merchant, account(AccountClass::Hf, "b", 5), HF_CHAIN.get());
    }

    #[test]
    fn payments_of_one_payer_are_in_one_part_in_order() {
        let (one, other) = (user("one", 0), user("two", 0));
        let payee = account(AccountClass::Hf, "m", 0);
        let records: Vec<_> =
            (0..64).map(|n| record(if n % 3 == 0 { one } else { other }, payee)).collect();
        let request = SplitRequest::payments(records.to_vec(), vec![], vec![], &routes(), TWO);
        for payer in [one, other] {
            let wanted: Vec<_> =
                (0..64).filter(|n| records[*n].parse().unwrap().debit == payer).collect();
            let holds = |routed: &RoutedPart| {
                let own = routed.items.iter().filter(|n| wanted.contains(n)).copied();
                own.collect::<Vec<_>>() == wanted
            };
            assert_eq!(request.parts.iter().filter(|(_, routed)| holds(routed)).count(), 1);
        }
    }

    #[test]
    fn a_transaction_is_queued_by_its_account_and_one_with_two_slots_is_refused_alone() {
        let [shop, driver] = ["shop", "driver"].map(|name| account(AccountClass::Hf, name, 0));
        let (rider, label, amount) = (user("a", 0), "fare".parse().unwrap(), Amount::new(1));
        let terms = [(0, user("b", 1)), (1, shop)].map(|(payment, payee)| {
            let leg =
                TransactionLeg { label, payer: rider, payee, amount, funding: Funding::Balance };
            let terms = TransactionTerms { account: rider, legs: vec![leg], reversal: None };
            PaymentTerms { payment, terms: Terms::new(None, Purpose::Transaction(Box::new(terms))) }
        });
        let records = vec![record(rider, shop), record(driver, shop), record(rider, shop)];
        let request = SplitRequest::payments(records, vec![], terms.to_vec(), &routes(), TWO);
        assert_eq!(chains(&request), [(1, vec![1, 2])]);
        let rule = terms::TransactionError::TwoShards(user("b", 1)).to_string();
        assert_eq!(request.finish()[0], Err(RouterError::Malformed { field: "legs".into(), rule }));
    }

    #[test]
    fn owner_signatures_follow_their_payment() {
        let payee = account(AccountClass::Hf, "m", 0);
        let payers = [user("a", 0), user("a", Slot::COUNT - 1), user("a", 1)];
        let records = payers.map(|payer| record(payer, payee));
        let signature = |payment| OwnerSignature {
            payment,
            signature: Signature::from_bytes([u8::try_from(payment).unwrap(); 64]),
        };
        let signatures = [signature(1), signature(2)];
        let request =
            SplitRequest::payments(records.to_vec(), signatures.to_vec(), vec![], &routes(), TWO);
        for (_, routed) in &request.parts {
            for own in &routed.part.owner_signatures {
                let item = routed.items[own.payment as usize];
                assert_eq!(own.signature, signature(u32::try_from(item).unwrap()).signature);
            }
        }
        let kept = request.parts.iter().map(|(_, routed)| routed.part.owner_signatures.len());
        assert_eq!(kept.sum::<usize>(), 2);
    }

    #[test]
    fn malformed_items_are_reported_and_the_others_are_sent() {
        let payee = account(AccountClass::Hf, "m", 0);
        let control = AccountId::control(ChainId::new(1), ChainId::new(2), AssetId::new(1));
        let mut bad = tributary_types::Encode::to_bytes(&record(user("a", 0), payee));
        bad[6] = 0x40;
        let bad: PaymentRecord = tributary_types::codec::decode_exact(&bad).unwrap();
        let records = [bad, record(user("a", 0), payee), record(user("a", 0), control)];
        let request = SplitRequest::payments(records.to_vec(), vec![], vec![], &routes(), TWO);
        assert_eq!(chains(&request), [(1, vec![1])]);
        let results = request.finish();
        let field = |index: usize| match &results[index] {
            Err(RouterError::Malformed { field, rule }) => (field.clone(), rule.clone()),
            other => panic!("{other:?}"),
        };
        assert_eq!(field(0).0, "id");
        assert!(field(0).1.contains("version 7"), "{}", field(0).1);
        assert_eq!(field(2).0, "credit");
    }

    #[test]
    fn operations_go_to_the_chain_of_their_account() {
        let open = |account| {
            let asset = AssetId::new(1);
            Action::OpenAccount(OpenAccount { account, asset, owner: None })
        };
        let close = |account| {
            Action::SetMerchantStatus(SetStatus { account, status: AccountStatus::Closed })
        };
        let merchant = account(AccountClass::Hf, "m", 0);
        let actions = [open(user("a", Slot::COUNT - 1)), close(merchant), open(merchant)];
        let operations =
            actions.map(|action| Operation { id: PaymentId::new(TimeMs::new(1), [1; 10]), action });
        let request = SplitRequest::operations(operations.to_vec(), &routes(), HF_CHAIN, TWO);
        assert_eq!(chains(&request), [(2, vec![0]), (HF_CHAIN.get(), vec![1])]);
        let malformed = &request.finish()[2];
        assert!(
            matches!(malformed, Err(RouterError::Malformed { field, .. }) if field == "account")
        );
    }

    fn outcome(chain: u16, code: OutcomeCode, detail: u128) -> Outcome {
        let position = Position::new(BlockHeight::new(1), 0).unwrap();
        let receipt = Receipt::refused(code, Amount::new(detail));
        Outcome { chain: ChainId::new(chain), position, receipt }
    }

    #[test]
    fn only_items_with_a_new_chain_are_routed_again_and_in_order() {
        let payee = account(AccountClass::Hf, "m", 0);
        let issuer = AccountId::issuer(InstitutionId::new(1), AssetId::new(1), ChainId::new(1));
        let (near, far) = (user("a", 0), user("a", Slot::COUNT / 2 - 1));
        let records =
            [(near, payee), (far, payee), (issuer, far), (far, payee), (far, payee), (near, far)]
                .map(|(debit, credit)| record(debit, credit));
        let signature = Signature::from_bytes([1; 64]);
        let signatures = [OwnerSignature { payment: 4, signature }];
        let mut request =
            SplitRequest::payments(records.to_vec(), signatures.to_vec(), vec![], &routes(), TWO);
        for (_, routed) in request.poll_parts() {
            let codes = routed.items.iter().map(|item| match item {
                0 => outcome(1, OutcomeCode::Committed, 7),
                3 => outcome(1, OutcomeCode::Expired, 8),
                5 => outcome(1, OutcomeCode::Moved, u128::MAX),
                _ => outcome(1, OutcomeCode::Moved, 2),
            });
            request.handle_outcomes(&routed.items, codes);
        }
        let mut redirects = Redirects::default();
        // In the newer table `near` stays on its chain and `far` moves. An issue follows its user.
        let chains = [1, 2].map(ChainId::new);
        let slots = [0, Slot::COUNT / 4, Slot::COUNT / 4 - 1, Slot::COUNT - 1];
        let [first, middle, last, end] = slots.map(|slot| Slot::new(slot).unwrap());
        let ranges = [(first, last, chains[0]), (middle, end, chains[1])];
        let ranges = ranges.map(|(first, last, chain)| SlotRange { first, last, chain });
        let newer = RouteTable::new(2, ranges.to_vec(), routes().hf_ranges().to_vec()).unwrap();
        assert_eq!(redirects.poll(&mut request, &newer, Duration::ZERO), Next::Send(3));
        assert_eq!(redirects.newest_version(), 2);
        let parts = request.poll_parts();
        let items: Vec<_> =
            parts.iter().map(|(queue_id, routed)| (queue_id.chain, &routed.items)).collect();
        assert_eq!(items, [(chains[1], &vec![1, 2, 4])]);
        let part = &parts[0].1.part;
        assert_eq!(part.owner_signatures, [OwnerSignature { payment: 2, signature }]);
        request.handle_error(&[1, 2, 4], &RouterError::Overloaded { retry_after_ms: 1 });
        assert_eq!(redirects.poll(&mut request, &newer, Duration::ZERO), Next::Finish);
        let results = request.finish();
        assert_eq!(results[5], Ok(outcome(1, OutcomeCode::Moved, u128::MAX)));
        assert_eq!(results[4], Err(RouterError::Overloaded { retry_after_ms: 1 }));
    }

    /// Answers one payment of chain 1 with each receipt in turn, and then always with the last.
    /// Returns the chains that were asked, and the result.
    fn follow(
        receipts: &[Receipt],
        mut redirects: Redirects,
    ) -> (Vec<u16>, Result<Outcome, RouterError>) {
        let records = vec![record(user("a", 0), account(AccountClass::Hf, "m", 0))];
        let mut request = SplitRequest::payments(records, vec![], vec![], &routes(), TWO);
        let (mut waited, mut asked) = (Duration::ZERO, vec![]);
        loop {
            for (QueueId { chain, .. }, routed) in request.poll_parts() {
                let receipt = receipts[asked.len().min(receipts.len() - 1)];
                let answer = Outcome { receipt, ..outcome(chain.get(), receipt.code, 0) };
                request.handle_outcomes(&routed.items, [answer]);
                asked.push(chain.get());
            }
            match redirects.poll(&mut request, &routes(), waited) {
                Next::Send(_) => {}
                Next::Wait(pause) => waited += pause,
                Next::Finish => return (asked, request.finish().remove(0)),
            }
        }
    }

    fn moved_to(chain: u16, version: u64) -> Receipt {
        Receipt::moved_to(ChainId::new(chain), version)
    }

    #[test]
    fn both_kinds_of_moved_are_followed_in_any_order() {
        let [unnamed, paid] = [(OutcomeCode::Moved, 1), (OutcomeCode::Committed, 0)]
            .map(|(code, detail)| outcome(1, code, detail).receipt);
        let mut receipts = [moved_to(2, 2), unnamed].repeat(4);
        receipts.extend([moved_to(3, 2), paid]);
        let (asked, result) = follow(&receipts, Redirects::default());
        assert_eq!(asked, [1, 2, 1, 2, 1, 2, 1, 2, 1, 3]);
        assert_eq!(result.unwrap().receipt, paid);
    }

    #[test]
    fn an_item_waits_at_a_chain_that_has_not_received_its_slot_and_ends_as_unknown() {
        let (asked, result) = follow(&[moved_to(2, 5), moved_to(1, 4)], Redirects::default());
        assert!(asked.len() > 3 && asked[1..].iter().all(|chain| *chain == 2), "{asked:?}");
        assert!(matches!(result, Err(RouterError::OutcomeUnknown(_))), "{result:?}");
    }

    #[test]
    fn moved_without_another_chain_is_the_result_if_no_newer_table_comes() {
        let moved = outcome(1, OutcomeCode::Moved, 2);
        assert_eq!(follow(&[moved.receipt], Redirects::default()), (vec![1], Ok(moved)));
        let mut under_proofs = Redirects::default();
        under_proofs.note_kept_batch();
        assert!(matches!(
            follow(&[moved.receipt], under_proofs).1,
            Err(RouterError::OutcomeUnknown(_))
        ));
    }
}
