//! Keeps an order with a screening hit from the ledger until an officer has decided.
//!
//! One write ends a stop, with a rejection or without. `upkeep` then takes the order on like any other.

use std::time::Duration;

use tokio::time::sleep;
use tributary_client::{AccountClass, TimeMs, wall_clock};
use tributary_database::iso20022::OrderRow;
use tributary_database::names::{ProfileKey, name_of_text};
use tributary_reports::iso20022::{Document, Rejection};
use tributary_reports::times::DAY_MS;

use super::AGE_MS_MAX;
use super::payment_orders::StoredOrder;
use super::requests::{Plan, Stop};
use crate::api::Api;
use crate::features::compliance::screening::transfers::{Screened, Transfer};
use crate::problem::Problem;
use crate::problem::catalogue::Code;

/// The year 9999. As `due`, it marks a stopped order and keeps it from the upkeep of every release.
pub const NEVER: TimeMs = TimeMs::new(253_370_764_800_000);
/// Of one transaction that is not paid yet.
const PARTY_NAMES_MAX: usize = 64;
/// It leaves `upkeep` time to report the rejection.
const REVIEW_MS_MAX: u64 = AGE_MS_MAX - 8 * DAY_MS;
const LOOK_INTERVAL: Duration = Duration::from_secs(2);
const ORDERS_PER_LOOK_MAX: u32 = 100;

#[derive(Debug, PartialEq, Eq)]
enum Step {
    Wait,
    Release,
    Reject(Rejection),
}

pub fn limited_names(document: &Document) -> Result<Vec<String>, Problem> {
    Some(document.party_names()).filter(|it| it.len() <= PARTY_NAMES_MAX).ok_or_else(|| {
        let rule = format!("a screened transaction names at most {PARTY_NAMES_MAX} parties");
        Code::InvalidRequest.because(rule)
    })
}

/// Stops or rejects an order that is not stored yet, unless it is clear. It must not be paid from `ends` on.
pub async fn screen_new(api: &Api, order: &mut StoredOrder, ends: TimeMs) -> Result<(), Problem> {
    let (Some(plan), Some(document), None) =
        (order.content.plan, &order.row.document, &order.row.rejection)
    else {
        return Ok(());
    };
    let screened = screen(api, order, plan, document).await?;
    match screened {
        Screened::Clear => {}
        Screened::Confirmed => order.row.rejection = Some(regulatory().to_json()),
        Screened::Waiting { .. } | Screened::NotHere => {
            order.content.stop = Some(Stop { plan, ends });
            (order.row.content, order.row.due) = (order.content.to_json(), Some(NEVER));
        }
    }
    Ok(())
}

/// It never returns.
pub async fn run(api: &Api, timeout_ms: u64) {
    let mut after = String::new();
    loop {
        match api.database.iso_orders_due_at(NEVER, &after, ORDERS_PER_LOOK_MAX).await {
            Ok(rows) => {
                let last = rows.get(ORDERS_PER_LOOK_MAX as usize - 1);
                after = last.map(|it| it.id.clone()).unwrap_or_default();
                for row in rows {
                    let id = row.id.clone();
                    if let Err(problem) = Box::pin(review(api, row, timeout_ms)).await {
                        tracing::warn!("the order {id} stays stopped: {}", problem.0.detail);
                    }
                }
            }
            // The check of the database reports an outage.
            Err(error) => tracing::debug!("the stopped orders are not read: {error}"),
        }
        sleep(api.timers.poll_interval(LOOK_INTERVAL)).await;
    }
}

async fn review(api: &Api, row: OrderRow, timeout_ms: u64) -> Result<(), Problem> {
    let mut order = StoredOrder::of(row)?;
    let Some(Stop { plan, ends }) = order.content.stop.take() else { return Ok(()) };
    let step = match (&order.row.rejection, &order.row.document) {
        // The row keeps its rejection, such as that of a recall.
        (Some(_), _) => Step::Release,
        (None, None) => Step::Reject(Rejection::new("NARR", "its message was erased")),
        (None, Some(document)) => {
            // Stored stops hold while screening is off too. Once they are gone, today's lists decide.
            let uetr = order.content.original.uetr.to_string();
            let mut screened = api.transfer_state(plan.account, &uetr).await?;
            if screened == Screened::Clear {
                screened = screen(api, &order, plan, document).await?;
            }
            next_step(screened, order.row.received, ends, wall_clock())
        }
    };
    let rejection = match step {
        Step::Wait => return Ok(()),
        Step::Release => None,
        Step::Reject(rejection) => Some(rejection.to_json()),
    };
    let (now, window_ms) = (wall_clock(), api.client.genesis().parameters.id_window_back_ms);
    let timeout = now.plus_ms(timeout_ms);
    order.content.released = Some(now);
    order.content.submit_until = Some(timeout.min(ends));
    order.content.deadline = timeout.min(ends.minus_ms(window_ms + 1));
    let content = order.content.to_json();
    Ok(api.database.end_iso_stop(&order.row, &content, rejection.as_deref(), now).await?)
}

fn next_step(screened: Screened, received: TimeMs, ends: TimeMs, now: TimeMs) -> Step {
    if screened == Screened::Confirmed || now.since_ms(received) > REVIEW_MS_MAX {
        Step::Reject(regulatory())
    } else if screened != Screened::Clear {
        Step::Wait
    } else if now < ends {
        Step::Release
    } else {
        let reason = "its date or time has passed during a review: send it with a new UETR and TxId, or RtrId";
        Step::Reject(Rejection::new("TM01", reason))
    }
}

async fn screen(
    api: &Api,
    order: &StoredOrder,
    plan: Plan,
    document: &str,
) -> Result<Screened, Problem> {
    if api.screening.is_off() {
        return Ok(Screened::Clear);
    }
    let creditor = order.parties()?.and_then(|it| name_of_text(&it.creditor_account).ok());
    let other = match (order.row.payee, creditor) {
        (Some(payee), _) => ProfileKey::of(payee),
        (None, Some((name, _))) => ProfileKey::named(AccountClass::User, plan.peer, &name),
        // No account is called so, and the check of the payee rejects the order.
        (None, None) => return Ok(Screened::Clear),
    };
    let names = Document::read_forwarded(document)?.party_names();
    let uetr = order.content.original.uetr.to_string();
    let transfer =
        Transfer { uetr: &uetr, own: plan.account, other, names: &names, has_arrived: false };
    Box::pin(api.screen_transfer(&transfer)).await
}

/// It tells no name and no list.
fn regulatory() -> Rejection {
    Rejection::new("RR04", "regulatory reason")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_clear_order_within_its_time_is_released() {
        let step =
            |screened, now| next_step(screened, TimeMs::new(0), TimeMs::new(9), TimeMs::new(now));
        assert_eq!(step(Screened::Clear, 8), Step::Release);
        assert!(matches!(step(Screened::Clear, 9), Step::Reject(it) if it.code == "TM01"));
        assert_eq!(step(Screened::Confirmed, 8), Step::Reject(regulatory()));
        for undecided in [Screened::Waiting { is_new: false }, Screened::NotHere] {
            assert_eq!(step(undecided, REVIEW_MS_MAX), Step::Wait);
            assert_eq!(step(undecided, REVIEW_MS_MAX + 1), Step::Reject(regulatory()));
        }
    }
}
