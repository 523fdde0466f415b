//! The constant rules of a cluster, as the model needs them.

use std::collections::BTreeMap;

use tributary_chain::ValidatorSet;
use tributary_chain::operation::{AssetEntry, InstitutionEntry};
use tributary_routing::RouteTable;
use tributary_routing::table::SlotRange;
use tributary_types::{ChainId, Hash, Slot, TimeMs};

/// Most credits of an account or merchant after a payment.
pub(crate) const TOTAL_MAX: u128 = u128::MAX >> 1;
/// Most money that one payment moves.
pub(crate) const PAYMENT_MAX: u128 = 1 << 80;
/// Most money that a proxy can receive in total, and most that it can be sent in total.
pub(super) const PROXY_TOTAL_MAX: u128 = 1 << 115;
/// Most money that one chain may owe another, per asset.
pub(super) const OWED_MAX: i128 = 1 << 126;
/// Most transfers to one chain, or requests for funds, without an answer. The outbox reserves the
/// same number of places for answers.
pub(super) const UNANSWERED_MAX: usize = 8_192;
/// Requests for funds leave this many places to statements.
const STATEMENT_PLACES: usize = 16;
/// Most waiting refunds of one chain.
pub(super) const WAITING_OF_CHAIN_MAX: u64 = 32_768;
/// Most messages in an outbox.
pub(super) const OUTBOX_MAX: usize = 2 * UNANSWERED_MAX;

/// The version with which an added chain begins.
pub(super) const VERSION_OF_ADDED_CHAIN: u64 = 7;

/// What a version of the rules does.
#[derive(Debug, Clone, Copy)]
pub struct Version {
    /// The waiting refunds of each proxy are limited, but not those of a chain together.
    pub(super) limits_proxies_only: bool,
    /// A proxy with waiting refunds requests its float too.
    pub(super) requests_float_with_refunds: bool,
    /// Requests for the oldest waiting refunds come first, then the settlement, then requests for
    /// floats.
    pub(super) has_funding_order: bool,
    /// Payments can claim a merchant's money from other chains, and the interval can be set.
    pub(crate) has_recalls: bool,
    /// Most requests for funds without an answer.
    pub(super) fund_requests_max: usize,
    /// Most money that one payment moves.
    pub(crate) payment_max: u128,
    /// Payments can have keys, name a payment to refund, hold money, and have several legs.
    pub(super) has_terms: bool,
    /// Chains can be added, slots can move, and validators can change.
    pub(super) has_shape: bool,
    /// Keys and refunded sums can be sealed into pages, and references have room of their own.
    pub(super) has_sealed_pages: bool,
    /// A key can have an alias.
    pub(super) has_aliases: bool,
    /// A key's answer is final also for an id that lasts longer than the key.
    pub(super) retires_ids: bool,
    /// An alias's answer is final also for a copy without the alias.
    pub(super) retires_aliased_ids: bool,
    pub(super) has_cancellations: bool,
    /// The chain has transactions, reversals and credit lines, and a name can choose its slot.
    pub(super) has_transactions: bool,
    pub(super) has_escrows: bool,
    /// A payment can carry the fingerprint of a document.
    pub(super) has_documents: bool,
    pub(super) has_split_captures: bool,
    /// A user can give back a transfer with its proof.
    pub(super) has_returns: bool,
    /// A redeem can be returned or rebooked with its proof, and a closed account keeps its keys.
    pub(super) has_corrections: bool,
    /// A payment can pass through dealers, and arrive in another asset.
    pub(super) has_exchanges: bool,
    /// A user to whom a refund waits cannot be closed.
    pub(super) closing_awaits_refunds: bool,
    /// The chain takes ballots.
    pub(super) has_charters: bool,
    /// The keys of an account can change, and several can sign a payment.
    pub(super) has_signers: bool,
    /// Payments between institutions are counted.
    pub(crate) has_clearing: bool,
    /// After a restore, members cannot pay each other until the agent resumes.
    pub(crate) pauses_clearing: bool,
    /// An active chain that never had slots can be cancelled.
    pub(crate) cancels_lost_chains: bool,
    /// The chain knows policies, levels and tags, and the orders of regulators.
    pub(crate) has_compliance: bool,
    pub(crate) tests_all_movements: bool,
    pub(crate) has_free_refusals: bool,
    /// The chain can switch to BFT.
    pub(super) has_engines: bool,
    /// A leaver's pay-out is spared some rules, and a seizure finds a merchant of it.
    pub(crate) frees_leavers: bool,
    /// Moves to weaker chains need more approvals, and a removal must leave every quorum.
    pub(super) guards_quorums: bool,
    /// Chains tell each other their versions.
    pub(crate) has_greetings: bool,
    /// Most steps of time that an empty block takes towards its earliest clock.
    pub(super) leap_steps_max: u64,
}

impl Version {
    pub(crate) const fn of(number: u64) -> Self {
        let (is_before_4, is_before_5) = (number < 4, number < 5);
        Self {
            limits_proxies_only: is_before_4,
            requests_float_with_refunds: is_before_4,
            has_funding_order: !is_before_5,
            has_recalls: number >= 9,
            fund_requests_max: match number {
                0..=4 => UNANSWERED_MAX,
                5..=8 => UNANSWERED_MAX - STATEMENT_PLACES,
                _ => (UNANSWERED_MAX - STATEMENT_PLACES) / 3,
            },
            payment_max: if is_before_5 { u128::MAX } else { PAYMENT_MAX },
            has_terms: number >= 6,
            has_shape: number >= 7,
            has_sealed_pages: number >= 8,
            has_aliases: number >= 8,
            retires_ids: number >= 8,
            retires_aliased_ids: number >= 9,
            has_cancellations: number >= 9,
            has_transactions: number >= 9,
            has_escrows: number >= 9,
            has_documents: number >= 8,
            has_split_captures: number >= 8,
            has_returns: number >= 8,
            has_corrections: number >= 9,
            has_exchanges: number >= 8,
            closing_awaits_refunds: number >= 8,
            has_charters: number >= 8,
            has_signers: number >= 8,
            has_clearing: number >= 8,
            pauses_clearing: number >= 9,
            cancels_lost_chains: number >= 9,
            has_compliance: number >= 8,
            tests_all_movements: number >= 9,
            has_free_refusals: number >= 9,
            has_engines: number >= 8,
            frees_leavers: number >= 9,
            guards_quorums: number >= 9,
            has_greetings: number >= 9,
            leap_steps_max: if number >= 9 { 10_000 } else { 0 },
        }
    }
}

/// Times are in milliseconds.
#[derive(Debug, Clone)]
pub struct Rules {
    /// The version with which every chain begins.
    pub first_version: u64,
    /// The hash of the cluster, which is part of everything that is signed.
    pub cluster: Hash,
    /// Block time of every chain at height 0.
    pub created: TimeMs,
    pub chains: BTreeMap<ChainId, ValidatorSet>,
    /// The chains that begin with BFT.
    pub bft_chains: Vec<ChainId>,
    pub hf_chain: ChainId,
    pub assets: Vec<AssetEntry>,
    pub institutions: Vec<InstitutionEntry>,
    /// The table of the genesis.
    pub routes: RouteTable,
    pub settlement_interval_ms: u64,
    pub id_window_back_ms: u64,
    pub id_window_ahead_ms: u64,
    /// Largest step of block time in one block.
    pub time_step_ms_max: u64,
    /// No settlement takes place while this many statements are unacknowledged.
    pub statements_unacknowledged_max: u64,
    /// Most waiting refunds of one chain, or of one proxy if [`Version::limits_proxies_only`].
    pub waiting_refunds_max: u64,
}

impl Rules {
    pub(super) fn merchant_chain(&self, slot: Slot) -> Option<ChainId> {
        owner(self.routes.hf_ranges(), slot)
    }
}

pub(crate) fn owner(ranges: &[SlotRange], slot: Slot) -> Option<ChainId> {
    let found = ranges.iter().find(|range| range.first <= slot && slot <= range.last);
    found.map(|range| range.chain)
}
