//! Passes the blocks of a warehouse through the detectors, and counts the alerts that settings would raise.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use anyhow::{Result, bail, ensure};
use tributary_alerts::{Alert, Detectors, Pattern, Rules};
use tributary_client::{Access, AccountId, AssetEntry};
use tributary_types::{BlockHeight, ChainId, TimeMs};
use tributary_warehouse::Completed;

use super::amounts::Amounts;
use super::blocks::{Block, with_sides};
use super::settings::AlertSettings;

/// Most active customers of one backtest.
const CUSTOMERS_MAX: usize = 10_000_000;

pub struct Backtest {
    pub findings: Findings,
    rules: Rules,
    has_limits: bool,
    amounts: Amounts,
    detectors: Detectors,
    access: Access,
    from: TimeMs,
    listed_max: usize,
    /// From the first block to the last.
    read: Option<Range<TimeMs>>,
}

/// Of the period, and of the accounts that the certificate may read.
#[derive(Default)]
pub struct Findings {
    pub tested: u64,
    /// Those that have paid, been paid or been flagged.
    pub customers: BTreeSet<AccountId>,
    /// The number of alerts, and their accounts.
    pub patterns: BTreeMap<Pattern, (usize, BTreeSet<AccountId>)>,
    /// The first ones.
    pub alerts: Vec<Alert>,
    /// The most payments that were in memory, of all institutions.
    pub window_payments: usize,
}

impl Backtest {
    /// It opens no store.
    ///
    /// # Errors
    /// If a setting is out of range, or does not fit the currencies.
    pub fn new(
        settings: &AlertSettings,
        assets: &[AssetEntry],
        access: Access,
        from: TimeMs,
        listed_max: usize,
    ) -> Result<Self> {
        settings.validate()?;
        if let Some(amount) = settings.unknown(assets).first() {
            bail!("`[alerts]` has {amount}, but the cluster has no such currency");
        }
        let patterns = Pattern::ALL.map(|it| (it, (0, BTreeSet::new()))).into();
        Ok(Self {
            findings: Findings { patterns, ..Findings::default() },
            rules: settings.rules(),
            has_limits: !settings.limits.is_empty(),
            amounts: Amounts::new(assets, settings)?,
            detectors: Detectors::new(settings.rules(), &[]),
            access,
            from,
            listed_max,
            read: None,
        })
    }

    /// It needs the blocks from this time on, so that the period begins with a full window.
    #[must_use]
    pub const fn since(&self) -> TimeMs {
        self.from.minus_ms(self.rules.window_ms)
    }

    /// Takes the next block's payments.
    ///
    /// # Errors
    /// If one has an unknown currency, or if there are too many customers.
    pub fn add(&mut self, time: TimeMs, completed: Vec<Completed>) -> Result<()> {
        self.read.get_or_insert(time..time).end = time;
        let (found, access, is_in_period) = (&mut self.findings, self.access, time >= self.from);
        let counts = |account: &AccountId| is_in_period && access.covers(*account);
        for it in &completed {
            let (Completed::Payment(payment) | Completed::Exchange { sent: payment, .. }) = it;
            let parties = [payment.debit, payment.credit];
            found.tested += u64::from(parties.iter().any(counts));
            found.customers.extend(parties.into_iter().filter(|it| it.is_user() && counts(it)));
        }
        ensure!(
            found.customers.len() <= CUSTOMERS_MAX,
            "more than {CUSTOMERS_MAX} customers were active: choose a shorter period"
        );
        // Only a restore asks which block has raised an alert.
        let (chain, height) = (ChainId::new(0), BlockHeight::default());
        let block = Block { chain, height, time, payments: with_sides(completed), is_new: true };
        ensure!(
            self.amounts.knows_all(&block),
            "the warehouse has a currency that the cluster does not tell"
        );
        for payment in &block.payments {
            let alerts = self.detectors.detect(&self.amounts.observation(&block, payment));
            for alert in alerts.into_iter().filter(|it| counts(&it.account)) {
                let (count, accounts) = found.patterns.entry(alert.pattern).or_default();
                *count += 1;
                accounts.insert(alert.account);
                found.customers.extend(alert.account.is_user().then_some(alert.account));
                if found.alerts.len() < self.listed_max {
                    found.alerts.push(alert);
                }
            }
        }
        found.window_payments = found.window_payments.max(self.detectors.payment_count());
        Ok(())
    }

    /// What the reader must know to judge the findings.
    #[must_use]
    pub fn notes(&self) -> Vec<String> {
        let (mut notes, dropped) = (self.amounts.warnings(), self.detectors.dropped_count());
        if dropped > 0 {
            notes.push(format!("The window has dropped {dropped} payments: raise `payments_max`."));
        }
        if !self.has_limits {
            notes.push("`below_limit` is off until you set `limits`.".to_owned());
        }
        if self.read.as_ref().is_none_or(|it| it.end.since_ms(it.start) < self.rules.window_ms) {
            notes.push("The payments span less than one window, so expect more alerts.".to_owned());
        }
        notes
    }
}

impl Findings {
    /// How many customers have an alert.
    #[must_use]
    pub fn flagged(&self) -> usize {
        let accounts = self.patterns.values().flat_map(|it| &it.1);
        BTreeSet::from_iter(accounts.filter(|it| it.is_user())).len()
    }
}
