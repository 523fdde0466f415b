//! A transfer follows a payee whose slot has moved.
//!
//! The asked chain takes no money and names the payee's chain. The payer's chain sends the transfer
//! there. While the payee is in a channel, two chains name each other. That ends with the id's
//! window: the payer then gets the money back.

use tributary_chain::Message;
use tributary_chain::message::Transfer;
use tributary_types::payment::Payment;
use tributary_types::{ChainId, OutcomeCode, PaymentRecord, Position};

use super::UserChain;
use super::transfers::return_money;
use crate::execute::block::Block;
use crate::execute::payment::moved;
use crate::refusal::{Refusal, RuleBroken};
use crate::resharding::TransferMoved;
use crate::state::Core;

impl UserChain {
    /// Applies this reply to the oldest unanswered transfer to `source`.
    pub(crate) fn follow_payee(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        source: ChainId,
        reply: TransferMoved,
    ) -> Result<(), RuleBroken> {
        let payment = self.oldest_transfer(source, reply.id)?;
        let (owner, position) = (core.owner_of(payment.credit), block.late_position());
        let credited = if owner == core.rules.chain {
            self.credit_transfer(core, block, source, &payment)
        } else {
            let end = payment.id.time().plus_ms(core.rules.parameters.id_window_back_ms);
            let late = Some(owner).filter(|owner| *owner != source);
            let next = if block.time <= end && !core.is_given_up(reply.to) {
                [Some(reply.to), Some(source)]
            } else {
                [late, None]
            };
            for peer in next.into_iter().flatten() {
                if self.send_on(core, source, peer, &payment).is_some() {
                    return Ok(());
                }
            }
            Err(Refusal::from(OutcomeCode::TooManyWaiting))
        };
        let receipt = match credited {
            Ok(previous_credit) => moved(OutcomeCode::Committed, Position::NONE, previous_credit),
            Err(Refusal { code, .. }) => {
                moved(code, return_money(core, source, &payment, position)?, Position::NONE)
            }
        };
        self.transfers.pop(source);
        core.decide(block, &payment, receipt);
        Ok(())
    }

    /// `None` if `peer` cannot be asked now. Then nothing is changed.
    fn send_on(
        &mut self,
        core: &mut Core,
        source: ChainId,
        peer: ChainId,
        payment: &Payment,
    ) -> Option<()> {
        if peer == core.rules.hf_chain || !self.can_ask(core, peer) {
            return None;
        }
        if peer != source {
            let (old, new) =
                (core.control(source, payment.asset)?, core.control(peer, payment.asset)?);
            let returned = core.accounts.row(old).after_being_owed(payment.amount)?;
            let owed = core.accounts.row(new).after_owing(payment.amount)?;
            core.accounts.row_mut(old).set_totals(returned);
            core.accounts.row_mut(new).set_totals(owed);
        }
        self.transfers.pop(source);
        self.transfers.push(peer, *payment);
        let transfer = Transfer { payment: PaymentRecord::from(payment) };
        core.channels.send(peer, Message::Transfer(transfer));
        Some(())
    }
}
