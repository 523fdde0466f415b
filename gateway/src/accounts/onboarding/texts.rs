//! An account's texts, as requests send them and replies show them.

use serde::Serialize;
use tributary_client::{AccountClass, AccountId};
use tributary_database::names::{self, Change, Profile};
use tributary_database::texts::{Description, Metadata};
use utoipa::ToSchema;

use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::problem::Problem;
use crate::problem::catalogue::Code;

/// What the institution's database has about an account. No block has these texts.
#[derive(Debug, Clone, Default, Serialize, ToSchema)]
pub struct AccountTexts {
    /// The name as the account was opened with it, such as a UUID.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name_text: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub display_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    pub metadata: Option<Metadata>,
    /// Of a merchant: whether it may see its customers' names and metadata.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sees_customers: Option<bool>,
    /// `true` if these fields are absent because the database is down.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub texts_missing: Option<bool>,
}

impl AccountTexts {
    /// `None` stands for a database that is down.
    pub(crate) fn of(account: AccountId, profile: Option<&Profile>) -> Self {
        let Some(profile) = profile else {
            return Self { texts_missing: Some(true), ..Self::default() };
        };
        Self {
            name_text: profile.name_as_sent().map(str::to_owned),
            display_name: profile.display_name.clone(),
            description: profile.description.as_ref().map(|it| it.as_str().to_owned()),
            metadata: profile.metadata.clone(),
            sees_customers: (account.class() == AccountClass::Hf).then_some(profile.sees_customers),
            texts_missing: None,
        }
    }

    /// A key that may not read gets back only what it has sent.
    pub(super) fn after_change(
        caller: &Caller,
        account: AccountId,
        stored: &Profile,
        sent: &Change,
    ) -> Self {
        let all = Self::of(account, Some(stored));
        if caller.require(Scope::Read).is_ok() {
            return all;
        }
        Self {
            display_name: all
                .display_name
                .filter(|_| sent.display_name.as_ref() == Some(&stored.display_name)),
            description: all
                .description
                .filter(|_| sent.description.as_ref() == Some(&stored.description)),
            metadata: all.metadata.filter(|_| sent.metadata == stored.metadata),
            sees_customers: sent.sees_customers,
            ..Self::default()
        }
    }
}

/// An empty text removes its field.
pub(crate) fn change_of(
    display_name: Option<String>,
    description: Option<String>,
    metadata: Option<Metadata>,
) -> Result<Change, Problem> {
    Ok(Change {
        display_name: field("display_name", display_name, |it| names::display_name(&it))?,
        description: field("description", description, Description::try_from)?,
        metadata,
        sees_customers: None,
    })
}

fn field<T>(
    name: &str,
    sent: Option<String>,
    parse: fn(String) -> Result<T, String>,
) -> Result<Option<Option<T>>, Problem> {
    let parsed = sent.map(|text| (!text.is_empty()).then(|| parse(text)).transpose());
    parsed.transpose().map_err(|rule| Code::InvalidRequest.because(rule).at(name))
}
