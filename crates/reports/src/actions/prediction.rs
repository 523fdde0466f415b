//! A dry run: what the ledger would say about a request now. The order of checks is the ledger's.
//!
//! It does not check a merchant's funds or a quote.

use std::time::Duration;

use futures_util::future::{BoxFuture, try_join_all};
use tributary_client::compliance::{Restriction, RuleId, Ruling};
use tributary_client::{
    AccountId, Amount, AskError, Client, OutcomeCode, Payment, PublicKey, Purpose, Request,
    Signers, wall_clock,
};

use super::refusals::{refusal_of_accounts, refusal_of_hold, refusal_of_refund, refusal_of_scheme};

/// After this, the checks that need the HF chain are left out.
const HF_WAIT_MAX: Duration = Duration::from_secs(2);

/// The checks that a caller can leave out.
#[derive(Clone, Copy)]
pub struct Checks {
    /// Without it no refusal is predicted, because that would reveal the state of accounts.
    pub accounts: bool,
    /// Legal orders against merchants, which cost a read of the HF chain.
    pub merchant_orders: bool,
    /// Without it, the approvals that policies demand count as given.
    pub approvals: bool,
}

#[derive(Default)]
pub struct Prediction {
    /// What the payer's policies say. If they refuse, it has neither fees nor approvals.
    pub ruling: Ruling,
    /// Whether a customer has the amount and the fees. `None` for other payers.
    pub is_covered: Option<bool>,
    /// The first refusal.
    pub refusal: Option<OutcomeCode>,
    /// The rule behind `refusal`.
    pub rule: Option<RuleId>,
    /// The refusal by policies, also if another one comes first.
    pub policy_refusal: Option<(OutcomeCode, Option<RuleId>)>,
    /// The longest period of a hold, if the request exceeds it.
    pub exceeded_period: Option<Duration>,
}

impl Prediction {
    /// The future is boxed so that it is compiled only in this crate.
    pub fn read<'a>(
        client: &'a Client,
        request: &'a Request,
        checks: Checks,
    ) -> BoxFuture<'a, Result<Self, AskError>> {
        Box::pin(async move {
            let (payer, purpose) = (request.sent().debit, &request.terms().purpose);
            let mut found =
                Self { ruling: ruling(client, payer, request).await?, ..Self::default() };
            if let Purpose::Hold { duration_ms } = *purpose {
                let limit = client.longest_hold(payer).await?;
                found.exceeded_period = limit.filter(|it| Duration::from_millis(duration_ms) > *it);
            }
            if let Some(hold) = purpose.named_hold().filter(|_| checks.accounts) {
                found.refusal = Box::pin(refusal_of_hold(client, request, hold)).await?;
                if found.refusal.is_none() && !matches!(purpose, Purpose::Void(_)) {
                    let legs: Vec<_> = request.legs().collect();
                    found.refusal =
                        refusal_of_orders(&restrictions(client, payer, &legs, checks).await?);
                    if found.refusal.is_none() {
                        found.refusal = refusal_of_clearing(client, &legs, purpose).await?;
                    }
                }
            } else if checks.accounts {
                Box::pin(found.check_policies(client, request, checks)).await?;
                let first = Box::pin(found.first_refusal(client, request, checks)).await?;
                (found.refusal, found.rule) = (first.map(|it| it.0), first.and_then(|it| it.1));
            }
            Ok(found)
        })
    }

    async fn check_policies(
        &mut self,
        client: &Client,
        request: &Request,
        checks: Checks,
    ) -> Result<(), AskError> {
        let (Payment { debit, credit, .. }, fees) = (request.sent(), self.ruling.fee_sum());
        let of_payee =
            if credit.is_user() { ruling(client, credit, request).await?.refusal } else { None };
        let has_keys =
            debit.is_user() && !fees.is_zero() && client.admin().signers(debit).await?.is_some();
        let approvers = approvers(client, request);
        let is_met = |signers: &Signers| {
            let count = signers.keys.iter().filter(|key| approvers.contains(key)).count();
            count >= signers.threshold.into()
        };
        let unmet = self.ruling.approvals.iter().find(|it| checks.approvals && !is_met(&it.1));
        let by_rules = [
            (OutcomeCode::PolicyRefused, self.ruling.refusal),
            (OutcomeCode::CreditAccountFrozen, of_payee),
            (OutcomeCode::ApprovalMissing, unmet.map(|it| it.0)),
        ];
        let most = request.terms().fee_max.or(has_keys.then_some(Amount::ZERO));
        let too_dear = most.filter(|it| fees > *it).map(|_| (OutcomeCode::FeeAboveMaximum, None));
        self.policy_refusal = by_rules.into_iter().find(|it| it.1.is_some()).or(too_dear);
        Ok(())
    }

    async fn first_refusal(
        &mut self,
        client: &Client,
        request: &Request,
        checks: Checks,
    ) -> Result<Option<(OutcomeCode, Option<RuleId>)>, AskError> {
        // The record of an exchange names a dealer, so only the payer's account is checked.
        let is_exchange = request.terms().purpose.exchange().is_some();
        let legs: Vec<_> = request.legs().filter(|_| !is_exchange).collect();
        let (payer, mut has_amount) = (request.sent().debit, None);
        let orders = restrictions(client, payer, &legs, checks).await?;
        if payer.is_user() {
            let available = client.holds(payer, None).await?.map(|it| it.value.available);
            let rest = available.map(|it| it.minus(orders[0].amount.into()).minus(request.total()));
            let fees = self.ruling.fee_sum();
            has_amount = Some(rest.is_some_and(|it| !it.is_negative()));
            self.is_covered = Some(rest.is_some_and(|it| !it.minus(fees.into()).is_negative()));
        }
        let lacking =
            |has: Option<bool>| (has == Some(false)).then_some(OutcomeCode::InsufficientFunds);
        let of_accounts =
            if is_exchange { None } else { Box::pin(refusal_of_accounts(client, &legs)).await? };
        let found = (self.exceeded_period.map(|_| OutcomeCode::PeriodTooLong))
            .or(Box::pin(refusal_of_refund(client, request)).await?)
            // An institution's freeze does not stop a rebooking.
            .or(of_accounts
                .filter(|it| *it != OutcomeCode::DebitAccountFrozen || !request.is_correction()))
            .or(refusal_of_orders(&orders))
            .or(lacking(has_amount))
            .map(|code| (code, None))
            .or(self.policy_refusal)
            .or(lacking(self.is_covered).map(|code| (code, None)));
        if found.is_some() || is_exchange {
            return Ok(found);
        }
        let code = refusal_of_clearing(client, &legs, &request.terms().purpose).await?;
        Ok(code.map(|code| (code, None)))
    }
}

async fn refusal_of_clearing(
    client: &Client,
    legs: &[Payment],
    purpose: &Purpose,
) -> Result<Option<OutcomeCode>, AskError> {
    match Box::pin(refusal_of_scheme(&hurried(client), legs, purpose)).await {
        // Released programs know no schemes, and payments go on while the HF chain is down.
        Err(AskError::Refused(_) | AskError::Unreachable { .. }) => Ok(None),
        read => read,
    }
}

/// The keys whose signature in the request's approval would count now.
fn approvers(client: &Client, request: &Request) -> Vec<PublicKey> {
    let Some(approval) = request.terms().approval.as_ref().filter(|it| it.expires > wall_clock())
    else {
        return Vec::new();
    };
    let hash = request.approval_hash(client.cluster(), client.institution(), approval.expires);
    let valid = approval.signatures.iter().filter(|it| it.key.verifies(&hash, &it.signature));
    valid.map(|it| it.key).collect()
}

async fn ruling(
    client: &Client,
    account: AccountId,
    request: &Request,
) -> Result<Ruling, AskError> {
    let is_own_issuer = account.class().may_be_negative() && client.access().covers(account);
    let client = if is_own_issuer { Some(hurried(client)) } else { client_for(client, account) };
    let Some(client) = client else { return Ok(Ruling::default()) };
    let read = Box::pin(client.compliance().ruling(account, request)).await;
    Ok(match tolerated(account, read)?.unwrap_or_default() {
        Ruling { refusal: refusal @ Some(_), .. } => Ruling { refusal, ..Ruling::default() },
        ruling => ruling,
    })
}

/// The payer's first, then each payee's.
async fn restrictions(
    client: &Client,
    payer: AccountId,
    legs: &[Payment],
    checks: Checks,
) -> Result<Vec<Restriction>, AskError> {
    let parties = [payer].into_iter().chain(legs.iter().map(|leg| leg.credit));
    let reads: Vec<_> = parties.map(|account| restriction(client, account, checks)).collect();
    try_join_all(reads).await
}

fn refusal_of_orders(orders: &[Restriction]) -> Option<OutcomeCode> {
    let is_payer = orders.iter().position(|it| it.is_blocked)? == 0;
    Some(if is_payer { OutcomeCode::DebitAccountFrozen } else { OutcomeCode::CreditAccountFrozen })
}

async fn restriction(
    client: &Client,
    account: AccountId,
    checks: Checks,
) -> Result<Restriction, AskError> {
    let client =
        client_for(client, account).filter(|_| account.is_user() || checks.merchant_orders);
    let Some(client) = client else { return Ok(Restriction::default()) };
    let read = Box::pin(client.compliance().account(account)).await;
    Ok(tolerated(account, read)?.map(|it| it.restriction).unwrap_or_default())
}

/// `None` for an issuer, and for an account of another institution.
fn client_for(client: &Client, account: AccountId) -> Option<Client> {
    (client.access().covers(account) && !account.class().may_be_negative())
        .then(|| if account.is_user() { client.clone() } else { hurried(client) })
}

fn hurried(client: &Client) -> Client {
    client.with_deadline(client.deadline().min(HF_WAIT_MAX))
}

/// Released programs know no policies, and merchants pay and are paid while the HF chain is down.
fn tolerated<T>(
    account: AccountId,
    read: Result<Option<T>, AskError>,
) -> Result<Option<T>, AskError> {
    match read {
        Err(AskError::Refused(_)) => Ok(None),
        Err(AskError::Unreachable { .. }) if !account.is_user() => Ok(None),
        read => read,
    }
}
