//! The final answer that a front-end got is what the chain decided. A front-end must not count a
//! payment as done that is in no block, nor as refused if a block has executed it.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::terms::{PaymentTerms, Terms};
use tributary_chain::{Body, Header};
use tributary_decisions::router::request_part::RequestPart;
use tributary_ledger::BlockOutcomes;
use tributary_ledger::outcome::Subject;
use tributary_ledger::rules_version::RULES_OF_ADDED_CHAIN;
use tributary_types::codec::Encode as _;
use tributary_types::{
    AccountId, ChainId, Domain, Hash, InstitutionId, OutcomeCode, PaymentId, Signature, SlotRange,
    TimeMs,
};

use super::Checks;
use super::outcomes::{routed_by, with_terms};
use crate::faults::profile::Liars;
use crate::model::ids::is_kept;
use crate::orders::{Item, Order, OrderNumber, may_pass_later, refuses_terms};
use crate::runtime::prng::Chance;
use crate::scenario::Scenario;

/// The outcomes of each content, by chain. Several contents may have the same id.
type Decided = BTreeMap<Hash, BTreeMap<ChainId, OutcomeCode>>;

#[derive(Debug)]
pub struct Concluded {
    window_back_ms: u64,
    liars: Liars,
    decided: Decided,
    /// The contents of payments that were pending, by their contents without terms.
    pending: BTreeMap<Hash, Hash>,
    /// Answers in blocks that leave the id unused: replays by a key, and refusals of terms or that may pass.
    undecided: BTreeSet<(Hash, OutcomeCode)>,
    /// For each content that a router has sent with its alias as the key: the content of that copy.
    under_alias: BTreeMap<Hash, Hash>,
    /// The contents with keys that front-ends have submitted themselves.
    ordered: BTreeSet<Hash>,
    times: BTreeMap<ChainId, TimeMs>,
    /// The last answer to each order; no code if the order was never admitted.
    concluded: BTreeMap<OrderNumber, Conclusion>,
    /// The submission that got each content decided.
    deciders: BTreeMap<Hash, Asker>,
    /// Payments whose cancellation a chain has stored.
    cancelled: BTreeSet<Hash>,
    /// Contents that a block refused as expired when their time was over.
    expired: BTreeSet<Hash>,
    /// Slots, each with a chain that has handed them over.
    former_owners: Vec<SlotRange>,
    /// Slots that were handed to a chain whose rules were older than version 8.
    under_older_rules: Vec<SlotRange>,
}

/// An institution, and the owner signature of its order.
type Asker = (InstitutionId, Option<Signature>);

/// The last answer that a front-end got for an order.
#[derive(Debug, Clone, Copy)]
struct Conclusion {
    chain: ChainId,
    id: PaymentId,
    content: Hash,
    code: Option<OutcomeCode>,
    has_key: bool,
    asker: Asker,
    /// The chain that the order names, if it was sent to another one.
    right_chain: Option<ChainId>,
}

impl Checks {
    pub fn submits(&mut self, order: &Order) {
        if let Item::Pay(record, _) = &order.item
            && order.has_key()
        {
            self.concluded
                .ordered
                .insert(content(Subject::Payment(record), order.terms.as_deref()));
        }
    }

    /// A router has made `sent` of a part with the `ordered` terms.
    pub fn aliases_removed(&mut self, ordered: &[PaymentTerms], sent: &RequestPart) {
        for (before, after) in ordered.iter().zip(&sent.terms) {
            if after
                .terms
                .key
                .is_some_and(|key| Some(key.hash) == before.terms.key.and_then(|it| it.alias))
            {
                let subject = Subject::Payment(&sent.payments[after.payment as usize]);
                let [own, copy] = [before, after].map(|it| content(subject, Some(&it.terms)));
                self.concluded.under_alias.insert(own, copy);
                self.tally.count("key: sent under its alias");
            }
        }
    }
}

impl Concluded {
    pub const fn new(scenario: &Scenario) -> Self {
        Self {
            window_back_ms: scenario.parameters.id_window_back_ms,
            liars: scenario.profile.liars,
            decided: Decided::new(),
            pending: BTreeMap::new(),
            undecided: BTreeSet::new(),
            under_alias: BTreeMap::new(),
            ordered: BTreeSet::new(),
            times: BTreeMap::new(),
            concluded: BTreeMap::new(),
            deciders: BTreeMap::new(),
            cancelled: BTreeSet::new(),
            expired: BTreeSet::new(),
            former_owners: Vec::new(),
            under_older_rules: Vec::new(),
        }
    }

    /// A block was executed for the first time.
    pub fn executed(&mut self, header: &Header, body: &Body, outcomes: &BlockOutcomes) {
        self.times.insert(header.chain, header.time);
        for (subject, receipt, origin) in with_terms(body, outcomes) {
            let (mut hash, code) = (content(subject, origin.terms), receipt.code);
            if origin.institution.is_none() {
                hash = self.pending.get(&hash).copied().unwrap_or(hash);
            }
            if receipt.replay && origin.has_key()
                || origin.terms.is_some() && refuses_terms(code)
                || may_pass_later(code)
            {
                self.undecided.insert((hash, code));
            } else if code == OutcomeCode::Expired {
                self.expired
                    .extend(self.is_past(header.chain, subject, origin.terms).then_some(hash));
            } else if is_kept(code) && !receipt.replay {
                let asker = origin.institution.map(|it| (it, origin.owner_signature.copied()));
                self.deciders.extend(asker.map(|asker| (hash, asker)));
                self.decided.entry(hash).or_default().insert(header.chain, code);
                if code == OutcomeCode::RegistryConflict && origin.terms.is_some() {
                    self.cancelled.insert(hash);
                }
                if code.is_pending() {
                    self.pending.insert(content(subject, None), hash);
                }
            }
        }
    }

    pub fn handed_over(&mut self, slots: SlotRange, giver: ChainId, receiver_rules: Option<u64>) {
        self.under_older_rules
            .extend(receiver_rules.filter(|it| *it <= RULES_OF_ADDED_CHAIN).map(|_| slots));
        self.former_owners.push(SlotRange { chain: giver, ..slots });
    }

    /// A front-end stops asking about an order.
    pub fn concludes(&mut self, number: OrderNumber, order: &Order, code: Option<OutcomeCode>) {
        let (subject, named_chain) = match &order.item {
            Item::Pay(record, _) => (Subject::Payment(record), None),
            Item::Do(operation) => (Subject::Operation(operation), operation.action.named_chain()),
        };
        let Some(id) = id_of(subject) else { return };
        // A chain with older rules refuses the retry of what the slot's former chain has executed. The SDK's
        // `send` and the gateway then read that outcome, so it is the answer.
        if code.is_none()
            && order.terms.as_ref().is_some_and(|it| it.need_version_8())
            && let Some(account) = account_of(subject, order.terms.as_deref())
            && self.under_older_rules.iter().any(|it| it.has_user(account))
            && let Some(decided) = self.decided.get(&content(subject, order.terms.as_deref()))
            && self
                .former_owners
                .iter()
                .any(|it| it.has_user(account) && decided.contains_key(&it.chain))
        {
            return;
        }
        let conclusion = Conclusion {
            chain: order.chain,
            id,
            content: content(subject, order.terms.as_deref()),
            code,
            has_key: order.has_key(),
            asker: (order.institution, order.owner_signature()),
            right_chain: named_chain.filter(|named| *named != order.chain),
        };
        self.concluded.insert(number, conclusion);
    }

    /// The run is over. Fails if a front-end got a wrong final answer.
    pub fn finish(&self) -> Result<(), String> {
        let mut cancelled = self.cancelled.iter().filter_map(|it| self.decided.get(it));
        if let Some(decided) = cancelled.find(|it| it.values().copied().any(moves)) {
            return Err(format!("a cancelled payment has executed: {decided:?}"));
        }
        self.concluded.iter().try_for_each(|(number, conclusion)| {
            self.examine(conclusion).map_err(|text| format!("order {number}: {text}"))
        })
    }

    fn examine(&self, conclusion: &Conclusion) -> Result<(), String> {
        let Conclusion { chain, id, content, code, has_key, asker, right_chain } = *conclusion;
        let copy = self.under_alias.get(&content).copied();
        let is_in_a_block =
            |content| code.is_some_and(|it| self.undecided.contains(&(content, it)));
        if is_in_a_block(content) || copy.is_some_and(is_in_a_block) {
            return Ok(());
        }
        // The copy is what executes if the alias expires just after the router has read it. If a
        // front-end has ordered the copy too, it may pay although this order was refused.
        let content = copy
            .filter(|copy| !self.ordered.contains(copy) || code.is_some_and(is_kept))
            .filter(|_| !self.decided.contains_key(&content))
            .unwrap_or(content);
        let Some(decided) = self.decided.get(&content) else {
            let is_kept = code.is_some_and(is_kept);
            return if is_kept {
                Err(format!("answered {code:?} for {id}, which no chain decided"))
            } else {
                Ok(())
            };
        };
        let other_asker = self.deciders.get(&content).filter(|decider| **decider != asker);
        let damages_batches = self.liars.router || self.liars.client != Chance::NEVER;
        let is_right = match code {
            Some(code) if is_kept(code) => decided.values().any(|other| *other == code),
            // Long after the decision, a chain refuses the id as expired. The front-end must then
            // look for the outcome elsewhere.
            Some(OutcomeCode::Expired)
                if [content, conclusion.content].iter().any(|it| self.expired.contains(it)) =>
            {
                true
            }
            // Another front-end ordered the same content and is authorised.
            Some(code) if is_about_asker(code) && other_asker.is_some() => true,
            // The last of many such refusals may be that of a damaged batch.
            None if other_asker.is_some() && damages_batches => true,
            // It was refused for going to the wrong chain, and a liar took it to the right one.
            None if damages_batches && decided.keys().eq(&right_chain) => true,
            // The same key of another institution is another key, and so other content.
            Some(OutcomeCode::IdReused)
                if has_key && other_asker.is_some_and(|it| it.0 != asker.0) =>
            {
                true
            }
            // Several refusals are possible, depending on which answer arrived first.
            _ => !decided.values().copied().any(moves),
        };
        if is_right {
            return Ok(());
        }
        let told = code.map_or("not admitted", OutcomeCode::as_str);
        Err(format!("answered {told} for {id} of chain {chain}, decided is {decided:?}"))
    }

    /// Whether an id is older than the id window of the chain, or of a former owner of its slot.
    fn is_past(&self, chain: ChainId, subject: Subject<'_>, terms: Option<&Terms>) -> bool {
        let account = account_of(subject, terms);
        let had_slot = |it: &&SlotRange| account.is_some_and(|account| it.has_user(account));
        let chains = self.former_owners.iter().filter(had_slot).map(|it| it.chain).chain([chain]);
        let newest = chains.filter_map(|chain| self.times.get(&chain)).max();
        id_of(subject)
            .zip(newest)
            .is_some_and(|(id, time)| id.time() < time.minus_ms(self.window_back_ms))
    }
}

/// The account whose slot chooses the chain.
fn account_of(subject: Subject<'_>, terms: Option<&Terms>) -> Option<AccountId> {
    match subject {
        Subject::Payment(record) => record.parse().ok().map(|it| routed_by(&it, terms).1),
        Subject::Operation(operation) => operation.action.user(),
    }
}

/// `None` for a malformed record, which is never executed.
fn id_of(subject: Subject<'_>) -> Option<PaymentId> {
    match subject {
        Subject::Payment(record) => PaymentId::from_bytes(*record.id_bytes()).ok(),
        Subject::Operation(operation) => Some(operation.id),
    }
}

fn content(subject: Subject<'_>, terms: Option<&Terms>) -> Hash {
    let terms = terms.filter(|it| !it.only_cancel());
    Domain::Content.hash(&match subject {
        Subject::Payment(record) => (*record, terms.map(|it| it.content(record))).to_bytes(),
        Subject::Operation(operation) => operation.to_bytes(),
    })
}

/// Whether the refusal is about authorisation, not about the content.
const fn is_about_asker(code: OutcomeCode) -> bool {
    use OutcomeCode::{OwnerSignatureInvalid, OwnerSignatureMissing, Unauthorized};
    matches!(code, OwnerSignatureInvalid | OwnerSignatureMissing | Unauthorized)
}

/// Whether money moved, still may, or was held or released.
const fn moves(code: OutcomeCode) -> bool {
    code.is_committed() || code.is_pending() || code.is_hold_or_void()
}
