//! Adds texts and names to payments. No read fails for want of the database.

use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::{Instant, sleep};
use tributary_client::{AccountId, TimeMs, wall_clock};
use tributary_database::texts::{Subject, Texts};
use tributary_reports::statement::TextSource;
use tributary_reports::texts::{READ_TIME_MAX, read_within};
use tributary_reports::times::parse_time;
use tributary_reports::withdrawals::Withdrawals;
use tributary_types::millis;

use super::legs::use_submitted;
use crate::access::caller::Caller;
use crate::api::Api;
use crate::payments::payment::Payment;

/// How long a request waits for a reference's text that a gateway has not stored yet.
pub const READ_WAIT: Duration = Duration::from_millis(500);
/// The same for streams and webhooks, which send an event once. A webhook's lease lasts longer.
pub const FEED_WAIT: Duration = Duration::from_secs(10);
const WAIT_PAUSE: Duration = Duration::from_millis(60);
/// How far a gateway's clock may be ahead of a payment's time.
const CLOCK_MARGIN_MS: u64 = 500;
/// Gateways that keep up have reported all texts of this age as stored.
const REPORT_AGE_MS_MAX: u64 = 3_000;

impl Api {
    /// `viewer` is the merchant that reads, or `None` for the institution. Every list, event and read
    /// passes here, so it also removes what a merchant must not learn.
    pub fn fill<'a>(
        &'a self,
        payments: Vec<&'a mut Payment>,
        viewer: Option<AccountId>,
        wait: Duration,
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            if payments.is_empty() {
                return;
            }
            let accounts: Vec<_> = payments.iter().flat_map(|it| [it.payer, it.payee]).collect();
            let mut subjects: Vec<_> = payments.iter().map(|it| it.subject()).collect();
            let exchanges = payments.iter().map(|it| it.exchange_of.filter(|id| *id != it.id));
            let legs = exchanges.enumerate().filter_map(|(at, id)| Some((at, id?))).collect();
            let unread = use_submitted(&self.client, &mut subjects, legs).await;
            let times: Vec<_> = payments.iter().map(|it| time_of(it)).collect();
            let ((mut all, late), names) = tokio::join!(
                self.texts_when_stored(&subjects, &times, wait),
                self.party_names(viewer, &accounts)
            );
            self.hide_metadata(&mut all, viewer).await;
            let name = |account| Some(names.as_ref().ok()?.get(account)?.clone().into());
            for (at, (payment, texts)) in payments.into_iter().zip(all).enumerate() {
                payment.seized_by.take_if(|_| viewer.is_some());
                payment.has_database_failed = texts.is_missing || names.is_err();
                let is_missing = payment.has_database_failed
                    || [&late, &unread].iter().any(|it| it.binary_search(&at).is_ok());
                payment.set_texts(Texts { is_missing, ..texts });
                (payment.payer_details, payment.payee_details) =
                    (name(payment.payer), name(payment.payee));
            }
        })
    }

    /// Also returns the places, ascending, of those whose reference's text or withdrawal may still come.
    /// The wait counts from a payment's time or the end of an outage, so waits do not add up over pages.
    async fn texts_when_stored(
        &self,
        subjects: &[Subject],
        times: &[TimeMs],
        wait: Duration,
    ) -> (Vec<Texts>, Vec<usize>) {
        let (references, end) = (&self.texts.references, Instant::now() + wait);
        let withdrawals = Withdrawals { client: &self.client, database: &self.database };
        let are_linked = withdrawals.confirm_bookings(subjects).await;
        let mut all = self.read_texts(subjects).await;
        let mut late: Vec<_> =
            (0..all.len()).filter(|at| self.has_only_hash(&subjects[*at], &all[*at])).collect();
        while !late.is_empty() {
            // Only a read after this one proves that a payment has no text.
            let stored_until = references.stored_until().await;
            let awaited: Vec<_> = late.iter().map(|at| subjects[*at]).collect();
            let read = self.read_texts(&awaited).await;
            late.iter().zip(read).for_each(|(at, texts)| all[*at] = texts);
            late.retain(|at| {
                self.has_only_hash(&subjects[*at], &all[*at])
                    && times[*at].plus_ms(CLOCK_MARGIN_MS) >= stored_until
            });
            let Some(newest) = late.iter().map(|at| times[*at]).max() else { break };
            let waited_ms = wall_clock().since_ms(newest.max(references.up_since()));
            if waited_ms >= millis(wait) || Instant::now() >= end {
                break;
            }
            sleep(WAIT_PAUSE).await;
        }
        if !are_linked {
            late.extend(
                (0..all.len()).filter(|at| Withdrawals::may_lack_link(&subjects[*at], &all[*at])),
            );
            late.sort_unstable();
            late.dedup();
        }
        (all, late)
    }

    fn has_only_hash(&self, subject: &Subject, texts: &Texts) -> bool {
        matches!(texts, Texts { reference_text: None, is_erased: false, is_missing: false, .. })
            && subject.reference.0 != [0; 16]
            && subject.payer.institution() == self.client.institution()
    }

    async fn read_texts(&self, subjects: &[Subject]) -> Vec<Texts> {
        // Memory comes first: a text leaves it only when the database has it.
        let waiting = self.texts.references.waiting(subjects);
        let mut all = match self.database.is_down() {
            true => subjects.iter().map(|it| Texts::missing(&it.reference)).collect(),
            false => read_within(&self.database, subjects, READ_TIME_MAX).await,
        };
        for (texts, waiting) in all.iter_mut().zip(waiting) {
            // Only the database knows whether the text of an earlier payment was erased.
            if let Some((text, is_own)) = waiting
                && !texts.is_erased
                && (is_own || !texts.is_missing)
            {
                texts.reference_text = Some(text);
            }
        }
        all
    }

    async fn hide_metadata(&self, all: &mut [Texts], viewer: Option<AccountId>) {
        if viewer.is_none() || all.iter().all(|it| it.metadata.is_none()) {
            return;
        }
        let sees = self.sees_customers(viewer).await;
        for texts in all.iter_mut().filter(|_| sees != Ok(true)) {
            texts.is_missing |= texts.metadata.take().is_some() && sees.is_err();
        }
    }
}

/// The later of the times of its block and its id.
fn time_of(payment: &Payment) -> TimeMs {
    let recorded = payment.time.as_deref().and_then(|it| parse_time(it).ok());
    recorded.unwrap_or_default().max(payment.id.time())
}

/// These check no right to read the payments.
impl Caller {
    pub fn fill<'a>(&'a self, payments: Vec<&'a mut Payment>) -> BoxFuture<'a, ()> {
        self.api.fill(payments, self.key().rights.merchant(), READ_WAIT)
    }

    /// One entry for each payment.
    pub async fn texts(&self, payments: &[tributary_client::Payment]) -> Vec<Texts> {
        self.texts_of(payments.iter().map(Subject::from).collect()).await
    }

    pub(crate) fn texts_of(&self, subjects: Vec<Subject>) -> BoxFuture<'_, Vec<Texts>> {
        Box::pin(async move {
            let times: Vec<_> = subjects.iter().map(|it| it.id.time()).collect();
            let (mut all, late) = self.api.texts_when_stored(&subjects, &times, READ_WAIT).await;
            late.into_iter().for_each(|at| all[at].is_missing = true);
            self.api.hide_metadata(&mut all, self.key().rights.merchant()).await;
            all
        })
    }

    /// For a statement, which reads only the database. So this first stores the texts that wait.
    pub async fn text_source(&self) -> TextSource {
        let (references, now) = (&self.api.texts.references, wall_clock());
        let stored = tokio::time::timeout(READ_TIME_MAX, Box::pin(references.store()));
        let is_behind = stored.await != Ok(Ok(()))
            || references.stored_until().await < now.minus_ms(REPORT_AGE_MS_MAX);
        let sees = self.api.sees_customers(self.key().rights.merchant()).await;
        TextSource {
            database: self.api.database.clone(),
            with_metadata: sees == Ok(true),
            has_failed: sees.is_err(),
            is_behind,
        }
    }
}
