//! The names of the payers and payees of a page of payments, as far as its reader may see them.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use tokio::time::{sleep, timeout};
use tributary_client::{AccountClass, AccountId};
use tributary_database::names::{NewName, Profiles};
use tributary_database::texts::Metadata;
use tributary_database::{Error, Result};
use utoipa::ToSchema;

use crate::api::Api;

/// How long a request that works without the database waits for it.
pub(crate) const DATABASE_WAIT_MAX: Duration = Duration::from_secs(2);
const FILES_INTERVAL: Duration = Duration::from_secs(1);
const MERCHANTS_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct PartyDetails {
    /// As the account was opened with it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub display_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    pub metadata: Option<Metadata>,
}

#[derive(Debug, Default)]
pub struct PartyNames(HashMap<AccountId, PartyDetails>);

impl PartyDetails {
    pub fn label(&self) -> Option<&str> {
        self.display_name.as_deref().or(self.name.as_deref())
    }
}

impl PartyNames {
    pub fn get(&self, account: AccountId) -> Option<&PartyDetails> {
        self.0.get(&account)
    }
}

impl Api {
    /// `viewer` is the merchant that reads, or `None` for the institution. A merchant gets nothing
    /// about customers unless that is allowed for it, and never another merchant's metadata.
    pub async fn party_names(
        &self,
        viewer: Option<AccountId>,
        accounts: &[AccountId],
    ) -> Result<PartyNames> {
        let profiles = self.profiles(&[accounts, viewer.as_slice()].concat()).await?;
        let sees_customers = is_allowed(viewer, &profiles);
        let details = |id: &AccountId| {
            let is_customer = id.class() == AccountClass::User;
            let profile = profiles.get(*id).filter(|_| sees_customers || !is_customer)?;
            let sees_metadata = is_customer || viewer.is_none_or(|own| own == *id);
            let details = PartyDetails {
                name: profile.name_as_sent().map(str::to_owned),
                display_name: profile.display_name.clone(),
                metadata: profile.metadata.clone().filter(|_| sees_metadata),
            };
            Some((*id, details))
        };
        Ok(PartyNames(accounts.iter().filter_map(details).collect()))
    }

    pub async fn sees_customers(&self, viewer: Option<AccountId>) -> Result<bool> {
        Ok(viewer.is_none() || is_allowed(viewer, &self.profiles(viewer.as_slice()).await?))
    }

    pub(crate) async fn profiles(&self, accounts: &[AccountId]) -> Result<Profiles> {
        let read = timeout(DATABASE_WAIT_MAX, Box::pin(self.name_book.of_accounts(accounts)));
        read.await.unwrap_or(Err(Error::Late(DATABASE_WAIT_MAX)))
    }
}

fn is_allowed(viewer: Option<AccountId>, profiles: &Profiles) -> bool {
    viewer.is_none_or(|merchant| profiles.get(merchant).is_some_and(|it| it.sees_customers))
}

/// Gives the database the names that other programs have put into files or into the ledger.
pub async fn run(api: Arc<Api>) {
    tokio::join!(follow_files(&api), follow_merchants(&api));
}

async fn follow_files(api: &Api) {
    let mut has_failed = false;
    loop {
        let taken = api.name_book.take_over().await;
        if let (Err(error), false) = (&taken, has_failed) {
            tracing::warn!("names may be missing: {error:#}");
        }
        has_failed = taken.is_err();
        sleep(api.timers.poll_interval(FILES_INTERVAL)).await;
    }
}

async fn follow_merchants(api: &Api) {
    let mut count = 0;
    loop {
        if let Err(error) = add_merchants(api, &mut count).await {
            tracing::debug!("the names of new merchants are stored later: {error:#}");
        }
        sleep(api.timers.poll_interval(MERCHANTS_INTERVAL)).await;
    }
}

async fn add_merchants(api: &Api, count: &mut u32) -> anyhow::Result<()> {
    let (own, mut pages) = (api.client.institution(), api.client.merchants().skip(*count));
    while let Some(page) = pages.next().await? {
        let names: Vec<_> = page
            .value
            .iter()
            .filter(|it| it.account.institution() == own)
            .map(|it| NewName::merchant(it.name))
            .collect();
        api.database.add_names(own, &names).await?;
        *count += u32::try_from(page.value.len())?;
    }
    Ok(())
}
