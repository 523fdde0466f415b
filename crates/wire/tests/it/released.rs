//! What the last release knows of the messages. Its programs run beside today's while a cluster is
//! upgraded, and front-ends keep its SDK for longer.
//!
//! A program that receives an unknown variant discards the whole message. For an SDK that is a
//! reply about up to 8,192 payments. So a new variant goes only to programs that know it:
//!
//! - **A new reply, error or outcome** answers only a request that the release cannot send: a
//!   program that sends the new request knows the new reply. Earlier requests get earlier replies.
//!   Or the receiver says in its handshake that it knows the variant.
//! - **A new request** may go to any program. One of the release refuses it with a sentence
//!   (`RequestError::Refused`) and does nothing. The sender then falls back to an earlier request.
//! - **A new outcome or action in blocks** needs a new version of the ledger's rules as well: all
//!   replicas of a chain execute the same.

use std::fmt;

use serde::de::{DeserializeOwned, Deserializer, Visitor};
use serde::forward_to_deserialize_any;
use tributary_chain::operation::{AccountStatus, Action, RegistryChange};
use tributary_ledger::proof::{OutcomeSubject, ProvedLeaf};
use tributary_types::{
    AccountClass, Amount, BlockHeight, ChainId, Encode as _, OutcomeCode, PaymentKind, Receipt,
};
use tributary_wire::node::{NodeError, NodeReply, NodeRequest, Submitted};
use tributary_wire::query::{AnswerValue, Query};
use tributary_wire::router::{RouterError, RouterReply, RouterRequest};
use tributary_wire::{BatchOutcomes, encode, released};

/// Variants that came after the release: the enum, the variant, and how a sender knows that the
/// receiver knows it.
const LATER: &[(&str, &str, &str)] = &[
    ("RouterRequest", "Clock", "a new request: if it is refused, clocks are not compared"),
    ("RouterReply", "Clock", "answers the new request only"),
    ("Query", "Assets", "a new request: if it is refused, the genesis' assets are known"),
    ("AnswerValue", "Assets", "answers the new request only"),
    ("Query", "Institutions", "a new request: its refusal is reported"),
    ("AnswerValue", "Institutions", NEW_REPLY),
    ("RouterRequest", "PayWithTerms", NEW_REQUEST),
    ("RouterRequest", "KnownRules", NEW_REQUEST),
    ("RouterReply", "KnownRules", NEW_REPLY),
    ("Query", "KnownRules", NEW_REQUEST),
    ("Query", "Rules", NEW_REQUEST),
    ("Query", "Outcome", NEW_REQUEST),
    ("Query", "ProveOutcome", NEW_REQUEST),
    ("Query", "Hold", NEW_REQUEST),
    ("Query", "Holds", NEW_REQUEST),
    ("Query", "Refunded", NEW_REQUEST),
    ("Query", "Key", NEW_REQUEST),
    ("Query", "Keys", NEW_REQUEST),
    ("AnswerValue", "Keys", NEW_REPLY),
    ("AnswerValue", "KnownRules", NEW_REPLY),
    ("AnswerValue", "Rules", NEW_REPLY),
    ("AnswerValue", "Hold", NEW_REPLY),
    ("AnswerValue", "Holds", NEW_REPLY),
    ("AnswerValue", "Refunded", NEW_REPLY),
    ("AnswerValue", "Key", NEW_REPLY),
    ("NodeRequest", "MerchantQuery", NEW_REQUEST),
    ("NodeRequest", "Generation", "not sent to a peer whose handshake is of the release"),
    ("NodeReply", "Generation", NEW_REPLY),
    ("NodeRequest", "SubmitAfter", "sent only to a node whose handshake has typed errors"),
    ("NodeRequest", "SnapshotPart", "sent only to a node that has offered a streamed snapshot"),
    ("NodeReply", "SnapshotPart", NEW_REPLY),
    ("NodeRequest", "Epochs", "a new request: a peer that refuses it has no restored data"),
    ("NodeReply", "Epochs", NEW_REPLY),
    ("Query", "Epochs", "a new request: if it is refused, no restore is known"),
    ("AnswerValue", "Epochs", NEW_REPLY),
    ("Query", "Governance", "a new request: if it is refused, there is no charter"),
    ("AnswerValue", "Governance", NEW_REPLY),
    ("NodeRequest", "Witness", "sent only to a chain whose validators have reported a committee"),
    ("Query", "Committee", "a new request: a validator that refuses it counts as one of Raft"),
    ("AnswerValue", "Committee", NEW_REPLY),
    ("Query", "SettlementInterval", "a new request: if it is refused, the genesis has the value"),
    ("AnswerValue", "SettlementInterval", NEW_REPLY),
    ("Action", "set_settlement", "only under rules 9; released programs are refused its proof"),
    ("Query", "Engine", NEW_REQUEST),
    ("AnswerValue", "Engine", NEW_REPLY),
    ("RouterRequest", "Engines", NEW_REQUEST),
    ("RouterReply", "Engines", NEW_REPLY),
    (
        "RouterRequest",
        "Message",
        "a new request: the sender tries another router, or reports that this one is old",
    ),
    ("RouterReply", "Message", NEW_REPLY),
    ("NodeRequest", "SubmitProved", NEW_REQUEST),
    ("NodeRequest", "ConfirmBatch", NEW_REQUEST),
    ("NodeRequest", "BackedUp", "a new request: a node that refuses it removes no blocks"),
    ("NodeRequest", "ForgetBackup", NEW_REQUEST),
    ("NodeRequest", "OutgoingToPeers", "a new request: only nodes of later releases are asked"),
    ("NodeReply", "OutgoingToPeers", NEW_REPLY),
    ("NodeReply", "BackedUp", NEW_REPLY),
    ("NodeRequest", "Topology", "a new request: only nodes of later releases are asked"),
    ("NodeReply", "Topology", NEW_REPLY),
    ("NodeRequest", "ValidatorKey", NEW_REQUEST),
    ("NodeReply", "ValidatorKey", NEW_REPLY),
    ("RouterRequest", "ValidatorKey", NEW_REQUEST),
    ("RouterReply", "ValidatorKey", NEW_REPLY),
    ("RouterRequest", "Salvage", NEW_REQUEST),
    ("RouterReply", "Salvage", NEW_REPLY),
    ("RouterRequest", "GatewayRuns", NEW_REQUEST),
    ("RouterRequest", "ForgetGateways", NEW_REQUEST),
    ("RouterReply", "Noted", NEW_REPLY),
    ("Action", "change_topology", "only under rules 8; released programs are refused its proof"),
    ("NodeRequest", "DeliverWatched", "needs rules version 8"),
    ("NodeReply", "Proved", NEW_REPLY),
    ("NodeReply", "BatchConfirmed", NEW_REPLY),
    ("RouterError", "NotFinal", "a released client gets `OutcomeUnknown`"),
    ("Query", "ReceiptPath", NEW_REQUEST),
    ("AnswerValue", "ReceiptPath", NEW_REPLY),
    ("Query", "Acts", NEW_REQUEST),
    ("AnswerValue", "Acts", NEW_REPLY),
    ("Query", "Needed", "a new request: if it is refused, the charter alone decides"),
    ("AnswerValue", "Needed", NEW_REPLY),
    ("Action", "state_nodes", "only under rules 9; released programs are refused its proof"),
    ("Query", "WholeGovernance", NEW_REQUEST),
    ("Query", "AllActs", NEW_REQUEST),
    ("Query", "CreditLines", "a new request: under rules 9 its refusal is reported"),
    ("AnswerValue", "CreditLines", NEW_REPLY),
    ("Query", "Transactions", "a new request: if it is refused, legs have no labels"),
    ("AnswerValue", "Transactions", NEW_REPLY),
    ("Query", "Escrows", "a new request: under rules 9 its refusal is reported"),
    ("AnswerValue", "Escrows", NEW_REPLY),
    ("AnswerValue", "EventsWithOlderLinks", "a peer whose handshake is of a release gets `Events`"),
    ("Action", "change_credit", "only under rules 9; released programs are refused its proof"),
    ("Action", "reserve_name", "only under rules 9; released programs are refused its proof"),
    ("Action", "change_charter", "only under rules 8; released programs are refused its proof"),
    ("Action", "vote", "only under rules 8; released programs are refused its proof"),
    ("Action", "add_document", "only under rules 8; released programs are refused its proof"),
    ("Action", "answer_document", "only under rules 8; released programs are refused its proof"),
    ("Query", "Records", NEW_REQUEST),
    ("AnswerValue", "Records", NEW_REPLY),
    ("Query", "ProveRecord", NEW_REQUEST),
    ("AnswerValue", "RecordProof", NEW_REPLY),
    ("Query", "ProveDocument", NEW_REQUEST),
    ("AnswerValue", "DocumentProof", NEW_REPLY),
    ("Query", "Signers", NEW_REQUEST),
    ("AnswerValue", "Signers", NEW_REPLY),
    ("Query", "Inventory", NEW_REQUEST),
    ("AnswerValue", "Inventory", NEW_REPLY),
    ("Action", "change_signers", "only under rules 8; released programs are refused its proof"),
    ("Action", "change_clearing", "only under rules 8; released programs are refused its proof"),
    ("Action", "clear", "only under rules 8; released programs are refused its proof"),
    ("Query", "Clearing", NEW_REQUEST),
    ("AnswerValue", "Clearing", NEW_REPLY),
    ("ClearingQuery", "IsHoldPaused", "a new request: if it is refused, no pause is predicted"),
    ("ClearingAnswer", "IsHoldPaused", NEW_REPLY),
    ("Query", "ProveClearing", NEW_REQUEST),
    ("AnswerValue", "ClearingProof", NEW_REPLY),
    ("OutcomeCode", "no_headroom", "no read has it; a released submitter gets `limit_reached`"),
    ("OutcomeCode", "policy_refused", "replaced in replies and reads; its proof is refused"),
    ("OutcomeCode", "approval_missing", "no read has it; replaced in the replies to submissions"),
    ("OutcomeCode", "fee_above_maximum", "no read has it; replaced in the replies to submissions"),
    ("Action", "change_compliance", "only under rules 8; released programs are refused its proof"),
    ("Action", "change_profile", "only under rules 8; released programs are refused its proof"),
    ("Action", "enforce", "only under rules 8; released programs are refused its proof"),
    ("OutcomeCode", "quote_invalid", OF_EXCHANGES),
    ("OutcomeCode", "quote_expired", OF_EXCHANGES),
    ("OutcomeCode", "quote_used", OF_EXCHANGES),
    ("OutcomeCode", "dealer_unavailable", OF_EXCHANGES),
    ("OutcomeCode", "float_too_low", OF_EXCHANGES),
    ("Query", "ProveExchange", NEW_REQUEST),
    ("AnswerValue", "ExchangeProof", NEW_REPLY),
    ("Query", "RefundedExchange", NEW_REQUEST),
    ("AnswerValue", "RefundedExchange", NEW_REPLY),
    ("Query", "SlotCounts", NEW_REQUEST),
    ("AnswerValue", "SlotCounts", NEW_REPLY),
    ("Query", "Compliance", NEW_REQUEST),
    ("AnswerValue", "Compliance", NEW_REPLY),
    ("NodeRequest", "SealedPages", "needs rules version 8"),
    ("NodeReply", "SealedPages", NEW_REPLY),
    ("Query", "MerchantProfile", "a new request: if it is refused, the merchant is read"),
    ("Query", "MerchantProfiles", "a new request: if it is refused, the merchants are read"),
    ("AnswerValue", "MerchantProfiles", NEW_REPLY),
    ("Query", "Shape", NEW_REQUEST),
    ("Query", "ProveShape", NEW_REQUEST),
    ("Query", "ProveTopology", NEW_REQUEST),
    ("Query", "AllChannels", NEW_REQUEST),
    ("NodeRequest", "QueryOfChains", NEW_REQUEST),
    ("RouterRequest", "QueryOfChains", NEW_REQUEST),
    ("AnswerValue", "Shape", NEW_REPLY),
    ("NodeRequest", "Cluster", "a new request: a peer that refuses it is not asked again"),
    ("NodeReply", "Cluster", NEW_REPLY),
    ("Action", "change_shape", "needs rules version 7; `ProvePayment` refuses it"),
    ("Action", "place_account", "needs rules version 7; `ProvePayment` refuses it"),
    ("Action", "change_validators", "needs rules version 7; `ProvePayment` refuses it"),
    ("Query", "Blocks", NEW_REQUEST),
    ("AnswerValue", "Blocks", NEW_REPLY),
    ("Query", "ProveBlock", NEW_REQUEST),
    ("AnswerValue", "BlockProof", NEW_REPLY),
    ("RouterRequest", "SentBatch", NEW_REQUEST),
    ("RouterReply", "SentBatch", NEW_REPLY),
    ("Query", "Validators", NEW_REQUEST),
    ("AnswerValue", "Validators", NEW_REPLY),
    ("Query", "Events", NEW_REQUEST),
    ("AnswerValue", "Events", NEW_REPLY),
    ("Query", "VoidedHolds", "a new request: if it is refused, a void's event names no hold"),
    ("AnswerValue", "VoidedHolds", NEW_REPLY),
    ("Query", "StuckSlots", "a new request: if it is refused, no slot is known to be stuck"),
    ("AnswerValue", "StuckSlots", NEW_REPLY),
    ("Query", "HistoryWithin", "a new request: if it is refused, `History` is read"),
    ("Query", "Totals", "a new request: if it is refused, the entries are added up"),
    ("AnswerValue", "Totals", NEW_REPLY),
    ("Query", "AccountIds", "a new request: if it is refused, each account is read"),
    ("AnswerValue", "AccountIds", NEW_REPLY),
    ("AnswerValue", "ShapeProof", NEW_REPLY),
    ("AnswerValue", "TopologyProof", NEW_REPLY),
    ("AnswerValue", "Withheld", "answers the new request `Outcome` only"),
    ("NodeError", "RefusedFor", BY_HANDSHAKE),
    ("RouterError", "RefusedFor", BY_HANDSHAKE),
    ("OutcomeCode", "held", OF_TERMS),
    ("OutcomeCode", "voided", OF_TERMS),
    ("OutcomeCode", "hold_not_open", OF_TERMS),
    ("OutcomeCode", "capture_exceeds_hold", OF_TERMS),
    ("OutcomeCode", "period_too_long", OF_TERMS),
    ("OutcomeCode", "key_reused", OF_TERMS),
    ("OutcomeCode", "too_many_keys", OF_TERMS),
    ("OutcomeCode", "proof_invalid", OF_TERMS),
    ("OutcomeCode", "not_refundable", OF_TERMS),
    ("OutcomeCode", "refund_period_over", OF_TERMS),
    ("OutcomeCode", "refund_exceeds_payment", OF_TERMS),
    ("OutcomeCode", "refunded_total_differs", OF_TERMS),
    ("Action", "set_rules", "sent once all replicas know it; `ProvePayment` refuses it"),
];

const NEW_REQUEST: &str = "a new request: its refusal is reported";
const OF_EXCHANGES: &str = "no read has it, and only the submitter of an exchange gets it";
const NEW_REPLY: &str = "answers the new request only";
const BY_HANDSHAKE: &str = "a client that does not ask for it in its handshake gets it as text";
const OF_TERMS: &str = "only payments with terms get it; nodes reword it for the old queries";

/// Name of an enum of messages, its variants today, and those that the release knows.
type Known = (&'static str, fn() -> Variants, &'static [&'static str]);

/// The number of a variant is its place in the list, from 0.
const KNOWN: [Known; 15] = [
    (
        "RouterRequest",
        variants::<RouterRequest>,
        &["Hello", "Pay", "Operate", "Forward", "Query", "Cluster"],
    ),
    (
        "RouterReply",
        variants::<RouterReply>,
        &["Hello", "Outcomes", "Submitted", "Answer", "Cluster", "Error"],
    ),
    (
        "RouterError",
        variants::<RouterError>,
        &["Overloaded", "Malformed", "OutcomeUnknown", "Refused"],
    ),
    ("NodeRequest", variants::<NodeRequest>, &["Submit", "Deliver", "Outgoing", "Query", "Blocks"]),
    (
        "NodeReply",
        variants::<NodeReply>,
        &["Submitted", "Delivered", "Outgoing", "Answer", "Blocks", "Error"],
    ),
    (
        "NodeError",
        variants::<NodeError>,
        &[
            "UnknownChain",
            "NotLeader",
            "Overloaded",
            "OutcomeUnknown",
            "Refused",
            "Forbidden",
            "Unavailable",
            "NotCompared",
        ],
    ),
    (
        "Query",
        variants::<Query>,
        &[
            "Status",
            "Account",
            "Proxy",
            "Merchant",
            "Merchants",
            "Payment",
            "History",
            "Books",
            "Channels",
            "Settlement",
            "ProveAccount",
            "ProvePayment",
            "ProveRoutes",
        ],
    ),
    (
        "AnswerValue",
        variants::<AnswerValue>,
        &[
            "Status",
            "Account",
            "Proxy",
            "Merchant",
            "Merchants",
            "Payment",
            "History",
            "Books",
            "Channels",
            "Settlement",
            "StateProof",
            "OutcomeProof",
            "RoutesProof",
        ],
    ),
    ("AccountStatus", variants::<AccountStatus>, &["open", "frozen", "closed"]),
    ("AccountClass", variants::<AccountClass>, &["user", "hf", "issuer", "control"]),
    (
        "PaymentKind",
        variants::<PaymentKind>,
        &["payment", "refund", "payout", "transfer", "issue", "redeem"],
    ),
    ("ProvedLeaf", variants::<ProvedLeaf>, &["account", "proxy", "merchant"]),
    ("OutcomeSubject", variants::<OutcomeSubject>, &["payment", "operation"]),
    (
        "Action",
        variants::<Action>,
        &[
            "open_account",
            "set_account_status",
            "open_merchant",
            "set_merchant_status",
            "set_float",
            "register",
        ],
    ),
    (
        "RegistryChange",
        variants::<RegistryChange>,
        &["asset", "institution", "add_key", "revoke_key"],
    ),
];

/// Outcomes that the release knows, by number.
const OUTCOMES: [(u16, &str); 33] = [
    (0, "committed"),
    (1, "awaiting_funds"),
    (2, "in_transit"),
    (10, "amount_zero"),
    (11, "amount_overflow"),
    (12, "asset_mismatch"),
    (13, "unknown_asset"),
    (14, "same_account"),
    (15, "kind_mismatch"),
    (20, "unknown_debit_account"),
    (21, "unknown_credit_account"),
    (22, "debit_account_frozen"),
    (23, "credit_account_frozen"),
    (24, "debit_account_closed"),
    (25, "credit_account_closed"),
    (30, "insufficient_funds"),
    (31, "too_many_waiting"),
    (40, "id_reused"),
    (41, "expired"),
    (42, "from_future"),
    (50, "unauthorized"),
    (51, "owner_signature_missing"),
    (52, "owner_signature_invalid"),
    (53, "unknown_key"),
    (60, "moved"),
    (61, "wrong_chain"),
    (70, "malformed"),
    (80, "account_exists"),
    (81, "account_not_empty"),
    (82, "registry_conflict"),
    (83, "limit_reached"),
    (84, "status_conflict"),
    (85, "weak_key"),
];

#[test]
fn a_new_variant_goes_only_to_programs_that_know_it() {
    for (name, variants, known) in KNOWN {
        let Variants(today) = variants();
        for (number, variant) in known.iter().enumerate() {
            assert_eq!(
                today.get(number),
                Some(variant),
                "{name}::{variant} must keep its number {number}, by which the last release knows \
                 it: put new variants last, and never remove one"
            );
        }
        today[known.len()..].iter().for_each(|variant| check_later(name, variant));
    }
}

#[test]
fn a_new_outcome_goes_only_to_programs_that_know_it() {
    let number = |code: &OutcomeCode| {
        let bytes = code.to_bytes();
        u16::from_le_bytes([bytes[0], bytes[1]])
    };
    let today: Vec<_> = OutcomeCode::ALL.iter().map(|code| (number(code), code.as_str())).collect();
    for known in OUTCOMES {
        assert!(today.contains(&known), "outcome {known:?} must keep its number and its name");
    }
    for (code, (number, name)) in OutcomeCode::ALL.iter().zip(today) {
        let is_known = OUTCOMES.contains(&(number, name));
        assert_eq!(code.is_of_first_release(), is_known, "{name} declares the wrong rules");
        if !is_known {
            check_later("OutcomeCode", name);
        }
    }
}

#[test]
fn replies_to_submissions_lose_the_codes_after_the_second_release_and_nothing_else() {
    // The number of `no_headroom` is also in every other field.
    let today = |code: &OutcomeCode| Receipt::refused(*code, Amount::new(130));
    let older = |code: &OutcomeCode| {
        let known = match *code {
            _ if code.first_rules() <= 7 => return today(code),
            OutcomeCode::NoHeadroom | OutcomeCode::DealerUnavailable | OutcomeCode::FloatTooLow => {
                OutcomeCode::LimitReached
            }
            OutcomeCode::QuoteInvalid | OutcomeCode::QuoteExpired => OutcomeCode::Malformed,
            OutcomeCode::QuoteUsed => OutcomeCode::IdReused,
            OutcomeCode::PolicyRefused => OutcomeCode::DebitAccountFrozen,
            _ => OutcomeCode::OwnerSignatureMissing,
        };
        assert_eq!(known.class(), code.class(), "{code}");
        Receipt::refused(known, Amount::ZERO)
    };
    let replies = |receipts| {
        let (chain, height) = (ChainId::new(130), BlockHeight::new(130));
        let batch = Submitted { chain, height, first_index: 130, receipts };
        let outcomes = BatchOutcomes::new(batch.clone()).unwrap();
        let error = Err(RouterError::Overloaded { retry_after_ms: 130 });
        [
            encode(&NodeReply::Submitted(batch.clone())),
            encode(&RouterReply::Submitted(batch)),
            encode(&RouterReply::Outcomes(outcomes.all().map(Ok).chain([error]).collect())),
        ]
    };
    for count in [0, 1, 130, 8_192] {
        let codes = || OutcomeCode::ALL.iter().rev().cycle().take(count);
        let [node, batch, outcomes] = replies(codes().map(today).collect());
        let sent = [
            released::node_reply(node),
            released::router_reply(batch),
            released::router_reply(outcomes),
        ];
        assert!(sent == replies(codes().map(older).collect()), "{count} receipts");
    }
}

#[test]
fn reads_lose_the_code_that_chains_remember_and_a_replay_keeps_its_position() {
    let newer = OutcomeCode::ALL.iter().filter(|code| code.first_rules() > 7);
    let remembered: Vec<_> = newer.filter(|it| tributary_ledger::is_remembered(**it)).collect();
    assert_eq!(remembered, [&OutcomeCode::PolicyRefused], "reads can have the others too");
    let position = tributary_types::Position::new(BlockHeight::new(7), 1).unwrap();
    let time = tributary_types::TimeMs::new(9);
    let reply = |receipt| {
        let found = tributary_wire::query::PaymentFound { payment: None, receipt, position, time };
        let (chain, height) = (ChainId::new(1), position.height());
        let value = AnswerValue::Payment(Some(found));
        encode(&RouterReply::Answer(Box::new(tributary_wire::query::Answer {
            chain,
            height,
            time,
            value,
        })))
    };
    let (new, old) = (OutcomeCode::PolicyRefused, OutcomeCode::DebitAccountFrozen);
    for (today, older) in [
        (Receipt::refused(new, Amount::new(5)), Receipt::refused(old, Amount::ZERO)),
        (Receipt::repeating(new, position), Receipt::repeating(old, position)),
    ] {
        assert_eq!(released::router_reply(reply(today)), reply(older));
    }
}

/// A variant that the release does not know must be in the list, with a reason.
fn check_later(name: &str, variant: &str) {
    let found = LATER.iter().find(|(of, later, _)| (*of, *later) == (name, variant));
    assert!(
        found.is_some_and(|(_, _, how)| !how.is_empty()),
        "{name}::{variant} is unknown to programs of the last release: one that receives it \
         discards the whole message, also a reply about 8,192 payments. Send it only to programs \
         that know it (the head of this file says how a sender can tell), then add it to `LATER` \
         with that reason"
    );
}

/// Names of an enum's variants by number, as serde derives them.
#[derive(Debug)]
struct Variants(&'static [&'static str]);

/// The variants of an enum: it asks a deserializer for one of them, which is refused.
fn variants<T: DeserializeOwned>() -> Variants {
    match T::deserialize(AskedFor) {
        Ok(_) => panic!("a value was made of nothing"),
        Err(variants) => variants,
    }
}

impl fmt::Display for Variants {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl std::error::Error for Variants {}

impl serde::de::Error for Variants {
    fn custom<T: fmt::Display>(message: T) -> Self {
        panic!("no enum: {message}")
    }
}

struct AskedFor;

impl<'de> Deserializer<'de> for AskedFor {
    type Error = Variants;

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        _: V,
    ) -> Result<V::Value, Variants> {
        Err(Variants(variants))
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Variants> {
        panic!("no enum")
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option
        unit unit_struct newtype_struct seq tuple tuple_struct map struct identifier ignored_any
    }
}
