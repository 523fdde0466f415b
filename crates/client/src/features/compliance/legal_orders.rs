//! Submits, lists and proves the orders of regulators.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep};
use tributary_chain::Action;
use tributary_ledger::compliance::{ComplianceAnswer, ComplianceQuery};
use tributary_ledger::proof::OutcomeProof;
use tributary_types::{AccountId, Amount, ChainId, PaymentId};

use super::{Compliance, ExecutedOrder, OTHER_ANSWER, Restriction, SignedOrder};
use crate::{AskError, ChannelWaitError, OperationError, operation};

const FLOATS_POLL: Duration = Duration::from_millis(50);
const READS_AT_ONCE_MAX: usize = 64;

impl Compliance<'_> {
    /// Has an order executed. Any institution can submit it, and the same order again has no effect. `Ok` means
    /// that it holds on every chain. It has the id of the operation, which
    /// [`Client::prove_payment`](crate::Client::prove_payment) proves.
    ///
    /// # Errors
    /// [`OperationError`].
    pub async fn enforce(self, order: SignedOrder) -> Result<PaymentId, OperationError> {
        let operation = operation(Action::Enforce(Box::new(order)));
        let id = operation.id;
        self.client.admin().apply(operation).await.map(|()| id)
    }

    /// Waits until the HF chain has `amount` of a merchant's money, or all of it. Only that can be seized. Any
    /// order in force brings the floats back, so block first. Returns false if floats are still out at the
    /// client's deadline, or if no order recalls them.
    ///
    /// # Errors
    /// [`ChannelWaitError`] if a chain does not answer or settle, or if the merchant is another institution's.
    pub async fn wait_for_floats(
        self,
        merchant: AccountId,
        amount: Amount,
    ) -> Result<bool, ChannelWaitError> {
        let (deadline, mut is_settled) = (Instant::now() + self.client.deadline(), false);
        loop {
            let found = self.client.settled_merchant(merchant).await?;
            let Some(view) = found.map(|it| it.value) else { return Ok(true) };
            if view.available >= amount || is_settled && view.balance == view.available.into() {
                return Ok(true);
            }
            if !is_settled {
                self.client.wait_until_settled().await?;
                is_settled = true;
                continue;
            }
            let is_recalled = self.orders_about(merchant).await?.iter().any(|it| it.is_in_force());
            if !is_recalled || Instant::now() >= deadline {
                return Ok(false);
            }
            sleep(FLOATS_POLL).await;
        }
    }

    /// All orders about the accounts that the certificate may read, from all chains, oldest first. Those of an
    /// account that is between two chains just now can be missing.
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer.
    pub async fn orders(self) -> Result<Vec<ExecutedOrder>, AskError> {
        let read = self.client.following(|client| async move {
            let mut all = Vec::new();
            for chain in client.chain_ids() {
                all.extend(client.compliance().orders_on(chain).await?);
            }
            Ok::<_, AskError>(all)
        });
        Ok(oldest_first(read.await?))
    }

    /// All orders about one account, oldest first.
    ///
    /// # Errors
    /// [`AskError`] if its chain does not answer, or if it is another institution's.
    pub async fn orders_about(self, account: AccountId) -> Result<Vec<ExecutedOrder>, AskError> {
        match self.ask_home(account, ComplianceQuery::OrdersAbout(account)).await? {
            ComplianceAnswer::Orders(page) => Ok(oldest_first(page.orders)),
            _ => Err(OTHER_ANSWER),
        }
    }

    /// What the orders in force come to, for each of these accounts. A chain that runs a release
    /// without orders has none.
    ///
    /// # Errors
    /// [`AskError`] if the chain of an account does not answer.
    pub async fn restrictions(self, accounts: &[AccountId]) -> Result<Vec<Restriction>, AskError> {
        let read = self.client.following(|client| async move {
            client.compliance().possibly_restricted(accounts).await
        });
        let found = self.read_restrictions(&read.await?).await?;
        Ok(accounts.iter().map(|it| found.get(it).copied().unwrap_or_default()).collect())
    }

    /// Reads each account by itself. A successor needs this, because its list of orders lacks the leaver's.
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer.
    #[doc(hidden)]
    pub async fn read_restrictions(
        self,
        accounts: &[AccountId],
    ) -> Result<BTreeMap<AccountId, Restriction>, AskError> {
        let mut found = BTreeMap::new();
        for some in accounts.chunks(READS_AT_ONCE_MAX) {
            let reads: Vec<_> = some.iter().map(|it| self.account(*it)).collect();
            for (account, read) in some.iter().zip(try_join_all(reads).await?) {
                found.extend(read.map(|it| (*account, it.restriction)));
            }
        }
        Ok(found)
    }

    /// Most chains have at most one page of orders, which saves a read for each account.
    async fn possibly_restricted(self, accounts: &[AccountId]) -> Result<Vec<AccountId>, AskError> {
        let chains: BTreeSet<_> = accounts.iter().map(|it| self.client.chain_of(*it)).collect();
        let mut named = BTreeSet::new();
        for chain in chains {
            match self.ask(chain, ComplianceQuery::Orders { from: None }).await {
                Ok(ComplianceAnswer::Orders(page)) if page.next.is_none() => {
                    named.extend(page.orders.iter().map(|it| it.order.account));
                }
                Ok(_) => return Ok(accounts.to_vec()),
                Err(AskError::Refused(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(accounts.iter().copied().filter(|it| named.contains(it)).collect())
    }

    /// The proof that a chain has executed the order. It has the order and its signatures. `None` if that
    /// chain does not have the operation.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn prove_order(
        self,
        order: &ExecutedOrder,
    ) -> Result<Option<OutcomeProof>, AskError> {
        self.client.prove_on(order.chain, order.operation).await
    }

    async fn orders_on(self, chain: ChainId) -> Result<Vec<ExecutedOrder>, AskError> {
        let (mut all, mut from) = (Vec::new(), None);
        loop {
            let answer = self.ask(chain, ComplianceQuery::Orders { from }).await?;
            let ComplianceAnswer::Orders(page) = answer else { return Err(OTHER_ANSWER) };
            all.extend(page.orders);
            match page.next {
                None => return Ok(all),
                next if next > from => from = next,
                Some(_) => return Err(OTHER_ANSWER),
            }
        }
    }
}

/// An account that moves during the reads can be on two chains.
fn oldest_first(mut orders: Vec<ExecutedOrder>) -> Vec<ExecutedOrder> {
    orders.sort_by_key(|it| (it.time, it.operation, it.order.account, !it.is_lifted));
    orders.dedup_by_key(|it| it.order);
    orders
}
