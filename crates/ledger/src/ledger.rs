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

mod admission;

use tributary_chain::{Delivery, DenseTree, Header, InboxError, ValidatorSet};
use tributary_routing::RouteTable;
use tributary_types::{
    AccountId, BlockHeight, ChainId, Hash, InstitutionId, PaymentId, Position, TimeMs,
};

pub use self::admission::{AdmissionError, check_body_limits};

use crate::collections::index_key::IndexKey;
use crate::execute::owners::{InlineVerifier, SignatureVerifier};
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
#[derive(Debug)]
pub struct Ledger {
    pub(crate) core: Core,
    pub(crate) chain_state: ChainState,
    /// Of the last executed block.
    pub(crate) header: Header,
    /// The parts of the state root, as of the last commit.
    pub(crate) parts: StateParts,
    pub(crate) spare_buffer: SpareBuffer,
}

/// A derived `clone` is inline, so each crate that calls it would compile the copying of all tables again.
impl Clone for Ledger {
    fn clone(&self) -> Self {
        Self {
            core: self.core.clone(),
            chain_state: self.chain_state.clone(),
            header: self.header.clone(),
            parts: self.parts,
            spare_buffer: self.spare_buffer.clone(),
        }
    }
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
    /// The number of statement rows that the block has credited.
    pub credited_rows: u64,
}

/// Whether a delivery should enter a block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeliveryCheck {
    /// It brings new messages or a new acknowledgement.
    Useful,
    /// It brings nothing new. Contains the channel's cursor.
    Known(u64),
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

    /// The block time from which an empty body has an effect: a settlement, the end of a hold, a repayment, a
    /// step of a move or of clearing, or a header with a state root. `None` if none of them is waiting for time.
    #[must_use]
    pub fn next_due(&self) -> Option<TimeMs> {
        let (settlement, clearing) = match &self.chain_state {
            ChainState::User(user) => {
                (user.settlement_due(&self.core), self.core.next_report().map(|(due, _)| due))
            }
            ChainState::Hf(hf) => (None, hf.clearing.next_due(&self.core)),
        };
        let hold = self.core.terms.holds.table.first().map(|hold| hold.until);
        [
            settlement,
            clearing,
            hold,
            self.floats_due(),
            self.core.credit.next_due(),
            self.core.shape_due(),
            self.state_root_due(),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// Checks a delivery as execution does, and tells whether it brings anything new.
    ///
    /// # Errors
    /// The [`InboxError`] that execution would return.
    pub fn admit_delivery(&self, delivery: &Delivery) -> Result<DeliveryCheck, InboxError> {
        self.admit_delivery_with(delivery, &InlineVerifier)
    }

    /// As [`Ledger::admit_delivery`]. `verifier` may remember the votes for execution.
    ///
    /// # Errors
    /// The [`InboxError`] that execution would return.
    pub fn admit_delivery_with(
        &self,
        delivery: &Delivery,
        verifier: &dyn SignatureVerifier,
    ) -> Result<DeliveryCheck, InboxError> {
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
        channels.try_examine(self.cluster(), delivery, verifier, self.core.thaws(delivery))?;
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
