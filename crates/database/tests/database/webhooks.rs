//! The progress and the log of a webhook.

use std::time::Duration;

use tributary_database::Database;
use tributary_database::webhooks::{DELIVERIES_MAX, WebhookRow};

fn row(progress: &str) -> WebhookRow {
    let [id, definition, progress, replay_keys] = ["w", "d", progress, "k"].map(str::to_owned);
    WebhookRow { id, definition, progress, replay_keys }
}

#[test]
fn only_the_last_deliverer_writes_and_a_replay_outlasts_its_attempt() {
    crate::on_both(async |db: Database| {
        let log: Vec<_> = (0..DELIVERIES_MAX + 5).map(|it| it.to_string()).collect();
        db.change_webhooks().await.unwrap().create(&row("0"), &log).await.unwrap();
        assert_eq!(db.take_webhook("w", "a").await.unwrap().unwrap(), "0");
        for _ in 0..2 {
            db.save_webhook_progress("w", "a", "1", Some("first")).await.unwrap();
        }
        assert_eq!(db.take_webhook("w", "b").await.unwrap().unwrap(), "1");
        db.save_webhook_progress("w", "a", "2", Some("late")).await.unwrap();
        db.change_webhooks().await.unwrap().create(&row("0"), &log).await.unwrap();
        assert_eq!(db.webhooks(None).await.unwrap(), [row("1")]);
        let kept = db.webhook_deliveries("w", u32::MAX).await.unwrap();
        assert_eq!((kept.len(), &*kept[0], &*kept[1]), (usize::from(DELIVERIES_MAX), "first", "0"));
        assert_eq!(db.webhook_to_deliver("w", "a").await.unwrap(), None);
        assert_eq!(db.webhook_to_deliver("w", "b").await.unwrap().unwrap(), "d");

        db.change_webhooks().await.unwrap().order_replay(&row("replay")).await.unwrap();
        db.save_webhook_progress("w", "b", "2", None).await.unwrap();
        assert_eq!(db.webhook_to_deliver("w", "b").await.unwrap(), None);
        assert_eq!(db.take_webhook("w", "b").await.unwrap().unwrap(), "replay");

        assert!(db.delete_webhook("w").await.unwrap());
        db.save_webhook_progress("w", "b", "3", Some("late")).await.unwrap();
        assert!(db.webhook_deliveries("w", 1).await.unwrap().is_empty());
        assert_eq!(db.take_webhook("w", "b").await.unwrap(), None);
    });
}

#[test]
fn a_blocked_lease_shuts_out_its_holder_until_the_webhook_is_deleted() {
    crate::on_both(async |db: Database| {
        let take = || db.lease("w", "older", Duration::from_secs(60));
        assert!(take().await.unwrap());
        for _ in 0..2 {
            db.block_lease("w").await.unwrap();
            assert!(!take().await.unwrap());
            db.end_lease("w", "older").await.unwrap();
        }
        db.delete_webhook("w").await.unwrap();
        assert!(take().await.unwrap());
    });
}
