//! The index of payments, with events that no cluster has to make.

mod waits;

use serde_json::json;
use tributary_database::Database;
use tributary_database::index::{
    Batch, Entry, ExpiryPlace, Filter, HoldState, LostEvents, Phase, Progress, Retention, Status,
    WriteError,
};
use tributary_types::OutcomeCode::{AwaitingFunds, Committed, Held, InsufficientFunds, Voided};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, Amount, AssetId, BlockHeight, ChainId, ExchangeStep, InstitutionId,
    Link, OutcomeCode, PaymentId, PaymentKind, Position, Receipt, Reference, Slot, TimeMs,
};

const CHAIN: ChainId = ChainId::new(1);
const SEGMENT: u64 = 1 << 18;

struct Index {
    database: Database,
    progress: Progress,
}

impl Index {
    async fn begin(database: Database) -> Self {
        let mut progress = database.index_progress().await.unwrap();
        database
            .begin_index(&mut progress, "test".into(), "1".into(), TimeMs::new(0))
            .await
            .unwrap();
        Self { database, progress }
    }

    /// The next event gets this number.
    fn skip_to(&mut self, number: u64) {
        let mut progress = json!(self.progress);
        progress["next"] = json!(number);
        self.progress = serde_json::from_value(progress).unwrap();
    }

    async fn append(&mut self, events: &[Entry]) {
        let batch = Batch { events: events.to_vec(), ..Batch::default() };
        self.database.append_to_index(&mut self.progress, batch).await.unwrap();
    }

    async fn expire(&mut self, time: u64) {
        let overdue = self.database.due_holds(TimeMs::new(time), 9).await.unwrap();
        let batch = Batch { overdue, ..Batch::default() };
        self.database.append_to_index(&mut self.progress, batch).await.unwrap();
    }

    /// All pages, oldest first.
    async fn list(&self, filter: &Filter) -> Vec<Entry> {
        let (mut all, mut below) = (Vec::new(), None);
        loop {
            let page = self.database.list_index(&self.progress, filter, below, 70).await.unwrap();
            assert!(page.entries.len() <= 70);
            all.extend(page.entries);
            below = page.next;
            if below.is_none() {
                return all.into_iter().rev().collect();
            }
        }
    }

    async fn with(&self, status: Status) -> Vec<u64> {
        heights(&self.list(&Filter { status: Some(status), ..Filter::default() }).await)
    }

    /// By state: the block, what is captured, and what is released.
    async fn holds(&self) -> Vec<String> {
        let mut all = Vec::new();
        for state in HoldState::ALL {
            for hold in self.list(&Filter { hold_state: Some(state), ..Filter::default() }).await {
                let it = hold.hold_status().unwrap();
                all.push(format!(
                    "{} {} {}/{}",
                    hold.time,
                    state.as_str(),
                    it.captured.get(),
                    it.released.get()
                ));
            }
        }
        all
    }
}

fn heights(entries: &[Entry]) -> Vec<u64> {
    entries.iter().map(|it| it.position.height().get()).collect()
}

fn account(class: AccountClass, number: u64) -> AccountId {
    AccountId::named(
        class,
        InstitutionId::new(1),
        &format!("a{number}").parse().unwrap(),
        Slot::new(1).unwrap(),
    )
}

fn id(height: u64) -> PaymentId {
    PaymentId::new(TimeMs::new(height), [7; 10])
}

fn at(height: u64) -> Position {
    Position::new(BlockHeight::new(height), 0).unwrap()
}

/// The height of its block is also its time, and that of its id.
fn event(height: u64, amount: u128, code: OutcomeCode, detail: Amount) -> Entry {
    let payment = Payment {
        id: id(height),
        kind: PaymentKind::Payment,
        debit: account(AccountClass::User, 0),
        credit: account(AccountClass::Hf, 0),
        amount: Amount::new(amount),
        asset: AssetId::new(1),
        reference: Reference::default(),
    };
    Entry::new(CHAIN, at(height), TimeMs::new(height), payment, &Receipt::refused(code, detail))
}

fn hold(height: u64, until: u128) -> Entry {
    event(height, 100, Held, Amount::new(until))
}

fn linked(height: u64, amount: u128, link: Link) -> Entry {
    event(height, amount, Committed, link.to_detail())
}

/// Each is an outcome of the same refund, of the payment in block 11.
fn refund(height: u64, code: OutcomeCode) -> Entry {
    let mut entry = event(height, 5, code, Link::RefundOf(id(11)).to_detail());
    let Payment { debit: credit, credit: debit, .. } = entry.payment;
    entry.payment =
        Payment { id: id(13), kind: PaymentKind::Refund, debit, credit, ..entry.payment };
    entry
}

/// Every 50th comes from a chain whose time is behind.
fn mixed(height: u64) -> Entry {
    let code = if height % 7 == 1 { InsufficientFunds } else { Committed };
    let mut entry = event(height, 1, code, Amount::ZERO);
    entry.payment.debit = account(AccountClass::User, height % 11);
    entry.payment.credit = account(AccountClass::Hf, height % 3);
    entry.payment.reference = reference(height % 5);
    entry.payment.kind =
        if height % 13 == 1 { PaymentKind::Transfer } else { PaymentKind::Payment };
    entry.time = entry.time.minus_ms(if height % 50 == 1 { 600 } else { 0 });
    entry
}

fn reference(number: u64) -> Reference {
    Reference::from_text(&number.to_string()).unwrap()
}

#[test]
fn pages_have_each_match_once_across_segments_and_late_events() {
    type Case = (fn(&mut Filter), fn(u64) -> bool);
    let cases: [Case; 10] = [
        (|_| {}, |_| true),
        (|it| it.status = None, |n| n % 7 != 1),
        (|it| it.customer = Some(account(AccountClass::User, 4)), |n| n % 11 == 4),
        (
            |it| {
                (it.merchant, it.status) =
                    (Some(account(AccountClass::Hf, 2)), Some(Status::Refused))
            },
            |n| n % 21 == 8,
        ),
        (
            |it| (it.merchant, it.is_for_merchant) = (Some(account(AccountClass::Hf, 2)), true),
            |n| n % 3 == 2 && n % 7 != 1,
        ),
        (|it| it.kind = Some(PaymentKind::Transfer), |n| n % 13 == 1),
        (
            |it| {
                (it.references, it.kind) =
                    (vec![reference(0), reference(1)], Some(PaymentKind::Transfer))
            },
            |n| n % 5 < 2 && n % 13 == 1,
        ),
        (
            |it| {
                (it.references, it.merchant) =
                    (vec![reference(2)], Some(account(AccountClass::Hf, 2)))
            },
            |n| n % 15 == 2,
        ),
        (|it| it.references = vec![reference(0), reference(1)], |n| n % 5 < 2),
        (
            |it| (it.from, it.before) = (Some(TimeMs::new(310)), Some(TimeMs::new(360))),
            |n| (310..360).contains(&n) && n != 351 || n == 951,
        ),
    ];
    crate::on_both(async |database: Database| {
        let (mut index, events) =
            (Index::begin(database).await, Vec::from_iter((0..1_200).map(mixed)));
        for (segment, some) in [1, 9, 900].into_iter().zip(events.chunks(400)) {
            index.skip_to(segment * SEGMENT - 100);
            index.append(some).await;
        }
        for (change, is_expected) in cases {
            let mut filter = Filter { status: Some(Status::All), ..Filter::default() };
            change(&mut filter);
            let expected = Vec::from_iter((0..1_200).filter(|it| is_expected(*it)));
            assert_eq!(heights(&index.list(&filter).await), expected, "{filter:?}");
        }

        let mut overtaken = index.progress.clone();
        index.append(&[]).await;
        let again =
            index.database.append_to_index(&mut overtaken, Batch { events, ..Batch::default() });
        assert_eq!(again.await, Err(WriteError::Conflict));
        assert_eq!(index.database.index_progress().await.unwrap(), index.progress);

        index.database.reset_index(&mut index.progress, TimeMs::new(0)).await.unwrap();
        while index.database.clear_index(&mut index.progress).await.unwrap() {}
        assert_eq!(index.progress.phase, Phase::Empty);
        assert!(
            index.database.indexed(&[(mixed(5).payment.debit, id(5))]).await.unwrap().is_empty()
        );
    });
}

#[test]
fn a_page_reads_few_scattered_entries_and_none_that_a_term_excludes() {
    crate::on_both(async |database: Database| {
        let mut index = Index::begin(database).await;
        let code = |height: u64| if height % 32 == 1 { InsufficientFunds } else { Committed };
        let events = Vec::from_iter((0..32 * 270).map(|it| event(it, 1, code(it), Amount::ZERO)));
        index.append(&events).await;
        let Index { database, progress } = &index;

        let refused = Filter { status: Some(Status::Refused), ..Filter::default() };
        let first = database.list_index(progress, &refused, None, 1_000).await.unwrap();
        let second = database.list_index(progress, &refused, first.next, 1_000).await.unwrap();
        assert_eq!((first.entries.len(), second.entries.len(), second.next), (256, 14, None));

        let never = Filter { kind: Some(PaymentKind::Redeem), ..refused };
        let only = database.list_index(progress, &never, None, 100).await.unwrap();
        assert_eq!((only.entries.len(), only.next), (0, None));

        let mut waited = [refund(9_000, AwaitingFunds), refund(9_001, Committed)];
        for event in &mut waited {
            event.payment.reference = reference(1);
        }
        index.append(&waited).await;
        let listed = Filter { references: vec![reference(1)], ..Filter::default() };
        assert_eq!(heights(&index.list(&listed).await), [9_000]);
        let both = Filter { has_decisions: true, ..listed };
        assert_eq!(heights(&index.list(&both).await), [9_000, 9_001]);
    });
}

#[test]
fn later_events_change_holds_and_pending_payments_until_a_restore_loses_them() {
    crate::on_both(async |database: Database| {
        let mut index = Index::begin(database).await;
        // The payer has moved, and this capture is read before its hold.
        index
            .append(&[linked(9, 20, Link::CaptureOf(id(3))), linked(10, 1, Link::LegOf(id(9)))])
            .await;
        let capture = linked(11, 60, Link::CaptureOf(id(1)));
        index.append(&[hold(1, 40), hold(2, 9_000), hold(3, 50), capture]).await;
        let fee = linked(12, 6, Link::LegOf(id(11)));
        index.append(&[fee, refund(13, AwaitingFunds)]).await;
        assert_eq!(index.holds().await, ["1 open 66/0", "2 open 0/0", "3 open 21/0"]);
        let asked = [hold(1, 40), capture, fee].map(|it| (it.payment, it.receipt.link()));
        let related = index.database.related_in_index(&asked).await.unwrap();
        let found =
            related.iter().map(|it| [&it.captures, &it.legs, &it.refunds].map(|it| heights(it)));
        assert_eq!(
            json!(Vec::from_iter(found)),
            json!([[[11], [], []], [[], [11, 12], [13]], [[], [11, 12], []]])
        );

        let mut void = event(22, 100, Voided, Amount::new(67));
        void.hold = Some(id(2));
        index
            .append(&[
                linked(20, 34, Link::CaptureOf(id(1))),
                linked(21, 30, Link::CaptureOf(id(2))),
                void,
            ])
            .await;
        index
            .append(&[
                linked(23, 3, Link::LegOf(id(21))),
                refund(24, InsufficientFunds),
                hold(25, 99),
            ])
            .await;
        index.expire(50).await;
        assert_eq!(
            index.holds().await,
            ["25 open 0/0", "1 captured 100/0", "2 voided 33/67", "3 expired 21/79"]
        );
        assert_eq!(
            [index.with(Status::Pending).await, index.with(Status::Refused).await],
            [vec![], vec![13]]
        );
        assert!(index.database.related_in_index(&asked).await.unwrap()[1].refunds.is_empty());

        let (positions, from) = ([(CHAIN, at(20))].into(), TimeMs::new(19));
        let mut lost = LostEvents { positions, from, cursor: "cut".into(), searched: None };
        while index.database.rewind_index(&mut index.progress, &mut lost).await.unwrap() {}
        assert_eq!(index.progress.cursor, "cut");
        assert_eq!(index.with(Status::All).await, [9, 10, 1, 2, 3, 11, 12, 13]);
        assert_eq!(index.with(Status::Pending).await, [13]);
        index.expire(50).await;
        assert_eq!(index.holds().await, ["2 open 0/0", "1 expired 66/34", "3 expired 21/79"]);
        // A reader that has passed the expiry at 50 still gets the one at 40.
        let expired = index.database.expired_holds(ExpiryPlace::default(), 9).await.unwrap();
        assert_eq!(heights(&expired), [3, 1]);
        check_retention(index).await;
    });
}

#[test]
fn legs_of_transactions_count_as_captures_and_refunds() {
    crate::on_both(async |database: Database| {
        let mut index = Index::begin(database).await;
        let [mut fare, mut toll, tip] = [2, 3, 4].map(|it| linked(it, 30, Link::PartOf(id(2))));
        (fare.hold, toll.hold) = (Some(id(1)), Some(id(1)));
        let mut back = refund(13, Committed);
        (back.receipt.detail, back.reverses) = (Link::ReversalIn(id(13)).to_detail(), Some(id(2)));
        index.append(&[fare, back]).await;
        index.append(&[hold(1, 40), toll, tip]).await;
        assert_eq!(index.holds().await, ["1 open 60/0"]);
        let asked = [hold(1, 40), fare].map(|it| (it.payment, it.receipt.link()));
        let related = index.database.related_in_index(&asked).await.unwrap();
        assert_eq!(related[0].captures, [fare, toll]);
        assert_eq!(related[1].refunds, [back]);
    });
}

#[test]
fn the_first_leg_of_an_exchange_is_one_entry_that_becomes_final() {
    crate::on_both(async |database: Database| {
        let mut index = Index::begin(database).await;
        let leg = |first, height, code, detail| {
            let mut entry = event(height, 5, code, detail);
            (entry.payment.id, entry.payment.reference) = (id(first), reference(first));
            entry
        };
        let sent =
            |it| leg(it, it, OutcomeCode::InTransit, ExchangeStep::Accepted.to_detail(id(it)));
        index.append(&[sent(1), sent(2), sent(3)]).await;
        let credited = leg(1, 4, Committed, ExchangeStep::Credited.to_detail(id(1)));
        index.append(&[credited, leg(2, 5, OutcomeCode::CreditAccountFrozen, Amount::ZERO)]).await;
        for (status, first) in [(Status::Committed, 1), (Status::Refused, 2), (Status::Pending, 3)]
        {
            assert_eq!(index.with(status).await, [first]);
        }
        // The dealer's history has the credit in the later block.
        let filter = Filter {
            merchant: Some(credited.payment.credit),
            references: vec![reference(1)],
            has_decisions: true,
            ..Filter::default()
        };
        assert_eq!(heights(&index.list(&filter).await), [1, 4]);
    });
}

/// The hold of block 2 is open.
async fn check_retention(mut index: Index) {
    index.skip_to(SEGMENT - 256);
    index
        .append(&Vec::from_iter((1_000..1_700).map(|it| event(it, 1, Committed, Amount::ZERO))))
        .await;
    let retention = Retention { days: 1, events_max: 400 };
    for (now, first) in [(2_000, 1_256), (86_401_600, 1_512)] {
        while index
            .database
            .trim_index(&mut index.progress, retention, TimeMs::new(now))
            .await
            .unwrap()
        {}
        assert_eq!(index.progress.coverage.since.get(), first);
        assert_eq!(index.with(Status::All).await, Vec::from_iter(first..1_700));
        let ids = [1, 2, 11, first - 1, first].map(|it| (account(AccountClass::User, 0), id(it)));
        assert_eq!(heights(&index.database.indexed(&ids).await.unwrap()), [2, first]);
    }
    index.expire(9_000).await;
    assert_eq!(
        heights(&index.database.expired_holds(ExpiryPlace::default(), 9).await.unwrap()),
        [2]
    );
}
