//! Operations: they open and change accounts, and change the registry.
//!
//! Build one with [`Client::account_opening`], [`Client::merchant_opening`], [`status_change`] or
//! [`operation`]. [`Client::apply`] executes it, and its `Ok` means *done*. [`Client::operate`]
//! executes many. It and the other methods here return a refusal as `Ok`.

use tributary_chain::operation::{
    FloatPolicy, OpenAccount, OpenMerchant, RegistryChange, SetFloat, SetStatus,
};
use tributary_chain::{AccountStatus, Action, Operation};
use tributary_types::{AccountClass, AccountId, AccountName, AssetId, PublicKey};
use tributary_wire::router::{Outcome, REQUEST_OPERATIONS_MAX, RouterRequest};
use tributary_wire::{Canonical, encode};

use crate::connect::client::Client;
use crate::errors::OperationError;
use crate::pay::id::new_payment_id;
use crate::pay::reasons::reason;
use crate::{ItemError, ItemResult};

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

impl Client {
    /// Executes one operation. `Ok` means that it is in force on every chain: a new merchant can be
    /// paid, and a frozen one cannot. Doing the same again changes nothing.
    ///
    /// # Errors
    /// [`OperationError`].
    pub async fn apply(&self, operation: Operation) -> Result<(), OperationError> {
        let outcome = self.commit_operation(operation).await?;
        if outcome.chain == self.genesis().hf_chain() {
            self.wait_until_announced().await.map_err(OperationError::NotAnnounced)?;
        }
        Ok(())
    }

    /// Executes operations. Returns one result per operation, in order. `Ok` can be a refusal, and
    /// new merchants can be paid only after [`Client::wait_until_announced`]. [`Client::apply`]
    /// takes care of both, for one operation.
    #[must_use = "each result can be a refusal"]
    pub async fn operate(&self, operations: &[Operation]) -> Vec<ItemResult> {
        let times = operations.iter().map(|operation| operation.id.time()).collect();
        let results = self.submit_rounds(times, Some(REQUEST_OPERATIONS_MAX), |round| {
            let chosen = round.iter().map(|index| operations[*index].clone());
            encode(&RouterRequest::Operate(Canonical(chosen.collect()))).into()
        });
        let results = results.await;
        for (operation, result) in operations.iter().zip(&results) {
            if let Action::Register(RegistryChange::Asset(asset)) = &operation.action
                && result.as_ref().is_ok_and(|outcome| outcome.receipt.code.is_committed())
            {
                self.known_assets().add(asset);
            }
        }
        results
    }

    /// The operation that opens a user account by name. If it has an `owner`, every debit needs a
    /// signature with that key.
    ///
    /// [`Client::apply`] follows the cluster's placement rules, and [`Client::resolve_user`] then
    /// tells the id. [`Client::operate`] does not: open many accounts with [`Client::open_users`].
    #[must_use]
    pub fn account_opening(
        &self,
        name: &AccountName,
        asset: AssetId,
        owner: Option<PublicKey>,
    ) -> Operation {
        let account = self.place_user(name, asset);
        operation(Action::OpenAccount(OpenAccount { account, asset, owner }))
    }

    /// The operation that opens a merchant by name.
    #[must_use]
    pub fn merchant_opening(
        &self,
        name: &AccountName,
        asset: AssetId,
        float: FloatPolicy,
    ) -> Operation {
        let account = self.place_merchant(name, asset);
        operation(Action::OpenMerchant(OpenMerchant { account, name: *name, asset, float }))
    }

    /// Opens a user account; see [`Client::account_opening`].
    ///
    /// # Errors
    /// [`ItemError`] if there is no receipt.
    pub async fn open_account(
        &self,
        name: &AccountName,
        asset: AssetId,
        owner: Option<PublicKey>,
    ) -> ItemResult {
        self.operate_one(self.account_opening(name, asset, owner)).await
    }

    /// Opens a merchant; see [`Client::merchant_opening`]. Returns when it can be paid.
    ///
    /// # Errors
    /// [`ItemError`] if there is no receipt, or if a user chain does not learn of the merchant
    /// before the deadline.
    pub async fn open_merchant(
        &self,
        name: &AccountName,
        asset: AssetId,
        float: FloatPolicy,
    ) -> ItemResult {
        self.operate_one(self.merchant_opening(name, asset, float)).await
    }

    /// Freezes, unfreezes or closes a user account or a merchant.
    ///
    /// # Errors
    /// [`ItemError`] if there is no receipt.
    pub async fn set_status(&self, account: AccountId, status: AccountStatus) -> ItemResult {
        self.operate_one(status_change(account, status)).await
    }

    /// Sets how much of a merchant's money stays on each user chain, for refunds.
    ///
    /// # Errors
    /// [`ItemError`] if there is no receipt.
    pub async fn set_float(&self, account: AccountId, float: FloatPolicy) -> ItemResult {
        self.operate_one(operation(Action::SetFloat(SetFloat { account, float }))).await
    }

    /// Changes the registry of assets, institutions and keys. Only the operating institution may
    /// do this.
    ///
    /// # Errors
    /// [`ItemError`] if there is no receipt.
    pub async fn change_registry(&self, change: RegistryChange) -> ItemResult {
        self.operate_one(operation(Action::Register(change))).await
    }

    /// `Ok` means that its own chain has executed it.
    pub(crate) async fn commit_operation(
        &self,
        operation: Operation,
    ) -> Result<Outcome, OperationError> {
        let id = operation.id;
        let outcome = self.operate_and_place(&mut [operation]).await.remove(0)?;
        let code = outcome.receipt.code;
        if !code.is_committed() {
            return Err(OperationError::Refused { code, reason: reason(id, &outcome.receipt) });
        }
        Ok(outcome)
    }

    async fn operate_one(&self, operation: Operation) -> ItemResult {
        let must_wait = allows_payments(&operation.action);
        let outcome = self.operate_and_place(&mut [operation]).await.remove(0)?;
        if must_wait && outcome.receipt.code.is_committed() {
            self.wait_until_announced().await.map_err(|error| ItemError::Unanswered {
                attempts: 1,
                last: OperationError::NotAnnounced(error).to_string(),
                may_have_executed: true,
            })?;
        }
        Ok(outcome)
    }
}

/// Whether a user chain would refuse payments until it learns of this action.
fn allows_payments(action: &Action) -> bool {
    match action {
        Action::OpenMerchant(_) => true,
        Action::SetMerchantStatus(set) => set.status == AccountStatus::Open,
        Action::Register(change) => !matches!(change, RegistryChange::RevokeKey(_)),
        Action::OpenAccount(_)
        | Action::PlaceAccount(_)
        | Action::SetAccountStatus(_)
        | Action::SetFloat(_)
        | Action::ChangeShape(_)
        | Action::ChangeValidators(_)
        | Action::SetRules(_) => false,
    }
}
