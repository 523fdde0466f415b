//! A dry run: what the ledger would say about a request now. The order of checks is the ledger's.
//!
//! It does not check a quote, or the funds of a merchant or a transaction.

mod transaction;

use std::time::Duration;

use futures_util::future::{BoxFuture, try_join_all};
use tributary_client::compliance::{Restriction, RuleId, Ruling};
use tributary_client::{
    AccountId, Amount, AskError, Client, Escrow, OutcomeCode, Payment, PaymentId, PublicKey,
    Purpose, Request, wall_clock,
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
    /// Without it, the approvals that policies and escrows demand count as given.
    pub approvals: bool,
}

#[derive(Default)]
pub struct Prediction {
    /// What the payer's policies say. If they refuse, it has neither fees nor approvals.
    pub ruling: Ruling,
    /// Whether a customer has the amount and the fees. `None` for other payers, and for a transaction.
    pub is_covered: Option<bool>,
    /// The first refusal.
    pub refusal: Option<OutcomeCode>,
    /// The rule behind `refusal`.
    pub rule: Option<RuleId>,
    /// The refusal by policies, also if another one comes first.
    pub policy_refusal: Option<(OutcomeCode, Option<RuleId>)>,
    /// The longest period of a hold, if the request exceeds it.
    pub exceeded_period: Option<Duration>,
    /// Of the holds that the request captures or voids.
    pub escrows: Vec<Escrow>,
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
            if purpose.transaction().is_some() {
                return Box::pin(Self::of_transaction(client, request, checks)).await;
            }
            let mut found =
                Self { ruling: ruling(client, payer, request).await?, ..Self::default() };
            if let Some(duration_ms) = purpose.hold_ms() {
                let limit = client.longest_hold(payer).await?;
                found.exceeded_period = limit.filter(|it| Duration::from_millis(duration_ms) > *it);
            }
            if let Some(hold) = purpose.named_hold() {
                let is_void = matches!(purpose, Purpose::Void(_));
                let legs: Vec<_> = request.legs().filter(|_| !is_void).collect();
                Box::pin(found.check_hold(client, request, (payer, hold), &legs, checks)).await?;
                if checks.accounts && found.refusal.is_none() && !is_void {
                    let is_escrow = !found.escrows.is_empty();
                    found.refusal = Box::pin(refusal_of_accounts(client, &legs, is_escrow)).await?;
                    if found.refusal.is_none() {
                        found.refusal =
                            refusal_of_orders(&restrictions(client, payer, &legs, checks).await?);
                    }
                    if found.refusal.is_none() {
                        found.refusal = refusal_of_pause(client, (payer, hold)).await?;
                    }
                }
            } else if checks.accounts {
                let (payers, payees) = ([payer], [request.sent().credit]);
                Box::pin(found.check_policies(client, request, &payers, &payees, checks)).await?;
                let first = Box::pin(found.first_refusal(client, request, checks)).await?;
                (found.refusal, found.rule) = (first.map(|it| it.0), first.and_then(|it| it.1));
            }
            Ok(found)
        })
    }

    /// Adds the hold's escrow, and its refusal if that is the first.
    async fn check_hold(
        &mut self,
        client: &Client,
        request: &Request,
        hold: (AccountId, PaymentId),
        legs: &[Payment],
        checks: Checks,
    ) -> Result<(), AskError> {
        let escrow = tolerated(hold.0, Box::pin(client.escrow(hold.0, hold.1)).await)?;
        if checks.accounts && self.refusal.is_none() {
            let is_unmet = escrow.as_ref().is_some_and(|it| {
                !it.accepts_document(request.terms())
                    || checks.approvals && !it.signers.are_met_by(&approvers(client, request))
            });
            let of_escrow = is_unmet.then_some(OutcomeCode::ApprovalMissing);
            self.refusal = Box::pin(refusal_of_hold(client, hold, legs, of_escrow)).await?;
        }
        self.escrows.extend(escrow);
        Ok(())
    }

    /// `payers` are those who pay the fees of `self.ruling`.
    async fn check_policies(
        &mut self,
        client: &Client,
        request: &Request,
        payers: &[AccountId],
        payees: &[AccountId],
        checks: Checks,
    ) -> Result<(), AskError> {
        let (fees, mut of_payee, mut has_keys) = (self.ruling.fee_sum(), None, false);
        for payee in payees {
            if payee.is_user() && of_payee.is_none() {
                of_payee = ruling(client, *payee, request).await?.refusal;
            }
        }
        for payer in payers {
            if payer.is_user() && !fees.is_zero() && !has_keys {
                has_keys = client.admin().signers(*payer).await?.is_some();
            }
        }
        let (approvers, mut needed) = (approvers(client, request), self.ruling.approvals.iter());
        let unmet = needed.find(|it| checks.approvals && !it.1.are_met_by(&approvers));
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
            let line = tolerated(payer, Box::pin(client.credit_line(payer)).await)?;
            let debt = line.map_or(Amount::ZERO, |it| it.value.debt);
            let free = available.map(|it| it.minus(orders[0].amount.into()).minus(debt.into()));
            let rest = free.map(|it| it.minus(request.total()));
            let fees = self.ruling.fee_sum();
            has_amount = Some(rest.is_some_and(|it| !it.is_negative()));
            self.is_covered = Some(rest.is_some_and(|it| !it.minus(fees.into()).is_negative()));
        }
        let lacking =
            |has: Option<bool>| (has == Some(false)).then_some(OutcomeCode::InsufficientFunds);
        let of_accounts = match is_exchange {
            true => None,
            // An institution's freeze does not stop a rebooking.
            false => Box::pin(refusal_of_accounts(client, &legs, request.is_correction())).await?,
        };
        let found = (self.exceeded_period.map(|_| OutcomeCode::PeriodTooLong))
            .or(Box::pin(refusal_of_refund(client, request)).await?)
            .or(of_accounts)
            .or(refusal_of_orders(&orders))
            .or(lacking(has_amount))
            .map(|code| (code, None))
            .or(self.policy_refusal)
            .or(lacking(self.is_covered).map(|code| (code, None)));
        if found.is_some() || is_exchange {
            return Ok(found);
        }
        let code = refusal_of_clearing(client, &legs).await?;
        Ok(code.map(|code| (code, None)))
    }
}

/// A hold has reserved its headroom, so clearing stops it only by a pause.
async fn refusal_of_pause(
    client: &Client,
    (payer, hold): (AccountId, PaymentId),
) -> Result<Option<OutcomeCode>, AskError> {
    let is_paused = Box::pin(client.clearing().is_hold_paused(payer, hold)).await;
    tolerated(payer, is_paused.map(|it| it.then_some(OutcomeCode::NoHeadroom)))
}

async fn refusal_of_clearing(
    client: &Client,
    legs: &[Payment],
) -> Result<Option<OutcomeCode>, AskError> {
    match Box::pin(refusal_of_scheme(&hurried(client), legs)).await {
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

/// Released programs know no policies, escrows, pauses or credit, and merchants pay and are paid while the HF chain is down.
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
