//! Reads accounts and merchants.

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use tributary_ledger::proof::ProvedLeaf;
use tributary_ledger::{AccountView, CreditLine, MerchantView, ProxyView};
use tributary_types::{AccountId, ChainId};
use tributary_wire::query::{Answer, AnswerValue, PAGE_ENTRIES_MAX, Query};

use crate::connect::client::{AsOf, Client, PlacedAt};
use crate::errors::AskError;

type AccountOrPlace = Result<Option<AsOf<AccountView>>, PlacedAt>;

/// A merchant on all chains.
///
/// A merchant has one proxy on each user chain, which takes its payments there. The HF chain has
/// the totals of all chains. Where a proxy's counters are higher than the merchant's entry for that
/// chain, the difference is on its way to the HF chain.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct MerchantReport {
    /// The merchant on the HF chain.
    pub merchant: AsOf<MerchantView>,
    /// Its proxies, ascending by chain. A chain that does not know the merchant yet is absent.
    pub proxies: Vec<AsOf<ProxyView>>,
}

/// # Balances and histories
impl Client {
    /// A user or issuer account; `None` if it does not exist.
    ///
    /// # Errors
    /// [`AskError`] if its chain does not answer.
    pub async fn account(&self, account: AccountId) -> Result<Option<AsOf<AccountView>>, AskError> {
        self.account_unless_placed(account).await?.map_err(AskError::from)
    }

    pub(crate) fn account_unless_placed(
        &self,
        account: AccountId,
    ) -> BoxFuture<'_, Result<AccountOrPlace, AskError>> {
        Box::pin(async move {
            let read = self.following(|client| async move {
                client.read_unless_placed(client.chain_of(account), Query::Account(account)).await
            });
            match read.await? {
                Ok(Answer { value: AnswerValue::Account(Some(_)), .. }) if self.checks_proofs => {
                    let view = self.verified_row(account, |row| match row {
                        ProvedLeaf::Account(row) => Some(row.view()),
                        _ => None,
                    });
                    view.await.map(Ok)
                }
                Ok(Answer { chain, height, time, value: AnswerValue::Account(value) }) => {
                    Ok(Ok(AsOf { chain, height, time, value }.transpose()))
                }
                Ok(_) => Err(AskError::OtherAnswer { asked: "an account" }),
                Err(placed) => Ok(Err(placed)),
            }
        })
    }

    /// A merchant as the HF chain knows it; `None` if it does not exist.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn settled_merchant(
        &self,
        account: AccountId,
    ) -> Result<Option<AsOf<MerchantView>>, AskError> {
        if self.checks_proofs {
            let view = self.verified_row(account, |row| match row {
                ProvedLeaf::Merchant(row) => Some(row.view()),
                _ => None,
            });
            return view.await;
        }
        let query = Query::Merchant(account);
        let answer =
            self.read_as(self.chain_of(account), query, "a merchant", |value| match value {
                AnswerValue::Merchant(found) => Some(found),
                _ => None,
            });
        Ok(answer.await?.transpose())
    }

    /// A merchant and all its proxies; `None` if it does not exist.
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer.
    pub async fn merchant(&self, account: AccountId) -> Result<Option<MerchantReport>, AskError> {
        self.following(|client| async move {
            let Some(merchant) = client.settled_merchant(account).await? else {
                return Ok(None);
            };
            let mut proxies = Vec::new();
            for chain in client.user_chains() {
                let query = Query::Proxy(account);
                let answer = client.read_as(chain, query, "a proxy", |value| match value {
                    AnswerValue::Proxy(found) => Some(found),
                    _ => None,
                });
                proxies.extend(answer.await?.transpose());
            }
            Ok(Some(MerchantReport { merchant, proxies }))
        })
        .await
    }

    /// The credit line and debt of a customer or merchant; `None` if it has no line.
    ///
    /// # Errors
    /// [`AskError`] if its chain does not answer, or if it can have debts and the router is too old to tell.
    pub async fn credit_line(
        &self,
        account: AccountId,
    ) -> Result<Option<AsOf<CreditLine>>, AskError> {
        self.following(|client| async move {
            let lines = client.credit_lines_on(client.chain_of(account), &[account]).await?;
            Ok(lines.into_iter().next())
        })
        .await
    }

    /// As [`Client::credit_line`] for many accounts, in their order. Those that the certificate may not
    /// read have `None`.
    ///
    /// # Errors
    /// As [`Client::credit_line`].
    pub async fn credit_lines(
        &self,
        accounts: &[AccountId],
    ) -> Result<Vec<Option<CreditLine>>, AskError> {
        self.following(|client| async move {
            let (mut by_chain, mut lines) =
                (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<AccountId, CreditLine>::new());
            for &account in accounts {
                if account.slot().is_some() {
                    // A successor may read a leaver's accounts, but not in one query with others.
                    let other = (!client.access().covers(account)).then(|| account.institution());
                    by_chain.entry((client.chain_of(account), other)).or_default().push(account);
                }
            }
            for ((chain, other), accounts) in by_chain {
                for page in accounts.chunks(PAGE_ENTRIES_MAX as usize) {
                    match client.credit_lines_on(chain, page).await {
                        Err(AskError::Denied(_)) if other.is_some() => break,
                        read => {
                            lines.extend(read?.into_iter().map(|it| (it.value.account, it.value)))
                        }
                    }
                }
            }
            Ok(accounts.iter().map(|account| lines.get(account).cloned()).collect())
        })
        .await
    }

    async fn credit_lines_on(
        &self,
        chain: ChainId,
        accounts: &[AccountId],
    ) -> Result<Vec<AsOf<CreditLine>>, AskError> {
        let query = Query::CreditLines(accounts.to_vec());
        let answer = self.read_of_version_9(chain, query, "credit lines", |value| match value {
            AnswerValue::CreditLines(lines) if lines.len() == accounts.len() => Some(lines),
            _ => None,
        });
        let Some(AsOf { height, time, value: lines, .. }) = answer.await? else {
            return Ok(Vec::new());
        };
        Ok(lines.into_iter().flatten().map(|value| AsOf { chain, height, time, value }).collect())
    }

    /// The merchants that the certificate may read, page by page, oldest first.
    #[must_use]
    pub fn merchants(&self) -> MerchantPages {
        let chains = self.routes().hf_chains();
        MerchantPages { client: self.clone(), chains: chains.into_iter(), current: None }
    }
}

/// Pages of [`Client::merchants`].
pub struct MerchantPages {
    client: Client,
    chains: std::vec::IntoIter<ChainId>,
    /// The chain being read and the number of its next merchant.
    current: Option<(ChainId, u32)>,
}

impl MerchantPages {
    /// Leaves out the oldest `count` merchants. Call it before the first page is read.
    #[must_use]
    pub fn skip(mut self, count: u32) -> Self {
        self.current = self.chains.next().map(|chain| (chain, count));
        self
    }

    /// The next page; `None` after the last one.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer. The next call reads the same page again.
    pub async fn next(&mut self) -> Result<Option<AsOf<Vec<MerchantView>>>, AskError> {
        loop {
            let current = self.current.or_else(|| self.chains.next().map(|chain| (chain, 0)));
            let Some((chain, from)) = current else {
                return Ok(None);
            };
            self.current = current;
            let query = Query::Merchants { from, limit: PAGE_ENTRIES_MAX };
            let answer = self.client.read_as(chain, query, "merchants", |value| match value {
                AnswerValue::Merchants(page) => Some(page),
                _ => None,
            });
            let page = answer.await?;
            let count = u32::try_from(page.value.len()).unwrap_or(u32::MAX);
            self.current = (count == PAGE_ENTRIES_MAX).then(|| (chain, from.saturating_add(count)));
            if count > 0 {
                return Ok(Some(page));
            }
        }
    }

    /// All merchants of the remaining pages.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn collect(mut self) -> Result<Vec<MerchantView>, AskError> {
        let mut merchants = Vec::new();
        while let Some(page) = self.next().await? {
            merchants.extend(page.value);
        }
        Ok(merchants)
    }
}
