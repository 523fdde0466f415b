//! Layer 5: the SDK of Tributary. Every program outside the cluster uses it, the command
//! line and the load generator too.
//!
//! # Take a payment
//!
//! ```no_run
//! use std::path::Path;
//! use std::time::Duration;
//! use tributary_client::{Amount, Client, ClientConfig, Order, PayError, PaymentDraft, TimeMs};
//!
//! # struct Row { number: String, placed_ms: u64, attempt: u32, pence: u128 }
//! # fn ship(_: &Row) {}
//! # fn decline(_: &Row, _: &str) {}
//! # fn repeat_later(_: &Row, _: &PayError) {}
//! # async fn example(row: Row) -> Result<(), Box<dyn std::error::Error>> {
//! let client = Client::connect(ClientConfig::load(Path::new("client.toml"))?).await?;
//! let gbp = client.find_asset("GBP".parse()?).await?.ok_or("no such asset")?.id;
//! let payer = client.resolve_user(&"c1".parse()?).await?;
//! let shop = client.resolve_merchant(&"m1".parse()?).await?;
//!
//! // `row` is the order in your own database. Never use the current time here.
//! let order = Order::new(&row.number, TimeMs::new(row.placed_ms), row.attempt);
//! let draft = PaymentDraft::for_order(&order, payer, shop, Amount::new(row.pence), gbp);
//! match client.with_deadline(Duration::from_secs(5)).send(draft).await {
//!     Ok(_done) => ship(&row),
//!     Err(PayError::Refused { reason, .. }) => decline(&row, &reason),
//!     Err(undecided) => repeat_later(&row, &undecided),
//! }
//! # Ok(())
//! # }
//! ```
//!
//! | result of [`Client::send`] | the money | what to do |
//! | --- | --- | --- |
//! | `Ok` | has moved, once | deliver |
//! | [`PayError::Refused`] | has not moved and will not | to try again, store a raised attempt number and a new time |
//! | [`PayError::Pending`], [`PayError::Unknown`] | may have moved, or may still move | repeat the same call |
//! | [`PayError::NotAccepted`] | was not moved by this call | correct the cause, and repeat the call |
//!
//! The same [`Order`] is always the same payment. It can execute until ten minutes after the
//! order's time. After that the call reports what became of it. An order that was never paid is
//! then refused as `expired`.
//!
//! # The calls
//!
//! [`Client::connect`] connects to a router of the client's institution, and checks that the router
//! belongs to the cluster of the genesis file. These calls are enough for a shop:
//!
#![doc = include_str!("calls.md")]
//!
//! [`Client::admin`] has the calls that open accounts and run the cluster. The page of [`Client`]
//! groups its other methods by topic. The certificate decides what a client may read and write: see
//! [`Access`].
//!
//! A cluster has user chains and one HF chain (high frequency). Each user account is on one user
//! chain. A merchant's account is on the HF chain, and has a proxy on every user chain that takes
//! payments there. Settlement adds these payments to the merchant's totals on the HF chain.
//!
//! Submitting is safe to repeat: an id never executes twice. The client submits an unanswered
//! request again under the same id, through another router if need be, until it has a definite
//! answer or the deadline passes. Reads are linearizable: a chain's leader answers each one after
//! it has confirmed that it still leads.
//!
//! # Many payments in one call
//!
//! [`Client::submit`] returns receipts. [`Client::conclude`] tells what one of them means, or the
//! caller reads them itself, as follows.
//!
//! Store a payment with its id before you submit it. Then submit it as often as you like. An
//! id stays valid for a window of time, by default ten minutes. Within the window the payment
//! executes at most once, and each further submission returns the first outcome.
//!
//! After the window a submission returns `expired`. **`expired` says only that this one
//! submission was not executed. An earlier one under the same id may have been.** So never pay
//! again because of `expired`: ask [`Client::status`]. Ask it also after a crash or
//! when a deadline has passed. Its verdict decides what to do:
//!
//! | verdict | what to do |
//! | --- | --- |
//! | [`Committed`](Verdict::Committed) | nothing: it is paid |
//! | [`Refused`](Verdict::Refused), [`NeverExecuted`](Verdict::NeverExecuted) | it is not paid and never will be under this id: to pay, use a new id |
//! | [`Pending`](Verdict::Pending) | wait: [`Client::wait_until_final`] |
//! | [`NotSeen`](Verdict::NotSeen) | it can still execute: submit it again under the same id, or ask later |
//!
//! # Keys, refunds, holds and splits
//!
//! Each is a [`Request`]. With a [`Key`], it can be made anew for every repetition.
//!
//! ```no_run
//! # use std::time::Duration;
//! # use tributary_client::*;
//! # async fn example(client: &Client, draft: PaymentDraft) -> Result<(), Box<dyn std::error::Error>> {
//! let hold = Request::hold(&draft, Duration::from_secs(3_600));
//! let held = client.send(hold.with_key(Key::new("order 17")?)).await?;
//! let hold = Payment { id: held.id, ..*draft.payment() };
//!
//! let capture = Request::capture(&hold, Amount::new(900));
//! let paid = client.send(capture.with_key(Key::new("order 17, parcel 1")?)).await?;
//! client.send(Request::void(&hold).with_key(Key::new("order 17, rest")?)).await?;
//!
//! let refund = client.refundable(paid.id, Some(hold.debit)).await?;
//! let refund = refund.refund(Amount::new(200), None);
//! client.send(refund.with_key(Key::new("return 5")?)).await?;
//! # Ok(())
//! # }
//! ```
//!
//! A [`PaymentDraft`] from a merchant to a user names no payment. It is a payout, which only the
//! merchant's money limits.
//!
//! # Reconciliation
//!
//! To reconcile, read a merchant's [`Client::statement`], or the [`Client::events`] after the
//! cursor that you stored last.
//!
//! A proof can be verified without a cluster; it needs only the genesis file.
//!
//! ```no_run
//! use std::path::Path;
//! use tributary_client::{AccountId, Client, StateProof, load_genesis, verify_balance};
//!
//! # async fn example(client: &Client, shop: AccountId) -> Result<(), Box<dyn std::error::Error>> {
//! let proof = client.prove_balance(shop).await?.ok_or("no such account")?;
//! std::fs::write("balance.json", proof.to_json()?)?;
//!
//! let shown = StateProof::from_json(&std::fs::read_to_string("balance.json")?)?;
//! verify_balance(&shown, &load_genesis(Path::new("genesis.json"))?)?;
//! # Ok(())
//! # }
//! ```
//!
//! # Limits, fees and orders
//!
//! [`Client::compliance`] publishes policies and submits the orders of regulators. A request can
//! [bound its fees](Request::with_fee_max), and carry [an approval](Request::with_approval).
//!
//! # A cluster that grows
//!
//! A client follows added chains and moved slots by itself. Three things are up to the caller:
//!
//! - Read a user's payments with [`Client::account_history`], which asks its former chains too.
//! - Name the issuer by [`Client::issuer_of`], which a move does not change.
//! - If you sign batches yourself, submit payments that are `moved` again with [`Client::submit`].
//!
//! Operators use [`Admin::change_shape`] and [`Admin::shape`]. The client stores nothing on disk.

#![warn(missing_docs)]

// The documentation of `Client` lists its methods in this order.
mod pay;

mod read;

mod admin;
mod connect;
mod errors;
mod features;

mod compat;

#[doc(hidden)]
pub use compat::paths::*;

pub use admin::Admin;
pub use admin::chains::ChainOverview;
pub use admin::clock::ClockOffset;
pub use admin::engines::ChainEngine;
#[doc(hidden)]
pub use admin::engines::{commonest, highest_witnessed};
pub use admin::evidence::{ChainEvidence, Offence};
pub use admin::opening::NewUser;
pub use admin::operations::{operation, status_change};
pub use admin::rules::{RulesChanged, RulesError, UnreadyReplica};
pub use connect::access::Access;
pub use connect::client::{AsOf, Client};
pub use connect::named_router::{NamedRouter, NamedRouterError};
pub use connect::settings::{ClientConfig, ConfigError, DEADLINE_DEFAULT, load_genesis};
pub use errors::{
    AskError, ChannelWaitError, CheckBooksError, ConnectError, FinalError, OperationError,
    ResolveError,
};
pub use features::clearing::{
    BankTotals, Clearing, ClosedWindow, OpeningError, Positions, Uncounted, UncountedSum,
    WindowError,
};
pub use features::exchange::exchanges::{BrokenPath, RefundableExchange};
pub use features::records::RecordPage;
pub use features::records::documents::{Salt, fingerprint};
#[doc(hidden)]
pub use pay::attempts::Attempts;
pub use pay::batches::SignBatchesError;
pub use pay::draft::PaymentDraft;
pub use pay::holds::HoldReport;
pub use pay::id::{new_payment_id, new_payment_ids, wall_clock};
pub use pay::keys::{EmptyKey, KEY_KEPT_MIN, Key};
pub use pay::lookup::{LookupError, OtherPayer};
pub use pay::order::{Order, reference_of};
pub use pay::refunds::Refundable;
pub use pay::request::{Request, Submittable};
pub use pay::reversals::{LegChoice, NewReversal, ReversalError};
pub use pay::splits::Split;
pub use pay::status::{Done, PayError, Status};
pub use read::account_statement::customer::CustomerStatement;
pub use read::account_statement::past_balance::PastBalance;
pub use read::account_statement::{AccountStatement, Movement, StatementError};
pub use read::accounts::{MerchantPages, MerchantReport};
pub use read::csv_cell::csv_cell;
pub use read::event_cursor::{EventCursor, LostCursor};
pub use read::events::{EventFilter, EventPage};
pub use read::history::HistoryPages;
#[doc(hidden)]
pub use read::money::with_commas;
pub use read::money::{AmountText, AmountTextError, Money};
pub use read::payable::PayableMerchant;
pub use read::payment_list::{InvalidCursor, PaymentCursor, PaymentPage};
pub use read::proofs::{verify_balance, verify_outcome};
#[doc(hidden)]
pub use read::searched_blocks::SearchedBlocks;
pub use read::totals::{MerchantFunds, MerchantTotals, MovementSums, Unsettled};
pub use tributary_decisions::sdk::headroom::{HEADROOM_WAIT, OnNoHeadroom};
pub use tributary_decisions::sdk::undecided::{
    ItemError, ItemFailure, ItemResult, ResultWithCause,
};
pub use tributary_decisions::sdk::verdict::{LocatedOutcome, PaymentReport, Verdict};

pub use features::{compliance, exchange as market, messages};
/// The charter of a consortium.
pub use tributary_chain::charter::{
    ActionClass, Adoption, Charter, CharterChange, CharterError, Member, MemberKeys, Requirement,
    Requirements,
};
/// Clearing between institutions.
pub use tributary_chain::clearing::{
    AgentOrder, AgentStep, Backing, ClearingChange, Opening, OpeningPosition, Schedule, Wire,
    WireKey, WirePurpose,
};
pub use tributary_chain::credit::{ChangeCredit, CreditChange, CreditTerms, WriteOff};
/// Restores from a backup.
pub use tributary_chain::epoch::{Cut, Epoch, Epochs, LostBlock, Restore, ShortId};
pub use tributary_chain::evidence::{DoubleSignature, EvidenceError, SignedPair};
pub use tributary_chain::membership::Departure;
/// Operations and what they contain.
pub use tributary_chain::operation::{
    AccountStatus, Action, AssetEntry, FloatPolicy, InstitutionEntry, InstitutionKey, Operation,
    RegistryChange, SetFloat,
};
pub use tributary_chain::placement::{Placement, PlacementEntry, ReserveName};
/// Records of documents.
pub use tributary_chain::record::{
    AddDocument, AnswerDocument, DOCUMENT_NEEDS_MAX, DocumentFingerprint, DocumentStatus, Record,
    RecordEntry, RecordEntryKind, RecordSubject, RecordedDocument,
};
pub use tributary_chain::resolution::{AdminAction, Ballot, Resolution};
pub use tributary_chain::set_rules::{
    SETTLEMENT_INTERVALS_MS, SetRules, SetSettlement, TermLimits,
};
pub use tributary_chain::shape::{MoveSlots, NewChain, ShapeChange};
pub use tributary_chain::signers::{
    JointSignature, KeyReset, KeySignature, SIGNERS_MAX, Signers, SignersChange, SignersOrder,
};
pub use tributary_chain::succession::{
    ChangeValidators, NewValidator, Succession, ValidatorChange, ValidatorOrder,
};
pub use tributary_chain::terms::{
    Escrow, EscrowHold, Funding, Leg, Purpose, SPLIT_LEGS_MAX, TRANSACTION_LEGS_MAX, Terms,
    TransactionError, TransactionLeg, TransactionTerms,
};
pub use tributary_chain::topology::{
    LedgerTopology, ListedAddress, ListedProcess, ListedReplica, ProcessKind, TopologyChange,
    TopologyChangeError,
};
pub use tributary_chain::trust::{
    Assignment, Auditor, CaCertificate, MemberCas, PeerName, TrustChange, TrustError, TrustList,
};
pub use tributary_chain::{Batch, EngineKind, ValidatorSet};
pub use tributary_keys::{DeviceError, KeyError, KeyUri, Signer};
pub use tributary_ledger::books::{BooksError, BooksReport, BooksSummary};
pub use tributary_ledger::clearing::{
    ChainPosition, ChainPositions, ChainProgress, ClearingEntry, ClearingEvent, HeadroomLevel,
    HeadroomSample, JournalPage, MemberHeadroom, Scheme, Turnover, Window, WindowLine,
    WindowReport, WindowTransfer,
};
pub use tributary_ledger::engine::{BftState, EngineState};
pub use tributary_ledger::genesis::{ChainKind, ChainSpec, Genesis, Parameters};
pub use tributary_ledger::governance::{
    Act, GovernanceView, Inventory, Needed, Proposal, RecordedVote, Standing,
};
#[doc(hidden)]
pub use tributary_ledger::party;
pub use tributary_ledger::proof::{
    BlockProof, ClearingProof, DocumentProof, EpochsProof, EvidenceProof, ExchangeProof,
    OutcomeProof, PaymentDocumentProof, ProofError, ProvedLeg, RecordProof, RoutesError,
    RoutesProof, ShapeProof, StateProof, TopologyProof,
};
pub use tributary_ledger::rules_version::RULES_MAX;
pub use tributary_ledger::shape::{
    AddedChain, ChainStatus, Group, Joining, Move, Obstacle, Phase, ShapeView, Step, StuckCause,
    StuckSlot, StuckSlots,
};
pub use tributary_ledger::signers::{AccountSigners, PendingReset};
pub use tributary_ledger::validators::{Validators, ValidatorsView};
pub use tributary_ledger::{
    AccountHolds, AccountView, Balance, BookedLeg, BookedTransaction, ChannelStatus, CreditLine,
    Hold, KeptKey, LegRole, MerchantView, PastWriteOff, ProxyView, RulesView, SettlementStatus,
    is_remembered, refund_account,
};
pub use tributary_transport::Credentials;
pub use tributary_types::payment::Payment;
pub use tributary_types::{
    AccountClass, AccountId, AccountName, Amount, AssetCode, AssetId, BlockHeight, ChainId, Detail,
    ExchangeStep, Hash, InstitutionId, Link, NotAcceptedCause, OutcomeClass, OutcomeCode,
    PaymentId, PaymentKind, Position, PublicKey, Receipt, Reference, SigningKey, Slot, SlotRange,
    TimeMs,
};
pub use tributary_wire::blocks::{
    BlockView, BlocksFrom, PAGE_BLOCKS_MAX, StatementView, WantedRows,
};
pub use tributary_wire::history::{HistoryTotals, MovementKind};
pub use tributary_wire::query::{
    EngineStatus, HistoryEntry, MerchantProfile, PaymentFound, ReplicaStatus, SlotCounts,
};
pub use tributary_wire::receipts::NotFinal;
pub use tributary_wire::router::{Outcome, SentBatch};
pub use tributary_wire::witness::EngineStage;
