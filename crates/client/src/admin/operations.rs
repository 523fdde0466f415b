//! Operations: they open and change accounts, and change the registry.
//!
//! Build one with [`Admin::account_opening`], [`Admin::merchant_opening`], [`status_change`] or
//! [`operation`]. [`Admin::apply`] executes it, and its `Ok` means *done*. [`Admin::operate`]
//! executes many, and returns a refusal as `Ok`.

use tributary_chain::charter::CharterChange;
use tributary_chain::operation::{FloatPolicy, OpenAccount, OpenMerchant, SetStatus};
use tributary_chain::{AccountStatus, Action, Operation};
use tributary_decisions::sdk::undecided::{ResultWithCause, Undecided, without_causes};
use tributary_ledger::outcome::Subject;
use tributary_types::{
    AccountClass, AccountId, AccountName, AssetId, OutcomeCode, PaymentId, PublicKey,
};
use tributary_wire::router::{Outcome, REQUEST_OPERATIONS_MAX, RouterRequest};
use tributary_wire::{Canonical, encode};

use crate::pay::reasons::reason;
use crate::{Admin, ItemResult, NotFinal, OperationError, new_payment_id};

/// An operation with a new id.
#[must_use]
pub fn operation(action: Action) -> Operation {
    Operation { id: new_payment_id(), action }
}

/// The operation that freezes, reopens or closes a user account or a merchant.
#[must_use]
pub fn status_change(account: AccountId, status: AccountStatus) -> Operation {
    let set = SetStatus { account, status };
    operation(match account.class() {
        AccountClass::Hf => Action::SetMerchantStatus(set),
        _ => Action::SetAccountStatus(set),
    })
}

impl Admin<'_> {
    /// Executes one operation. `Ok` means that it is in force on every chain: a new merchant can be
    /// paid, and a frozen one cannot. Doing the same again changes nothing.
    ///
    /// An institution that has removed itself can read no chain, so for it `Ok` means that the HF chain has
    /// executed the removal.
    ///
    /// # Errors
    /// [`OperationError`].
    pub async fn apply(self, operation: Operation) -> Result<(), OperationError> {
        let is_leaving = matches!(&operation.action, Action::ChangeCharter(change)
            if matches!(**change, CharterChange::Remove(it) if it.institution == self.client.institution()));
        let waits = !is_leaving && operation.action.may_be_announced();
        let outcome = self.commit_operation(operation).await?;
        if waits && outcome.chain == self.client.genesis().hf_chain() {
            self.wait_until_announced().await.map_err(OperationError::NotAnnounced)?;
        }
        Ok(())
    }

    /// Executes operations. Returns one result per operation, in order. `Ok` can be a refusal, and
    /// new merchants can be paid only after [`Admin::wait_until_announced`]. [`Admin::apply`]
    /// takes care of both, for one operation.
    #[must_use = "each result can be a refusal"]
    pub async fn operate(self, operations: &[Operation]) -> Vec<ItemResult> {
        for operation in operations {
            if let Err(error) = self.check_first_use(&operation.action).await {
                return vec![Err(error); operations.len()];
            }
        }
        without_causes(self.operate_with_doubts(operations).await.0)
    }

    /// Like [`Admin::operate`], and also returns [`Undecided::refused_in_doubt`].
    pub(super) async fn operate_with_doubts(
        self,
        operations: &[Operation],
    ) -> (Vec<ResultWithCause>, Vec<(usize, OutcomeCode)>) {
        let times = operations.iter().map(|operation| operation.id.time()).collect();
        let request = |round: &[usize]| {
            let chosen = round.iter().map(|index| operations[*index].clone());
            encode(&RouterRequest::Operate(Canonical(chosen.collect()))).into()
        };
        let finish =
            |items: Undecided| (items.refused_in_doubt().to_vec(), items.finish_with_causes());
        let (in_doubt, mut results) = self
            .client
            .submit_rounds(times, Some(REQUEST_OPERATIONS_MAX), request, |_| None, finish)
            .await;
        if self.client.checks_proofs {
            let subjects: Vec<_> = operations.iter().map(Subject::Operation).collect();
            Box::pin(self.client.check_receipts(&subjects, &mut results)).await;
        }
        for (operation, result) in operations.iter().zip(&results) {
            if let Some(asset) = operation.action.new_asset()
                && result.as_ref().is_ok_and(|outcome| outcome.receipt.code.is_committed())
            {
                self.client.known_assets().add(asset);
            }
        }
        (results, in_doubt)
    }

    /// The operation that opens a user account by name. If it has an `owner`, every debit needs a
    /// signature with that key.
    ///
    /// [`Admin::apply`] follows the cluster's placement rules, and [`Client::resolve_user`](crate::Client::resolve_user) then
    /// tells the id. [`Admin::operate`] does not: open many accounts with [`Admin::open_users`].
    #[must_use]
    pub fn account_opening(
        self,
        name: &AccountName,
        asset: AssetId,
        owner: Option<PublicKey>,
    ) -> Operation {
        let account = self.client.place_user(name, asset);
        operation(Action::OpenAccount(OpenAccount { account, asset, owner }))
    }

    /// The operation that opens a merchant by name.
    #[must_use]
    pub fn merchant_opening(
        self,
        name: &AccountName,
        asset: AssetId,
        float: FloatPolicy,
    ) -> Operation {
        let account = self.client.place_merchant(name, asset);
        operation(Action::OpenMerchant(OpenMerchant { account, name: *name, asset, float }))
    }

    /// `Ok` means that its own chain has executed it.
    pub(crate) async fn commit_operation(
        self,
        operation: Operation,
    ) -> Result<Outcome, OperationError> {
        self.check_first_use(&operation.action).await?;
        let (id, mut operations) = (operation.id, [operation]);
        let result = self.operate_and_place(&mut operations).await.remove(0);
        let explain = |code| {
            let action = &operations[0].action;
            let of_clearing =
                crate::features::clearing::reasons::explain(action, code).map(str::to_owned);
            of_clearing.or_else(|| crate::features::compliance::reasons::explain(action, code))
        };
        let error = match committed(id, result) {
            Ok(outcome) => return Ok(outcome),
            Err(error) => error.explained(explain),
        };
        // The refusal stands even if the debt cannot be read.
        if error.code() == Some(OutcomeCode::AccountNotEmpty)
            && let Action::SetAccountStatus(set) | Action::SetMerchantStatus(set) =
                &operations[0].action
            && let Ok(Some(line)) = Box::pin(self.client.credit_line(set.account)).await
            && !line.value.debt.is_zero()
        {
            let debt = Box::pin(self.shown_amount(set.account, line.value.debt)).await;
            let reason =
                format!("the account has a debt of {debt}: it must be repaid or written off first");
            return Err(error.explained(|_| Some(reason)));
        }
        Err(error)
    }
}

/// The outcome of an operation, if it was executed.
pub(super) fn committed(id: PaymentId, result: ResultWithCause) -> Result<Outcome, OperationError> {
    Err(match result {
        Ok(outcome) if outcome.receipt.code.is_committed() => return Ok(outcome),
        Ok(Outcome { receipt, .. }) => {
            OperationError::Refused { code: receipt.code, reason: reason(id, &receipt) }
        }
        Err(failure) => match failure.passing_cause.map(|it| *it) {
            Some(NotFinal::Receipt(Outcome { receipt, .. })) => {
                OperationError::NotFinal { code: Some(receipt.code), reason: reason(id, &receipt) }
            }
            Some(NotFinal::Batch(reason)) => OperationError::NotFinal { code: None, reason },
            None => failure.error.into(),
        },
    })
}
