//! The amounts with which the detectors compare a payment.

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};
use tributary_alerts::{MEAN_MIN_UNITS, Observation, PASS_MIN_UNITS, Side};
use tributary_client::{Amount, AssetEntry, AssetId, Money, Payment};
use tributary_host::observer::Observed;
use tributary_wire::query::{AnswerValue, Query};

use super::blocks::Block;
use super::settings::{AlertSettings, CurrencyAmount};

#[derive(Default)]
pub(super) struct Amounts(BTreeMap<AssetId, OfAsset>);

struct OfAsset {
    asset: AssetEntry,
    limits: Vec<Amount>,
    pass_min: Amount,
    mean_min: Amount,
    has_default: bool,
}

impl Amounts {
    pub(super) fn new(assets: &[AssetEntry], settings: &AlertSettings) -> Result<Self> {
        let mut amounts = Self::default();
        for asset in assets {
            let of = |all: &[CurrencyAmount]| -> Result<Vec<_>> {
                all.iter().filter_map(|it| it.in_asset(asset).transpose()).collect()
            };
            let unit = 10_u128.saturating_pow(asset.scale.into());
            let whole = |units: u128| Amount::new(units.saturating_mul(unit));
            let pass_min = of(&settings.pass_minimums)?.into_iter().min();
            // Release 0.3 has only `pass_minimums`. A currency that is set up with it gets no guessed amount.
            let mean_default = whole(if pass_min.is_some() { 0 } else { MEAN_MIN_UNITS });
            let of_asset = OfAsset {
                asset: asset.clone(),
                limits: of(&settings.limits)?,
                pass_min: pass_min.unwrap_or(whole(PASS_MIN_UNITS)),
                mean_min: of(&settings.minimums)?.into_iter().min().unwrap_or(mean_default),
                has_default: pass_min.is_none() || of(&settings.minimums)?.is_empty(),
            };
            amounts.0.insert(asset.id, of_asset);
        }
        Ok(amounts)
    }

    /// A sentence for each currency for which the settings lack a minimum.
    pub(super) fn warnings(&self) -> Vec<String> {
        let sentence = |it: &OfAsset| {
            let [mean, pass] = [it.mean_min, it.pass_min].map(|least| Money::new(least, &it.asset));
            format!(
                "Many payers and cycles count from {mean} each, and passing money from {pass}. \
                 Set both `minimums` and `pass_minimums` to suit this currency."
            )
        };
        self.0.values().filter(|it| it.has_default).map(sentence).collect()
    }

    pub(super) fn knows_all(&self, block: &Block) -> bool {
        block.payments.iter().all(|it| self.0.contains_key(&it.0.asset))
    }

    /// Reads the assets again if the block has a new one.
    pub(super) fn learn(
        &mut self,
        block: &Block,
        observed: &Observed,
        settings: &AlertSettings,
    ) -> Result<()> {
        if self.knows_all(block) {
            return Ok(());
        }
        let AnswerValue::Assets(assets) = observed.query(block.chain, Query::Assets)?.value else {
            bail!("the observer does not tell the assets");
        };
        self.0.extend(Self::new(&assets, settings)?.0);
        for amount in settings.unknown(&assets) {
            tracing::warn!("`[alerts]` has {amount}, but the cluster has no such currency yet");
        }
        for warning in self.warnings() {
            tracing::warn!("`[alerts]`: {warning}");
        }
        ensure!(
            self.knows_all(block),
            "chain {} does not tell the asset of a payment",
            block.chain
        );
        Ok(())
    }

    /// The block has passed [`Amounts::knows_all`].
    pub(super) fn observation<'a>(
        &'a self,
        block: &Block,
        (payment, only_side): &'a (Payment, Option<Side>),
    ) -> Observation<'a> {
        let OfAsset { asset, limits, pass_min, mean_min, .. } = &self.0[&payment.asset];
        Observation {
            payment,
            only_side: *only_side,
            time: block.time,
            block: (block.chain, block.height),
            asset,
            limits,
            pass_min: *pass_min,
            mean_min: *mean_min,
        }
    }
}
