//! Takes a stored order to its end. Any gateway may do that at any time, and several at once.
//!
//! An order pays under a key that follows from its id, so it pays once. A rejection is final for one of three
//! reasons: the ledger keeps a refusal under that key, the database has the rejection before any payee, or
//! the last id under which the order may be sent has expired.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout_at};
use tributary_client::messages::{
    ApprovalQuestion, MessageError, NotApproved, PayeeCheck, PayeeQuestion,
};
use tributary_client::{
    AccountId, Client, Key, PayError, PaymentDraft, PaymentId, Request, TimeMs, Verdict, wall_clock,
};
use tributary_database::Error;
use tributary_database::iso20022::OrderRow;
use tributary_reports::iso20022::{
    Document, OrderDetails, Original, Rejection, Status, TransferParties, Uetr,
};
use tributary_reports::payees::is_called;
use tributary_routing::routing_account;

use super::forgotten::{self, Forgotten, status_of};
use super::requests::{Plan, Stop};
use super::{KEPT_MS, Notice, NoticedPayment, notify, probe};
use crate::accounts::currency;
use crate::api::Api;
use crate::problem::Problem;
use crate::problem::catalogue::Code;

/// Wraps the content of a merchant's transfer, so that release 0.3 cannot read it. It would pay a refund.
const MERCHANT_START: &str = r#"{"merchant":"#;

#[derive(Clone)]
pub struct StoredOrder {
    pub row: OrderRow,
    pub content: Content,
}

/// The column `content`.
#[derive(Clone, Serialize, Deserialize)]
pub struct Content {
    /// A hash of the accounts and the amount.
    pub essence: String,
    pub original: Original,
    /// No payment of this order has a later id. It can be before the order's arrival, so that every id expires in time.
    pub deadline: TimeMs,
    /// No attempt starts after this time. Release 0.3 does not know it, and stops at `deadline`.
    pub submit_until: Option<TimeMs>,
    /// `None` if it was rejected on arrival.
    pub plan: Option<Plan>,
    /// With it, `plan` is stored as null, so that release 0.3 cannot pay the order.
    pub stop: Option<Stop>,
    /// When its stop has ended.
    pub released: Option<TimeMs>,
    /// For a merchant's transfer: the usual ids of a customer with the creditor's account name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub usual_payees: Vec<AccountId>,
}

impl Content {
    pub fn to_json(&self) -> String {
        let stored = Self { plan: self.plan.filter(|_| self.stop.is_none()), ..self.clone() };
        let json = serde_json::to_string(&stored).expect("no map has other keys than text");
        let is_wrapped =
            self.plan.is_some_and(|it| it.account.is_merchant() && it.returned.is_none());
        if is_wrapped { format!("{MERCHANT_START}{json}}}") } else { json }
    }
}

impl StoredOrder {
    pub fn of(row: OrderRow) -> Result<Self, Error> {
        let wrapped = row.content.strip_prefix(MERCHANT_START).and_then(|it| it.strip_suffix('}'));
        let content = serde_json::from_str(wrapped.unwrap_or(&row.content));
        let mut content: Content =
            content.map_err(|error| Error::Damaged(format!("the order {}: {error}", row.id)))?;
        content.plan = content.stop.map(|it| it.plan).or(content.plan);
        Ok(Self { row, content })
    }

    /// The caller gets the status, so the inbox needs none.
    pub async fn advance_for_caller(
        &mut self,
        api: &Api,
        client: &Client,
        deadline: Instant,
    ) -> Status {
        let advanced = timeout_at(deadline, self.advance(api, client)).await;
        let status =
            advanced.unwrap_or_else(|_| Status::Pending("its outcome is not known yet".to_owned()));
        if let Ok(Err(problem)) = timeout_at(deadline, self.finish(api, client, &status)).await {
            tracing::debug!("the order {} is finished later: {}", self.row.id, problem.0.detail);
        }
        status
    }

    /// Whatever fails leaves it pending. A rejection is stored first, because a restore of the ledger can lose it.
    pub async fn advance(&mut self, api: &Api, client: &Client) -> Status {
        self.advance_from(api, client, None).await
    }

    /// `known` is what [`Self::in_ledger`] has just found. Without it the ledger is asked.
    pub async fn advance_from(
        &mut self,
        api: &Api,
        client: &Client,
        known: Option<Status>,
    ) -> Status {
        let advanced = async {
            let status = Box::pin(self.pay(api, client, known)).await?;
            if let (Status::Rejected(rejection), None) = (&status, &self.row.rejection) {
                api.database.reject_iso_order(&self.row.id, &rejection.to_json()).await?;
            }
            Ok(status)
        };
        advanced.await.unwrap_or_else(|problem: Problem| Status::Pending(problem.0.detail))
    }

    /// After a final status, it ends the work on the order.
    pub async fn finish(&self, api: &Api, client: &Client, status: &Status) -> Result<(), Problem> {
        if self.row.due.is_none() || matches!(status, Status::Pending(_)) {
            return Ok(());
        }
        self.announce(client, status).await?;
        Ok(api.database.finish_iso_order(&self.row.id, status.payment()).await?)
    }

    /// Sends the message of a paid order to the payee's institution, which takes it once.
    pub async fn announce(&self, client: &Client, status: &Status) -> Result<(), Problem> {
        let OrderRow { account, payee, document, .. } = self.row.clone();
        let (Some(id), Some(payer), Some(payee), Some(document)) =
            (status.payment(), account, payee, document)
        else {
            return Ok(());
        };
        let notice = Notice { document, payment: Some(NoticedPayment { id, payer, payee }) };
        let problem = match notify(client, payee.institution(), &notice).await {
            Err(problem) if problem.is(Code::WrongState) => problem,
            other => return other,
        };
        if self.has_lost_message(client, id, routing_account(payer, payee)).await? {
            tracing::warn!("a restore of the database has lost the message of payment {id}");
            return Ok(());
        }
        tracing::warn!("the message of payment {id} is not taken: {:?}", problem.0.detail);
        Err(problem)
    }

    /// A retry after a restore stores the message with a new salt, so no bank will ever take it.
    async fn has_lost_message(
        &self,
        client: &Client,
        id: PaymentId,
        customer: AccountId,
    ) -> Result<bool, Problem> {
        let Some((payment, _)) = client.payment_at(customer, id).await? else { return Ok(false) };
        let both = client.prove_document(&payment).await?.zip(self.content.plan);
        Ok(both.is_some_and(|(paid, plan)| paid.fingerprint != plan.fingerprint))
    }

    /// What the ledger keeps of the order. It overrides a stored rejection.
    pub async fn in_ledger(&self, client: &Client) -> Result<Option<Status>, Problem> {
        let (Some(plan), Some(payee)) = (self.content.plan, self.row.payee) else {
            let found = self.forgotten(client, &self.content.usual_payees).await?;
            return Ok(found.map(|it| it.status));
        };
        let kept = client.kept_key(self.key(), plan.account, payee).await?;
        Ok(kept.map(|it| status_of(it.id, it.code)))
    }

    async fn forgotten(
        &self,
        client: &Client,
        payees: &[AccountId],
    ) -> Result<Option<Forgotten>, Problem> {
        let Some(plan) = self.content.plan else { return Ok(None) };
        let Original { uetr, transaction_id, .. } = &self.content.original;
        let derived = transaction_id.as_deref().map(|id| Uetr::derived(client.institution(), id));
        let derived = derived.filter(|it| it != uetr).map(|it| key_of(&it.to_string()));
        let is_creditor = |account: AccountId| -> Result<bool, Problem> {
            Ok(match self.parties()? {
                Some(it) => is_called(account, plan.peer, &it.creditor_account),
                // An erasure does not change the answer.
                None => self.row.rejection != Some(Rejection::duplicate().to_json()),
            })
        };
        Box::pin(forgotten::find(client, plan, (self.key(), derived), payees, is_creditor)).await
    }

    /// Of two gateways that decide at once, both go on with the first decision.
    pub async fn decide(
        &mut self,
        api: &Api,
        decision: Result<AccountId, Rejection>,
    ) -> Result<(), Problem> {
        let decision = decision.map_err(|it| it.to_json());
        let decision = decision.as_ref().copied().map_err(String::as_str);
        self.row = api.database.decide_iso_order(&self.row.id, decision).await?;
        Ok(())
    }

    async fn pay(
        &mut self,
        api: &Api,
        client: &Client,
        known: Option<Status>,
    ) -> Result<Status, Problem> {
        if self.row.payee.is_some() {
            let known = if known.is_some() { known } else { self.in_ledger(client).await? };
            if let Some(status) = known {
                return Ok(status);
            }
        } else if let Some(found) = self.forgotten(client, &self.content.usual_payees).await? {
            self.decide(api, found.decision).await?;
            return Ok(found.status);
        }
        if self.content.stop.is_some() && self.row.rejection.is_none() {
            return Ok(Status::Pending("it waits for a review".to_owned()));
        }
        if let (Some(plan), None, None) = (self.content.plan, self.row.payee, &self.row.rejection) {
            let decision = self.find_payee(client, plan).await?;
            // The other bank's client can have placement rules of its own.
            if let Ok(payee) = decision
                && plan.is_payout(payee)
                && !self.content.usual_payees.contains(&payee)
                && let Some(found) = self.forgotten(client, &[payee]).await?
            {
                self.decide(api, found.decision).await?;
                return Ok(found.status);
            }
            self.decide(api, decision).await?;
        }
        let (Some(plan), Some(payee), None) =
            (self.content.plan, self.row.payee, &self.row.rejection)
        else {
            let rejection = self.row.rejection.as_deref().and_then(Rejection::from_json);
            let damaged = || Error::Damaged(format!("the order {} has no decision", self.row.id));
            return Ok(Status::Rejected(rejection.ok_or_else(damaged)?));
        };
        if self.has_timed_out() {
            return self.give_up(client, plan, payee).await;
        }
        let id = PaymentId::new(wall_clock().min(self.content.deadline), rand::random());
        let request = plan.request(client, payee).await?.with_id(id).with_key(self.key());
        match client.send(request.with_reference(self.content.original.uetr.reference())).await {
            Ok(done) => Ok(Status::Paid(done.id)),
            // Only a refusal that the key keeps holds for other ids too.
            Err(PayError::Refused { reason, .. }) => {
                Ok(self.in_ledger(client).await?.unwrap_or(Status::Pending(reason)))
            }
            Err(
                PayError::NotAccepted { outcome: Some(outcome), .. }
                | PayError::Pending { outcome, .. },
            ) => {
                let code = outcome.receipt.code;
                Ok(Status::Pending(format!("{code}: {}", code.reason())))
            }
            Err(PayError::NotAccepted { reason, .. }) => Ok(Status::Pending(reason)),
            Err(PayError::Unknown { .. }) => {
                Ok(Status::Pending("its outcome is not known yet".to_owned()))
            }
        }
    }

    /// A problem leaves the order undecided.
    async fn find_payee(
        &self,
        client: &Client,
        plan: Plan,
    ) -> Result<Result<AccountId, Rejection>, Problem> {
        let rejected = |code, reason| Ok(Err(Rejection::new(code, reason)));
        if self.has_timed_out() {
            return rejected("AB05", "the creditor's bank has not answered in time");
        }
        let Some(parties) = self.parties()? else {
            return rejected("NARR", "its message was erased");
        };
        // The money must not move unless its message can follow.
        if !probe(client, plan.peer).await? && plan.account.is_merchant() {
            return rejected(
                "AG03",
                "the creditor's bank must upgrade its gateway for a merchant's transfer",
            );
        }
        let question =
            PayeeQuestion { account: parties.creditor_account, name: parties.creditor_name };
        let (payee, needs_approval) = match client
            .messages()
            .check_payee(plan.peer, &question)
            .await
        {
            PayeeCheck::Match { account, needs_approval, .. }
                if is_called(account, plan.peer, &question.account) =>
            {
                (account, needs_approval)
            }
            PayeeCheck::Match { .. } => {
                return rejected("AC03", "the creditor's account has another name in the ledger");
            }
            PayeeCheck::CloseMatch { .. } => {
                return rejected("BE01", "close match: an acmt.023 tells the creditor's name");
            }
            PayeeCheck::NoMatch => {
                return rejected("AC03", "no open account has the creditor's id and name");
            }
            check @ PayeeCheck::NotPossible { .. } => {
                return Err(Code::PayeeNotMatched.because(check));
            }
        };
        if !needs_approval {
            return Ok(Ok(payee));
        }
        let (currency, document) = (currency(client, plan.asset).await?, self.row.document.clone());
        let question = ApprovalQuestion {
            payer: plan.account,
            payee,
            amount: plan.amount,
            currency,
            document,
        };
        match client.messages().ask_approval(&question).await {
            Ok(()) => Ok(Ok(payee)),
            // Its reason may name a person, and no erasure would reach it.
            Err(NotApproved::Declined(_)) => {
                rejected("MS03", "the creditor's bank has declined the payment")
            }
            // A review at that bank looks the same as a failure of its webhook.
            Err(NotApproved::Unanswered(MessageError::Failed)) => {
                Err(Code::NoAnswer.because("the creditor's bank has not approved it yet"))
            }
            Err(NotApproved::Unanswered(error)) => Err(error.into()),
        }
    }

    /// Once the last possible id has expired, the key can no longer be taken.
    async fn give_up(
        &self,
        client: &Client,
        plan: Plan,
        payee: AccountId,
    ) -> Result<Status, Problem> {
        let last = PaymentDraft::between(plan.account, payee, plan.amount, plan.asset);
        let last = last.with_id(PaymentId::new(self.content.deadline, rand::random()));
        let report = client.status(Request::from(last).with_key(self.key())).await?;
        let has_expired = report.verdict == Verdict::NeverExecuted;
        Ok(match self.in_ledger(client).await? {
            Some(status) => status,
            None if has_expired => {
                Status::Rejected(Rejection::new("AB06", "the ledger has not accepted it in time"))
            }
            None => Status::Pending(
                "its time is over, but an earlier attempt may still execute".to_owned(),
            ),
        })
    }

    /// `None` for a return, and once the document is erased.
    pub fn parties(&self) -> Result<Option<Box<TransferParties>>, Problem> {
        let Some(document) = &self.row.document else { return Ok(None) };
        Ok(match Document::read_forwarded(document)?.orders()?.pop().map(|it| it.details) {
            Some(OrderDetails::Transfer(parties)) => Some(parties),
            _ => None,
        })
    }

    fn has_timed_out(&self) -> bool {
        wall_clock() > self.content.submit_until.unwrap_or(self.content.deadline)
    }

    fn key(&self) -> Key {
        key_of(&self.row.id)
    }
}

/// The idempotency key under which the order with this id pays.
pub fn key_of(id: &str) -> Key {
    Key::reserved(&format!("iso20022 {id}")).kept_for(Duration::from_millis(KEPT_MS))
}
