//! Reads what a statement shows: the movements from the ledger, and their texts from the database.

use std::ops::Range;

use futures_util::future::try_join_all;
use tributary_client::{
    AccountClass, AccountId, AccountStatement, AskError, Balance, CustomerStatement, Movement,
    StatementError, TimeMs,
};
use tributary_database::texts::{Remittance, Subject, Texts};
use tributary_database::{Database, Error};

use super::{Format, Summary, Sums, WriteError};
use crate::actions::withdrawals::Withdrawals;
use crate::show::line::{self, read_other_end};
use crate::show::times::Zone;
use crate::stores::texts;
use crate::{Labels, Line};

/// The texts and names of so many movements are read together.
const PAGE_MOVEMENTS: usize = 500;
/// The exchanges of so many movements are read at a time.
const EXCHANGE_READS_MAX: usize = 16;

#[derive(Clone)]
pub struct TextSource {
    pub database: Database,
    pub with_metadata: bool,
    /// Whether the texts of some references may still wait in files.
    pub is_behind: bool,
    /// Whether the database has not told what the reader may see. No text is read then.
    pub has_failed: bool,
}

pub(super) struct Source {
    pub(super) labels: Labels,
    texts: Option<TextSource>,
    movements: Movements,
    format: Format,
    /// After one failure, no further page waits for the database.
    has_failed: bool,
    /// The same for the ledger's check of withdrawals.
    are_linked: bool,
}

enum Movements {
    Merchant(Box<AccountStatement>),
    Customer(Box<CustomerStatement>),
}

impl Source {
    pub(super) async fn open(
        mut labels: Labels,
        account: AccountId,
        period: Range<TimeMs>,
        format: Format,
        texts: Option<TextSource>,
    ) -> Result<(Self, Summary), WriteError> {
        let client = labels.client().clone();
        let (name, place, figures, movements);
        if account.class() == AccountClass::User {
            let it = client.customer_statement(account, period.clone()).await?;
            let it = it.ok_or(WriteError::UnknownCustomer(account))?;
            name = labels.of(account).await?;
            place = (it.customer.value.asset, it.customer.chain, it.customer.height);
            figures = (
                it.opening,
                it.closing,
                it.count,
                Sums::Customer { credits: it.credits, debits: it.debits },
            );
            movements = Movements::Customer(Box::new(it));
        } else {
            let it = client.statement(account, period.clone()).await?;
            name = labels.of_merchant(account, it.merchant.value.name).await;
            place = (it.merchant.value.asset, it.merchant.chain, it.merchant.height);
            figures = (it.opening, it.closing, it.count, Sums::Merchant(Box::new(it.sums)));
            movements = Movements::Merchant(Box::new(it));
        }
        let ((asset, chain, height), (opening, closing, count, sums)) = (place, figures);
        let asset = client.find_asset_by_id(asset).await?.cloned();
        let summary = Summary {
            name,
            account,
            asset: asset.ok_or(AskError::OtherAnswer { asked: "the assets" })?,
            period,
            zone: Zone::UTC,
            chain,
            height,
            opening,
            closing,
            sums,
            count,
            epochs: None,
            debt: None,
            lacks_texts: false,
        };
        let has_failed = texts.as_ref().is_some_and(|it| it.has_failed);
        Ok((Self { labels, texts, movements, format, has_failed, are_linked: true }, summary))
    }

    /// Each with the balance after it. It is empty at the end.
    pub(super) async fn next_page(&mut self) -> Result<Vec<(Line, Balance)>, WriteError> {
        let mut page = Vec::new();
        while page.len() < PAGE_MOVEMENTS
            && let Some(next) = self.movements.next().await?
        {
            page.push(next);
        }
        let mut other_ends = Vec::with_capacity(page.len());
        for some in page.chunks(EXCHANGE_READS_MAX) {
            let mut reads = Vec::new();
            for (movement, _) in some {
                reads.push(read_other_end(self.labels.client(), movement));
            }
            other_ends.extend(try_join_all(reads).await?);
        }
        let places: Vec<_> = page.iter().map(|it| line::place(&it.0)).collect();
        let mut roles = Box::pin(self.labels.client().leg_roles(&places)).await?.into_iter();
        let (payments, mut parties): (Vec<_>, Vec<_>) =
            page.iter().map(|(it, _)| (it.entry.payment, it.counterparty)).unzip();
        parties.extend(other_ends.iter().flatten().map(|it| it.0));
        self.labels.prefetch(&parties).await;
        let all: Vec<Texts> = match &self.texts {
            None => payments.iter().map(|it| Texts::of_block(&it.reference)).collect(),
            Some(_) if self.has_failed => {
                payments.iter().map(|it| Texts::missing(&it.reference)).collect()
            }
            Some(TextSource { database, .. }) => {
                let subjects: Vec<_> = payments.iter().map(Subject::from).collect();
                let withdrawals = Withdrawals { client: self.labels.client(), database };
                self.are_linked = self.are_linked && withdrawals.confirm_bookings(&subjects).await;
                texts::read_within(database, &subjects, texts::READ_TIME_MAX).await
            }
        };
        self.has_failed |= all.iter().any(|it| it.is_missing);
        let with_metadata = self.texts.as_ref().is_some_and(|it| it.with_metadata);
        let is_behind = self.texts.as_ref().is_some_and(|it| it.is_behind);
        let mut lines = Vec::with_capacity(page.len());
        for (((movement, balance), texts), other_end) in page.into_iter().zip(all).zip(other_ends) {
            let is_hash = texts
                == Texts { withdrawal: texts.withdrawal.clone(), ..Texts::default() }
                && movement.entry.payment.reference.0 != [0; 16];
            let lacks_link = !self.are_linked
                && Withdrawals::may_lack_link(&Subject::from(&movement.entry.payment), &texts);
            let role = roles.next().flatten();
            let mut line =
                Line::with_other_end(&mut self.labels, movement, other_end, role).await?;
            line.texts = Texts { metadata: texts.metadata.filter(|_| with_metadata), ..texts };
            line.texts.is_missing |=
                is_behind && is_hash || lacks_link || self.labels.lacks_names();
            lines.push((line, balance));
        }
        if self.format == Format::Camt053 && !self.has_failed {
            Box::pin(self.add_remittances(&mut lines)).await;
        }
        Ok(lines)
    }

    async fn add_remittances(&mut self, lines: &mut [(Line, Balance)]) {
        let Some(TextSource { database, with_metadata, .. }) = &self.texts else { return };
        let (mut credits, mut subjects) = (Vec::new(), Vec::new());
        for (line, _) in lines {
            let subject = Subject::from(&line.movement.entry.payment);
            if !line.movement.change.is_negative() && subject.reference.0 != [0; 16] {
                credits.push(line);
                subjects.push(subject);
            }
        }
        let read =
            tokio::time::timeout(texts::READ_TIME_MAX, database.remittances(&subjects)).await;
        let found = match read.unwrap_or(Err(Error::Late(texts::READ_TIME_MAX))) {
            Ok(found) => found,
            Err(error) => {
                tracing::debug!(%error, "remittances are missing");
                self.has_failed = true;
                vec![None; subjects.len()]
            }
        };
        for ((line, Subject { payer, payee, .. }), found) in
            credits.into_iter().zip(subjects).zip(found)
        {
            // One permission covers metadata and the names of the institution's own customers.
            let sees_name =
                *with_metadata || !payer.is_user() || payer.institution() != payee.institution();
            line.remittance = found
                .map(|it| Remittance { debtor_name: it.debtor_name.filter(|_| sees_name), ..it });
            line.texts.is_missing |= self.has_failed;
        }
    }
}

impl Movements {
    async fn next(&mut self) -> Result<Option<(Movement, Balance)>, StatementError> {
        match self {
            Self::Merchant(statement) => statement.next().await,
            Self::Customer(statement) => statement.next().await,
        }
    }
}
