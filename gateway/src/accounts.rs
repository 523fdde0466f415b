//! Finds the accounts and currencies that a request names, and opens accounts (`onboarding`).
//!
//! A customer and a merchant can have the same name. So the field decides which one is meant, never
//! which one exists: otherwise a new customer could get the payments of a merchant.

pub(crate) mod names;
pub mod onboarding;
pub(crate) mod parties;
pub mod party_names;

use std::collections::BTreeSet;
use std::str::FromStr;

use tributary_client::{
    AccountClass, AccountId, AccountName, AskError, AssetCode, AssetId, Client, ResolveError,
};
use tributary_database::names::{is_derived, is_meant_as_id, name_of_text};

use crate::access::caller::{Caller, not_its_merchant};
use crate::problem::Problem;
use crate::problem::catalogue::Code;

/// A name at the gateway's institution, or the id of an account of any. Other text, such as a UUID,
/// stands for the name that the import derives from it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Account {
    Name(AccountName),
    Id(AccountId),
}

impl FromStr for Account {
    type Err = String;

    /// Every id is longer than any name.
    fn from_str(text: &str) -> Result<Self, String> {
        if text.len() <= AccountName::BYTES_MAX
            && let Ok(name) = text.parse()
        {
            return Ok(Self::Name(name));
        }
        if is_meant_as_id(text) {
            return text.parse().map(Self::Id).map_err(|error| error.to_string());
        }
        name_of_text(text).map(|(name, _)| Self::Name(name))
    }
}

impl Account {
    pub(crate) const fn name(self) -> Option<AccountName> {
        match self {
            Self::Name(name) => Some(name),
            Self::Id(_) => None,
        }
    }
}

impl Caller {
    pub async fn customer(&self, account: Account) -> Result<AccountId, Problem> {
        self.account_of(AccountClass::User, account).await
    }

    pub async fn merchant(&self, account: Account) -> Result<AccountId, Problem> {
        self.account_of(AccountClass::Hf, account).await
    }

    /// A merchant's key does not learn which other names exist.
    pub async fn readable_merchant(&self, account: Account) -> Result<AccountId, Problem> {
        match (self.only_merchant()?, account) {
            (None, _) => self.merchant(account).await,
            (Some(own), Account::Id(id)) if id == own => Ok(own),
            (Some(own), Account::Name(name)) if own.is_named(own.institution(), &name) => Ok(own),
            (Some(_), _) => Err(not_its_merchant()),
        }
    }

    /// A name is a customer's. An id can also be a merchant's.
    pub async fn customer_or_merchant(&self, account: Account) -> Result<AccountId, Problem> {
        match account {
            Account::Id(id) if id.class() == AccountClass::Hf => Ok(id),
            _ => self.customer(account).await,
        }
    }

    pub(crate) async fn account_of(
        &self,
        class: AccountClass,
        account: Account,
    ) -> Result<AccountId, Problem> {
        let what = if class == AccountClass::Hf { "merchant" } else { "customer" };
        let name = match account {
            Account::Id(id) if id.class() == class => return Ok(id),
            Account::Id(id) => {
                return Err(Code::UnknownAccount.because(format!("{id} is no {what}")));
            }
            Account::Name(name) => name,
        };
        if let Some(known) = self.api.names.known.get(class, &name) {
            return Ok(known);
        }
        let found = Box::pin(self.find(class, name)).await?;
        found.ok_or_else(|| {
            let hint = if is_derived(&name) { "by the text whose hash is " } else { "" };
            Code::UnknownAccount.because(format!("no {what} is named {hint}{name}"))
        })
    }

    async fn find(
        &self,
        class: AccountClass,
        name: AccountName,
    ) -> Result<Option<AccountId>, AskError> {
        if class != AccountClass::Hf {
            return self.api.names.find_customer(self.client(), name).await;
        }
        match self.client().resolve_merchant(&name).await {
            Ok(id) => {
                self.api.names.known.insert(name, id);
                Ok(Some(id))
            }
            Err(ResolveError::Ask(error)) => Err(error),
            Err(_) => Ok(None),
        }
    }

    /// Looks up together those of many customers that the gateway does not know.
    pub async fn learn_customers(
        &self,
        names: impl Iterator<Item = AccountName>,
    ) -> Result<(), Problem> {
        let is_new = |name: &_| self.api.names.known.get(AccountClass::User, name).is_none();
        let names = Vec::from_iter(names.filter(is_new).collect::<BTreeSet<_>>());
        self.api.names.find_customers(&self.client(), &names).await?;
        Ok(())
    }

    pub async fn asset(&self, code: AssetCode) -> Result<AssetId, Problem> {
        if let Some(known) = self.api.client.asset(code) {
            return Ok(known.id);
        }
        let client = self.client();
        let found = Box::pin(client.find_asset(code)).await?.map(|asset| asset.id);
        let unknown = || Code::UnknownCurrency.because(format!("/v1/assets has no {code}"));
        found.ok_or_else(|| unknown().at("currency"))
    }

    pub async fn currency(&self, asset: AssetId) -> Result<AssetCode, Problem> {
        Ok(currency(&self.client(), asset).await?)
    }
}

pub async fn currency(client: &Client, asset: AssetId) -> Result<AssetCode, AskError> {
    Ok(client
        .find_asset_by_id(asset)
        .await?
        .ok_or(AskError::OtherAnswer { asked: "the assets" })?
        .code)
}

/// An account that a path names and that does not exist is not found.
pub fn in_path(problem: Problem) -> Problem {
    if problem.is(Code::UnknownAccount) { no_such_account() } else { problem }
}

pub fn no_such_account() -> Problem {
    Code::NotFound.because("there is no such account")
}
