//! What policies mean for one payment: the ruling before it, and its rule and fees afterwards.

use std::fmt;
use std::time::Duration;

use serde::Serialize;
use tokio::time::{Instant, timeout_at};
use tributary_chain::policy::ruling::FEES_MAX;
use tributary_chain::terms::{tested_for_payee, tested_for_payer};
use tributary_ledger::compliance::{ComplianceAnswer, ComplianceQuery};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, ChainId, Detail, Link, OutcomeCode, PaymentId, PaymentKind, Receipt,
};

use super::{Compliance, OTHER_ANSWER, PolicyId, RuleId, RuleName, Ruling};
use crate::{AskError, PayError, Purpose, Request};

/// How long a refusal waits for the name of its rule.
const NAME_WAIT: Duration = Duration::from_secs(5);

/// A rule as people know it. Its text is `rule "basic accounts" of limits@3`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct NamedRule {
    /// Its policy.
    pub policy: PolicyId,
    /// The version of the policy.
    pub version: u32,
    /// Its name in that version.
    pub name: RuleName,
}

impl fmt::Display for NamedRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let whose = if self.policy.owner.is_some() { "the institution's " } else { "" };
        write!(f, "rule \"{}\" of {whose}{}@{}", self.name, self.policy.name, self.version)
    }
}

impl Compliance<'_> {
    /// What the policies of `account`, which is the request's payer or payee, would say now. It submits
    /// nothing, and checks neither funds nor orders. `None` if no rule could test that account.
    ///
    /// # Errors
    /// [`AskError`] if its chain does not answer, or if it is another institution's.
    pub async fn ruling(
        self,
        account: AccountId,
        request: &Request,
    ) -> Result<Option<Ruling>, AskError> {
        // An issuer is tested only where it pays another institution.
        let is_exempt =
            account.class().may_be_negative() && account.has_sponsor_of(request.payment().credit);
        // Limits and fees are decided at the hold.
        if request.terms().purpose.named_hold().is_some() || is_exempt {
            return Ok(None);
        }
        if request.is_correction() {
            return Ok(None);
        }
        if request.terms().purpose.transaction().is_some() {
            let mut all = request.transaction_legs();
            all.retain(|(_, leg)| !leg.has_hold());
            let pays = all.iter().any(|(_, leg)| leg.payer == account);
            all.retain(|(_, leg)| account == if pays { leg.payer } else { leg.payee });
            let legs: Vec<_> = all.iter().map(|it| it.0).collect();
            return if legs.is_empty() {
                Ok(None)
            } else {
                self.ruling_on_legs(account, legs).await
            };
        }
        let exchange = request.exchange_legs();
        if let [first, .., last] = exchange.as_slice() {
            return self.ruling_on_exchange(account, first, last).await;
        }
        let mut legs: Vec<_> = request.legs().collect();
        // A chain tests a refund that proves no payment as a payout.
        if legs[0].kind == PaymentKind::Refund
            && !matches!(request.terms().purpose, Purpose::Refund(_))
        {
            legs[0].kind = PaymentKind::Payout;
        }
        self.ruling_on_legs(account, legs).await
    }

    /// A chain tests each end for the whole exchange and for its own leg.
    async fn ruling_on_exchange(
        self,
        account: AccountId,
        first: &Payment,
        last: &Payment,
    ) -> Result<Option<Ruling>, AskError> {
        if account == first.debit {
            return self.ruling_on_legs(account, tested_for_payer(first, last).into()).await;
        }
        let [own_leg, whole] = tested_for_payee(first.debit, last);
        match self.ruling_on_legs(account, vec![own_leg]).await? {
            refused @ Some(Ruling { refusal: Some(_), .. }) => Ok(refused),
            _ => self.ruling_on_legs(account, vec![whole]).await,
        }
    }

    async fn ruling_on_legs(
        self,
        account: AccountId,
        legs: Vec<Payment>,
    ) -> Result<Option<Ruling>, AskError> {
        let query = ComplianceQuery::Ruling { account, legs };
        match self.ask_home(account, query).await? {
            ComplianceAnswer::Ruling(ruling) => Ok(ruling),
            _ => Err(OTHER_ANSWER),
        }
    }

    /// The names of a rule. `None` if it is of another institution's policy.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn name_rule(self, id: RuleId) -> Result<Option<NamedRule>, AskError> {
        let mut policies = self.in_force().await?.published.into_iter().map(|it| it.0);
        let Some(policy) = policies.find(|it| it.number() == id.policy) else { return Ok(None) };
        let version = self.version(policy, id.version).await?;
        let rule = version.and_then(|it| it.table.rules.into_iter().nth(id.rule.into()));
        Ok(rule.map(|rule| NamedRule { policy, version: id.version, name: rule.name }))
    }

    /// The rule behind a receipt of this chain. For a replay or a returned transfer it reads the outcome
    /// that has the rule. `payment` has the id of the first submission. `None` if no rule has caused the
    /// receipt, or if the tested account is another institution's.
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer.
    pub async fn rule_of(
        self,
        payment: &Payment,
        chain: ChainId,
        receipt: &Receipt,
    ) -> Result<Option<NamedRule>, AskError> {
        let tested = match (receipt.detail(), receipt.code) {
            (Detail::Rule(id), _) => return self.name_rule(id).await,
            (_, OutcomeCode::PolicyRefused) => payment.debit,
            (_, OutcomeCode::CreditAccountFrozen) if payment.credit.is_user() => payment.credit,
            _ => return Ok(None),
        };
        if !self.client.access().covers(tested) {
            return Ok(None);
        }
        let mut chains = self.client.chains_of(tested);
        chains.retain(|it| *it != chain);
        for chain in receipt.replay.then_some(chain).into_iter().chain(chains) {
            let found = self.client.outcome_on(chain, payment.id).await?;
            let found = found.filter(|it| it.payment == Some(*payment));
            if let Some(Detail::Rule(id)) = found.map(|it| it.receipt.detail()) {
                return self.name_rule(id).await;
            }
        }
        Ok(None)
    }

    /// The fees that this chain has taken for a payment, split or hold, as far as the certificate may read them.
    /// Each is a payment of its own, which its merchant can refund.
    /// From version 9 of the rules on, those of a pending transfer are only reserved, and its refusal frees them.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn fees(self, chain: ChainId, id: PaymentId) -> Result<Vec<Payment>, AskError> {
        let mut fees = Vec::new();
        for number in (0..).take(FEES_MAX) {
            let query = tributary_wire::query::Query::Outcome(id.fee(number));
            let outcome = self.client.read_outcome(chain, query).await?;
            match outcome.answer.found.filter(|it| it.receipt.link() == Some(Link::FeeOf(id))) {
                Some(fee) => fees.extend(fee.payment),
                None if outcome.is_withheld => {}
                None => break,
            }
        }
        Ok(fees)
    }

    /// Adds its rule to the reason of a refusal. The error stands without it too, so it is returned as it is if
    /// no chain tells the name.
    pub(crate) async fn naming_rule(
        self,
        request: &Request,
        mut error: PayError,
        deadline: Instant,
    ) -> PayError {
        let (PayError::Refused { id, outcome, reason, .. }
        | PayError::NotAccepted { id, outcome: Some(outcome), reason, .. }) = &mut error
        else {
            return error;
        };
        let payment = Payment { id: *id, ..*request.payment() };
        let read = self.rule_of(&payment, outcome.chain, &outcome.receipt);
        if let Ok(Ok(Some(rule))) = timeout_at(deadline.min(Instant::now() + NAME_WAIT), read).await
        {
            *reason = rule.reason(outcome.receipt.code);
        }
        error
    }
}

impl NamedRule {
    /// Why a payment has this code, for people.
    #[must_use]
    pub fn reason(&self, code: OutcomeCode) -> String {
        match code {
            OutcomeCode::ApprovalMissing => format!("the {self} demands an approval"),
            OutcomeCode::CreditAccountFrozen => {
                format!("the {self} does not let the payee receive it")
            }
            _ => format!("the {self} does not allow it"),
        }
    }
}
