//! A page of the institution's customers.

use serde::Serialize;
use tributary_client::{AccountId, AccountName, AccountStatus, AssetCode, AssetId, Balance};
use tributary_database::names::Filter;
use tributary_reports::Blocked;
use tributary_reports::customers::{self, CustomerCursor, ListError};
use utoipa::ToSchema;

use super::Blocks;
use super::texts::AccountTexts;
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::Text;

#[derive(Serialize, ToSchema)]
pub struct CustomerList {
    pub data: Vec<ListedCustomer>,
    /// Leads to the next page, which can be empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// `true` if names and texts are absent because the database is down.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub texts_missing: Option<bool>,
}

#[derive(Serialize, ToSchema)]
pub struct ListedCustomer {
    #[schema(value_type = String)]
    pub id: AccountId,
    /// Absent if it is erased, or the account was opened without this database.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub name: Option<AccountName>,
    #[serde(skip)]
    pub asset: AssetId,
    #[schema(value_type = String)]
    pub currency: AssetCode,
    /// `open`, `frozen` or `closed`.
    #[schema(value_type = String)]
    pub status: AccountStatus,
    #[serde(skip)]
    pub blocked: Blocked,
    #[serde(flatten)]
    #[schema(inline)]
    pub blocks: Blocks,
    /// In minor units, with what is held.
    #[schema(value_type = String)]
    pub balance: Balance,
    #[serde(flatten)]
    #[schema(inline)]
    pub texts: AccountTexts,
}

/// The result's `next` is the cursor of the next page.
pub async fn list_customers(
    caller: &Caller,
    search: Option<&str>,
    cursor: Option<&str>,
    limit: usize,
) -> Result<CustomerList, Problem> {
    filtered_customers(caller, &filter_of(search.map(str::to_owned), None)?, cursor, limit).await
}

pub(crate) fn filter_of(search: Option<String>, metadata: Option<&str>) -> Result<Filter, Problem> {
    let text = search.map(Text::try_from).transpose();
    let text = text.map_err(|rule| Code::InvalidRequest.because(rule).at("search"))?;
    let no_pair = || Code::InvalidRequest.because("write it as KEY:VALUE").at("metadata");
    let pair = metadata.map(|it| it.split_once(':').ok_or_else(no_pair)).transpose()?;
    let metadata = pair.map(|(key, value)| (key.to_owned(), value.to_owned()));
    Ok(Filter { text: text.map(|it| it.0), metadata, has_display_name: false })
}

pub(crate) async fn filtered_customers(
    caller: &Caller,
    filter: &Filter,
    cursor: Option<&str>,
    limit: usize,
) -> Result<CustomerList, Problem> {
    caller.require(Scope::Read)?;
    let cursor = cursor.map(str::parse::<CustomerCursor>).transpose();
    let cursor = cursor.map_err(|rule| Code::InvalidRequest.because(rule).at("cursor"))?;
    let page =
        customers::page(&caller.client(), &caller.api.name_book, filter, cursor, limit).await;
    let page = page.map_err(|error| match error {
        ListError::Cluster(error) => Problem::from(error),
        ListError::Database(error) => Problem::from(error),
        ListError::OtherCursor => Code::InvalidRequest.because(error).at("cursor"),
    })?;
    let mut data = Vec::new();
    let ids: Vec<_> = page.customers.iter().map(|it| it.0.account).collect();
    let all_blocked = Blocked::read_all(&caller.client(), &ids).await?;
    for ((account, profile), blocked) in page.customers.iter().zip(all_blocked) {
        data.push(ListedCustomer {
            id: account.account,
            name: profile.name,
            asset: account.asset,
            currency: caller.currency(account.asset).await?,
            status: blocked.status(account.status),
            blocked,
            blocks: Blocks::of(caller, blocked),
            balance: account.balance,
            texts: AccountTexts::of(
                account.account,
                page.texts_missing.is_none().then_some(profile),
            ),
        });
    }
    Ok(CustomerList {
        data,
        next: page.next.map(|it| it.to_string()),
        texts_missing: page.texts_missing.map(|_| true),
    })
}
