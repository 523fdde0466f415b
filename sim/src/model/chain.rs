//! One chain: its state, and the execution of a block.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Debug;
use std::sync::Arc;

use tributary_chain::epoch::{Restore, ShortId};
use tributary_chain::operation::RegistryChange;
use tributary_chain::set_rules::SetRules;
use tributary_chain::terms::Terms;
use tributary_chain::{Batch, Body, Delivery, Message, Operation, ValidatorSet};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, AssetId, BlockHeight, ChainId, OutcomeCode, PaymentId, PaymentRecord,
    Position, Receipt, Signature, TimeMs,
};

use super::channel::{Accepted, Channel, Sent};
use super::choices::Choices;
use super::credit::Line;
use super::current_rules::CurrentRules;
use super::difference::Difference;
use super::engine::Engine;
use super::growth::{Item, Plan, Question, Shape};
use super::holder::{Account, Merchant, Proxy};
use super::ids::{Content, Ids};
use super::operations::user_of;
use super::recalls::Floats;
use super::registry::Registry;
use super::rules::{Rules, VERSION_OF_ADDED_CHAIN};
use super::settlement::Settlement;
use super::terms::TermsState;
use super::validators::Validators;
use crate::features::charter::model::{Authority, Governance};
use crate::features::clearing::model::Clearing;
use crate::features::compliance::model::{Compliance, Update};

/// A user chain or the HF chain. Fields for the other kind stay empty.
#[derive(Debug, Clone)]
pub struct Chain {
    pub id: ChainId,
    pub(crate) rules: Arc<Rules>,
    pub(crate) current: CurrentRules,
    pub(crate) terms: TermsState,
    pub(crate) registry: Registry,
    pub(crate) validators: Validators,
    pub(crate) governance: Governance,
    pub(crate) clearing: Clearing,
    pub(crate) compliance: Compliance,
    pub(super) shape: Shape,
    pub(crate) plan: Plan,
    pub(super) restore: Option<Restore>,
    /// The one that has begun after the restore.
    pub(crate) epoch: Option<ShortId>,
    pub(super) floats: Floats,
    pub(super) credit_lines: BTreeMap<AccountId, Line>,
    pub(crate) accounts: BTreeMap<AccountId, Account>,
    /// The usual ids of names whose accounts a rule has placed: each with its asset and that account.
    pub(super) pointers: BTreeMap<AccountId, (AssetId, AccountId)>,
    /// The accounts and pointers that have moved away, with the newest entry of their history here.
    pub(super) left: BTreeMap<AccountId, Position>,
    /// What this chain owes other chains: the balances of its control accounts.
    pub(crate) owed: BTreeMap<(ChainId, AssetId), i128>,
    pub(crate) ids: Ids,
    pub(crate) channels: BTreeMap<ChainId, Channel>,
    /// On a user chain only.
    pub(crate) proxies: BTreeMap<AccountId, Proxy>,
    /// On a user chain only: transfers and legs of exchanges without an answer, oldest first.
    pub(crate) in_transit: BTreeMap<ChainId, VecDeque<Payment>>,
    /// On a user chain only.
    pub(super) settlement: Settlement,
    /// On the HF chain only.
    pub(crate) merchants: BTreeMap<AccountId, Merchant>,
    pub(crate) block: Block,
}

/// A block and its outcomes so far.
#[derive(Debug, Clone, Default)]
pub(crate) struct Block {
    pub(crate) height: BlockHeight,
    pub(crate) time: TimeMs,
    /// Number of items in the body.
    items: usize,
    pub(super) receipts: Vec<Receipt>,
    pub(crate) late: Vec<(PaymentRecord, Receipt)>,
    /// Proxies that changed in the block.
    pub(super) touched: BTreeSet<AccountId>,
    /// They take effect at the end of the block.
    pub(crate) new_rules: Vec<SetRules>,
    /// They take effect after those.
    pub(crate) updates: Vec<Update>,
    /// The number of the last message to each chain before the block.
    pub(super) sent_before: BTreeMap<ChainId, u64>,
    /// See [`Choices::receipts`].
    pub(super) chosen_receipts: Vec<Receipt>,
    /// The users with an item in the current batch that waits for a move.
    pub(crate) waiting: BTreeSet<AccountId>,
    /// The accounts with a payment in the current batch that waits for headroom.
    pub(crate) postponed: BTreeSet<AccountId>,
    /// They go to former owners at the end of the block.
    pub(super) questions: Vec<Question>,
    pub(crate) authority: Authority,
    /// The payments that leave no key, because another chain has the slot of this account.
    pub(super) strays: Vec<(PaymentId, AccountId)>,
    /// Lines for the tally.
    pub(crate) seen: Vec<&'static str>,
}

/// The reason of a refusal, with the detail for the receipt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Refused {
    pub(crate) code: OutcomeCode,
    pub(crate) detail: u128,
}

/// A refusal with its line of the tally.
pub(crate) type Rejected = (OutcomeCode, &'static str);

/// A payment with its signatures.
#[derive(Clone, Copy)]
pub(crate) struct SignedPayment<'a> {
    pub(crate) payment: Payment,
    pub(crate) record: &'a PaymentRecord,
    pub(crate) batch: &'a Batch,
    pub(crate) signature: Option<&'a Signature>,
    pub(crate) terms: Option<&'a Terms>,
    /// Until when the chain will keep its new key.
    pub(crate) key_until: Option<TimeMs>,
}

impl Chain {
    /// `added` is the time at which a chain was added that is not in the genesis.
    pub(crate) fn new(
        id: ChainId,
        validators: ValidatorSet,
        added: Option<TimeMs>,
        rules: Arc<Rules>,
    ) -> Self {
        let version = added.map_or(rules.first_version, |_| VERSION_OF_ADDED_CHAIN);
        let created = added.unwrap_or(rules.created);
        let peers = rules.chains.iter().filter(|(peer, _)| **peer != id);
        let open = |(peer, set): (&ChainId, &_)| (*peer, Channel::new(Clone::clone(set)));
        let channels = peers.map(open).collect();
        let mut chain = Self {
            id,
            current: CurrentRules::new(version),
            terms: TermsState::default(),
            registry: Registry::default(),
            validators: Validators::new(validators, Engine::first(&rules, id)),
            shape: Shape::new(rules.routes.clone(), added.is_some()),
            plan: Plan::default(),
            restore: None,
            epoch: None,
            floats: Floats::default(),
            credit_lines: BTreeMap::new(),
            governance: Governance::default(),
            clearing: Clearing::default(),
            compliance: Compliance::default(),
            accounts: BTreeMap::new(),
            pointers: BTreeMap::new(),
            left: BTreeMap::new(),
            owed: BTreeMap::new(),
            ids: Ids::default(),
            channels,
            proxies: BTreeMap::new(),
            in_transit: BTreeMap::new(),
            settlement: Settlement::new(created),
            merchants: BTreeMap::new(),
            block: Block { time: created, ..Block::default() },
            rules: Arc::clone(&rules),
        };
        for institution in rules.institutions.iter().cloned() {
            chain.change_registry(&RegistryChange::Institution(institution));
        }
        for asset in rules.assets.iter().cloned() {
            chain.change_registry(&RegistryChange::Asset(asset));
        }
        chain
    }

    /// Sets block time to the median of the registered validators' clocks. It never goes back and
    /// advances by a limited step. Ids that have left the id window are forgotten.
    pub(super) fn begin(&mut self, body: &Body, choices: Option<&Choices>) {
        let members = &self.validators.members;
        let known = body.clocks.iter().filter(|report| members.contains_key(&report.validator));
        let mut clocks: Vec<u64> = known.map(|report| report.time.get()).collect();
        clocks.sort_unstable();
        let before = self.block.time.get();
        let median = clocks.get(clocks.len().saturating_sub(1) / 2).copied().unwrap_or(before);
        let time = median.min(before.saturating_add(self.rules.time_step_ms_max)).max(before);
        let leap_ms = self.rules.time_step_ms_max.saturating_mul(self.version().leap_steps_max);
        let earliest = clocks.first().copied().filter(|_| body.is_time_only()).unwrap_or(before);
        let time = time.max(earliest.min(before.saturating_add(leap_ms)));
        self.block = Block {
            height: self.block.height.next(),
            time: TimeMs::new(if self.awaits_epoch() { before } else { time }),
            items: body.batches.iter().map(|b| b.operations.len() + b.payments.len()).sum(),
            sent_before: self.channels.iter().map(|(peer, it)| (*peer, it.sent)).collect(),
            chosen_receipts: choices.map(|it| it.receipts.clone()).unwrap_or_default(),
            ..Block::default()
        };
        self.block.authority.has_charter = self.governance.charter.is_some();
        if let Some(choices) = choices.filter(|_| self.is_hf() && self.guards_quorums()) {
            // Only deliveries change the HF chain's table, so its ballots see the new one.
            self.shape.routes = choices.routes.clone();
            // They also end a hand-over. The next is ordered after the ballots.
            self.plan.in_flight.take_if(|it| Some(*it) != choices.in_flight);
        }
        if self.awaits_epoch() {
            return;
        }
        self.ids.forget(self.oldest_id());
        self.forget_former_owners();
        self.expire_terms();
    }

    /// Applies an accepted delivery: first the acknowledgement, then the messages.
    pub(super) fn deliver(
        &mut self,
        delivery: &Delivery,
        Accepted { messages, sets }: Accepted,
    ) -> Result<u64, Difference> {
        let source = delivery.header.chain;
        let height = self.block.height;
        let channel = self.channels.get_mut(&source);
        let lost = |what: &str| Difference::new(self.id, height, what, "known", "unknown");
        let channel = channel.ok_or_else(|| lost("the channel of a delivery"))?;
        channel.acknowledge(delivery.leaf.received_sequence);
        channel.sets.extend(sets);
        channel.received += messages.len() as u64;
        let received = channel.received;
        for Sent { message, note } in &messages {
            let taken = match message {
                Message::Statement(statement) => self.take_statement(source, statement),
                Message::FundRequest(request) => self.take_fund_request(source, request),
                Message::Fund(fund) => self.take_fund(fund),
                Message::Transfer(transfer) => self.take_transfer(source, transfer),
                Message::TransferOutcome(outcome) => self.take_transfer_outcome(source, outcome),
                Message::Merchant(notice) => self.take_merchant(notice),
                Message::Registry(change) => {
                    self.change_registry(change);
                    Some(())
                }
                Message::Shape(_) => {
                    note.iter().try_for_each(|note| self.take_note(&delivery.header, note))?;
                    Some(())
                }
                Message::ValidatorSet(_) => None,
            };
            taken.ok_or_else(|| {
                let sent = format!("{message:?} of chain {source}");
                Difference::new(self.id, height, "a message", "one that honest chains send", sent)
            })?;
        }
        Ok(received)
    }

    /// Executes the operations, then the payments. Each one gets a receipt.
    pub(super) fn run_batch(&mut self, batch: &Batch) {
        self.block.waiting.clear();
        self.block.postponed.clear();
        let institution = self.registry.institutions.get(&batch.institution);
        let refused = if batch.chain != self.id {
            Some(OutcomeCode::WrongChain)
        } else if !institution.is_some_and(|entry| entry.keys.contains(&batch.key)) {
            Some(OutcomeCode::UnknownKey)
        } else {
            (!batch.is_signed(&self.rules.cluster)).then_some(OutcomeCode::UnknownKey)
        };
        for operation in &batch.operations {
            let receipt = match refused {
                Some(code) => Receipt::refused(code, Amount::ZERO),
                None => self.run_operation(batch, operation),
            };
            self.block.receipts.push(receipt);
        }
        for (index, record) in (0..).zip(&batch.payments) {
            let signature = batch.owner_signatures.iter().find(|entry| entry.payment == index);
            let receipt = match (record.parse(), refused) {
                (Err(_), _) => Receipt::refused(OutcomeCode::Malformed, Amount::ZERO),
                (Ok(_), Some(code)) => Receipt::refused(code, Amount::ZERO),
                (Ok(payment), None) => {
                    let signature = signature.map(|entry| &entry.signature);
                    let terms = batch.terms.iter().find(|entry| entry.payment == index);
                    let terms = terms.map(|entry| &entry.terms);
                    self.run_payment(SignedPayment {
                        payment,
                        record,
                        batch,
                        signature,
                        terms,
                        key_until: None,
                    })
                }
            };
            self.block.receipts.push(receipt);
        }
    }

    fn run_operation(&mut self, batch: &Batch, operation: &Operation) -> Receipt {
        let content = Content::Operation(operation.clone());
        let item = user_of(&operation.action).map(|user| Item::new(operation.id, &content, user));
        if let Some(Err(refused)) = item.map(|item| self.check_ownership(item)) {
            return refused.receipt();
        }
        match self.ids.earlier_outcome(operation.id, &content, self.block.time, &self.rules) {
            Err(refused) => return refused.receipt(),
            Ok(Some(known)) => return replay(known.code, known.position),
            Ok(None) => {}
        }
        let position = self.block.position();
        let receipt = match self.authorize_and_operate(batch.institution, operation) {
            Ok(()) => Receipt::refused(OutcomeCode::Committed, Amount::ZERO),
            Err(refused) => refused.receipt(),
        };
        self.ids.remember(operation.id, content, receipt.code, position);
        receipt
    }

    fn run_payment(&mut self, signed: SignedPayment<'_>) -> Receipt {
        if let Some(terms) = signed.terms {
            return self.run_with_terms(signed, terms).unwrap_or_else(Refused::receipt);
        }
        let (id, content) = (signed.payment.id, Content::Payment(*signed.record));
        if let Err(refused) = self.check_ownership(Item::of_payment(&signed.payment, &content)) {
            return refused.receipt();
        }
        match self.ids.earlier_outcome(id, &content, self.block.time, &self.rules) {
            Err(refused) => return refused.receipt(),
            Ok(Some(known)) => return replay(known.code, known.position),
            Ok(None) => {}
        }
        let position = self.block.position();
        let receipt = self.pay(signed).unwrap_or_else(Refused::receipt);
        self.ids.remember(id, content, receipt.code, position);
        receipt
    }

    /// Serves waiting refunds of the proxies that changed, settles if that is due, then repeats
    /// requests for funds that had no room before. With a funding order, requests for refunds come
    /// before the settlement. So do questions to former owners, and a hand-over.
    pub(super) fn end_block(&mut self, choices: Option<&Choices>) -> Result<(), Difference> {
        self.expire_grants();
        for proxy in self.in_order_of_opening(|chain, id, proxy| {
            chain.block.touched.contains(id) && !proxy.waiting.is_empty()
        }) {
            self.serve_refunds(proxy);
        }
        if self.version().has_funding_order {
            let asking = self.proxies.iter().filter(|(_, proxy)| proxy.asking);
            let first = |(id, proxy): (&AccountId, &Proxy)| Some((proxy.waiting.front()?.id, *id));
            for proxy in asking.filter_map(first).collect::<BTreeMap<_, _>>().into_values() {
                self.ask_for_funds(proxy);
            }
        }
        self.send_questions();
        match choices {
            Some(choices) if self.is_hf() => self.end_moves(choices)?,
            Some(choices) => self.hand_over(&choices.routes)?,
            None => {}
        }
        self.settle_if_due();
        for proxy in self.in_order_of_opening(|_, _, proxy| proxy.asking) {
            self.ask_for_funds(proxy);
        }
        self.refill_floats();
        let Some(choices) = choices else { return Ok(()) };
        self.adopt_pause(&choices.paused)?;
        self.adopt_messages(choices)?;
        if self.is_hf() {
            self.end_clearing(choices)?;
        }
        choices.sealed.iter().try_for_each(|rows| self.seal(rows))
    }

    /// Counts the line of an outcome, and returns the rest.
    pub(crate) fn tally(&mut self, outcome: Result<&'static str, Rejected>) -> Result<(), Refused> {
        self.block.seen.push(outcome.unwrap_or_else(|(_, line)| line));
        outcome.map(drop).map_err(|(code, _)| code.into())
    }

    /// A difference in this block.
    pub(crate) fn differs(
        &self,
        what: impl Into<String>,
        expected: impl Debug,
        found: impl Debug,
    ) -> Difference {
        let (expected, found) = (format!("{expected:?}"), format!("{found:?}"));
        Difference::new(self.id, self.block.height, what, expected, found)
    }

    pub(super) fn in_order_of_opening(
        &self,
        wanted: impl Fn(&Self, &AccountId, &Proxy) -> bool,
    ) -> Vec<AccountId> {
        let found = self.proxies.iter().filter(|(id, proxy)| wanted(self, id, proxy));
        let mut found: Vec<_> = found.map(|(id, proxy)| (proxy.number, *id)).collect();
        found.sort_unstable();
        found.into_iter().map(|(_, id)| id).collect()
    }
}

impl Block {
    /// The position of the current item's receipt.
    pub(crate) fn position(&self) -> Position {
        self.position_at(self.receipts.len())
    }

    /// The position of the next late outcome. Late outcomes follow those of the body.
    pub(crate) fn late_position(&self) -> Position {
        self.position_at(self.items + self.late.len())
    }

    fn position_at(&self, index: usize) -> Position {
        let index = u32::try_from(index).ok();
        index.and_then(|index| Position::new(self.height, index)).unwrap_or(Position::NONE)
    }
}

impl From<OutcomeCode> for Refused {
    fn from(code: OutcomeCode) -> Self {
        Self { code, detail: 0 }
    }
}

impl Refused {
    pub(super) fn receipt(self) -> Receipt {
        Receipt::refused(self.code, Amount::new(self.detail))
    }
}

/// The history link of a side without an entry for this payment on this chain.
pub(crate) const NO_ENTRY: Position = Position::NONE;

/// A receipt for money that moved or waits.
pub(crate) const fn moved(code: OutcomeCode, debit: Position, credit: Position) -> Receipt {
    let refused = Receipt::refused(code, Amount::ZERO);
    Receipt { previous_debit: debit, previous_credit: credit, ..refused }
}

/// The receipt of a repeated payment. It has the first outcome and its position.
pub(super) fn replay(code: OutcomeCode, position: Position) -> Receipt {
    let place = (position.height().get() << 24) + u64::from(position.index());
    Receipt { replay: true, ..Receipt::refused(code, Amount::new(u128::from(place))) }
}
