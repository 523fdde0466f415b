//! Which texts count, and that erased ones stay erased.

use std::io::Write as _;

use tributary_database::Database;
use tributary_database::texts::Execution::{Executed, NotExecuted, Repeated};
use tributary_database::texts::{
    Attachment, Execution, Metadata, ReferenceText, Remittance, Spool, Subject, TextChanges, Texts,
};
use tributary_database::withdrawals::{WithdrawalContent, WithdrawalRow};
use tributary_types::{
    AccountClass, AccountId, Amount, AssetId, InstitutionId, PaymentId, Reference, Slot, TimeMs,
};

const DAY_MS: u64 = 24 * 3_600_000;

fn account(name: &str) -> AccountId {
    let class = if name.ends_with("shop") { AccountClass::Hf } else { AccountClass::User };
    AccountId::named(class, InstitutionId::new(1), &name.parse().unwrap(), Slot::new(1).unwrap())
}

fn id(time: u64) -> PaymentId {
    PaymentId::new(TimeMs::new(time), rand::random())
}

fn subject(payer: &str, payee: &str) -> Subject {
    let mut reference = Reference(rand::random());
    reference.0[15] = 0xff;
    Subject {
        id: id(DAY_MS),
        payer: account(payer),
        payee: account(payee),
        amount: Amount::new(1),
        reference,
    }
}

fn long(of: &Subject, sent: u64) -> ReferenceText {
    ReferenceText::of((of.payer, of.payee), of.reference, "long\0text", TimeMs::new(sent)).unwrap()
}

async fn attach(db: &Database, subject: Subject, text: &str) -> (PaymentId, PaymentId) {
    let submission = id(0);
    let attachments = vec![Attachment {
        submission,
        subject,
        customer: None,
        first_leg: subject.id,
        key: Some(vec![1]),
        description: Some(text.parse().unwrap()),
        metadata: Some(Metadata::of_pairs([("k".to_owned(), text.to_owned())]).unwrap()),
    }];
    db.write_texts(&TextChanges { attachments, ..TextChanges::default() }).await.unwrap();
    (subject.id, submission)
}

async fn report(db: &Database, (id, submission): (PaymentId, PaymentId), execution: Execution) {
    let executions = vec![(id, submission, execution)];
    db.write_texts(&TextChanges { executions, ..TextChanges::default() }).await.unwrap();
}

async fn read(db: &Database, subject: Subject) -> Texts {
    db.texts(&[subject]).await.unwrap().remove(0)
}

async fn described(db: &Database, subject: Subject) -> String {
    read(db, subject).await.description.map_or_else(String::new, |it| it.as_str().to_owned())
}

async fn found(db: &Database, text: &str) -> usize {
    db.payments_with_metadata("k", text, None, 10).await.unwrap().len()
}

#[test]
fn the_right_texts_count_and_erased_ones_stay_erased() {
    crate::on_both(async |db: Database| {
        rivals_under_one_id(&db).await;
        erasure_of_a_payment(&db).await;
        erasure_of_a_customer(&db).await;
        a_return_shares_the_reference_of_its_transfer(&db).await;
        files_of_a_killed_process(&db).await;
        a_backlog_of_files(&db).await;
        retention(&db).await;
    });
}

#[test]
fn a_merchants_submissions_are_found_in_both_directions() {
    crate::on_both(async |db: Database| {
        let all = [subject("ann", "shop"), subject("shop", "ann"), subject("ann", "bob")];
        for it in all {
            attach(&db, it, "text").await;
        }
        db.backfill_merchants(&all[1..]).await.unwrap();
        let start = PaymentId::of_bits(TimeMs::default(), 0);
        let (found, _) = db.merchant_submissions(account("shop"), start).await.unwrap();
        let is_found = |it: Subject| found.iter().any(|row| row.id == it.id && row.is_certain);
        assert_eq!(all.map(is_found), [true, true, false]);
    });
}

#[test]
fn a_leg_between_merchants_is_erased_with_its_customer_and_with_its_transaction() {
    crate::on_both(async |db: Database| {
        for is_by_customer in [false, true] {
            let first = subject("ann", "shop");
            let (payer, payee) = (first.payee, account("workshop"));
            let fee = Subject { id: first.id.leg(1), payer, payee, ..first };
            let all = [first, fee, Subject { id: id(1), payer: payee, payee: payer, ..first }];
            let attachments = Vec::from([first, fee].map(|subject| Attachment {
                submission: id(0),
                subject,
                customer: (subject == fee).then_some(first.payer),
                first_leg: first.id,
                key: None,
                description: Some("ride".parse().unwrap()),
                metadata: None,
            }));
            let references = all.iter().map(|it| long(it, 1)).collect();
            let changes = TextChanges { references, attachments, executions: Vec::new() };
            db.write_texts(&changes).await.unwrap();
            assert!(db.texts(&all).await.unwrap().iter().all(|it| it.reference_text.is_some()));
            let open = db.open_submissions(id(2 * DAY_MS)).await.unwrap();
            assert_eq!(Vec::from_iter(open.iter().map(|it| it.account)), [first.payer; 2]);

            match is_by_customer {
                true => db.erase_customer_texts(first.payer, TimeMs::new(5)).await.unwrap(),
                false => assert!(db.erase_payment_texts(fee.id, &[]).await.unwrap()),
            }
            for texts in db.texts(&all).await.unwrap() {
                assert_eq!(texts, Texts { is_erased: true, ..Texts::default() });
            }
        }
    });
}

async fn rivals_under_one_id(db: &Database) {
    let cases = [
        ([None, None], "second"),
        ([Some(Executed), None], "first"),
        ([None, Some(Repeated)], "first"),
        ([None, Some(NotExecuted)], "first"),
        ([Some(Repeated), Some(Repeated)], "first"),
        ([Some(Repeated), Some(Executed)], "second"),
        ([Some(NotExecuted), Some(Repeated)], "second"),
        ([Some(NotExecuted), Some(NotExecuted)], ""),
    ];
    for (executions, expected) in cases {
        let it = subject("ann", "shop");
        let both = [attach(db, it, "first").await, attach(db, it, "second").await];
        for (submission, execution) in both.into_iter().zip(executions) {
            if let Some(execution) = execution {
                report(db, submission, execution).await;
            }
        }
        assert_eq!(described(db, it).await, expected, "{executions:?}");
        assert_eq!(described(db, Subject { amount: Amount::new(2), ..it }).await, "");
    }
    assert_eq!((found(db, "first").await, found(db, "second").await), (5, 3));

    let it = subject("ann", "shop");
    report(db, attach(db, it, "executed").await, Executed).await;
    attach(db, it, "late").await;
    assert_eq!(described(db, it).await, "executed");
    let open = db.open_submissions(id(2 * DAY_MS)).await.unwrap();
    let own = open.iter().filter(|open| open.id == it.id);
    assert_eq!(own.map(|open| open.counts_for(&it)).collect::<Vec<_>>(), [false]);
}

async fn erasure_of_a_payment(db: &Database) {
    let it = subject("ann", "shop");
    let after = |time| Subject { id: id(DAY_MS + time), ..it };
    report(db, attach(db, it, "secret").await, Executed).await;
    attach(db, after(1), "secret").await;
    assert!(db.erase_payment_texts(it.id, &[]).await.unwrap());
    assert!(!db.erase_payment_texts(id(5), &[]).await.unwrap());
    report(db, attach(db, it, "secret").await, Executed).await;
    attach(db, after(DAY_MS - 1), "secret").await;
    db.store_references(vec![long(&it, 9)]).await.unwrap();
    assert_eq!(read(db, it).await, Texts { is_erased: true, ..Texts::default() });
    assert_eq!(found(db, "secret").await, 0);
    // Once the key has expired, the same request is a new payment.
    let new = after(DAY_MS + 1);
    attach(db, new, "new").await;
    assert_eq!(described(db, new).await, "new");
}

async fn a_return_shares_the_reference_of_its_transfer(db: &Database) {
    let sent = subject("dee", "eve");
    let back = Subject { reference: sent.reference, ..subject("eve", "dee") };
    db.store_references(vec![long(&sent, 1)]).await.unwrap();
    assert_eq!(read(db, back).await.reference_text.as_deref(), Some("long\0text"));
    assert_eq!(read(db, Subject { payee: account("cy"), ..back }).await, Texts::default());
    db.erase_payment_texts(sent.id, &[sent]).await.unwrap();
    assert_eq!(read(db, back).await, Texts { is_erased: true, ..Texts::default() });
}

async fn erasure_of_a_customer(db: &Database) {
    let sides = [("bob", "shop"), ("shop", "bob"), ("bob", "ann"), ("ann", "bob"), ("ann", "cy")];
    let mut all = Vec::from(sides.map(|(payer, payee)| subject(payer, payee)));
    for it in &all {
        attach(db, *it, "of bob").await;
    }
    all.extend((0..2_100).map(|_| subject("bob", "shop")));
    db.store_references(all.iter().map(|it| long(it, 1)).collect()).await.unwrap();
    db.erase_customer_texts(account("bob"), TimeMs::new(5)).await.unwrap();
    let (delayed, new) = (subject("ann", "bob"), subject("bob", "shop"));
    db.store_references(vec![long(&delayed, 4), long(&new, 6), long(&all[0], 6)]).await.unwrap();
    all.extend([delayed, new]);
    for (it, texts) in all.iter().zip(db.texts(&all).await.unwrap()) {
        if *it == new || it.payee == account("cy") {
            assert_eq!(texts.reference_text.as_deref(), Some("long\0text"));
        } else {
            assert_eq!(texts, Texts { is_erased: true, ..Texts::default() });
        }
    }
    assert_eq!(found(db, "of bob").await, 1);
}

async fn files_of_a_killed_process(db: &Database) {
    let (it, killed, next) = (subject("ann", "cy"), Spool::new(db.clone()), Spool::new(db.clone()));
    killed.append(&[long(&it, 1)]).unwrap();
    next.drain().await.unwrap();
    assert_eq!(read(db, it).await, Texts::default(), "its writer still has the file");
    assert_eq!(next.waiting_since().await, Ok(Some(TimeMs::new(1))));
    drop(killed);
    let mut files = std::fs::read_dir(db.folder()).unwrap().map(|it| it.unwrap().path());
    let path = files.find(|it| it.extension().is_some_and(|it| it == "references")).unwrap();
    let mut file = std::fs::File::options().append(true).open(&path).unwrap();
    // A child that another test is starting can share the lock for a moment.
    file.lock_shared().unwrap();
    file.write_all(b"[\"cut o").unwrap();
    let unreadable =
        ["0", "8", "z"].map(|name| db.folder().join(name).with_extension("references"));
    unreadable.iter().for_each(|it| std::fs::create_dir_all(it.join("inner")).unwrap());
    assert!(next.drain().await.unwrap_err().to_string().contains(".references"));
    assert!(!path.exists());
    unreadable.iter().for_each(|it| std::fs::remove_dir_all(it).unwrap());
    next.drain().await.unwrap();
    assert_eq!(read(db, it).await.reference_text.as_deref(), Some("long\0text"));
    assert_eq!(next.bytes(), 0);
    next.report(TimeMs::new(2)).await.unwrap();
    assert_eq!(next.waiting_since().await, Ok(None));
}

async fn a_backlog_of_files(db: &Database) {
    let all = [(); 20].map(|()| subject("eve", "shop"));
    for (time, it) in (1..).zip(&all) {
        Spool::new(db.clone()).append(&[long(it, time), long(&all[0], time)]).unwrap();
    }
    let next = Spool::new(db.clone());
    // A child that another test is starting can share a lock for a moment.
    while next.waiting_since().await.unwrap().is_some() {
        next.drain().await.unwrap();
    }
    assert!(db.texts(&all).await.unwrap().iter().all(|it| it.reference_text.is_some()));
    assert_eq!(next.bytes(), 0);
}

async fn retention(db: &Database) {
    let [old, erased, withdrawn, reused] = [(); 4].map(|()| subject("dan", "shop"));
    let mut all = vec![old, erased, withdrawn, reused];
    for it in &all {
        report(db, attach(db, *it, "aged").await, Executed).await;
    }
    all.extend((0..2_100).map(|_| subject("dan", "shop")));
    db.store_references(all.iter().map(|it| long(it, 1)).collect()).await.unwrap();
    db.erase_payment_texts(erased.id, &[]).await.unwrap();
    let Subject { payer, amount, reference, .. } = withdrawn;
    let content = WithdrawalContent { amount, asset: AssetId::new(1), reference };
    db.add_withdrawal("w", payer, content, TimeMs::new(1), false).await.unwrap();
    let row = db.withdrawal("w").await.unwrap().unwrap();
    let booked = WithdrawalRow { payment: Some(withdrawn.id), ..row.clone() };
    assert!(db.update_withdrawal(&row, &booked).await.unwrap());

    let cut = db.now().await.unwrap();
    while db.now().await.unwrap() <= cut {}
    let young = Subject { id: id(cut.get() + 1), ..reused };
    attach(db, young, "young").await;
    db.store_references(vec![long(&young, 2), long(&young, 3)]).await.unwrap();
    db.prune_texts(cut).await.unwrap();

    attach(db, erased, "aged").await;
    db.store_references(vec![long(&erased, 4)]).await.unwrap();
    for (it, texts) in all.iter().zip(db.texts(&all).await.unwrap()) {
        assert_eq!(texts.reference_text.is_some(), [withdrawn, reused].contains(it));
        assert_eq!(texts.description.is_some(), *it == withdrawn);
        assert_eq!(texts.is_erased, *it == erased);
    }
    assert_eq!(described(db, young).await, "young");
    assert_eq!((found(db, "aged").await, found(db, "young").await), (1, 1));
}

#[test]
fn a_remittance_belongs_to_one_payment_until_it_is_erased_or_old() {
    crate::on_both(async |db: Database| {
        let told = Remittance { lines: vec!["Invoice 77".to_owned()], ..Remittance::default() };
        let all =
            [("ann", "shop"), ("ann", "ben"), ("ben", "shop"), ("ann", "eve"), ("eve", "ben")]
                .map(|(payer, payee)| subject(payer, payee));
        for it in &all[..4] {
            db.add_remittance(it.id, it.payer, it.payee, &told).await.unwrap();
        }
        let same_id = [all[0], Subject { payer: account("eve"), ..all[0] }];
        assert_eq!(db.remittances(&same_id).await.unwrap(), [Some(told.clone()), None]);

        assert!(db.erase_payment_texts(all[0].id, &[]).await.unwrap());
        db.erase_customer_texts(account("ben"), TimeMs::new(DAY_MS + 1)).await.unwrap();
        for it in &all {
            db.add_remittance(it.id, it.payer, it.payee, &told).await.unwrap();
        }
        for (before, left) in [(DAY_MS - 1, Some(told)), (DAY_MS + 1, None)] {
            db.prune_texts(TimeMs::new(before)).await.unwrap();
            assert_eq!(db.remittances(&all).await.unwrap(), [None, None, None, left, None]);
        }
    });
}
