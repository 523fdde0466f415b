//! Finds the account or asset that a person named, or says what to type instead.
//!
//! A name of the client's own institution comes first. Then comes a merchant of another
//! institution: `bravo/shop`, or `shop` if only one has that name. A similar name is suggested, and
//! never used.

use std::fmt;
use std::path::Path;
use std::str::FromStr;

use anyhow::{Context, Result, anyhow, bail};
use tributary_client::{
    Access, AccountClass, AccountId, AccountName, AskError, AssetCode, AssetEntry, AssetId, Client,
    InstitutionId,
};
use tributary_import::names::account_of;
use tributary_reports::ISSUER;

use super::customers::{self, labels};
use super::hurried::HurriedLabels;
use crate::commands::if_known;
use crate::exit::is_unanswered;
use crate::output::quoted;

const SUGGESTIONS_MAX: usize = 3;
/// Characters that may differ in a suggestion, apart from letter case.
const TYPOS_MAX: usize = 1;

/// A name, `INSTITUTION/MERCHANT`, an id, or the text that an imported file had for an account. An id
/// is longer than any name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Name(String);

impl FromStr for Name {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let is_name = |text: &str| text.parse::<AccountName>().is_ok();
        let is_qualified = text.split_once('/').is_some_and(|(at, it)| is_name(at) && is_name(it));
        match (text.parse::<AccountName>(), text.parse::<AccountId>()) {
            (Err(_), Err(id)) if !is_qualified && text.starts_with("tacc1") => Err(id.to_string()),
            (Err(_), Err(_)) if !is_qualified => account_of(text).map(|_| Self(text.to_owned())),
            _ => Ok(Self(text.to_owned())),
        }
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl Name {
    /// Whether it does not tell the institution.
    pub fn is_short(&self) -> bool {
        !self.0.contains('/') && self.0.len() <= AccountName::BYTES_MAX
    }

    pub fn id(&self) -> Option<AccountId> {
        self.0.parse().ok()
    }

    /// The id of a customer or merchant that the client may not read.
    pub fn foreign_id(&self, client: &Client) -> Option<AccountId> {
        let is_party = |id: &AccountId| matches!(id.class(), AccountClass::User | AccountClass::Hf);
        self.id().filter(|id| is_party(id) && !client.access().covers(*id))
    }

    /// What an account of the client's institution is called by this name. `None` for an id.
    pub(super) fn own_name(&self) -> Option<AccountName> {
        account_of(&self.0).ok().filter(|_| self.id().is_none()).map(|(name, _)| name)
    }

    pub fn is_issuer(&self) -> bool {
        self.0 == ISSUER
    }
}

/// An account that exists.
#[derive(Debug, Clone)]
pub struct Found {
    pub id: AccountId,
    pub asset: AssetId,
    /// What tables call it.
    pub label: String,
}

/// Whether only the database could tell a better label.
pub fn lacks_name(account: AccountId, label: &str) -> bool {
    account.class() == AccountClass::User && label == account.to_string()
}

/// The customer of this name or, if there is none, the merchant.
pub async fn find(client: &Client, root: &Path, name: &Name) -> Result<Found> {
    find_in_order(client, root, name, [AccountClass::User, AccountClass::Hf]).await
}

/// The merchant of this name or, if there is none, the customer.
pub(super) async fn merchant_first(client: &Client, root: &Path, name: &Name) -> Result<Found> {
    find_in_order(client, root, name, [AccountClass::Hf, AccountClass::User]).await
}

pub async fn find_customer(client: &Client, root: &Path, name: &Name) -> Result<Found> {
    let mut found = paying_customer(client, root, name).await?;
    if lacks_name(found.id, &found.label) {
        found.label = HurriedLabels::new(client, root).of(found.id).await;
    }
    Ok(found)
}

/// As [`find_customer`], but it does not ask the database for the name of an id.
pub async fn paying_customer(client: &Client, root: &Path, name: &Name) -> Result<Found> {
    let found = find(client, root, name).await?;
    if found.id.class() == AccountClass::Hf {
        bail!("{name} is a merchant: see `merchants show {}`", quoted(&name.0));
    }
    Ok(found)
}

pub async fn find_merchant(client: &Client, root: &Path, name: &Name) -> Result<Found> {
    let found = merchant_first(client, root, name).await?;
    let what = match found.id.class() {
        AccountClass::Hf => return Ok(found),
        AccountClass::User => "a customer",
        _ => "no merchant",
    };
    bail!("{name} is {what}: see `customers show {}`", quoted(&name.0))
}

/// The account of this class and name at the client's institution.
pub async fn own(
    client: &Client,
    class: AccountClass,
    name: &AccountName,
) -> Result<Option<Found>> {
    for usual in client.candidates(class, name) {
        if let Some((id, asset)) = existing(client, usual).await? {
            return Ok(Some(Found { id, asset, label: name.to_string() }));
        }
    }
    Ok(None)
}

/// The institutions with this number or name.
pub async fn institutions(client: &Client, text: &str) -> Result<Vec<InstitutionId>> {
    let all = client.institutions().await?.into_iter();
    let named = all.filter(|entry| text.parse() == Ok(entry.id) || entry.name.as_str() == text);
    Ok(named.map(|entry| entry.id).collect())
}

pub async fn asset(client: &Client, code: AssetCode) -> Result<&AssetEntry> {
    let found = client.find_asset(code).await;
    found.with_context(|| format!("cannot look up the asset {code}"))?.ok_or_else(|| {
        anyhow!("there is no asset {code}: see `assets list`, and `assets add {code}`")
    })
}

async fn find_in_order(
    client: &Client,
    root: &Path,
    name: &Name,
    classes: [AccountClass; 2],
) -> Result<Found> {
    if let Some(id) = name.id() {
        let found = existing(client, id).await?;
        let (id, asset) = found.with_context(|| format!("there is no account {id}"))?;
        let label = HurriedLabels::new(client, root).without_database(id).await;
        return Ok(Found { id, asset, label });
    }
    if let Some(name) = name.own_name() {
        for class in classes {
            if let Some(found) = own(client, class, &name).await? {
                return Ok(found);
            }
        }
    }
    if name.is_issuer() {
        bail!("{ISSUER} is one account for each chain and currency: `books` shows what is issued");
    }
    if client.access() == Access::Auditor
        && let Some(found) = at_institution(client, &name.0, classes).await?
    {
        return Ok(found);
    }
    match among_all_merchants(client, root, &name.0).await {
        Err(error) if !is_unanswered(&error) && is_at_succeeded(client, &name.0).await? => {
            at_institution(client, &name.0, classes).await?.ok_or(error)
        }
        found => found,
    }
}

/// Whether `INSTITUTION/NAME` is of an institution whose successor the client is.
async fn is_at_succeeded(client: &Client, wanted: &str) -> Result<bool> {
    let Some((at, _)) = wanted.split_once('/') else { return Ok(false) };
    let view = if_known(client.admin().governance(client.genesis().hf_chain()).await)?;
    let mut departed =
        view.and_then(|it| it.value.charter).into_iter().flat_map(|it| it.inactive.departed);
    Ok(departed.any(|it| it.name.as_str() == at && it.successor == client.institution()))
}

/// The account `INSTITUTION/NAME`, also if it is a customer's.
async fn at_institution(
    client: &Client,
    wanted: &str,
    classes: [AccountClass; 2],
) -> Result<Option<Found>> {
    let Some((at, Ok(name))) = wanted.split_once('/').map(|(at, name)| (at, name.parse())) else {
        return Ok(None);
    };
    let [institution] = institutions(client, at).await?[..] else { return Ok(None) };
    for id in classes.iter().flat_map(|class| client.candidates_at(institution, *class, &name)) {
        if let Some((id, asset)) = existing(client, id).await? {
            return Ok(Some(Found { id, asset, label: wanted.to_owned() }));
        }
    }
    Ok(None)
}

async fn among_all_merchants(client: &Client, root: &Path, wanted: &str) -> Result<Found> {
    let mut labels = labels(client, root);
    let (mut qualified, mut bare, mut others) = (Vec::new(), Vec::new(), Vec::new());
    for merchant in client.merchant_profiles().await? {
        let (id, name) = (merchant.account, merchant.name);
        let label = labels.of_merchant(id, name).await;
        let found = Found { id, asset: merchant.asset, label };
        let at = wanted.strip_suffix(name.as_str()).and_then(|at| at.strip_suffix('/'));
        if let Some(at) = at
            && (at.parse() == Ok(id.institution())
                || at == labels.institution(id.institution()).await)
        {
            qualified.push(found);
        } else if name.as_str() == wanted && !wanted.contains('/') {
            // A merchant that calls itself `bravo/shop` does not get the money meant for that.
            bare.push(found);
        } else {
            others.push(found.label);
        }
    }
    match if qualified.is_empty() { bare } else { qualified }.as_slice() {
        [only] => Ok(only.clone()),
        [] => {
            others.extend(customers::some_names(client, root).await);
            bail!("there is no account named {wanted}: {}", next_step(wanted, &others))
        }
        several => {
            let all = several.iter().map(|found| format!("{} ({})", found.label, found.id));
            let all = all.collect::<Vec<_>>().join(", ");
            bail!("several merchants are named {wanted}; name one of {all}")
        }
    }
}

/// Suggests the names that are nearest to `wanted`.
fn next_step(wanted: &str, names: &[String]) -> String {
    let lower = wanted.to_lowercase();
    let typos = |name: &str| strsim::osa_distance(&name.to_lowercase(), &lower);
    let others = names.iter().map(String::as_str).filter(|name| *name != wanted);
    let mut near: Vec<_> =
        others.map(|name| (typos(name), name)).filter(|(typos, _)| *typos <= TYPOS_MAX).collect();
    near.sort_unstable();
    let Some(&(fewest, _)) = near.first() else {
        if wanted.contains('/') {
            return "only merchants are found as INSTITUTION/NAME, so give a customer's id".into();
        }
        return "`customers open` and `merchants open` make one".to_owned();
    };
    let nearest = near.iter().filter(|(typos, _)| *typos == fewest).map(|(_, name)| *name);
    format!("did you mean {}?", nearest.take(SUGGESTIONS_MAX).collect::<Vec<_>>().join(" or "))
}

/// The id and asset of an account, also by its usual id; `None` if the account does not exist.
async fn existing(
    client: &Client,
    account: AccountId,
) -> Result<Option<(AccountId, AssetId)>, AskError> {
    Ok(match account.class() {
        AccountClass::Hf => client.payable_merchant(account).await?.map(|it| (account, it.asset)),
        _ => client.placed_account(account).await?.map(|it| (it.value.account, it.value.asset)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_nearest_names_are_suggested() {
        let names = ["m1", "m2", "c1", "bakery"].map(str::to_owned);
        assert_eq!(next_step("M1", &names), "did you mean m1?");
        assert_eq!(next_step("bakrey", &names), "did you mean bakery?");
        assert_eq!(next_step("m3", &names), "did you mean m1 or m2?");
        assert!(next_step("butcher", &names).contains("customers open"));
    }
}
