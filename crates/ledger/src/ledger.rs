//! The state of one chain, and the functions to execute blocks and to read it.
//!
//! ```text
//! genesis / restore ─▶ Ledger ──execute(body)──▶ header, outcomes
//!                        │ ▲
//!         admit_*, reads ┘ └ take_dirty_pages, all_pages
//! ```
//!
//! Everything here is deterministic and free of IO. Reads see the state after the last executed
//! block.

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_chain::batch::{BATCH_OPERATIONS_MAX, BATCH_PAYMENTS_MAX, BATCH_TERMS_BYTES_MAX};
use tributary_chain::terms::{self, SPLIT_LEGS_MAX};
use tributary_chain::{Action, Batch, Delivery, DenseTree, Header, InboxError, ValidatorSet};
use tributary_routing::RouteTable;
use tributary_types::{
    AccountId, BlockHeight, ChainId, Hash, InstitutionId, OutcomeCode, PaymentId, Position,
    PublicKey, TimeMs,
};

use crate::collections::index_key::IndexKey;
use crate::genesis::{ChainKind, Genesis, GenesisError, Parameters};
use crate::hf::HfChain;
use crate::outcome::{BlockOutcomes, receipts_root};
use crate::state::Core;
use crate::state::page::SpareBuffer;
use crate::state::registry::Registry;
use crate::state::roots::StateParts;
use crate::user::UserChain;
use crate::view::{
    AccountView, ChannelStatus, MerchantView, ProxyView, SettlementStatus, StoredOutcome,
};

/// The state of one chain and the rules that change it.
#[derive(Debug, Clone)]
pub struct Ledger {
    pub(crate) core: Core,
    pub(crate) chain_state: ChainState,
    /// Of the last executed block.
    pub(crate) header: Header,
    /// The parts of the state root, as of the last commit.
    pub(crate) parts: StateParts,
    pub(crate) spare_buffer: SpareBuffer,
}

/// The part of the state that only one kind of chain has.
#[derive(Debug, Clone)]
pub(crate) enum ChainState {
    User(Box<UserChain>),
    Hf(Box<HfChain>),
}

impl ChainState {
    pub(crate) fn genesis(core: &Core, created: TimeMs) -> Self {
        match core.rules.kind {
            ChainKind::User => Self::User(Box::new(UserChain::genesis(core, created))),
            ChainKind::Hf => Self::Hf(Box::new(HfChain::genesis(core))),
        }
    }
}

/// The result of executing one block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockResult {
    /// The header that validators sign.
    pub header: Header,
    /// The outcome of every payment and operation.
    pub outcomes: BlockOutcomes,
    /// For each delivery of the body, the channel's new cursor or the reason of refusal.
    pub deliveries: Vec<Result<u64, InboxError>>,
}

/// Whether a delivery should enter a block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeliveryCheck {
    /// It brings new messages or a new acknowledgement.
    Useful,
    /// It brings nothing new. Contains the channel's cursor.
    Known(u64),
}

/// Why a batch is refused before it enters a block.
#[derive(Debug, Clone, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum AdmissionError {
    #[error("batch is for chain {found}, this is chain {expected}")]
    WrongChain { expected: ChainId, found: ChainId },
    #[error("key {key} is not registered for institution {institution}")]
    UnknownKey { institution: InstitutionId, key: PublicKey },
    #[error("the batch is empty")]
    Empty,
    #[error("the batch holds {found} {what}, at most {limit} are allowed")]
    TooMany { what: String, found: u64, limit: u64 },
    #[error("owner signature {index} is out of order or belongs to no payment of the batch")]
    OwnerSignature { index: u64 },
    #[error("terms are out of order or belong to no payment of the batch")]
    Terms,
    #[error(
        "chain {chain} has rules version {version}, which lacks keys, holds, splits and refunds \
         of payments: an operator must run `tributary rules upgrade`"
    )]
    OldRules { chain: ChainId, version: u64 },
    #[error(
        "chain {chain} has rules version {version}, which lacks aliases of keys: an operator must \
         run `tributary rules upgrade`"
    )]
    NoKeyAliases { chain: ChainId, version: u64 },
    #[error("the rules are not changed ({0}): {reason}", reason = .0.reason())]
    RulesChange(OutcomeCode),
    #[error(
        "chains, validators and slots are fixed until an operator runs `tributary rules upgrade`"
    )]
    FixedShape,
    #[error("the rules know no charter until an operator runs `tributary rules upgrade`")]
    NoCharters,
    #[error("this chain is joining, and has not heard from the HF chain yet")]
    NoRegistry,
    #[error("the rules know no documents until an operator runs `tributary rules upgrade`")]
    NoDocuments,
    #[error("the keys of accounts are fixed until an operator runs `tributary rules upgrade`")]
    NoSigners,
}

impl Ledger {
    /// The state of a chain at height 0.
    ///
    /// # Errors
    /// [`GenesisError`], also if the genesis does not contain the chain.
    pub fn genesis(genesis: &Genesis, chain: ChainId) -> Result<Self, GenesisError> {
        Self::genesis_keyed(genesis, chain, IndexKey::FIXED)
    }

    /// As [`Ledger::genesis`], with a secret key for the hash indexes. For replicas that serve
    /// clients.
    ///
    /// # Errors
    /// [`GenesisError`].
    pub fn genesis_keyed(
        genesis: &Genesis,
        chain: ChainId,
        index_key: IndexKey,
    ) -> Result<Self, GenesisError> {
        let core = Core::genesis(genesis, chain, index_key)?;
        let created = genesis.added_chain(chain).map_or(genesis.created, |added| added.created);
        let chain_state = ChainState::genesis(&core, created);
        let header = Header {
            chain,
            height: BlockHeight::new(0),
            parent: Hash::ZERO,
            time: created,
            validator_set: core.rules.first_validators.hash(),
            body_root: Hash::ZERO,
            receipts_root: receipts_root(&DenseTree::default().commitment()),
            state_root: Hash::ZERO,
            channels_root: Hash::ZERO,
        };
        let mut ledger = Self::new(core, chain_state, header);
        ledger.header.channels_root = ledger.core.channels.commit();
        ledger.commit_state();
        ledger.header.state_root = ledger.parts.root();
        Ok(ledger)
    }

    /// The caller must commit the state.
    pub(crate) fn new(core: Core, chain_state: ChainState, header: Header) -> Self {
        let (parts, spare_buffer) = (StateParts::default(), SpareBuffer::default());
        Self { core, chain_state, header, parts, spare_buffer }
    }

    #[must_use]
    pub const fn header(&self) -> &Header {
        &self.header
    }

    #[must_use]
    pub const fn chain(&self) -> ChainId {
        self.core.rules.chain
    }

    #[must_use]
    pub const fn kind(&self) -> ChainKind {
        self.core.rules.kind
    }

    /// The cluster's identity, which is part of everything that is signed.
    #[must_use]
    pub const fn cluster(&self) -> &Hash {
        &self.core.rules.cluster
    }

    /// The validators that sign this chain's headers.
    #[must_use]
    pub const fn validator_set(&self) -> &ValidatorSet {
        &self.validators().set
    }

    #[must_use]
    pub const fn parameters(&self) -> &Parameters {
        &self.core.rules.parameters
    }

    #[must_use]
    pub const fn routes(&self) -> &RouteTable {
        &self.core.rules.routes
    }

    #[must_use]
    pub const fn registry(&self) -> &Registry {
        self.core.registry.get()
    }

    /// The block time from which an empty body has an effect: a settlement, the end of a hold, a
    /// step of a move, or a header with a state root. `None` if none of them is waiting for time.
    #[must_use]
    pub fn next_due(&self) -> Option<TimeMs> {
        let settlement = match &self.chain_state {
            ChainState::User(user) => user.settlement_due(&self.core),
            ChainState::Hf(_) => None,
        };
        let hold = self.core.terms.holds.table.first().map(|hold| hold.until);
        [settlement, hold, self.core.shape_due(), self.state_root_due()].into_iter().flatten().min()
    }

    /// The cheap checks of a batch: right chain, within limits, key registered. The caller must
    /// verify the signature.
    ///
    /// # Errors
    /// [`AdmissionError`] for the first broken rule.
    pub fn admit_batch(&self, batch: &Batch) -> Result<(), AdmissionError> {
        let (expected, found) = (self.chain(), batch.chain);
        if expected != found {
            return Err(AdmissionError::WrongChain { expected, found });
        }
        if batch.outcome_count() == 0 {
            return Err(AdmissionError::Empty);
        }
        check_count("operations", batch.operations.len(), BATCH_OPERATIONS_MAX)?;
        check_count("payments", batch.payments_and_legs(), BATCH_PAYMENTS_MAX)?;
        let mut lowest = 0;
        for (index, entry) in (0..).zip(&batch.owner_signatures) {
            if entry.payment < lowest || entry.payment as usize >= batch.payments.len() {
                return Err(AdmissionError::OwnerSignature { index });
            }
            lowest = entry.payment + 1;
        }
        let (institution, key) = (batch.institution, batch.key);
        if !self.registry().has_key(institution, &key) {
            return Err(AdmissionError::UnknownKey { institution, key });
        }
        if self.core.awaits_registry() {
            return Err(AdmissionError::NoRegistry);
        }
        self.admit_new_forms(batch)
    }

    /// An older program stops at a block that it cannot decode. So until the rules are upgraded,
    /// only the operator's upgrade itself may bring a new form into a block.
    fn admit_new_forms(&self, batch: &Batch) -> Result<(), AdmissionError> {
        for operation in &batch.operations {
            if let Action::SetRules(_) = operation.action {
                // Only the block's time can tell whether a resolution allows it.
                let checked = self.core.check_operation(batch.institution, &operation.action, true);
                checked.map_err(|refusal| AdmissionError::RulesChange(refusal.code))?;
            } else if !self.core.has_action(&operation.action) {
                return Err(match operation.action {
                    Action::Vote(_) | Action::ChangeCharter(_) => AdmissionError::NoCharters,
                    Action::AddDocument(_) | Action::AnswerDocument(_) => {
                        AdmissionError::NoDocuments
                    }
                    Action::ChangeSigners(_) => AdmissionError::NoSigners,
                    _ => AdmissionError::FixedShape,
                });
            }
        }
        let (chain, version) = (self.chain(), self.core.rules.state.get().version);
        if !batch.terms.is_empty() && !self.core.rules.version.has_terms {
            return Err(AdmissionError::OldRules { chain, version });
        }
        if !self.core.rules.version.has_key_aliases
            && batch.terms.iter().any(|entry| entry.terms.has_key_alias())
        {
            return Err(AdmissionError::NoKeyAliases { chain, version });
        }
        if !self.core.rules.version.has_signers
            && batch.terms.iter().any(|it| it.terms.joint_signature.is_some())
        {
            return Err(AdmissionError::NoSigners);
        }
        let verifications = batch.operations.iter().map(|it| match &it.action {
            Action::ChangeSigners(order) => order.verifications(),
            _ => 0,
        });
        check_count("keys and signatures of signers", verifications.sum(), BATCH_OPERATIONS_MAX)?;
        if !self.core.rules.version.has_documents
            && batch.terms.iter().any(|it| it.terms.document.is_some())
        {
            return Err(AdmissionError::NoDocuments);
        }
        if !terms::is_in_order(&batch.terms, batch.payments.len()) {
            return Err(AdmissionError::Terms);
        }
        check_count("bytes of terms", terms::bytes_max(&batch.terms), BATCH_TERMS_BYTES_MAX)?;
        let legs = batch.terms.iter().map(|entry| entry.terms.further_legs() + 1).max();
        check_count("legs in one split", legs.unwrap_or(0), SPLIT_LEGS_MAX)
    }

    /// Checks a delivery as execution does, and tells whether it brings anything new.
    ///
    /// # Errors
    /// The [`InboxError`] that execution would return.
    pub fn admit_delivery(&self, delivery: &Delivery) -> Result<DeliveryCheck, InboxError> {
        self.core.check_kinds(delivery)?;
        let channels = &self.core.channels;
        let source = delivery.source();
        let inbox = channels.inbox(source).ok_or(InboxError::UnknownSource(source))?;
        // The delivery may acknowledge messages that this replica has not sent yet, because other
        // replicas are ahead. It will have sent them when it executes the delivery.
        let acknowledges = channels
            .outbox(source)
            .is_some_and(|outbox| delivery.leaf.received_sequence > outbox.acknowledged_sequence());
        let is_known = inbox.is_known(delivery) && !acknowledges;
        let known = DeliveryCheck::Known(inbox.sequence());
        // Two relays deliver most messages twice. Skip the signature checks for the second copy.
        let header = &delivery.header;
        if is_known && inbox.has_seen(header.height, &header.hash(self.cluster())) {
            return Ok(known);
        }
        channels.try_examine(self.cluster(), delivery)?;
        Ok(if is_known { known } else { DeliveryCheck::Useful })
    }

    /// The progress of every channel, ascending by peer.
    #[must_use]
    pub fn channel_status(&self) -> Vec<ChannelStatus> {
        self.core.channels.status()
    }

    /// What is not settled yet. Empty on the HF chain.
    #[must_use]
    pub fn settlement_status(&self) -> SettlementStatus {
        match &self.chain_state {
            ChainState::User(user) => user.settlement_status(&self.core),
            ChainState::Hf(_) => SettlementStatus::default(),
        }
    }

    #[must_use]
    pub fn account(&self, account: &AccountId) -> Option<AccountView> {
        self.core.accounts.get(*account).filter(|row| row.is_live()).map(|row| row.view())
    }

    /// A merchant's proxy. `None` on the HF chain.
    #[must_use]
    pub fn proxy(&self, account: &AccountId) -> Option<ProxyView> {
        let ChainState::User(user) = &self.chain_state else { return None };
        let number = user.proxies.find(*account)?;
        Some(user.proxies.row(number).view(user.waiting_amount(number)))
    }

    /// A merchant. `None` on a user chain.
    #[must_use]
    pub fn merchant(&self, account: &AccountId) -> Option<MerchantView> {
        let ChainState::Hf(hf) = &self.chain_state else { return None };
        hf.merchants.get(*account).map(|merchant| merchant.view())
    }

    /// All merchants in the order in which they were opened. Empty on a user chain.
    pub fn merchants(&self) -> impl ExactSizeIterator<Item = MerchantView> + '_ {
        self.merchants_from(0)
    }

    /// As [`Ledger::merchants`], without the first `count`. Those cost nothing.
    pub fn merchants_from(&self, count: usize) -> impl ExactSizeIterator<Item = MerchantView> + '_ {
        let merchants = match &self.chain_state {
            ChainState::Hf(hf) => hf.merchants.rows(),
            ChainState::User(_) => &[],
        };
        merchants.iter().skip(count).map(|merchant| merchant.view())
    }

    /// As [`Ledger::merchants_from`], counting only the merchants of one institution.
    pub fn merchants_of(
        &self,
        institution: InstitutionId,
        count: usize,
    ) -> impl Iterator<Item = MerchantView> + '_ {
        let merchants = match &self.chain_state {
            ChainState::Hf(hf) => hf.merchants.rows(),
            ChainState::User(_) => &[],
        };
        let own = merchants.iter().filter(move |merchant| merchant.id.institution() == institution);
        own.skip(count).map(|merchant| merchant.view())
    }

    /// The latest outcome of a payment or operation while its id is in the window. The archive has
    /// older ones.
    #[must_use]
    pub fn payment(&self, id: &PaymentId) -> Option<StoredOutcome> {
        self.core.window.get(*id)
    }

    /// The newest entry of the history of an account, proxy or merchant.
    #[must_use]
    pub fn last_position(&self, account: &AccountId) -> Position {
        let own = self.core.accounts.get(*account).map(|account| account.last);
        let other = || match &self.chain_state {
            ChainState::User(user) => user.proxies.get(*account).map(|proxy| proxy.last),
            ChainState::Hf(hf) => hf.merchants.get(*account).map(|merchant| merchant.last),
        };
        own.or_else(other).unwrap_or(Position::NONE)
    }
}

fn check_count(what: &str, found: usize, limit: usize) -> Result<(), AdmissionError> {
    if found <= limit {
        return Ok(());
    }
    let (found, limit) = (found as u64, limit as u64);
    Err(AdmissionError::TooMany { what: what.to_owned(), found, limit })
}
