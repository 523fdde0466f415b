//! The amounts with which the detectors compare a payment.

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};
use tributary_alerts::{Observation, Side};
use tributary_client::{Amount, AssetEntry, AssetId, Payment};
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
}

impl Amounts {
    /// Reads the assets again if the block has a new one.
    pub(super) fn learn(
        &mut self,
        block: &Block,
        observed: &Observed,
        settings: &AlertSettings,
    ) -> Result<()> {
        let knows_all =
            |known: &Self| block.payments.iter().all(|it| known.0.contains_key(&it.0.asset));
        if knows_all(self) {
            return Ok(());
        }
        let AnswerValue::Assets(assets) = observed.query(block.chain, Query::Assets)?.value else {
            bail!("the observer does not tell the assets");
        };
        for asset in assets {
            let of = |all: &[CurrencyAmount]| -> Result<Vec<_>> {
                all.iter().filter_map(|it| it.in_asset(&asset).transpose()).collect()
            };
            let (limits, minimums) = (of(&settings.limits)?, of(&settings.pass_minimums)?);
            let pass_min = minimums.into_iter().min().unwrap_or(Amount::new(0));
            self.0.insert(asset.id, OfAsset { asset, limits, pass_min });
        }
        for amount in settings.limits.iter().chain(&settings.pass_minimums) {
            if self.0.values().all(|it| it.asset.code != amount.currency()) {
                tracing::warn!("`[alerts]` has {amount}, but the cluster has no such currency yet");
            }
        }
        ensure!(knows_all(self), "chain {} does not tell the asset of a payment", block.chain);
        Ok(())
    }

    /// The block has passed [`Amounts::learn`].
    pub(super) fn observation<'a>(
        &'a self,
        block: &Block,
        (payment, only_side): &'a (Payment, Option<Side>),
    ) -> Observation<'a> {
        let OfAsset { asset, pass_min, .. } = &self.0[&payment.asset];
        let (time, limits) = (block.time, self.limits_of(payment));
        Observation {
            payment,
            only_side: *only_side,
            time,
            block: (block.chain, block.height),
            asset,
            limits,
            pass_min: *pass_min,
        }
    }

    /// The limits that the payer may try to stay below.
    fn limits_of(&self, payment: &Payment) -> &[Amount] {
        &self.0[&payment.asset].limits
    }
}
