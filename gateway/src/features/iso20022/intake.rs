//! Takes the transactions of a pacs.008 or a pacs.004: checks all, binds each to its id, and then pays.

use std::collections::BTreeSet;

use tributary_client::{
    AccountClass, AccountId, InstitutionId, Payment, TimeMs, fingerprint, wall_clock,
};
use tributary_database::Error;
use tributary_database::iso20022::{InboxRow, OrderRow};
use tributary_database::names::name_of_text;
use tributary_reports::iso20022::{
    Conditions, Document, Order, OrderDetails, Original, Rejection, Status, TransferParties,
};
use tributary_reports::times::{DAY_MS, iso};
use tributary_routing::routing_account;
use tributary_types::millis;

use super::identity::{Candidates, duplicate, essence_of};
use super::payment_orders::{Content, StoredOrder};
use super::requests::{Plan, no_transfer};
use super::uetrs::{self, Resolved};
use super::{AGE_MS_MAX, arrival, hash_of, institution_of, stops};
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::Account;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::settings::Iso20022Settings;

/// A message is checked again if another order has claimed one of its `TxId`s meanwhile.
const ROUNDS_MAX: usize = 3;
/// The first version of the rules that has reversals.
const REVERSAL_RULES: u64 = 9;

/// A rejection is bound like any order, so that no repetition pays what was rejected.
type Planned<T> = Result<Result<T, Rejection>, Problem>;

struct Parties {
    account: AccountId,
    peer: InstitutionId,
    /// For a return: the transfer.
    returned: Option<Payment>,
}

struct Checked {
    order: Order,
    resolved: Resolved,
    /// What [`check`] has returned. `None` if its `TxId` is ambiguous.
    to_bind: Option<(StoredOrder, Candidates)>,
    /// From this time on, its message allows no payment.
    ends: TimeMs,
}

/// No order is bound unless all are checked. If the database fails after that, the bound ones are paid later.
pub async fn take(
    caller: &Caller,
    settings: &Iso20022Settings,
    document: &Document,
) -> Result<Vec<(Original, Status)>, Problem> {
    let (api, client, deadline) = (&caller.api, caller.client(), caller.deadline());
    let mut checked = check_and_claim(caller, settings, document).await?;
    for Checked { to_bind, ends, .. } in &mut checked {
        if let Some((new, ids)) = to_bind
            && ids.is_new()
        {
            stops::screen_new(api, new, *ends).await?;
        }
    }
    let (mut bound, mut seen) = (Vec::with_capacity(checked.len()), BTreeSet::new());
    for Checked { order, resolved, to_bind, .. } in checked {
        let stored = match to_bind {
            Some((new, ids)) => ids.bind(api, &order, &new).await?,
            None => None,
        };
        // Two transactions of one message are not retries of each other.
        let stored = stored.filter(|it| seen.insert(it.row.id.clone()));
        if stored.is_some() {
            resolved.keep_alias(api).await?;
        }
        bound.push((order, resolved, stored));
    }
    let mut statuses = Vec::with_capacity(bound.len());
    for (order, resolved, stored) in bound {
        let status = match stored {
            Some(mut stored) => stored.advance_for_caller(api, &client, deadline).await,
            None => Status::Rejected(unbound(&order, &resolved)),
        };
        let uetr = resolved.given.unwrap_or(resolved.uetr);
        statuses.push((Original { uetr, ..order.original }, status));
    }
    Ok(statuses)
}

fn unbound(order: &Order, resolved: &Resolved) -> Rejection {
    let reason = if resolved.is_ambiguous {
        "several transfers have this TxId, and may be paid: give the UETR"
    } else if !order.original.is_return && resolved.given != Some(resolved.uetr) {
        "another transaction has this TxId or UETR, and may be paid: give a separate transfer new ones"
    } else {
        return duplicate(order);
    };
    Rejection::new("AM05", reason)
}

async fn check_and_claim(
    caller: &Caller,
    settings: &Iso20022Settings,
    document: &Document,
) -> Result<Vec<Checked>, Problem> {
    for _ in 0..ROUNDS_MAX {
        let (checked, mut has_all) = (check_all(caller, settings, document).await?, true);
        for Checked { resolved, to_bind, .. } in &checked {
            if to_bind.as_ref().is_some_and(|it| it.1.is_new()) {
                has_all &= resolved.claim(&caller.api).await?;
            }
        }
        if has_all {
            return Ok(checked);
        }
    }
    Err(Code::Unavailable.because("other messages are using the same TxIds"))
}

async fn check_all(
    caller: &Caller,
    settings: &Iso20022Settings,
    document: &Document,
) -> Result<Vec<Checked>, Problem> {
    let (document, resolved) = uetrs::resolve(caller, document).await?;
    let orders = document.orders()?;
    let (conditions, fault) = match document.conditions(&orders) {
        Ok(conditions) => (conditions, None),
        Err(fault) => (vec![Conditions::default(); orders.len()], Some(fault)),
    };
    let mut checked = Vec::with_capacity(orders.len());
    for ((order, resolved), conditions) in orders.into_iter().zip(resolved).zip(conditions) {
        let (new, ids) = check(caller, settings, &order, &conditions).await?;
        // A copy or a faulty message binds nothing, so the right one can follow. A retry still gets its answer.
        if let Some(fault) = fault.as_ref().filter(|_| ids.is_new()) {
            return Err(fault.clone().into());
        }
        if ids.is_new() && caller.api.screens() {
            stops::limited_names(&Document::read_forwarded(&order.forwarded)?)?;
        }
        let to_bind = (!resolved.is_ambiguous).then_some((new, ids));
        checked.push(Checked { order, resolved, to_bind, ends: conditions.deadline(stops::NEVER) });
    }
    Ok(checked)
}

/// Returns the order as it is stored if it is new, and the ids that it can have.
async fn check(
    caller: &Caller,
    settings: &Iso20022Settings,
    order: &Order,
    conditions: &Conditions,
) -> Result<(StoredOrder, Candidates), Problem> {
    let (Original { uetr, instruction_id, .. }, now) = (&order.original, wall_clock());
    check_age(order, order.created, now)?;
    let (id, parties) = match &order.details {
        OrderDetails::Transfer(parties) => {
            (uetr.to_string(), parties_of_transfer(caller, parties).await?)
        }
        // A transfer can have several returns, and several banks can have used its UETR.
        OrderDetails::Return(agent) => {
            let arrived = arrival(&caller.api, &caller.client(), *uetr, agent.as_ref()).await?;
            let id = format!("{uetr}/{}", hash_of(&(arrived.sender, instruction_id)));
            (id, Ok(parties_of_return(caller, &arrived).await?))
        }
    };
    let returned = parties.as_ref().ok().and_then(|it| it.returned);
    let (plan, rejection, payee) = match plan(caller, order, parties).await? {
        // The plan stays beside a rejection, so that a payment from before a restore is still found.
        Ok((plan, payee)) => (Some(plan), conditions.rejection(now), payee),
        Err(rejection) => (None, Some(rejection), None),
    };
    let account = plan.map(|it| it.account);
    let timeout = now.plus_ms(settings.timeout_ms());
    let window_ms = caller.api.client.genesis().parameters.id_window_back_ms;
    let content = Content {
        essence: essence_of(order),
        original: order.original.clone(),
        deadline: conditions.last_id_time(timeout, window_ms),
        submit_until: Some(conditions.deadline(timeout)),
        plan,
        stop: None,
        released: None,
        usual_payees: usual_payees(caller, order, plan),
    };
    let row = OrderRow {
        id,
        received: now,
        content: content.to_json(),
        account,
        // Without an account, no erasure would find it.
        document: account.map(|_| order.forwarded.clone()),
        payee,
        rejection: rejection.map(|it| it.to_json()),
        due: account.map(|_| now.plus_ms(millis(caller.wait))),
    };
    let new = StoredOrder { row, content };
    let ids = Candidates::read(&caller.api, &caller.client(), order, &new, returned).await?;
    if let Some(first) = ids.retried() {
        check_age(order, first.row.received, now)?;
    }
    Ok((new, ids))
}

fn usual_payees(caller: &Caller, order: &Order, plan: Option<Plan>) -> Vec<AccountId> {
    if let (Some(plan), OrderDetails::Transfer(parties)) = (plan, &order.details)
        && plan.account.is_merchant()
        && let Ok((name, _)) = name_of_text(&parties.creditor_account)
    {
        return caller.api.client.candidates_at(plan.peer, AccountClass::User, &name);
    }
    Vec::new()
}

/// This is no rejection: the order may have been paid when it was young.
fn check_age(order: &Order, time: TimeMs, now: TimeMs) -> Result<(), Problem> {
    if (now.minus_ms(AGE_MS_MAX)..=now.plus_ms(DAY_MS)).contains(&time) {
        return Ok(());
    }
    let (uetr, days) = (order.original.uetr, AGE_MS_MAX / DAY_MS);
    let rule = format!(
        "{uetr} is of {}, and an order is at most {days} days old or one day ahead",
        iso(time)
    );
    Err(Code::InvalidRequest.because(rule).at("CreDtTm"))
}

/// With the payee, if that needs no check.
async fn plan(
    caller: &Caller,
    order: &Order,
    parties: Result<Parties, Rejection>,
) -> Planned<(Plan, Option<AccountId>)> {
    let (client, currency) = (caller.client(), order.amount.currency);
    let Parties { account, peer, returned } = match parties {
        Ok(parties) => parties,
        Err(rejection) => return Ok(Err(rejection)),
    };
    let Some(asset) = client.find_asset(currency).await? else {
        return Ok(Err(Rejection::new("AM03", "the currency is not registered")));
    };
    if returned.is_some_and(|it| it.asset != asset.id) {
        return Ok(Err(Rejection::new("AM03", "the transfer was made in another currency")));
    }
    let Some(amount) = order.amount.in_minor_units(asset.scale).filter(|it| !it.is_zero()) else {
        return Ok(Err(Rejection::new(
            "AM12",
            "the amount is zero, or has more decimals than its currency",
        )));
    };
    caller.check_amount(amount, currency)?;
    let fingerprint = fingerprint(order.forwarded.as_bytes(), None).expect("memory can be read");
    let plan = Plan {
        account,
        peer,
        amount,
        asset: asset.id,
        fingerprint,
        returned: returned.map(|it| it.id),
    };
    Ok(Ok((plan, returned.map(|it| it.debit))))
}

async fn parties_of_transfer(caller: &Caller, parties: &TransferParties) -> Planned<Parties> {
    let (api, client) = (&caller.api, caller.client());
    let rejected = |code, reason| Ok(Err(Rejection::new(code, reason)));
    if institution_of(api, &client, &parties.debtor_agent)
        .await?
        .is_some_and(|it| it != client.institution())
    {
        return rejected("RC03", "the debtor's agent is another institution");
    }
    let Some(peer) = institution_of(api, &client, &parties.creditor_agent).await? else {
        return rejected(
            "RC04",
            "the creditor's agent is no institution's name, and not in the gateway's settings",
        );
    };
    let found = match parties.debtor_account.parse() {
        Ok(name @ Account::Name(_)) => match caller.customer(name).await {
            Err(problem) if problem.is(Code::UnknownAccount) => {
                if caller.require(Scope::Refund).is_err() {
                    return rejected(
                        "AC02",
                        "no customer has the debtor's account, and a merchant's needs the scope refund",
                    );
                }
                caller.merchant(name).await
            }
            customer => customer,
        },
        _ => Err(Code::UnknownAccount.because("it is no name")),
    };
    match found {
        Ok(account) => Ok(Ok(Parties { account, peer, returned: None })),
        Err(problem) if problem.is(Code::UnknownAccount) => {
            rejected("AC02", "no customer or merchant has the debtor's account")
        }
        Err(problem) => Err(problem),
    }
}

async fn parties_of_return(caller: &Caller, arrived: &InboxRow) -> Result<Parties, Problem> {
    let (account, client) = (arrived.account, caller.client());
    if account.is_user() {
        caller.require(Scope::Pay)?;
    }
    let damaged = || Error::Damaged(format!("the message {} has no payment", arrived.id));
    let (id, payer) = arrived.payment.zip(arrived.payer).ok_or_else(damaged)?;
    if payer.is_merchant() {
        let chain = client.chain_of(account);
        let rules = client.admin().rules_where(|it| it == chain).await?;
        if rules.iter().any(|it| it.value.version < REVERSAL_RULES) {
            let rule = format!("a return to a merchant needs protocol version {REVERSAL_RULES}");
            return Err(Code::WrongState.because(rule));
        }
    }
    // Only the payment of the return needs the proof.
    let found = client.payment_at(routing_account(payer, account), id).await?.filter(|(it, at)| {
        (it.debit, it.credit) == (payer, account) && at.receipt.code.is_committed()
    });
    let returned = Some(found.ok_or_else(|| no_transfer(id))?.0);
    Ok(Parties { account, peer: arrived.sender, returned })
}
