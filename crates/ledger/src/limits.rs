//! The fixed limits of the state machines.
//!
//! They bound the cost of a block, the size of a page and the length of a queue for any input.
//! [`crate::genesis::Parameters`] has the limits that differ between clusters. Old versions of the
//! rules lack some of the limits: see the module [`crate::rules_version`].

use tributary_chain::channel::OUTBOX_MESSAGES_MAX;

pub const CLUSTER_NAME_BYTES_MAX: usize = 64;
/// Most chains of one cluster.
pub const CHAINS_MAX: usize = 1_024;
/// Most accounts, proxies or merchants of one chain. Row numbers have 32 bits.
pub const ROWS_MAX: usize = 1 << 30;
pub const ASSETS_MAX: usize = 256;
pub const INSTITUTIONS_MAX: usize = 4_096;
/// Longest id window in either direction: a week.
pub const ID_WINDOW_MS_MAX: u64 = 7 * 24 * 3_600 * 1_000;
/// Largest `statements_unacknowledged_max`. With it an outbox fits one page.
pub const STATEMENTS_UNACKNOWLEDGED_MAX: u64 = 16;
/// Largest `waiting_refunds_max`. With it a proxy's queue fits one page.
pub const WAITING_REFUNDS_MAX: u64 = 131_072;
/// Most waiting refunds of one chain. One block may decide them all: its body and their outcomes
/// together fit one message between nodes.
pub const WAITING_REFUNDS_OF_CHAIN_MAX: u64 = 32_768;
/// Most delivered messages, operations, payments and legs of a block with several requests. Their outcomes fit one
/// message between nodes, beside those of all waiting refunds and of all legs and fees in transit.
pub const BODY_ENTRIES_MAX: usize = 10_240;
/// Most unanswered requests to one peer (transfers and fund requests).
pub const UNANSWERED_MAX: usize = OUTBOX_MESSAGES_MAX / 2;
/// Most unanswered fund requests. This leaves capacity for statements.
pub const FUND_REQUESTS_MAX: usize = UNANSWERED_MAX - 16;
const _: () =
    assert!(FUND_REQUESTS_MAX as u64 + STATEMENTS_UNACKNOWLEDGED_MAX <= UNANSWERED_MAX as u64);
/// With this many messages in an outbox, the chain starts no new requests. The rest is reserved for
/// replies. A peer that keeps to [`UNANSWERED_MAX`] always has capacity for its replies.
pub const OUTBOX_REQUESTS_MAX: usize = OUTBOX_MESSAGES_MAX - UNANSWERED_MAX;
const _: () = assert!(OUTBOX_REQUESTS_MAX + UNANSWERED_MAX <= OUTBOX_MESSAGES_MAX);

/// Longest wait of a claim for a merchant's money on other chains.
pub const RECALL_MS: u64 = 10_000;
/// Most merchants whose floats are recalled at once. Further claims are answered without a recall.
pub const RECALLS_MAX: usize = 1_024;
/// Most recalls times user chains. With it, their claims and awaited chains fit one page.
pub const RECALLED_PROXIES_MAX: usize = 256 * RECALLS_MAX;
/// The settlement interval of a chain that has recalled money, unless its own is shorter.
pub const URGENT_INTERVAL_MS: u64 = 200;
/// How long a proxy keeps the money that it has claimed for an exchange.
pub const GRANT_KEPT_MS: u64 = 2_000;
/// Most proxies of one chain with such money or claims.
pub const EXCHANGE_GRANTS_MAX: usize = 4_096;
/// Most proxies of one chain that wait to request their floats again.
pub const REFILLS_MAX: usize = 4_096;

/// Most debts that one block tries to collect.
pub const REPAYMENTS_PER_BLOCK_MAX: usize = 1_024;
/// The pause between attempts to collect from an account whose slot is still arriving.
pub const REPAYMENT_PAUSE_MS: u64 = 1_000;
/// The same for an account with money that could not be taken, as under a regulator's order.
pub const REPAYMENT_RETRY_MS: u64 = 60_000;
/// Most write-offs whose times a credit line keeps.
pub const WRITE_OFFS_KEPT_MAX: usize = 32;

/// Largest amount of one payment. Issuing money is free for the issuer. Without this limit, one
/// payment could fill the totals of another institution's account for ever.
pub const PAYMENT_AMOUNT_MAX: u128 = 1 << 80;
/// Largest credit total that a payment may lead to. The upper half of 128 bits is reserved for
/// money that cannot be refused: settlements and returned transfers.
pub const TOTAL_MAX: u128 = (1 << 127) - 1;
/// Largest total that a proxy receives or is sent. The sums over all chains of a cluster then fit a
/// merchant's totals.
pub const PROXY_TOTAL_MAX: u128 = 1 << 115;
/// Most that a chain may owe a peer through its own payments, per asset. The peer always has
/// capacity for money under way.
pub const CONTROL_BALANCE_MAX: u128 = 1 << 126;

const _: () = assert!(2 * PROXY_TOTAL_MAX * (CHAINS_MAX as u128) <= TOTAL_MAX);

/// Most keys in the table of one chain, whatever the operator allows each institution. With this and
/// the next two limits, these tables take at most 3.4 GB of a snapshot.
pub const KEYS_MAX: usize = 1 << 25;
/// Most open holds of one chain before version 8 of the rules.
pub const HOLDS_MAX: usize = 1 << 22;
/// Most payments with refunds in the table of one chain.
pub const REFUNDED_MAX: usize = 1 << 23;
/// Most open holds of one chain from version 8 on. Slots that arrive can bring as many again.
pub const HOLDS_OF_CHAIN_MAX: usize = 1 << 25;
/// Most open escrows of one chain. This and the next limit bind new ones, not those of arriving slots.
pub const ESCROWS_MAX: usize = 1 << 22;
/// Most open escrows of one institution's payers on one chain.
pub const ESCROWS_OF_INSTITUTION_MAX: u64 = 1 << 20;
/// From version 8 on, a key that is kept longer than this after the time of its payment's id is a
/// reference. References have room of their own. A page lasts as long as its latest key, so with a
/// higher bound a few longer keys would keep all keys of a day.
pub const SHORT_KEY_MS_MAX: u64 = 25 * 3_600 * 1_000;
/// Most accounts of one chain whose keys have changed since their opening, and most of one institution.
pub const SIGNED_ACCOUNTS_MAX: usize = 1 << 25;
pub const SIGNED_ACCOUNTS_OF_INSTITUTION_MAX: u64 = 1 << 22;
/// Most bytes of a resolution: more than a move of all slots, or the largest adoption.
pub const RESOLUTION_BYTES_MAX: usize = 128 << 10;
/// A resolution expires at most 180 days after its first ballot.
pub const RESOLUTION_MS_MAX: u64 = 180 * 86_400_000;
/// One member's room for proposals on a chain: about 160 usual ones.
pub const PROPOSALS_BYTES_MAX: usize = 256 << 10;
/// Further room, so that a member can always replace a stolen key.
pub const PROPOSALS_BYTES_FOR_OWN_KEYS: usize = 128 << 10;
/// A proposal takes its room for at least a day. That limits how fast the log of acts can grow.
pub const PROPOSAL_KEPT_MS_MIN: u64 = 86_400_000;
/// A table seals entries once it has this many for one log. Small limits lower this threshold.
pub const UNSEALED_MAX: usize = 1 << 18;
/// One block seals no further page of a log after this many entries: more than it can add.
pub const SEALED_PER_BLOCK_MAX: usize = 16_384;
/// Most pages of one log. That is 17 billion entries in full pages.
pub const SEALED_PAGES_MAX: usize = 1 << 22;
/// Most pages of one log that one block drops.
pub const SEALED_PAGES_DROPPED_PER_BLOCK_MAX: usize = 1_024;
/// Most holds that one block releases by time. Further blocks follow, on an idle chain too.
pub const HOLDS_RELEASED_PER_BLOCK_MAX: usize = 8_192;
/// Most keys, and most refunded payments, that one block forgets: more than it can add.
pub const EXPIRED_PER_BLOCK_MAX: usize = 16_384;

/// Most parties of the documents of one record. Each document counts its owner and those that it needs.
pub const PARTIES_OF_RECORD_MAX: usize = 1_024;
/// The same for all records of one owner: 1,000 documents with two parties a day, for 11 years.
pub const PARTIES_OF_OWNER_MAX: u64 = 1 << 23;
/// The same for all records. They are in the memory of each replica of the HF chain.
pub const PARTIES_OF_ALL_RECORDS_MAX: usize = 1 << 25;

/// Most institutions of a cluster in which an asset has an agent or one issuer.
pub const CLEARING_MEMBERS_MAX: usize = 1_024;
/// Most validators whose nodes one member states.
pub const STATED_NODES_MAX: usize = 1_024;
/// Once an institution has paid others so much of one asset on one chain, it can pay them no more.
pub const PAID_TO_OTHERS_MAX: i128 = 1 << 100;
/// Largest total in a chain's report. The sums over all chains then fit 127 bits.
pub const CLEARING_TOTAL_MAX: i128 = 1 << 112;
/// Most entries of one asset in the journal of clearing: hourly windows of 32 members for 11 years.
pub const JOURNAL_ENTRIES_OF_ASSET_MAX: u64 = 1 << 23;
/// With so many of all assets, no window closes. They are in the memory of each replica of the HF chain.
pub const JOURNAL_ENTRIES_MAX: u64 = 1 << 25;
/// Further room of each asset that only wires and releases can take.
pub const JOURNAL_RESERVE: u64 = 1 << 20;
/// Most lost windows that one order closes. A mistyped number must not fill the journal.
pub const LOST_WINDOWS_MAX: u64 = 256;

/// Most unfinished orders to move slots.
pub const MOVES_MAX: usize = 64;
/// A group of slots has about this many accounts, holds, refunded payments and keys.
pub const GROUP_ROWS_WANTED: u32 = 2_048;
/// Most rows that one block hands over. With this, an outbox fits one page. A slot with more accounts
/// cannot move. Before version 8 of the rules, its holds, refunded payments and keys count too.
pub const GROUP_ROWS_MAX: usize = 49_152;
/// Most hand-overs within one id window that a chain remembers before it takes another.
pub const FORMER_OWNERS_MAX: usize = 4_096;
/// Most answers of former owners about ids that one chain keeps.
pub const ID_ANSWERS_MAX: usize = 1 << 23;
/// Most bytes of the earlier validator sets that a chain keeps of all its peers: about 30,000 sets.
pub const FORMER_SETS_BYTES_MAX: usize = 4 << 20;

/// Most versions of one owner's policies: two a week for ten years. They are in the memory of the HF chain.
pub const POLICY_VERSIONS_OF_OWNER_MAX: usize = 1 << 10;
/// The same for all institutions together. The cluster's own can always be published.
pub const POLICY_VERSIONS_MAX: usize = 1 << 16;
/// Most releases of one owner's policies: one a day for eleven years. A withdrawal is always possible.
pub const RELEASES_OF_OWNER_MAX: usize = 1 << 12;
pub const RELEASES_MAX: usize = 1 << 18;
/// Most policies of one owner that are in force at once, and most bytes of them.
pub const RELEASED_OF_OWNER_MAX: usize = 8;
pub const RELEASED_BYTES_OF_OWNER_MAX: usize = 64 << 10;
/// The same for all institutions together. So all fit one page, one answer and one outbox.
pub const RELEASED_MAX: usize = 256;
pub const RELEASED_BYTES_MAX: usize = 2 << 20;
/// A payment with fees is not accepted in a block that could otherwise get more late outcomes than this. So the
/// block fits one message between nodes. Full blocks of fees reach it only while 24,576 refunds wait.
pub const LATE_OUTCOMES_WITH_FEES_MAX: u64 = WAITING_REFUNDS_OF_CHAIN_MAX + 8_192;
/// Most orders about one account, about the accounts of one institution on a chain, and of one chain. The orders
/// that lift others can come on top.
pub const ORDERS_OF_ACCOUNT_MAX: usize = 1 << 10;
pub const ORDERS_OF_INSTITUTION_MAX: u64 = 1 << 20;
pub const ORDERS_MAX: usize = 1 << 23;
/// Most changes of merchants by orders that wait for room in the outbox of a chain that is down.
pub const UNANNOUNCED_MAX: usize = 1 << 16;

/// Most accounts with a dealer's key: of one institution, and of all. So all fit one message to a joining chain.
pub const DEALER_ACCOUNTS_OF_INSTITUTION_MAX: usize = 256;
pub const DEALER_ACCOUNTS_MAX: usize = 6_144;
/// A proxy takes part in an exchange only while it could receive this much more. The end of an exchange in transit
/// cannot be refused, and other payments would need 2^32 of the largest amounts to take this room meanwhile.
pub const PROXY_RESERVE: u128 = 1 << 112;
/// No exchange for another chain is accepted with more payments in transit to all chains together. A short reply ends
/// several legs, and their outcomes must fit one message between nodes beside those of all waiting refunds.
pub const IN_TRANSIT_WITH_EXCHANGES_MAX: usize = 16_384;
/// Reserved fees share that room. None is reserved while so many payments to the payee's chain are unanswered, so
/// that one chain that is down does not take all of it.
pub const UNANSWERED_WITH_FEES_MAX: usize = 2_048;
