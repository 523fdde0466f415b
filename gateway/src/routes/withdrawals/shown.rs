//! A withdrawal as replies show it, with the texts of its first `redeem`.

use axum::Json;
use serde::Serialize;
use tributary_client::{AccountId, Amount, AssetCode, PaymentId};
use tributary_database::texts::{Description, Metadata};
use tributary_reports::times::iso;
use utoipa::ToSchema;

use crate::access::caller::Caller;
use crate::accounts::parties::AccountType;
use crate::payments::money;
use crate::problem::Problem;

#[derive(Serialize, ToSchema)]
pub struct Withdrawal {
    id: String,
    /// `requested`, `sent` or `returned`.
    state: &'static str,
    /// A restore of the cluster has lost its `redeem` or its return.
    is_lost: bool,
    /// It was requested with another or a lost database, so it may have been sent without a mark here.
    is_recovered: bool,
    /// Its return has begun and is not booked. You owe the account this money: repeat the return.
    is_owed: bool,
    /// The code with which the ledger has refused the last attempt at its return.
    return_refusal: Option<&'static str>,
    /// The code with which the ledger has refused the last attempt to book its lost `redeem` again.
    rebooking_refusal: Option<&'static str>,
    #[schema(value_type = String)]
    account: AccountId,
    account_type: AccountType,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    amount: Amount,
    #[schema(value_type = String)]
    currency: AssetCode,
    reference: String,
    reference_text: Option<String>,
    #[schema(value_type = Option<String>)]
    description: Option<Description>,
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    metadata: Option<Metadata>,
    texts_erased: bool,
    /// The texts cannot be read just now.
    texts_missing: bool,
    /// The committed `redeem`.
    #[schema(value_type = Option<String>, format = "uuid")]
    payment: Option<PaymentId>,
    /// The committed `issue` that gave the money back.
    #[schema(value_type = Option<String>, format = "uuid")]
    return_payment: Option<PaymentId>,
    bank_reference: Option<String>,
    #[schema(format = DateTime)]
    requested_at: String,
    #[schema(format = DateTime)]
    sent_at: Option<String>,
    #[schema(format = DateTime)]
    returned_at: Option<String>,
    #[schema(format = DateTime)]
    returnable_until: String,
    /// In the reply to a step: an earlier request had made it.
    replayed: bool,
}

pub async fn show_one(
    caller: &Caller,
    one: money::Withdrawal,
) -> Result<Json<Withdrawal>, Problem> {
    Ok(Json(show(caller, vec![one]).await?.remove(0)))
}

pub async fn show(
    caller: &Caller,
    all: Vec<money::Withdrawal>,
) -> Result<Vec<Withdrawal>, Problem> {
    let redeems: Vec<_> = all.iter().map(|it| it.first_payment).collect();
    let mut shown = Vec::new();
    for (it, texts) in all.into_iter().zip(caller.texts(&redeems).await) {
        shown.push(Withdrawal {
            id: it.id.to_string(),
            state: it.state.as_str(),
            is_lost: it.is_lost,
            is_recovered: it.is_recovered,
            is_owed: it.is_owed,
            return_refusal: it.return_refusal.map(|code| code.as_str()),
            rebooking_refusal: it.rebooking_refusal.map(|code| code.as_str()),
            account: it.account,
            account_type: AccountType::of(it.account),
            amount: it.amount,
            currency: caller.currency(it.asset).await?,
            reference: it.reference.to_string(),
            reference_text: texts.reference_text,
            description: texts.description,
            metadata: texts.metadata,
            texts_erased: texts.is_erased,
            texts_missing: texts.is_missing,
            payment: it.payment,
            return_payment: it.return_payment,
            bank_reference: it.bank_reference,
            requested_at: iso(it.requested),
            sent_at: it.sent.map(iso),
            returned_at: it.returned.map(iso),
            returnable_until: iso(it.returnable_until),
            replayed: it.replayed,
        });
    }
    Ok(shown)
}
