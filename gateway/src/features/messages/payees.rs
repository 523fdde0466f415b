//! Answers other institutions' checks of payees, and shows the answers to the own checks.
//!
//! A check must not list customers. So a wrong name, a missing name and a missing account get the same answer after
//! the same reads, only a match tells an account, and each institution has a limit of misses.

use serde::Serialize;
use tributary_client::messages::{Message, PayeeCheck, PayeeQuestion, Reply};
use tributary_client::{
    AccountClass, AccountId, AccountStatus, AskError, AssetCode, AssetId, Client, ResolveError,
    wall_clock,
};
use tributary_database::names::{ProfileKey, name_of_text};
use tributary_reports::payees::{Likeness, compare_names};
use utoipa::ToSchema;

use crate::api::Api;
use crate::features::messages::{refusal, reply};
use crate::problem::Problem;

const QUESTION_BYTES_MAX: usize = 8 << 10;

#[derive(Debug, Clone, Serialize, ToSchema)]
#[schema(as = PayeeCheck)]
pub struct ShownPayeeCheck {
    /// `no_match` also stands for an account that is closed or does not exist.
    #[schema(pattern = "^(match|close_match|no_match|not_possible)$")]
    result: &'static str,
    /// After a match.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    account: Option<AccountId>,
    /// After a match: whether the payee's institution approves each payment first. A payment with `to` asks it.
    #[serde(skip_serializing_if = "Option::is_none")]
    needs_approval: Option<bool>,
    /// After a match, if the payee's institution tells it: the account's. A quote takes it as `receive_currency`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    currency: Option<AssetCode>,
    /// After a close match: the name that the payee's institution has.
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    /// Why the check is not possible.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
}

impl From<PayeeCheck> for ShownPayeeCheck {
    fn from(check: PayeeCheck) -> Self {
        let (account, needs_approval, currency, name, reason) = Default::default();
        let bare = Self { result: check.result(), account, needs_approval, currency, name, reason };
        match check {
            PayeeCheck::Match { account, needs_approval, currency } => Self {
                account: Some(account),
                needs_approval: Some(needs_approval),
                currency,
                ..bare
            },
            PayeeCheck::CloseMatch { name } => Self { name: Some(name), ..bare },
            PayeeCheck::NoMatch => bare,
            PayeeCheck::NotPossible { reason } => Self { reason: Some(reason), ..bare },
        }
    }
}

pub async fn answer(api: &Api, message: &Message) -> Result<Reply, Problem> {
    let (settings, now) = (api.payee_checks.unwrap_or_default(), wall_clock());
    let body = Some(&message.body).filter(|it| it.len() <= QUESTION_BYTES_MAX);
    let Some(question) = body.and_then(|it| serde_json::from_slice(it).ok()) else {
        return Ok(refusal("a check is a short JSON object with `account` and `name`"));
    };
    let check =
        if api.database.payee_misses(message.from, now).await? < settings.misses_per_hour_max {
            let screens = api.iso20022.is_some() && api.screens();
            compare(api, &question, settings.needs_approval || screens).await?
        } else {
            let reason = "too many checks of this institution have found no match in this hour";
            PayeeCheck::NotPossible { reason: reason.to_owned() }
        };
    if matches!(check, PayeeCheck::NoMatch | PayeeCheck::CloseMatch { .. }) {
        api.database.count_payee_miss(message.from, now).await?;
    }
    metrics::counter!("tributary_gateway_payee_checks_total", "result" => check.result())
        .increment(1);
    Ok(reply(serde_json::to_vec(&check).expect("no map has other keys than text")))
}

/// A merchant comes before a customer with the same two names, so that a new customer cannot get its payments.
async fn compare(
    api: &Api,
    question: &PayeeQuestion,
    needs_approval: bool,
) -> Result<PayeeCheck, Problem> {
    let Ok((account, _)) = name_of_text(&question.account) else {
        return Ok(PayeeCheck::NoMatch);
    };
    let keys = [AccountClass::Hf, AccountClass::User]
        .map(|class| ProfileKey::named(class, api.client.institution(), &account).as_id());
    let (profiles, mut best) = (api.name_book.of_accounts(&keys).await?, PayeeCheck::NoMatch);
    for key in keys {
        let Some(known) = profiles.get(key).and_then(|it| it.display_name.as_ref()) else {
            continue;
        };
        let likeness = compare_names(&question.name, known, !key.is_user());
        let found = match likeness {
            Likeness::Different => continue,
            _ if key.is_user() => api.client.resolve_user(&account).await,
            _ => api.client.resolve_merchant(&account).await,
        };
        let account = match found {
            Ok(account) => account,
            Err(ResolveError::Ask(error)) => return Err(error.into()),
            // A name from an old file has a profile of each type.
            Err(_) => continue,
        };
        match (likeness, asset_unless_closed(&api.client, account).await?) {
            (Likeness::Same, Some(asset)) => {
                let currency = api.client.find_asset_by_id(asset).await?.map(|it| it.code);
                return Ok(PayeeCheck::Match { account, needs_approval, currency });
            }
            // A customer must not get the payments of a closed merchant either.
            (Likeness::Same, None) => break,
            (_, Some(_)) if best == PayeeCheck::NoMatch => {
                best = PayeeCheck::CloseMatch { name: known.clone() }
            }
            _ => {}
        }
    }
    Ok(best)
}

/// A frozen account counts as open, because a check must not reveal a freeze.
pub async fn asset_unless_closed(
    client: &Client,
    account: AccountId,
) -> Result<Option<AssetId>, AskError> {
    let found = match account.is_user() {
        true => client.account(account).await?.map(|it| (it.value.asset, it.value.status)),
        false => client.payable_merchant(account).await?.map(|it| (it.asset, it.status)),
    };
    Ok(found.filter(|it| it.1 != AccountStatus::Closed).map(|it| it.0))
}
