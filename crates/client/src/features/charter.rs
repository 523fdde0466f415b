//! The charter of a consortium: its proposals, the members' ballots, and the log of their acts.
//!
//! Once a resolution has passed, send its action by the usual call, such as [`Admin::apply`].

mod quorums;

use tributary_chain::Action;
use tributary_chain::charter::Charter;
use tributary_chain::resolution::Ballot;
use tributary_ledger::governance::{Act, GovernanceView, Inventory};
use tributary_ledger::rules_version::RULES_OF_THIRD_RELEASE;
use tributary_types::{ChainId, Hash, InstitutionId};
use tributary_wire::query::{AnswerValue, Query};

use crate::admin::operations::operation;
use crate::{Admin, AsOf, AskError, OperationError};

impl Admin<'_> {
    /// The charter, and all proposals for actions of this chain.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer. Programs of release 0.2 refuse the request.
    pub async fn governance(self, chain: ChainId) -> Result<AsOf<GovernanceView>, AskError> {
        let is_whole = self.lists_newer_actions(chain).await?;
        let query = if is_whole { Query::WholeGovernance } else { Query::Governance };
        let (mut all, mut after) = (self.governance_page(chain, query(None)).await?, None);
        loop {
            let last = all.value.proposals.last().map(|(proposal, _)| proposal.hash);
            if last <= after {
                return Ok(all);
            }
            after = last;
            all.value
                .proposals
                .extend(self.governance_page(chain, query(after)).await?.value.proposals);
        }
    }

    /// The charter as this chain knows it, without the proposals.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn charter(self, chain: ChainId) -> Result<Option<Charter>, AskError> {
        let after_all = Some(Hash::from_bytes([u8::MAX; 32]));
        Ok(self.governance_page(chain, Query::Governance(after_all)).await?.value.charter)
    }

    /// All actions that this chain has executed by resolution, oldest first.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn acts(self, chain: ChainId) -> Result<Vec<Act>, AskError> {
        let after =
            if self.lists_newer_actions(chain).await? { Query::AllActs } else { Query::Acts };
        let mut all = Vec::new();
        loop {
            let query = after(all.len() as u64);
            let page = self.client.read_as(chain, query, "acts", |value| match value {
                AnswerValue::Acts(acts) => Some(acts),
                _ => None,
            });
            match page.await?.value {
                acts if acts.is_empty() => return Ok(all),
                acts => all.extend(acts),
            }
        }
    }

    /// The open accounts and holds of an institution on all user chains, for itself, its successor or
    /// an auditor. An account that moves meanwhile can be missing, or be listed twice.
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer.
    pub async fn inventory(self, institution: InstitutionId) -> Result<Inventory, AskError> {
        let read = self.client.following(|client| async move {
            let mut all = Inventory::default();
            for chain in client.user_chains() {
                let mut next = Some(0);
                while let Some(from) = next {
                    let page = client.admin().inventory_page(institution, chain, from).await?;
                    all.accounts.extend(page.accounts);
                    all.holds.extend(page.holds);
                    next = page.next;
                }
            }
            Ok(all)
        });
        read.await
    }

    /// One page of the client's own [`Admin::inventory`], from a row of a chain on. With it comes
    /// the chain and row of the next page. The first page is at row 0 of chain 0.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    #[doc(hidden)]
    pub async fn inventory_from(
        self,
        (first, row): (ChainId, u32),
    ) -> Result<(Inventory, Option<(ChainId, u32)>), AskError> {
        let read = self.client.following(|client| async move {
            let mut chains = Vec::from_iter(client.user_chains());
            chains.retain(|chain| *chain >= first);
            chains.sort_unstable();
            let Some(&chain) = chains.first() else { return Ok((Inventory::default(), None)) };
            let from = if chain == first { row } else { 0 };
            let page = client.admin().inventory_page(client.institution(), chain, from).await?;
            let next = page.next.map(|row| (chain, row)).or(chains.get(1).map(|next| (*next, 0)));
            Ok((page, next))
        });
        read.await
    }

    async fn inventory_page(
        self,
        institution: InstitutionId,
        chain: ChainId,
        from: u32,
    ) -> Result<Inventory, AskError> {
        let query = Query::Inventory { institution, from };
        let page = self.client.read_as(chain, query, "an inventory", |value| match value {
            AnswerValue::Inventory(page) if page.next.is_none_or(|it| it > from) => Some(page),
            _ => None,
        });
        Ok(page.await?.value)
    }

    /// Has a chain record a ballot. A repeated one changes nothing. After the adoption, any
    /// institution can send the ballot of any member.
    ///
    /// # Errors
    /// [`OperationError`]. The code is `unauthorized` if the key has no vote in this, or the resolution
    /// has expired. It is `registry_conflict` after the member's objection, or after the action.
    pub async fn vote(self, ballot: Ballot) -> Result<(), OperationError> {
        self.commit_operation(operation(Action::Vote(Box::new(ballot)))).await.map(drop)
    }

    /// The reads of release 0.3 leave out the actions that it cannot decode. Its routers know no others.
    async fn lists_newer_actions(self, chain: ChainId) -> Result<bool, AskError> {
        let is_newer = self.rules_of(chain).await?.value.version > RULES_OF_THIRD_RELEASE;
        Ok(is_newer && self.router_knows_version_9(chain).await?)
    }

    async fn governance_page(
        self,
        chain: ChainId,
        query: Query,
    ) -> Result<AsOf<GovernanceView>, AskError> {
        let page = self.client.read_as(chain, query, "the charter", |value| match value {
            AnswerValue::Governance(view) => Some(*view),
            _ => None,
        });
        page.await
    }
}
