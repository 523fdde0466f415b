//! The level, tags, totals and restrictions of a customer.

use std::sync::Arc;

use axum::Json;
use serde::{Deserialize, Serialize};
use tributary_client::compliance::{AccountCompliance, ProfileChange, TAGS_MAX, Totals};
use tributary_client::{AccountId, AccountName, Amount, DocumentFingerprint};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::{Account, in_path, no_such_account};
use crate::api::Api;
use crate::features::compliance::policies::AppliedPolicy;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::{JsonBody, Nothing, Query, Segment};

#[inline]
pub fn described() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::new()
        .routes(routes!(get_customer_compliance))
        .routes(routes!(set_level))
        .routes(routes!(change_tags))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewLevel {
    /// Your policies give the numbers their meaning. An account begins with 0.
    #[schema(maximum = 255, example = 2)]
    level: u8,
    /// The SHA-256 hash of the evidence. Without it, the earlier one stays.
    #[schema(value_type = Option<String>, pattern = "^[0-9a-fA-F]{64}$")]
    evidence: Option<DocumentFingerprint>,
}

/// Tags that it does not name stay. A tag has up to 32 ASCII characters without blanks.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct TagChange {
    #[serde(default)]
    #[schema(value_type = Vec<String>, max_items = 8)]
    add: Vec<AccountName>,
    #[serde(default)]
    #[schema(value_type = Vec<String>, max_items = 8)]
    remove: Vec<AccountName>,
    /// The SHA-256 hash of the evidence. Without it, the earlier one stays.
    #[schema(value_type = Option<String>, pattern = "^[0-9a-fA-F]{64}$")]
    evidence: Option<DocumentFingerprint>,
}

#[derive(Serialize, ToSchema)]
struct CustomerCompliance {
    #[schema(value_type = String)]
    id: AccountId,
    level: u8,
    #[schema(value_type = Vec<String>)]
    tags: Vec<AccountName>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    evidence: Option<DocumentFingerprint>,
    /// Absent until a rule has needed them.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    totals: Option<CustomerTotals>,
    /// By an order, it can neither pay nor be paid.
    is_blocked: bool,
    /// By orders, it can pay only what it has above this.
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    blocked_amount: Amount,
    /// The versions that it has now.
    policies: Vec<AppliedPolicy>,
}

/// What counts towards its limits. Days and months are those of UTC.
/// From protocol version 9, the paid totals include the fees of your own policies.
#[derive(Serialize, ToSchema)]
struct CustomerTotals {
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    paid_today: Amount,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    paid_this_month: Amount,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    received_today: Amount,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    received_this_month: Amount,
}

#[derive(IntoParams)]
#[into_params(parameter_in = Path)]
#[expect(dead_code, reason = "it only describes the path")]
struct OfCustomer {
    /// A name or an id.
    #[param(example = "c1")]
    customer: String,
}

type Reply = Result<Json<CustomerCompliance>, Problem>;

/// Read a customer's level, tags, totals and restrictions
///
/// Scope `compliance`.
#[utoipa::path(get, path = "/v1/customers/{customer}/compliance", tag = "policies", params(OfCustomer), responses(
    (status = 200, body = CustomerCompliance, description = "As its chain has them now."),
))]
async fn get_customer_compliance(
    caller: Caller,
    Segment(customer): Segment<Account>,
    _: Query<Nothing>,
) -> Reply {
    caller.require(Scope::Compliance)?;
    read(&caller, caller.customer(customer).await.map_err(in_path)?).await
}

/// Set a customer's level of identification
///
/// Scope `compliance`.
#[utoipa::path(put, path = "/v1/customers/{customer}/level", tag = "policies", params(OfCustomer), request_body = NewLevel, responses(
    (status = 200, body = CustomerCompliance, description = "It holds from the next payment on."),
))]
async fn set_level(
    caller: Caller,
    Segment(customer): Segment<Account>,
    _: Query<Nothing>,
    body: JsonBody,
) -> Reply {
    caller.require(Scope::Compliance)?;
    let NewLevel { level, evidence } = body.object()?;
    let account = own_customer(&caller, customer).await?;
    let (add_tags, remove_tags) = Default::default();
    let change = ProfileChange { account, level: Some(level), add_tags, remove_tags, evidence };
    apply(&caller, &format!("set level {level}"), change).await
}

/// Add and remove a customer's tags
///
/// An account has at most 8. Scope `compliance`.
#[utoipa::path(post, path = "/v1/customers/{customer}/tags", tag = "policies", params(OfCustomer), request_body = TagChange, responses(
    (status = 200, body = CustomerCompliance, description = "They hold from the next payment on."),
))]
async fn change_tags(
    caller: Caller,
    Segment(customer): Segment<Account>,
    _: Query<Nothing>,
    body: JsonBody,
) -> Reply {
    caller.require(Scope::Compliance)?;
    let TagChange { add, remove, evidence } = body.object()?;
    let wrong = |field, rule: String| Err(Code::InvalidRequest.because(rule).at(field));
    if add.len().max(remove.len()) > TAGS_MAX {
        let field = if add.len() > TAGS_MAX { "add" } else { "remove" };
        return wrong(field, format!("an account has at most {TAGS_MAX} tags"));
    } else if let Some(tag) = remove.iter().find(|tag| add.contains(tag)) {
        return wrong("remove", format!("{tag} is also in `add`"));
    } else if add.is_empty() && remove.is_empty() {
        return wrong("add", "name a tag in `add` or `remove`".to_owned());
    }
    let account = own_customer(&caller, customer).await?;
    let change =
        ProfileChange { account, level: None, add_tags: add, remove_tags: remove, evidence };
    apply(&caller, "change tags", change).await
}

async fn own_customer(caller: &Caller, customer: Account) -> Result<AccountId, Problem> {
    let (id, client) = (caller.customer(customer).await.map_err(in_path)?, caller.client());
    if id.institution() != client.institution() {
        return Err(Code::Forbidden.because("the account belongs to another institution"));
    }
    client.account(id).await?.map(|_| id).ok_or_else(no_such_account)
}

async fn apply(caller: &Caller, act: &str, change: ProfileChange) -> Reply {
    let account = change.account;
    caller.log_act(act, &account.to_string()).await?;
    caller.client().compliance().change_profile(change).await?;
    read(caller, account).await
}

async fn read(caller: &Caller, id: AccountId) -> Reply {
    let found = caller.client().compliance().account(id).await?.ok_or_else(no_such_account)?;
    let AccountCompliance { profile, totals, restriction, policies } = found;
    let totals = totals.map(|it| {
        let Totals { paid_today, paid_this_month, received_today, received_this_month } = it;
        CustomerTotals { paid_today, paid_this_month, received_today, received_this_month }
    });
    Ok(Json(CustomerCompliance {
        id,
        level: profile.level,
        tags: profile.tags,
        evidence: profile.evidence,
        totals,
        is_blocked: restriction.is_blocked,
        blocked_amount: restriction.amount,
        policies: policies.into_iter().map(AppliedPolicy::from).collect(),
    }))
}
