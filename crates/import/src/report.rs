//! What became of the rows of a file: counts, sums by currency, and each row that is not paid.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Serialize;
use time::Date;
use tributary_client::{Amount, AssetCode, Balance, OutcomeCode};

use crate::import::{Import, State, compiled_here};
use crate::rows::RowKind;

/// The outcome of a row that an import did not get to, or got no answer for.
pub const UNFINISHED: &str = "unfinished";

#[derive(Debug, Default)]
pub struct Summary {
    /// Valid rows by outcome, over all runs.
    pub outcomes: BTreeMap<&'static str, u64>,
    pub rows: u64,
    pub bad: u64,
    pub ignored: u64,
    pub paid_before: u64,
    /// Rows that got their outcome in this run.
    pub decided: u64,
    pub accounts: u64,
    pub new_accounts: u64,
    pub sums: BTreeMap<AssetCode, Sums>,
    pub period: Option<(Date, Date)>,
    pub references_kept_for: Option<Duration>,
    pub notes: Vec<String>,
}

/// Sums of one currency, in minor units.
#[derive(Debug, Default, Clone, Copy, Serialize)]
pub struct Sums {
    /// Paid by this run.
    pub payments: Balance,
    pub refunds: Balance,
    pub payments_before: Balance,
    pub refunds_before: Balance,
    /// Payments and refunds that were refused or are unfinished.
    pub not_paid: Balance,
    /// With the signs that the file has.
    pub ignored: Balance,
    /// Opening money that this run created.
    pub created_for_customers: Balance,
    pub created_for_merchants: Balance,
}

/// A row that was refused or left out.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct RowReport<'a> {
    pub line: u32,
    pub reference: &'a str,
    /// The chain's outcome, `bad` or `ignored`.
    pub outcome: &'static str,
    pub reason: &'a str,
    /// Of a bad row.
    pub column: Option<&'a str>,
    pub amount: Option<Balance>,
    pub currency: Option<AssetCode>,
}

impl Summary {
    pub fn is_all_paid(&self) -> bool {
        self.outcomes.keys().all(|outcome| *outcome == OutcomeCode::Committed.as_str())
    }
}

impl Import {
    pub fn summary(&self) -> Summary {
        let mut summary = Summary {
            bad: self.rows.bad.len() as u64,
            ignored: self.rows.ignored.len() as u64,
            period: self.rows.period,
            references_kept_for: self.keys.kept_for,
            notes: self.rows.notes.clone(),
            ..Summary::default()
        };
        for (row, state) in self.rows.rows.iter().zip(&self.states) {
            let code = match state {
                State::Bad | State::Repeated => continue,
                State::Unpaid => None,
                State::PaidBefore => Some(OutcomeCode::Committed),
                State::Final(code) => Some(*code),
            };
            let is_before = *state == State::PaidBefore;
            summary.rows += 1;
            summary.paid_before += u64::from(is_before);
            summary.decided += u64::from(code.is_some() && !is_before);
            *summary.outcomes.entry(code.map_or(UNFINISHED, OutcomeCode::as_str)).or_default() += 1;
            let sums = summary.sums.entry(self.rows.parties[row.payer()].currency).or_default();
            let sum = match (row.kind, is_before) {
                _ if code != Some(OutcomeCode::Committed) => &mut sums.not_paid,
                (RowKind::Payment, false) => &mut sums.payments,
                (RowKind::Refund, false) => &mut sums.refunds,
                (RowKind::Payment, true) => &mut sums.payments_before,
                (RowKind::Refund, true) => &mut sums.refunds_before,
            };
            *sum = sum.plus(row.amount.into());
        }
        for (amount, currency) in self.rows.ignored.iter().filter_map(|row| row.amount) {
            let sums = summary.sums.entry(currency).or_default();
            sums.ignored = sums.ignored.plus(balance(amount));
        }
        for ((party, account), funding) in
            self.rows.parties.iter().zip(&self.accounts).zip(&self.funding)
        {
            summary.accounts += u64::from(account.is_used);
            summary.new_accounts += u64::from(account.is_used && !account.exists());
            if let Some(sums) = summary.sums.get_mut(&party.currency).filter(|_| funding.is_created)
            {
                let sum = match party.is_merchant {
                    true => &mut sums.created_for_merchants,
                    false => &mut sums.created_for_customers,
                };
                *sum = sum.plus(funding.amount().into());
            }
        }
        summary
    }

    /// The rows that a chain refused, in the order in which they were submitted.
    pub fn refused(&self) -> impl Iterator<Item = RowReport<'_>> {
        compiled_here(self.rows.rows.iter().zip(&self.states).filter_map(
            |(row, state)| match state {
                State::Final(code) if !code.is_committed() => Some(RowReport {
                    line: row.line,
                    reference: self.rows.reference(row),
                    outcome: code.as_str(),
                    reason: code.reason(),
                    column: None,
                    amount: Some(row.amount.into()),
                    currency: Some(self.rows.parties[row.payer()].currency),
                }),
                _ => None,
            },
        ))
    }

    /// The bad rows, then those that the map ignores.
    pub fn left_out(&self) -> impl Iterator<Item = RowReport<'_>> {
        let bad = self.rows.bad.iter().map(|row| RowReport {
            line: row.line,
            reference: &row.reference,
            outcome: "bad",
            reason: &row.reason,
            column: Some(&row.column),
            amount: None,
            currency: None,
        });
        bad.chain(self.rows.ignored.iter().map(|row| RowReport {
            line: row.line,
            reference: self.rows.ignored_reference(row),
            outcome: "ignored",
            reason: &self.rows.reasons[row.reason],
            column: None,
            amount: row.amount.map(|(amount, _)| balance(amount)),
            currency: row.amount.map(|(_, currency)| currency),
        }))
    }
}

fn balance(minor: i128) -> Balance {
    let size = Balance::from(Amount::new(minor.unsigned_abs()));
    if minor < 0 { size.negated() } else { size }
}
