//! What policies and orders would say about a request now, for a dry run. The order of checks is the ledger's.

use futures_util::future::try_join_all;
use serde::Serialize;
use tributary_client::compliance::{Restriction, RuleId, Ruling};
use tributary_client::{
    AccountId, Amount, AskError, Client, Hash, OutcomeCode, PublicKey, Request, Signers, wall_clock,
};
use utoipa::ToSchema;

use super::Rule;
use crate::api_keys::Scope;
use crate::caller::Caller;
use crate::limits::CHAIN_ANSWER_TIME_MAX;

#[derive(Serialize, ToSchema)]
pub struct DueFee {
    #[schema(value_type = String)]
    payee: AccountId,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    amount: Amount,
}

#[derive(Serialize, ToSchema)]
pub struct NeededApproval {
    #[schema(value_type = Vec<String>)]
    keys: Vec<PublicKey>,
    /// How many of them must sign `approval_hash`.
    threshold: u16,
    /// Absent without the scope `read`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    rule: Option<Rule>,
}

/// It is empty where the cluster knows no policies.
#[derive(Default)]
pub struct Prediction {
    payer: Ruling,
    payee_refusal: Option<RuleId>,
    restriction: Restriction,
    is_payee_blocked: bool,
}

impl Prediction {
    pub async fn read(caller: &Caller, request: &Request) -> Result<Self, AskError> {
        if request.terms().purpose.exchange().is_some() {
            return Box::pin(Self::of_exchange(caller, request)).await;
        }
        let (payer, payee) = (request.payment().debit, request.payment().credit);
        let of_payer = ruling(caller, payer, request).await?;
        if caller.require(Scope::Read).is_err() {
            return Ok(Self { payer: of_payer, ..Self::default() });
        }
        let of_payee = match payee.is_user() {
            true => ruling(caller, payee, request).await?.refusal,
            false => None,
        };
        let parties = [payer].into_iter().chain(request.legs().map(|leg| leg.credit));
        let reads: Vec<_> = parties.map(|account| restriction(caller, account)).collect();
        let restrictions = try_join_all(reads).await?;
        Ok(Self {
            payer: of_payer,
            payee_refusal: of_payee,
            restriction: restrictions[0],
            is_payee_blocked: restrictions[1..].iter().any(|it| it.is_blocked),
        })
    }

    /// Only the payer's side: the record names a dealer, and the payee can be on another chain.
    async fn of_exchange(caller: &Caller, request: &Request) -> Result<Self, AskError> {
        let sent = request.sent();
        let payer = ruling(caller, sent.debit, request).await?;
        let restriction = match caller.require(Scope::Read) {
            Ok(()) => restriction(caller, sent.debit).await?,
            Err(_) => Restriction::default(),
        };
        Ok(Self { payer, restriction, ..Self::default() })
    }

    /// A blocked account counts as frozen.
    pub fn refusal_by_order(&self) -> Option<OutcomeCode> {
        let of_payer = self.restriction.is_blocked.then_some(OutcomeCode::DebitAccountFrozen);
        of_payer.or(self.is_payee_blocked.then_some(OutcomeCode::CreditAccountFrozen))
    }

    pub const fn blocked_amount(&self) -> Amount {
        self.restriction.amount
    }

    /// A refused payment is charged nothing.
    pub fn fee_sum(&self) -> Amount {
        if self.payer.refusal.is_some() { Amount::ZERO } else { self.payer.fee_sum() }
    }

    /// `has_keys` is whether the payer has an owner's key or signers.
    pub fn refusal(
        &self,
        client: &Client,
        request: &Request,
        has_keys: bool,
    ) -> Option<(OutcomeCode, Option<RuleId>)> {
        let approvers = approvers(client, request);
        let is_met = |signers: &Signers| {
            let count = signers.keys.iter().filter(|key| approvers.contains(key)).count();
            count >= signers.threshold.into()
        };
        let unmet = self.payer.approvals.iter().find(|it| !is_met(&it.1)).map(|it| it.0);
        let by_rules = [
            (OutcomeCode::PolicyRefused, self.payer.refusal),
            (OutcomeCode::CreditAccountFrozen, self.payee_refusal),
            (OutcomeCode::ApprovalMissing, unmet),
        ];
        let most = request.terms().fee_max.or(has_keys.then_some(Amount::ZERO));
        let is_too_dear = most.is_some_and(|most| self.fee_sum() > most);
        let by_rule = by_rules.into_iter().find(|it| it.1.is_some());
        by_rule.or(is_too_dear.then_some((OutcomeCode::FeeAboveMaximum, None)))
    }

    pub fn fees(&self) -> Option<Vec<DueFee>> {
        let fees =
            self.payer.fees.iter().map(|it| DueFee { payee: it.merchant, amount: it.amount });
        (!self.fee_sum().is_zero()).then(|| fees.collect())
    }

    pub async fn approvals(
        &self,
        caller: &Caller,
    ) -> Result<Option<Vec<NeededApproval>>, AskError> {
        if !self.needs_approval() {
            return Ok(None);
        }
        let mut all = Vec::new();
        for (id, Signers { keys, threshold, .. }) in &self.payer.approvals {
            let rule = name(caller, Some(*id)).await?;
            all.push(NeededApproval { keys: keys.clone(), threshold: *threshold, rule });
        }
        Ok(Some(all))
    }

    /// The hash and its expiry.
    pub fn to_approve(&self, client: &Client, request: &Request) -> Option<(Hash, u64)> {
        let given = request.terms().approval.as_ref().map(|it| it.expires);
        let expires = given.or(client.joint_expiry(request)).filter(|_| self.needs_approval())?;
        Some((
            request.approval_hash(client.cluster(), client.institution(), expires),
            expires.get(),
        ))
    }

    const fn needs_approval(&self) -> bool {
        self.payer.refusal.is_none() && !self.payer.approvals.is_empty()
    }
}

/// `None` also while the HF chain does not answer.
pub async fn name(caller: &Caller, id: Option<RuleId>) -> Result<Option<Rule>, AskError> {
    let Some(id) = id.filter(|_| caller.may_learn_rules()) else { return Ok(None) };
    match Box::pin(caller.client().compliance().name_rule(id)).await {
        Err(AskError::Unreachable { .. }) => Ok(None),
        read => Ok(read?.map(Rule::from)),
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
    caller: &Caller,
    account: AccountId,
    request: &Request,
) -> Result<Ruling, AskError> {
    let Some(client) = client_for(caller, account) else { return Ok(Ruling::default()) };
    let read = Box::pin(client.compliance().ruling(account, request)).await;
    Ok(tolerated(account, read)?.unwrap_or_default())
}

async fn restriction(caller: &Caller, account: AccountId) -> Result<Restriction, AskError> {
    let is_worth_a_read = account.is_user() || caller.api.policies.has_regulators();
    let Some(client) = client_for(caller, account).filter(|_| is_worth_a_read) else {
        return Ok(Restriction::default());
    };
    let read = Box::pin(client.compliance().account(account)).await;
    Ok(tolerated(account, read)?.map(|it| it.restriction).unwrap_or_default())
}

/// `None` for an issuer, and for an account of another institution.
fn client_for(caller: &Caller, account: AccountId) -> Option<Client> {
    let wait = if account.is_user() { caller.wait } else { caller.wait.min(CHAIN_ANSWER_TIME_MAX) };
    let client = caller.api.client.with_deadline(wait);
    (client.access().covers(account) && !account.class().may_be_negative()).then_some(client)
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
