//! The limits that refuse work when they are reached. Metrics, alerts and `tributary status` all
//! follow this table, and treat every row alike.

use serde::{Deserialize, Serialize};
use tributary_types::{ChainId, InstitutionId};

/// From this share of a limit on, `status` and the alert rules warn.
pub const NEAR_PERCENT: u64 = 80;

/// One row of the table. Its texts are parts of sentences.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limit {
    /// The value of the label `limit`. It never changes.
    pub name: &'static str,
    pub counted: &'static str,
    pub refused: &'static str,
    pub advice: &'static str,
}

/// How much of a limit is taken. Nothing more fits once `used` has reached `max`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LimitUse {
    /// A [`Limit::name`]. A later program may send one that this program does not know.
    pub limit: String,
    pub used: u64,
    pub max: u64,
    /// For a limit that each institution has for itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub institution: Option<InstitutionId>,
    /// For a limit that a process has for each chain.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub chain: Option<ChainId>,
    /// For a limit that a chain has for each other chain.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peer: Option<ChainId>,
}

macro_rules! limits {
    ($($constant:ident $name:literal: $counted:expr, $refused:expr, $advice:expr;)+) => {
        impl Limit {
            $(pub const $constant: Self =
                Self { name: $name, counted: $counted, refused: $refused, advice: $advice };)+

            pub const ALL: &[Self] = &[$(Self::$constant),+];
        }
    };
}

const SPREAD: &str = "Add a chain with `tributary chains add --take-share`";
const CHECK_RELAYS: &str = "Check the relays and the other chain";
const BUNDLE: &str = "No setting raises this limit: record one list of many fingerprints instead";
const FIND_CALLER: &str = "Find the caller that takes so much, or run another gateway";

limits! {
    // Of a chain. They are part of its state, so a repetition is refused too.
    KEYS "keys": "keys", "payments with a new key",
        "Raise the limit with `tributary rules set --keys-max N`";
    ALL_KEYS "all_keys": "keys of all institutions", "payments with a new key", SPREAD;
    REFERENCES "references": "keys that are kept for more than 25 hours",
        "new such keys, as of an import",
        "Raise the limit with `tributary rules set --keys-max N`";
    ALL_REFERENCES "all_references": "keys of all institutions that are kept for more than 25 hours",
        "new such keys, as of an import", SPREAD;
    HOLDS "holds": "open holds", "new holds",
        "Raise the limit with `tributary rules set --holds-max N`";
    ALL_HOLDS "all_holds": "open holds of all institutions", "new holds", SPREAD;
    SIGNERS "signers": "accounts whose keys have changed", "the first change of an account's keys", SPREAD;
    ALL_SIGNERS "all_signers": "accounts of all institutions whose keys have changed",
        "the first change of an account's keys", SPREAD;
    REFUNDED "refunded": "refunded payments", "the first refund of a payment",
        "Raise the limit with `tributary rules set --refunded-max N`";
    ALL_REFUNDED "all_refunded": "refunded payments of all institutions",
        "the first refund of a payment", SPREAD;
    MOVED_IDS "moved_ids": "ids from before a move of slots", "further payments with such ids",
        "Order no further move until the id window has passed";
    ALL_MOVED_IDS "all_moved_ids": "ids of all institutions from before a move of slots",
        "further payments with such ids", "Order no further move until the id window has passed";
    RECORDS "records": "parties in the records", "new documents in records", BUNDLE;
    ALL_RECORDS "all_records": "parties in the records of all institutions",
        "new documents in records", BUNDLE;
    CLEARING_JOURNAL "clearing_journal": "entries in the journal of clearing", "new windows",
        "Close windows less often, with `tributary clearing schedule`";
    ACCOUNTS "accounts": "accounts", "new accounts", SPREAD;
    MERCHANTS "merchants": "merchants", "new merchants", "No setting raises this limit";
    WAITING_REFUNDS "waiting_refunds": "refunds that wait for one merchant's money",
        "further refunds that would have to wait",
        "Check the relays and the HF chain, or give the merchant a float";
    LEGS_IN_TRANSIT "legs_in_transit": "transfers and legs of exchanges in transit",
        "exchanges for customers of other chains", "Check the relays and the other chains";
    TRANSFERS "transfers": "unanswered transfers", "transfers to that chain", CHECK_RELAYS;
    MESSAGES "messages": "unacknowledged messages", "whatever needs a message to that chain",
        CHECK_RELAYS;

    // Of a process. Callers are told to try again.
    OPEN_FILES "open_files": "open files", "new connections and files",
        "Raise `LimitNOFILE` in its unit";
    CONNECTIONS "connections": "connections of one peer", "its further connections",
        "Find the peer that opens so many";
    NODE_REQUEST_BYTES "node_request_bytes": "bytes in the requests of one peer",
        "its further requests", "Raise `limits.request_bytes_max`";
    NODE_BATCHES "node_batches": "batches of one router under way", "its further batches",
        "Raise `limits.submissions_max`";
    NODE_INPUTS "node_inputs": "waiting inputs", "further batches",
        "Look for a slow disk or a busy CPU";
    NODE_PENDING_REQUESTS "node_pending_requests": "requests that wait for a block",
        "further batches", SPREAD;
    NODE_PENDING_BYTES "node_pending_bytes": "bytes that wait for a block", "further batches",
        SPREAD;
    NODE_QUOTA "node_quota": "recent payments and operations in the quota", "its further batches",
        "Let it send less, or raise its quota with `tributary quotas set`";
    ROUTER_REQUESTS "router_requests": "requests of one front-end under way",
        "its further requests", "Raise `limits.requests_in_flight_max`";
    ROUTER_REQUEST_BYTES "router_request_bytes": "bytes in the large requests of one front-end",
        "its further large requests", "Let it send less at once, or add a chain";
    ROUTER_QUEUE "router_queue": "payments in a queue", "further payments",
        "Check that the chain commits, or add a chain";
    ROUTER_FORWARDED "router_forwarded": "payments in signed batches", "further signed batches",
        "Check that the chain commits, or add a chain";
    ROUTER_QUOTA "router_quota": "payments per second from one front-end", "its further payments",
        "Raise `limits.payments_per_second_max`";
    ROUTER_MESSAGES "router_messages": "messages of one sender that wait for replies",
        "its further messages", "Check the program that should reply";
    GATEWAY_CONNECTIONS "gateway_connections": "HTTP connections", "new connections", FIND_CALLER;
    GATEWAY_HTTP2_REQUESTS "gateway_http2_requests": "HTTP/2 requests under way",
        "further ones without an API key", FIND_CALLER;
    GATEWAY_BODY_BYTES "gateway_body_bytes": "bytes in request bodies", "further requests",
        FIND_CALLER;
    GATEWAY_BODY_BYTES_OF_KEY "gateway_body_bytes_of_key": "bytes in the bodies of one API key",
        "its further requests", FIND_CALLER;
    GATEWAY_STREAMS "gateway_streams": "event streams", "new streams", FIND_CALLER;
    GATEWAY_STREAMS_OF_KEY "gateway_streams_of_key": "event streams of one API key",
        "its new streams", FIND_CALLER;
    GATEWAY_PAGES "gateway_pages": "pages under way", "further pages", FIND_CALLER;
    GATEWAY_PAGES_OF_KEY "gateway_pages_of_key": "pages of one API key under way",
        "its further pages", FIND_CALLER;
    GATEWAY_WEBHOOKS "gateway_webhooks": "webhooks", "new webhooks",
        "Delete those that are not needed";
}

impl Limit {
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|limit| limit.name == name)
    }

    #[must_use]
    pub fn at(self, used: u64, max: u64) -> LimitUse {
        LimitUse { limit: self.name.to_owned(), used, max, ..LimitUse::default() }
    }

    /// The same for sizes in memory: what is used, and the most.
    #[must_use]
    pub fn of(self, (used, max): (usize, usize)) -> LimitUse {
        self.at(used as u64, max as u64)
    }
}

impl LimitUse {
    #[must_use]
    pub fn for_chain(self, chain: ChainId) -> Self {
        Self { chain: Some(chain), ..self }
    }

    #[must_use]
    pub const fn is_reached(&self) -> bool {
        self.used >= self.max
    }

    /// Also true once it is reached.
    #[must_use]
    pub fn is_near(&self) -> bool {
        u128::from(self.used) * 100 >= u128::from(self.max) * u128::from(NEAR_PERCENT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_is_near_before_it_is_reached() {
        let state = |used, max| {
            let it = Limit::KEYS.at(used, max);
            (it.is_near(), it.is_reached())
        };
        assert_eq!(state(79, 100), (false, false));
        assert_eq!(state(80, 100), (true, false));
        assert_eq!(state(u64::MAX - 1, u64::MAX), (true, false));
        for (used, max) in [(100, 100), (101, 100), (0, 0)] {
            assert_eq!(state(used, max), (true, true));
        }
    }

    #[test]
    fn no_two_limits_share_a_name() {
        assert!(Limit::ALL.iter().all(|limit| Limit::named(limit.name) == Some(*limit)));
    }
}
