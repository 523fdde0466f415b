//! The deterministic state machines of user chains and HF chains.
//!
//! A [`Ledger`] is the state of one chain. Only [`Ledger::execute`] changes it. This crate also
//! derives from a state its proofs ([`proof`]), its totals ([`books`]) and its checkpoint pages
//! ([`page`], [`restore`]). Other crates order, store and send blocks.
//!
//! Read [`genesis`] and [`ledger`] first, then the folders in this order:
//!
//! | folder | what it holds |
//! | --- | --- |
//! | [`execute`] | the way of a block, and the checks that all payments and operations pass |
//! | [`user`], [`hf`] | what each kind of chain does |
//! | [`terms`] | keys, holds, refunds of payments, splits, transactions and reversals |
//! | [`credit`] | credit lines, and the collection of debts |
//! | [`sealed`] | how keys and refunded sums leave memory |
//! | [`resharding`] | how chains join and slots move |
//! | [`features`] | the optional features: the charter (exported as [`governance`]), [`clearing`], [`compliance`], exchanges and records |
//! | [`state`] | the parts of the state, with their roots, pages, restore and validation |
//! | [`collections`] | the tables and queues of which those parts are built |

mod features;
pub mod genesis;
mod greetings;
pub mod ledger;
mod notices;
pub mod thaw;

mod credit;
mod execute;
mod floats;
mod hf;
mod user;

pub mod engine;
pub mod epochs;
mod resharding;
pub mod sealed;
pub mod signers;
mod terms;
pub mod validators;

mod collections;
mod state;

pub mod limits;
pub mod outcome;
mod refusal;
pub mod rules_version;

pub mod balance;
pub mod books;
pub mod capacity;
pub mod outgoing;
pub mod proof;
pub mod shape;
pub mod view;

pub use collections::row;
pub use execute::{owners, party};
pub use state::{account, merchant, page, proxy, registry, restore, roots, validate};

pub use balance::Balance;
pub use books::{BooksError, BooksReport, BooksSummary, check_books};
pub use collections::index_key::IndexKey;
pub use collections::queue::QueueCommitment;
pub use credit::{CreditLine, PastWriteOff};
pub use engine::{BftState, EngineState};
pub use epochs::EpochsView;
pub use execute::prepared::PreparedBody;
pub use execute::rules_change::RulesView;
pub use features::{charter as governance, clearing, compliance};
pub use genesis::{ChainKind, ChainSpec, Genesis, GenesisError, Parameters};
pub use ledger::{AdmissionError, BlockResult, DeliveryCheck, Ledger, check_body_limits};
pub use outcome::{BlockOutcomes, BookedLeg, BookedTransaction, LegRole};
pub use outgoing::Outgoing;
pub use owners::{InlineVerifier, SignatureVerifier};
pub use page::{Page, PageBytes, PageKey};
pub use proof::{
    EvidenceProof, OutcomeProof, ProofError, RoutesError, RoutesProof, RoutesProofParts,
    ShapeProof, StateProof, StateProofParts,
};
pub use refusal::is_remembered;
pub use registry::Registry;
pub use restore::RestoreError;
pub use terms::{
    AccountHolds, Hold, KeptKey, KeyScope, RefundedPayment, refund_account, refund_time,
    reversal_account, reversible,
};
pub use validate::Violation;
pub use validators::{Validators, ValidatorsView};
pub use view::{
    AccountView, ChannelStatus, MerchantView, ProxyView, SettlementStatus, StoredOutcome,
};
