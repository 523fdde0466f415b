//! Reads that the state alone answers: pure functions of the ledger.

use tributary_decisions::rights::Reader;
use tributary_ledger::rules_version::RULES_OF_THIRD_RELEASE;
use tributary_ledger::sealed::{SealedInfo, SealedPage};
use tributary_ledger::{Ledger, MerchantView};
use tributary_types::PaymentId;
use tributary_wire::RefusalCause;
use tributary_wire::node::NodeError;
use tributary_wire::query::{
    AnswerValue, Chains, MerchantProfile, PAGE_ENTRIES_MAX, PaymentFound, Query,
};

use super::input::{AsOf, Found, StateRead};
use super::proof::ProofCapture;

/// Answers one read from the current state.
///
/// # Errors
/// [`NodeError::Refused`] for a query that the state alone does not answer, and
/// [`NodeError::RefusedFor`] for one that belongs to another chain or account id.
pub fn evaluate(ledger: &Ledger, read: &StateRead) -> Result<(AsOf, Found), NodeError> {
    let header = ledger.header();
    let as_of = AsOf {
        height: header.height,
        time: header.time,
        restricts_reads: ledger.restricts_reads(),
        chains_needed: ledger.chains_needed(),
    };
    if matches!(read, StateRead::Proof(_)) && !header.has_state_root() {
        return Err(NodeError::Unavailable("the state has moved on: ask again".to_owned()));
    }
    check_home(ledger, read)?;
    let found = match read {
        StateRead::ShapeProof => Found::ShapeProof(capture(ledger, ledger.prove_shape())),
        StateRead::TopologyProof => Found::TopologyProof(capture(ledger, ledger.prove_topology())),
        StateRead::State(Query::Key(_) | Query::Keys(_) | Query::Refunded(..))
            if ledger.has_missing_sealed() =>
        {
            return Err(NodeError::Unavailable("keys and refunded sums are loading".to_owned()));
        }
        StateRead::State(Query::Key(scope)) => Found::Key(Box::new(ledger.search_key(scope))),
        StateRead::State(Query::Keys(scopes)) => {
            Found::Keys(scopes.iter().map(|scope| ledger.search_key(scope)).collect())
        }
        StateRead::State(Query::Refunded(payer, id)) => {
            Found::Refunded(Box::new(ledger.search_refunded(*payer, *id)))
        }
        StateRead::State(query) => Found::State(Box::new(state(ledger, query)?)),
        StateRead::Newest(_) => Found::Newest,
        StateRead::Merchants { reader, from, limit } => {
            let page = merchants(ledger, reader.under_rules(as_of.restricts_reads), *from, *limit);
            Found::State(Box::new(AnswerValue::Merchants(page)))
        }
        StateRead::Records { reader, before, limit } => {
            let page =
                |party| ledger.records(party, *before, PAGE_ENTRIES_MAX.min(*limit) as usize);
            Found::State(Box::new(AnswerValue::Records(match reader {
                Reader::Unrestricted => page(None),
                Reader::Institution(own) => page(Some(*own)),
                Reader::Merchant(_) | Reader::Public => Vec::new(),
            })))
        }
        StateRead::RecordProof { reader, subject } => Found::RecordProof(capture(
            ledger,
            ledger.prove_record(subject).filter(|parts| reader.covers_record(&parts.record)),
        )),
        StateRead::Clearing { reader, query } => {
            let answer = ledger.read_clearing((*reader).into(), query);
            let answer = answer.ok_or_else(|| NodeError::Refused("ask the HF chain".to_owned()))?;
            Found::State(Box::new(AnswerValue::Clearing(Box::new(answer))))
        }
        StateRead::ClearingProof { reader, asset, window } => Found::ClearingProof(capture(
            ledger,
            ledger.prove_clearing((*reader).into(), *asset, *window),
        )),
        StateRead::Compliance { reader, query } => {
            let answer = ledger.read_compliance((*reader).into(), query);
            Found::State(Box::new(AnswerValue::Compliance(Box::new(answer))))
        }
        StateRead::Payment(id) => find_payment(ledger, *id),
        StateRead::LastEntry(account) => Found::LastEntry(ledger.last_position(account)),
        StateRead::Proof(account) => Found::Proof(ProofCapture::of(ledger, account).map(Box::new)),
        StateRead::RoutesProof => Found::RoutesProof(ProofCapture::of_routes(ledger).map(Box::new)),
    };
    Ok((as_of, found))
}

fn find_payment(ledger: &Ledger, id: PaymentId) -> Found {
    let Some((fee, receipt, position, time)) = ledger.reserved_fee(id) else {
        return Found::Payment(ledger.payment(&id).map(|known| known.position));
    };
    Found::ReservedFee(Box::new(PaymentFound { payment: Some(fee), receipt, position, time }))
}

fn capture<T>(ledger: &Ledger, parts: Option<T>) -> Option<Box<ProofCapture<T>>> {
    parts.map(|parts| Box::new(ProofCapture { header: ledger.header().clone(), parts }))
}

/// The first of these sealed pages, up to one that is not in memory.
pub fn resident_pages(ledger: &Ledger, wanted: &[SealedInfo]) -> Vec<SealedPage> {
    let resident: Vec<_> = ledger.resident_sealed().filter(|(it, _)| wanted.contains(it)).collect();
    let find = |page| resident.iter().find(|(it, _)| it == page).map(|(_, page)| page.clone());
    wanted.iter().map_while(find).collect()
}

/// Refuses a read of an account that has left this chain, or that a placement rule gave another id.
fn check_home(ledger: &Ledger, read: &StateRead) -> Result<(), NodeError> {
    let is_here = |account| {
        if !ledger.is_elsewhere(account) {
            return Ok(());
        }
        let (chain, next) = (ledger.chain(), "connect again, or upgrade the client");
        let reason = format!("account {account} is not on chain {chain}; {next}");
        Err(NodeError::RefusedFor(RefusalCause::Outdated(reason)))
    };
    let has_this_id = |account| match ledger.placed_id(account) {
        Some(placed) => Err(NodeError::RefusedFor(RefusalCause::Placed(placed))),
        None => Ok(()),
    };
    let chains = match read {
        StateRead::State(query) | StateRead::Newest(query) => query.info().chains,
        StateRead::Proof(account) => Chains::HomeOf(*account),
        // Each chain that had the account keeps its part of the history.
        StateRead::LastEntry(account) => return has_this_id(*account),
        StateRead::Payment(_) => Chains::All,
        StateRead::Compliance { query, .. } => query.home().map_or(Chains::Asked, Chains::HomeOf),
        StateRead::Clearing { query, .. } => query.home().map_or(Chains::Asked, Chains::HomeOf),
        StateRead::Merchants { .. }
        | StateRead::ClearingProof { .. }
        | StateRead::Records { .. }
        | StateRead::RecordProof { .. }
        | StateRead::RoutesProof
        | StateRead::TopologyProof
        | StateRead::ShapeProof => Chains::Asked,
    };
    let account = match chains {
        Chains::Asked | Chains::All => return Ok(()),
        Chains::HomeOfKeys(scopes) if scopes.len() > PAGE_ENTRIES_MAX as usize => {
            return Err(NodeError::Refused(format!("a read has at most {PAGE_ENTRIES_MAX} keys")));
        }
        Chains::HomeOfKeys(scopes) => {
            return scopes.iter().try_for_each(|scope| is_here(scope.routing_account()));
        }
        Chains::HomeOfAll(all) if all.len() > PAGE_ENTRIES_MAX as usize => {
            return Err(NodeError::Refused(format!("a read has at most {PAGE_ENTRIES_MAX} ids")));
        }
        Chains::HomeOfAll(all) => return all.iter().copied().try_for_each(is_here),
        Chains::HomeOfKey(scope) => scope.routing_account(),
        Chains::HomeOf(account) => account,
    };
    is_here(account)?;
    has_this_id(account)
}

fn merchants(ledger: &Ledger, reader: Reader, from: u32, limit: u32) -> Vec<MerchantView> {
    let (from, limit) = (from as usize, limit.min(PAGE_ENTRIES_MAX) as usize);
    match reader {
        Reader::Unrestricted => ledger.merchants_from(from).take(limit).collect(),
        Reader::Institution(own) => ledger.merchants_of(own, from).take(limit).collect(),
        Reader::Merchant(own) => ledger.merchant(&own).into_iter().skip(from).take(limit).collect(),
        Reader::Public => Vec::new(),
    }
}

// tidy: long-function, one arm for each query
fn state(ledger: &Ledger, query: &Query) -> Result<AnswerValue, NodeError> {
    Ok(match query {
        Query::Account(id) => AnswerValue::Account(ledger.account(id)),
        Query::AccountIds(all) => {
            let own = |id: &_| ledger.account(id).map(|_| *id).or_else(|| ledger.placed_id(*id));
            AnswerValue::AccountIds(all.iter().map(own).collect())
        }
        Query::CreditLines(all) => {
            AnswerValue::CreditLines(all.iter().map(|id| ledger.credit_line(*id)).collect())
        }
        Query::Proxy(id) => AnswerValue::Proxy(ledger.proxy(id)),
        Query::Merchant(id) => AnswerValue::Merchant(ledger.merchant(id)),
        Query::MerchantProfile(id) => AnswerValue::MerchantProfiles(
            ledger.merchant(id).iter().map(MerchantProfile::of).collect(),
        ),
        Query::MerchantProfiles { from } => {
            let page = ledger.merchants_from(*from as usize).take(PAGE_ENTRIES_MAX as usize);
            AnswerValue::MerchantProfiles(page.map(|view| MerchantProfile::of(&view)).collect())
        }
        Query::Assets => AnswerValue::Assets(ledger.registry().assets().cloned().collect()),
        Query::Institutions { after } => {
            let later = ledger.registry().institutions().filter(|entry| Some(entry.id) > *after);
            AnswerValue::Institutions(later.take(PAGE_ENTRIES_MAX as usize).cloned().collect())
        }
        Query::Signers(account) => AnswerValue::Signers(ledger.signers(*account)),
        Query::Inventory { institution, from } => {
            AnswerValue::Inventory(ledger.inventory(*institution, *from, PAGE_ENTRIES_MAX as usize))
        }
        Query::Books => AnswerValue::Books(Box::new(ledger.books())),
        Query::Shape => AnswerValue::Shape(ledger.shape().map(Box::new)),
        Query::StuckSlots(slots) => AnswerValue::StuckSlots(ledger.stuck_slots(*slots)),
        Query::Validators => AnswerValue::Validators(Box::new(ledger.validators_view())),
        Query::Needed(action) => AnswerValue::Needed(ledger.needed(action).map(Box::new)),
        Query::Governance(after) => {
            AnswerValue::Governance(Box::new(ledger.governance_for(RULES_OF_THIRD_RELEASE, *after)))
        }
        Query::WholeGovernance(after) => {
            AnswerValue::Governance(Box::new(ledger.governance(*after)))
        }
        Query::Acts(skip) => AnswerValue::Acts(ledger.acts_for(RULES_OF_THIRD_RELEASE, *skip)),
        Query::AllActs(skipped) => AnswerValue::Acts(ledger.acts(*skipped)),
        Query::Epochs => AnswerValue::Epochs(Box::new(ledger.epochs_view())),
        Query::Channels => {
            let all = ledger.channel_status().into_iter();
            AnswerValue::Channels(all.filter(|it| !ledger.is_inactive(it.peer)).collect())
        }
        Query::AllChannels => AnswerValue::Channels(ledger.channel_status()),
        Query::Settlement => AnswerValue::Settlement(ledger.settlement_status()),
        Query::Rules => AnswerValue::Rules(ledger.rules()),
        Query::SettlementInterval => {
            AnswerValue::SettlementInterval(ledger.settlement_interval_ms())
        }
        Query::Hold(payer, id) => AnswerValue::Hold(ledger.hold(*payer, *id)),
        Query::Holds { account, after } => {
            AnswerValue::Holds(ledger.holds_of(*account, *after, PAGE_ENTRIES_MAX as usize))
        }
        // The server answers these itself, most of them from the archive or from sealed pages.
        Query::Status
        | Query::Key(_)
        | Query::Keys(_)
        | Query::Refunded(..)
        | Query::Merchants { .. }
        | Query::KnownRules
        | Query::Committee
        | Query::Engine
        | Query::Outcome(_)
        | Query::ProveOutcome(_)
        | Query::Payment(_)
        | Query::History { .. }
        | Query::HistoryWithin { .. }
        | Query::Totals { .. }
        | Query::Events { .. }
        | Query::ProveAccount(_)
        | Query::ProvePayment(_)
        | Query::ProveShape
        | Query::ProveTopology
        | Query::Records { .. }
        | Query::Clearing(_)
        | Query::Compliance(_)
        | Query::ProveClearing { .. }
        | Query::ProveRecord(_)
        | Query::ProveDocument(_)
        | Query::ProveExchange(_)
        | Query::Blocks { .. }
        | Query::ProveBlock(_)
        | Query::ReceiptPath { .. }
        | Query::RefundedExchange(_)
        | Query::SlotCounts { .. }
        | Query::VoidedHolds(_)
        | Query::Transactions(_)
        | Query::Escrows(_)
        | Query::ProveRoutes => {
            return Err(NodeError::Refused("not a query of the state".to_owned()));
        }
    })
}
