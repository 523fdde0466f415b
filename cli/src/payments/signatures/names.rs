//! The names that a signer reads. A name from the file is shown only if the signed bytes confirm it.
//!
//! An account's id has the hash of its name. The cluster's id is the hash of the genesis, which names the first
//! currencies and institutions. Later ones, and an account's currency, come only from the signer's own cluster.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};
use tributary_client::compliance::{Measure, RegulatorOrder};
use tributary_client::{
    AccountId, AccountName, Amount, AssetEntry, AssetId, Client, Genesis, Hash, InstitutionEntry,
    InstitutionId, Money,
};
use tributary_import::names::account_of;
use tributary_reports::party_word;
use tributary_verifier::words;

use crate::accounts::names::HurriedLabels;
use crate::connect::connect_within;

/// How long `sign` waits for each answer of a cluster, which it can do without.
const CLUSTER_WAIT: Duration = Duration::from_secs(5);
/// In how many currencies an amount of unknown currency is spelled out.
const READINGS_MAX: usize = 4;

/// What the file's writer claims. Nothing of it is signed.
#[derive(Default, Serialize, Deserialize)]
pub struct ClaimedNames {
    genesis: Option<Genesis>,
    accounts: BTreeSet<AccountName>,
}

pub struct CheckedNames {
    assets: Vec<AssetEntry>,
    institutions: Vec<InstitutionEntry>,
    /// Each is compared with the id when it is shown.
    accounts: BTreeSet<AccountName>,
    /// The currency of the account of a regulator's order.
    ordered_asset: Option<AssetId>,
}

impl ClaimedNames {
    /// `typed` is the only source for the name of another institution's customer.
    pub async fn read(client: &Client, root: &Path, accounts: &[AccountId], typed: &str) -> Self {
        let (mut labels, mut found) = (HurriedLabels::new(client, root), BTreeSet::new());
        for id in accounts {
            let label = labels.of(*id).await;
            let texts = [&label, typed].map(|it| [it, it.split_once('/').map_or(it, |it| it.1)]);
            let mut names =
                texts.as_flattened().iter().filter_map(|it| Some(account_of(it).ok()?.0));
            found.extend(names.find(|name| id.is_named(id.institution(), name)));
        }
        Self { genesis: Some(client.genesis().clone()), accounts: found }
    }

    pub fn checked(&self, cluster: &Hash) -> CheckedNames {
        let genesis = self.genesis.as_ref().filter(|it| it.hash() == *cluster);
        let (assets, institutions) =
            genesis.map(|it| (it.assets.clone(), it.institutions.clone())).unwrap_or_default();
        CheckedNames { assets, institutions, accounts: self.accounts.clone(), ordered_asset: None }
    }
}

impl CheckedNames {
    /// Adds what the signer's own cluster knows.
    pub(super) async fn complete(
        &mut self,
        root: &Path,
        cluster: &Hash,
        accounts: &[AccountId],
        is_regulator_order: bool,
    ) -> Result<()> {
        let client = connect_within(root, CLUSTER_WAIT).await?;
        ensure!(client.cluster() == cluster, "the file is for another cluster");
        self.accounts.extend(ClaimedNames::read(&client, root, accounts, "").await.accounts);
        let client = client.with_deadline(CLUSTER_WAIT);
        self.assets = client.assets().await?;
        self.institutions = client.institutions().await?;
        // A seizure pays a merchant of the same currency, and anyone may read a merchant's.
        if is_regulator_order && let Some(&last) = accounts.last() {
            if last.is_merchant() {
                self.ordered_asset = client.merchant_profile(last).await?.map(|it| it.asset);
            } else if client.access().covers(last) {
                self.ordered_asset = client.placed_account(last).await?.map(|it| it.value.asset);
            }
        }
        Ok(())
    }

    pub fn institution(&self, id: InstitutionId) -> String {
        let name = words::institution(id, &self.institutions);
        if name == id.to_string() { format!("institution {id}") } else { name }
    }

    pub fn account(&self, id: AccountId) -> String {
        let (kind, owner) = (party_word(id), self.institution(id.institution()));
        match self.accounts.iter().find(|name| id.is_named(id.institution(), name)) {
            Some(name) => format!("the {kind} {name} at {owner} ({id})"),
            None => format!("the {kind} {id} at {owner}"),
        }
    }

    pub fn money(&self, amount: Amount, asset: AssetId) -> String {
        match self.assets.iter().find(|it| it.id == asset) {
            Some(asset) => Money::new(amount, asset).to_string(),
            None => format!("{amount} minor units of asset {asset} (--cluster names it)"),
        }
    }

    pub fn order(&self, order: &RegulatorOrder) -> String {
        let money = |amount| match self.ordered_asset {
            Some(asset) => self.money(amount, asset),
            None => format!("{amount} minor units"),
        };
        let mut text = words::named_order(order, &|id| self.account(id), &money);
        if let (Measure::BlockAmount(amount) | Measure::Seize { amount, .. }, None, [_, ..]) =
            (order.measure, self.ordered_asset, &self.assets[..])
        {
            let readings =
                self.assets.iter().take(READINGS_MAX).map(|it| self.money(amount, it.id));
            text += &format!(
                "\nThe amount is in the account's currency, which cannot be checked from here: for example {}.",
                readings.collect::<Vec<_>>().join(" or ")
            );
        }
        text
    }
}
