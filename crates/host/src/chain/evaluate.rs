//! Reads that the state alone answers: pure functions of the ledger.

use tributary_ledger::Ledger;
use tributary_wire::node::NodeError;
use tributary_wire::query::{AnswerValue, PAGE_ENTRIES_MAX, Query};

use super::input::{AsOf, Found, StateRead};
use super::proof::ProofCapture;

/// Answers one read from the current state.
///
/// # Errors
/// [`NodeError::Refused`] for a query that the state alone does not answer.
pub fn evaluate(ledger: &Ledger, read: &StateRead) -> Result<(AsOf, Found), NodeError> {
    let header = ledger.header();
    let as_of = AsOf { height: header.height, time: header.time };
    if matches!(read, StateRead::Proof(_)) && !header.has_state_root() {
        return Err(NodeError::Unavailable("the state has moved on: ask again".to_owned()));
    }
    let found = match read {
        StateRead::State(query) => Found::State(Box::new(state(ledger, query)?)),
        StateRead::Payment(id) => Found::Payment(ledger.payment(id).map(|known| known.position)),
        StateRead::LastEntry(account) => Found::LastEntry(ledger.last_position(account)),
        StateRead::Proof(account) => Found::Proof(ProofCapture::of(ledger, account).map(Box::new)),
        StateRead::RoutesProof => Found::RoutesProof(ProofCapture::of_routes(ledger).map(Box::new)),
    };
    Ok((as_of, found))
}

fn state(ledger: &Ledger, query: &Query) -> Result<AnswerValue, NodeError> {
    Ok(match query {
        Query::Account(id) => AnswerValue::Account(ledger.account(id)),
        Query::Proxy(id) => AnswerValue::Proxy(ledger.proxy(id)),
        Query::Merchant(id) => AnswerValue::Merchant(ledger.merchant(id)),
        Query::Merchants { from, limit } => {
            let limit = usize::try_from((*limit).min(PAGE_ENTRIES_MAX)).unwrap_or(usize::MAX);
            let skip = usize::try_from(*from).unwrap_or(usize::MAX);
            AnswerValue::Merchants(ledger.merchants_from(skip).take(limit).collect())
        }
        Query::Assets => AnswerValue::Assets(ledger.registry().assets().cloned().collect()),
        Query::Institutions { after } => {
            let later = ledger.registry().institutions().filter(|entry| Some(entry.id) > *after);
            AnswerValue::Institutions(later.take(PAGE_ENTRIES_MAX as usize).cloned().collect())
        }
        Query::Books => AnswerValue::Books(Box::new(ledger.books())),
        Query::Channels => AnswerValue::Channels(ledger.channel_status()),
        Query::Settlement => AnswerValue::Settlement(ledger.settlement_status()),
        Query::Rules => AnswerValue::Rules(ledger.rules()),
        Query::Hold(id) => AnswerValue::Hold(ledger.hold(*id)),
        Query::Holds { account, after } => {
            AnswerValue::Holds(ledger.holds_of(*account, *after, PAGE_ENTRIES_MAX as usize))
        }
        Query::Refunded(id) => AnswerValue::Refunded(ledger.refunded(*id)),
        Query::Key(scope) => AnswerValue::Key(ledger.kept_key(scope)),
        Query::Status
        | Query::KnownRules
        | Query::Outcome(_)
        | Query::ProveOutcome(_)
        | Query::Payment(_)
        | Query::History { .. }
        | Query::ProveAccount(_)
        | Query::ProvePayment(_)
        | Query::ProveRoutes => {
            return Err(NodeError::Refused("not a query of the state".to_owned()));
        }
    })
}
