//! Sets credit lines and writes off debts.

use tributary_chain::Action;
use tributary_chain::credit::{ChangeCredit, CreditChange};
use tributary_types::{AccountId, Amount, AssetId, OutcomeCode};

use super::first_use::not_submitted;
use crate::{AccountStatus, Admin, AskError, ItemError, OperationError, operation};

impl Admin<'_> {
    /// Sets the credit line of a customer or merchant, or writes off debt. Doing the same again changes
    /// nothing. It needs version 9 of the rules. With a closed account or lender, the limit must be 0.
    ///
    /// # Errors
    /// [`OperationError`].
    pub async fn change_credit(
        self,
        account: AccountId,
        change: CreditChange,
    ) -> Result<(), OperationError> {
        if let CreditChange::Set(terms) = change
            && !terms.limit.is_zero()
        {
            for (party, role) in [(account, "account"), (terms.lender, "lender")] {
                Box::pin(self.check_not_closed(party, role)).await?;
            }
        }
        let action = Action::ChangeCredit(ChangeCredit { account, change });
        let Err(error) = self.commit_operation(operation(action)).await else { return Ok(()) };
        if let CreditChange::WriteOff(wanted) = change
            && error.code() == Some(OutcomeCode::RefundedTotalDiffers)
        {
            // An earlier call may have written it off.
            let line =
                self.client.credit_line(account).await.map_err(|error| ItemError::Unanswered {
                    attempts: 1,
                    last: error.to_string(),
                    may_have_executed: true,
                })?;
            let total = line.map_or(Amount::ZERO, |it| it.value.written_off);
            if wanted.written_off_before.checked_add(wanted.amount) == Some(total) {
                return Ok(());
            }
            let total = Box::pin(self.shown_amount(account, total)).await;
            let reason =
                format!("{total} is written off so far: name that total to write off more");
            return Err(error.explained(|_| Some(reason)));
        }
        // The refusal stands even if its cause cannot be read.
        if let CreditChange::Set(terms) = change
            && error.code() == Some(OutcomeCode::StatusConflict)
            && let Ok(Some(cause)) = Box::pin(self.credit_conflict(account, terms.lender)).await
        {
            return Err(error.explained(|_| Some(cause.to_owned())));
        }
        Err(error.explained(|code| explain(code).map(str::to_owned)))
    }

    /// For the text of a refusal, which stands even if the account's currency cannot be read.
    pub(super) async fn shown_amount(self, account: AccountId, amount: Amount) -> String {
        match self.asset_and_status(account).await {
            Ok(Some((asset, _))) => self.client.money(amount, asset).to_string(),
            _ => format!("{amount} minor units"),
        }
    }

    /// The ledger accepts a closed party, although it can never borrow or lend.
    async fn check_not_closed(self, party: AccountId, role: &str) -> Result<(), OperationError> {
        if !self.client.access().covers(party) {
            return Ok(());
        }
        let found = self.asset_and_status(party).await.map_err(not_submitted)?;
        if let Some((_, AccountStatus::Closed)) = found {
            let reason = format!("the {role} is closed, so the limit can only be 0");
            return Err(OperationError::Refused { code: OutcomeCode::StatusConflict, reason });
        }
        Ok(())
    }

    /// Of a customer or merchant.
    async fn asset_and_status(
        self,
        account: AccountId,
    ) -> Result<Option<(AssetId, AccountStatus)>, AskError> {
        Ok(if account.is_merchant() {
            self.client.settled_merchant(account).await?.map(|it| (it.value.asset, it.value.status))
        } else {
            self.client.account(account).await?.map(|it| (it.value.asset, it.value.status))
        })
    }

    /// Which cause of `status_conflict` holds now.
    async fn credit_conflict(
        self,
        account: AccountId,
        lender: AccountId,
    ) -> Result<Option<&'static str>, AskError> {
        let line = self.client.credit_line(account).await?;
        if !account.is_merchant()
            || line.is_some_and(|it| it.value.lender != lender && !it.value.debt.is_zero())
        {
            return Ok(Some("the lender cannot change while there is a debt"));
        }
        let merchant = self.client.settled_merchant(account).await?;
        if merchant.is_some_and(|it| !it.value.float.target.is_zero()) {
            return Ok(Some("a merchant with a float cannot borrow: set its float to 0 first"));
        }
        let line = self.client.credit_line(lender).await?;
        let borrows = line.is_some_and(|it| !it.value.limit.is_zero() || !it.value.debt.is_zero());
        Ok(borrows.then_some("a merchant's lender cannot have a credit limit or debt itself"))
    }
}

/// Credit has no outcome codes of its own.
const fn explain(code: OutcomeCode) -> Option<&'static str> {
    Some(match code {
        OutcomeCode::UnknownDebitAccount => "there is no such account",
        OutcomeCode::UnknownCreditAccount => "the lender is not a known merchant",
        OutcomeCode::SameAccount => "an account cannot lend to itself",
        OutcomeCode::AssetMismatch => "the lender has another currency than the account",
        OutcomeCode::AmountOverflow => "the limit is above the largest amount of a payment",
        OutcomeCode::RefundExceedsPayment => "the amount is more than the debt",
        OutcomeCode::Unauthorized => {
            "account and lender must both be of this institution, which must be active"
        }
        OutcomeCode::StatusConflict => {
            "the lender cannot change while there is a debt. A merchant can borrow only without a \
             float, and from a lender that has no credit itself"
        }
        _ => return None,
    })
}
