//! Finds the account of a name.
//!
//! An account's id is computed from its institution, its name and a slot. The client computes a
//! name's *usual id*. If a placement rule of the cluster chose another slot, the chain of the usual id
//! tells the account's id.
//!
//! A client with rules of its own ([`ClientConfig::placement`](crate::ClientConfig::placement)) has one
//! usual id for each slot that they could have chosen, and asks about each.

use tributary_ledger::AccountView;
use tributary_routing::placement::{candidates, place};
use tributary_routing::route_account;
use tributary_types::{AccountClass, AccountId, AccountName, AssetId, ChainId, InstitutionId};

use crate::connect::access::Access;
use crate::connect::client::{AsOf, Client, PlacedAt};
use crate::errors::{AskError, ResolveError};
use crate::pay::id::wall_clock;

/// # Names and ids of accounts
impl Client {
    /// The usual id of a user account of this name. A placement rule of the cluster can give the
    /// account another one, which [`Admin::open_users`](crate::Admin::open_users) and [`Client::resolve_user`] return.
    #[must_use]
    #[doc(hidden)]
    pub fn place_user(&self, name: &AccountName, asset: AssetId) -> AccountId {
        self.place(AccountClass::User, name, asset)
    }

    /// The id that a merchant of this name would get if it were opened now.
    #[must_use]
    #[doc(hidden)]
    pub fn place_merchant(&self, name: &AccountName, asset: AssetId) -> AccountId {
        self.place(AccountClass::Hf, name, asset)
    }

    /// The institution's issuer account for an asset on one chain. Money enters and leaves an
    /// account through the one of [`Client::issuer_of`].
    #[must_use]
    #[doc(hidden)]
    pub fn issuer(&self, asset: AssetId, chain: ChainId) -> AccountId {
        AccountId::issuer(self.institution(), asset, chain)
    }

    /// The issuer account for money to and from `account`. It stays the same when the account
    /// moves, so a payment that is made anew for a retry has the same content. Chains refuse any other
    /// issuer as `wrong_chain`.
    #[must_use]
    pub fn issuer_of(&self, account: AccountId, asset: AssetId) -> AccountId {
        self.issuer(asset, route_account(account, &self.genesis().routes))
    }

    /// The chain that holds an account, as far as the client knows. For a merchant it is the HF chain.
    #[must_use]
    pub fn chain_of(&self, account: AccountId) -> ChainId {
        route_account(account, &self.known_shape().routes)
    }

    /// The chain that executes a payment, as far as the client knows.
    #[must_use]
    #[doc(hidden)]
    pub fn chain_for(&self, payment: &crate::Payment) -> ChainId {
        self.chain_of(tributary_routing::routing_account(payment.debit, payment.credit))
    }

    /// The user account of this name at the client's institution.
    ///
    /// # Errors
    /// [`ResolveError::Unknown`] if there is none.
    pub async fn resolve_user(&self, name: &AccountName) -> Result<AccountId, ResolveError> {
        self.resolve(AccountClass::User, name).await?.ok_or(ResolveError::Unknown(*name))
    }

    /// The merchant of this name at the client's institution. It needs no HF chain.
    ///
    /// # Errors
    /// [`ResolveError::Unknown`] if there is none.
    pub async fn resolve_merchant(&self, name: &AccountName) -> Result<AccountId, ResolveError> {
        self.resolve(AccountClass::Hf, name).await?.ok_or(ResolveError::Unknown(*name))
    }

    /// The user account of this name or, if there is none, the merchant.
    ///
    /// # Errors
    /// [`ResolveError::Unknown`] if there is neither.
    #[doc(hidden)]
    pub async fn resolve_any(&self, name: &AccountName) -> Result<AccountId, ResolveError> {
        if matches!(self.access(), Access::Merchant(_)) {
            return self.resolve_merchant(name).await;
        }
        match self.resolve(AccountClass::User, name).await? {
            Some(account) => Ok(account),
            None => self.resolve_merchant(name).await,
        }
    }

    /// Like [`Client::account`], for a name's usual id. The result has the account's own id.
    ///
    /// # Errors
    /// [`AskError`] if the chain of either id does not answer.
    #[doc(hidden)]
    pub async fn placed_account(
        &self,
        usual: AccountId,
    ) -> Result<Option<AsOf<AccountView>>, AskError> {
        match self.account_unless_placed(usual).await? {
            Ok(found) => Ok(found),
            Err(PlacedAt(id)) => self.account(id).await,
        }
    }

    /// The usual ids of a name: a single one unless the client has placement rules of its own.
    #[must_use]
    #[doc(hidden)]
    pub fn candidates(&self, class: AccountClass, name: &AccountName) -> Vec<AccountId> {
        self.candidates_at(self.institution(), class, name)
    }

    /// Like [`Client::candidates`], at any institution.
    #[must_use]
    #[doc(hidden)]
    pub fn candidates_at(
        &self,
        institution: InstitutionId,
        class: AccountClass,
        name: &AccountName,
    ) -> Vec<AccountId> {
        let slots = candidates(self.placement(), institution, class, name);
        let named = |slot| AccountId::named(class, institution, name, slot);
        slots.into_iter().map(named).collect()
    }

    fn place(&self, class: AccountClass, name: &AccountName, asset: AssetId) -> AccountId {
        let institution = self.institution();
        let slot = place(self.placement(), institution, asset, class, name, wall_clock());
        AccountId::named(class, institution, name, slot)
    }

    async fn resolve(
        &self,
        class: AccountClass,
        name: &AccountName,
    ) -> Result<Option<AccountId>, AskError> {
        for account in self.candidates(class, name) {
            if let Some(account) = self.existing(account).await? {
                return Ok(Some(account));
            }
        }
        Ok(None)
    }

    pub(super) async fn existing(&self, account: AccountId) -> Result<Option<AccountId>, AskError> {
        Ok(match account.class() {
            AccountClass::Hf => self.payable_merchant(account).await?.map(|_| account),
            _ => self.placed_account(account).await?.map(|found| found.value.account),
        })
    }
}
