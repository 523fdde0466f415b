//! Replies in the form that programs of releases 0.1 and 0.2 know.
//!
//! Those programs cannot decode `RefusedFor`. They send and expect `Refused`, with a text that has
//! a fixed start. Today's programs translate at their edges, and parse such texts nowhere else:
//!
//! - A client that decodes `RefusedFor` says so in its handshake. Replies to all other clients pass
//!   through [`node_reply`] or [`router_reply`].
//! - A client passes the error of a read through [`node_error`] or [`router_error`].
//!
//! Both forms mean the same for a payment: this attempt was not executed.
//!
//! Those programs are also refused the proof of an operation or a code that they could not decode. Elsewhere they get
//! an older code of the same class in place of a newer one, and `OutcomeUnknown` for `NotFinal`.
//! Release 0.3 is refused the proofs of operations that came after it.
//!
//! In events, all releases see a leg from a hold as a capture, and a reversal of a customer's payment as a refund.

use serde::Serialize;
use serde::de::DeserializeOwned;
use tributary_chain::Operation;
use tributary_ledger::KeptKey;
use tributary_ledger::proof::OutcomeSubject;
use tributary_ledger::rules_version::RULES_OF_THIRD_RELEASE;
use tributary_types::codec::decode_exact;
use tributary_types::{Amount, BlockHeight, ChainId, Decode as _, OutcomeCode, Receipt};

use crate::node::{NodeError, NodeReply};
use crate::query::{Answer, AnswerValue, Events};
use crate::refusal::RefusalCause;
use crate::router::{Outcome, RouterError, RouterReply};
use crate::{decode, encode};

/// The first bytes of `Answer` and `Error`, in `NodeReply` and `RouterReply`. No other reply is decoded.
const REWORDED_TAGS: [u8; 2] = [3, 5];
/// The first bytes of the replies with receipts.
const NODE_SUBMITTED_TAG: u8 = 0;
const ROUTER_OUTCOMES_TAG: u8 = 1;
const ROUTER_SUBMITTED_TAG: u8 = 2;
/// The newest rules that release 0.2 knows.
const RELEASED_RULES: u64 = 7;
const NEWER_PROOF: &str = "the proof of this operation needs programs that know rules version 8";
const NEWEST_PROOF: &str = "the proof of this operation needs programs that know rules version 9";

/// Each newer code, ascending, with the one that released programs get.
const OLDER_CODES: [(OutcomeCode, OutcomeCode); 9] = [
    (OutcomeCode::NoHeadroom, OutcomeCode::LimitReached),
    (OutcomeCode::PolicyRefused, OutcomeCode::DebitAccountFrozen),
    (OutcomeCode::ApprovalMissing, OutcomeCode::OwnerSignatureMissing),
    (OutcomeCode::FeeAboveMaximum, OutcomeCode::OwnerSignatureMissing),
    (OutcomeCode::QuoteInvalid, OutcomeCode::Malformed),
    (OutcomeCode::QuoteExpired, OutcomeCode::Malformed),
    (OutcomeCode::QuoteUsed, OutcomeCode::IdReused),
    (OutcomeCode::DealerUnavailable, OutcomeCode::LimitReached),
    (OutcomeCode::FloatTooLow, OutcomeCode::LimitReached),
];

/// The tag and the fields of `Submitted` before its receipts.
type SubmittedHead = (u8, ChainId, BlockHeight, u32);

/// An encoded [`NodeReply`] in the form that released programs know.
#[must_use]
pub fn node_reply(mut reply: Vec<u8>) -> Vec<u8> {
    if reply.first() == Some(&NODE_SUBMITTED_TAG) {
        replace_codes::<SubmittedHead>(&mut reply, Receipt::BYTES);
    }
    reword(reply, |decoded| match decoded {
        NodeReply::Answer(answer) if has_newer_proof(&answer, RELEASED_RULES) => {
            Some(NodeReply::Error(NodeError::Refused(NEWER_PROOF.to_owned())))
        }
        NodeReply::Answer(answer) => with_older_codes(answer).map(NodeReply::Answer),
        NodeReply::Error(NodeError::RefusedFor(cause)) => {
            Some(NodeReply::Error(NodeError::Refused(cause.to_string())))
        }
        _ => None,
    })
}

/// An encoded [`RouterReply`] in the form that released programs know.
#[must_use]
pub fn router_reply(mut reply: Vec<u8>) -> Vec<u8> {
    match reply.first() {
        Some(&ROUTER_OUTCOMES_TAG) => {
            replace_codes::<u8>(&mut reply, Outcome::BYTES_MIN);
            return with_known_errors(reply);
        }
        Some(&ROUTER_SUBMITTED_TAG) => replace_codes::<SubmittedHead>(&mut reply, Receipt::BYTES),
        _ => {}
    }
    reword(reply, |decoded| match decoded {
        RouterReply::Answer(answer) if has_newer_proof(&answer, RELEASED_RULES) => {
            Some(RouterReply::Error(RouterError::Refused(NEWER_PROOF.to_owned())))
        }
        RouterReply::Answer(answer) => with_older_codes(answer).map(RouterReply::Answer),
        RouterReply::Error(error) => Some(RouterReply::Error(as_text(error))),
        _ => None,
    })
}

/// An encoded [`NodeReply`] in the form that release 0.3 knows.
#[must_use]
pub fn node_reply_for_third_release(reply: Vec<u8>) -> Vec<u8> {
    reword(reply, |decoded| match decoded {
        NodeReply::Answer(it) if has_newer_proof(&it, RULES_OF_THIRD_RELEASE) => {
            Some(NodeReply::Error(NodeError::Refused(NEWEST_PROOF.to_owned())))
        }
        NodeReply::Answer(mut it) => relink(&mut it.value).then_some(NodeReply::Answer(it)),
        _ => None,
    })
}

/// An encoded [`RouterReply`] in the form that release 0.3 knows.
#[must_use]
pub fn router_reply_for_third_release(reply: Vec<u8>) -> Vec<u8> {
    reword(reply, |decoded| match decoded {
        RouterReply::Answer(it) if has_newer_proof(&it, RULES_OF_THIRD_RELEASE) => {
            Some(RouterReply::Error(RouterError::Refused(NEWEST_PROOF.to_owned())))
        }
        RouterReply::Answer(mut it) => relink(&mut it.value).then_some(RouterReply::Answer(it)),
        _ => None,
    })
}

/// The error in the form that released programs know.
#[must_use]
pub fn as_text(error: RouterError) -> RouterError {
    match error {
        RouterError::RefusedFor(cause) => RouterError::Refused(cause.to_string()),
        RouterError::NotFinal(_) => RouterError::OutcomeUnknown(error.to_string()),
        other => other,
    }
}

/// The error of a node of any release, in today's form.
#[must_use]
pub fn node_error(error: NodeError) -> NodeError {
    match &error {
        NodeError::Refused(text) => cause(text).map_or(error, NodeError::RefusedFor),
        _ => error,
    }
}

/// The error of a router of any release, in today's form.
#[must_use]
pub fn router_error(error: RouterError) -> RouterError {
    match &error {
        RouterError::Refused(text) => cause(text).map_or(error, RouterError::RefusedFor),
        _ => error,
    }
}

/// After `Head`, the reply has a canonical list whose items end with a receipt. Every payment of a
/// released program passes here, so the list is neither decoded nor copied.
fn replace_codes<Head: DeserializeOwned>(reply: &mut [u8], item_bytes: usize) {
    let Ok(((_, list), rest)) = postcard::take_from_bytes::<(Head, &[u8])>(reply) else { return };
    let (end, length) = (reply.len() - rest.len(), list.len());
    // From the end, because the list begins with its count.
    for item in reply[end - length..end].rchunks_exact_mut(item_bytes) {
        let bytes = &mut item[item_bytes - Receipt::BYTES..];
        if u16::from_le_bytes([bytes[0], bytes[1]]) >= OLDER_CODES[0].0 as u16
            && let Ok(mut receipt) = decode_exact::<Receipt>(bytes)
            && make_older(&mut receipt)
        {
            bytes.copy_from_slice(&receipt.to_array());
        }
    }
}

/// Puts the older links into a page of events. Returns whether it has changed the value.
fn relink(value: &mut AnswerValue) -> bool {
    let AnswerValue::EventsWithOlderLinks(page, links) = value else { return false };
    let mut entries = std::mem::take(&mut page.entries);
    for entry in &mut entries {
        entry.receipt.detail = links.get(&entry.position).copied().unwrap_or(entry.receipt.detail);
    }
    *value = AnswerValue::Events(Events { entries, ..*page });
    true
}

/// `None` if it has no newer code or link. Only a code that a chain remembers can be in an answer.
fn with_older_codes(mut answer: Box<Answer>) -> Option<Box<Answer>> {
    let of_key = |key: &mut KeptKey| older_code(key.code).map(|older| key.code = older).is_some();
    let is_relinked = relink(&mut answer.value);
    let changed = match &mut answer.value {
        AnswerValue::Payment(Some(found)) => usize::from(make_older(&mut found.receipt)),
        AnswerValue::Events(events) => {
            events.entries.iter_mut().map(|it| usize::from(make_older(&mut it.receipt))).sum()
        }
        AnswerValue::Key(key) => key.iter_mut().map(of_key).map(usize::from).sum(),
        AnswerValue::Keys(keys) => keys.iter_mut().flatten().map(of_key).map(usize::from).sum(),
        _ => 0,
    };
    (is_relinked || changed > 0).then_some(answer)
}

/// Returns whether it has changed the receipt.
fn make_older(receipt: &mut Receipt) -> bool {
    let Some(code) = older_code(receipt.code) else { return false };
    // The detail of a replay is the position of the first outcome.
    let detail = if receipt.replay { receipt.detail } else { Amount::ZERO };
    *receipt = Receipt { code, detail, ..*receipt };
    true
}

fn older_code(code: OutcomeCode) -> Option<OutcomeCode> {
    OLDER_CODES.iter().find(|(newer, _)| *newer == code).map(|(_, older)| *older)
}

/// Rewords the errors of single items. Their number follows the outcomes, and is usually zero.
fn with_known_errors(reply: Vec<u8>) -> Vec<u8> {
    let errors = postcard::take_from_bytes::<(u8, &[u8], usize)>(&reply).map_or(0, |it| it.0.2);
    let Some(Ok(RouterReply::Outcomes(results))) = (errors > 0).then(|| decode(&reply)) else {
        return reply;
    };
    encode(&RouterReply::Outcomes(results.into_iter().map(|it| it.map_err(as_text)).collect()))
}

/// `change` returns `None` for a reply that keeps its bytes.
fn reword<T: Serialize + DeserializeOwned>(reply: Vec<u8>, change: fn(T) -> Option<T>) -> Vec<u8> {
    if !reply.first().is_some_and(|tag| REWORDED_TAGS.contains(tag)) {
        return reply;
    }
    decode(&reply).ok().and_then(change).map_or(reply, |changed| encode(&changed))
}

fn has_newer_proof(answer: &Answer, known_rules: u64) -> bool {
    let AnswerValue::OutcomeProof(Some(proof)) = &answer.value else { return false };
    let is_newer = |it: &Operation| it.action.first_rules() > known_rules;
    proof.receipt.code.first_rules() > known_rules
        || matches!(&proof.subject, OutcomeSubject::Operation(operation) if is_newer(operation))
}

fn cause(text: &str) -> Option<RefusalCause> {
    if let Some(reason) = denial::reason(text) {
        Some(RefusalCause::Denied(reason.to_owned()))
    } else if let Some(reason) = text.strip_prefix(outdated::PREFIX) {
        Some(RefusalCause::Outdated(reason.to_owned()))
    } else {
        placed::account(text).map(RefusalCause::Placed)
    }
}

/// The text of [`RefusalCause::Denied`].
pub mod denial {
    const PREFIX: &str = "denied: ";

    #[must_use]
    pub fn text(reason: &str) -> String {
        format!("{PREFIX}{reason}")
    }

    /// The reason, if the refusal is a denial.
    #[must_use]
    pub fn reason(refusal: &str) -> Option<&str> {
        refusal.strip_prefix(PREFIX)
    }
}

/// The text of [`RefusalCause::Outdated`].
pub mod outdated {
    pub(crate) const PREFIX: &str = "slots have moved: ";

    #[must_use]
    pub fn text(reason: &str) -> String {
        format!("{PREFIX}{reason}")
    }

    #[must_use]
    pub fn is_one(refusal: &str) -> bool {
        refusal.starts_with(PREFIX)
    }
}

/// The text of [`RefusalCause::Placed`].
pub mod placed {
    use tributary_types::AccountId;

    const BEFORE_ID: &str = "a placement rule gave this name another account id: use ";

    #[must_use]
    pub fn text(account: AccountId) -> String {
        format!("{BEFORE_ID}{account}")
    }

    /// The id that such a refusal names.
    #[must_use]
    pub fn account(refusal: &str) -> Option<AccountId> {
        refusal.split_once(BEFORE_ID)?.1.parse().ok()
    }
}

#[cfg(test)]
mod tests {
    use tributary_types::{AccountClass, AccountId, InstitutionId, Slot, TimeMs};

    use super::*;

    /// Each cause, with the text that released programs send and parse.
    fn causes() -> [(RefusalCause, String); 3] {
        let (name, slot) = ("ada".parse().unwrap(), Slot::new(1).unwrap());
        let id = AccountId::named(AccountClass::User, InstitutionId::new(1), &name, slot);
        let placed = format!("a placement rule gave this name another account id: use {id}");
        [
            (RefusalCause::Denied("no right".into()), "denied: no right".into()),
            (RefusalCause::Outdated("ask again".into()), "slots have moved: ask again".into()),
            (RefusalCause::Placed(id), placed),
        ]
    }

    #[test]
    fn a_cause_and_its_text_translate_into_each_other_and_read_the_same() {
        for (cause, text) in causes() {
            let (new, old) =
                (NodeError::RefusedFor(cause.clone()), NodeError::Refused(text.clone()));
            let sent = |error: &NodeError| encode(&NodeReply::Error(error.clone()));
            assert_eq!(node_reply(sent(&new)), sent(&old));
            assert_eq!(new.to_string(), old.to_string());
            assert_eq!(node_error(old), new);

            let (new, old) = (RouterError::RefusedFor(cause), RouterError::Refused(text));
            let sent = |error: &RouterError| encode(&RouterReply::Error(error.clone()));
            assert_eq!(router_reply(sent(&new)), sent(&old));
            assert_eq!(new.to_string(), old.to_string());
            assert_eq!(router_error(old), new);
        }
    }

    #[test]
    fn an_unknown_outcome_stays_unknown_whatever_its_text() {
        for (_, text) in causes() {
            let unknown = RouterError::OutcomeUnknown(text.clone());
            assert_eq!(router_error(unknown.clone()), unknown);
            let unavailable = NodeError::Unavailable(text);
            assert_eq!(node_error(unavailable.clone()), unavailable);
        }
    }

    #[test]
    fn other_replies_keep_their_bytes() {
        let refused = RouterError::Refused("unknown key".into());
        assert_eq!(router_error(refused.clone()), refused);
        for reply in [RouterReply::Error(refused), RouterReply::Clock(TimeMs::new(5))] {
            assert_eq!(router_reply(encode(&reply)), encode(&reply));
        }
        for reply in [NodeReply::Error(NodeError::NotCompared), NodeReply::Outgoing(None)] {
            assert_eq!(node_reply(encode(&reply)), encode(&reply));
        }
    }
}
