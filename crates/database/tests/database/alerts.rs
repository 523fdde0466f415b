//! Alerts, with several gateways that fetch the same files.

use tributary_database::alerts::{AlertRange, NewAlert};
use tributary_database::{Database, Decision};
use tributary_types::TimeMs;

#[test]
fn an_alert_is_stored_once_and_keeps_its_first_decision_unless_a_later_one_blocks() {
    crate::on_both(async |db: Database| {
        let new = |number: u64| NewAlert {
            id: format!("a{number}"),
            raised: TimeMs::new(number),
            content: number.to_string(),
        };
        let (series, file) = (TimeMs::new(1_800_000_000_000), [new(1), new(2)]);
        assert_eq!(db.alert_number_before(None).await.unwrap(), 0);
        let add = || db.add_alerts(series, 1, &file);
        let (one, other) = futures_util::future::join(add(), add()).await;
        assert_eq!(one.unwrap() + other.unwrap(), 2);
        assert_eq!(db.add_alerts(series, 2, &[new(2), new(3)]).await.unwrap(), 1);
        add().await.unwrap();
        assert_eq!(db.fetched_alert_files(series).await.unwrap(), 2);
        for (time, number) in [(2, 1), (9, 3)] {
            assert_eq!(db.alert_number_before(Some(TimeMs::new(time))).await.unwrap(), number);
        }

        for (name, blocks, kept) in [
            ("eve", false, "eve"),
            ("sam", false, "eve"),
            ("kim", true, "kim"),
            ("sam", false, "kim"),
        ] {
            let decision =
                Decision { time: series, by: name.to_owned(), reason: "why".parse().unwrap() };
            db.close_alert("a2", blocks, &decision).await.unwrap();
            assert_eq!(db.alert("a2").await.unwrap().unwrap().closed.unwrap().by, kept);
        }
        let numbers = async |is_closed, range| {
            Vec::from_iter(db.alerts(is_closed, range, 9).await.unwrap().iter().map(|it| it.number))
        };
        assert_eq!(numbers(Some(false), AlertRange::Before(None)).await, [3, 1]);
        assert_eq!(numbers(None, AlertRange::After(1)).await, [2, 3]);
        assert_eq!(db.open_alert_count().await.unwrap(), 2);
        assert_eq!(db.alert("\0").await.unwrap(), None);
    });
}
