//! The payer or the payee of `pay`, whose name can be that of a customer and of a merchant.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, bail};
use clap::ValueEnum;
use tributary_client::{AccountClass, AccountId, AssetId, Client};
use tributary_reports::{ISSUER, party_word};

use super::find::{Found, Name, find, find_merchant, merchant_first, own};
use super::hurried::{HurriedLabels, hurried};
use crate::exit::{WrongUsage, tell};

/// A payment needs no HF chain, so it goes on if no chain tells in this time of a merchant.
const MERCHANT_WAIT_MAX: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum PartyType {
    Customer,
    Merchant,
}

pub struct Party<'a> {
    pub name: &'a Name,
    /// Without it, a customer comes before a merchant.
    pub wanted: Option<PartyType>,
    /// The option that sets `wanted`.
    pub option: &'static str,
}

impl Party<'_> {
    /// `None` for the issuer, whose account follows from the other party.
    pub async fn find(&self, client: &Client, root: &Path) -> Result<Option<Found>> {
        if self.name.is_issuer() {
            return self.check(AccountClass::Issuer, ISSUER).map(|()| None);
        }
        let found = match self.wanted {
            Some(PartyType::Merchant) => merchant_first(client, root, self.name).await?,
            _ => find(client, root, self.name).await?,
        };
        self.check_id(found.id)?;
        Ok(Some(found))
    }

    /// Fails if the account is not of the wanted type.
    pub fn check_id(&self, id: AccountId) -> Result<()> {
        self.check(id.class(), party_word(id))
    }

    fn check(&self, class: AccountClass, word: &str) -> Result<()> {
        let Self { name, option, .. } = self;
        let wanted = match (self.wanted, class) {
            (Some(PartyType::Customer), AccountClass::User)
            | (Some(PartyType::Merchant), AccountClass::Hf)
            | (None, _) => return Ok(()),
            (Some(PartyType::Customer), _) => "customer",
            (Some(PartyType::Merchant), _) => "merchant",
        };
        match class {
            AccountClass::User | AccountClass::Hf => {
                bail!("{name} is a {word}, not a {wanted}: write {option} {word}, or leave it out")
            }
            _ => bail!(WrongUsage(format!("{name} is no {wanted}: leave out {option}"))),
        }
    }

    /// The merchant that the name could also mean, although it was taken for the customer `found`.
    async fn namesake(&self, client: &Client, found: &Found) -> Option<AccountId> {
        let is_open = self.wanted.is_none() && found.id.class() == AccountClass::User;
        let name = self.name.own_name().filter(|_| is_open)?;
        let merchant = own(&hurried(client, MERCHANT_WAIT_MAX), AccountClass::Hf, &name).await;
        let log = |error: &_| tracing::debug!(%error, "the merchants were not asked for the name");
        Some(merchant.inspect_err(log).ok()??.id)
    }

    fn refuse_as_ambiguous(&self, merchant: AccountId, customer: AccountId) -> anyhow::Error {
        let Self { name, option, .. } = self;
        anyhow::anyhow!(
            "{name} is the merchant {merchant} and the customer {customer}: add {option} merchant \
             or {option} customer, or name one by its id"
        )
    }

    fn warn_of_namesake(&self) {
        let Self { name, option, .. } = self;
        tell(&format!(
            "warning: {name} is a customer and a merchant, and is taken for the customer. Say which \
             you mean with {option} customer or {option} merchant."
        ));
    }
}

/// For commands without an option for the type. A name that a customer and a merchant share is refused.
pub async fn find_party(client: &Client, root: &Path, name: &Name) -> Result<Found> {
    let (party, found) =
        (Party { name, wanted: None, option: "" }, find(client, root, name).await?);
    if let Some(merchant) = party.namesake(client, &found).await {
        bail!(
            "{name} is the merchant {merchant} and the customer {}: name one by its id",
            found.id
        );
    }
    Ok(found)
}

/// The merchant of a hold or of a leg. Another institution's is paid by its id without being read,
/// because only the HF chain could tell of it. The payer's chain checks it.
pub async fn merchant_to_pay(
    client: &Client,
    root: &Path,
    name: &Name,
    asset: AssetId,
) -> Result<Found> {
    match name.foreign_id(client).filter(|id| id.class() == AccountClass::Hf) {
        Some(id) => Ok(Found { id, asset, label: HurriedLabels::new(client, root).of(id).await }),
        None => find_merchant(client, root, name).await,
    }
}

/// A name that a customer and a merchant share means the customer, and scripts rely on that. But a
/// customer who pays such a name most likely means the merchant, so that is refused.
pub async fn tell_of_namesakes(
    client: &Client,
    [from, to]: &[Party<'_>; 2],
    [payer, payee]: [&Found; 2],
) -> Result<()> {
    let (of_payer, of_payee) =
        tokio::join!(from.namesake(client, payer), to.namesake(client, payee));
    if let Some(merchant) = of_payee.filter(|_| payer.id.class() == AccountClass::User) {
        return Err(to.refuse_as_ambiguous(merchant, payee.id));
    }
    for (party, namesake) in [(from, of_payer), (to, of_payee)] {
        if namesake.is_some() {
            party.warn_of_namesake();
        }
    }
    Ok(())
}
