//! `/v1/policies`: publishes, releases and withdraws the institution's policies, and reads the cluster's too.

use std::sync::Arc;

use axum::Json;
use axum::http::{StatusCode, Uri};
use serde::{Deserialize, Serialize};
use tributary_client::compliance::{
    Canary, ComplianceView, PolicyId, PublishedVersion, Release, SHARE_UNIT, Scope as Bounds,
};
use tributary_client::{AccountName, AssetCode, InstitutionId, OperationError, OutcomeCode, Slot};
use tributary_reports::policy::{Mistakes, compile_for, write_for};
use tributary_reports::times::iso;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::api::Api;
use crate::features::compliance::policies::PolicyOwner;
use crate::problem::catalogue::Code;
use crate::problem::{Mistake, Problem};
use crate::routes::lists::with_cursor;
use crate::server::input::{JsonBody, Nothing, Query, Segment};

const PAGE_VERSIONS: usize = 16;
const FIRST_RELEASE: &str = "the cluster's first release stops relays of release 0.1";

#[inline]
pub fn described() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::new()
        .routes(routes!(publish_policy, list_policies))
        .routes(routes!(list_policy_versions))
        .routes(routes!(list_policy_releases))
        .routes(routes!(release_policy, withdraw_policy))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewPolicyVersion {
    /// Up to 32 ASCII characters without blanks.
    #[schema(value_type = String, example = "limits")]
    name: AccountName,
    /// The policy file, in TOML.
    text: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewPolicyRelease {
    /// For the accounts outside of the canary. Without it, they have none.
    version: Option<u32>,
    canary: Option<PolicyCanary>,
    /// It binds only the accounts in this currency.
    #[schema(value_type = Option<String>)]
    currency: Option<AssetCode>,
    slots: Option<PolicySlots>,
}

/// Another version for a share of the accounts. A larger share has all accounts of a smaller one.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct PolicyCanary {
    version: u32,
    /// 500 is 5 %.
    #[schema(minimum = 1, maximum = 9999)]
    basis_points: u16,
}

/// It binds only the customers in these slots.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct PolicySlots {
    #[schema(value_type = u16)]
    first: Slot,
    #[schema(value_type = u16)]
    last: Slot,
}

#[derive(Serialize, ToSchema)]
struct Policy {
    #[schema(value_type = String)]
    name: AccountName,
    owner: PolicyOwner,
    /// The number of its owner, unless that is the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u32>)]
    institution: Option<InstitutionId>,
    newest_version: u32,
    /// Absent if it is not in force.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    release: Option<PolicyRelease>,
    /// In the reply to a release that may be the cluster's first.
    #[serde(skip_serializing_if = "Option::is_none")]
    warning: Option<&'static str>,
}

/// One without `version` and `canary` is a withdrawal.
#[derive(Serialize, ToSchema)]
struct PolicyRelease {
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    canary: Option<PolicyCanary>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    currency: Option<AssetCode>,
    /// It binds only the accounts of the institution with this number.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u32>)]
    institution: Option<InstitutionId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    slots: Option<PolicySlots>,
    /// In the list of releases.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime)]
    time: Option<String>,
}

#[derive(Serialize, ToSchema)]
struct PolicyVersion {
    version: u32,
    #[schema(format = DateTime)]
    time: String,
    /// Its rules in TOML. The chain keeps neither comments nor layout.
    text: String,
}

#[derive(Serialize, ToSchema)]
struct PolicyList {
    data: Vec<Policy>,
}

#[derive(Serialize, ToSchema)]
struct PolicyReleaseList {
    data: Vec<PolicyRelease>,
}

#[derive(Serialize, ToSchema)]
struct PolicyVersionList {
    data: Vec<PolicyVersion>,
    /// The address of the next page, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Versions {
    /// The default is `institution`.
    #[param(inline, nullable = false)]
    owner: Option<PolicyOwner>,
    /// The version that the page begins with. The default is the newest.
    #[param(maximum = 4294967295_u32, nullable = false)]
    cursor: Option<u32>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Releases {
    /// The default is `institution`.
    #[param(inline, nullable = false)]
    owner: Option<PolicyOwner>,
}

/// Publish the next version of one of your policies
///
/// No account has it before its release. The same rules as in the newest version add none, so it is safe
/// to repeat. The problem for a wrong text has `mistakes`. Scope `compliance`.
#[utoipa::path(post, path = "/v1/policies", tag = "policies", request_body = NewPolicyVersion, responses(
    (status = 201, body = PolicyVersion, description = "It is stored for ever."),
))]
async fn publish_policy(
    caller: Caller,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<(StatusCode, Json<PolicyVersion>), Problem> {
    caller.require(Scope::Compliance)?;
    let (NewPolicyVersion { name, text }, client) = (body.object()?, caller.client());
    let rules = Box::pin(compile_for(&client, &text)).await?.map_err(wrong_text)?;
    let policy = id_of(&caller, name, None);
    let next = client.compliance().next_version(policy, rules).await?;
    let version = next.version;
    caller.log_act("publish a policy", &format!("{name}@{version}")).await?;
    client.compliance().publish(next).await?;
    let stored = client.compliance().version(policy, version).await?;
    let stored = stored.ok_or_else(|| Code::NoAnswer.because("repeat the request"))?;
    Ok((StatusCode::CREATED, Json(shown_version(&caller, &stored).await?)))
}

/// List your policies and the cluster's
///
/// Scope `compliance`.
#[utoipa::path(get, path = "/v1/policies", tag = "policies", responses(
    (status = 200, body = PolicyList, description = "All that have a version."),
))]
async fn list_policies(caller: Caller, _: Query<Nothing>) -> Result<Json<PolicyList>, Problem> {
    let (view, mut data) = (in_force(&caller).await?, Vec::new());
    for (policy, _) in &view.published {
        data.push(shown_policy(&caller, &view, *policy).await?);
    }
    Ok(Json(PolicyList { data }))
}

/// List the versions of a policy
///
/// Newest first. Scope `compliance`.
#[utoipa::path(get, path = "/v1/policies/{name}/versions", tag = "policies", params(("name" = String, Path), Versions), responses(
    (status = 200, body = PolicyVersionList, description = "One page."),
))]
async fn list_policy_versions(
    caller: Caller,
    uri: Uri,
    Segment(name): Segment<AccountName>,
    Query(Versions { owner, cursor }): Query<Versions>,
) -> Result<Json<PolicyVersionList>, Problem> {
    let (policy, client) = (id_of(&caller, name, owner), caller.client());
    let newest = newest_version(&in_force(&caller).await?, policy)?;
    let (mut numbers, mut data) = ((1..=newest.min(cursor.unwrap_or(newest))).rev(), Vec::new());
    for version in numbers.by_ref().take(PAGE_VERSIONS) {
        if let Some(found) = client.compliance().version(policy, version).await? {
            data.push(shown_version(&caller, &found).await?);
        }
    }
    let next = numbers.next().map(|version| with_cursor(&uri, &version.to_string()));
    Ok(Json(PolicyVersionList { data, next }))
}

/// List the releases and withdrawals of a policy
///
/// Newest first. Scope `compliance`.
#[utoipa::path(get, path = "/v1/policies/{name}/releases", tag = "policies", params(("name" = String, Path), Releases), responses(
    (status = 200, body = PolicyReleaseList, description = "All of them."),
))]
async fn list_policy_releases(
    caller: Caller,
    Segment(name): Segment<AccountName>,
    Query(Releases { owner }): Query<Releases>,
) -> Result<Json<PolicyReleaseList>, Problem> {
    let (policy, client, mut data) = (id_of(&caller, name, owner), caller.client(), Vec::new());
    newest_version(&in_force(&caller).await?, policy)?;
    let all = client.compliance().releases(client.genesis().hf_chain(), policy).await?;
    for it in all.into_iter().rev() {
        let shown = shown_release(&caller, it.release).await?;
        data.push(PolicyRelease { time: Some(iso(it.time)), ..shown });
    }
    Ok(Json(PolicyReleaseList { data }))
}

/// Release one of your policies
///
/// It replaces the policy's release before it. The cluster's first release stops relays of release 0.1, so
/// only an operator can make that one. Scope `compliance`.
#[utoipa::path(put, path = "/v1/policies/{name}/release", tag = "policies", params(("name" = String, Path)), request_body = NewPolicyRelease, responses(
    (status = 200, body = Policy, description = "Every chain applies it."),
))]
async fn release_policy(
    caller: Caller,
    Segment(name): Segment<AccountName>,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<Json<Policy>, Problem> {
    let (policy, mut view) = (id_of(&caller, name, None), in_force(&caller).await?);
    let newest = newest_version(&view, policy)?;
    let release = body.object::<NewPolicyRelease>()?.checked(&caller, policy, newest).await?;
    let has_begun = view.releases.len() + view.regulators.len() + view.quotas.len() > 0;
    let versions: Vec<_> = release.versions().map(|it| format!("{name}@{it}")).collect();
    caller.log_act("release a policy", &versions.join(", ")).await?;
    let result = caller.client().compliance().release(release).await;
    caller.api.policies.forget().await;
    result?;
    view.releases = vec![release];
    let warning = (!has_begun).then_some(FIRST_RELEASE);
    Ok(Json(Policy { warning, ..shown_policy(&caller, &view, policy).await? }))
}

/// Withdraw one of your policies from all accounts
///
/// Its versions stay. It is safe to repeat. Scope `compliance`.
#[utoipa::path(delete, path = "/v1/policies/{name}/release", tag = "policies", params(("name" = String, Path)), responses(
    (status = 200, body = Policy, description = "It is not in force."),
))]
async fn withdraw_policy(
    caller: Caller,
    Segment(name): Segment<AccountName>,
    _: Query<Nothing>,
) -> Result<Json<Policy>, Problem> {
    let (policy, mut view) = (id_of(&caller, name, None), in_force(&caller).await?);
    view.releases.clear();
    let shown = shown_policy(&caller, &view, policy).await?;
    caller.log_act("withdraw a policy", name.as_str()).await?;
    match caller.client().compliance().withdraw(policy).await {
        Ok(()) => Ok(Json(shown)),
        // The HF chain has withdrawn it already, but a user chain may still apply it.
        Err(OperationError::Refused { code: OutcomeCode::RegistryConflict, .. }) => {
            let client = caller.client();
            client.admin().wait_until_announced().await.map_err(OperationError::NotAnnounced)?;
            Ok(Json(shown))
        }
        Err(error) => Err(error.into()),
    }
}

impl NewPolicyRelease {
    async fn checked(
        self,
        caller: &Caller,
        policy: PolicyId,
        newest: u32,
    ) -> Result<Release, Problem> {
        let Self { version, canary, currency, slots } = self;
        let canary = canary.map(|it| Canary { version: it.version, share: it.basis_points });
        let slots = slots.map(|it| (it.first, it.last));
        let is_unknown = |version: u32| !(1..=newest).contains(&version);
        let unknown = format!("{} has the versions 1 to {newest}", policy.name);
        let mistakes = [
            (version.is_none() && canary.is_none(), "version", "send `version`, `canary` or both"),
            (version.is_some_and(is_unknown), "version", &unknown),
            (canary.is_some_and(|it| is_unknown(it.version)), "canary.version", &unknown),
            (
                canary.is_some_and(|it| Some(it.version) == version),
                "canary.version",
                "it must differ from `version`",
            ),
            (
                canary.is_some_and(|it| !(1..SHARE_UNIT).contains(&it.share)),
                "canary.basis_points",
                "it must be from 1 to 9999: for all accounts, send `version`",
            ),
            (slots.is_some_and(|it| it.0 > it.1), "slots", "`first` is above `last`"),
        ];
        if let Some((_, field, rule)) = mistakes.into_iter().find(|it| it.0) {
            return Err(Code::InvalidRequest.because(rule).at(field));
        }
        let asset = match currency {
            Some(currency) => Some(caller.asset(currency).await?),
            None => None,
        };
        Ok(Release { policy, scope: Bounds { asset, institution: None, slots }, version, canary })
    }
}

fn wrong_text(Mistakes(all): Mistakes) -> Problem {
    let first = all.first().map(|it| format!("line {}: {}", it.line, it.text));
    let mut problem = Code::InvalidRequest.because(first.unwrap_or_default()).at("text");
    let all = all.into_iter().map(|it| Mistake { line: it.line, text: it.text });
    problem.0.mistakes = Some(all.collect());
    problem
}

fn id_of(caller: &Caller, name: AccountName, owner: Option<PolicyOwner>) -> PolicyId {
    let is_own = owner.unwrap_or_default() == PolicyOwner::Institution;
    PolicyId { owner: is_own.then(|| caller.api.client.institution()), name }
}

/// It checks the scope.
async fn in_force(caller: &Caller) -> Result<ComplianceView, Problem> {
    caller.require(Scope::Compliance)?;
    Ok(caller.client().compliance().in_force().await?)
}

fn newest_version(view: &ComplianceView, policy: PolicyId) -> Result<u32, Problem> {
    let whose = if policy.owner.is_some() { "your institution" } else { "the cluster" };
    let found = view.published.iter().find(|it| it.0 == policy).map(|it| it.1);
    found.ok_or_else(|| Code::NotFound.because(format!("{whose} has no policy {}", policy.name)))
}

async fn shown_policy(
    caller: &Caller,
    view: &ComplianceView,
    policy: PolicyId,
) -> Result<Policy, Problem> {
    let release = match view.releases.iter().find(|it| it.policy == policy) {
        Some(release) => Some(shown_release(caller, *release).await?),
        None => None,
    };
    Ok(Policy {
        name: policy.name,
        owner: PolicyOwner::of(policy),
        institution: policy.owner,
        newest_version: newest_version(view, policy)?,
        release,
        warning: None,
    })
}

async fn shown_release(caller: &Caller, release: Release) -> Result<PolicyRelease, Problem> {
    let Release { scope: Bounds { asset, institution, slots }, version, canary, .. } = release;
    let currency = match asset {
        Some(asset) => Some(caller.currency(asset).await?),
        None => None,
    };
    let canary = canary.map(|it| PolicyCanary { version: it.version, basis_points: it.share });
    let slots = slots.map(|(first, last)| PolicySlots { first, last });
    Ok(PolicyRelease { version, canary, currency, institution, slots, time: None })
}

async fn shown_version(caller: &Caller, it: &PublishedVersion) -> Result<PolicyVersion, Problem> {
    let text = Box::pin(write_for(&caller.client(), &it.table.rules)).await?;
    Ok(PolicyVersion { version: it.table.version, time: iso(it.time), text })
}
