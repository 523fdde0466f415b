//! Reads. A router forwards them to the chain. A validator answers after a read barrier, so a read
//! never returns an older state than an earlier read.

mod info;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tributary_chain::evidence::DoubleSignature;
use tributary_chain::merkle::RangePath;
use tributary_chain::operation::{AccountStatus, AssetEntry, InstitutionEntry};
use tributary_chain::record::{Record, RecordSubject};
use tributary_chain::resolution::AdminAction;
use tributary_chain::terms::Escrow;
use tributary_ledger::clearing::{ClearingAnswer, ClearingQuery};
use tributary_ledger::compliance::{ComplianceAnswer, ComplianceQuery};
use tributary_ledger::governance::{Act, GovernanceView, Inventory, Needed};
use tributary_ledger::proof::{
    BlockProof, ClearingProof, DocumentProof, ExchangeProof, OutcomeProof, RecordProof,
    RoutesProof, ShapeProof, StateProof, TopologyProof,
};
use tributary_ledger::shape::{ShapeView, StuckSlots};
use tributary_ledger::signers::AccountSigners;
use tributary_ledger::{
    AccountHolds, AccountView, BookedTransaction, BooksReport, ChannelStatus, CreditLine,
    EngineState, EpochsView, Hold, KeptKey, KeyScope, MerchantView, ProxyView, RefundedPayment,
    RulesView, SettlementStatus, ValidatorsView,
};
use tributary_routing::routing_account;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, AccountName, Amount, AssetId, BlockHeight, ChainId, Hash, InstitutionId, PaymentId,
    Position, Receipt, Slot, SlotRange, TimeMs,
};

pub use self::info::{Chains, Check, QueryInfo, Readers};
use crate::blocks::{BlockView, BlocksFrom, WantedRows};
use crate::history::{HistoryEnd, HistoryTotals};
use crate::witness::Committee;

/// Most entries of one page of a list.
pub const PAGE_ENTRIES_MAX: u32 = 1_000;
/// Most positions of one [`Query::Transactions`].
pub const TRANSACTIONS_PER_READ_MAX: usize = 64;
/// Most positions of one [`Query::Escrows`].
pub const ESCROWS_PER_READ_MAX: usize = 1_024;

/// A read from one chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Query {
    /// Height, leader and term of a replica. Any replica answers.
    Status,
    /// A user, issuer or control account.
    Account(AccountId),
    /// A merchant's proxy, on a user chain.
    Proxy(AccountId),
    /// A merchant, on the HF chain.
    Merchant(AccountId),
    /// The merchants that the caller may read, in the order in which they were opened.
    Merchants {
        /// Number of the first merchant to return, from 0.
        from: u32,
        /// At most [`PAGE_ENTRIES_MAX`].
        limit: u32,
    },
    /// The latest outcome of a payment or operation on this chain. A hold or void reads as a
    /// committed operation, and a refusal that only terms can cause as `status_conflict`.
    Payment(PaymentId),
    /// The history of an account or proxy, newest first.
    History {
        account: AccountId,
        /// Only entries before this one; `None` starts with the newest.
        before: Option<Position>,
        /// At most [`PAGE_ENTRIES_MAX`].
        limit: u32,
    },
    /// The chain's double-entry totals, and the amounts in its channels.
    Books,
    /// How far each channel has sent and received. The HF chain leaves out chains that are not
    /// active, so that no client waits for them.
    Channels,
    /// What a user chain has not settled yet.
    Settlement,
    /// An account, merchant or proxy with its proof. Waits until the state is certified.
    ProveAccount(AccountId),
    /// A payment or operation with its proof.
    ProvePayment(PaymentId),
    /// The route table of the HF chain with its proof. Waits until the state is certified. There is
    /// no answer before the chain's first block: until then the genesis' table applies.
    ProveRoutes,
    /// All assets that the chain knows.
    Assets,
    /// The next [`PAGE_ENTRIES_MAX`] institutions that the chain knows, ascending by id.
    Institutions {
        after: Option<InstitutionId>,
    },
    /// The newest version of the rules that the replica's program knows. Any replica answers.
    KnownRules,
    /// The rules that the chain executes by.
    Rules,
    /// As [`Query::Payment`], with the exact code of a payment with terms.
    Outcome(PaymentId),
    /// As [`Query::ProvePayment`], also for outcomes that the first release does not know.
    ProveOutcome(PaymentId),
    /// An open hold of a payer.
    Hold(AccountId, PaymentId),
    /// A user's held money, and its next [`PAGE_ENTRIES_MAX`] open holds.
    Holds {
        account: AccountId,
        after: Option<PaymentId>,
    },
    /// The refunded sum of a payer's payment.
    Refunded(AccountId, PaymentId),
    Key(KeyScope),
    /// What everyone may read of a merchant, on the HF chain.
    MerchantProfile(AccountId),
    /// The same for the next [`PAGE_ENTRIES_MAX`] merchants of all institutions.
    MerchantProfiles {
        from: u32,
    },
    /// Added chains, slots and moves, on the HF chain.
    Shape,
    /// The added chains and the route table with their proof, on the HF chain.
    ProveShape,
    /// As [`Query::Channels`], with the chains that are not active.
    AllChannels,
    /// The chain's validators, and their change under way.
    Validators,
    /// The outcomes of payments, oldest first.
    Events {
        /// `None` stands for all accounts of the caller.
        account: Option<AccountId>,
        from: EventsFrom,
        /// At most [`PAGE_ENTRIES_MAX`]. With 0, the answer tells only the position.
        limit: u32,
    },
    Blocks {
        from: BlocksFrom,
        rows: WantedRows,
        limit: u32,
    },
    /// Waits until the block is certified.
    ProveBlock(BlockHeight),
    /// At most [`PAGE_ENTRIES_MAX`] keys of one chain.
    Keys(Vec<KeyScope>),
    /// For each of at most [`PAGE_ENTRIES_MAX`] outcomes, the hold that it voids or tried to void.
    VoidedHolds(Vec<Position>),
    /// Those of these slots that the chain cannot hand over.
    StuckSlots(SlotRange),
    /// As [`Query::History`], for a period. If the node cannot find the period's end at once, the
    /// page begins with later entries.
    HistoryWithin {
        account: AccountId,
        /// The page ends with the first entry before this block time.
        since: TimeMs,
        end: HistoryEnd,
        limit: u32,
    },
    /// For each time, the totals of a merchant's entries before it.
    Totals {
        merchant: AccountId,
        /// Ascending, and at most [`TOTALS_TIMES_MAX`](crate::history::TOTALS_TIMES_MAX).
        times: Vec<TimeMs>,
        /// Later blocks do not count.
        last: BlockHeight,
    },
    /// Which of at most [`PAGE_ENTRIES_MAX`] users of one chain exist.
    AccountIds(Vec<AccountId>),
    /// The cluster's restores, as this chain knows them.
    Epochs,
    /// The charter, and one page of this chain's proposals after this hash.
    Governance(Option<Hash>),
    /// One page of this chain's administrative acts, after this many.
    Acts(u64),
    /// The records that the caller may read, newest first, on the HF chain.
    Records {
        /// Only those with a lower number.
        before: Option<u32>,
        /// At most [`PAGE_ENTRIES_MAX`].
        limit: u32,
    },
    /// A record with its proof, on the HF chain. One that the caller may not read seems absent.
    ProveRecord(RecordSubject),
    /// The fingerprint that a payment carries, with its proof, on the chain that accepted it.
    ProveDocument(PaymentId),
    /// The keys of a user account. Other institutions see them only while a reset is requested.
    Signers(AccountId),
    /// One page of an institution's open accounts and holds.
    Inventory {
        institution: InstitutionId,
        from: u32,
    },
    /// Positions, cover and windows, as far as the caller may read them.
    Clearing(ClearingQuery),
    /// The scheme of an asset and one of its windows with their proof, on the HF chain.
    ProveClearing {
        asset: AssetId,
        window: Option<u64>,
    },
    /// The engine, validators and epochs in a replica's state. Any replica answers.
    Committee,
    /// What a replica's engine does, and its evidence. Any replica answers.
    Engine,
    /// The path of consecutive outcomes that the caller's institution has submitted, in their block's
    /// receipts tree.
    ReceiptPath {
        first: Position,
        count: u32,
    },
    /// Policies, profiles and orders, as far as the caller may read them.
    Compliance(ComplianceQuery),
    /// All legs of the exchange that has a leg with this id, with their proof, on the chain that accepted it.
    ProveExchange(PaymentId),
    /// The ledger's topology with its proof, on the HF chain.
    ProveTopology,
    /// The id of the exchange that the exchange with this id refunds, on the chain that accepted the refund.
    RefundedExchange(PaymentId),
    /// How many events of all institutions each slot has in these blocks, or in the first of them.
    SlotCounts {
        from: BlockHeight,
        before: BlockHeight,
    },
    /// The agreement that an action of this chain needs now.
    Needed(Box<AdminAction>),
    /// The chain's present settlement interval.
    SettlementInterval,
    /// As [`Query::Governance`], which leaves out the actions that release 0.3 cannot decode.
    WholeGovernance(Option<Hash>),
    /// As [`Query::Acts`], which leaves them out too.
    AllActs(u64),
    /// The credit lines of at most [`PAGE_ENTRIES_MAX`] users of one chain, or merchants on the HF chain.
    CreditLines(Vec<AccountId>),
    /// The transactions with a leg at one of at most [`TRANSACTIONS_PER_READ_MAX`] positions.
    Transactions(Vec<Position>),
    /// For each of at most [`ESCROWS_PER_READ_MAX`] outcomes, the escrow that it makes or tried to make.
    Escrows(Vec<Position>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum EventsFrom {
    Position(Position),
    /// Block time.
    Time(TimeMs),
    Now,
}

/// The answer to a [`Query`], and the block whose state was read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    pub chain: ChainId,
    pub height: BlockHeight,
    /// Block time.
    pub time: TimeMs,
    pub value: AnswerValue,
}

/// One variant per [`Query`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AnswerValue {
    Status(ReplicaStatus),
    Account(Option<AccountView>),
    Proxy(Option<ProxyView>),
    Merchant(Option<MerchantView>),
    Merchants(Vec<MerchantView>),
    Payment(Option<PaymentFound>),
    /// Also to [`Query::HistoryWithin`].
    History(Vec<HistoryEntry>),
    Books(Box<BooksReport>),
    Channels(Vec<ChannelStatus>),
    Settlement(SettlementStatus),
    /// To [`Query::ProveAccount`].
    StateProof(Option<Box<StateProof>>),
    /// To [`Query::ProvePayment`].
    OutcomeProof(Option<Box<OutcomeProof>>),
    /// To [`Query::ProveRoutes`].
    RoutesProof(Option<Box<RoutesProof>>),
    Assets(Vec<AssetEntry>),
    Institutions(Vec<InstitutionEntry>),
    KnownRules(u64),
    Rules(RulesView),
    Hold(Option<Hold>),
    Holds(Option<AccountHolds>),
    Refunded(Option<RefundedPayment>),
    Key(Option<KeptKey>),
    /// Also to [`Query::MerchantProfile`], with one entry or none.
    MerchantProfiles(Vec<MerchantProfile>),
    /// To [`Query::Outcome`]: the id has an outcome here that the caller may not read.
    Withheld,
    Shape(Option<Box<ShapeView>>),
    ShapeProof(Option<Box<ShapeProof>>),
    Validators(Box<ValidatorsView>),
    Events(Events),
    Blocks(Vec<BlockView>),
    BlockProof(Option<Box<BlockProof>>),
    /// In the order of the query.
    Keys(Vec<Option<KeptKey>>),
    /// In the order of the query. `None` where there is no void that the caller may read.
    VoidedHolds(Vec<Option<PaymentId>>),
    StuckSlots(StuckSlots),
    /// In the order of the query. `None` if the node has not marked these blocks yet.
    Totals(Option<Vec<HistoryTotals>>),
    /// In the order of the query: the same id, `None`, or the id that a placement rule gave the
    /// account instead. The chain of that id tells whether it exists.
    AccountIds(Vec<Option<AccountId>>),
    Epochs(Box<EpochsView>),
    Governance(Box<GovernanceView>),
    Acts(Vec<Act>),
    /// Each with its number. Only an empty page is surely the last.
    Records(Vec<(u32, Record)>),
    RecordProof(Option<Box<RecordProof>>),
    DocumentProof(Option<Box<DocumentProof>>),
    Signers(Option<AccountSigners>),
    Inventory(Inventory),
    Clearing(Box<ClearingAnswer>),
    ClearingProof(Option<Box<ClearingProof>>),
    Committee(Box<Committee>),
    Engine(Box<EngineStatus>),
    ReceiptPath(RangePath),
    Compliance(Box<ComplianceAnswer>),
    ExchangeProof(Option<Box<ExchangeProof>>),
    TopologyProof(Option<Box<TopologyProof>>),
    RefundedExchange(Option<PaymentId>),
    SlotCounts(SlotCounts),
    Needed(Option<Box<Needed>>),
    /// In milliseconds.
    SettlementInterval(u64),
    /// In the order of the query.
    CreditLines(Vec<Option<CreditLine>>),
    /// Each once, oldest first, with the legs that the caller may read. One without such a leg is left out.
    Transactions(Vec<BookedTransaction>),
    /// In the order of the query. `None` where there is no escrow that the caller may read.
    Escrows(Vec<Option<Escrow>>),
    /// To [`Query::Events`], if released programs need other links in this page.
    EventsWithOlderLinks(Events, OlderLinks),
}

/// The receipt details that released programs get for the legs at these positions.
pub type OlderLinks = BTreeMap<Position, Amount>;

/// The number of events in some blocks, by the slot of the account that routes each payment.
/// An arrival from another chain counts too, for the payee's slot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlotCounts {
    /// `None` stands for payments without a customer.
    pub counts: BTreeMap<Option<Slot>, u32>,
    /// Other institutions' events in quiet slots, by slot number divided by [`Self::GROUP_SLOTS`].
    /// The exact slot would tell when a customer pays.
    pub groups: BTreeMap<u16, u32>,
    /// The first position that was not counted.
    pub end: Position,
}

impl SlotCounts {
    pub const GROUP_SLOTS: u16 = 256;
    /// A slot with fewer events in one answer is quiet.
    const BUSY_EVENTS_MIN: u32 = 16;

    #[must_use]
    pub const fn empty(end: Position) -> Self {
        Self { counts: BTreeMap::new(), groups: BTreeMap::new(), end }
    }

    /// Adds the counts of events that the reader may not read.
    pub fn add_foreign(&mut self, counts: BTreeMap<Option<Slot>, u32>) {
        for (slot, count) in counts {
            match slot.filter(|_| count < Self::BUSY_EVENTS_MIN) {
                Some(quiet) => {
                    *self.groups.entry(quiet.get() / Self::GROUP_SLOTS).or_default() += count
                }
                None => *self.counts.entry(slot).or_default() += count,
            }
        }
    }

    pub fn add(&mut self, payment: &Payment) {
        self.add_for(routing_account(payment.debit, payment.credit));
    }

    pub fn add_for(&mut self, account: AccountId) {
        *self.counts.entry(account.slot().filter(|_| account.is_user())).or_default() += 1;
    }
}

/// One page of events.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Events {
    pub entries: Vec<HistoryEntry>,
    /// The first position that was not looked at.
    pub next: Position,
    /// The block time there. `None` if the page reaches the newest block.
    pub more_from: Option<TimeMs>,
}

/// What a payer needs to know of a merchant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MerchantProfile {
    pub account: AccountId,
    pub name: AccountName,
    pub asset: AssetId,
    pub status: AccountStatus,
}

impl MerchantProfile {
    #[must_use]
    pub const fn of(merchant: &MerchantView) -> Self {
        let MerchantView { account, name, asset, status, .. } = *merchant;
        Self { account, name, asset, status }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaStatus {
    /// Its validator number.
    pub validator: u16,
    /// The leader's validator number, if known.
    pub leader: Option<u16>,
    pub term: u64,
    /// Height of the last certified header.
    pub certified: BlockHeight,
}

/// One replica's word about its engine. Only the evidence can be verified.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EngineStatus {
    pub engine: EngineState,
    /// The numbers of the members.
    pub validators: Vec<u16>,
    /// The round of the block that is being decided; 0 under Raft.
    pub round: u32,
    pub evidence: Vec<DoubleSignature>,
}

/// A payment or operation and its latest outcome.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaymentFound {
    /// `None` if the id belongs to an operation.
    pub payment: Option<Payment>,
    pub receipt: Receipt,
    /// Position of the outcome.
    pub position: Position,
    /// Block time of the outcome.
    pub time: TimeMs,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryEntry {
    /// Position of the outcome.
    pub position: Position,
    /// Block time.
    pub time: TimeMs,
    pub payment: Payment,
    pub receipt: Receipt,
}
