//! The methods of [`Admin`], which used to be methods of [`Client`], and former ways to
//! execute one operation.

use tributary_chain::operation::Effect;
use tributary_wire::query::Events;

use crate::*;

#[doc(hidden)]
impl Client {
    pub async fn apply(&self, operation: Operation) -> Result<(), OperationError> {
        self.admin().apply(operation).await
    }

    #[must_use = "each result can be a refusal"]
    pub async fn operate(&self, operations: &[Operation]) -> Vec<ItemResult> {
        self.admin().operate(operations).await
    }

    #[must_use]
    pub fn account_opening(
        &self,
        name: &AccountName,
        asset: AssetId,
        owner: Option<PublicKey>,
    ) -> Operation {
        self.admin().account_opening(name, asset, owner)
    }

    #[must_use]
    pub fn merchant_opening(
        &self,
        name: &AccountName,
        asset: AssetId,
        float: FloatPolicy,
    ) -> Operation {
        self.admin().merchant_opening(name, asset, float)
    }

    #[must_use = "each result can be a refusal"]
    pub async fn open_users(&self, users: &[NewUser]) -> Vec<Result<AccountId, OperationError>> {
        self.admin().open_users(users).await
    }

    pub async fn channels(&self, chain: ChainId) -> Result<AsOf<Vec<ChannelStatus>>, AskError> {
        self.admin().channels(chain).await
    }

    pub async fn settlement(&self, chain: ChainId) -> Result<AsOf<SettlementStatus>, AskError> {
        self.admin().settlement(chain).await
    }

    pub async fn wait_until_announced(&self) -> Result<(), ChannelWaitError> {
        self.admin().wait_until_announced().await
    }

    pub async fn rules(&self) -> Result<Vec<AsOf<RulesView>>, AskError> {
        self.admin().rules().await
    }

    pub async fn check_rules_known(&self) -> Result<(), RulesError> {
        self.admin().check_rules_known().await
    }

    pub async fn upgrade_rules(&self) -> Result<Vec<RulesChanged>, RulesError> {
        self.admin().upgrade_rules().await
    }

    pub async fn upgrade_added_chains(&self) -> Result<Vec<RulesChanged>, RulesError> {
        self.admin().upgrade_added_chains().await
    }

    pub async fn change_limits(
        &self,
        change: impl Fn(&mut TermLimits),
    ) -> Result<Vec<RulesChanged>, RulesError> {
        self.admin().change_limits(change).await
    }

    pub async fn shape(&self) -> Result<Option<AsOf<ShapeView>>, AskError> {
        self.admin().shape().await
    }

    pub async fn change_shape(&self, change: ShapeChange) -> Result<(), OperationError> {
        self.admin().change_shape(change).await
    }

    pub async fn prove_shape(&self) -> Result<Option<Box<ShapeProof>>, AskError> {
        self.admin().prove_shape().await
    }

    pub async fn validators(&self, chain: ChainId) -> Result<AsOf<ValidatorsView>, AskError> {
        self.admin().validators(chain).await
    }

    pub async fn change_validators(
        &self,
        chain: ChainId,
        order: ValidatorOrder,
    ) -> Result<(), OperationError> {
        self.admin().change_validators(chain, order).await
    }

    pub async fn chains(&self) -> Result<Vec<ChainOverview>, AskError> {
        self.admin().chains().await
    }

    pub async fn books(&self) -> Result<BooksSummary, CheckBooksError> {
        self.admin().books().await
    }

    pub async fn books_of(&self, chain: ChainId) -> Result<BooksReport, AskError> {
        self.admin().books_of(chain).await
    }

    pub async fn blocks(
        &self,
        chain: ChainId,
        from: BlocksFrom,
        rows: WantedRows,
        limit: u32,
    ) -> Result<AsOf<Vec<BlockView>>, AskError> {
        self.admin().blocks(chain, from, rows, limit).await
    }

    pub async fn prove_block(
        &self,
        chain: ChainId,
        height: BlockHeight,
    ) -> Result<Option<BlockProof>, AskError> {
        self.admin().prove_block(chain, height).await
    }

    pub async fn events_at(
        &self,
        chain: ChainId,
        from: Position,
        limit: u32,
    ) -> Result<Events, AskError> {
        self.admin().events_at(chain, from, limit).await
    }

    pub async fn sent_batch(
        &self,
        chain: ChainId,
        position: Position,
    ) -> Result<Option<SentBatch>, AskError> {
        self.admin().sent_batch(chain, position).await
    }

    pub async fn clock_offset(&self) -> Result<ClockOffset, AskError> {
        self.admin().clock_offset().await
    }
}

/// Unlike [`Admin::apply`], these return a refusal as `Ok`, and wait for the user chains only where
/// a payment would otherwise be refused.
#[doc(hidden)]
impl Client {
    pub async fn open_account(
        &self,
        name: &AccountName,
        asset: AssetId,
        owner: Option<PublicKey>,
    ) -> ItemResult {
        self.operate_one(self.admin().account_opening(name, asset, owner)).await
    }

    pub async fn open_merchant(
        &self,
        name: &AccountName,
        asset: AssetId,
        float: FloatPolicy,
    ) -> ItemResult {
        self.operate_one(self.admin().merchant_opening(name, asset, float)).await
    }

    pub async fn set_status(&self, account: AccountId, status: AccountStatus) -> ItemResult {
        self.operate_one(status_change(account, status)).await
    }

    pub async fn set_float(&self, account: AccountId, float: FloatPolicy) -> ItemResult {
        self.operate_one(operation(Action::SetFloat(SetFloat { account, float }))).await
    }

    pub async fn change_registry(&self, change: RegistryChange) -> ItemResult {
        self.operate_one(operation(Action::Register(change))).await
    }

    async fn operate_one(&self, operation: Operation) -> ItemResult {
        let must_wait = operation.action.info().effect == Effect::AllowsPayments;
        let outcome = self
            .admin()
            .operate_and_place(&mut [operation])
            .await
            .remove(0)
            .map_err(|it| it.error)?;
        if must_wait && outcome.receipt.code.is_committed() {
            self.admin().wait_until_announced().await.map_err(|error| ItemError::Unanswered {
                attempts: 1,
                last: OperationError::NotAnnounced(error).to_string(),
                may_have_executed: true,
            })?;
        }
        Ok(outcome)
    }
}
