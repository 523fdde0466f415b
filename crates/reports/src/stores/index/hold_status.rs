//! What has become of one hold. The ledger keeps only open holds. For one that has ended, the index
//! tells what it knows, and the events after its cursor tell the rest.

use std::collections::HashSet;
use std::time::Duration;

use tributary_client::{AskError, EventCursor, EventFilter, HoldReport, Link, Payment, PaymentId};
use tributary_database::index::{Entry, ExpiryPlace, HoldState, HoldStatus};

use super::reader::PAGE_EVENTS;
use super::{INDEX_WAIT_MAX, Index, IndexError, complete_entries_of, cursor_of, if_in_time};

/// Each covers up to 2,048 blocks.
const EVENT_PAGES_MAX: usize = 16;
const EVENTS_WAIT_MAX: Duration = Duration::from_secs(3);

/// A hold as of a cursor.
struct Known {
    hold: Entry,
    cursor: EventCursor,
    captures: HashSet<PaymentId>,
}

impl Index {
    /// It agrees with the report. `None` if the hold has ended, and neither the index nor a short read
    /// of the events tells how.
    pub async fn hold_status(&self, report: &HoldReport) -> Option<HoldStatus> {
        if report.is_open() {
            return report.payment.amount.checked_sub(report.remaining).map(HoldStatus::open);
        }
        let what = "the end of a hold";
        let known = if_in_time(what, INDEX_WAIT_MAX, self.known_to_index(&report.payment)).await;
        match known {
            Some(known) if !known.hold.is_open_hold() => known.hold.hold_status(),
            known => if_in_time(what, EVENTS_WAIT_MAX, self.read_to_end(report, known)).await,
        }
    }

    /// Why a capture or void of this hold has got `hold_not_open`, for people. The refusal stands without
    /// it, so this is `None` if the end cannot be read soon.
    pub async fn why_hold_ended(&self, id: PaymentId, refused: &Payment) -> Option<String> {
        let client = self.client.with_deadline(EVENTS_WAIT_MAX);
        let found = Box::pin(client.find_hold(id, Some(refused.debit))).await;
        let hold =
            found.inspect_err(|error| tracing::debug!(%error, "a hold was not read")).ok()?;
        Some(match Box::pin(self.hold_status(&hold)).await?.state {
            HoldState::Open => return None,
            HoldState::Captured => "the hold was captured in full".to_owned(),
            HoldState::Voided => "the hold was voided".to_owned(),
            HoldState::Expired => {
                format!("the hold expired at {}", crate::show::times::iso(hold.until))
            }
        })
    }

    async fn known_to_index(&self, payment: &Payment) -> Result<Option<Known>, IndexError> {
        self.progress().await?;
        let Some((hold, progress)) = self.database.indexed_hold(payment).await? else {
            return Ok(None);
        };
        let (cursor, mut captures) = (cursor_of(&self.usable(progress)?)?, HashSet::new());
        // After a restore, the hold can have ended in another way than the index says.
        let epochs = self.client.epochs(self.client.chain_of(payment.debit)).await?;
        cursor.check(&epochs)?;
        if hold.is_open_hold() {
            // The cursor can be between a capture and its further legs.
            for related in self.database.related_in_index(&[(*payment, None)]).await? {
                captures.extend(related.captures.iter().map(|it| it.payment.id));
            }
        }
        Ok(Some(Known { hold, cursor, captures }))
    }

    async fn known_at_start(
        &self,
        payment: &Payment,
        filter: EventFilter,
    ) -> Result<Known, AskError> {
        for chain in self.client.chains_of(payment.debit) {
            let found = self.client.outcome_on(chain, payment.id).await?;
            if let Some(found) = found.filter(|it| it.payment == Some(*payment)) {
                let hold = Entry::new(chain, found.position, found.time, *payment, &found.receipt);
                // The time of the payer's next chain can be behind.
                let skew_ms = self.client.genesis().parameters.id_window_ahead_ms;
                let from = found.time.minus_ms(if filter.chain.is_some() { 0 } else { skew_ms });
                let cursor = self.client.event_cursor(filter.chain, Some(from)).await?;
                return Ok(Known { hold, cursor, captures: HashSet::new() });
            }
        }
        Err(AskError::OtherAnswer { asked: "the outcome of a hold" })
    }

    async fn read_to_end(
        &self,
        report: &HoldReport,
        known: Option<Known>,
    ) -> Result<Option<HoldStatus>, IndexError> {
        let (client, payer) = (&self.client, report.payment.debit);
        let is_overdue = client.time_at_hold(&report.payment).await? >= report.until;
        let filter = EventFilter {
            account: client.access().covers(payer).then_some(payer),
            chain: (client.chains_of(payer) == [report.chain]).then_some(report.chain),
        };
        let mut known = match known {
            Some(known) => known,
            None => Box::pin(self.known_at_start(&report.payment, filter)).await?,
        };
        for _ in 0..EVENT_PAGES_MAX {
            let mut page = Box::pin(client.events(filter, &known.cursor, PAGE_EVENTS)).await?;
            let is_last = !page.has_more || page.entries.iter().any(|it| it.1.time >= report.until);
            page.entries.retain(|(_, it)| it.payment.debit == payer);
            complete_entries_of(client, &page.entries)
                .await?
                .iter()
                .for_each(|event| known.count(event));
            known.cursor = page.next;
            if is_last && is_overdue && known.hold.is_open_hold() {
                known.hold.expire(ExpiryPlace::default());
            }
            if is_last || !known.hold.is_open_hold() {
                break;
            }
        }
        Ok(known.hold.hold_status().filter(|_| !known.hold.is_open_hold()))
    }
}

impl Known {
    /// For any event of the hold's payer.
    fn count(&mut self, event: &Entry) {
        let is_leg =
            matches!(event.receipt.link(), Some(Link::LegOf(it)) if self.captures.contains(&it));
        if is_leg || event.hold == Some(self.hold.payment.id) {
            self.captures.insert(event.payment.id);
            self.hold.count(event);
        }
    }
}
