//! Reads positions, schemes, windows and the journal.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use tokio::time::{sleep, timeout};
use tributary_ledger::clearing::{ClearingAnswer, ClearingQuery};
use tributary_wire::query::{AnswerValue, Query};

use super::Clearing;
use crate::{
    AccountId, AsOf, AskError, AssetId, ChainId, ChainPosition, ChainPositions, ClearingEntry,
    ClearingProof, InstitutionId, JournalPage, MemberHeadroom, PaymentId, Scheme, ShortId,
    WindowReport, WireKey,
};

const OTHER_ANSWER: AskError = AskError::OtherAnswer { asked: "clearing" };
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// One asset on all chains. Each chain was read at its own moment.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Positions {
    /// The sums over the chains, ascending by institution. Headroom in a channel is in no share.
    pub institutions: Vec<ChainPosition>,
    /// The chains with payments that are neither counted nor entered as opening positions.
    pub incomplete: Vec<ChainId>,
    /// What each chain has answered.
    pub chains: Vec<AsOf<ChainPositions>>,
}

impl Clearing<'_> {
    /// What each institution has issued and redeemed, and its position. The asset needs no scheme.
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer. Programs of releases 0.1 and 0.2 refuse the request.
    pub async fn positions(self, asset: AssetId) -> Result<Positions, AskError> {
        let chains = self.client.following(|client| async move {
            try_join_all(
                client
                    .chain_ids()
                    .into_iter()
                    .map(|chain| client.clearing().positions_on(chain, asset)),
            )
            .await
        });
        let (chains, mut sums) = (chains.await?, BTreeMap::<_, ChainPosition>::new());
        for part in chains.iter().flat_map(|it| &it.value.positions) {
            let sum = sums.entry(part.institution).or_default();
            *sum = ChainPosition {
                institution: part.institution,
                issued: sum.issued.plus(part.issued),
                redeemed: sum.redeemed.plus(part.redeemed),
                turnover: sum.turnover.plus(part.turnover).ok_or(OTHER_ANSWER)?,
                reserved: sum.reserved.plus(part.reserved),
                share: sum.share.plus(part.share),
                cover: sum.cover.plus(part.cover),
                opening: sum.opening.plus(part.opening),
                settled: sum.settled.plus(part.settled),
            };
        }
        let is_opened =
            |chain| chains.iter().flat_map(|it| &it.value.opened).any(|it| it.0 == chain);
        let incomplete = chains
            .iter()
            .filter(|it| it.value.has_uncounted && !is_opened(it.chain))
            .map(|it| it.chain)
            .collect();
        Ok(Positions { institutions: sums.into_values().collect(), incomplete, chains })
    }

    /// The part of [`Clearing::positions`] that one chain has.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn positions_on(
        self,
        chain: ChainId,
        asset: AssetId,
    ) -> Result<AsOf<ChainPositions>, AskError> {
        match self.ask(chain, ClearingQuery::Positions(asset)).await? {
            AsOf { chain, height, time, value: ClearingAnswer::Positions(value) } => {
                Ok(AsOf { chain, height, time, value })
            }
            _ => Err(OTHER_ANSWER),
        }
    }

    /// Whether this hold cannot be captured now, because a restore has paused its payer's member.
    ///
    /// # Errors
    /// [`AskError`] if the payer's chain does not answer. Programs up to release 0.3 refuse the request.
    pub async fn is_hold_paused(self, payer: AccountId, hold: PaymentId) -> Result<bool, AskError> {
        let answer = self.client.following(|client| async move {
            let query = ClearingQuery::IsHoldPaused(payer, hold);
            client.clearing().ask(client.chain_of(payer), query).await
        });
        match answer.await?.value {
            ClearingAnswer::IsHoldPaused(found) => Ok(found),
            _ => Err(OTHER_ANSWER),
        }
    }

    /// The assets that have an agent or one issuer. Programs of releases 0.1 and 0.2 refuse the request.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn schemes(self) -> Result<Vec<Scheme>, AskError> {
        match self.ask_hf_chain(ClearingQuery::Schemes).await? {
            ClearingAnswer::Schemes(found) => Ok(found),
            _ => Err(OTHER_ANSWER),
        }
    }

    /// Cover and headroom by the last reports. A named member comes alone, with its shares and samples.
    /// A member that has had no cover, payment or window is missing.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn headroom(
        self,
        asset: AssetId,
        member: Option<InstitutionId>,
    ) -> Result<Vec<MemberHeadroom>, AskError> {
        match self.ask_hf_chain(ClearingQuery::Headroom { asset, member }).await? {
            ClearingAnswer::Headroom(found) => Ok(found),
            _ => Err(OTHER_ANSWER),
        }
    }

    /// Closed windows with a number below `before`, newest first. The list ends with window 1.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn windows(
        self,
        asset: AssetId,
        before: Option<u64>,
        limit: u32,
    ) -> Result<Vec<WindowReport>, AskError> {
        match self
            .ask_hf_chain(ClearingQuery::Windows {
                asset,
                before: before.unwrap_or(u64::MAX),
                limit,
            })
            .await?
        {
            ClearingAnswer::Windows(found) => Ok(found),
            _ => Err(OTHER_ANSWER),
        }
    }

    /// Wires, windows and warnings from entry `from` on, oldest first. A restore gives lost numbers anew.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn journal(
        self,
        asset: Option<AssetId>,
        from: u32,
        limit: u32,
    ) -> Result<JournalPage, AskError> {
        self.read_journal(ClearingQuery::Journal { asset, from, is_backwards: false, limit }).await
    }

    /// The entries before this one, newest first. `u32::MAX` begins with the newest.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn journal_before(
        self,
        asset: Option<AssetId>,
        from: u32,
        limit: u32,
    ) -> Result<JournalPage, AskError> {
        self.read_journal(ClearingQuery::Journal { asset, from, is_backwards: true, limit }).await
    }

    /// The wire that was confirmed under this key.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn wire(
        self,
        asset: AssetId,
        key: &WireKey,
    ) -> Result<Option<ClearingEntry>, AskError> {
        match self.ask_hf_chain(ClearingQuery::Wire(asset, key.clone())).await? {
            ClearingAnswer::Wire(found) => Ok(found),
            _ => Err(OTHER_ANSWER),
        }
    }

    /// `None` if the asset has neither an agent nor one issuer.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn scheme(self, asset: AssetId) -> Result<Option<Scheme>, AskError> {
        Ok(self.schemes().await?.into_iter().find(|it| it.asset.id == asset))
    }

    /// `None` if no such window is closed.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn window(
        self,
        asset: AssetId,
        number: u64,
    ) -> Result<Option<WindowReport>, AskError> {
        Ok(self
            .windows(asset, number.checked_add(1), 1)
            .await?
            .pop()
            .filter(|it| it.window.number == number))
    }

    /// The epoch of a restore, while the agent has still to enter the wires that it has lost.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn awaited_wires(self, scheme: &Scheme) -> Result<Option<ShortId>, AskError> {
        let present = self.client.read_as(
            self.client.genesis().hf_chain(),
            Query::Epochs,
            "epochs",
            |value| match value {
                AnswerValue::Epochs(view) => Some(view.epochs.present()),
                _ => None,
            },
        );
        Ok(present
            .await?
            .value
            .filter(|it| scheme.backing.agent().is_some() && Some(*it) != scheme.epoch))
    }

    /// The scheme with its supply, and this window, for [`ClearingProof::verify`]. `None` if one is missing.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn prove(
        self,
        asset: AssetId,
        window: Option<u64>,
    ) -> Result<Option<ClearingProof>, AskError> {
        let is_it = |it: &ClearingProof| {
            it.scheme().asset.id == asset && it.window().map(|it| it.window.number) == window
        };
        let (chain, query) =
            (self.client.genesis().hf_chain(), Query::ProveClearing { asset, window });
        let answer =
            self.client.read_as(chain, query, "a proof of clearing", |value| match value {
                AnswerValue::ClearingProof(proof) if proof.as_deref().is_none_or(is_it) => {
                    Some(proof)
                }
                _ => None,
            });
        let Some(mut proof) = answer.await?.value else { return Ok(None) };
        self.client.add_validators(&mut proof.block).await?;
        Ok(Some(*proof))
    }

    /// Waits until the HF chain knows all payments of the asset that are committed now. Returns the chains
    /// for which it could not see that within `patience`.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn wait_for_reports(
        self,
        asset: AssetId,
        patience: Duration,
    ) -> Result<Vec<ChainId>, AskError> {
        let active = self.client.admin().channels(self.client.genesis().hf_chain()).await?;
        let waits = active.value.into_iter().map(|channel| async move {
            let chain = channel.peer;
            let wait = self.client.following(|client| async move {
                client.clearing().wait_for_report(chain, asset).await
            });
            (!matches!(timeout(patience, wait).await, Ok(Ok(())))).then_some(chain)
        });
        Ok(join_all(waits).await.into_iter().flatten().collect())
    }

    async fn wait_for_report(self, chain: ChainId, asset: AssetId) -> Result<(), AskError> {
        let needed = self.positions_on(chain, asset).await?.value.complete_report;
        let has_it = |scheme: Scheme| {
            scheme.chains.iter().any(|it| it.chain == chain && it.height >= needed)
        };
        while !self.scheme(asset).await?.is_none_or(has_it) {
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    async fn read_journal(self, query: ClearingQuery) -> Result<JournalPage, AskError> {
        match self.ask_hf_chain(query).await? {
            ClearingAnswer::Journal(found) => Ok(found),
            _ => Err(OTHER_ANSWER),
        }
    }

    async fn ask_hf_chain(self, query: ClearingQuery) -> Result<ClearingAnswer, AskError> {
        Ok(self.ask(self.client.genesis().hf_chain(), query).await?.value)
    }

    async fn ask(
        self,
        chain: ChainId,
        query: ClearingQuery,
    ) -> Result<AsOf<ClearingAnswer>, AskError> {
        let answer =
            self.client.read_as(chain, Query::Clearing(query), "clearing", |value| match value {
                AnswerValue::Clearing(answer) => Some(*answer),
                _ => None,
            });
        answer.await
    }
}
