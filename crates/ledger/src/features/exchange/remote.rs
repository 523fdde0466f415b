//! An exchange whose payee is a customer of another chain.
//!
//! All its legs are debited, and their money is in the control accounts for that chain. They stand among the
//! unanswered transfers, and only the last leg is sent. The reply ends all of them in one block: each is credited, or
//! each goes back. Nothing else can end them, and no status or order of an account can stop that.

use tributary_chain::Message;
use tributary_chain::message::TransferOutcome;
use tributary_chain::terms::end_to_end;
use tributary_types::payment::Payment;
use tributary_types::{ChainId, ExchangeStep, OutcomeCode, PaymentKind, Position, Receipt};

use crate::execute::block::Block;
use crate::execute::payment::moved;
use crate::execute::permit::Permit;
use crate::refusal::RuleBroken;
use crate::resharding::ExchangeLeg;
use crate::state::Core;
use crate::user::UserChain;

const OVERFLOW: RuleBroken = RuleBroken("end of an exchange that overflows a total");

/// How the last leg has ended.
#[derive(Debug, Clone, Copy)]
pub(crate) enum LastLeg {
    /// The payee's chain has credited it.
    Confirmed,
    /// The payee has moved to this chain, and is credited. This is the previous entry in its history.
    Credited(Position),
    Refused(OutcomeCode),
}

impl UserChain {
    /// Credits the last leg of another chain's exchange or refuses it, and sends the reply. A refusal has its outcome
    /// on the payer's chain alone.
    ///
    /// The sender may have heard of dealers first, so this needs only the rules that can carry the message.
    ///
    /// # Errors
    /// [`RuleBroken`] for a message that a correct chain never sends. Then nothing is changed.
    pub(crate) fn exchange_in(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        source: ChainId,
        ExchangeLeg { exchange, payer, leg: record }: ExchangeLeg,
    ) -> Result<(), RuleBroken> {
        let leg = record.parse().ok().filter(|it| {
            (it.kind, it.debit.is_merchant(), it.credit.is_user())
                == (PaymentKind::Payout, true, true)
                && payer.is_user()
                && !it.amount.is_zero()
        });
        let leg = leg.ok_or(RuleBroken("leg that cannot be the last of an exchange"))?;
        if core.redirect_transfer(source, &leg)? {
            return Ok(());
        }
        let code = match self.credit_transfer(core, block, source, &leg, Some(payer)) {
            Ok(previous_credit) => {
                let receipt = moved(OutcomeCode::Committed, Position::NONE, previous_credit);
                let detail = ExchangeStep::Arrived.to_detail(exchange);
                block.record_late(record, Receipt { detail, ..receipt });
                receipt.code
            }
            Err(refusal) => refusal.code,
        };
        core.channels.send(source, Message::TransferOutcome(TransferOutcome { id: leg.id, code }));
        Ok(())
    }

    /// Whether every total has room for either end of these legs.
    pub(crate) fn check_end(
        &self,
        core: &Core,
        source: ChainId,
        legs: &[Payment],
    ) -> Result<(), RuleBroken> {
        let has_room = |account, amount| match self.proxies.get(account) {
            Some(proxy) => proxy.after_payment(amount).is_ok(),
            None => core
                .accounts
                .get(account)
                .is_some_and(|it| it.credits.checked_add(amount).is_some()),
        };
        let can_end = |leg: &Payment| {
            let control = core.control(source, leg.asset).map(|it| core.accounts.row(it));
            control.is_some_and(|it| it.after_being_owed(leg.amount).is_some())
                && has_room(leg.debit, leg.amount)
                && (leg.credit.is_user() || has_room(leg.credit, leg.amount))
        };
        if legs.iter().all(can_end) { Ok(()) } else { Err(OVERFLOW) }
    }

    /// Ends the oldest legs in transit to `source`, from the last to the first. They have passed
    /// [`UserChain::check_end`].
    pub(crate) fn end_exchange(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        source: ChainId,
        legs: &[Payment],
        end: LastLeg,
    ) -> Result<(), RuleBroken> {
        let [first, .., last] = legs else { return Err(RuleBroken("exchange without a dealer")) };
        let paid = |step: ExchangeStep, previous_credit| Receipt {
            detail: step.to_detail(first.id),
            ..moved(OutcomeCode::Committed, Position::NONE, previous_credit)
        };
        for leg in legs.iter().rev() {
            let receipt = match (end, leg.credit.is_user()) {
                (LastLeg::Refused(code), _) => {
                    moved(code, self.return_money(core, block, source, leg)?, Position::NONE)
                }
                (LastLeg::Confirmed, true) => paid(ExchangeStep::Confirmed, Position::NONE),
                (LastLeg::Credited(previous), true) => paid(ExchangeStep::Credited, previous),
                (_, false) => {
                    let permit =
                        Permit::for_end_of_transit(self, core, block, (source, leg), leg.credit)?;
                    paid(ExchangeStep::Credited, self.book(core, block, permit).previous_credit)
                }
            };
            self.transfers.pop(source);
            core.decide_leg(block, leg, &end_to_end(first, last, first), receipt);
        }
        self.end_charge(core, block, first, !matches!(end, LastLeg::Refused(_)));
        Ok(())
    }
}
