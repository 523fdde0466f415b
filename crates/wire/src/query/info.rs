//! For each read: who may ask it, which chain may answer, and how the answer is checked.

use std::slice;

use tributary_ledger::KeyScope;
use tributary_ledger::clearing::ClearingQuery;
use tributary_ledger::compliance::ComplianceQuery;
use tributary_types::{AccountId, InstitutionId};

use super::Query;

/// The properties of a read that nodes and routers go by: see [`Query::info`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QueryInfo<'a> {
    pub readers: Readers<'a>,
    pub chains: Chains<'a>,
    pub check: Check,
}

/// Who may ask a query.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Readers<'a> {
    /// Every caller gets the whole answer.
    All,
    /// Callers that may read this account.
    OfAccount(AccountId),
    /// Callers that may read each of these accounts.
    OfAccounts(&'a [AccountId]),
    /// The institution that these keys belong to, and auditors.
    OfKeys(&'a [KeyScope]),
    /// Every caller may ask, and gets only the part of the answer that concerns it.
    Concerned,
    /// This institution, and auditors.
    OfInstitution(InstitutionId),
    /// Every institution, and auditors.
    Institutions,
}

/// Which chains have the right answer to a query after slots have moved.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Chains<'a> {
    /// The chain that is asked: the answer is about that chain alone.
    Asked,
    /// Clients put the answers of all chains together. A client that knows too few is refused.
    All,
    /// The chain that has this account now. A chain that the account has left refuses.
    HomeOf(AccountId),
    /// The same for each of these accounts.
    HomeOfAll(&'a [AccountId]),
    /// The same for the account that this key moves with.
    HomeOfKey(&'a KeyScope),
    /// The same for each of these keys.
    HomeOfKeys(&'a [KeyScope]),
}

/// How a read is checked on a chain whose leader is not trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Check {
    /// The answer is one replica's word about itself. No outcome or balance follows from it.
    Unchecked,
    /// Enough validators give the same answer, with the same height and time.
    Confirmed,
    /// The answer is a proof. It is confirmed, so it is neither outdated nor withheld, and its
    /// certificate is verified.
    Certified,
    /// The proof of this account is read instead, and the answer is made from it.
    CertifiedAs(AccountId),
}

impl Query {
    /// The table of all reads. It has no wildcard, so a new read does not compile without its row.
    #[must_use]
    // tidy: long-function, a table with one row for each read
    pub const fn info(&self) -> QueryInfo<'_> {
        use Chains::{Asked, HomeOf, HomeOfAll, HomeOfKey, HomeOfKeys};
        use Readers::{Concerned, OfAccount, OfAccounts, OfKeys};
        let (readers, chains) = match self {
            Self::Account(account) | Self::ProveAccount(account) | Self::Holds { account, .. } => {
                (OfAccount(*account), HomeOf(*account))
            }
            Self::Proxy(account)
            | Self::History { account, .. }
            | Self::HistoryWithin { account, .. }
            | Self::Totals { merchant: account, .. }
            | Self::Events { account: Some(account), .. } => (OfAccount(*account), Chains::All),
            Self::AccountIds(all) | Self::CreditLines(all) => {
                (OfAccounts(all.as_slice()), HomeOfAll(all.as_slice()))
            }
            Self::Compliance(query) => match (query.account(), query.home()) {
                (_, Some(account)) => (OfAccount(account), HomeOf(account)),
                (Some(account), None) => (OfAccount(account), Asked),
                _ if matches!(query, ComplianceQuery::Orders { .. }) => (Concerned, Chains::All),
                _ => (Concerned, Asked),
            },
            Self::Signers(account) => (Concerned, HomeOf(*account)),
            Self::Inventory { institution, .. } => {
                (Readers::OfInstitution(*institution), Chains::All)
            }
            Self::Merchant(account) => (OfAccount(*account), Asked),
            Self::Key(scope) => (OfKeys(slice::from_ref(scope)), HomeOfKey(scope)),
            Self::Keys(scopes) => (OfKeys(scopes.as_slice()), HomeOfKeys(scopes.as_slice())),
            Self::Hold(payer, _)
            | Self::Refunded(payer, _)
            | Self::Clearing(ClearingQuery::IsHoldPaused(payer, _)) => (Concerned, HomeOf(*payer)),
            Self::Payment(_)
            | Self::Outcome(_)
            | Self::Clearing(ClearingQuery::Positions(_))
            | Self::ProveDocument(_)
            | Self::ProveExchange(_)
            | Self::Events { account: None, .. } => (Concerned, Chains::All),
            Self::ProvePayment(_)
            | Self::ProveOutcome(_)
            | Self::Merchants { .. }
            | Self::Records { .. }
            | Self::Clearing(_)
            | Self::ProveClearing { .. }
            | Self::ProveRecord(_)
            | Self::Blocks { .. }
            | Self::StuckSlots(_)
            | Self::ReceiptPath { .. }
            | Self::RefundedExchange(_)
            | Self::Transactions(_)
            | Self::Escrows(_)
            | Self::VoidedHolds(_) => (Concerned, Asked),
            Self::SlotCounts { .. } => (Readers::Institutions, Asked),
            Self::Books | Self::Settlement => (Readers::All, Chains::All),
            Self::Status
            | Self::KnownRules
            | Self::Committee
            | Self::Engine
            | Self::Rules
            | Self::SettlementInterval
            | Self::Assets
            | Self::Institutions { .. }
            | Self::MerchantProfile(_)
            | Self::MerchantProfiles { .. }
            | Self::Channels
            | Self::AllChannels
            | Self::Shape
            | Self::Validators
            | Self::Epochs
            | Self::Governance(_)
            | Self::Needed(_)
            | Self::Acts(_)
            | Self::WholeGovernance(_)
            | Self::AllActs(_)
            | Self::ProveRoutes
            | Self::ProveShape
            | Self::ProveTopology
            | Self::ProveBlock(_) => (Readers::All, Asked),
        };
        QueryInfo { readers, chains, check: self.check() }
    }

    /// A new read is confirmed, so its answer must be the same at all validators after the same block.
    const fn check(&self) -> Check {
        match self {
            Self::Status | Self::KnownRules | Self::Committee | Self::Engine => Check::Unchecked,
            Self::Account(account) | Self::Merchant(account) => Check::CertifiedAs(*account),
            Self::ProveAccount(_)
            | Self::ProvePayment(_)
            | Self::ProveOutcome(_)
            | Self::ProveRoutes
            | Self::ProveShape
            | Self::ProveTopology
            | Self::ProveBlock(_)
            | Self::ProveRecord(_)
            | Self::ProveDocument(_)
            | Self::ProveExchange(_)
            | Self::ProveClearing { .. } => Check::Certified,
            _ => Check::Confirmed,
        }
    }

    /// Whether clients put the answers of several chains together. The result is wrong if one of
    /// the chains is left out.
    #[must_use]
    pub const fn needs_all_chains(&self) -> bool {
        matches!(self.info().chains, Chains::All)
    }
}
