//! Adds texts and names to payments. No read fails for want of the database.

use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::{Instant, sleep};
use tributary_client::{AccountId, wall_clock};
use tributary_database::texts::{Subject, Texts};
use tributary_reports::statement::TextSource;
use tributary_reports::texts::{READ_TIME_MAX, read_within};
use tributary_reports::times::parse_time;

use crate::api::Api;
use crate::caller::Caller;
use crate::payment::Payment;

/// Until a payment is so old, another gateway may be about to store its reference's text.
const ON_ITS_WAY_MS: u64 = 500;
const ON_ITS_WAY_PAUSE: Duration = Duration::from_millis(60);

impl Api {
    /// `viewer` is the merchant that reads, or `None` for the institution.
    pub fn fill<'a>(
        &'a self,
        payments: Vec<&'a mut Payment>,
        viewer: Option<AccountId>,
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            if payments.is_empty() {
                return;
            }
            let accounts: Vec<_> = payments.iter().flat_map(|it| [it.payer, it.payee]).collect();
            let (mut all, names) = tokio::join!(
                self.texts_when_stored(&payments),
                self.party_names(viewer, &accounts)
            );
            self.hide_metadata(&mut all, viewer).await;
            let name = |account| Some(names.as_ref().ok()?.get(account)?.clone().into());
            for (payment, texts) in payments.into_iter().zip(all) {
                payment
                    .set_texts(Texts { is_missing: texts.is_missing || names.is_err(), ..texts });
                (payment.payer_details, payment.payee_details) =
                    (name(payment.payer), name(payment.payee));
            }
        })
    }

    async fn texts_when_stored(&self, payments: &[&mut Payment]) -> Vec<Texts> {
        let subjects: Vec<_> = payments.iter().map(|it| it.subject()).collect();
        let mut all = self.read_texts(&subjects, READ_TIME_MAX).await;
        let end = Instant::now() + Duration::from_millis(ON_ITS_WAY_MS);
        loop {
            let is_awaited = |at: &usize| self.may_get_text_soon(payments[*at], &all[*at]);
            let (places, awaited): (Vec<_>, Vec<_>) =
                (0..all.len()).filter(is_awaited).map(|at| (at, subjects[at])).unzip();
            if awaited.is_empty() || Instant::now() >= end {
                return all;
            }
            sleep(ON_ITS_WAY_PAUSE).await;
            let read = self.read_texts(&awaited, READ_TIME_MAX).await;
            places.into_iter().zip(read).for_each(|(at, texts)| all[at] = texts);
        }
    }

    fn may_get_text_soon(&self, payment: &Payment, texts: &Texts) -> bool {
        let time = || parse_time(payment.time.as_deref()?).ok();
        !payment.reference.is_empty()
            && *texts == Texts::default()
            && payment.payer.institution() == self.client.institution()
            && time().is_some_and(|time| wall_clock() < time.plus_ms(ON_ITS_WAY_MS))
    }

    async fn read_texts(&self, subjects: &[Subject], time: Duration) -> Vec<Texts> {
        // Memory comes first: a text leaves it only when the database has it.
        let references = &self.texts.references;
        let (waiting, is_behind) = (references.waiting(subjects), references.is_behind());
        let mut all = match self.database.is_down() {
            true => subjects.iter().map(|it| Texts::missing(&it.reference)).collect(),
            false => read_within(&self.database, subjects, time).await,
        };
        for ((texts, waiting), subject) in all.iter_mut().zip(waiting).zip(subjects) {
            match waiting {
                _ if texts.is_erased => {}
                // Only the database knows whether the text of an earlier payment was erased.
                Some((text, is_own)) if is_own || !texts.is_missing => {
                    texts.reference_text = Some(text)
                }
                _ => {
                    texts.is_missing |= is_behind
                        && texts.reference_text.is_none()
                        && subject.reference.0 != [0; 16]
                }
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

/// These check no right to read the payments.
impl Caller {
    pub fn fill<'a>(&'a self, payments: Vec<&'a mut Payment>) -> BoxFuture<'a, ()> {
        self.api.fill(payments, self.key().rights.merchant())
    }

    /// One entry for each payment.
    pub async fn texts(&self, payments: &[tributary_client::Payment]) -> Vec<Texts> {
        self.texts_within(payments.iter().map(Subject::from).collect(), READ_TIME_MAX).await
    }

    pub(crate) fn texts_within(
        &self,
        subjects: Vec<Subject>,
        time: Duration,
    ) -> BoxFuture<'_, Vec<Texts>> {
        Box::pin(async move {
            let mut all = self.api.read_texts(&subjects, time).await;
            self.api.hide_metadata(&mut all, self.key().rights.merchant()).await;
            all
        })
    }

    /// For a statement, which reads only the database. So this first stores the texts that wait.
    pub async fn text_source(&self) -> TextSource {
        let stored =
            tokio::time::timeout(READ_TIME_MAX, Box::pin(self.api.texts.references.store()));
        let is_behind = stored.await != Ok(Ok(()));
        let sees = self.api.sees_customers(self.key().rights.merchant()).await;
        TextSource {
            database: self.api.database.clone(),
            with_metadata: sees == Ok(true),
            has_failed: sees.is_err(),
            is_behind,
        }
    }
}
