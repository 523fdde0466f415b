//! What the API and the pages do alike with customers and merchants: open, describe, freeze, erase.

mod blocks;
mod list;
mod texts;

use axum::Json;
use axum::http::StatusCode;
use serde::Serialize;
use tokio::time::timeout;
use tributary_client::{
    AccountClass, AccountId, AccountName, AccountStatus, AssetCode, OutcomeCode,
};
use tributary_database::names::{Change, NewName, Profile, ProfileKey, name_of_text};
use tributary_reports::{Blocked, ISSUER};
use utoipa::ToSchema;

pub use self::blocks::Blocks;
pub(crate) use self::blocks::CreditLine;
pub use self::list::{CustomerList, ListedCustomer, list_customers};
pub(crate) use self::list::{filter_of, filtered_customers};
pub use self::texts::AccountTexts;
pub(crate) use self::texts::change_of;
use crate::access::api_keys::Scope;
use crate::access::caller::{Caller, not_its_merchant};
use crate::accounts::party_names::DATABASE_WAIT_MAX;
use crate::accounts::{Account, in_path, no_such_account};
use crate::problem::Problem;
use crate::problem::catalogue::Code;

#[derive(Serialize, ToSchema)]
pub(crate) struct Opened {
    #[schema(value_type = String)]
    id: AccountId,
    /// The account's name. For other text than a plain name, it is `n-` and a hash.
    #[schema(value_type = String)]
    name: AccountName,
    #[schema(value_type = String)]
    currency: AssetCode,
    /// `open`, or `frozen` for an account that existed or has a hit of live screening.
    #[schema(value_type = String)]
    status: AccountStatus,
    #[serde(flatten)]
    #[schema(inline)]
    blocks: Blocks,
    #[serde(flatten)]
    #[schema(inline)]
    texts: AccountTexts,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct StatusOfAccount {
    #[schema(value_type = String)]
    id: AccountId,
    /// `open`, `frozen` or `closed`.
    #[schema(value_type = String)]
    status: AccountStatus,
    #[serde(flatten)]
    #[schema(inline)]
    blocks: Blocks,
}

/// The name and texts of a request that opens an account.
pub(crate) struct Opening {
    pub new: NewName,
    texts: Change,
}

impl Opening {
    /// With texts or live screening, no account is opened while the database is down.
    pub async fn check(
        caller: &Caller,
        class: AccountClass,
        name: &str,
        texts: Change,
    ) -> Result<Self, Problem> {
        let wrong = |rule: String| Code::InvalidRequest.because(rule).at("name");
        let (name, display_name) = name_of_text(name).map_err(wrong)?;
        // The command line could not name such an account.
        if name.as_str() == ISSUER {
            return Err(wrong(format!("{ISSUER:?} is reserved")));
        }
        let texts = Change {
            display_name: texts.display_name.filter(Option::is_some),
            description: texts.description.filter(Option::is_some),
            metadata: texts.metadata.filter(|it| !it.is_empty()),
            sees_customers: None,
        };
        if texts != Change::default() || caller.api.has_lists() {
            caller.api.database.check().await?;
        }
        Ok(Self {
            new: NewName { is_merchant: class == AccountClass::Hf, name, display_name },
            texts,
        })
    }

    /// The ledger takes the opening of an account that exists as done, also if that is closed.
    pub async fn finish(
        self,
        caller: &Caller,
        id: AccountId,
        currency: AssetCode,
        mut status: AccountStatus,
    ) -> Result<(StatusCode, Json<Opened>), Problem> {
        let name = self.new.name;
        if status == AccountStatus::Closed {
            let detail = format!("{name} is closed, and a closed account stays closed");
            let problem = Problem::new(OutcomeCode::StatusConflict, detail);
            return Err(problem.and("choose another name").at("name"));
        }
        let mut texts = AccountTexts::default();
        let has_texts = self.texts != Change::default();
        if !has_texts {
            remember(caller, &self.new).await;
        }
        if has_texts || caller.api.has_lists() {
            let stored = caller
                .api
                .database
                .open_profile(ProfileKey::of(id), &self.new, self.texts.clone())
                .await?;
            if has_texts {
                texts = AccountTexts::after_change(caller, id, &stored, &self.texts);
            }
            status = Box::pin(caller.screen_account(id, stored)).await?.unwrap_or(status);
        }
        texts.name_text = Some(self.new.display_name.unwrap_or_else(|| name.to_string()));
        let blocked = Blocked::read(&caller.client(), id).await?;
        let (status, blocks) = (blocked.status(status), Blocks::of(caller, blocked));
        Ok((StatusCode::CREATED, Json(Opened { id, name, currency, status, blocks, texts })))
    }
}

/// If the database is down or busy, the name waits in a file.
async fn remember(caller: &Caller, new: &NewName) {
    let (api, names) = (&caller.api, vec![new.clone()]);
    if let Ok(_permit) = api.names.direct_writes.try_acquire() {
        match timeout(DATABASE_WAIT_MAX, api.database.add_names(api.client.institution(), &names))
            .await
        {
            Ok(Ok(())) => return,
            failed => tracing::debug!("a new name waits in a file: {failed:?}"),
        }
    }
    if let Err(error) = api.name_book.remember_later(names).await {
        tracing::warn!("a new account will be shown by its id: {error:#}");
    }
}

/// Of a customer or merchant.
pub async fn texts_of(caller: &Caller, account: AccountId) -> Result<AccountTexts, Problem> {
    if caller.only_merchant()?.is_some_and(|own| own != account) {
        return Err(not_its_merchant());
    }
    Ok(AccountTexts::of(account, profile_of(caller, account).await.as_ref()))
}

/// `None` while the database is down.
pub(crate) async fn profile_of(caller: &Caller, account: AccountId) -> Option<Profile> {
    Some(caller.api.profiles(&[account]).await.ok()?.get(account).cloned().unwrap_or_default())
}

pub async fn set_status(
    caller: &Caller,
    account: AccountId,
    status: AccountStatus,
) -> Result<(), Problem> {
    caller.require(Scope::Accounts)?;
    caller.apply_status(account, status).await
}

pub(crate) async fn change_status(
    caller: &Caller,
    class: AccountClass,
    account: Account,
    status: AccountStatus,
) -> Result<Json<StatusOfAccount>, Problem> {
    let id = own_account(caller, class, account).await?;
    set_status(caller, id, status).await?;
    let blocked = Blocked::read(&caller.client(), id).await?;
    let (status, blocks) = (blocked.status(status), Blocks::of(caller, blocked));
    Ok(Json(StatusOfAccount { id, status, blocks }))
}

pub(crate) async fn change_texts(
    caller: &Caller,
    class: AccountClass,
    account: Account,
    change: Change,
) -> Result<Json<AccountTexts>, Problem> {
    if change.sees_customers.is_some() {
        caller.require(Scope::Admin)?;
    }
    let id = own_account(caller, class, account).await?;
    if change.display_name == Some(None) {
        caller.api.database.check_erasure(id).await??;
    }
    if let Some(sees) = change.sees_customers {
        caller.log_act(&format!("set sees_customers to {sees}"), &id.to_string()).await?;
    }
    let stored = caller.api.name_book.change(id, account.name(), change.clone()).await;
    let stored = stored.map_err(|error| failure(error, id, "update", " --display-name ''"))?;
    if change.display_name.is_some() {
        Box::pin(caller.screen_account(id, stored.clone())).await?;
    }
    Ok(Json(AccountTexts::after_change(caller, id, &stored, &change)))
}

/// Erases an account's texts. Of a customer also the name, and the texts of its payments.
pub async fn erase(caller: &Caller, account: AccountId) -> Result<(), Problem> {
    caller.require(Scope::Admin)?;
    own_account(caller, account.class(), Account::Id(account)).await?;
    caller.api.database.check_erasure(account).await??;
    if account.class() == AccountClass::User {
        caller.api.erase_texts_of_customer(account).await?;
    }
    caller.api.name_book.erase(account).await.map_err(|error| failure(error, account, "erase", ""))
}

/// An account that a path names, that exists, and that the caller may change.
pub(crate) async fn own_account(
    caller: &Caller,
    class: AccountClass,
    account: Account,
) -> Result<AccountId, Problem> {
    caller.require(Scope::Accounts)?;
    let (id, client) = (caller.account_of(class, account).await.map_err(in_path)?, caller.client());
    if id.institution() != client.institution() {
        return Err(Code::Forbidden.because("the account belongs to another institution"));
    }
    let exists = match (account, class) {
        (Account::Name(_), _) => true,
        (_, AccountClass::Hf) => client.payable_merchant(id).await?.is_some(),
        _ => client.account(id).await?.is_some(),
    };
    exists.then_some(id).ok_or_else(no_such_account)
}

/// A gateway may lack the right to write the old files. The command line then ends the erasure.
fn failure(error: anyhow::Error, account: AccountId, verb: &str, options: &str) -> Problem {
    error.downcast::<tributary_database::Error>().map(Problem::from).unwrap_or_else(|error| {
        tracing::error!("the erasure of {account} is incomplete: {error:#}");
        let noun = if account.class() == AccountClass::Hf { "merchants" } else { "accounts" };
        let advice =
            format!("run `tributary {noun} {verb} {account}{options}` on the gateway's machine");
        Code::Unavailable.because(error).and(advice)
    })
}
