//! What a client's certificate allows, and what every client may read of a merchant.

use tributary_transport::Role;
use tributary_types::{AccountId, ChainId, InstitutionId};
use tributary_wire::query::{AnswerValue, MerchantProfile, PAGE_ENTRIES_MAX, Query};

use crate::connect::client::Client;
use crate::errors::AskError;

/// What a certificate allows. Other reads end with [`AskError::Denied`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Access {
    /// Reads and debits the accounts and merchants of this institution.
    Institution(InstitutionId),
    /// Reads this merchant and its payments.
    Merchant(AccountId),
    /// Reads everything.
    Auditor,
}

impl Access {
    /// Whether the certificate may read this account and its payments. Before version 6 of the
    /// rules, chains let an institution read other accounts too.
    #[must_use]
    pub fn covers(self, account: AccountId) -> bool {
        match self {
            Self::Institution(institution) => account.institution() == institution,
            Self::Merchant(merchant) => account == merchant,
            Self::Auditor => true,
        }
    }

    /// `None` for the role of a server.
    pub(crate) const fn of(role: Role) -> Option<Self> {
        match role {
            Role::Institution(institution) => Some(Self::Institution(institution)),
            Role::Merchant(merchant) => Some(Self::Merchant(merchant)),
            Role::Auditor => Some(Self::Auditor),
            Role::Node | Role::Relay | Role::Router(_) => None,
        }
    }

    pub(crate) const fn institution(self) -> Option<InstitutionId> {
        match self {
            Self::Institution(institution) => Some(institution),
            Self::Merchant(merchant) => Some(merchant.institution()),
            Self::Auditor => None,
        }
    }
}

impl crate::ClientConfig {
    /// What [`Client::institution`] will return, without a connection.
    #[must_use]
    #[doc(hidden)]
    pub fn institution(&self) -> InstitutionId {
        let own = Access::of(self.credentials.identity().role).and_then(Access::institution);
        own.or(self.genesis.institutions.first().map(|entry| entry.id)).unwrap_or_default()
    }
}

#[doc(hidden)]
impl Client {
    /// Name, asset and status of a merchant of any institution; `None` if it does not exist.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn merchant_profile(
        &self,
        account: AccountId,
    ) -> Result<Option<MerchantProfile>, AskError> {
        if !self.access().covers(account) {
            let (chain, query) = (self.chain_of(account), Query::MerchantProfile(account));
            match self.profiles(chain, query).await {
                // Programs of release 0.1 do not know the query.
                Err(AskError::Refused(_)) => {}
                found => return Ok(found?.pop()),
            }
        }
        Ok(self.settled_merchant(account).await?.map(|found| MerchantProfile::of(&found.value)))
    }

    /// The profiles of all institutions' merchants, oldest first. A router of release 0.1
    /// returns only those of [`Client::merchants`].
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn merchant_profiles(&self) -> Result<Vec<MerchantProfile>, AskError> {
        let mut all = Vec::new();
        for from in (0..u32::MAX).step_by(PAGE_ENTRIES_MAX as usize) {
            let page = match self.merchant_profiles_from(from).await {
                Err(AskError::Refused(_)) => {
                    let merchants = self.merchants().collect().await?;
                    return Ok(merchants.iter().map(MerchantProfile::of).collect());
                }
                page => page?,
            };
            all.extend_from_slice(&page);
            if page.len() < PAGE_ENTRIES_MAX as usize {
                break;
            }
        }
        Ok(all)
    }

    /// One page of [`Client::merchant_profiles`], after the first `from` merchants.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer. Programs of release 0.1 refuse the request.
    #[doc(hidden)]
    pub async fn merchant_profiles_from(
        &self,
        from: u32,
    ) -> Result<Vec<MerchantProfile>, AskError> {
        self.profiles(self.genesis().hf_chain(), Query::MerchantProfiles { from }).await
    }

    async fn profiles(
        &self,
        chain: ChainId,
        query: Query,
    ) -> Result<Vec<MerchantProfile>, AskError> {
        let answer = self.read_as(chain, query, "merchants' profiles", |value| match value {
            AnswerValue::MerchantProfiles(profiles) => Some(profiles),
            _ => None,
        });
        Ok(answer.await?.value)
    }
}
