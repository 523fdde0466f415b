//! The rows of withdrawals, with several writers.

use tributary_database::Database;
use tributary_database::withdrawals::{
    EventPlace, WithdrawalContent, WithdrawalRow, WithdrawalSelection, WithdrawalState,
    WithdrawalStep,
};
use tributary_types::{
    AccountId, Amount, AssetId, ChainId, InstitutionId, PaymentId, Reference, TimeMs,
};

const TIME: TimeMs = TimeMs::new(1_000);

async fn add(db: &Database, id: &str, amount: u128) -> WithdrawalRow {
    let (amount, asset, reference) = (Amount::new(amount), AssetId::new(1), Reference::default());
    let account = AccountId::issuer(InstitutionId::new(1), asset, ChainId::new(1));
    let content = WithdrawalContent { amount, asset, reference };
    db.add_withdrawal(id, account, content, TIME, false).await.unwrap();
    db.withdrawal(id).await.unwrap().unwrap()
}

#[test]
fn a_booked_withdrawal_keeps_its_content_and_is_sent_once() {
    crate::on_both(async |db: Database| {
        add(&db, "a", 1).await;
        let new = add(&db, "a", 2).await;
        assert_eq!(new.content.amount, Amount::new(2));
        let booked = WithdrawalRow { payment: Some(PaymentId::new(TIME, [1; 10])), ..new.clone() };
        assert!(db.update_withdrawal(&new, &booked).await.unwrap());
        assert!(!db.update_withdrawal(&new, &new).await.unwrap());
        assert_eq!(add(&db, "a", 3).await, booked);

        let mark = |reference| db.mark_withdrawal_sent("a", reference, TIME);
        let (one, other) = futures_util::future::join(mark(None), mark(Some("x"))).await;
        assert_ne!(one.unwrap(), other.unwrap());
        assert!(!db.update_withdrawal(&booked, &booked).await.unwrap());

        add(&db, "b", 1).await;
        let refused = add(&db, "c", 1).await;
        let hidden = WithdrawalRow { state: None, ..refused.clone() };
        assert!(db.update_withdrawal(&refused, &hidden).await.unwrap());
        let all = WithdrawalSelection::default;
        for (wanted, expected) in [
            (WithdrawalSelection { account: Some(new.account), ..all() }, "ba"),
            (WithdrawalSelection { state: Some(WithdrawalState::Requested), ..all() }, "b"),
            (WithdrawalSelection { booked_since: Some(TIME), ..all() }, "a"),
            (WithdrawalSelection { after: Some((TIME, "b".to_owned())), ..all() }, "a"),
        ] {
            let rows = db.withdrawals(&wanted, 9).await.unwrap();
            assert_eq!(rows.into_iter().map(|it| it.id).collect::<String>(), expected);
        }
    });
}

#[test]
fn each_step_has_one_event_and_a_late_one_comes_after_the_cursor() {
    use WithdrawalStep::{Requested, Returned, Sent};
    crate::on_both(async |db: Database| {
        let mut cursor = EventPlace::before(TIME);
        let mut new_steps = async || {
            let publish = || db.publish_withdrawal_events();
            futures_util::future::try_join(publish(), publish()).await.unwrap();
            let events = db.withdrawal_events(cursor, 9).await.unwrap();
            cursor = events.last().map_or(cursor, |it| it.place);
            Vec::from_iter(events.iter().map(|it| it.step))
        };
        let (a, b) = (add(&db, "a", 1).await, add(&db, "b", 1).await);
        assert_eq!(new_steps().await, []);
        let id = Some(PaymentId::new(TIME, [1; 10]));
        let booked = WithdrawalRow { first_payment: id, payment: id, ..a.clone() };
        db.update_withdrawal(&a, &booked).await.unwrap();
        db.mark_withdrawal_sent("a", None, TIME.plus_ms(500)).await.unwrap();
        assert_eq!(new_steps().await, [Requested, Sent]);
        assert_eq!(db.withdrawals_to_check(TIME, TIME, 9).await.unwrap(), ["b"]);
        assert!(db.withdrawals_to_check(TIME, TIME, 9).await.unwrap().is_empty());
        db.update_withdrawal(&b, &WithdrawalRow { return_payment: id, ..booked }).await.unwrap();
        assert_eq!(new_steps().await, [Requested, Returned]);
        assert_eq!(new_steps().await, []);
    });
}

#[test]
fn a_backlog_of_several_pages_is_published_in_the_order_of_time() {
    crate::on_both(async |db: Database| {
        for number in 0..210_u8 {
            let new = add(&db, &number.to_string(), 1).await;
            let id = Some(PaymentId::new(TIME, [number; 10]));
            let booked = WithdrawalRow { first_payment: id, payment: id, ..new.clone() };
            db.update_withdrawal(&new, &booked).await.unwrap();
            let sent = TIME.plus_ms(500 - u64::from(number));
            db.mark_withdrawal_sent(&new.id, None, sent).await.unwrap();
        }
        while db.publish_withdrawal_events().await.unwrap() {}
        for (from, count) in [(TIME, 420), (TIME.plus_ms(1), 210)] {
            let events = db.withdrawal_events(EventPlace::before(from), 999).await.unwrap();
            assert_eq!(events.len(), count);
            assert!(events.is_sorted_by_key(|it| it.time));
        }
        db.keep_withdrawal_proof("7", vec![1]).await.unwrap();
        for (late_ms, proof) in [(0, Some(vec![1])), (1, None)] {
            db.prune_withdrawal_events(TIME.plus_ms(400 * 86_400_000 + late_ms)).await.unwrap();
            assert_eq!(db.withdrawal_proof("7").await.unwrap(), proof);
        }
        db.publish_withdrawal_events().await.unwrap();
        let kept = db.withdrawal_events(EventPlace(0), 999).await.unwrap();
        assert_eq!(Vec::from_iter(kept.iter().map(|it| it.step)), [WithdrawalStep::Sent; 210]);
    });
}
