//! `GET /v1/idempotency-keys`: the first request with a key.

use axum::Json;
use serde::{Deserialize, Serialize};
use tributary_client::{AccountClass, AccountId, AssetId, PaymentId};
use tributary_reports::outcome::if_known;
use tributary_reports::times::iso;
use utoipa::{IntoParams, ToSchema};

use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::Account;
use crate::accounts::parties::{AccountType, Kind, Party, Side};
use crate::payments::payment::{Status, url_of};
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::{Parsed, Query, Text};

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct KeyQuery {
    #[param(value_type = String, min_length = 1, max_length = 255)]
    key: Text,
    /// As in the request; for a refund, `payout`. Without it, the accounts given decide.
    #[param(inline, nullable = false)]
    kind: Option<Kind>,
    /// A name or an id. An `issue` needs none.
    #[param(value_type = Option<String>, nullable = false)]
    payer: Option<Parsed<Account>>,
    #[param(inline, nullable = false)]
    payer_type: Option<AccountType>,
    /// A name or an id. A customer's key holds for all payees, so it needs none. Nor does a `redeem`.
    #[param(value_type = Option<String>, nullable = false)]
    payee: Option<Parsed<Account>>,
    #[param(inline, nullable = false)]
    payee_type: Option<AccountType>,
}

/// The first request with a key.
#[derive(Serialize, ToSchema)]
pub struct KeyUse {
    #[schema(value_type = String, format = "uuid")]
    id: PaymentId,
    status: Status,
    code: &'static str,
    #[schema(value_type = String)]
    payer: AccountId,
    payer_type: AccountType,
    /// From then on, the key may make a new payment.
    #[schema(format = DateTime)]
    kept_until: String,
    /// Of the payment, whose content may differ from that of a later request.
    url: String,
}

/// Find the first request with an idempotency key
///
/// Name the accounts as that request did. For a transaction or reversal, name its `account` as both
/// payer and payee. Scope `read`. Without it, repeat the request itself.
#[utoipa::path(get, path = "/v1/idempotency-keys", tag = "payments", params(KeyQuery), responses(
    (status = 200, body = KeyUse, description = "The chain keeps the key."),
))]
pub async fn get_idempotency_key(
    caller: Caller,
    Query(query): Query<KeyQuery>,
) -> Result<Json<KeyUse>, Problem> {
    caller.require(Scope::Read)?;
    let key = query.key.to_key();
    let (payer, payee) = Box::pin(query.accounts(&caller)).await?;
    let payer_type = AccountType::of(payer);
    let kept = caller.client().kept_key(key, payer, payee).await?.ok_or_else(|| {
        let payer = payer_type.as_str();
        Code::NotSeen.because(format!(
            "no request of this {payer} with this key has executed in the last 24 hours"
        ))
    })?;
    // If a merchant pays an exchange, the leg with this id is paid by a dealer.
    let first = match payer.is_merchant() && payee.is_user() {
        true => if_known(caller.client().payment_at(payee, kept.id).await)?.flatten(),
        false => None,
    };
    Ok(Json(KeyUse {
        id: kept.id,
        status: kept.code.into(),
        code: kept.code.as_str(),
        payer,
        payer_type,
        kept_until: iso(kept.until),
        url: match payer == payee {
            // Another than a transaction's `account` can pay the leg with its id.
            true => format!("/v1/payments/{}", kept.id),
            false => url_of(kept.id, first.map_or(payer, |it| it.0.debit)),
        },
    }))
}

impl KeyQuery {
    /// The payer and the payee that identify the key.
    async fn accounts(self, caller: &Caller) -> Result<(AccountId, AccountId), Problem> {
        let party = |side, given: Option<Parsed<Account>>, sent_type| Party {
            side,
            account: given.map(|it| it.0),
            sent_type,
        };
        let payer = party(Side::Payer, self.payer, self.payer_type);
        let payee = party(Side::Payee, self.payee, self.payee_type);
        let is_issue = self.kind.map_or(payee.account.is_some(), |kind| kind == Kind::Issue);
        if payer.account.is_none() && is_issue {
            let payee = find(caller, payee, Kind::Issue).await?;
            return Ok((issuer_of(caller, payee, Side::Payee).await?, payee));
        }
        // In a transfer both types are free, and a name is by default a customer's.
        let kind = self.kind.unwrap_or(Kind::Transfer);
        let payer = find(caller, payer, kind).await?;
        let is_customer = payer.class() == AccountClass::User;
        if payee.account.is_none() && (is_customer || self.kind.is_none_or(|it| it == Kind::Redeem))
        {
            return Ok((payer, issuer_of(caller, payer, Side::Payer).await?));
        }
        let found = match find(caller, payee, kind).await {
            // Either account of that name leads to the same key.
            Err(problem)
                if problem.is(Code::UnknownAccount) && is_customer && self.kind.is_none() =>
            {
                find(caller, payee, Kind::Payment).await.map_err(|_| problem)
            }
            found => found,
        };
        Ok((payer, found?))
    }
}

/// An id is taken as it is, also that of an issuer.
async fn find(caller: &Caller, party: Party, kind: Kind) -> Result<AccountId, Problem> {
    if let Some(Account::Id(id)) = party.account {
        return AccountType::of(id).check(party.sent_type, party.side.type_field()).map(|()| id);
    }
    let missing = || Code::InvalidRequest.because("the field is missing").at(party.side.field());
    party.find(caller, kind).await?.ok_or_else(missing)
}

async fn issuer_of(caller: &Caller, account: AccountId, side: Side) -> Result<AccountId, Problem> {
    let asset = asset_of(caller, account, side.field()).await?;
    Ok(caller.client().issuer_of(account, asset))
}

pub(super) async fn asset_of(
    caller: &Caller,
    account: AccountId,
    field: &str,
) -> Result<AssetId, Problem> {
    let client = caller.client();
    let asset = match account.class() {
        AccountClass::Hf => client.payable_merchant(account).await?.map(|it| it.asset),
        _ => client.account(account).await?.map(|it| it.value.asset),
    };
    asset.ok_or_else(|| Code::UnknownAccount.because("there is no such account").at(field))
}
