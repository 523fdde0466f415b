//! The deterministic state machines of user chains and HF chains.
//!
//! A [`Ledger`] is the state of one chain. Only [`Ledger::execute`] changes it. This crate also
//! derives from a state its proofs ([`proof`]), its totals ([`books`]) and its checkpoint pages
//! ([`page`], [`restore`]). Other crates order, store and send blocks.
//!
//! Read [`genesis`], [`ledger`] and [`execute`] first, then [`user`] and [`hf`] for what each kind
//! of chain does. A state consists of [`table`], [`id_window`], [`channels`] and [`queue`].

pub mod genesis;
pub mod ledger;
pub mod outcome;
pub mod view;

mod block;
mod execute;
mod hf;
mod movement;
mod operation;
pub mod owners;
mod party;
mod payment;
mod rules_change;
pub mod shape;
mod terms;
mod user;
pub mod validators;

pub mod account;
mod channels;
mod core;
mod id_window;
pub mod merchant;
pub mod proxy;
mod refusal;
pub mod registry;
mod rules;
pub mod rules_version;

mod expiring;
mod hashed;
mod index;
mod index_key;
mod leaves;
pub mod limits;
mod number_set;
mod queue;
mod read_ahead;
pub mod row;
mod table;

pub mod balance;
pub mod books;
pub mod capacity;
pub mod outgoing;
pub mod page;
pub mod proof;
pub mod restore;
pub mod roots;
pub mod validate;

pub use balance::Balance;
pub use books::{BooksError, BooksReport, BooksSummary, check_books};
pub use genesis::{ChainKind, ChainSpec, Genesis, GenesisError, Parameters};
pub use index_key::IndexKey;
pub use ledger::{AdmissionError, BlockResult, DeliveryCheck, Ledger};
pub use outcome::BlockOutcomes;
pub use outgoing::Outgoing;
pub use owners::{InlineVerifier, SignatureVerifier};
pub use page::{Page, PageBytes, PageKey};
pub use proof::{
    OutcomeProof, ProofError, RoutesError, RoutesProof, RoutesProofParts, ShapeProof, StateProof,
    StateProofParts,
};
pub use queue::QueueCommitment;
pub use refusal::is_remembered;
pub use registry::Registry;
pub use restore::RestoreError;
pub use rules_change::RulesView;
pub use terms::{AccountHolds, Hold, KeptKey, KeyScope, RefundedPayment};
pub use validate::Violation;
pub use validators::{Validators, ValidatorsView};
pub use view::{
    AccountView, ChannelStatus, MerchantView, ProxyView, SettlementStatus, StoredOutcome,
};
