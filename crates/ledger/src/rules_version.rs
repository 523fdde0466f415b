//! What each version of the rules of execution does.
//!
//! The genesis names the first version of a cluster's chains, and an operation raises it. Versions 1
//! to 4 were never released, but a genesis that names no version has the first. All other files read
//! the properties here and compare no version numbers.

use tributary_chain::set_rules::SETTABLE_VERSIONS;

use crate::limits::{FUND_REQUESTS_MAX, PAYMENT_AMOUNT_MAX, UNANSWERED_MAX};

/// The version of a genesis that names none.
pub const RULES_FIRST: u64 = 1;
/// The version in a new genesis. Front-ends of the first release refuse a genesis with a later
/// one, so new clusters start with this and are upgraded.
pub const RULES_OF_NEW_GENESIS: u64 = 5;
/// The first version of a chain that is added to a running cluster.
pub const RULES_OF_ADDED_CHAIN: u64 = 7;
/// The first version that knows the alias of a key. Routers send none to older chains.
pub const RULES_WITH_KEY_ALIASES: u64 = 8;
/// The first version with sealed pages, and so with moves of slots that have any number of keys.
pub const RULES_WITH_SEALED_PAGES: u64 = 8;
/// The first version that takes ballots, and so can adopt a charter.
pub const RULES_WITH_CHARTERS: u64 = 8;
/// The first version that counts what institutions owe each other.
pub const RULES_WITH_CLEARING: u64 = 8;
/// The first version with policies, regulators and quotas.
pub const RULES_WITH_COMPLIANCE: u64 = 8;
/// The first version under which a chain can run the BFT engine.
pub const RULES_WITH_BFT: u64 = 8;
/// The first version under which the HF chain keeps the topology.
pub const RULES_WITH_TOPOLOGY: u64 = 8;
/// The newest version that release 0.2 knows.
pub const RULES_OF_SECOND_RELEASE: u64 = 7;
/// The newest version that release 0.3 knows.
pub const RULES_OF_THIRD_RELEASE: u64 = 8;
/// The first version under which chains tell each other their versions.
pub const RULES_WITH_GREETINGS: u64 = 9;
/// The first version under which no policy stops the return or rebooking of a `redeem`.
pub const RULES_WITH_CORRECTIONS: u64 = 9;
/// The first version that can give up a lost chain, and pauses clearing after a restore.
pub const RULES_WITH_RECOVERY: u64 = 9;
/// The first version with escrows.
pub const RULES_WITH_ESCROWS: u64 = 9;
/// The first version under which a member can state the nodes of validators.
pub const RULES_WITH_STATED_NODES: u64 = 9;
/// The first version with transactions, reversals and credit lines.
pub const RULES_WITH_TRANSACTIONS: u64 = 9;
/// The first version under which an empty block catches up with the clocks after a long pause.
pub const RULES_WITH_TIME_LEAPS: u64 = 9;
/// The newest version.
pub const RULES_MAX: u64 = *SETTABLE_VERSIONS.end();

/// The properties of one version.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RulesVersion {
    /// The id window stores the content of an id as a BLAKE3 hash, otherwise as an XXH3 hash.
    /// An upgrade keeps the hash, so that ids from before it stay comparable.
    pub(crate) has_blake3_contents: bool,
    /// On user chains, only one header per [`STATE_ROOT_INTERVAL_MS`] has a state root.
    ///
    /// [`STATE_ROOT_INTERVAL_MS`]: crate::roots::STATE_ROOT_INTERVAL_MS
    pub(crate) has_periodic_state_roots: bool,
    /// The waiting refunds of all proxies of a chain together are limited, not only those of each.
    pub(crate) has_chain_refund_limit: bool,
    /// A proxy requests its float also while refunds wait. It could then take all of the merchant's
    /// money, and refunds on other chains would be refused.
    pub(crate) requests_float_with_refunds: bool,
    /// A frozen chain gets no more transfers and announcements.
    pub(crate) gives_up_frozen_chains: bool,
    /// Money is requested for the oldest waiting refunds first and for floats last.
    pub(crate) has_funding_order: bool,
    /// A payment can use a merchant's money on other chains, and a merchant under an order pays
    /// only what the HF chain grants.
    pub(crate) has_recalls: bool,
    /// Most unanswered fund requests.
    pub(crate) fund_requests_max: usize,
    /// Largest amount of one payment.
    pub(crate) payment_amount_max: u128,
    /// Payments can have terms: keys, refunds of payments, holds, splits. The version and the
    /// limits are part of the state.
    pub(crate) has_terms: bool,
    /// Nodes show an institution only what concerns it. Execution does not depend on this.
    pub(crate) restricts_reads: bool,
    /// Chains can be added and slots can move. The key of an issuer's payment to a user holds for
    /// these two, so that it moves with the user.
    pub(crate) has_shape: bool,
    /// A payment's key can have an alias, under which the chain looks for it too.
    pub(crate) has_key_aliases: bool,
    /// A payment that a key answers uses up its own id, if that id outlives the key.
    pub(crate) retires_answered_ids: bool,
    /// An answer by an alias always uses up the id, so that a copy without the alias cannot pay.
    pub(crate) retires_aliased_ids: bool,
    /// A sender can cancel a payment that has no outcome yet.
    pub(crate) has_cancellations: bool,
    /// Payments and records can have the fingerprints of documents.
    pub(crate) has_documents: bool,
    /// A capture can pay further merchants.
    pub(crate) has_split_captures: bool,
    /// A hold can name keys that must sign its captures and its void.
    pub(crate) has_escrows: bool,
    /// A customer can give a transfer back by naming it, as a merchant refunds a payment.
    pub(crate) has_returns: bool,
    /// A `redeem` can be returned or rebooked with its proof, and a closed account keeps its signers.
    pub(crate) has_corrections: bool,
    /// A payment can pass through dealers, and arrive in another currency.
    pub(crate) has_exchanges: bool,
    /// Legs with several payers can be booked together, reversed, and paid on credit.
    pub(crate) has_transactions: bool,
    /// A user cannot be closed while a refund or payout to it waits for the merchant's money.
    pub(crate) keeps_refunded_users_open: bool,
    /// Accounts can have several signers, and their keys can change.
    pub(crate) has_signers: bool,
    /// Payments between institutions are counted, and an asset can have an agent or one issuer.
    pub(crate) has_clearing: bool,
    /// Policies, levels and tags, the orders of regulators, and quotas.
    pub(crate) has_compliance: bool,
    /// No policy of a leaver binds its pay-out, the members can waive their limits for it, and its
    /// blocked money can always be seized.
    pub(crate) frees_leavers: bool,
    /// Under a charter, a move to a weaker chain counts as a change of validators, and a removal must
    /// leave every chain its quorum.
    pub(crate) guards_quorums: bool,
    /// The cluster's policies bind own fees, which count towards limits, and issues to other
    /// institutions. Its embargoes also bind captures, waiting refunds and its own fee.
    pub(crate) tests_all_movements: bool,
    /// A payment that another chain refuses costs no fee and counts toward no limit.
    pub(crate) has_free_refusals: bool,
    /// Profiles can follow their accounts in later blocks, so they never make a slot too large to move.
    pub(crate) profiles_follow: bool,
    /// Keys and refunded sums leave their tables in sealed pages, and are copied ahead of a move.
    /// References have room of their own, and the limits are higher.
    pub(crate) has_sealed_pages: bool,
    /// No replica can run release 0.1 or 0.2, which know neither patches nor streamed snapshots.
    /// Execution does not depend on this.
    pub(crate) allows_patches: bool,
    /// An active chain that never had slots can be cancelled.
    pub(crate) cancels_lost_chains: bool,
    /// After a restore, members cannot pay each other until their cover is right again.
    pub(crate) pauses_clearing: bool,
    /// Chains tell each other their versions. A message of later rules waits in its channel, and
    /// one that release 0.2 could not decode is tried again.
    pub(crate) has_greetings: bool,
    /// A block without batches and deliveries can advance time by many steps.
    pub(crate) leaps_in_time: bool,
}

impl RulesVersion {
    /// `at_genesis` is the version with which the chain began.
    pub(crate) const fn of(version: u64, at_genesis: u64) -> Self {
        Self {
            has_blake3_contents: at_genesis < 2,
            has_periodic_state_roots: version >= 3,
            has_chain_refund_limit: version >= 4,
            requests_float_with_refunds: version < 4,
            gives_up_frozen_chains: version >= 4,
            has_funding_order: version >= 5,
            has_recalls: version >= 9,
            fund_requests_max: match version {
                0..=4 => UNANSWERED_MAX,
                5..=8 => FUND_REQUESTS_MAX,
                // A claim gets up to three replies.
                _ => FUND_REQUESTS_MAX / 3,
            },
            payment_amount_max: if version >= 5 { PAYMENT_AMOUNT_MAX } else { u128::MAX },
            has_terms: version >= 6,
            restricts_reads: version >= 6,
            has_shape: version >= 7,
            has_key_aliases: version >= RULES_WITH_KEY_ALIASES,
            retires_answered_ids: version >= 8,
            retires_aliased_ids: version >= 9,
            has_cancellations: version >= 9,
            has_documents: version >= 8,
            has_split_captures: version >= 8,
            has_escrows: version >= RULES_WITH_ESCROWS,
            has_returns: version >= 8,
            has_corrections: version >= RULES_WITH_CORRECTIONS,
            has_exchanges: version >= 8,
            has_transactions: version >= RULES_WITH_TRANSACTIONS,
            keeps_refunded_users_open: version >= 8,
            has_signers: version >= 8,
            has_clearing: version >= RULES_WITH_CLEARING,
            has_compliance: version >= RULES_WITH_COMPLIANCE,
            frees_leavers: version >= 9,
            guards_quorums: version >= RULES_WITH_STATED_NODES,
            tests_all_movements: version >= 9,
            has_free_refusals: version >= 9,
            profiles_follow: version >= 9,
            has_sealed_pages: version >= RULES_WITH_SEALED_PAGES,
            allows_patches: version >= 8,
            cancels_lost_chains: version >= RULES_WITH_RECOVERY,
            pauses_clearing: version >= RULES_WITH_RECOVERY,
            has_greetings: version >= RULES_WITH_GREETINGS,
            leaps_in_time: version >= RULES_WITH_TIME_LEAPS,
        }
    }
}
