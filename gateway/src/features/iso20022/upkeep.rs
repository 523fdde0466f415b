//! Works on the orders that no request has finished, and removes old rows.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use tokio::time::sleep;
use tributary_client::wall_clock;
use tributary_database::iso20022::{InboxRow, OrderRow};
use tributary_reports::iso20022::{Kind, Status, status_report};

use super::payment_orders::StoredOrder;
use super::{AGE_MS_MAX, KEPT_MS, hash_of, stops, uetrs};
use crate::api::Api;
use crate::limits::WAIT_DEFAULT;
use crate::problem::Problem;

const LOOK_INTERVAL: Duration = Duration::from_millis(500);
const COUNT_INTERVAL: Duration = Duration::from_secs(10);
const ORDERS_PER_LOOK_MAX: u32 = 1_024;
const AT_ONCE_MAX: usize = 32;
/// The pause after an attempt is a quarter of the order's age, within these bounds. A review does not count.
const PAUSE_MS: (u64, u64) = (1_000, 3_600_000);
const COUNTED_MAX: u32 = 100_000;

pub async fn run(api: Arc<Api>) {
    if let Some(settings) = &api.iso20022 {
        let reviews = stops::run(&api, settings.timeout_ms());
        tokio::join!(work(&api), count_and_remove(&api), name_orders(&api), reviews);
    } else {
        report_backlog([0, 0]);
    }
}

async fn name_orders(api: &Api) {
    while let Err(error) = uetrs::name_earlier_orders(api).await {
        tracing::debug!("the TxIds of earlier orders are not read: {error}");
        sleep(api.timers.poll_interval(COUNT_INTERVAL)).await;
    }
}

async fn work(api: &Api) {
    loop {
        match api.database.due_iso_orders(wall_clock(), ORDERS_PER_LOOK_MAX).await {
            Ok(due) => {
                stream::iter(due).for_each_concurrent(AT_ONCE_MAX, |row| work_on(api, row)).await
            }
            // The check of the database reports an outage.
            Err(error) => tracing::debug!("the open orders are not read: {error}"),
        }
        sleep(LOOK_INTERVAL).await;
    }
}

async fn work_on(api: &Api, row: OrderRow) {
    let id = row.id.clone();
    if let Err(problem) = advance(api, row).await {
        tracing::debug!("the order {id} stays open: {}", problem.0.detail);
    }
}

async fn advance(api: &Api, row: OrderRow) -> Result<(), Problem> {
    let now = wall_clock();
    let age_ms = now.get().saturating_sub(row.received.get());
    // Soon the ledger forgets its key, and it would look unpaid.
    if age_ms > AGE_MS_MAX {
        return Ok(api.database.finish_iso_order(&row.id, None).await?);
    }
    // A damaged row is postponed too.
    let order = StoredOrder::of(row.clone());
    let start = order.as_ref().ok().and_then(|it| it.content.released).unwrap_or(row.received);
    let due = now.plus_ms((now.since_ms(start) / 4).clamp(PAUSE_MS.0, PAUSE_MS.1));
    if !api.database.postpone_iso_order(&row, due).await? {
        return Ok(());
    }
    let (mut order, client) = (order?, api.client.with_deadline(WAIT_DEFAULT));
    let status = order.advance(api, &client).await;
    let Some(account) = order.row.account.filter(|_| !matches!(status, Status::Pending(_))) else {
        return Ok(());
    };
    let (original, payment) = (order.content.original.clone(), status.payment());
    let report = InboxRow {
        id: hash_of(&(&order.row.id, payment)),
        received: wall_clock(),
        kind: Kind::Status.name().to_owned(),
        uetr: original.uetr.to_string(),
        sender: client.institution(),
        account,
        payment,
        payer: None,
        document: Some(status_report(&[(original, status.clone())], wall_clock())),
    };
    api.database.add_to_iso_inbox(&report).await?;
    order.finish(api, &client, &status).await
}

async fn count_and_remove(api: &Api) {
    loop {
        let tidied = async {
            report_backlog(api.database.open_iso_rows(COUNTED_MAX).await?);
            // One machine with a wrong clock must not free the UETRs.
            let before = api.database.now().await?.min(wall_clock()).minus_ms(KEPT_MS);
            while api.database.remove_iso_rows(before).await? {}
            Ok::<_, tributary_database::Error>(())
        };
        if let Err(error) = tidied.await {
            tracing::debug!("the rows of ISO 20022 are not counted or removed: {error}");
        }
        sleep(api.timers.poll_interval(COUNT_INTERVAL)).await;
    }
}

fn report_backlog([orders, messages]: [u32; 2]) {
    metrics::gauge!("tributary_gateway_iso20022_open_orders").set(orders);
    metrics::gauge!("tributary_gateway_iso20022_inbox_messages").set(messages);
}
