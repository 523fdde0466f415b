//! Publishes and releases the versions of policies, and reads their history.

use tributary_ledger::compliance::{ComplianceAnswer, ComplianceQuery};
use tributary_ledger::limits::{POLICY_VERSIONS_OF_OWNER_MAX, RELEASES_MAX};
use tributary_types::{AccountId, AssetId, ChainId, Position};

use super::{
    AppliedRelease, Compliance, ComplianceChange, OTHER_ANSWER, PolicyId, PolicyVersion,
    PublishedVersion, Release, Rule,
};
use crate::{AskError, OperationError};

impl Compliance<'_> {
    /// The version to [publish](Self::publish) for these rules. It is the newest one if that has the same
    /// rules, so a repetition adds no version.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn next_version(
        self,
        policy: PolicyId,
        rules: Vec<Rule>,
    ) -> Result<PolicyVersion, AskError> {
        let published = self.in_force().await?.published;
        let newest = published.iter().find(|it| it.0 == policy).map_or(0, |it| it.1);
        let is_same = self.version(policy, newest).await?.is_some_and(|it| it.table.rules == rules);
        Ok(PolicyVersion { policy, version: newest.saturating_add((!is_same).into()), rules })
    }

    /// Stores a version for ever. No account has it before its [release](Self::release).
    ///
    /// # Errors
    /// [`OperationError`]. The code is `registry_conflict` if other rules have taken the version's number.
    pub async fn publish(self, version: PolicyVersion) -> Result<(), OperationError> {
        self.change(ComplianceChange::Publish(version)).await
    }

    /// Replaces the policy's release. `Ok` means that every chain applies the new one.
    ///
    /// # Errors
    /// [`OperationError`].
    pub async fn release(self, release: Release) -> Result<(), OperationError> {
        self.change(ComplianceChange::Release(release)).await
    }

    /// Takes a policy from all accounts. Its versions stay.
    ///
    /// # Errors
    /// [`OperationError`]. The code is `registry_conflict` if it is not in force.
    pub async fn withdraw(self, policy: PolicyId) -> Result<(), OperationError> {
        self.release(Release::withdrawal(policy)).await
    }

    /// One version. `None` if there is none of this number, or if it is another institution's.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn version(
        self,
        policy: PolicyId,
        version: u32,
    ) -> Result<Option<PublishedVersion>, AskError> {
        let Some(after) = version.checked_sub(1) else { return Ok(None) };
        let page = self.versions_after(policy, after).await?;
        Ok(page.into_iter().find(|it| (it.table.policy, it.table.version) == (policy, version)))
    }

    /// All versions of a policy, oldest first.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn versions(self, policy: PolicyId) -> Result<Vec<PublishedVersion>, AskError> {
        let mut all: Vec<PublishedVersion> = Vec::new();
        while all.len() <= POLICY_VERSIONS_OF_OWNER_MAX {
            match self.versions_after(policy, all.last().map_or(0, |it| it.table.version)).await? {
                page if page.is_empty() => return Ok(all),
                page => all.extend(page),
            }
        }
        Err(OTHER_ANSWER)
    }

    /// All releases and withdrawals of a policy as one chain has applied them, oldest first. The HF chain has
    /// every one.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn releases(
        self,
        chain: ChainId,
        policy: PolicyId,
    ) -> Result<Vec<AppliedRelease>, AskError> {
        let mut all = Vec::new();
        while let Some(skipped) = all.len().try_into().ok().filter(|_| all.len() <= RELEASES_MAX) {
            match self.ask(chain, ComplianceQuery::Releases { policy, skipped }).await? {
                ComplianceAnswer::Releases(page) if page.is_empty() => return Ok(all),
                ComplianceAnswer::Releases(page) => all.extend(page),
                _ => break,
            }
        }
        Err(OTHER_ANSWER)
    }

    /// The policies and versions that an account had for the outcome at this position of this chain.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer, or if the account is another institution's.
    pub async fn versions_at(
        self,
        (account, asset): (AccountId, AssetId),
        chain: ChainId,
        position: Position,
    ) -> Result<Vec<(PolicyId, u32)>, AskError> {
        match self.ask(chain, ComplianceQuery::Applied { account, asset, position }).await? {
            ComplianceAnswer::Applied(versions) => Ok(versions),
            _ => Err(OTHER_ANSWER),
        }
    }

    async fn versions_after(
        self,
        policy: PolicyId,
        after: u32,
    ) -> Result<Vec<PublishedVersion>, AskError> {
        match self.ask_hf_chain(ComplianceQuery::Versions { policy, after }).await? {
            ComplianceAnswer::Versions(page) => Ok(page),
            _ => Err(OTHER_ANSWER),
        }
    }
}
