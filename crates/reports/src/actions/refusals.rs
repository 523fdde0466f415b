//! Predicts the refusals that follow from the state of accounts, holds, refunds, the charter and clearing.

use tributary_client::party::{Party, check_accounts, check_payee_is_active};
use tributary_client::{
    AccountClass, AccountId, Amount, AskError, Backing, Balance, Charter, Client, LookupError,
    OutcomeCode, Payment, PaymentId, PaymentKind, Purpose, Request,
};

use crate::features::clearing::headroom_of;

/// Checks the payer and then each payee by the ledger's own rules.
/// With `passes_freeze`, its institution's freeze does not stop the payer.
pub async fn refusal_of_accounts(
    client: &Client,
    legs: &[Payment],
    passes_freeze: bool,
) -> Result<Option<OutcomeCode>, AskError> {
    if legs.iter().any(|leg| leg.amount.is_zero()) {
        return Ok(Some(OutcomeCode::AmountZero));
    }
    if legs.iter().any(|leg| leg.debit == leg.credit) {
        return Ok(Some(OutcomeCode::SameAccount));
    }
    let charter = read_charter(client, &legs[0]).await?;
    if charter.as_ref().is_some_and(|it| it.is_suspended(client.institution())) {
        return Ok(Some(OutcomeCode::Unauthorized));
    }
    let payer = read_party(client, legs[0].debit, OutcomeCode::UnknownDebitAccount).await?;
    if let Err(code) = payer.and_then(|payer| check_accounts(&legs[0], payer, None))
        && !(passes_freeze && code == OutcomeCode::DebitAccountFrozen)
    {
        return Ok(Some(code));
    }
    for leg in legs {
        let payee = read_party(client, leg.credit, OutcomeCode::UnknownCreditAccount).await?;
        let checked = payee.and_then(|payee| check_accounts(leg, None, payee));
        if let Err(code) = checked.and_then(|()| check_payee_is_active(leg, charter.as_ref())) {
            return Ok(Some(code));
        }
    }
    Ok(None)
}

/// Checks the legs that draw on a hold, of which a void has none. `of_escrow` is its escrow's refusal.
/// Funds and policies were checked when the money was held.
pub async fn refusal_of_hold(
    client: &Client,
    (payer, hold): (AccountId, PaymentId),
    legs: &[Payment],
    of_escrow: Option<OutcomeCode>,
) -> Result<Option<OutcomeCode>, AskError> {
    let hold = match client.find_hold(hold, Some(payer)).await {
        Ok(hold) if hold.is_open() => hold,
        Err(LookupError::Ask(error)) => return Err(error),
        _ => return Ok(Some(OutcomeCode::HoldNotOpen)),
    };
    let is_foreign = !legs.iter().all(|leg| leg.credit.has_sponsor_of(hold.payment.credit));
    let sum: Balance = legs.iter().map(|leg| Balance::from(leg.amount)).sum();
    Ok(of_escrow
        .or(is_foreign.then_some(OutcomeCode::Unauthorized))
        .or((sum > Balance::from(hold.remaining)).then_some(OutcomeCode::CaptureExceedsHold)))
}

/// Checks a refund against what is left of its payment or exchange. Other requests pass.
pub async fn refusal_of_refund(
    client: &Client,
    request: &Request,
) -> Result<Option<OutcomeCode>, AskError> {
    let purpose = &request.terms().purpose;
    let (paid, proved, stated) =
        match (purpose, purpose.exchange().and_then(|it| it.refund.as_ref())) {
            _ if request.is_correction() => return Ok(None),
            (Purpose::Refund(it), _) => {
                (it.original.record.parse().ok(), &it.original, it.refunded_before)
            }
            (_, Some(it)) => (it.original.received(), &it.original.last, it.refunded_before),
            _ => return Ok(None),
        };
    let Some(paid) = paid else { return Ok(Some(OutcomeCode::NotRefundable)) };
    Ok(match client.refunded_if_kept(&paid, proved.header.time).await? {
        None => Some(OutcomeCode::RefundPeriodOver),
        Some(sum) => refusal_of_rest(&paid, sum, stated, request.sent().amount),
    })
}

/// `sum` is what has come back of `paid`, and `stated` is what the request expects it to be.
pub fn refusal_of_rest(
    paid: &Payment,
    sum: Amount,
    stated: Option<Amount>,
    wanted: Amount,
) -> Option<OutcomeCode> {
    if stated.is_some_and(|it| it != sum) {
        return Some(OutcomeCode::RefundedTotalDiffers);
    }
    let rest = paid.amount.checked_sub(sum).unwrap_or_default();
    (wanted > rest).then_some(OutcomeCode::RefundExceedsPayment)
}

/// Finds a wrong issuer, and an amount beyond the whole supply or headroom by the chains' last reports.
pub async fn refusal_of_scheme(
    client: &Client,
    legs: &[Payment],
) -> Result<Option<OutcomeCode>, AskError> {
    let Payment { kind, asset, debit, credit, amount, .. } = legs[0];
    let to_others = legs.iter().filter(|it| !it.debit.has_sponsor_of(it.credit));
    let owed: Balance = to_others.map(|it| Balance::from(it.amount)).sum();
    if owed.is_zero() && !matches!(kind, PaymentKind::Issue | PaymentKind::Redeem) {
        return Ok(None);
    }
    let Some(scheme) = client.clearing().scheme(asset).await? else { return Ok(None) };
    let exceeds = match (scheme.backing, kind) {
        (Backing::Issuer((issuer, _)), PaymentKind::Redeem) if credit.institution() != issuer => {
            return Ok(Some(OutcomeCode::Unauthorized));
        }
        (Backing::Issuer((issuer, _)), PaymentKind::Issue) if debit.institution() != issuer => {
            return Ok(Some(OutcomeCode::Unauthorized));
        }
        (Backing::Issuer((_, most)), PaymentKind::Issue) => {
            Balance::of(scheme.issued, scheme.redeemed) > Balance::of(most, amount)
        }
        (Backing::Agent(_), _)
            if !owed.is_zero() && client.clearing().is_paused(&scheme).await? =>
        {
            true
        }
        (Backing::Agent(_), _) if !owed.is_zero() && client.access().covers(debit) => {
            owed > headroom_of(client, asset, debit.institution()).await?.level.headroom
        }
        _ => false,
    };
    Ok((exceeds && scheme.is_enforced).then_some(OutcomeCode::NoHeadroom))
}

/// Of the chain that would execute the payment.
async fn read_charter(client: &Client, payment: &Payment) -> Result<Option<Charter>, AskError> {
    let user =
        [payment.debit, payment.credit].into_iter().find(|it| it.class() == AccountClass::User);
    let chain = user.map_or(client.genesis().hf_chain(), |user| client.chain_of(user));
    match client.admin().charter(chain).await {
        // Released routers and nodes know no charter.
        Err(AskError::Refused(_)) => Ok(None),
        read => read,
    }
}

/// Gives `unknown` if the account does not exist, and no party if the caller may not read it.
async fn read_party(
    client: &Client,
    account: AccountId,
    unknown: OutcomeCode,
) -> Result<Result<Option<Party>, OutcomeCode>, AskError> {
    let found = match account.class() {
        AccountClass::Hf => client.payable_merchant(account).await?.map(|it| (it.asset, it.status)),
        AccountClass::User if client.access().covers(account) => {
            client.account(account).await?.map(|it| (it.value.asset, it.value.status))
        }
        _ => return Ok(Ok(None)),
    };
    Ok(found.map(|(asset, status)| Some(Party { asset, status })).ok_or(unknown))
}
