//! Decides which payments the window keeps, and which patterns each of them can complete.

use tributary_chain::operation::AssetEntry;
use tributary_types::payment::Payment;
use tributary_types::{AccountClass, AccountId, Amount, BlockHeight, ChainId, PaymentKind, TimeMs};

use crate::alert::{Alert, Evidence, Pattern};
use crate::quiet::{Quiet, QuietAccounts};
use crate::window::{Kept, Side, Window};
use crate::{cycles, patterns};

/// The default of [`Observation::mean_min`], in whole units of a currency.
pub const MEAN_MIN_UNITS: u128 = 100;
/// The default of [`Observation::pass_min`], in whole units of a currency.
pub const PASS_MIN_UNITS: u128 = 1_000;

/// A count or length of 0 switches its pattern off.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rules {
    pub window_ms: u64,
    pub payments_max: usize,
    pub payers: usize,
    pub below_percent: u8,
    pub below_count: usize,
    pub pass_ms: u64,
    pub pass_percent: u8,
    pub cycle_length_max: usize,
}

/// What docs/compliance/aml.md has measured.
impl Default for Rules {
    fn default() -> Self {
        Self {
            window_ms: 30 * 86_400_000,
            payments_max: 1_000_000,
            payers: 13,
            below_percent: 10,
            below_count: 3,
            pass_ms: 3_600_000,
            pass_percent: 10,
            cycle_length_max: 4,
        }
    }
}

/// A payment that has reached its payee, with the amounts that hold for it.
#[derive(Debug, Clone, Copy)]
pub struct Observation<'a> {
    pub payment: &'a Payment,
    /// An exchange is seen twice: as sent in its payer's currency, and as received in its payee's.
    pub only_side: Option<Side>,
    pub time: TimeMs,
    pub block: (ChainId, BlockHeight),
    pub asset: &'a AssetEntry,
    pub limits: &'a [Amount],
    /// Smaller sums may pass through an account.
    pub pass_min: Amount,
    /// Many payers and cycles count from this amount per payer or transfer.
    pub mean_min: Amount,
}

pub struct Detectors {
    rules: Rules,
    window: Window,
    quiet: QuietAccounts,
}

impl Detectors {
    /// `quiet` is what [`Detectors::quiet`] has returned before a restart.
    #[must_use]
    pub fn new(rules: Rules, quiet: &[Quiet]) -> Self {
        let mut accounts = QuietAccounts::default();
        quiet.iter().for_each(|it| accounts.add(*it));
        Self { rules, window: Window::new(rules.window_ms, rules.payments_max), quiet: accounts }
    }

    /// For a payment whose alerts were raised before a restart.
    pub fn remember(&mut self, seen: &Observation<'_>) {
        self.keep(seen);
    }

    /// The alerts whose pattern this payment completes.
    pub fn detect(&mut self, seen: &Observation<'_>) -> Vec<Alert> {
        let Some(kept) = self.keep(seen) else { return Vec::new() };
        let (Evidence { payer, payee, .. }, window, rules) =
            (kept.payment, &self.window, &self.rules);
        let mut alerts = Vec::new();
        let mut check = |pattern, account: AccountId, find: &dyn Fn() -> Option<Vec<Evidence>>| {
            if !self.quiet.has(account, pattern) {
                alerts.extend(find().map(|it| Alert::new(pattern, account, seen.asset, it)));
            }
        };
        let is_customer = |account: AccountId| account.class() == AccountClass::User;
        if rules.payers > 0
            && kept.is_income()
            && kept.counts_as(Side::Received)
            && is_customer(payee)
        {
            check(Pattern::ManyPayers, payee, &|| {
                patterns::many_payers(window, payee, rules, seen.mean_min)
            });
        }
        if kept.is_below_limit {
            let account = if kept.kind == PaymentKind::Issue { payee } else { payer };
            check(Pattern::BelowLimit, account, &|| patterns::below_limit(window, account, rules));
        }
        let sides = [(payer, Side::Sent), (payee, Side::Received)].into_iter();
        let accounts = sides.filter(|it| kept.counts_as(it.1)).map(|it| it.0);
        for account in accounts.filter(|it| rules.pass_ms > 0 && is_customer(*it)) {
            check(Pattern::PassThrough, account, &|| {
                patterns::pass_through(window, account, rules, seen.pass_min)
            });
        }
        if kept.is_plain_transfer()
            && let Some(cycle) =
                cycles::find(window, kept.payment, rules.cycle_length_max, seen.mean_min)
        {
            cycle.iter().for_each(|it| check(Pattern::Cycle, it.payer, &|| Some(cycle.clone())));
        }
        let until = self.window.now.plus_ms(self.rules.window_ms);
        for alert in &mut alerts {
            alert.limit = self.limit_above(seen).filter(|_| alert.pattern == Pattern::BelowLimit);
            self.quiet.add(Quiet {
                pattern: alert.pattern,
                account: alert.account,
                until,
                block: seen.block,
            });
        }
        alerts
    }

    #[must_use]
    pub fn quiet(&self) -> Vec<Quiet> {
        self.quiet.all.iter().copied().collect()
    }

    #[must_use]
    pub fn payment_count(&self) -> usize {
        self.window.len()
    }

    /// How many payments have left the window early, because it was full.
    #[must_use]
    pub const fn dropped_count(&self) -> u64 {
        self.window.dropped
    }

    /// The latest time of a payment that has left the window early.
    #[must_use]
    pub const fn dropped_until(&self) -> TimeMs {
        self.window.dropped_until
    }

    /// `None` for a payment that can be part of no pattern, as most purchases are.
    fn keep(&mut self, seen: &Observation<'_>) -> Option<Kept> {
        self.window.advance(seen.time);
        self.quiet.advance(self.window.now);
        let Payment { id, kind, debit: payer, credit: payee, amount, .. } = *seen.payment;
        let payment = Evidence { id, payer, payee, amount, time: seen.time };
        let (only_side, is_payees) = (seen.only_side, seen.only_side == Some(Side::Received));
        let is_below_limit = !is_payees && self.limit_above(seen).is_some();
        let kept = Kept { payment, kind, only_side, is_below_limit };
        // A customer's income and purchases are on one chain, so the income is seen first.
        let follows_income = || {
            let is_fresh = |it: &Kept| seen.time.since_ms(it.payment.time) < self.rules.pass_ms;
            self.window.of(payer, Side::Received).any(|it| it.is_income() && is_fresh(it))
        };
        let is_needed = match kind {
            _ if is_payees => kept.is_income(),
            PaymentKind::Refund => false,
            PaymentKind::Transfer | PaymentKind::Payout => true,
            PaymentKind::Issue => kept.is_below_limit,
            PaymentKind::Payment | PaymentKind::Redeem => kept.is_below_limit || follows_income(),
        };
        is_needed.then(|| self.window.add(kept)).map(|()| kept)
    }

    /// The limit that the amount is just below. An amount at the limit counts too.
    fn limit_above(&self, seen: &Observation<'_>) -> Option<Amount> {
        let margin =
            |limit: Amount| limit.get().saturating_mul(self.rules.below_percent.into()) / 100;
        let is_near = |limit: &Amount| {
            limit.checked_sub(seen.payment.amount).is_some_and(|it| it.get() <= margin(*limit))
        };
        seen.limits.iter().copied().find(is_near).filter(|_| self.rules.below_count > 0)
    }
}
