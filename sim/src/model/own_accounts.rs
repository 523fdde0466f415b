//! A chain's own accounts: those of issuers, and what it owes other chains.

use tributary_chain::operation::RegistryChange;
use tributary_types::{AccountId, AssetId, ChainId};

use super::chain::Chain;
use super::holder::Account;
use super::rules::OWED_MAX;

impl Chain {
    /// Whether this chain may owe `peer` this amount more.
    pub(crate) fn may_owe(&self, peer: ChainId, asset: AssetId, amount: u128) -> bool {
        let owed = self.owed.get(&(peer, asset)).zip(i128::try_from(amount).ok());
        let after = owed.and_then(|(owed, amount)| owed.checked_add(amount));
        after.is_some_and(|after| after <= OWED_MAX)
    }

    /// Increases what this chain owes `peer`, if that is allowed. Returns whether it was.
    pub(super) fn owe(&mut self, peer: ChainId, asset: AssetId, amount: u128) -> bool {
        let may = self.may_owe(peer, asset, amount);
        if let (true, Some(owed), Ok(amount)) =
            (may, self.owed.get_mut(&(peer, asset)), i128::try_from(amount))
        {
            *owed += amount;
        }
        may
    }

    /// Increases what `peer` owes this chain.
    pub(super) fn be_owed(&mut self, peer: ChainId, asset: AssetId, amount: u128) -> Option<()> {
        let owed = self.owed.get_mut(&(peer, asset))?;
        *owed = owed.checked_sub(i128::try_from(amount).ok()?)?;
        Some(())
    }

    pub(crate) fn change_registry(&mut self, change: &RegistryChange) {
        self.registry.apply(change);
        self.open_own_accounts();
    }

    /// An issuer account for each institution and asset, and a control account for each peer and asset.
    pub(super) fn open_own_accounts(&mut self) {
        for asset in self.registry.assets.keys().copied() {
            for institution in self.registry.institutions.keys().copied() {
                let issuer = AccountId::issuer(institution, asset, self.id);
                self.accounts.entry(issuer).or_insert_with(|| Account::open(asset, None));
            }
            for peer in self.channels.keys().copied() {
                self.owed.entry((peer, asset)).or_insert(0);
            }
        }
    }
}
