//! Requests, sends and returns a withdrawal, and books a lost one again. Each step can be repeated.
//!
//! A step that moves money has three parts, so that a front-end can add texts and signatures:
//! `plan_*` makes the request, the front-end sends it, and `confirm` reads the result.

use tributary_client::{
    AccountId, AccountStatus, Amount, AskError, AssetId, OutcomeCode, Payment, PaymentDraft,
    Reference, Request, new_payment_id, wall_clock,
};
use tributary_database::withdrawals::WithdrawalContent;

use super::read::Checked;
use super::{
    BANK_REFERENCE_CHARACTERS_MAX, KEYS_KEPT, Result, Withdrawal, WithdrawalError, WithdrawalId,
    WithdrawalState, Withdrawals,
};
use crate::Blocked;

#[derive(Debug, Clone, Copy)]
pub struct WithdrawalRequest {
    pub id: WithdrawalId,
    pub amount: Amount,
    pub asset: AssetId,
    pub reference: Reference,
}

/// The request to send. `None` if an earlier call has made the step.
pub type Step = Option<Request>;

impl WithdrawalRequest {
    const fn content(&self) -> WithdrawalContent {
        WithdrawalContent { amount: self.amount, asset: self.asset, reference: self.reference }
    }
}

impl Withdrawals<'_> {
    /// A repeated request also books a lost `redeem` again.
    pub async fn plan_request(self, wanted: &WithdrawalRequest) -> Result<Step> {
        let Checked { withdrawal, redeems, .. } = self.check(wanted.id).await?;
        let redeem = self.redeem(wanted.id.account(), wanted.content());
        match withdrawal {
            None => {
                Ok(Some(Request::from(redeem).with_key(redeems.last_key().kept_for(KEYS_KEPT))))
            }
            Some(it) if (Payment { id: redeem.id, ..it.first_payment }) != redeem => {
                Err(WithdrawalError::OtherContent(wanted.id))
            }
            Some(it) if it.is_lost && it.payment.is_none() => {
                // The first attempt is plain, so that the signatures of the original request fit it.
                self.attempt(&it, redeem, Some(&redeems), redeems.last.is_some()).await
            }
            Some(_) => Ok(None),
        }
    }

    /// Call it before the `redeem` is sent, so that no crash keeps a withdrawal out of the lists.
    /// `false` if it was booked before. Then attach no texts: the first ones count, and may be erased.
    pub async fn store_request(self, wanted: &WithdrawalRequest) -> Result<bool> {
        let (id, account) = (wanted.id.to_string(), wanted.id.account());
        Ok(self
            .database
            .add_withdrawal(&id, account, wanted.content(), wall_clock(), false)
            .await?)
    }

    /// It needs no `sent`: a bank can reject an order at once, and a restored database can lack the mark.
    /// Once it has succeeded, the withdrawal can no longer be marked as sent.
    /// So one that can still be sent is left as it is if its account would refuse the money.
    pub async fn plan_return(self, id: WithdrawalId, must_be_unsent: bool) -> Result<Step> {
        let Checked { withdrawal, returns, .. } = self.check(id).await?;
        match withdrawal.ok_or(WithdrawalError::Unknown(id))? {
            it if it.state == WithdrawalState::Returned => Ok(None),
            it if it.payment.is_none() => Err(WithdrawalError::Lost),
            it => {
                let step =
                    self.attempt(&it, reversed(&it.first_payment), returns.as_ref(), true).await?;
                if let Some(issue) = &step
                    && !issue.is_correction()
                    && it.sent.is_none()
                    && !it.is_owed
                    && let Some(code) = Box::pin(self.expected_refusal(issue)).await?
                {
                    return Err(WithdrawalError::NotReturnable(code));
                }
                let has_begun = self.database.begin_return(&id.to_string(), must_be_unsent).await?;
                if has_begun { Ok(step) } else { Err(WithdrawalError::MayBeSent) }
            }
        }
    }

    /// The `redeem` or the return that a restore of the cluster has lost.
    pub async fn plan_rebooking(self, id: WithdrawalId) -> Result<Step> {
        let Checked { withdrawal, redeems, returns } = self.check(id).await?;
        match withdrawal.ok_or(WithdrawalError::Unknown(id))? {
            it if !it.is_lost => Ok(None),
            it if it.payment.is_none() => {
                let redeem = Payment { id: new_payment_id(), ..it.first_payment };
                self.attempt(&it, redeem, Some(&redeems), true).await
            }
            it => self.attempt(&it, reversed(&it.first_payment), returns.as_ref(), true).await,
        }
    }

    /// Of several calls at once, only one gets `replayed: false`.
    pub async fn mark_sent(
        self,
        id: WithdrawalId,
        bank_reference: Option<&str>,
    ) -> Result<Withdrawal> {
        self.mark(id, bank_reference, true).await
    }

    /// Records an order that the bank has already, also for a frozen or blocked account. The result
    /// always has `replayed`, because it permits no new order.
    pub async fn mark_already_sent(
        self,
        id: WithdrawalId,
        bank_reference: Option<&str>,
    ) -> Result<Withdrawal> {
        Ok(Withdrawal { replayed: true, ..self.mark(id, bank_reference, false).await? })
    }

    async fn mark(
        self,
        id: WithdrawalId,
        bank_reference: Option<&str>,
        is_new_order: bool,
    ) -> Result<Withdrawal> {
        let is_line = |text: &str| {
            (1..=BANK_REFERENCE_CHARACTERS_MAX).contains(&text.chars().count())
                && !text.contains(char::is_control)
        };
        if !bank_reference.is_none_or(is_line) {
            return Err(WithdrawalError::BankReference);
        }
        let found = sendable(self.get(id).await?)?;
        if found.sent.is_none() {
            Box::pin(self.keep_proof(&found, is_new_order)).await?;
        }
        if found.sent.is_none() && is_new_order {
            let (status, blocked) = Box::pin(self.status_of(id.account())).await?;
            if status == AccountStatus::Frozen || blocked.orders.is_blocked {
                return Err(WithdrawalError::AccountFrozen);
            }
        }
        let is_first = self
            .database
            .mark_withdrawal_sent(&id.to_string(), bank_reference, wall_clock())
            .await?;
        let sent = sendable(self.confirm(id, !is_first).await?)?;
        if sent.sent.is_none() {
            return Err(WithdrawalError::Returned);
        }
        if sent.bank_reference.as_deref() != bank_reference {
            return Err(WithdrawalError::SentOtherwise);
        }
        Ok(Withdrawal { replayed: sent.replayed || sent.is_recovered, ..sent })
    }

    /// The withdrawal after a step. No failure of this read may suggest that the step was not made.
    pub async fn confirm(self, id: WithdrawalId, replayed: bool) -> Result<Withdrawal> {
        let found = self.get(id).await;
        let found = found.map_err(|error| WithdrawalError::Unconfirmed(error.to_string()))?;
        Ok(Withdrawal { replayed, ..found })
    }

    /// Sends a step as it is, and confirms it.
    pub async fn carry_out(self, id: WithdrawalId, step: Step) -> Result<Withdrawal> {
        let Some(request) = step else { return self.confirm(id, true).await };
        let done = Box::pin(self.client.send(request)).await;
        let done = done.map_err(|error| WithdrawalError::Pay(Box::new(error)))?;
        self.confirm(id, done.outcome.receipt.replay).await
    }

    /// What the account's status, orders and policies would say to a return now.
    async fn expected_refusal(self, issue: &Request) -> Result<Option<OutcomeCode>> {
        let account = issue.payment().credit;
        let (status, blocked) = self.status_of(account).await?;
        let is_refused = match blocked.status(status) {
            AccountStatus::Closed => return Ok(Some(OutcomeCode::CreditAccountClosed)),
            AccountStatus::Frozen => true,
            // No policy tests a merchant's deposit.
            AccountStatus::Open if !account.is_user() => false,
            AccountStatus::Open => match self.client.compliance().ruling(account, issue).await {
                // Older programs have no policies.
                Err(AskError::Refused(_)) => false,
                ruling => ruling?.is_some_and(|it| it.refusal.is_some()),
            },
        };
        Ok(is_refused.then_some(OutcomeCode::CreditAccountFrozen))
    }

    async fn status_of(self, account: AccountId) -> Result<(AccountStatus, Blocked)> {
        let status = match account.is_user() {
            true => self.client.account(account).await?.map(|it| it.value.status),
            false => self.client.settled_merchant(account).await?.map(|it| it.value.status),
        };
        let status =
            status.ok_or(AskError::OtherAnswer { asked: "the account of a withdrawal" })?;
        Ok((status, Blocked::read(self.client, account).await?))
    }
}

fn reversed(redeem: &Payment) -> Payment {
    let issue = PaymentDraft::between(redeem.credit, redeem.debit, redeem.amount, redeem.asset);
    *issue.with_reference(redeem.reference).payment()
}

fn sendable(withdrawal: Withdrawal) -> Result<Withdrawal> {
    match withdrawal.state {
        WithdrawalState::Returned => Err(WithdrawalError::Returned),
        _ if withdrawal.is_lost => Err(WithdrawalError::Lost),
        _ if withdrawal.is_owed => Err(WithdrawalError::Returned),
        _ => Ok(withdrawal),
    }
}
