//! A refund that has waited is listed in the period of its decision, and in no other.

use sqlx::Connection as _;

use super::*;

/// The refund is accepted at 13 and paid at 900, three spans later.
async fn check_times(index: &Index) {
    let times = |entries: &[Entry]| Vec::from_iter(entries.iter().map(|it| it.time.get()));
    let paid = refund(900, Committed).payment;
    for merchant in [None, Some(paid.debit)] {
        for (from, before, expected) in [
            (12, 15, &[12, 14][..]),
            (899, 900, &[899]),
            (900, 902, &[900, 901]),
            (901, 902, &[901]),
        ] {
            let [from, before] = [from, before].map(|it| Some(TimeMs::new(it)));
            let filter = Filter { merchant, from, before, ..Filter::default() };
            assert_eq!(times(&index.list(&filter).await), expected, "{filter:?}");
        }
    }
    let Index { database, progress } = index;
    assert_eq!(times(&database.indexed(&[(paid.debit, paid.id)]).await.unwrap()), [900]);
    let sale = [(event(11, 1, Committed, Amount::ZERO).payment, None)];
    assert_eq!(times(&database.related_in_index(&sale).await.unwrap()[0].refunds), [900]);
    assert!(database.earliest_acceptance(progress, TimeMs::new(900)).await.unwrap().get() <= 13);
}

#[test]
fn a_refund_has_the_time_of_its_decision_also_in_an_index_of_the_third_release() {
    crate::on_both(async |database: Database| {
        let mut index = Index::begin(database).await;
        let events = Vec::from_iter((0..1_024).map(|height| match height {
            13 => refund(height, AwaitingFunds),
            900 => refund(height, Committed),
            _ => event(height, 1, Committed, Amount::ZERO),
        }));
        for some in events.chunks(500) {
            index.append(some).await;
        }
        check_times(&index).await;

        // Release 0.3 writes the same entries, but these spans and this progress.
        if !index.database.is_postgres() {
            let url = index.database.location().to_string().replace("SQLite at ", "sqlite:");
            let mut file = sqlx::SqliteConnection::connect(&url).await.unwrap();
            let unextended = sqlx::query("UPDATE index_spans SET latest = span * 256 + 255");
            unextended.execute(&mut file).await.unwrap();
        }
        let mut progress = json!(index.progress);
        progress.as_object_mut().unwrap().remove("extended_from").unwrap();
        index.progress = serde_json::from_value(progress).unwrap();
        check_times(&index).await;

        while index.database.extend_old_spans(&mut index.progress).await.unwrap() {}
        assert_eq!(json!(index.progress)["extended_from"], 0);
        check_times(&index).await;
    });
}
