//! Executes blocks. Execution is a deterministic function of state and body.
//!
//! ```text
//! time → copy for a move → expiries → deliveries → batches → repayments → end of block → sealing
//!      → new validators, rules → policies → clearing → greetings → roots → header
//! ```
//!
//! Execution cannot fail. The receipt of an item and the result of a delivery report their errors.
//!
//! A payment begins in [`entry`], and passes the guard against duplicate ids, [`once`]. It is
//! classified and its chain is checked ([`movement`]), then its authority and amount ([`payment`]).
//! [`permit`] checks parties, funds, policies and clearing, and books it.

pub(crate) mod block;
pub(crate) mod entry;
pub(crate) mod movement;
mod once;
pub(crate) mod operation;
pub mod owners;
pub mod party;
pub(crate) mod payment;
pub(crate) mod permit;
pub(crate) mod prepared;
mod read_ahead;
pub(crate) mod rules_change;

use tributary_chain::{
    Action, Batch, Body, ClockReport, Delivery, Header, InboxError, Message, Operation,
};
use tributary_types::{Amount, Hash, OutcomeCode, Position, Receipt, TimeMs};

use crate::execute::block::{Block, block_time, leap_time};
use crate::execute::owners::{
    BatchSignatureResults, InlineVerifier, SignatureResult, SignatureVerifier,
};
use crate::execute::payment::{PaymentContext, PaymentSignature, moved};
use crate::execute::prepared::{PreparedBatch, PreparedBody};
use crate::ledger::{BlockResult, ChainState, Ledger};
use crate::outcome::{Subject, receipts_root};
use crate::refusal::RuleBroken;
use crate::resharding::{Item, ShapeMessage};
use crate::state::id_window::{Fingerprint, Fingerprints};

/// Number of payments that are hashed together.
const CHUNK_PAYMENTS: usize = 64;

impl Ledger {
    /// Executes the next block. `body_root` is the hash of the body's canonical bytes.
    pub fn execute(&mut self, body: &Body, body_root: Hash) -> BlockResult {
        self.execute_with(body, body_root, &InlineVerifier)
    }

    /// As [`Ledger::execute`]. `verifier` verifies all signatures of batches and owners together.
    pub fn execute_with(
        &mut self,
        body: &Body,
        body_root: Hash,
        verifier: &dyn SignatureVerifier,
    ) -> BlockResult {
        self.execute_prepared(&self.prepare(body), body_root, verifier, true)
    }

    /// As [`Ledger::execute_with`], for the replica that made the block. It verified each batch's
    /// signature before it added the batch, so only owner signatures are verified here.
    pub fn execute_own(
        &mut self,
        body: &Body,
        body_root: Hash,
        verifier: &dyn SignatureVerifier,
    ) -> BlockResult {
        self.execute_prepared(&self.prepare(body), body_root, verifier, false)
    }

    /// The time of a block with these clock reports, after a block of the time `previous`.
    /// An empty block can be later: see [`Ledger::time_of`].
    #[must_use]
    pub fn time_after(&self, previous: TimeMs, clocks: &[ClockReport]) -> TimeMs {
        block_time(previous, clocks, &self.validators().numbers, self.parameters().time_step_ms_max)
    }

    /// The time of a block with this body, after a block of the time `previous`.
    #[must_use]
    pub fn time_of(&self, previous: TimeMs, body: &Body) -> TimeMs {
        let time = self.time_after(previous, &body.clocks);
        if !self.core.rules.version.leaps_in_time || !body.is_time_only() {
            return time;
        }
        let step_ms_max = self.parameters().time_step_ms_max;
        time.max(leap_time(previous, &body.clocks, &self.validators().numbers, step_ms_max))
    }

    /// As [`Ledger::execute_with`], or as [`Ledger::execute_own`] without `verify_batches`.
    pub fn execute_prepared(
        &mut self,
        PreparedBody { body, batches }: &PreparedBody<'_>,
        body_root: Hash,
        verifier: &dyn SignatureVerifier,
        verify_batches: bool,
    ) -> BlockResult {
        if self.epochs().awaited.is_some() {
            return self.execute_while_awaiting(body, body_root);
        }
        let time = self.time_of(self.header.time, body);
        let body_outcomes = body.batches.iter().map(Batch::outcome_count).sum();
        let mut block = Block::new(self.header.height.next(), time, body_outcomes);
        self.begin_block(time);
        let deliveries =
            body.deliveries.iter().map(|it| self.deliver(&mut block, it, verifier)).collect();
        if let ChainState::Hf(hf) = &mut self.chain_state {
            hf.announce_postponed(&mut self.core);
            hf.serve_claims(&mut self.core, &mut block);
        }
        let verified = self.verify(body, verifier, verify_batches);
        for ((batch, prepared), results) in body.batches.iter().zip(batches).zip(&verified) {
            self.run_batch(&mut block, batch, prepared, results, verifier);
        }
        self.chain_state.collect_debts(&mut self.core, &mut block);
        match &mut self.chain_state {
            ChainState::User(user) => user.end_block(&mut self.core, &mut block),
            ChainState::Hf(hf) => hf.end_block(&mut self.core, time),
        }
        self.core.forget_reads();
        self.core.seal(block.height);
        let mut validator_set = self.header.validator_set;
        if let Some(step) = &body.step {
            self.core.take_validator_step(step);
            self.take_engine_step(step, body_root);
            validator_set = self.validator_set().hash();
        }
        self.core.announce_validators();
        self.core.tell_consortium();
        let has_counted = self.core.rules.version.has_clearing;
        self.core.change_rules(&block);
        self.core.apply_updates(&mut block);
        self.end_clearing(&block, has_counted);
        self.core.greet();
        let is_reconfigured = !block.rules_changes.is_empty()
            || validator_set != self.header.validator_set
            || self.bft().is_some_and(|bft| bft.since == block.height);
        let Block { height, credited_rows, .. } = block;
        let outcomes = block.into_outcomes();
        let channels_root = self.core.channels.commit();
        let is_idle = body.is_time_only() && channels_root == self.header.channels_root;
        let state_root = if is_idle || is_reconfigured || self.needs_state_root(time) {
            self.commit_state();
            self.parts.root()
        } else {
            Hash::ZERO
        };
        self.header = Header {
            chain: self.core.rules.chain,
            height,
            parent: self.header.hash(&self.core.rules.cluster),
            time,
            validator_set,
            body_root: self.epochs().body_root(body_root),
            receipts_root: receipts_root(&outcomes.commitment(body)),
            state_root,
            channels_root,
        };
        BlockResult { header: self.header.clone(), outcomes, deliveries, credited_rows }
    }

    fn begin_block(&mut self, time: TimeMs) {
        self.core.copy_pages(time);
        self.core.window.expire(time);
        self.core.expire_terms(time);
        self.core.expire_former_owners(time);
    }

    /// Applies the new messages of a delivery and advances the cursor, in one step. A message that
    /// breaks a rule freezes its source: the messages before it stay applied, it and the later ones
    /// are not.
    fn deliver(
        &mut self,
        block: &mut Block,
        delivery: &Delivery,
        verifier: &dyn SignatureVerifier,
    ) -> Result<u64, InboxError> {
        self.core.check_kinds(delivery)?;
        let source = delivery.source();
        let (cluster, thaws) = (self.core.rules.cluster, self.core.thaws(delivery));
        let examined = self.core.channels.examine(&cluster, delivery, verifier, thaws)?;
        self.core.channels.acknowledge(delivery);
        self.core.channels.change_inbox(source, |inbox| inbox.follow_successions(&examined));
        self.core.keep_former_sets(source, &examined.replaced);
        for (applied, message) in delivery.messages.iter().skip(examined.skip).enumerate() {
            if let Err(RuleBroken(rule)) = self.receive(block, &delivery.header, message) {
                let channels = &mut self.core.channels;
                channels.change_inbox(source, |inbox| {
                    inbox.freeze_for_broken_rule(delivery, &examined, applied);
                });
                let sequence = channels.received(source) + 1;
                self.core.forbid_thaw(source);
                return Err(InboxError::BrokenRule { sequence, rule: rule.to_owned() });
            }
            if let Message::Statement(statement) = message {
                block.credited_rows += statement.rows.len() as u64;
            }
        }
        let channels = &mut self.core.channels;
        channels.change_inbox(source, |inbox| inbox.advance(delivery, &examined));
        Ok(channels.received(source))
    }

    fn receive(
        &mut self,
        block: &mut Block,
        header: &Header,
        message: &Message,
    ) -> Result<(), RuleBroken> {
        let (core, source) = (&mut self.core, header.chain);
        match (message, &mut self.chain_state) {
            (Message::ValidatorSet(next), _) => core.channels.rotate(source, next.clone()),
            (Message::Shape(bytes), chain_state) => {
                match (core.decode_shape(bytes)?, chain_state) {
                    (ShapeMessage::NewValidators(number), _) => {
                        core.take_greeting(source, number);
                        Ok(())
                    }
                    (ShapeMessage::Epochs(begun), _) => core.learn_epochs(header, begun),
                    (ShapeMessage::Consortium(notice), _) => core.learn_consortium(source, notice),
                    (ShapeMessage::CharterTaken(_), ChainState::Hf(_)) => {
                        core.confirm_chain(header)
                    }
                    (message, ChainState::User(user)) => {
                        user.receive_shape(core, block, source, message)
                    }
                    (ShapeMessage::Positions(report), ChainState::Hf(hf)) => {
                        hf.clearing.receive_report(core, source, report, block.time)
                    }
                    (report, ChainState::Hf(_)) => core.receive_report(source, &report, block.time),
                }
            }
            (_, ChainState::User(user)) => user.receive(core, block, source, message),
            (_, ChainState::Hf(hf)) => hf.receive(core, block, source, message),
        }
    }

    /// The reason to refuse every item of a batch, if there is one.
    pub(crate) fn refusal_of(&self, batch: &Batch) -> Option<OutcomeCode> {
        let registry = self.core.registry.get();
        if batch.chain != self.core.rules.chain {
            Some(OutcomeCode::WrongChain)
        } else if !registry.has_key(batch.institution, &batch.key) {
            Some(OutcomeCode::UnknownKey)
        } else {
            None
        }
    }

    fn run_batch(
        &mut self,
        block: &mut Block,
        batch: &Batch,
        prepared: &PreparedBatch,
        signature_results: &BatchSignatureResults,
        verifier: &dyn SignatureVerifier,
    ) {
        block.waiting.clear();
        self.core.tallies.postponed.clear();
        let unsigned = (!signature_results.is_signed).then_some(OutcomeCode::UnknownKey);
        let refused = self.refusal_of(batch).or(unsigned);
        let mut contents = self.fingerprints(batch.operations.len());
        let contents = contents.of_all(batch.operations.iter().map(Subject::Operation));
        for (operation, content) in batch.operations.iter().zip(contents) {
            let receipt = match refused {
                Some(code) => Receipt::refused(code, Amount::ZERO),
                None => self.run_operation(block, batch, operation, *content),
            };
            block.record(receipt);
        }
        let terms = if refused.is_none() && !prepared.is_plain { &batch.terms[..] } else { &[] };
        let proofs = self.verify_refund_proofs(terms, verifier);
        self.run_payments(block, batch, refused, &signature_results.owners, (prepared, &proofs));
    }

    fn run_payments(
        &mut self,
        block: &mut Block,
        batch: &Batch,
        refused: Option<OutcomeCode>,
        signature_results: &[Option<SignatureResult>],
        (prepared, proofs): (&PreparedBatch, &[bool]),
    ) {
        let mut signatures = batch.owner_signatures.iter().zip(signature_results).peekable();
        let mut all_terms = batch.terms.iter().enumerate().peekable();
        let mut index = 0;
        // Reused for each chunk.
        let mut contents = self.fingerprints(CHUNK_PAYMENTS.min(batch.payments.len()));
        let mut ahead = self.read_ahead(&batch.payments);
        for chunk in batch.payments.chunks(CHUNK_PAYMENTS) {
            let contents = contents.of_all(chunk.iter().map(Subject::Payment));
            for (record, content) in chunk.iter().zip(contents) {
                let row_hints = self.row_hints(&mut ahead, index as usize);
                let payment = record.parse();
                let terms = all_terms.next_if(|(_, it)| it.payment == index).map(|(at, _)| {
                    prepared.terms(&self.core, batch, at, proofs.get(at) == Some(&true))
                });
                let signed = signatures.next_if(|(entry, _)| entry.payment == index);
                let owner_signature = signed.map(|(entry, result)| PaymentSignature {
                    signature: &entry.signature,
                    terms: terms.map(|it| it.terms),
                    result: *result,
                });
                let receipt = match (&payment, refused) {
                    (Err(_), _) => Receipt::refused(OutcomeCode::Malformed, Amount::ZERO),
                    (Ok(_), Some(code)) => Receipt::refused(code, Amount::ZERO),
                    (Ok(payment), None) => {
                        let (institution, position) = (batch.institution, block.position());
                        let context = PaymentContext {
                            payment,
                            record,
                            row_hints,
                            institution,
                            owner_signature,
                            terms: None,
                            is_signed_jointly: false,
                            position,
                        };
                        match &terms {
                            None => self.run_payment(block, &context, *content),
                            Some(terms) => self
                                .run_payment_with_terms(block, &context, terms, content)
                                .unwrap_or_else(Receipt::from),
                        }
                    }
                };
                block.record(receipt);
                index += 1;
            }
        }
    }

    fn fingerprints(&self, count: usize) -> Fingerprints {
        Fingerprints::new(self.core.rules.version.has_blake3_contents, count)
    }

    fn run_operation(
        &mut self,
        block: &mut Block,
        batch: &Batch,
        operation: &Operation,
        content: Fingerprint,
    ) -> Receipt {
        let (id, action, institution) = (operation.id, &operation.action, batch.institution);
        let item = || Item::operation(id, action, content, institution);
        self.once(block, id, content, item, |Self { core, chain_state, .. }, block| {
            let mandate = core.mandate(action, block.time);
            core.check_operation(institution, action, mandate.is_some())?;
            match chain_state {
                ChainState::User(user) => user.operate(core, block, institution, operation)?,
                ChainState::Hf(hf) => hf.operate(core, block, institution, operation)?,
            }
            if let Some(mandate) = mandate {
                core.use_mandate(mandate, operation, block);
            }
            if let Action::SetRules(set) = action {
                block.rules_changes.push(*set);
            }
            Ok(moved(OutcomeCode::Committed, Position::NONE, Position::NONE))
        })
    }
}
