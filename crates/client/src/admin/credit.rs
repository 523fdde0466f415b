//! Sets credit lines and writes off debts.

use tributary_chain::Action;
use tributary_chain::credit::{ChangeCredit, CreditChange};
use tributary_types::{AccountId, Amount, OutcomeCode};

use crate::{Admin, ItemError, OperationError, operation};

impl Admin<'_> {
    /// Sets the credit line of a customer or merchant, or writes off debt. Doing the same again changes
    /// nothing. It needs version 9 of the rules.
    ///
    /// # Errors
    /// [`OperationError`].
    pub async fn change_credit(
        self,
        account: AccountId,
        change: CreditChange,
    ) -> Result<(), OperationError> {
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
            let reason = format!(
                "{total} minor units are written off so far: name that total to write off more"
            );
            return Err(error.explained(|_| Some(reason)));
        }
        Err(error.explained(|code| explain(code).map(str::to_owned)))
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
