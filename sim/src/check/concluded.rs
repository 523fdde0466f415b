//! The final answer that a front-end got is what the chain decided. A front-end must not count a
//! payment as done that is in no block, nor as refused if a block has executed it.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use tributary_chain::terms::Terms;
use tributary_chain::{Action, Body, Header, Operation};
use tributary_ledger::BlockOutcomes;
use tributary_ledger::outcome::Subject;
use tributary_types::codec::Encode as _;
use tributary_types::{
    ChainId, Domain, Hash, InstitutionId, OutcomeCode, PaymentId, Signature, TimeMs,
};

use super::outcomes::with_terms;
use crate::model::ids::is_kept;
use crate::orders::{Item, Order, OrderNumber, refuses_terms};
use crate::scenario::Scenario;

/// The outcomes of each content, by chain. Several contents may have the same id.
type Decided = BTreeMap<Hash, BTreeMap<ChainId, OutcomeCode>>;

#[derive(Debug)]
pub struct Concluded {
    window_back_ms: u64,
    growth: bool,
    decided: Decided,
    /// The contents of payments that were pending, by their contents without terms.
    pending: BTreeMap<Hash, Hash>,
    /// Answers in blocks that leave the id unused: replays by a key, and refusals of terms.
    undecided: BTreeSet<(Hash, OutcomeCode)>,
    times: BTreeMap<ChainId, TimeMs>,
    /// The last answer to each order; no code if the order was never admitted.
    concluded: BTreeMap<OrderNumber, Conclusion>,
    /// The front-ends that ordered the same content. Some of them may not be authorised.
    askers: BTreeMap<Hash, HashSet<Asker>>,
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
}

impl Concluded {
    pub const fn new(scenario: &Scenario) -> Self {
        Self {
            window_back_ms: scenario.parameters.id_window_back_ms,
            growth: scenario.growth,
            decided: Decided::new(),
            pending: BTreeMap::new(),
            undecided: BTreeSet::new(),
            times: BTreeMap::new(),
            concluded: BTreeMap::new(),
            askers: BTreeMap::new(),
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
            if receipt.replay && origin.has_key() || origin.terms.is_some() && refuses_terms(code) {
                self.undecided.insert((hash, code));
            } else if is_kept(code) && !receipt.replay {
                self.decided.entry(hash).or_default().insert(header.chain, code);
                if code.is_pending() {
                    self.pending.insert(content(subject, None), hash);
                }
            }
        }
    }

    /// A front-end stops asking about an order.
    pub fn concludes(&mut self, number: OrderNumber, order: &Order, code: Option<OutcomeCode>) {
        let (id, subject, signature) = match &order.item {
            // A malformed record is never executed.
            Item::Pay(record, signature) => match PaymentId::from_bytes(*record.id_bytes()) {
                Ok(id) => (id, Subject::Payment(record), *signature),
                Err(_) => return,
            },
            // It was refused for going to the wrong chain. A lying router may take it to the right one.
            Item::Do(Operation { action: Action::SetRules(set), .. })
                if set.chain != order.chain && code.is_none() =>
            {
                return;
            }
            Item::Do(operation) => (operation.id, Subject::Operation(operation), None),
        };
        let content = content(subject, order.terms.as_deref());
        let conclusion =
            Conclusion { chain: order.chain, id, content, code, has_key: order.has_key() };
        self.concluded.insert(number, conclusion);
        self.askers.entry(content).or_default().insert((order.institution, signature));
    }

    /// The run is over. Fails if a front-end got a wrong final answer.
    pub fn finish(&self) -> Result<(), String> {
        self.concluded.iter().try_for_each(|(number, conclusion)| {
            self.examine(conclusion).map_err(|text| format!("order {number}: {text}"))
        })
    }

    fn examine(&self, conclusion: &Conclusion) -> Result<(), String> {
        let Conclusion { chain, id, content, code, has_key } = *conclusion;
        if code.is_some_and(|code| self.undecided.contains(&(content, code))) {
            return Ok(());
        }
        let Some(decided) = self.decided.get(&content) else {
            let is_kept = code.is_some_and(is_kept);
            return if is_kept {
                Err(format!("answered {code:?} for {id}, which no chain decided"))
            } else {
                Ok(())
            };
        };
        let is_right = match code {
            Some(code) if is_kept(code) => decided.values().any(|other| *other == code),
            // Long after the decision, a chain refuses the id as expired. The front-end must then
            // look for the outcome elsewhere.
            Some(OutcomeCode::Expired) if self.is_past(chain, id) => true,
            // Another front-end ordered the same content and may be authorised.
            Some(code) if is_about_asker(code) && self.askers[&content].len() > 1 => true,
            // The last of many such refusals may be that of a damaged batch.
            None if self.askers[&content].len() > 1 => true,
            // The same key of another institution is another key, and so other content.
            Some(OutcomeCode::IdReused) if has_key && self.askers[&content].len() > 1 => true,
            // Several refusals are possible, depending on which answer arrived first.
            _ => !decided.values().copied().any(moves),
        };
        if is_right {
            return Ok(());
        }
        let told = code.map_or("not admitted", OutcomeCode::as_str);
        Err(format!("answered {told} for {id} of chain {chain}, decided is {decided:?}"))
    }

    /// Whether an id is older than the id window of the chain. With growth, any chain may have had
    /// its slot.
    fn is_past(&self, chain: ChainId, id: PaymentId) -> bool {
        let mut times = self.times.iter().filter(|(other, _)| self.growth || **other == chain);
        times.any(|(_, time)| id.time() < time.minus_ms(self.window_back_ms))
    }
}

fn content(subject: Subject<'_>, terms: Option<&Terms>) -> Hash {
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
