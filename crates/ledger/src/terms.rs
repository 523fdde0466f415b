//! Executes payments with [`Terms`].
//!
//! ```text
//! key or alias known? → id known? → room for the key? → purpose → remember id and key
//! ```
//!
//! The key comes first, so that it answers also for an id that has left the window. An id that
//! outlives the key which answers it is retired, so that the same request cannot pay afterwards.

mod exchanges;
mod holds;
mod issuer_keys;
mod keys;
mod quotes;
mod refunds;
mod splits;
mod state;

use tributary_chain::Batch;
use tributary_chain::terms::{Purpose, Terms};
use tributary_types::payment::Payment;
use tributary_types::{OutcomeCode, PaymentKind, Receipt};

pub(crate) use self::holds::Holds;
pub use self::holds::{AccountHolds, Hold};
pub use self::keys::{KeptKey, KeyScope};
pub use self::refunds::{RefundedPayment, refund_account, refund_time};
pub(crate) use self::state::TermsState;

use crate::execute::block::Block;
use crate::execute::movement::Movement;
use crate::execute::payment::PaymentContext;
use crate::ledger::{ChainState, Ledger};
use crate::refusal::{Refusal, ensure};
use crate::resharding::Item;
use crate::sealed::Read;
use crate::state::Core;
use crate::state::id_window::Fingerprint;

impl Ledger {
    /// `is_proved` tells whether the proof in a refund's terms holds.
    #[inline(never)]
    pub(crate) fn run_payment_with_terms(
        &mut self,
        block: &mut Block,
        context: &PaymentContext<'_>,
        terms: &Terms,
        is_proved: bool,
    ) -> Result<Receipt, Refusal> {
        ensure(self.core.knows(terms), OutcomeCode::Malformed)?;
        let (payment, content) = (context.payment, terms.content(context.record));
        let (debit, credit) = terms.parties(payment);
        let key = terms.key.map(|key| {
            let scope = KeyScope::of(context, terms, key.hash);
            self.core.key_to_keep(&scope, key, content, context, block)
        });
        let fingerprint = Fingerprint::of_blake3(content);
        let item = Item {
            has_new_key: key.is_some(),
            further_legs: terms.further_legs(),
            ..Item::payment(
                &Payment { debit, credit, ..*payment },
                fingerprint,
                context.institution,
            )
        };
        if let Some(key) = &key {
            // Keys move with their slot. Ids stay.
            if self.core.shape.has_moves() {
                self.core.check_slot(item.account)?;
            }
            if let Some((first, content)) = self.core.first_use(key, terms, context, block.time) {
                self.core.retire_id_beyond(first.until, &item, block)?;
                return first.answer_to(content);
            }
        }
        let execute = |this: &mut Self, block: &mut Block| {
            if let Some((key, kept)) = terms.key.zip(key) {
                this.core.check_new_key(key, &kept)?;
            }
            let kept_until = key.map(|key| key.until);
            let mut context = PaymentContext { terms: Some(&(terms, kept_until)), ..*context };
            if let Some(joint) = &terms.joint_signature {
                context.is_signed_jointly = this.core.check_joint_signature(
                    &context,
                    (terms, joint),
                    kept_until,
                    block.time,
                )?;
            }
            let result = this.run_purpose(block, &context, &terms.purpose, fingerprint, is_proved);
            let receipt = result.unwrap_or_else(Receipt::from);
            // A malformed payment is refused before its slot is checked. Its key would hide the true
            // one once that slot moves here.
            let is_stray = !receipt.code.is_committed()
                && this.core.rules.version.has_sealed_pages
                && this.core.check_slot(item.account).is_err();
            this.core.terms.remember(payment.id, key.filter(|_| !is_stray), terms, &receipt);
            Ok(receipt)
        };
        let receipt = self.once(block, payment.id, fingerprint, || Some(item), execute);
        // A key outlives the id of its first use. So this id is retired, or was used without the key.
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
        self.check_purpose(context, purpose)?;
        let core = &mut self.core;
        match purpose {
            // These check their turn themselves.
            Purpose::Plain | Purpose::Exchange(_) => {}
            // The money of an open hold is set aside, so its end waits for no other payment.
            _ if purpose
                .named_hold()
                .is_some_and(|it| core.open_hold(block, context, it).is_ok()) => {}
            _ => core.check_turn(context)?,
        }
        match (purpose, &mut self.chain_state) {
            (Purpose::Plain, _) => self.pay(block, context),
            (_, ChainState::Hf(_)) => Err(OutcomeCode::WrongChain.into()),
            (Purpose::Exchange(exchange), ChainState::User(user)) => {
                user.exchange(core, block, context, (exchange, is_proved), fingerprint)
            }
            (Purpose::Refund(refund), ChainState::User(user)) => {
                user.refund(core, block, context, refund, is_proved)
            }
            (Purpose::Hold { duration_ms }, ChainState::User(user)) => {
                user.hold(core, block, context, *duration_ms)
            }
            (Purpose::Capture(hold), ChainState::User(user)) => {
                user.capture(core, block, context, (*hold, &[]), fingerprint)
            }
            (Purpose::SplitCapture(it), ChainState::User(user)) => {
                user.capture(core, block, context, (it.hold, &it.legs), fingerprint)
            }
            (Purpose::Void(hold), ChainState::User(_)) => core.void(block, context, *hold),
            (Purpose::Split(legs), ChainState::User(user)) => {
                user.split(core, block, context, legs, fingerprint)
            }
        }
    }

    /// Checks kind, chain, asset, authority and amount. A plain payment and an exchange do that themselves.
    fn check_purpose(
        &self,
        context: &PaymentContext<'_>,
        purpose: &Purpose,
    ) -> Result<(), Refusal> {
        let payment = context.payment;
        let is_return = self.core.rules.version.has_returns
            && payment.kind == PaymentKind::Transfer
            && payment.debit.is_user();
        // Only the merchant's institution ends a hold early. Else it would guarantee nothing.
        let (kind, sponsored) = match purpose {
            Purpose::Plain | Purpose::Exchange(_) => return Ok(()),
            Purpose::Refund(_) if is_return => (PaymentKind::Transfer, payment.debit),
            Purpose::Refund(_) => (PaymentKind::Refund, payment.debit),
            Purpose::Hold { .. } | Purpose::Split(_) => (PaymentKind::Payment, payment.debit),
            Purpose::Capture(_) | Purpose::SplitCapture(_) | Purpose::Void(_) => {
                (PaymentKind::Payment, payment.credit)
            }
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
            Purpose::Hold { .. } => self.core.check_sponsor(context.institution, sponsored)?,
            _ => self.core.check_sponsor_or_successor(context.institution, sponsored)?,
        }
        context.check_amount(&self.core)
    }
}

impl Core {
    /// Whether the chain's rules have all that these terms ask for.
    #[inline]
    fn knows(&self, terms: &Terms) -> bool {
        let version = &self.rules.version;
        version.has_terms
            && (version.has_key_aliases || !terms.has_key_alias())
            && (version.has_documents || terms.document.is_none())
            && (version.has_signers || terms.joint_signature.is_none())
            && (version.has_compliance || !terms.are_for_policies())
            && (version.has_split_captures || !terms.purpose.is_split_capture())
            && (version.has_exchanges || terms.purpose.exchange().is_none())
    }

    /// Adds every read of sealed pages that the payments of a batch can need.
    pub(crate) fn add_reads_of(&self, batch: &Batch, reads: &mut Vec<Read>) {
        for entry in &batch.terms {
            let payment = batch.payments.get(entry.payment as usize).map(|it| it.parse());
            let Some(Ok(payment)) = payment else { continue };
            let (institution, (debit, credit)) = (batch.institution, entry.terms.parties(&payment));
            for hash in entry.terms.key.iter().flat_map(|key| [Some(key.hash), key.alias]).flatten()
            {
                self.add_reads_of_key(&KeyScope { institution, debit, credit, hash }, reads);
            }
            if let Purpose::Refund(refund) = &entry.terms.purpose {
                self.add_reads_of_refund(refund.original.record.parse().ok(), reads);
            }
            if let Purpose::Exchange(exchange) = &entry.terms.purpose {
                self.add_reads_of_quotes(&exchange.quotes, reads);
                let refunded = exchange.refund.as_ref().and_then(|it| it.original.received());
                self.add_reads_of_refund(refunded, reads);
            }
        }
    }
}
