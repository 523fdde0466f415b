//! `POST /v1/payee-checks`, and the payee of a payment that has an address.

use axum::Json;
use serde::Deserialize;
use tributary_client::OutcomeCode;
use tributary_client::messages::{ApprovalQuestion, PayeeCheck};
use tributary_reports::payees::{Address, PayeeError, Search};
use utoipa::ToSchema;

use super::messages::addressee;
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::Account;
use crate::accounts::parties::{Kind, Party, Side};
use crate::features::messages::payees::ShownPayeeCheck;
use crate::payments::payment::url_of;
use crate::payments::submit::{Identity, Submission};
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::routes::payments::NewPayment;
use crate::server::input::{JsonBody, Nothing, Parsed, Query, Text};

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewPayeeCheck {
    /// The payee's account and its institution.
    #[schema(value_type = String, max_length = 255, example = "bob*bravo")]
    to: Parsed<Address>,
    #[schema(value_type = String, min_length = 1, max_length = 255, example = "Robert Miller")]
    payee_name: Text,
}

/// Check a payee's name
///
/// It asks the payee's institution, and moves nothing. Scope `pay`.
#[utoipa::path(post, path = "/v1/payee-checks", tag = "payments", request_body = NewPayeeCheck, responses(
    (status = 200, body = ShownPayeeCheck, description = "Read `result`."),
))]
pub async fn check_payee(
    caller: Caller,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<Json<ShownPayeeCheck>, Problem> {
    caller.require(Scope::Pay)?;
    let NewPayeeCheck { to: Parsed(address), payee_name } = body.object()?;
    let institution = addressee(&caller, &address.institution).await?;
    let question = address.question(&payee_name.0);
    Ok(Json(caller.client().messages().check_payee(institution, &question).await.into()))
}

/// For a payment with `to`: asks for the approval, if the payee's institution demands one.
pub async fn prepare_approved(payment: NewPayment, caller: &Caller) -> Result<Submission, Problem> {
    let currency = payment.currency;
    let (submission, needs_approval) = prepare(payment, caller).await?;
    submission.check_rights(caller)?;
    if needs_approval {
        let tributary_client::Payment { debit: payer, credit: payee, amount, .. } =
            *submission.payment();
        let question = ApprovalQuestion { payer, payee, amount, currency, document: None };
        let approved = caller.client().messages().ask_approval(&question).await;
        approved.map_err(|error| Code::NotApproved.because(error))?;
    }
    Ok(submission)
}

/// For a payment with `to`. It also returns whether that needs an approval.
pub async fn prepare(
    mut payment: NewPayment,
    caller: &Caller,
) -> Result<(Submission, bool), Problem> {
    caller.require(Scope::Pay)?;
    Identity::new(payment.id, payment.idempotency_key.clone())?;
    let invalid = |rule, field| Code::InvalidRequest.because(rule).at(field);
    let (Some(address), Some(name)) = (payment.to.take(), payment.payee_name.take()) else {
        return Err(invalid("the field is missing: `to` needs it", "payee_name"));
    };
    if payment.kind != Kind::Payment || payment.payee.is_some() || payment.payee_type.is_some() {
        return Err(invalid("it takes the place of `payee`, `payee_type` and `kind`", "to"));
    }
    let (address, account) = (address.0, payment.payer.as_ref().map(|it| it.0));
    let payer = Party { side: Side::Payer, account, sent_type: payment.payer_type };
    let search = Search {
        payer: payer.find(caller, Kind::Payment).await?.expect("a customer is no issuer"),
        key: payment.idempotency_key.as_ref().map(Text::to_key),
        id: payment.id,
        institution: addressee(caller, &address.institution).await?,
        question: &address.question(&name.0),
    };
    let found = search.run(&caller.client()).await.map_err(|error| match error {
        PayeeError::NotMatched(check) => not_matched(check),
        PayeeError::Unconfirmed(id, _) => {
            let mut problem = Code::Unavailable.because(error);
            problem.0.url = Some(url_of(id, search.payer));
            problem
        }
        PayeeError::Ask(error) => error.into(),
        PayeeError::Used(id) => {
            let code =
                if search.key.is_some() { OutcomeCode::KeyReused } else { OutcomeCode::IdReused };
            let mut problem = Problem::new(code, error);
            problem.0.first_id = Some(id);
            problem
        }
    })?;
    payment.kind = if found.account.is_user() { Kind::Transfer } else { Kind::Payment };
    (payment.payer_type, payment.payee) = (None, Some(Parsed(Account::Id(found.account))));
    Ok((payment.prepare(caller).await?, found.needs_approval))
}

fn not_matched(check: PayeeCheck) -> Problem {
    let mut problem = Code::PayeeNotMatched.because(&check).at("payee_name");
    problem.0.payee_check = Some(check.into());
    problem
}
