//! The account that an order is about. It can be of any institution, also of one that the client may not read.
//!
//! Nothing is guessed: a name is a customer's unless the command says `--merchant`.

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use tributary_client::{AccountClass, AccountId, AssetId, Client, InstitutionId};
use tributary_import::names::account_of;
use tributary_reports::InstitutionNames;

use crate::accounts::names::Name;

#[derive(Debug, Args)]
pub struct AccountArguments {
    /// A name, INSTITUTION/NAME, or an id.
    pub(super) account: Name,
    /// The name is a merchant's, not a customer's.
    #[arg(long)]
    merchant: bool,
}

pub struct OrderedAccount {
    pub id: AccountId,
    /// `None` for a customer that the client may not read. It may not exist either.
    pub asset: Option<AssetId>,
}

impl AccountArguments {
    pub const fn new(account: Name, merchant: bool) -> Self {
        Self { account, merchant }
    }

    pub async fn find(&self, client: &Client) -> Result<OrderedAccount> {
        let name = &self.account;
        let (class, advice) = match self.merchant {
            true => (AccountClass::Hf, "merchant"),
            false => (AccountClass::User, "customer"),
        };
        let found = find(client, name, class, client.institution()).await?;
        let hint = if self.merchant || name.id().is_some() {
            ""
        } else {
            ". For a merchant, add --merchant"
        };
        found.with_context(|| format!("there is no {advice} {name}{hint}"))
    }
}

impl OrderedAccount {
    /// A merchant of the same institution, with its asset.
    pub async fn merchant_beside(
        &self,
        client: &Client,
        name: &Name,
    ) -> Result<(AccountId, AssetId)> {
        let found = find(client, name, AccountClass::Hf, self.id.institution()).await?;
        let found = found.filter(|it| it.id.class() == AccountClass::Hf);
        let Some(Self { id, asset: Some(asset) }) = found else {
            bail!("the account's institution has no merchant {name}");
        };
        ensure!(id.has_sponsor_of(self.id), "{name} is not at the account's institution");
        ensure!(self.asset.is_none_or(|it| it == asset), "{name} is in another currency");
        Ok((id, asset))
    }
}

async fn find(
    client: &Client,
    name: &Name,
    class: AccountClass,
    usual: InstitutionId,
) -> Result<Option<OrderedAccount>> {
    let candidates = match name.id() {
        Some(id) => vec![id],
        None => {
            let (text, names) = (name.to_string(), InstitutionNames::read(client).await?);
            let qualified =
                text.split_once('/').and_then(|it| Some((names.find(it.0).ok()?, it.1)));
            let (institution, text) = qualified.unwrap_or((usual, &text));
            client.candidates_at(
                institution,
                class,
                &account_of(text).map_err(anyhow::Error::msg)?.0,
            )
        }
    };
    for id in candidates {
        let found = match id.class() {
            AccountClass::Hf => client.merchant_profile(id).await?.map(|it| (id, it.asset)),
            AccountClass::User if client.access().covers(id) => {
                client.placed_account(id).await?.map(|it| (it.value.account, it.value.asset))
            }
            AccountClass::User => return Ok(Some(OrderedAccount { id, asset: None })),
            AccountClass::Issuer | AccountClass::Control => None,
        };
        if let Some((id, asset)) = found {
            return Ok(Some(OrderedAccount { id, asset: Some(asset) }));
        }
    }
    Ok(None)
}
