//! The section `[alerts]` of an observer's settings.

use std::fmt;

use anyhow::{Context as _, Result};
use serde::{Deserialize, Serialize};
use tributary_alerts::{EVIDENCE_MAX, Rules};
use tributary_client::{Amount, AmountText, AssetCode, AssetEntry};
use tributary_objects::{Location, ObjectStore};
use tributary_service::settings::SettingsError;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AlertSettings {
    /// The directory or bucket (`s3://BUCKET/PREFIX`) from which the gateways fetch the alerts. Only one
    /// observer may write to it.
    pub store: Location,
    /// The payments of a pattern lie within this time.
    #[serde(default = "window_seconds_default")]
    pub window_seconds: u32,
    /// How many payments stay in memory. Beyond that, the oldest leave before their time.
    #[serde(default = "payments_max_default")]
    pub payments_max: usize,
    /// So many different payers to one customer raise an alert. With 0, none do.
    #[serde(default = "payers_default")]
    pub payers: usize,
    /// Limits that payers may try to stay below, such as `["GBP=1000.00", "GBP=10000.00"]`.
    #[serde(default)]
    pub limits: Vec<CurrencyAmount>,
    /// An amount is just below a limit if it lacks at most this share of it.
    #[serde(default = "percent_default")]
    pub below_percent: u8,
    /// So many such amounts of one account raise an alert. With 0, none do.
    #[serde(default = "below_count_default")]
    pub below_count: usize,
    /// Money passes through if it leaves a customer within this time. With 0, it raises no alert.
    #[serde(default = "pass_seconds_default")]
    pub pass_seconds: u32,
    /// The sum that leaves may differ by this share from the sum that has come.
    #[serde(default = "percent_default")]
    pub pass_percent: u8,
    /// Smaller sums may pass through, such as `["GBP=500.00"]`. In other currencies it is 1,000 whole units.
    #[serde(default)]
    pub pass_minimums: Vec<CurrencyAmount>,
    /// Many payers and cycles count from this amount per payer or transfer, such as `["GBP=100.00"]`. In other
    /// currencies it is 100 whole units, or 0 if `pass_minimums` names the currency.
    #[serde(default)]
    pub minimums: Vec<CurrencyAmount>,
    /// The most transfers of a cycle. With 0, cycles raise no alert.
    #[serde(default = "cycle_length_max_default")]
    pub cycle_length_max: usize,
}

/// Such as `GBP=1000.00`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct CurrencyAmount(AssetCode, String);

const fn window_seconds_default() -> u32 {
    2_592_000
}

const fn payments_max_default() -> usize {
    1_000_000
}

const fn payers_default() -> usize {
    13
}

const fn percent_default() -> u8 {
    10
}

const fn below_count_default() -> usize {
    3
}

const fn pass_seconds_default() -> u32 {
    3_600
}

const fn cycle_length_max_default() -> usize {
    4
}

impl AlertSettings {
    pub(crate) fn validate(&self) -> Result<(), SettingsError> {
        for (key, value, least, most, can_be_off) in [
            ("window_seconds", self.window_seconds as usize, 1, 366 * 86_400, false),
            ("payments_max", self.payments_max, 1_000, 1_000_000_000, false),
            ("payers", self.payers, 2, EVIDENCE_MAX, true),
            ("below_percent", self.below_percent.into(), 1, 50, false),
            ("below_count", self.below_count, 1, EVIDENCE_MAX, true),
            ("pass_percent", self.pass_percent.into(), 0, 50, false),
            ("cycle_length_max", self.cycle_length_max, 3, 20, true),
        ] {
            if !((least..=most).contains(&value) || can_be_off && value == 0) {
                let reason = format!(
                    "must be {}from {least} to {most}",
                    if can_be_off { "0, or " } else { "" }
                );
                return Err(SettingsError::Invalid { key: format!("alerts.{key}"), reason });
            }
        }
        Ok(())
    }

    /// Amounts in currencies that were added later are checked when the observer learns of those.
    pub(crate) fn check(&self, assets: &[AssetEntry]) -> Result<()> {
        ObjectStore::open(&self.store)?;
        for amount in self.amounts() {
            assets.iter().try_for_each(|asset| amount.in_asset(asset).map(drop))?;
        }
        Ok(())
    }

    /// The amounts in none of these currencies.
    pub(super) fn unknown(&self, assets: &[AssetEntry]) -> Vec<&CurrencyAmount> {
        self.amounts().filter(|amount| assets.iter().all(|it| it.code != amount.0)).collect()
    }

    fn amounts(&self) -> impl Iterator<Item = &CurrencyAmount> {
        self.limits.iter().chain(&self.pass_minimums).chain(&self.minimums)
    }

    pub(super) fn rules(&self) -> Rules {
        Rules {
            window_ms: u64::from(self.window_seconds) * 1_000,
            payments_max: self.payments_max,
            payers: self.payers,
            below_percent: self.below_percent,
            below_count: self.below_count,
            pass_ms: u64::from(self.pass_seconds) * 1_000,
            pass_percent: self.pass_percent,
            cycle_length_max: self.cycle_length_max,
        }
    }
}

impl CurrencyAmount {
    /// `None` if it is in another currency.
    pub(super) fn in_asset(&self, asset: &AssetEntry) -> Result<Option<Amount>> {
        let amount = (self.0 == asset.code).then(|| self.1.parse::<AmountText>()?.in_asset(asset));
        amount.transpose().with_context(|| format!("`[alerts]` has {self}"))
    }
}

impl fmt::Display for CurrencyAmount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.0, self.1)
    }
}

impl From<CurrencyAmount> for String {
    fn from(amount: CurrencyAmount) -> Self {
        amount.to_string()
    }
}

impl TryFrom<String> for CurrencyAmount {
    type Error = anyhow::Error;

    fn try_from(text: String) -> Result<Self> {
        let (currency, amount) = text.split_once('=').context("write it like GBP=1000.00")?;
        amount.parse::<AmountText>()?;
        Ok(Self(currency.parse()?, amount.to_owned()))
    }
}
