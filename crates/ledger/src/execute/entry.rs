//! Where a payment enters the ledger. The functions stand in the order in which they run.
//!
//! ```text
//! without terms:                          id known? → pay
//! with terms:    idempotency key known? → id known? → capacity for the key? → purpose → store the key
//! ```
//!
//! The key comes first, so that a retry is answered even after its id has expired. An id that
//! outlives the key which answers it is retired, so that the same request cannot pay afterwards.
//! A cancellation takes the same path, with a refusal in place of the purpose.

use tributary_chain::terms::{Purpose, Terms, TransactionTerms};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, OutcomeCode, PaymentKind, Receipt};

use crate::execute::block::Block;
use crate::execute::movement::Movement;
use crate::execute::payment::PaymentContext;
use crate::execute::prepared::PreparedTerms;
use crate::ledger::{ChainState, Ledger};
use crate::refusal::{Refusal, ensure};
use crate::resharding::Item;
use crate::state::id_window::Fingerprint;
use crate::terms::KeyScope;

impl Ledger {
    pub(super) fn run_payment(
        &mut self,
        block: &mut Block,
        context: &PaymentContext<'_>,
        content: Fingerprint,
    ) -> Receipt {
        let item = || Some(Item::payment(context.payment, content, context.institution));
        self.once(block, context.payment.id, content, item, |this, block| this.pay(block, context))
    }

    /// Answers a known idempotency key with its first outcome, or else executes the payment.
    /// `plain` is the fingerprint that the payment would have without terms.
    #[inline(never)]
    pub(super) fn run_payment_with_terms(
        &mut self,
        block: &mut Block,
        context: &PaymentContext<'_>,
        &PreparedTerms { terms, tags, content, is_proved }: &PreparedTerms<'_>,
        plain: &Fingerprint,
    ) -> Result<Receipt, Refusal> {
        ensure(self.core.supports_terms(terms), OutcomeCode::Malformed)?;
        let fingerprint =
            if terms.only_cancel() { *plain } else { Fingerprint::of_blake3(*content) };
        let (payment, item) = (context.payment, item_with_terms(context, terms, fingerprint));
        let mut key = None;
        if let Some(given) = terms.key {
            // Keys migrate with their slot. Once any slot has moved, check that this one is here.
            if self.core.shape.has_moves() {
                self.core.check_slot(item.account)?;
            }
            let [tag, alias] = *tags;
            let tag = tag
                .unwrap_or_else(|| self.core.late_tag(&KeyScope::of(context, terms, given.hash)));
            let own = key.insert(self.core.key_to_keep(tag, given, *content, context, block));
            let first = self.core.first_use(own, (tag, alias), terms, context, block.time);
            if let Some((first, content)) = first {
                self.core.retire_answered_id(&first, own, &item, block)?;
                return first.answer_to(content);
            }
        }
        let execute = |this: &mut Self, block: &mut Block| {
            if let Some((key, kept)) = terms.key.zip(key) {
                this.core.check_new_key(key, &kept)?;
            }
            let kept_until = key.map(|key| key.until);
            let mut context = PaymentContext { terms: Some(&(terms, kept_until)), ..*context };
            if let (Some(joint), None) = (&terms.joint_signature, terms.cancellation) {
                context.is_signed_jointly = this.core.check_joint_signature(
                    &context,
                    (terms, joint),
                    kept_until,
                    block.time,
                )?;
            }
            let result = match terms.cancellation {
                None => this.run_purpose(block, &context, &terms.purpose, fingerprint, is_proved),
                Some(cause) => this.cancel_payment(&context, terms, cause, key),
            };
            let receipt = result.unwrap_or_else(Receipt::from);
            // A malformed payment is refused before its slot is checked. Its key would hide the true
            // one once that slot moves here. Protocol versions before 8 (no sealed pages) store it anyway.
            let is_for_other_chain = !receipt.code.is_committed()
                && this.core.rules.version.has_sealed_pages
                && this.core.check_slot(item.account).is_err();
            let key = key.filter(|_| !is_for_other_chain);
            this.core.terms.remember(payment.id, key, terms, &receipt);
            Ok(receipt)
        };
        let receipt = self.once(block, payment.id, fingerprint, || Some(item), execute);
        // A retry would have found its key. So this id is retired, or was used without the key.
        if receipt.replay && key.is_some() {
            return Err(OutcomeCode::IdReused.into());
        }
        Ok(receipt)
    }

    fn run_purpose(
        &mut self,
        block: &mut Block,
        context: &PaymentContext<'_>,
        purpose: &Purpose,
        fingerprint: Fingerprint,
        is_proved: bool,
    ) -> Result<Receipt, Refusal> {
        if let Purpose::Refund(refund) = purpose
            && self.core.rules.version.has_corrections
            && matches!(context.payment.kind, PaymentKind::Issue | PaymentKind::Redeem)
        {
            return self.correct(block, context, refund, is_proved);
        }
        self.check_purpose(context, purpose)?;
        let core = &mut self.core;
        match purpose {
            // These check later whether an earlier payment waits for clearing headroom.
            Purpose::Plain | Purpose::Exchange(_) | Purpose::Transaction(_) => {}
            // A void must not overtake a capture that a pause has refused.
            Purpose::Void(_) if core.is_hold_paused(context.payment) => {
                core.check_headroom_queue(context)?;
            }
            // The money of an open hold is set aside, so its end waits for no other payment.
            _ if purpose
                .named_hold()
                .is_some_and(|it| core.find_hold(block, context, it).is_ok()) => {}
            _ => core.check_headroom_queue(context)?,
        }
        match (purpose, &mut self.chain_state) {
            (Purpose::Plain, _) => self.pay(block, context),
            (Purpose::Transaction(terms), _) => {
                self.transact(block, context, terms, fingerprint, is_proved)
            }
            (_, ChainState::Hf(_)) => Err(OutcomeCode::WrongChain.into()),
            (Purpose::Exchange(exchange), ChainState::User(user)) => {
                user.exchange(core, block, context, (exchange, is_proved), fingerprint)
            }
            (Purpose::Refund(refund), ChainState::User(user)) => {
                user.refund(core, block, context, refund, is_proved)
            }
            (Purpose::Hold { duration_ms }, ChainState::User(user)) => {
                user.hold(core, block, context, *duration_ms, None)
            }
            (Purpose::Escrow(it), ChainState::User(user)) => {
                user.hold(core, block, context, it.duration_ms, Some(&it.escrow))
            }
            (Purpose::Capture(hold), chain) => {
                chain.capture(core, block, context, (*hold, &[]), fingerprint)
            }
            (Purpose::SplitCapture(it), chain) => {
                chain.capture(core, block, context, (it.hold, &it.legs), fingerprint)
            }
            (Purpose::Void(hold), ChainState::User(_)) => core.void(block, context, *hold),
            (Purpose::Split(legs), chain) => chain.split(core, block, context, legs, fingerprint),
        }
    }

    /// Checks kind, chain, asset, authority and amount. Plain payments, exchanges and transactions do that
    /// themselves.
    fn check_purpose(
        &self,
        context: &PaymentContext<'_>,
        purpose: &Purpose,
    ) -> Result<(), Refusal> {
        let payment = context.payment;
        let is_return = self.core.rules.version.has_returns
            && payment.kind == PaymentKind::Transfer
            && payment.debit.is_user();
        let ending = |hold| (PaymentKind::Payment, self.core.party_to_end_hold(context, hold));
        let (kind, sponsored) = match purpose {
            Purpose::Plain | Purpose::Exchange(_) | Purpose::Transaction(_) => return Ok(()),
            Purpose::Refund(_) if is_return => (PaymentKind::Transfer, payment.debit),
            Purpose::Refund(_) => (PaymentKind::Refund, payment.debit),
            Purpose::Hold { .. } | Purpose::Escrow(_) | Purpose::Split(_) => {
                (PaymentKind::Payment, payment.debit)
            }
            Purpose::Capture(hold) | Purpose::Void(hold) => ending(*hold),
            Purpose::SplitCapture(it) => ending(it.hold),
        };
        match (Movement::of(payment)?, &self.chain_state) {
            _ if payment.kind != kind => return Err(OutcomeCode::KindMismatch.into()),
            (Movement::User(movement), ChainState::User(_)) => {
                movement.check_chain(payment, &self.core.rules)?;
            }
            _ => return Err(OutcomeCode::WrongChain.into()),
        }
        self.core.check_asset(payment.asset)?;
        match purpose {
            // A suspension must not lock the money of other members' customers.
            Purpose::Void(_) if sponsored.institution() == context.institution => {}
            Purpose::Hold { .. } | Purpose::Escrow(_) => {
                self.core.check_sponsor(context.institution, sponsored)?
            }
            _ => self.core.check_sponsor_or_successor(context.institution, sponsored)?,
        }
        context.check_amount(&self.core)
    }

    /// Hands a plain payment to this kind of chain, which gets a permit for it and books it.
    #[inline(always)]
    fn pay(&mut self, block: &mut Block, context: &PaymentContext<'_>) -> Result<Receipt, Refusal> {
        let core = &mut self.core;
        core.check_headroom_queue(context)?;
        match (Movement::of(context.payment)?, &mut self.chain_state) {
            (Movement::User(movement), ChainState::User(user)) => {
                user.pay(core, block, movement, context)
            }
            (Movement::Hf(movement), ChainState::Hf(hf)) => {
                hf.pay(core, block.time, movement, context)
            }
            _ => Err(OutcomeCode::WrongChain.into()),
        }
    }
}

#[inline(always)]
fn item_with_terms(context: &PaymentContext<'_>, terms: &Terms, content: Fingerprint) -> Item {
    let payment = context.payment;
    let (debit, credit) = terms.parties(payment);
    let item = Item::payment(&Payment { debit, credit, ..*payment }, content, context.institution);
    // Nothing of a transaction is ever pending, so it need not wait while its slot prepares to move.
    let payee = terms.purpose.transaction().map_or(item.payee, second_customer);
    Item { payee, has_new_key: terms.key.is_some(), further_legs: terms.further_legs(), ..item }
}

#[inline(never)]
fn second_customer(terms: &TransactionTerms) -> Option<AccountId> {
    let mut parties = terms.legs.iter().flat_map(|leg| [leg.payer, leg.payee]);
    parties.find(|it| it.is_user() && *it != terms.account)
}
