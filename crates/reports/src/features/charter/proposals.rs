//! Reads the proposals of all chains. A resolution with actions on several chains is one proposal here.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, Result};
use futures_util::future::join_all;
use serde::Serialize;
use tributary_client::{
    AdminAction, AsOf, AskError, ChainId, Charter, Client, GovernanceView, Proposal, Resolution,
    Standing, TimeMs, wall_clock,
};

use super::words;
use crate::show::times::iso;

/// What the chains that answer know of the charter.
pub struct Chains {
    pub views: BTreeMap<ChainId, AsOf<GovernanceView>>,
    pub left_out: Vec<(ChainId, AskError)>,
    hf_chain: ChainId,
}

/// A proposal has the first of these that it has on any of its chains.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Status {
    /// It needs further approvals.
    Open,
    /// Its delay is not over.
    Waiting,
    /// It can be carried out.
    Passed,
    Rejected,
    Done,
}

#[derive(Serialize)]
pub struct Listed<'a> {
    pub id: String,
    pub status: Status,
    pub proposer: String,
    pub approvals: Vec<String>,
    pub objections: Vec<String>,
    pub threshold: Option<u16>,
    pub allowed_from: Option<String>,
    pub expires: String,
    pub effects: Vec<String>,
    pub actions: &'a [AdminAction],
}

impl Chains {
    /// Leaves out a chain that does not answer within `wait`.
    pub async fn read_all(client: &Client, wait: Duration) -> Result<Self> {
        let (hurried, all) = (client.with_deadline(wait), client.admin().chains().await?);
        let answers = join_all(all.iter().map(|it| hurried.admin().governance(it.chain))).await;
        let (mut views, mut left_out) = (BTreeMap::new(), Vec::new());
        for (chain, answer) in all.iter().map(|it| it.chain).zip(answers) {
            match answer {
                Ok(view) => _ = views.insert(chain, view),
                Err(error) => left_out.push((chain, error)),
            }
        }
        if let Some((_, error)) = left_out.pop_if(|_| views.is_empty()) {
            return Err(error).context("no chain tells its proposals");
        }
        Ok(Self { views, left_out, hf_chain: client.genesis().hf_chain() })
    }

    /// Only the chains of these actions. All of them must answer.
    pub async fn read_for(client: &Client, actions: &[AdminAction]) -> Result<Self> {
        let (hf_chain, mut views) = (client.genesis().hf_chain(), BTreeMap::new());
        for chain in actions.iter().map(|action| action.chain(hf_chain)) {
            views.insert(chain, client.admin().governance(chain).await?);
        }
        Ok(Self { views, left_out: Vec::new(), hf_chain })
    }

    pub fn charter(&self) -> Option<&Charter> {
        self.views.values().find_map(|view| view.value.charter.as_ref())
    }

    pub fn view_for(&self, action: &AdminAction) -> Result<&AsOf<GovernanceView>> {
        let chain = action.chain(self.hf_chain);
        self.views.get(&chain).with_context(|| format!("chain {chain} does not answer"))
    }

    /// Those that have not expired, oldest first.
    pub fn resolutions(&self) -> Vec<&Resolution> {
        let all = self.views.values().flat_map(|view| &view.value.proposals).map(|it| &it.0);
        let current = all.filter(|it| wall_clock() < it.resolution.expires);
        let by_hash: BTreeMap<_, _> = current.map(|it| (it.hash, it)).collect();
        let mut each: Vec<_> = by_hash.into_values().collect();
        each.sort_by_key(|it| it.proposed);
        each.into_iter().map(|it| &it.resolution).collect()
    }

    /// The id is computed here, so a node cannot have another resolution signed under it.
    pub fn find(&self, id: &str) -> Result<&Resolution> {
        let found = self.resolutions().into_iter().find(|it| it.id().eq_ignore_ascii_case(id));
        found.with_context(|| {
            format!("there is no proposal {id}, or it has expired: see `proposals`")
        })
    }

    /// As the chain of this action has recorded it.
    pub fn record(&self, of: &Resolution, action: &AdminAction) -> Option<&(Proposal, Standing)> {
        self.view_for(action).ok()?.value.proposals.iter().find(|it| it.0.resolution == *of)
    }

    pub fn status(&self, of: &Resolution, action: &AdminAction) -> Status {
        let Some((proposal, standing)) = self.record(of, action) else { return Status::Open };
        let block_time = self.view_for(action).map_or(TimeMs::default(), |view| view.time);
        match standing.allowed_from {
            _ if proposal.is_used => Status::Done,
            _ if standing.requirement.is_none() => Status::Rejected,
            None => Status::Open,
            Some(from) if from <= block_time.max(wall_clock()) => Status::Passed,
            Some(_) => Status::Waiting,
        }
    }

    /// As [`Self::listed`], with the names that a voter needs.
    pub async fn described<'a>(
        &self,
        client: &Client,
        resolution: &'a Resolution,
    ) -> Result<Listed<'a>> {
        let effects = words::read_effects(client, &resolution.actions, self.charter()).await?;
        Ok(Listed { effects, ..self.listed(resolution)? })
    }

    pub fn listed<'a>(&self, resolution: &'a Resolution) -> Result<Listed<'a>> {
        let actions = &resolution.actions;
        let records = actions.iter().filter_map(|action| self.record(resolution, action));
        let slowest = records.min_by_key(|(it, standing)| (it.is_used, standing.approvals.len()));
        let (proposal, standing) = slowest.context("the proposal has expired")?;
        let proposed = actions.iter().find_map(|action| Some(action.adoption()?.charter()));
        let charter = self.charter().or(proposed.as_ref());
        // Once it is done, the charter may have changed by it.
        let counts = |member| proposal.is_used || standing.approvals.contains(&member);
        let voters = |approves: bool| {
            let votes = proposal.votes.iter().filter(|it| it.approves == approves);
            let votes = votes.filter(|it| !approves || counts(it.member));
            votes.map(|it| words::name(it.member, charter)).collect()
        };
        let status = actions.iter().map(|action| self.status(resolution, action)).min();
        Ok(Listed {
            id: resolution.id(),
            status: status.unwrap_or(Status::Open),
            proposer: words::name(proposal.proposer, charter),
            approvals: voters(true),
            objections: voters(false),
            threshold: standing.requirement.map(|it| it.threshold),
            allowed_from: standing.allowed_from.map(iso),
            expires: iso(resolution.expires),
            effects: actions.iter().map(|action| words::effect(action, charter)).collect(),
            actions,
        })
    }
}
