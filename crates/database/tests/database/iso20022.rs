//! Orders of ISO 20022, their inbox, and the misses of checks.

use futures_util::future::join;
use tributary_database::iso20022::{InboxRow, Name, NameRow, OrderRow};
use tributary_database::{Database, Location};
use tributary_types::{AccountId, AssetId, ChainId, InstitutionId, PaymentId, TimeMs};

const TIME: TimeMs = TimeMs::new(1_000);
const BANK: InstitutionId = InstitutionId::new(1);

fn account() -> AccountId {
    AccountId::issuer(BANK, AssetId::new(1), ChainId::new(1))
}

fn order(id: &str, content: &str) -> OrderRow {
    OrderRow {
        id: id.to_owned(),
        received: TIME,
        content: content.to_owned(),
        account: Some(account()),
        document: Some("names".to_owned()),
        payee: None,
        rejection: None,
        due: Some(TIME),
    }
}

#[test]
fn a_stop_ends_once_and_keeps_a_recall() {
    crate::on_both(async |db: Database| {
        let (rows, due) = (["a", "b"].map(|id| order(id, "stopped")), TIME.minus_ms(1));
        for row in &rows {
            db.bind_iso_order(row).await.unwrap();
        }
        assert_eq!(db.iso_orders_due_at(TIME, "a", 9).await.unwrap(), rows[1..]);
        db.decide_iso_order("b", Err("recalled")).await.unwrap();
        for (row, rejection) in rows.iter().zip([None, Some("recalled")]) {
            db.end_iso_stop(row, "released", None, due).await.unwrap();
            db.end_iso_stop(row, "late", Some("confirmed"), due).await.unwrap();
            let ended = db.iso_order(&row.id).await.unwrap().unwrap();
            assert_eq!((&*ended.content, ended.rejection.as_deref()), ("released", rejection));
        }
        assert_eq!(db.iso_orders_due_at(TIME, "", 9).await.unwrap(), []);
    });
}

#[test]
fn an_order_is_bound_once_decided_once_and_worked_on_by_one_gateway() {
    crate::on_both(async |db: Database| {
        let (one, other) =
            join(db.bind_iso_order(&order("a", "1")), db.bind_iso_order(&order("a", "2"))).await;
        let bound = one.unwrap();
        assert_eq!(bound, other.unwrap());
        let (one, other) =
            join(db.decide_iso_order("a", Ok(account())), db.decide_iso_order("a", Err("no")))
                .await;
        let decided = one.unwrap();
        assert!(
            decided == other.unwrap() && decided.payee.is_some() != decided.rejection.is_some()
        );

        assert_eq!(db.due_iso_orders(TIME, 9).await.unwrap(), [decided]);
        let postpone = || db.postpone_iso_order(&bound, TIME.plus_ms(1));
        let (one, other) = join(postpone(), postpone()).await;
        assert_ne!(one.unwrap(), other.unwrap());
        assert_eq!(db.due_iso_orders(TIME, 9).await.unwrap(), []);
        assert_eq!(db.open_iso_rows(9).await.unwrap(), [1, 0]);

        db.bind_iso_order(&OrderRow { payee: Some(account()), due: None, ..order("b", "1") })
            .await
            .unwrap();
        for rejection in ["first", "second"] {
            db.reject_iso_order("b", rejection).await.unwrap();
        }
        assert_eq!(db.iso_order("b").await.unwrap().unwrap().rejection.as_deref(), Some("first"));

        let payment = PaymentId::new(TIME, [1; 10]);
        db.finish_iso_order("a", Some(payment)).await.unwrap();
        assert!(db.erase_payment_texts(payment, &[]).await.unwrap());
        let again = db.bind_iso_order(&bound).await.unwrap();
        assert_eq!((again.document, again.due), (None, None));
        assert!(!db.remove_iso_rows(TIME).await.unwrap());
        assert!(db.remove_iso_rows(TIME.plus_ms(1)).await.unwrap());
        assert_eq!(db.iso_order("a").await.unwrap(), None);
    });
}

#[test]
fn a_txid_with_a_derived_uetr_gets_no_second_order_from_any_release() {
    crate::on_both(async |db: Database| {
        let transfer = |uetr: &str, id: &str| {
            order(uetr, &format!(r#"{{"original":{{"is_return":false,"transaction_id":"{id}"}}}}"#))
        };
        let row = |uetr: &str, is_derived| NameRow {
            sender: None,
            uetr: uetr.to_owned(),
            is_derived,
            is_shared: false,
            received: TIME,
        };
        let (derived, given) = (row("d", true), row("u", false));
        for new in [&derived, &given] {
            assert_eq!(db.claim_iso_name(Name::Sent("t1"), new).await.unwrap(), derived);
        }
        let error = db.bind_iso_order(&transfer("u", "t1")).await.unwrap_err();
        assert!(error.to_string().contains("derived UETR"), "{error}");
        db.bind_iso_order(&transfer("d", "t1")).await.unwrap();

        // Another database has used two TxIds in the opposite way. No copy refuses an order.
        let directory = tempfile::tempdir().unwrap();
        if db.is_postgres() {
            let other = Database::at(Location::new(directory.path(), None).unwrap());
            other.bind_iso_order(&transfer("w", "t1")).await.unwrap();
            other.claim_iso_name(Name::Sent("t3"), &row("e", true)).await.unwrap();
            db.bind_iso_order(&transfer("x", "t3")).await.unwrap();
            other.merge_into(&db).await.unwrap();
            assert!(db.iso_order("w").await.unwrap().is_some());
            for id in ["t1", "t3"] {
                db.bind_iso_order(&transfer("y", id)).await.unwrap_err();
            }
        }
        db.back_up(&directory.path().join("backup")).await.unwrap();

        // Release 0.3 binds without a claim.
        db.bind_iso_order(&transfer("u", "t2")).await.unwrap();
        assert_eq!(db.claim_iso_name(Name::Sent("t2"), &derived).await.unwrap(), given);
        let received = TIME.plus_ms(1);
        db.bind_iso_order(&OrderRow { received, ..transfer("v", "t2") }).await.unwrap();
        assert_eq!(db.unnamed_iso_orders(1).await.unwrap(), None);
        while db.remove_iso_rows(received).await.unwrap() {}
        assert_eq!(db.iso_names(Name::Sent("t1")).await.unwrap(), []);
        let shared = NameRow { is_shared: true, received, ..given };
        assert_eq!(db.iso_names(Name::Sent("t2")).await.unwrap(), [shared]);
    });
}

#[test]
fn a_message_that_is_taken_or_erased_does_not_come_again() {
    crate::on_both(async |db: Database| {
        let [first, second] = ["a", "b"].map(|id| InboxRow {
            id: id.to_owned(),
            received: TIME,
            kind: "pacs".to_owned(),
            uetr: "u".to_owned(),
            sender: BANK,
            account: account(),
            payment: None,
            payer: None,
            document: Some("names".to_owned()),
        });
        db.add_to_iso_inbox(&first).await.unwrap();
        assert!(
            db.take_from_iso_inbox("a").await.unwrap()
                && !db.take_from_iso_inbox("b").await.unwrap()
        );
        for row in [&first, &second] {
            db.add_to_iso_inbox(row).await.unwrap();
        }
        assert_eq!(db.iso_inbox(9).await.unwrap(), [second]);
        assert_eq!(db.unread_iso_messages(BANK, 9).await.unwrap(), 1);
        db.erase_customer_texts(account(), TIME).await.unwrap();
        assert_eq!(db.iso_inbox(9).await.unwrap(), []);
        assert_eq!(db.iso_messages("u", "pacs").await.unwrap().len(), 2);
    });
}

#[test]
fn misses_count_for_their_hour_and_a_late_clock_forgets_none() {
    crate::on_both(async |db: Database| {
        let later = TIME.plus_ms(3_600_000);
        for (time, expected) in [(TIME, 1), (TIME, 2), (later, 1), (TIME, 2), (later, 3)] {
            db.count_payee_miss(BANK, time).await.unwrap();
            assert_eq!(db.payee_misses(BANK, time).await.unwrap(), expected);
        }
        assert_eq!(db.payee_misses(BANK, later.plus_ms(3_600_000)).await.unwrap(), 0);
        assert_eq!(db.payee_misses(InstitutionId::new(2), later).await.unwrap(), 0);
    });
}
