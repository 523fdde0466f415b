//! Checks the chains' versions before the first notice about a charter, clearing or compliance.
//!
//! A node of release 0.2 takes such a notice for a fault of the HF chain, and freezes the channel. Only a
//! chain under version 8 is sure to have no such node. Any one notice raises every chain to that version.
//! Later changes therefore ask only the HF chain, and a user chain that is down cannot stop them.
//! From version 9, the HF chain itself refuses the first notice until every added chain has greeted it.

use futures_util::future::BoxFuture;
use tokio::time::Instant;
use tributary_chain::Action;
use tributary_ledger::rules_version::RULES_WITH_GREETINGS;
use tributary_types::ChainId;

use crate::{Admin, AskError, ChannelWaitError, ItemError};

impl<'a> Admin<'a> {
    /// After an error, the action must not be submitted.
    pub(super) fn check_first_use(self, action: &Action) -> BoxFuture<'a, Result<(), ItemError>> {
        let needed = may_be_first_notice(action).then(|| action.info().first_rules);
        Box::pin(async move {
            let Some(needed) = needed else { return Ok(()) };
            self.check_versions(needed).await.map_err(not_submitted)
        })
    }

    async fn check_versions(self, needed: u64) -> Result<(), AskError> {
        let hf_chain = self.client.genesis().hf_chain();
        let check = |chain, version: u64, needed: u64| match version >= needed {
            true => Ok(()),
            false => Err(AskError::Refused(format!(
                "nothing was changed: this needs newer rules, and chain {chain} has version {version}. \
                 Upgrade its nodes, and run `tributary rules upgrade` first"
            ))),
        };
        let hf_version = self.rules_of(hf_chain).await?.value.version;
        check(hf_chain, hf_version, needed)?;
        if !self.could_send_first_notice().await? {
            return Ok(());
        }
        self.client.learn_added_chains().await?;
        // The other half of the time lets a gateway tell its caller which chain is silent.
        let hurried = self.client.with_deadline(self.client.deadline() / 2);
        for chain in self.client.chain_ids() {
            let rules = hurried.admin().rules_of(chain).await.map_err(|error| {
                AskError::Refused(format!(
                    "nothing was changed: before the first use of this feature, chain {chain} must tell \
                     its version of the rules. Retry once it answers ({error})"
                ))
            })?;
            check(chain, rules.value.version, needed)?;
            if hf_version >= RULES_WITH_GREETINGS && self.client.genesis().chain(chain).is_none() {
                check(chain, rules.value.version, RULES_WITH_GREETINGS)?;
                hurried.admin().wait_for_greeting(chain).await.map_err(|error| {
                    AskError::Refused(format!(
                        "nothing was changed: the HF chain has not heard of the upgrade of chain \
                         {chain}. Check the relays, and retry ({error})"
                    ))
                })?;
            }
        }
        Ok(())
    }

    /// The chain's greeting may be the answer to that of the HF chain, so this waits for both.
    async fn wait_for_greeting(self, chain: ChainId) -> Result<(), ChannelWaitError> {
        let (hf_chain, begin) = (self.client.genesis().hf_chain(), Instant::now());
        for (from, to) in [(hf_chain, chain), (chain, hf_chain)] {
            let channels = self.channels(from).await?.value;
            let sent = channels.iter().find(|it| it.peer == to).map_or(0, |it| it.sent);
            self.client.wait_until_received((from, to), sent, begin).await?;
        }
        Ok(())
    }

    /// The HF chain does not tell whether it has sent a notice, so this looks for the traces of one.
    async fn could_send_first_notice(self) -> Result<bool, AskError> {
        let (client, hf_chain) = (self.client, self.client.genesis().hf_chain());
        let view = client.compliance().in_force().await?;
        if view.releases.len() + view.regulators.len() + view.quotas.len() + view.dealers.len() > 0
        {
            return Ok(false);
        }
        // The ledger lets only an operator begin, and a charter leaves no operator.
        let institutions = client.institutions().await?;
        let is_operator =
            institutions.iter().any(|it| it.id == client.institution() && it.operator);
        if !is_operator || !client.clearing().schemes().await?.is_empty() {
            return Ok(false);
        }
        for (policy, _) in view.published {
            if !client.compliance().releases(hf_chain, policy).await?.is_empty() {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// The error of an operation before which a read has failed.
pub(super) fn not_submitted(error: AskError) -> ItemError {
    match error {
        AskError::Refused(reason) | AskError::Denied(reason) => ItemError::Refused(reason),
        error => {
            ItemError::Unanswered { attempts: 1, last: error.to_string(), may_have_executed: false }
        }
    }
}

fn may_be_first_notice(action: &Action) -> bool {
    match action {
        Action::ChangeCompliance(_) => action.may_be_announced(),
        Action::ChangeClearing(_) => true,
        // Any member can enact an adoption, but only after the operator's ballot.
        Action::Vote(ballot) => {
            ballot.approves && ballot.resolution.actions.iter().any(|it| it.adoption().is_some())
        }
        _ => false,
    }
}
