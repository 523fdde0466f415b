//! Reads the registry: the assets and institutions of the cluster as they are now.
//!
//! An asset never changes or disappears, so the client keeps those that it has seen.

use std::sync::OnceLock;

use futures_util::future::BoxFuture;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tributary_chain::operation::{AssetEntry, InstitutionEntry};
use tributary_ledger::limits::{ASSETS_MAX, INSTITUTIONS_MAX};
use tributary_types::{AssetCode, AssetId, ChainId};
use tributary_wire::query::{AnswerValue, PAGE_ENTRIES_MAX, Query};

use crate::connect::client::{Client, NEXT_CHAIN_AFTER};
use crate::errors::AskError;

/// A list that only grows, so that its entries can be borrowed while others are added.
pub(crate) struct KnownAssets(Box<[OnceLock<AssetEntry>]>);

impl KnownAssets {
    pub(crate) fn new(assets: &[AssetEntry]) -> Self {
        let known = Self(vec![OnceLock::new(); ASSETS_MAX].into());
        assets.iter().for_each(|asset| known.add(asset));
        known
    }

    /// The first entry with an id or a code stays, so no reply changes an asset of the genesis.
    pub(crate) fn add(&self, asset: &AssetEntry) {
        for place in &self.0 {
            let known = place.get_or_init(|| asset.clone());
            if known.id == asset.id || known.code == asset.code {
                return;
            }
        }
    }

    fn iter(&self) -> impl Iterator<Item = &AssetEntry> {
        self.0.iter().map_while(OnceLock::get)
    }
}

/// # Assets and institutions
impl Client {
    /// The asset with this code, if the client knows it: it existed when the client connected, or
    /// the client has added or read it since. [`Client::find_asset`] also finds one that another
    /// client added a moment ago.
    #[must_use]
    pub fn asset(&self, code: AssetCode) -> Option<&AssetEntry> {
        self.known_assets().iter().find(|asset| asset.code == code)
    }

    /// Like [`Client::asset`], by the number that accounts and payments contain.
    #[must_use]
    #[doc(hidden)]
    pub fn asset_by_id(&self, id: AssetId) -> Option<&AssetEntry> {
        self.known_assets().iter().find(|asset| asset.id == id)
    }

    /// The asset with this code. The cluster is asked only if the client does not know it.
    ///
    /// # Errors
    /// As [`Client::assets`].
    pub async fn find_asset(&self, code: AssetCode) -> Result<Option<&AssetEntry>, AskError> {
        if self.asset(code).is_none() {
            self.assets().await?;
        }
        Ok(self.asset(code))
    }

    /// Like [`Client::find_asset`], by the number that accounts and payments contain.
    ///
    /// # Errors
    /// As [`Client::assets`].
    pub async fn find_asset_by_id(&self, id: AssetId) -> Result<Option<&AssetEntry>, AskError> {
        if self.asset_by_id(id).is_none() {
            Box::pin(self.assets()).await?;
        }
        Ok(self.asset_by_id(id))
    }

    /// All assets, ascending by id. The HF chain is asked first. If it is slow, a user chain
    /// answers with the assets that were announced to it.
    ///
    /// # Errors
    /// [`AskError`] if no chain answers. Programs of release 0.1 refuse the request.
    pub async fn assets(&self) -> Result<Vec<AssetEntry>, AskError> {
        let chains = [self.genesis().hf_chain()].into_iter().chain(self.routes().user_chains());
        let mut reads = JoinSet::new();
        for (turn, chain) in (0..).zip(chains) {
            let client = self.clone();
            reads.spawn(async move {
                if turn > 0 {
                    sleep(NEXT_CHAIN_AFTER * turn).await;
                }
                client.assets_on(chain).await
            });
        }
        let assets = match reads.join_next().await.expect("there is an HF chain") {
            Ok(first) => first?,
            Err(error) => std::panic::resume_unwind(error.into_panic()),
        };
        assets.iter().for_each(|asset| self.known_assets().add(asset));
        Ok(assets)
    }

    /// All institutions with their keys, ascending by id.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer. Programs of release 0.1 refuse the
    /// request.
    pub async fn institutions(&self) -> Result<Vec<InstitutionEntry>, AskError> {
        let (chain, asked) = (self.genesis().hf_chain(), "institutions");
        let mut all: Vec<InstitutionEntry> = Vec::new();
        while all.len() <= INSTITUTIONS_MAX {
            let query = Query::Institutions { after: all.last().map(|last| last.id) };
            let page = self.read_as(chain, query, asked, |value| match value {
                AnswerValue::Institutions(page) => Some(page),
                _ => None,
            });
            let page = page.await?.value;
            let is_last = page.len() < PAGE_ENTRIES_MAX as usize;
            all.extend(page);
            if is_last {
                return Ok(all);
            }
        }
        Err(AskError::OtherAnswer { asked })
    }

    fn assets_on(&self, chain: ChainId) -> BoxFuture<'_, Result<Vec<AssetEntry>, AskError>> {
        Box::pin(async move {
            let answer = self.read_as(chain, Query::Assets, "assets", |value| match value {
                AnswerValue::Assets(assets) => Some(assets),
                _ => None,
            });
            Ok(answer.await?.value)
        })
    }
}
